//! Discovery for the middleware of lab 01: publishers and subscribers find each other through the hash table, without a central one. Given whole.
//!
//! A publisher stores its address under the name of its topic, every few seconds: so a publisher that has moved, or replaces one that is gone, is
//! soon found. A key has one value, so a topic has one publisher. The messages are those of lab 01: a welcome, numbered samples, an end.

use crate::front::dht::Dht;
use crate::id::Id;
use crate::value::Value;
use anyhow::Context;
use simnet::Random;
use simnet::local::node::unix_us;
use simnet::random::Purpose;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout, timeout_at};
use zeromq::{Socket, SocketRecv, SocketSend, SubSocket, XPubSocket, ZmqMessage};
use zmq::attach;
use zmq::middleware::incoming::Incoming;
use zmq::middleware::message::{Endpoint, Provider, Publication, from_bytes, to_bytes};
use zmq::middleware::outgoing::Outgoing;
use zmq::middleware::topic::Topic;
use zmq::middleware::turn::{Effect, Output, Turn};
use zmq::relay::{Inbound, outbound};

/// How often a publisher stores its address.
const FRESH: Duration = Duration::from_secs(5);
/// How long a subscriber waits before it looks for an address again.
const PAUSE: Duration = Duration::from_millis(500);
/// How long a publisher may take to let a subscriber in, and a subscriber to read the last samples.
const PATIENCE: Duration = Duration::from_secs(2);

/// The settings of a publisher.
#[derive(Clone, Debug)]
pub struct Publisher {
    /// Its name.
    pub name: String,
    /// The address at which subscribers reach it. Port 0 is any that is free.
    pub endpoint: Endpoint,
    /// The topic that it measures.
    pub topic: Topic,
    /// It begins when so many have subscribed.
    pub subscribers: u32,
    /// How often it measures.
    pub samples: u64,
    /// The time from one measurement to the next.
    pub every: Duration,
}

impl Publisher {
    /// Publishes all samples, and can be found all the while.
    ///
    /// # Errors
    /// When it cannot listen at its address, or its node has ended.
    pub async fn run(mut self, dht: &mut Dht, mut say: impl FnMut(&Output)) -> anyhow::Result<()> {
        let mut socket = XPubSocket::new();
        let inbound = Inbound::open(&format!("tcp://{}", self.endpoint), &mut socket).await?;
        let port = inbound.address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        self.endpoint.port = port.context("a publisher listens on a port")?;
        tokio::select! {
            ended = self.announce(dht) => ended?,
            published = self.publish(&mut socket, &mut say) => published?,
        }
        inbound.finish_publisher(socket, PATIENCE).await.context("the last samples")
    }

    /// Welcomes subscribers, and publishes when all have come.
    async fn publish(&self, socket: &mut XPubSocket, say: &mut impl FnMut(&Output)) -> anyhow::Result<()> {
        let mut outgoing = Outgoing::new(self.name.clone());
        outgoing.announce(&[self.topic]);
        let mut random = Random::new(0, Purpose::Node(0));
        let mut pace = interval(self.every);
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut subscribed, mut published) = (0, 0);
        while published <= self.samples {
            let mut effects = Vec::new();
            let mut turn = Turn { now_us: unix_us(), random: &mut random, effects: &mut effects };
            tokio::select! {
                // Errors and other messages of a subscriber do not end the publisher.
                message = socket.recv() => if message.is_ok_and(|message| is_subscription(&message, self.topic)) {
                    subscribed += 1;
                    outgoing.subscription(self.topic, &mut turn);
                },
                _ = pace.tick(), if subscribed >= self.subscribers => {
                    if published < self.samples {
                        let value = self.topic.measure(turn.random);
                        outgoing.publish(self.topic, value, &mut turn);
                    } else {
                        outgoing.end(&mut turn);
                    }
                    published += 1;
                }
            }
            for effect in effects {
                match effect {
                    Effect::Publish(publication) => {
                        socket.send(attach::message(publication.to_frames().into())).await?;
                    }
                    Effect::Tell(output) => say(&output),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Stores the publisher's address under the name of its topic, again and again.
    async fn announce(&self, dht: &mut Dht) -> anyhow::Result<()> {
        let (publisher, endpoint) = (self.name.clone(), self.endpoint.clone());
        let text = String::from_utf8(to_bytes(&Provider { publisher, endpoint, topics: vec![self.topic] }))?;
        loop {
            dht.put(Id::of(self.topic.name()), Value::Text(text.clone())).await?;
            sleep(FRESH).await;
        }
    }
}

/// Finds the publisher of each topic, and receives its samples to the end. Returns how many were received, and how many missed.
///
/// # Errors
/// When a topic has no publisher `within` this time, a publisher is silent for as long, or the node has ended.
pub async fn subscribe(
    dht: &mut Dht,
    topics: &[Topic],
    within: Duration,
    mut say: impl FnMut(&Output),
) -> anyhow::Result<(u64, u64)> {
    let mut socket = SubSocket::new();
    let mut providers = Vec::new();
    for topic in topics {
        socket.subscribe(topic.name()).await?;
        let until = Instant::now() + within;
        let silent = || format!("no publisher of {topic} was found within {} s", within.as_secs());
        let provider = timeout_at(until, find(dht, *topic, &mut socket)).await.with_context(silent)??;
        providers.push(provider);
    }
    let mut incoming = Incoming::default();
    incoming.expect(providers);
    let mut random = Random::new(0, Purpose::Node(0));
    while !incoming.is_over() {
        let silent =
            || format!("nothing was heard for {} s: it waits for {}", within.as_secs(), incoming.waits_for());
        let message = timeout(within, socket.recv()).await.with_context(silent)??;
        // A message that is no publication of lab 01 comes from another program.
        let Ok(publication) = Publication::from_frames(&message.into_vec()) else { continue };
        let mut effects = Vec::new();
        incoming
            .heard(&publication, &mut Turn { now_us: unix_us(), random: &mut random, effects: &mut effects });
        for effect in effects {
            if let Effect::Tell(output) = effect {
                say(&output);
            }
        }
    }
    Ok(incoming.counts())
}

/// Looks for the publisher of a topic until one is there, and connects to it. The stored address may be that of a publisher that has gone.
async fn find(dht: &mut Dht, topic: Topic, socket: &mut SubSocket) -> anyhow::Result<Provider> {
    loop {
        if let (Some(Value::Text(text)), _) = dht.get(Id::of(topic.name())).await?
            && let Ok(provider) = from_bytes::<Provider>("a publisher's address", text.as_bytes())
            && outbound::connect(socket, &format!("tcp://{}", provider.endpoint), PATIENCE).await.is_ok()
        {
            return Ok(Provider { topics: vec![topic], ..provider });
        }
        sleep(PAUSE).await;
    }
}

/// Whether a message to an XPUB is a subscription to this topic: a byte 1, then the topic.
fn is_subscription(message: &ZmqMessage, topic: Topic) -> bool {
    message.get(0).and_then(|frame| frame.split_first()) == Some((&1, topic.name().as_bytes()))
}
