//! A participant's sockets: a DEALER to the discovery, an XPUB if it publishes, a SUB for its subscriptions.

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

/// A subscriber that reads nothing for so long has failed. An XPUB waits for it, and all other subscribers wait too.
const SLOWEST: Duration = Duration::from_secs(10);

/// The sockets of a participant.
pub struct Sockets {
    discovery: Endpoint,
    dealer: DealerSocket,
    events: Events,
    publish: Option<(XPubSocket, Inbound)>,
    hear: SubSocket,
    /// The publishers that it has connected to.
    connected: BTreeSet<Endpoint>,
    subscribed: BTreeSet<Topic>,
    /// How long it waits for a peer that is not there yet.
    patience: Duration,
}

impl Sockets {
    /// Opens the sockets: connects to the discovery, and listens at `endpoint` if there is one. Returns the port, too.
    ///
    /// # Errors
    /// When it cannot listen, or no discovery answers within `patience`.
    pub async fn open(
        discovery: &Endpoint,
        endpoint: Option<&Endpoint>,
        patience: Duration,
    ) -> Result<(Self, u16), ShellError> {
        let mut publish = None;
        let mut port = 0;
        if let Some(endpoint) = endpoint {
            let mut socket = XPubSocket::new();
            let (inbound, own) = bind(&mut socket, endpoint).await?;
            port = own;
            publish = Some((socket, inbound));
        }
        let mut dealer = DealerSocket::new();
        let events = attach::watch(&mut dealer);
        connect(&mut dealer, discovery, patience)
            .await
            .map_err(|error| ShellError::NoDiscovery(discovery.clone(), error))?;
        let sockets = Sockets {
            discovery: discovery.clone(),
            dealer,
            events,
            publish,
            hear: SubSocket::new(),
            connected: BTreeSet::new(),
            subscribed: BTreeSet::new(),
            patience,
        };
        Ok((sockets, port))
    }

    /// Subscribes. One SUB connects to all publishers, and a subscription goes to each of them, also to those that it connects to later.
    async fn subscribe(&mut self, endpoint: Endpoint, topic: Topic) -> Result<(), ShellError> {
        if self.subscribed.insert(topic) {
            self.hear.subscribe(topic.name()).await?;
        }
        if self.connected.insert(endpoint.clone()) {
            connect(&mut self.hear, &endpoint, self.patience)
                .await
                .map_err(|error| ShellError::NoPublisher(endpoint, error))?;
        }
        Ok(())
    }

    async fn publish(&mut self, publication: &Publication) -> Result<(), ShellError> {
        let Some((socket, _)) = &mut self.publish else { return Ok(()) };
        let message = attach::message(publication.to_frames().into());
        timeout(SLOWEST, socket.send(message)).await.map_err(|_| ShellError::SlowSubscriber(SLOWEST))??;
        Ok(())
    }

    async fn ask(&mut self, bytes: Vec<u8>) -> Result<(), ShellError> {
        let gone = |_| ShellError::DiscoveryGone(self.discovery.clone());
        self.dealer.send(ZmqMessage::from(bytes)).await.map_err(gone)
    }

    /// The next event, or an error line for a message that is malformed.
    async fn next(&mut self) -> Result<Result<Event, String>, ShellError> {
        let Sockets { dealer, events, publish, hear, connected, .. } = self;
        let subscription = async {
            match publish {
                Some((socket, _)) => socket.recv().await,
                None => pending().await,
            }
        };
        let publication = async { if connected.is_empty() { pending().await } else { hear.recv().await } };
        tokio::select! {
            message = dealer.recv() => {
                let frames = message?.into_vec();
                let answer = frames.last().map_or(&[][..], |frame| &frame[..]);
                Ok(from_bytes::<Answered>("an answer of the discovery", answer).map(Event::Answered))
            }
            Some(SocketEvent::Disconnected(_)) = events.next() => {
                Err(ShellError::DiscoveryGone(self.discovery.clone()))
            }
            message = subscription => Ok(match message {
                Ok(message) => subscribed_to(&message),
                // A subscriber that disconnects in the middle of a message is no reason to end.
                Err(error) => Err(format!("a subscriber has failed: {error}")),
            }),
            message = publication => Ok(match message {
                Ok(message) => Publication::from_frames(&message.into_vec()).map(Event::Heard),
                Err(error) => Err(format!("a publisher has failed: {error}")),
            }),
        }
    }
}

/// The topic of a subscription, as an XPUB sees it: a byte 1, then the topic.
fn subscribed_to(message: &ZmqMessage) -> Result<Event, String> {
    let frame = message.get(0).map_or(&[][..], |frame| &frame[..]);
    match frame.split_first() {
        Some((1, topic)) => String::from_utf8_lossy(topic).parse().map(Event::Subscription),
        Some((0, _)) => Err("somebody has unsubscribed".to_string()),
        _ => Err(format!("read {} bytes of a subscriber, expected a subscription", frame.len())),
    }
}

/// Takes part until all are done. `tell` gets the participant's outputs, and `odd` an error line for each malformed message.
///
/// # Errors
/// When the discovery refuses or goes, a peer does not answer, or not all are done `within` the time.
pub async fn take_part(
    mut participant: Participant,
    mut sockets: Sockets,
    mut random: Random,
    within: Option<Duration>,
    mut tell: impl FnMut(&Output),
    mut odd: impl FnMut(String),
) -> Result<(), ShellError> {
    let mut limit = pin!(sleep(within.unwrap_or(Duration::MAX)));
    let mut due: BTreeMap<Timer, Instant> = BTreeMap::new();
    let mut event = Event::Start;
    // The time at which the current event was due: a timer that is set again counts from there, and keeps its pace.
    let mut begun = None;
    loop {
        let mut effects = Vec::new();
        // A sample's latency is right only if both programs share a clock, or their clocks agree.
        participant.on(event, &mut Turn { now_us: unix_us(), random: &mut random, effects: &mut effects });
        for effect in effects {
            match effect {
                Effect::Ask(asked) => sockets.ask(to_bytes(&asked)).await?,
                Effect::Subscribe(endpoint, topic) => sockets.subscribe(endpoint, topic).await?,
                Effect::Publish(publication) => sockets.publish(&publication).await?,
                Effect::SetTimer(timer, after) => {
                    let from =
                        begun.filter(|(rung, _)| *rung == timer).map_or_else(Instant::now, |(_, at)| at);
                    due.insert(timer, from + after);
                }
                Effect::CancelTimer(timer) => drop(due.remove(&timer)),
                Effect::Tell(Output::Refused(why)) => return Err(ShellError::Refused(why)),
                Effect::Tell(output) => tell(&output),
                Effect::Note(note) => odd(note),
            }
        }
        if participant.is_over() {
            return Ok(());
        }
        begun = None;
        event = loop {
            let next = due.iter().min_by_key(|(_, at)| **at).map(|(timer, at)| (*timer, *at));
            tokio::select! {
                event = sockets.next() => match event? {
                    Ok(event) => break event,
                    Err(why) => odd(why),
                },
                timer = alarm(next) => {
                    due.remove(&timer);
                    begun = next;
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

/// Returns the timer when it is due; never, without one.
async fn alarm(next: Option<(Timer, Instant)>) -> Timer {
    let Some((timer, at)) = next else { return pending().await };
    sleep_until(at).await;
    timer
}
