//! Part E: the double barrier, the queue and configuration, and then all recipes under random faults.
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
use coordination::node::Output;
use coordination::recipes::{barrier, group, queue};
use coordination::request::{Kind, Operation};
use coordination::rules::coverage_goal;
use coordination::setup::Roles;
use coordination::zk::{Stop, creation};
use coordination::znode::Lifetime;
use progress::expect_finished;
use service::interleaving::{Interleaving, Schedule};
use service::{delete, granting, plain, set};
use simnet::lab::TestCase;
use simnet::rule::expect_that;
use simnet::{Campaign, this_test};
use std::collections::BTreeSet;

/// Each of the three members of an open barrier calls `leave` in turn, in a run of its own.
#[test]
fn part_e_all_leave_the_double_barrier_together() {
    // The other two members disappear in either order, as they do when their sessions expire. The names
    // `a` and `b` sort before `ready`, which is not a member, and `s` sorts after it.
    let initial = ["/barrier", "/barrier/a", "/barrier/b", "/barrier/s", "/barrier/ready"].map(plain);
    for (me, first, second) in
        [("a", "b", "s"), ("a", "s", "b"), ("b", "a", "s"), ("b", "s", "a"), ("s", "a", "b"), ("s", "b", "a")]
    {
        let others = [first, second].map(|name| delete(&format!("/barrier/{name}"), -1));
        for schedule in Schedule::all() {
            let mut zk = Interleaving::new(&initial, &others, schedule);
            let result = barrier::leave(&mut zk, "/barrier", me);

            let children = zk.children("/barrier");
            zk.expect(
                "`leave` returns once no member's znode remains",
                "Ok, with the children [\"ready\"]",
                result.is_ok() && children == ["ready"],
                format_args!("{result:?} for {me}, with the children {children:?}"),
            );
        }
    }

    // The only member may not delete its znode, because the barrier does not grant DELETE.
    let initial =
        [granting("/barrier", acl::READ | acl::CREATE), plain("/barrier/a"), plain("/barrier/ready")];
    let mut zk = Interleaving::new(&initial, &[], Schedule::SLOW);
    let result = barrier::leave(&mut zk, "/barrier", "a");
    zk.expect("`leave` passes on errors", "NoAuth", result == Err(Stop::Error(Error::NoAuth)), result);

    // In the simulator, 1 to 6 clients, depending on the seed, enter and leave without faults. `together` is
    // the number of clients of the double barrier.
    Campaign::new(this_test!()).seeds(200).run(|trial| {
        let size = 1 + (trial.seed % 6) as u32;
        let case = TestCase::fault_free(Roles { together: size, ..Roles::none() });
        let mut sim = case.begin(trial);
        let done = case.run(&mut sim);

        if sim.violation().is_none() {
            expect_finished(&format!("all {size} clients leave the double barrier"), done, &sim);
            let first_left = sim.outputs().iter().position(|entry| entry.output == Output::Left);
            let last_passed = sim.outputs().iter().rposition(|entry| entry.output == Output::Passed);
            let steps = sim.outputs().iter().map(|entry| &entry.output);
            let steps: Vec<_> =
                steps.filter(|output| matches!(output, Output::Passed | Output::Left)).collect();
            expect_that(
                "no client leaves the double barrier before all have passed it",
                "every Passed output precedes every Left output",
                last_passed < first_left,
                steps,
            );
        }
        sim
    });
}

/// Builds an operation that creates a child of /queue, whose data is the last character of its name.
fn queued(name: &str) -> Operation {
    creation(&format!("/queue/{name}"), &name.as_bytes()[name.len() - 1..], Kind::Persistent, false)
}

/// Lets the consumer t1 take an item, checks the item and its claim, and calls `done`. Returns the item's
/// name.
fn take_and_finish(zk: &mut Interleaving) -> String {
    let result = queue::take(zk, "/queue", "t1");
    zk.expect("a consumer gets an item if there is one", "an item", result.is_ok(), &result);
    let item = result.expect("this was just checked");

    // `queued` gave the item the last character of its name as data.
    let data = &item.name.as_bytes()[item.name.len().saturating_sub(1)..];
    zk.expect("an item has the producer's data", &format!("{data:?}"), item.data == data, &item);

    let claim = format!("taken-t1-{}", item.name);
    let claims = |zk: &Interleaving| -> Vec<String> {
        zk.children("/queue")
            .into_iter()
            .filter(|name| name.starts_with("taken-t1-"))
            .map(String::from)
            .collect()
    };
    zk.expect("a consumer has exactly one claim", &claim, claims(zk) == [claim.as_str()], claims(zk));
    let node = zk.tree().nodes().get(&format!("/queue/{claim}"));
    let is_right =
        node.is_some_and(|node| node.life == Lifetime::Persistent && node.data.as_deref() == Some(data));
    zk.expect("a claim is persistent, and holds the item's data", &format!("{data:?}"), is_right, node);

    // `done` removes the item for good, so it need no longer be queued or claimed.
    zk.invariant = None;
    let result = queue::done(zk, &item);
    zk.expect(
        "`done` deletes the item's claim",
        "no claim",
        result.is_ok() && claims(zk).is_empty(),
        claims(zk),
    );
    item.name
}

