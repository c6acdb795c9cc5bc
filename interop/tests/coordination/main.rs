//! Tests lab 06's server with existing ZooKeeper clients: kazoo's test suite, zkCli.sh (compared with Apache
//! ZooKeeper), and programs that use Curator and a Go client.
//!
//! The tests install kazoo from PyPI under `target/`. The other clients are Debian packages.

#![allow(clippy::disallowed_methods, reason = "the test waits for external processes in real time")]
#![allow(clippy::disallowed_types, reason = "the test waits for external processes in real time")]
#![allow(missing_docs, reason = "test crates have no public API")]

mod election;
mod programs;
mod random;

use programs::{
    KazooResults, Server, Service, curator, go, kazoo, kazoo_client, kazoo_overload, run_client, zk_cli,
};
use std::collections::BTreeMap;
use std::process::Command;

/// The kazoo tests that are expected to fail, each with the feature that our service lacks.
const UNSUPPORTED: [(&str, &str); 9] = [
    ("TestReadOnlyMode::test_read_only", "read-only mode"),
    ("TestReconfig::test_add_remove_observer", "reconfig"),
    ("TestReconfig::test_bad_input", "reconfig"),
    ("TestReconfig::test_no_super_auth", "reconfig"),
    ("TestSSLClient::test_create", "TLS"),
    ("TestLegacySASLDigestAuthentication::test_connect_sasl_auth", "SASL"),
    ("TestLegacySASLDigestAuthentication::test_invalid_sasl_auth", "SASL"),
    ("TestSASLDigestAuthentication::test_connect_sasl_auth", "SASL"),
    ("TestSASLDigestAuthentication::test_invalid_sasl_auth", "SASL"),
];

/// The kazoo tests that fail against any single server, because they need an ensemble.
const NEEDS_ENSEMBLE: [(&str, &str); 3] = [
    ("TestClient::test_update_host_list", "three servers"),
    ("TestEventletClient::test_update_host_list", "three servers"),
    ("TestGeventClient::test_update_host_list", "three servers"),
];

