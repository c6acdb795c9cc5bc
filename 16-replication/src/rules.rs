//! The invariants, numbered as in the handout, and the code that checks them. Provided code.
//!
//! [`Model::check`] tests a whole history against a consistency model. The monitor, [`Invariants`], checks
//! the rest after every event.

mod causality;
mod late_write;
mod linearizability;
mod regularity;

use crate::history::{self, INITIAL, Key, Kind, Operation, Value};
use crate::message::{Message, Output, Request, Response, Tag, Version};
use crate::node::Node;
use late_write::LateWrites;
pub(crate) use regularity::count_stale_reads;
use serde::{Deserialize, Serialize};
use simnet::sim::TimedOutput;
use simnet::{Coverage, Judgement, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeMap;

/// A client completes only the operation in progress.
pub const RESPONSE: &str = "(1) an operation completes at most once, with a response of its own kind";
/// Replicas and readers compare only tags, so they could not order two values with the same tag.
pub const UNIQUE_TAGS: &str = "(2) no two values of a key have the same tag";
pub(crate) const REGULAR: &str = "(3) the history is regular";
pub(crate) const LINEARIZABLE: &str = "(4) the history is linearizable";
const CAUSAL: &str = "(5) the history is causally consistent";
/// The replicas of the causal store resolve conflicts in the same way.
pub const CONVERGENCE: &str = "(6) replicas that have received all updates return the same values";
/// The liveness property, which must be reached in the fault-free phase.
pub(crate) const PROGRESS: &str =
    "(7) once faults stop and enough replicas are up, every operation completes";

/// Coverage goals: states that a test over many seeds can require at least one seed to reach.
pub mod coverage_goal {
    /// A write stays pending, because its client has crashed.
    pub const CRASH_IN_WRITE: &str = "a client crashes during a write";
    /// A write stays pending, because its client has started another operation.
    pub const ABANDONED_WRITE: &str = "a client abandons a write";
    /// After a writer has crashed, one read does not return its value, and a later read does.
    pub const LATE_WRITE: &str = "a crashed client's write appears late";
    /// A causal replica is behind the token of a session.
    pub const SESSION_WAITS: &str = "a session waits for an update";
}

/// A consistency model, which is a set of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Model {
    /// No read returns a value that was overwritten before the read started.
    Regular,
    /// Some legal order of all operations respects real time.
    Linearizable,
    /// Some order of all writes respects causality, and each read returns the last write in its causal past.
    Causal,
}

impl Model {
    /// Checks whether `history` belongs to this model. A violation draws the operations that cause it, and
    /// gives the reason.
    ///
    /// # Panics
    /// Unless the model is `Linearizable`, panics if `history` writes 0, or writes a value to a key twice.
    /// The other checkers must know which write each read has observed.
    pub fn check(self, history: &[Operation]) -> Judgement {
        match self {
            Model::Linearizable => linearizability::check(history),
            Model::Regular => {
                let expected = "each read returns the value of a latest or a concurrent write";
                judge(REGULAR, expected, regularity::check, history)
            }
            Model::Causal => {
                let expected =
                    "an order of the writes in which each read returns the last write of its causal past";
                judge(CAUSAL, expected, causality::check, history)
            }
        }
    }
}

/// A checker that must know which write each read has observed.
type Checker = fn(&Writes<'_>) -> Result<(), Anomaly>;

fn judge(rule: &str, expected: &str, check: Checker, history: &[Operation]) -> Judgement {
    let writes =
        Writes::of(history).expect("the writes to each key should have distinct values other than 0");
    match check(&writes) {
        Ok(()) => Judgement::Held,
        Err(anomaly) => Judgement::Broken(Violation::new(rule, expected, anomaly.describe())),
    }
}

/// A few operations that a model forbids, with the reason.
struct Anomaly {
    operations: Vec<Operation>,
    /// One sentence per line.
    reason: Vec<String>,
}

impl Anomaly {
    fn describe(mut self) -> String {
        self.operations.sort_unstable();
        self.operations.dedup();
        format!(
            "a history with these operations\n{}\n{}",
            history::draw(&self.operations),
            self.reason.join("\n")
        )
    }
}

/// A history in which each value identifies its write.
struct Writes<'a> {
    history: &'a [Operation],
    indices: BTreeMap<(Key, Value), usize>,
}

impl<'a> Writes<'a> {
    /// Returns `None` if `history` writes the initial value, or writes a value to a key twice.
    fn of(history: &'a [Operation]) -> Option<Self> {
        let mut indices = BTreeMap::new();
        for (index, write) in history.iter().enumerate() {
            if write.kind == Kind::Read {
                continue;
            }
            let earlier = indices.insert((write.key, write.value), index);
            if write.value == INITIAL || earlier.is_some() {
                return None;
            }
        }
        Some(Writes { history, indices })
    }

    /// Returns the index of the write that `read` has observed, or `None` if it has returned the initial
    /// value.
    fn source_of(&self, read: &Operation) -> Result<Option<usize>, Anomaly> {
        match self.indices.get(&(read.key, read.value)) {
            Some(index) => Ok(Some(*index)),
            None if read.value == INITIAL => Ok(None),
            None => Err(Anomaly {
                operations: vec![*read],
                reason: vec![format!("{read} returns a value that was never written to {}.", read.key)],
            }),
        }
    }
}

