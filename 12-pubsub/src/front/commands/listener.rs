//! The gateway's sockets: translates between client connections and the [`Request`]s and [`Event`]s of the
//! gateway's process. Provided code.

use super::connection::{Activity, Connection, HEARTBEAT, MAX_SILENT_HEARTBEATS, decode, ticker};
use super::flags::{DEFAULT_HISTORY, Qos, explain};
use anyhow::{Context, bail};
use pubsub::service::Packet;
use pubsub::service::client::{
    Bytes, ClientId, Event, Filter, MAX_CLIENTS, MAX_UNSETTLED_BYTES, Request, check_message, cost, show,
};
use simnet::NodeId;
use simnet::local::gateway::Gateway;
use simnet::local::zmtp::{self, GREETING};
use simnet::local::{clients, dead_host};
use simnet::text::{plural, warn};
use socket2::{SockRef, TcpKeepalive};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The maximum number of connections. It exceeds [`MAX_CLIENTS`], so that a client can be told about that
/// limit.
const MAX_CONNECTIONS: usize = 2 * MAX_CLIENTS;
/// The interval at which a ZeroMQ publisher that is not being read is sent a heartbeat reply.
const PONG_INTERVAL: Duration = Duration::from_millis(50);
/// The number of heartbeat intervals after which a ZeroMQ subscriber that does not accept its messages is reported.
const MAX_BLOCKED_HEARTBEATS: u32 = 5;

/// The event queue of each connection. The gateway's flow control bounds these queues.
type Queues = Arc<Mutex<BTreeMap<ClientId, mpsc::UnboundedSender<Event>>>>;

const RESET: &str = "its connection was reset, so its last messages may be lost";
const POISONED: &str = "no task panics while it holds the lock";

/// Starts accepting clients, which the gateway's process sees as the node `clients`. A ZeroMQ subscriber
/// requests `zmq_history` earlier messages.
pub fn open(listener: TcpListener, clients: NodeId, zmq_history: u32) -> Gateway<Packet> {
    let queues = Queues::default();
    let receivers = queues.clone();
    let (gateway, requests) = Gateway::new(clients, move |packet| {
        if let Packet::Event(client, event) = packet
            && let Some(queue) = receivers.lock().expect(POISONED).get(&client)
        {
            // This fails only if the client has just disconnected.
            let _ = queue.send(event);
        }
    });
    tokio::spawn(async move {
        for id in 0..=u64::MAX {
            let (stream, peer) = clients::accept(&listener).await;
            let mut open = queues.lock().expect(POISONED);
            if open.len() >= MAX_CONNECTIONS {
                warn(format_args!("gateway: refused {peer}: the limit is {MAX_CONNECTIONS} connections"));
                continue;
            }
            let (events_tx, events) = mpsc::unbounded_channel();
            open.insert(id, events_tx);
            let host_died = dead_host(&stream);
            let client = Client::new(id, stream, peer, requests.clone());
            let queues = queues.clone();
            tokio::spawn(async move {
                client.run(events, zmq_history, host_died).await;
                queues.lock().expect(POISONED).remove(&id);
            });
        }
    });
    gateway
}

/// The kind of program at the other end of a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// `pubsub publish` or `pubsub subscribe`.
    Command,
    ZmqPublisher,
    ZmqSubscriber,
}

/// One client's connection.
struct Client {
    id: ClientId,
    peer: SocketAddr,
    connection: Connection,
    requests: mpsc::Sender<Packet>,
    /// The cost of the client's messages that have not settled.
    unsettled_bytes: usize,
    /// The number of events for a ZeroMQ subscriber that have not been acknowledged on its behalf.
    unacknowledged: usize,
    /// The number of heartbeat intervals since the last such acknowledgment during which events were waiting.
    blocked_heartbeats: u32,
}

impl Client {
    fn new(id: ClientId, stream: TcpStream, peer: SocketAddr, requests: mpsc::Sender<Packet>) -> Self {
        // ZeroMQ sockets send no heartbeats by default, so only TCP can detect that their host is gone.
        let keepalive =
            TcpKeepalive::new().with_time(MAX_SILENT_HEARTBEATS * HEARTBEAT).with_interval(HEARTBEAT);
        let _ = SockRef::from(&stream).set_tcp_keepalive(&keepalive);
        Client {
            id,
            peer,
            connection: Connection::new(stream),
            requests,
            unsettled_bytes: 0,
            unacknowledged: 0,
            blocked_heartbeats: 0,
        }
    }

