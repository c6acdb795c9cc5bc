//! ZooKeeper's service, kept by several members: lab 06's server on Raft's log. Given whole.
//!
//! All members have a copy of lab 06's [`Tree`]. The leader runs lab 06's [`Server`] on its own copy, for the clients of all members: the others
//! forward their clients' messages. In lab 06 that server writes to a disk. Here each of its writes becomes an entry of Raft's log, and the answers
//! after it leave when the entry is committed. So no client hears of a change that could still be lost.
//!
//! The tree has the sessions, too. With a new leader each connection ends, and clients continue their sessions over new ones.

use crate::log::Payload;
use crate::member::Member;
use crate::node::Notice;
use crate::sessions::Serial;
use crate::{Node as Log, node};
use coordination::client::Client;
use coordination::message::Message as Words;
use coordination::node::{Node as Solo, Output as Told, Timer as Alarm};
use coordination::request::{Request, SessionId, Zxid};
use coordination::server::{Server, Settings};
use coordination::tree::{Transaction, Tree};
use serde::{Deserialize, Serialize};
use simnet::storage::{Contents, Write};
use simnet::trace::Name;
use simnet::{Context, Effect, EffectOf, NodeId, Observe, Process};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The world, as a node of an ensemble sees it.
type Ctx<'a> = Context<'a, Node>;

/// The messages between the nodes of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Member to member: Raft's.
    Log(crate::Message<Tree>),
    /// Between clients, members and the leader: lab 06's.
    Words(Words),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Log(message) => message.name(),
            Message::Words(message) => message.name(),
        }
    }

    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Log(message) => message.waits_for_sync(),
            // Answers wait for their entries in `Leading::held`.
            Message::Words(_) => false,
        }
    }
}

impl From<Words> for Message {
    fn from(message: Words) -> Self {
        Message::Words(message)
    }
}

/// The alarms.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Raft's.
    Log(node::Timer),
    /// Lab 06's.
    Service(Alarm),
}

/// The outputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// Lab 06's: a client's.
    Client(Told),
    /// Raft's: a member's news for its operator.
    Noticed(Notice),
}

/// A node of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// A member, with a copy of the tree.
    Member(Box<Replica>),
    /// A client.
    Client(Box<Client>),
}

/// A member of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica {
    member: Member<Tree>,
    settings: Settings,
    /// The node that stands for its own clients.
    clients: NodeId,
    /// Their connections, and how many answers each has had.
    connections: BTreeMap<u64, u64>,
    /// The term and the leader that it knows.
    known: (u64, Option<NodeId>),
    /// As a leader: the service.
    service: Service,
}

