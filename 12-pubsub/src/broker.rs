//! A broker. The leader of a group subscribes to publishers and forwards their samples to subscribers. The
//! other brokers are its backups: they replicate its state, so that one of them can take over.

use crate::balance::{Balance, Limits};
use crate::directory::{Answer, Ask, BROKERS, Entry, Record};
use crate::leaders::Leaders;
use crate::log::Log;
use crate::message::{Epoch, Message, Place, Wants};
use crate::node::{Ctx, Output, Pace, Timer};
use crate::reader::{Brought, News, Reader};
use crate::search::Search;
use crate::source::Source;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The state of a broker, which is either the leader of its group or a backup.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker {
    /// The broker's group, numbered from 1.
    pub group: u32,
    /// Whether this is the first broker of its group. The others wait briefly before they request the
    /// leadership lease.
    is_first: bool,
    pace: Pace,
    reader: Reader,
    search: Search,
    source: Source,
    leaders: Leaders,
    /// The epoch in which this broker leads, or `None` if it is a backup.
    leads: Option<u64>,
    balance: Balance,
    /// Whether this broker knows of a second group. With a single group, load is neither measured nor
    /// balanced.
    has_multiple_groups: bool,
    /// The number of samples received from publishers in the current measurement window, and the window's
    /// start.
    load_window: (u32, Time),
    /// When this broker last subscribed to its leader.
    followed_at: Option<Time>,
    /// The requests to the directory (the discovery service) that this broker has queued. The node sends them
    /// after the current handler.
    pub asks: Vec<Ask>,
}

impl Broker {
    /// Creates a broker that starts as a backup in `group`.
    pub fn new(group: u32, is_first: bool, limits: Limits, pace: Pace) -> Self {
        Broker {
            group,
            is_first,
            pace,
            reader: Reader::new(false, false),
            search: Search::new(pace.look),
            source: Source::new(pace.lease),
            leaders: Leaders::default(),
            leads: None,
            balance: Balance::new(limits),
            has_multiple_groups: group > 1,
            load_window: (0, Time::ZERO),
            followed_at: None,
            asks: Vec::new(),
        }
    }

