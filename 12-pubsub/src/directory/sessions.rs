//! The client side of the `coordination` directory. Provided code.
//!
//! Every node has a session for its records, whose timeout is `lease`. A broker has a second session for its
//! group's lock, whose timeout is `election`. The scripts that they run are in `recipes.rs`.

use super::recipes::Job;
use super::{Answer, Ask, Ctx, Entry, Kind, Layout, Message, Record, Timer};
use coordination::Message as ClientMessage;
use coordination::client::Client;
use coordination::node::{Output, Timer as ClientTimer};
use simnet::storage::Contents;
use simnet::{Effect, NodeId};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The purpose of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Purpose {
    /// Storing and reading records.
    Records,
    /// Acquiring and holding the group's lock.
    Lock,
}

/// A client of the ZooKeeper-like coordination service (lab 06), and its current connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Session {
    client: Client<Job>,
    connection: u64,
    /// The server that has accepted the connection.
    server: Option<NodeId>,
}

/// An input for the coordination client of one session.
enum Event {
    Start,
    Run(Job),
    Message(ClientMessage),
    Timer(ClientTimer),
}

/// The sessions of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sessions {
    layout: Layout,
    sessions: BTreeMap<Purpose, Session>,
    /// The queued operations of the session that stores and reads records, without duplicates. The first one
    /// is running.
    jobs: VecDeque<Job>,
    /// The record that was stored last.
    record: Option<Record>,
    /// The lock's fencing token, while this node holds the lock.
    token: Option<u64>,
}

impl Sessions {
    pub(super) fn new(layout: Layout) -> Self {
        Sessions { layout, sessions: BTreeMap::new(), jobs: VecDeque::new(), record: None, token: None }
    }

    pub(super) fn ask(&mut self, ask: Ask, ctx: &mut Ctx<'_>) {
        match ask {
            Ask::Put(record) => {
                ctx.set_timer(Timer::Lapse, Duration::from_millis(record.lease_ms.into()));
                self.record = Some(record.clone());
                self.queue(Job::Put(record), ctx);
            }
            Ask::Find(topic) => self.queue(Job::Find(topic), ctx),
            Ask::Lead { group, .. } => {
                if !self.sessions.contains_key(&Purpose::Lock) {
                    self.run(Purpose::Lock, Job::Lead(group), ctx);
                }
                match self.token {
                    Some(epoch) => self.led(group, epoch, ctx.me(), ctx),
                    None => self.queue(Job::Follow(group), ctx),
                }
            }
        }
    }

    /// Deletes the node's record, which the publisher or broker has not renewed within its lease. The
    /// coordination session is still alive, so the record's ephemeral znode would not expire by itself.
    pub(super) fn lapse(&mut self, ctx: &mut Ctx<'_>) {
        if let Some(record) = self.record.take() {
            self.queue(Job::Withdraw(record), ctx);
        }
    }

    /// Passes `message` to the session whose connection it belongs to. A session uses the first server that
    /// accepts its connection, and ignores the others.
    pub(super) fn receive(&mut self, from: NodeId, message: ClientMessage, ctx: &mut Ctx<'_>) {
        let mut sessions = self.sessions.iter_mut();
        let Some((&purpose, session)) = sessions.find(|(_, one)| message.to_client() == Some(one.connection))
        else {
            return;
        };
        if let ClientMessage::Opened { .. } = message {
            session.server.get_or_insert(from);
        }
        if session.server == Some(from) {
            self.react(purpose, Event::Message(message), ctx);
        }
    }

    pub(super) fn alarm(&mut self, purpose: Purpose, timer: ClientTimer, ctx: &mut Ctx<'_>) {
        self.react(purpose, Event::Timer(timer), ctx);
    }

    /// Enqueues a job. It replaces a queued job of the same kind, so that the queue stays short while the
    /// service is unavailable.
    fn queue(&mut self, job: Job, ctx: &mut Ctx<'_>) {
        let is_write = |job: &Job| matches!(job, Job::Put(_) | Job::Withdraw(_));
        // The first job is already running, so it cannot be replaced.
        let mut waiting = self.jobs.iter_mut().skip(1);
        match waiting.find(|other| **other == job || (is_write(other) && is_write(&job))) {
            Some(other) => *other = job.clone(),
            None => self.jobs.push_back(job.clone()),
        }
        if self.jobs.len() == 1 {
            self.run(Purpose::Records, job, ctx);
        }
    }