/// The service of a leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Service {
    /// Another member leads, or none.
    Elsewhere,
    /// This entry opens the leader's own session with the log. Once it is committed, the tree has all that earlier leaders have committed.
    Opening(u64),
    /// It serves.
    Open(Box<Leading>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Leading {
    server: Server,
    /// An empty disk for the server, whose writes go into the log.
    disk: Contents,
    /// The number of the last command that went into the log.
    serial: Serial,
    /// The last entry that came from the server.
    last: u64,
    /// Answers, each with the entry that it waits for.
    held: VecDeque<(u64, NodeId, Words)>,
}

impl Replica {
    /// A member for whose own clients the node `clients` stands.
    pub fn new(member: Member<Tree>, clients: NodeId, settings: Settings) -> Self {
        // Raft makes the snapshots.
        let settings = Settings { snapshot_after: usize::MAX, ..settings };
        let service = Service::Elsewhere;
        Replica { member, settings, clients, connections: BTreeMap::new(), known: (0, None), service }
    }

    /// Lets the log react.
    fn raft(&mut self, ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Member<Tree>, &mut node::Ctx<'_, Tree>)) {
        for output in ctx.part::<Log<Tree>>(Message::Log, Timer::Log, |ctx| react(&mut self.member, ctx)) {
            if let node::Output::Noticed(notice) = output {
                ctx.output(Output::Noticed(notice));
            }
        }
        self.follow_the_log(ctx);
    }

    /// Starts, stops or continues the service, as the log has changed.
    fn follow_the_log(&mut self, ctx: &mut Ctx<'_>) {
        let leader = self.member.leader.filter(|leader| *leader != ctx.me() || self.member.leads());
        if (self.member.term, leader) != self.known {
            self.known = (self.member.term, leader);
            self.service = Service::Elsewhere;
            for connection in std::mem::take(&mut self.connections).into_keys() {
                ctx.send(self.clients, Words::Close { connection }.into());
            }
        }
        match self.service {
            Service::Elsewhere if self.member.leads() => {
                let session = self.append(Payload::Open, ctx);
                self.service = Service::Opening(session);
            }
            Service::Opening(session) if self.member.commit >= session => {
                let server =
                    Server::leading(self.settings.clone(), self.member.service().clone(), self.clients);
                let serial = Serial { session, number: 0 };
                let (disk, held) = (Contents::default(), VecDeque::new());
                self.service = Service::Open(Box::new(Leading { server, disk, serial, last: session, held }));
                self.serve(ctx, |server, ctx| server.start(ctx));
            }
            _ => {}
        }
        self.answer(ctx);
    }

    /// Puts an entry into the log: all answers from now on wait for it. Returns its index.
    fn append(&mut self, payload: Payload<Tree>, ctx: &mut Ctx<'_>) -> u64 {
        ctx.part::<Log<Tree>>(Message::Log, Timer::Log, |ctx| self.member.propose(payload, None, ctx));
        let index = self.member.log.last().index;
        if let Service::Open(leading) = &mut self.service {
            leading.last = index;
        }
        index
    }

    /// Lets the server react, if this member leads.
    fn serve(&mut self, ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Server, &mut Context<'_, Solo>)) {
        let Service::Open(leading) = &mut self.service else { return };
        let effects = ctx.host(&mut leading.disk, |ctx| react(&mut leading.server, ctx));
        self.carry_out(effects, ctx);
    }

    /// The server's writes go into the log, and its answers wait for them.
    fn carry_out(&mut self, effects: Vec<EffectOf<Solo>>, ctx: &mut Ctx<'_>) {
        for effect in effects {
            match effect {
                Effect::Write(write) => {
                    let Write::Append { entry } = *write else { continue };
                    let command: Transaction =
                        postcard::from_bytes(&entry).expect("the server writes transactions");
                    let Service::Open(leading) = &mut self.service else { return };
                    leading.serial.number += 1;
                    let serial = leading.serial;
                    self.append(Payload::Command { serial, command }, ctx);
                }
                Effect::Send { to, message } => {
                    if let Service::Open(leading) = &mut self.service {
                        leading.held.push_back((leading.last, to, message));
                    }
                }
                Effect::SetTimer { timer, after_us } => {
                    ctx.set_timer(Timer::Service(timer), Duration::from_micros(after_us));
                }
                Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Service(timer)),
                Effect::Note(note) => ctx.note(note),
                // The log syncs by itself, and a server has no outputs.
                Effect::Sync | Effect::Output(_) => {}
            }
        }
        self.answer(ctx);
    }

    /// Sends the answers whose entries are committed.
    fn answer(&mut self, ctx: &mut Ctx<'_>) {
        let Service::Open(leading) = &mut self.service else { return };
        let ready = leading.held.iter().take_while(|(entry, ..)| *entry <= self.member.commit).count();
        for (_, to, message) in leading.held.drain(..ready) {
            ctx.send(to, message.into());
        }
    }

    /// Handles lab 06's messages: a client's request, or the leader's answer to one.
    fn hear(&mut self, from: NodeId, message: Words, ctx: &mut Ctx<'_>) {
        if message.to_client().is_some() {
            if self.known.1 == Some(from) {
                self.pass_on(message, from, ctx);
            }
            return;
        }
        if from == self.clients {
            match &message {
                Words::Open { connection, .. } | Words::Inspect { connection, .. } => {
                    self.connections.insert(*connection, 0);
                }
                Words::Gone { connection } => drop(self.connections.remove(connection)),
                _ => {}
            }
        }
        match (&self.service, self.known.1) {
            (Service::Open(_), _) => {
                if let Words::Ask { request: Request::Sync { .. }, .. } = &message {
                    // The answer must prove that no other member leads, so it waits until a majority has a new entry.
                    self.append(Payload::Noop, ctx);
                }
                self.serve(ctx, |server, ctx| server.receive(from, message, ctx));
            }
            (_, Some(leader)) if from == self.clients && leader != ctx.me() => {
                ctx.send(leader, message.into())
            }
            _ => refuse(from, message, ctx),
        }
    }

    /// Forwards the leader's answer to a client of this member.
    fn pass_on(&mut self, message: Words, leader: NodeId, ctx: &mut Ctx<'_>) {
        let connection = message.to_client().unwrap_or_default();
        let Some(had) = self.connections.get_mut(&connection) else { return };
        match &message {
            // An earlier answer was lost: the client must ask again, over a new connection.
            Words::Answer { place, .. } | Words::Notify { place, .. } if *place != *had => {
                self.connections.remove(&connection);
                ctx.send(self.clients, Words::Close { connection }.into());
                return ctx.send(leader, Words::Gone { connection }.into());
            }
            Words::Answer { .. } | Words::Notify { .. } => *had += 1,
            Words::Close { .. } | Words::Inspected { .. } => drop(self.connections.remove(&connection)),
            _ => {}
        }
        ctx.send(self.clients, message.into());
    }
}

