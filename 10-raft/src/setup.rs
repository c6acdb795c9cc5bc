//! The lab's [`Setup`]: cluster parameters, workloads, storms and the liveness goal. Provided code.

use crate::client::{Client, MAX_PROMOTION_RETRIES, Task};
use crate::config::Config;
use crate::member::{MAX_COMMAND_BYTES, Member, Pace};
use crate::message::{Ask, Change, Message};
use crate::nemesis;
use crate::node::{Node, Output};
use crate::reads::Reading;
use crate::rules::{self, EQUAL, GOAL, LED, Rules};
use crate::sessions::Serial;
use crate::store::{Command, Expected, Op, Store};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::campaign::{Campaign, Report};
use simnet::checked::{Duplicates, Question};
use simnet::delay::{Delay, Micros};
use simnet::fault::{Late, Scheduled};
use simnet::lab::{Bounds, LeaderFn, Outputs, Progress, Setup, TestCase, in_range};
use simnet::local::transport::TransportKind;
use simnet::random::Purpose;
use simnet::swarm::{NetworkConditions, Storm};
use simnet::text::plural;
use simnet::{Cluster, DiskOutcome, Fault, Judgement, NodeId, Random, RandomSource, Sim, Swarm, Trial};
use std::fmt;
use std::time::Duration;

/// The parameters of a run: the `[roles]` table of an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of initial members, named `m1`, `m2`, and so on.
    pub members: u32,
    /// The number of nodes that can join later. Their names continue after the members'.
    pub spares: u32,
    /// The number of clients, named `c1`, `c2`, and so on.
    pub clients: u32,
    /// How many requests each client sends.
    pub requests: u32,
    /// How many distinct keys the clients use.
    pub keys: u32,
    /// The minimum size of a value, in bytes.
    pub value: u32,
    /// Whether each client, after its other requests, transfers leadership to each member in turn and reads
    /// all keys from it.
    pub tour: bool,
    /// A client's pause between a reply and its next request.
    pub every: Micros,
    /// How many membership changes and leadership transfers are requested by `o1`, an extra client that plays
    /// the cluster's operator.
    pub changes: u32,
    /// The seed for the workload of the clients and the operator.
    pub work: u64,
    /// The minimum election timeout. Each actual timeout is random, up to twice this long.
    pub election: Micros,
    /// The heartbeat interval, or 0 for half of `election`.
    pub heartbeat: Micros,
    /// The maximum number of entries in one AppendEntries. With 0, every entry is treated like one that exceeds
    /// the byte limit of a batch: it is sent alone, and heartbeats do not repeat it.
    pub batch: u32,
    /// The maximum size of a message in bytes, or 0 for the transport's limit. It also limits batches,
    /// snapshot chunks and commands.
    pub longest: u32,
    /// How many committed entries compaction keeps. A snapshot is taken when the log has twice as many.
    pub keep: u64,
    /// The size of a snapshot chunk, in bytes.
    pub part: u32,
    /// How reads are served: `log`, `index` (ReadIndex) or `lease`.
    pub reading: Reading,
    /// Whether a member that starts with an empty disk asks the other nodes if they have data before it
    /// votes. This keeps a member that has lost its disk from voting as if it were new.
    pub asks: bool,
    /// Whether members keep their term and vote only in memory (`save_vote` does nothing). No member may
    /// crash in such a run.
    pub volatile: bool,
}

/// The shortest election timeout for which invariant 9 (a leader is elected within 10 timeouts) is checked.
/// The invariant assumes that a message takes at most 1/8 of a timeout, and in the fault-free phase it takes
/// up to 10 ms.
const MIN_TIMEOUT_FOR_TIMELY_ELECTION: Duration = Duration::from_millis(80);

/// The number of events at which a storm fails, so that a livelock ends within seconds. A storm of a correct
/// solution has a few thousand events.
const MAX_STORM_EVENTS: u64 = 400_000;

/// An upper bound on the size of a message apart from its entries or snapshot chunk.
const MESSAGE_OVERHEAD_BYTES: u32 = 100;

