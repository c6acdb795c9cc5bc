//! Runs members as real processes, and checks that acknowledged writes survive kills and disk damage.

use crate::cluster::{Cluster, copy_directory, encoded_put, leader, printed_last_entry, put, raft, values};
use crate::harness::expect_value;
use raft::Ask;
use raft::front::wire;
use raft::store::{Command as StoreCommand, Op, Response, Store};
use simnet::NodeId;
use simnet::rule::{expect, expect_that};
use simnet::test_kit::{TIMEOUT, wait_for};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

#[test]
fn acknowledged_writes_survive_kills() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    for round in 0..3 {
        for key in 0..5 {
            put(&mut client, 5 * round + key);
        }
        let leader = leader(&mut client);
        cluster.kill(leader);
        // The other two members are still a majority.
        put(&mut client, 50 + round);
        cluster.run(leader, &[]);
    }
    let mut expected: Vec<String> = (0..15).chain(50..53).map(|key| format!("v{key}")).collect();
    expected.sort();
    expect("acknowledged writes survive killing the leader", &expected, &values(&mut client));
    cluster.kill_all();
    cluster.run_all();
    expect("acknowledged writes survive killing all members", &expected, &values(&mut client));
}

#[test]
fn restarted_member_catches_up_on_a_backlog_of_many_messages() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    put(&mut client, 0);
    let leader = leader(&mut client);
    let restarted = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.kill(restarted);
    let long = |key: u32| {
        let op = Op::Put { key: format!("long{key}"), value: format!("{key:0>12000}"), lease: None };
        StoreCommand::new(op)
    };
    for key in 0..100 {
        client.command(long(key)).expect("two of three are a majority");
    }
    let longest = Op::Put { key: "longest".to_string(), value: "v".repeat(1 << 20), lease: None };
    client.command(StoreCommand::new(longest)).expect("a value of 1 MiB is accepted");
    let too_long = Op::Put { key: "longer".to_string(), value: "v".repeat(2 << 20), lease: None };
    let refusal = client.command(StoreCommand::new(too_long)).expect_err("a value of 2 MiB is refused");
    expect_that(
        "the error states the limit",
        "at most 1064960 bytes",
        refusal.contains("at most 1064960 bytes"),
        &refusal,
    );
    cluster.run(restarted, &[]);
    cluster.kill(other);
    // The leader now needs the restarted member for every commit.
    put(&mut client, 1);
    cluster.run(other, &[]);
    cluster.kill(leader);
    let op = Op::Prefix { prefix: "long".to_string(), most: 1_000 };
    match client.command(StoreCommand::new(op)).expect("a majority is there") {
        Response::Items(items) => expect_value("all large values survive", "keys:", 101, items.len()),
        other => panic!("a range is answered by {other:?}"),
    }
}

#[test]
fn wiped_member_does_not_vote_for_a_log_without_acknowledged_writes() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    put(&mut client, 1);
    let leader = leader(&mut client);
    let wiped = (leader + 1) % 3;
    let late = (leader + 2) % 3;
    cluster.kill(late);
    put(&mut client, 2);
    cluster.kill(wiped);
    std::fs::remove_dir_all(cluster.folder(wiped)).expect("the data directory exists");
    cluster.kill(leader);
    cluster.run(wiped, &[]);
    cluster.run(late, &[]);
    // Only the killed leader has the second write, so the wiped member must not help the lagging one to win an
    // election. The simulated storms check that a member in this state casts no vote.
    cluster.wait_for_log(wiped, "will not vote until the leader readmits it");
    cluster.run(leader, &[]);
    expect_value("both writes survive", "keys:", 2, values(&mut client).len());
    // Only a leader can readmit the wiped member, which accepts no entries and casts no vote until then.
    cluster.converge();
    cluster.kill(leader);
    expect_value(
        "the readmitted member can help to replace the leader",
        "keys:",
        2,
        values(&mut client).len(),
    );
}

