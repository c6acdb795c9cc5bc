//! Simulations in which ZooKeeper clients offer an ensemble much more than the links between its members carry.

use clap::Parser;
use coordination::message::{Handshake, Message};
use coordination::request::{Change, Operation, Request, Response};
use coordination::server::Settings;
use raft::ensemble::{self, Node, Replica, View};
use raft::front::timeouts::Timeouts;
use raft::{Config, Member};
use simnet::hub::Fifo;
use simnet::{Campaign, Cluster, Delay, Fault, NodeId, Observe, Sim, Time, Trial, this_test};
use std::time::Duration;

const MEMBERS: [&str; 3] = ["m1", "m2", "m3"];
const SECOND: Duration = Duration::from_secs(1);
const SESSION_TIMEOUT: Duration = Duration::from_secs(6);
const VALUE_BYTES: usize = 20_000;
/// The values per second that a link carries.
const CAPACITY: usize = 10;
const LOAD_SECONDS: usize = 15;
/// The number of requests that must succeed, which is 80% of what a link carries.
const MIN_SUCCESSES: usize = CAPACITY * LOAD_SECONDS * 8 / 10;

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    timeouts: Timeouts,
}

/// Returns the node that stands for the clients of `member`.
fn gateway(member: NodeId) -> NodeId {
    NodeId(3 + member.0)
}

fn write() -> Request {
    write_of(VALUE_BYTES)
}

fn write_of(bytes: usize) -> Request {
    let data = Some(vec![7; bytes]);
    Request::Write(Change::One(Operation::SetData { path: "/".into(), data, version: -1 }))
}

/// A client that sends its request again for every response. A new one replaces it if its connection is closed.
struct Client {
    member: NodeId,
    request: Request,
    sent: u64,
    last_response: Time,
    is_closed: bool,
}

/// An ensemble with the settings of `raft coordination`, and its clients. A client's index is its connection id.
struct Run {
    sim: Sim<Node>,
    clients: Vec<Client>,
    /// How many messages of each gateway's mailbox have been handled.
    handled: [usize; 3],
    successes: usize,
    refusals: usize,
}

impl Run {
    fn start(trial: &Trial) -> Self {
        let pace = Flags::parse_from(["coordination"]).timeouts.pace().expect("the default flags are valid");
        let mut cluster = Cluster::new();
        for (index, name) in (0..).zip(MEMBERS) {
            cluster.node(name, move || {
                let member = Member::new(Config::of((0..3).map(NodeId)), 3, pace);
                Node::Member(Box::new(Replica::new(member, gateway(NodeId(index)), Settings::default())))
            });
        }
        for name in MEMBERS {
            cluster.outsider(format!("clients-of-{name}"));
        }

        let mut sim = trial.sim(&cluster).with_hub(Fifo::new(Delay::Uniform { min_us: 500, max_us: 500 }));
        let members = Vec::from(MEMBERS.map(Into::into));
        let bytes_per_second = (CAPACITY * VALUE_BYTES) as u64;
        sim.begin(Fault::Bandwidth { from: members.clone(), to: members, bytes_per_second });
        sim.run_for(10 * SECOND);
        Run { sim, clients: Vec::new(), handled: [0; 3], successes: 0, refusals: 0 }
    }

    fn follower(&self) -> NodeId {
        let mut members = (0..3).map(NodeId);
        let follower = members.find(|member| {
            matches!(self.sim.process(*member).map(Node::view), Some(View::Member { leads: false, .. }))
        });
        follower.expect("only one member leads")
    }

    /// Connects a client to `member`, and sends `request` as often as `pipelined` says.
    fn connect(&mut self, member: NodeId, request: Request, pipelined: usize) {
        self.connect_with_timeout(member, request, pipelined, SESSION_TIMEOUT);
    }

