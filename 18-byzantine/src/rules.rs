//! The invariants, numbered as in the handout, and the monitor that checks them. Provided code.
//!
//! The monitor reads only the messages and outputs of correct replicas, so it accepts any design of their state.

mod record;

use crate::message::{Message, Output};
use crate::node::Node;
use crate::roles::{Roles, input_of};
use crate::statement::Value;
use record::Record;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeMap;

const AGREEMENT: &str = "(1) correct replicas output the same value";
const NO_CONFLICT: &str = "(2) a correct replica never signs conflicting statements";
const JUSTIFIED: &str = "(3) a correct replica signs only what the voting rules allow";
pub(crate) const OUTPUT: &str = "(4) an output has enough signatures, and never changes";
const NO_FORGERY: &str = "(5) a correct replica sends another's signature only if it has received it";
pub(crate) const PROGRESS: &str = "(6) once the network is reliable, every correct replica outputs a value";

/// Coverage goals: states that a test over many seeds can require at least one seed to reach.
pub mod coverage_goal {
    /// A correct replica has both halves of a proof that another is faulty.
    pub const EQUIVOCATION: &str = "a correct replica receives conflicting statements";
    /// A correct replica receives a signature that does not verify.
    pub const COUNTERFEIT: &str = "a correct replica receives a counterfeit";
    /// A correct replica votes after view 1.
    pub const LATER_VOTE: &str = "a correct replica votes in a later view";
    /// Invariant 1 does not hold, in a run with `allow_fork = true`.
    pub const FORK: &str = "correct replicas disagree";
}

/// A monitor that checks invariants 1 to 5 throughout one run, and records the coverage goals.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    /// What each correct replica has received and signed, including before its crashes.
    records: BTreeMap<NodeId, Record>,
    /// The first output of each correct replica.
    outputs: BTreeMap<NodeId, Value>,
    allow_fork: bool,
}

impl Invariants {
    pub(crate) fn new(roles: &Roles) -> Self {
        let mut records = BTreeMap::new();
        for member in roles.members() {
            if !member.is_faulty {
                let record = Record::new(roles.committee(), member.replica, input_of(member.node));
                records.insert(member.node, record);
            }
        }
        Invariants { records, outputs: BTreeMap::new(), allow_fork: roles.allow_fork }
    }

    fn on_delivered(&mut self, node: NodeId, message: &Message, coverage: &mut Coverage) {
        let Some(record) = self.records.get_mut(&node) else { return };
        for &signed in message.signatures() {
            record.receive(signed, coverage);
        }
    }

    fn on_sent(&mut self, node: NodeId, message: &Message, coverage: &mut Coverage) -> Result<(), Violation> {
        let Some(record) = self.records.get_mut(&node) else { return Ok(()) };
        for &signed in message.signatures() {
            record.send(signed, coverage)?;
        }
        Ok(())
    }

    fn on_output(
        &mut self,
        node: NodeId,
        output: Output,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Some(record) = self.records.get(&node) else { return Ok(()) };
        record.check_output(output)?;

        let value = output.value();
        self.outputs.entry(node).or_insert(value);
        let Some((&other, other_value)) = self.outputs.iter().find(|(_, other)| **other != value) else {
            return Ok(());
        };
        if self.allow_fork {
            coverage.reach(coverage_goal::FORK);
            return Ok(());
        }
        Err(Violation::new(
            AGREEMENT,
            format!("{other_value}, which {} has output", nodes.name(other)),
            format!("{} outputs {value}", nodes.name(node)),
        ))
    }
}

impl Monitor<Node> for Invariants {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Delivered { to, message, .. } => {
                self.on_delivered(to, message, coverage);
                Ok(())
            }
            MonitorEvent::Sent { from, message, .. } => self.on_sent(from, message, coverage),
            MonitorEvent::Output { node, output } => self.on_output(node, *output, nodes, coverage),
            _ => Ok(()),
        }
    }
}
