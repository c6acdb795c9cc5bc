//! The processes of `shards serve` in a simulation, with their disks and their Redis connections.

use super::network::{FIRST_MEMBER, Network, OUTSIDE};
use clap::Parser;
use shards::front::command::Command;
use shards::front::commands::LabCommand;
use shards::front::node::{Message, Node};
use simnet::topology::Rate;
use simnet::{Cluster, Delay, NodeId, Plan, Sim, Time, Trial, Violation};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The number of groups that the store is created with.
pub const INITIAL_GROUPS: u32 = 2;
/// The highest group whose members run.
const LAST_GROUP: u32 = 4;
/// How often the disks are checked, as in `raft::front::disk_watch`.
const STEP: Duration = Duration::from_millis(50);
/// How often a member is reminded that its disk is full, as in `raft::front::disk_watch`.
const REMINDER_INTERVAL: Duration = Duration::from_secs(2);
/// The free space that a disk needs in addition to the size of its journal.
const RESERVE_BYTES: usize = 1 << 20;

#[derive(Parser)]
struct CommandLine {
    #[command(subcommand)]
    command: LabCommand,
}

struct Disk {
    capacity: usize,
    /// When the member was last told that the disk is full, unless it has space again.
    reported_full: Option<Time>,
}

/// A request that has been sent on a connection of its own.
#[derive(Clone, Copy)]
pub struct Pending {
    gateway: NodeId,
    connection: u64,
    pub sent: Time,
}

pub struct Service {
    pub sim: Sim<Node>,
    pub gateways: u32,
    /// The disks that are small enough to fill up, by member.
    disks: BTreeMap<NodeId, Disk>,
    last_connection: u64,
    /// The index in the mailbox of each connection's reply.
    replies: BTreeMap<u64, usize>,
}

/// Returns the names of the members of `group`.
pub fn member_names(group: u32) -> [String; 3] {
    [1, 2, 3].map(|member| format!("g{group}m{member}"))
}

/// Adds the node that `shards serve NAME` runs with its default flags.
fn add_node(cluster: &mut Cluster<Node>, name: &str, seed: u64) {
    let arguments = ["shards", "serve", name, "--groups", &INITIAL_GROUPS.to_string()];
    let LabCommand::Serve(serve) = CommandLine::parse_from(arguments).command else { unreachable!() };
    // Each incarnation of each node needs a seed of its own.
    let next_seed = AtomicU64::new(((cluster.names().len() as u64) << 48) | ((seed % 256) << 40));
    cluster.node(name, move || serve.node(next_seed.fetch_add(1 << 32, Ordering::Relaxed)).unwrap());
}

fn cluster(gateways: u32, seed: u64) -> Cluster<Node> {
    let mut cluster = Cluster::new();
    for gateway in 1..=FIRST_MEMBER {
        let name = format!("gateway{gateway}");
        if gateway <= gateways {
            add_node(&mut cluster, &name, seed);
        } else {
            cluster.outsider(name);
        }
    }
    for name in (0..=LAST_GROUP).flat_map(member_names) {
        add_node(&mut cluster, &name, seed);
    }
    let first_unused = cluster.names().len();
    for id in first_unused..OUTSIDE.index() {
        cluster.outsider(format!("unused{id}"));
    }
    cluster.outsider("outside");
    cluster
}

impl Service {
    /// Starts a store whose gateways have links of `gateway_rate`.
    pub fn start(trial: &Trial, gateways: u32, gateway_rate: Rate) -> Self {
        let sync_delay = Delay::uniform(Duration::from_micros(200), Duration::from_millis(5));
        let sim = trial.sim(&cluster(gateways, trial.seed)).with_premise();
        let sim = sim.with_hub(Network::new(gateway_rate)).with_sync_delay(sync_delay).counting_bytes();
        Service { sim, gateways, disks: BTreeMap::new(), last_connection: 0, replies: BTreeMap::new() }
    }

    /// Schedules the faults of `plan`.
    pub fn schedule(&mut self, plan: Plan) {
        for fault in plan.faults {
            self.sim.schedule(fault);
        }
    }

    /// Sets the size of the disk of each member of `group`, in bytes.
    pub fn resize_disks(&mut self, group: u32, capacity: usize) {
        for member in 0..3 {
            let node = NodeId(FIRST_MEMBER + 3 * group + member);
            self.disks.entry(node).or_insert(Disk { capacity, reported_full: None }).capacity = capacity;
        }
    }

    /// Sends a Redis command, whose words are separated by spaces.
    pub fn send(&mut self, gateway: u32, text: &str) -> Pending {
        self.last_connection += 1;
        let connection = self.last_connection;
        let command = Command::parse(&text.split(' ').map(Into::into).collect::<Vec<_>>());
        self.sim.inject(
            OUTSIDE,
            NodeId(gateway),
            Message::Request { connection, command, bytes: text.len() },
        );
        Pending { gateway: NodeId(gateway), connection, sent: self.sim.now() }
    }

    /// Returns the reply to `request` if it has arrived, and closes the connection. Of a bulk string, it returns
    /// only the contents.
    pub fn reply(&mut self, request: Pending) -> Option<String> {
        let Pending { gateway, connection, .. } = request;
        let index = *self.replies.get(&connection)?;
        self.sim.inject(OUTSIDE, gateway, Message::Close { connection });

        let (_, Message::Reply { reply, .. }) = &self.sim.mailbox(OUTSIDE)[index] else { unreachable!() };
        String::from_utf8_lossy(reply).lines().last().map(str::to_string)
    }

    /// Closes the connection of `request` without waiting for its reply.
    pub fn disconnect(&mut self, request: Pending) {
        self.sim.inject(OUTSIDE, request.gateway, Message::Close { connection: request.connection });
    }

    /// Runs the simulation until the next check of the disks.
    pub fn step(&mut self) {
        let known = self.sim.mailbox(OUTSIDE).len();
        self.sim.run_for(STEP);
        for (index, (_, message)) in self.sim.mailbox(OUTSIDE).iter().enumerate().skip(known) {
            if let Message::Reply { connection, .. } = message {
                self.replies.insert(*connection, index);
            }
        }
        self.watch_disks();
    }

    /// Applies the rule of `simnet::local::disk_space::is_nearly_full` to the simulated disks.
    fn watch_disks(&mut self) {
        let now = self.sim.now();
        for (&node, disk) in &mut self.disks {
            let stored = self.sim.stored_bytes(node);
            if stored > disk.capacity {
                let expected = format!("at most {} bytes on {}", disk.capacity, self.sim.name(node));
                self.sim.violate(Violation::new("no disk overflows", expected, format!("{stored} bytes")));
            }
            if !self.sim.is_up(node) {
                disk.reported_full = None;
                continue;
            }

            let is_full = 2 * stored + RESERVE_BYTES > disk.capacity;
            let must_report = match disk.reported_full {
                Some(reported) => !is_full || now >= reported + REMINDER_INTERVAL,
                None => is_full,
            };
            if must_report {
                disk.reported_full = is_full.then_some(now);
                self.sim.inject(OUTSIDE, node, Message::Raft(raft::Message::DiskSpace { is_full }));
            }
        }
    }

    /// Returns the number of bytes that gateways have sent to members.
    pub fn bytes_from_gateways(&self) -> u64 {
        let mut bytes = 0;
        for ((from, to, _), count) in self.sim.tally().by_pair() {
            if from.0 < FIRST_MEMBER && to != OUTSIDE {
                bytes += count.bytes;
            }
        }
        bytes
    }
}
