//! Swarm testing: each seed enables a different random subset of the faults, with different parameters.
//!
//! This finds more bugs than a fixed mix of all faults, because faults can mask each other, and many bugs
//! need one kind of fault to be frequent and the others to be absent (Groce et al., *Swarm Testing*, 2012).

use crate::network::delay::{Delay, Micros};
use crate::network::fault::{Fault, Late, Plan, Scheduled};
use crate::network::hub::{Duplicate, Fifo, Hub, Lossy, Reorder, Straggle};
use crate::node::Name;
use crate::node::random::{Chance, Random, RandomSource};
use crate::node::storage::DiskOutcome;
use crate::node::time::micros;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The baseline behavior of the network, which applies even when no fault is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NetworkConditions {
    /// The distribution of one-way message delays.
    pub delay: Delay,
    /// The probability that a message is dropped.
    pub loss: Chance,
    /// The probability that a message is delivered twice.
    pub duplication: Chance,
    /// The probability that a message is a straggler, which is further delayed by
    /// [`NetworkConditions::straggle_by`].
    #[serde(alias = "stragglers")]
    pub straggling: Chance,
    /// The distribution of a straggler's extra delay.
    #[serde(alias = "straggler_delay")]
    pub straggle_by: Delay,
    /// Whether each link delivers its messages in send order.
    pub fifo: bool,
}

impl Default for NetworkConditions {
    /// Messages take 1 to 10 ms and may be reordered, but are never dropped or duplicated.
    fn default() -> Self {
        NetworkConditions {
            delay: Delay::Uniform { min_us: 1_000, max_us: 10_000 },
            loss: Chance::NEVER,
            duplication: Chance::NEVER,
            straggling: Chance::NEVER,
            straggle_by: Delay::Uniform { min_us: 20_000, max_us: 200_000 },
            fifo: false,
        }
    }
}

impl NetworkConditions {
    /// Builds a hub (a network model) that delays, drops and duplicates messages according to these
    /// conditions.
    pub fn hub<M: 'static>(&self) -> Box<dyn Hub<M>> {
        self.over(Box::new(Reorder::new(self.delay)))
    }

    /// Wraps `hub` (a network model) so that it also applies the loss, duplication, stragglers and ordering
    /// of these conditions. The base delays come from `hub`, and [`NetworkConditions::delay`] is ignored.
    pub fn over<M: 'static>(&self, mut hub: Box<dyn Hub<M>>) -> Box<dyn Hub<M>> {
        if self.straggling != Chance::NEVER {
            hub = Box::new(Straggle::new(self.straggling, self.straggle_by, hub));
        }
        if self.duplication != Chance::NEVER {
            hub = Box::new(Duplicate::new(self.duplication, hub));
        }
        if self.loss != Chance::NEVER {
            hub = Box::new(Lossy::new(self.loss, hub));
        }
        if self.fifo {
            hub = Box::new(Fifo::over(hub));
        }
        hub
    }
}

impl fmt::Display for NetworkConditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delay {}", self.delay)?;
        for (what, chance) in [("loss", self.loss), ("duplication", self.duplication)] {
            if chance != Chance::NEVER {
                write!(f, ", {what} {chance}")?;
            }
        }
        if self.straggling != Chance::NEVER {
            write!(f, ", {} stragglers delayed by {}", self.straggling, self.straggle_by)?;
        }
        if self.fifo {
            f.write_str(", FIFO links")?;
        }
        Ok(())
    }
}

/// The faults that a protocol must tolerate. [`Swarm::generate`] chooses a random [`Storm`] from them.
#[derive(Clone, Debug, Default)]
pub struct Swarm {
    /// The nodes that are subject to network faults, pauses and clock faults, normally all nodes.
    pub nodes: Vec<Name>,
    /// The nodes that may crash and restart, possibly losing their unsynced writes.
    pub crashing: Vec<Name>,
    /// The nodes that may restart with an empty disk, because the protocol tolerates that.
    pub forgetful: Vec<Name>,
    /// The nodes that may fail permanently because their disk is damaged or wiped. At most
    /// [`Swarm::most_lost`] of them do.
    pub losable: Vec<Name>,
    /// The maximum number of nodes that may fail permanently in one run.
    pub most_lost: usize,
    /// The message names that a [`Fault::Filter`] may select.
    pub messages: Vec<Name>,
    /// The length of the period, from the start of the run, in which faults may start.
    pub length: Duration,
}

