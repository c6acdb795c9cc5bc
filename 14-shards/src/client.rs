//! The client library, which runs any number of procedures over one router. Provided code.
//!
//! A [`Client`] performs no I/O. Its owner calls [`advance`](Client::advance) with the time, then any other
//! methods, and then [`poll`](Client::poll) until there are no more events.

use crate::bytes::{Key, Value};
use crate::collector::Collector;
use crate::limits;
use crate::message::{Command, DirectoryCommand, Response, ShardCommand, Timestamp, Writes};
use crate::mover::Mover;
use crate::outbox::{Action, Outbox, Request};
use crate::placement::{GroupId, Layout, Placement};
use crate::resolver::{self, Blocked, Step};
use crate::router::{BACKGROUND, CallId, Completion, Router};
use crate::transaction::{Isolation, Outcome, Phase, Transaction};
use serde::{Deserialize, Serialize};
use simnet::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Identifies one transmission of a command, so that its response can be recognized.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u64);

/// Identifies a transaction, or another piece of work, within one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId(pub(crate) u64);

/// A client's settings. No duration affects safety, and none may be zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Config {
    /// The layout with which to bootstrap the directory. If the directory already has one, that is used.
    pub layout: Layout,
    /// The guarantee that transactions get.
    pub isolation: Isolation,
    /// How long to wait for a response before retransmitting. It doubles twice with further failures.
    pub request_timeout: Duration,
    /// The shortest pause before a command is sent again to a moving shard or a locked key.
    pub retry_delay: Duration,
    /// How long a younger transaction waits for a lock before it presumes that the holder has crashed.
    pub lock_ttl: Duration,
    /// How long a transaction may take, including all of its attempts.
    pub transaction_timeout: Duration,
    /// The size at which a page of a moving shard ends. A page must fit in a command, with one more row.
    pub page_bytes: u32,
}

impl Config {
    /// Returns the settings for a local network.
    pub fn new(layout: Layout) -> Self {
        Config {
            layout,
            isolation: Isolation::Serializable,
            request_timeout: Duration::from_millis(500),
            retry_delay: Duration::from_millis(2),
            lock_ttl: Duration::from_secs(1),
            transaction_timeout: Duration::from_secs(10),
            page_bytes: 256 << 10,
        }
    }
}

/// Something that the owner of a [`Client`] must act on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "each variant describes its fields")]
#[non_exhaustive]
pub enum Event {
    /// Send `command` to `group`, and pass the response with `id` to [`Client::on_response`]. Delivery need
    /// not be reliable, because the client retransmits under a new id.
    Send { id: RequestId, group: GroupId, command: Command },
    /// The client no longer needs the response to this transmission.
    Cancel { id: RequestId },
    /// A transaction has read `values`, and waits for [`Client::read`] or [`Client::commit`]. The event is
    /// repeated for each attempt, and the writes must be computed again from the new values.
    Ready { task: TaskId, values: BTreeMap<Key, Option<Value>> },
    /// A transaction has ended.
    Finished { task: TaskId, outcome: Outcome },
    /// The response to [`Client::timestamp`] or [`Client::administer`].
    Response { task: TaskId, response: Response },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Task {
    Transaction(Box<Running>),
    Mover(Mover),
    Collector(Collector),
    SingleRequest,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Running {
    transaction: Transaction,
    watches: Vec<(Key, Timestamp)>,
    deadline: Time,
    /// The total length of the values that the current attempt has read.
    read_bytes: usize,
}

impl Running {
    /// Returns the event that the transaction's state calls for, or `None` if it is waiting for responses.
    fn event(&self, task: TaskId) -> Option<Event> {
        if let Phase::Finished(outcome) = &self.transaction.phase {
            return Some(Event::Finished { task, outcome: outcome.clone() });
        }
        let what = "the number of bytes that the transaction reads";
        if let Err(error) = limits::check(what, self.read_bytes, limits::MAX_READ_BYTES) {
            return Some(Event::Finished { task, outcome: Outcome::TooLarge(error) });
        }
        if !matches!(self.transaction.phase, Phase::Ready) {
            return None;
        }

        let snapshot = &self.transaction.snapshot;
        for (key, since) in &self.watches {
            if let Some(version) = snapshot.get(key)
                && version.commit_ts > *since
            {
                return Some(Event::Finished { task, outcome: Outcome::WatchFailed });
            }
        }
        let values = snapshot.iter().map(|(key, version)| (key.clone(), version.value.clone())).collect();
        Some(Event::Ready { task, values })
    }

    /// Updates `read_bytes`. Any response other than a value means that the attempt is not reading.
    fn count_read_bytes(&mut self, response: &Response) {
        match response {
            Response::Value(version) => self.read_bytes += version.value.as_deref().unwrap_or_default().len(),
            _ => self.read_bytes = 0,
        }
    }
}

/// A command that has met a lock, and the progress in resolving that lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Resolution {
    request: Request,
    blocked: Blocked,
    /// When the command first met this holder.
    since: Time,
    /// Whether the call currently carries a request of the resolver instead of the blocked command.
    is_resolving: bool,
}

/// A client of the store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    router: Router,
    tasks: BTreeMap<TaskId, Task>,
    timeouts: BTreeSet<(Time, TaskId)>,
    resolutions: BTreeMap<CallId, Resolution>,
    /// The latest number that was given to a task or a call.
    last_serial: u64,
}