impl Default for Roles {
    /// Five members and three clients.
    fn default() -> Self {
        let pace = Pace::default();
        Roles {
            members: 5,
            spares: 0,
            clients: 3,
            requests: 5,
            keys: 2,
            value: 0,
            tour: false,
            every: Micros(20_000),
            changes: 0,
            work: 1,
            election: pace.election.into(),
            heartbeat: pace.heartbeat.into(),
            batch: pace.batch as u32,
            longest: 0,
            keep: pace.keep,
            part: pace.part as u32,
            reading: pace.reading,
            asks: false,
            volatile: false,
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { members, spares, clients, requests, changes, .. } = *self;
        write!(f, "{}", plural(members, "member"))?;
        match clients {
            0 => write!(f, " without clients")?,
            _ => write!(f, ", {} with {} each", plural(clients, "client"), plural(requests, "request"))?,
        }
        if changes > 0 {
            write!(
                f,
                "; {} of membership or leader, {}",
                plural(changes, "change"),
                plural(spares, "spare node")
            )?;
        }
        Ok(())
    }
}

impl Roles {
    /// Returns the ids of the initial members and the spare nodes.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.members + self.spares).map(NodeId)
    }

    /// Returns the ids of the clients, excluding the operator (the client that requests membership changes).
    pub fn clients(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.members + self.spares;
        (first..first + self.clients).map(NodeId)
    }

    /// Returns the number of tasks per client.
    fn tasks(&self) -> u32 {
        // A tour has, for each member, one leadership transfer and one read of each key.
        let tour = if self.tour { self.members * (1 + self.keys) } else { 0 };
        self.requests + tour
    }

    /// Returns `bytes`, or less if a message with that much content would exceed `longest`.
    fn fit_in_message(&self, bytes: usize) -> usize {
        match self.longest {
            0 => bytes,
            longest => bytes.min((longest - MESSAGE_OVERHEAD_BYTES) as usize),
        }
    }

    /// Returns whether every member is running and has a log entry.
    fn all_have_data(&self, sim: &Sim<Node<Store>>) -> bool {
        self.members().all(|node| member(sim, node).is_some_and(|member| member.log.last().index > 0))
    }

    /// Returns whether `client` has a reply to each of its tasks, or has crashed.
    fn is_client_done(&self, client: NodeId, progress: &Progress<'_, Node<Store>>) -> bool {
        let has_crashed = !progress.is_up(client) && progress.count_of(client) > 0;
        if has_crashed {
            return true;
        }
        let is_operator = client.0 == self.members + self.spares + self.clients;
        let tasks = if is_operator { self.changes } else { self.tasks() };
        progress.count_since_start(client, |output| matches!(output, Output::Answered(_))) >= tasks as usize
    }

    /// Returns the members' settings.
    pub fn pace(&self) -> Pace {
        let pace = Pace::default();
        Pace {
            listed_nodes: None,
            election: self.election.into(),
            heartbeat: if self.heartbeat.0 == 0 { Micros(self.election.0 / 2) } else { self.heartbeat }
                .into(),
            batch: self.batch.max(1) as usize,
            bytes: if self.batch == 0 { 1 } else { self.fit_in_message(pace.bytes) },
            command: self.fit_in_message(pace.command),
            keep: self.keep,
            part: self.fit_in_message(self.part as usize),
            reading: self.reading,
        }
    }