    /// Starts the broker, which requests the lease in case its group has no leader.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_first {
            self.campaign(ctx);
        } else {
            ctx.set_timer(Timer::Campaign, self.pace.look);
        }
        ctx.set_timer(Timer::Renew, self.pace.lease / 3);
    }

    /// Returns the epoch in which this broker believes it leads, or `None` if it is a backup.
    pub fn leads(&self) -> Option<u64> {
        self.leads
    }

    /// Returns the receiving side, which tracks the broker's position in each publisher's stream.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// Returns the number of broker groups that serve topics. All nodes use the value that the leader of
    /// group 1 announces.
    pub fn active(&self) -> u32 {
        self.balance.active
    }

    /// Requests or renews the leadership lease, and sets a timer for the next request. The reply may reset
    /// that timer.
    pub fn campaign(&mut self, ctx: &mut Ctx<'_>) {
        self.asks.push(Ask::Lead { group: self.group, holding: self.leads });
        ctx.set_timer(Timer::Campaign, self.pace.election / 3);
    }

    /// Runs three times per lease, and drops the readers whose lease has expired.
    ///
    /// A backup then only renews its subscription to the leader (`follow`). A leader:
    ///
    /// - refreshes its record (`register`), and, if it leads group 1, queries the directory for [`BROKERS`];
    /// - discards the subscriptions, logs and reader state of every topic that has no subscriber left;
    /// - renews its subscriptions to the remaining publishers;
    /// - queries the directory once for each remaining topic, to discover new publishers.
    pub fn renew(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Renew, self.pace.lease / 3);
        // solution: begin — Part D: renew the broker's subscriptions
        self.source.forget(ctx.steady());
        if self.leads.is_none() {
            return self.follow(ctx);
        }

        self.register(ctx);
        if self.group == 1 {
            self.asks.push(Ask::Find(BROKERS.into()));
        }

        let topics = self.source.topics();
        self.search.keep(&topics);
        self.source.logs.retain(|_, log| topics.contains(&log.topic));
        self.reader.publishers.retain(|_, incoming| topics.contains(&incoming.topic));
        self.search.renew(&self.reader, ctx);
        for topic in topics {
            self.asks.push(Ask::Find(topic));
        }
        // solution: end
    }

    /// Publishes this leader's [`Record`] under the topic [`BROKERS`], valid for `pace.lease`. A backup does
    /// nothing.
    ///
    /// The record's `session` is the epoch, so that subscribers can tell it from the record of an earlier
    /// leader. Its entry holds the group, its `load`, and the number of active groups.
    fn register(&mut self, ctx: &mut Ctx<'_>) {
        let load = if self.has_multiple_groups { self.load(ctx.steady()) } else { 0 };
        // solution: begin — Part D: announce the leader
        let Some(epoch) = self.leads else { return };
        self.asks.push(Ask::Put(Record {
            topic: BROKERS.into(),
            node: ctx.me(),
            session: epoch,
            lease_ms: self.pace.lease.as_millis() as u32,
            entry: Entry::Leader { group: self.group, load, active: self.balance.active },
        }));
        // solution: end
    }

    /// Returns the samples per second in the current measurement window, rounded down, and starts a new
    /// window at `now`. A new leader calls this with a window of length 0, which must not cause a panic.
    fn load(&mut self, now: Time) -> u32 {
        // solution: begin — Part E: measure the load
        let (samples, since) = self.load_window;
        let passed = (now - since).max(Duration::from_millis(1));
        self.load_window = (0, now);
        (u128::from(samples) * 1_000_000 / passed.as_micros()) as u32
        // solution: end
    }

    /// Subscribes this backup to [`Wants::All`] at its leader, with its reader's current positions, and
    /// records the time in `followed_at`.
    ///
    /// A restarted broker may know no leader, or may find itself listed as the leader. It then sends nothing.
    fn follow(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: follow the leader as a backup
        self.followed_at = Some(ctx.steady());
        if let Some(leader) = self.leaders.of(self.group)
            && leader != ctx.me()
        {
            ctx.send(leader, Message::Subscribe { wants: Wants::All, places: self.reader.places() });
        }
        // solution: end
    }

    /// Subscribes to the next exclusive publisher that is waiting to be contacted. Exclusive publishers are
    /// contacted one at a time, strongest first.
    pub fn ask_next(&mut self, ctx: &mut Ctx<'_>) {
        self.search.next(&self.reader, ctx);
    }

    /// Handles a reply from the directory.
    pub fn hear(&mut self, answer: Answer, ctx: &mut Ctx<'_>) {
        match answer {
            Answer::Led { group, epoch, leader, left_ms } => {
                let left = Duration::from_millis(left_ms.into());
                self.handle_lease(Epoch { epoch, group }, leader, left, ctx);
            }
            Answer::Found(topic, records) if &*topic == BROKERS => self.rebalance(&records),
            Answer::Found(topic, records) if self.leads.is_some() => {
                self.search.found(&topic, &records, None, &self.reader, ctx);
            }
            Answer::Found(..) | Answer::Stored(_) => {}
        }
    }

    /// Handles the lease service's decision that `leader` leads in the epoch `by`, with `left` remaining on
    /// its lease. A decision that `leaders` does not accept is stale and has no effect.
    ///
    /// If another broker leads, this one steps down (`step_down`), and subscribes to it immediately if the
    /// epoch is new. It sets [`Timer::Campaign`] to `left`, but at least `pace.look`.
    ///
    /// If this broker is the leader, it takes over (`lead`), unless it already leads in that epoch. It keeps
    /// the timer that `campaign` has set, so that it renews the lease before it expires.
    fn handle_lease(&mut self, by: Epoch, leader: NodeId, left: Duration, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: handle the lease service's decision
        let is_new = by.epoch > self.leaders.epoch(by.group);
        if !self.leaders.accept(by, leader) {
            return;
        }
        if leader != ctx.me() {
            self.step_down();
            if is_new {
                self.follow(ctx);
            }
            ctx.set_timer(Timer::Campaign, left.max(self.pace.look));
        } else if self.leads != Some(by.epoch) {
            self.lead(by.epoch, ctx);
        }
        // solution: end
    }

    /// Takes over as the leader in `epoch`, continuing from the replicated state.
    ///
    /// From now on, this broker's reader decides topic ownership. The time without a leader must count
    /// against neither the [owners](Reader::resume) nor the [subscribers](Source::resume). Without waiting
    /// for a timer or the directory, the broker [subscribes to the known publishers](Search::take_over) and
    /// publishes its record.
    fn lead(&mut self, epoch: u64, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Leads { group: self.group, epoch });
        self.load_window = (0, ctx.steady());
        // solution: begin — Part D: take over as the leader
        self.leads = Some(epoch);
        self.reader.decides = true;
        self.reader.resume(ctx.steady());
        self.source.resume(ctx.steady());
        self.search.take_over(&self.reader, ctx);
        self.register(ctx);
        // solution: end
    }

    /// Turns this broker into a backup, which neither decides ownership nor subscribes to publishers.
    fn step_down(&mut self) {
        self.leads = None;
        self.reader.decides = false;
        self.search.clear();
    }

    /// Passes the total load in the leaders' `records` to [`Balance::look`].
    ///
    /// The record of a deposed leader remains until it expires, so only the record with the highest epoch
    /// counts for each group, in whatever order they are listed. Groups are activated in order, so the ready
    /// groups are 1, 2, … up to the first one without a record. Nothing is measured if this broker no longer
    /// leads, or if fewer than two groups are ready.
    fn rebalance(&mut self, records: &[Record]) {
        if records.iter().any(|record| matches!(record.entry, Entry::Leader { group: 2.., .. })) {
            self.has_multiple_groups = true;
        }
        if !self.has_multiple_groups {
            return;
        }
        // solution: begin — Part E: add up the load
        let mut loads = BTreeMap::new();
        for record in records {
            if let Entry::Leader { group, load, .. } = record.entry {
                // The pairs compare by epoch first, so the latest leader's load wins.
                let known = loads.entry(group).or_insert((record.session, load));
                *known = (*known).max((record.session, load));
            }
        }

        let ready = (1..).take_while(|group| loads.contains_key(group)).count() as u32;
        if self.leads.is_some() && ready > 1 {
            self.balance.look(loads.values().map(|(_, load)| load).sum(), ready);
        }
        // solution: end
    }

    /// Stores the number of `active` groups from a [`Message::Replica`] in `balance`, so that topics do not
    /// move when this backup takes over.
    ///
    /// A message from an earlier epoch than the one in `leaders` comes from a deposed leader, and is ignored.
    /// One from the same or a later epoch counts.
    fn inherit_group_count(&mut self, by: Epoch, active: u32) {
        // solution: begin — Part E: inherit the number of groups
        if by.epoch >= self.leaders.epoch(by.group) {
            self.balance.active = active;
        }
        // solution: end
    }

    /// Handles a message from a publisher, a subscriber or another broker. All other cases are ignored.
    ///
    /// | Message | Condition | Effect |
    /// |---|---|---|
    /// | `Subscribe` | this broker leads | it is answered by `subscribe` |
    /// | `History`, `Sample` | `accepts` the sender | the reader processes it, and `forward` the result |
    /// | `Replica` | `accepts` the sender | the source remembers the subscriber, or renews its lease |
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Sample { by: Epoch::PUBLISHER, .. } if self.leads.is_some() => {
                let (samples, _) = &mut self.load_window;
                *samples += 1;
            }
            Message::Replica { by, active, .. } if active != self.balance.active => {
                self.inherit_group_count(by, active)
            }
            _ => {}
        }

        // solution: begin — Part D: handle a message as leader or backup
        match message {
            Message::Subscribe { wants, places } if self.leads.is_some() => {
                self.subscribe(from, wants, &places, ctx);
            }
            Message::History { by, history } if self.accepts(by, from, ctx) => {
                let publisher = history.publisher;
                let brought = self.reader.history(history, ctx.steady());
                self.forward(publisher, brought, ctx);
            }
            Message::Sample { by, publisher, session, sample, .. } if self.accepts(by, from, ctx) => {
                let brought = self.reader.sample(publisher, session, sample, ctx.steady());
                self.forward(publisher, brought, ctx);
            }
            Message::Replica { by, subscriber, wants, .. } if self.accepts(by, from, ctx) => {
                self.source.remember(subscriber, wants, ctx.steady());
            }
            _ => {}
        }
        // solution: end
    }

    /// Returns whether to process a message that `from` sent in the epoch `by`.
    ///
    /// Only a leader accepts messages from publishers ([`Epoch::PUBLISHER`]). A broker's message is accepted
    /// if `leaders` accepts its epoch and the sender is not this broker. Such a message proves that another
    /// broker leads, so this one steps down (`step_down`) without waiting for the lease service.
    ///
    /// A message from this broker itself is rejected. `leaders` may record its epoch first, but need not.
    fn accepts(&mut self, by: Epoch, from: NodeId, ctx: &mut Ctx<'_>) -> bool {
        // solution: begin — Part D: filter messages by their sender
        if by == Epoch::PUBLISHER {
            return self.leads.is_some();
        }
        if !self.leaders.accept(by, from) || from == ctx.me() {
            return false;
        }
        self.step_down();
        true
        // solution: end
    }

    /// Answers a subscription as [`Source::subscribe`] does, and also sends a [`Message::Refused`] to each
    /// publisher whose QoS is incompatible.
    ///
    /// The next leader must know the subscribers before they find it. Each subscription to a topic is
    /// therefore sent to all backups as a [`Message::Replica`]. A backup that is unknown, or has no positions
    /// because it has restarted, is sent one for every current subscriber.
    ///
    /// If the requested topic has no log, no publisher is known for it, and the directory is queried
    /// immediately.
    fn subscribe(&mut self, from: NodeId, wants: Wants, places: &BTreeMap<NodeId, Place>, ctx: &mut Ctx<'_>) {
        let by = self.by();
        let active = self.balance.active;
        // solution: begin — Part D: replicate a subscription to the backups
        if wants == Wants::All && (places.is_empty() || !self.source.backups().contains(&from)) {
            for (subscriber, wants) in self.source.subscribers() {
                ctx.send(from, Message::Replica { by, subscriber, wants, active });
            }
        }
        if let Wants::Topic(topic, _) = &wants {
            if self.source.logs.values().all(|log| log.topic != *topic) {
                self.asks.push(Ask::Find(topic.clone()));
            }
            for backup in self.source.backups() {
                ctx.send(backup, Message::Replica { by, subscriber: from, wants: wants.clone(), active });
            }
        }
        for (publisher, policy) in self.source.subscribe(from, wants, places, by, ctx) {
            ctx.send(publisher, Message::Refused { publisher, subscriber: from, policy });
        }
        // solution: end
    }

    /// Returns the epoch with which this broker tags its messages.
    fn by(&self) -> Epoch {
        Epoch { epoch: self.leads.unwrap_or_default(), group: self.group }
    }

    /// Applies the reader's results for `publisher` to that publisher's log, in order.
    ///
    /// A welcome starts a new log at the reader's `first` sample. Delivered samples are appended, and
    /// shadowed and missed ones are recorded as such. A leader forwards each delivered sample, except those
    /// that arrive with a welcome. After those, it [welcomes](Source::welcome) its own readers and subscribes
    /// to the [next](Search::next) queued publisher.
    ///
    /// If samples are missing, a leader [asks the publisher again](Search::ask_again). A backup subscribes to
    /// its leader again, at most once per `pace.look`.
    fn forward(&mut self, publisher: NodeId, brought: Brought, ctx: &mut Ctx<'_>) {
        let by = self.by();
        let leads = self.leads.is_some();
        let is_new = brought.news.contains(&News::Welcome);
        // solution: begin — Part D: store and forward samples
        for news in brought.news {
            if news == News::Welcome {
                let Some(incoming) = self.reader.publishers.get(&publisher) else { return };
                let topic = incoming.topic.clone();
                let offer = incoming.offer;
                let log = Log::new(topic, offer, incoming.session, incoming.first);
                self.source.logs.insert(publisher, log);
                continue;
            }
            let Some(log) = self.source.logs.get_mut(&publisher) else { return };
            match news {
                News::Welcome => {}
                News::Heard(sample) if leads && !is_new => {
                    self.source.pass_on(publisher, sample.number, sample.value, by, ctx);
                }
                News::Heard(sample) => {
                    log.keep(sample.number, sample.value);
                }
                News::Shadowed { next, .. } => log.skip(next),
                News::Missed { next, .. } => log.lose(next),
            }
        }

        if is_new && leads {
            self.source.welcome(publisher, by, ctx);
            self.search.next(&self.reader, ctx);
        }

        if brought.lacks && leads {
            self.search.ask_again(publisher, &self.reader, ctx);
        } else if brought.lacks && self.followed_at.is_none_or(|at| ctx.steady() - at >= self.pace.look) {
            self.follow(ctx);
        }
        // solution: end
    }
}