impl Client {
    /// Creates a client whose request ids count up from `first_request_id`. They must not overlap with those
    /// of an earlier incarnation, whose responses may still arrive.
    pub fn new(config: Config, first_request_id: u64, now: Time) -> Self {
        let router = Router::new(config, first_request_id, now);
        Client {
            router,
            tasks: BTreeMap::new(),
            timeouts: BTreeSet::new(),
            resolutions: BTreeMap::new(),
            last_serial: BACKGROUND.0,
        }
    }

    /// Gives a new client the placement of a new cluster, which saves its first query. This is safe only if
    /// the configured layout is certain to be the directory's.
    #[must_use]
    pub fn with_initial_placement(mut self) -> Self {
        self.router.placement = Some(Placement::new(self.router.config.layout));
        self
    }

    /// Declares that the owner delivers each [`Event::Send`] until it is answered or canceled. After a timeout, the
    /// client then sends a command again only if it must go to another group.
    pub(crate) fn rely_on_links(&mut self) {
        self.router.has_reliable_links = true;
    }

    /// Returns the cached placement, which may be outdated.
    pub fn placement(&self) -> Option<&Placement> {
        self.router.placement.as_ref()
    }

    /// Sets the client's monotonic clock, and handles the timeouts that have expired.
    pub fn advance(&mut self, now: Time) {
        self.router.now = now;
        while let Some(&(deadline, task)) = self.timeouts.first()
            && deadline <= now
        {
            self.timeouts.pop_first();
            self.abandon(task);
        }
        self.router.fire_timers();
    }

    /// Returns when [`advance`](Self::advance) must be called next.
    pub fn deadline(&self) -> Option<Time> {
        let first_timeout = self.timeouts.first().map(|(deadline, _)| *deadline);
        [first_timeout, self.router.deadline()].into_iter().flatten().min()
    }

    /// Handles a group's response. A duplicate, or a response to a canceled transmission, is ignored.
    pub fn on_response(&mut self, id: RequestId, response: Response) {
        self.router.on_response(id, response);
    }

    /// Returns the next event, if there is one.
    pub fn poll(&mut self) -> Option<Event> {
        loop {
            if let Some(event) = self.router.events.pop_front() {
                return Some(event);
            }
            let Some(Completion { call, request, response }) = self.router.completed.pop_front() else {
                self.router.request_timestamps();
                return self.router.events.pop_front();
            };
            self.on_completed(call, request, response);
        }
    }

    /// Begins a transaction that reads the keys `reads`. It ends with [`Outcome::WatchFailed`] if a key in
    /// `watches` has been written since the timestamp that is paired with it. It may also end that way if
    /// such a key does not exist and garbage collection has passed the timestamp.
    pub fn begin(&mut self, reads: Vec<Key>, watches: Vec<(Key, Timestamp)>) -> TaskId {
        let task = self.add_transaction(reads, watches);
        self.drive(task, |transaction, out| match limits::check_keys(transaction.read_set.iter()) {
            Ok(()) => out.send(Request::Timestamp),
            Err(error) => transaction.phase = Phase::Finished(Outcome::TooLarge(error)),
        });
        task
    }

    /// Like [`begin`](Self::begin) without reads, followed by [`commit`](Self::commit), but 2 round trips
    /// faster: the first attempt starts at `start_ts`, and validates the watched keys without reading them.
    /// Later attempts, if any, emit [`Event::Ready`] as usual.
    ///
    /// `start_ts` must come from the directory, for example through [`timestamp`](Self::timestamp), and no other
    /// transaction may have used it.
    pub fn begin_at(
        &mut self,
        start_ts: Timestamp,
        watches: Vec<(Key, Timestamp)>,
        writes: Writes,
    ) -> TaskId {
        let validates = self.router.config.isolation == Isolation::Serializable && !writes.is_empty();
        let covers_watches = watches.iter().all(|(_, since)| start_ts <= *since);
        if !validates || !covers_watches || self.placement().is_none() {
            return self.begin(Vec::new(), watches);
        }
        let task = self.add_transaction(Vec::new(), watches);
        self.drive(task, |transaction, out| {
            transaction.start_ts = start_ts;
            commit_within_limits(transaction, writes, out);
        });
        task
    }

