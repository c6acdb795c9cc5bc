//! A node's protocol state, and the dispatch of its messages, timers and user calls.

use crate::gossip::Gossip;
use crate::link::{Incoming, Outgoing};
use crate::message::{Call, End, Event, Message};
use crate::node::Node;
use crate::receiver::{Accepted, Receiver};
use crate::registrar::{CLAIM_BYTES, Registrar, Task};
use crate::registry::{Command, Registry, Response};
use crate::sender::{Sender, Space};
use raft::message::Change;
use raft::node::Notice;
use simnet::{Context, NodeId, Process, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The context through which handlers send messages and set timers.
pub type Ctx<'a> = Context<'a, Node>;

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// A timer of the registry's Raft member.
    Log(raft::Timer),
    /// The request timeout of the registrar (the Raft client that submits this node's registry commands). If
    /// no request is in flight, it triggers one more comparison of the registry with this node's open
    /// receivers.
    Registrar,
    /// The periodic check for retransmissions and unresponsive nodes.
    Links,
    /// The next round of gossip.
    Gossip,
    /// A timer of the simulated user.
    User(u32),
}

/// A node's settings: timeouts, gossip parameters and buffer limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pace {
    /// The Raft settings of the registry.
    pub log: raft::Pace,
    /// The initial retransmission timeout, and the interval at which links are checked.
    pub resend: Duration,
    /// The failure detector's timeout: a node that has not answered a delivery attempt, and sends nothing at
    /// all for this long, is suspected to have failed.
    pub silence: Duration,
    /// The interval between gossip rounds.
    pub round: Duration,
    /// How many peers a node announces its recent broadcasts to in each gossip round.
    pub fanout: u32,
    /// The byte limit of each sender's buffer, each receiver's buffer, and the broadcasts that the node
    /// stores for gossip. A single message may be larger.
    pub buffer: usize,
    /// Whether a node that starts with an empty disk first asks the other nodes if a Raft log exists, instead
    /// of assuming that the cluster is new.
    pub asks: bool,
}

impl Default for Pace {
    fn default() -> Self {
        Pace {
            log: raft::Pace::default(),
            resend: Duration::from_millis(200),
            silence: Duration::from_millis(1_000),
            round: Duration::from_millis(100),
            fanout: 3,
            buffer: 16 << 20,
            asks: true,
        }
    }
}

impl Pace {
    /// Returns how many items of `bytes` bytes each fit into one message, and at least 1.
    pub(crate) fn most(&self, bytes: usize) -> usize {
        (self.log.bytes / bytes).max(1)
    }
}

/// A node's state for all channels: its endpoints, its links to other nodes, and its copy of the registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    pub(crate) me: NodeId,
    pub(crate) pace: Pace,
    /// The number of nodes in the cluster.
    pub(crate) nodes: u32,
    /// The Raft member, a voter or a learner, that holds this node's copy of the registry.
    log: raft::Node<Registry>,
    pub(crate) registrar: Registrar,
    /// This node's incarnation number. Until the registry has assigned it, the node's endpoints have no ids.
    pub(crate) life: Option<u64>,
    pub(crate) senders: BTreeMap<u32, Sender>,
    pub(crate) receivers: BTreeMap<u32, Receiver>,
    /// The sequence number of the latest message that the local application has handed to this node for
    /// sending.
    pub(crate) sent: u64,
    /// The numbers of the exactly-once messages that have been sent and have no outcome yet.
    pub(crate) claimable: BTreeSet<u64>,
    /// The sending side of the link to each node.
    pub(crate) outgoing: BTreeMap<NodeId, Outgoing>,
    /// The receiving side of the link from each node.
    pub(crate) incoming: BTreeMap<NodeId, Incoming>,
    /// When a message from each node last arrived.
    pub(crate) heard: BTreeMap<NodeId, Time>,
    /// The nodes that are suspected to have failed. No new delivery attempts go to them until a message from
    /// them arrives.
    pub(crate) silent: BTreeSet<NodeId>,
    /// The flow control state for each receiver. A receiver without an entry is assumed to be empty.
    pub(crate) spaces: BTreeMap<End, Space>,
    /// The buffered exactly-once messages for which the registry has not decided yet whether this node may
    /// deliver them, oldest first.
    pub(crate) claimed: VecDeque<Accepted>,
    pub(crate) gossip: Gossip,
    /// When `Timer::Links`, the periodic check for retransmissions, was last set, or `None` if it is not
    /// running.
    watched: Option<Time>,
    /// The value of `Registry::changes` when this node last reacted to a change of the registered receivers.
    seen: u64,
    /// Whether the user has called [`Call::Leave`] and is waiting for [`Event::Left`].
    leaving: bool,
    /// The events to deliver to the user at the end of the current handler.
    pub(crate) events: Vec<Event>,
    /// The receipts to send at the end of the current handler. They are sent after the events, so that a
    /// crash cannot acknowledge a message that the user never got.
    pub(crate) receipts: Vec<(NodeId, Message)>,
}

