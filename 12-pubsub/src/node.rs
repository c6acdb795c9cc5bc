//! A node: the directory's part, and a role. Given whole.

use crate::broker::Broker;
use crate::contract::Policy;
use crate::directory::{self, Answer, Ask, Directory, Record};
use crate::message::{Epoch, Message};
use crate::multicast::Multicast;
use crate::publisher::Publisher;
use crate::subscriber::Subscriber;
use serde::{Deserialize, Serialize};
use simnet::{Context, Names, NodeId, Observe, Process, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// A role's access to time, timers, messages and storage.
pub type Ctx<'a> = Context<'a, Node>;

/// How long nodes wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pace {
    /// A node that says nothing for so long is forgotten. Each says something after a third of it.
    pub lease: Duration,
    /// The time between two questions when something is missing.
    pub look: Duration,
    /// How long a broker leads without asking again.
    pub election: Duration,
}

/// The alarms.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Publisher: the next sample.
    Publish,
    /// All roles: say that you are there, and look around.
    Renew,
    /// Subscriber, broker: an exclusive publisher has not answered, so ask the next one.
    Turn,
    /// Broker: ask to lead.
    Campaign,
    /// The directory's.
    Directory(directory::Timer),
    /// The directory has not confirmed the node's first record.
    PutAgain,
    /// Lab 08's.
    Multicast(mcast::Timer),
}

/// The outputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// A publisher or a subscriber begins a life.
    Began,
    /// A publisher has published a sample.
    Published {
        /// Its life.
        session: u64,
        /// The sample.
        number: u64,
    },
    /// A subscriber is welcomed after its publisher has begun: the samples up to this one do not count.
    Joined {
        /// The publisher.
        publisher: NodeId,
        /// The last sample before the subscriber's first.
        number: u64,
        /// The publisher's life.
        session: u64,
    },
    /// A subscriber hears a sample.
    Heard {
        /// The publisher.
        publisher: NodeId,
        /// The sample.
        number: u64,
        /// The reign of the sender.
        by: Epoch,
        /// The publisher's life.
        session: u64,
    },
    /// A subscriber does not hear samples, since a stronger publisher is there.
    Shadowed {
        /// The publisher.
        publisher: NodeId,
        /// The last of them.
        number: u64,
        /// How many.
        count: u64,
        /// The publisher's life.
        session: u64,
    },
    /// A subscriber has missed samples.
    Missed {
        /// The publisher.
        publisher: NodeId,
        /// The last of them.
        number: u64,
        /// How many.
        count: u64,
        /// The publisher's life.
        session: u64,
    },
    /// A publisher and a subscriber do not fit. Both say so.
    Refused {
        /// The publisher.
        publisher: NodeId,
        /// The subscriber.
        subscriber: NodeId,
        /// The first policy that does not fit.
        policy: Policy,
    },
    /// A broker leads.
    Leads {
        /// Its group.
        group: u32,
        /// The epoch.
        epoch: u64,
    },
}

/// The role of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// Has samples.
    Publisher(Box<Publisher>),
    /// Passes them on.
    Broker(Box<Broker>),
    /// Hears them.
    Subscriber(Box<Subscriber>),
    /// Keeps the directory, and does nothing else.
    Directory,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    directory: Directory,
    role: Role,
    first: First,
    pace: Pace,
}

/// The state of a node's first record. The directory may still be starting, so the node repeats that record sooner than its role would.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum First {
    NotPut,
    /// It was put, and is repeated until this time, when the role puts it again.
    Put(Record, Time),
    Stored,
}

impl Node {
    /// A node with this role.
    pub fn new(directory: Directory, role: Role, pace: Pace) -> Self {
        Node { directory, role, first: First::NotPut, pace }
    }

    /// The role.
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// The directory's part.
    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Lets the directory's part react, and hands its answers to the role.
    fn directory_reacts(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut Directory, &mut Context<'_, Directory>),
    ) {
        let answers = ctx.part(Message::Directory, Timer::Directory, |ctx| react(&mut self.directory, ctx));
        for answer in answers {
            self.hear(answer, ctx);
        }
        self.ask(ctx);
    }

    fn hear(&mut self, answer: Answer, ctx: &mut Ctx<'_>) {
        match &answer {
            Answer::Stored(_) if self.first != First::Stored => {
                self.first = First::Stored;
                ctx.cancel_timer(Timer::PutAgain);
            }
            Answer::Found(topic, records) => {
                self.directory
                    .found
                    .insert(topic.clone(), records.iter().map(|record| record.node).collect());
            }
            _ => {}
        }
        match &mut self.role {
            Role::Subscriber(subscriber) => subscriber.hear(answer, ctx),
            Role::Broker(broker) => broker.hear(answer, ctx),
            Role::Publisher(_) | Role::Directory => {}
        }
    }

