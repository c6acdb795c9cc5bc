//! Normal operation (§4.1): the primary orders requests, a quorum logs them, and all replicas execute them.

use crate::client_table::Known;
use crate::message::{Answer, Message, Operation, Request, how_many_fit};
use crate::node::{Ctx, Timer};
use crate::replica::{Replica, Status};
use crate::view::View;
use simnet::{NodeId, StateMachine};

impl<S: StateMachine> Replica<S> {
    /// Handles a client's request, which arrived from the node `from`.
    ///
    /// - A new request that [`takes`](Self::takes) admits is recorded in the client table and queued in
    ///   `waiting`, and is prepared as soon as possible. `addresses` must have `from`, in place of any earlier node of that
    ///   client, so that the reply can be sent.
    /// - A new request that is not admitted leaves no trace, so that its retransmission counts as new.
    /// - A duplicate of the client's latest executed request gets the cached `Reply`, with the current view.
    /// - Any other duplicate is ignored.
    pub(crate) fn request(&mut self, from: NodeId, epoch: u32, request: Request<S>, ctx: &mut Ctx<'_, S>) {
        if epoch < self.view.epoch {
            self.tell_of_epoch(from, ctx);
            return;
        }
        if !self.is_normal() || !self.is_primary() {
            return; // The client will time out and retry with all replicas.
        }
        // solution: begin — Part A: put a request into the log
        match self.clients.look_up(request.client, request.number) {
            Known::New if self.takes(&request) => {
                self.addresses.insert(request.client, from);
                self.clients.begin(&request);
                self.waiting.push(request);
                self.send_prepare(ctx);
            }
            Known::Answered(answer) => {
                let client = request.client;
                let number = request.number;
                ctx.send(from, Message::Reply { view: self.view, client, number, answer });
            }
            Known::New | Known::UnderWay | Known::Old => {}
        }
        // solution: end
    }

    /// Appends the next batch of `waiting` to the log, and [broadcasts](Self::broadcast) it in one `Prepare`.
    ///
    /// Does nothing if the queue is empty or the log has uncommitted requests, so that requests that arrive
    /// in the meantime share the next `Prepare` (§6.2). A batch is limited to `settings.batch` bytes. The log
    /// must be persisted before the message is sent, because the primary counts toward the quorum. In a group
    /// of one, the batch commits immediately.
    pub(crate) fn send_prepare(&mut self, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: send the next Prepare
        if self.commit < self.log.op_number() || self.waiting.is_empty() {
            return;
        }
        let requests = self.waiting.next_batch(self.settings.batch);
        for request in &requests {
            self.log.push(request.clone());
        }
        self.persist_log(ctx);
        let view = self.view;
        let op = self.log.op_number();
        let commit = self.commit;
        self.broadcast(Message::Prepare { view, op, requests, commit }, ctx);
        self.advance_commit(ctx);
        // solution: end
    }

    /// Handles a `Prepare`, in which `op` is the op-number of the last of `requests`.
    ///
    /// If the requests would leave a gap in the log, the backup neither logs nor acknowledges them, and
    /// calls [`fetch_state`](Self::fetch_state). Otherwise it appends those that it lacks, and persists the
    /// log. It then acknowledges them with a `PrepareOk`, even if nothing was new, and executes up to
    /// `commit`, which may cover the message's own requests.
    ///
    /// The paper also records the requests in the client table. That is optional here, because a replica
    /// rebuilds its record of requests in progress whenever it enters a view.
    pub(crate) fn prepare(
        &mut self,
        from: NodeId,
        view: View,
        op: u64,
        requests: Vec<Request<S>>,
        commit: u64,
        ctx: &mut Ctx<'_, S>,
    ) {
        if !self.accept_from_primary(from, view, ctx) {
            return;
        }
        // solution: begin — Part A: answer a Prepare
        let before = op.saturating_sub(requests.len() as u64);
        let last = self.log.op_number();
        if before > last {
            return self.fetch_state(from, view, ctx);
        }
        for request in requests.into_iter().skip((last - before) as usize) {
            self.clients.begin(&request);
            self.log.push(request);
        }
        if self.log.op_number() > last {
            self.persist_log(ctx);
        }
        // Acknowledge duplicates too, because the first PrepareOk may have been lost.
        ctx.send(from, Message::PrepareOk { view, op: self.log.op_number() });
        self.execute_up_to(commit, ctx);
        // solution: end
    }

    /// Handles a `PrepareOk`, with which the backup `from` acknowledges all operations up to `op`.
    ///
    /// It counts only if this replica is the primary of exactly `view`, with normal status. A duplicate or
    /// delayed acknowledgment never lowers the backup's entry in `prepared`.
    pub(crate) fn prepare_ok(&mut self, from: NodeId, view: View, op: u64, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: count a PrepareOk
        if view != self.view || !self.is_normal() || !self.is_primary() {
            return;
        }
        let known = self.prepared.entry(from).or_default();
        *known = op.max(*known);
        self.advance_commit(ctx);
        // solution: end
    }

