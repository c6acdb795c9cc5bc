//! Part E: moving shards between groups while transactions run.
//!
//! `shard_with` takes the versions as `(key, commit_ts, value)`, where `None` is a tombstone, and then the
//! locks as `(key, start_ts)`. `rows` prints a version as `x@10=red`. `slot` takes the epoch, the state and
//! the data, and a command of a move is paired with its epoch.
//!
//! In a `Store`, every transaction has a client of its own, and the clients are named `c1`, `c2`, … in the
//! order in which they start. `appending("x y")` is a transaction that reads the lists `x` and `y` and
//! appends its client's name to them, so `x=[c1 c2]` lists the writers of `x`. `begin` starts a transaction,
//! and `commit` also runs it to its end and returns what it has read. The keys `x`, `y`, `z` and `c` are in 4
//! different shards.
//!
//! `at_every_step` repeats a scenario with the task interrupted after 0, 1, 2, … messages. `check_history`
//! checks invariant 4, and that the appends of exactly the committed transactions have taken effect, once
//! each. `await_balance` waits until all moves have finished, and checks that only a shard's owner has a copy
//! of it. The harness checks the invariants 1 and 2 after every command of a mover.

mod harness;

use harness::{
    Handle, LAYOUT, MOMENT, Store, appending, at_every_step, contents, holder, keys, reading, shard_with,
    writes,
};
use shards::balance::plan;
use shards::message::DirectoryCommand::{BeginMove, Join, Leave};
use shards::message::{Command, Cursor, Decision, Lock, MoveCommand, Page, Response, ShardCommand};
use shards::migration::{Slot, State};
use shards::placement::Move;
use shards::rules::{self, coverage_goal};
use shards::shard::Shard;
use shards::transaction::{Isolation, Outcome};
use shards::{GroupId, ShardId};
use simnet::rule::expect;
use simnet::{Campaign, StateMachine, this_test};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A page size with which every page has one row.
const ONE_ROW: u32 = 1;
/// A page size with which one page has the whole shard.
const WHOLE_SHARD: u32 = u32::MAX;

/// Returns a shard in which every field has something to lose.
fn full_shard() -> Shard {
    let versions = [
        ("w", 3, Some("")),
        ("x", 2, Some("old")),
        ("x", 10, Some("red")),
        ("x", 12, None),
        ("y", 12, Some("red")),
    ];
    let mut shard = shard_with(&versions, &[("y", 20)]);
    shard.locks.insert("z".into(), Lock { holder: holder(6), value: None });
    shard.decisions.extend([
        (4, Decision::Abort),
        (6, Decision::Commit(30)),
        (11, Decision::Commit(12)),
        (13, Decision::Abort),
    ]);
    shard.fence = 8;
    shard.safe_point = 5;
    shard
}

fn slot(epoch: u64, state: State, shard: Shard) -> Slot {
    let mut slot = Slot::default();
    slot.epoch = epoch;
    slot.state = state;
    slot.shard = shard;
    slot
}

/// Returns the pages of [`full_shard`], with one row each.
fn pages() -> Vec<Page> {
    pages_of(&full_shard(), ONE_ROW)
}

fn pages_of(shard: &Shard, max_bytes: u32) -> Vec<Page> {
    let first = shard.page(Cursor::Start, max_bytes);
    std::iter::successors(Some(first), |page| Some(shard.page(page.next.clone()?, max_bytes))).collect()
}

/// Returns a slot in each state, with the given epoch.
fn slots_in_every_state(epoch: u64) -> [Slot; 4] {
    let other_data = shard_with(&[("stale", 1, Some("old"))], &[("stale", 2)]);
    [
        slot(epoch, State::Serving, full_shard()),
        slot(epoch, State::Frozen, full_shard()),
        slot(epoch, State::Installing(Cursor::Lock("y".into())), other_data),
        slot(epoch, State::Absent, Shard::default()),
    ]
}

fn install(page: &Page) -> MoveCommand {
    MoveCommand::Install(Box::new(page.clone()))
}

fn describe(slot: &Slot) -> String {
    format!("{:?} in epoch {} with {}", slot.state, slot.epoch, contents(&slot.shard)).replace('"', "")
}

