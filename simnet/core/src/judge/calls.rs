//! The outputs of a run, and the clients' history that they tell.

use crate::history::History;
use crate::node::NodeId;
use crate::time::Time;
use serde::Serialize;

/// An output of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimedOutput<O> {
    /// The time.
    pub at: Time,
    /// The node.
    pub node: NodeId,
    /// The output.
    pub output: O,
}

/// An output as a step of a client's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Call<Op, Ret> {
    /// The client has sent this request.
    Asked(Op),
    /// The client has received this answer.
    Answered(Ret),
}

/// The history of `clients`, which it calls c1, c2, … in this order. `call` translates an output; it returns `None` for other outputs.
///
/// A client that crashed asks again: its first request stays open, since it may still take effect. An answer without a request is left out.
pub fn history_of<O, Op, Ret>(
    clients: &[NodeId],
    told: &[TimedOutput<O>],
    call: impl Fn(&O) -> Option<Call<Op, Ret>>,
) -> History<Op, Ret> {
    let mut history = History::new();
    let mut open = vec![None; clients.len()];
    // Clocks of several machines may differ by a little: an effect is no earlier than its cause.
    let mut at_us = 0;
    for told in told {
        at_us = told.at.as_micros().max(at_us);
        let Some(client) = clients.iter().position(|client| *client == told.node) else { continue };
        match call(&told.output) {
            Some(Call::Asked(op)) => {
                open[client] = Some(history.invoke(client as u32 + 1, at_us, op));
            }
            Some(Call::Answered(ret)) => {
                if let Some(id) = open[client].take() {
                    history.respond(id, at_us, ret).expect("an answer comes once, after its request");
                }
            }
            None => {}
        }
    }
    history
}
