//! Tests of `shards up` and `shards serve`. Those with third-party clients are in `interop/`.

#![allow(clippy::disallowed_methods, reason = "concurrent clients are threads")]

use crate::store::{Connection, Store, TEST_TIMEOUTS};
use serde_json::Value;
use simnet::test_kit::{Program, wait_for};
use std::fs;
use std::path::Path;

fn store(directory: &Path, groups: u32) -> Store {
    Store::new(
        env!("CARGO_BIN_EXE_shards").as_ref(),
        directory,
        &format!("--groups {groups} {TEST_TIMEOUTS}"),
    )
}

/// Checks the replies to pipelined commands. An expected reply that ends with `…` is a prefix.
#[track_caller]
fn expect(connection: &mut Connection, commands: &str, expected: &str) {
    let replies = connection.call(commands);
    let matches =
        expected.strip_suffix('…').map_or(replies == expected, |prefix| replies.starts_with(prefix));
    assert!(matches, "{commands:.200}\nexpected: {expected:.200}\n     got: {replies:.200}");
}

#[track_caller]
fn expect_refusal(store: &Store, arguments: &str, text: &str) {
    let result = store.administer(arguments);
    assert!(result.as_ref().is_err_and(|error| error.contains(text)), "expected `{text}`, got {result:?}");
}

/// Returns each group with its number of shards.
fn shard_counts(placement: &Value) -> String {
    let groups = placement["groups"].as_array().unwrap().iter();
    let count = |group: &Value| format!("g{}={}", group["group"], group["shards"].as_array().unwrap().len());
    groups.map(count).collect::<Vec<_>>().join(" ")
}

fn commands_behave_as_in_redis(a: &mut Connection) {
    expect(a, "PING; echo hi; GET x; SET x 1; GET x; INCR x; DECRBY x 5", "+PONG; hi; nil; +OK; 1; :2; :-3");
    expect(a, "MSET y 1 z 2 y 3; MGET y none z; EXISTS y y none; DEL y y none", "+OK; [3 nil 2]; :2; :1");
    expect(a, "SET y 1 XX; SET y 2 nx; SET y 3 NX; GET y", "nil; +OK; nil; 2");
    expect(a, "SET s 01; INCR s", "+OK; -ERR value is not an integer…");
    expect(a, &format!("SET s {}; INCR s", i64::MAX), "+OK; -ERR increment or decrement would overflow");
    expect(a, "MSET x", "-ERR wrong number of arguments for 'mset' command");
    expect(a, "SET x 1 EX 5", "-ERR syntax error…");
    expect(a, "LPUSH x 1", "-ERR unknown command 'lpush'…");
    expect(a, "MULTI; SET m 1; INCR m; GET m; EXEC", "+OK; +QUEUED; +QUEUED; +QUEUED; [+OK :2 2]");
    expect(a, "MULTI; DEL m; DISCARD; GET m; EXEC", "+OK; +QUEUED; +OK; 2; -ERR EXEC without MULTI");
    for (command, error) in [
        ("INCRBY m x", "value is not an integer or out of range"),
        ("DECRBY m -9223372036854775808", "decrement would overflow"),
        ("SET m 1 NX XX", "syntax error: SET supports only NX or XX"),
        ("MSET m 1 n", "wrong number of arguments for 'mset' command"),
        ("PING a b", "wrong number of arguments for 'ping' command"),
    ] {
        expect(a, command, &format!("-ERR {error}"));
        expect(
            a,
            &format!("MULTI; {command}; SET m 2; EXEC"),
            &format!("+OK; +QUEUED; +QUEUED; [-ERR {error} +OK]"),
        );
    }
    expect(a, "MULTI; DEL m; SET m 1 EX 5", "+OK; +QUEUED; -ERR syntax error…");
    expect(a, "EXEC", "-EXECABORT…");
    expect(a, "MULTI; DEL m; GET", "+OK; +QUEUED; -ERR…");
    expect(a, "EXEC; GET m", "-EXECABORT Transaction discarded because of previous errors.; 2");
}