/// Executes `command` in `epoch`, and checks the response and the slot afterwards.
#[track_caller]
fn check_step(
    rule: &str,
    slot: &mut Slot,
    (epoch, command): (u64, MoveCommand),
    response: Response,
    after: &Slot,
) {
    let rule = format!("{rule}; the command has epoch {epoch}, and the slot had epoch {}", slot.epoch);
    let got = slot.migrate(epoch, command);
    expect(&rule, describe(after), describe(slot));
    expect(&rule, response, got);
}

#[test]
fn part_e_frozen_shard_executes_nothing() {
    for (old_epoch, epoch) in [(2, 3), (0, 1), (2, 9)] {
        for shard in [full_shard(), Shard::default()] {
            let mut source = slot(old_epoch, State::Serving, shard.clone());
            let frozen = slot(epoch, State::Frozen, shard);
            for rule in ["Freeze takes the epoch and keeps the data", "a duplicate Freeze is acknowledged"] {
                check_step(rule, &mut source, (epoch, MoveCommand::Freeze), Response::Ok, &frozen);
            }
        }
    }

    let commands = [
        ShardCommand::Read { start_ts: 30, key: "x".into() },
        ShardCommand::Prewrite { start_ts: 30, primary: "a".into(), writes: writes(&[("a", None)]) },
        ShardCommand::Validate { start_ts: 30, commit_ts: 31, keys: keys("x") },
        ShardCommand::Decide { start_ts: 20, proposal: Decision::Abort },
        ShardCommand::Status { start_ts: 11 },
        ShardCommand::Resolve { start_ts: 20, decision: Decision::Abort },
        ShardCommand::Fence { safe_point: 9 },
        ShardCommand::Collect { safe_point: 8 },
    ];
    for mut slot in slots_in_every_state(3) {
        if slot.state == State::Serving {
            continue;
        }
        let before = describe(&slot);
        for command in &commands {
            let rule = format!("a slot that is {:?} rejects {command:?}", slot.state);
            expect(&rule, Response::WrongGroup, slot.serve(command.clone()));
            expect(&rule, &before, &describe(&slot));
        }
    }
}

#[test]
fn part_e_deleted_shard_keeps_its_epoch() {
    let mut source = slot(3, State::Frozen, full_shard());
    let deleted = slot(3, State::Absent, Shard::default());
    for rule in ["Delete discards the data and keeps the epoch", "a duplicate Delete is acknowledged"] {
        check_step(rule, &mut source, (3, MoveCommand::Delete), Response::Ok, &deleted);
    }
    let rule = "a slow mover's Freeze learns that the shard has been deleted";
    check_step(rule, &mut source, (3, MoveCommand::Freeze), Response::Deleted, &deleted);
}

/// A group without the shard receives its pages in epoch 1. Before each page that it needs, all other pages
/// arrive.
#[test]
fn part_e_shard_is_served_after_its_last_page() {
    let epoch = 1;
    let pages = pages();
    let mut destination = Slot::default();
    for (index, needed) in pages.iter().enumerate() {
        for (other, page) in pages.iter().enumerate().filter(|(other, _)| *other != index) {
            let rule = format!(
                "while page {index} is needed, page {other} is ignored and the needed one is requested"
            );
            expect(&rule, Response::NextPage(needed.from.clone()), destination.migrate(epoch, install(page)));
            expect(&rule, &State::Installing(needed.from.clone()), &destination.state);
        }
        let expected = needed.next.clone().map_or(Response::Ok, Response::NextPage);
        let rule = format!("page {index} of {} is installed in its turn", pages.len());
        expect(rule, expected, destination.migrate(epoch, install(needed)));
    }
    let rule = "after the last page, the destination serves an exact copy of the shard";
    expect(rule, describe(&slot(epoch, State::Serving, full_shard())), describe(&destination));

    // A later move replaces whatever the slot had, with pages of any size.
    let old_epoch = 2;
    let new_epoch = 7;
    let mut empty_shard = Shard::default();
    empty_shard.fence = 9;
    empty_shard.safe_point = 7;
    for shard in [full_shard(), empty_shard] {
        for max_bytes in [ONE_ROW, 70, 150, WHOLE_SHARD] {
            // The group has taken no part in the moves with the epochs 3 to 6.
            for mut destination in slots_in_every_state(old_epoch) {
                let rule = format!(
                    "pages of {max_bytes} bytes in epoch 7 replace a slot that was {} with an exact copy",
                    describe(&destination)
                );
                for page in pages_of(&shard, max_bytes) {
                    let expected = page.next.clone().map_or(Response::Ok, Response::NextPage);
                    expect(&rule, expected, destination.migrate(new_epoch, install(&page)));
                }
                expect(
                    &rule,
                    describe(&slot(new_epoch, State::Serving, shard.clone())),
                    describe(&destination),
                );
            }
        }
    }

    // The second page of that move arrives before the first.
    let empty = slot(new_epoch, State::Installing(Cursor::Start), Shard::default());
    for mut destination in slots_in_every_state(old_epoch) {
        let rule = "any page with a higher epoch begins a new installation, which needs the first page";
        check_step(
            rule,
            &mut destination,
            (new_epoch, install(&pages[1])),
            Response::NextPage(Cursor::Start),
            &empty,
        );
    }
}