    fn connect_with_timeout(
        &mut self,
        member: NodeId,
        request: Request,
        pipelined: usize,
        timeout: Duration,
    ) {
        let index = self.clients.len();
        let handshake = Handshake::new(0, timeout, None);
        let open = Message::Open { connection: index as u64, address: None, handshake };
        self.sim.inject(gateway(member), member, open.into());
        self.clients.push(Client {
            member,
            request,
            sent: 0,
            last_response: self.sim.now(),
            is_closed: false,
        });
        for _ in 0..pipelined {
            self.send(index);
        }
    }

    fn send(&mut self, index: usize) {
        let Client { member, request, sent, .. } = &mut self.clients[index];
        let ask = Message::Ask { request: request.clone(), connection: index as u64, place: *sent, xid: 1 };
        self.sim.inject(gateway(*member), *member, ask.into());
        *sent += 1;
    }

    /// Runs the clients. Panics if a connection is so silent that a real client would close it.
    fn run_clients(&mut self) {
        for _ in 0..10 * LOAD_SECONDS {
            self.sim.run_for(SECOND / 10);
            for member in (0..3).map(NodeId) {
                let messages = self.sim.mailbox(gateway(member))[self.handled[member.index()]..].to_vec();
                self.handled[member.index()] += messages.len();
                for (_, message) in messages {
                    self.receive(message);
                }
            }
            for (index, client) in self.clients.iter().enumerate() {
                let silence = self.sim.now() - client.last_response;
                assert!(
                    client.is_closed || silence < SESSION_TIMEOUT * 2 / 3,
                    "client {index} has had no response for {silence:?}"
                );
            }
        }
    }

    fn receive(&mut self, message: ensemble::Message) {
        match message {
            ensemble::Message::Words(Message::Answer { connection, result, .. }) => {
                let client = &mut self.clients[connection as usize];
                client.last_response = self.sim.now();
                match result {
                    Ok(_) if client.request == Request::Ping => {}
                    Ok(_) => self.successes += 1,
                    Err(error) => panic!("client {connection} got the error {error:?}"),
                }
                self.send(connection as usize);
            }
            ensemble::Message::Words(Message::Close { connection }) => {
                let client = &mut self.clients[connection as usize];
                if !client.is_closed {
                    client.is_closed = true;
                    self.refusals += 1;
                    let member = client.member;
                    let request = client.request.clone();
                    self.connect(member, request, 1);
                }
            }
            ensemble::Message::Words(Message::Opened { granted: Some(_), .. } | Message::Refused { .. }) => {}
            message => panic!("expected a response, got {message:?}"),
        }
    }
}

#[test]
fn pipelined_writes_wait_without_an_election_or_a_timeout_of_a_client() {
    Campaign::new(this_test!()).seeds(2).firing(&["bandwidth"]).run(|trial| {
        let mut run = Run::start(trial);
        for member in (0..3).map(NodeId) {
            run.connect(member, Request::Ping, 1);
            run.connect(member, write(), 100);
        }
        run.run_clients();
        assert!(run.successes >= MIN_SUCCESSES, "only {} writes have succeeded", run.successes);
        assert_eq!(run.refusals, 0);
        run.sim
    });
}

#[test]
fn writes_of_many_clients_succeed_or_are_refused_before_the_clients_give_up() {
    Campaign::new(this_test!()).seeds(2).firing(&["bandwidth"]).run(|trial| {
        let mut run = Run::start(trial);
        for member in (0..3).map(NodeId) {
            for _ in 0..40 {
                run.connect(member, write(), 1);
            }
        }
        run.run_clients();
        assert!(run.successes >= MIN_SUCCESSES, "only {} writes have succeeded", run.successes);
        assert!(run.refusals > 0, "no write was refused");
        run.sim
    });
}

