//! Finds the time at which a step of a fault took effect. This module does no I/O.
//!
//! A command such as `docker kill` acts at some time while it runs, which can be longer than an election. The nodes'
//! traces narrow that down: a fault begins after the last event that it would have prevented, and ends before the first.

use super::lateness::Step;
use super::world::Cuts;
use simnet_core::trace::{Event, Kind, Name, Trace};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The start or end of a fault.
pub(super) struct Injection {
    /// Its event. Until [`narrow`] has run, its time is the driver's estimate.
    pub event: Event,
    /// The period in which the world was performing it.
    pub window_us: RangeInclusive<u64>,
    /// The links on which the world drops packets, if it does.
    pub links: Cuts,
    /// What was planned, if a delay deserves a note.
    pub step: Option<Step>,
}

/// A message that a node has passed to its transport.
pub(super) struct Transfer<'a> {
    pub from: &'a Name,
    pub to: &'a Name,
    pub sent_us: u64,
    pub delivered_us: Option<u64>,
}

impl Injection {
    /// Returns a step that has happened exactly at the time of `event`.
    pub fn exact(event: Event) -> Self {
        Injection { window_us: event.at..=event.at, event, links: Cuts::new(), step: None }
    }

    /// Returns those of `transfers` that use one of the links.
    pub fn crossing<'a>(&self, transfers: &'a [Transfer<'a>], names: &[Name]) -> Vec<&'a Transfer<'a>> {
        let links: BTreeSet<_> =
            self.links.iter().map(|(from, to)| (&names[from.index()], &names[to.index()])).collect();
        transfers.iter().filter(|transfer| links.contains(&(transfer.from, transfer.to))).collect()
    }

    /// Returns the one of the `later` injections that ends this fault on links.
    pub fn heal<'a>(&self, later: &'a [Injection]) -> Option<&'a Injection> {
        let why = self.event.why.as_ref()?;
        let why = why.strip_suffix(" down").map_or(why.clone(), |link| format!("{link} up"));
        later.iter().find(|other| other.event.kind == Kind::Heal && other.event.why.as_ref() == Some(&why))
    }
}

/// Returns the messages of `trace` that no node has dropped, if one of `injections` concerns links.
pub(super) fn transfers<'a>(trace: &'a Trace, injections: &[Injection]) -> Vec<Transfer<'a>> {
    if injections.iter().all(|injection| injection.links.is_empty()) {
        return Vec::new();
    }
    let mut by_id = BTreeMap::new();
    for event in &trace.events {
        match (event.kind, &event.node, &event.peer) {
            (Kind::Send, Some(from), Some(to)) => {
                by_id.insert(event.id, Transfer { from, to, sent_us: event.at, delivered_us: None });
            }
            (Kind::Deliver, ..) => {
                if let Some(transfer) = by_id.get_mut(&event.id) {
                    transfer.delivered_us.get_or_insert(event.at);
                }
            }
            (Kind::Drop, ..) => _ = by_id.remove(&event.id),
            _ => {}
        }
    }
    by_id.into_values().collect()
}

/// Gives each of `injections` the time within its window that the nodes' `trace` shows.
pub(super) fn narrow(injections: &mut [Injection], trace: &Trace, transfers: &[Transfer<'_>]) {
    for index in 0..injections.len() {
        let injection = &injections[index];
        let (earliest_us, latest_us) = injection.window_us.clone().into_inner();
        let of_node = trace.events.iter().filter(|event| event.node == injection.event.node);
        let active_us = of_node.map(|event| event.at).filter(|at_us| injection.window_us.contains(at_us));
        let crossing = injection.crossing(transfers, &trace.header.nodes).into_iter();

        let at_us = match injection.event.kind {
            _ if earliest_us == latest_us => continue,
            Kind::Crash | Kind::Pause => active_us.max().unwrap_or(0) + 1,
            Kind::Resume => active_us.min().unwrap_or(u64::MAX).saturating_sub(1),
            Kind::Partition => {
                let healed_us = injection.heal(&injections[index..]).map_or(u64::MAX, |heal| heal.event.at);
                let passed =
                    crossing.filter(|transfer| transfer.delivered_us.is_some_and(|at_us| at_us < healed_us));
                passed.map(|transfer| transfer.sent_us).max().unwrap_or(0) + 1
            }
            Kind::Heal => {
                let arrivals_us = crossing.filter_map(|transfer| transfer.delivered_us);
                arrivals_us.filter(|at_us| *at_us > earliest_us).min().unwrap_or(u64::MAX) - 1
            }
            _ => continue,
        };
        injections[index].event.at = at_us.clamp(earliest_us, latest_us);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::process::engine::header;
    use crate::local::record::merge::event;
    use simnet_core::NodeId;

    #[test]
    fn fault_lies_between_the_events_that_it_would_have_prevented() {
        let message = |at_us, kind, id, node: &str, peer: &str| Event {
            id: Some(id),
            peer: Some(peer.into()),
            ..event(at_us, kind, Some(node.into()))
        };
        let events = vec![
            message(120, Kind::Send, 1, "a", "b"),
            message(125, Kind::Deliver, 1, "b", "a"),
            message(150, Kind::Send, 2, "a", "b"),
            message(340, Kind::Deliver, 2, "b", "a"),
            message(530, Kind::Send, 3, "a", "b"),
        ];
        let trace = Trace { header: header("test", 1, &["a".into(), "b".into()], ""), events };
        let steps = [(Kind::Partition, 100), (Kind::Heal, 300), (Kind::Crash, 500), (Kind::Crash, 700)];
        let mut injections = steps.map(|(kind, from_us)| Injection {
            event: Event { why: Some("isolate a".into()), ..event(from_us, kind, Some("a".into())) },
            window_us: from_us..=from_us + 100,
            links: [(NodeId(0), NodeId(1))].into(),
            step: None,
        });

        let transfers = transfers(&trace, &injections);
        narrow(&mut injections, &trace, &transfers);

        assert_eq!(injections.map(|injection| injection.event.at), [121, 339, 531, 700]);
    }
}
