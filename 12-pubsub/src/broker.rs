//! A broker. One leads its group: it hears the publishers, and sends their samples to the subscribers. The others are its backups: they get what it
//! sends, and keep it.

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

/// A broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker {
    /// Its group.
    pub group: u32,
    /// Whether it is the first of its group: the others wait a moment before they ask to lead.
    is_first: bool,
    pace: Pace,
    reader: Reader,
    search: Search,
    source: Source,
    leaders: Leaders,
    /// The epoch in which this broker leads.
    leads: Option<u64>,
    balance: Balance,
    /// Whether it knows that there are several groups. One group alone has no load to report or to share.
    has_others: bool,
    /// Samples that have come from publishers, and since when they are counted.
    counted: (u32, Time),
    /// When it last asked its leader.
    followed_at: Option<Time>,
    /// What it asks of the directory.
    pub asks: Vec<Ask>,
}

impl Broker {
    /// A broker of a group.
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
            has_others: group > 1,
            counted: (0, Time::ZERO),
            followed_at: None,
            asks: Vec::new(),
        }
    }

    /// Begins: perhaps nobody leads.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_first {
            self.campaign(ctx);
        } else {
            ctx.set_timer(Timer::Campaign, self.pace.look);
        }
        ctx.set_timer(Timer::Renew, self.pace.lease / 3);
    }

    /// The epoch in which this broker leads.
    pub fn leads(&self) -> Option<u64> {
        self.leads
    }

    /// The publishers that it hears.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// How many groups share the topics, as this broker would say if it led the first group.
    pub fn active(&self) -> u32 {
        self.balance.active
    }

    /// Asks to lead, or to go on. The answer says when to ask again; without one it is soon.
    pub fn campaign(&mut self, ctx: &mut Ctx<'_>) {
        self.asks.push(Ask::Lead { group: self.group, holding: self.leads });
        ctx.set_timer(Timer::Campaign, self.pace.election / 3);
    }

    /// Three times in a lease: forgets the readers that are silent. A backup then follows its leader.
    ///
    /// A leader registers again; that of the first group also asks the directory for all [`BROKERS`]. It keeps the publishers and samples of topics that
    /// somebody wants, and of no others. It asks these publishers again, and the directory for more.
    pub fn renew(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Renew, self.pace.lease / 3);
        // solution: begin — Part D: serve the topics that somebody wants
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
        self.asks.extend(topics.into_iter().map(Ask::Find));
        // solution: end
    }

    /// A leader puts its [`Record`] under the topic [`BROKERS`], for a lease. Its epoch is the record's `session`, so readers can tell the records of
    /// two leaders apart. The entry has the group, its load, and the number of groups that `balance` says.
    fn register(&mut self, ctx: &mut Ctx<'_>) {
        let load = if self.has_others { self.load(ctx.steady()) } else { 0 };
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

    /// The samples a second since the last call, rounded down. `counted` begins anew. A new leader calls this when no time has passed.
    fn load(&mut self, now: Time) -> u32 {
        // solution: begin — Part E: measure the load
        let (samples, since) = self.counted;
        let passed = (now - since).max(Duration::from_millis(1));
        self.counted = (0, now);
        (u128::from(samples) * 1_000_000 / passed.as_micros()) as u32
        // solution: end
    }

    /// A backup asks its leader for all that it lacks: it subscribes to [`Wants::All`], with its reader's places. It notes the time in `followed_at`. A
    /// broker that has started again may know no leader, or its own earlier life as the leader: then it asks nobody.
    fn follow(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: follow the leader as a backup
        self.followed_at = Some(ctx.steady());
        if let Some(leader) = self.leaders.of(self.group).filter(|leader| *leader != ctx.me()) {
            ctx.send(leader, Message::Subscribe { wants: Wants::All, places: self.reader.places() });
        }
        // solution: end
    }

    /// Asks the next exclusive publisher that waits for its turn.
    pub fn ask_next(&mut self, ctx: &mut Ctx<'_>) {
        self.search.next(&self.reader, ctx);
    }

    /// The directory answers.
    pub fn hear(&mut self, answer: Answer, ctx: &mut Ctx<'_>) {
        match answer {
            Answer::Led { group, epoch, leader, left_ms } => {
                let left = Duration::from_millis(left_ms.into());
                self.decided(Epoch { epoch, group }, leader, left, ctx);
            }
            Answer::Found(topic, records) if &*topic == BROKERS => self.weigh(&records),
            Answer::Found(topic, records) if self.leads.is_some() => {
                self.search.found(&topic, &records, None, &self.reader, ctx);
            }
            Answer::Found(..) | Answer::Stored(_) => {}
        }
    }

    /// The referee has decided: `leader` leads under the reign `by`, and for the time `left` nobody else will. A late decision counts no more. A
    /// broker that leads already goes on, a backup asks its new leader for samples, and asks the referee again when the time is over.
    fn decided(&mut self, by: Epoch, leader: NodeId, left: Duration, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: follow the referee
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

    /// Leads from now on, in this epoch: its reader decides who is heard, and the directory gets its record. It goes on where its replica ends: publishers
    /// repeat what came after, and the subscribers of the earlier leader are there.
    fn lead(&mut self, epoch: u64, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Leads { group: self.group, epoch });
        self.counted = (0, ctx.steady());
        // solution: begin — Part D: take over
        self.leads = Some(epoch);
        self.reader.decides = true;
        self.reader.resume(ctx.steady());
        self.source.resume(ctx.steady());
        self.search.take_over(&self.reader, ctx);
        self.register(ctx);
        // solution: end
    }

    /// Another broker leads.
    fn step_down(&mut self) {
        self.leads = None;
        self.reader.decides = false;
        self.search.clear();
    }

    /// The leader of the first group has found these records of leaders, and lets `balance` [look](Balance::look) at the load of all groups together.
    ///
    /// A leader that was replaced has a record until its lease ends: of each group only the record with the highest epoch counts. Groups are added in their
    /// order, so those after the first one without a record are not ready. A broker that leads no more, or has one group ready, does not look.
    fn weigh(&mut self, records: &[Record]) {
        self.has_others |=
            records.iter().any(|record| matches!(record.entry, Entry::Leader { group: 2.., .. }));
        if !self.has_others {
            return;
        }
        // solution: begin — Part E: add up the load
        let mut loads = BTreeMap::new();
        for record in records {
            if let Entry::Leader { group, load, .. } = record.entry {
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

    /// A replica under the reign `by` says that another number of groups is `active`. A backup keeps that number in `balance`, or all topics would move when it
    /// takes over. A leader that was replaced may still send replicas: one of an epoch before that in `leaders` changes nothing.
    fn inherit(&mut self, by: Epoch, active: u32) {
        // solution: begin — Part E: inherit the number of groups
        if by.epoch >= self.leaders.epoch(by.group) {
            self.balance.active = active;
        }
        // solution: end
    }

    /// A message has come: from a publisher, a subscriber, or the leader.
    ///
    /// | message | counts if | goes to |
    /// |---|---|---|
    /// | `Subscribe` | this broker leads | `subscribe` |
    /// | `History`, `Sample` | it `accepts` the sender | the reader, and what that has brought to `take` |
    /// | `Replica` | it `accepts` the sender | the source, which remembers the subscriber |
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Sample { by: Epoch::PUBLISHER, .. } if self.leads.is_some() => self.counted.0 += 1,
            Message::Replica { by, active, .. } if active != self.balance.active => self.inherit(by, active),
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
                self.take(publisher, brought, ctx);
            }
            Message::Sample { by, publisher, session, sample, .. } if self.accepts(by, from, ctx) => {
                let brought = self.reader.sample(publisher, session, sample, ctx.steady());
                self.take(publisher, brought, ctx);
            }
            Message::Replica { by, subscriber, wants, .. } if self.accepts(by, from, ctx) => {
                self.source.remember(subscriber, wants, ctx.steady());
            }
            _ => {}
        }
        // solution: end
    }

    /// Whether a message of `from` under the reign `by` may be taken. Only a leader hears publishers. Of other brokers it hears the one whose epoch
    /// `leaders` accepts, and never itself. Such a message shows that another broker leads: so this one steps down, before the referee says so.
    fn accepts(&mut self, by: Epoch, from: NodeId, ctx: &mut Ctx<'_>) -> bool {
        // solution: begin — Part D: hear publishers or the leader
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

    /// A reader asks the leader for samples, and [`Source::subscribe`] answers it. Each publisher that does not fit is sent the refusal, too.
    ///
    /// The next leader must know the subscribers before they ask it. So all backups get a [`Message::Replica`] of a subscriber that asks. A backup that is
    /// unknown here, or has no places since it has started again, gets one of each subscriber.
    ///
    /// A topic without a log has no known publisher yet: the directory is asked for it at once.
    fn subscribe(&mut self, from: NodeId, wants: Wants, places: &BTreeMap<NodeId, Place>, ctx: &mut Ctx<'_>) {
        let (by, active) = (self.by(), self.balance.active);
        // solution: begin — Part D: tell the backups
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

    /// The reign of this broker.
    fn by(&self) -> Epoch {
        Epoch { epoch: self.leads.unwrap_or_default(), group: self.group }
    }

    /// Keeps what has come of a publisher, and sends new samples on if it leads. A publisher that is new here has brought its history: that is kept
    /// first. Then a leader [welcomes](Source::welcome) its readers, and asks the [next](Search::next) publisher that waits.
    ///
    /// For samples that it lacks a leader [asks the publisher](Search::ask_again). A backup follows its leader, at most once in `pace.look`.
    fn take(&mut self, publisher: NodeId, brought: Brought, ctx: &mut Ctx<'_>) {
        let (by, leads) = (self.by(), self.leads.is_some());
        let is_new = brought.news.contains(&News::Welcome);
        // solution: begin — Part D: keep samples, and pass them on
        for news in brought.news {
            if news == News::Welcome {
                let Some(incoming) = self.reader.publishers.get(&publisher) else { return };
                let (topic, offer) = (incoming.topic.clone(), incoming.offer);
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
                News::Heard(sample) => _ = log.keep(sample.number, sample.value),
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
