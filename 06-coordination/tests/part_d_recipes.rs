//! Part D: fencing, the lock and the barrier, including lost replies and expired sessions.
//!
//! An `Interleaving` runs one recipe in session 1, while the test plays the other clients. It takes the
//! operations that build the initial tree, the other clients' writes, and a schedule for those writes:
//!
//! - With `Schedule::SLOW`, the other clients are slow: they make their next write only while the recipe waits
//!   for an event. If they have none left, the recipe returns `Stop::NotYet`.
//! - `Schedule::all()` also puts their writes between the recipe's requests, and loses a request or a reply.

mod progress;
mod service;

use coordination::acl;
use coordination::error::Error;
use coordination::node::Node;
use coordination::node::Output;
use coordination::recipes::barrier::enter;
use coordination::recipes::lock::{Access, Lock, lock, take_a_number};
use coordination::request::{Event, Kind, Operation, Request, Response};
use coordination::rules::coverage_goal;
use coordination::setup::Roles;
use coordination::store::Store;
use coordination::zk::{Step, Stop, Zk};
use coordination::znode::Lifetime;
use progress::expect_finished;
use service::interleaving::{Interleaving, Schedule};
use service::{create, delete, granting, plain, set};
use simnet::campaign::coverage_is_required;
use simnet::delay::Delay;
use simnet::lab::{Setup, TestCase};
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, Fault, NodeId, Random, Solo, Trial, this_test};
use std::collections::VecDeque;
use std::time::Duration;

fn trial(seed: u64) -> Trial {
    let mut trial = Trial::default();
    trial.seed = seed;
    trial
}

#[test]
fn part_d_store_rejects_a_stale_fencing_token() {
    let (mut store, _) = Solo::start(NodeId(0), || Node::Store(Store::default()));
    for token in [3, 3, 7, 5, 6, 7, 8, 7, 1] {
        store.receive(NodeId(1), coordination::Message::Store { token });
    }
    let outputs = store.take_outputs();
    expect(
        "the store rejects exactly the writes whose token is below the highest one accepted",
        vec![
            Output::Stored { token: 3 },
            Output::Stored { token: 3 },
            Output::Stored { token: 7 },
            Output::Refused { token: 5 },
            Output::Refused { token: 6 },
            Output::Stored { token: 7 },
            Output::Stored { token: 8 },
            Output::Refused { token: 7 },
            Output::Refused { token: 1 },
        ],
        outputs,
    );
}

/// A fake session with id 1 that returns prepared replies in order, and records the names of the requests.
struct FakeSession {
    answers: VecDeque<Step<Response>>,
    requests: Vec<&'static str>,
}

impl Zk for FakeSession {
    fn ask(&mut self, request: Request) -> Step<Response> {
        self.requests.push(request.name());
        let rule = "a recipe returns `Stop::NotYet` to its caller";
        expect_that(rule, "a few requests", self.requests.len() < 20, &self.requests);
        self.answers.pop_front().unwrap_or(Err(Stop::NotYet))
    }

    fn wait_for(&mut self, _path: &str) -> Step<Event> {
        Err(Stop::NotYet)
    }

    fn pause(&mut self, _time: Duration) -> Step<()> {
        Err(Stop::NotYet)
    }

    fn tell(&mut self, _output: Output) {}

    fn store(&mut self, _token: u64) {}

    fn session(&mut self) -> u64 {
        1
    }
}

