//! The cluster that tests and experiments run: one server, the storage node that the lock protects, and
//! clients with various programs. Also defines the faults to inject and the results to report. Provided code.

use crate::client::Client;
use crate::node::{Node, Output};
use crate::operations::Operations;
use crate::rules::Rules;
use crate::server::{Server, Settings};
use crate::store::Store;
use crate::workload::Program;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::Order;
use simnet::delay::Micros;
use simnet::lab::operations::Logger;
use simnet::lab::{Bounds, LeaderFn, Outputs, Progress, Setup, in_range, reliable_fifo};
use simnet::swarm::{NetworkConditions, Storm};
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Chance, Cluster, Fault, NodeId, Random, RandomSource, Swarm};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The `[roles]` table of an experiment: the number of clients that run each program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of clients (`s1`, …) that create and watch an ephemeral znode, and then close their
    /// session.
    pub sessions: u32,
    /// The number of clients (`b1`, …) that enter a barrier.
    pub barrier: u32,
    /// The number of clients (`e1`, …) that enter and leave a double barrier.
    pub together: u32,
    /// The number of clients (`o1`, …) that use the deliberately buggy barrier in `recipes::original`. If
    /// there are any, a client `d1` is added to maintain that barrier's member count.
    pub original: u32,
    /// The number of clients (`w1`, …) that acquire the lock exclusively and write to the store.
    pub writers: u32,
    /// The number of clients (`r1`, …) that acquire the lock in shared mode.
    pub readers: u32,
    /// The number of producer (`p1`, …) and consumer (`t1`, …) pairs of the queue.
    pub queue: u32,
    /// The number of clients (`m1`, …) that join a group.
    pub members: u32,
    /// The number of clients (`a1`, …) that update a configuration znode.
    pub setters: u32,
    /// The number of clients (`f1`, …) that watch the configuration znode.
    pub followers: u32,
    /// The number of clients (`c1`, …) that elect a leader among themselves. The first of them leads first.
    pub contenders: u32,
    /// How many times each client acquires the lock or offers an item, the configuration's final version, and the
    /// number of elections after which the run ends.
    pub rounds: u32,
    /// How long a contender leads before it resigns.
    pub term: Micros,
    /// The session timeout that clients request.
    pub timeout: Micros,
    /// The server's tick. Session timeouts are clamped to between 2 and 20 ticks.
    pub tick: Micros,
}

impl Default for Roles {
    /// Returns a cluster with 1 client that demonstrates sessions, and 5 clients that meet at a barrier.
    fn default() -> Self {
        Roles {
            sessions: 1,
            barrier: 5,
            timeout: Duration::from_secs(2).into(),
            tick: Duration::from_millis(500).into(),
            ..Roles::none()
        }
    }
}

/// The id of the server, which [`Roles::cluster`] adds first.
const SERVER: NodeId = NodeId(0);
/// The id of the storage node that the lock protects, which `Roles::cluster` adds second.
const STORE: NodeId = NodeId(1);

impl Roles {
    /// Returns a setup without clients and with a 100 ms session timeout. Tests add the clients that they
    /// need.
    pub fn none() -> Self {
        Roles {
            sessions: 0,
            barrier: 0,
            together: 0,
            original: 0,
            writers: 0,
            readers: 0,
            queue: 0,
            members: 0,
            setters: 0,
            followers: 0,
            contenders: 0,
            rounds: 3,
            term: Duration::from_secs(3).into(),
            timeout: Duration::from_millis(100).into(),
            tick: Duration::from_millis(20).into(),
        }
    }

    /// Returns each role's key in the `[roles]` table, its number of clients, and the singular noun that
    /// describes such a client.
    fn counts(&self) -> [(&'static str, u32, &'static str); 11] {
        [
            ("sessions", self.sessions, "session client"),
            ("barrier", self.barrier, "barrier client"),
            ("together", self.together, "double-barrier client"),
            ("original", self.original, "naive-barrier client"),
            ("writers", self.writers, "writer"),
            ("readers", self.readers, "reader"),
            ("queue", self.queue, "queue client"),
            ("members", self.members, "group member"),
            ("setters", self.setters, "configuration setter"),
            ("followers", self.followers, "configuration follower"),
            ("contenders", self.contenders, "contender"),
        ]
    }

    /// Returns the name and program of each client other than the contenders, in order of node id.
    fn client_programs(&self) -> Vec<(String, Program)> {
        let mut clients = Vec::new();
        for number in 1..=self.sessions {
            let program = Program::Session(format!("/foo-{number}"), "bar".to_string());
            clients.push((format!("s{number}"), program));
        }

        let roles = [
            ('b', self.barrier, Program::Barrier(self.barrier)),
            ('e', self.together, Program::Together(self.together)),
            ('d', self.original.min(1), Program::Driver(self.original)),
            ('o', self.original, Program::Original(self.original)),
            ('w', self.writers, Program::Lock(self.rounds)),
            ('r', self.readers, Program::Read(self.rounds)),
            ('p', self.queue, Program::Offer(self.rounds)),
            ('t', self.queue, Program::Take),
            ('m', self.members, Program::Join(self.members)),
            ('a', self.setters, Program::Configure(self.rounds)),
            ('f', self.followers, Program::Follow(self.rounds)),
        ];
        for (prefix, count, program) in roles {
            for number in 1..=count {
                clients.push((format!("{prefix}{number}"), program.clone()));
            }
        }
        clients
    }