/// The destination has installed the shard, and its data has changed since. Then each page of the same move
/// arrives again.
#[test]
fn part_e_duplicate_page_does_not_undo_later_writes() {
    let epoch = 1;
    let serving =
        slot(epoch, State::Serving, shard_with(&[("x", 10, Some("red")), ("y", 25, Some("new"))], &[]));
    for page in pages().iter().chain([&full_shard().page(Cursor::Start, WHOLE_SHARD)]) {
        let rule = "a page that arrives after the installation is acknowledged and ignored";
        check_step(rule, &mut serving.clone(), (epoch, install(page)), Response::Ok, &serving);
    }

    let mut fenced = serving.clone();
    fenced.shard.fence = 40;
    fenced.shard.safe_point = 30;
    for page in pages() {
        let rule = "a page that arrives after the installation does not lower the fence or the safe point";
        check_step(rule, &mut fenced.clone(), (epoch, install(&page)), Response::Ok, &fenced);
    }
}

#[test]
fn part_e_commands_of_earlier_moves_change_nothing() {
    let whole_shard = full_shard().page(Cursor::Start, WHOLE_SHARD);
    let mut commands = vec![MoveCommand::Freeze, MoveCommand::Delete, install(&whole_shard)];
    commands.extend(pages().iter().map(install));
    for current in slots_in_every_state(4) {
        let check_ignored = |why: &str, epoch: u64, command: &MoveCommand| {
            let name = Command::Move(ShardId(0), epoch, command.clone()).name();
            let rule = format!("{why} {name} has no effect on a slot that is {:?}", current.state);
            check_step(&rule, &mut current.clone(), (epoch, command.clone()), Response::StaleEpoch, &current);
        };
        for command in &commands {
            check_ignored("a delayed", 3, command);
            check_ignored("a delayed", 1, command);
        }
        // A later epoch gets `StaleEpoch` too if the slot cannot execute the command: `Delete` needs the
        // `Freeze` of its own move, and `Freeze` needs a shard that is being served.
        check_ignored("a premature", 5, &MoveCommand::Delete);
        if current.state != State::Serving {
            check_ignored("a premature", 5, &MoveCommand::Freeze);
        }

        let mut after = current.clone();
        after.migrate(4, MoveCommand::Freeze);
        expect("a Freeze with the slot's own epoch changes nothing", describe(&current), describe(&after));
    }
}

/// Returns a store in which `x` and `y` have been written 4 times, `g2` has left, and a mover has started.
fn with_mover() -> (Store, Handle) {
    with_mover_and_page_bytes(ONE_ROW)
}

fn with_mover_and_page_bytes(page_bytes: u32) -> (Store, Handle) {
    let mut store = Store::new(Isolation::Serializable);
    for _ in 0..4 {
        store.commit(appending("x y"));
    }
    store.run_for(MOMENT);
    store.administer(Leave(GroupId(2)));
    store.config.page_bytes = page_bytes;
    let mover = store.spawn(|client| client.start_mover(POLL_INTERVAL));
    (store, mover)
}

