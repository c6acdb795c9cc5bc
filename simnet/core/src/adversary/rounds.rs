//! The round-based strategy, for protocols with a leader: a series of leaders, each of which reaches only some
//! of the servers.
//!
//! Random steps spend most of a run on one leader's routine. In a **round**, the adversary lets a bare majority
//! elect a server of its choice, and then chooses which servers receive that leader's messages. A few such
//! rounds leave values of many epochs in one slot, as in Figures 7 and 8 of the Raft paper.
//!
//! Some runs are a **duel**, in which two servers lead in turn, and neither knows the other's values at first.
//! Independent choices rarely produce such a run, in which a leader proposes another value for a slot than it did
//! in an earlier epoch.

use super::faults::{extend_to_majority, lose_delayed_messages};
use super::node_set::NodeSet;
use super::probes::{Stage, probe};
use super::run::Run;
use super::scheduler::{Chances, Cut, Delays, Scheduler, pick_percent};
use super::target::NodeRoles;
use crate::node::NodeId;
use crate::node::random::{Chance, Random};

/// The possible numbers of rounds in a run.
const ROUNDS_PER_RUN: [usize; 3] = [3, 5, 8];
/// The probability that a run is a duel.
const DUEL: Chance = Chance::percent(30);
/// The possible numbers of rounds in a duel.
const ROUNDS_PER_DUEL: [usize; 3] = [3, 4, 5];
/// The possible numbers of steps for which a leader reaches the same servers.
const STEPS_PER_PHASE: [usize; 4] = [4, 12, 25, 50];
/// That number in a duel, where each leader must have the time to propose a value.
const STEPS_PER_DUEL_PHASE: usize = 25;
/// The probability that a round's candidate is the leader of the round before the previous one.
const REELECT: Chance = Chance::percent(40);
/// The probability of a probe after a round.
const PROBE_AFTER_ROUND: Chance = Chance::percent(70);
/// The probes to choose from. Most restart the servers and then deliver the messages of deposed leaders.
const PROBES: [&[Stage]; 5] = [
    &[Stage::Restart, Stage::RepeatOldMessages],
    &[Stage::Restart, Stage::RepeatOldMessages],
    &[Stage::RepeatOldMessages],
    &[Stage::Restart, Stage::TakeOver],
    &[Stage::TakeOver],
];
/// The maximum number of steps of an election.
const MAX_ELECTION_STEPS: usize = 70;

/// Continues `start` in different ways until `max_events` are spent, and returns the first run that fails.
pub(super) fn search(start: &Run, max_events: u64, random: &mut Random) -> Option<Run> {
    while start.events_of_search() < max_events {
        let mut run = start.fork();
        let mut rounds = Rounds::sample(random);
        let counts = if rounds.is_duel { ROUNDS_PER_DUEL } else { ROUNDS_PER_RUN };
        for _ in 0..*random.pick(&counts) {
            let leader = rounds.play(&mut run, random);
            if run.has_failed() {
                return Some(run);
            }
            if !rounds.is_opening_duel()
                && random.happens(PROBE_AFTER_ROUND)
                && let Some(failed) = probe(&run, leader, &PROBES, random)
            {
                return Some(failed);
            }
        }
        let must_report = run.finish();
        if must_report {
            return Some(run);
        }
    }
    None
}

/// The probabilities of one run, and its leaders so far.
struct Rounds {
    is_duel: bool,
    chances: Chances,
    /// The messages that a round has held are lost at its end, instead of arriving in a later round.
    lose_delayed: Chance,
    /// Servers restart at the end of a round.
    restart: Chance,
    /// The leader reaches a majority, instead of at most one other server.
    reach_majority: Chance,
    /// A client is sent to the leader at the start of a phase.
    request: Chance,
    /// The leader of each round, oldest first.
    leaders: Vec<NodeId>,
    /// The servers that the leaders have reached so far.
    reached: NodeSet,
}