    /// Generates the workload of the client with this number. Written values are unique, so that each read
    /// identifies the write that it observed.
    fn requests_of(&self, client: u32) -> Vec<Task<Store>> {
        let mut random = Random::new(self.work ^ u64::from(client) << 32, Purpose::Workload);
        let mut written: Vec<Option<String>> = vec![None; self.keys as usize];
        let mut tasks = Vec::new();
        for number in 1..=self.requests {
            let key_index = random.below(self.keys.into()) as usize;
            let key = format!("k{}", key_index + 1);
            let label = format!("c{client}.{number}");
            let padding = (self.value as usize).saturating_sub(label.len());
            let value = label + &".".repeat(padding);
            let op = match random.below(5) {
                0 | 1 => Op::Get { key },
                2 | 3 => {
                    written[key_index] = Some(value.clone());
                    Op::Put { key, value, lease: None }
                }
                _ => {
                    let expected = match written[key_index].replace(value.clone()) {
                        Some(previous) => Expected::Value(previous),
                        None => Expected::Absent,
                    };
                    Op::Cas { key, expected, value, lease: None }
                }
            };
            tasks.push(Task::Do(Command::new(op)));
        }

        if self.tour {
            for member in 0..self.members {
                tasks.push(Task::Lead(NodeId(member)));
                for key in 1..=self.keys {
                    tasks.push(Task::Do(Command::new(Op::Get { key: format!("k{key}") })));
                }
            }
        }
        tasks
    }

    /// Generates the operator's workload: random additions, promotions, removals and leadership transfers.
    fn changes(&self) -> Vec<Task<Store>> {
        let mut random = Random::new(self.work, Purpose::Swarm);
        let mut tasks = Vec::new();
        while tasks.len() < self.changes as usize {
            let node = NodeId(random.below((self.members + self.spares).into()) as u32);
            match random.below(4) {
                0 => tasks.push(Task::Transfer(node)),
                1 => tasks.push(Task::Change(Change::Remove(node))),
                _ => {
                    tasks.push(Task::Change(Change::Learn(node)));
                    tasks.push(Task::Change(Change::Promote(node)));
                }
            }
        }
        tasks.truncate(self.changes as usize);
        tasks
    }
}

/// Runs a storm (a simulation with random faults) for the trial's seed, followed by a fault-free phase in
/// which every request must be answered.
pub fn storm(trial: &Trial) -> Sim<Node<Store>> {
    TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Runs a simulation of the cluster `roles` with random faults of the kinds that `swarm` allows, followed by
/// a fault-free phase.
pub fn storm_of(swarm: &Swarm, roles: Roles, trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let length = Duration::from_millis(*random.pick(&[200, 500, 1_000]));
    TestCase::in_a_storm_of(swarm, roles, length, random).check_safety_and_liveness(trial)
}

/// Runs a [silent storm](TestCase::check_convergence) on the cluster `roles` with 2 to 5 members, after which
/// their logs must become identical.
pub fn silent_storm(roles: Roles, trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = Roles { members: *random.pick(&[2, 3, 3, 3, 4, 5]), ..roles };
    let length = Duration::from_millis(*random.pick(&[500, 1_000]));
    let case = TestCase::in_a_storm(roles, length, random);
    case.check_convergence(case.begin(trial).with_event_limit(MAX_STORM_EVENTS))
}

/// Runs a storm with 4 to 15 membership changes or leadership transfers, and frequent snapshots.
pub fn storm_on_membership(trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Workload);
    let changes = random.between(4..16) as u32;
    let keep = *random.pick(&[1, 1, 3, 10]);
    let roles = Roles { changes, keep, spares: 2, ..Roles::draw(random) };
    storm_of(&roles.swarm(), roles, trial)
}

/// Runs a storm in which a minority of the members repeatedly loses its disk and rejoins.
///
/// Faults start only once every member has data, because until then a wiped disk is indistinguishable from a
/// new one.
pub fn storm_on_emptied_disks(trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = Roles {
        requests: 40,
        every: Micros(20_000),
        changes: 0,
        spares: 0,
        tour: false,
        election: Micros(150_000),
        heartbeat: Micros(40_000),
        asks: true,
        ..Roles::draw(random)
    };
    let all = roles.swarm();
    let emptied = (roles.members as usize - 1) / 2;
    let swarm =
        Swarm { forgetful: all.crashing.iter().take(emptied).cloned().collect(), most_lost: 0, ..all };
    let length = Duration::from_millis(*random.pick(&[300, 1_000, 3_000]));
    let mut test_case = TestCase::in_a_storm_of(&swarm, roles, length, random);
    let postponed = std::mem::take(&mut test_case.storm.plan);
    let mut sim = test_case.begin(trial);

    // Inject the faults only once every member has a log entry. Under some network conditions no leader lasts
    // long enough for that, and the faults are skipped.
    if sim.run_until(Duration::from_secs(20), |sim| test_case.setup.all_have_data(sim)) {
        for scheduled in postponed.faults {
            let at = Micros(sim.now().as_micros() + scheduled.at.0);
            sim.schedule(Scheduled { at, ..scheduled });
        }
        sim.run_for(length);
        let nodes: Vec<NodeId> = sim.nodes().collect();
        sim.stop_faults(&nodes, NetworkConditions::default().hub());
        sim.must_reach(GOAL, test_case.setup.liveness_timeout(), test_case.when_done());
    }
    test_case.judge(&mut sim);
    sim
}