/// Runs until the placement is balanced, and checks that only each shard's owner has a copy of it.
#[track_caller]
fn await_balance(store: &mut Store) {
    store.run_until("movers balance the placement", |store| store.placement().is_balanced());
    for shard in LAYOUT.all_shards() {
        let copies = store.slots().filter(|(_, id, slot)| *id == shard && slot.state != State::Absent);
        let copies: Vec<_> = copies.map(|(group, _, slot)| (group, slot.state.clone())).collect();
        let rule = format!("when the moves have finished, only the owner of {shard:?} has a copy of it");
        store.expect(&rule, vec![(store.placement().assignment(shard).owner, State::Serving)], copies);
    }
}

/// Calls `run`, in which `mover` balances the placement, and checks that no time passes. Messages take no time, so
/// the clock advances only if the mover pauses. It may do so only if the directory has already sent it a balanced
/// placement.
#[track_caller]
fn check_no_pause(store: &mut Store, mover: Handle, run: impl FnOnce(&mut Store)) {
    let may_be_idle = store.executed.iter().any(|packet| match &packet.response {
        Some(Response::Placement(placement)) => packet.client == mover.0 && placement.is_balanced(),
        _ => false,
    });
    let start = store.now;

    run(store);

    let pause = store.now - start;
    if !may_be_idle && !pause.is_zero() {
        let rule = "a mover does not pause while moves remain, even if another mover was ahead of it";
        store.fail(rule, "no pause", &format!("c{} paused for {pause:?} in total", mover.0 + 1));
    }
}

/// Checks the size of every page that a mover has requested.
#[track_caller]
fn check_page_sizes(store: &Store) {
    for packet in &store.sent {
        if let Command::Move(_, _, MoveCommand::Fetch { max_bytes, .. }) = packet.command {
            store.expect("each Fetch asks for the mover's page_bytes", store.config.page_bytes, max_bytes);
        }
    }
}

/// One mover keeps the placement balanced while groups join and leave, and a transaction commits after each
/// change.
#[test]
fn part_e_mover_follows_joins_and_leaves() {
    let page_bytes = 70;
    let (mut store, mover) = with_mover_and_page_bytes(page_bytes);
    await_balance(&mut store);

    for change in [Join(GroupId(3)), Leave(GroupId(3)), Join(GroupId(4)), Leave(GroupId(1))] {
        // Let the mover become idle, so that it must notice the change by polling.
        store.run_for(POLL_INTERVAL / 2);
        store.case = format!("after {change:?}");
        store.administer(change);
        await_balance(&mut store);
        store.commit(appending("x y"));
    }

    store.check_history("x y");
    check_page_sizes(&store);

    // Every command of the mover arrives once more, after the shards have moved away, back, and away again.
    store.run_for(MOMENT);
    let before = store.groups.clone();
    for packet in store.sent.clone().into_iter().filter(|packet| packet.client == mover.0) {
        store.groups.entry(packet.group).or_default().apply(packet.command.clone());
        if store.groups != before {
            store.fail(
                "a command of a finished move has no effect",
                "no change",
                &format!("a change by {packet:?}"),
            );
        }
    }

    // A real cluster uses pages of several hundred kilobytes.
    let large_page_bytes = 300_000;
    let (mut store, _) = with_mover_and_page_bytes(large_page_bytes);
    await_balance(&mut store);
    check_page_sizes(&store);
}

/// A mover is idle for 10 poll intervals, and then a group joins or leaves. This happens 3 times.
#[test]
fn part_e_mover_makes_only_the_planned_moves() {
    // The interval differs from that of the other tests, so that no constant can replace it. It has both whole
    // seconds and a fraction, so that a mover can drop neither.
    let poll_interval = Duration::from_millis(1290);
    // A shard's epoch counts its moves.
    let count_moves =
        |store: &Store| store.placement().shards.iter().map(|at| at.epoch as usize).sum::<usize>();
    let mut store = Store::new(Isolation::Serializable);
    store.spawn(|client| client.start_mover(poll_interval));
    let mut planned = 0;

    for change in [Join(GroupId(3)), Leave(GroupId(1)), Leave(GroupId(3))] {
        // Start counting between two polls, so that no query falls on either end of the 10 intervals.
        store.run_for(poll_interval / 3);
        let already_sent = store.sent.len();
        store.run_for(poll_interval * 10);
        let sent: Vec<_> = store.sent[already_sent..].iter().map(|packet| packet.command.name()).collect();
        let rule = "an idle mover queries the directory once per poll_interval, here for 10 intervals";
        store.expect(rule, vec!["Query"; 10], sent);

        store.case = format!("after {change:?}");
        store.administer(change);
        planned += plan(store.placement()).len();
        store.run_for(poll_interval);
        let rule =
            "a mover notices a change within poll_interval, and balances the placement without a pause";
        store.expect(rule, true, store.placement().is_balanced());
        store.expect("a mover makes as many moves as the plans have", planned, count_moves(&store));
    }
}

