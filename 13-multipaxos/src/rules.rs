//! The invariants, and the monitor that checks them through the inspection interface. Provided code.

use crate::anomaly;
use crate::interface::{Design, Digest, Slot};
use crate::labels::Labels;
use crate::node::{Observed, Output};
use crate::store::{Command, Response, Store};
use simnet::lab::{Call, history_of};
use simnet::linearizability::{self, Specification};
use simnet::sim::TimedOutput;
use simnet::text::plural;
use simnet::{Coverage, Judgement, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeMap;

pub(crate) const ONE_LEADER: &str = "(1) each epoch has at most one leader";
pub(crate) const EPOCH_QUORUM: &str =
    "(2) once an epoch has had a leader, a majority is in that epoch or a later one, also after crashes";
pub(crate) const KEEPS_ACCEPTED: &str =
    "(3) a running server keeps the values that it has accepted in its current epoch";
pub(crate) const AGREEMENT: &str = "(4) all servers decide the same value for a slot";
pub(crate) const VALUE_QUORUM: &str = "(5) a majority holds every decided value, also after crashes";
pub(crate) const EQUAL_STORES: &str = "(6) servers that have applied the same slots have equal stores";
pub(crate) const LINEARIZABLE: &str = "(7) the clients' history is linearizable";
pub(crate) const ONE_RESPONSE: &str = "(8) a client reports one response per command";
const WRITE_IS_LOGGED: &str = "(8) a write is answered only after it is in the log";
pub(crate) const INSPECTION: &str = "(9) a server applies only decided slots, in order, and reports them";
pub(crate) const PROGRESS: &str = "(10) a client that can reach a connected majority gets its response";
pub(crate) const CONVERGENCE: &str = "(11) every server of a connected majority applies every decided slot";

/// Coverage goal: a second server has become the leader.
pub const LEADER_CHANGED: &str = "another server becomes the leader";
/// Coverage goal: a server has dropped or replaced an accepted value of an earlier epoch.
pub const VALUE_REPLACED: &str = "an accepted value is replaced";
/// Coverage goal: a server has restarted with values in its log.
pub const LOG_RECOVERED: &str = "a server recovers its log";
/// Coverage goal: a running server has skipped slots that it never had, which needs a snapshot.
pub const SNAPSHOT_INSTALLED: &str = "a server installs a snapshot";

/// The maximum number of steps of the linearizability check.
const MAX_LINEARIZABILITY_STEPS: u64 = 5_000_000;

type Cluster<'a, D> = &'a dyn Nodes<Observed<D>>;

/// The monitor of invariants 1 to 6. It shares 8 with the [wrapper](crate::node), which also checks 9.
///
/// A server that is down counts toward every majority, because its disk cannot be inspected. The majorities
/// are counted again when it restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    /// The leader of each epoch that has had one.
    leaders: BTreeMap<u64, NodeId>,
    /// The highest epoch whose leader has completed the syncs of its election.
    last_elected: Option<u64>,
    /// The value of each decided slot, and the server that first applied it.
    decided: BTreeMap<u64, (Digest, NodeId)>,
    /// The store after each slot, and the server that first reported it.
    stores: BTreeMap<u64, (Digest, NodeId)>,
    /// What each server reported after its previous event, or `None` if it is down.
    servers: Vec<Option<Log>>,
    /// The highest slot that any server has had.
    longest_log: u64,
    /// The number of `Put`s that each client has completed.
    puts: BTreeMap<NodeId, u64>,
    labels: Labels,
}

/// The part of a server's log that may still change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Log {
    last_slot: u64,
    accepted: Vec<AcceptedSlot>,
}

/// A [`Slot::Accepted`] with its index.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct AcceptedSlot {
    index: u64,
    epoch: u64,
    value: Digest,
}

impl Rules {
    pub(crate) fn new(servers: u32) -> Self {
        Rules { servers: vec![None; servers as usize], ..Rules::default() }
    }