    /// Responds to [`Event::Ready`] by reading more keys. Does nothing if the transaction has timed out.
    pub fn read(&mut self, task: TaskId, keys: Vec<Key>) {
        self.drive_if_ready(task, |transaction, out| {
            transaction.read_set.extend(keys);
            match limits::check_keys(transaction.read_set.iter()) {
                Ok(()) => transaction.read(out),
                Err(error) => transaction.phase = Phase::Finished(Outcome::TooLarge(error)),
            }
        });
    }

    /// Responds to [`Event::Ready`] by committing `writes`. Does nothing if the transaction has timed out.
    pub fn commit(&mut self, task: TaskId, writes: Writes) {
        self.drive_if_ready(task, |transaction, out| commit_within_limits(transaction, writes, out));
    }

    /// Stops a task. A transaction emits [`Event::Finished`]; any other task ends without an event.
    pub fn abandon(&mut self, task: TaskId) {
        match self.tasks.get(&task) {
            Some(Task::Transaction(_)) => self.drive(task, Transaction::give_up),
            _ => self.remove(task),
        }
    }

    /// Requests a timestamp, for use in a watch.
    pub fn timestamp(&mut self) -> TaskId {
        self.spawn(Task::SingleRequest, Request::Timestamp)
    }

    /// Sends `command` to the directory, and retransmits it until there is a response.
    pub fn administer(&mut self, command: DirectoryCommand) -> TaskId {
        self.spawn(Task::SingleRequest, Request::Directory(command))
    }

    /// Starts a mover that checks the placement every `poll_interval` while it is balanced.
    pub fn start_mover(&mut self, poll_interval: Duration) -> TaskId {
        let mover = Mover { poll_interval, page_bytes: self.router.config.page_bytes, current: None };
        self.spawn(Task::Mover(mover), Request::Directory(DirectoryCommand::Query))
    }

    /// Starts a garbage collector that runs at most one round per `interval`. It makes a transaction retry
    /// only if the attempt takes longer than `interval`.
    pub fn start_collector(&mut self, interval: Duration) -> TaskId {
        self.spawn(Task::Collector(Collector::new(interval)), Request::Timestamp)
    }

    /// Returns the transactions in progress.
    pub(crate) fn transactions(&self) -> impl Iterator<Item = &Transaction> {
        self.tasks.values().filter_map(|task| match task {
            Task::Transaction(running) => Some(&running.transaction),
            _ => None,
        })
    }

    /// Returns the requests that have no response yet.
    pub(crate) fn requests(&self) -> impl Iterator<Item = &Request> {
        self.router.requests()
    }

    /// Returns the group that owns `key`, as far as the client knows.
    pub(crate) fn presumed_owner(&self, key: &Key) -> GroupId {
        let layout = self.router.layout();
        match self.placement() {
            Some(placement) => placement.assignment(layout.shard_of(key)).owner,
            None => layout.initial_owner(layout.shard_of(key)),
        }
    }

    /// Returns an id under which the owner can send a command of its own. The client ignores the response.
    pub(crate) fn reserve_request_id(&mut self) -> RequestId {
        self.router.next_request_id()
    }

    fn next_serial(&mut self) -> u64 {
        self.last_serial += 1;
        self.last_serial
    }

    fn spawn(&mut self, task: Task, first_request: Request) -> TaskId {
        let id = TaskId(self.next_serial());
        self.tasks.insert(id, task);
        self.router.submit(CallId { task: id, serial: 0 }, first_request, Duration::ZERO);
        id
    }

    fn add_transaction(&mut self, reads: Vec<Key>, watches: Vec<(Key, Timestamp)>) -> TaskId {
        let task = TaskId(self.next_serial());
        let config = self.router.config;
        let read_set = reads.into_iter().chain(watches.iter().map(|(key, _)| key.clone())).collect();
        let transaction = Transaction::new(config.isolation, read_set);
        let deadline = self.router.now + config.transaction_timeout;
        self.timeouts.insert((deadline, task));
        let running = Running { transaction, watches, deadline, read_bytes: 0 };
        self.tasks.insert(task, Task::Transaction(Box::new(running)));
        task
    }

    fn remove(&mut self, task: TaskId) {
        self.cancel_calls(task);
        if let Some(Task::Transaction(running)) = self.tasks.remove(&task) {
            self.timeouts.remove(&(running.deadline, task));
        }
    }

    fn cancel_calls(&mut self, task: TaskId) {
        self.router.cancel(task);
        while let Some((&call, _)) = self.resolutions.range(CallId::all_of(task)).next() {
            self.resolutions.remove(&call);
        }
    }

