//! Finds the periods in which a `partition` or the cuts of links have separated nodes.
//!
//! A group of nodes that cuts separate from all others counts as one side of a partition. That partition lasts until
//! one of these nodes can reach another node, which may be after the end of the cut that has caused it.

use super::time_series::FaultSpan;
use simnet_core::Name;
use simnet_core::topology::{Link, Placed};
use std::collections::BTreeSet;

/// Some nodes that can reach each other.
pub(super) type Side = BTreeSet<Name>;

/// A period in which no node could reach a node of another side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Partition {
    pub sides: Vec<Side>,
    /// The end, or `None` if the partition has not healed.
    pub until_us: Option<u64>,
}

/// The sides of a network from some time until the next cut begins or ends.
struct Period {
    from_us: u64,
    sides: Vec<Side>,
}

/// Returns the description of a cut of `link`, which is all that a trace has of it.
pub(crate) fn cut_description(link: &Link) -> String {
    format!("link {} down", link.name())
}

/// Sets the partitions of each of the `spans` of a run on the network `placed`.
pub(crate) fn add_partitions(spans: &mut [FaultSpan], placed: Option<&Placed>) {
    for span in spans.iter_mut() {
        // A trace has only the description, such as `partition {a b} | {c}`.
        let Some(sides) = span.what.strip_prefix("partition ") else { continue };
        let sides =
            sides.split(" | ").map(|side| side.trim_matches(['{', '}']).split(' ').map(Name::from).collect());
        span.partitions.push(Partition { sides: sides.collect(), until_us: span.until_us });
    }

    let Some(placed) = placed else { return };
    let cut_links = placed.graph().links.iter().filter(|link| !link.down_us.is_empty());
    let descriptions: BTreeSet<String> = cut_links.map(cut_description).collect();
    let mut cuts: Vec<&mut FaultSpan> =
        spans.iter_mut().filter(|span| descriptions.contains(&span.what)).collect();
    let periods = periods(&cuts, placed);
    for (index, period) in periods.iter().enumerate() {
        let Some(cut) = cuts.iter_mut().find(|cut| cut.from_us == period.from_us) else { continue };
        for side in &period.sides {
            let is_new = periods[..index].last().is_none_or(|previous| !previous.cuts_off(side));
            if is_new && period.sides.len() > 1 {
                let others = period.sides.iter().filter(|other| *other != side).flatten().cloned().collect();
                let healed = periods[index..].iter().find(|later| !later.cuts_off(side));
                let until_us = healed.map(|healed| healed.from_us);
                cut.partitions.push(Partition { sides: vec![side.clone(), others], until_us });
            }
        }
    }
}

/// Returns the periods that the starts and the ends of `cuts` begin, in order.
fn periods(cuts: &[&mut FaultSpan], placed: &Placed) -> Vec<Period> {
    let times_us: BTreeSet<u64> =
        cuts.iter().flat_map(|cut| [Some(cut.from_us), cut.until_us]).flatten().collect();
    let mut periods = Vec::new();
    for from_us in times_us {
        let active =
            cuts.iter().filter(|cut| (cut.from_us..cut.until_us.unwrap_or(u64::MAX)).contains(&from_us));
        let down: BTreeSet<&String> = active.map(|cut| &cut.what).collect();
        periods.push(Period { from_us, sides: placed.sides(&|link| down.contains(&cut_description(link))) });
    }
    periods
}

impl Period {
    /// Returns whether none of `nodes` can reach any other node.
    fn cuts_off(&self, nodes: &Side) -> bool {
        self.sides.iter().all(|side| side.is_subset(nodes) || side.is_disjoint(nodes))
    }
}