#[test]
fn no_write_takes_effect_after_an_earlier_one_of_its_connection_was_shed() {
    for member in (0..3).map(NodeId) {
        Campaign::new(this_test!()).seeds(1).firing(&["bandwidth"]).run(|trial| {
            let mut run = Run::start(trial);
            // These writes occupy the link for 4 s, which is longer than the next connection may wait.
            for _ in 0..4 * CAPACITY {
                run.connect_with_timeout(member, write(), 1, 5 * SESSION_TIMEOUT);
            }
            let writer = run.clients.len();
            run.connect(member, Request::Ping, 0);
            for bytes in [1, 1_000, 2] {
                run.clients[writer].request = write_of(bytes);
                run.send(writer);
            }
            run.sim.run_for(3 * SECOND);
            // The client has sent this write too, but the gateway had not read it yet.
            run.send(writer);
            run.sim.run_for(10 * SECOND);

            let close = Message::Close { connection: writer as u64 }.into();
            assert!(run.sim.mailbox(gateway(member)).iter().any(|(_, message)| *message == close));
            run.connect(member, Request::Exists { path: "/".into(), watch: false }, 1);
            run.sim.run_for(SECOND);
            let last = run.sim.mailbox(gateway(member)).last().map(|(_, message)| message);
            let Some(ensemble::Message::Words(Message::Answer { result: Ok(Response::Stat(stat)), .. })) =
                last
            else {
                panic!("expected the root's version, got {last:?}");
            };
            assert_eq!(
                stat.version as usize,
                4 * CAPACITY + 1,
                "only the writer's first write may take effect"
            );
            run.sim
        });
    }
}

#[test]
fn waiting_requests_do_not_keep_the_session_of_a_silent_client_alive() {
    Campaign::new(this_test!()).seeds(2).firing(&["bandwidth"]).run(|trial| {
        let mut run = Run::start(trial);
        let member = run.follower();
        // These writes would occupy the link for 5 session timeouts.
        run.connect(member, write(), 5 * SESSION_TIMEOUT.as_secs() as usize * CAPACITY);
        run.sim.run_for(SESSION_TIMEOUT + SECOND);
        let close = Message::Close { connection: 0 }.into();
        assert!(run.sim.mailbox(gateway(member)).iter().any(|(_, message)| *message == close));
        run.sim
    });
}

#[test]
fn large_responses_take_turns_and_do_not_delay_heartbeats() {
    Campaign::new(this_test!()).seeds(2).firing(&["bandwidth"]).run(|trial| {
        let mut run = Run::start(trial);
        let follower = run.follower();
        run.connect(follower, write(), 1);
        run.sim.run_for(SECOND);
        run.clients[0].request = Request::Ping;
        for _ in 0..4 {
            run.connect(follower, Request::GetData { path: "/".into(), watch: false }, 32);
        }
        run.run_clients();
        assert!(run.successes >= MIN_SUCCESSES, "only {} reads have succeeded", run.successes);
        assert_eq!(run.refusals, 0);
        run.sim
    });
}

#[test]
fn follower_closes_its_connections_only_if_the_leader_stays_silent() {
    Campaign::new(this_test!()).seeds(2).run(|trial| {
        let mut run = Run::start(trial);
        let follower = run.follower();
        run.connect(follower, Request::Ping, 0);
        run.sim.run_for(SECOND);
        let is_closed = |sim: &Sim<Node>| {
            let close = Message::Close { connection: 0 }.into();
            sim.mailbox(gateway(follower)).iter().any(|(_, message)| *message == close)
        };
        let mut others = Vec::from(MEMBERS.map(Into::into));
        let isolated = others.remove(follower.index());
        let outage = Fault::Partition { sides: vec![vec![isolated], others] };

        let short_outage = run.sim.begin(outage.clone());
        run.sim.run_for(5 * SECOND / 2);
        run.sim.end(short_outage);
        run.sim.run_for(SECOND);
        assert!(!is_closed(&run.sim), "the connection was closed although the leader has not changed");

        run.sim.begin(outage);
        run.sim.run_for(8 * SECOND);
        assert!(is_closed(&run.sim), "the connection is still open without a leader");
        run.sim
    });
}