/// Session 1 calls `take_a_number(zk, root, label, data)`, and its create fails with `ConnectionLoss`. It
/// cannot know whether the znode was created. A `FakeSession` answers each request with the next of its
/// `answers`.
#[test]
fn part_d_client_finds_its_own_znode_after_a_lost_create_reply() {
    // Runs `take_a_number` in a session that loses the reply to the first create, and then lists `children`
    // under /lock. Returns a description of the requests and the result.
    let take = |children: &[&str]| {
        let names = children.iter().map(|name| name.to_string()).collect();
        let created = Response::Created { path: "/lock/1-write-0000000009".to_string(), stat: None };
        let lost = Err(Error::ConnectionLoss.into());
        let answers = [lost, Ok(Response::Children { names, stat: None }), Ok(created)].into();
        let mut script = FakeSession { answers, requests: Vec::new() };
        let result = take_a_number(&mut script, "/lock", "write", b"");
        let outcome =
            result.map_or_else(|stop| format!("fails with {stop:?}"), |name| format!("returns {name}"));
        format!("sends {}; {outcome}", script.requests.join(", "))
    };

    // This client's prefix is "1-write-". The znode "11-write-…" of another session contains it, and must not
    // be mistaken for the client's own.
    expect(
        "if the create was applied, the client finds its own znode",
        "sends create, getChildren; returns 1-write-0000000008",
        &take(&["11-write-0000000007", "1-write-0000000008"]),
    );
    expect(
        "if the create was lost, the client retries and ignores other sessions' znodes",
        "sends create, getChildren, create; returns 1-write-0000000009",
        &take(&["11-write-0000000007"]),
    );
    expect(
        "the client finds its own znode anywhere in the queue",
        "sends create, getChildren; returns 1-write-0000000007",
        &take(&["1-read-0000000006", "1-write-0000000007", "2-write-0000000008"]),
    );
    expect(
        "the client retries if the queue is empty",
        "sends create, getChildren, create; returns 1-write-0000000009",
        &take(&[]),
    );

    // Two creates fail, and only the second was applied. The znode "1-read-…" belongs to the same session,
    // but has another label, so it is not the one that this call has created.
    let lost = || Err(Error::ConnectionLoss.into());
    let listed = |names: &[&str]| {
        Ok(Response::Children { names: names.iter().map(|name| name.to_string()).collect(), stat: None })
    };
    let answers = [lost(), listed(&["1-read-0000000003"]), lost(), listed(&["1-write-0000000004"])].into();
    let name = take_a_number(&mut FakeSession { answers, requests: Vec::new() }, "/lock", "write", b"");
    expect(
        "the client looks for its znode after each lost reply",
        Ok("1-write-0000000004".to_string()),
        name,
    );

    // Six creates in a row are lost, and leave the queue empty. The seventh is applied, but its reply is
    // lost.
    let mut answers: VecDeque<Step<Response>> = (0..6).flat_map(|_| [lost(), listed(&[])]).collect();
    answers.extend([lost(), listed(&["1-write-0000000004"])]);
    let name = take_a_number(&mut FakeSession { answers, requests: Vec::new() }, "/lock", "write", b"");
    expect("the client retries however many creates are lost", Ok("1-write-0000000004".to_string()), name);

    // A client may list a root in which it may not create, so only the create reports `NoAuth`.
    let refused = || Err(Error::NoAuth.into());
    for (request, answers) in
        [("create", vec![refused(), listed(&[])]), ("getChildren", vec![lost(), refused()])]
    {
        let mut session = FakeSession { answers: answers.into(), requests: Vec::new() };
        let result = take_a_number(&mut session, "/lock", "write", b"");
        expect_that(
            "take_a_number retries only after ConnectionLoss, and passes on any other error",
            &format!("NoAuth, with which {request} has failed"),
            result == Err(Error::NoAuth.into()),
            format_args!("{result:?}, after the requests {:?}", session.requests),
        );
    }

    // On a real server that loses nothing, the call creates one znode, which belongs to session 1.
    let mut zk = Interleaving::new(&[plain("/lock")], &[], Schedule::SLOW);
    let name = take_a_number(&mut zk, "/lock", "write", b"mine");
    expect("take_a_number returns the name of its znode", Ok("1-write-0000000000".to_string()), name);
    let node = zk.tree().nodes().get("/lock/1-write-0000000000");
    let expected = Some((Lifetime::Ephemeral(1), Some(&b"mine"[..])));
    expect(
        "the znode is ephemeral, and contains the data",
        expected,
        node.map(|node| (node.life, node.data.as_deref())),
    );

    // The root /none does not exist.
    let missing = take_a_number(&mut zk, "/none", "write", b"");
    expect("take_a_number passes on other errors", Err(Error::NoNode.into()), missing);

    // Some of these schedules lose the create or its reply. The znode must still be ephemeral and contain
    // "mine", so `expected` is the same as above.
    for schedule in Schedule::all() {
        let mut zk = Interleaving::new(&[plain("/lock")], &[], schedule);
        let _ = take_a_number(&mut zk, "/lock", "read", b"mine");

        let node = zk.tree().nodes().get("/lock/1-read-0000000000");
        let got = node.map(|node| (node.life, node.data.as_deref()));
        let rule = "a retry creates the same znode as the first attempt";
        zk.expect(rule, &format!("1-read-0000000000, with {expected:?}"), got == expected, got);
    }
}