fn ends_before(first: &Operation, second: &Operation) -> bool {
    first.end.is_some_and(|end| end < second.start)
}

/// Builds the history of a run whose first `replicas` nodes are not clients.
pub(crate) fn history_of(replicas: u32, outputs: &[TimedOutput<Output>]) -> Vec<Operation> {
    let mut history: Vec<Operation> = Vec::new();
    let mut write_indices = BTreeMap::new();
    let mut in_progress = BTreeMap::new();
    let mut time = 0;
    for timed in outputs {
        // Outputs of the same microsecond get consecutive times, which keeps their order.
        time = timed.at.as_micros().max(time + 1);
        let session = timed.node.0 + 1 - replicas;
        match timed.output {
            Output::Asked(request) => {
                in_progress.insert(session, (request, time));
                if let Request::Write { key, value } = request {
                    // A client that crashes before it has sent anything may invoke the same write again.
                    let write = Operation::pending_write(session, key, value, time);
                    match write_indices.get(&(key, value)) {
                        Some(&index) => history[index] = write,
                        None => {
                            write_indices.insert((key, value), history.len());
                            history.push(write);
                        }
                    }
                }
            }
            Output::Answered(response) => match (in_progress.remove(&session), response) {
                (Some((Request::Read { key }, start)), Response::Value(value)) => {
                    history.push(Operation::read(session, key, value, start..time));
                }
                (Some((Request::Write { key, value }, _)), Response::Written) => {
                    history[write_indices[&(key, value)]].end = Some(time);
                }
                // The client node has already reported a violation of invariant 1.
                _ => {}
            },
            Output::Finished => {}
        }
    }
    history
}

/// A monitor that checks invariants 2 and 6 throughout one run, and records the coverage goals.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    replicas: u32,
    /// The value of every tag that a client has sent.
    values: BTreeMap<(Key, Tag), Value>,
    late_writes: LateWrites,
    /// The model to check after every response. Simulations check only at the end of a run, which is cheaper.
    model: Option<Model>,
    /// The outputs so far, if there is such a model.
    outputs: Vec<(NodeId, Output)>,
}

impl Invariants {
    pub(crate) fn new(replicas: u32) -> Self {
        Invariants {
            replicas,
            values: BTreeMap::new(),
            late_writes: LateWrites::default(),
            model: None,
            outputs: Vec::new(),
        }
    }

    /// Also checks the history against `model` after every response.
    pub(crate) fn checking(self, model: Option<Model>) -> Self {
        Invariants { model, ..self }
    }

    /// Records the value of a new tag, or checks that a known tag still has the same value (invariant 2).
    fn check_tag(&mut self, sender: &str, key: Key, version: Version) -> Result<(), Violation> {
        let value = *self.values.entry((key, version.tag)).or_insert(version.value);
        if value == version.value {
            return Ok(());
        }
        let earlier = Version { value, ..version };
        let expected = format!("a new tag, because an earlier Store for {key} had {earlier}");
        Err(Violation::new(UNIQUE_TAGS, expected, format!("{sender} sends a Store of {version}")))
    }

    fn check_history(&mut self, node: NodeId, output: Output) -> Result<(), Violation> {
        let Some(model) = self.model else { return Ok(()) };
        if output == Output::Finished {
            return Ok(());
        }
        self.outputs.push((node, output));

        let timed: Vec<TimedOutput<Output>> =
            self.outputs.iter().map(|&(node, output)| TimedOutput { at: Time::ZERO, node, output }).collect();
        let history = history_of(self.replicas, &timed);
        match model.check(&history) {
            Judgement::Held => Ok(()),
            Judgement::Broken(violation) => Err(violation),
            Judgement::Unknown(why) => panic!("the history is too long for model checking: {why}"),
        }
    }

    /// Checks invariant 6, but only if all causal replicas are up and all their updates are acknowledged.
    fn check_convergence(&self, nodes: &dyn Nodes<Node>) -> Result<(), Violation> {
        let mut servers = Vec::new();
        for replica in (0..self.replicas).map(NodeId) {
            match nodes.process(replica).and_then(Node::as_causal_server) {
                Some(server) if server.unacknowledged() == 0 => servers.push((nodes.name(replica), server)),
                _ => return Ok(()),
            }
        }

        let (first_name, first) = servers[0];
        match servers.iter().find(|(_, server)| server.visible != first.visible) {
            None => Ok(()),
            Some((name, server)) => Err(Violation::new(
                CONVERGENCE,
                format!("{name} returns the values of {first_name}, {:?}", first.visible),
                format!("{name} returns {:?}", server.visible),
            )),
        }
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
            MonitorEvent::Sent { from, message: &Message::Store { key, version, .. }, .. } => {
                self.check_tag(nodes.name(from), key, version)
            }
            MonitorEvent::Output { node, output } => {
                self.late_writes.on_output(node, *output, coverage);
                self.check_history(node, *output)
            }
            MonitorEvent::Crashed { node } => {
                self.late_writes.on_crash(node, coverage);
                Ok(())
            }
            MonitorEvent::Handled { node } => {
                let Some(server) = nodes.process(node).and_then(Node::as_causal_server) else {
                    return Ok(());
                };
                if !server.waiting_clients().is_empty() {
                    coverage.reach(coverage_goal::SESSION_WAITS);
                }
                self.check_convergence(nodes)
            }
            _ => Ok(()),
        }
    }
}