    /// Returns when the contender with this `number` starts. The first gets a head start of half the session timeout,
    /// which covers the 5 round trips that it needs to connect and join the queue. The others follow within the next half.
    fn contender_start(&self, number: u32) -> Duration {
        if number == 1 {
            return Duration::ZERO;
        }
        let head_start = Duration::from(self.timeout) / 2;
        head_start + head_start * (number - 2) / (self.contenders - 1)
    }

    /// Returns how many elections the contenders have won.
    fn elections(&self, progress: &Progress<'_, Node>) -> u32 {
        let wins = progress.fold(|wins: &mut BTreeMap<NodeId, u32>, entry| {
            if let Output::Holds { .. } = entry.output {
                *wins.entry(entry.node).or_default() += 1;
            }
        });
        let first_contender = NodeId(STORE.0 + 1 + self.client_programs().len() as u32);
        wins.range(first_contender..).map(|(_, count)| count).sum()
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for (role, count, noun) in self.counts() {
            // The `queue` setting counts pairs of a producer and a consumer, so it stands for twice as many clients.
            let clients = if role == "queue" { 2 * count } else { count };
            if clients > 0 {
                parts.push(plural(clients, noun));
            }
        }
        write!(f, "a server; clients: {}; session timeout {}", parts.join(", "), self.timeout)
    }
}

