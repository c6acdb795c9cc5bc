//! The command `messages`: the contract that all labs keep, of every protocol, and what only this lab has.

use messages::{ben_or, clocks, commit, link, mutex, snapshot};
use serde_json::Value;
use simnet::lab::conformance;
use std::path::PathBuf;
use std::process::{Command, Output};

macro_rules! conform {
    ($($test:ident: $roles:ty,)*) => {
        $(
            #[test]
            fn $test() {
                let (program, scratch) = (env!("CARGO_BIN_EXE_messages"), env!("CARGO_TARGET_TMPDIR"));
                conformance::check::<$roles>("02-messages", program, scratch);
            }
        )*
    };
}

conform! {
    link_keeps_the_contract: link::setup::Roles,
    clocks_keep_the_contract: clocks::setup::Roles,
    mutex_keeps_the_contract: mutex::setup::Roles,
    bank_keeps_the_contract: snapshot::setup::BankRoles,
    termination_keeps_the_contract: snapshot::setup::DiffusingRoles,
    commit_keeps_the_contract: commit::Roles,
    ben_or_keeps_the_contract: ben_or::Roles,
}

fn messages(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_messages"))
        .args(arguments)
        .output()
        .expect("the binary was built with this test")
}

/// Protocols that assume links in the order of sending have them, however late messages are.
#[test]
fn late_messages_on_real_sockets_keep_their_order() {
    for protocol in ["clocks", "mutex", "bank", "termination"] {
        let output = messages(&["run", "--on", "local", "--protocol", protocol, "--delay", "30", "--json"]);
        assert_eq!(output.status.code(), Some(0), "{protocol}: {output:?}");
    }
}

#[test]
fn experiment_names_its_protocol() {
    let file = |name: &str, text: &str| {
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        std::fs::write(&path, text).expect("cargo made the folder");
        path.display().to_string()
    };
    let three = file("three.json", r#"{"title":"three","protocol":"link","roles":{"messages":3}}"#);
    let output = messages(&["run", "--on", "sim", "--experiment", &three, "--json"]);
    let text = String::from_utf8_lossy(&output.stdout);
    let report: Value =
        serde_json::from_str(text.lines().last().unwrap_or_default()).expect("the last line is JSON");
    assert_eq!(report["outcome"]["delivered"], 3, "{output:?}");

    for (name, text, says) in [
        (
            "paxos.toml",
            "protocol = \"paxos\"",
            "protocol must be one of: link clocks mutex bank termination commit ben-or, got `paxos`",
        ),
        ("number.toml", "protocol = 3", "protocol must be a name in quotes, got 3"),
        ("none.toml", "[roles]\nmessages = 0", "messages must be 1–1000000, got 0"),
    ] {
        let path = file(name, text);
        let output = messages(&["run", "--experiment", &path]);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{said}");
        assert!(said.contains(says) && said.contains(&path), "expected `{says}` in {said}");
    }
}

#[test]
fn sizes_that_would_never_end_are_refused() {
    for (arguments, says) in [
        (&["check", "--protocol", "mutex", "--crashes", "1"][..], "--crashes must be 0 for `mutex`, got 1"),
        (&["check", "--protocol", "link", "--roles", "3"], "--roles must be a JSON object such as"),
        (
            &["rounds", "--processes", "18446744073709551615"],
            "--processes must be 2–30, got 18446744073709551615",
        ),
        (
            &["check", "--protocol", "link", "--roles", r#"{"numbers":4294967295,"window":4294967294}"#],
            "window must be 1–100000, got 4294967294",
        ),
        (
            &["check", "--protocol", "link", "--roles", r#"{"messages":1000000,"longest_message":1000000}"#],
            "must fit into 67108864 bytes, got 1000000 messages of up to 1000000 bytes",
        ),
        (
            &["check", "--protocol", "clocks", "--roles", r#"{"processes":100,"actions":10000}"#],
            "actions for each of 100 processes must be 0–20, got 10000",
        ),
        (&["link", "send", "0.0.0.0:7"], "127.0.0.1:7"),
    ] {
        let output = messages(arguments);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {said}");
        assert!(said.contains(says), "{arguments:?}: expected `{says}` in {said}");
    }
}

#[test]
fn link_that_reuses_its_numbers_too_soon_breaks_a_rule() {
    let output = messages(&["check", "--protocol", "link", "--roles", r#"{"window":3}"#]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(text.contains("rule broken: (B1)"), "{text}");
}
