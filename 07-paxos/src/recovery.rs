//! Distinguishes a missing Part D from a bug in it. Provided code.
//!
//! Before Part D, nothing calls `persist`, so a restarted node finds an empty disk and reaches no `todo!`.

use crate::acceptor::Acceptor;
use crate::ballot::Ballot;
use simnet::local::todo;
use simnet::random::Purpose;
use simnet::storage::Contents;
use simnet::{Context, NodeId, Random, Time};

/// Ends the lab's program with the name of the task if an acceptor cannot recover its state yet. The monitor calls
/// this when a node has lost state in a crash. It has no effect in a test.
pub(crate) fn exit_if_unimplemented() {
    todo::exit_if_unimplemented(|| {
        let mut random = Random::new(0, Purpose::Node(0));
        let mut disk = Contents::default();
        let mut effects = Vec::new();
        let mut ctx = Context::new(NodeId(0), Time::ZERO, &mut random, &mut disk, &mut effects);

        ctx.storage().write("promised", &Ballot { round: 1, proposer: NodeId(1) });
        Acceptor::new(Vec::new()).start(&mut ctx);
    });
}
