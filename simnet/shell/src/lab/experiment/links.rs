//! What a run needs to know about an experiment's links: whether its world can honour them, and their counters.

use crate::local::wire::transport::TransportKind;
use serde_json::{Map, Value, json};
use simnet_core::WorldKind;
use simnet_core::topology::{Graph, LinkCount};
use std::collections::BTreeMap;

/// The key of the link counters in a run's JSON report.
pub const COUNTERS_KEY: &str = "link_counters";
/// The largest number of links whose counters are reported.
const MAX_COUNTED_LINKS: usize = 1_000;

/// The traffic in each direction of each link, under names such as `s1>s2`.
pub type LinkCounts = BTreeMap<String, LinkCount>;

/// Checks that `world`, which has links, can honour all settings of `graph` when nodes use `transport`.
pub(crate) fn check(graph: &Graph, world: &WorldKind, transport: TransportKind) -> Result<(), String> {
    if *world == WorldKind::Sim && !graph.traffic.is_empty() {
        return Err(
            "topology.traffic needs the mininet world, because the simulator does not model competing flows; next: pass --on mininet, or remove the key"
                .into(),
        );
    }
    if graph.multicast && transport != TransportKind::Datagram {
        return Err(format!(
            "topology.multicast needs the datagram transport, but this run uses {transport}; next: pass --transport datagram if the lab has it, or remove the key"
        ));
    }
    Ok(())
}

/// The note for a protocol that is meant for multicast, on a topology that does not mention it.
pub(crate) const MISSING_MULTICAST: &str = "this protocol multicasts, but this topology carries a separate copy for each receiver, so its links are busier than they would be; next: use a [topology] with `multicast = true`, or with `multicast = false` to keep the copies";

/// Adds `counts` to the fields of a JSON report, unless there are none or too many.
pub(crate) fn report_counts(counts: &LinkCounts, fields: &mut Map<String, Value>) {
    if (1..=2 * MAX_COUNTED_LINKS).contains(&counts.len()) {
        fields.insert(COUNTERS_KEY.to_string(), json!(counts));
    }
}
