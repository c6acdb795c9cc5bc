//! A participant's sockets: a DEALER for the discovery service, a SUB, and an XPUB if it publishes. Provided code.

use super::{ShellError, bind, connect};
use crate::attach::{self, Events};
use crate::middleware::message::{Answered, Endpoint, Publication, from_bytes, to_bytes};
use crate::middleware::participant::Participant;
use crate::middleware::topic::Topic;
use crate::middleware::turn::{Effect, Event, Output, Timer, Turn};
use crate::relay::Inbound;
use futures_util::StreamExt;
use simnet::Random;
use simnet::local::node::unix_us;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use zeromq::{DealerSocket, Socket, SocketEvent, SocketRecv, SocketSend, SubSocket, XPubSocket, ZmqMessage};

/// A subscriber that reads nothing for this long counts as failed. The XPUB blocks on it, which delays all
/// other subscribers.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The sockets of a participant.
pub struct Sockets {
    discovery: Endpoint,
    dealer: DealerSocket,
    events: Events,
    publish: Option<(XPubSocket, Inbound)>,
    subscriber: SubSocket,
    /// The endpoints that the SUB socket is connected to.
    connected: BTreeSet<Endpoint>,
    subscribed: BTreeSet<Topic>,
    /// The timeout for connecting to a peer.
    timeout: Duration,
}

impl Sockets {
    /// Connects to the discovery service, and listens on `endpoint` if there is one. Also returns the actual
    /// port, or 0 without an endpoint.
    ///
    /// # Errors
    /// Fails if listening fails, or if the discovery service does not respond within `timeout`.
    pub async fn open(
        discovery: &Endpoint,
        endpoint: Option<&Endpoint>,
        timeout: Duration,
    ) -> Result<(Self, u16), ShellError> {
        let mut publish = None;
        let mut port = 0;
        if let Some(endpoint) = endpoint {
            let mut socket = XPubSocket::new();
            let (inbound, bound_port) = bind(&mut socket, endpoint).await?;
            port = bound_port;
            publish = Some((socket, inbound));
        }
        let mut dealer = DealerSocket::new();
        let events = attach::watch(&mut dealer);
        connect(&mut dealer, discovery, timeout)
            .await
            .map_err(|error| ShellError::NoDiscovery(discovery.clone(), error))?;
        let sockets = Sockets {
            discovery: discovery.clone(),
            dealer,
            events,
            publish,
            subscriber: SubSocket::new(),
            connected: BTreeSet::new(),
            subscribed: BTreeSet::new(),
            timeout,
        };
        Ok((sockets, port))
    }

    /// Subscribes to `topic` at `endpoint`. One SUB socket connects to all publishers, so each subscription
    /// goes to all of them, including later ones.
    async fn subscribe(&mut self, endpoint: Endpoint, topic: Topic) -> Result<(), ShellError> {
        if self.subscribed.insert(topic) {
            self.subscriber.subscribe(topic.name()).await?;
        }
        if self.connected.insert(endpoint.clone()) {
            connect(&mut self.subscriber, &endpoint, self.timeout)
                .await
                .map_err(|error| ShellError::NoPublisher(endpoint, error))?;
        }
        Ok(())
    }

    async fn publish(&mut self, publication: &Publication) -> Result<(), ShellError> {
        let Some((socket, _)) = &mut self.publish else { return Ok(()) };
        let message = attach::message(publication.to_frames().into());
        match timeout(STALL_TIMEOUT, socket.send(message)).await {
            Ok(sent) => Ok(sent?),
            Err(_) => Err(ShellError::SlowSubscriber(STALL_TIMEOUT)),
        }
    }

    async fn ask(&mut self, bytes: Vec<u8>) -> Result<(), ShellError> {
        let gone = |_| ShellError::DiscoveryGone(self.discovery.clone());
        self.dealer.send(ZmqMessage::from(bytes)).await.map_err(gone)
    }

