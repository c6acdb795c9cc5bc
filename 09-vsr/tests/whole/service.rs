//! Simulations of the store: the replicas of `vsr server` and the session of `vsr client`, with their timeouts.

use simnet::delay::Micros;
use simnet::fault::{Late, Scheduled};
use simnet::hub::{Copies, Envelope, Hub};
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::topology::Rate;
use simnet::{
    Campaign, DiskOutcome, Fault, NodeId, Random, RandomSource, Sim, StateMachine, Swarm, Time, Trial,
    Violation, this_test,
};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use vsr::front::session::{Session, Step, probe_timeout};
use vsr::setup::{Node, Output, Roles};
use vsr::store::{Command, Store};
use vsr::{Answer, ClientId, Configuration, Message, Operation};

const SECOND: Duration = Duration::from_secs(1);
const MBIT: u64 = 1_000_000;
const LATENCY: Duration = Duration::from_micros(500);
/// The size of a message's frame and TCP headers, in bytes.
const OVERHEAD_BYTES: u64 = 100;

/// A network in which all messages from one node wait in one queue for its uplink.
struct Uplinks {
    rate: Rate,
    /// The time until which each node's uplink is transmitting earlier messages.
    busy_until: BTreeMap<NodeId, Time>,
}

impl Hub<Message<Store>> for Uplinks {
    fn route(&mut self, envelope: &Envelope<'_, Message<Store>>, _: &mut Random, copies: &mut Copies) {
        let Envelope { from, at, message, .. } = *envelope;
        let bytes = postcard::serialized_size(message).unwrap() as u64 + OVERHEAD_BYTES;
        let busy_until = self.busy_until.entry(from).or_insert(at);
        *busy_until = at.max(*busy_until) + Duration::from_micros(self.rate.takes_us(bytes));
        copies.deliver_after(*busy_until - at + LATENCY);
    }
}

/// Returns the roles of `servers` servers, of which 3 form the initial group. A simulation opens no socket.
fn roles(servers: u32) -> Roles {
    Roles::for_server(servers, 3, SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))
}

/// A running store and one client. After a violation, its methods return at once.
struct Service {
    sim: Sim<Node>,
    session: Session,
    /// The node that stands for the client. All nodes before it are servers.
    client: NodeId,
    /// How many messages from the client's mailbox have been handled.
    handled: usize,
    /// The value that the client has last written to each key.
    written: BTreeMap<String, String>,
}

impl Service {
    /// Waits for the servers in `sim` to form a group.
    fn start(mut sim: Sim<Node>) -> Self {
        sim.run_for(SECOND);
        let client = sim.nodes().last().expect("the cluster has nodes");
        let session = Session::new(ClientId(1 << 62));
        Service { sim, session, client, handled: 0, written: BTreeMap::new() }
    }

    fn on_uplinks(trial: &Trial, servers: u32, bits_per_second: u64) -> Self {
        let hub = Uplinks { rate: Rate::bits_per_second(bits_per_second), busy_until: BTreeMap::new() };
        Service::start(TestCase::fault_free(roles(servers)).begin(trial).with_hub(hub).counting_bytes())
    }

    /// Runs one request, which must be answered with `expected` within `within`.
    fn request(&mut self, operation: Operation<Store>, expected: Answer<Store>, within: Duration) {
        let start = self.sim.now();
        let deadline = start + within;
        let mut step = self.session.begin(operation);
        while self.sim.violation().is_none() {
            match step {
                Step::Send(server, message) => self.sim.inject(self.client, NodeId(server as u32), message),
                Step::SendToAll(message) => {
                    for server in 0..self.client.0 {
                        self.sim.inject(self.client, NodeId(server), message.clone());
                    }
                }
                Step::Wait => {}
                Step::Done(answer) if answer == expected => return,
                Step::Done(answer) => {
                    let rule = "a request has the result that a single store would give";
                    return self.fail(rule, shorten(&expected), shorten(&answer));
                }
            }
            if self.sim.now() >= deadline {
                let report = self.sim.stall_report();
                return self.fail("every request is answered", format!("a reply within {within:?}"), report);
            }
            step = self.next_step(probe_timeout(self.sim.now() - start));
        }
    }

    /// Passes the next message to the session, or lets it send a probe if none arrives in time.
    fn next_step(&mut self, timeout: Duration) -> Step {
        if !self.sim.run_until(timeout, |sim| sim.mailbox(self.client).len() > self.handled) {
            return self.session.probe();
        }
        let (server, message) = self.sim.mailbox(self.client)[self.handled].clone();
        self.handled += 1;
        self.session.receive(server.index(), message)
    }