    /// Executes all operations that a quorum has logged, counting the primary's own log.
    ///
    /// If that commits anything, the next batch is prepared, provided that this replica is still the primary
    /// with normal status. Executing a reconfiguration can change that.
    fn advance_commit(&mut self, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: commit what a quorum has
        let others = self.configuration.replicas().iter().filter(|replica| **replica != self.me);
        let mut logged: Vec<u64> =
            others.map(|backup| self.prepared.get(backup).copied().unwrap_or(0)).collect();
        logged.push(self.log.op_number());
        // In descending order, the first replicas form the quorum that has logged the most.
        logged.sort_unstable_by(|a, b| b.cmp(a));
        let commit = logged[self.configuration.quorum() - 1];
        if commit > self.commit {
            self.execute_up_to(commit, ctx);
            if self.is_normal() && self.is_primary() {
                self.send_prepare(ctx);
            }
        }
        // solution: end
    }

    /// Handles a `Commit`, the primary's heartbeat, by executing the logged operations up to `commit`.
    ///
    /// A `commit` beyond the end of the log reveals a gap, so the backup also calls
    /// [`fetch_state`](Self::fetch_state).
    pub(crate) fn commit(&mut self, from: NodeId, view: View, commit: u64, ctx: &mut Ctx<'_, S>) {
        if !self.accept_from_primary(from, view, ctx) {
            return;
        }
        // solution: begin — Part A: handle a Commit
        if commit > self.log.op_number() {
            self.fetch_state(from, view, ctx);
        }
        self.execute_up_to(commit, ctx);
        // solution: end
    }

    /// Executes the operations up to `commit` in order, stopping early at the end of the log. The primary
    /// also replies to the clients. Does nothing if `commit` is not above `self.commit`.
    pub(crate) fn execute_up_to(&mut self, commit: u64, ctx: &mut Ctx<'_, S>) {
        while self.commit < commit
            && let Some(request) = self.log.get(self.commit + 1).cloned()
        {
            self.commit += 1;
            self.fruitless = 0;
            self.heartbeats = 0;
            self.since_checkpoint += request.size();
            self.execute_request(request, ctx);
        }
    }

    /// Executes the request whose op-number is `self.commit`, and replies to its client if this replica is the
    /// primary. Then starts the next epoch or takes a checkpoint, if one is due.
    fn execute_request(&mut self, request: Request<S>, ctx: &mut Ctx<'_, S>) {
        let Request { client, number, operation } = request;
        let mut next_group = None;
        let answer = match operation {
            Operation::Command(command) => Answer::Response(self.state.apply(command)),
            Operation::Reconfigure(group) => {
                next_group = Some(group);
                Answer::Epoch(self.view.epoch + 1)
            }
        };
        self.clients.finish(client, number, answer.clone());

        let address = self.addresses.remove(&client);
        if self.is_normal()
            && self.is_primary()
            && let Some(address) = address
        {
            self.send(address, Message::Reply { view: self.view, client, number, answer }, ctx);
        }

        if let Some(group) = next_group {
            self.begin_epoch(group, ctx);
        } else if self.is_checkpoint_due() {
            self.take_checkpoint(ctx);
        }
    }

    /// Returns whether this replica can process a message from the primary of `view`, and if so restarts the
    /// view change timer. A replica that has not entered `view` yet starts a state transfer instead.
    fn accept_from_primary(&mut self, from: NodeId, view: View, ctx: &mut Ctx<'_, S>) -> bool {
        if view < self.view {
            return false;
        }
        match self.status {
            Status::Normal if view == self.view => {
                ctx.set_timer(Timer::ViewChange, self.patience());
                true
            }
            Status::Normal | Status::ViewChange { .. } => {
                self.fetch_state(from, view, ctx);
                false
            }
            _ => false,
        }
    }

    /// Sends a `Commit` to each backup, and retransmits one batch of the requests that it has not
    /// acknowledged. Retransmissions back off: they accompany heartbeats 1, 2, 4, 8 and 16, and then every
    /// 16th.
    pub(crate) fn heartbeat(&mut self, ctx: &mut Ctx<'_, S>) {
        ctx.set_timer(Timer::Heartbeat, self.settings.heartbeat);
        // A primary without backups never receives a PrepareOk, so check here whether operations can be
        // committed.
        self.advance_commit(ctx);

        self.heartbeats += 1;
        let retransmit = self.heartbeats.is_power_of_two() || self.heartbeats.is_multiple_of(16);
        for backup in self.other_members() {
            ctx.send(backup, Message::Commit { view: self.view, commit: self.commit });
            if retransmit {
                self.retransmit_batch(backup, ctx);
            }
        }
    }

    /// Sends `backup` the first batch of the uncommitted requests that it has not acknowledged, if there are any.
    fn retransmit_batch(&mut self, backup: NodeId, ctx: &mut Ctx<'_, S>) {
        let acknowledged = self.prepared.get(&backup).copied().unwrap_or(0);
        let known = acknowledged.max(self.commit);
        let missing = self.log.requests_after(known);
        if missing.is_empty() {
            return;
        }

        let count = how_many_fit(missing.iter(), self.settings.batch);
        let requests = missing[..count].to_vec();
        let op = known + count as u64;
        self.send(backup, Message::Prepare { view: self.view, op, requests, commit: self.commit }, ctx);
    }
}