/// Checks a queue with an unrelated child and one item, whose data a producer has replaced with empty data.
fn check_unusual_queue() {
    let item = "item-0000000001";
    let path = format!("/queue/{item}");
    let queued = [plain("/queue"), plain("/queue/config-0000000000"), plain(&path), set(&path, "", -1)];
    let claimed =
        [plain("/queue"), creation(&format!("/queue/taken-eu-1-{item}"), b"", Kind::Persistent, false)];

    // The consumer's name contains a hyphen, which also separates the parts of a claim's name.
    for (details, initial) in [("is queued", &queued[..]), ("was claimed before a restart", &claimed[..])] {
        let mut zk = Interleaving::new(initial, &[], Schedule::SLOW);
        let result = queue::take(&mut zk, "/queue", "eu-1");

        let is_right = matches!(&result, Ok(taken) if taken.name == item && taken.data.is_empty());
        let rule = format!("the consumer eu-1 gets the only item, which is empty and {details}");
        zk.expect(&rule, &format!("{item}, with empty data"), is_right, &result);
    }
}

/// Checks that a consumer does not mistake `NoAuth` for the loss of an item to another consumer.
fn check_refused_consumer() {
    let item = "/queue/item-0000000000";
    // First the item does not grant READ, and then the queue does not grant DELETE.
    for (action, initial) in [
        ("read", [plain("/queue"), granting(item, acl::WRITE)]),
        ("delete", [granting("/queue", acl::READ | acl::CREATE), plain(item)]),
    ] {
        let mut zk = Interleaving::new(&initial, &[], Schedule::SLOW);
        let result = queue::take(&mut zk, "/queue", "t1");

        let rule = format!("a consumer that may not {action} the item passes on the error");
        zk.expect(&rule, "NoAuth", result == Err(Stop::Error(Error::NoAuth)), &result);
    }
}

/// The consumer t1 takes an item: alone, in competition with another consumer, from an empty queue, and after
/// a restart.
#[test]
fn part_e_each_item_goes_to_one_client() {
    let [first, second] = ["item-0000000001", "item-0000000002"];
    // The claim of the consumer t10 belongs neither to t1 nor to the queue.
    let empty = [plain("/queue"), queued("taken-t10-item-0000000000")];
    let full = [&empty[..], &[queued(first), queued(second)]].concat();

    for schedule in Schedule::all() {
        // The consumer is alone. /queue always has 3 children: t10's claim, and each item or its claim.
        let mut zk = Interleaving::new(&full, &[], schedule);
        zk.invariant = Some(("an item is always either queued or claimed", |tree| {
            tree.nodes().children("/queue").count() == 3
        }));
        let name = take_and_finish(&mut zk);
        zk.expect("a consumer takes the oldest item", first, name == first, &name);

        // Another consumer competes for the first item. The schedule decides who wins it, so t1 gets the
        // first or the second item, but never the third.
        let three = [&full[..], &[queued("item-0000000003")]].concat();
        let mut zk = Interleaving::new(&three, &[delete(&format!("/queue/{first}"), -1)], schedule);
        let name = take_and_finish(&mut zk);
        let rule = "a consumer that loses the oldest item takes the next oldest";
        zk.expect(rule, &format!("{first} or {second}"), name == first || name == second, &name);

        // The consumer has to wait. Another one may take the first item that arrives.
        let others = [queued(first), delete(&format!("/queue/{first}"), -1), queued(second)];
        take_and_finish(&mut Interleaving::new(&empty, &others, schedule));
    }

    // No item ever arrives, so `take` must stop with `NotYet`, which means that it is still waiting. A
    // consumer may wait for a watch event, or sleep with `Zk::pause` and then look again. `pauses_forever`
    // makes that sleep return `NotYet` too, so that this check accepts both.
    let mut zk = Interleaving::new(&empty, &[], Schedule::SLOW);
    zk.pauses_forever = true;
    let result = queue::take(&mut zk, "/queue", "t1");
    zk.expect(
        "a consumer waits while the queue is empty",
        "Stop::NotYet",
        result == Err(Stop::NotYet),
        &result,
    );

    // t1 has restarted, and still has the claim for item 7.
    let restarted = [&full[..], &[queued("taken-t1-item-0000000007")]].concat();
    let mut zk = Interleaving::new(&restarted, &[], Schedule::SLOW);
    let name = take_and_finish(&mut zk);
    zk.expect(
        "a consumer that has a claim gets that item again",
        "item-0000000007",
        name == "item-0000000007",
        &name,
    );

    check_unusual_queue();
    check_refused_consumer();

    // In the simulator, `queue: 3` runs 3 producers and 3 consumers. Each producer offers 4 items: 12 in all.
    Campaign::new(this_test!()).seeds(200).run(|trial| {
        let case = TestCase::fault_free(Roles { queue: 3, rounds: 4, ..Roles::none() });
        let mut sim = case.begin(trial);
        let done = case.run(&mut sim);

        if sim.violation().is_none() {
            let taken: BTreeSet<&String> = sim
                .outputs()
                .iter()
                .filter_map(|entry| if let Output::Took(item) = &entry.output { Some(item) } else { None })
                .collect();
            let rule = "3 consumers claim all 12 items";
            expect_finished(rule, done, &sim);
            expect_that(rule, "12 distinct items", taken.len() == 12, taken);
        }
        sim
    });
}