impl Peer {
    /// Creates node `me` of a cluster of `nodes` nodes, whose first `initial_members` are the registry's
    /// voters.
    pub fn new(me: NodeId, nodes: u32, initial_members: u32, pace: Pace) -> Self {
        let members: Vec<NodeId> = (0..initial_members.min(nodes)).map(NodeId).collect();
        let mut member = raft::Member::new(raft::Config::of(members.iter().copied()), nodes, pace.log);
        // A node without a data directory starts every incarnation with an empty disk.
        if pace.asks {
            member = member.asking_first();
        }
        let retry = 2 * pace.log.election.max(Duration::from_millis(1));
        Peer {
            me,
            pace,
            nodes,
            log: raft::Node::Member(Box::new(member)),
            registrar: Registrar::new(members, retry, pace.most(CLAIM_BYTES)),
            life: None,
            senders: BTreeMap::new(),
            receivers: BTreeMap::new(),
            sent: 0,
            claimable: BTreeSet::new(),
            outgoing: BTreeMap::new(),
            incoming: BTreeMap::new(),
            heard: BTreeMap::new(),
            silent: BTreeSet::new(),
            spaces: BTreeMap::new(),
            claimed: VecDeque::new(),
            gossip: Gossip::default(),
            watched: None,
            seen: 0,
            leaving: false,
            events: Vec::new(),
            receipts: Vec::new(),
        }
    }

    /// Returns this node's copy of the registry, which may lag behind the leader's.
    pub fn registry(&self) -> &Registry {
        self.member().service()
    }

    /// Returns this node's Raft member.
    pub fn member(&self) -> &raft::Member<Registry> {
        match &self.log {
            raft::Node::Member(member) => member,
            raft::Node::Client(_) => unreachable!("the Raft node is always created as a member"),
        }
    }

    /// Returns this node's incarnation number, or `None` until the registry has assigned it.
    pub fn life(&self) -> Option<u64> {
        self.life
    }

    /// Returns the id of this node's endpoint `number`, or `None` until the node has its incarnation number.
    pub fn end(&self, number: u32) -> Option<End> {
        self.life.map(|life| End { node: self.me, life, number })
    }

    /// Returns this node's open receivers.
    pub fn receivers(&self) -> impl Iterator<Item = &Receiver> {
        self.receivers.values()
    }

    /// Returns this node's senders, including closed ones that still have messages.
    pub fn senders(&self) -> impl Iterator<Item = &Sender> {
        self.senders.values()
    }

    /// Returns the number of delivery attempts that this node has made.
    pub fn attempts(&self) -> u64 {
        self.outgoing.values().map(Outgoing::attempts).sum()
    }

