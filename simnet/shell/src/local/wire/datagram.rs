//! The `datagram` transport: sends each message as one UDP datagram, with no delivery guarantees.
//!
//! It does not retransmit, restore order or remove duplicates. It is meant for protocols that handle these
//! themselves, such as a student's own reliable link or any protocol designed for an unreliable network.
//! [Fault injection](WireFaults) can make the network as unreliable as needed.
//!
//! A datagram holds two [frames](super::frame): a hello, because there is no connection to identify the
//! sender, and an envelope.
//!
//! A node that is bound to an IPv4 multicast address joins that group. It sends equal messages to several nodes as
//! one datagram to the group, which lists the receivers. `topology.multicast` selects this on Mininet.

use super::datagram_socket::{DatagramSocket, TransportTask};
use super::fault_injector::FaultInjector;
#[cfg(doc)]
use super::fault_injector::WireFaults;
use super::frame::{Decoder, Envelope, Frame};
use super::loss::Loss;
use super::multicast::{self, Broadcast};
use super::transport::{Addresses, Identity, OutgoingFrame, QUEUE, QUEUE_BYTES, Rejection, Transport, Wire};
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;

/// The maximum payload of a UDP datagram over IPv4, in bytes.
pub const MAX_DATAGRAM: usize = 65_507;

/// A bound socket for the `datagram` transport.
#[derive(Debug)]
pub struct Datagram {
    socket: DatagramSocket,
    /// The multicast group that the socket has joined, if any.
    group: Option<SocketAddr>,
}

impl Datagram {
    /// Passes every outgoing datagram through `injector`.
    pub fn over(self, injector: FaultInjector) -> Self {
        Datagram { socket: self.socket.over(injector), ..self }
    }
}

impl Transport for Datagram {
    async fn bind(address: SocketAddr) -> io::Result<Self> {
        match address {
            SocketAddr::V4(group) if group.ip().is_multicast() => {
                Ok(Datagram { socket: DatagramSocket::join(group).await?, group: Some(address) })
            }
            _ => Ok(Datagram { socket: DatagramSocket::bind(address).await?, group: None }),
        }
    }

    fn address(&self) -> SocketAddr {
        self.socket.address()
    }

    fn start(self, identity: Identity, addresses: Addresses) -> Wire {
        self.socket.start(identity, addresses, move |task| run(task, self.group))
    }
}

async fn run(mut task: TransportTask, group: Option<SocketAddr>) {
    // One more byte, to detect a datagram that is too long.
    let mut buffer = vec![0; MAX_DATAGRAM + 1];
    // Messages for nodes whose address is not known yet, up to the queue limits. They are kept because late
    // address resolution is not a network fault.
    let mut waiting = Vec::new();
    let mut addresses_open = true;
    loop {
        tokio::select! {
            queued = task.outgoing.recv() => match (queued, group) {
                (Some(queued), Some(group)) => send_merged(&mut task, queued, group, &mut waiting).await,
                (Some(queued), None) => send(&mut task, queued, &mut waiting).await,
                (None, _) => return,
            },
            changed = task.addresses.changed(), if addresses_open => {
                addresses_open = changed.is_ok();
                for queued in std::mem::take(&mut waiting) {
                    send(&mut task, queued, &mut waiting).await;
                }
            }
            (length, remote) = task.socket.receive(&mut buffer, &task.counts) => match read(&task.identity, &buffer[..length]) {
                Ok(Some(envelope)) => if !task.arrived.send(envelope).await {
                    return;
                },
                Ok(None) => {}
                Err(why) => task.counts.refuse(task.identity.me, &remote, &why),
            }
        }
    }
}

/// Sends an envelope, or adds it to `waiting` if the receiver's address is unknown. Drops it with a warning if
/// neither is possible.
async fn send(task: &mut TransportTask, (to, envelope): OutgoingFrame, waiting: &mut Vec<OutgoingFrame>) {
    let datagram = [&task.identity.hello(to).encode()[..], &envelope].concat();
    let address = task.addresses.borrow()[to.index()];
    match address {
        Some(address) if datagram.len() <= MAX_DATAGRAM => {
            if let Err(error) = task.socket.send(datagram, address, &task.counts).await {
                task.drop_message(to, Loss::SendFailed(error.kind()));
            }
        }
        None if has_capacity(waiting) => waiting.push((to, envelope)),
        None => task.drop_message(to, Loss::QueueFull),
        Some(_) => {
            task.counts.dropped(1);
            task.counts.warn_limited(format_args!(
                "{}: dropped a message to {}: its datagram has {} bytes, and the limit is {MAX_DATAGRAM}",
                task.counts.node(task.identity.me),
                task.counts.node(to),
                datagram.len()
            ));
        }
    }
}

/// Sends `first` and all other queued envelopes. Consecutive copies of one message become one datagram to `group`.
async fn send_merged(
    task: &mut TransportTask,
    first: OutgoingFrame,
    group: SocketAddr,
    waiting: &mut Vec<OutgoingFrame>,
) {
    let mut queued = VecDeque::from([first]);
    queued.extend(std::iter::from_fn(|| task.outgoing.try_recv()));

    while let Some((to, frame)) = queued.front() {
        let mut broadcast = Broadcast::new(*to, envelope_of(frame));
        let later = queued.iter().skip(1);
        let copies = 1 + later.take_while(|(to, frame)| broadcast.add(*to, &envelope_of(frame))).count();
        let datagram = broadcast.encode(task.identity.run);
        let merged: Vec<OutgoingFrame> = queued.drain(..copies).collect();

        if copies == 1 || datagram.len() > MAX_DATAGRAM {
            for frame in merged {
                send(task, frame, waiting).await;
            }
        } else if let Err(error) = task.socket.send(datagram, group, &task.counts).await {
            for (to, _) in merged {
                task.drop_message(to, Loss::SendFailed(error.kind()));
            }
        }
    }
}

/// Decodes a frame from the outgoing queue.
fn envelope_of(frame: &[u8]) -> Envelope {
    match Frame::decode(frame) {
        Ok(Frame::Letter(envelope)) => envelope,
        _ => unreachable!("`Wire::send` queues only envelopes"),
    }
}

fn has_capacity(waiting: &[OutgoingFrame]) -> bool {
    waiting.len() < QUEUE && waiting.iter().map(|(_, envelope)| envelope.len()).sum::<usize>() < QUEUE_BYTES
}

/// Decodes a datagram, which must hold exactly a peer's hello and one envelope, or else a broadcast. Returns `None`
/// for a broadcast to other nodes.
fn read(identity: &Identity, datagram: &[u8]) -> Result<Option<Envelope>, Rejection> {
    if multicast::is_multicast(datagram) {
        return multicast::decode(identity, datagram);
    }
    let mut decoder = Decoder::default();
    decoder.push(datagram);
    match (decoder.next()?, decoder.next()?) {
        (Some(Frame::Hello(hello)), Some(frame)) if decoder.is_empty() => {
            identity.envelope(identity.admit(&hello)?, frame).map(Some)
        }
        _ => Err(Rejection::Datagram(datagram.len())),
    }
}
