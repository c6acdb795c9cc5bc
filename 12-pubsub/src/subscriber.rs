//! A subscriber: it finds the publishers of a topic, or the broker that has their samples, and reports what it hears.

use crate::balance::group_of;
use crate::contract::{Reliability, Request};
use crate::directory::{Answer, Ask, BROKERS, Entry, Record};
use crate::leaders::Leaders;
use crate::message::{Epoch, Message, Wants};
use crate::multicast::Multicast;
use crate::node::{Ctx, Output, Pace, Timer};
use crate::reader::{Brought, News, Reader};
use crate::search::Search;
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::collections::BTreeSet;

/// A subscriber.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Subscriber {
    /// The topic.
    pub topic: Name,
    request: Request,
    /// Whether samples come from a broker.
    behind_broker: bool,
    pace: Pace,
    reader: Reader,
    search: Search,
    leaders: Leaders,
    /// How many groups share the topics.
    active: u32,
    /// The group whose leader sends the topic's samples.
    home: u32,
    asked_at: Option<Time>,
    refused: BTreeSet<NodeId>,
    /// Its receiver, when samples come by multicast.
    pub multicast: Option<Multicast>,
    /// What it asks of the directory.
    pub asks: Vec<Ask>,
}

impl Subscriber {
    /// A subscriber of one topic.
    pub fn new(topic: Name, request: Request, behind_broker: bool, pace: Pace) -> Self {
        let best_effort = request.reliability == Reliability::BestEffort;
        Subscriber {
            topic,
            request,
            behind_broker,
            pace,
            reader: Reader::new(!behind_broker, best_effort),
            search: Search::new(pace.look),
            leaders: Leaders::default(),
            active: 1,
            home: 1,
            asked_at: None,
            refused: BTreeSet::new(),
            multicast: None,
            asks: Vec::new(),
        }
    }

