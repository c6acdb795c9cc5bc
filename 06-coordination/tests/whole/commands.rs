//! Tests that the client commands report success only for what has happened, and do not hang on bad input.

use crate::served::Server;
use coordination::request::Kind;
use coordination::zk::Zk;
use simnet::test_kit::{Program, output, wait_for};
use std::process::Command;

fn command(server: &Server, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_coordination"));
    command.args(line.split(' ')).args(["--port", server.port(), "--timeout", "40000"]);
    command
}

/// Runs a command that must fail, and returns its standard error.
fn failure(server: &Server, line: &str) -> String {
    let output = output(&mut command(server, line));
    assert!(!output.status.success(), "`{line}` succeeded: {output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn second_barrier_run_waits_for_all_of_its_clients() {
    let server = Server::start("0", &[]);
    let first = output(&mut command(&server, "barrier -c 2"));
    assert!(first.status.success(), "{first:?}");
    let mut remote = server.connect();
    let zk: &mut dyn Zk = &mut remote;
    assert!(zk.exists("/barrier/size-2/1/ready").expect("the read succeeds").is_some());

    let ada = Program::start(&mut command(&server, "barrier -c 2 -n ada"));
    wait_for("the client enters", || zk.exists("/barrier/size-2/2/ada").expect("the read succeeds"));
    assert_eq!(zk.children("/barrier/size-2/2"), Ok(vec!["ada".to_string()]), "the second barrier is closed");
    let bob = Program::start(&mut command(&server, "barrier -c 2 -n bob"));
    for mut client in [bob, ada] {
        client.expect_exit(0);
        let printed = client.stdout.rest().join("\n");
        assert!(printed.ends_with("has left the barrier"), "{printed}");
    }
}

#[test]
fn barrier_fails_if_its_clients_cannot_all_take_part() {
    let server = Server::start("0", &["--max-connections", "2"]);
    for name in ["ready", "a/b", ".."] {
        let stderr = failure(&server, &format!("barrier -c 2 -n {name}"));
        assert!(stderr.contains("must be a valid znode name"), "{stderr}");
    }
    let stderr = failure(&server, "barrier -c 3");
    assert!(stderr.contains("accepted only 2 of 3 connections"), "{stderr}");
}

#[test]
fn session_command_refuses_the_path_of_a_persistent_znode() {
    let server = Server::start("0", &[]);
    assert!(output(&mut command(&server, "session")).status.success());
    (&mut server.connect() as &mut dyn Zk)
        .create("/foo", b"", Kind::Persistent, false)
        .expect("/foo is gone");
    let stderr = failure(&server, "session");
    assert!(stderr.contains("/foo already exists"), "{stderr}");
}

#[test]
fn errors_name_the_flag_that_is_wrong() {
    let server = Server::start("0", &[]);
    let stderr = failure(&server, "session -n /x/y");
    assert!(stderr.contains("the parent /x does not exist"), "{stderr}");
    let stderr = failure(&server, &format!("shell -a {}", server.address));
    assert!(stderr.contains(&format!("use `-a 127.0.0.1 -p {}`", server.port())), "{stderr}");

    let mut serve = Command::new(env!("CARGO_BIN_EXE_coordination"));
    Program::start(serve.args(["serve", "-p", server.port()])).expect_exit_with(2, "another port with -p");
}

#[test]
fn server_warns_of_flags_without_effect() {
    let traces = tempfile::tempdir().expect("a temporary directory");
    let mut serve = Command::new(env!("CARGO_BIN_EXE_coordination"));
    serve.args(["serve", "-p", "0", "--in-memory", "--debug", "--traces"]).arg(traces.path());

    let server = Program::start(&mut serve);

    for text in ["ignoring --debug", "serving ZooKeeper clients"] {
        server.stderr.wait_for(text);
    }
}

#[test]
fn barrier_client_reports_that_its_name_is_taken() {
    let server = Server::start("0", &[]);
    let mut remote = server.connect();
    let zk: &mut dyn Zk = &mut remote;
    zk.ensure("/barrier/size-1/1").expect("the server is running");
    zk.create("/barrier/size-1/1/ada", b"", Kind::Ephemeral, false).expect("the name is free");

    let mut ada = Program::start(&mut command(&server, "barrier -c 1 -n ada"));
    ada.stderr.wait_for("another session has this name");
    drop(remote);
    ada.expect_exit(0);
}

/// The result must not depend on the seed, because a student's lock has other timings than the reference.
#[test]
fn delay_experiment_has_a_refused_write_with_any_seed() {
    let experiment = concat!(env!("CARGO_MANIFEST_DIR"), "/experiments/delay.toml");
    for seed in 1..=20 {
        let mut run = Command::new(env!("CARGO_BIN_EXE_coordination"));
        run.args(["run", "--experiment", experiment, "--seed", &seed.to_string()]);
        let output = run.output().expect("the command starts");
        assert!(output.status.success(), "seed {seed}: {output:?}");
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("the report is JSON");
        let outcome = &report["outcome"];
        assert!(outcome["late_writes_refused"].as_u64() > Some(0), "seed {seed}: {outcome}");
    }
}

#[test]
fn original_experiment_does_not_finish() {
    let experiment = concat!(env!("CARGO_MANIFEST_DIR"), "/experiments/original.toml");
    let mut run = Command::new(env!("CARGO_BIN_EXE_coordination"));
    let output = run.args(["run", "--experiment", experiment]).output().expect("the command starts");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
}

#[test]
fn shell_lists_and_deletes_a_subtree() {
    let server = Server::start("0", &[]);
    let script = "create /a\ncreate /a/b\nls -R -s /a\ndeleteall /a\nls /\n";
    let shell = Program::start(&mut command(&server, "shell")).with_input(script);
    let printed = shell.stdout.rest().join("\n");
    assert!(
        printed.contains("/a\n/a/b\ncZxid") && printed.ends_with("numChildren = 1\n[zookeeper]"),
        "{printed}"
    );
}
