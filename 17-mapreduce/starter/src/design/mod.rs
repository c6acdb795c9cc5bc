//! Your coordinator, your worker, and the messages among them.
//!
//! Keep the three types and the signatures of their methods. Everything else is yours: add fields and message
//! variants, and move code to other files with `mod` and `pub use` lines here. Read `job.rs`, `machine.rs`
//! and `store.rs` first.
//!
//! Send with `ctx.send(to, Message::….into())`, also from a worker to itself. Do not set timers, because
//! `tick` is called for you. Measure durations with `ctx.steady()`.
//!
//! # The contract
//!
//! The handout's five invariants hold in every run. The requirements below add up from part to part. Where
//! one limits a time or a number of executions, messages take 1 to 10 ms, a sync takes no time, a tick is 25
//! ms, and there are no other faults than those that it names. The timeout is `job.timeout`, which is then
//! at least 150 ms. A slow worker or a long task is not a fault.
//!
//! A worker is **idle** if it has no task, so not while it fetches regions or writes blocks. A task is
//! **ready** if it is neither complete nor in progress and, for a reduce task, all map tasks are complete. A
//! task that a crash has interrupted is ready again once the coordinator has learned of the crash. There is
//! one exception: a task whose output is lost becomes ready only once the coordinator has decided to
//! recompute it. A recomputation that a crash interrupts is ready again like any other task.
//!
//! ## Part B: a job
//!
//! No node fails. Messages can overtake each other, but none is lost or duplicated.
//!
//! - A worker maps a split with [`Machine::map`], and keeps the regions. A reducer fetches its partition's
//!   region of every map task from the workers, and passes them to [`Machine::reduce`].
//! - It appends the resulting blocks to a temporary file in the store, and then renames that file to
//!   [`output_file`]. Every partition gets a file, even an empty one.
//! - When all R files exist, the coordinator calls `ctx.output(Output::Finished { words })`, exactly once.
//!   `words` is the sum of the `words` of the M map tasks. A worker never has to exit.
//! - Without faults, each task is executed once, and no worker stays idle for longer than the timeout while a
//!   task is ready. That also holds if the workers differ in speed. (Part E adds backups.) The tests
//!   see a reduce task start only after its shuffle. In a job with up to 6 small splits, idle workers
//!   therefore have 3 timeouts from the end of the last map task to start their reduce tasks: one to get the
//!   task, and two for the mapper's report and the shuffle.
//! - A message has at most one region. One to or from the coordinator has none, but may have a few numbers
//!   for each task.
//!
//! ## Part C: failed workers
//!
//! Any message can be lost, duplicated or delayed for any time. A worker can pause, be cut off, or crash, and
//! may return or not. The coordinator and the store never crash. In this part, a mapper or reducer crashes
//! only if it holds no map output.
//!
//! - If a worker crashes during a task, an idle worker starts that task within 3 timeouts, unless the
//!   workers are busy with other tasks. If the crashed worker restarts, it may be that worker. (Part E makes
//!   an exception for a task that has a second execution.)
//! - A task may take arbitrarily long. It is not executed again while its worker is up and reachable, or
//!   because that worker was paused for a third of the timeout. (Part E adds backups.) A worker therefore
//!   sends heartbeats in every stage of a task, also while it waits for regions.
//! - A worker that returns after any time gets tasks again.
//!
//! ## Part D: lost map output
//!
//! Any worker can crash at any time. It may restart with its disk, restart with an empty disk, or never
//! return.
//!
//! - The job ends as long as one worker remains.
//! - If a worker's map output is lost, its map tasks are executed at most once more, and no other map task
//!   is. Each further loss allows one more execution of the tasks that it concerns. Output that a reducer
//!   cannot reach for a timeout may be treated as lost.
//! - Lost output may be recomputed at once, or only when a reducer needs it. A reducer that has fetched all
//!   of its regions needs none.
//! - While map output is lost, a reducer may give up its task at any stage, and the task is assigned again
//!   later.
//! - If a worker crashes in the reduce phase, and restarts with its disk within a third of the timeout, no
//!   map task is executed again. That also holds if it does so again a timeout later.
//! - A reduce task whose output file has existed for a timeout is not executed again when its worker crashes.
//!
//! ## Part E: scheduling
//!
//! An execution is **late** if it has run for 4 times as long as the median of the completed tasks of its
//! kind, map or reduce. It is **on time** up to 1.5 times that median. You may measure from the assignment to
//! the report of completion, because the tests' tasks take much longer than their messages. The median of
//! an even number of durations may be either of the middle two, or their mean. The duration of any execution
//! that has completed a task may stand for that task, and a task whose output is lost may count or not.
//!
//! - With `job.backups`, an idle worker starts a backup of every task whose only execution is late, within 2
//!   timeouts. Backups may wait until half of the tasks of that kind are complete. They may also wait while
//!   another task is ready, and those of reduce tasks while a map task is incomplete.
//! - A task gets no backup while one of its executions is on time, or before any task of its kind is
//!   complete. Without `job.backups`, no task gets one.
//! - When a task is complete, its other executions may be canceled or left to end.
//! - With `job.locality`, an idle worker gets a map task whose split it has (`job.replicas`), if one is
//!   ready. Otherwise it gets any task that is ready. Without `job.locality`, the coordinator ignores the
//!   replicas.
//!
//! These rules also hold after the crashes of Parts C and D:
//!
//! - Each execution is late or on time by its own start or assignment, also if its task has run before.
//! - An execution ends when its worker crashes. If that was a backup, the late task gets another one. If the
//!   straggler crashes while its backup is on time, the task gets no third execution.
//! - A map task whose output is lost is incomplete, so the backups of reduce tasks may wait until it has been
//!   recomputed. If no reducer needs that output, they may wait forever.
//! - A recomputation gets a backup like any other execution, even if its task has had one before.
//! - Locality still applies to the tasks that are ready, and never keeps a task or a backup from starting.
//!   That includes tasks that are executed again.

