//! A replicated ZooKeeper ensemble: lab 06's server on top of the Raft log. Provided code.
//!
//! Every member has a copy of lab 06's [`Tree`]. The leader runs lab 06's [`Server`] for the clients of all
//! members, and followers forward their clients' messages to it. Each of the server's disk writes becomes a
//! Raft log entry, and later responses are held back until that entry is committed. A client therefore never
//! observes a change that could still be lost.
//!
//! The tree also contains the sessions. When the leader changes, all connections are closed, and clients
//! resume their sessions on new connections.
//!
//! The voters of an ensemble are always its initial members. After `--force-new-cluster` has removed the
//! others, the leader adds each one again as soon as it has caught up.

mod connections;
mod forwarding;

use self::connections::{Connections, Turn};
use self::forwarding::{MAX_OUTBOX_BYTES, Outbox};
use crate::log::Payload;
use crate::member::{Member, Role};
use crate::message::{Ask, Change};
use crate::node::Notice;
use crate::progress::Leadership;
use crate::sessions::Serial;
use crate::{Node as Log, node};
use coordination::client::Client;
use coordination::message::Message as ServiceMessage;
use coordination::node::{Node as ServiceNode, Output as ServiceOutput, Timer as ServiceTimer};
use coordination::request::{Request, SessionId, Zxid};
use coordination::server::{Link, Server, Settings};
use coordination::tree::{Transaction, Tree};
use serde::{Deserialize, Serialize};
use simnet::storage::{Contents, Write};
use simnet::trace::Name;
use simnet::{Context, Effect, EffectOf, NodeId, Observe, Process, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The context that the handlers of an ensemble node receive.
type Ctx<'a> = Context<'a, Node>;

/// For how many election timeouts a follower keeps its connections after it has begun to look for another leader.
const GRACE_TIMEOUTS: u32 = 3;

/// The messages between the nodes of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A Raft message between members.
    Log(crate::Message<Tree>),
    /// A message of the ZooKeeper protocol (lab 06), sent between a client and the member that it is
    /// connected to, or between that member and the leader.
    Words(ServiceMessage),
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
            // ZooKeeper responses do not wait for a disk sync. The leader keeps them in `Leading::held` until
            // their log entries are committed.
            Message::Words(_) => false,
        }
    }

    fn label(&self, names: &simnet::Names) -> Option<String> {
        match self {
            Message::Log(message) => message.label(names),
            Message::Words(message) => message.label(names),
        }
    }
}

impl From<ServiceMessage> for Message {
    fn from(message: ServiceMessage) -> Self {
        Message::Words(message)
    }
}

/// The timers of an ensemble node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// A Raft timer.
    Log(node::Timer),
    /// A timer of the ZooKeeper server or client from lab 06.
    Service(ServiceTimer),
}

/// The outputs of an ensemble node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// An output of a ZooKeeper client from lab 06.
    Client(ServiceOutput),
    /// A member's notice for the operator.
    Noticed(Notice),
}

/// A node of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// A Raft member, which holds a copy of the ZooKeeper data tree.
    Member(Box<Replica>),
    /// A ZooKeeper client from lab 06.
    Client(Box<Client>),
}

/// A member of an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica {
    member: Member<Tree>,
    settings: Settings,
    /// The node id that stands for all external clients of this member. Their requests arrive from it, and
    /// responses are sent to it.
    clients: NodeId,
    /// The voters that the ensemble was created with.
    initial_members: BTreeSet<NodeId>,
    /// The initial members that were not voters when this member last checked as leader.
    missing_voters: BTreeSet<NodeId>,
    connections: Connections,
    /// The term at the last check, for detecting a change of leader.
    known_term: u64,
    /// The leader at the last check.
    known_leader: Option<NodeId>,
    /// Since when this follower has suspected `known_leader`.
    suspected_since: Option<Time>,
    /// The ZooKeeper server, which runs only on the leader.
    service: Service,
}

