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

    /// Says that it is there, and looks around. A leader keeps the samples of topics that somebody wants, and of no others: it asks their publishers,
    /// and the directory for more.
    pub fn renew(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Renew, self.pace.lease / 3);
        self.source.forget(ctx.steady());
        if self.leads.is_none() {
            return self.follow(ctx);
        }
        self.register(ctx);
        if self.group == 1 {
            self.asks.push(Ask::Find(BROKERS.into()));
        }
        let topics = self.source.topics();
        // solution: begin — Part D: serve the topics that somebody wants
        self.search.keep(&topics);
        self.source.logs.retain(|_, log| topics.contains(&log.topic));
        self.reader.publishers.retain(|_, incoming| topics.contains(&incoming.topic));
        self.search.renew(&self.reader, ctx);
        self.asks.extend(topics.into_iter().map(Ask::Find));
        // solution: end
    }

    /// Tells the directory that it leads.
    fn register(&mut self, ctx: &mut Ctx<'_>) {
        let Some(epoch) = self.leads else { return };
        let (samples, since) = self.counted;
        let passed = (ctx.steady() - since).max(Duration::from_millis(1));
        let load = (u128::from(samples) * 1_000_000 / passed.as_micros()) as u32;
        self.counted = (0, ctx.steady());
        self.asks.push(Ask::Put(Record {
            topic: BROKERS.into(),
            node: ctx.me(),
            session: epoch,
            lease_ms: self.pace.lease.as_millis() as u32,
            entry: Entry::Leader { group: self.group, load, active: self.balance.active },
        }));
    }

    /// A backup asks its leader for all that it lacks.
    fn follow(&mut self, ctx: &mut Ctx<'_>) {
        self.followed_at = Some(ctx.steady());
        if let Some(leader) = self.leaders.of(self.group).filter(|leader| *leader != ctx.me()) {
            ctx.send(leader, Message::Subscribe { wants: Wants::All, places: self.reader.places() });
        }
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
        let is_new = by.epoch > self.leaders.epoch(by.group);
        // solution: begin — Part D: follow the referee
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

    /// Leads from now on, in this epoch. It goes on where its replica ends: publishers repeat what came after, and the subscribers of the earlier
    /// leader are there.
    fn lead(&mut self, epoch: u64, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Leads { group: self.group, epoch });
        self.leads = Some(epoch);
        self.reader.decides = true;
        self.counted = (0, ctx.steady());
        // solution: begin — Part D: take over
        self.reader.resume(ctx.steady());
        self.source.resume(ctx.steady());
        self.search.take_over(&self.reader, ctx);
        // solution: end
        self.register(ctx);
    }

    /// Another broker leads.
    fn step_down(&mut self) {
        self.leads = None;
        self.reader.decides = false;
        self.search.clear();
    }

    /// The leader of the first group decides how many groups there are.
    fn weigh(&mut self, records: &[Record]) {
        let mut loads = BTreeMap::new();
        for record in records {
            if let Entry::Leader { group, load, .. } = record.entry {
                let known = loads.entry(group).or_insert((record.session, load));
                *known = (*known).max((record.session, load));
            }
        }
        // Groups are added in their order.
        let ready = (1..).take_while(|group| loads.contains_key(group)).count() as u32;
        if self.leads.is_some() && ready > 1 {
            self.balance.look(loads.values().map(|(_, load)| load).sum(), ready);
        }
    }

    /// A message has come: from a publisher, a subscriber, or the leader.
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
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
                self.counted.0 += 1;
                let brought = self.reader.sample(publisher, session, sample, ctx.steady());
                self.take(publisher, brought, ctx);
            }
            Message::Replica { by, subscriber, wants, active } if self.accepts(by, from, ctx) => {
                self.balance.active = active;
                self.source.remember(subscriber, wants, ctx.steady());
            }
            _ => {}
        }
    }

    /// Whether this may be taken: a leader hears publishers, a backup hears the leader.
    fn accepts(&mut self, by: Epoch, from: NodeId, ctx: &mut Ctx<'_>) -> bool {
        if by == Epoch::PUBLISHER {
            return self.leads.is_some();
        }
        if !self.leaders.accept(by, from) || from == ctx.me() {
            return false;
        }
        self.step_down();
        true
    }

    fn subscribe(&mut self, from: NodeId, wants: Wants, places: &BTreeMap<NodeId, Place>, ctx: &mut Ctx<'_>) {
        let (by, active) = (self.by(), self.balance.active);
        if wants == Wants::All && (places.is_empty() || !self.source.backups().contains(&from)) {
            // A new or restarted backup may have to lead before the subscribers ask again.
            for (subscriber, wants) in self.source.subscribers() {
                ctx.send(from, Message::Replica { by, subscriber, wants, active });
            }
        }
        if let Wants::Topic(topic, _) = &wants {
            if self.source.logs.values().all(|log| log.topic != *topic) {
                self.asks.push(Ask::Find(topic.clone()));
            }
            // solution: begin — Part D: tell the backups
            for backup in self.source.backups() {
                ctx.send(backup, Message::Replica { by, subscriber: from, wants: wants.clone(), active });
            }
            // solution: end
        }
        for (publisher, policy) in self.source.subscribe(from, wants, places, by, ctx) {
            ctx.send(publisher, Message::Refused { publisher, subscriber: from, policy });
        }
    }

    /// The reign of this broker.
    fn by(&self) -> Epoch {
        Epoch { epoch: self.leads.unwrap_or_default(), group: self.group }
    }

    /// Keeps what has come of a publisher, and sends new samples on if it leads. A publisher that is new here has brought its history: that is kept
    /// first, and then its readers are welcomed.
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
        // solution: end
        if is_new && leads {
            self.source.welcome(publisher, by, ctx);
            self.search.next(&self.reader, ctx);
        }
        if brought.lacks && leads {
            self.search.ask_again(publisher, &self.reader, ctx);
        } else if brought.lacks && self.followed_at.is_none_or(|at| ctx.steady() - at >= self.pace.look) {
            self.follow(ctx);
        }
    }
}
