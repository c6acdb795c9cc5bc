//! A store whose messages the test controls: real clients and real state machines, without a simulator.
//!
//! Messages are delivered one at a time, oldest first, and take no time. The clock advances only when nothing
//! can be delivered. A failure prints the latest commands with their responses.
//!
//! The helpers assume nothing about a procedure's design, such as its primary key or the order of its requests.

#![allow(dead_code, reason = "each test file uses only some of these helpers")]

use shards::client::{Client, Config, Event, RequestId, TaskId};
use shards::message::{
    Command, Decision, DirectoryCommand, Holder, Lock, Response, ShardCommand, Version, Writes,
};
use shards::migration::{Slot, State};
use shards::node::Output;
use shards::rules;
use shards::shard::Shard;
use shards::transaction::{Isolation, Outcome};
use shards::{GroupId, Key, Layout, Machine, Placement, ShardId, Value};
use simnet::sim::TimedOutput;
use simnet::{Judgement, NodeId, StateMachine, Time, Violation};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use std::time::Duration;

/// With this layout, `g1` owns `s0` (keys `a`, `y`) and `s2` (`c`), and `g2` owns `s1` (`b`, `z`) and `s3`
/// (`x`).
pub const LAYOUT: Layout = Layout { shards: 4, groups: 2 };
pub const LOCK_TTL: Duration = Duration::from_secs(1);
/// Long enough for retransmissions and polling, but too short for a lock to expire.
pub const MOMENT: Duration = Duration::from_millis(300);
/// The limits on one call that runs the store.
const TIME_LIMIT: Duration = Duration::from_secs(20);
const MAX_STEPS: usize = 200_000;
const LOGGED_COMMANDS: usize = 30;

pub fn version(commit_ts: u64, value: Option<&str>) -> Version {
    Version { commit_ts, value: value.map(Value::from) }
}

/// Returns the transaction that started at `start_ts`. Its primary key is `p`, or `q` if `start_ts` is a multiple
/// of 3, so that some transactions share a primary key and others do not.
pub fn holder(start_ts: u64) -> Holder {
    let primary = if start_ts.is_multiple_of(3) { "q" } else { "p" };
    Holder { start_ts, primary: primary.into() }
}

/// Returns a shard with the given versions, and with locks whose value is `new`.
pub fn shard_with(versions: &[(&str, u64, Option<&str>)], locks: &[(&str, u64)]) -> Shard {
    let mut shard = Shard::default();
    for (key, commit_ts, value) in versions {
        shard.versions.insert((*key).into(), version(*commit_ts, *value));
    }
    for (key, start_ts) in locks {
        shard.locks.insert((*key).into(), Lock { holder: holder(*start_ts), value: Some("new".into()) });
    }
    shard
}

/// Lists a shard's versions and locks, as in `x@4=red, y@6 deleted, x locked by 7 for blue`.
pub fn rows(shard: &Shard) -> String {
    let versions = shard.versions.iter().map(|(key, Version { commit_ts, value })| match value {
        Some(value) => format!("{key}@{commit_ts}={value}"),
        None => format!("{key}@{commit_ts} deleted"),
    });
    let locks = shard.locks.iter().map(|(key, Lock { holder, value })| {
        format!("{key} locked by {} for {}", holder.start_ts, value.unwrap_or_else(|| "deletion".into()))
    });
    versions.chain(locks).collect::<Vec<_>>().join(", ")
}

pub fn keys(names: &str) -> Vec<Key> {
    names.split_whitespace().map(Key::from).collect()
}

pub fn writes(pairs: &[(&str, Option<&str>)]) -> Writes {
    pairs.iter().map(|(key, value)| ((*key).into(), value.map(Value::from))).collect()
}

/// Describes every field of a shard.
pub fn contents(shard: &Shard) -> String {
    let Shard { decisions, fence, safe_point, .. } = shard;
    format!("[{}], decisions {decisions:?}, fence {fence}, safe point {safe_point}", rows(shard))
}

/// A command on its way to a group or, once it has a response, on its way back.
#[derive(Clone, Debug)]
pub struct Packet {
    pub client: usize,
    pub group: GroupId,
    pub command: Command,
    pub response: Option<Response>,
    id: RequestId,
}

