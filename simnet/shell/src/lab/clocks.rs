//! What a run cannot show if its nodes share no clock.
//!
//! The merged trace still respects causality, so it is a possible run, and most invariants can be checked on it. But
//! its concurrent events are ordered by timestamps from different clocks, which can invent or hide a violation of an
//! invariant about real-time order.

use super::operations::Times;
use simnet_core::monitor::{Coverage, Judgement, Monitor, MonitorEvent, Nodes, Violation};
use simnet_core::{Process, Time};

/// A monitor that does not report violations of the invariants in `unverifiable`.
pub(super) struct Except<'a, M> {
    pub monitor: M,
    pub unverifiable: &'a [&'static str],
}

impl<P: Process, M: Monitor<P>> Monitor<P> for Except<'_, M> {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, P>,
        nodes: &dyn Nodes<P>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match self.monitor.check(at, event, nodes, coverage) {
            Err(violation) if self.unverifiable.contains(&violation.rule.as_str()) => Ok(()),
            result => result,
        }
    }
}

/// Returns what remains of `judgement` if the invariants in `unverifiable` can be neither confirmed nor refuted.
pub(super) fn weaken(judgement: Judgement, unverifiable: &[&'static str]) -> Judgement {
    if unverifiable.is_empty() {
        return judgement;
    }
    let unknown = format!("{}, because the nodes share no clock", unverifiable.join("; "));
    match judgement {
        Judgement::Broken(violation) if !unverifiable.contains(&violation.rule.as_str()) => {
            Judgement::Broken(violation)
        }
        Judgement::Broken(_) => {
            Judgement::Unknown(format!("{unknown}; their timestamps suggest a violation"))
        }
        Judgement::Held | Judgement::Unknown(_) => Judgement::Unknown(unknown),
    }
}

/// Returns the note that marks the measures that compare two clocks.
pub(super) fn note(times: &Times) -> String {
    let named: String = times.two_clocks.iter().map(|name| format!("`{name}`, ")).collect();
    format!(
        "these measures, and any results derived from them, compare two clocks: {named}the times since the run's start"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINEARIZABLE: &str = "(6) linearizability";

    fn broken(rule: &str) -> Judgement {
        Judgement::Broken(Violation::new(rule, "", ""))
    }

    #[test]
    fn real_time_order_is_neither_confirmed_nor_refuted() {
        let unknown = "(6) linearizability, because the nodes share no clock";
        assert_eq!(weaken(Judgement::Held, &[LINEARIZABLE]), Judgement::Unknown(unknown.to_string()));
        let suggested = format!("{unknown}; their timestamps suggest a violation");
        assert_eq!(weaken(broken(LINEARIZABLE), &[LINEARIZABLE]), Judgement::Unknown(suggested));
    }

    #[test]
    fn other_verdicts_stand() {
        assert_eq!(weaken(broken("(1) agreement"), &[LINEARIZABLE]), broken("(1) agreement"));
        assert_eq!(weaken(broken(LINEARIZABLE), &[]), broken(LINEARIZABLE));
        assert_eq!(weaken(Judgement::Held, &[]), Judgement::Held);
    }
}