/// Runs a test case that partitions five successive leaders, each together with a client that reads every
/// millisecond. Clocks drift by ±5%, the most that leases tolerate.
pub fn storm_on_leases(trial: &Trial) -> Sim<Node<Store>> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let members = *random.pick(&[3, 5]);
    let roles = Roles { members, requests: 0, reading: Reading::Lease, ..Roles::default() };
    let timeout = Duration::from(roles.election);
    let reader = NodeId(members);
    let mut test_case = TestCase::fault_free(roles);
    test_case.storm.weather.delay = Delay::Uniform { min_us: 100, max_us: 1_000 };
    for member in 1..=members {
        let drift_ppm = *random.pick(&[-50_000, 50_000]);
        let fault = Fault::Clock { node: format!("m{member}").into(), ahead_us: 0, drift_ppm };
        test_case.storm.plan = test_case.storm.plan.at(Duration::ZERO, fault);
    }

    let mut sim = test_case.begin(trial);
    let mut tag = 0;
    for _ in 0..5 {
        sim.must_reach(LED, 10 * timeout, |sim| leader(sim).is_some());
        sim.run_for(timeout);
        let Some(leader) = leader(&sim) else { continue };
        let partition = sim.begin(nemesis::cut_off(&sim, &mut |node| [leader, reader].contains(&node)));
        let until = sim.now() + 3 * timeout / 2;
        while sim.now() < until && sim.violation().is_none() {
            tag += 1;
            let command = Command::new(Op::Get { key: "k1".to_string() });
            let ask = Ask::Do { serial: Serial { session: 0, number: 0 }, command };
            sim.inject(reader, leader, Message::Request { tag, ask });
            sim.run_for(Duration::from_millis(1));
        }
        sim.end(partition);
    }
    sim
}

/// Returns the member on `node`, or `None` if the node is down or is a client.
pub(crate) fn member(sim: &Sim<Node<Store>>, node: NodeId) -> Option<&Member<Store>> {
    sim.process(node)?.member()
}

/// Returns a leader whose term is also the current term of a majority of its voters.
pub fn leader(sim: &Sim<Node<Store>>) -> Option<NodeId> {
    sim.nodes().find(|node| leads_a_majority(sim, *node))
}

fn leads_a_majority(sim: &Sim<Node<Store>>, node: NodeId) -> bool {
    let Some(leader) = member(sim, node) else { return false };
    if !leader.leads() {
        return false;
    }
    let voters = &leader.log.config().voters;
    let running = voters.iter().filter_map(|voter| member(sim, *voter));
    running.filter(|voter| voter.term == leader.term).count() > voters.len() / 2
}

/// Returns whether all running members have the leader's last entry and commit index.
fn has_converged(sim: &Sim<Node<Store>>, leader: NodeId) -> bool {
    let Some(leading) = member(sim, leader) else { return false };
    let mut others = leading.log.config().others(leader).filter_map(|node| member(sim, node));
    others.all(|other| other.log.last() == leading.log.last() && other.commit == leading.commit)
}

/// Runs a campaign (one test over many seeds). This non-generic wrapper lets all tests share one compiled
/// copy of the simulation.
pub fn run(campaign: &Campaign<'_>, trial: &(dyn Fn(&Trial) -> Sim<Node<Store>> + Sync)) -> Report {
    campaign.run(trial)
}