fn exec_fails_only_if_a_watched_key_has_changed(a: &mut Connection, b: &mut Connection) {
    for (command, reply) in
        [("SET w 1", "[+OK]"), ("SET other 1", "[+OK]"), ("INCRBY n 0", "[:0]"), ("PING", "[+PONG]")]
    {
        for (change, reply) in
            [("SET w 2", "nil"), ("DEL w", "nil"), ("SET other 2", reply), ("GET w", reply)]
        {
            expect(a, "SET w 0; WATCH w absent", "+OK; +OK");
            b.call(change);
            expect(a, &format!("WATCH w; MULTI; {command}; EXEC"), &format!("+OK; +OK; +QUEUED; {reply}"));
        }
    }
    expect(a, "WATCH w; SET w 3; UNWATCH; MULTI; EXEC", "+OK; +OK; +OK; +OK; []");
}

fn limits_are_reported_and_leave_the_connection_usable(a: &mut Connection) {
    let value = "v".repeat(512 << 10);
    expect(a, &format!("SET big {value}; GET big"), &format!("+OK; {value}"));
    expect(a, &format!("SET big {value}v"), "-ERR a value may have at most 524288 bytes, got 524289");
    expect(a, &format!("SET big {}", value.repeat(10)), "-ERR a request may have at most 2097152 bytes…");
    expect(a, &format!("GET {}", &value[..1025]), "-ERR a key may have at most 1024 bytes, got 1025");
    expect(a, &format!("MSET a {value} b {value}"), "-ERR the number of bytes that the transaction writes…");
    expect(a, &format!("MGET{}", " big".repeat(33)), "-ERR the size of the reply in bytes is 17301504…");
    let block = format!("MULTI{}; EXEC", format!("; SET a {value}").repeat(8));
    let refused = "-ERR MULTI and WATCH may hold 4194304 bytes…";
    expect(a, &block, &format!("+OK; {}{refused}", "+QUEUED; ".repeat(7)));
    // A block must not run unguarded after its WATCH was rejected.
    for keys in [value[..1025].to_string(), value.repeat(5)] {
        expect(a, &format!("WATCH a {keys}"), "-ERR a …");
        expect(a, "MULTI; SET a 1; EXEC", "+OK; +QUEUED; -EXECABORT…");
    }
    expect(a, "MGET a b", "[nil nil]");
    a.write(b"PING\r\n*1\r\n!\r\n");
    let error = r"-ERR Protocol error: the line `!\r\n` must consist of `$` and a length";
    assert_eq!([a.read(), a.read(), a.read()], ["+PONG", error, "closed"]);
}

fn concurrent_increments_each_get_their_own_result(store: &Store) {
    let increment = |index: usize| {
        let mut connection = store.connect();
        let replies: Vec<_> =
            (0..4).map(|_| connection.call(&vec!["INCR hot"; 1 + 5 * index].join("; "))).collect();
        let numbers: Vec<u32> =
            replies.join("; ").split("; ").map(|reply| reply[1..].parse().unwrap()).collect();
        assert!(numbers.is_sorted(), "the replies of one connection are out of order: {numbers:?}");
        numbers
    };
    let mut numbers: Vec<u32> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..6).map(|index| scope.spawn(move || increment(index))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(1..=324));
}

/// The checks share a store, because starting one takes longer than all of them.
#[test]
fn gateway_implements_the_redis_commands() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 2);
    store.start();
    commands_behave_as_in_redis(&mut store.connect());
    exec_fails_only_if_a_watched_key_has_changed(&mut store.connect(), &mut store.connect());
    limits_are_reported_and_leave_the_connection_usable(&mut store.connect());
    concurrent_increments_each_get_their_own_result(&store);
}

