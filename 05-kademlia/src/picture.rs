//! Draws a text diagram of how a lookup converges on its key. Provided code.

use crate::contact::Address;
use crate::id::Id;
use crate::message::Step;

/// The maximum number of nodes to list for each hop.
const MAX_LISTED: usize = 4;

/// Renders one line per hop: a bar with one block for each prefix bit that the hop's closest node shares with
/// `key`, followed by the queried nodes.
pub fn lookup(key: Id, steps: &[Step], name: impl Fn(Address) -> String) -> String {
    let hops = steps.iter().map(|step| step.hop).max().unwrap_or(0);
    let widest = steps.iter().map(|step| step.shared).max().unwrap_or(0).into();
    let mut picture = format!("key {key:.8}, {} requests", steps.len());
    for hop in 1..=hops {
        let mut asked: Vec<&Step> = steps.iter().filter(|step| step.hop == hop).collect();
        asked.sort_by_key(|step| std::cmp::Reverse(step.shared));
        let Some(nearest) = asked.first() else { continue };
        let bar = "█".repeat(nearest.shared.into());
        let names: Vec<String> = asked.iter().take(MAX_LISTED).map(|step| name(step.node)).collect();
        let unlisted = asked.len().saturating_sub(MAX_LISTED);
        let more = if unlisted > 0 { format!(" and {unlisted} more") } else { String::new() };
        picture.push_str(&format!(
            "\nhop {hop}  {bar:widest$} {:>2} bits  {}{more}",
            nearest.shared,
            names.join(" ")
        ));
    }
    picture
}
