//! Checks that a service on lab 10's `Replicated` grants no lease twice, while its leaders are killed.
//!
//! Each member is a process that runs this test with [`MEMBER_VARIABLE`] set.

use crate::{RAFT, in_network_namespace, rounds};
use raft::{Replicated, Settings};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use simnet::test_kit::{Program, wait_for};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const TEST: &str = "leases::none_is_granted_twice_while_leaders_are_killed";
/// The environment variable that holds a member's name.
const MEMBER_VARIABLE: &str = "DURABILITY_LEASE_MEMBER";
/// What separates a member's response from the output of the test harness.
const RESPONSE: &str = "response: ";
const NAMES: [&str; 3] = ["m1", "m2", "m3"];
/// No lease expires during the test.
const LEASE_MS: u64 = 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Leases {
    latest_ms: u64,
    expiry_ms: BTreeMap<String, u64>,
}

impl Default for Leases {
    /// The service has run for a day, so a lease from time 0 would have expired.
    fn default() -> Self {
        Leases { latest_ms: 24 * LEASE_MS, expiry_ms: BTreeMap::new() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Acquire {
    job: String,
    now_ms: u64,
}

impl StateMachine for Leases {
    type Command = Acquire;
    type Response = String;

    fn apply(&mut self, Acquire { job, now_ms }: Acquire) -> String {
        self.latest_ms = self.latest_ms.max(now_ms);
        let expiry_ms = self.expiry_ms.entry(job).or_default();
        if now_ms < *expiry_ms {
            return "taken".into();
        }
        *expiry_ms = now_ms + LEASE_MS;
        "granted".into()
    }

    fn latest_ms(&self) -> Option<u64> {
        Some(self.latest_ms)
    }

    fn stamp(command: Acquire, now_ms: u64) -> Acquire {
        Acquire { now_ms, ..command }
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("encode the state")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        simnet::encoding::from_bytes(snapshot).map_err(|error| error.to_string())
    }
}

/// Runs a member. A line of its input is `leader`, `join`, or the name of a job to acquire.
#[tokio::main]
async fn serve(name: &str) {
    let mut settings = Settings::new("leases", name, RAFT, name);
    settings.election_timeout = Duration::from_millis(300);
    let member = Replicated::<Leases>::start(settings).await.unwrap();
    for line in std::io::stdin().lines() {
        let response = match line.unwrap().as_str() {
            "leader" => member.leader().unwrap_or_default(),
            "join" => format!("{:?}", member.add_member(name).await),
            job => member.execute(Acquire { job: job.into(), now_ms: 0 }).await.unwrap(),
        };
        println!("{RESPONSE}{response}");
    }
}

fn start(name: &str, directory: &Path) -> Program {
    let mut command = Command::new(std::env::current_exe().expect("locate the test executable"));
    command.args(["--exact", TEST, "--ignored", "--nocapture"]);
    Program::start(command.env(MEMBER_VARIABLE, name).current_dir(directory))
}

fn response(member: &Program) -> String {
    member.stdout.wait_for(RESPONSE).split_once(RESPONSE).unwrap().1.to_string()
}

fn ask(member: &mut Program, line: &str) -> String {
    member.write_line(line);
    response(member)
}

fn kill_leaders() {
    let dir = tempfile::tempdir().expect("create a directory");
    let mut members = BTreeMap::from(NAMES.map(|name| (name, start(name, dir.path()))));
    let mut jobs = Vec::new();

    for round in 0..rounds() {
        // A member's first write opens a session, which would make it wait until the failover is over.
        for (name, member) in &mut members {
            assert_eq!(ask(member, "join"), "Ok(())");
            assert_eq!(ask(member, &format!("before {round} on {name}")), "granted");
        }
        let leader = wait_for("a leader", || {
            let leader = ask(members.get_mut("m1")?, "leader");
            NAMES.into_iter().find(|name| *name == leader)
        });

        members.remove(leader);
        for (name, member) in &mut members {
            member.write_line(&format!("during {round} on {name}"));
        }

        for (name, member) in &mut members {
            let job = format!("during {round} on {name}");
            assert_eq!(response(member), "granted", "{job}");
            assert_eq!(ask(member, &job), "taken", "{job}");
            jobs.push(job);
        }
        members.insert(leader, start(leader, dir.path()));
    }

    drop(members);
    let mut members = NAMES.map(|name| start(name, dir.path()));
    for job in jobs {
        assert_eq!(ask(&mut members[0], &job), "taken", "{job}, after all members were killed");
    }
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn none_is_granted_twice_while_leaders_are_killed() {
    match std::env::var(MEMBER_VARIABLE) {
        Ok(name) => serve(&name),
        Err(_) => in_network_namespace(TEST, &[], kill_leaders),
    }
}
