//! The faults of an experiment file: checks their targets, injects those on the leader into a simulation, and
//! lists the ones that a run has had.

use crate::lab::operations::partitions::{add_partitions, cut_description};
use crate::lab::operations::time_series::FaultSpan;
use crate::local::run::notes::Notes;
use crate::local::run::targets::{LEADER, Planned, aimable_target, expand};
use simnet_core::Process;
use simnet_core::cluster::Roster;
use simnet_core::delay::Micros;
use simnet_core::fault::{Fault, Plan, Scheduled};
use simnet_core::sim::{Results, Sim};
use simnet_core::topology::{Graph, Placed};
use simnet_core::trace::{Event, Kind, Name, Trace};
use std::time::Duration;

/// Checks that each fault names nodes of the cluster, or the leader of a protocol that `has_leader`.
pub(crate) fn check_targets(plan: &Plan, roster: &Roster, has_leader: bool) -> Result<(), String> {
    for planned in expand(plan, &roster.names) {
        if has_leader && planned.targets_leader(&roster.names) {
            continue;
        }
        let nodes = planned.scheduled.fault.nodes();
        let Some(unknown) = nodes.iter().find(|name| roster.find(name).is_none()) else { continue };

        let advice = if &***unknown == LEADER && has_leader {
            "; only the `node` of `crash`, `pause` and `isolate` can be the leader"
        } else if &***unknown == LEADER {
            "; this lab does not report a leader in this experiment"
        } else if unknown.contains("..") {
            "; a range is FIRST..LAST, in this order of the nodes"
        } else if has_leader {
            "; `node = \"leader\"` selects the current leader"
        } else {
            ""
        };
        plan_of([&planned]).check_node_names(roster).map_err(|error| error + advice)?;
    }
    Ok(())
}

pub(crate) fn plan_of<'a>(faults: impl IntoIterator<Item = &'a Planned>) -> Plan {
    Plan { faults: faults.into_iter().map(|planned| planned.scheduled.clone()).collect() }
}

/// Runs a new simulation like [`Sim::run_until`], and injects each of the faults `on_leader` into the node that
/// `leader` returns at its start.
pub(crate) fn run_with_leader_faults<P: Process>(
    sim: &mut Sim<P>,
    limit: Duration,
    done: &mut impl FnMut(&Sim<P>) -> bool,
    mut on_leader: Vec<Planned>,
    leader: &dyn Fn() -> Option<Name>,
    notes: &mut Notes,
) -> bool {
    let remaining =
        |sim: &Sim<P>, until: Duration| until.saturating_sub(Micros(sim.now().as_micros()).into());
    on_leader.retain(|planned| Duration::from(planned.scheduled.at) <= limit);
    on_leader.sort_by_key(|planned| planned.scheduled.at.0);

    for mut planned in on_leader {
        // Like any other fault, this one must begin before the other events of its instant.
        let just_before = Micros(planned.scheduled.at.0.saturating_sub(1));
        if sim.run_until(remaining(sim, just_before.into()), &mut *done) {
            return true;
        }
        if sim.violation().is_some() {
            return false;
        }
        match leader() {
            Some(node) => {
                planned.aim_at(&node);
                sim.schedule(planned.scheduled);
            }
            None => notes.add(planned.no_leader_note()),
        }
    }
    sim.run_until(remaining(sim, limit), &mut *done)
}

/// Adds a note for each of `faults` and each link cut that was due after a simulation ended at `end_us`.
pub(crate) fn note_late_faults(faults: &[Planned], graph: Option<&Graph>, end_us: u64, notes: &mut Notes) {
    for planned in faults.iter().filter(|planned| planned.scheduled.at.0 > end_us) {
        notes.add_too_late(&planned.to_string());
    }
    for cut in cuts(graph).iter().filter(|cut| cut.from_us > end_us) {
        notes.add_too_late(&format!("`{}` at {}", cut.what, Micros(cut.from_us)));
    }
}

/// Returns the faults and link cuts that began during a simulation.
pub(crate) fn simulated_spans(results: &Results<'_>, placed: Option<&Placed>) -> Vec<FaultSpan> {
    let end_us = results.now.as_micros();
    let mut spans = Vec::new();
    for state in results.faults {
        if state.fired > 0 || !needs_running_node(&state.scheduled.fault) {
            spans.push(span_of(&state.scheduled));
        }
    }
    spans.extend(cuts(placed.map(Placed::graph)));
    spans.retain(|span| span.from_us <= end_us);
    for span in &mut spans {
        span.until_us = span.until_us.filter(|until_us| *until_us <= end_us);
    }
    spans.sort_by_key(|span| span.from_us);
    for index in 0..spans.len() {
        end_pause_at_crash(&mut spans[..=index]);
    }
    add_partitions(&mut spans, placed);
    spans
}

