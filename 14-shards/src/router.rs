//! Gets each request to the right group: routing, retransmission and the batching of timestamps. Provided
//! code.

use crate::client::{Config, Event, RequestId, TaskId};
use crate::message::{Command, DirectoryCommand, Response, ShardCommand};
use crate::outbox::Request;
use crate::placement::{GroupId, Layout, Placement};
use crate::replicated::batch::is_large;
use simnet::Time;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

/// Identifies a request across all of its transmissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct CallId {
    pub(crate) task: TaskId,
    pub(crate) serial: u64,
}

impl CallId {
    /// Returns the range that contains every call of `task`.
    pub(crate) fn all_of(task: TaskId) -> RangeInclusive<CallId> {
        CallId { task, serial: 0 }..=CallId { task, serial: u64::MAX }
    }
}

/// A call that has its response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Completion {
    pub(crate) call: CallId,
    pub(crate) request: Request,
    pub(crate) response: Response,
}

/// One attempt to deliver a call's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Transmission {
    id: RequestId,
    receiver: GroupId,
}

/// The task of the router's own calls.
const ROUTER: TaskId = TaskId(0);
/// The task of the calls that no procedure waits for.
pub(crate) const BACKGROUND: TaskId = TaskId(1);
const REFRESH_CALL: CallId = CallId { task: ROUTER, serial: 0 };
const TIMESTAMP_CALL: CallId = CallId { task: ROUTER, serial: 1 };
/// A background call is dropped after this many failures, so that calls do not pile up during an outage.
const MAX_BACKGROUND_FAILURES: u32 = 6;
/// The maximum number of times that the pause before a retry doubles.
const MAX_DELAY_DOUBLINGS: u32 = 4;
/// The maximum number of times that the timeout for a response doubles.
const MAX_TIMEOUT_DOUBLINGS: u32 = 2;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Call {
    request: Request,
    /// When to transmit the request, or to give up on the current transmission.
    deadline: Time,
    in_flight: Option<Transmission>,
    failures: u32,
    /// Whether the next transmission goes to the destination of a moving shard instead of its owner.
    tries_destination: bool,
    /// Whether the request is a large `Prewrite` whose shard has to be found first. Until then, a `Status` is
    /// transmitted in its place.
    is_locating: bool,
}

/// Delivers requests at least once, using a cached copy of the placement.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Router {
    pub(crate) config: Config,
    /// Whether the client's owner delivers each transmission until it is answered or canceled.
    pub(crate) has_reliable_links: bool,
    pub(crate) now: Time,
    pub(crate) placement: Option<Placement>,
    /// The `Send` and `Cancel` events that the client has yet to hand out.
    pub(crate) events: VecDeque<Event>,
    pub(crate) completed: VecDeque<Completion>,
    calls: BTreeMap<CallId, Call>,
    deadlines: BTreeSet<(Time, CallId)>,
    in_flight: BTreeMap<RequestId, CallId>,
    last_request_id: u64,
    /// The calls that wait for the next batch of timestamps. They cannot join the batch in flight, because
    /// its timestamps may have been issued before these calls were made.
    next_batch: BTreeSet<CallId>,
    batch: BTreeSet<CallId>,
}

impl Router {
    pub(crate) fn new(config: Config, first_request_id: u64, now: Time) -> Self {
        Router {
            config,
            has_reliable_links: false,
            now,
            placement: None,
            events: VecDeque::new(),
            completed: VecDeque::new(),
            calls: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            in_flight: BTreeMap::new(),
            last_request_id: first_request_id.wrapping_sub(1),
            next_batch: BTreeSet::new(),
            batch: BTreeSet::new(),
        }
    }