/// Returns whether a client's program has finished, or the client has crashed for good.
fn has_ended(client: NodeId, progress: &Progress<'_, Node>) -> bool {
    progress.has_crashed(client) || progress.count_since_start(client, |output| *output == Output::Done) > 0
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Rules;

    const PROTOCOL: &'static str = "coordination";
    const STORM_TEST: &'static str = "part_e_every_recipe_ends_after_any_storm";
    const GOAL: &'static str = "every client's program finishes once the faults stop";
    const ROUND_TRIP: Duration = Duration::from_millis(200);
    const LEADS: Option<LeaderFn<Node>> = Some(|node| match node {
        Node::Client(client) if matches!(client.program(), Program::Lead(_)) => {
            client.held_token().map(|token| format!("token {token}"))
        }
        _ => None,
    });

    fn has_leader(&self) -> bool {
        self.contenders > 0
    }

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("timeout", &mut self.timeout), ("tick", &mut self.tick)]
    }

    fn operation_logger(&self) -> Option<Box<dyn Logger<Node>>> {
        Some(Box::new(Operations::default()))
    }

    fn check(&self) -> Result<(), String> {
        if self.followers > 0 && self.setters == 0 {
            return Err(format!("setters must be 1–1000 for {} followers, got 0", self.followers));
        }
        let barrier_sizes = [self.barrier, self.together, self.original];
        let barriers_in_use = barrier_sizes.iter().filter(|size| **size > 0).count();
        if barriers_in_use > 1 {
            let [barrier, together, original] = barrier_sizes;
            return Err(format!(
                "barrier, together and original use the same znode, so at most one of them may be above 0, \
                 got {barrier}, {together} and {original}; next: set the others to 0"
            ));
        }
        in_range(&self.counts().map(|(name, count, _)| (name, count.into(), 0..=1_000)))?;
        in_range(&[
            ("rounds", self.rounds.into(), 1..=100_000),
            ("term in microseconds", self.term.0, 1_000..=36_000_000_000),
            ("tick in microseconds", self.tick.0, 1_000..=3_600_000_000),
            ("timeout in microseconds", self.timeout.0, 1_000..=36_000_000_000),
        ])
    }

    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let tick_ms = (Duration::from(self.tick).as_millis() as u32).max(1);
        // Use a low threshold, so that even short runs take snapshots.
        let settings = Settings { tick_ms, snapshot_after: 2_000, ..Settings::default() };
        cluster.node("server", move || Node::Server(Box::new(Server::new(settings.clone()))));
        cluster.node("store", || Node::Store(Store::default()));
        let timeout = Duration::from(self.timeout);
        for (name, program) in self.client_programs() {
            let client = Client::new(name.clone(), SERVER, Some(STORE), timeout, program);
            cluster.node(name, move || Node::Client(Box::new(client.clone())));
        }
        for number in 1..=self.contenders {
            let name = format!("c{number}");
            let client =
                Client::new(name.clone(), SERVER, Some(STORE), timeout, Program::Lead(self.term.into()));
            cluster
                .joining(name, self.contender_start(number), move || Node::Client(Box::new(client.clone())));
        }
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles {
            sessions: count("s"),
            barrier: count("b"),
            together: count("e"),
            original: count("o"),
            writers: count("w"),
            readers: count("r"),
            queue: count("p"),
            members: count("m"),
            setters: count("a"),
            followers: count("f"),
            contenders: count("c"),
            ..self
        }
    }

    fn rules(&self) -> Rules {
        Rules::default()
    }

    fn draw(random: &mut Random) -> Self {
        let mut roles = Roles { rounds: 1 + random.below(3) as u32, ..Roles::none() };
        let mut up_to = |max: u64| random.below(max + 1) as u32;
        match up_to(5) {
            0 => {
                roles.barrier = 1 + up_to(4);
                roles.sessions = up_to(1);
            }
            1 => roles.writers = 1 + up_to(3),
            2 => {
                roles.writers = 1 + up_to(2);
                roles.readers = 1 + up_to(2);
            }
            3 => roles.queue = 1 + up_to(2),
            4 => {
                roles.members = 1 + up_to(3);
                roles.setters = 1 + up_to(1);
                roles.followers = 1 + up_to(2);
            }
            _ => roles.together = 1 + up_to(4),
        }
        // The timeout must cover several round trips and slow syncs, or a client would never obtain a
        // session.
        roles.timeout = Micros(random.between(150_000..300_000));
        roles
    }

    /// Returns the faults that may be injected. Every node may crash except the store, which keeps its
    /// fencing token only in memory.
    fn swarm(&self) -> Swarm {
        let crashing = self.cluster().names().filter(|name| ***name != *"store").cloned().collect();
        let messages =
            ["Open", "Opened", "Answer", "Notify", "create", "delete", "exists", "getChildren", "ping"];
        Swarm { crashing, messages: messages.map(Name::from).to_vec(), ..Swarm::default() }
    }

    /// Returns the default network conditions, in which connections are reliable and FIFO, like TCP.
    fn default_network() -> NetworkConditions {
        reliable_fifo()
    }

    /// Makes links FIFO, and removes the faults that deliver a message twice, which TCP never does. A copy of a
    /// client's handshake would reopen a connection that the server has closed, or has lost in a restart.
    fn restrict_faults(&self, storm: &mut Storm) {
        storm.weather.fifo = true;
        storm.weather.duplication = Chance::NEVER;
        storm.plan.faults.retain(|scheduled| !matches!(scheduled.fault, Fault::Replay { .. }));
    }

    /// Returns how long the clients may take to finish once faults stop. It allows 40 session timeouts, so
    /// that the sessions of crashed clients can expire.
    fn liveness_timeout(&self) -> Duration {
        Duration::from(self.timeout) * 40 + Duration::from_secs(2)
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let taken = progress.fold(|taken: &mut BTreeSet<String>, entry| {
            if let Output::Took(item) = &entry.output {
                taken.insert(item.clone());
            }
        });
        let all_are_taken = taken.len() >= (self.queue * self.rounds) as usize;
        let has_elected = self.contenders == 0 || self.elections(progress) >= self.rounds;
        all_are_taken && has_elected && self.clients().into_iter().all(|client| has_ended(client, progress))
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut seen = Vec::new();
        let mut passed = 0;
        let mut held = 0;
        let mut refused = 0;
        let mut taken = 0;
        let mut expired = 0;
        for entry in outputs {
            match &entry.output {
                Output::Sees(what) => seen.push(what),
                Output::Passed => passed += 1,
                Output::Holds { .. } => held += 1,
                Output::Refused { .. } => refused += 1,
                Output::Took(_) => taken += 1,
                Output::Expired => expired += 1,
                _ => {}
            }
        }

        let mut facts = Map::new();
        if self.sessions > 0 {
            facts.insert("seen".into(), json!(seen));
        }
        if self.barrier + self.together > 0 {
            facts.insert("passed_the_barrier".into(), json!(passed));
        }
        if self.writers + self.readers + self.contenders > 0 {
            facts.insert("locks_held".into(), json!(held));
            facts.insert("late_writes_refused".into(), json!(refused));
        }
        if self.queue > 0 {
            facts.insert("items_taken".into(), json!(taken));
        }
        facts.insert("sessions_expired".into(), json!(expired));
        if let Some(Node::Server(server)) = process(SERVER) {
            facts.insert("transactions".into(), json!(server.tree().zxid()));
        }
        facts
    }

    /// Returns the clients whose programs terminate, which excludes the queue's consumers and the contenders.
    fn clients(&self) -> Vec<NodeId> {
        let mut clients = Vec::new();
        for (id, (_, program)) in (STORE.0 + 1..).zip(self.client_programs()) {
            if !matches!(program, Program::Take) {
                clients.push(NodeId(id));
            }
        }
        clients
    }

    fn is_answer(output: &Output) -> bool {
        *output == Output::Done
    }

    /// Returns the cluster for model checking: two clients that compete for one lock.
    fn small() -> Self {
        Roles { writers: 2, rounds: 1, ..Roles::none() }
    }

    fn bounds(&self) -> Bounds {
        // A client can send a ping at any step, so each additional ping multiplies the number of states.
        let within = "at most 12 requests per client, of which at most 1 is a ping".to_string();
        Bounds { may_crash: vec![SERVER], order: Order::Reliable, within, ..Bounds::default() }
    }

    fn is_within(&self, node: &Node) -> bool {
        match node {
            Node::Client(client) => client.messages <= 12 && client.pings <= 1,
            Node::Server(_) | Node::Store(_) => true,
        }
    }
}
