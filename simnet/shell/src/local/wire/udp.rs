//! The `udp` transport: drives one reliable [`Link`] per peer with a real socket and clock.

use super::datagram_socket::{DatagramSocket, TransportTask};
use super::fault_injector::FaultInjector;
use super::frame::{Frame, Hello};
use super::loss::Loss;
use super::packet::{HEAD, MAX_FRAGMENT, Route, Segment};
use super::reliable::{Link, Settings};
use super::transport::{Addresses, Identity, Rejection, Transport, Wire};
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
    /// Passes every outgoing datagram through `injector`.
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

    fn start(self, identity: Identity, addresses: Addresses) -> Wire {
        self.socket.start(identity, addresses, run)
    }
}

/// Passes messages between the node's queues, the links and the socket, until the node stops.
async fn run(mut task: TransportTask) {
    let Identity { me, nodes, life, .. } = task.identity;
    let mut links: Vec<Link> = (0..nodes).map(|_| Link::new(life, Settings::default())).collect();
    let epoch = Instant::now();
    let mut buffer = vec![0; HEAD + MAX_FRAGMENT + 1];
    let mut addresses_open = true;
    loop {
        let wakes_at = flush(&mut task, &mut links, epoch).await;
        tokio::select! {
            queued = task.outgoing.recv() => {
                let Some((to, frame)) = queued else { return };
                if links[to.index()].send(frame).is_err() {
                    task.drop_message(to, Loss::QueueFull);
                }
            }
            (length, remote) = task.socket.receive(&mut buffer, &task.counts) => match read(&task.identity, &buffer[..length]) {
                Ok((from, segment)) => {
                    let link = &mut links[from.index()];
                    let lost_before = link.counts().lost;
                    link.receive(segment, micros(epoch.elapsed()));
                    task.counts.dropped(link.counts().lost - lost_before);
                    if !deliver(&task, from, link).await {
                        return;
                    }
                }
                Err(why) => task.counts.refuse(me, &remote, &why),
            },
            changed = task.addresses.changed(), if addresses_open => addresses_open = changed.is_ok(),
            () = or_never(wakes_at.map(sleep_until)) => {}
        }
    }
}

/// Decodes a datagram, checks that it comes from a peer, and returns the peer and the segment.
fn read(identity: &Identity, datagram: &[u8]) -> Result<(NodeId, Segment), Rejection> {
    let (Route { run, from, to }, segment) = Segment::decode(datagram)?;
    Ok((identity.admit(&Hello { run, from, to, nodes: identity.nodes })?, segment))
}

/// Delivers the messages that a link has reassembled. Returns `false` if the node has stopped.
async fn deliver(task: &TransportTask, from: NodeId, link: &mut Link) -> bool {
    while let Some(message) = link.take() {
        let frame = Frame::decode(&message).map_err(Rejection::from);
        match frame.and_then(|frame| task.identity.envelope(from, frame)) {
            Ok(envelope) => {
                if !task.arrived.send(envelope).await {
                    return false;
                }
            }
            Err(why) => {
                let address = task.addresses.borrow()[from.index()];
                let remote = match address {
                    Some(address) => address.to_string(),
                    None => task.counts.node(from),
                };
                task.counts.refuse(task.identity.me, &remote, &why);
            }
        }
    }
    true
}

/// Sends the due segments of all links, and returns when to poll again. Links to nodes without a known
/// address are skipped.
async fn flush(task: &mut TransportTask, links: &mut [Link], epoch: Instant) -> Option<Instant> {
    let Identity { run, me, nodes, .. } = task.identity;
    let mut wakes_at_us = None;
    for peer in (0..nodes).map(NodeId).filter(|peer| *peer != me) {
        let Some(address) = task.addresses.borrow()[peer.index()] else { continue };
        let link = &mut links[peer.index()];
        let now_us = micros(epoch.elapsed());
        while let Some(segment) = link.poll(now_us) {
            let packet = segment.encode(Route { run, from: me, to: peer });
            // The link retransmits the segment, so no message is counted as dropped.
            if let Err(error) = task.socket.send(packet, address, &task.counts).await {
                task.counts.warn_of_loss(me, peer, Loss::SendFailed(error.kind()));
            }
        }
        wakes_at_us = [wakes_at_us, link.wakes_at()].into_iter().flatten().min();
    }
    wakes_at_us.map(|at_us| epoch + Duration::from_micros(at_us))
}
