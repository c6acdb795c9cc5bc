//! Runs lab 14's store with real Redis clients: redis-py, redis-cli and redis-benchmark. Compares its replies with
//! those of a real Redis.

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

#[path = "../python_nodes/mod.rs"]
mod python_nodes;
#[allow(dead_code, reason = "the lab's own tests use the rest")]
#[path = "../../../14-shards/tests/whole/store.rs"]
mod store;

use python_nodes::Python;
use serde_json::json;
use simnet::test_kit::{Program, cargo_build, reserve_ports};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use store::{PORT, Store, TEST_TIMEOUTS};

fn start(directory: &Path) -> Store {
    let program = cargo_build(&["-p", "lab-shards"]);
    let mut store = Store::new(&program, directory, &format!("--groups 3 --port {PORT} {TEST_TIMEOUTS}"));
    store.start();
    store
}

/// Runs an administrative command, and kills the leaders of `groups` as soon as it has taken effect. Returns
/// whether the command was still waiting for its moves after the kills.
fn change_while_killing(store: &mut Store, command: &str, groups: [u32; 2]) -> bool {
    let mut change = store.begin(command);
    // A group survives the loss of its leader only if both other members take part in it.
    for group in groups {
        store.wait_for_members(group);
    }
    let leaders = loop {
        let has_ended = change.try_wait().unwrap().is_some();
        let placement = store.administer("placement").unwrap();
        let leader = |group: u32| {
            let entry = placement["groups"].as_array()?.iter().find(|entry| entry["group"] == group)?;
            entry["leader"].as_str().map(String::from)
        };
        let leaders = Vec::from_iter(groups.into_iter().filter_map(leader));
        if has_ended || placement["balanced"] == false && leaders.len() == 2 {
            break leaders;
        }
    };
    for leader in leaders.iter() {
        store.kill(leader);
    }
    let was_moving = leaders.len() == 2 && change.try_wait().unwrap().is_none();
    assert_eq!(store::result_of(change).unwrap()["balanced"], true);
    for leader in leaders.iter() {
        store.restart(leader);
    }
    was_moving
}

#[test]
#[ignore = "installs redis-py from PyPI"]
fn transfers_keep_the_total_and_are_durable_while_shards_move_and_leaders_are_killed() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = start(directory.path());
    let address = [store.ip.clone(), PORT.to_string()];
    let (mut bank, _) = Python::start("redis==8.2.1", "shards_service/bank.py", &address);
    let mut ask = |request: &str| {
        let response = bank.ask(json!(request));
        assert_eq!(response["errors"], json!([]));
        response
    };
    ask("progress");
    // Large values make the moves last longer.
    for key in 0..64 {
        assert_eq!(store.connect().call(&format!("SET ballast:{key} {}", "v".repeat(50_000))), "+OK");
    }
    // Replace one group after another, until kills have hit both an addition and a removal in the middle.
    // They hit the destination and a source, and then the source and the directory.
    let mut while_adding = false;
    let mut while_removing = false;
    let has_interrupted_moves = (4..=32).any(|new| {
        while_adding |= change_while_killing(&mut store, "add-group", [new, new - 1]);
        ask("progress");
        while_removing |=
            change_while_killing(&mut store, &format!("remove-group {}", new - 3), [new - 3, 0]);
        ask("progress");
        while_adding && while_removing
    });
    assert!(has_interrupted_moves, "no leader was killed during a move");
    ask("stop");
    // Every node is killed with SIGKILL, so what follows is read from the disks.
    store.stop();
    store.start();

    let report = ask("verify");
    println!("{report}");
    assert_eq!(report["totals"], json!([20_000]), "every audit must see the same total");
    assert_eq!(report["stored"]["acknowledged"], report["attempted"]["acknowledged"], "a transfer was lost");
    assert_eq!(report["stored"]["failed"], 0, "a failed transfer took effect");
    assert_eq!(report["balances"], report["balances_by_receipts"]);
    assert_ne!(report["attempted"]["failed"], 0, "no transfers conflicted, so WATCH was not tested");
}