/// Changes the znode only while the follower waits, so that it has no reason to skip a version.
fn check_slow_changes() {
    // The znode starts with empty data at version 0. Each comment shows the call that the change causes.
    let others = [
        set("/config", "same", -1),                            // 'same' at 1
        set("/config", "same", -1),                            // 'same' at 2
        set("/config", "", -1),                                // '' at 3
        delete("/config", -1),                                 // none
        plain("/config"),                                      // 'data' at 0, the data of `plain`
        delete("/config", -1),                                 // none
        creation("/config", b"last", Kind::Persistent, false), // 'last' at 0
        set("/config", "too late", -1),                        // none: the follower has returned
    ];
    let mut zk =
        Interleaving::new(&[creation("/config", b"", Kind::Persistent, false)], &others, Schedule::SLOW);

    let mut calls = Vec::new();
    let result = group::follow_data(&mut zk, "/config", |_, data, version| {
        calls.push(format!("'{}' at {version}", String::from_utf8_lossy(data)));
        data == b"last"
    });

    // A follower may report a version twice.
    calls.dedup();
    let expected = ["'' at 0", "'same' at 1", "'same' at 2", "'' at 3", "'data' at 0", "'last' at 0"];
    zk.expect(
        "a follower reports the first version and each change, until `on_change` returns true",
        &format!("Ok, after the calls {expected:?}"),
        result.is_ok() && calls == expected,
        format_args!("{result:?}, after the calls {calls:?}"),
    );
}

/// A follower of /config runs until it reads the data "last", while other clients create, update and delete
/// the znode.
#[test]
fn part_e_followers_miss_no_last_change() {
    let create = plain("/config");
    let update = set("/config", "last", -1);
    let created_last = creation("/config", b"last", Kind::Persistent, false);

    // Each row has the initial znodes, the other clients' writes, and the version that has the data "last".
    for (initial, others, version) in [
        // The znode is missing, and is created with the last data.
        (vec![], vec![created_last.clone()], 0),
        // It is missing, and is created and then updated twice.
        (vec![], vec![create.clone(), set("/config", "first", -1), update.clone()], 2),
        // It exists, and is updated once.
        (vec![create.clone()], vec![update], 1),
        // It exists, and is deleted and created again, which resets its version.
        (vec![create], vec![delete("/config", -1), created_last], 0),
    ] {
        for schedule in Schedule::all() {
            let mut zk = Interleaving::new(&initial, &others, schedule);
            let mut seen = Vec::new();
            let result = group::follow_data(&mut zk, "/config", |_, data, version| {
                seen.push((String::from_utf8_lossy(data).into_owned(), version));
                data == b"last"
            });

            zk.expect(
                "a follower reports the last data and version, even if the znode is missing for a while",
                &format!("Ok, after on_change(\"last\", {version})"),
                result.is_ok() && seen.last() == Some(&("last".to_string(), version)),
                format_args!("{result:?}, after the calls {seen:?}"),
            );
        }
    }

    check_slow_changes();

    // The znode grants WRITE but not READ.
    let mut zk = Interleaving::new(&[granting("/config", acl::WRITE)], &[], Schedule::SLOW);
    let result = group::follow_data(&mut zk, "/config", |_, _, _| true);
    zk.expect(
        "a follower passes on errors other than NoNode",
        "NoAuth",
        result == Err(Stop::Error(Error::NoAuth)),
        result,
    );

    // In the simulator, a setter updates /config up to version 5, and 3 clients follow it. Another 3 clients
    // join a group, and follow its members with the provided `follow_members`.
    Campaign::new(this_test!()).seeds(200).run(|trial| {
        let case =
            TestCase::fault_free(Roles { setters: 1, followers: 3, members: 3, rounds: 5, ..Roles::none() });
        let mut sim = case.begin(trial);
        let done = case.run(&mut sim);

        if sim.violation().is_none() {
            expect_finished(
                "every follower reads the last version, and every member sees the whole group",
                done,
                &sim,
            );
        }
        sim
    });
}

/// Each seed chooses the recipes, the number of clients, and a storm of random faults. No invariant may be
/// violated, and every client must finish once the faults stop.
#[test]
fn part_e_every_recipe_ends_after_any_storm() {
    // Over all seeds, each coverage goal must be reached at least once, and the last two this often: a
    // session expires while its client reconnects, and a client sets a watch again after it has fired.
    const MIN_OCCURRENCES: u64 = 50;

    Campaign::new(this_test!())
        .seeds(2_000)
        .reaching(&[coverage_goal::EXPIRED, coverage_goal::SERVER_RESTART, coverage_goal::RECONNECTED])
        .reaching_often(
            MIN_OCCURRENCES,
            &[coverage_goal::EXPIRED_WHILE_RECONNECTING, coverage_goal::WATCHED_AGAIN],
        )
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}
