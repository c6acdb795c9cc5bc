//! Relays bytes between a `zeromq` socket and untrusted peers, inside the socket's process. Provided code.
//! No task requires you to read it. It has nothing to do with Part B's proxy, which forwards messages between two sockets.
//!
//! `zeromq` allocates whatever length a frame header announces, so nine bytes from a peer can abort the
//! process. The crate has no size limit, and cannot adopt an existing connection. So each socket uses a
//! private loopback port, and a **relay** copies its bytes. A [`Guard`] validates the peer's bytes; the default
//! one checks their [`lengths`]. The relay also answers libzmq's heartbeats, which the crate treats as
//! errors. Lab 04 uses the relay with its own guard.
//!
//! | module | contents |
//! |---|---|
//! | [`inbound`] | a relay in front of a socket that listens |
//! | [`outbound`] | a relay between a socket that connects and its peer |
//! | [`lengths`] | limits the size of messages; no I/O |
//! | [`subscribed`] | filters duplicate subscriptions; no I/O |
//! | [`wire`] | TCP and Unix socket connections |
//!
//! # Peers that fail
//! The socket receives only whole messages, so a peer that stops in the middle of one looks like any other that
//! disconnects. A relay closes the connection to a [dead host](simnet::local::dead_host) within 60 s, or about
//! 6 minutes if that host had already stopped reading. Outside Linux, this holds only while no data is unacknowledged.
//! The relay then prints one line. An outage of more than 20 s can have the same effect, except in a lab's node that an
//! experiment has started, whose relays wait for an unreachable or stalled peer.
//!
//! # Shutdown
//! When a program exits, sent messages may still be in the relay, which waits until they are written to the
//! peers. Meanwhile it forwards nothing more to the socket. If the crate closed a connection with unread
//! bytes, the operating system would reset it and discard the data that the peer has not read yet.

mod assembler;
mod dead_hosts;
pub mod inbound;
pub mod lengths;
pub mod outbound;
mod redial;
pub mod subscribed;
mod watched;
pub mod wire;

#[doc(hidden)]
pub use dead_hosts::{dead_host_note, with_dead_host_note};
pub use inbound::Inbound;
pub use outbound::Outbound;

use assembler::Assembler;
use lengths::{GateError, Lengths};
use simnet::local::is_experiment_node;
use simnet::local::zmtp::Reader;
use simnet::text::warn;
use std::future::pending;
use std::io;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use subscribed::Subscribed;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy, sink, split};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use wire::{Listener, Wire};

/// The size of a read buffer, in bytes.
const READ_BUFFER_BYTES: usize = 64 << 10;
/// The maximum number of PONGs (heartbeat replies) that can be queued while the socket is in the middle of
/// sending a message. Further PINGs need no reply, because one is already pending.
const MAX_PENDING_PONGS: usize = 4;
/// The handshake timeout, which is the default of libzmq's `ZMQ_HANDSHAKE_IVL`.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to wait for one side to close after the other has.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The longer close timeout for when the socket must still receive a disconnected peer's unsubscriptions.
const GOODBYE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before retrying a failed accept or connect.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Validates the bytes that one peer sends to the socket.
pub trait Guard: Send {
    /// Appends the bytes that may be forwarded to `passed`. They must be valid ZMTP. The relay keeps them in
    /// memory until their message is complete, so a guard must limit the size of a message.
    ///
    /// # Errors
    /// Fails if the peer violates the protocol or a limit. The relay then disconnects it.
    fn pass(&mut self, bytes: &[u8], passed: &mut Vec<u8>) -> Result<(), GateError>;
    /// Returns the PONG for the latest PING, if one has arrived since the last call.
    fn pong(&mut self) -> Option<Vec<u8>>;
    /// Returns the bytes to send to the socket after the peer has disconnected.
    fn goodbye(&mut self) -> Vec<u8> {
        Vec::new()
    }
}

/// A callback that receives the reason whenever a relay disconnects a peer.
pub type DisconnectCallback = Arc<dyn Fn(GateError) + Send + Sync>;

