//! The story of a run in a few lines: the samples that one subscriber has heard, by publisher and broker.

use crate::cluster::Roles;
use crate::node::Output;
use simnet::sim::TimedOutput;
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;

/// The most lines of a story.
const LINES: usize = 12;

/// Successive samples of one publisher that have had the same fate.
struct Stretch {
    from: Time,
    until: Time,
    publisher: NodeId,
    first: u64,
    last: u64,
    fate: String,
}

fn span(from: u64, to: u64) -> String {
    if from == to { from.to_string() } else { format!("{from}–{to}") }
}

/// A line for each stretch of samples at the first subscriber.
pub fn of(roles: &Roles, told: &[TimedOutput<Output>]) -> Vec<String> {
    let names: Vec<Name> = roles.cluster().names().cloned().collect();
    let subscriber = roles.subscribers().next();
    let (mut leaders, mut stretches) = (BTreeMap::new(), Vec::<Stretch>::new());
    for &TimedOutput { at, node, ref output } in told {
        let (publisher, last, count, fate) = match *output {
            Output::Leads { group, epoch } => {
                leaders.insert((group, epoch), format!(" through {}, epoch {epoch}", names[node.index()]));
                continue;
            }
            _ if Some(node) != subscriber => continue,
            Output::Heard { publisher, number, by, .. } => {
                let through = leaders.get(&(by.group, by.epoch)).map_or("", String::as_str);
                (publisher, number, 1, format!("heard{through}"))
            }
            Output::Shadowed { publisher, number, count, .. } => {
                (publisher, number, count, "shadowed".to_string())
            }
            Output::Missed { publisher, number, count, .. } => {
                (publisher, number, count, "missed".to_string())
            }
            _ => continue,
        };
        let first = (last + 1).saturating_sub(count);
        match stretches.iter_mut().rev().find(|stretch| stretch.publisher == publisher) {
            Some(stretch) if stretch.fate == fate && stretch.last + 1 == first => {
                (stretch.until, stretch.last) = (at, last)
            }
            _ => stretches.push(Stretch { from: at, until: at, publisher, first, last, fate }),
        }
    }
    let lines = stretches.iter().take(LINES).map(|Stretch { from, until, publisher, first, last, fate }| {
        let (from, until) = (from.as_micros() / 1_000, until.as_micros() / 1_000);
        format!(
            "{:<14} {} {:<7} {fate}",
            span(from, until) + " ms",
            names[publisher.index()],
            span(*first, *last)
        )
    });
    lines.chain((stretches.len() > LINES).then(|| format!("and {} more", stretches.len() - LINES))).collect()
}
