//! The [`Setup`] of the store: its cluster, its workload, its faults and its goal. Provided code.

use crate::client::Config;
use crate::directory::Directory;
use crate::group::Group;
use crate::limits::MAX_KEYS;
use crate::load::{Load, OpenLoop};
use crate::machine::Machine;
use crate::message::Response;
use crate::node::{Node, Output};
use crate::placement::{GroupId, Layout};
use crate::replicated::Raft;
use crate::replicated::rules::Applied;
use crate::rules::{self, Invariants};
use crate::transaction::{Isolation, Outcome};
use crate::worker::{Job, Worker};
use crate::workload::{Change, Program, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::operations::Cadence;
use simnet::lab::{Bounds, Latencies, Outputs, Progress, Setup, facts, in_range};
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Cluster, Judgement, MonitorEvent, NodeId, Random, RandomSource, Sim, Storm, Swarm};
use std::fmt;
use std::time::Duration;

/// The configuration of a run, which is the `[roles]` table of an experiment file.
///
/// The nodes are the directory `dir`, the groups `g1`, `g2`, …, the applications `c1`, …, the movers `m1`, …,
/// the garbage collectors `gc1`, … and, if there are changes, `admin`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Roles {
    /// The number of shards.
    pub shards: u32,
    /// The number of groups that own shards at the start.
    pub groups: u32,
    /// The number of applications, unless there are `scripts`.
    pub clients: u32,
    /// The number of random transactions that each application commits.
    pub transactions: u32,
    /// The number of keys that the random transactions choose from.
    pub keys: u32,
    /// Unless it is 0, each transaction appends to this many keys that no other one uses, so none conflict.
    pub fresh_keys: u32,
    /// One list of transactions for each application, in place of the random ones.
    pub scripts: Vec<Vec<Program>>,
    /// The guarantee that the clients implement.
    pub isolation: Isolation,
    /// The guarantee that the history is checked against, if it is not `isolation`.
    pub checked_as: Option<Isolation>,
    /// The groups that join and leave, in order.
    pub changes: Vec<Change>,
    /// The pause before each change, and between an idle mover's queries.
    pub change_interval: Micros,
    /// The number of movers.
    pub movers: u32,
    /// See [`Config::page_bytes`].
    pub page_bytes: u32,
    /// The number of garbage collectors.
    pub collectors: u32,
    /// The pause between rounds of garbage collection.
    pub collect_interval: Micros,
    /// See [`Config::request_timeout`].
    pub request_timeout: Micros,
    /// See [`Config::lock_ttl`].
    pub lock_ttl: Micros,
    /// See [`Config::transaction_timeout`].
    pub transaction_timeout: Micros,
    /// Replicates every group with Raft. Otherwise a group is one process with a disk.
    pub raft: Option<Raft>,
    /// Makes the applications offer writes at a fixed rate, in place of their transactions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) load: Option<Load>,
}

fn ms(count: u64) -> Micros {
    Duration::from_millis(count).into()
}

/// Returns the throughput of a run with at least 100 commits. The first and the last 25% of them do not count,
/// because groups are electing leaders or clients are finishing then. A `load` has a measure of its own.
fn commits_per_second(outputs: &Outputs<Roles>, load: Option<Load>) -> Option<u64> {
    let commits = outputs.iter().filter(|timed| has_outcome(&timed.output, &Outcome::Committed));
    let times: Vec<_> = commits.map(|timed| timed.at).collect();
    if let Some(load) = load {
        return Some(load.commits_per_second(&times));
    }
    if times.len() < 100 {
        return None;
    }
    let quarter = times.len() / 4;
    let counted = 2 * quarter as u64;
    let elapsed = times[3 * quarter] - times[quarter];
    (1_000_000 * counted).checked_div(elapsed.as_micros() as u64)
}

fn has_outcome(output: &Output, wanted: &Outcome) -> bool {
    matches!(output, Output::Completed { outcome, .. } if outcome == wanted)
}

fn count_outcomes(outputs: &Outputs<Roles>, wanted: &Outcome) -> Value {
    json!(outputs.iter().filter(|timed| has_outcome(&timed.output, wanted)).count())
}