/// The configuration of a relay: which messages it forwards, and when it disconnects a peer.
#[derive(Clone)]
pub struct Rules {
    /// Creates the guard (the filter that validates a peer's bytes) for each connection.
    pub guard: Arc<dyn Fn() -> Box<dyn Guard> + Send + Sync>,
    /// Called with the reason whenever the relay disconnects a peer.
    pub sent_away: DisconnectCallback,
    /// Disconnect a peer that reads nothing for this long. XPUB and REP sockets write to their connections
    /// directly, so one stalled peer would block all others. Use `None` for sockets with a queue per peer,
    /// whose peers may be busy for a long time.
    pub stalled: Option<Duration>,
    /// Whether to filter out [duplicate subscriptions](Subscribed), for an XSUB that resends them.
    pub repeats: bool,
    /// Whether a panic in one connection's `Guard` stops the whole relay, so that the program sees the panic.
    /// Otherwise it closes only that connection.
    pub shares_panics: bool,
    /// Accept no peer while this many disconnected ones have messages that the socket has not read. Each of those keeps 2
    /// file descriptors open. Use `None` for a socket that may never read.
    pub max_departed: Option<usize>,
    /// Where the relay records its connections.
    pub visits: Arc<inbound::Visits>,
}

impl Default for Rules {
    fn default() -> Self {
        Rules {
            guard: Arc::new(|| Box::new(Lengths::default())),
            sent_away: Arc::new(|why| warn(format_args!("disconnected a peer: {why}"))),
            // A partition looks like a stalled peer once the buffers are full.
            stalled: if is_experiment_node() { None } else { Some(Duration::from_secs(5)) },
            repeats: false,
            shares_panics: false,
            max_departed: None,
            visits: Arc::default(),
        }
    }
}

/// Waits for the signal to close the relay.
async fn closed(closing: &mut watch::Receiver<bool>) {
    if closing.wait_for(|closing| *closing).await.is_err() {
        // The handle was dropped without closing, so the relay keeps running.
        pending().await
    }
}

/// Accepts connections until `end` completes, and spawns a task for each. Then waits for those tasks.
async fn serve<F: Future<Output = ()> + Send + 'static>(
    listener: Listener,
    end: impl Future<Output = ()>,
    rules: &Rules,
    mut handle: impl FnMut(Box<dyn Wire>, String) -> F,
) {
    let propagate_panic = |ended: Result<(), JoinError>| match ended {
        Err(error) if rules.shares_panics && error.is_panic() => resume_unwind(error.into_panic()),
        _ => {}
    };
    let mut connections = JoinSet::new();
    let mut has_warned = false;
    tokio::pin!(end);
    loop {
        tokio::select! {
            () = &mut end => break,
            Some(ended) = connections.join_next() => propagate_panic(ended),
            accepted = accept(&listener, rules) => match accepted {
                Ok((wire, from)) => _ = connections.spawn(handle(wire, from)),
                // For example, too many open files, which takes a while to clear.
                Err(error) => {
                    if !has_warned && error.kind() != io::ErrorKind::ConnectionAborted {
                        has_warned = true;
                        warn(format_args!("cannot accept a connection: {error}; retrying"));
                    }
                    sleep(RETRY_DELAY).await;
                }
            },
        }
    }
    drop(listener);
    while let Some(ended) = connections.join_next().await {
        propagate_panic(ended);
    }
}

/// Accepts a peer once [`Rules::max_departed`] permits that. Until then, peers wait in the listener's backlog.
async fn accept(listener: &Listener, rules: &Rules) -> io::Result<(Box<dyn Wire>, String)> {
    if let Some(max) = rules.max_departed {
        // This cannot fail, because `rules` holds the sender.
        let _ = rules.visits.departed.subscribe().wait_for(|departed| *departed < max).await;
    }
    listener.accept().await
}