/// Refuses a message, since no member leads for now.
fn refuse(from: NodeId, message: Words, ctx: &mut Ctx<'_>) {
    match message {
        Words::Inspect { connection, word } => {
            let text = match word.as_str() {
                "ruok" => "imok",
                _ => "This ZooKeeper instance is not currently serving requests\n",
            };
            ctx.send(from, Words::Inspected { connection, text: text.to_string() }.into());
        }
        Words::Open { connection, .. } | Words::Ask { connection, .. } => {
            ctx.send(from, Words::Close { connection }.into());
        }
        _ => {}
    }
}

/// Lets a client react.
fn client(ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Context<'_, Solo>)) {
    for output in ctx.part::<Solo>(Message::Words, Timer::Service, react) {
        ctx.output(Output::Client(output));
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    const REPAIRS_LOG: bool = true;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Member(member) => member.raft(ctx, |raft, ctx| raft.start(ctx)),
            Node::Client(user) => client(ctx, |ctx| user.start(ctx)),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Member(member), Message::Log(message)) => {
                member.raft(ctx, |raft, ctx| raft.receive(from, message, ctx));
            }
            (Node::Member(member), Message::Words(message)) => member.hear(from, message, ctx),
            (Node::Client(user), Message::Words(message)) => client(ctx, |ctx| user.receive(message, ctx)),
            (Node::Client(_), Message::Log(_)) => {}
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Member(member), Timer::Log(timer)) => member.raft(ctx, |raft, ctx| raft.alarm(timer, ctx)),
            (Node::Member(member), Timer::Service(Alarm::Expire)) => {
                member.serve(ctx, |server, ctx| server.expire(ctx));
            }
            (Node::Member(member), Timer::Service(Alarm::CleanUp)) => {
                member.serve(ctx, |server, ctx| server.clean_up(ctx));
            }
            (Node::Client(user), Timer::Service(timer)) => client(ctx, |ctx| user.alarm(timer, ctx)),
            // No other alarm is set by either.
            _ => {}
        }
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        node::show_vote(record, value, names)
    }
}

/// A node's state, as monitors and pictures see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// A member.
    Member {
        /// Its term.
        term: u64,
        /// Whether it leads.
        leads: bool,
        /// The last transaction of its tree.
        zxid: Zxid,
    },
    /// A client.
    Client {
        /// Its session, as far as it knows.
        session: Option<SessionId>,
    },
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Member(member) => View::Member {
                term: member.member.term,
                leads: member.member.leads(),
                zxid: member.member.service().zxid(),
            },
            Node::Client(client) => View::Client { session: client.session() },
        }
    }

    fn waits_for(&self, _names: &simnet::Names) -> Option<String> {
        match self {
            Node::Member(member) => member.known.1.is_none().then(|| "a leader".to_string()),
            Node::Client(client) => client.waits_for(),
        }
    }
}