    /// Begins.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Began);
        self.renew(ctx);
    }

    /// Looks around, and says that it is still there. It looks more often as long as it has found nobody.
    pub fn renew(&mut self, ctx: &mut Ctx<'_>) {
        let has_found = if self.behind_broker {
            self.asks.push(Ask::Find(BROKERS.into()));
            self.subscribe(ctx);
            self.leaders.of(self.group()).is_some()
        } else {
            self.asks.push(Ask::Find(self.topic.clone()));
            self.search.renew(&self.reader, ctx);
            self.search.has_found()
        };
        ctx.set_timer(Timer::Renew, if has_found { self.pace.lease / 3 } else { self.pace.look });
    }

    /// The group that the topic belongs to.
    pub fn group(&self) -> u32 {
        group_of(&self.topic, self.active)
    }

    /// The groups whose leaders have to know this subscriber. A topic that moves has two: until the new leader has answered, the old one goes on.
    fn groups(&self) -> BTreeSet<u32> {
        if self.group() == self.home {
            return BTreeSet::from([self.home]);
        }
        // solution: begin — Part E: whom to ask while a topic moves
        BTreeSet::from([self.group(), self.home])
        // solution: end
    }

    /// Asks the known leader of each of its `groups` for all that comes after the reader's places, and notes the time in `asked_at`. The places are the
    /// publishers' own numbers, so they mean the same to every broker.
    fn subscribe(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: ask the leaders
        self.asked_at = Some(ctx.steady());
        for leader in self.groups().into_iter().filter_map(|group| self.leaders.of(group)) {
            let wants = Wants::Topic(self.topic.clone(), self.request);
            ctx.send(leader, Message::Subscribe { wants, places: self.reader.places() });
        }
        // solution: end
    }

    /// Asks the next exclusive publisher that waits for its turn.
    pub fn ask_next(&mut self, ctx: &mut Ctx<'_>) {
        self.search.next(&self.reader, ctx);
    }

    /// The directory answers.
    pub fn hear(&mut self, answer: Answer, ctx: &mut Ctx<'_>) {
        let Answer::Found(topic, records) = answer else { return };
        if !self.behind_broker {
            return self.search.found(&topic, &records, Some(self.request), &self.reader, ctx);
        }
        // Both may be new, and one question is enough.
        if self.found(&records) | self.count_groups(&records) {
            self.subscribe(ctx);
        }
    }

    /// The directory has these records of brokers. The subscriber follows the leader with the highest epoch of each group, also of groups that its topic
    /// does not belong to. Returns whether a leader is new.
    fn found(&mut self, records: &[Record]) -> bool {
        // solution: begin — Part D: find the leader
        let before = self.leaders.clone();
        for Record { node, session, entry, .. } in records {
            let Entry::Leader { group, .. } = *entry else { continue };
            self.leaders.accept(Epoch { epoch: *session, group }, *node);
        }
        self.leaders != before
        // solution: end
    }

    /// Each of these records says how many groups are `active`, and only one of them knows: that of the first group's leader, in the epoch that `leaders`
    /// has. Without that record the number stays. Returns whether it has changed.
    fn count_groups(&mut self, records: &[Record]) -> bool {
        let says_several = |record: &Record| matches!(record.entry, Entry::Leader { active: 2.., .. });
        if self.active == 1 && !records.iter().any(says_several) {
            return false;
        }
        // solution: begin — Part E: learn the number of groups
        let before = self.active;
        for record in records {
            if let Entry::Leader { group: 1, active, .. } = record.entry
                && record.session == self.leaders.epoch(1)
            {
                self.active = active;
            }
        }
        self.active != before
        // solution: end
    }

    /// A message of `from` has come while the topic moves. The move ends, and `home` is the topic's group, when the leader of that group has answered
    /// the subscriber: with a history, or with a refusal. The old leader answers too, and proves nothing about the new one.
    fn arrive(&mut self, from: NodeId, message: &Message) {
        // solution: begin — Part E: end a move
        let answers = matches!(message, Message::History { .. } | Message::Refused { .. });
        if answers && self.leaders.of(self.group()) == Some(from) {
            self.home = self.group();
        }
        // solution: end
    }

    /// Samples have come, or a refusal.
    ///
    /// | message | counts if | the subscriber |
    /// |---|---|---|
    /// | `Refused` | its publisher is new in `refused`: each renewal is refused again | reports [`Output::Refused`] |
    /// | `History`, `Sample` | it `accepts` the sender, and the topic is its own: a multicast carries all topics | gives it to the reader, and what that has brought to `tell` |
    ///
    /// A refusal that counts and a [`News::Welcome`] are a publisher's first answer: then the search asks the [next](Search::next) one that waits.
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        let now = ctx.steady();
        if self.home != self.group() {
            self.arrive(from, &message);
        }
        // solution: begin — Part B: handle a message as a subscriber
        match message {
            Message::Refused { publisher, subscriber, policy } if self.refused.insert(publisher) => {
                ctx.output(Output::Refused { publisher, subscriber, policy });
                self.search.next(&self.reader, ctx);
            }
            Message::History { by, history } if self.accepts(by, from) && history.topic == self.topic => {
                let (publisher, session) = (history.publisher, history.session);
                let brought = self.reader.history(history, now);
                if brought.news.contains(&News::Welcome) {
                    self.search.next(&self.reader, ctx);
                }
                self.tell(by, (publisher, session), brought, ctx);
            }
            Message::Sample { by, publisher, session, topic, sample }
                if self.accepts(by, from) && topic == self.topic =>
            {
                let brought = self.reader.sample(publisher, session, sample, now);
                self.tell(by, (publisher, session), brought, ctx);
            }
            _ => {}
        }
        // solution: end
    }

    /// Whether this may be taken. Publishers have no epochs.
    fn accepts(&mut self, by: Epoch, from: NodeId) -> bool {
        by == Epoch::PUBLISHER || self.leaders.accept(by, from)
    }

    /// Reports what a message has brought, and asks for what is missing.
    fn tell(&mut self, by: Epoch, (publisher, session): (NodeId, u64), brought: Brought, ctx: &mut Ctx<'_>) {
        for news in brought.news {
            ctx.output(match news {
                News::Welcome => match self.reader.publishers.get(&publisher) {
                    Some(incoming) if incoming.first > 1 => {
                        Output::Joined { publisher, session, number: incoming.first - 1 }
                    }
                    _ => continue,
                },
                News::Heard(sample) => Output::Heard { publisher, session, number: sample.number, by },
                News::Shadowed { next, count } => {
                    Output::Shadowed { publisher, session, number: next - 1, count }
                }
                News::Missed { next, count } => {
                    Output::Missed { publisher, session, number: next - 1, count }
                }
            });
        }
        if !brought.lacks {
            return;
        }
        if !self.behind_broker {
            self.search.ask_again(publisher, &self.reader, ctx);
        } else if self.asked_at.is_none_or(|at| ctx.steady() - at >= self.pace.look) {
            self.subscribe(ctx);
        }
    }

    /// What it has heard of each publisher.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// The leaders that it knows.
    pub fn leaders(&self) -> &Leaders {
        &self.leaders
    }

    /// The group whose leader sends the topic's samples.
    pub fn home(&self) -> u32 {
        self.home
    }
}