    /// Serves the client until its connection ends.
    async fn run(
        mut self,
        mut events: mpsc::UnboundedReceiver<Event>,
        zmq_history: u32,
        host_died: impl Future<Output = ()>,
    ) {
        let handshake = timeout(MAX_SILENT_HEARTBEATS * HEARTBEAT, self.handshake(zmq_history)).await;
        let kind = match handshake.context("it did not complete its handshake").flatten() {
            Ok(Some(kind)) => kind,
            Ok(None) => return,
            Err(error) => {
                warn(format_args!("gateway: refused {}: {error}", self.peer));
                return;
            }
        };

        let served = tokio::select! {
            served = self.serve(kind, &mut events) => served,
            // Keepalive covers only an idle connection, and a subscriber with unsent messages blocks its topic.
            () = host_died, if kind == Kind::ZmqSubscriber => Err(anyhow::anyhow!("its host no longer answers")),
        };
        match served {
            Err(error) if kind == Kind::Command => self.connection.send(&Event::Refused(error.to_string())),
            // A subscriber that closes its socket with unread messages resets the connection.
            Err(error) if kind == Kind::ZmqSubscriber && error.is::<std::io::Error>() => {}
            Err(error) => {
                let is_reset = error.is::<std::io::Error>();
                let error = match kind {
                    _ if is_reset => format!("{RESET} ({error})"),
                    Kind::ZmqPublisher => format!("{error}; its later messages on this connection are lost"),
                    _ => error.to_string(),
                };
                warn(format_args!("gateway: disconnected the ZeroMQ socket at {}: {error}", self.peer))
            }
            Ok(()) => {}
        }

        // A ZeroMQ publisher does not wait for confirmations, so its session lasts until its messages settle.
        while kind == Kind::ZmqPublisher
            && self.unsettled_bytes > 0
            && let Some(event) = events.recv().await
        {
            if let Err(error) = self.handle_event(kind, event) {
                warn(format_args!(
                    "gateway: discarded messages of the ZeroMQ socket at {}: {error}",
                    self.peer
                ));
            }
        }
        self.request(Request::Close).await;
        self.connection.close().await;
    }

    /// Answers the peer's handshake with the matching socket type. Returns `None` if the peer disconnects.
    async fn handshake(&mut self, zmq_history: u32) -> anyhow::Result<Option<Kind>> {
        self.connection.write(&zmtp::handshake("")[..GREETING]);
        let socket_type = loop {
            match self.connection.next(true).await {
                Ok(Activity::Ready(socket_type)) => break socket_type,
                Ok(Activity::Closed) => return Ok(None),
                Ok(_) => {}
                Err(error) if error.is::<std::io::Error>() => return Ok(None),
                Err(error) => return Err(error),
            }
        };
        let (kind, own_type) = match &*socket_type {
            "DEALER" => (Kind::Command, "DEALER"),
            "PUB" | "XPUB" => (Kind::ZmqPublisher, "SUB"),
            "SUB" | "XSUB" => (Kind::ZmqSubscriber, "PUB"),
            other => bail!("it is a ZeroMQ {other} socket, but only PUB and SUB sockets can connect"),
        };
        self.connection.write(&zmtp::handshake(own_type)[GREETING..]);
        let qos = Qos::default();
        match kind {
            Kind::Command => {}
            Kind::ZmqPublisher => {
                // Subscribe to the empty prefix, which matches every topic.
                self.connection.write(&zmtp::frame(0, &[1]));
                self.request(Request::Offer { offer: qos.offer(DEFAULT_HISTORY, 0), min_subscribers: 0 })
                    .await;
            }
            Kind::ZmqSubscriber => {
                self.request(Request::Listen { request: qos.request(zmq_history), filter: None }).await;
            }
        }
        Ok(Some(kind))
    }

    /// Forwards requests and events until the connection ends. Reading pauses while the client's unsettled
    /// messages are at the limit.
    async fn serve(&mut self, kind: Kind, events: &mut mpsc::UnboundedReceiver<Event>) -> anyhow::Result<()> {
        let mut heartbeats = ticker(HEARTBEAT);
        let mut acknowledgments = ticker(HEARTBEAT);
        let mut pongs = ticker(PONG_INTERVAL);
        loop {
            let may_read = self.unsettled_bytes < MAX_UNSETTLED_BYTES;
            // While a command is not being read, only a failed write shows that it is gone.
            if kind == Kind::Command && !may_read && self.connection.is_broken() {
                return Ok(());
            }
            tokio::select! {
                activity = self.connection.next(may_read) => match activity? {
                    Activity::Message(frames) => self.handle_message(kind, frames).await?,
                    Activity::Skipped(reason) => self.reject(kind, reason)?,
                    // A heartbeat reply that reaches a closed socket makes its host discard the unsent data.
                    Activity::Closed if kind == Kind::ZmqPublisher && self.connection.is_broken() => bail!(RESET),
                    Activity::Closed => return Ok(()),
                    Activity::Ready(_) | Activity::Progress => {}
                },
                event = events.recv(), if !self.connection.is_full() => {
                    self.handle_event(kind, event.context("the gateway is stopping")?)?;
                }
                _ = heartbeats.tick(), if kind == Kind::Command => {
                    if may_read && self.connection.has_timed_out() {
                        let silence = MAX_SILENT_HEARTBEATS * HEARTBEAT;
                        let peer = self.peer;
                        warn(format_args!("gateway: disconnected {peer}, because it was silent for {silence:?}"));
                        bail!("the gateway closed the connection, because this client was silent for {silence:?}");
                    }
                    if !self.connection.is_full() {
                        self.request(Request::Status).await;
                    }
                }
                _ = acknowledgments.tick(), if kind == Kind::ZmqSubscriber => self.report_if_blocked(),
                _ = pongs.tick(), if kind == Kind::ZmqPublisher && !may_read => self.connection.repeat_pong(),
            }
            if self.unacknowledged > 0 && self.connection.is_flushed() {
                let count = std::mem::take(&mut self.unacknowledged);
                self.blocked_heartbeats = 0;
                self.request(Request::Ack(count)).await;
            }
        }
    }