impl Rounds {
    fn sample(random: &mut Random) -> Self {
        let is_duel = random.happens(DUEL);
        let chances = Chances {
            reorder: pick_percent(random, &[0, 20, 100]),
            random_timer: Chance::ALWAYS,
            request: pick_percent(random, &[3, 10, 30]),
            loss: pick_percent(random, &[0, 0, 0, 10]),
            old_message: pick_percent(random, &[0, 0, 0, 5]),
            held_messages: if is_duel { Chance::ALWAYS } else { pick_percent(random, &[0, 0, 50]) },
            ..Chances::default()
        };
        Rounds {
            is_duel,
            chances,
            lose_delayed: if is_duel { Chance::ALWAYS } else { pick_percent(random, &[20, 60, 100]) },
            restart: pick_percent(random, &[0, 20, 50]),
            reach_majority: pick_percent(random, &[20, 50, 80]),
            request: if is_duel { Chance::percent(60) } else { pick_percent(random, &[0, 60, 60]) },
            leaders: Vec::new(),
            reached: NodeSet::EMPTY,
        }
    }

    /// Returns whether the run is a duel whose first leader has not returned yet.
    fn is_opening_duel(&self) -> bool {
        self.is_duel && self.leaders.len() <= 2
    }

    /// Plays one round, and returns its leader.
    fn play(&mut self, run: &mut Run, random: &mut Random) -> NodeId {
        let candidate = self.choose_candidate(run, random);
        let leader = self.elect(run, candidate, random);
        self.leaders.push(leader);

        let phases = if self.is_opening_duel() { 1 } else { random.between(1..3) };
        for _ in 0..phases {
            self.replicate(run, leader, random);
        }

        if random.happens(self.restart) {
            let some = run.roles.servers.random_subset(random);
            run.restart(*random.pick(&[NodeSet::only(leader), some, run.roles.servers]), random);
        }
        leader
    }

    /// Chooses a server other than the latest leader, and often the one before it.
    fn choose_candidate(&self, run: &Run, random: &mut Random) -> NodeId {
        if let [.., earlier, _] = self.leaders[..]
            && (self.is_duel || random.happens(REELECT))
        {
            return earlier;
        }

        let servers = run.roles.servers;
        let others = match self.leaders.last() {
            Some(_) if self.is_duel => servers.without(self.reached),
            Some(latest) => servers.without(NodeSet::only(*latest)),
            None => servers,
        };
        let other_server = others.pick(random);
        // The fallback is for a cluster that has no such server.
        let any_server = servers.pick(random);
        other_server.or(any_server).expect("a target has a server")
    }

    /// Chooses a bare majority with `candidate`. A duel's second election avoids the servers that the first leader
    /// has reached.
    fn choose_voters(&self, candidate: NodeId, servers: NodeSet, random: &mut Random) -> NodeSet {
        let mut voters = NodeSet::only(candidate);
        if self.is_duel && self.leaders.len() == 1 {
            voters = extend_to_majority(voters, servers.without(self.reached), servers, random);
        }
        extend_to_majority(voters, servers, servers, random)
    }

    /// Connects `candidate` to a bare majority until one of those servers becomes the leader, and returns that
    /// server. The result is `candidate` if none does.
    fn elect(&self, run: &mut Run, candidate: NodeId, random: &mut Random) -> NodeId {
        let roles = run.roles;
        let voters = self.choose_voters(candidate, roles.servers, random);
        let others = roles.all.without(voters);
        let delays = Delays {
            cuts: vec![Cut { from: roles.all, to: others }, Cut { from: others, to: roles.all }],
            stopped_timers: others,
            first_to_time_out: Some(candidate),
            ..Delays::default()
        };
        let scheduler = Scheduler { chances: self.chances, delays };

        // A deposed leader may also resume without an election.
        if run.world.leads(candidate) && random.happens(Chance::percent(20)) {
            return candidate;
        }
        let leader = await_new_leader(run, &scheduler, random).unwrap_or(candidate);
        if random.happens(self.lose_delayed) {
            // The clients' requests stay in flight, so that the new leader has something to propose.
            let between_servers = vec![Cut { from: voters, to: roles.servers.without(voters) }];
            lose_delayed_messages(run, &Delays { cuts: between_servers, ..Delays::default() }, random);
        }
        leader
    }

