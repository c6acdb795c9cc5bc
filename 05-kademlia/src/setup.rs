//! Describes the lab to simnet: the cluster, the workload, the faults and the reported results. Provided
//! code.

use crate::client::{self, Client, Member, Work};
use crate::contact::Address;
use crate::id::Id;
use crate::message::{Message, Output, Step};
use crate::node::Node;
use crate::operations::Operations;
use crate::peer::{Peer, Settings};
use crate::picture;
use crate::rules::{FOUND, Rules};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::operations::Logger;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range, quotient};
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Chance, Cluster, NodeId, Random, RandomSource, Sim, Swarm, Time};
use std::fmt;
use std::time::Duration;

/// The number of bootstrap nodes. They start first, and churn never removes them.
const BOOTSTRAP_NODES: u32 = 3;

const HOUR: Duration = Duration::from_hours(1);

/// The `[roles]` table of an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The initial number of nodes.
    pub nodes: u32,
    /// The fraction of nodes that leave per hour. A new node joins for each one that leaves.
    pub churn: Chance,
    /// The number of values to publish.
    pub values: u32,
    /// The number of lookups to perform after publishing.
    pub lookups: u32,
    /// The duration over which the workload is spread.
    pub within: Micros,
    /// The interval between the starts of the initial nodes.
    pub joins: Micros,
    /// The bucket size and the replication factor.
    pub k: u32,
    /// The number of queries that a lookup keeps in flight.
    pub alpha: u32,
    /// The request timeout.
    pub patience: Micros,
    /// The interval for bucket refreshes and for republishing.
    pub refresh: Micros,
    /// The TTL of a newly published value.
    pub lifetime: Micros,
    /// The number of short-lived nodes in client mode, like `kademlia get`, that handle part of the workload.
    pub commands: u32,
    /// Whether a node that has lost its storage restarts with a new id, as the real program does.
    pub new_ids: bool,
}

impl Default for Roles {
    /// Uses the paper's parameters, in a network that is small enough to run as processes on one machine.
    fn default() -> Self {
        Roles {
            nodes: 8,
            churn: Chance::NEVER,
            values: 5,
            lookups: 10,
            within: Duration::from_secs(1).into(),
            joins: Duration::from_millis(20).into(),
            k: 20,
            alpha: 3,
            patience: Duration::from_millis(100).into(),
            refresh: HOUR.into(),
            lifetime: (24 * HOUR).into(),
            commands: 0,
            new_ids: false,
        }
    }
}

impl Roles {
    /// Returns the protocol parameters of each node.
    pub fn settings(&self) -> Settings {
        Settings {
            k: self.k as usize,
            alpha: self.alpha as usize,
            patience: self.patience.into(),
            refresh: self.refresh.into(),
            lifetime: self.lifetime.into(),
            secret: 0,
        }
    }

    /// Returns the time that a new node is given to fill its routing table.
    fn settles(&self) -> Duration {
        10 * Duration::from(self.patience)
    }

    /// Returns the start time of the workload, by which all initial nodes have joined.
    pub fn begins(&self) -> Duration {
        Duration::from(self.joins) * self.nodes + self.settles()
    }

    /// Returns the number of nodes that leave during the run.
    fn leavers(&self) -> u128 {
        // Both the duration in hours and the churn are in millionths, so the product is divided by 10^12.
        let hours_ppm = u128::from(self.within.0) * 1_000_000 / HOUR.as_micros();
        u128::from(self.nodes) * u128::from(self.churn.as_millionths()) * hours_ppm / 1_000_000_000_000
    }

    /// Returns the schedules of the initial nodes, then of one replacement for each node that leaves, and
    /// then of the short-lived clients.
    fn members(&self) -> Vec<Member> {
        let mut members = Vec::new();
        for index in 0..self.nodes {
            let joins = Time::ZERO + Duration::from(self.joins) * index;
            members.push(Member { node: NodeId(index), joins, leaves: None, is_client: false });
        }

        // Choose the nodes that leave in the order of a hash, so that they include both nodes that joined
        // early and nodes that joined late.
        let mut leavers: Vec<u32> = (BOOTSTRAP_NODES.min(self.nodes)..self.nodes).collect();
        leavers.sort_by_key(|node| Id::of(format!("leaver {node}")));
        leavers.truncate(self.leavers() as usize);
        let begins = Time::ZERO + self.begins();
        let within = Duration::from(self.within);
        for (index, leaver) in (0..).zip(&leavers) {
            let at = begins + within * index / leavers.len() as u32;
            members[*leaver as usize].leaves = Some(at);
            let replacement = NodeId(members.len() as u32);
            members.push(Member { node: replacement, joins: at, leaves: None, is_client: false });
        }

        for index in 0..self.commands {
            let joins = begins + within * index / self.commands;
            let leaves = Some(joins + 3 * self.settles());
            members.push(Member { node: NodeId(members.len() as u32), joins, leaves, is_client: true });
        }
        members
    }

