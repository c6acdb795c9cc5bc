//! Part E: the causal store.
//!
//! Most tests call the replicas directly. They never inspect a token or an update, but record a history and
//! check it.
//!
//! `run.write(C1, first, 'x', 1)` is c1's `w(x,1)` at the replica `first`. Its update reaches another replica
//! only through `run.deliver_update_of(1, other)`, which identifies the write by its value. After each write
//! and delivery, a new session reads at that replica every key that has been written so far, so the history
//! shows what is visible there.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.
//!
//! `expect_well_formed` checks the limits that the opening comment of `src/examples.rs` states: at most 7
//! operations, none pending, writes of distinct values other than 0, and no overlap within a session.

mod orders;
mod repeated_values;
mod shrinking;

use replication::causal::{CausalReplica, Token, Update};
use replication::examples;
use replication::history::{INITIAL, Key, Operation, Value};
use replication::rules::{CONVERGENCE, Model, coverage_goal};
use replication::setup::{CausalSetup, Protocol};
use simnet::lab::TestCase;
use simnet::random::Purpose;
use simnet::{Campaign, Chance, Judgement, Random, Violation, rule, this_test};
use std::collections::{BTreeMap, BTreeSet};

const C1: u32 = 1;
const C2: u32 = 2;
const C3: u32 = 3;

const R1: usize = 1;
const R2: usize = 2;
const R3: usize = 3;
const R4: usize = 4;

const STICKY: &str = "a replica serves a session that has used no other replica";
const CAUGHT_UP: &str = "a replica serves a session once it has all updates that the session could depend on";
const VISIBLE: &str =
    "an update replaces the older values of its key once it and all earlier updates have arrived";

/// The number of the first session with which a test inspects a replica.
const FIRST_OBSERVER: u32 = 10;

#[derive(Default)]
struct Session {
    token: Token,
    used_replicas: BTreeSet<usize>,
    /// The number of updates that existed when the session's previous operation completed.
    existing_updates: usize,
}

struct Write {
    session: u32,
    key: Key,
    value: Value,
    origin: usize,
    update: Update,
    /// The replicas that have created or received the update.
    holders: BTreeSet<usize>,
}

/// The replicas, the sessions, and the history so far. Replicas are numbered from 1, as their names are.
struct Run {
    replicas: BTreeMap<usize, CausalReplica>,
    sessions: BTreeMap<u32, Session>,
    /// All writes, oldest first. Each has a value of its own.
    writes: Vec<Write>,
    history: Vec<Operation>,
    /// What the latest inspection of each replica has returned.
    observed: BTreeMap<usize, BTreeMap<Key, Value>>,
    next_observer: u32,
    log: Vec<String>,
    violation: Option<Violation>,
}

impl Run {
    fn with_replicas(replicas: usize) -> Self {
        Run {
            replicas: (1..=replicas)
                .map(|number| (number, CausalReplica::new(number - 1, replicas)))
                .collect(),
            sessions: BTreeMap::new(),
            writes: Vec::new(),
            history: Vec::new(),
            observed: BTreeMap::new(),
            next_observer: FIRST_OBSERVER,
            log: Vec::new(),
            violation: None,
        }
    }

    fn read(&mut self, session: u32, replica: usize, key: Key) -> Option<Value> {
        let mut token = self.sessions.entry(session).or_default().token.clone();
        let Some(value) = self.replicas[&replica].read(key, &mut token) else {
            self.record_wait(session, replica, &format!("r({key})"));
            return None;
        };
        self.record(Operation::read(session, key, value, self.next_time()), replica, token);
        Some(value)
    }

    fn write(&mut self, session: u32, replica: usize, key: Key, value: Value) {
        let mut token = self.sessions.entry(session).or_default().token.clone();
        match self.replica(replica).write(key, value, &mut token) {
            Some(update) => {
                let holders = BTreeSet::from([replica]);
                self.writes.push(Write { session, key, value, origin: replica, update, holders });
                self.record(Operation::write(session, key, value, self.next_time()), replica, token);
            }
            None => self.record_wait(session, replica, &format!("w({key},{value})")),
        }
        self.inspect(replica);
    }