/// The kind of socket that a relay serves. It determines how the relay closes after the peer has disconnected.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SocketKind {
    /// A DEALER or ROUTER. It discards a connection's unread messages when a write fails, so the relay accepts its
    /// writes until the socket has read the end of the stream.
    DealerOrRouter,
    /// Any other socket that listens.
    Listening,
    /// Any other socket that connects.
    Connecting,
}

/// Relays bytes between a peer and the socket until either side closes or the peer's bytes fail validation,
/// then shuts the other side down.
async fn relay(
    mut peer: Box<dyn Wire>,
    mut socket: Box<dyn Wire>,
    rules: &Rules,
    mut closing: watch::Receiver<bool>,
    kind: SocketKind,
) {
    let mut guard = (rules.guard)();
    let mut assembler = Assembler::default();
    let closed_by_peer = {
        let (from_peer, to_peer) = split(&mut peer);
        let (from_socket, to_socket) = split(&mut socket);
        let (sender, pongs) = mpsc::channel(MAX_PENDING_PONGS);
        tokio::select! {
            () = forward_from_peer(from_peer, to_socket, &mut *guard, rules, closing.clone(), sender, &mut assembler) => true,
            closed_by_peer = forward_to_peer(from_socket, to_peer, rules, pongs) => closed_by_peer,
        }
    };
    if assembler.is_handshake_complete() {
        rules.visits.gone.fetch_add(1, Ordering::SeqCst);
    }

    // Both cases drain the remaining bytes, because closing with unread data sends a reset that could discard data in
    // flight.
    if !closed_by_peer {
        let close_peer = async {
            peer.shutdown().await?;
            copy(&mut peer, &mut sink()).await
        };
        let _ = timeout(CLOSE_TIMEOUT, close_peer).await;
        return;
    }

    drop(peer);
    let goodbye = guard.goodbye();
    let last_bytes = [assembler.complete(), &goodbye].concat();
    let may_have_backlog = match kind {
        SocketKind::DealerOrRouter => true,
        SocketKind::Listening => assembler.total_bytes() > READ_BUFFER_BYTES,
        SocketKind::Connecting => !assembler.complete().is_empty(),
    };
    let give_up = async {
        // Closing now could lose messages that a busy socket has yet to read, so wait for as long as the relay runs.
        if may_have_backlog {
            closed(&mut closing).await;
        }
        sleep(if goodbye.is_empty() { CLOSE_TIMEOUT } else { GOODBYE_TIMEOUT }).await;
    };
    rules.visits.departed.send_modify(|departed| *departed += 1);
    tokio::select! {
        biased;
        _ = close_socket(socket, &last_bytes, kind) => {}
        () = give_up => {}
    }
    rules.visits.departed.send_modify(|departed| *departed -= 1);
}

/// Sends `last_bytes` and the end of the stream to the socket, and waits for its reaction.
async fn close_socket(socket: Box<dyn Wire>, last_bytes: &[u8], kind: SocketKind) -> io::Result<()> {
    let (mut from_socket, mut to_socket) = split(socket);
    let mut discarded = sink();
    tokio::select! {
        biased;
        written = to_socket.write_all(last_bytes) => written?,
        // A REP reads its next request only after it has written a reply.
        _ = copy(&mut from_socket, &mut discarded) => return Ok(()),
    }
    to_socket.shutdown().await?;
    match kind {
        SocketKind::DealerOrRouter | SocketKind::Listening => {
            copy(&mut from_socket, &mut discarded).await.map(drop)
        }
        // A socket that reads sees the end of the stream and closes. One that only writes gets an error instead.
        SocketKind::Connecting => from_socket.read(&mut [0]).await.map(drop),
    }
}

/// Writes the whole messages of `assembler`. If this is canceled, the unwritten bytes remain there.
async fn write_complete(
    assembler: &mut Assembler,
    to_socket: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    while !assembler.complete().is_empty() {
        match to_socket.write(assembler.complete()).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            count => assembler.consume(count),
        }
    }
    Ok(())
}