/// The znodes that precede the client's own, in queue order. Their alphabetical order is the reverse.
const QUEUE: [&str; 4] = [
    "/lock/f-write-0000000000",
    "/lock/e-read-0000000001",
    "/lock/d-write-0000000002",
    "/lock/c-read-0000000003",
];

/// Runs `lock` behind the znodes of `QUEUE`, while the other clients apply `others`.
fn lock_behind_queue(access: Access, others: &[Operation], schedule: Schedule) -> (Step<Lock>, Interleaving) {
    let initial: Vec<Operation> = ["/lock"].into_iter().chain(QUEUE).map(plain).collect();
    let mut zk = Interleaving::new(&initial, others, schedule);
    (lock(&mut zk, "/lock", access), zk)
}

/// Checks that the client acquires the lock once the znodes `blockers`, which are in queue order, are gone.
fn expect_turn_after(access: Access, blockers: &[&str]) {
    let nearest_first: Vec<Operation> = blockers.iter().rev().map(|path| delete(path, -1)).collect();

    // The blockers are deleted from the nearest to the farthest. After only the first `deleted` of these
    // deletions, `nearest` is the nearest blocker that remains.
    for (deleted, nearest) in blockers.iter().rev().enumerate() {
        let (result, zk) = lock_behind_queue(access, &nearest_first[..deleted], Schedule::SLOW);

        let rule = "a client waits for as long as an earlier znode blocks it";
        zk.expect(rule, &format!("it waits for {nearest}"), result == Err(Stop::NotYet), &result);
        let watched = zk.watched("/lock");
        zk.expect(
            "a waiter watches only the nearest znode that blocks it",
            nearest,
            watched == [*nearest],
            &watched,
        );
    }

    // All blockers are deleted. The client's znode starts with its session id, 1.
    for schedule in Schedule::all() {
        let (result, zk) = lock_behind_queue(access, &nearest_first, schedule);

        let mine: Vec<&str> =
            zk.children("/lock").into_iter().filter(|name| name.starts_with("1-")).collect();
        zk.expect("a client has one znode in the queue", "1 znode", mine.len() == 1, &mine);

        let path = format!("/lock/{}", mine[0]);
        let expected = Ok(Lock { token: service::stat(zk.tree(), &path).czxid, path });
        let rule = "once no earlier znode blocks it, a client gets the lock with its znode's path and czxid";
        zk.expect(rule, &format!("{expected:?}"), result == expected, &result);

        let is_gone = |path: &&str| zk.tree().nodes().get(path).is_none();
        let rule = "a client gets the lock only after every znode that blocks it is gone";
        zk.expect(rule, &format!("none of {blockers:?}"), blockers.iter().all(is_gone), zk.children("/lock"));
    }

    // Another writer joins the queue behind the client, with a name that is alphabetically first.
    let later = [&[create("/lock/0-write-", Kind::Ephemeral, true)], &nearest_first[..]].concat();
    let (result, zk) = lock_behind_queue(access, &later, Schedule::SLOW);
    zk.expect("a later znode does not block a client", "the lock", result.is_ok(), &result);

    check_interference(access, blockers);
}

