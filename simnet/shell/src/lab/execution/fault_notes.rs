//! The notes on what the faults of a simulated run mean. A study merges equal notes, so they name a fault by its index,
//! and not by the values that a sweep may change.

use crate::local::run::injection_method::is_cut;
use crate::local::run::targets::Planned;
use simnet_core::fault::{Fault, Late, Scheduled};
use simnet_core::monitor::Judgement;
use simnet_core::sim::Results;

/// Returns whether a fault may happen to have no effect: in a study, or on a network for which it was not written.
pub(crate) fn is_in_study() -> bool {
    std::env::var_os("COURSE_STUDY").is_some_and(|value| value == "true")
}

/// Returns a note for each of `faults` that began but had no effect. `cuts` is the verdict on the link cuts.
pub(crate) fn without_effect(faults: &[Planned], results: &Results<'_>, cuts: &Judgement) -> Vec<String> {
    let idle = results.idle_faults();
    let mut notes = Vec::new();
    for planned in faults.iter().filter(|planned| planned.scheduled.at.0 <= results.now.as_micros()) {
        let is_on_leader = results.faults.iter().all(|state| state.scheduled != planned.scheduled);
        let is_planned = |injected: &&Scheduled| {
            let mut aimed = planned.clone();
            if is_on_leader && let Some(node) = injected.fault.nodes().first() {
                aimed.aim_at(node);
            }
            aimed.scheduled == **injected
        };
        if idle.iter().any(is_planned) {
            notes.push(planned.no_effect_note());
        }
    }
    if *cuts != Judgement::Held {
        notes.push(crate::local::run::world::CUTS_WITHOUT_EFFECT.to_string());
    }
    notes
}

/// Returns a note for each of `faults` that has lost messages of a stream, which real TCP would have retransmitted.
pub(crate) fn unlike_tcp(faults: &[Planned], end_us: u64) -> Vec<String> {
    let mut notes = Vec::new();
    for planned in faults.iter().filter(|planned| planned.scheduled.at.0 <= end_us) {
        let Scheduled { fault, late, lasts, .. } = &planned.scheduled;
        if is_cut(fault) && lasts.is_some() && *late != Late::InOrder {
            let effect = if *late == Late::Never { "loses" } else { "reorders" };
            notes.push(format!(
                "{} {effect} messages in the simulation, whereas real TCP resends them in order, unless it times out; \
                next: add `late = \"in_order\"`, or use topology.cuts",
                planned.label()
            ));
        } else if matches!(fault, Fault::Loss { .. }) {
            notes.push(format!(
                "{} loses messages in the simulation, whereas TCP on Mininet retransmits them; next: use topology.loss",
                planned.label()
            ));
        }
    }
    notes
}
