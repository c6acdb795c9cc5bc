//! One run of a storm: the test acts as the operator and as a client, while other clients and faults continue.

use super::clients::{Counters, poll};
use super::service::{INITIAL_GROUPS, Service, member_names};
use serde_json::Value;
use shards::front::node::Node;
use shards::{GroupId, Layout};
use simnet::{DiskOutcome, Fault, Plan, Random, RandomSource, Sim, Time, Violation};
use std::collections::BTreeMap;
use std::time::Duration;

pub const LAYOUT: Layout = Layout { shards: 64, groups: INITIAL_GROUPS };
pub const SECOND: Duration = Duration::from_secs(1);

/// The simulation has a violation, so the run is over.
pub struct Stopped;

pub struct Run {
    pub service: Service,
    pub random: Random,
    counters: Counters,
    /// The length of the value of each key that has been written.
    pub stored: BTreeMap<String, usize>,
    /// The total length of the values in all attempts to write.
    pub written_bytes: u64,
    last_key: u32,
    /// When the last fault ends.
    pub calm_at: Time,
}

/// Returns the value of `key` with this length.
fn value(key: &str, length: usize) -> String {
    key.repeat(length / key.len() + 1)[..length].to_string()
}

/// Returns the group that has `key` in a new store.
pub fn initial_owner(key: &str) -> GroupId {
    LAYOUT.initial_owner(LAYOUT.shard_of(key.as_bytes()))
}

impl Run {
    /// Runs `script` once the store is ready, and returns the simulation.
    pub fn play(
        service: Service,
        random: Random,
        script: impl FnOnce(&mut Run) -> Result<(), Stopped>,
    ) -> Sim<Node> {
        let mut run = Run {
            service,
            random,
            counters: Counters::default(),
            stored: BTreeMap::new(),
            written_bytes: 0,
            last_key: 0,
            calm_at: Time::ZERO,
        };
        // The simulation holds the violation, if there is one.
        let _ = run.wait(10 * SECOND).and_then(|()| script(&mut run));
        run.service.sim
    }

    pub fn now(&self) -> Time {
        self.service.sim.now()
    }

    /// Ends the run with a violation of `rule`.
    pub fn fail<T>(&mut self, rule: &str, expected: &str, got: &str) -> Result<T, Stopped> {
        self.service.sim.violate(Violation::new(rule, expected, format!("{got:.600}")));
        Err(Stopped)
    }

    fn step(&mut self) -> Result<(), Stopped> {
        self.service.step();
        self.counters.step(&mut self.service, &mut self.random);
        match self.service.sim.violation() {
            Some(_) => Err(Stopped),
            None => Ok(()),
        }
    }

    pub fn wait(&mut self, length: Duration) -> Result<(), Stopped> {
        let end = self.now() + length;
        while self.now() < end {
            self.step()?;
        }
        Ok(())
    }

    /// Schedules `count` faults, one after another. The operator's gateway does not crash, unless it is the only one.
    pub fn schedule_faults(&mut self, count: u64) {
        let mut plan = Plan::new();
        let mut at = self.now() - Time::ZERO;
        for _ in 0..count {
            at += self.random.duration(Duration::ZERO..6 * SECOND);
            let length = self.random.duration(SECOND / 10..5 * SECOND);
            plan = plan.during(at, length, self.draw_fault());
            at += length;
        }
        // Faults that were scheduled earlier may end later.
        self.calm_at = self.calm_at.max(Time::ZERO + at);
        self.service.schedule(plan);
    }

    fn draw_fault(&mut self) -> Fault {
        let members = member_names(self.random.below(4) as u32);
        let member = self.random.pick(&members).as_str().into();
        let gateway = format!("gateway{}", self.service.gateways).into();
        match self.random.below(6) {
            0 => Fault::Crash { node: member, disk: DiskOutcome::LoseUnsynced },
            1 => Fault::Pause { node: member },
            2 => Fault::Crash { node: gateway, disk: DiskOutcome::LoseUnsynced },
            3 => Fault::Pause { node: gateway },
            4 => Fault::OneWay { from: members.map(Into::into).into(), to: vec![gateway] },
            _ => Fault::Partition { sides: vec![members.map(Into::into).into(), vec![gateway]] },
        }
    }