/// Validates the peer's bytes and forwards them to the socket, until the peer disconnects or is rejected.
/// Keeps an incomplete message in `assembler`, and queues the replies to the peer's PINGs in `pongs`. Once
/// the relay is closing, the peer's bytes are discarded instead.
async fn forward_from_peer(
    mut from_peer: impl AsyncRead + Unpin,
    mut to_socket: impl AsyncWrite + Unpin,
    guard: &mut dyn Guard,
    rules: &Rules,
    mut closing: watch::Receiver<bool>,
    pongs: mpsc::Sender<Vec<u8>>,
    assembler: &mut Assembler,
) {
    let mut bytes = Vec::with_capacity(READ_BUFFER_BYTES);
    let mut allowed = Vec::with_capacity(READ_BUFFER_BYTES);
    let handshake_deadline = Instant::now() + HANDSHAKE_TIMEOUT;
    let forwarding = async {
        loop {
            bytes.clear();
            let reading = from_peer.read_buf(&mut bytes);
            let read = if assembler.is_handshake_complete() {
                reading.await
            } else {
                let Ok(read) = timeout_at(handshake_deadline, reading).await else { return };
                read
            };
            if matches!(read, Ok(0) | Err(_)) {
                return;
            }

            // The messages that the guard has allowed are forwarded, even if it then rejects the peer.
            allowed.clear();
            let refused = guard.pass(&bytes, &mut allowed).err();
            let malformed = assembler.push(&allowed).err();
            if let Some(pong) = guard.pong() {
                // If the channel is full, the queued PONGs already show that the connection is alive.
                let _ = pongs.try_send(pong);
            }
            if write_complete(assembler, &mut to_socket).await.is_err() {
                // The socket has stopped reading, but its remaining output must still reach the peer.
                pending::<()>().await;
            }
            if let Some(why) = refused.or(malformed) {
                (rules.sent_away)(why);
                return;
            }
        }
    };
    tokio::select! {
        biased;
        () = closed(&mut closing) => {}
        () = forwarding => return,
    }
    let _ = timeout(CLOSE_TIMEOUT, write_complete(assembler, &mut to_socket)).await;
    // The socket closes the connection when it reads the end of the stream.
    let _ = to_socket.shutdown().await;
    let _ = copy(&mut from_peer, &mut sink()).await;
}

/// Forwards the socket's bytes, and inserts PONGs between its messages. Returns `true` if it stopped because
/// of the peer, and `false` if the socket closed.
async fn forward_to_peer(
    mut from_socket: impl AsyncRead + Unpin,
    mut to_peer: impl AsyncWrite + Unpin,
    rules: &Rules,
    mut pongs: mpsc::Receiver<Vec<u8>>,
) -> bool {
    let mut bytes = Vec::with_capacity(READ_BUFFER_BYTES);
    let mut messages = Reader::default();
    let mut duplicate_filter = if rules.repeats { Some(Subscribed::default()) } else { None };
    loop {
        bytes.clear();
        bytes.reserve(READ_BUFFER_BYTES);
        tokio::select! {
            biased;
            read = from_socket.read_buf(&mut bytes) => {
                if matches!(read, Ok(0) | Err(_)) {
                    return false;
                }
                if let Some(subscribed) = &mut duplicate_filter {
                    bytes = subscribed.filter(&bytes);
                }
            }
            Some(pong) = pongs.recv(), if messages.is_between_messages() => bytes.extend(pong),
        }
        // Insert the PONG at a message boundary, because a socket that never pauses would delay it forever.
        if let Some(offset) = messages.last_gap(&bytes)
            && let Ok(pong) = pongs.try_recv()
        {
            bytes.splice(offset..offset, pong);
        }
        match timeout(rules.stalled.unwrap_or(Duration::MAX), to_peer.write_all(&bytes)).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => {
                // The peer has disconnected. Discard the socket's output so that it does not block, while the
                // peer's last bytes are still forwarded.
                let _ = timeout(CLOSE_TIMEOUT, copy(&mut from_socket, &mut sink())).await;
                return true;
            }
            Err(_) => {
                (rules.sent_away)(GateError::Stalled);
                return true;
            }
        }
    }
}