/// The state of the ZooKeeper server on a member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Service {
    /// This member is not the leader.
    Elsewhere,
    /// The leader is waiting for the entry at this index, which opens its own Raft session. Once the entry is
    /// committed, the tree reflects everything that earlier leaders committed.
    Opening(u64),
    /// The leader is serving clients.
    Open(Box<Leading>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Leading {
    server: Server,
    /// A placeholder disk for the ZooKeeper server, whose writes go to the Raft log instead.
    disk: Contents,
    /// The session id and sequence number of the last command that was appended to the Raft log.
    serial: Serial,
    /// The index of the last entry that was appended for the server.
    last: u64,
    held: VecDeque<HeldResponse>,
    /// The released responses that wait for each follower's flow control window.
    outboxes: BTreeMap<NodeId, Outbox>,
    /// Whether the server currently rejects writes because disks are full.
    rejects_writes: bool,
}

/// A message of the server that waits for a log entry to commit.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct HeldResponse {
    /// The index that must commit first.
    index: u64,
    to: NodeId,
    message: ServiceMessage,
}

impl Leading {
    /// Releases the held responses up to the index `commit`. Those for the clients of a follower join its outbox, and
    /// the others are passed to `send`. Returns the connections that have made an outbox exceed its limit.
    fn release(
        &mut self,
        commit: u64,
        lead: &Leadership<Tree>,
        election: Duration,
        mut send: impl FnMut(NodeId, ServiceMessage),
    ) -> BTreeSet<Link> {
        let ready = self.held.iter().take_while(|held| held.index <= commit).count();
        let mut overflowed = BTreeSet::new();
        for HeldResponse { to, message, .. } in self.held.drain(..ready) {
            let link = match message.to_client() {
                Some(connection) if lead.peers.contains_key(&to) => Link { node: to, connection },
                _ => {
                    send(to, message);
                    continue;
                }
            };
            if overflowed.contains(&link) {
                continue;
            }

            let outbox = self.outboxes.entry(to).or_insert_with(|| Outbox::new(election));
            outbox.push(link.connection, message);
            if outbox.is_over_limit() {
                outbox.discard(link.connection);
                overflowed.insert(link);
            }
        }
        overflowed
    }

    /// Sends from each outbox what its window allows. Returns whether the rest needs a new heartbeat round.
    fn flush_outboxes(&mut self, lead: &Leadership<Tree>, ctx: &mut Ctx<'_>) -> bool {
        let round = lead.reads.round();
        for (to, outbox) in &mut self.outboxes {
            // A member that has been removed acknowledges no more rounds, so do not wait for it.
            let acknowledged = lead.peers.get(to).map_or(u64::MAX, |peer| peer.round);
            while let Some(message) = outbox.pop(round, acknowledged, ctx.steady()) {
                ctx.send(*to, message.into());
            }
        }
        self.outboxes.values().any(|outbox| outbox.needs_round_after(round))
    }
}

impl Replica {
    /// Creates a replica around the Raft `member`. `clients` is the node id that stands for all of its
    /// external clients.
    pub fn new(member: Member<Tree>, clients: NodeId, settings: Settings) -> Self {
        // Raft takes the snapshots, so disable those of the ZooKeeper server.
        let settings = Settings { snapshot_after: usize::MAX, ..settings };
        Replica {
            initial_members: member.log.config().voters.clone(),
            missing_voters: BTreeSet::new(),
            connections: Connections::new(member.pace.election),
            member,
            settings,
            clients,
            known_term: 0,
            known_leader: None,
            suspected_since: None,
            service: Service::Elsewhere,
        }
    }