    /// Sends a command to a random gateway, and returns the reply.
    pub fn call(&mut self, command: &str) -> Result<String, Stopped> {
        let gateway = self.random.below(self.service.gateways.into()) as u32;
        let request = self.service.send(gateway, command);
        loop {
            self.step()?;
            if let Some(reply) = poll(&mut self.service, request) {
                return Ok(reply);
            }
        }
    }

    /// Like [`call`](Self::call), but sends the command again if a fault may have made it fail.
    pub fn call_despite_faults(&mut self, command: &str) -> Result<String, Stopped> {
        loop {
            let is_calm = self.now() >= self.calm_at;
            self.written_bytes += command.len() as u64;
            let reply = self.call(command)?;
            if is_calm || !(reply.starts_with("-TRYAGAIN") || reply.starts_with("-UNKNOWN")) {
                return Ok(reply);
            }
        }
    }

    /// Returns a new key for which `is_wanted` holds.
    pub fn new_key(&mut self, is_wanted: impl Fn(&str) -> bool) -> String {
        loop {
            self.last_key += 1;
            let key = format!("key{}", self.last_key);
            if is_wanted(&key) {
                return key;
            }
        }
    }

    /// Stores a value of `length` bytes. Returns `false` if the disks are full.
    pub fn write(&mut self, key: &str, length: usize) -> Result<bool, Stopped> {
        let reply = self.call_despite_faults(&format!("SET {key} {}", value(key, length)))?;
        if reply.starts_with("-OOM") {
            return Ok(false);
        }
        if reply != "+OK" {
            let expected = format!("+OK for a value of {length} bytes");
            return self.fail("a write succeeds while there is no fault", &expected, &reply);
        }
        self.stored.insert(key.to_string(), length);
        Ok(true)
    }

    /// Checks that every key can be read, and has its value.
    pub fn read_all(&mut self) -> Result<(), Stopped> {
        for (key, length) in self.stored.clone() {
            let reply = self.call_despite_faults(&format!("GET {key}"))?;
            if reply != value(&key, length) {
                return self.fail("every key can be read", &format!("the {length} bytes of {key}"), &reply);
            }
        }
        Ok(())
    }

    /// Sends `SHARDS change` until it has been made, and returns the reply. That is the placement, or an error that
    /// names a full disk.
    pub fn change(&mut self, change: &str, within: Duration) -> Result<String, Stopped> {
        let deadline = self.now().max(self.calm_at) + within;
        let mut request = self.service.send(0, &format!("SHARDS {change}"));
        while self.now() < deadline {
            self.step()?;
            let reply = self.service.reply(request);
            match reply {
                Some(reply) if reply.starts_with('{') || reply.contains(" full") => return Ok(reply),
                Some(reply) if request.sent >= self.calm_at => {
                    return self.fail("a change succeeds while there is no fault", "the placement", &reply);
                }
                // The gateway may have crashed, or a group may have been unreachable.
                _ if request.sent < self.calm_at && self.now() >= self.calm_at => {
                    request = self.service.send(0, &format!("SHARDS {change}"));
                }
                _ => {}
            }
        }
        let expected = format!("a reply to SHARDS {change} within {within:?}");
        let got = format!("none, and the pending moves are {}", self.placement()?["moves"]);
        self.fail("every move finishes or is refused", &expected, &got)
    }

    /// Returns the reply to `SHARDS PLACEMENT`.
    pub fn placement(&mut self) -> Result<Value, Stopped> {
        let reply = self.call_despite_faults("SHARDS PLACEMENT")?;
        match serde_json::from_str(&reply) {
            Ok(placement) => Ok(placement),
            Err(_) => self.fail("an operator can see the placement", "JSON", &reply),
        }
    }

    /// Checks that all moves finish in time.
    pub fn wait_until_balanced(&mut self, within: Duration) -> Result<(), Stopped> {
        let deadline = self.now().max(self.calm_at) + within;
        loop {
            let placement = self.placement()?;
            if placement["balanced"] == true {
                return Ok(());
            }
            if self.now() >= deadline {
                let got =
                    format!("the moves {}, waiting because {}", placement["moves"], placement["waiting"]);
                return self.fail("the moves finish once there is space", "a balanced placement", &got);
            }
            self.wait(2 * SECOND)?;
        }
    }
}