/// The network conditions and faults of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Storm {
    /// The baseline network conditions, which apply in addition to the faults.
    pub weather: NetworkConditions,
    /// The latency of a storage sync.
    pub sync_delay: Delay,
    /// The faults to inject, with their start times and durations.
    pub plan: Plan,
}

impl Storm {
    /// Returns the default network conditions, with instant syncs and no faults.
    pub fn fault_free() -> Self {
        Storm { weather: NetworkConditions::default(), sync_delay: Delay::NONE, plan: Plan::new() }
    }
}

impl fmt::Display for Storm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; a sync takes {}\n{}", self.weather, self.sync_delay, self.plan)
    }
}

impl Swarm {
    /// Generates a storm: random network conditions and faults for one run. With probability 1/8, it has no
    /// faults and only its delays vary.
    pub fn generate(&self, random: &mut Random) -> Storm {
        if random.below(8) == 0 {
            return Storm {
                weather: NetworkConditions { delay: random_delay(random), ..NetworkConditions::default() },
                ..Storm::fault_free()
            };
        }
        let weather = random_conditions(random);
        let sync_delay = *random.pick(&[
            Delay::NONE,
            Delay::NONE,
            Delay::Uniform { min_us: 100, max_us: 2_000 },
            Delay::Uniform { min_us: 1_000, max_us: 30_000 },
        ]);
        let mut plan = Plan::new();
        self.add_network_faults(random, &mut plan);
        self.add_node_faults(random, &mut plan);
        plan.faults.sort_by_key(|fault| fault.at);
        Storm { weather, sync_delay, plan }
    }

    fn add_network_faults(&self, random: &mut Random, plan: &mut Plan) {
        if self.nodes.len() < 2 {
            return;
        }
        self.maybe_add(random, plan, &|random| Fault::Partition { sides: self.random_split(random).into() });
        self.maybe_add(random, plan, &|random| {
            let [from, to] = self.random_split(random);
            Fault::OneWay { from, to }
        });
        self.maybe_add(random, plan, &|random| Fault::Isolate { node: random.pick(&self.nodes).clone() });
        self.maybe_add(random, plan, &|random| Fault::Deaf {
            node: random.pick(&self.nodes).clone(),
            from: Vec::new(),
            chance: random_chance(random),
        });
        self.maybe_add(random, plan, &|random| Fault::Mute {
            node: random.pick(&self.nodes).clone(),
            chance: random_chance(random),
        });
        if !self.messages.is_empty() {
            self.maybe_add(random, plan, &|random| Fault::Filter {
                message: random.pick(&self.messages).clone(),
                from: self.random_subset(random),
                to: self.random_subset(random),
                chance: random_chance(random),
            });
        }
        self.maybe_add(random, plan, &|random| Fault::Slow {
            from: self.random_subset(random),
            to: self.random_subset(random),
            by: Micros(random.between(1_000..100_000)),
        });
        self.maybe_add(random, plan, &|random| Fault::Bandwidth {
            from: self.random_subset(random),
            to: self.random_subset(random),
            bytes_per_second: random.between(200..20_000),
        });
        self.maybe_add(random, plan, &|random| Fault::Replay { messages: 1 + random.below(30) as u32 });
    }

    fn add_node_faults(&self, random: &mut Random, plan: &mut Plan) {
        let survivable = [
            DiskOutcome::Keep,
            DiskOutcome::LoseUnsynced,
            DiskOutcome::LoseUnsynced,
            DiskOutcome::TearLastWrite,
        ];
        if !self.crashing.is_empty() {
            self.maybe_add(random, plan, &|random| Fault::Crash {
                node: random.pick(&self.crashing).clone(),
                disk: *random.pick(&survivable),
            });
            self.maybe_add(random, plan, &|random| Fault::CrashAmid {
                node: random.pick(&self.crashing).clone(),
                effects: random.below(8) as u32,
                disk: *random.pick(&survivable),
            });
            self.maybe_add(random, plan, &|random| Fault::DiskFull {
                node: random.pick(&self.crashing).clone(),
            });
        }
        if !self.forgetful.is_empty() {
            self.maybe_add(random, plan, &|random| Fault::Crash {
                node: random.pick(&self.forgetful).clone(),
                disk: DiskOutcome::Wipe,
            });
        }
        if !self.nodes.is_empty() {
            self.maybe_add(random, plan, &|random| Fault::Pause { node: random.pick(&self.nodes).clone() });
            self.maybe_add(random, plan, &|random| Fault::Clock {
                node: random.pick(&self.nodes).clone(),
                ahead_us: random.below(200_000) as i64 - 100_000,
                drift_ppm: *random.pick(&[-500_000, -50_000, 0, 50_000, 1_000_000]),
            });
        }
        self.add_permanent_failures(random, plan);
    }

