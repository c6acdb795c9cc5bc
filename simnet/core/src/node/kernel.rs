//! The interface between the simulator and the operating system that async programs run on.
//!
//! A cluster's kernel outlives each process. It closes the sockets of a killed program, schedules wakeups from the
//! test, and enables the faults that only programs can observe.

use crate::node::NodeId;
use crate::node::cluster::Roster;
use crate::node::process::Process;
use crate::node::storage::DiskOutcome;
use crate::node::time::Time;
use std::sync::Arc;

/// Builds the kernel of one run from the run's seed and its nodes.
pub(crate) type KernelFactory<P> = Arc<dyn Fn(u64, &Arc<Roster>) -> Box<dyn Kernel<P>> + Send + Sync>;

/// The part of each node that outlives its process. Only a cluster of async programs has a kernel: an
/// ordinary [`Process`] does nothing outside its handlers.
pub(crate) trait Kernel<P: Process> {
    /// Prepares a new process, before its `start` handler.
    fn start(&mut self, node: NodeId, process: &mut P);

    /// Called before each handler, with the true time and the state of that node's disk.
    fn before_handler(&mut self, now: Time, is_disk_full: bool);

    /// Called after each handler. Passes the name of each fault that took effect to `count`, and returns
    /// whether an operation failed because the disk is full.
    fn after_handler(&mut self, count: &mut dyn FnMut(&'static str)) -> bool;

    /// Returns whether processes get an error from a full disk. Otherwise their next write stops the node.
    fn reports_full_disk(&self) -> bool;

    /// Disposes of a process that has crashed. If that happened in the middle of a handler, `unsent` has the
    /// messages among the effects that were not applied.
    fn crash(
        &mut self,
        now: Time,
        node: NodeId,
        process: P,
        disk: DiskOutcome,
        unsent: Option<&[&P::Message]>,
    ) -> Crash<P::Message>;

    /// Returns whether `node`, which is down, still receives messages because only its process was killed.
    fn is_reachable(&self, node: NodeId) -> bool;

    /// Handles a message for `to` instead of its process, which may have been killed or restarted. Returns `None`
    /// if the message is for the running process.
    fn receive(
        &mut self,
        now: Time,
        from: NodeId,
        to: NodeId,
        message: &P::Message,
    ) -> Option<Actions<P::Message>>;

    /// Handles a timer that [`Actions::timer`] has requested for `node`.
    fn on_timer(&mut self, now: Time, node: NodeId) -> Actions<P::Message>;

    /// Checks whether the test has woken `process` while the simulation was not running.
    fn find_wakeup(&mut self, process: &P);

    /// Returns the nodes that have been woken from outside, each with a message to send to itself.
    fn take_wakeups(&mut self) -> Vec<(NodeId, P::Message)>;

    /// Called when the fault-free phase begins.
    fn stop_faults(&mut self);

    /// Called if the run records a trace.
    fn start_recording(&mut self);

    /// Returns what an event that has just been recorded means to the application.
    fn meaning(&mut self, event: Recorded<'_, P>) -> Meaning;
}

/// An event that a trace has recorded.
#[cfg_attr(not(feature = "async"), allow(dead_code, reason = "only async programs have a kernel"))]
pub(crate) enum Recorded<'a, P: Process> {
    Send { from: NodeId, to: NodeId, message: &'a P::Message },
    Delivery { from: NodeId, to: NodeId, message: &'a P::Message },
    Timer,
    Write,
    Sync,
}

/// What an event means to the application.
#[cfg_attr(not(feature = "async"), allow(dead_code, reason = "only async programs have a kernel"))]
pub(crate) enum Meaning {
    /// The application has caused the event, or can observe it.
    Visible,
    /// The event concerns only the operating system, as an acknowledgment does.
    Internal,
    /// The write is this operation on files, such as `rename a to b`.
    FileOperation(String),
    /// The event is internal, and shows that the sync of the file with this path has completed.
    Synced(NodeId, String),
}

/// What a kernel does on behalf of the killed processes of one node.
pub(crate) struct Actions<M> {
    /// The messages to send, each with its receiver.
    pub messages: Vec<(NodeId, M)>,
    /// The time at which [`Kernel::on_timer`] must be called, in addition to earlier requests.
    pub timer: Option<Time>,
}

impl<M> Default for Actions<M> {
    fn default() -> Self {
        Actions { messages: Vec::new(), timer: None }
    }
}

/// What a kernel does when a process crashes.
pub(crate) struct Crash<M> {
    pub actions: Actions<M>,
    /// The outcome to apply to the node's storage.
    pub disk: DiskOutcome,
    /// The fault counter to increment, if any.
    pub counter: Option<&'static str>,
}