    fn check_election<D: Design>(
        &mut self,
        node: NodeId,
        epoch: u64,
        nodes: Cluster<'_, D>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if self.leaders.values().any(|leader| *leader != node) {
            coverage.reach(LEADER_CHANGED);
        }
        self.check_leader(node, epoch, nodes)?;
        self.last_elected = self.last_elected.max(Some(epoch));
        self.check_epoch_quorum(nodes)
    }

    /// Records that `node` leads `epoch`, and checks that no other server has led it (invariant 1).
    fn check_leader<D: Design>(
        &mut self,
        node: NodeId,
        epoch: u64,
        nodes: Cluster<'_, D>,
    ) -> Result<(), Violation> {
        let first = *self.leaders.entry(epoch).or_insert(node);
        if first != node {
            let expected = format!("only {} leads epoch {epoch}", nodes.name(first));
            return Err(Violation::new(ONE_LEADER, expected, format!("{} leads it too", nodes.name(node))));
        }
        Ok(())
    }

    fn check_epoch_quorum<D: Design>(&self, nodes: Cluster<'_, D>) -> Result<(), Violation> {
        let Some(epoch) = self.last_elected else { return Ok(()) };
        if self.is_majority(nodes, |server| epoch_of(server) >= epoch) {
            return Ok(());
        }
        let leader = nodes.name(self.leaders[&epoch]);
        Err(Violation::new(
            EPOCH_QUORUM,
            format!("a majority in epoch {epoch} or later, because {leader} has led it"),
            self.list(nodes, |server| format!("epoch {}", epoch_of(server))),
        ))
    }

    /// Checks that `value` agrees with the earlier decision for the slot `index` (invariant 4). If there is
    /// none, records this one, and checks that a majority holds the value (invariant 5).
    fn check_decision<D: Design>(
        &mut self,
        node: NodeId,
        index: u64,
        value: Digest,
        nodes: Cluster<'_, D>,
    ) -> Result<(), Violation> {
        if let Some(server) = nodes.process(node) {
            self.labels.learn(value, server, index);
        }
        match self.decided.get(&index) {
            Some(&(first, _)) if first == value => Ok(()),
            Some(&(first, decider)) => Err(Violation::new(
                AGREEMENT,
                format!(
                    "{} in slot {index}, which {} has applied",
                    self.labels.value(first),
                    nodes.name(decider)
                ),
                format!("{} applied {}", nodes.name(node), self.labels.value(value)),
            )),
            None => {
                self.decided.insert(index, (value, node));
                self.check_value_quorum(index, nodes)
            }
        }
    }

    fn check_value_quorum<D: Design>(&self, index: u64, nodes: Cluster<'_, D>) -> Result<(), Violation> {
        let Some(&(decided, decider)) = self.decided.get(&index) else { return Ok(()) };
        if self.is_majority(nodes, |server| holds(server.slot(index), decided)) {
            return Ok(());
        }
        let decided = self.labels.value(decided);
        Err(Violation::new(
            VALUE_QUORUM,
            format!("a majority with {decided} in slot {index}, which {} has applied", nodes.name(decider)),
            self.list(nodes, |server| self.labels.slot(server.slot(index))),
        ))
    }

    fn check_store<D: Design>(
        &mut self,
        node: NodeId,
        slot: u64,
        store: Digest,
        nodes: Cluster<'_, D>,
    ) -> Result<(), Violation> {
        let (first, reporter) = *self.stores.entry(slot).or_insert((store, node));
        if first == store {
            return Ok(());
        }
        Err(Violation::new(
            EQUAL_STORES,
            format!("the store that {} had after slot {slot}, with the digest {first}", nodes.name(reporter)),
            format!("{} has a store with the digest {store}", nodes.name(node)),
        ))
    }

    /// Checks that the log has a slot for each `Put` of `client`. The client submits them one at a time, so
    /// they cannot share a slot.
    fn check_put<D: Design>(&mut self, client: NodeId, nodes: Cluster<'_, D>) -> Result<(), Violation> {
        let puts = self.puts.entry(client).or_default();
        *puts += 1;
        if *puts <= self.longest_log {
            return Ok(());
        }
        Err(Violation::new(
            WRITE_IS_LOGGED,
            format!(
                "a log of at least {}, one for each Put of {}",
                plural(*puts, "slot"),
                nodes.name(client)
            ),
            format!("the highest `last_slot` of any server is {}", self.longest_log),
        ))
    }

    /// Compares the log of `node` with its log before the event that it has just handled.
    fn check_log_change<D: Design>(
        &mut self,
        node: NodeId,
        nodes: Cluster<'_, D>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Some(server) = nodes.process(node) else { return Ok(()) };
        let Some(status) = server.status() else { return Ok(()) };
        self.longest_log = self.longest_log.max(status.last_slot).max(status.applied);

        let mut log = Log { last_slot: status.last_slot, accepted: Vec::new() };
        for index in status.applied + 1..=status.last_slot {
            if let Slot::Accepted { epoch, value } = server.slot(index) {
                log.accepted.push(AcceptedSlot { index, epoch, value });
                self.labels.learn(value, server, index);
            }
        }
        let Some(before) = self.servers[node.index()].replace(log) else { return Ok(()) };

        // A server may receive, apply and compact its next slot in one event, so check the slot after that.
        let skipped_slot = before.last_slot + 2;
        if status.applied >= skipped_slot && server.slot(skipped_slot) == Slot::Compacted {
            coverage.reach(SNAPSHOT_INSTALLED);
        }
        for AcceptedSlot { index, epoch, value } in before.accepted {
            let slot = server.slot(index);
            if holds(slot, value) {
                continue;
            }
            match slot {
                Slot::Empty | Slot::Accepted { .. } if epoch == status.epoch => {
                    let name = nodes.name(node);
                    let value = self.labels.value(value);
                    let expected =
                        format!("{name} keeps {value} in slot {index} while it is in epoch {epoch}");
                    let got = format!("{name}: {}", self.labels.slot(slot));
                    return Err(Violation::new(KEEPS_ACCEPTED, expected, got));
                }
                _ => coverage.reach(VALUE_REPLACED),
            }
            self.check_value_quorum(index, nodes)?;
        }
        Ok(())
    }

    fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.servers.len() as u32).map(NodeId)
    }

    /// Returns whether a majority of the servers is down or satisfies `condition`.
    fn is_majority<D: Design>(
        &self,
        nodes: Cluster<'_, D>,
        condition: impl Fn(&Observed<D>) -> bool,
    ) -> bool {
        let count = self.ids().filter(|id| nodes.process(*id).is_none_or(&condition)).count();
        count > self.servers.len() / 2
    }

    /// Formats one line per server.
    fn list<D: Design>(&self, nodes: Cluster<'_, D>, describe: impl Fn(&Observed<D>) -> String) -> String {
        let mut lines = Vec::new();
        for id in self.ids() {
            let state = match nodes.process(id) {
                Some(server) => describe(server),
                None => "down".to_string(),
            };
            lines.push(format!("{}: {state}", nodes.name(id)));
        }
        lines.join("\n")
    }
}