    /// Returns the workload generator, which is the last node of the cluster.
    fn client(&self) -> NodeId {
        NodeId(self.members().len() as u32)
    }

    fn work(&self) -> Work {
        Work {
            begins: self.begins(),
            pause: Duration::from(self.within) / (self.values + self.lookups).max(1),
            values: self.values,
            lookups: self.lookups,
            settles: self.settles(),
            patience: 2 * self.settles(),
            audit: self.settles(),
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} nodes, {} churn per hour, ", self.nodes, self.churn)?;
        write!(
            f,
            "{} and {} within {}",
            plural(self.values, "value"),
            plural(self.lookups, "lookup"),
            self.within
        )?;
        if self.commands > 0 {
            write!(f, ", {} short-lived clients", self.commands)?;
        }
        Ok(())
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Rules;

    const PROTOCOL: &'static str = "kademlia";
    const STORM_TEST: &'static str = "part_e_finds_every_living_value_after_any_storm";
    const GOAL: &'static str = "after the storm, the client's requests are answered, and every value that a running node stores is found";
    const SETTLED: Option<&'static str> = Some(FOUND);
    const ROUND_TRIP: Duration = Duration::from_millis(50);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("patience", &mut self.patience)]
    }

    fn operation_logger(&self) -> Option<Box<dyn Logger<Node>>> {
        Some(Box::new(Operations::default()))
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("nodes", self.nodes.into(), 1..=100_000),
            ("k", self.k.into(), 1..=1_000),
            ("alpha", self.alpha.into(), 1..=self.k.into()),
            ("values", self.values.into(), 0..=1_000_000),
            ("lookups", self.lookups.into(), 0..=10_000_000),
            ("commands", self.commands.into(), 0..=100_000),
        ])?;

        let shortest = self.patience.0.max(1_000);
        for (what, length) in [("refresh", self.refresh), ("lifetime", self.lifetime)] {
            if length.0 < shortest {
                return Err(format!(
                    "{what} must be at least {}, because a reply may take that long, got {length}",
                    Micros(shortest)
                ));
            }
        }

        if self.lookups > 0 && self.values == 0 {
            return Err(format!(
                "values must be at least 1 when there are lookups, got 0 and {} lookups",
                self.lookups
            ));
        }

        let max = u128::from(self.nodes.saturating_sub(BOOTSTRAP_NODES));
        if self.leavers() > max {
            let leavers = self.leavers();
            return Err(format!(
                "churn within {} must replace at most {max} nodes, because the {BOOTSTRAP_NODES} bootstrap nodes stay, got {leavers}; next: reduce `churn` or `within`",
                self.within
            ));
        }
        Ok(())
    }

    fn check_simulated(&self) -> Result<(), String> {
        let shortest = Micros(1_000);
        if self.patience < shortest {
            return Err(format!(
                "patience (the request timeout) must be at least {shortest}, got {}",
                self.patience
            ));
        }
        Ok(())
    }

    /// Builds the nodes `n1`, `n2`, …, the short-lived clients `c1`, `c2`, …, and the workload generator
    /// `client`.
    fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let settings = self.settings();
        let members = self.members();
        let first_client = members.len() - self.commands as usize;
        let new_ids = self.new_ids;
        for &Member { node, joins, leaves, is_client } in &members {
            let name =
                if is_client { format!("c{}", node.index() - first_client + 1) } else { node_name(node) };
            let id = if is_client { Id::CLIENT } else { Id::of(&name) };
            let seeds: Vec<Address> =
                (0..BOOTSTRAP_NODES.min(node.0)).map(|seed| Address::Node(NodeId(seed))).collect();
            cluster.joining(name, joins - Time::ZERO, move || {
                let mut peer = Peer::new(id, seeds.clone(), settings);
                if new_ids {
                    peer = peer.with_new_ids();
                }
                if let Some(at) = leaves {
                    peer = peer.leaving_at(at);
                }
                Node::Peer(peer)
            });
        }

        let work = self.work();
        cluster.node("client", move || Node::Client(Client::new(members.clone(), work)));
        cluster
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { nodes: count("n"), churn: Chance::NEVER, commands: 0, ..self }
    }

    fn rules(&self) -> Rules {
        Rules::new(self.k as usize, self.lifetime.into())
    }

    fn draw(random: &mut Random) -> Self {
        let k = 2 + random.below(5) as u32;
        Roles {
            nodes: 2 + random.below(15) as u32,
            churn: Chance::NEVER,
            values: 1 + random.below(4) as u32,
            lookups: random.below(6) as u32,
            within: Micros(random.between(10_000..300_000)),
            joins: Micros(random.between(100..10_000)),
            k,
            alpha: 1 + random.below(3.min(k.into())) as u32,
            patience: Micros(random.between(10_000..50_000)),
            refresh: Micros(1_000_000),
            lifetime: Micros(200_000_000),
            commands: random.below(4) as u32,
            new_ids: random.below(2) == 1,
        }
    }

    /// Returns the faults that a randomized simulation may inject. Any node may crash. All but the bootstrap
    /// nodes may also lose their storage, because values are replicated.
    fn swarm(&self) -> Swarm {
        let names: Vec<Name> = (0..self.nodes).map(|node| node_name(NodeId(node)).into()).collect();
        let messages = ["Ping", "Pong", "FindNode", "FindValue", "Nodes", "Found", "Store", "Stored", "Done"];
        Swarm {
            forgetful: names.iter().skip(BOOTSTRAP_NODES as usize).cloned().collect(),
            crashing: names,
            messages: messages.map(Into::into).to_vec(),
            ..Swarm::default()
        }
    }

    /// Runs the phase with random faults for `length`. Halfway through, it overwrites the workload's first
    /// key, so that outdated copies compete with the new value.
    fn run_fault_phase(&self, sim: &mut Sim<Node>, length: Duration) {
        sim.run_for(length / 2);
        let rpc = Id::of("another value");
        let key = client::key(0);
        let value = "another value".into();
        sim.inject(self.client(), NodeId(0), Message::Put { rpc, key, value });
        sim.run_for(length - length / 2);
    }

    /// Checks the liveness goal. A failure names the keys that the client has not found.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        sim.must_reach_explained(Self::GOAL, self.liveness_timeout(), done, &missing_values);
    }

    /// Chooses the nodes that keep running once the faults stop: the workload generator, the bootstrap nodes,
    /// and at least 2/3 of the other `usable` nodes.
    fn core(&self, usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let client = self.client();
        let (mut core, mut others): (Vec<NodeId>, Vec<NodeId>) =
            usable.iter().copied().partition(|node| node.0 < BOOTSTRAP_NODES || *node == client);
        random.shuffle(&mut others);
        let stopped = random.below(others.len() as u64 / 3 + 1) as usize;
        others.truncate(others.len() - stopped);
        core.extend(others);
        core
    }

    /// Returns the time limit for reaching the liveness goal: 5 refresh intervals, plus time for the client
    /// to look up all stored values several times.
    fn liveness_timeout(&self) -> Duration {
        5 * Duration::from(self.refresh) + 20 * self.settles()
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        // Every output except `Joined` comes from the workload client. It is done if its latest output is
        // `Finished`, or `Missed`, which reports each later round of lookups.
        *progress.fold(|is_done: &mut bool, record| match record.output {
            Output::Joined(_) => {}
            Output::Finished | Output::Missed(_) => *is_done = true,
            _ => *is_done = false,
        })
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let mut puts = Vec::new();
        let mut requests_per_get = Vec::new();
        let mut found = 0;
        let mut copies = 0;
        for record in outputs {
            match &record.output {
                Output::Stored { key, copies: more, steps, .. } => {
                    copies += u64::from(*more);
                    puts.push((*key, steps));
                }
                Output::Looked { value, steps, .. } => {
                    if value.is_some() {
                        found += 1;
                    }
                    requests_per_get.push(steps.len() as u64);
                }
                _ => {}
            }
        }

        let hop_counts: Vec<u64> = puts.iter().filter_map(|(_, steps)| hops(steps)).collect();
        // Choose the lookup to show in the report's diagram. Prefer one that reached its closest node in its
        // last hop, so that every line of the diagram shows progress.
        let example = puts.iter().max_by_key(|(_, steps)| {
            let ends_at_closest = hops(steps) == last_hop(steps);
            // `true` ranks above `false`, and the number of hops breaks ties.
            (ends_at_closest, hops(steps))
        });

        let stored = puts.len();
        let looked = requests_per_get.len();
        let mean_copies = mean(copies, stored);
        let percent = mean(100 * found as u64, looked);
        let requests = puts.iter().map(|(_, steps)| steps.len() as u64).sum();
        let mean_hops = mean(hop_counts.iter().sum(), hop_counts.len());
        let max_hops = hop_counts.iter().max();
        let hops_text = match max_hops {
            Some(max) => format!("{mean_hops}, at most {max}"),
            None => mean_hops,
        };
        let measures = facts([
            ("stored", json!(stored)),
            ("copies", quotient(copies, stored as u64)),
            ("lookups", json!(looked)),
            ("found", json!(found)),
            ("found_percent", quotient(100 * found as u64, looked as u64)),
            ("hops", quotient(hop_counts.iter().sum(), hop_counts.len() as u64)),
            ("max_hops", json!(max_hops)),
        ]);
        facts([
            ("values_stored", json!(format!("{stored} of {}, {mean_copies} copies each", self.values))),
            ("values_found", json!(format!("{found} of {looked} lookups, {percent} %"))),
            ("requests_until_found", json!(mean(requests_per_get.iter().sum(), looked))),
            ("requests_of_a_whole_lookup", json!(mean(requests, stored))),
            ("hops_to_the_nearest_node", json!(hops_text)),
            ("one_lookup", json!(example.map(|(key, steps)| picture::lookup(*key, steps, address_name)))),
            ("measures", measures.into()),
        ])
    }

    fn clients(&self) -> Vec<NodeId> {
        vec![self.client()]
    }

    /// Returns the time until every node has pinged a bootstrap node that has started late: either to retry its join,
    /// or because that node is missing from its routing table.
    fn formation_time(&self) -> Duration {
        let settings = self.settings();
        (32 * settings.patience).max(settings.quiet() * 3 / 2)
    }

    fn is_answer(output: &Output) -> bool {
        *output == Output::Finished
    }

    /// Returns the configuration for model checking: two nodes and one value. All delays are zero, because
    /// the model checker does not need time to pass.
    fn small() -> Self {
        Roles {
            nodes: 2,
            values: 1,
            lookups: 0,
            within: Micros(0),
            joins: Micros(0),
            patience: Micros(0),
            k: 1,
            alpha: 1,
            ..Roles::default()
        }
    }

    fn bounds(&self) -> Bounds {
        let may_crash = (0..self.nodes).map(NodeId).collect();
        Bounds {
            may_crash,
            within: "at most 6 requests per node".to_string(),
            max_states: Some(100_000),
            ..Bounds::default()
        }
    }

    fn is_within(&self, node: &Node) -> bool {
        match node {
            Node::Peer(peer) => peer.requests() <= 6,
            Node::Client(client) => client.requests() <= 2,
        }
    }
}