    /// Passes the requests and cancellations that `task` has put in `out` to the router.
    fn flush(&mut self, task: TaskId, out: Outbox) {
        for action in out.actions {
            let serial = self.next_serial();
            match action {
                Action::Send(delay, request) => self.router.submit(CallId { task, serial }, request, delay),
                Action::SendInBackground(request) => {
                    self.router.submit(CallId { task: BACKGROUND, serial }, request, Duration::ZERO);
                }
                Action::CancelPending => self.cancel_calls(task),
            }
        }
    }

    fn drive_if_ready(&mut self, task: TaskId, step: impl FnOnce(&mut Transaction, &mut Outbox)) {
        if let Some(Task::Transaction(running)) = self.tasks.get(&task)
            && running.transaction.phase == Phase::Ready
        {
            self.drive(task, step);
        }
    }

    /// Calls `step` on a transaction, sends its requests, and reports whether it is now ready or finished.
    fn drive(&mut self, task: TaskId, step: impl FnOnce(&mut Transaction, &mut Outbox)) {
        let Some(Task::Transaction(running)) = self.tasks.get_mut(&task) else { return };
        let mut out = Outbox::new(self.router.layout());
        step(&mut running.transaction, &mut out);
        let event = running.event(task);
        self.flush(task, out);

        if let Some(event) = event {
            if matches!(event, Event::Finished { .. }) {
                self.remove(task);
            }
            self.router.events.push_back(event);
        }
    }

    /// Passes a response to the resolver if it concerns a lock, and otherwise to the task that made the call.
    fn on_completed(&mut self, call: CallId, request: Request, response: Response) {
        let resolution = self.resolutions.remove(&call);
        if let Some(resolution) = self.track_lock(resolution, &request, &response) {
            self.resolve(call, resolution, &response);
            return;
        }

        let task = call.task;
        let mut out = Outbox::new(self.router.layout());
        match self.tasks.get_mut(&task) {
            Some(Task::Transaction(running)) => {
                running.count_read_bytes(&response);
                self.drive(task, |transaction, out| transaction.on_response(request, response, out));
            }
            Some(Task::Mover(mover)) => mover.on_response(request, response, &mut out),
            Some(Task::Collector(collector)) => collector.on_response(request, response, &mut out),
            Some(Task::SingleRequest) => {
                self.tasks.remove(&task);
                self.router.events.push_back(Event::Response { task, response });
            }
            None => {}
        }
        self.flush(task, out);
    }

    /// Returns the resolution that `response` begins or continues, or `None` if the response is for the
    /// procedure.
    fn track_lock(
        &self,
        old: Option<Resolution>,
        request: &Request,
        response: &Response,
    ) -> Option<Resolution> {
        use ShardCommand::{Prewrite, Read, Validate};
        let (Request::Shard(lock_shard, command), Response::Locked(holder)) = (request, response) else {
            return match old {
                // The response answers a request of the resolver, and not the blocked command.
                Some(resolution) if resolution.is_resolving => Some(resolution),
                _ => None,
            };
        };
        let since = match old {
            Some(old) if old.blocked.holder_ts == holder.start_ts => old.since,
            _ => self.router.now,
        };
        let waiter_ts = match command {
            Read { start_ts, .. } | Prewrite { start_ts, .. } | Validate { start_ts, .. } => *start_ts,
            // The garbage collector counts as older than every transaction.
            _ => 0,
        };
        let blocked = Blocked {
            waiter_ts,
            holder_ts: holder.start_ts,
            lock_shard: *lock_shard,
            primary_shard: self.router.layout().shard_of(&holder.primary),
            is_expired: self.router.now - since >= self.router.config.lock_ttl,
        };
        Some(Resolution { request: request.clone(), blocked, since, is_resolving: true })
    }

    /// Takes the resolver's next step, in which `call` carries either its request or the blocked command again.
    fn resolve(&mut self, call: CallId, mut resolution: Resolution, response: &Response) {
        let step = resolver::next_step(resolution.blocked, response);
        resolution.is_resolving = matches!(step, Step::Send(_));
        // Polling slows down in proportion to the time already spent waiting.
        let pause = self.router.config.retry_delay.max((self.router.now - resolution.since) / 4);
        match step {
            Step::Send(request) => self.router.submit(call, request, Duration::ZERO),
            Step::Retry => self.router.submit(call, resolution.request.clone(), Duration::ZERO),
            Step::Wait => self.router.submit(call, resolution.request.clone(), pause),
        }
        self.resolutions.insert(call, resolution);
    }
}

fn commit_within_limits(transaction: &mut Transaction, writes: Writes, out: &mut Outbox) {
    match limits::check_writes(&writes).and_then(|()| limits::check_keys(transaction.read_set.iter())) {
        Ok(()) => {
            transaction.writes = writes;
            transaction.commit(out);
        }
        Err(error) => transaction.phase = Phase::Finished(Outcome::TooLarge(error)),
    }
}