#[test]
fn corrupted_entry_is_repaired_by_the_leader() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    for key in 0..50 {
        put(&mut client, key);
    }
    let leader = leader(&mut client);
    let damaged = (leader + 1) % 3;
    cluster.kill(damaged);
    let journal = cluster.folder(damaged).join("journal");
    let mut bytes = std::fs::read(&journal).expect("the journal can be read");
    let length = bytes.iter().rposition(|byte| *byte != 0).expect("the journal is not empty");
    bytes[length / 2] ^= 4;
    std::fs::write(&journal, bytes).expect("the journal can be written");
    cluster.run(damaged, &[]);
    for key in 50..60 {
        put(&mut client, key);
    }
    // Without the old leader, every majority includes the member with the corrupted disk.
    cluster.kill(leader);
    expect_value("all acknowledged writes survive", "keys:", 60, values(&mut client).len());
    let next =
        (0..3).find(|member| ![leader, damaged].contains(member)).expect("the cluster has a third member");
    cluster.run(leader, &[]);
    put(&mut client, 60);
    cluster.kill(next);
    expect_value("a different majority also has all writes", "keys:", 61, values(&mut client).len());
}

#[test]
fn force_new_cluster_recovers_from_a_lost_majority() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    put(&mut client, 1);
    let last = leader(&mut client);
    cluster.wait_for_journal(last, &encoded_put(1));
    cluster.kill_all();
    cluster.run(last, &["--force-new-cluster"]);
    expect("the forced member serves its existing data", vec!["v1".to_string()], values(&mut client));
    put(&mut client, 2);
    cluster.kill(last);
    cluster.run(last, &[]);
    expect_value("the new cluster keeps working without the flag", "keys:", 2, values(&mut client).len());

    let others = [(last + 1) % 3, (last + 2) % 3];
    for member in others.iter() {
        cluster.wipe(*member);
    }
    for member in others.iter() {
        cluster.run(*member, &[]);
    }
    for member in others {
        let learn = format!("learn m{}", member + 1);
        let promote = format!("promote m{}", member + 1);
        let (succeeded, text) = cluster.shell(&["--timeout", "120", "-c", &learn, "-c", &promote]);
        expect_that("an emptied member can be added again", "ok twice", succeeded, &text);
    }
    cluster.converge();
    cluster.kill(last);
    expect_value("the added members can replace the forced one", "keys:", 2, values(&mut client).len());
}

/// Starts m1 with an election timeout that outlasts the test, so that it never gives up waiting for the others.
fn run_m1_without_timeouts(cluster: &mut Cluster, more: &[&str]) {
    let flags = std::mem::replace(&mut cluster.flags, ["--election", "600000", "--heartbeat", "50"]);
    cluster.run(0, more);
    cluster.flags = flags;
}

/// Makes m1 a leader whose journal has many writes that no other member has, and stops all members.
fn leave_uncommitted_writes_on_m1(cluster: &mut Cluster) {
    cluster.kill(0);
    run_m1_without_timeouts(cluster, &[]);
    wait_for("m1 is the leader when the others stop", || {
        for member in [1, 2] {
            cluster.kill(member);
            cluster.run(member, &[]);
        }
        cluster.shell(&["--timeout", "120", "-c", "lead m1"]);
        cluster.kill(1);
        cluster.kill(2);
        (cluster.status(0)?.leader == Some(NodeId(0))).then_some(())
    });

    // These requests get no reply, so they are sent without a client.
    let mut frames = Vec::new();
    for key in 100..=150 {
        let op = Op::Put { key: format!("k{key}"), value: format!("v{key}"), lease: None };
        let ask = Ask::<Store>::DoAtLeastOnce(StoreCommand::new(op));
        wire::write(&mut frames, key, &ask).expect("the request is small");
    }
    let host = cluster.host(0);
    let mut connection = TcpStream::connect((host.name.as_str(), host.port)).expect("m1 is running");
    connection.write_all(&frames).expect("m1 reads its requests");
    cluster.wait_for_journal(0, &encoded_put(150));
    cluster.kill(0);
}