impl Packet {
    /// Returns whether the command is called `name` and is for the shard of `key`.
    pub fn is(&self, name: &str, key: &str) -> bool {
        let shard = LAYOUT.shard_of(key.as_bytes());
        self.command.name() == name && matches!(self.command, Command::Shard(target, _) if target == shard)
    }

    fn describe(&self) -> String {
        let command = match &self.command {
            Command::Directory(command) => format!("{command:?}"),
            Command::Shard(shard, command) => format!("{shard:?} {command:?}"),
            Command::Move(shard, epoch, _) => format!("{shard:?} {} in epoch {epoch}", self.command.name()),
            command => format!("{command:?}"),
        };
        let response = match &self.response {
            Some(large @ (Response::Placement(_) | Response::Page(_))) => large.name().to_string(),
            Some(response) => format!("{response:?}"),
            None => "no response".to_string(),
        };
        format!("  c{} → {:?}: {command} ⇒ {response}", self.client + 1, self.group)
    }

    pub fn proposes_commit(&self) -> bool {
        matches!(self.command, Command::Shard(_, ShardCommand::Decide { proposal: Decision::Commit(_), .. }))
    }

    /// Returns whether the command removes the locks of a transaction that has been decided, or that aborts.
    pub fn cleans_up(&self) -> bool {
        matches!(self.command.name(), "Resolve" | "Decide") && !self.proposes_commit()
    }
}

/// The keys of a transaction, separated by spaces. It reads all of them, and appends its name to `appends`.
#[derive(Clone, Copy)]
pub struct Accesses<'a> {
    reads: &'a str,
    appends: &'a str,
}

/// Describes a transaction that only reads the keys `reads`.
pub fn reading(reads: &str) -> Accesses<'_> {
    Accesses { reads, appends: "" }
}

/// Describes a transaction that reads the keys `appends`, and appends its name to them.
pub fn appending(appends: &str) -> Accesses<'_> {
    Accesses { reads: "", appends }
}

impl<'a> Accesses<'a> {
    /// Sets the keys to which the transaction appends its name.
    pub fn appending(self, appends: &'a str) -> Self {
        Accesses { appends, ..self }
    }
}

/// What the test knows about a task.
#[derive(Clone, Debug, Default)]
pub struct Task {
    /// The name and the keys of a transaction that appends its name to lists. The harness commits it as soon
    /// as it is ready. Any other transaction waits for the test.
    appends: Option<(String, Vec<Key>)>,
    /// What the latest `Ready` event reported.
    pub values: BTreeMap<Key, Option<Value>>,
    pub ready_events: usize,
    pub outcome: Option<Outcome>,
    pub response: Option<Response>,
}

/// A task, identified by its client's index and its id.
pub type Handle = (usize, TaskId);
type Filter = Box<dyn Fn(&Packet) -> bool>;

pub struct Store {
    pub config: Config,
    pub groups: BTreeMap<GroupId, Machine>,
    pub now: Time,
    /// Every command that has been sent.
    pub sent: Vec<Packet>,
    /// Every command that has been executed, with its response.
    pub executed: Vec<Packet>,
    /// Every response that has reached its client.
    pub received: Vec<Packet>,
    /// Describes the current case in failures.
    pub case: String,
    clients: Vec<Client>,
    paused: BTreeSet<usize>,
    held: Option<Filter>,
    in_flight: VecDeque<Packet>,
    tasks: BTreeMap<Handle, Task>,
    history: Vec<TimedOutput<Output>>,
    /// The highest `Fence` that each shard has acknowledged.
    fences: BTreeMap<ShardId, u64>,
}

impl Store {
    /// Creates the directory, the two groups of [`LAYOUT`], and a third group without shards.
    pub fn new(isolation: Isolation) -> Self {
        Store::with_shards(isolation, LAYOUT.shards)
    }

    /// Like [`new`](Self::new), with another number of shards. [`Packet::is`] works only with that of [`LAYOUT`].
    pub fn with_shards(isolation: Isolation, shards: u32) -> Self {
        let layout = Layout { shards, ..LAYOUT };
        let mut config = Config::new(layout);
        config.isolation = isolation;
        config.request_timeout = Duration::from_millis(50);
        config.lock_ttl = LOCK_TTL;
        config.transaction_timeout = Duration::from_secs(600);
        config.page_bytes = 1;
        let groups = (0..=3).map(|group| (GroupId(group), Machine::new(GroupId(group), layout))).collect();
        Store {
            config,
            groups,
            now: Time::ZERO,
            sent: Vec::new(),
            executed: Vec::new(),
            received: Vec::new(),
            case: String::new(),
            clients: Vec::new(),
            paused: BTreeSet::new(),
            held: None,
            in_flight: VecDeque::new(),
            tasks: BTreeMap::new(),
            history: Vec::new(),
            fences: BTreeMap::new(),
        }
    }

