//! Finds the links of a live run that never delivered a message, although no fault explains that. Such a run says
//! nothing about the protocol. This module does no I/O.

use super::actions::links_of;
use super::targets::Planned;
use super::world::World;
use crate::local::process::fault_rules::NEVER;
use simnet_core::fault::{Fault, Late};
use simnet_core::random::Chance;
use simnet_core::text::plural;
use simnet_core::topology::CUT;
use simnet_core::trace::{Kind, Name, Trace};
use std::collections::{BTreeMap, BTreeSet};

/// A message is overdue if the run has lasted this long after it was sent, in addition to any `slow` fault.
const OVERDUE_AFTER_US: u64 = 1_000_000;
/// The number of links that the note names.
const MAX_NAMED: usize = 3;
const MILLION: u64 = 1_000_000;

/// A sender and a receiver.
type Link<'a> = (&'a Name, &'a Name);

#[derive(Default)]
struct Traffic {
    sent: u64,
    delivered: u64,
    /// The messages that were sent after the link's last fault, and have had time to arrive.
    due: u64,
}

/// Returns the note for a run with `faults` that ended at `end_us`, if it has such links. `loss` is the share of
/// datagrams that the run drops on purpose, or `None` if the transport retransmits.
pub(super) fn note(trace: &Trace, faults: &[Planned], end_us: u64, loss: Option<Chance>) -> Option<String> {
    let traffic = count_traffic(trace, faults, end_us);
    let enough = match loss {
        Some(loss) => improbable_losses(&traffic, loss)?,
        None => 1,
    };
    let mut silent = Vec::new();
    for ((from, to), link) in &traffic {
        if link.delivered == 0 && link.due >= enough {
            silent.push(format!("from {from} to {to}"));
        }
    }
    if silent.is_empty() {
        return None;
    }

    if silent.len() > MAX_NAMED {
        let others = silent.split_off(MAX_NAMED);
        silent.push(format!("on {}", plural(others.len(), "other link")));
    }
    Some(format!(
        "some nodes could not reach each other, although no fault separated them: no message arrived {}",
        silent.join(", or ")
    ))
}

fn count_traffic<'a>(trace: &'a Trace, faults: &[Planned], end_us: u64) -> BTreeMap<Link<'a>, Traffic> {
    let node_ready_us = nodes_ready_us(trace);
    let link_ready_us = links_ready_us(&trace.header.nodes, faults, end_us);
    let topology_ready_us = topology_ready_us(trace);
    let last_due_us = end_us.saturating_sub(overdue_after_us(faults));
    let drops = trace.events.iter().filter(|event| event.kind == Kind::Drop);
    let dropped: BTreeSet<Option<u64>> = drops.map(|event| event.id).collect();

    let mut traffic: BTreeMap<Link<'_>, Traffic> = BTreeMap::new();
    for event in &trace.events {
        let (Some(node), Some(peer)) = (&event.node, &event.peer) else { continue };
        if event.kind == Kind::Deliver {
            traffic.entry((peer, node)).or_default().delivered += 1;
        } else if event.kind == Kind::Send && !dropped.contains(&event.id) {
            let [sender_us, receiver_us] = [node, peer].map(|end| *node_ready_us.get(end).unwrap_or(&NEVER));
            let link_us = *link_ready_us.get(&(node, peer)).unwrap_or(&0);
            let ready_us = sender_us.max(receiver_us).max(link_us).max(topology_ready_us);

            let link = traffic.entry((node, peer)).or_default();
            link.sent += 1;
            if (ready_us..last_due_us).contains(&event.at) {
                link.due += 1;
            }
        }
    }
    traffic
}

/// Returns whether the trace has an event for each message that a fault keeps from arriving. [`note`] need not be given
/// such a fault, and can then also judge its links.
pub(super) fn has_recorded_drops(planned: &Planned, world: &dyn World) -> bool {
    is_dropped_by_nodes(&planned.scheduled.fault, world) && planned.scheduled.late == Late::Never
}

/// Returns whether `fault` is injected by nodes that drop single messages, each of which they record.
fn is_dropped_by_nodes(fault: &Fault, world: &dyn World) -> bool {
    use Fault::*;
    match fault {
        Filter { .. } => true,
        Loss { .. } => !world.can_lose_packets(),
        Partition { .. } | OneWay { .. } | Isolate { .. } => false,
        Deaf { .. } | Mute { .. } | Slow { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | Pause { .. } => false,
        DiskFull { .. } | Clock { .. } | Replay { .. } => false,
    }
}

fn overdue_after_us(faults: &[Planned]) -> u64 {
    let mut total_us = OVERDUE_AFTER_US;
    for planned in faults {
        if let Fault::Slow { by, .. } = planned.scheduled.fault {
            total_us = total_us.saturating_add(by.0);
        }
    }
    total_us
}

/// Returns the time since which each node that has started has been running without a fault.
fn nodes_ready_us(trace: &Trace) -> BTreeMap<&Name, u64> {
    let mut ready_us = BTreeMap::new();
    for event in &trace.events {
        let since_us = match event.kind {
            // A node listens before it starts, so it also receives what was sent a little earlier.
            Kind::Start => event.at.saturating_sub(OVERDUE_AFTER_US / 2),
            Kind::Restart | Kind::Resume => event.at,
            Kind::Crash | Kind::Pause | Kind::Violation => NEVER,
            _ => continue,
        };
        if let Some(node) = &event.node {
            ready_us.insert(node, since_us);
        }
    }
    ready_us
}

/// Returns when the last fault that blocks messages has ended, for each link that has had one.
fn links_ready_us<'a>(nodes: &'a [Name], faults: &[Planned], end_us: u64) -> BTreeMap<Link<'a>, u64> {
    let mut ready_us = BTreeMap::new();
    for planned in faults.iter().filter(|planned| planned.scheduled.at.0 <= end_us) {
        if let Fault::Slow { .. } = planned.scheduled.fault {
            continue;
        }
        for (from, to) in links_of(&planned.scheduled.fault, nodes).unwrap_or_default() {
            let latest_us = ready_us.entry((&nodes[from.index()], &nodes[to.index()])).or_default();
            *latest_us = planned.until_us().max(*latest_us);
        }
    }
    ready_us
}

