//! The server on the leader of a replicated ensemble (lab 10). Provided code.

use super::*;

/// The maximum size of a list in a replicated ensemble, in bytes. A reply must fit in one message between
/// members.
const MAX_ENSEMBLE_LIST_BYTES: usize = 7_900_000;

impl Server {
    /// Creates the server for a newly elected leader of an ensemble, starting from the replicated `tree`. The
    /// leader's own clients connect through the gateway node `clients`.
    pub fn leading(settings: Settings, tree: Tree, clients: NodeId) -> Self {
        let longest_list = settings.longest_list.min(MAX_ENSEMBLE_LIST_BYTES);
        Server { tree, leader_gateway: Some(clients), ..Server::new(Settings { longest_list, ..settings }) }
    }

    /// Returns the role (`standalone`, `leader` or `follower`) to report to a monitoring command, such as
    /// `srvr`, that arrived through `node`.
    pub(crate) fn mode(&self, node: NodeId) -> &'static str {
        match self.leader_gateway {
            None => "standalone",
            Some(own) if own == node => "leader",
            Some(_) => "follower",
        }
    }
}