/// Checks a client that waits for `blockers`, while other clients change or delete znodes of the queue.
fn check_interference(access: Access, blockers: &[&str]) {
    // The client's own znode has its session id, 1, and the number after those of `QUEUE`.
    let mine = match access {
        Access::Shared => "/lock/1-read-0000000004",
        Access::Exclusive => "/lock/1-write-0000000004",
    };
    let releases: Vec<Operation> = blockers.iter().map(|path| delete(path, -1)).collect();

    // Every blocker but the nearest is deleted. The nearest is only updated, which also fires a watch on it.
    let (nearest, farther) = blockers.split_last().expect("the client has to wait");
    let others = [&releases[..farther.len()], &[set(nearest, "new", -1)]].concat();
    let (result, zk) = lock_behind_queue(access, &others, Schedule::SLOW);
    let rule = "a client keeps waiting if only the data of its last blocker changes";
    zk.expect(rule, &format!("it waits for {nearest}"), result == Err(Stop::NotYet), &result);

    // Another client updates the waiter's znode, and then all blockers are deleted.
    let others = [&[set(mine, "new", -1)], &releases[..]].concat();
    let (result, zk) = lock_behind_queue(access, &others, Schedule::SLOW);
    let czxid = zk.tree().nodes().get(mine).map(|node| node.czxid);
    let is_right = matches!(&result, Ok(lock) if Some(lock.token) == czxid);
    let rule = "the token is the znode's czxid, even after its data has changed";
    zk.expect(rule, &format!("the token {czxid:?}"), is_right, &result);

    // Another client deletes the waiter's znode, and then all blockers are deleted.
    let others = [&[delete(mine, -1)], &releases[..]].concat();
    let (result, zk) = lock_behind_queue(access, &others, Schedule::SLOW);
    let rule = "a waiter whose own znode has disappeared fails, even if nothing else blocks it";
    zk.expect(rule, "SessionExpired", result == Err(Error::SessionExpired.into()), &result);

    // The only blocker grants WRITE but not READ, which a watch requires.
    let unreadable = [plain("/lock"), granting(QUEUE[0], acl::WRITE)];
    let mut zk = Interleaving::new(&unreadable, &[], Schedule::SLOW);
    let result = lock(&mut zk, "/lock", access);
    let rule = "a client that may not watch its blocker passes on the error";
    zk.expect(rule, "NoAuth", result == Err(Error::NoAuth.into()), &result);
}

/// A writer joins the queue behind the four znodes of `QUEUE`, all of which block it.
#[test]
fn part_d_lock_is_held_by_one_after_the_other() {
    expect_turn_after(Access::Exclusive, &QUEUE);

    // The writer's own znode is deleted. Deleting its nearest blocker then wakes it, so that it can notice.
    let mine = "/lock/1-write-0000000004";
    let nearest_blocker = QUEUE[3];
    let others = [mine, nearest_blocker].map(|path| delete(path, -1));
    let (result, zk) = lock_behind_queue(Access::Exclusive, &others, Schedule::SLOW);
    let rule = "a waiter whose own znode has disappeared fails";
    zk.expect(rule, "SessionExpired", result == Err(Error::SessionExpired.into()), &result);

    // In the simulator, 4 writers acquire the lock 3 times each, without faults.
    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let case = TestCase::fault_free(Roles { writers: 4, rounds: 3, ..Roles::none() });
        let mut sim = case.begin(trial);
        let done = case.run(&mut sim);

        let tokens: Vec<u64> = sim
            .outputs()
            .iter()
            .filter_map(
                |entry| if let Output::Holds { token, .. } = entry.output { Some(token) } else { None },
            )
            .collect();
        if sim.violation().is_none() {
            let rule = "4 clients acquire the lock 3 times each";
            expect_finished(rule, done, &sim);
            expect_that(rule, "12 acquisitions", tokens.len() == 12, tokens.len());
            expect_that(
                "fencing tokens never decrease",
                "tokens in ascending order",
                tokens.is_sorted(),
                tokens,
            );
        }
        sim
    });
}

/// A reader joins the queue behind the four znodes of `QUEUE`, of which only the two writers block it.
#[test]
fn part_d_readers_share_the_lock() {
    // The readers of the queue stay, so the client must get the lock while they hold it.
    let writers = [QUEUE[0], QUEUE[2]];
    expect_turn_after(Access::Shared, &writers);

    // In the simulator, a writer and 4 readers compete without faults. The monitor checks invariant 5.
    for seed in 0..20 {
        let trial = trial(seed);
        let case = TestCase::fault_free(Roles { writers: 1, readers: 4, rounds: 3, ..Roles::none() });
        let mut sim = case.begin(&trial);
        let done = case.run(&mut sim);

        if let Some(violation) = sim.violation() {
            panic!("{violation}\n  in the run with seed {seed}");
        }
        expect_finished(
            &format!("1 writer and 4 readers acquire the lock 3 times each (seed {seed})"),
            done,
            &sim,
        );
    }
}