    /// Returns the directory's layout or, until that is known, the configured one.
    pub(crate) fn layout(&self) -> Layout {
        self.placement.as_ref().map_or(self.config.layout, |placement| placement.layout)
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Returns the requests that have no response yet, for the report of a stalled run.
    pub(crate) fn requests(&self) -> impl Iterator<Item = &Request> {
        self.calls.values().map(|call| &call.request)
    }

    pub(crate) fn submit(&mut self, id: CallId, request: Request, delay: Duration) {
        let call = Call {
            request,
            deadline: self.now,
            in_flight: None,
            failures: 0,
            tries_destination: false,
            is_locating: false,
        };
        self.schedule(id, call, delay);
    }

    pub(crate) fn cancel(&mut self, task: TaskId) {
        let range = CallId::all_of(task);
        let mut ids: Vec<CallId> = self.calls.range(range.clone()).map(|(id, _)| *id).collect();
        ids.extend(self.next_batch.range(range.clone()));
        ids.extend(self.batch.range(range));
        for id in ids {
            self.remove_call(id);
            self.next_batch.remove(&id);
            self.batch.remove(&id);
        }
        self.completed.retain(|completion| completion.call.task != task);
    }

    /// Transmits the delayed calls that are due, and retransmits those that have timed out.
    pub(crate) fn fire_timers(&mut self) {
        while let Some(&(deadline, id)) = self.deadlines.first()
            && deadline <= self.now
        {
            if self.calls[&id].in_flight.is_some() {
                self.on_timeout(id);
            } else {
                let call = self.remove_call(id).expect("every deadline belongs to a call");
                self.transmit(id, call);
            }
        }
    }

    /// Handles a transmission that has had no response in time.
    fn on_timeout(&mut self, id: CallId) {
        let mut call = self.calls[&id].clone();
        call.failures += 1;
        call.tries_destination = !call.tries_destination;
        if !matches!(call.request, Request::Directory(_)) {
            // The group may have left the cluster and been shut down.
            self.refresh();
        }

        let has_same_receiver =
            call.in_flight.map(|transmission| transmission.receiver) == self.receiver(&call);
        if self.has_reliable_links && has_same_receiver && !is_exhausted(id, &call) {
            // The links are still delivering the command, so a second copy would only delay it.
            self.deadlines.remove(&(call.deadline, id));
            self.wait_for_response(id, call);
        } else {
            self.remove_call(id);
            call.is_locating = self.has_reliable_links && is_large_prewrite(&call.request);
            self.transmit(id, call);
        }
    }

    /// Requests one timestamp for each waiting call, unless a batch is already in flight. Every procedure
    /// that needs the layout starts with a timestamp, so this also holds them back until the placement is
    /// known.
    pub(crate) fn request_timestamps(&mut self) {
        if self.next_batch.is_empty() || self.calls.contains_key(&TIMESTAMP_CALL) {
            return;
        }
        if self.placement.is_none() {
            self.refresh();
            return;
        }
        self.batch = std::mem::take(&mut self.next_batch);
        let command = DirectoryCommand::Timestamps(self.batch.len() as u32);
        self.submit(TIMESTAMP_CALL, Request::Directory(command), Duration::ZERO);
    }

    pub(crate) fn on_response(&mut self, request_id: RequestId, response: Response) {
        let Some(id) = self.in_flight.remove(&request_id) else { return };
        let mut call = self.remove_call(id).expect("every transmission belongs to a call");
        let Some(Transmission { receiver, .. }) = call.in_flight.take() else { return };
        if let Response::Placement(new) = &response
            && self.placement.as_ref().is_none_or(|cached| cached.version < new.version)
        {
            self.placement = Some(Placement::clone(new));
        }

        match response {
            Response::WrongGroup => self.on_wrong_group(id, call, receiver),
            Response::Uninitialized => {
                self.bootstrap(receiver);
                self.retry_later(id, call);
            }
            // The receiver has the shard, so it now gets the `Prewrite` itself.
            _ if call.is_locating => self.transmit(id, Call { is_locating: false, ..call }),
            // `Delete` is repeated until the whole shard has been discarded.
            Response::MoreGarbage if matches!(call.request, Request::Move(..)) => self.transmit(id, call),
            Response::Timestamp(first) if id == TIMESTAMP_CALL => {
                let batch = std::mem::take(&mut self.batch);
                for (id, timestamp) in batch.into_iter().zip(first..) {
                    self.complete(id, Request::Timestamp, Response::Timestamp(timestamp));
                }
            }
            _ if id.task == ROUTER || id.task == BACKGROUND => {}
            _ => self.complete(id, call.request, response),
        }
    }

    /// Tries the destination of a moving shard next, or else reloads the placement.
    fn on_wrong_group(&mut self, id: CallId, mut call: Call, receiver: GroupId) {
        call.is_locating = self.has_reliable_links && is_large_prewrite(&call.request);
        if let Some(destination) = self.destination(&call)
            && destination != receiver
        {
            call.tries_destination = true;
            self.transmit(id, call);
        } else {
            self.refresh();
            self.retry_later(id, call);
        }
    }

    /// Initializes a group. Nothing waits for the response, because the retry will show whether it has worked.
    fn bootstrap(&mut self, group: GroupId) {
        let id = self.next_request_id();
        let command = Command::Bootstrap(group, self.layout());
        self.events.push_back(Event::Send { id, group, command });
    }

    /// Transmits a call again after a delay that doubles with each of its first failures.
    fn retry_later(&mut self, id: CallId, mut call: Call) {
        let delay = self.config.retry_delay * (1 << call.failures.min(MAX_DELAY_DOUBLINGS));
        call.failures += 1;
        call.tries_destination = false;
        self.schedule(id, call, delay);
    }

    fn complete(&mut self, call: CallId, request: Request, response: Response) {
        self.completed.push_back(Completion { call, request, response });
    }

    /// Reloads the placement, unless that is already in progress.
    fn refresh(&mut self) {
        if !self.calls.contains_key(&REFRESH_CALL) {
            self.submit(REFRESH_CALL, Request::Directory(DirectoryCommand::Query), Duration::ZERO);
        }
    }

    /// Returns the group to which the shard of `call` is moving, according to the cached placement.
    fn destination(&self, call: &Call) -> Option<GroupId> {
        let Request::Shard(shard, _) = call.request else { return None };
        self.placement.as_ref()?.assignment(shard).destination
    }

    pub(crate) fn next_request_id(&mut self) -> RequestId {
        self.last_request_id = self.last_request_id.wrapping_add(1);
        RequestId(self.last_request_id)
    }

    /// Removes a call, and cancels its transmission unless that has been answered.
    fn remove_call(&mut self, id: CallId) -> Option<Call> {
        let call = self.calls.remove(&id)?;
        self.deadlines.remove(&(call.deadline, id));
        if let Some(transmission) = call.in_flight {
            let was_unanswered = self.in_flight.remove(&transmission.id).is_some();
            if was_unanswered {
                self.events.push_back(Event::Cancel { id: transmission.id });
            }
        }
        Some(call)
    }

    fn schedule(&mut self, id: CallId, call: Call, delay: Duration) {
        if delay.is_zero() { self.transmit(id, call) } else { self.wait(id, call, delay) }
    }

    fn wait(&mut self, id: CallId, call: Call, duration: Duration) {
        let deadline = self.now + duration;
        self.deadlines.insert((deadline, id));
        self.calls.insert(id, Call { deadline, ..call });
    }

    fn wait_for_response(&mut self, id: CallId, call: Call) {
        let timeout = self.config.request_timeout * (1 << call.failures.min(MAX_TIMEOUT_DOUBLINGS));
        self.wait(id, call, timeout);
    }

    /// Returns the group to which `call` must be transmitted, or `None` if it belongs to a move that is over.
    fn receiver(&self, call: &Call) -> Option<GroupId> {
        let assignment = |shard| {
            self.placement.as_ref().expect("procedures start once the placement is known").assignment(shard)
        };
        match call.request {
            Request::Timestamp | Request::Directory(_) => Some(GroupId::DIRECTORY),
            Request::Shard(shard, _) => match assignment(shard).destination {
                Some(destination) if call.tries_destination => Some(destination),
                _ => Some(assignment(shard).owner),
            },
            Request::Move(group, shard, epoch, _) => {
                let current = assignment(shard);
                let is_over =
                    current.epoch > epoch || (current.epoch == epoch && current.destination.is_none());
                // Once another mover has finished the move, its source may be shut down and never respond.
                if call.failures > 0 && is_over { None } else { Some(group) }
            }
        }
    }

    /// Sends the command of `call` under a new request id. Nothing is sent for an exhausted call, which is dropped,
    /// for a move that is over, which gets `StaleEpoch`, or for a timestamp, which joins the next batch.
    fn transmit(&mut self, id: CallId, call: Call) {
        if is_exhausted(id, &call) {
            return;
        }
        let Some(group) = self.receiver(&call) else {
            self.complete(id, call.request, Response::StaleEpoch);
            return;
        };
        let command = match call.request.clone() {
            Request::Timestamp => {
                self.next_batch.insert(id);
                return;
            }
            Request::Directory(command) => Command::Directory(command),
            Request::Shard(shard, ShardCommand::Prewrite { start_ts, .. }) if call.is_locating => {
                Command::Shard(shard, ShardCommand::Status { start_ts })
            }
            Request::Shard(shard, command) => Command::Shard(shard, command),
            Request::Move(_, shard, epoch, command) => Command::Move(shard, epoch, command),
        };
        let request_id = self.next_request_id();
        self.in_flight.insert(request_id, id);
        self.events.push_back(Event::Send { id: request_id, group, command });
        let in_flight = Some(Transmission { id: request_id, receiver: group });
        self.wait_for_response(id, Call { in_flight, ..call });
    }
}

/// Returns whether `call` is a background call that has failed too often.
fn is_exhausted(id: CallId, call: &Call) -> bool {
    id.task == BACKGROUND && call.failures >= MAX_BACKGROUND_FAILURES
}

fn is_large_prewrite(request: &Request) -> bool {
    matches!(request, Request::Shard(shard, command) if is_large(&Command::Shard(*shard, command.clone())))
}