    /// With probability 1/4, adds permanent failures of distinct nodes, never more than the protocol tolerates.
    fn add_permanent_failures(&self, random: &mut Random, plan: &mut Plan) {
        if self.most_lost == 0 || random.below(4) != 0 {
            return;
        }
        let mut nodes = self.losable.clone();
        random.shuffle(&mut nodes);
        nodes.truncate(1 + random.below(self.most_lost as u64) as usize);
        for node in nodes {
            let disk = *random.pick(&[
                DiskOutcome::FlipBit,
                DiskOutcome::Wipe,
                DiskOutcome::Missing,
                DiskOutcome::Shortened,
                DiskOutcome::Exchanged,
            ]);
            let mut scheduled = self.schedule(random, Fault::Crash { node, disk });
            // Ending the crash fault restarts the node. That is safe with a damaged disk, because recovery
            // detects the damage and refuses to start. A node with a wiped disk would restart without
            // noticing the loss, so its fault never ends.
            if disk == DiskOutcome::Wipe {
                scheduled.lasts = None;
            }
            plan.faults.push(scheduled);
        }
    }

    /// With probability 1/2, adds 1 to 4 faults that are generated by `make_fault`.
    fn maybe_add(&self, random: &mut Random, plan: &mut Plan, make_fault: &dyn Fn(&mut Random) -> Fault) {
        if random.below(2) == 0 {
            return;
        }
        let count = 1 + random.below(4);
        for _ in 0..count {
            let fault = make_fault(random);
            plan.faults.push(self.schedule(random, fault));
        }
    }

    /// Chooses a start time and a duration for `fault`. The duration's order of magnitude is uniform, so
    /// short faults are as common as long ones.
    fn schedule(&self, random: &mut Random, fault: Fault) -> Scheduled {
        let length = micros(self.length);
        let max_exponent = u64::from(length.max(2).ilog2());
        let max_duration = 1 << random.below(max_exponent + 1);
        let at = Micros(random.below(length));
        let lasts = Some(Micros(1 + random.below(max_duration)));
        let late = *random.pick(&[Late::Never, Late::Never, Late::InOrder, Late::Shuffled]);
        Scheduled { at, lasts, late, fault }
    }

    /// Splits the nodes randomly into two nonempty sides.
    fn random_split(&self, random: &mut Random) -> [Vec<Name>; 2] {
        let mut nodes = self.nodes.clone();
        random.shuffle(&mut nodes);
        let first_side_len = 1 + random.below(nodes.len() as u64 - 1) as usize;
        let other = nodes.split_off(first_side_len);
        [nodes, other]
    }

    /// Returns a random nonempty subset of the nodes or, with probability 1/3, the empty list that means all
    /// nodes.
    fn random_subset(&self, random: &mut Random) -> Vec<Name> {
        if random.below(3) == 0 {
            return Vec::new();
        }
        let mut nodes = self.nodes.clone();
        random.shuffle(&mut nodes);
        nodes.truncate(1 + random.below(nodes.len() as u64) as usize);
        nodes
    }
}

fn random_delay(random: &mut Random) -> Delay {
    *random.pick(&[
        // With a constant delay, messages that are sent together arrive together, in send order.
        Delay::Fixed { us: 5_000 },
        Delay::Uniform { min_us: 1_000, max_us: 10_000 },
        Delay::Uniform { min_us: 100, max_us: 50_000 },
        Delay::Exponential { mean_us: 8_000 },
    ])
}

fn random_conditions(random: &mut Random) -> NetworkConditions {
    NetworkConditions {
        delay: random_delay(random),
        loss: *random.pick(&[0, 0, 1, 5, 20, 40].map(Chance::percent)),
        duplication: *random.pick(&[0, 0, 1, 10, 50].map(Chance::percent)),
        straggling: *random.pick(&[0, 0, 1, 10].map(Chance::percent)),
        straggle_by: *random.pick(&[
            Delay::Uniform { min_us: 10_000, max_us: 100_000 },
            Delay::Uniform { min_us: 50_000, max_us: 1_000_000 },
        ]),
        fifo: random.below(4) == 0,
    }
}

fn random_chance(random: &mut Random) -> Chance {
    *random.pick(&[10, 50, 90, 100].map(Chance::percent))
}