    /// Delivers the update of the write of `value`, unless there is none or `replica` has created it.
    fn deliver_update_of(&mut self, value: Value, replica: usize) {
        let Some(write) = self.writes.iter_mut().find(|write| write.value == value) else { return };
        if write.origin == replica {
            return;
        }
        self.log.push(format!("r{replica} receives the update of w({},{value})", write.key));
        write.holders.insert(replica);
        let update = write.update.clone();
        self.replica(replica).receive(update);
        self.inspect(replica);
    }

    fn replica(&mut self, number: usize) -> &mut CausalReplica {
        self.replicas.get_mut(&number).expect("the replica exists")
    }

    fn next_time(&self) -> std::ops::Range<u64> {
        let start = 2 * self.history.len() as u64;
        start..start + 1
    }

    fn record(&mut self, operation: Operation, replica: usize, token: Token) {
        if operation.session < FIRST_OBSERVER {
            self.log.push(format!("{operation} at r{replica}"));
        }
        self.history.push(operation);
        let session = self.sessions.entry(operation.session).or_default();
        session.token = token;
        session.used_replicas.insert(replica);
        session.existing_updates = self.writes.len();
    }

    /// Checks that `replica` was allowed to make `session` wait.
    fn record_wait(&mut self, session: u32, replica: usize, request: &str) {
        self.log.push(format!("c{session}'s {request} must wait at r{replica}"));
        let state = &self.sessions[&session];
        let rule = if state.used_replicas.iter().all(|used| *used == replica) {
            STICKY
        } else if self.complete_prefix(replica).len() >= state.existing_updates {
            CAUGHT_UP
        } else {
            return;
        };
        self.violate(rule, format!("a result for c{session}'s {request} at r{replica}"), "None".to_owned());
    }

    /// Returns the writes before the first one whose update `replica` lacks.
    fn complete_prefix(&self, replica: usize) -> &[Write] {
        let length = self.writes.iter().take_while(|write| write.holders.contains(&replica)).count();
        &self.writes[..length]
    }

    /// Returns what new sessions read at `replica`, for each key that has been written.
    fn values_at(&self, replica: usize) -> BTreeMap<Key, Value> {
        let keys: BTreeSet<Key> = self.writes.iter().map(|write| write.key).collect();
        let value_of = |key| Some((key, self.replicas[&replica].read(key, &mut Token::default())?));
        keys.into_iter().filter_map(value_of).collect()
    }

    /// Adds the reads of a new session at `replica` to the history, if its values have changed, and checks
    /// visibility.
    fn inspect(&mut self, replica: usize) {
        let values = self.values_at(replica);
        if self.observed.get(&replica) != Some(&values) {
            let observer = self.next_observer;
            self.next_observer += 1;
            self.log.push(format!("  a new session, c{observer}, reads {values:?} at r{replica}"));
            // After the first pass, the session's causal past has all visible writes.
            for &key in values.keys().chain(values.keys()) {
                self.read(observer, replica, key);
            }
        }

        if let Some(write) = self.invisible_write(replica, &values) {
            let expected = format!(
                "r{replica} returns the value of w({},{}), or of a write that is not in its causal past",
                write.key, write.value
            );
            self.violate(VISIBLE, expected, format!("a new session reads {values:?}"));
        }
        self.observed.insert(replica, values);
    }

    /// Returns a write that `replica` must have applied, although `values` has an older value for its key:
    /// the initial one, or that of an earlier write of the same session.
    fn invisible_write(&self, replica: usize, values: &BTreeMap<Key, Value>) -> Option<&Write> {
        self.complete_prefix(replica).iter().enumerate().find_map(|(index, write)| {
            let value = values.get(&write.key).copied().unwrap_or(INITIAL);
            let is_overwritten = self.writes[..index]
                .iter()
                .any(|earlier| earlier.value == value && earlier.session == write.session);
            if value == INITIAL || is_overwritten { Some(write) } else { None }
        })
    }