/// The operator has three directories: m1's is that of a deposed leader with the longest log, only m2's has the
/// latest acknowledged write, and m3's is an old backup.
#[test]
fn member_with_the_highest_last_entry_keeps_the_acknowledged_writes() {
    let mut cluster = Cluster::start();
    put(&mut cluster.client(), 1);
    leave_uncommitted_writes_on_m1(&mut cluster);
    let backup = cluster.directory.path().join("backup");
    copy_directory(&cluster.folder(2), &backup);
    cluster.run(1, &[]);
    cluster.run(2, &[]);
    put(&mut cluster.client(), 2);
    cluster.kill_all();
    copy_directory(&backup, &cluster.folder(2));

    let last_entries = [0, 1, 2].map(|member| {
        let inspected =
            crate::inspect::inspect(&cluster.folder(member), None).expect("the member is stopped");
        cluster.run(member, &[]);
        let members = wait_for("`members` gets a reply", || {
            let (succeeded, text) = cluster.shell(&["-c", "members"]);
            succeeded.then_some(text)
        });
        cluster.wait_for_log(member, "starts with the last entry");
        cluster.kill(member);
        let last = printed_last_entry(&members);
        expect(
            "a member prints the same entry when it starts",
            last,
            printed_last_entry(&cluster.log(member)),
        );
        expect("`raft inspect` prints the same entry", last, printed_last_entry(&inspected));
        last
    });
    let is_longest = last_entries[0].index > last_entries[1].index;
    expect_that(
        "the deposed leader has the longest log",
        "the highest index on m1",
        is_longest,
        last_entries,
    );

    let chosen = (0..3).max_by_key(|member| last_entries[*member]).expect("there are members");
    cluster.run(chosen, &["--force-new-cluster"]);
    expect(
        "the chosen member has every acknowledged write",
        ["v1", "v2"].map(String::from).to_vec(),
        values(&mut cluster.client()),
    );
}

/// On an empty directory, m1 is a majority of the initial members. Only the replies of the members that were added
/// later keep it from starting an empty cluster.
#[test]
fn only_initial_member_rejoins_on_an_empty_directory() {
    const FLAGS: &[&str] = &["--initial-members", "1"];
    let mut cluster = Cluster::new("serve");
    for member in 0..3 {
        cluster.run(member, FLAGS);
    }
    put(&mut cluster.client(), 1);
    for member in [1, 2] {
        let learn = format!("learn m{}", member + 1);
        let promote = format!("promote m{}", member + 1);
        let (succeeded, text) = cluster.shell(&["--timeout", "120", "-c", &learn, "-c", &promote]);
        expect_that("a member can be added", "ok twice", succeeded, &text);
    }
    cluster.converge();

    cluster.kill(0);
    cluster.wipe(0);
    run_m1_without_timeouts(&mut cluster, FLAGS);
    cluster.wait_for_log(0, "was readmitted");

    cluster.converge();
    expect("the cluster keeps its data", vec!["v1".to_string()], values(&mut cluster.client()));
}

#[test]
fn force_new_cluster_is_ignored_on_an_empty_disk() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    for key in 0..50 {
        put(&mut client, key);
    }
    cluster.kill_all();
    std::fs::remove_dir_all(cluster.folder(0)).expect("it has a folder");
    cluster.run(0, &["--force-new-cluster"]);
    cluster.wait_for_log(0, "ignores --force-new-cluster because it has no data");
    let mut short_timeout_client = cluster.client_for(Duration::from_secs(3));
    let read = short_timeout_client.command(StoreCommand::new(Op::Get { key: "k0".to_string() }));
    expect_that("a wiped member does not serve an empty store", "a timeout", read.is_err(), &read);
    for member in 1..3 {
        cluster.run(member, &[]);
    }
    put(&mut client, 50);
    expect_value("all acknowledged writes survive", "keys:", 51, values(&mut client).len());
}

