//! Decides who injects each fault of a live run, and notes where its effect differs from that in the simulation.
//!
//! **Invariant:** no other module decides whether the world or the nodes inject a fault.

use super::notes::Notes;
use super::targets::Planned;
use super::world::World;
use crate::local::wire::transport::TransportKind;
use simnet_core::fault::{Fault, Late, Scheduled};
use simnet_core::storage::DiskOutcome;

/// The note on a cut whose effect no trace shows. It follows the name of the cut.
pub(super) const MAY_STALL: &str =
    "drops packets, so a TCP connection can stall for up to twice its duration, or break";

/// How a fault is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Means {
    /// The world acts on processes or packets.
    World,
    /// The nodes apply [rules](crate::local::process::fault_rules) to themselves and their messages.
    Nodes,
    /// The fault is skipped.
    Unsupported,
}

/// Returns the means for a fault, and adds its notes. `transport` is `None` if the nodes open their own sockets.
pub(super) fn choose(
    planned: &Planned,
    world: &dyn World,
    transport: Option<TransportKind>,
    notes: &mut Notes,
) -> Means {
    let Planned { entry, scheduled } = planned;
    let means = means_for(scheduled, world, transport);
    let world = world.name();
    if means == Means::Unsupported {
        let kind = scheduled.fault.kind();
        let is_on_packets = is_cut(&scheduled.fault) || matches!(scheduled.fault, Fault::Loss { .. });
        let advice = if is_on_packets { "; next: pass --on mininet" } else { "" };
        notes.add(format!(
            "skipping faults[{entry}]: the {world} world does not support `{kind}` ({scheduled}){advice}"
        ));
        return means;
    }

    if damages_disk(&scheduled.fault) {
        notes.add(format!(
            "ignoring faults[{entry}].disk, because a crash in the {world} world leaves the node's files intact"
        ));
    }

    if !honors_late(scheduled, means, transport) {
        notes.add(format!(
            "ignoring faults[{entry}].late, because in the {world} world the transport decides what is sent again"
        ));
    }

    match transport {
        None if is_temporary_cut(scheduled) => notes.add(format!("{} {MAY_STALL}", planned.label())),
        None | Some(TransportKind::Datagram) => {}
        Some(transport) => note_retransmission(planned, means, transport, notes),
    }
    means
}

/// Returns whether `fault` is a crash that does more to the node's files than a real world's crash.
pub(crate) fn damages_disk(fault: &Fault) -> bool {
    matches!(fault, Fault::Crash { disk, .. } if !matches!(disk, DiskOutcome::Keep | DiskOutcome::LoseUnsynced))
}

/// Returns whether a run skips the fault.
#[cfg(feature = "lab")]
pub(crate) fn is_skipped(scheduled: &Scheduled, world: &dyn World, transport: Option<TransportKind>) -> bool {
    means_for(scheduled, world, transport) == Means::Unsupported
}

/// Returns whether the fault's key `late`, and not the transport, decides what is delivered after the fault.
#[cfg(feature = "lab")]
pub(crate) fn follows_late(
    scheduled: &Scheduled,
    world: &dyn World,
    transport: Option<TransportKind>,
) -> bool {
    let shuffled = Scheduled { late: Late::Shuffled, ..scheduled.clone() };
    honors_late(&shuffled, means_for(&shuffled, world, transport), transport)
}

fn means_for(scheduled: &Scheduled, world: &dyn World, transport: Option<TransportKind>) -> Means {
    let fault = &scheduled.fault;
    let world_can = match fault {
        Fault::Crash { .. } => return Means::World,
        Fault::Pause { .. } => world.can(fault),
        Fault::Partition { .. } | Fault::OneWay { .. } | Fault::Isolate { .. } => world.can(fault),
        Fault::Loss { .. } => world.can_lose_packets(),
        Fault::Slow { .. } | Fault::Filter { .. } => false,
        Fault::Deaf { .. }
        | Fault::Mute { .. }
        | Fault::Bandwidth { .. }
        | Fault::CrashAmid { .. }
        | Fault::DiskFull { .. }
        | Fault::Clock { .. }
        | Fault::Replay { .. } => return Means::Unsupported,
    };
    let nodes_can = transport.is_some() && world.lets_nodes_apply_faults();
    let has_late_datagrams = transport == Some(TransportKind::Datagram) && scheduled.late != Late::Never;

    match (world_can, nodes_can) {
        // A world cannot deliver a datagram that it has dropped.
        (true, true) if has_late_datagrams => Means::Nodes,
        (true, _) => Means::World,
        (false, true) => Means::Nodes,
        (false, false) => Means::Unsupported,
    }
}

/// Returns whether the run provides the late delivery that the fault requests, if it requests one.
fn honors_late(scheduled: &Scheduled, means: Means, transport: Option<TransportKind>) -> bool {
    if scheduled.late == Late::Never {
        return true;
    }
    let is_stream = transport != Some(TransportKind::Datagram);
    if is_stream && is_cut(&scheduled.fault) {
        // After a cut, a stream retransmits in order.
        return scheduled.late == Late::InOrder;
    }
    means == Means::Nodes && drops_messages(&scheduled.fault)
}

