//! The `udp` transport: the socket and the clock around the pure [`Link`]s, one for each peer.

use super::datagram_socket::{DatagramSocket, Post};
use super::fault_injector::FaultInjector;
use super::frame::{Frame, Hello};
use super::packet::{Envelope, HEAD, MAX_FRAGMENT, Segment};
use super::reliable::{Link, Settings};
use super::transport::{Addresses, Place, Stranger, Transport, Wire};
use crate::local::or_never;
use simnet_core::NodeId;
use simnet_core::time::micros;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A bound UDP socket.
#[derive(Debug)]
pub struct Udp {
    socket: DatagramSocket,
}

impl Udp {
    /// Lets `injector` decide the fate of each datagram sent.
    pub fn over(self, injector: FaultInjector) -> Self {
        Udp { socket: self.socket.over(injector) }
    }
}

impl Transport for Udp {
    async fn bind(address: SocketAddr) -> io::Result<Self> {
        Ok(Udp { socket: DatagramSocket::bind(address).await? })
    }

    fn address(&self) -> SocketAddr {
        self.socket.address()
    }

    fn start(self, place: Place, addresses: Addresses) -> Wire {
        self.socket.start(place, addresses, run)
    }
}

async fn run(mut post: Post) {
    let Place { me, nodes, life, .. } = post.place;
    let mut links: Vec<Link> = (0..nodes).map(|_| Link::new(life, Settings::default())).collect();
    let epoch = Instant::now();
    let mut buffer = vec![0; HEAD + MAX_FRAGMENT + 1];
    let mut book_is_open = true;
    loop {
        let wakes_at = flush(&mut post, &mut links, epoch).await;
        tokio::select! {
            parcel = post.parcels.recv() => {
                let Some((to, frame)) = parcel else { return };
                if links[to.index()].send(frame).is_err() {
                    post.counts.dropped(1);
                }
            }
            (length, who) = post.socket.receive(&mut buffer, &post.counts) => match read(&post.place, &buffer[..length]) {
                Ok((from, segment)) => {
                    let link = &mut links[from.index()];
                    link.receive(segment, micros(epoch.elapsed()));
                    if !hand_over(&post, from, link).await {
                        return;
                    }
                }
                Err(why) => post.counts.refuse(me, &who, &why),
            },
            changed = post.addresses.changed(), if book_is_open => book_is_open = changed.is_ok(),
            () = or_never(wakes_at.map(sleep_until)) => {}
        }
    }
}

/// The sender of a datagram, if it is a peer, and its segment.
fn read(place: &Place, datagram: &[u8]) -> Result<(NodeId, Segment), Stranger> {
    let (Envelope { run, from, to }, segment) = Segment::decode(datagram)?;
    Ok((place.admit(&Hello { run, from, to, nodes: place.nodes })?, segment))
}

/// Delivers the messages that a link has reassembled. Returns false when the node is gone.
async fn hand_over(post: &Post, from: NodeId, link: &mut Link) -> bool {
    while let Some(message) = link.take() {
        let frame = Frame::decode(&message).map_err(Stranger::from);
        match frame.and_then(|frame| post.place.letter(from, frame)) {
            Ok(letter) => {
                if !post.arrived.send(letter).await {
                    return false;
                }
            }
            Err(why) => {
                let who = post.addresses.borrow()[from.index()];
                let who = who.map_or_else(|| post.counts.node(from), |address| address.to_string());
                post.counts.refuse(post.place.me, &who, &why);
            }
        }
    }
    true
}

/// Sends the due segments of all links, and returns when the first must be polled again. Links to nodes without a known address wait for that.
async fn flush(post: &mut Post, links: &mut [Link], epoch: Instant) -> Option<Instant> {
    let Place { run, me, nodes, .. } = post.place;
    let mut wakes_at_us = None;
    for peer in (0..nodes).map(NodeId).filter(|peer| *peer != me) {
        let Some(address) = post.addresses.borrow()[peer.index()] else { continue };
        let (link, now_us) = (&mut links[peer.index()], micros(epoch.elapsed()));
        while let Some(segment) = link.poll(now_us) {
            // The link sends lost segments again.
            post.socket
                .send(segment.encode(Envelope { run, from: me, to: peer }), address, &post.counts)
                .await;
        }
        wakes_at_us = link.wakes_at().into_iter().chain(wakes_at_us).min();
    }
    wakes_at_us.map(|at_us| epoch + Duration::from_micros(at_us))
}