/// Describes the stored values that `client` did not find when it last looked up all of them. Returns `None` for any
/// other node, and if an earlier round of lookups has found them all.
fn missing_values(sim: &Sim<Node>, client: NodeId) -> Option<String> {
    if sim.coverage().count(FOUND) > 0 {
        return None;
    }
    let keys = sim.outputs().iter().rev().find_map(|record| match &record.output {
        Output::Missed(keys) if record.node == client => Some(keys),
        _ => None,
    })?;

    let mut missing = Vec::new();
    for key in keys {
        let names = holders(sim, *key);
        if !names.is_empty() {
            missing.push(format!("key {key:.8} (stored at {})", names.join(" ")));
        }
    }
    if missing.is_empty() { None } else { Some(format!("a lookup that finds {}", missing.join(", "))) }
}

/// Returns the names of the running nodes that store an unexpired value under `key`.
fn holders(sim: &Sim<Node>, key: Id) -> Vec<&str> {
    let mut names = Vec::new();
    for node in sim.nodes() {
        if let Some(Node::Peer(peer)) = sim.process(node)
            && peer.values().get(key, sim.now()).is_some()
        {
            names.push(sim.name(node));
        }
    }
    names
}

/// Returns the name of a full node: `n1`, `n2`, …
fn node_name(node: NodeId) -> String {
    format!("n{}", node.0 + 1)
}

/// Returns the name of the node at `address`, or the address itself if the node is external.
fn address_name(address: Address) -> String {
    match address {
        Address::Node(node) => node_name(node),
        Address::Udp(..) => address.to_string(),
    }
}

/// Returns how many hops a lookup took to reach the closest node that did not fail. `steps` lists the
/// lookup's queries, closest to the key first.
fn hops(steps: &[Step]) -> Option<u64> {
    steps.iter().find(|step| !step.failed).map(|step| step.hop.into())
}

fn last_hop(steps: &[Step]) -> Option<u64> {
    steps.iter().map(|step| step.hop.into()).max()
}

/// Formats a mean with one decimal place, such as `2.4`, using only integer arithmetic.
fn mean(sum: u64, count: usize) -> String {
    // Adding half of the divisor rounds to the nearest tenth.
    let Some(tenths) = (10 * sum + count as u64 / 2).checked_div(count as u64) else {
        return "–".to_string();
    };
    format!("{}.{}", tenths / 10, tenths % 10)
}