/// Returns whether `fault` drops messages on links, which could be delivered when it ends.
fn drops_messages(fault: &Fault) -> bool {
    use Fault::*;
    match fault {
        Partition { .. } | OneWay { .. } | Isolate { .. } => true,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } => true,
        Slow { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | Pause { .. } => false,
        DiskFull { .. } | Clock { .. } | Replay { .. } => false,
    }
}

fn is_temporary_cut(scheduled: &Scheduled) -> bool {
    is_cut(&scheduled.fault) && scheduled.lasts.is_some()
}

/// Returns whether `fault` blocks all messages on its links.
pub(crate) fn is_cut(fault: &Fault) -> bool {
    use Fault::*;
    match fault {
        Partition { .. } | OneWay { .. } | Isolate { .. } => true,
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => false,
        Crash { .. } | CrashAmid { .. } | Pause { .. } => false,
        DiskFull { .. } | Clock { .. } | Replay { .. } => false,
    }
}

/// Adds the notes for a fault on a `transport` that retransmits.
fn note_retransmission(planned: &Planned, means: Means, transport: TransportKind, notes: &mut Notes) {
    let Scheduled { fault, lasts, late, .. } = &planned.scheduled;
    let subject = planned.label();
    if is_temporary_cut(&planned.scheduled) && *late == Late::Never {
        let can_break = means == Means::World && !transport.has_datagrams();
        let condition = if can_break { " until its connection breaks" } else { "" };
        notes.add(format!(
            "{subject} delays messages instead of dropping them, because the {transport} transport retransmits{condition}; \
             with `late = \"in_order\"`, the simulator delivers them too"
        ));
    }

    use Fault::*;
    match fault {
        Loss { .. } | Filter { .. } if means == Means::Nodes && lasts.is_some() && *late != Late::Never => {
            notes.add(format!("{subject} delivers messages late and out of order, which real TCP would not"));
        }
        Loss { .. } | Filter { .. } if means == Means::Nodes => notes.add(format!(
            "{subject} drops whole messages, which real TCP would not, because it retransmits lost packets"
        )),
        Loss { .. } if means == Means::World => notes.add(format!(
            "{subject} drops packets, which the {transport} transport retransmits, so it loses messages only if a connection breaks"
        )),
        OneWay { .. } if means == Means::World => notes.add(format!(
            "{subject} also drops the {transport} transport's acknowledgments, so the opposite direction stalls too"
        )),
        Partition { .. } | OneWay { .. } | Isolate { .. } => {}
        Deaf { .. } | Mute { .. } | Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => {}
        Crash { .. } | CrashAmid { .. } | Pause { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::run::docker::Docker;
    use serde_json::{Value, json};

    const TCP: Option<TransportKind> = Some(TransportKind::Tcp);
    const DATAGRAM: Option<TransportKind> = Some(TransportKind::Datagram);

    #[track_caller]
    fn assert_in_docker(mut fault: Value, transport: Option<TransportKind>, means: Means, note: &str) {
        fault["at"] = json!("1ms");
        fault["duration"] = json!("1ms");
        let planned = Planned { entry: 2, scheduled: serde_json::from_value(fault).unwrap() };
        let mut notes = Notes { is_quiet: true, ..Notes::default() };

        assert_eq!(choose(&planned, &Docker::new(), transport, &mut notes), means);
        let notes = notes.all.join("\n");
        assert!(notes.starts_with(note) && notes.is_empty() == note.is_empty(), "{notes}");
    }

    #[test]
    fn nodes_apply_what_the_world_cannot() {
        let loss = json!({"fault": "loss", "chance": "5%"});
        assert_in_docker(loss.clone(), DATAGRAM, Means::Nodes, "");
        assert_in_docker(loss.clone(), TCP, Means::Nodes, "faults[2] (`loss`) drops whole messages");
        assert_in_docker(loss, None, Means::Unsupported, "skipping faults[2]: the docker world does not");
        assert_in_docker(json!({"fault": "replay", "messages": 1}), TCP, Means::Unsupported, "skipping");
    }

    #[test]
    fn late_is_followed_or_noted() {
        let isolate = |late| json!({"fault": "isolate", "node": "a", "late": late});
        assert_in_docker(isolate("never"), DATAGRAM, Means::World, "");
        assert_in_docker(isolate("shuffled"), DATAGRAM, Means::Nodes, "");
        assert_in_docker(isolate("in_order"), TCP, Means::World, "");
        assert_in_docker(isolate("never"), TCP, Means::World, "faults[2] (`isolate`) delays messages");
        assert_in_docker(isolate("shuffled"), TCP, Means::World, "ignoring faults[2].late");
    }

    #[test]
    fn damage_to_a_disk_is_noted() {
        let crash = json!({"fault": "crash", "node": "a", "disk": "wipe"});
        assert_in_docker(crash, TCP, Means::World, "ignoring faults[2].disk");
    }
}
