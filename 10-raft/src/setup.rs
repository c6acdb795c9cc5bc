//! The lab's [`Setup`]: cluster parameters, workloads, storms and the liveness goal. Provided code.

mod roles;
mod storms;
mod workload;

pub use roles::Roles;
pub use storms::{
    run, silent_storm, storm, storm_of, storm_on_emptied_disks, storm_on_leases, storm_on_membership,
};

use crate::client::{Client, MAX_PROMOTION_RETRIES};
use crate::config::Config;
use crate::member::{MAX_COMMAND_BYTES, Member};
use crate::message::Reply;
use crate::nemesis;
use crate::node::{Node, Output};
use crate::reads::Reading;
use crate::rules::{self, EQUAL, GOAL, LED, Rules};
use crate::store::{Response, Store};
use serde_json::{Map, Value, json};
use simnet::checked::{Duplicates, Question};
use simnet::delay::Micros;
use simnet::fault::{Late, Scheduled};
use simnet::lab::{Bounds, LeaderFn, Outputs, Progress, Setup, in_range};
use simnet::local::transport::TransportKind;
use simnet::random::Purpose;
use simnet::swarm::Storm;
use simnet::{Cluster, DiskOutcome, Fault, Judgement, NodeId, Random, RandomSource, Sim, Swarm};
use std::time::Duration;

/// The shortest election timeout for which invariant 9 (a leader is elected within 10 timeouts) is checked.
/// The invariant assumes that a message takes at most 1/8 of a timeout, and in the fault-free phase it takes
/// up to 10 ms.
const MIN_TIMEOUT_FOR_TIMELY_ELECTION: Duration = Duration::from_millis(80);

/// The number of events at which a storm fails, so that a livelock ends within seconds. A storm of a correct
/// solution has a few thousand events.
const MAX_STORM_EVENTS: u64 = 400_000;

/// An upper bound on the size of a message apart from its entries or snapshot chunk.
const MESSAGE_OVERHEAD_BYTES: u32 = 100;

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
    const ROUND_TRIP: Duration = Duration::from_millis(80);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("election", &mut self.election), ("heartbeat", &mut self.heartbeat)]
    }

    fn is_failure(output: &Output<Store>) -> bool {
        let Output::Answered(reply) = output else { return false };
        match reply {
            Reply::Done(response) => *response == Response::TooLong,
            Reply::Opened { .. } | Reply::Changed | Reply::Status(_) => false,
            Reply::NotLeader { .. } | Reply::Expired | Reply::Refused(_) | Reply::TooLong { .. } => true,
        }
    }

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
        Duration::from_mins(1) + workload + 2 * Duration::from(self.election) * attempts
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