    fn violate(&mut self, rule: &str, expected: String, got: String) {
        if self.violation.is_none() {
            let got = format!("{got}\nafter these steps:\n  {}", self.log.join("\n  "));
            self.violation = Some(Violation::new(rule, expected, got));
        }
    }

    fn check_history(&mut self) {
        if let Judgement::Broken(Violation { rule, expected, got }) = Model::Causal.check(&self.history) {
            self.violate(&rule, expected, got);
        }
    }

    /// Delivers the remaining updates, newest first, lets every session read everywhere, and returns the
    /// first violation.
    fn finish(mut self) -> Option<Violation> {
        self.check_history();
        let replicas: Vec<usize> = self.replicas.keys().copied().collect();
        for &replica in &replicas {
            let missing = self.writes.iter().rev().filter(|write| !write.holders.contains(&replica));
            for value in missing.map(|write| write.value).collect::<Vec<_>>() {
                self.deliver_update_of(value, replica);
            }
        }

        let expected = self.values_at(1);
        for &replica in &replicas {
            let got = self.values_at(replica);
            if got != expected {
                let expected = format!("r{replica} returns the values of r1, {expected:?}");
                self.violate(CONVERGENCE, expected, format!("r{replica} returns {got:?}"));
            }
        }
        self.check_history();

        let sessions: Vec<u32> = self.sessions.range(..FIRST_OBSERVER).map(|(session, _)| *session).collect();
        for session in sessions {
            for (&replica, &key) in replicas.iter().zip(expected.keys().cycle()) {
                self.read(session, replica, key);
            }
        }
        self.check_history();
        self.violation
    }

    /// Panics unless the history is causally consistent, no request has waited without a reason, and the
    /// replicas converge once all updates have arrived.
    #[track_caller]
    fn expect_causal_and_convergent(self) {
        if let Some(violation) = self.finish() {
            panic!("{violation}");
        }
    }
}

/// Returns all orders of `items`.
fn permutations<T: Copy>(items: &[T]) -> Vec<Vec<T>> {
    let mut order: Vec<usize> = (0..items.len()).collect();
    let mut all = Vec::new();
    loop {
        all.push(order.iter().map(|index| items[*index]).collect());
        if !orders::next_permutation(&mut order) {
            return all;
        }
    }
}

/// Returns every order of 3 replicas, so that a test can try each replica in each role.
fn role_assignments() -> Vec<[usize; 3]> {
    permutations(&[R1, R2, R3]).iter().map(|order| [order[0], order[1], order[2]]).collect()
}

/// c1 and c2 each use only one replica, and the replicas are partitioned. The final check fails if any of
/// their requests had to wait, because a sticky session cannot be ahead of its replica.
#[test]
fn part_e_sticky_client_is_served_during_a_partition() {
    for [first, second, _] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.read(C1, first, 'x');
        for value in [5, 3, 8] {
            run.write(C1, first, 'x', value);
            run.write(C2, second, 'x', value + 10);
            run.write(C2, second, 'y', value + 20);
            run.read(C1, first, 'x');
            run.read(C2, second, 'x');
        }

        // An update that cannot be applied yet does not block the replica either.
        let last_value_of_c2 = 28;
        run.deliver_update_of(last_value_of_c2, first);
        run.write(C1, first, 'y', 40);
        run.read(C1, first, 'y');
        run.read(C3, first, 'z');

        run.expect_causal_and_convergent();
    }

    // The checker for histories needs distinct values, so this case is tested by itself.
    let replica_count = 2;
    let mut replicas = [0, 1].map(|index| CausalReplica::new(index, replica_count));
    let mut token = Token::default();
    for value in [7, 7, 0, u64::MAX, 7, 0] {
        let update = replicas[0].write('x', value, &mut token);
        rule::expect_that(STICKY, "an update", update.is_some(), &update);
        replicas[1].receive(update.expect("there is an update"));

        for replica in &replicas {
            let rule = "a session reads its own latest write, also of a repeated value or of 0";
            rule::expect(rule, Some(value), replica.read('x', &mut token.clone()));
        }
    }
}