    /// Starts the Raft member, and requests an incarnation number.
    pub(crate) fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.run_raft(ctx, |log, part| log.start(part));
        self.registrar.start(ctx);
    }

    /// Handles a message from another node.
    pub(crate) fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        self.heard.insert(from, ctx.now());
        let was_suspected = self.silent.remove(&from);
        if was_suspected {
            self.pump_all(ctx);
        }
        match message {
            Message::Log(raft::Message::Reply { tag, reply }) => {
                if let Some((task, result)) = self.registrar.receive(from, tag, reply, ctx) {
                    self.on_task_done(task, result, ctx);
                }
            }
            Message::Log(message) => {
                self.run_raft(ctx, |log, part| log.receive(from, message, part));
            }
            Message::Deliver { to, life, attempt, settled, parcel } => {
                self.delivered(from, to, (life, attempt, settled), parcel, ctx);
            }
            Message::Receipt { life, attempt, answer, room } => {
                if Some(life) == self.life {
                    self.answered(from, attempt, answer, room, ctx);
                }
            }
            Message::Room { end, room } => {
                if let Some(space) = self.spaces.get_mut(&end) {
                    space.room = room;
                }
                self.pump_all(ctx);
            }
            Message::Reminder { to, life, attempts } => self.reminded(from, to, life, attempts),
            Message::Ping => ctx.send(from, Message::Pong),
            Message::Pong => {}
            Message::Heard(ids) => self.heard_of(from, ids, ctx),
            Message::Want(ids) => self.wanted(from, ids, ctx),
            Message::Rumor { id, channel, body } => self.rumor(id, channel, body, ctx),
            // Calls and events are exchanged only between a node and its own user.
            Message::Call(_) | Message::Event(_) => {}
        }
    }

    /// Dispatches an expired timer to its handler.
    pub(crate) fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match timer {
            Timer::Log(timer) => self.run_raft(ctx, |log, part| log.alarm(timer, part)),
            Timer::Registrar if self.registrar.is_idle() => self.reconcile(ctx),
            Timer::Registrar => self.registrar.wake(ctx),
            Timer::Links => self.check_links(ctx),
            Timer::Gossip => {
                self.gossip_is_due(ctx);
                self.forget_rumors();
            }
            Timer::User(_) => {}
        }
    }

    /// Handles a request from the local application, such as opening a sender or sending a message.
    pub fn call(&mut self, call: Call, ctx: &mut Ctx<'_>) {
        match call {
            Call::OpenSender { sender, channel, sending } => {
                self.senders.insert(sender, Sender::new(channel, sending));
                self.reconcile(ctx);
            }
            Call::OpenReceiver { receiver, channel, capacity } => {
                self.receivers.insert(receiver, Receiver::new(channel, capacity, self.pace.buffer));
                self.reconcile(ctx);
            }
            Call::Send { sender, tag, body } => self.send(sender, tag, body, ctx),
            Call::Took { receiver, count } => self.took(receiver, count, ctx),
            Call::CloseSender(sender) => self.close_sender(sender),
            Call::CloseReceiver(receiver) => {
                self.close_receiver(receiver);
                self.reconcile(ctx);
            }
            Call::Broadcast { channel, body } => self.broadcast(channel, body, ctx),
            Call::Leave => self.leave(ctx),
        }
        self.report_if_left();
    }

    /// Closes all endpoints, and removes this node from the registry.
    fn leave(&mut self, ctx: &mut Ctx<'_>) {
        self.leaving = true;
        let receivers: Vec<u32> = self.receivers.keys().copied().collect();
        for receiver in receivers {
            self.close_receiver(receiver);
        }
        let senders: Vec<u32> = self.senders.keys().copied().collect();
        for sender in senders {
            self.close_sender(sender);
        }

        self.reconcile(ctx);
        if self.member().status().config.learners.contains(&self.me) {
            // A leaving node that is a Raft learner no longer needs its copy of the registry, so remove it from
            // the Raft cluster. Voters remain members.
            self.bring(Task::Members(Change::Remove(self.me)), ctx);
        }
    }

    /// Queues an event for the local application.
    pub(crate) fn tell(&mut self, event: Event) {
        self.events.push(event);
    }

    /// Runs a Raft handler, and reacts to any resulting change of the registry or of its leader.
    fn run_raft(
        &mut self,
        ctx: &mut Ctx<'_>,
        handler: impl FnOnce(&mut raft::Node<Registry>, &mut Context<'_, raft::Node<Registry>>),
    ) {
        let outputs = ctx.part(Message::Log, Timer::Log, |part| handler(&mut self.log, part));
        for output in outputs {
            // Raft learners have no data directory and rejoin after every restart, so notify the operator
            // only when a voter rejoins.
            if let raft::node::Output::Noticed(notice @ (Notice::Returns | Notice::Renewed)) = output
                && self.member().status().config.voters.contains(&self.me)
            {
                self.tell(Event::Notice(notice.to_string()));
            }
        }

        let leader = self.member().status().leader;
        self.registrar.follow(leader, ctx);
        if self.registry().changes() != self.seen {
            self.seen = self.registry().changes();
            self.reconcile(ctx);
            self.pump_all(ctx);
        }
    }

    /// Submits a task to the registry, unless the same task is already queued or in flight.
    pub(crate) fn bring(&mut self, task: Task, ctx: &mut Ctx<'_>) {
        if !self.registrar.has(&task) {
            self.registrar.bring(task, ctx);
        }
    }

    /// Handles the result of a completed registry task. `Err` is not a failure: it holds the incarnation number
    /// that [`Task::Live`] has obtained.
    fn on_task_done(&mut self, task: Task, result: Result<Response, u64>, ctx: &mut Ctx<'_>) {
        match (task, result) {
            (Task::Live, Err(life)) => {
                self.life = Some(life);
                self.tell(Event::Alive(life));
                self.reconcile(ctx);
                self.pump_all(ctx);
                self.begin_gossip(ctx);
            }
            (Task::Do(Command::Open { end, .. }), _) if self.receivers.contains_key(&end.number) => {
                self.tell(Event::Open(end.number));
            }
            (Task::Do(Command::Claim(_)), Ok(Response::Claimed(owned))) => self.claims_answered(owned, ctx),
            _ => {}
        }
        self.report_if_left();
    }

    /// Submits the commands that make the registry list exactly this node's open receivers.
    ///
    /// A registered receiver of this node gets a [`Command::Close`] if it is from another incarnation or is
    /// no longer in `self.receivers`. An open receiver whose [`End`] is not registered gets a
    /// [`Command::Open`], with its channel and capacity. A node may have several receivers, and each is
    /// compared separately. Nothing is submitted for receivers on which the two agree.
    ///
    /// Commands are submitted with [`bring`](Self::bring) as [`Task::Do`]. This runs after every change on
    /// either side, so it also undoes a false eviction.
    fn reconcile(&mut self, ctx: &mut Ctx<'_>) {
        let Some(life) = self.life else { return };
        let me = ctx.me();
        let has_ends = !self.receivers.is_empty() || !self.senders.is_empty();
        let config = self.member().status().config;
        if has_ends && !config.voters.contains(&me) && !config.learners.contains(&me) {
            // Join as a learner, because the node needs a copy of the registry to find receivers.
            self.bring(Task::Members(Change::Learn(me)), ctx);
        }
        // solution: begin — Part A: correct the registry
        let registered: Vec<(String, End)> =
            self.registry().receivers_on(me).map(|(channel, end)| (channel.to_string(), end)).collect();
        for (channel, end) in &registered {
            if end.life != life || !self.receivers.contains_key(&end.number) {
                self.bring(Task::Do(Command::Close { channel: channel.clone(), end: *end }), ctx);
            }
        }

        let mut missing = Vec::new();
        for (number, receiver) in &self.receivers {
            let end = End { node: me, life, number: *number };
            if !registered.iter().any(|(_, other)| *other == end) {
                missing.push(Command::Open {
                    channel: receiver.channel.clone(),
                    end,
                    capacity: receiver.capacity,
                });
            }
        }
        for open in missing {
            self.bring(Task::Do(open), ctx);
        }
        // solution: end
    }

    /// Reports [`Event::Left`] once a leaving node has no more messages or registry tasks.
    fn report_if_left(&mut self) {
        if self.leaving && self.senders.is_empty() && self.registrar.is_idle() {
            self.leaving = false;
            self.tell(Event::Left);
        }
    }

    /// Starts `Timer::Links`, the periodic check for retransmissions and unresponsive nodes, unless it is
    /// already running.
    pub(crate) fn watch(&mut self, ctx: &mut Ctx<'_>) {
        if self.watched.is_none() {
            self.watched = Some(ctx.now());
            ctx.set_timer(Timer::Links, self.pace.resend);
        }
    }

    /// Handles the link timer: retransmits unanswered attempts, and suspects unresponsive nodes.
    ///
    /// `was_paused` means that the timer fired much too late, so this node was not running and replies may
    /// still be waiting to be delivered. In that case, every node in `heard` must count as having sent a
    /// message just now, so that the pause does not count toward its timeout.
    fn check_links(&mut self, ctx: &mut Ctx<'_>) {
        let was_paused = self.watched.is_some_and(|last| ctx.now() >= last + 2 * self.pace.resend);
        // solution: begin — Part B: check the links for unresponsive nodes
        if was_paused {
            // This node was paused, so the lack of messages is no evidence that the other nodes have failed.
            for heard in self.heard.values_mut() {
                *heard = ctx.now();
            }
        }
        // solution: end
        let is_sending = self.watch_flights(ctx);
        self.watched = None;
        if is_sending {
            self.watch(ctx);
        }
        self.report_if_left();
    }
}