    /// Counts a heartbeat interval, and warns once if a ZeroMQ subscriber has been holding up its topics for too many.
    fn report_if_blocked(&mut self) {
        if self.unacknowledged == 0 {
            return;
        }
        self.blocked_heartbeats += 1;
        if self.blocked_heartbeats == MAX_BLOCKED_HEARTBEATS {
            let peer = self.peer;
            warn(format_args!(
                "gateway: the SUB socket at {peer} is not reading its messages, so the publishers and the other \
                 subscribers of its topics wait; next: read from that socket, or close it"
            ));
        }
    }

    /// Passes a client's message on to the gateway's process, unless it is too large to publish.
    async fn handle_message(&mut self, kind: Kind, frames: Vec<Vec<u8>>) -> anyhow::Result<()> {
        let Some(request) = translate(kind, frames)? else { return Ok(()) };
        if let Request::Publish { topic, payload } = &request
            && let Err(reason) = check_message(topic, payload)
        {
            return self.reject(kind, reason);
        }
        self.request(request).await;
        Ok(())
    }

    /// Reports a message that exceeds a limit. A command's session ends with an error. A ZeroMQ socket stays
    /// connected, because it cannot be sent an error, and would lose its later messages without noticing.
    fn reject(&self, kind: Kind, reason: String) -> anyhow::Result<()> {
        if kind == Kind::Command {
            bail!(reason);
        }
        warn(format_args!("gateway: skipped a message of the ZeroMQ socket at {}: {reason}", self.peer));
        Ok(())
    }

    /// Passes `request` to the gateway's process, and counts a published message as unsettled.
    async fn request(&mut self, request: Request) {
        if let Request::Publish { topic, payload } = &request {
            self.unsettled_bytes += cost(topic) + cost(payload);
        }
        // This fails only if the gateway is stopping.
        let _ = self.requests.send(Packet::Request(self.id, request)).await;
    }

    /// Forwards an event to the client. What ZeroMQ cannot express is reported on standard error.
    fn handle_event(&mut self, kind: Kind, event: Event) -> anyhow::Result<()> {
        if let Event::Settled { cost, .. } = event {
            self.unsettled_bytes -= cost;
        }
        let peer = self.peer;
        match event {
            Event::Refused(reason) => {
                // The gateway has discarded the client's queue.
                self.unsettled_bytes = 0;
                bail!(reason);
            }
            event if kind == Kind::Command => self.connection.send(&event),
            Event::Message { topic, payload } => {
                self.connection.write_pair(&topic, &payload);
                self.unacknowledged += 1;
            }
            Event::Gap { topic, count } => {
                let count = plural(count, "message");
                let topic = show(&topic);
                warn(format_args!("gateway: the ZeroMQ socket at {peer} missed {count} on {topic}"));
                self.unacknowledged += 1;
            }
            Event::Incompatible { topic, policy } => warn(format_args!(
                "gateway: the ZeroMQ socket at {peer} does not match a client of {}; {}",
                show(&topic),
                explain(policy)
            )),
            _ => {}
        }
        Ok(())
    }
}

/// Returns the request that a client's message stands for, if any.
fn translate(kind: Kind, mut frames: Vec<Vec<u8>>) -> anyhow::Result<Option<Request>> {
    Ok(match (kind, &mut frames[..]) {
        (Kind::Command, frames) => Some(decode(frames)?),
        (Kind::ZmqPublisher, [topic, payload]) => {
            Some(Request::Publish { topic: Bytes::from(&**topic), payload: std::mem::take(payload).into() })
        }
        // By convention, a single frame is a topic, a space and a payload.
        (Kind::ZmqPublisher, [frame]) => {
            let mut parts = frame.splitn(2, |byte| *byte == b' ').map(Bytes::from);
            let topic = parts.next().unwrap_or_default();
            let payload = parts.next().unwrap_or_default();
            Some(Request::Publish { topic, payload })
        }
        // In ZMTP, the first byte is 1 to subscribe and 0 to unsubscribe.
        (Kind::ZmqSubscriber, [frame]) => match frame.split_first() {
            Some((1, prefix)) => Some(Request::Subscribe(Filter::Prefix(Bytes::from(prefix)))),
            Some((0, prefix)) => Some(Request::Unsubscribe(Filter::Prefix(Bytes::from(prefix)))),
            // A PUB socket ignores anything else, too.
            _ => None,
        },
        _ => None,
    })
}