    /// Runs a handler of the Raft member, outputs its notices for the operator, and then updates the
    /// ZooKeeper server with `update_service`. Heartbeats call this regularly, so overdue requests need no timer.
    fn raft(&mut self, ctx: &mut Ctx<'_>, handler: impl FnOnce(&mut Member<Tree>, &mut node::Ctx<'_, Tree>)) {
        for output in ctx.part::<Log<Tree>>(Message::Log, Timer::Log, |ctx| handler(&mut self.member, ctx)) {
            if let node::Output::Noticed(notice) = output {
                ctx.output(Output::Noticed(notice));
            }
        }
        self.update_service(ctx);
        self.admit_requests(ctx);
    }

    /// Starts or stops the server if the leader has changed, and releases responses that have become
    /// committed. A new term or leader also closes the connections of this member's clients.
    fn update_service(&mut self, ctx: &mut Ctx<'_>) {
        let leader = self.presumed_leader(ctx);
        if self.member.term != self.known_term || leader != self.known_leader {
            self.known_term = self.member.term;
            self.known_leader = leader;
            self.service = Service::Elsewhere;
            for connection in self.connections.ids() {
                ctx.send(self.clients, ServiceMessage::Close { connection }.into());
            }
            self.connections = Connections::new(self.member.pace.election);
        }

        match self.service {
            Service::Elsewhere if self.member.leads() => {
                let session = self.append(Payload::Open, ctx);
                self.service = Service::Opening(session);
            }
            Service::Opening(session) if self.member.commit >= session => {
                let server =
                    Server::leading(self.settings.clone(), self.member.service().clone(), self.clients);
                self.service = Service::Open(Box::new(Leading {
                    server,
                    disk: Contents::default(),
                    serial: Serial { session, number: 0 },
                    last: session,
                    held: VecDeque::new(),
                    outboxes: BTreeMap::new(),
                    rejects_writes: false,
                }));
                self.serve(ctx, |server, ctx| server.start(ctx));
            }
            _ => {}
        }
        self.answer(ctx);
    }

    /// Returns the leader that serves this member's clients.
    ///
    /// On a congested link, a few lost packets can make one follower start a PreVote round, which the others reject.
    /// Its clients' connections are still valid then, so it keeps the leader for a while, unless the term changes.
    fn presumed_leader(&mut self, ctx: &Ctx<'_>) -> Option<NodeId> {
        let me = Some(ctx.me());
        if self.member.leader.is_none() && self.member.term == self.known_term && self.known_leader != me {
            let since = *self.suspected_since.get_or_insert(ctx.steady());
            let is_in_grace = ctx.steady() < since + GRACE_TIMEOUTS * self.member.pace.election;
            return if is_in_grace { self.known_leader } else { None };
        }

        self.suspected_since = None;
        let has_stepped_down = self.member.leader == me && !self.member.leads();
        if has_stepped_down { None } else { self.member.leader }
    }

    /// Asks the leader to add each initial member that is not a voter: as a learner first, and then as a
    /// voter. The leader refuses until that is safe, so this is repeated with every heartbeat. It also reports
    /// the promotions that have been committed since the previous call.
    fn restore_voters(&mut self, ctx: &mut Ctx<'_>) {
        let config = self.member.log.config();
        if self.member.log.config_index() <= self.member.commit {
            for node in self.missing_voters.intersection(&config.voters) {
                ctx.output(Output::Noticed(Notice::Promoted(*node)));
            }
            self.missing_voters = self.initial_members.difference(&config.voters).copied().collect();
        }

        let mut changes = Vec::new();
        for &node in self.initial_members.difference(&config.voters) {
            let is_learner = config.learners.contains(&node);
            changes.push(if is_learner { Change::Promote(node) } else { Change::Learn(node) });
        }
        for change in changes {
            let request = crate::Message::Request { tag: 0, ask: Ask::Change(change) };
            self.raft(ctx, |raft, ctx| raft.receive(ctx.me(), request, ctx));
        }
    }

    /// Appends an entry to the log and returns its index. All later responses wait for it to commit.
    fn append(&mut self, payload: Payload<Tree>, ctx: &mut Ctx<'_>) -> u64 {
        ctx.part::<Log<Tree>>(Message::Log, Timer::Log, |ctx| self.member.propose(payload, None, ctx));
        let index = self.member.log.last().index;
        if let Service::Open(leading) = &mut self.service {
            leading.last = index;
        }
        index
    }

    /// Runs a handler of the ZooKeeper server, if this member is the leader and is serving clients.
    fn serve(&mut self, ctx: &mut Ctx<'_>, handler: impl FnOnce(&mut Server, &mut Context<'_, ServiceNode>)) {
        let Service::Open(leading) = &mut self.service else { return };
        let effects = ctx.host(&mut leading.disk, |ctx| handler(&mut leading.server, ctx));
        self.execute(effects, ctx);
    }

    /// Executes the server's effects: its writes become log entries, and its messages wait for them to
    /// commit.
    fn execute(&mut self, effects: Vec<EffectOf<ServiceNode>>, ctx: &mut Ctx<'_>) {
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
                        leading.held.push_back(HeldResponse { index: leading.last, to, message });
                    }
                }
                Effect::SetTimer { timer, after_us } => {
                    ctx.set_timer(Timer::Service(timer), Duration::from_micros(after_us));
                }
                Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Service(timer)),
                Effect::Note(note) => ctx.note(note),
                // Raft syncs its own log, and the server has no outputs.
                Effect::Sync | Effect::Output(_) => {}
            }
        }
        self.answer(ctx);
    }

    /// Sends the held-back ZooKeeper responses whose log entries are committed, as far as each follower's
    /// window allows. Starts a heartbeat round if a window needs one, and closes the connections that have made
    /// an outbox exceed its limit.
    fn answer(&mut self, ctx: &mut Ctx<'_>) {
        let Service::Open(leading) = &mut self.service else { return };
        let Role::Leader(lead) = &self.member.role else { return };
        let overflowed =
            leading.release(self.member.commit, lead, self.member.pace.election, |to, message| {
                if to == self.clients {
                    self.connections.record_forwarded(&message, ctx.steady());
                }
                ctx.send(to, message.into());
            });
        let needs_round = leading.flush_outboxes(lead, ctx);
        if needs_round {
            ctx.part::<Log<Tree>>(Message::Log, Timer::Log, |ctx| self.member.beat(ctx));
        }

        for Link { node: follower, connection } in overflowed {
            let why =
                format!("the leader's queue for this member exceeds its limit of {MAX_OUTBOX_BYTES} bytes");
            ctx.send(follower, ServiceMessage::Refused { connection, why }.into());
            ctx.send(follower, ServiceMessage::Close { connection }.into());
            self.serve_client(follower, ServiceMessage::Gone { connection }, ctx);
        }
    }

    /// Handles a lab 06 message: a client's request, or the leader's response to one.
    fn receive_service_message(&mut self, from: NodeId, message: ServiceMessage, ctx: &mut Ctx<'_>) {
        if message.to_client().is_some() {
            if self.known_leader == Some(from) {
                self.forward_to_client(message, from, ctx);
            }
            return;
        }
        if from == self.clients {
            match &message {
                ServiceMessage::Open { connection, .. } | ServiceMessage::Inspect { connection, .. } => {
                    self.connections.open(*connection);
                }
                ServiceMessage::Gone { connection } => self.connections.close(*connection),
                ServiceMessage::Ask { connection, .. } => {
                    match self.connections.next_place(*connection) {
                        Some(_) => self.connections.push(*connection, message, ctx.steady()),
                        None => refuse(from, message, ctx),
                    }
                    return;
                }
                _ => {}
            }
        }
        self.route(from, message, ctx);
    }

    /// Sends the queued requests of this member's clients to the server, as far as admission control allows.
    fn admit_requests(&mut self, ctx: &mut Ctx<'_>) {
        while let Some(turn) = self.connections.pop(ctx.steady()) {
            match turn {
                Turn::Send(request) => self.route(self.clients, request, ctx),
                Turn::Shed { connection, why } => {
                    let why = why.to_string();
                    ctx.send(self.clients, ServiceMessage::Refused { connection, why }.into());
                    ctx.send(self.clients, ServiceMessage::Close { connection }.into());
                    self.route(self.clients, ServiceMessage::Gone { connection }, ctx);
                }
            }
        }
    }

    /// Passes a client's message, which arrived through the node `from`, to the server or toward it.
    fn route(&mut self, from: NodeId, message: ServiceMessage, ctx: &mut Ctx<'_>) {
        match (&self.service, self.known_leader) {
            (Service::Open(_), _) => self.serve_client(from, message, ctx),
            (_, Some(leader)) if from == self.clients && leader != ctx.me() => {
                forward_to_leader(message, leader, ctx);
            }
            _ => {
                if from == self.clients
                    && let ServiceMessage::Ask { connection, .. } = message
                {
                    self.connections.close(connection);
                }
                refuse(from, message, ctx);
            }
        }
    }

    /// Passes a client's message, which arrived through the node `from`, to the leader's server.
    fn serve_client(&mut self, from: NodeId, message: ServiceMessage, ctx: &mut Ctx<'_>) {
        let Service::Open(leading) = &mut self.service else { return };
        match &message {
            ServiceMessage::Ask { request: Request::Sync { .. }, .. } => {
                // ZooKeeper's `sync` request must prove that this member is still the leader, so its response
                // waits for a new entry to commit.
                self.append(Payload::Noop, ctx);
            }
            ServiceMessage::Ask { request: Request::Write(change), .. } => {
                let full = self.member.blocking_disks(ctx.me(), ctx.now()).is_some() && !change.is_deletion();
                if leading.rejects_writes != full {
                    leading.rejects_writes = full;
                    self.serve(ctx, |server, ctx| server.receive(from, ServiceMessage::Disk { full }, ctx));
                }
            }
            ServiceMessage::Gone { connection } => {
                if let Some(outbox) = leading.outboxes.get_mut(&from) {
                    outbox.discard(*connection);
                }
            }
            _ => {}
        }
        self.serve(ctx, |server, ctx| server.receive(from, message, ctx));
    }

    /// Forwards the leader's answer to a client of this member.
    fn forward_to_client(&mut self, message: ServiceMessage, leader: NodeId, ctx: &mut Ctx<'_>) {
        let connection = message.to_client().unwrap_or_default();
        let Some(next_place) = self.connections.next_place(connection) else { return };
        match &message {
            // An earlier response was lost. Close the connection, so that the client reconnects and retries.
            ServiceMessage::Answer { place, .. } | ServiceMessage::Notify { place, .. }
                if *place != next_place =>
            {
                self.connections.close(connection);
                let why = "a response from the leader was lost, so the client must reconnect".to_string();
                ctx.send(self.clients, ServiceMessage::Refused { connection, why }.into());
                ctx.send(self.clients, ServiceMessage::Close { connection }.into());
                ctx.send(leader, ServiceMessage::Gone { connection }.into());
                return;
            }
            _ => self.connections.record_forwarded(&message, ctx.steady()),
        }
        ctx.send(self.clients, message.into());
    }
}

