//! Measures lab 10's [`Replicated`] with the store and the puts of `raft load`. Each member is a copy of this program.
//!
//! The callers run inside a member, so unlike the clients of `raft serve` and etcd, they need no network hop to reach it.

use crate::load::Measurement;
use crate::members::{free_ports, list};
use crate::{BYTES, CLIENTS};
use raft::store::{Command, Op, Response, Store};
use raft::{Replicated, Settings};
use simnet::test_kit::{Program, wait_for};
use std::assert_matches;
use std::cell::RefCell;
use std::path::Path;
use std::time::Instant;
use tokio::task::JoinSet;

/// The first argument of a copy that runs a member.
pub const MEMBER_ARGUMENT: &str = "library-member";
const NAMES: [&str; 3] = ["m1", "m2", "m3"];

/// The member in which the callers run.
#[derive(Clone, Copy)]
pub enum Place {
    Leader,
    Follower,
}

/// The members' processes.
pub struct Library([RefCell<Program>; 3]);

impl Library {
    pub fn start(data: &Path) -> Self {
        let members = list(&free_ports(NAMES.len()));
        Library(NAMES.map(|name| {
            let mut command =
                std::process::Command::new(std::env::current_exe().expect("the program has a path"));
            RefCell::new(Program::start(command.args([MEMBER_ARGUMENT, name, &members]).arg(data.join(name))))
        }))
    }

    /// Lets each caller put `writes` values.
    pub fn load(&self, place: Place, writes: u32) -> Measurement {
        let leader = wait_for("a leader", || {
            let leader = self.ask(0, "leader");
            NAMES.iter().position(|name| *name == leader)
        });
        let member = match place {
            Place::Leader => leader,
            Place::Follower => (leader + 1) % NAMES.len(),
        };
        let report = self.ask(member, &writes.to_string());
        let (per_second, p50_us, p99_us) = serde_json::from_str(&report).expect("three numbers");
        Measurement { per_second, p50_us, p99_us }
    }

    fn ask(&self, member: usize, line: &str) -> String {
        let mut program = self.0[member].borrow_mut();
        program.write_line(line);
        program.stdout.next_line()
    }
}

/// Runs a member until the end of its input. Each line is `leader`, or the number of puts per caller.
///
/// Like `raft serve`, the member has one thread for its tasks.
#[tokio::main(worker_threads = 1)]
pub async fn run_member(name: &str, members: &str, data: &str) {
    let store =
        Replicated::start(Settings::new("store", name, members, data)).await.expect("the member starts");
    for line in std::io::stdin().lines() {
        let Ok(writes) = line.expect("the input is text").parse() else {
            println!("{}", store.leader().unwrap_or_default());
            continue;
        };
        let started = Instant::now();
        let callers: JoinSet<_> =
            (0..CLIENTS).map(|caller| time_puts(store.clone(), caller, writes)).collect();
        let latencies_us = callers.join_all().await.concat();
        let Measurement { per_second, p50_us, p99_us } = Measurement::of(latencies_us, started.elapsed());
        println!("[{per_second}, {p50_us}, {p99_us}]");
    }
}

async fn time_puts(store: Replicated<Store>, caller: u16, writes: u32) -> Vec<u32> {
    let mut latencies_us = Vec::new();
    for number in 0..writes {
        let key = format!("load/{caller}/{}", number % 100);
        let put = Command::new(Op::Put { key, value: "v".repeat(BYTES as usize), lease: None });
        let started = Instant::now();
        let response = store.execute(put).await;
        assert_matches!(response, Ok(Response::Written { .. }));
        latencies_us.push(started.elapsed().as_micros() as u32);
    }
    latencies_us
}
