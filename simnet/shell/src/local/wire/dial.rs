//! Dialing: how a connection-based transport sends parcels to a peer.
//!
//! The sender connects, sends a hello, and then its letters. It connects only when there is something to send: an idle node does nothing. Parcels in
//! the queue when a line breaks wait for the next line; those already written to the broken one may be lost or may have arrived, so they are not sent
//! again: no message arrives twice.

use super::framing::Framing;
use super::queue::Receiver;
use super::tcp::BATCH;
use super::transport::{
    Addresses, FIRST_PAUSE, LONGEST_PAUSE, PATIENCE, Parcel, Place, WireCounts, address_of, moved,
};
use super::zmtp::{self, Part, Reader};
use simnet_core::NodeId;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time;

/// Sends parcels to one peer.
pub(super) struct Dialer {
    pub(super) framing: Framing,
    pub(super) place: Place,
    pub(super) peer: NodeId,
    pub(super) parcels: Receiver<Parcel>,
    pub(super) counts: Arc<WireCounts>,
    pub(super) addresses: Addresses,
}

impl Dialer {
    /// Sends until the queue is closed.
    pub(super) async fn run(mut self) {
        // The first parcel waits here until there is a line, and goes over it first.
        while let Some((_, first)) = self.parcels.recv().await {
            let (line, address) = self.connect().await;
            self.converse(line, address, &first).await;
        }
    }

    /// Connects, however long it takes: with pauses that grow, and at once when the peer moves.
    async fn connect(&mut self) -> (TcpStream, SocketAddr) {
        let mut pause = FIRST_PAUSE;
        loop {
            let address = address_of(self.peer, &mut self.addresses).await;
            tokio::select! {
                line = open(address, self.framing) => if let Some(line) = line {
                    return (line, address);
                },
                () = moved(self.peer, address, &mut self.addresses) => continue,
            }
            tokio::select! {
                () = time::sleep(pause) => {}
                () = moved(self.peer, address, &mut self.addresses) => {}
            }
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    /// Sends a hello, then `first`, and then the parcels of the queue, until the line breaks, the peer moves, or the queue is closed.
    async fn converse(&mut self, mut line: TcpStream, address: SocketAddr, first: &[u8]) {
        let mut batch = Vec::new();
        self.framing.write(&self.place.hello(self.peer).encode(), &mut batch);
        self.framing.write(first, &mut batch);
        let mut unexpected = [0];
        loop {
            let mut messages = 1;
            while batch.len() < BATCH
                && let Some((_, more)) = self.parcels.try_recv()
            {
                self.framing.write(&more, &mut batch);
                messages += 1;
            }
            if line.write_all(&batch).await.is_err() {
                return self.counts.dropped(messages);
            }
            self.counts.sent(batch.len());
            batch = Vec::new();
            let next = tokio::select! {
                next = self.parcels.recv() => next,
                () = moved(self.peer, address, &mut self.addresses) => return,
                // The peer sends nothing more on this connection: a read returns only when it ends. So the loss is noticed before the next letter is lost.
                _ = line.read(&mut unexpected) => return,
            };
            let Some((_, next)) = next else { return };
            self.framing.write(&next, &mut batch);
        }
    }
}

/// One attempt to connect. `None` when no node listens there, for now.
async fn open(address: SocketAddr, framing: Framing) -> Option<TcpStream> {
    let mut line = TcpStream::connect(address).await.ok()?;
    // The system may give an unused port to the very socket that connects to it: the socket is then connected to itself.
    if line.local_addr().ok() == Some(address) {
        return None;
    }
    line.set_nodelay(true).ok()?;
    if framing == Framing::Zmtp {
        time::timeout(PATIENCE, shake_hands(&mut line)).await.ok()??;
    }
    Some(line)
}

/// Greets as a DEALER, and waits for a ROUTER's READY: ZeroMQ's RFC 23 allows no message before it.
async fn shake_hands(line: &mut TcpStream) -> Option<()> {
    line.write_all(&zmtp::handshake("DEALER")).await.ok()?;
    let (mut reader, mut buffer) = (Reader::default(), [0; zmtp::GREETING]);
    loop {
        let read = line.read(&mut buffer).await.ok().filter(|read| *read > 0)?;
        let mut bytes = &buffer[..read];
        while let Some(part) = reader.read(&mut bytes).ok()? {
            if let Part::Ready(ready) = part {
                return (zmtp::socket_types(&ready).ok()? == [b"ROUTER"]).then_some(());
            }
        }
    }
}
