//! Calls the [`Kernel`] of a cluster of async programs.

use super::{Event, Sim};
use crate::explain::record::Detail;
use crate::explain::trace::{INTERNAL, Kind};
use crate::node::NodeId;
use crate::node::context::Effect;
use crate::node::kernel::{Actions, Kernel, Meaning, Recorded};
use crate::node::process::Process;
use crate::node::storage::DiskOutcome;

/// Returns the kernel, if there is one. Without the feature `async` there never is, so the compiler removes
/// these checks from the event loop.
#[inline]
pub(super) fn present<P: Process>(
    kernel: &mut Option<Box<dyn Kernel<P>>>,
) -> Option<&mut Box<dyn Kernel<P>>> {
    if cfg!(feature = "async") { kernel.as_mut() } else { None }
}

impl<P: Process> Sim<P> {
    /// Counts the faults that the kernel injected during a handler of node `id`.
    #[inline]
    pub(super) fn count_kernel_faults(&mut self, id: NodeId) {
        let Some(kernel) = present(&mut self.kernel) else { return };
        let found_disk_full = kernel.after_handler(&mut |counter| self.recording.tally.fault(counter));
        if found_disk_full {
            self.fired(self.nodes[id].disk.full_by);
        }
    }

    /// Adds to the newest event of the trace what it means to the application, if the run has a kernel and a trace.
    #[inline]
    pub(super) fn annotate(&mut self, event: Recorded<'_, P>) {
        let Some(kernel) = present(&mut self.kernel) else { return };
        let Some(recorder) = &mut self.recording.recorder else { return };
        let Some(newest) = recorder.events.last_mut() else { return };
        match kernel.meaning(event) {
            Meaning::Visible => {}
            Meaning::Internal => newest.why = Some(INTERNAL.to_owned()),
            Meaning::FileOperation(text) => newest.why = Some(text),
            Meaning::Synced(node, path) => {
                newest.why = Some(INTERNAL.to_owned());
                self.record(Kind::Sync, Some(node), Detail::named(&path));
            }
        }
    }

    /// Disposes of the crashed process of node `id`, and returns the outcome to apply to its storage.
    pub(super) fn dispose(&mut self, id: NodeId, process: P, disk: DiskOutcome) -> DiskOutcome {
        let Some(kernel) = present(&mut self.kernel) else { return disk };
        let mut unsent = Vec::new();
        for effect in &self.handler.effects {
            if let Effect::Send { message, .. } = effect {
                unsent.push(message);
            }
        }
        // Effects remain only if the crash has happened in the middle of a handler.
        let is_interrupted = !self.handler.effects.is_empty();
        let unsent = if is_interrupted { Some(unsent.as_slice()) } else { None };

        let crash = kernel.crash(self.now, id, process, disk, unsent);
        if let Some(counter) = crash.counter {
            self.recording.tally.fault(counter);
        }
        self.act_for_kernel(id, crash.actions);
        crash.disk
    }

    #[cold]
    fn act_for_kernel(&mut self, node: NodeId, actions: Actions<P::Message>) {
        for (to, message) in actions.messages {
            self.transmit(node, to, message);
        }
        if let Some(at) = actions.timer {
            self.queue.push(at.max(self.now).0, Event::KernelTimer { node });
        }
    }

    /// Fires a timer of the kernel of `node`. Scripts have no step for it, so it always fires on time.
    #[cold]
    pub(super) fn fire_kernel_timer(&mut self, node: NodeId) {
        if let Some(kernel) = present(&mut self.kernel) {
            let actions = kernel.on_timer(self.now, node);
            self.act_for_kernel(node, actions);
        }
    }

    /// Returns whether the kernel of `to`, a node that is down, receives a message from `from`.
    pub(super) fn kernel_receives(&mut self, from: NodeId, to: NodeId) -> bool {
        let Some(kernel) = present(&mut self.kernel) else { return false };
        from != to && kernel.is_reachable(to)
    }

    /// Offers a message to the kernel of `to`, and returns whether it has taken the message.
    #[inline]
    pub(super) fn deliver_to_kernel(&mut self, from: NodeId, to: NodeId, message: &P::Message) -> bool {
        let Some(kernel) = present(&mut self.kernel) else { return false };
        let Some(actions) = kernel.receive(self.now, from, to, message) else { return false };
        self.act_for_kernel(to, actions);
        true
    }

    /// Looks for processes that the test has woken since the simulation last ran.
    #[inline]
    pub(super) fn find_wakeups(&mut self) {
        if let Some(kernel) = present(&mut self.kernel) {
            for node in &self.nodes.all {
                if let Some(process) = &node.process {
                    kernel.find_wakeup(process);
                }
            }
        }
    }

    /// Schedules an event for each process that the test or another node has woken.
    #[inline]
    pub(super) fn schedule_wakeups(&mut self) {
        if let Some(kernel) = present(&mut self.kernel) {
            for (node, message) in kernel.take_wakeups() {
                self.transmit(node, node, message);
            }
        }
    }
}