/// Returns the script of a single transaction.
fn script(program: &str) -> Vec<Program> {
    vec![Program::try_from(program.to_string()).expect("the program is well-formed")]
}

/// The ids of a cluster's nodes, by role.
struct NodeIds {
    /// The groups or, on Raft, their members.
    groups: Vec<NodeId>,
    applications: Vec<NodeId>,
    movers: Vec<NodeId>,
    collectors: Vec<NodeId>,
    /// At most one node.
    administrators: Vec<NodeId>,
}

impl Default for Roles {
    /// Returns 2 groups and 2 applications, without moves or garbage collection.
    fn default() -> Self {
        Roles {
            shards: 4,
            groups: 2,
            clients: 2,
            transactions: 4,
            keys: 4,
            fresh_keys: 0,
            scripts: Vec::new(),
            isolation: Isolation::Serializable,
            checked_as: None,
            changes: Vec::new(),
            change_interval: ms(50),
            movers: 0,
            page_bytes: 4096,
            collectors: 0,
            collect_interval: ms(300),
            request_timeout: ms(100),
            lock_ttl: ms(200),
            transaction_timeout: ms(5000),
            raft: None,
            load: None,
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shards = plural(self.shards, "shard");
        let groups = plural(self.groups, "group");
        write!(f, "{shards} in {groups}, {}", plural(self.applications(), "client"))?;
        if let Some(raft) = self.raft {
            write!(f, ", {} per group", plural(raft.members, "Raft member"))?;
        }
        if self.isolation == Isolation::Snapshot {
            f.write_str(" with snapshot isolation")?;
        }
        if !self.changes.is_empty() {
            write!(f, ", {} for {:?}", plural(self.movers, "mover"), self.changes)?;
        }
        if self.collectors > 0 {
            write!(f, ", {}", plural(self.collectors, "garbage collector"))?;
        }
        Ok(())
    }
}

impl Roles {
    /// Returns the shape of the cluster at the start.
    pub fn layout(&self) -> Layout {
        Layout { shards: self.shards, groups: self.groups }
    }

    fn config(&self) -> Config {
        Config {
            isolation: self.isolation,
            request_timeout: self.request_timeout.into(),
            retry_delay: Duration::from_millis(5),
            lock_ttl: self.lock_ttl.into(),
            transaction_timeout: self.transaction_timeout.into(),
            page_bytes: self.page_bytes,
            ..Config::new(self.layout())
        }
    }

    /// Returns the highest number of a group, including those that join later.
    fn last_group(&self) -> u32 {
        let mut highest = self.groups;
        for change in &self.changes {
            let (Change::Join(group) | Change::Leave(group)) = *change;
            highest = highest.max(group);
        }
        highest
    }

    /// Returns how many times longer a storm lasts than in other labs. A transaction takes about 7 round
    /// trips, and each of them takes longer on Raft.
    fn storm_stretch(&self) -> u32 {
        if self.raft.is_some() { 10 } else { 3 }
    }

    fn applications(&self) -> u32 {
        if self.scripts.is_empty() { self.clients } else { self.scripts.len() as u32 }
    }

    fn node_ids(&self) -> NodeIds {
        let group_size = self.raft.map_or(1, |raft| raft.members);
        let mut ids = (0..).map(NodeId);
        let mut take = |count: u32| ids.by_ref().take(count as usize).collect();
        NodeIds {
            groups: take((self.last_group() + 1) * group_size),
            applications: take(self.applications()),
            movers: take(self.movers),
            collectors: take(self.collectors),
            administrators: take(u32::from(!self.changes.is_empty())),
        }
    }

    /// Returns the workload of the application `number`, which counts from 1.
    fn workload(&self, number: u32) -> Workload {
        let Roles { transactions, keys, fresh_keys, .. } = *self;
        if let Some(script) = self.scripts.get(number as usize - 1) {
            Workload::Script(script.clone())
        } else if fresh_keys > 0 {
            Workload::Fresh { transactions, keys: fresh_keys }
        } else {
            // All applications together run about this many transactions per key before they switch to fresh keys.
            const TRANSACTIONS_PER_KEY: u32 = 32;
            let transactions_per_generation = (TRANSACTIONS_PER_KEY * keys / self.applications()).max(1);
            Workload::Random { transactions, keys, transactions_per_generation }
        }
    }

