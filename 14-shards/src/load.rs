//! An open-loop workload: writes arrive at a fixed rate, whether or not earlier ones have finished. Provided code.

use crate::admission::Admission;
use crate::bytes::{Key, Value};
use crate::client::{Client, TaskId};
use crate::limits::MAX_VALUE_BYTES;
use crate::message::Writes;
use crate::node::{Ctx, Output};
use crate::transaction::Outcome;
use serde::{Deserialize, Serialize};
use simnet::Time;
use simnet::admission::Decision;
use simnet::lab::in_range;
use std::collections::BTreeMap;
use std::time::Duration;

/// The `[roles.load]` table of an experiment file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Load {
    /// The writes per second that arrive at each application.
    rate: u32,
    /// For how many seconds they arrive.
    seconds: u32,
    /// The length to which each value is padded.
    value_bytes: u32,
    /// Whether writes wait for admission as in the gateway. Otherwise each begins when it arrives.
    admission: bool,
}

impl Default for Load {
    fn default() -> Self {
        Load { rate: 10, seconds: 10, value_bytes: 1_000, admission: true }
    }
}

impl Load {
    pub fn check(self) -> Result<(), String> {
        in_range(&[
            ("load.rate", self.rate.into(), 1..=10_000),
            ("load.seconds", self.seconds.into(), 1..=3_600),
            ("load.value_bytes", self.value_bytes.into(), 0..=MAX_VALUE_BYTES as u64),
        ])
    }

    pub fn interval(self) -> Duration {
        Duration::from_secs(1) / self.rate
    }

    /// Returns the number of writes of each application.
    pub fn writes(self) -> u32 {
        self.rate * self.seconds
    }

    /// Returns the rate of the `commits` during the second half of the load, when its backlog has built up.
    pub fn commits_per_second(self, commits: &[Time]) -> u64 {
        let length = Duration::from_secs(self.seconds.into());
        let second_half = Time::ZERO + length / 2..Time::ZERO + length;
        let count = commits.iter().filter(|at| second_half.contains(at)).count();
        2 * count as u64 / u64::from(self.seconds)
    }
}

/// The unfinished writes of one application. Each has a number, and stores its name under a key of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct OpenLoop {
    pub load: Load,
    node: String,
    admission: Admission,
    running: BTreeMap<TaskId, u64>,
}

impl OpenLoop {
    pub fn new(load: Load, node: String, timeout: Duration) -> Self {
        OpenLoop { load, node, admission: Admission::new(timeout), running: BTreeMap::new() }
    }

    /// Returns whether all writes have ended. A write waits only while another one is running.
    pub fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    fn name(&self, number: u64) -> String {
        format!("{}.{number}", self.node)
    }

    pub fn on_arrival(&mut self, number: u64, client: &mut Client, ctx: &mut Ctx<'_>) {
        let name = self.name(number);
        let group = client.presumed_owner(&name.as_str().into());
        ctx.output(Output::Invoked { name: name.clone(), appends: vec![name] });
        if self.load.admission {
            self.admission.push(number, &[group], self.load.value_bytes as usize, ctx.steady(), ctx.steady());
            self.admit(client, ctx);
        } else {
            self.begin(number, client);
        }
    }

    pub fn on_ready(&self, task: TaskId, client: &mut Client) {
        let name = self.name(self.running[&task]);
        let padding = " ".repeat((self.load.value_bytes as usize).saturating_sub(name.len()));
        let value = Value::from(format!("{name}{padding}").as_str());
        client.commit(task, Writes::from([(Key::from(name.as_str()), Some(value))]));
    }

    pub fn on_finished(&mut self, task: TaskId, outcome: Outcome, client: &mut Client, ctx: &mut Ctx<'_>) {
        let Some(number) = self.running.remove(&task) else { return };
        match outcome {
            Outcome::Committed => self.admission.complete(number, ctx.steady()),
            _ => self.admission.release(number),
        }
        self.report(number, outcome, ctx);
        self.admit(client, ctx);
    }

    fn admit(&mut self, client: &mut Client, ctx: &mut Ctx<'_>) {
        while let Some(decision) = self.admission.poll(ctx.steady()) {
            match decision {
                Decision::Start(number, _) => self.begin(number, client),
                Decision::Refuse(number) => self.report(number, Outcome::Aborted, ctx),
            }
        }
    }

    fn begin(&mut self, number: u64, client: &mut Client) {
        let task = client.begin(Vec::new(), Vec::new());
        self.running.insert(task, number);
    }

    fn report(&self, number: u64, outcome: Outcome, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Completed { name: self.name(number), outcome, reads: BTreeMap::new() });
    }
}
