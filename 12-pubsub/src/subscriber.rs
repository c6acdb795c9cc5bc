//! A subscriber, which discovers the publishers or the broker of its topic, and delivers their samples.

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

/// The state of a subscriber.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Subscriber {
    /// The topic that it subscribes to.
    pub topic: Name,
    request: Request,
    /// Whether samples come from a broker instead of directly from publishers.
    behind_broker: bool,
    pace: Pace,
    reader: Reader,
    search: Search,
    leaders: Leaders,
    /// The number of active broker groups, as announced by the leader of group 1.
    active: u32,
    /// The broker group that currently serves this subscriber. While the topic moves to another group, this
    /// is the old group and `group()` is the new one.
    home: u32,
    /// When `Subscribe` was last sent to the leaders.
    asked_at: Option<Time>,
    /// The publishers whose incompatible QoS has already been reported.
    refused: BTreeSet<NodeId>,
    /// The multicast receiver, if samples arrive by multicast.
    pub multicast: Option<Multicast>,
    /// The requests to the directory (the discovery service) that this subscriber has queued. The node sends
    /// them after the current handler.
    pub asks: Vec<Ask>,
}

impl Subscriber {
    /// Creates a subscriber of `topic` with the requested QoS.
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

    /// Starts the subscriber, which queries the directory immediately.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        ctx.output(Output::Began);
        self.renew(ctx);
    }

    /// Queries the directory and renews the subscriptions. It repeats more often until a publisher or leader
    /// has been found.
    pub fn renew(&mut self, ctx: &mut Ctx<'_>) {
        if self.behind_broker {
            self.asks.push(Ask::Find(BROKERS.into()));
            self.subscribe(ctx);
        } else {
            self.asks.push(Ask::Find(self.topic.clone()));
            self.search.renew(&self.reader, ctx);
        }

        let has_found = if self.behind_broker {
            self.leaders.of(self.group()).is_some()
        } else {
            self.search.has_found()
        };
        let delay = if has_found { self.pace.lease / 3 } else { self.pace.look };
        ctx.set_timer(Timer::Renew, delay);
    }

    /// Returns the group that the topic is assigned to.
    pub fn group(&self) -> u32 {
        group_of(&self.topic, self.active)
    }

    /// Returns the groups at which this subscriber must be subscribed. During a migration, these are the old
    /// and the new group, so that samples keep arriving until the new leader replies.
    fn groups(&self) -> BTreeSet<u32> {
        if self.group() == self.home {
            return BTreeSet::from([self.home]);
        }
        // solution: begin — Part E: choose the groups to subscribe at during a migration
        BTreeSet::from([self.group(), self.home])
        // solution: end
    }

    /// Sends [`Message::Subscribe`] to the leader of each of `groups`, if it is known, and records the time
    /// in `asked_at`.
    ///
    /// The message carries all of the reader's positions. They use the publishers' own sequence numbers, so
    /// they are valid at every broker.
    fn subscribe(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: subscribe at the leaders
        self.asked_at = Some(ctx.steady());
        for group in self.groups() {
            let Some(leader) = self.leaders.of(group) else { continue };
            let wants = Wants::Topic(self.topic.clone(), self.request);
            ctx.send(leader, Message::Subscribe { wants, places: self.reader.places() });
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
        let Answer::Found(topic, records) = answer else { return };
        if !self.behind_broker {
            self.search.found(&topic, &records, Some(self.request), &self.reader, ctx);
            return;
        }
        let leaders_changed = self.learn_leaders(&records);
        let count_changed = self.learn_group_count(&records);
        if leaders_changed || count_changed {
            self.subscribe(ctx);
        }
    }

    /// Updates `leaders` from the brokers' directory records, and returns whether anything changed.
    ///
    /// A record's `session` is its leader's epoch, and the highest epoch of each group wins. All groups are
    /// tracked, because the topic may move to another one.
    fn learn_leaders(&mut self, records: &[Record]) -> bool {
        // solution: begin — Part D: find the leader
        let before = self.leaders.clone();
        for Record { node, session, entry, .. } in records {
            let Entry::Leader { group, .. } = *entry else { continue };
            self.leaders.accept(Epoch { epoch: *session, group }, *node);
        }
        self.leaders != before
        // solution: end
    }

    /// Updates `active` from the brokers' directory records, and returns whether it changed.
    ///
    /// Every record contains a number of active groups, but only that of group 1's leader in the epoch that
    /// `leaders` knows is authoritative. Without that record, the number stays the same.
    fn learn_group_count(&mut self, records: &[Record]) -> bool {
        let has_multiple_groups =
            records.iter().any(|record| matches!(record.entry, Entry::Leader { active: 2.., .. }));
        if self.active == 1 && !has_multiple_groups {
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

    /// Completes a migration, by setting `home` to the topic's group, if `message` is a `History` or
    /// `Refused` from that group's leader. A reply from the old leader does not show that the new one is
    /// ready.
    fn finish_migration(&mut self, from: NodeId, message: &Message) {
        // solution: begin — Part E: complete a migration
        let answers = matches!(message, Message::History { .. } | Message::Refused { .. });
        if answers && self.leaders.of(self.group()) == Some(from) {
            self.home = self.group();
        }
        // solution: end
    }

    /// Handles a message from a publisher or broker.
    ///
    /// - A `Refused` is reported as [`Output::Refused`], but only once per publisher, although every renewal
    ///   is refused again. `refused` tracks this.
    /// - A `History` or `Sample` is processed by the reader, and the result is passed to `report`. It is
    ///   ignored unless this subscriber `accepts` its epoch and it belongs to the subscriber's topic, because
    ///   multicast carries all topics.
    ///
    /// A first refusal or a [`News::Welcome`] ends that publisher's turn, so the [next](Search::next) one
    /// starts. All other messages are ignored.
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        let now = ctx.steady();
        if self.home != self.group() {
            self.finish_migration(from, &message);
        }
        // solution: begin — Part B: handle a message as a subscriber
        match message {
            Message::Refused { publisher, subscriber, policy } => {
                let is_first_refusal = self.refused.insert(publisher);
                if is_first_refusal {
                    ctx.output(Output::Refused { publisher, subscriber, policy });
                    self.search.next(&self.reader, ctx);
                }
            }
            Message::History { by, history } if self.accepts(by, from) && history.topic == self.topic => {
                let publisher = history.publisher;
                let session = history.session;
                let brought = self.reader.history(history, now);
                if brought.news.contains(&News::Welcome) {
                    self.search.next(&self.reader, ctx);
                }
                self.report(by, (publisher, session), brought, ctx);
            }
            Message::Sample { by, publisher, session, topic, sample }
                if self.accepts(by, from) && topic == self.topic =>
            {
                let brought = self.reader.sample(publisher, session, sample, now);
                self.report(by, (publisher, session), brought, ctx);
            }
            _ => {}
        }
        // solution: end
    }

    /// Returns whether to accept a message sent in the epoch `by`, which is false if it comes from a deposed
    /// leader. Messages that come directly from a publisher are always accepted. A later epoch than the known
    /// one also makes `from` the known leader of its group.
    fn accepts(&mut self, by: Epoch, from: NodeId) -> bool {
        by == Epoch::PUBLISHER || self.leaders.accept(by, from)
    }

    /// Outputs the stream events in `brought`, such as delivered and missed samples, and requests any samples
    /// that are still missing.
    fn report(
        &mut self,
        by: Epoch,
        (publisher, session): (NodeId, u64),
        brought: Brought,
        ctx: &mut Ctx<'_>,
    ) {
        for news in brought.news {
            match news {
                News::Welcome => {
                    if let Some(incoming) = self.reader.publishers.get(&publisher)
                        && incoming.first > 1
                    {
                        ctx.output(Output::Joined { publisher, session, number: incoming.first - 1 });
                    }
                }
                News::Heard(sample) => {
                    ctx.output(Output::Heard { publisher, session, number: sample.number, by })
                }
                News::Shadowed { next, count } => {
                    ctx.output(Output::Shadowed { publisher, session, number: next - 1, count });
                }
                News::Missed { next, count } => {
                    ctx.output(Output::Missed { publisher, session, number: next - 1, count });
                }
            }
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

    /// Returns the receiving side, which tracks the position in each publisher's stream.
    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// Returns the latest known leader and epoch of each group.
    pub fn leaders(&self) -> &Leaders {
        &self.leaders
    }

    /// Returns the group that currently serves this subscriber.
    pub fn home(&self) -> u32 {
        self.home
    }
}