    /// Returns whether every running group satisfies invariant 6.
    fn has_no_garbage(&self, sim: &Sim<Node>) -> bool {
        let mut machines = sim.nodes().filter_map(|node| sim.process(node)?.machine());
        machines.all(|machine| rules::has_no_garbage(machine, self.collectors > 0))
    }

    /// Returns the name and the job of each worker.
    fn jobs(&self) -> Vec<(String, Job)> {
        let interval = self.change_interval.into();
        let mut jobs = Vec::new();
        for number in 1..=self.applications() {
            let name = format!("c{number}");
            let job = match self.load {
                Some(load) => {
                    Job::Load(Box::new(OpenLoop::new(load, name.clone(), self.transaction_timeout.into())))
                }
                None => Job::Application(name.clone(), self.workload(number)),
            };
            jobs.push((name, job));
        }
        for number in 1..=self.movers {
            jobs.push((format!("m{number}"), Job::Mover(interval)));
        }
        for number in 1..=self.collectors {
            jobs.push((format!("gc{number}"), Job::Collector(self.collect_interval.into())));
        }
        if !self.changes.is_empty() {
            jobs.push(("admin".into(), Job::Administrator(self.changes.clone(), interval)));
        }
        jobs
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "shards";
    const STORM_TEST: &'static str = "part_f_all_invariants_hold_in_any_storm";
    const GOAL: &'static str = rules::PROGRESS;
    const LATENCIES: Option<Latencies<Node>> = Some(|event, stopwatch| match event {
        MonitorEvent::Output { output: Output::Invoked { name, .. }, .. } => stopwatch.start(name),
        MonitorEvent::Output {
            node,
            output: Output::Completed { name, outcome: Outcome::Committed, .. },
        } => {
            stopwatch.stop("transaction", *node, name);
        }
        MonitorEvent::Output { output: Output::Completed { name, .. }, .. } => stopwatch.abandon(name),
        _ => {}
    });

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        let mut timers = vec![
            ("request_timeout", &mut self.request_timeout),
            ("lock_ttl", &mut self.lock_ttl),
            ("transaction_timeout", &mut self.transaction_timeout),
            ("change_interval", &mut self.change_interval),
            ("collect_interval", &mut self.collect_interval),
        ];
        if let Some(raft) = &mut self.raft {
            timers.push(("raft.election", &mut raft.election));
        }
        timers
    }

    fn check(&self) -> Result<(), String> {
        const HOUR_US: u64 = 3_600_000_000;
        in_range(&[
            ("shards", self.shards.into(), 1..=1024),
            ("groups", self.groups.into(), 1..=64),
            ("the highest group in changes", self.last_group().into(), 1..=64),
            ("clients", self.applications().into(), 1..=1000),
            ("keys", self.keys.into(), 1..=MAX_KEYS as u64),
            ("fresh_keys", self.fresh_keys.into(), 0..=MAX_KEYS as u64),
            ("movers", self.movers.into(), 0..=16),
            ("collectors", self.collectors.into(), 0..=16),
            ("page_bytes", self.page_bytes.into(), 1..=256 << 10),
            ("change_interval in µs", self.change_interval.0, 1000..=HOUR_US),
            ("collect_interval in µs", self.collect_interval.0, 1000..=HOUR_US),
            ("request_timeout in µs", self.request_timeout.0, 1000..=HOUR_US),
            ("lock_ttl in µs", self.lock_ttl.0, 1000..=HOUR_US),
        ])?;
        if let Some(raft) = self.raft {
            raft.check()?;
        }
        if let Some(load) = self.load {
            load.check()?;
            if !self.scripts.is_empty() || self.fresh_keys > 0 {
                return Err(
                    "load replaces the transactions of scripts and fresh_keys; set only one of them".into()
                );
            }
        }
        if self.movers == 0 && !self.changes.is_empty() {
            return Err("changes need a mover to move the shards; set movers to 1 or more".into());
        }
        if self.transaction_timeout.0 <= self.lock_ttl.0 {
            let timeout = self.transaction_timeout;
            let ttl = self.lock_ttl;
            return Err(format!("transaction_timeout must be longer than lock_ttl ({ttl}), got {timeout}"));
        }

        let mut directory = Directory::new(self.layout());
        for change in &self.changes {
            if let Response::Refused(reason) = directory.apply(change.command()) {
                return Err(format!("changes: {reason}"));
            }
        }
        Ok(())
    }

