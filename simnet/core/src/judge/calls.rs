//! Builds a client history from the outputs of a run.

use crate::judge::history::History;
use crate::node::NodeId;
use crate::node::time::Time;
use serde::Serialize;

/// A value that a process passed to `Context::output`, with when and where it did so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimedOutput<O> {
    /// The time since the start of the run.
    pub at: Time,
    /// The node that produced the output.
    pub node: NodeId,
    /// The value that the process reported.
    pub output: O,
}

/// The meaning of an output in a client's history: an invocation or a response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Call<Op, Ret> {
    /// The client invoked this operation.
    Asked(Op),
    /// The client received this response.
    Answered(Ret),
}

/// Builds the history of `clients`, which are numbered c1, c2, … in the given order. `call` maps an output to
/// an invocation or a response, or to `None` if it is neither.
///
/// If a client invokes an operation while its previous one is pending, as it does after a crash, the previous
/// one stays pending because it may still take effect. A response without an invocation is ignored.
pub fn history_of<O, Op, Ret>(
    clients: &[NodeId],
    outputs: &[TimedOutput<O>],
    call: impl Fn(&O) -> Option<Call<Op, Ret>>,
) -> History<Op, Ret> {
    let mut history = History::new();
    let mut pending = vec![None; clients.len()];
    // The clocks of different machines may be slightly skewed. Keep time monotonic, so that no response
    // precedes its invocation.
    let mut at_us = 0;
    for output in outputs {
        at_us = output.at.as_micros().max(at_us);
        let Some(client) = clients.iter().position(|client| *client == output.node) else { continue };
        match call(&output.output) {
            Some(Call::Asked(op)) => {
                pending[client] = Some(history.invoke(client as u32 + 1, at_us, op));
            }
            Some(Call::Answered(ret)) => {
                if let Some(id) = pending[client].take() {
                    history.respond(id, at_us, ret).expect("the operation is pending and time is monotonic");
                }
            }
            None => {}
        }
    }
    history
}