#[test]
fn malformed_request_affects_only_its_sender() {
    let cluster = Cluster::start();
    let mut client = cluster.client();
    put(&mut client, 1);
    let port = 7102 + 2 * leader(&mut client) as u16;
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xFF; 64], &[5, 0, 0, 0, 1, 0, 0, 0, 250]] {
        let mut connection =
            TcpStream::connect((cluster.address.as_str(), port)).expect("the member accepts connections");
        connection.write_all(bytes).expect("the bytes can be sent");
        connection.set_read_timeout(Some(TIMEOUT)).expect("the timeout can be set");
        let closed = matches!(connection.read(&mut [0; 16]), Ok(0) | Err(_));
        expect_value("a malformed request gets no reply", "connection closed:", true, closed);
    }
    put(&mut client, 2);
    expect_value("other clients are still served", "keys:", 2, values(&mut client).len());
}

#[test]
fn follower_restored_from_a_backup_must_rejoin_on_an_empty_directory() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    put(&mut client, 0);
    cluster.converge();
    let restored = (leader(&mut client) + 1) % 3;
    let backup = cluster.directory.path().join("backup");
    cluster.kill(restored);
    copy_directory(&cluster.folder(restored), &backup);
    cluster.run(restored, &[]);
    for key in 1..10 {
        put(&mut client, key);
    }
    cluster.converge();
    cluster.kill(restored);
    copy_directory(&backup, &cluster.folder(restored));
    cluster.run(restored, &[]);
    let refusal = cluster.refusal(restored);
    expect_that(
        "an old directory is refused",
        "is an old copy",
        refusal.contains("is an old copy"),
        &refusal,
    );

    cluster.wipe(restored);
    cluster.run(restored, &[]);
    cluster.converge();
    cluster.kill((restored + 1) % 3);
    put(&mut client, 10);
    expect_value("the rejoined member counts toward a majority", "keys:", 11, values(&mut client).len());
}

#[test]
fn refused_backup_can_force_a_new_cluster() {
    let mut cluster = Cluster::start();
    put(&mut cluster.client(), 1);
    cluster.wait_for_journal(0, &encoded_put(1));
    let backup = cluster.directory.path().join("backup");
    cluster.kill(0);
    copy_directory(&cluster.folder(0), &backup);
    cluster.run(0, &[]);
    put(&mut cluster.client(), 2);
    cluster.converge();
    cluster.kill(0);
    copy_directory(&backup, &cluster.folder(0));
    cluster.run(0, &[]);
    cluster.refusal(0);
    cluster.kill_all();

    cluster.run(0, &["--force-new-cluster"]);

    expect("the forced cluster has the backup's data", vec!["v1".to_string()], values(&mut cluster.client()));
}

#[test]
fn shell_reports_success_only_for_what_has_happened() {
    let mut cluster = Cluster::start();
    std::thread::scope(|scope| {
        for first in (0..1_100).step_by(50) {
            let mut client = cluster.client();
            scope.spawn(move || {
                for key in first..first + 50 {
                    put(&mut client, key);
                }
            });
        }
    });
    for command in ["ls", "show", "^k", "-main"] {
        let (succeeded, text) = cluster.shell(&["--timeout", "120", "-c", command]);
        expect(format!("`{command}` lists every key"), (true, 1_100), (succeeded, text.lines().count()));
    }
    let (succeeded, text) = cluster.shell(&["--timeout", "120", "-c", "lead m2"]);
    expect_that("a transfer to a running member succeeds", "ok", succeeded, &text);
    cluster.kill(2);
    let (succeeded, text) = cluster.shell(&["--timeout", "1", "-c", "lead m3"]);
    expect_that("a transfer to a stopped member fails", "an error", !succeeded, &text);
    for (command, error) in [("remove m9", "not in the member list"), ("remove m1", "add --force")] {
        let (succeeded, text) = cluster.shell(&["--timeout", "120", "-c", command]);
        expect_that(format!("`{command}` is refused"), error, !succeeded && text.contains(error), &text);
    }
    cluster.kill_all();
    let (succeeded, text) = cluster.shell(&["-c", "members"]);
    expect_that("`members` fails if no member replies", "an error", !succeeded, &text);
    let load =
        raft().args(["load", "--timeout", "1", "--clients", "1", "--members", &cluster.list()]).output();
    let error = String::from_utf8(load.expect("the program starts").stderr).expect("the error is text");
    expect_that("`load` obeys its timeout", "no answer within 1s", error.contains("within 1s"), &error);
}