/// Pauses each of 3 writers in turn for longer than its session timeout, while they acquire the lock 15 times
/// each. A paused holder then resumes and writes as if it still held the lock.
///
/// The campaign fails if the monitor finds a violation, in particular of invariant 5 or 6.
#[test]
fn part_d_paused_holder_does_no_harm() {
    const FIRST_PAUSE_AT_MS: u64 = 60;
    // A pause lasts 4 times the session timeout of `Roles::none()`, and ends before the next one starts.
    const PAUSE_MS: u64 = 400;
    const PAUSE_EVERY_MS: u64 = 500;

    // Under at least one seed, a session must expire, and the store must refuse a late write (`FENCED`).
    Campaign::new(this_test!()).seeds(200).reaching(&[coverage_goal::EXPIRED, coverage_goal::FENCED]).run(
        |trial| {
            // Start without faults, so that the pauses are the only ones.
            let mut case = TestCase::fault_free(Roles { writers: 3, rounds: 15, ..Roles::none() });
            for (turn, node) in ["w1", "w2", "w3"].into_iter().enumerate() {
                let at = Duration::from_millis(FIRST_PAUSE_AT_MS + PAUSE_EVERY_MS * turn as u64);
                let pause = Fault::Pause { node: node.into() };
                case.storm.plan = case.storm.plan.during(at, Duration::from_millis(PAUSE_MS), pause);
            }

            let mut sim = case.begin(trial);
            case.run(&mut sim);
            sim
        },
    );
}

/// The client `me` enters a barrier of size 3, at which different numbers of members have already registered.
#[test]
fn part_d_barrier_opens_when_all_are_there() {
    const SIZE: u32 = 3;
    // Runs `enter` on a barrier that has `children`, while the other clients apply `others`.
    let enter_with = |children: &[&str], others: &[Operation], schedule| {
        let children = children.iter().map(|name| plain(&format!("/barrier/{name}")));
        let initial: Vec<Operation> = [plain("/barrier")].into_iter().chain(children).collect();
        let mut zk = Interleaving::new(&initial, others, schedule);
        (enter(&mut zk, "/barrier", "me", SIZE), zk)
    };
    let lifetime = |zk: &Interleaving, path| zk.tree().nodes().get(path).map(|node| node.life);

    // Only `a` has arrived. The client's znode belongs to its session, whose id is 1.
    let (result, zk) = enter_with(&["a"], &[], Schedule::SLOW);
    zk.expect("the second of 3 clients waits", "Stop::NotYet", result == Err(Stop::NotYet), result);
    expect(
        "a client registers as an ephemeral child",
        Some(Lifetime::Ephemeral(1)),
        lifetime(&zk, "/barrier/me"),
    );

    // The barrier has opened, and its members have left.
    let (result, zk) = enter_with(&["ready"], &[], Schedule::SLOW);
    zk.expect(
        "a client passes if `ready` exists, even if the others have left",
        "Ok",
        result.is_ok(),
        result,
    );
    expect(
        "a client also registers if `ready` exists already, so that `leave` waits for it",
        Some(Lifetime::Ephemeral(1)),
        lifetime(&zk, "/barrier/me"),
    );

    // The barrier grants READ but not CREATE.
    let mut zk = Interleaving::new(&[granting("/barrier", acl::READ)], &[], Schedule::SLOW);
    let result = enter(&mut zk, "/barrier", "me", SIZE);
    zk.expect(
        "a client that may not register passes on the error",
        "NoAuth",
        result == Err(Error::NoAuth.into()),
        result,
    );

    // The third member, `b`, arrives, opens the barrier and leaves, so the client may never count 3 members.
    let last_member = [plain("/barrier/b"), plain("/barrier/ready"), delete("/barrier/b", -1)];
    for schedule in Schedule::all() {
        // The client is the third or the fourth to arrive.
        for members in [&["a", "b"][..], &["a", "b", "c"]] {
            let (result, zk) = enter_with(members, &[], schedule);
            let ready = lifetime(&zk, "/barrier/ready");
            zk.expect(
                "a client that counts at least `size` members creates `ready` and passes",
                "Ok, and a persistent `ready`",
                result.is_ok() && ready == Some(Lifetime::Persistent),
                format_args!("{result:?}, and `ready` is {ready:?}"),
            );
            let children = zk.children("/barrier");
            zk.expect(
                "a client stays registered after it passes",
                "the child `me`",
                children.contains(&"me"),
                &children,
            );
        }

        // The client arrives after `a`, and `b` opens the barrier.
        let (result, zk) = enter_with(&["a"], &last_member, schedule);
        zk.expect("a client passes whenever another one creates `ready`", "Ok", result.is_ok(), result);
    }

    // In the simulator, 1 to 6 clients, depending on the seed, meet at a barrier without faults.
    Campaign::new(this_test!()).seeds(200).run(|trial| {
        let size = 1 + (trial.seed % 6) as u32;
        let case = TestCase::fault_free(Roles { barrier: size, ..Roles::none() });
        let mut sim = case.begin(trial);
        let done = case.run(&mut sim);

        if sim.violation().is_none() {
            let passed = sim.outputs().iter().filter(|entry| entry.output == Output::Passed).count();
            let rule = format!("all {size} clients pass the barrier");
            expect_finished(&rule, done, &sim);
            expect_that(rule, &format!("{size} Passed outputs"), passed == size as usize, passed);
        }
        sim
    });
}