    fn overridden_keys(&self) -> Option<(&'static str, &'static [&'static str])> {
        if self.load.is_some() {
            Some(("load", &["transactions", "keys"]))
        } else if !self.scripts.is_empty() {
            Some(("scripts", &["clients", "transactions", "keys", "fresh_keys"]))
        } else if self.fresh_keys > 0 {
            Some(("fresh_keys", &["keys"]))
        } else {
            None
        }
    }

    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let config = self.config();
        let raft = self.raft;
        if let Some(raft) = raft {
            raft.add_members(self.last_group() + 1, &mut cluster);
        } else {
            for group in (0..=self.last_group()).map(GroupId) {
                let name = if group == GroupId::DIRECTORY { "dir".into() } else { format!("{group:?}") };
                cluster.node(name, move || Node::Group(Group::new(Machine::new(group, config.layout))));
            }
        }
        for (name, job) in self.jobs() {
            cluster.node(name, move || Node::Worker(Box::new(Worker::new(config, job.clone(), raft))));
        }
        cluster
    }

    fn rules(&self) -> Invariants {
        let mut rules = Invariants::new(self.layout());
        rules.applied = self.raft.map(|raft| Applied::new(raft.numbering()));
        rules
    }

    /// Generates a small cluster with few keys, so that transactions conflict. Pages often hold a single row,
    /// and timeouts range from a few message delays to many.
    fn draw(random: &mut Random) -> Self {
        use Change::{Join, Leave};
        let groups = *random.pick(&[1, 2, 2, 3]);
        let new = groups + 1;
        let lock_ttl_ms = *random.pick(&[40, 100, 200]);
        let changes: [&[Change]; 4] = [
            &[Join(new)],
            &[Join(new), Leave(1)],
            &[Join(new), Leave(new)],
            &[Join(new), Leave(new), Join(new + 1), Leave(1)],
        ];
        Roles {
            shards: *random.pick(&[2, 3, 4, 4]),
            groups,
            clients: 2 + random.below(3) as u32,
            transactions: 4 + random.below(5) as u32,
            keys: *random.pick(&[2, 3, 4, 6]),
            changes: random.pick(&changes).to_vec(),
            change_interval: ms(*random.pick(&[60, 150, 300])),
            movers: 1 + random.below(2) as u32,
            page_bytes: *random.pick(&[1, 150, 4096]),
            collectors: *random.pick(&[1, 1, 2]),
            collect_interval: ms(*random.pick(&[100, 200, 500])),
            request_timeout: ms(*random.pick(&[25, 60, 150])),
            lock_ttl: ms(lock_ttl_ms),
            transaction_timeout: ms(lock_ttl_ms + *random.pick(&[200, 500, 5000])),
            ..Roles::default()
        }
    }

    fn swarm(&self) -> Swarm {
        let mut messages = vec!["Timestamp", "Read", "Prewrite", "Decide", "Decided", "Resolve", "Ok"];
        if !self.changes.is_empty() {
            messages.extend(["Placement", "Freeze", "Install", "Delete", "FinishMove"]);
        }
        let messages = messages.into_iter().map(Name::from).collect();
        let crashing: Vec<Name> = self.cluster().names().cloned().collect();
        let mut swarm = Swarm { messages, crashing, losable: Vec::new(), most_lost: 0, ..Swarm::default() };
        if let Some(raft) = self.raft
            && raft.members >= 3
        {
            swarm.losable = swarm.crashing[..self.node_ids().groups.len()].to_vec();
            // The limit counts over all groups, so only 1 member may be lost for good.
            swarm.most_lost = 1;
        }
        swarm
    }

