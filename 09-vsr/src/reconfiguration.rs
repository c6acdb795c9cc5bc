//! Reconfiguration, which replaces the group of replicas and starts a new epoch (§7).
//!
//! A reconfiguration is an ordinary log entry, and the last one of its epoch. A replica that executes it
//! enters the next epoch with all operations committed so far. New replicas fetch that state from the old
//! ones, which keep serving it until a quorum of the new group has it.

use crate::log::Log;
use crate::message::{Message, Operation, Request};
use crate::node::{Ctx, Timer};
use crate::replica::{Replica, Status};
use crate::view::{Configuration, View};
use simnet::{NodeId, StateMachine};

impl<S: StateMachine> Replica<S> {
    /// Returns whether the primary admits `request` to its queue. It does not if the queue is full or ends
    /// with a reconfiguration, or if the request is for an empty group.
    pub(crate) fn takes(&self, request: &Request<S>) -> bool {
        if !self.waiting.has_room() {
            return false;
        }
        if let Some(last) = self.waiting.last()
            && matches!(last.operation, Operation::Reconfigure(_))
        {
            return false;
        }
        match &request.operation {
            Operation::Reconfigure(group) => !group.replicas().is_empty(),
            Operation::Command(_) => true,
        }
    }

    /// Starts the next epoch with `configuration`, right after this replica has executed the reconfiguration.
    ///
    /// The replica moves to view 0 of that epoch, and takes a checkpoint with the new view and configuration,
    /// so that a restart does not execute the reconfiguration again. It then enters the view, or leaves if it
    /// is not a member. In both cases, `starting` becomes the other members of the new group, and they are
    /// notified.
    pub(crate) fn begin_epoch(&mut self, configuration: Configuration, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part F: begin the next epoch
        self.view = self.view.next_epoch();
        self.configuration = configuration;
        self.take_checkpoint(ctx);
        if self.configuration.has(self.me) {
            self.enter(self.view, ctx);
        } else {
            self.leave(ctx);
        }
        self.starting =
            self.configuration.replicas().iter().copied().filter(|node| *node != self.me).collect();
        self.hand_over(ctx);
        // solution: end
    }

    /// Stops participating in the protocol. The replica keeps its state, because the new group may need it.
    fn leave(&mut self, ctx: &mut Ctx<'_, S>) {
        self.status = Status::Outside;
        self.persist_view(ctx);
        for timer in [Timer::Heartbeat, Timer::ViewChange, Timer::Resend] {
            ctx.cancel_timer(timer);
        }
    }

    /// Notifies the new group of its epoch. Also handles [`Timer::Epoch`].
    ///
    /// `starting` holds the new members that have not confirmed that they have the state. While the other
    /// members are fewer than a quorum, this sends `StartEpoch` with view 0 of the epoch to each replica in
    /// `starting`, and sets the timer to `settings.resend`. Otherwise the timer is not set again.
    pub(crate) fn hand_over(&mut self, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part F: notify the new group of its epoch
        let starting: Vec<NodeId> = self.starting.iter().copied().collect();
        // This holds if the members that are not starting are fewer than a quorum.
        if starting.len() + self.configuration.quorum() > self.configuration.replicas().len() {
            ctx.broadcast(&starting, Message::StartEpoch { view: View { number: 0, ..self.view } });
            ctx.set_timer(Timer::Epoch, self.settings.resend);
        } else {
            self.starting.clear();
        }
        // solution: end
    }

    /// Acknowledges a `StartEpoch` for the epoch that this replica is already in.
    pub(crate) fn start_epoch(&self, from: NodeId, view: View, ctx: &mut Ctx<'_, S>) {
        if !matches!(self.status, Status::Recovering { .. }) {
            ctx.send(from, Message::EpochStarted { view });
        }
    }

    /// Handles an `EpochStarted`, which confirms that `from` has the state of the new epoch.
    pub(crate) fn epoch_started(&mut self, from: NodeId) {
        self.starting.remove(&from);
    }

    /// Handles a message from a different epoch, and returns whether the caller must drop it. Only a
    /// `NewState` from a later epoch and a `GetState` from an earlier one pass. For any other message, this
    /// replica requests the state if it is behind, and sends `StartEpoch` if it is ahead.
    pub(crate) fn is_of_another_epoch(
        &mut self,
        from: NodeId,
        message: &Message<S>,
        view: View,
        ctx: &mut Ctx<'_, S>,
    ) -> bool {
        let is_behind = view.epoch > self.view.epoch;
        match message {
            Message::NewState { .. } if is_behind => return false,
            Message::GetState { .. } if !is_behind => return false,
            _ => {}
        }

        if is_behind {
            if !self.fetching {
                self.expect_state(ctx);
                ctx.send(from, Message::GetState { view: self.view, op: self.commit });
            }
        } else if !matches!(self.status, Status::Recovering { .. }) {
            ctx.send(from, Message::StartEpoch { view: View { number: 0, ..self.view } });
        }
        true
    }

    /// Answers a `GetState` from a replica in an earlier epoch, with one `NewState` that goes through
    /// [`send`](Self::send). Only a recovering replica does not reply.
    ///
    /// With normal status, the reply has the *whole* log after `op`, including uncommitted entries. The
    /// receiver enters this view with that log, and must not lack anything that the view started with. A
    /// replica that has left the group or is in a view change sends only the committed operations. `changing`
    /// is set only during a view change.
    pub(crate) fn bring_into_epoch(&mut self, from: NodeId, op: u64, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part F: bring a replica into the epoch
        if matches!(self.status, Status::Recovering { .. }) {
            return;
        }
        let log = self.log.after(op);
        // Entries above the commit-number may have been committed in an earlier view. Without them, the
        // receiver's log would still count as one of this view, and could win the next view change.
        let log = if self.is_normal() { log } else { log.up_to(self.commit) };
        let changing = matches!(self.status, Status::ViewChange { .. });
        self.send(from, Message::NewState { view: self.view, log, commit: self.commit, changing }, ctx);
        // solution: end
    }

    /// Handles a `NewState` from a later epoch, whatever this replica's status is.
    ///
    /// The message is ignored if `log` ends before `self.commit`, or starts after it and has no checkpoint.
    /// Otherwise the replica adopts the log, executes up to `commit`, and clears `fetching`. It then leaves
    /// if it is not a member, joins the view change to `view` if `changing` is set, and otherwise enters
    /// `view`. In all three cases, it sends `EpochStarted` to `from` once its state is stored.
    pub(crate) fn join_epoch(
        &mut self,
        from: NodeId,
        view: View,
        log: Log<S>,
        commit: u64,
        changing: bool,
        ctx: &mut Ctx<'_, S>,
    ) {
        // solution: begin — Part F: join the epoch
        if log.op_number() < self.commit || (log.start() > self.commit && log.checkpoint().is_none()) {
            return; // A reply to a GetState from before a crash.
        }
        self.adopt(log, ctx);
        self.execute_up_to(commit, ctx);
        self.fetching = false;
        if !self.configuration.has(self.me) {
            self.leave(ctx);
        } else if changing {
            self.begin_view_change(view, ctx);
        } else {
            self.enter(view, ctx);
        }
        ctx.send(from, Message::EpochStarted { view });
        // solution: end
    }

    /// Sends the current configuration to a client whose request has an outdated epoch.
    pub(crate) fn tell_of_epoch(&self, client: NodeId, ctx: &mut Ctx<'_, S>) {
        ctx.send(client, Message::NewEpoch { view: self.view, configuration: self.configuration.clone() });
    }
}
