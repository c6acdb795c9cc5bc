//! The invariants of at-most-once RPC, and the monitor that checks them. Provided code.
//!
//! Every append in a run has a unique text, so the registry's contents show how often each one was executed.

use super::call::{Answer, Call};
use super::node::{Message, Node, Output, View};
use super::registry::Registry;
use super::request_id::RequestId;
use super::server::{Semantics, Server};
use super::setup::Roles;
use simnet::lab::{self, history_of};
use simnet::linearizability::{self, Keyed, Specification};
use simnet::monitor::{Coverage, Judgement, Monitor, MonitorEvent, Nodes, Violation};
use simnet::sim::TimedOutput;
use simnet::text::truncate;
use simnet::{NodeId, Observe, Time};
use std::collections::{BTreeMap, BTreeSet};

/// Invariant 1: no call is executed twice.
pub const ONCE: &str = "(1) at-most-once: no call is executed twice, despite duplicates and crashes";
/// Invariant 2: no answered call is lost.
pub const KEPT: &str = "(2) durability: an answered call has been executed, and its effect is never lost";
/// Invariant 3: the clients' history is linearizable.
pub const HISTORY: &str = "(3) linearizability: calls appear to execute one at a time on a single registry";
/// Invariant 4 (liveness): every call is answered once the faults have ended.
pub const ANSWERED: &str = "(4) once faults have ended, every call is answered";

/// Coverage goals: events that a campaign must reach to show that it exercises duplicate detection.
pub mod coverage_goal {
    /// The server receives a request that it has received before.
    pub const COPY: &str = "the server receives a duplicate request";
    /// The server receives a client's requests out of order.
    pub const OLD_COPY: &str = "the server receives an old request after a newer one from the same client";
    /// The restarted server receives a request that it had received before it crashed.
    pub const COPY_AFTER_CRASH: &str = "the server receives a duplicate of a request from before its crash";
    /// A client receives a reply that it is not waiting for.
    pub const STALE_ANSWER: &str = "a client receives a reply to a call that is no longer in flight";
}

/// The maximum number of search steps that the linearizability checker may take.
const HISTORY_BUDGET: u64 = 200_000;
/// A key-value store with at most this many keys is checked after every event of the server.
const SMALL_REGISTRY: usize = 64;

/// The character that terminates every appended text, so that a value can be split into its appends.
pub(super) const END: char = ';';
/// The length to which a value is truncated in a failure message.
const MAX_SHOWN_CHARS: usize = 300;

/// One call of `Append`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Append {
    key: String,
    text: String,
}

/// The monitor that checks that no call is executed twice and no answered call is lost (invariants 1 and 2).
/// It also records which coverage goals a run reaches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Invariants {
    is_at_most_once: bool,
    /// For each request (client and request ID) that reached the server, the server's incarnation when it
    /// last arrived. Comparing incarnations shows whether the server restarted between two copies.
    arrived: BTreeMap<(NodeId, u16), u32>,
    newest: BTreeMap<NodeId, u16>,
    incarnation: u32,
    /// Each client's append in flight.
    open: BTreeMap<NodeId, Append>,
    /// Every append that a client has started. `answered` holds those that got a reply.
    appended: BTreeSet<Append>,
    answered: BTreeSet<Append>,
    /// Answered appends whose text has yet to be looked up in the server's key-value store.
    unverified: BTreeSet<Append>,
    /// The server's execution count when its values were last scanned. `scanned` holds each value's length at
    /// that time, and `present` the appends found. Values only grow at the end, so the next scan can skip
    /// what the last one covered.
    carried_out: u64,
    scanned: BTreeMap<String, usize>,
    present: BTreeSet<Append>,
    /// The number of the server's events since its key-value store was checked.
    unchecked_events: usize,
    /// The key of the append that the server is handling.
    requested_key: Option<String>,
}

impl Invariants {
    /// Creates the monitor for `semantics`. With at-least-once semantics, it only records coverage goals.
    pub fn of(semantics: Semantics) -> Self {
        Invariants { is_at_most_once: semantics == Semantics::AtMostOnce, ..Invariants::default() }
    }