#[test]
#[ignore = "installs redis-py from PyPI"]
fn long_pipeline_is_applied_once_during_an_outage() {
    let directory = tempfile::tempdir().unwrap();
    let flags = format!("--groups 2 --port {PORT} --election 300 --heartbeat 50");
    let mut store = Store::new(&cargo_build(&["-p", "lab-shards"]), directory.path(), &flags);
    store.start();
    // Group 1 owns the key `a`, and group 2 owns `b`.
    store.kill("g2m1");
    store.kill("g2m2");
    let address = [store.ip.clone(), PORT.to_string()];
    let (mut client, _) = Python::start("redis==8.2.1", "shards_service/pipeline.py", &address);

    // The gateway has not yet read the end of the pipeline when the write to `b` fails.
    let mut keys = vec!["a"; 2_000];
    keys[500] = "b";
    let replies = client.ask(json!(keys));

    let replies = replies.as_array().unwrap();
    assert_eq!(replies.len(), keys.len());
    assert_eq!(replies[500], "TryAgainError");
    assert!(replies[501..].iter().any(|reply| reply.is_u64()), "the pipeline has not continued: {replies:?}");
    let acknowledged = replies.iter().filter(|reply| reply.is_u64()).count();
    let unknown = replies.iter().filter(|reply| *reply == "ResponseError").count();
    let stored: usize = store.connect().call("GET a").parse().unwrap();
    println!("{acknowledged} of {} INCRs were acknowledged, and {stored} were applied", keys.len());
    assert!((acknowledged..=acknowledged + unknown).contains(&stored), "an INCR was repeated or lost");
}

#[test]
#[ignore = "needs Debian's redis-server, and installs redis-py from PyPI"]
fn replies_equal_those_of_redis_in_both_protocols() {
    let directory = tempfile::tempdir().unwrap();
    let store = start(directory.path());
    let port = reserve_ports(1).to_string();
    let flags = ["--bind", &store.ip, "--port", &port, "--save", ""];
    let redis = Program::start(Command::new("redis-server").args(flags).current_dir(directory.path()));
    redis.stdout.wait_for("Ready to accept connections");

    let arguments = [store.ip.clone(), PORT.to_string(), port];
    let (mut script, _) = Python::start("redis==8.2.1", "shards_service/compare.py", &arguments);
    let report = script.ask(json!("compare"));
    println!("{report}");
    assert_eq!(report["differences"], json!([]));
    assert!(report["compared"].as_u64() > Some(150), "too few replies were compared: {report}");
}

/// Runs a program of Debian's `redis-tools`, and returns its standard output.
fn run(store: &Store, program: &str, arguments: &str, input: &str) -> String {
    let mut command = Command::new(program);
    command.args(["-h", &store.ip, "-p", &PORT.to_string()]).args(arguments.split_whitespace());
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("redis-tools is installed");
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{program} {arguments}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "needs Debian's redis-tools"]
fn redis_cli_and_redis_benchmark_work() {
    let directory = tempfile::tempdir().unwrap();
    let store = start(directory.path());
    let cli = |arguments, input| run(&store, "redis-cli", arguments, input);
    let script = "set \"a key\" \"\\x00\\r\\n\"\nwatch n\nmulti\nincrby n 5\nget \"a key\"\nexec\nget none\n";
    let expected = "OK\nOK\nOK\nQUEUED\nQUEUED\n1) (integer) 5\n2) \"\\x00\\r\\n\"\n(nil)\n";
    assert_eq!(cli("--no-raw", script), expected);
    let sets: String = (0..500).map(|key| format!("SET piped:{key} {key}\r\n")).collect();
    assert!(cli("--pipe", &sets).contains("errors: 0, replies: 500"));
    assert_eq!(cli("get piped:499", ""), "499\n");

    // redis-benchmark exits with an error as soon as it receives an error reply.
    let report = run(&store, "redis-benchmark", "--csv -n 500 -t ping,set,get,incr,mset", "");
    assert_eq!(report.lines().count(), 7, "expected a header and 6 results:\n{report}");
    assert_eq!(cli("get counter:__rand_int__", ""), "500\n");
    run(&store, "redis-benchmark", "--csv -n 1600 -P 16 -r 1000 -t set,get", "");
}