    fn restrict_faults(&self, storm: &mut Storm) {
        let stretch = u64::from(self.storm_stretch());
        for fault in &mut storm.plan.faults {
            fault.at.0 *= stretch;
            if let Some(lasts) = &mut fault.lasts {
                lasts.0 *= stretch;
            }
        }
    }

    fn run_fault_phase(&self, sim: &mut Sim<Node>, length: Duration) {
        match self.raft {
            Some(raft) => raft.depose_leaders(sim, length * self.storm_stretch()),
            None => sim.run_for(length * self.storm_stretch()),
        }
    }

    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        if sim.must_reach(Self::GOAL, self.liveness_timeout(), done) {
            sim.must_reach(rules::NO_GARBAGE, self.liveness_timeout(), |sim| self.has_no_garbage(sim));
        }
    }

    /// Selects all groups and at least one worker of each role. The other workers stay down, with whatever
    /// locks and moves they have left unfinished.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let ids = self.node_ids();
        let mut core = ids.groups;
        core.retain(|node| usable.contains(node));
        for mut workers in [ids.applications, ids.movers, ids.collectors, ids.administrators] {
            random.shuffle(&mut workers);
            let count = 1 + random.below(workers.len().max(1) as u64) as usize;
            core.extend(workers.iter().take(count));
        }
        core
    }

    fn liveness_timeout(&self) -> Duration {
        Duration::from_mins(1)
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let NodeIds { applications, administrators, .. } = self.node_ids();
        let has_finished = |node: &NodeId| progress.count_since_start(*node, Self::is_answer) > 0;
        let mut running = applications.iter().filter(|node| progress.is_up(**node));
        running.all(has_finished)
            && applications.iter().any(has_finished)
            && administrators.iter().all(has_finished)
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        rules::judge(outputs, self.checked_as.unwrap_or(self.isolation))
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        node: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut summary = facts([
            ("committed", count_outcomes(outputs, &Outcome::Committed)),
            ("aborted", count_outcomes(outputs, &Outcome::Aborted)),
            ("unknown", count_outcomes(outputs, &Outcome::Unknown)),
        ]);
        if let Some(rate) = commits_per_second(outputs, self.load) {
            summary.insert("commits per second".into(), rate.into());
        }
        if let Some(Machine::Directory(directory)) = node(NodeId(0)).and_then(Node::machine) {
            let moves: u64 = directory.placement().shards.iter().map(|at| at.epoch).sum();
            summary.insert("moves".into(), moves.into());
        }
        summary
    }

    fn requested_cadence(&self) -> Option<Cadence> {
        let load = self.load?;
        Some(Cadence::new(load.writes().into(), Micros(load.interval().as_micros() as u64)))
    }

    fn clients(&self) -> Vec<NodeId> {
        self.node_ids().applications
    }

    fn is_replica(&self, node: NodeId) -> bool {
        self.raft.is_some() && self.node_ids().groups.contains(&node)
    }

    fn is_answer(output: &Output) -> bool {
        *output == Output::Finished
    }

    /// Generates a cluster with few transactions, so that a run of a few hundred steps also reaches its moves and
    /// its garbage collection.
    fn draw_for_search(random: &mut Random) -> Self {
        Roles { clients: 2, transactions: 3, keys: *random.pick(&[2, 3]), ..Roles::draw(random) }
    }

    /// Returns a transaction that writes in 2 groups, and a reader. With 2 writers the search would never
    /// end, because a wounded transaction can lock its key again before the older one does, any number of
    /// times.
    fn small() -> Self {
        Roles { shards: 2, scripts: vec![script("append x, append y"), script("read y")], ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        let within = "no client times out or polls a lock".to_string();
        let ids = self.node_ids();
        let may_crash =
            [ids.groups, ids.applications, ids.movers, ids.collectors, ids.administrators].concat();
        Bounds { may_crash, within, ..Bounds::default() }
    }

    fn is_within(&self, node: &Node) -> bool {
        !matches!(node, Node::Worker(worker) if worker.has_timed_out)
    }
}