use crate::job::{COORDINATOR, Job, STORE, Task};
use crate::machine::{Computed, Machine};
use crate::node::{Ctx, Output};
use crate::region::Region;
use crate::store::{Block, Reply, Request, output_file};
use serde::{Deserialize, Serialize};
use simnet::{Names, NodeId, Time};
use std::sync::Arc;

/// The messages among the coordinator and the workers.
///
/// Traces store them as JSON, so the keys of a map in a message must be numbers, `NodeId`s or strings. The
/// names `Read`, `Split`, `Append`, `Length`, `Rename` and `Renamed` are taken.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Replace this variant with your own.
    Placeholder,
}

impl Message {
    /// Returns the name of the variant, which labels the message in diagrams.
    pub fn name(&self) -> &'static str {
        match self {
            Message::Placeholder => "Placeholder",
        }
    }
}

/// The state of the coordinator. Add your own fields and types, with the same `derive`s.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Coordinator {
    job: Arc<Job>,
}

impl Coordinator {
    /// Creates the coordinator of `job`.
    pub fn new(job: Arc<Job>) -> Self {
        Coordinator { job }
    }

    /// Called when the coordinator starts, and then at intervals of `job.tick`.
    pub fn tick(&mut self, ctx: &mut Ctx<'_>) {
        todo!("Part B: design the coordinator and the worker")
    }

    /// Called when a message arrives from the worker `from`.
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        todo!("Part B: design the coordinator and the worker")
    }

    /// Optional: completes the sentence "coord waits for …" in the report of a stalled run. `names.of(id)`
    /// returns the name of a node.
    pub fn waits_for(&self, names: &Names) -> Option<String> {
        None
    }
}

/// The state of a worker. Add your own fields and types, with the same `derive`s.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Worker {
    job: Arc<Job>,
}

impl Worker {
    /// Creates a worker of `job`. After a crash, the worker is created again.
    pub fn new(job: Arc<Job>) -> Self {
        Worker { job }
    }

    /// Called before any other handler, at the first start and after every restart. It can stay empty until
    /// Part D.
    pub fn start(&mut self, _ctx: &mut Ctx<'_>) {}

    /// Called directly after `start`, and then at intervals of `job.tick`, also during an execution.
    pub fn tick(&mut self, machine: &mut Machine, ctx: &mut Ctx<'_>) {
        todo!("Part B: design the coordinator and the worker")
    }

    /// Called when a message arrives from the coordinator or from a worker, also during an execution.
    pub fn receive(&mut self, from: NodeId, message: Message, machine: &mut Machine, ctx: &mut Ctx<'_>) {
        todo!("Part B: design the coordinator and the worker")
    }

    /// Called when the machine's current execution has ended. The machine is then idle.
    pub fn on_computed(&mut self, computed: Computed, machine: &mut Machine, ctx: &mut Ctx<'_>) {
        todo!("Part B: design the coordinator and the worker")
    }

    /// Called when a reply arrives from the store.
    pub fn on_reply(&mut self, reply: Reply, machine: &mut Machine, ctx: &mut Ctx<'_>) {
        todo!("Part B: design the coordinator and the worker")
    }

    /// Optional: completes the sentence "w1 waits for …" in the report of a stalled run.
    pub fn waits_for(&self, names: &Names) -> Option<String> {
        Some("something that `Worker::waits_for` does not describe yet".to_owned())
    }
}
