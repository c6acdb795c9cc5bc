//! A node, which combines a role with a directory component and dispatches events to them. Provided code.

use crate::broker::Broker;
use crate::contract::Policy;
use crate::directory::{self, Answer, Ask, Directory, Record};
use crate::message::{Epoch, Message};
use crate::multicast::Multicast;
use crate::publisher::Publisher;
use crate::reader::Reader;
use crate::subscriber::Subscriber;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The context through which a publisher, broker or subscriber accesses time, timers, messages and storage.
pub type Ctx<'a> = Context<'a, Node>;

/// The timeouts that all nodes use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pace {
    /// The time after which a record or subscription expires. Nodes renew theirs after a third of it.
    pub lease: Duration,
    /// The minimum interval between two retries of a request.
    pub look: Duration,
    /// The duration of a broker's leadership lease.
    pub election: Duration,
}

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// A publisher publishes its next sample.
    Publish,
    /// The node renews its record and subscriptions, and queries the directory.
    Renew,
    /// An exclusive publisher has not replied in time, so the reader subscribes to the next one.
    Turn,
    /// A broker requests or renews the leadership lease.
    Campaign,
    /// A timer of the directory component.
    Directory(directory::Timer),
    /// The directory has not acknowledged the node's first record, so the node sends it again.
    PutAgain,
    /// A timer of lab 08's multicast protocol.
    Multicast(mcast::Timer),
}

/// The events that a node reports to the application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// A publisher or subscriber has started or restarted.
    Began,
    /// A publisher has published a sample.
    Published {
        /// The publisher's session number, which increases at every restart.
        session: u64,
        /// The sample's sequence number.
        number: u64,
    },
    /// A subscriber has joined a stream after its start. The samples up to `number` do not count as missed.
    Joined {
        /// The publisher of the stream.
        publisher: NodeId,
        /// The number of the last sample before the subscriber's first one.
        number: u64,
        /// The publisher's session number, which increases at every restart.
        session: u64,
    },
    /// A subscriber delivers a sample to the application.
    Heard {
        /// The node that published the sample.
        publisher: NodeId,
        /// The sample's sequence number.
        number: u64,
        /// The group and epoch of the broker that sent the sample, or `Epoch::PUBLISHER` if it came directly
        /// from the publisher.
        by: Epoch,
        /// The publisher's session number, which increases at every restart.
        session: u64,
    },
    /// A subscriber skips a range of samples, because another publisher owns the topic.
    Shadowed {
        /// The node that published the samples.
        publisher: NodeId,
        /// The sequence number at the end of the range, inclusive.
        number: u64,
        /// The number of samples in the range.
        count: u64,
        /// The publisher's session number, which increases at every restart.
        session: u64,
    },
    /// A subscriber gives up on a range of lost samples.
    Missed {
        /// The node that published the samples.
        publisher: NodeId,
        /// The sequence number at the end of the range, inclusive.
        number: u64,
        /// The number of samples in the range.
        count: u64,
        /// The publisher's session number, which increases at every restart.
        session: u64,
    },
    /// The QoS of a publisher and a subscriber is incompatible. Both nodes report this.
    Refused {
        /// The node that made the offer.
        publisher: NodeId,
        /// The node that made the request.
        subscriber: NodeId,
        /// The first incompatible policy.
        policy: Policy,
    },
    /// A broker has become the leader of its group.
    Leads {
        /// The group, numbered from 1.
        group: u32,
        /// The epoch in which the broker leads.
        epoch: u64,
    },
    /// A server of an ensemble has started with an empty disk, and tells the operator what it waits for.
    Noticed(String),
}

/// The role of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// Publishes the samples of one topic.
    Publisher(Box<Publisher>),
    /// Forwards samples from publishers to subscribers.
    Broker(Box<Broker>),
    /// Delivers the samples of one topic to the application.
    Subscriber(Box<Subscriber>),
    /// Only serves the directory.
    Directory,
}

/// The process that every node of the cluster runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    directory: Directory,
    role: Role,
    first_record: FirstRecord,
    pace: Pace,
}

/// Tracks whether the directory has stored the first record that announces this node. The directory may still
/// be starting, so the node retries this record sooner than its regular renewal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum FirstRecord {
    NotPut,
    /// The record was sent and is not acknowledged yet. It is retried until the given time, when the regular
    /// renewal takes over.
    Put(Record, Time),
    Stored,
}

impl Node {
    /// Creates a node from its directory component and its role.
    pub fn new(directory: Directory, role: Role, pace: Pace) -> Self {
        Node { directory, role, first_record: FirstRecord::NotPut, pace }
    }