    /// Sets `key` to a value of `bytes` bytes that no earlier request has written.
    fn set(&mut self, key: &str, bytes: usize, within: Duration) {
        let mut value = self.sim.events().to_string();
        value.push_str(&".".repeat(bytes - value.len()));
        self.written.insert(key.to_string(), value.clone());
        let command = Command::Set { key: key.to_string(), value: value.clone() };
        self.request(Operation::Command(command), Answer::Response(value), within);
    }

    fn get(&mut self, key: &str, within: Duration) {
        let expected = Answer::Response(self.written.get(key).cloned().unwrap_or_default());
        self.request(Operation::Command(Command::Get { key: key.to_string() }), expected, within);
    }

    fn fail(&mut self, rule: &str, expected: String, got: String) {
        self.sim.violate(Violation::new(rule, expected, got));
    }

    /// Checks that the nodes have sent at most `percent` percent of the `needed` bytes, once the links are idle.
    fn check_traffic(&mut self, needed: usize, percent: usize) {
        self.sim.run_for(10 * SECOND);
        let sent = self.sim.tally().messages().bytes as usize;
        let limit = needed * percent / 100;
        if sent > limit {
            let expected = format!("at most {limit} bytes, where {needed} are needed");
            let got = format!("{sent} bytes: {:?}", self.sim.tally().by_name());
            self.fail("the bytes sent stay within a small factor of the bytes needed", expected, got);
        }
    }

    /// Checks that no replica has entered a view with a number above `highest`.
    fn check_views(&mut self, highest: u32) {
        let latest = self.sim.outputs().iter().rev().find_map(|timed| match timed.output {
            Output::Entered(view) => Some(view),
            _ => None,
        });
        if let Some(view) = latest
            && view.number > highest
        {
            let rule = "a large message causes no view change";
            self.fail(rule, format!("at most view 0.{highest}"), format!("view {view}"));
        }
    }

    /// Waits until `server` has executed the client's latest write to `key`.
    fn wait_for_value(&mut self, server: NodeId, key: &str, within: Duration) {
        let value = self.written[key].clone();
        let deadline = self.sim.now() + within;
        while self.sim.violation().is_none() {
            let replica = self.sim.process(server).and_then(Node::replica).expect("the server is running");
            if replica.service().clone().apply(Command::Get { key: key.to_string() }) == value {
                return;
            }
            if self.sim.now() >= deadline {
                let report = self.sim.stall_report();
                return self.fail("a server catches up", format!("the value within {within:?}"), report);
            }
            self.sim.run_for(SECOND);
        }
    }
}

fn shorten(answer: &Answer<Store>) -> String {
    format!("{answer:?}").chars().take(40).collect()
}

#[test]
fn large_values_cross_a_slow_link_once() {
    let rates = [2 * MBIT, 10 * MBIT, 100 * MBIT];
    let sizes = [20_000, 100_000, 500_000, 1_000_000];
    Campaign::new(this_test!()).seeds(12).run(|trial| {
        let bytes = sizes[trial.seed as usize % sizes.len()];
        let mut service = Service::on_uplinks(trial, 3, rates[trial.seed as usize % rates.len()]);
        service.set("a", bytes, 20 * SECOND);
        service.set("b", bytes, 20 * SECOND);
        service.get("a", 20 * SECOND);
        service.check_views(0);
        // A write needs the request, two Prepares and the reply. A read needs only the reply.
        service.check_traffic(9 * bytes, 110);
        service.sim
    });
}

#[test]
fn view_change_on_a_slow_link_completes_without_flooding_it() {
    const BYTES: usize = 500_000;
    Campaign::new(this_test!()).seeds(8).run(|trial| {
        let mut service = Service::on_uplinks(trial, 3, [2 * MBIT, 10 * MBIT][trial.seed as usize % 2]);
        service.set("a", BYTES, 20 * SECOND);
        // The primary fails permanently at some point of the second write.
        let at = Micros(service.sim.now().as_micros() + trial.seed / 2 % 4 * 1_500_000);
        let fault = Fault::Crash { node: "r1".into(), disk: DiskOutcome::LoseUnsynced };
        service.sim.schedule(Scheduled { at, lasts: None, late: Late::Never, fault });
        service.set("b", BYTES, 40 * SECOND);
        service.sim.run_for(5 * SECOND);
        service.get("b", 40 * SECOND);
        service.check_views(1);
        // The view change sends the end of the log three times, and the client may repeat its write.
        service.check_traffic(9 * BYTES, 200);
        service.sim
    });
}

