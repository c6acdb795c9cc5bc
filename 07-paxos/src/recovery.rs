//! Distinguishes a missing Part D from a bug in it. Provided code.
//!
//! Before Part D, nothing calls `persist`, so a restarted node finds an empty disk and reaches no `todo!`.

use crate::ballot::{Ballot, Proposal};
use crate::message::Message;
use crate::node::{Node, View};
use simnet::local::todo;
use simnet::random::Purpose;
use simnet::storage::Contents;
use simnet::{Context, NodeId, Nodes, Observe, Process, Random, Time};

/// Ends the lab's program with the name of the task if the `recover` of `node` is still a `todo!`. The monitor calls
/// this when `node` may have lost state in a crash. It has no effect in a test.
pub(crate) fn exit_if_unimplemented(node: NodeId, nodes: &dyn Nodes<Node>) {
    let Some(process) = nodes.process(node) else { return };
    todo::exit_if_unimplemented(|| {
        let mut random = Random::new(0, Purpose::Node(node.0));
        let mut disk = Contents::default();
        let mut effects = Vec::new();
        let mut ctx = Context::new(node, Time::ZERO, &mut random, &mut disk, &mut effects);

        // An acceptor that does not record its promises has a bug in Part A, which needs no crash.
        let ballot = Ballot { round: 1, proposer: node };
        let proposal = Proposal { ballot, value: "red".into() };
        for message in [Message::Prepare { ballot }, Message::Accept(proposal)] {
            let mut copy = process.clone();
            copy.receive(node, message, &mut ctx);
            if let View::Acceptor { promised: None, .. } = copy.view() {
                return;
            }
        }

        // These are the keys `PROMISED` and `ROUND`, which are private to the students' files.
        ctx.storage().write("promised", &ballot);
        ctx.storage().write("round", &1_u64);
        process.clone().start(&mut ctx);
    });
}