    /// Checks that the server's key-value store contains every answered append, and none twice. Unless
    /// `rescan` is set, only the text added since the last check is scanned.
    ///
    /// In a large store, the key of each append is scanned at once. The whole store is scanned once per as many events as
    /// it has keys, or if an answered append seems to be missing, so that the cost per event stays constant.
    fn check_registry(&mut self, server: &Server, rescan: bool) -> Result<(), Violation> {
        let registry = &server.registry;
        let keys = registry.iter().len();
        self.unchecked_events += 1;
        let requested_key = self.requested_key.take();
        if !rescan && keys > SMALL_REGISTRY && self.unchecked_events < keys {
            let has_kept_data = match requested_key {
                Some(key) => self.scan_key(registry, &key)?,
                None => true,
            };
            self.unverified.retain(|append| !self.present.contains(append));
            if has_kept_data && self.unverified.is_empty() {
                return Ok(());
            }
        }
        self.unchecked_events = 0;

        if rescan || server.carried_out != self.carried_out {
            self.carried_out = server.carried_out;
            self.scan(registry, rescan)?;
        }
        while let Some(append) = self.unverified.pop_first() {
            if !self.present.contains(&append) {
                let Append { key, text } = append;
                let value = registry.get(&key).unwrap_or("(no value)");
                let expected = format!("{key} contains `{text}`, because that append was answered");
                let got = format!("{key} = {}", truncate(value, MAX_SHOWN_CHARS));
                return Err(Violation::new(KEPT, expected, got));
            }
        }
        Ok(())
    }

    /// Records the appends found in the registry, and fails if one occurs twice. The scan resumes where the
    /// last one ended, unless `rescan` is set or the registry has lost data.
    fn scan(&mut self, registry: &Registry, rescan: bool) -> Result<(), Violation> {
        // A new key starts with nothing scanned.
        if registry.iter().len() != self.scanned.len() {
            for (key, _) in registry.iter() {
                self.scanned.entry(key.to_string()).or_default();
            }
        }
        if rescan || self.has_lost_data(registry) {
            self.scanned = registry.iter().map(|(key, _)| (key.to_string(), 0)).collect();
            self.present.clear();
            self.unverified.clone_from(&self.answered);
        }

        for (key, _) in registry.iter() {
            self.scan_key(registry, key)?;
        }
        Ok(())
    }

    /// Records the appends that the value of `key` has gained since its last scan, and fails if one occurs twice.
    /// Returns false instead if the value has become shorter.
    fn scan_key(&mut self, registry: &Registry, key: &str) -> Result<bool, Violation> {
        let Some(value) = registry.get(key) else { return Ok(!self.scanned.contains_key(key)) };
        let scanned = self.scanned.get(key).copied();
        if scanned == Some(value.len()) {
            return Ok(true);
        }
        if scanned > Some(value.len()) {
            return Ok(false);
        }

        self.scanned.insert(key.to_string(), value.len());
        let new = value.get(scanned.unwrap_or(0)..).unwrap_or(value);
        for text in new.split_inclusive(END) {
            let append = Append { key: key.to_string(), text: text.to_string() };
            if !self.appended.contains(&append) {
                continue;
            }
            let is_duplicate = !self.present.insert(append);
            if is_duplicate {
                let times = value.matches(text).count();
                let got = format!("executed {times} times: {key} = {}", truncate(value, MAX_SHOWN_CHARS));
                let expected = format!("the append of `{text}` to {key} is executed at most once");
                return Err(Violation::new(ONCE, expected, got));
            }
        }
        Ok(true)
    }

    /// Returns whether a key has disappeared, or a value has become shorter, since the last scan.
    fn has_lost_data(&self, registry: &Registry) -> bool {
        if registry.iter().len() != self.scanned.len() {
            return true;
        }
        for ((key, value), (scanned_key, scanned_length)) in registry.iter().zip(&self.scanned) {
            if key != scanned_key || value.len() < *scanned_length {
                return true;
            }
        }
        false
    }

