//! The verdict of a run whose nodes share no clock.
//!
//! The merged trace respects causality, and orders concurrent events by timestamps from different clocks. If a
//! protocol's safety does not depend on clocks, that order is itself a possible execution, so a violation in it is a real
//! bug. A pass can miss only staleness that is shorter than the clocks' error.

use super::roles::Conditions;
use super::setup::Setup;
use super::times::Times;
use simnet_core::monitor::{Coverage, Judgement, Monitor, MonitorEvent, Nodes, Violation};
use simnet_core::{Process, Time};

/// A monitor that withholds the violations that differing clocks can explain.
pub(super) struct ClockFilter<M> {
    monitor: M,
    /// See [`Setup::real_time_invariants`].
    unverifiable: Vec<&'static str>,
    /// See [`Setup::clock_dependent_invariants`].
    clock_dependent: Vec<&'static str>,
    /// The invariant of the first violation that was withheld.
    withheld: Option<String>,
}

impl<M> ClockFilter<M> {
    pub fn new(monitor: M, setup: &impl Setup, conditions: &Conditions) -> Self {
        let mut filter =
            ClockFilter { monitor, unverifiable: Vec::new(), clock_dependent: Vec::new(), withheld: None };
        if !conditions.shares_clock {
            filter.unverifiable = setup.real_time_invariants();
            filter.clock_dependent = setup.clock_dependent_invariants();
        }
        filter
    }

    fn withholds(&self, violation: &Violation) -> bool {
        self.unverifiable.iter().chain(&self.clock_dependent).any(|rule| *rule == violation.rule)
    }

    /// Returns the verdict of a run that this monitor has checked, and whose outputs got `judgement`.
    pub fn weaken(&self, judgement: Judgement) -> Judgement {
        let suspected = match &judgement {
            Judgement::Broken(violation) if self.withholds(violation) => Some(violation.rule.as_str()),
            Judgement::Broken(_) => return judgement,
            Judgement::Held | Judgement::Unknown(_) => self.withheld.as_deref(),
        };
        let mut unknown = self.unverifiable.clone();
        if let Some(rule) = suspected
            && !unknown.contains(&rule)
        {
            unknown.push(rule);
        }
        if unknown.is_empty() {
            return judgement;
        }

        let evidence = if suspected.is_some() { "; their timestamps suggest a violation" } else { "" };
        Judgement::Unknown(format!("{}, because the nodes share no clock{evidence}", unknown.join("; ")))
    }
}

impl<P: Process, M: Monitor<P>> Monitor<P> for ClockFilter<M> {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, P>,
        nodes: &dyn Nodes<P>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match self.monitor.check(at, event, nodes, coverage) {
            Err(violation) if self.withholds(&violation) => {
                self.withheld.get_or_insert(violation.rule);
                Ok(())
            }
            result => result,
        }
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
    const SUGGESTED: &str = "; their timestamps suggest a violation";

    fn broken(rule: &str) -> Judgement {
        Judgement::Broken(Violation::new(rule, "", ""))
    }

    fn unknown(evidence: &str) -> Judgement {
        Judgement::Unknown(format!("{LINEARIZABLE}, because the nodes share no clock{evidence}"))
    }

    fn filter() -> ClockFilter<()> {
        ClockFilter { monitor: (), unverifiable: Vec::new(), clock_dependent: Vec::new(), withheld: None }
    }

    #[test]
    fn real_time_invariant_is_neither_confirmed_nor_refuted() {
        let filter = ClockFilter { unverifiable: vec![LINEARIZABLE], ..filter() };

        assert_eq!(filter.weaken(Judgement::Held), unknown(""));
        assert_eq!(filter.weaken(broken(LINEARIZABLE)), unknown(SUGGESTED));
        assert_eq!(filter.weaken(broken("(1) agreement")), broken("(1) agreement"));
    }

    #[test]
    fn clock_dependent_invariant_is_unknown_only_if_violated() {
        let mut filter = ClockFilter { clock_dependent: vec![LINEARIZABLE], ..filter() };
        assert_eq!(filter.weaken(Judgement::Held), Judgement::Held);
        assert_eq!(filter.weaken(broken(LINEARIZABLE)), unknown(SUGGESTED));

        filter.withheld = Some(LINEARIZABLE.to_string());
        assert_eq!(filter.weaken(Judgement::Held), unknown(SUGGESTED));
    }

    #[test]
    fn other_verdicts_stand() {
        assert_eq!(filter().weaken(broken(LINEARIZABLE)), broken(LINEARIZABLE));
        assert_eq!(filter().weaken(Judgement::Held), Judgement::Held);
    }
}