/// An update reaches a replica before a write in its causal past does. After each delivery, a new session
/// reads every written key there. If it sees the update without that write, the history is not causally
/// consistent.
#[test]
fn part_e_update_waits_for_its_dependencies() {
    // The dependency is an earlier write of the same session: y = 2 must wait for x = 1.
    for [origin, receiver, _] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C1, origin, 'x', 1);
        run.write(C1, origin, 'y', 2);
        run.deliver_update_of(2, receiver);

        run.expect_causal_and_convergent();
    }

    // The dependency is a write of another replica, which the session has read: y = 2 must wait for x = 1.
    for [first, second, third] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C1, first, 'x', 1);
        run.deliver_update_of(1, second);
        run.read(C2, second, 'x');
        run.write(C2, second, 'y', 2);
        run.deliver_update_of(2, third);

        run.expect_causal_and_convergent();
    }

    // The receiver has an earlier update of the first replica, and as many of its own as it lacks. So
    // counting updates is not enough: y = 4 must wait for x = 2.
    for [first, second, third] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C1, first, 'x', 1);
        run.write(C1, first, 'x', 2);
        run.write(C3, third, 'z', 3);
        run.deliver_update_of(1, second);
        run.deliver_update_of(2, second);
        run.deliver_update_of(1, third);
        run.read(C2, second, 'x');
        run.write(C2, second, 'y', 4);
        run.deliver_update_of(4, third);

        run.expect_causal_and_convergent();
    }
}

/// c1 writes the values 1 to 5 at r1, r3 and r4. Their updates reach r2 in every possible order, with
/// duplicates. r2 must apply each one once, and only after all earlier ones.
#[test]
fn part_e_updates_are_applied_once_in_any_arrival_order() {
    for arrivals in permutations(&[1, 2, 3, 4, 5]) {
        // Each write depends on the previous one.
        let mut run = Run::with_replicas(4);
        for (value, (origin, key)) in (1..).zip([(R3, 'x'), (R1, 'y'), (R1, 'x'), (R4, 'z'), (R3, 'y')]) {
            for earlier in 1..value {
                run.deliver_update_of(earlier, origin);
            }
            run.write(C1, origin, key, value);
        }

        for (position, &value) in arrivals.iter().enumerate() {
            run.deliver_update_of(value, R2);
            // The later half of the updates that have arrived so far arrives again.
            for &duplicate in &arrivals[position / 2..=position] {
                run.deliver_update_of(duplicate, R2);
            }
            run.read(C1, R2, 'x');
        }

        // If r2 has counted a duplicate as a new update, it mishandles these two in the final check.
        run.write(C1, R3, 'z', 6);
        run.write(C1, R3, 'x', 7);

        run.expect_causal_and_convergent();
    }
}

/// c2 reads x and then overwrites it with 1. The final check delivers all updates, and every replica must
/// then return 1, so a write needs a timestamp above all that its replica has applied.
#[test]
fn part_e_overwrite_wins_on_every_replica() {
    // The replica of the overwrite has executed fewer writes than that of the overwritten value.
    for [busy, idle, _] in role_assignments() {
        let mut run = Run::with_replicas(3);

        for value in [9, 8, 7, 6] {
            run.write(C1, busy, 'x', value);
            run.deliver_update_of(value, idle);
        }
        run.read(C2, idle, 'x');
        run.write(C2, idle, 'x', 1);

        run.expect_causal_and_convergent();
    }

    // The update that arrives last is older than the overwritten one.
    for [busy, slow, idle] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C3, slow, 'y', 5);
        for value in [9, 8, 7] {
            run.write(C1, busy, 'x', value);
            run.deliver_update_of(value, idle);
        }
        run.deliver_update_of(5, idle);
        run.read(C2, idle, 'x');
        run.write(C2, idle, 'x', 1);

        run.expect_causal_and_convergent();
    }

    // Concurrent writes arrive in different orders. Any of them may win, but the same one on every replica.
    for [first, second, third] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C1, first, 'x', 1);
        run.write(C2, second, 'x', 2);
        run.write(C3, third, 'x', 3);

        run.expect_causal_and_convergent();
    }
}

