//! A simulation in which many clients of the store write more than the primary's links carry within their timeout.

use simnet::hub::Fifo;
use simnet::lab::TestCase;
use simnet::{Campaign, Delay, Fault, NodeId, Sim, Time, this_test};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use vsr::front::session::{Session, Step, probe_timeout};
use vsr::setup::{Node, Roles};
use vsr::store::Command;
use vsr::{ClientId, Message, Operation};

const OUTSIDE: NodeId = NodeId(3);
/// The default timeout of `vsr client`.
const TIMEOUT: Duration = Duration::from_secs(30);
const FIRST_ID: u64 = 1 << 62;

/// A client that begins the next write as soon as one has succeeded or timed out.
struct Writer {
    session: Session,
    value_bytes: usize,
    began: Time,
    next_probe: Time,
    successes: u64,
}

impl Writer {
    fn begin(&mut self, sim: &mut Sim<Node>) {
        self.began = sim.now();
        let command = Command::Set { key: "k".to_string(), value: "v".repeat(self.value_bytes) };
        let step = self.session.begin(Operation::Command(command));
        self.take(step, sim);
    }

    fn take(&mut self, step: Step, sim: &mut Sim<Node>) {
        self.next_probe = sim.now() + probe_timeout(sim.now() - self.began);
        match step {
            Step::Send(server, message) => sim.inject(OUTSIDE, NodeId(server as u32), message),
            Step::SendToAll(message) => {
                for server in 0..OUTSIDE.0 {
                    sim.inject(OUTSIDE, NodeId(server), message.clone());
                }
            }
            Step::Wait => {}
            Step::Done(_) => {
                self.successes += 1;
                self.begin(sim);
            }
        }
    }
}

/// Runs the writers for one timeout, and returns the number of their writes that succeed.
fn count_successes(sim: &mut Sim<Node>, writers: &mut [Writer]) -> u64 {
    let end = sim.now() + TIMEOUT;
    while sim.now() < end && sim.violation().is_none() {
        let handled = sim.mailbox(OUTSIDE).len();
        sim.run_for(Duration::from_millis(50));
        let arrived = sim.mailbox(OUTSIDE)[handled..].to_vec();
        for (server, message) in arrived {
            let Message::Reply { client, .. } = message else { continue };
            let writer = &mut writers[(client.0 - FIRST_ID) as usize / 2];
            let step = writer.session.receive(server.index(), message);
            writer.take(step, sim);
        }

        for writer in writers.iter_mut() {
            if sim.now() >= writer.began + TIMEOUT {
                writer.begin(sim);
            } else if sim.now() >= writer.next_probe {
                writer.take(writer.session.probe(), sim);
            }
        }
    }
    writers.iter_mut().map(|writer| std::mem::take(&mut writer.successes)).sum()
}

/// Checks the throughput of `count` writers, on links that carry `capacity` of their writes per second.
fn check_throughput(campaign: Campaign, count: u64, value_bytes: usize, capacity: u64) {
    campaign.seeds(1).firing(&["bandwidth"]).run(|trial| {
        let roles = Roles::for_server(3, 3, SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        let hub = Fifo::new(Delay::Uniform { min_us: 500, max_us: 500 });
        let mut sim = TestCase::fault_free(roles).begin(trial).with_hub(hub);
        let servers = Vec::from(["r1", "r2", "r3"].map(Into::into));
        sim.begin(Fault::Bandwidth {
            from: servers.clone(),
            to: servers,
            bytes_per_second: capacity * value_bytes as u64,
        });
        sim.run_for(Duration::from_secs(1));

        let mut writers = Vec::new();
        for index in 0..count {
            // A session uses 2 ids.
            let session = Session::new(ClientId(FIRST_ID + 2 * index));
            let mut writer =
                Writer { session, value_bytes, began: Time::ZERO, next_probe: Time::ZERO, successes: 0 };
            writer.begin(&mut sim);
            writers.push(writer);
        }

        let before_timeouts = count_successes(&mut sim, &mut writers);
        let afterwards = count_successes(&mut sim, &mut writers);
        let required = capacity * TIMEOUT.as_secs() * 7 / 10;
        assert!(
            before_timeouts.min(afterwards) >= required,
            "{before_timeouts} and then {afterwards} writes succeeded, expected {required}"
        );
        sim
    });
}

#[test]
fn many_writers_keep_the_links_busy_with_writes_that_succeed() {
    check_throughput(Campaign::new(this_test!()), 150, 50_000, 3);
}

#[test]
fn small_writes_keep_a_slow_link_busy_with_writes_that_succeed() {
    for writers in [8, 120] {
        check_throughput(Campaign::new(this_test!()), writers, 1_000, 40);
    }
}