/// Forwards the message of one of a follower's clients to the leader.
fn forward_to_leader(message: ServiceMessage, leader: NodeId, ctx: &mut Ctx<'_>) {
    if let ServiceMessage::Open { connection, address: Some(_), .. } = message {
        // A gateway reuses connection ids after a restart. The leader would ignore the handshake as a
        // duplicate if it still had the earlier connection.
        ctx.send(leader, ServiceMessage::Gone { connection }.into());
    }
    ctx.send(leader, message.into());
}

/// Rejects a client's message because no leader is available.
fn refuse(from: NodeId, message: ServiceMessage, ctx: &mut Ctx<'_>) {
    match message {
        ServiceMessage::Inspect { connection, word } => {
            let text = match word.as_str() {
                "ruok" => "imok",
                _ => "This ZooKeeper instance is not currently serving requests\n",
            };
            ctx.send(from, ServiceMessage::Inspected { connection, text: text.to_string() }.into());
        }
        ServiceMessage::Open { connection, .. } | ServiceMessage::Ask { connection, .. } => {
            ctx.send(from, ServiceMessage::Close { connection }.into());
        }
        _ => {}
    }
}

/// Runs a handler of a lab 06 client, and forwards its outputs.
fn client(ctx: &mut Ctx<'_>, handler: impl FnOnce(&mut Context<'_, ServiceNode>)) {
    for output in ctx.part::<ServiceNode>(Message::Words, Timer::Service, handler) {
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
            (Node::Member(member), Message::Words(message)) => {
                member.receive_service_message(from, message, ctx);
                member.admit_requests(ctx);
            }
            (Node::Client(user), Message::Words(message)) => client(ctx, |ctx| user.receive(message, ctx)),
            (Node::Client(_), Message::Log(_)) => {}
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Member(member), Timer::Log(timer)) => {
                member.raft(ctx, |raft, ctx| raft.alarm(timer, ctx));
                if member.member.leads() {
                    member.restore_voters(ctx);
                }
            }
            (Node::Member(member), Timer::Service(ServiceTimer::Expire)) => {
                member.serve(ctx, |server, ctx| server.expire(ctx));
            }
            (Node::Member(member), Timer::Service(ServiceTimer::CleanUp)) => {
                member.serve(ctx, |server, ctx| server.clean_up(ctx));
            }
            (Node::Client(user), Timer::Service(timer)) => client(ctx, |ctx| user.alarm(timer, ctx)),
            // Members and clients set no other timers.
            _ => {}
        }
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        node::show_vote(record, value, names)
    }
}

/// A summary of a node's state, for monitors and diagrams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// The state of a member.
    Member {
        /// The current term.
        term: u64,
        /// Whether the member is the leader.
        leads: bool,
        /// The id of the last transaction applied to its tree.
        zxid: Zxid,
    },
    /// The state of a client.
    Client {
        /// The session that the client believes it has.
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
            Node::Member(member) if member.known_leader.is_none() => Some("a leader".to_string()),
            Node::Member(_) => None,
            Node::Client(client) => client.waits_for(),
        }
    }

    fn current_members(&self) -> Option<Vec<NodeId>> {
        let Node::Member(replica) = self else { return None };
        Some(replica.member.log.config().voters.iter().copied().collect())
    }
}