    /// Returns the node's role, with that role's state.
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// Returns the node's directory component.
    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Runs a handler of the directory component, and passes its replies to this node's publisher, broker or
    /// subscriber. Then submits the requests that this role has queued.
    fn run_directory(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut Directory, &mut Context<'_, Directory>),
    ) {
        let answers = ctx.part(Message::Directory, Timer::Directory, |ctx| react(&mut self.directory, ctx));
        for answer in answers {
            self.hear(answer, ctx);
        }
        for notice in self.directory.take_notices(ctx.me()) {
            ctx.output(Output::Noticed(notice));
        }
        self.ask(ctx);
    }

    /// Records what the directory has stored or found, and passes its reply to the broker or subscriber.
    fn hear(&mut self, answer: Answer, ctx: &mut Ctx<'_>) {
        match &answer {
            Answer::Stored(_) if self.first_record != FirstRecord::Stored => {
                self.first_record = FirstRecord::Stored;
                ctx.cancel_timer(Timer::PutAgain);
            }
            Answer::Found(topic, records) => {
                let nodes = records.iter().map(|record| record.node).collect();
                self.directory.found.insert(topic.clone(), nodes);
            }
            _ => {}
        }

        match &mut self.role {
            Role::Subscriber(subscriber) => subscriber.hear(answer, ctx),
            Role::Broker(broker) => broker.hear(answer, ctx),
            Role::Publisher(_) | Role::Directory => {}
        }
    }

    /// Passes the requests that this node's publisher, broker or subscriber has queued to the directory
    /// component.
    fn ask(&mut self, ctx: &mut Ctx<'_>) {
        let asks: Vec<Ask> = match &mut self.role {
            Role::Publisher(publisher) => std::mem::take(&mut publisher.asks),
            Role::Subscriber(subscriber) => std::mem::take(&mut subscriber.asks),
            Role::Broker(broker) => std::mem::take(&mut broker.asks),
            Role::Directory => return,
        };
        for ask in asks {
            if let Ask::Put(record) = &ask
                && self.first_record != FirstRecord::Stored
            {
                self.first_record = FirstRecord::Put(record.clone(), ctx.steady() + self.pace.lease / 3);
                ctx.set_timer(Timer::PutAgain, 2 * self.pace.look);
            }
            self.run_directory(ctx, |directory, ctx| directory.ask(ask, ctx));
        }
    }

    /// Sends the node's first record again, unless it has been stored or the regular renewal is due.
    fn put_again(&mut self, ctx: &mut Ctx<'_>) {
        if let FirstRecord::Put(record, until) = self.first_record.clone()
            && ctx.steady() < until
        {
            ctx.set_timer(Timer::PutAgain, 2 * self.pace.look);
            self.run_directory(ctx, |directory, ctx| directory.ask(Ask::Put(record), ctx));
        }
    }

    /// Runs a handler of the multicast endpoint, and passes the samples that it delivers to the subscriber.
    fn run_multicast(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut Multicast, &mut Ctx<'_>) -> Vec<(NodeId, Message)>,
    ) {
        let multicast = match &mut self.role {
            Role::Publisher(publisher) => publisher.multicast.as_mut(),
            Role::Subscriber(subscriber) => subscriber.multicast.as_mut(),
            Role::Broker(_) | Role::Directory => None,
        };
        let Some(multicast) = multicast else { return };
        let delivered = react(multicast, ctx);
        if let Role::Subscriber(subscriber) = &mut self.role {
            for (from, message) in delivered {
                subscriber.receive(from, message, ctx);
            }
        }
    }
}

/// The storage key of a publisher's session number, as [`Publisher::start`] specifies it.
pub(crate) const SESSION: &str = "session";

/// Returns the time in milliseconds since the Unix epoch, if the node's clock counts from there. That is the
/// case for a node that is started by hand. In a simulation or an experiment, clocks start at 0.
pub(crate) fn wall_clock_ms(ctx: &Ctx<'_>) -> Option<u64> {
    const YEAR_2000_MS: u64 = 946_684_800_000;
    let now_ms = ctx.now().0 / 1_000;
    if now_ms >= YEAR_2000_MS { Some(now_ms) } else { None }
}