/// Returns the highest epoch that `server` has joined.
fn epoch_of<D: Design>(server: &Observed<D>) -> u64 {
    server.status().map_or(0, |status| status.epoch)
}

/// Returns whether `slot` holds `wanted`. A compacted slot counts, because its value cannot be inspected.
fn holds(slot: Slot, wanted: Digest) -> bool {
    match slot {
        Slot::Empty => false,
        Slot::Accepted { value, .. } | Slot::Decided(value) => value == wanted,
        Slot::Compacted => true,
    }
}

impl<D: Design> Monitor<Observed<D>> for Rules {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Observed<D>>,
        nodes: Cluster<'_, D>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Output { node, output: Output::Elected { epoch } } => {
                self.check_election(node, *epoch, nodes, coverage)
            }
            // A leader may send proposals before its syncs complete, and so before its `Elected` output. It
            // has then used its epoch, even if it crashes and forgets the election.
            MonitorEvent::Sent { from, to, .. } if to != from && to.index() < self.servers.len() => {
                if let Some(server) = nodes.process(from)
                    && let Some(status) = server.status()
                    && let Some(epoch) = status.leads
                {
                    self.check_leader(from, epoch, nodes)?;
                }
                Ok(())
            }
            MonitorEvent::Output { node, output: Output::Applied { slot, values, store } } => {
                let first = slot + 1 - values.len() as u64;
                for (index, value) in (first..).zip(values) {
                    self.check_decision(node, index, *value, nodes)?;
                }
                self.check_store(node, *slot, *store, nodes)
            }
            MonitorEvent::Output { node, output: Output::Answered(Response::Written) } => {
                self.check_put(node, nodes)
            }
            MonitorEvent::Handled { node } if node.index() < self.servers.len() => {
                self.check_log_change(node, nodes, coverage)?;
                self.check_epoch_quorum(nodes)
            }
            MonitorEvent::Crashed { node } if node.index() < self.servers.len() => {
                self.servers[node.index()] = None;
                Ok(())
            }
            MonitorEvent::Restarted { node } if node.index() < self.servers.len() => {
                if self.servers[node.index()].as_ref().is_some_and(|log| log.last_slot > 0) {
                    coverage.reach(LOG_RECOVERED);
                }
                for index in self.decided.keys() {
                    self.check_value_quorum(*index, nodes)?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// The sequential specification of the store.
struct SingleStore;

impl Specification for SingleStore {
    type State = Store;
    type Op = Command;
    type Ret = Response;
    type Key = String;

    fn initial(&self) -> Store {
        Store::default()
    }

    fn apply(&self, store: &mut Store, command: &Command) -> Response {
        store.execute(command)
    }

    fn observes(&self, command: &Command, _: &Response) -> bool {
        matches!(command, Command::Get { .. })
    }

    fn key(&self, command: &Command) -> Option<String> {
        Some(command.key().to_string())
    }
}

/// Checks invariant 7 on the outputs of a run.
pub(crate) fn check_history(clients: &[NodeId], outputs: &[TimedOutput<Output>]) -> Judgement {
    let history = history_of(clients, outputs, |output| match output {
        Output::Asked(command) => Some(Call::Asked(command.clone())),
        Output::Answered(response) => Some(Call::Answered(response.clone())),
        _ => None,
    });
    let mut verdict = linearizability::check(&SingleStore, &history, MAX_LINEARIZABILITY_STEPS)
        .judge(LINEARIZABLE, "an order of the commands in which a single store gives the same responses");

    // The checker's own explanation lists the whole history, so prefer a short one.
    if let Judgement::Broken(violation) = &mut verdict
        && let Some(explanation) = anomaly::explain(&history)
    {
        violation.got = explanation;
    }
    verdict
}