/// A mover has begun to move the shards of `g2` to `g1`. At every possible step the directory changes, and
/// the placement must still end up balanced, with every write preserved.
#[test]
fn part_e_mover_follows_the_directory() {
    // The mover under test plans to move s1 and s3 to g1. Its rival's proposals win for the shards that are not
    // moving yet.
    at_every_step(with_mover, |store, _| {
        store.case += "Then g3 joins, and another mover begins to move every shard there, and crashes.";
        store.administer(Join(GroupId(3)));
        for shard in LAYOUT.all_shards() {
            let epoch = store.placement().assignment(shard).epoch + 1;
            store.administer(BeginMove(Move { shard, epoch, to: GroupId(3) }));
        }
        await_balance(store);
        store.check_history("x y");
    });

    at_every_step(with_mover, |store, _| {
        store.case += "Then g3 joins, and the destination g1 leaves.";
        store.administer(Join(GroupId(3)));
        store.administer(Leave(GroupId(1)));
        await_balance(store);
        store.check_history("x y");
    });

    at_every_step(with_mover, |store, first| {
        store.case += "Then it crashes, g3 joins, the destination g1 leaves, and another mover starts.";
        store.pause(first);
        store.administer(Join(GroupId(3)));
        store.administer(Leave(GroupId(1)));
        store.spawn(|client| client.start_mover(POLL_INTERVAL));
        await_balance(store);
        store.check_history("x y");
    });

    at_every_step(with_mover, |store, first| {
        store.case +=
            "Then another mover finishes its moves, begins to move the same shards to g3, and crashes.";
        store.pause(first);
        let second = store.spawn(|client| client.start_mover(POLL_INTERVAL));
        await_balance(store);
        store.pause(second);
        store.administer(Join(GroupId(3)));
        for shard in [ShardId(1), ShardId(3)] {
            store.administer(BeginMove(Move { shard, epoch: 2, to: GroupId(3) }));
        }
        store.resume(first);
        await_balance(store);
        store.check_history("x y");
    });
}

/// Returns a store in which every shard has been written, `g3` has joined, and a mover has started.
fn with_mover_after_a_join() -> (Store, Handle) {
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("c x y z"));
    store.run_for(MOMENT);
    store.administer(Join(GroupId(3)));
    let mover = store.spawn(|client| client.start_mover(POLL_INTERVAL));
    (store, mover)
}

/// Pauses the mover `first` until both groups of its move have taken part in a later one. They then respond to each
/// of its commands with `StaleEpoch`, and it is the only mover that is left for the next change.
fn resume_after_the_shard_has_moved_back(store: &mut Store, first: Handle) {
    store.case += "Then another mover finishes its move, moves the shard back, rebalances, and crashes. ";
    store.pause(first);
    let second = store.spawn(|client| client.start_mover(POLL_INTERVAL));
    await_balance(store);

    for shard in LAYOUT.all_shards() {
        if store.placement().assignment(shard).owner == GroupId(3) {
            let epoch = store.placement().assignment(shard).epoch + 1;
            store.administer(BeginMove(Move { shard, epoch, to: LAYOUT.initial_owner(shard) }));
        }
    }
    await_balance(store);
    store.pause(second);

    store.case += "The first mover resumes, and g3 leaves.";
    store.resume(first);
    store.administer(Leave(GroupId(3)));
    let rule = "a mover whose move is over continues with the next moves";
    check_no_pause(store, first, |store| store.run_until(rule, |store| store.placement().is_balanced()));
    await_balance(store);
    store.check_history("c x y z");
}

