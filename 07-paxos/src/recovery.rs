//! Distinguishes a missing Part D from a bug in it. Provided code.
//!
//! Before Part D, nothing calls `persist`, so a restarted node finds an empty disk and reaches no `todo!`.

use crate::ballot::Ballot;
use crate::node::Node;
use simnet::local::todo;
use simnet::random::Purpose;
use simnet::storage::Contents;
use simnet::{Context, NodeId, Nodes, Process, Random, Time};

/// Ends the lab's program with the name of the task if the `recover` of `node` is still a `todo!`. The monitor calls
/// this when `node` has lost state in a crash. It has no effect in a test.
pub(crate) fn exit_if_unimplemented(node: NodeId, nodes: &dyn Nodes<Node>) {
    let Some(process) = nodes.process(node) else { return };
    todo::exit_if_unimplemented(|| {
        let mut random = Random::new(0, Purpose::Node(node.0));
        let mut disk = Contents::default();
        let mut effects = Vec::new();
        let mut ctx = Context::new(node, Time::ZERO, &mut random, &mut disk, &mut effects);

        // These are the keys `PROMISED` and `ROUND`, which are private to the students' files.
        ctx.storage().write("promised", &Ballot { round: 1, proposer: node });
        ctx.storage().write("round", &1_u64);
        process.clone().start(&mut ctx);
    });
}
