//! The `partition` and `heal` steps of a script.

use super::Sim;
use crate::explain::trace::Kind;
use crate::network::StoredMessage;
use crate::network::fault::Fault;
use crate::node::process::Process;
use crate::node::{Name, NodeId};

/// The cause that a trace gives for a message that a partition has dropped.
pub(super) const PARTITION: &str = "partition";

impl<P: Process> Sim<P> {
    /// Replaces the current partition, if any, and drops the messages in flight between the new sides.
    pub(super) fn execute_partition(&mut self, sides: &[Vec<Name>]) {
        if !self.playback().partition.is_empty() {
            self.end_partition();
        }

        // The nodes that the step does not name form one more side.
        let mut sides = sides.to_vec();
        let mut others = self.nodes.names().to_vec();
        others.retain(|name| !sides.iter().any(|side| side.contains(name)));
        if !others.is_empty() {
            sides.push(others);
        }

        self.recording.tally.fault(PARTITION);
        self.hash_event(Kind::Partition, NodeId(0), NodeId(0));
        self.record_fault(Kind::Partition, &Fault::Partition { sides: sides.clone() });
        self.playback().partition = sides;

        for sent in std::mem::take(&mut self.playback().in_flight) {
            let StoredMessage { from, to, id, message: index } = sent.kept;
            if self.are_partitioned(from, to) {
                let message = self.network.stored[index].clone().expect("a script keeps its messages");
                self.lose(from, to, id, &message, from, PARTITION);
            } else {
                self.playback().in_flight.push(sent);
            }
        }
    }

    /// Ends the current partition, and fails if there is none.
    pub(super) fn execute_heal(&mut self) -> Result<(), String> {
        if self.playback().partition.is_empty() {
            return Err("the network is not partitioned".to_owned());
        }
        self.end_partition();
        Ok(())
    }

    fn end_partition(&mut self) {
        let sides = std::mem::take(&mut self.playback().partition);
        self.hash_event(Kind::Heal, NodeId(0), NodeId(0));
        self.record_fault(Kind::Heal, &Fault::Partition { sides });
    }

    /// Returns whether a `partition` step has put the two nodes on different sides.
    pub(super) fn are_partitioned(&self, one: NodeId, other: NodeId) -> bool {
        let Some(playback) = &self.script.playback else { return false };
        let one = &self.nodes[one].name;
        let other = &self.nodes[other].name;
        playback.partition.iter().any(|side| side.contains(one) != side.contains(other))
    }
}