#[test]
fn data_survives_changes_of_groups_a_restart_and_a_lost_disk() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 1);
    store.start();
    let keys: Vec<String> = (0..200).map(|key| format!("k{key}")).collect();
    let pairs: Vec<String> = keys.iter().map(|key| format!("{key} {key}")).collect();
    expect(&mut store.connect(), &format!("MSET {}", pairs.join(" ")), "+OK");
    // These values need several pages, and several replies to one batch of reads.
    let value = "v".repeat(400 << 10);
    for _ in 0..3 {
        expect(&mut store.connect(), &format!("MSET a {value} b {value}"), "+OK");
    }

    expect_refusal(&store, "remove-group 1", "group 1 is the last group");
    expect_refusal(&store, "add-group 33", "a group's number must be 1–32");
    assert_eq!(shard_counts(&store.administer("add-group").unwrap()), "g0=0 g1=32 g2=32");
    assert_eq!(shard_counts(&store.administer("remove-group 1").unwrap()), "g0=0 g2=64");
    expect_refusal(&store, "add-group 1", "cannot join again");
    for group in [0, 2] {
        store.wait_for_members(group);
    }
    store.kill("g2m2");
    expect(&mut store.connect(), "GET k0", "k0");
    store.restart("g2m2");
    store.wait_for_members(2);
    store.stop();

    let flags = std::mem::replace(&mut store.flags, "--groups 2".to_string());
    store.expect_failure("up", "next: pass --groups 1,");
    store.expect_failure("serve g2m1", "next: pass --groups 1,");
    store.flags = flags;

    fs::remove_dir_all(store.data().join("g2m1")).unwrap();
    store.start();
    assert!(!store.log().contains("g1m1"), "a removed group was started:\n{}", store.log());
    store.wait_for("g2m1 was readmitted");
    expect(&mut store.connect(), &format!("MGET {}", keys.join(" ")), &format!("[{}]", keys.join(" ")));
    expect(&mut store.connect(), "MGET a b", &format!("[{value} {value}]"));
}

/// Kills `member`, and copies its directory to `backup`.
fn kill_and_back_up(store: &mut Store, member: &str, backup: &Path) {
    store.kill(member);
    fs::create_dir(backup).unwrap();
    for file in fs::read_dir(store.data().join(member)).unwrap() {
        let file = file.unwrap();
        fs::copy(file.path(), backup.join(file.file_name())).unwrap();
    }
}

/// The older backup has only the first write, and neither has the third. The failed start leaves an empty group in the
/// directories.
#[test]
fn two_backups_restore_a_group_that_has_lost_all_disks() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 1);
    let backups = ["g1m1", "g1m2"].map(|member| (member, directory.path().join(member)));
    store.start();
    store.wait_for_members(1);
    for (write, (member, backup)) in ["SET a 1", "SET b 2"].into_iter().zip(&backups) {
        expect(&mut store.connect(), write, "+OK");
        kill_and_back_up(&mut store, member, backup);
    }
    store.restart("g1m2");
    expect(&mut store.connect(), "SET c 3", "+OK");
    store.wait_for_members(0);
    store.stop();

    let members = ["g1m1", "g1m2", "g1m3"].map(|member| store.data().join(member));
    for path in &members {
        fs::remove_dir_all(path).unwrap();
    }
    store.expect_failure("up", "group 1 has lost its data");

    // A member that was slow to start has not created its directory.
    for path in members.iter().filter(|path| path.exists()) {
        fs::remove_dir_all(path).unwrap();
    }
    for (member, backup) in &backups {
        fs::rename(backup, store.data().join(member)).unwrap();
    }
    store.start();
    store.wait_for("g1m3 was readmitted");
    expect(&mut store.connect(), "MGET a b c", "[1 2 nil]");
}

#[test]
fn store_does_not_start_if_a_whole_group_has_lost_its_data() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 1);
    store.start();
    expect(&mut store.connect(), "SET x 1", "+OK");
    for group in 0..=1 {
        store.wait_for_members(group);
    }
    store.stop();
    for (group, text) in
        [(1, "group 1 has lost its data"), (0, "group 1 and group 0 belong to different stores")]
    {
        let paths = [1, 2, 3].map(|member| store.data().join(format!("g{group}m{member}")));
        for path in paths.iter() {
            fs::rename(path, path.with_extension("saved")).unwrap();
        }
        store.expect_failure("up", text);
        for path in paths {
            // A member that was slow to start has not created its directory.
            if path.exists() {
                fs::remove_dir_all(&path).unwrap();
            }
            fs::rename(path.with_extension("saved"), path).unwrap();
        }
    }
    store.start();
    expect(&mut store.connect(), "GET x", "1");
}