    /// Adds a client, lets `start` give it a task, and returns that task.
    pub fn spawn(&mut self, start: impl FnOnce(&mut Client) -> TaskId) -> Handle {
        self.clients.push(Client::new(self.config, 1, self.now));
        self.spawn_on(self.clients.len() - 1, start)
    }

    /// Gives an existing client another task.
    pub fn spawn_on(&mut self, client: usize, start: impl FnOnce(&mut Client) -> TaskId) -> Handle {
        let handle = (client, start(&mut self.clients[client]));
        self.tasks.insert(handle, Task::default());
        handle
    }

    /// Begins, on a new client, a transaction that reads the keys in `reads` and in `appends`, and appends
    /// its name to the latter. The name is `c1` for the first client, and so on.
    pub fn begin(&mut self, Accesses { reads, appends }: Accesses<'_>) -> Handle {
        let handle = self.spawn(|client| client.begin([keys(reads), keys(appends)].concat(), Vec::new()));
        let name = format!("c{}", handle.0 + 1);
        self.tasks.entry(handle).or_default().appends = Some((name.clone(), keys(appends)));
        self.record(Output::Invoked {
            name,
            appends: appends.split_whitespace().map(String::from).collect(),
        });
        handle
    }

    /// Begins, on a new client, a transaction that reads `names` and then waits for the test.
    #[track_caller]
    pub fn begin_reading(&mut self, names: &str) -> Handle {
        let handle = self.spawn(|client| client.begin(keys(names), Vec::new()));
        self.run_until("a transaction becomes ready", |store| store.task(handle).ready_events == 1);
        handle
    }

    /// Makes a transaction that is ready read `names` too.
    #[track_caller]
    pub fn read_more(&mut self, handle: Handle, names: &str) {
        let expected = self.task(handle).ready_events + 1;
        self.with(handle, |client, task| client.read(task, keys(names)));
        self.run_until("a transaction is ready after more reads", |store| {
            store.task(handle).ready_events == expected
        });
    }

    /// Makes a transaction that is ready begin to commit `pairs`.
    pub fn write(&mut self, handle: Handle, pairs: &[(&str, Option<&str>)]) {
        self.with(handle, |client, task| client.commit(task, writes(pairs)));
    }

    /// Obtains a timestamp on a new client, as for a watch. Returns the client's index and the timestamp.
    #[track_caller]
    pub fn timestamp(&mut self) -> (usize, u64) {
        let handle = self.spawn(Client::timestamp);
        self.run_until("a client obtains a timestamp", |store| store.task(handle).response.is_some());
        match &self.task(handle).response {
            Some(Response::Timestamp(timestamp)) => (handle.0, *timestamp),
            other => self.fail("the directory issues timestamps", "Timestamp", &format!("{other:?}")),
        }
    }

    /// Calls a method of the client of a task.
    pub fn with<T>(&mut self, (client, task): Handle, call: impl FnOnce(&mut Client, TaskId) -> T) -> T {
        let result = call(&mut self.clients[client], task);
        self.poll(client);
        result
    }

    pub fn task(&self, handle: Handle) -> &Task {
        &self.tasks[&handle]
    }

    /// Stops a task's client, including its clock and its messages in flight. Without `resume`, this is a
    /// crash.
    pub fn pause(&mut self, handle: Handle) {
        self.paused.insert(handle.0);
    }

    pub fn resume(&mut self, handle: Handle) {
        self.paused.remove(&handle.0);
    }

    /// Delays all messages that match `filter`, until `release` or the next `hold`.
    pub fn hold(&mut self, filter: impl Fn(&Packet) -> bool + 'static) {
        self.held = Some(Box::new(filter));
    }

    pub fn release(&mut self) {
        self.held = None;
    }

    /// Loses the messages that are being held, and ends the hold.
    pub fn lose_held(&mut self) {
        if let Some(is_held) = self.held.take() {
            self.in_flight.retain(|packet| !is_held(packet));
        }
    }