    /// Plays one phase of a round: `leader` serves the clients for a while, and reaches only some servers.
    fn replicate(&mut self, run: &mut Run, leader: NodeId, random: &mut Random) {
        let roles = run.roles;
        let scheduler = Scheduler { chances: self.chances, delays: self.limit_reach(leader, roles, random) };
        for client in roles.clients().iter() {
            if random.happens(self.request) {
                send_request(run, client, leader);
            }
        }
        let goal = run.responses + random.between(1..4) as u32;
        let steps = if self.is_duel { STEPS_PER_DUEL_PHASE } else { *random.pick(&STEPS_PER_PHASE) };
        for _ in 0..steps {
            scheduler.take_step(run, random);
            if run.responses >= goal {
                break;
            }
        }
        if random.happens(self.lose_delayed) {
            lose_delayed_messages(run, &scheduler.delays, random);
        }
    }

    /// Returns delays under which `leader` reaches either a bare majority or at most one other server, and no
    /// other server times out.
    fn limit_reach(&mut self, leader: NodeId, roles: NodeRoles, random: &mut Random) -> Delays {
        let only_leader = NodeSet::only(leader);
        let reached = if self.is_opening_duel() {
            let follower = roles.servers.without(only_leader).pick(random);
            // With up to 3 servers, one follower completes a majority, so no rival could replace the value.
            if roles.servers.len() <= 3 && random.happens(Chance::percent(50)) {
                only_leader
            } else {
                only_leader.with(follower.unwrap_or(leader))
            }
        } else if random.happens(self.reach_majority) {
            extend_to_majority(only_leader, roles.servers, roles.servers, random)
        } else if random.happens(Chance::percent(30)) {
            only_leader
        } else {
            only_leader.with(roles.servers.pick(random).expect("a target has a server"))
        };
        self.reached = self.reached.union(reached);
        let others = roles.servers.without(reached);

        // In some phases, the delayed messages of the other servers reach the leader. In some, the
        // acknowledgments of its followers do not.
        let mut cuts = vec![
            Cut { from: roles.all, to: others },
            Cut { from: others, to: roles.all.without(only_leader) },
        ];
        if random.happens(Chance::percent(75)) {
            cuts.push(Cut { from: others, to: only_leader });
        }
        if random.happens(Chance::percent(25)) {
            cuts.push(Cut { from: reached, to: only_leader });
        }
        Delays { cuts, stopped_timers: roles.servers.without(only_leader), ..Delays::default() }
    }
}

/// Takes steps until a server becomes a leader, and returns it.
fn await_new_leader(run: &mut Run, scheduler: &Scheduler, random: &mut Random) -> Option<NodeId> {
    // A server that already leads counts only if it steps down and is elected again.
    let mut old_leaders: NodeSet =
        run.roles.servers.iter().filter(|server| run.world.leads(*server)).collect();
    for _ in 0..MAX_ELECTION_STEPS {
        let Some(taken) = scheduler.take_step(run, random) else { continue };
        if !run.world.leads(taken.node) {
            old_leaders = old_leaders.without(NodeSet::only(taken.node));
        } else if !old_leaders.contains(taken.node) {
            return Some(taken.node);
        }
    }
    None
}

/// Fires the timers of `client` until it sends a message to `server`. Its messages to other servers are lost.
fn send_request(run: &mut Run, client: NodeId, server: NodeId) {
    for _ in 0..=run.roles.servers.len() {
        run.in_flight.retain(|packet| packet.from != client || packet.to == server);
        if run.in_flight.iter().any(|packet| packet.from == client) {
            return;
        }
        run.fire_timer(client);
    }
}