/// A session moves to a replica that lacks a write which the session has performed or read. That replica may
/// make a read wait, but if it returns an older value, the history is not causally consistent.
#[test]
fn part_e_read_your_writes_and_monotonic_reads() {
    // Read your writes: c1 reads at `second`, which lacks its latest write both times. The write of c2 there
    // does not make up for it.
    for [first, second, _] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C1, first, 'x', 1);
        run.read(C1, second, 'x');
        run.deliver_update_of(1, second);
        run.write(C1, first, 'x', 2);
        run.write(C2, second, 'y', 3);
        run.read(C1, second, 'x');

        run.expect_causal_and_convergent();
    }

    // Monotonic reads: c2 has read y = 2, and moves to `third`, which receives at most the earlier x = 1. A
    // read that `third` answers, such as that of the unwritten z, must not remove y = 2 from c2's token.
    for [first, second, third] in role_assignments() {
        let mut run = Run::with_replicas(3);

        run.write(C1, first, 'x', 1);
        run.write(C1, first, 'y', 2);
        run.deliver_update_of(1, second);
        run.deliver_update_of(2, second);
        run.read(C2, second, 'y');
        run.read(C2, third, 'y');
        run.read(C2, third, 'x');
        run.read(C2, third, 'z');
        run.read(C2, third, 'x');
        run.deliver_update_of(1, third);
        run.read(C2, third, 'y');

        run.expect_causal_and_convergent();
    }
}

/// A session has written or read x = 1, and then writes 2 at a replica that lacks that update. The replica
/// may make the write wait. If it does not, no replica may show the 2 without the 1, or let the 1 overwrite
/// it.
#[test]
fn part_e_monotonic_writes_and_writes_follow_reads() {
    // The session that does not move writes z = 9 first. A counter at `first` then gives x = 1 a higher
    // timestamp than `second` would give to its own first write.
    for key in ['x', 'y'] {
        // Monotonic writes: c1 has written x = 1. It writes again once `second` has caught up.
        for [first, second, third] in role_assignments() {
            let mut run = Run::with_replicas(3);

            run.write(C2, first, 'z', 9);
            run.write(C1, first, 'x', 1);
            run.write(C1, second, key, 2);
            run.deliver_update_of(2, third);
            run.deliver_update_of(9, second);
            run.deliver_update_of(1, second);
            run.write(C1, second, key, 3);

            run.expect_causal_and_convergent();
        }

        // Writes follow reads: c2 has read x = 1.
        for [first, second, third] in role_assignments() {
            let mut run = Run::with_replicas(3);

            run.write(C1, first, 'z', 9);
            run.write(C1, first, 'x', 1);
            run.read(C2, first, 'x');
            run.write(C2, second, key, 2);
            run.deliver_update_of(2, third);

            run.expect_causal_and_convergent();
        }
    }
}

/// One session performs 400 writes, each at the next replica, and every update arrives at once. The encoded
/// size of an update or a token may depend on the number of replicas, but not on the number of writes.
#[test]
fn part_e_metadata_does_not_grow_with_the_history() {
    for count in [2, 3, 7] {
        let fixed_bytes = 64;
        let bytes_per_replica = 32;
        let limit = fixed_bytes + bytes_per_replica * count;
        let mut replicas: Vec<CausalReplica> =
            (0..count).map(|index| CausalReplica::new(index, count)).collect();
        let mut token = Token::default();

        for (index, key) in (0..400).zip(('a'..='z').cycle()) {
            let origin = index % count;
            let value = index as u64 + 1;
            let update = replicas[origin].write(key, value, &mut token);
            rule::expect_that(CAUGHT_UP, "an update", update.is_some(), &update);
            let update = update.expect("there is an update");

            for receiver in (0..count).filter(|receiver| *receiver != origin) {
                replicas[receiver].receive(update.clone());
            }
            let next_replica = &replicas[(origin + 1) % count];
            rule::expect(VISIBLE, Some(value), next_replica.read(key, &mut token));

            for (name, bytes) in [("update", postcard::to_vec(&update)), ("token", postcard::to_vec(&token))]
            {
                let bytes = bytes.expect("postcard should be able to encode it").len();
                let expected = format!(
                    "at most {limit} bytes in the {name} of write {}, with {count} replicas",
                    index + 1
                );
                rule::expect_that("updates and tokens have a bounded size", &expected, bytes <= limit, bytes);
            }
        }
    }
}