    /// Returns the next event. The inner error describes a malformed message, which is not fatal.
    async fn next(&mut self) -> Result<Result<Event, String>, ShellError> {
        let Sockets { dealer, events, publish, subscriber, connected, .. } = self;
        // A socket that is absent or unconnected waits forever, so that `select!` takes another branch.
        let subscription = async {
            match publish {
                Some((socket, _)) => socket.recv().await,
                None => pending().await,
            }
        };
        let publication =
            async { if connected.is_empty() { pending().await } else { subscriber.recv().await } };
        tokio::select! {
            message = dealer.recv() => {
                let frames = message?.into_vec();
                let answer = frames.last().map(|frame| &frame[..]).unwrap_or_default();
                Ok(from_bytes::<Answered>("a response of the discovery service", answer).map(Event::Answered))
            }
            () = disconnection(events) => Err(ShellError::DiscoveryGone(self.discovery.clone())),
            message = subscription => Ok(match message {
                Ok(message) => subscribed_to(&message),
                // A subscriber that disconnects in the middle of a message must not stop the publisher.
                Err(error) => Err(format!("a subscriber has failed: {error}")),
            }),
            message = publication => Ok(match message {
                Ok(message) => Publication::from_frames(&message.into_vec()).map(Event::Heard),
                Err(error) => Err(format!("a publisher has failed: {error}")),
            }),
        }
    }
}

/// Waits until the socket that reports `events` has lost its peer.
async fn disconnection(events: &mut Events) {
    while let Some(event) = events.next().await {
        if let SocketEvent::Disconnected(_) = event {
            return;
        }
    }
    pending().await
}

/// Parses a subscription as an XPUB receives it: the byte 1, followed by the topic.
fn subscribed_to(message: &ZmqMessage) -> Result<Event, String> {
    let frame = message.get(0).map(|frame| &frame[..]).unwrap_or_default();
    match frame.split_first() {
        Some((1, topic)) => String::from_utf8_lossy(topic).parse().map(Event::Subscription),
        Some((0, _)) => Err("a subscriber has unsubscribed".to_string()),
        _ => Err(format!("a subscriber sent {} bytes that are not a subscription", frame.len())),
    }
}

/// Runs a participant until the run is finished. Passes its outputs to `observe`, and a description of each
/// ignored message to `on_ignored`.
///
/// # Errors
/// Fails if the discovery service refuses or disconnects, a peer does not respond, or the run does not finish
/// `within` the time limit.
pub async fn run_participant(
    mut participant: Participant,
    mut sockets: Sockets,
    mut random: Random,
    within: Option<Duration>,
    mut observe: impl FnMut(&Output),
    mut on_ignored: impl FnMut(String),
) -> Result<(), ShellError> {
    let mut limit = pin!(sleep(within.unwrap_or(Duration::MAX)));
    let mut due: BTreeMap<Timer, Instant> = BTreeMap::new();
    let mut event = Event::Start;
    // The timer that caused the current event, with its deadline. If it is set again, it counts from that
    // deadline, so that a periodic timer does not drift.
    let mut fired: Option<(Timer, Instant)> = None;
    loop {
        let mut effects = Vec::new();
        // Latencies are accurate only if the clocks of the publisher and the subscriber agree.
        participant.on(event, &mut Turn { now_us: unix_us(), random: &mut random, effects: &mut effects });
        for effect in effects {
            match effect {
                Effect::Ask(asked) => sockets.ask(to_bytes(&asked)).await?,
                Effect::Subscribe(endpoint, topic) => sockets.subscribe(endpoint, topic).await?,
                Effect::Publish(publication) => sockets.publish(&publication).await?,
                Effect::SetTimer(timer, after) => {
                    let from = match fired {
                        Some((fired_timer, deadline)) if fired_timer == timer => deadline,
                        _ => Instant::now(),
                    };
                    due.insert(timer, from + after);
                }
                Effect::CancelTimer(timer) => {
                    due.remove(&timer);
                }
                Effect::Tell(Output::Refused(why)) => return Err(ShellError::Refused(why)),
                Effect::Tell(output) => observe(&output),
                Effect::Note(note) => on_ignored(note),
            }
        }
        if participant.is_over() {
            return Ok(());
        }

        // Wait for the next valid message, or for the earliest timer.
        fired = None;
        event = loop {
            let earliest_timer = due.iter().min_by_key(|(_, at)| **at).map(|(timer, at)| (*timer, *at));
            tokio::select! {
                event = sockets.next() => match event? {
                    Ok(event) => break event,
                    Err(why) => on_ignored(why),
                },
                timer = wait_for_timer(earliest_timer) => {
                    due.remove(&timer);
                    fired = earliest_timer;
                    break Event::Alarm(timer);
                }
                () = &mut limit => {
                    let what = participant.waits_for().unwrap_or_default();
                    return Err(ShellError::TimedOut { within: within.unwrap_or_default(), what });
                }
            }
        };
    }
}

/// Waits until the timer is due, and returns it. Never completes if there is no timer.
async fn wait_for_timer(next: Option<(Timer, Instant)>) -> Timer {
    let Some((timer, at)) = next else { return pending().await };
    sleep_until(at).await;
    timer
}