    /// Delivers messages until there are no more, without advancing the clock.
    #[track_caller]
    pub fn settle(&mut self) {
        self.run_for(Duration::ZERO);
    }

    /// Delivers up to `count` messages, without advancing the clock. Returns whether there were that many.
    pub fn deliver(&mut self, count: usize) -> bool {
        (0..count).all(|_| self.deliver_one())
    }

    /// Runs until `duration` has passed and nothing more can be delivered.
    #[track_caller]
    pub fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        if !(0..MAX_STEPS).any(|_| !self.step(end)) {
            self.fail("clients do not send messages in an endless loop", "a pause", "none");
        }
        self.advance(end);
    }

    /// Runs until `is_done`, which must happen within the time limit. `goal` describes it.
    #[track_caller]
    pub fn run_until(&mut self, goal: &str, is_done: impl Fn(&Store) -> bool) {
        let start = self.now;
        let end = self.now + TIME_LIMIT;
        let steps = (0..MAX_STEPS).take_while(|_| !is_done(self) && self.step(end)).count();
        if !is_done(self) {
            let got = format!("not yet, after {steps} steps in {:?}", self.now - start);
            self.fail(goal, &format!("this happens within {TIME_LIMIT:?} and {MAX_STEPS} steps"), &got);
        }
    }

    /// Runs until a transaction has ended, and returns its outcome.
    #[track_caller]
    pub fn finish(&mut self, handle: Handle) -> Outcome {
        let goal = format!("the transaction of c{} finishes", handle.0 + 1);
        self.run_until(&goal, |store| store.task(handle).outcome.is_some());
        self.task(handle).outcome.clone().expect("the transaction has finished")
    }

    /// Runs until a transaction has ended, and checks that it has committed.
    #[track_caller]
    pub fn await_commit(&mut self, handle: Handle) {
        let outcome = self.finish(handle);
        self.expect("a transaction is retried until it commits", Outcome::Committed, outcome);
    }

    /// Abandons a transaction unless it has ended, and checks its outcome and that it leaves no locks if it aborts.
    #[track_caller]
    pub fn give_up(&mut self, handle: Handle) {
        if self.task(handle).outcome.is_some() {
            return;
        }
        let may_commit = self.has_open_proposal(handle);
        self.with(handle, Client::abandon);
        let rule =
            "a transaction that gives up is Unknown if it has proposed to commit, and otherwise Aborted";
        let expected = if may_commit { Outcome::Unknown } else { Outcome::Aborted };
        self.expect(rule, &Some(expected), &self.task(handle).outcome);

        self.hold(Packet::cleans_up);
        self.settle();
        self.lose_held();
        self.run_for(LOCK_TTL);
        if !may_commit {
            self.expect_no_locks("an aborted transaction is rolled back, even if a message is lost");
        }
    }

    /// Returns whether a task's client has proposed a commit, and has not been told since that it was aborted.
    fn has_open_proposal(&self, (client, _): Handle) -> bool {
        let Some(proposal) = self.sent.iter().rfind(|sent| sent.client == client && sent.proposes_commit())
        else {
            return false;
        };
        let aborted = Some(Response::Decided(Decision::Abort));
        !self.received.iter().any(|packet| packet.command == proposal.command && packet.response == aborted)
    }

    /// Returns whether a shard has stored a commit that a task's client has proposed.
    pub fn has_committed(&self, (client, _): Handle) -> bool {
        let mut proposals = self.executed.iter().filter(|it| it.client == client && it.proposes_commit());
        proposals.any(|packet| matches!(packet.response, Some(Response::Decided(Decision::Commit(_)))))
    }

    /// Runs a transaction until it proposes to commit, and lets another client's abort arrive first.
    #[track_caller]
    pub fn wound(&mut self, (client, _): Handle) {
        let is_proposal = move |packet: &Packet| packet.client == client && packet.proposes_commit();
        self.hold(is_proposal);
        self.run_until("a transaction proposes to commit", |store| store.sent.iter().any(is_proposal));
        self.release();
        for packet in &self.sent {
            if is_proposal(packet)
                && let Command::Shard(shard, ShardCommand::Decide { start_ts, .. }) = packet.command
            {
                let abort = ShardCommand::Decide { start_ts, proposal: Decision::Abort };
                self.groups.entry(packet.group).or_default().apply(Command::Shard(shard, abort));
            }
        }
        self.case += &format!("Another client has aborted the first attempt of c{}. ", client + 1);
    }

    /// Runs a transaction until it prewrites, and lets another transaction append to `key` first.
    #[track_caller]
    pub fn overtake(&mut self, (client, _): Handle, key: &str) {
        self.hold(move |packet| packet.client == client && packet.command.name() == "Prewrite");
        self.settle();
        self.commit(appending(key));
        self.settle();
        self.release();
        self.case += &format!("{key} was written after the first attempt of c{} had read it. ", client + 1);
    }

    /// Commits a transaction like that of [`begin`](Self::begin), and returns what it has read.
    #[track_caller]
    pub fn commit(&mut self, accesses: Accesses<'_>) -> String {
        let handle = self.begin(accesses);
        self.await_commit(handle);
        self.values(handle)
    }

    /// Returns what a transaction has read, as in `x=[c1 c2] y=[]`.
    pub fn values(&self, handle: Handle) -> String {
        let show =
            |(key, list): (&Key, &Option<Value>)| format!("{key}=[{}]", list.clone().unwrap_or_default());
        self.task(handle).values.iter().map(show).collect::<Vec<_>>().join(" ")
    }

    /// Reads `keys` in a new transaction, and checks the history of all transactions against the isolation
    /// level. No other transaction may be running.
    #[track_caller]
    pub fn check_history(&mut self, keys: &str) {
        let reader = self.begin(reading(keys));
        self.await_commit(reader);
        if let Judgement::Broken(violation) = rules::judge(&self.history, self.config.isolation) {
            self.fail(&violation.rule, &violation.expected, violation.got.trim_end());
        }
        self.check_appends(reader);
    }

    /// Checks that `reader` has seen each append of a committed transaction once, and no other append.
    #[track_caller]
    fn check_appends(&self, reader: Handle) {
        for (handle, task) in &self.tasks {
            let Some((name, appends)) = &task.appends else { continue };
            let expected = usize::from(self.has_committed(*handle));
            for key in appends {
                let Some(list) = self.task(reader).values.get(key) else { continue };
                let list = String::from_utf8_lossy(list.as_deref().unwrap_or_default());
                if list.split_whitespace().filter(|element| element == name).count() != expected {
                    let rule =
                        "a write takes effect once if its transaction has committed, and otherwise never";
                    let expected = format!("{name} {} in {key}", simnet::text::plural(expected, "time"));
                    self.fail(rule, &expected, &self.values(reader));
                }
            }
        }
    }

    /// Executes a command at the directory, without any messages.
    pub fn administer(&mut self, command: DirectoryCommand) {
        self.groups.entry(GroupId::DIRECTORY).or_default().apply(Command::Directory(command));
    }

    pub fn placement(&self) -> &Placement {
        let Machine::Directory(directory) = &self.groups[&GroupId::DIRECTORY] else {
            panic!("no directory yet")
        };
        directory.placement()
    }

    pub fn slots(&self) -> impl Iterator<Item = (GroupId, ShardId, &Slot)> {
        self.groups
            .iter()
            .flat_map(|(group, machine)| machine.slots().map(|(shard, slot)| (*group, shard, slot)))
    }

    /// Calls `change` on every shard, with a new timestamp. This lets a test play the garbage collector.
    #[track_caller]
    pub fn change_shards(&mut self, change: impl Fn(&mut Shard, u64)) {
        let (_, timestamp) = self.timestamp();
        for machine in self.groups.values_mut() {
            let Machine::Storage(slots) = machine else { continue };
            for slot in slots.values_mut() {
                change(&mut slot.shard, timestamp);
            }
        }
    }

    /// Raises the fences of the shards of `names` above all timestamps so far, as a garbage collector would.
    #[track_caller]
    pub fn raise_fences(&mut self, names: &str) {
        let (_, timestamp) = self.timestamp();
        for key in keys(names) {
            let shard = self.config.layout.shard_of(&key);
            let owner = self.placement().assignment(shard).owner;
            if let Some(Machine::Storage(slots)) = self.groups.get_mut(&owner) {
                slots.entry(shard).or_default().shard.fence = timestamp;
            }
        }
    }

    /// Returns the newest stored version of `key`.
    pub fn newest(&self, key: &Key) -> Version {
        let shard = self.config.layout.shard_of(key);
        let serving = self.slots().find(|(_, id, slot)| *id == shard && slot.state == State::Serving);
        let (_, _, slot) = serving.expect("the key's shard is not moving");
        slot.shard.versions.newest_below(key, u64::MAX)
    }

    #[track_caller]
    pub fn expect_no_locks(&self, rule: &str) {
        let locked = self.locked_keys();
        if !locked.is_empty() {
            self.fail(rule, "no locks", &format!("locks on {locked:?}"));
        }
    }

    /// Checks the number of attempts of a transaction that has not asked for more keys.
    #[track_caller]
    pub fn expect_attempts(&self, rule: &str, handle: Handle, expected: usize) {
        let got = self.task(handle).ready_events;
        self.expect(rule, simnet::text::plural(expected, "attempt"), simnet::text::plural(got, "attempt"));
    }

    /// Returns the locked keys of all served shards.
    pub fn locked_keys(&self) -> Vec<Key> {
        let serving = self.slots().filter(|(_, _, slot)| slot.state == State::Serving);
        serving.flat_map(|(_, _, slot)| slot.shard.locks.iter()).map(|(key, _)| key).collect()
    }

    #[track_caller]
    pub fn expect<T: Debug + PartialEq>(&self, rule: &str, expected: T, got: T) {
        if expected != got {
            self.fail(rule, &format!("{expected:?}"), &format!("{got:?}"));
        }
    }

    #[track_caller]
    pub fn fail(&self, rule: &str, expected: &str, got: &str) -> ! {
        let mut lines = vec![got.to_string()];
        if !self.case.is_empty() {
            lines.push(format!("case: {}", self.case));
        }
        lines.push("the latest commands with their responses, oldest first and without repetitions:".into());
        let mut log: Vec<String> = Vec::new();
        for line in
            self.executed.iter().filter(|packet| packet.command.name() != "Query").map(Packet::describe)
        {
            if !log.iter().rev().take(LOGGED_COMMANDS).any(|earlier| *earlier == line) {
                log.push(line);
            }
        }
        lines.extend(log.drain(log.len().saturating_sub(LOGGED_COMMANDS)..));
        panic!("{}", Violation::new(rule, expected, lines.join("\n")))
    }

    fn record(&mut self, output: Output) {
        self.history.push(TimedOutput { at: self.now, node: NodeId(0), output });
    }

    fn running_clients(&self) -> Vec<usize> {
        (0..self.clients.len()).filter(|client| !self.paused.contains(client)).collect()
    }

    /// Delivers a message or, if there is none, advances to the next deadline up to `end`.
    fn step(&mut self, end: Time) -> bool {
        self.deliver_one() || {
            let deadlines =
                self.running_clients().into_iter().filter_map(|client| self.clients[client].deadline());
            deadlines
                .min()
                .filter(|deadline| *deadline <= end)
                .map(|deadline| self.advance(deadline))
                .is_some()
        }
    }

    fn advance(&mut self, now: Time) {
        self.now = self.now.max(now);
        for client in self.running_clients() {
            self.clients[client].advance(self.now);
            self.poll(client);
        }
    }

    fn deliver_one(&mut self) -> bool {
        self.advance(self.now);
        let is_held = |packet: &Packet| self.held.as_ref().is_some_and(|filter| filter(packet));
        let next = self.in_flight.iter().position(|it| !self.paused.contains(&it.client) && !is_held(it));
        let Some(mut packet) = next.and_then(|index| self.in_flight.remove(index)) else { return false };
        if let Some(response) = packet.response.clone() {
            self.received.push(packet.clone());
            self.clients[packet.client].on_response(packet.id, response);
            self.poll(packet.client);
        } else {
            packet.response =
                Some(self.groups.entry(packet.group).or_default().apply(packet.command.clone()));
            self.executed.push(packet.clone());
            self.check_executed(&packet);
            self.in_flight.push_back(packet);
        }
        true
    }

    /// Checks the invariants that a mover's or a collector's command can violate.
    fn check_executed(&mut self, packet: &Packet) {
        match packet.command {
            Command::Move(shard, ..) => self.check_copies(shard),
            Command::Shard(shard, ShardCommand::Fence { safe_point })
                if packet.response == Some(Response::Ok) =>
            {
                let fence = self.fences.entry(shard).or_default();
                *fence = safe_point.max(*fence);
            }
            Command::Shard(_, ShardCommand::Collect { safe_point }) => self.check_fences(safe_point),
            _ => {}
        }
    }

    fn check_copies(&self, shard: ShardId) {
        let slots = self.slots().filter(|(_, id, _)| *id == shard);
        let copies: BTreeMap<GroupId, &State> = slots.map(|(group, _, slot)| (group, &slot.state)).collect();
        let serving = copies.values().filter(|state| ***state == State::Serving).count();
        let frozen = copies.values().filter(|state| ***state == State::Frozen).count();
        if serving > 1 {
            self.fail(rules::ONE_SERVER, &format!("1 group that serves {shard:?}"), &format!("{copies:?}"));
        }
        // A shard has no copy until a client has bootstrapped its first group.
        let is_bootstrapped = (1..=LAYOUT.groups)
            .all(|group| matches!(self.groups.get(&GroupId(group)), Some(Machine::Storage(_))));
        if is_bootstrapped && serving + frozen == 0 {
            let expected = format!("a group that has {shard:?} as Serving or Frozen");
            self.fail(rules::NO_SHARD_LOST, &expected, &format!("{copies:?}"));
        }
    }

    fn check_fences(&self, safe_point: u64) {
        for shard in self.config.layout.all_shards() {
            let fence = self.fences.get(&shard).copied().unwrap_or(0);
            if fence < safe_point {
                let rule = "no shard gets Collect until every shard has acknowledged the fence";
                let expected = format!("a fence of at least {safe_point} at {shard:?}");
                self.fail(rule, &expected, &format!("the highest acknowledged fence there is {fence}"));
            }
        }
    }

    fn poll(&mut self, client: usize) {
        let mut committing = BTreeSet::new();
        while let Some(event) = self.clients[client].poll() {
            match event {
                Event::Ready { task, .. } if committing.contains(&task) => {
                    let rule = "a transaction leaves the phase Ready when it begins to commit";
                    self.fail(rule, "another phase", "Ready again, before any response");
                }
                Event::Send { id, group, command } => {
                    let packet = Packet { client, group, command, response: None, id };
                    self.sent.push(packet.clone());
                    self.in_flight.push_back(packet);
                }
                Event::Ready { task, values } => {
                    let state = self.tasks.entry((client, task)).or_default();
                    state.values = values;
                    state.ready_events += 1;
                    let Some((name, appends)) = &state.appends else { continue };
                    let append = |key: &Key| match state.values.get(key) {
                        Some(Some(list)) => {
                            (key.clone(), Some([list, &b" "[..], name.as_bytes()].concat().into()))
                        }
                        _ => (key.clone(), Some(name.as_str().into())),
                    };
                    self.clients[client].commit(task, appends.iter().map(append).collect());
                    committing.insert(task);
                }
                Event::Finished { task, outcome } => {
                    let state = self.tasks.entry((client, task)).or_default();
                    state.outcome = Some(outcome.clone());
                    let Some((name, _)) = state.appends.clone() else { continue };
                    let list = |(key, list): (&Key, &Option<Value>)| {
                        let text = String::from_utf8_lossy(list.as_deref().unwrap_or_default());
                        (key.to_string(), text.split_whitespace().map(String::from).collect())
                    };
                    let reads = state.values.iter().map(list).collect();
                    self.record(Output::Completed { name, outcome, reads });
                }
                Event::Response { task, response } => {
                    self.tasks.entry((client, task)).or_default().response = Some(response);
                }
                // A canceled request stays in flight, because a real network cannot take it back either.
                _ => {}
            }
        }
    }
}

/// Calls `test` once for each point at which a task can be interrupted. `start` creates a store with that
/// task, and `test` gets them after 0, 1, 2, … messages have been delivered, until there are no more.
pub fn at_every_step(start: impl Fn() -> (Store, Handle), test: impl Fn(&mut Store, Handle)) {
    const MAX_MESSAGES: usize = 1000;
    for count in 0..MAX_MESSAGES {
        let (mut store, handle) = start();
        if !store.deliver(count) {
            return;
        }
        store.case += &format!("c{} is interrupted after {count} messages. ", handle.0 + 1);
        test(&mut store, handle);
    }
    start().0.fail("an undisturbed task ends", &format!("fewer than {MAX_MESSAGES} messages"), "more");
}