/// The naive barrier in `recipes::original` hangs under some of these seeds, because members that leave hide
/// the full count from a slow member. Your barrier must not hang under any of them.
#[test]
fn part_d_barrier_never_hangs_where_the_naive_one_does() {
    const MEMBERS: u32 = 5;
    // Simulates `roles`, and returns whether all clients have finished, and the simulation.
    let run = |roles: Roles, seed: u64| {
        let mut case = TestCase::fault_free(roles);
        // `weather` holds the network conditions. Exponential delays, with a mean of 20 ms, make an
        // occasional message much slower than the rest.
        case.storm.weather.delay = Delay::Exponential { mean_us: 20_000 };
        let mut sim = case.begin(&trial(seed));
        (case.run(&mut sim), sim)
    };

    // Use the default session timeout of 2 s and its tick. With the 100 ms of `Roles::none()`, slow messages
    // could let a session expire.
    let Roles { timeout, tick, .. } = Roles::default();
    let long_sessions = Roles { timeout, tick, ..Roles::none() };

    // Check that these seeds can expose the race at all. This tests the test, so grading skips it.
    if coverage_is_required() {
        // `original` is the number of clients that use the naive barrier.
        let naive = Roles { original: MEMBERS, ..long_sessions.clone() };
        let naive_hangs = (0..100).any(|seed| {
            let (done, _) = run(naive.clone(), seed);
            !done
        });
        let rule = "the seeds expose the naive barrier's race";
        expect_that(rule, "at least 1 of 100 seeds hangs", naive_hangs, format_args!("no seed hangs"));
    }

    // The same number of clients use your barrier, under the same seeds.
    for seed in 0..100 {
        let (done, sim) = run(Roles { barrier: MEMBERS, ..long_sessions.clone() }, seed);
        expect_finished(&format!("the barrier never hangs (seed {seed})"), done, &sim);
    }
}

/// Runs 3 writers of a lock (even seeds) or 4 members of a barrier (odd seeds) in a storm of random faults.
/// No invariant may be violated, but the clients need not finish.
#[test]
fn part_d_lock_and_barrier_survive_any_storm() {
    // `reaching` demands that each of these coverage goals is reached under at least one seed.
    Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::EXPIRED, coverage_goal::SERVER_RESTART])
        .run(|trial| {
            // The seed determines the storm: the network conditions and faults of this run.
            let mut random = Random::new(trial.seed, simnet::random::Purpose::Swarm);
            let roles = match trial.seed % 2 {
                0 => Roles { writers: 3, ..Roles::none() },
                _ => Roles { barrier: 4, ..Roles::none() },
            };
            // A `Swarm` lists the faults that a storm may contain. Every node but the store may crash.
            let swarm = roles.swarm();
            let storm_length = Duration::from_millis(300);

            TestCase::in_a_storm_of(&swarm, roles, storm_length, &mut random).check_safety(trial)
        });
}