/// Two members lose their disks while the third is down, which has the only copy of the second write. The only
/// backup is older than that write.
#[test]
fn remaining_member_and_one_backup_restore_their_group() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 1);
    let lost = ["g1m1", "g1m2"];
    let backup = directory.path().join("backup");
    store.start();
    expect(&mut store.connect(), "SET a 1", "+OK");
    store.wait_for_members(1);
    kill_and_back_up(&mut store, "g1m1", &backup);
    store.restart("g1m1");
    store.wait_for_members(1);
    store.kill("g1m2");
    expect(&mut store.connect(), "SET b 2", "+OK");

    store.kill("g1m1");
    store.kill("g1m3");
    for member in lost {
        fs::remove_dir_all(store.data().join(member)).unwrap();
        store.restart(member);
    }
    store.wait_for("g1m1 waits and starts no cluster, because g1m3 has not replied");

    for member in lost {
        store.kill(member);
        fs::remove_dir_all(store.data().join(member)).unwrap();
    }
    fs::rename(backup, store.data().join("g1m1")).unwrap();
    for member in ["g1m1", "g1m3"] {
        fs::remove_file(store.data().join(member).join("starts.json")).unwrap();
    }
    for member in ["g1m1", "g1m2", "g1m3"] {
        store.restart(member);
    }
    wait_for("the gateway serves the group", || (store.connect().call("GET a") == "1").then_some(()));
    expect(&mut store.connect(), "MGET a b", "[1 2]");
}

#[test]
fn nodes_exit_when_up_is_killed() {
    let directory = tempfile::tempdir().unwrap();
    let mut up = Program::start(&mut store(directory.path(), 1).command("up"));
    up.stderr.wait_for("ready; stop with Ctrl-C");

    up.child.stop();
    // Every node inherits this pipe, so it ends only when all of them have exited.
    up.stderr.rest();
}

#[test]
fn serve_refuses_an_incomplete_node_list() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 1);
    let members = [1, 2, 3].map(|member| format!("g0m{member}={}:700{member}", store.ip));
    for (count, text) in [(2, "must list all of g0m1, g0m2 and g0m3"), (3, "must list every gateway")] {
        store.expect_failure(&format!("serve g0m1 --nodes {}", members[..count].join(",")), text);
    }
}

#[test]
#[ignore = "needs a mount namespace; run: cargo test -p lab-shards --test whole service -- --ignored"]
fn full_disks_refuse_writes_but_allow_reads_and_deletions() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = store(directory.path(), 1);
    let up = store.command("up");
    let mut in_namespace = simnet::test_kit::unshare();
    let mount = r#"for m in g1m1 g1m2 g1m3; do mkdir -p "$0/$m"; mount -t tmpfs -o size=16m tmpfs "$0/$m"; done; exec "$@""#;
    in_namespace.args(["--mount", "sh", "-ec", mount]).arg(store.data());
    in_namespace.arg(up.get_program()).args(up.get_args());
    store.start_with(in_namespace);
    let value = "v".repeat(20_000);
    let mut connection = store.connect();
    let refusal =
        (0..2_000).map(|key| connection.call(&format!("SET k{key} {value}"))).find(|reply| reply != "+OK");
    assert!(
        refusal.as_ref().is_some_and(|it| it.starts_with("-OOM the disk of g1m")),
        "{refusal:?}\n{}",
        store.log()
    );
    expect(&mut connection, "GET k0", &value);
    expect(&mut connection, "DEL k0 k1; EXISTS k0 k1 k2", ":2; :1");
    assert!(!store.log().contains("exited"), "{}", store.log());
}