    /// Hands what the role asks to the directory.
    fn ask(&mut self, ctx: &mut Ctx<'_>) {
        let asks: Vec<Ask> = match &mut self.role {
            Role::Publisher(publisher) => std::mem::take(&mut publisher.asks),
            Role::Subscriber(subscriber) => std::mem::take(&mut subscriber.asks),
            Role::Broker(broker) => std::mem::take(&mut broker.asks),
            Role::Directory => return,
        };
        for ask in asks {
            if let Ask::Put(record) = &ask
                && self.first != First::Stored
            {
                self.first = First::Put(record.clone(), ctx.steady() + self.pace.lease / 3);
                ctx.set_timer(Timer::PutAgain, 2 * self.pace.look);
            }
            self.directory_reacts(ctx, |directory, ctx| directory.ask(ask, ctx));
        }
    }

    fn put_again(&mut self, ctx: &mut Ctx<'_>) {
        if let First::Put(record, until) = self.first.clone()
            && ctx.steady() < until
        {
            ctx.set_timer(Timer::PutAgain, 2 * self.pace.look);
            self.directory_reacts(ctx, |directory, ctx| directory.ask(Ask::Put(record), ctx));
        }
    }

    /// Lets the role's part in the multicast group react, and hands the samples that it delivers to the role.
    fn multicast_reacts(
        &mut self,
        ctx: &mut Ctx<'_>,
        react: impl FnOnce(&mut Multicast, &mut Ctx<'_>) -> Vec<(NodeId, Message)>,
    ) {
        let multicast = match &mut self.role {
            Role::Publisher(publisher) => publisher.multicast.as_mut(),
            Role::Subscriber(subscriber) => subscriber.multicast.as_mut(),
            Role::Broker(_) | Role::Directory => None,
        };
        let delivered = multicast.map(|multicast| react(multicast, ctx)).unwrap_or_default();
        if let Role::Subscriber(subscriber) = &mut self.role {
            delivered.into_iter().for_each(|(from, message)| subscriber.receive(from, message, ctx));
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.directory_reacts(ctx, |directory, ctx| directory.start(ctx));
        match &mut self.role {
            Role::Publisher(publisher) => publisher.start(ctx),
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
                self.multicast_reacts(ctx, |multicast, ctx| multicast.receive(from, packet, ctx));
            }
            (_, Message::Directory(message)) => {
                return self.directory_reacts(ctx, |directory, ctx| directory.receive(from, message, ctx));
            }
            (Role::Publisher(publisher), message) => publisher.receive(from, message, ctx),
            (Role::Subscriber(subscriber), message) => subscriber.receive(from, message, ctx),
            (Role::Broker(broker), message) => broker.receive(from, message, ctx),
            (Role::Directory, message) => ctx.note(format!("ignored {message:?}: this node has no topics")),
        }
        self.ask(ctx);
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        self.directory.next_event();
        match (&mut self.role, timer) {
            (_, Timer::Multicast(timer)) => {
                self.multicast_reacts(ctx, |multicast, ctx| multicast.alarm(timer, ctx));
            }
            (_, Timer::PutAgain) => self.put_again(ctx),
            (_, Timer::Directory(timer)) => {
                return self.directory_reacts(ctx, |directory, ctx| directory.alarm(timer, ctx));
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
}

/// A node's state, for pictures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// A publisher.
    Publisher {
        /// Whether it has published all.
        ended: bool,
    },
    /// A broker.
    Broker {
        /// The epoch in which it leads.
        leads: Option<u64>,
    },
    /// A subscriber.
    Subscriber {
        /// The next sample of each publisher.
        next: BTreeMap<String, u64>,
    },
    /// A node of the directory.
    Directory {},
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match &self.role {
            Role::Publisher(publisher) => View::Publisher { ended: publisher.has_ended() },
            Role::Broker(broker) => View::Broker { leads: broker.leads() },
            Role::Subscriber(subscriber) => {
                let next = subscriber.reader().places().into_iter();
                View::Subscriber { next: next.map(|(node, place)| (node.to_string(), place.next)).collect() }
            }
            Role::Directory => View::Directory {},
        }
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        match &self.role {
            Role::Publisher(publisher) => {
                (!publisher.has_ended()).then(|| "the time of its next sample".to_string())
            }
            Role::Broker(broker) => broker.leads().is_none().then(|| "the end of its leader".to_string()),
            Role::Subscriber(subscriber) => {
                let places = subscriber.reader().places();
                let places: Vec<String> = places
                    .iter()
                    .map(|(node, place)| format!("{}.{}", names.of(*node), place.next))
                    .collect();
                Some(format!("the samples {}", places.join(" ")))
            }
            Role::Directory => None,
        }
    }
}