#[derive(Clone, Copy)]
enum Action {
    Read { session: u32, replica: usize, key: Key },
    Write { session: u32, replica: usize, key: Key, value: Value },
    Deliver { value: Value, replica: usize },
}

fn random_actions(replicas: usize, random: &mut Random) -> Vec<Action> {
    let keys = &['x', 'y', 'z'][..random.between(1..4) as usize];
    let moves = Chance::percent(*random.pick(&[10, 40, 100]));
    let mut values = Vec::new();
    let mut actions = Vec::new();
    for index in 1..=60 {
        let session = random.between(1..5) as u32;
        let key = *random.pick(keys);
        let any_replica = random.between(0..replicas as u64) as usize + 1;
        let replica = if random.happens(moves) { any_replica } else { session as usize % replicas + 1 };
        actions.push(match random.between(0..10) {
            0..5 if !values.is_empty() => {
                Action::Deliver { value: *random.pick(&values), replica: any_replica }
            }
            0..8 => Action::Read { session, replica, key },
            _ => {
                // The values are distinct, and a later one may be lower.
                let value = index * 37 % 101;
                values.push(value);
                Action::Write { session, replica, key, value }
            }
        });
    }
    actions
}

fn replay(replicas: usize, actions: &[Action]) -> Option<Violation> {
    let mut run = Run::with_replicas(replicas);
    for &action in actions {
        match action {
            Action::Read { session, replica, key } => {
                run.read(session, replica, key);
            }
            Action::Write { session, replica, key, value } => run.write(session, replica, key, value),
            Action::Deliver { value, replica } => run.deliver_update_of(value, replica),
        }
    }
    run.finish()
}

/// In random schedules and in storms, every history must be causally consistent, and the replicas must
/// converge once they have all updates.
#[test]
fn part_e_causal_and_convergent_in_any_storm() {
    // Random schedules of 1 to 6 replicas, in which every write has a value of its own.
    for seed in 0..1_000 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let replicas = *random.pick(&[1, 2, 2, 3, 3, 3, 4, 6]);
        let actions = random_actions(replicas, random);
        if let Some(violation) = replay(replicas, &actions) {
            panic!("{}", shrinking::shrink(actions, violation, |actions| replay(replicas, actions)));
        }
    }

    // Short random schedules in which writes repeat values. A history passes if some choice of the write that
    // each read has observed makes it causally consistent.
    let schedule_count = 5_000;
    repeated_values::check_schedules(schedule_count);

    // Storms, in some of which a session has to wait for a replica that is behind.
    Campaign::new(this_test!())
        .seeds(300)
        .reaching(&[coverage_goal::SESSION_WAITS])
        .firing(&["drop", "duplicate", "partition", "slow"])
        .run(|trial| replication::storm(Protocol::Causal, trial));

    // Storms after which the replicas must converge, although the clients have stopped during the faults.
    Campaign::new(this_test!()).seeds(200).run(|trial| {
        let case = TestCase::<CausalSetup>::from_seed(trial.seed);
        case.check_convergence(case.begin(trial))
    });
}

/// The adversarial search chooses every delivery itself. It fails the test if it finds a run of the causal
/// store that violates an invariant, such as causal consistency.
#[test]
fn part_e_search_finds_no_violation() {
    // A replica that ignores dependencies on a third replica fails only about once in 300,000 events.
    let max_events = 1_000_000;
    replication::search(Protocol::Causal, this_test!(), max_events);
}

/// The provided checker must accept your example as causally consistent, although none of its permutations is
/// a legal order that preserves session order.
#[test]
fn part_e_example_is_causal_but_not_sequential() {
    let history = examples::causal_but_not_sequential();
    orders::expect_well_formed(&history);

    if let Judgement::Broken(violation) = Model::Causal.check(&history) {
        panic!("{violation}");
    }
    orders::expect_no_order("the example is not sequentially consistent", &history, orders::session_order);
}