    /// Records the arrival of a request, and the coverage goals for duplicate and outdated requests.
    fn request_arrived(&mut self, client: NodeId, id: RequestId, coverage: &mut Coverage) {
        let earlier_arrival = self.arrived.insert((client, id.0), self.incarnation);
        if let Some(incarnation) = earlier_arrival {
            coverage.reach(coverage_goal::COPY);
            if incarnation < self.incarnation {
                coverage.reach(coverage_goal::COPY_AFTER_CRASH);
            }
        }

        // IDs wrap around, so an ID is older if it is behind by less than half of their range. This avoids
        // `RequestId::is_newer_than`, which is code under test.
        let newest = self.newest.entry(client).or_insert(id.0);
        let behind = newest.wrapping_sub(id.0);
        if behind != 0 && behind < 1 << 15 {
            coverage.reach(coverage_goal::OLD_COPY);
        } else {
            *newest = id.0;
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
        self.observe(Roles::SERVER, event, nodes, coverage)
    }
}

impl Invariants {
    /// Updates the monitor with one event of the run, and checks the invariants. `server` is the server's
    /// node ID.
    pub(crate) fn observe(
        &mut self,
        server: NodeId,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Delivered { from, message: Message::Request { id, call }, .. } => {
                self.request_arrived(*from, *id, coverage);
                if self.scanned.len() >= SMALL_REGISTRY
                    && let Ok(Call::Append { key, .. }) = Call::from_bytes(call)
                {
                    self.requested_key = Some(key);
                }
            }
            MonitorEvent::Delivered { to, message: Message::Reply { id, .. }, .. } => {
                if let Some(View::Client { open, .. }) = nodes.process(*to).map(Observe::view)
                    && open != Some(*id)
                {
                    coverage.reach(coverage_goal::STALE_ANSWER);
                }
            }
            MonitorEvent::Output { node, output: Output::Called(call) } => {
                self.open.remove(node);
                if let Call::Append { key, text } = call {
                    let append = Append { key: key.clone(), text: text.clone() };
                    self.appended.insert(append.clone());
                    self.open.insert(*node, append);
                }
            }
            MonitorEvent::Output { node, output: Output::Answered(Answer::Length(_)) } => {
                if let Some(append) = self.open.remove(node) {
                    self.answered.insert(append.clone());
                    self.unverified.insert(append);
                }
            }
            MonitorEvent::Crashed { node } if *node == server => self.incarnation += 1,
            MonitorEvent::Handled { node } | MonitorEvent::Restarted { node } if *node == server => {
                if let Some(Node::Server(server)) = nodes.process(*node)
                    && self.is_at_most_once
                {
                    let has_restarted = matches!(event, MonitorEvent::Restarted { .. });
                    self.check_registry(server, has_restarted)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// The sequential specification for the linearizability checker: how one key's value responds to get, put and
/// append when the calls run one at a time.
struct Cell;

impl Specification for Cell {
    type State = Option<String>;
    type Op = Call;
    type Ret = Answer;
    type Key = ();

    fn initial(&self) -> Option<String> {
        None
    }

    fn apply(&self, value: &mut Option<String>, call: &Call) -> Answer {
        match call {
            Call::Get { .. } => Answer::Value(value.clone()),
            Call::Put { value: new, .. } => {
                *value = Some(new.clone());
                Answer::Done
            }
            Call::Append { text, .. } => {
                let value = value.get_or_insert_default();
                value.push_str(text);
                Answer::Length(value.len() as u64)
            }
        }
    }

    fn observes(&self, call: &Call, _answer: &Answer) -> bool {
        matches!(call, Call::Get { .. })
    }
}

/// Checks invariant 3 (linearizability): some sequential order of the calls explains every answer. An
/// unanswered call may or may not have been executed.
pub fn judge_history(outputs: &[TimedOutput<Output>]) -> Judgement {
    let last_client = outputs.iter().map(|entry| entry.node.0).max().unwrap_or(0);
    let clients: Vec<NodeId> = (1..=last_client).map(NodeId).collect();
    let history = history_of(&clients, outputs, |output| match output {
        Output::Called(call) => {
            let (Call::Get { key } | Call::Put { key, .. } | Call::Append { key, .. }) = call;
            Some(lab::Call::Asked((key.clone(), call.clone())))
        }
        Output::Answered(answer) => Some(lab::Call::Answered(answer.clone())),
        Output::Finished => None,
    });
    linearizability::check(&Keyed::new(Cell), &history, HISTORY_BUDGET)
        .judge(HISTORY, "an order of the calls that explains every answer")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a server with a large store, and a monitor that has scanned it and expects one append to `k0`.
    fn large_store() -> (Server, Invariants, Append) {
        let mut server = Server::new(Semantics::AtMostOnce);
        for key in 0..10 * SMALL_REGISTRY {
            server.registry.put(&format!("k{key}"), "");
        }
        let append = Append { key: "k0".to_string(), text: format!("a{END}") };
        let mut monitor = Invariants::of(Semantics::AtMostOnce);
        monitor.appended.insert(append.clone());
        monitor.check_registry(&server, true).expect("nothing has been appended");
        (server, monitor, append)
    }

    #[test]
    fn a_repeated_append_to_a_large_store_is_reported_at_once() {
        let (mut server, mut monitor, append) = large_store();
        let mut execute = || {
            monitor.requested_key = Some(append.key.clone());
            server.registry.append(&append.key, &append.text);
            server.carried_out += 1;
            monitor.check_registry(&server, false)
        };

        execute().expect("the first execution is correct");
        let violation = execute().expect_err("the second execution is a duplicate");
        assert_eq!(violation.rule, ONCE);
    }

    #[test]
    fn an_answered_append_that_a_large_store_lacks_is_reported_at_once() {
        let (server, mut monitor, append) = large_store();
        monitor.unverified.insert(append);

        let violation = monitor.check_registry(&server, false).expect_err("the append is missing");
        assert_eq!(violation.rule, KEPT);
    }
}