#[test]
fn state_transfer_on_a_slow_link_completes_without_flooding_it() {
    const BYTES: usize = 500_000;
    Campaign::new(this_test!()).seeds(2).run(|trial| {
        let mut service = Service::on_uplinks(trial, 3, [2 * MBIT, 10 * MBIT][trial.seed as usize % 2]);
        service.sim.crash(NodeId(2), DiskOutcome::Keep);
        for key in ["a", "b", "c"] {
            service.set(key, BYTES, 20 * SECOND);
        }
        service.sim.restart(NodeId(2));
        service.wait_for_value(NodeId(2), "c", 30 * SECOND);
        service.check_views(0);
        // Each write needs 4 copies of its value, and the state has one more.
        service.check_traffic(15 * BYTES, 110);
        service.sim
    });
}

#[test]
fn server_with_a_full_disk_can_be_replaced_without_freeing_any_space() {
    Campaign::new(this_test!()).seeds(3).firing(&["disk_full"]).run(|trial| {
        let mut service = Service::on_uplinks(trial, 4, 100 * MBIT);
        service.set("a", 100, SECOND);
        let full = NodeId(trial.seed as u32 % 3);
        service.sim.begin(Fault::DiskFull { node: service.sim.name(full).into() });
        service.set("b", 100, 5 * SECOND);

        let others = Configuration::new((0..4).map(NodeId).filter(|server| *server != full));
        service.request(Operation::Reconfigure(others), Answer::Epoch(1), 5 * SECOND);
        service.wait_for_value(NodeId(3), "b", 5 * SECOND);
        service.get("a", 5 * SECOND);
        service.sim
    });
}

/// Server 2 is down, so the new group needs server 3, whose state takes seconds to arrive. The reply to the
/// reconfiguration does not wait for that, but the reply to the next request does.
#[test]
fn replaced_server_can_stop_once_the_new_group_has_answered() {
    Campaign::new(this_test!()).seeds(3).run(|trial| {
        let mut service = Service::on_uplinks(trial, 4, MBIT);
        service.sim.crash(NodeId(2), DiskOutcome::Keep);
        service.set("a", 200_000, 60 * SECOND);

        let group = Configuration::new([1, 2, 3].map(NodeId));
        service.request(Operation::Reconfigure(group), Answer::Epoch(1), 60 * SECOND);
        service.get("other", 60 * SECOND);
        service.sim.crash(NodeId(0), DiskOutcome::Wipe);

        service.get("a", 60 * SECOND);
        service.sim
    });
}

#[test]
fn servers_whose_disks_were_all_full_resume_with_their_data() {
    Campaign::new(this_test!()).seeds(3).firing(&["disk_full"]).run(|trial| {
        let mut service = Service::on_uplinks(trial, 3, 100 * MBIT);
        service.set("a", 100, SECOND);
        let at = Micros(service.sim.now().as_micros());
        for node in ["r1", "r2", "r3"] {
            let fault = Fault::DiskFull { node: node.into() };
            service.sim.schedule(Scheduled { at, lasts: Some(Micros(5_000_000)), late: Late::Never, fault });
        }
        service.sim.run_for(Duration::from_millis(1));
        service.set("b", 100, 10 * SECOND);
        service.get("a", SECOND);
        service.sim
    });
}

#[test]
fn every_request_is_answered_correctly_in_a_storm() {
    const STORM: Duration = Duration::from_secs(4);
    let faults = ["crash", "pause", "partition", "disk_full"];
    Campaign::new(this_test!()).seeds(200).firing(&faults).run(|trial| {
        let mut random = Random::new(trial.seed, Purpose::Swarm);
        let roles = roles(3);
        let swarm = roles.swarm();
        let mut storm = Swarm { nodes: swarm.crashing.clone(), length: STORM, ..swarm }.generate(&mut random);
        roles.restrict_faults(&mut storm);

        // The servers of a new group must start together, so the faults begin once it has formed.
        let mut service = Service::start(TestCase::fault_free(roles.clone()).begin(trial));
        let start = service.sim.now();
        service.sim = service.sim.with_hub(storm.weather.hub());
        for scheduled in storm.plan.faults {
            let at = Micros(start.as_micros() + scheduled.at.0);
            // Every fault ends, because the client waits for each reply.
            let lasts = Some(scheduled.lasts.unwrap_or(STORM.into()));
            service.sim.schedule(Scheduled { at, lasts, ..scheduled });
        }

        while service.sim.now() < start + STORM && service.sim.violation().is_none() {
            let key = *random.pick(&["a", "b"]);
            service.set(key, *random.pick(&[100, 10_000]), 120 * SECOND);
            service.sim.run_for(Duration::from_millis(random.below(400)));
            let key = *random.pick(&["a", "b"]);
            service.get(key, 120 * SECOND);
        }
        service.sim
    });
}