/// Returns the time since which all links of the topology have been up.
fn topology_ready_us(trace: &Trace) -> u64 {
    let mut links_down = 0;
    let mut last_change_us = 0;
    for event in trace.events.iter().filter(|event| event.name.as_deref() == Some(CUT)) {
        match event.kind {
            Kind::Partition => links_down += 1,
            Kind::Heal => links_down -= 1,
            _ => continue,
        }
        last_change_us = event.at;
    }
    if links_down > 0 { NEVER } else { last_change_us }
}

/// Returns how many datagrams in a row are lost by chance at most once in a million times, or `None` if nearly all
/// are lost. The loss rate is the highest of `planned`, that of the links that work, and 1%.
fn improbable_losses(traffic: &BTreeMap<Link<'_>, Traffic>, planned: Chance) -> Option<u64> {
    let working = traffic.values().filter(|link| link.delivered > 0);
    let sent: u64 = working.clone().map(|link| link.sent).sum();
    let lost: u64 = working.map(|link| link.sent.saturating_sub(link.delivered)).sum();
    let loss_ppm = (lost * MILLION / sent.max(1)).max(planned.as_millionths().into()).max(MILLION / 100);

    let mut chance_ppm = MILLION;
    for losses in 1..1_000 {
        chance_ppm = chance_ppm * loss_ppm / MILLION;
        if chance_ppm <= 1 {
            return Some(losses);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::process::engine::header;
    use crate::local::record::merge::event;
    use crate::local::run::targets::expand;
    use simnet_core::delay::Micros;
    use simnet_core::fault::Plan;
    use simnet_core::trace::Event;

    const END_US: u64 = 5_000_000;

    fn at(at_us: u64, kind: Kind, node: &str, peer: &str) -> Event {
        Event { peer: Some(peer.into()), ..event(at_us, kind, Some(node.into())) }
    }

    /// Returns a trace in which `a` sends 3 messages to `b`, followed by `last`.
    fn trace(last: Option<Event>) -> Trace {
        let nodes = ["a", "b"].map(Name::from);
        let mut events = Vec::from(nodes.clone().map(|node| event(1, Kind::Start, Some(node))));
        events.extend([10, 20, 30].map(|at_us| at(at_us, Kind::Send, "a", "b")));
        events.extend(last);
        Trace { header: header("test", 1, &nodes, ""), events }
    }

    #[test]
    fn link_is_silent_only_if_its_messages_could_have_arrived() {
        assert!(note(&trace(None), &[], END_US, None).unwrap().ends_with("no message arrived from a to b"));

        assert_eq!(note(&trace(None), &[], OVERDUE_AFTER_US, None), None);
        for kind in [Kind::Deliver, Kind::Crash, Kind::Pause, Kind::Restart] {
            assert_eq!(note(&trace(Some(at(40, kind, "b", "a"))), &[], END_US, None), None, "{kind:?}");
        }
    }

    #[test]
    fn fault_explains_only_the_messages_before_its_end() {
        let trace = trace(None);
        for (lasts_us, is_silent) in [(25, true), (35, false)] {
            let plan = Plan::new().during(Micros(0), Micros(lasts_us), Fault::Isolate { node: "b".into() });
            assert_eq!(note(&trace, &expand(&plan, &trace.header.nodes), END_US, None).is_some(), is_silent);
        }
    }

    #[test]
    fn slow_link_only_gets_more_time() {
        let trace = trace(None);
        for (by_us, is_silent) in [(END_US / 2, true), (END_US, false)] {
            let plan = Plan::new()
                .at(Micros(0), Fault::Slow { from: Vec::new(), to: Vec::new(), by: Micros(by_us) });
            assert_eq!(note(&trace, &expand(&plan, &trace.header.nodes), END_US, None).is_some(), is_silent);
        }
    }

    #[test]
    fn random_loss_explains_a_few_datagrams() {
        for (percent, is_silent) in [(0, true), (20, false), (100, false)] {
            assert_eq!(note(&trace(None), &[], END_US, Some(Chance::percent(percent))).is_some(), is_silent);
        }
    }
}
