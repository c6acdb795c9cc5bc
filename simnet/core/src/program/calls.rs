//! Records the requests and responses of client programs as a history, for linearizability checking.

use super::{Output, Program, current_node};
use crate::judge::calls::Call;
use crate::judge::history::History;
use crate::node::NodeId;
use crate::sim::Sim;
use serde::Serialize;
use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

/// Records the invocation of `op`, awaits `answer`, and records its response. [`history`] collects these
/// records.
///
/// If `answer` fails, no response is recorded, because the operation may have taken effect or may still do
/// so. A program may have several calls in flight.
///
/// # Errors
/// Returns the error of `answer`.
pub async fn call<Op, Ret, E>(op: Op, answer: impl Future<Output = Result<Ret, E>>) -> Result<Ret, E>
where
    Op: Serialize + Debug + 'static,
    Ret: Clone + Serialize + Debug + 'static,
{
    let number = current_node::try_with(|current| {
        current.calls += 1;
        current.calls
    });
    current_node::report(Output::new(Call::<Op, Ret>::Asked(op), number));
    let answer = answer.await?;
    current_node::report(Output::new(Call::<Op, Ret>::Answered(answer.clone()), number));
    Ok(answer)
}

/// Returns the history of all operations recorded with [`call`], for the [linearizability
/// checker](crate::linearizability::check).
///
/// The checker calls its clients c1, c2, …. A node whose name ends in a number, such as `c2` or `client2`,
/// keeps that number. If that does not give every calling node a different number, each node is numbered by
/// its position in the cluster, starting at 1. Neither rule depends on which nodes a shrunk run leaves out.
///
/// # Panics
/// Panics if a call used types other than `Op` and `Ret`, because omitting that call could change the
/// verdict.
pub fn history<Op: Clone + 'static, Ret: Clone + 'static>(sim: &Sim<Program>) -> History<Op, Ret> {
    let steps = || sim.outputs().iter().filter(|recorded| recorded.output.call.is_some());
    let clients = client_numbers(sim, steps().map(|recorded| recorded.node).collect());
    let mut history = History::new();
    let mut open = BTreeMap::new();
    for recorded in steps() {
        // Match responses to invocations by node and call number. A restarted program reuses call numbers, so
        // its new call replaces the one from before the crash, which stays without a response.
        let key = (recorded.node, recorded.output.call);
        let at_us = recorded.at.as_micros();
        match recorded.output.get::<Call<Op, Ret>>() {
            Some(Call::Asked(op)) => {
                let id = history.invoke(clients[&recorded.node], at_us, op);
                open.insert(key, id);
            }
            Some(Call::Answered(ret)) => {
                let id = open.remove(&key).expect("an invocation precedes its response");
                history.respond(id, at_us, ret).expect("a call has one response, after its invocation");
            }
            None => panic!(
                "all calls must have the history's types, {}; got {}",
                type_name::<Call<Op, Ret>>(),
                recorded.output.type_name()
            ),
        }
    }
    history
}

/// Assigns a client number to each of `nodes`, as [`history`] describes.
fn client_numbers(sim: &Sim<Program>, nodes: BTreeSet<NodeId>) -> BTreeMap<NodeId, u32> {
    let mut from_names: BTreeMap<NodeId, u32> = BTreeMap::new();
    for &node in &nodes {
        let trailing_digits = sim.name(node).rsplit(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
        if let Ok(number) = trailing_digits.parse() {
            from_names.insert(node, number);
        }
    }

    let distinct_numbers: BTreeSet<u32> = from_names.values().copied().collect();
    if distinct_numbers.len() == nodes.len() {
        return from_names;
    }
    nodes.into_iter().map(|node| (node, node.0 + 1)).collect()
}