/// The first mover stops at every possible step, and a second one must finish its moves. Neither may pause when
/// a response shows that the other was ahead of it.
#[test]
fn part_e_another_mover_finishes_the_move() {
    at_every_step(with_mover, |store, first| {
        store.pause(first);
        let second = store.spawn(|client| client.start_mover(POLL_INTERVAL));
        check_no_pause(store, second, await_balance);
        store.commit(appending("x y"));

        // The first mover was only slow. It must notice that its move is over, and then serve the next
        // change.
        store.pause(second);
        store.resume(first);
        store.administer(Join(GroupId(3)));
        check_no_pause(store, first, await_balance);
        store.check_history("x y");
    });

    // Pages of different sizes start at different rows. A page with the whole shard is the last one, but a
    // destination that already has some rows ignores it. With the last pair, both movers run at the same time.
    for (first_bytes, second_bytes, crashes) in
        [(ONE_ROW, 70, true), (70, 100, true), (ONE_ROW, WHOLE_SHARD, true), (70, ONE_ROW, false)]
    {
        at_every_step(
            || with_mover_and_page_bytes(first_bytes),
            |store, first| {
                store.case +=
                    &format!("Its pages have {first_bytes} bytes, and the next mover's {second_bytes}.");
                if crashes {
                    store.pause(first);
                }
                store.config.page_bytes = second_bytes;
                store.spawn(|client| client.start_mover(POLL_INTERVAL));
                await_balance(store);
                store.check_history("x y");
            },
        );
    }

    at_every_step(with_mover_after_a_join, resume_after_the_shard_has_moved_back);
}

/// All shards move while a transaction is interrupted, and take its locks and its decision with them. The
/// transaction then continues, or its client has crashed and the final reader resolves its locks.
#[test]
fn part_e_transaction_survives_a_move() {
    let start = || {
        let mut store = Store::new(Isolation::Serializable);
        let transaction = store.begin(reading("c").appending("x y z"));
        (store, transaction)
    };

    for crashes in [false, true] {
        at_every_step(start, |store, transaction| {
            store.pause(transaction);
            store.case += "Then all shards move to g3.";
            for change in [Join(GroupId(3)), Leave(GroupId(1)), Leave(GroupId(2))] {
                store.administer(change);
            }
            store.spawn(|client| client.start_mover(POLL_INTERVAL));
            await_balance(store);

            if !crashes {
                store.resume(transaction);
                store.await_commit(transaction);
            }
            store.check_history("x y z");
        });
    }
}

/// A move cannot finish, because its source is down. A transaction on `y` and `z`, which are both at the
/// destination, must commit anyway.
#[test]
fn part_e_other_shards_keep_serving() {
    let mut store = Store::new(Isolation::Serializable);
    store.commit(appending("x y z"));

    // The shard of z arrives at g1, and then its source g2 fails before it can delete its copy.
    store.administer(BeginMove(Move { shard: LAYOUT.shard_of(b"z"), epoch: 1, to: GroupId(1) }));
    store.run_for(MOMENT);
    store.hold(|packet| packet.command.name() == "Delete");
    store.spawn(|client| client.start_mover(POLL_INTERVAL));
    store.run_for(MOMENT);
    store.hold(|packet| packet.group == GroupId(2));

    let transaction = store.begin(appending("y z"));
    let outcome = store.finish(transaction);
    store.expect(
        "the destination serves its old and new shards while the source is down",
        Outcome::Committed,
        outcome,
    );

    store.release();
    await_balance(&mut store);
    store.check_history("x y z");
    let is_collected = false;
    let is_clean = store.groups.values().all(|machine| rules::has_no_garbage(machine, is_collected));
    store.expect("the source's copy is deleted once the source is back", true, is_clean);
}

/// Runs storms in which groups join and leave, without garbage collection. Each storm checks all six
/// invariants, above all that at most one group serves a shard (1) and that no shard is lost (2).
#[test]
fn part_e_shards_move_in_any_storm() {
    // The coverage goals are a lock that moves with its shard, and two movers that work on the same move.
    Campaign::new(this_test!())
        .seeds(400)
        .reaching(&[coverage_goal::MOVED_LOCK, coverage_goal::RIVAL_MOVERS])
        .firing(&["crash", "partition", "pause", "replay"])
        .run(|trial| shards::storm_with(trial, &|roles| roles.collectors = 0));
}