/// Raises a publisher's stored session number to the wall-clock time. Without this, a publisher that restarts
/// without its data directory would reuse a session, and readers would drop its samples as duplicates.
fn raise_session(ctx: &mut Ctx<'_>) {
    if let Some(now_ms) = wall_clock_ms(ctx) {
        let stored: u64 = ctx.storage().read(SESSION).unwrap_or(0);
        ctx.storage().write(SESSION, &stored.max(now_ms));
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.run_directory(ctx, |directory, ctx| directory.start(ctx));
        match &mut self.role {
            Role::Publisher(publisher) => {
                raise_session(ctx);
                publisher.start(ctx);
            }
            Role::Subscriber(subscriber) => subscriber.start(ctx),
            Role::Broker(broker) => broker.start(ctx),
            Role::Directory => {}
        }
        self.ask(ctx);
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        self.directory.next_event();
        match (&mut self.role, message) {
            (_, Message::Multicast(packet)) => {
                self.run_multicast(ctx, |multicast, ctx| multicast.receive(from, packet, ctx));
            }
            (_, Message::Directory(message)) => {
                self.run_directory(ctx, |directory, ctx| directory.receive(from, message, ctx));
                return;
            }
            (Role::Publisher(publisher), message) => publisher.receive(from, message, ctx),
            (Role::Subscriber(subscriber), message) => subscriber.receive(from, message, ctx),
            (Role::Broker(broker), message) => broker.receive(from, message, ctx),
            (Role::Directory, message) => {
                ctx.note(format!("ignored {message:?}: this node only serves the directory"))
            }
        }
        self.ask(ctx);
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        self.directory.next_event();
        match (&mut self.role, timer) {
            (_, Timer::Multicast(timer)) => {
                self.run_multicast(ctx, |multicast, ctx| multicast.alarm(timer, ctx));
            }
            (_, Timer::PutAgain) => self.put_again(ctx),
            (_, Timer::Directory(timer)) => {
                self.run_directory(ctx, |directory, ctx| directory.alarm(timer, ctx));
                return;
            }
            (Role::Publisher(publisher), Timer::Publish) => publisher.publish(ctx),
            (Role::Publisher(publisher), _) => publisher.renew(ctx),
            (Role::Subscriber(subscriber), Timer::Turn) => subscriber.ask_next(ctx),
            (Role::Broker(broker), Timer::Turn) => broker.ask_next(ctx),
            (Role::Subscriber(subscriber), _) => subscriber.renew(ctx),
            (Role::Broker(broker), Timer::Campaign) => broker.campaign(ctx),
            (Role::Broker(broker), _) => broker.renew(ctx),
            (Role::Directory, _) => {}
        }
        self.ask(ctx);
    }

    fn output_label(output: &Self::Output, names: &Names) -> Option<String> {
        crate::labels::output(output, names)
    }
}

/// Describes the next sample that `reader` expects from each publisher.
fn next_samples(reader: &Reader, names: &Names) -> String {
    let next: Vec<String> = reader
        .places()
        .into_iter()
        .map(|(node, place)| format!("sample {} of {}", place.next, names.of(node)))
        .collect();
    if next.is_empty() {
        "its first welcome from a publisher or broker".to_string()
    } else {
        next.join(" and ")
    }
}

/// The part of a node's state that diagrams show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// The state of a publisher.
    Publisher {
        /// Whether it has published all of its samples.
        ended: bool,
    },
    /// The state of a broker.
    Broker {
        /// The epoch in which it leads, or `None` for a backup.
        leads: Option<u64>,
    },
    /// The state of a subscriber.
    Subscriber {
        /// The next expected sequence number of each publisher.
        next: BTreeMap<String, u64>,
    },
    /// A directory node, which shows no state.
    Directory {},
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match &self.role {
            Role::Publisher(publisher) => View::Publisher { ended: publisher.has_ended() },
            Role::Broker(broker) => View::Broker { leads: broker.leads() },
            Role::Subscriber(subscriber) => {
                let places = subscriber.reader().places();
                let next = places.iter().map(|(node, place)| (node.to_string(), place.next)).collect();
                View::Subscriber { next }
            }
            Role::Directory => View::Directory {},
        }
    }

    fn protocol_state(&self, names: &Names) -> serde_json::Value {
        match (&self.role, self.directory.ring()) {
            (Role::Directory, Some(ring)) => crate::chord::state::pointers(&ring.node, names),
            _ => serde_json::json!(self.view()),
        }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        match &self.role {
            Role::Publisher(publisher) if publisher.has_ended() => {
                Some("subscriptions only, having published all samples".to_string())
            }
            Role::Publisher(_) => Some("the time to publish its next sample".to_string()),
            Role::Broker(broker) => Some(match broker.leads() {
                Some(epoch) => format!(
                    "{}, as leader of group {} in epoch {epoch}",
                    next_samples(broker.reader(), names),
                    broker.group
                ),
                None => format!("the leadership lease, as a backup in group {}", broker.group),
            }),
            Role::Subscriber(subscriber) => Some(next_samples(subscriber.reader(), names)),
            Role::Directory => match self.directory.ring() {
                Some(ring) => ring.node.waits_for(names),
                None => Some("directory requests".to_string()),
            },
        }
    }
}