    /// Runs a job, and opens the session first if necessary.
    fn run(&mut self, purpose: Purpose, job: Job, ctx: &mut Ctx<'_>) {
        if self.sessions.contains_key(&purpose) {
            self.react(purpose, Event::Run(job), ctx);
            return;
        }
        let Layout { members, pace, .. } = &self.layout;
        // The service's maximum session timeout is 10 times `election`.
        let timeout =
            if purpose == Purpose::Lock { pace.election } else { pace.lease.min(10 * pace.election) };
        let client = Client::new(String::new(), members[0], None, timeout, job).numbered(purpose as u8);
        self.sessions.insert(purpose, Session { client, connection: 0, server: None });
        self.react(purpose, Event::Start, ctx);
    }

    /// Runs a handler of a client. Each new connection is opened at all servers, because only the ensemble's
    /// leader accepts it.
    fn react(&mut self, purpose: Purpose, event: Event, ctx: &mut Ctx<'_>) {
        let Some(Session { client, connection, server }) = self.sessions.get_mut(&purpose) else { return };
        let effects = ctx.host(&mut Contents::default(), |ctx| match event {
            Event::Start => client.start(ctx),
            Event::Run(job) => client.run(job, ctx),
            Event::Message(message) => client.receive(message, ctx),
            Event::Timer(timer) => client.alarm(timer, ctx),
        });
        let mut outputs = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send { message, .. } => {
                    if let ClientMessage::Open { connection: new, .. } = message {
                        *connection = new;
                        *server = None;
                    }
                    let servers = if server.is_some() { server.as_slice() } else { self.layout.servers() };
                    ctx.broadcast(servers, Message::Service(Box::new(message)));
                }
                Effect::SetTimer { timer, after_us } => {
                    ctx.set_timer(Timer::Session(purpose, timer), Duration::from_micros(after_us));
                }
                Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Session(purpose, timer)),
                Effect::Output(output) => outputs.push((client.program().clone(), output)),
                Effect::Note(note) => ctx.note(note),
                Effect::Write(_) | Effect::Sync => unreachable!("a client does not use stable storage"),
            }
        }
        for (job, output) in outputs {
            self.handle_output(job, output, ctx);
        }
    }

    /// Translates a job's output into a directory reply, and starts the next job once this one has ended.
    fn handle_output(&mut self, job: Job, output: Output, ctx: &mut Ctx<'_>) {
        match (job, output) {
            (Job::Lead(group), Output::Holds { token, .. }) => {
                self.token = Some(token);
                self.led(group, token, ctx.me(), ctx);
            }
            (Job::Lead(_), Output::Expired) => self.token = None,
            // Drop the session, so that the next request for the lock opens a new one. In the old session,
            // the broker might wait behind the lock znode of its own failed attempt.
            (Job::Lead(_), Output::Failed(_)) => {
                self.sessions.remove(&Purpose::Lock);
            }
            (Job::Lead(_), _) => {}
            (Job::Find(topic), Output::Sees(text)) => {
                ctx.output(Answer::Found(topic, text.lines().filter_map(Record::read).collect()));
            }
            (Job::Follow(group), Output::Sees(text)) => {
                // Only the lock makes this node the leader, so ignore a record of its earlier incarnation.
                let others = text.lines().filter_map(Record::read).filter(|record| {
                    record.node != ctx.me()
                        && matches!(record.entry, Entry::Leader { group: of, .. } if of == group)
                });
                if let Some(latest) = others.max_by_key(|record| record.session) {
                    self.led(group, latest.session, latest.node, ctx);
                }
            }
            (job, end @ (Output::Done | Output::Failed(_))) => {
                // Report `Stored` only if the coordination service is the directory. With Chord or Kademlia,
                // it holds only a secondary copy, and the hash table reports when the record is stored.
                if let (Job::Put(record), Output::Done, Kind::Coordination) = (job, end, self.layout.kind) {
                    ctx.output(Answer::Stored(record.topic));
                }
                self.jobs.pop_front();
                if let Some(next) = self.jobs.front().cloned() {
                    self.run(Purpose::Records, next, ctx);
                }
            }
            _ => {}
        }
    }

    /// Outputs the directory's reply that `leader` leads `group` in `epoch`.
    fn led(&self, group: u32, epoch: u64, leader: NodeId, ctx: &mut Ctx<'_>) {
        let left_ms = self.layout.pace.election.as_millis() as u32;
        ctx.output(Answer::Led { group, epoch, leader, left_ms });
    }
}