impl Setup for Roles {
    type Node = Node<Store>;
    type Rules = Rules;

    const PROTOCOL: &'static str = "raft";
    const STORM_TEST: &'static str = "part_d_every_request_is_answered_after_any_storm";
    const GOAL: &'static str = GOAL;
    const LEADS: Option<LeaderFn<Self::Node>> = Some(|node| {
        let member = node.member()?;
        if member.leads() { Some(format!("term {}", member.term)) } else { None }
    });

    fn longest_message(&self, transport: TransportKind) -> usize {
        if self.longest > 0 { self.longest as usize } else { transport.longest_message() }
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("members", self.members.into(), 1..=99),
            ("spares", self.spares.into(), 0..=99),
            ("clients", self.clients.into(), 0..=1_000),
            ("requests", self.requests.into(), 0..=1_000_000),
            ("keys", self.keys.into(), 1..=1_000_000),
            ("changes", self.changes.into(), 0..=10_000),
            ("batch", self.batch.into(), 0..=1_000_000),
            ("keep", self.keep, 1..=1_000_000_000),
            ("part", self.part.into(), 1..=1 << 30),
            // A value may take only half of a command's size limit, because a compare-and-set command
            // contains two values.
            (
                "value",
                self.value.into(),
                0..=MAX_COMMAND_BYTES as u64 / 2 - u64::from(MESSAGE_OVERHEAD_BYTES),
            ),
        ])?;

        let min = 2 * (self.value + MESSAGE_OVERHEAD_BYTES);
        if self.longest > 0 && self.longest < min {
            return Err(format!(
                "longest must be 0, or at least {min} with values of {} bytes, got {}",
                self.value, self.longest
            ));
        }
        if self.election.0 < 2 * self.heartbeat.0 || self.pace().heartbeat.is_zero() {
            return Err(format!(
                "election must be above 0, and at least twice as long as heartbeat; got election {} and heartbeat {}",
                self.election, self.heartbeat
            ));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node<Store>> {
        let mut cluster = Cluster::new();
        let pace = self.pace();
        let nodes = self.members + self.spares;
        let asks = self.asks;
        let volatile = self.volatile;
        let initial_config = Config::of((0..self.members).map(NodeId));
        for number in 1..=nodes {
            let initial_config = initial_config.clone();
            cluster.node(format!("m{number}"), move || {
                let mut member = Member::new(initial_config.clone(), nodes, pace);
                if volatile {
                    member = member.volatile();
                }
                if asks {
                    member = member.asking_first();
                }
                Node::Member(Box::new(member))
            });
        }

        let members: Vec<NodeId> = self.members().collect();
        let every = self.every.into();
        let retry = 2 * pace.election.max(Duration::from_millis(1));
        let mut workloads = Vec::new();
        for number in 1..=self.clients {
            workloads.push((format!("c{number}"), self.requests_of(number)));
        }
        if self.changes > 0 {
            workloads.push(("o1".to_string(), self.changes()));
        }
        for (first_target, (name, work)) in workloads.into_iter().enumerate() {
            let members = members.clone();
            cluster.node(name, move || {
                Node::Client(Client::new(members.clone(), work.clone(), first_target, every, retry))
            });
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { members: count("m").saturating_sub(self.spares), clients: count("c"), ..self }
    }

    fn rules(&self) -> Rules {
        Rules::default()
    }

    fn draw(random: &mut Random) -> Self {
        let election = *random.pick(&[40_000, 80_000, 150_000]);
        let changes = *random.pick(&[0, 0, 0, 4, 12]);
        // Some runs combine large values with small messages, so that batches fill up.
        let (value, longest) = *random.pick(&[(0, 0), (0, 0), (0, 250), (300, 800), (300, 2_000)]);
        Roles {
            members: *random.pick(&[3, 3, 3, 4, 5]),
            spares: if changes > 0 { 1 + random.below(2) as u32 } else { 0 },
            clients: 1 + random.below(3) as u32,
            requests: *random.pick(&[3, 10, 20]),
            keys: 1 + random.below(2) as u32,
            value,
            tour: random.below(8) == 0,
            every: Micros(*random.pick(&[0, 1_000, 20_000])),
            changes,
            work: random.bits(),
            election: Micros(election),
            heartbeat: Micros(election / 4),
            batch: *random.pick(&[1, 3, 256]),
            longest,
            keep: *random.pick(&[1, 3, 10, 5_000]),
            part: *random.pick(&[20, 200, 256 << 10]),
            reading: *random.pick(&[Reading::Log, Reading::Index, Reading::Lease]),
            asks: random.below(4) == 0,
            volatile: false,
        }
    }

    /// Returns the kinds of faults that a random run may inject. Members crash and restart. A minority may
    /// also fail permanently, unless the run changes the membership or needs every member to lead. Nor may it
    /// with `asks`, because a member that misses the cluster's start needs a majority of the others to join.
    fn swarm(&self) -> Swarm {
        let names = |nodes: u32| (1..=nodes).map(|number| format!("m{number}").into()).collect();
        let messages = [
            "PreVote",
            "RequestVote",
            "Vote",
            "Heartbeat",
            "AppendEntries",
            "Appended",
            "InstallSnapshot",
            "Request",
            "Reply",
        ];
        let messages = messages.map(Into::into).to_vec();
        if self.volatile {
            return Swarm { messages, ..Swarm::default() };
        }
        let needs_all = self.changes > 0 || self.tour || self.asks;
        Swarm {
            messages,
            crashing: names(self.members + self.spares),
            losable: names(self.members),
            most_lost: if needs_all { 0 } else { (self.members as usize - 1) / 2 },
            ..Swarm::default()
        }
    }

    /// Runs the planned faults, and then crashes or partitions one leader after another (see the `nemesis`
    /// module). Most runs with membership changes also interrupt those.
    fn run_fault_phase(&self, sim: &mut Sim<Node<Store>>, length: Duration) {
        // `with_event_limit` takes the simulation by value, so an empty one stands in for it meanwhile.
        let unlimited = std::mem::replace(sim, Sim::new(0, &Cluster::new()));
        *sim = unlimited.with_event_limit(MAX_STORM_EVENTS);

        let end = sim.now() + length;
        let random = &mut Random::new(!sim.seed(), Purpose::Placement);
        if self.changes > 0 && random.below(3) > 0 {
            nemesis::interrupt_changes(self, sim, random);
        }
        sim.run_for(end.max(sim.now()) - sim.now());
        nemesis::depose(self, sim);
    }

    /// Checks liveness in the fault-free phase: a leader is elected, all requests are answered, and the logs
    /// converge.
    fn recover(&self, sim: &mut Sim<Node<Store>>, done: &mut dyn FnMut(&Sim<Node<Store>>) -> bool) {
        let timeout = Duration::from(self.election);
        if timeout >= MIN_TIMEOUT_FOR_TIMELY_ELECTION {
            sim.must_reach(LED, 10 * timeout, |sim| leader(sim).is_some());
        }
        sim.must_reach(GOAL, self.liveness_timeout(), done);
        sim.must_reach(EQUAL, self.liveness_timeout(), |sim| {
            leader(sim).is_some_and(|leader| has_converged(sim, leader))
        });
    }

    /// Removes clock faults from runs with leases, which assume bounded drift. In half of the runs with spare
    /// nodes, it also keeps one of them from ever running.
    fn restrict_faults(&self, storm: &mut Storm) {
        if self.reading == Reading::Lease {
            storm.plan.faults.retain(|scheduled| !matches!(scheduled.fault, Fault::Clock { .. }));
        }
        if self.spares > 0 && self.work.is_multiple_of(2) {
            let node = format!("m{}", self.members + self.spares).into();
            let fault = Fault::Crash { node, disk: DiskOutcome::Wipe };
            storm.plan.faults.insert(0, Scheduled { at: Micros(0), lasts: None, late: Late::Never, fault });
        }
    }

    fn liveness_timeout(&self) -> Duration {
        let requests = self.tasks() * self.clients.max(1) + self.changes;
        let workload = (Duration::from(self.every) + Duration::from_millis(100)) * requests;
        // Up to half of the changes promote a learner that may never run. The operator retries each of those,
        // and may time out at every other node between two refusals.
        let attempts = self.changes / 2 * (MAX_PROMOTION_RETRIES + 1) * (self.members + self.spares);
        Duration::from_secs(60) + workload + 2 * Duration::from(self.election) * attempts
    }

    fn is_done(&self, progress: &Progress<'_, Node<Store>>) -> bool {
        Setup::clients(self).into_iter().all(|client| self.is_client_done(client, progress))
    }

    fn clock_dependent_invariants(&self) -> Vec<&'static str> {
        match self.reading {
            Reading::Lease => vec![rules::LINEARIZABLE, rules::LEASED],
            _ => Vec::new(),
        }
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        rules::judge(&self.clients().collect::<Vec<_>>(), outputs)
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Node<Store>>,
    ) -> Map<String, Value> {
        let members = self.members().filter_map(|node| process(node)?.member());
        let mut outcome = Map::new();
        if let Some(newest) = members.max_by_key(|member| (member.term, member.commit)) {
            let leader = match newest.leader {
                Some(node) => format!("m{}", node.0 + 1),
                None => "none".to_string(),
            };
            outcome.insert("term".to_string(), json!(newest.term));
            outcome.insert("leader".to_string(), json!(leader));
            outcome.insert("committed".to_string(), json!(newest.commit));
        }
        let answers = outputs.iter().filter(|timed| matches!(timed.output, Output::Answered(_))).count();
        outcome.insert("answered".to_string(), json!(answers));
        outcome
    }

    /// Returns the ids of the clients, including the operator (the client that requests membership changes)
    /// if there is one.
    fn clients(&self) -> Vec<NodeId> {
        let first = self.members + self.spares;
        let operators = u32::from(self.changes > 0);
        (first..first + self.clients + operators).map(NodeId).collect()
    }

    fn initial_members(&self) -> Option<usize> {
        Some(self.members as usize)
    }

    fn is_answer(output: &Output<Store>) -> bool {
        *output == Output::Finished
    }

    /// Generates a cluster whose clients are always ready for another request on one key.
    fn draw_for_search(random: &mut Random) -> Self {
        let changes = *random.pick(&[0, 12]);
        Roles {
            members: *random.pick(&[3, 3, 3, 4, 5]),
            spares: if changes > 0 { 2 } else { 0 },
            clients: if changes > 0 { 2 } else { 3 },
            requests: 20,
            keys: 1,
            tour: random.below(4) == 0,
            every: Micros(0),
            changes,
            work: random.bits(),
            batch: *random.pick(&[0, 0, 1, 256]),
            keep: *random.pick(&[1, 2, 5_000]),
            reading: *random.pick(&[Reading::Log, Reading::Index, Reading::Lease]),
            ..Roles::default()
        }
    }

    fn small() -> Self {
        Roles { members: 3, clients: 0, requests: 1, keys: 1, keep: 100, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds {
            crashes: 1,
            may_crash: self.members().collect(),
            duplicates: Duplicates::Any,
            within: "no heartbeats".to_string(),
            limits: vec![("terms", 2), ("entries", 1)],
            ..Bounds::default()
        }
    }

    /// Time does not advance in the model checker, so the election timeout is 0: any member can request and
    /// win votes at any moment.
    fn question(&self, bounds: &Bounds) -> Question<Node<Store>, Rules> {
        let cluster = Roles { election: Micros(0), ..self.clone() }.cluster();
        let terms = bounds.limit("terms");
        let entries = bounds.limit("entries");
        Question::new(&cluster, self.rules())
            .with_crashes(bounds.crashes, &bounds.may_crash)
            .with_duplicates(bounds.duplicates)
            .with_order(bounds.order)
            .within(move |node| node.member().is_none_or(|member| member.is_within(terms, entries)))
    }
}