/// Returns whether `fault` begins only if it fires. A node that is down does not crash or pause, and a paused one does
/// not pause again.
fn needs_running_node(fault: &Fault) -> bool {
    use Fault::*;
    match fault {
        Crash { .. } | Pause { .. } => true,
        Partition { .. } | OneWay { .. } | Isolate { .. } => false,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
        CrashAmid { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => false,
    }
}

/// If the last of `spans` is a crash, ends the pause of its node.
fn end_pause_at_crash(spans: &mut [FaultSpan]) {
    let [earlier @ .., FaultSpan { is_crash: true, node: Some(node), from_us, .. }] = spans else { return };
    let pause = format!("pause {node}");
    if let Some(span) = earlier.iter_mut().rfind(|span| span.what == pause) {
        span.until_us = Some(span.until_us.unwrap_or(u64::MAX).min(*from_us));
    }
}

fn span_of(Scheduled { at, lasts, fault, .. }: &Scheduled) -> FaultSpan {
    let node = aimable_target(fault).cloned();
    let what = match &node {
        Some(node) => format!("{} {node}", fault.kind()),
        None => fault.to_string(),
    };
    let is_crash = matches!(fault, Fault::Crash { .. });
    let until_us = lasts.map(|lasts| at.0.saturating_add(lasts.0));
    FaultSpan { node, is_crash, ..FaultSpan::new(what, at.0, until_us) }
}

/// Returns the scheduled outages of a topology's links.
fn cuts(graph: Option<&Graph>) -> Vec<FaultSpan> {
    let mut spans = Vec::new();
    for link in graph.iter().flat_map(|graph| &graph.links) {
        for &(from_us, until_us) in &link.down_us {
            spans.push(FaultSpan::new(cut_description(link), from_us, until_us));
        }
    }
    spans
}

/// Returns the faults and link cuts in the trace of a live run, with the times at which they actually happened.
pub(crate) fn recorded_spans(trace: &Trace, placed: Option<&Placed>) -> Vec<FaultSpan> {
    let mut spans: Vec<FaultSpan> = Vec::new();
    for event in &trace.events {
        let Some((what, node)) = fault_of(event) else { continue };
        if matches!(event.kind, Kind::Crash | Kind::Pause | Kind::Partition | Kind::Fault) {
            let is_crash = event.kind == Kind::Crash;
            spans.push(FaultSpan { node, is_crash, ..FaultSpan::new(what, event.at, None) });
            end_pause_at_crash(&mut spans);
        } else if let Some(span) = spans.iter_mut().find(|span| span.what == what && span.until_us.is_none())
        {
            span.until_us = Some(event.at);
        }
    }
    add_partitions(&mut spans, placed);
    spans
}

/// Returns the description and the node of the fault that an event of a live run begins or ends.
fn fault_of(event: &Event) -> Option<(String, Option<Name>)> {
    match event.kind {
        Kind::Crash | Kind::Restart => Some((format!("crash {}", event.node.as_ref()?), event.node.clone())),
        Kind::Pause | Kind::Resume => Some((format!("pause {}", event.node.as_ref()?), event.node.clone())),
        Kind::Partition | Kind::Fault | Kind::Heal => {
            let described = event.why.as_deref()?;
            let what = match described.strip_suffix(" up") {
                Some(link) => format!("{link} down"),
                None => described.to_string(),
            };
            Some((what, described.strip_prefix("isolate ").map(Name::from)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::process::engine::header;
    use crate::local::record::merge::event;

    #[test]
    fn recorded_faults_end_with_their_own_events() {
        let on_node = |at, kind, node: &str| event(at, kind, Some(node.into()));
        let on_links = |at, kind, why: &str| Event { why: Some(why.into()), ..event(at, kind, None) };
        let events = vec![
            on_node(1, Kind::Crash, "a"),
            on_links(2, Kind::Partition, "link s1-s2 down"),
            on_links(3, Kind::Partition, "isolate b"),
            on_node(4, Kind::Restart, "a"),
            on_links(5, Kind::Heal, "link s1-s2 up"),
        ];
        let spans = recorded_spans(&Trace { header: header("test", 1, &[], ""), events }, None);
        let spans: Vec<_> = spans
            .iter()
            .map(|span| (&*span.what, span.node.as_deref(), span.from_us, span.until_us))
            .collect();
        let expected = [
            ("crash a", Some("a"), 1, Some(4)),
            ("link s1-s2 down", None, 2, Some(5)),
            ("isolate b", Some("b"), 3, None),
        ];
        assert_eq!(spans, expected);
    }
}
