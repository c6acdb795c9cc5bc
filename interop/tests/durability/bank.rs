//! Checks a concurrent history of lab 10's example `bank` for linearizability, while its leaders are killed, and
//! the example's warning about an unreachable address.

use crate::{Cluster, Service, in_network_namespace, rounds};
use simnet::history::History;
use simnet::linearizability::{self, Specification};
use simnet::test_kit::{Program, wait_for};
use std::io::Write;
use std::process::Command;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

/// The number of calls that each surviving member completes in a round.
const CALLS_PER_ROUND: u64 = 60;

#[derive(Clone, Copy, Debug)]
enum Call {
    Deposit(u64),
    Balance,
}

struct Account;

impl Specification for Account {
    type State = u64;
    type Op = Call;
    type Ret = String;
    type Key = ();

    fn initial(&self) -> u64 {
        0
    }

    fn apply(&self, balance: &mut u64, call: &Call) -> String {
        if let Call::Deposit(cents) = call {
            *balance += cents;
        }
        format!("balance {balance}")
    }
}

/// Types `line` into a member, and returns its response.
pub fn ask(member: &Program, line: &str) -> String {
    writeln!(member.child.stdin.as_ref().expect("stdin is a pipe"), "{line}").expect("the member is running");
    member.stdout.next_line()
}

struct Recorder {
    history: Mutex<History<Call, String>>,
    started: Instant,
}

impl Recorder {
    fn now_us(&self) -> u64 {
        self.started.elapsed().as_micros() as u64
    }

    /// Records `count` calls, which alternate between reads and deposits.
    fn make_calls(&self, member: &Program, client: u32, count: u64) {
        for number in 0..count {
            let (call, line) = match number % 2 {
                0 => (Call::Balance, "balance ann".to_string()),
                _ => (Call::Deposit(number), format!("deposit ann {number}")),
            };
            let id = self.history.lock().unwrap().invoke(client, self.now_us(), call);
            let response = ask(member, &line);
            self.history.lock().unwrap().respond(id, self.now_us(), response).unwrap();
        }
    }

    /// Kills `member` during a deposit, which remains pending in the history.
    fn kill_during_deposit(&self, member: &mut Program, client: u32, delay: Duration) {
        self.history.lock().unwrap().invoke(client, self.now_us(), Call::Deposit(1_000_000));
        member.write_line("deposit ann 1000000");
        thread::sleep(delay);
        member.child.kill().unwrap();
    }
}

fn kill_leaders() {
    let dir = tempfile::tempdir().expect("create a directory");
    let mut cluster = Cluster::start(Service::Bank, dir.path());
    cluster.make_progress();
    let recorder = &Recorder { history: Mutex::new(History::new()), started: Instant::now() };

    for round in 0..rounds() {
        let leader =
            wait_for("a leader", || ask(cluster.first(), "leader").strip_prefix('m')?.parse::<usize>().ok())
                - 1;
        thread::scope(|scope| {
            for (index, member) in cluster.members.iter_mut().flatten().enumerate() {
                let client = (1 + 3 * round + index) as u32;
                scope.spawn(move || {
                    if index == leader {
                        recorder.make_calls(member, client, CALLS_PER_ROUND / 4);
                        // Vary the delay, so that the kill hits a different stage of the deposit in each round.
                        recorder.kill_during_deposit(
                            member,
                            client,
                            Duration::from_micros(137 * (round as u64 % 16)),
                        );
                    } else {
                        recorder.make_calls(member, client, CALLS_PER_ROUND);
                    }
                });
            }
        });
        cluster.kill(leader);
        assert_eq!(cluster.run(leader), Ok(()));
        cluster.make_progress();
    }
    cluster.restart_all();
    assert_eq!(
        ask(cluster.first(), &format!("deposit ann {}", u64::MAX)),
        "rejected: the balance would overflow"
    );
    recorder.make_calls(cluster.first(), 0, 1);

    let verdict = linearizability::check(&Account, &recorder.history.lock().unwrap(), 10_000_000);
    assert_eq!(verdict.judge("the bank is linearizable", "an order of all calls"), simnet::Judgement::Held);
    assert!(cluster.is_intact(), "acknowledged deposits were lost: {:?}", cluster.missing());
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn is_linearizable_while_leaders_are_killed() {
    in_network_namespace("bank::is_linearizable_while_leaders_are_killed", &["lab-raft"], kill_leaders);
}

#[test]
#[ignore = "needs a network namespace; run: cargo test -p peers --test durability -- --include-ignored --nocapture"]
fn loopback_address_beside_a_remote_peer_causes_a_warning() {
    in_network_namespace(
        "bank::loopback_address_beside_a_remote_peer_causes_a_warning",
        &["lab-raft"],
        || {
            let dir = tempfile::tempdir().expect("create a directory");
            let added = Command::new("ip").args(["address", "add", "192.0.2.2/32", "dev", "lo"]).status();
            assert!(added.expect("run `ip`").success());

            let mut command = Service::Bank.serve(0, &dir.path().join("m1"));
            let member = Program::start(command.arg("m1=127.0.0.1:7401,m2=192.0.2.2:7402"));

            member.stderr.wait_for("127.0.0.1:7401 is an address that only this machine can reach");
        },
    );
}