/// Asserts that at least `at_least` kazoo tests pass and that only the known ones fail.
fn assert_kazoo_passes(service: Service, files: &[&str], at_least: usize) {
    let KazooResults { passed, failed, tracebacks } = kazoo(service, files);
    let more = if service == Service::Server { &NEEDS_ENSEMBLE[..] } else { &[] };
    let known: BTreeMap<&str, &str> = UNSUPPORTED.iter().chain(more).copied().collect();
    let (expected, unknown): (Vec<&String>, Vec<&String>) =
        failed.iter().partition(|test| known.contains_key(test.as_str()));
    for test in expected {
        println!("failed as expected: {test} needs {}", known[test.as_str()]);
    }
    println!("{passed} passed, {} failed", failed.len());
    assert!(unknown.is_empty(), "{tracebacks}\nunexpected failures: {unknown:?}");
    assert!(passed >= at_least, "only {passed} tests passed, expected at least {at_least}");
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test coordination -- --include-ignored --nocapture"]
fn kazoo_locks_queues_and_watchers_pass() {
    assert_kazoo_passes(
        Service::Server,
        &["test_lock.py", "test_queue.py", "test_watchers.py", "test_barrier.py", "test_election.py"],
        60,
    );
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test coordination -- --include-ignored --nocapture"]
fn kazoo_starts_a_new_session_after_the_server_loses_its_state() {
    let found = run_client(&kazoo_client(), &mut Server::in_memory());
    let expected = [
        "['one', 'three', 'two', 'zookeeper']",
        "restart the server",
        "['zookeeper']",
        "['four', 'zookeeper']",
    ];
    assert_eq!(found, expected);
}

#[test]
#[ignore = "needs Python 3 with venv, PyPI and four minutes; run: cargo test -p peers --test coordination deep_ -- --ignored --nocapture"]
fn deep_kazoo_suite_fails_only_known_tests_on_a_single_server() {
    assert_kazoo_passes(Service::Server, &[], 478);
}

#[test]
#[ignore = "needs Python 3 with venv, PyPI and six minutes; run: cargo test -p peers --test coordination deep_ -- --ignored --nocapture"]
fn deep_kazoo_suite_passes_on_an_ensemble_as_on_a_server() {
    assert_kazoo_passes(Service::Ensemble, &[], 481);
}

#[test]
#[ignore = "needs Python 3 with venv, PyPI, unshare and tc; run: cargo test -p peers --test coordination deep_ -- --ignored --nocapture"]
fn deep_kazoo_pipeline_has_no_gap_in_an_overloaded_ensemble() {
    let dir = tempfile::tempdir().expect("create a directory");
    let status = kazoo_overload(dir.path()).status().expect("run `timeout`");
    assert!(status.success(), "the client failed ({status}); see its output above");
}

/// The input of zkCli.sh. Both servers must produce the same output, except for timestamps and session IDs.
const ZKCLI_SCRIPT: &str = "\
create /lab hello
get /lab
set /lab world
set -v 0 /lab late
create -s /lab/n- one
create -s /lab/n- two
create /lab/n-0000000000 again
create -e /lab/e mine
create /lab/e/child no
ls /lab
ls -R /lab
stat /lab
create /missing/child x
delete /lab
delete -v 7 /lab/e
getAcl /lab
addauth digest ada:secret
setAcl /lab auth:ada:secret:cdrwa
getAcl /lab
getEphemerals /lab
getAllChildrenNumber /lab
create -c /container
whoami
sync /lab
deleteall /lab
get /lab
ls /
quit
";

#[test]
#[ignore = "needs Debian's zookeeper; run: cargo test -p peers --test coordination -- --include-ignored --nocapture"]
fn zkcli_prints_the_same_with_both_servers() {
    let dir = tempfile::tempdir().expect("create a directory");
    let ours = zk_cli(&Server::ours(&dir.path().join("ours")), ZKCLI_SCRIPT);
    let theirs = zk_cli(&Server::zookeeper(&dir.path().join("theirs")), ZKCLI_SCRIPT);
    for (ours, theirs) in ours.iter().zip(&theirs) {
        println!("{:<60} {theirs}", ours);
    }
    assert!(theirs.len() > 30, "zkCli.sh printed too few lines: {theirs:?}");
    assert_eq!(ours, theirs);
}

#[test]
#[ignore = "needs Debian's zookeeper; run: cargo test -p peers --test coordination random -- --ignored --nocapture"]
fn random_requests_get_the_same_responses_from_both_servers() {
    println!(
        "not tested, because ZooKeeper 3.8.0 behaves differently:\n- {}",
        random::EXCLUDED_CASES.join("\n- ")
    );
    let dir = tempfile::tempdir().expect("create a directory");
    let differences: Vec<String> = (11..=20)
        .filter_map(|seed| {
            let ours = Server::ours(&dir.path().join(format!("ours-{seed}")));
            let theirs = Server::zookeeper(&dir.path().join(format!("theirs-{seed}")));
            let difference = random::first_difference(&ours, &theirs, seed, 1_000)?;
            Some(format!("seed {seed}, {difference}"))
        })
        .collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

/// Runs `client` against our server and compares its output with `expected`, its output against Apache
/// ZooKeeper 3.8.0 with TTL nodes enabled. The server is killed once while the client holds a session, a lock
/// and watches.
fn assert_client_output(client: &Command, expected: &str) {
    let dir = tempfile::tempdir().expect("create a directory");
    let found = run_client(client, &mut Server::ours(dir.path()));
    println!("{}", found.join("\n"));
    assert_eq!(found, expected.lines().collect::<Vec<_>>());
}

#[test]
#[ignore = "needs Debian's libcurator-recipes-java and default-jdk-headless; run: cargo test -p peers --test coordination curator -- --ignored --nocapture"]
fn curator_behaves_as_with_zookeeper() {
    assert_client_output(&curator(), include_str!("CuratorClient.txt"));
}

#[test]
#[ignore = "needs Debian's golang-go and golang-github-samuel-go-zookeeper-dev; run: cargo test -p peers --test coordination deep_go -- --ignored --nocapture"]
fn deep_go_client_behaves_as_with_zookeeper() {
    assert_client_output(&go(), include_str!("go_client.txt"));
}
