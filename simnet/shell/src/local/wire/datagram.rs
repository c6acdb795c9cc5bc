//! The `datagram` transport: each message is one UDP datagram, without any guarantee.
//!
//! It sends nothing again, restores no order, and delivers duplicates. It is for protocols that handle all this by themselves: a student's own link,
//! or any that tolerates the network of the papers. [Fault injection](BadWire) can make the wire below it as bad as needed.
//!
//! A datagram holds two [frames](super::frame): a hello, since no connection identifies the sender, and a letter.

use super::datagram_socket::{DatagramSocket, Post};
#[cfg(doc)]
use super::fault_injector::BadWire;
use super::fault_injector::FaultInjector;
use super::frame::{Decoder, Frame, Letter};
use super::transport::{Addresses, Parcel, Place, QUEUE, QUEUE_BYTES, Stranger, Transport, Wire};
use std::io;
use std::net::SocketAddr;

/// The most bytes that a UDP datagram over IPv4 may carry.
pub const MAX_DATAGRAM: usize = 65_507;

/// A bound socket.
#[derive(Debug)]
pub struct Datagram {
    socket: DatagramSocket,
}

impl Datagram {
    /// Lets `injector` decide the fate of each datagram sent.
    pub fn over(self, injector: FaultInjector) -> Self {
        Datagram { socket: self.socket.over(injector) }
    }
}

impl Transport for Datagram {
    async fn bind(address: SocketAddr) -> io::Result<Self> {
        Ok(Datagram { socket: DatagramSocket::bind(address).await? })
    }

    fn address(&self) -> SocketAddr {
        self.socket.address()
    }

    fn start(self, place: Place, addresses: Addresses) -> Wire {
        self.socket.start(place, addresses, run)
    }
}

async fn run(mut post: Post) {
    // One more byte, to detect a datagram that is too long.
    let mut buffer = vec![0; MAX_DATAGRAM + 1];
    // Messages to nodes without a known address, as many as fit a queue: that a node is found late is no fault of the network.
    let mut waiting = Vec::new();
    let mut book_is_open = true;
    loop {
        tokio::select! {
            parcel = post.parcels.recv() => match parcel {
                Some(parcel) => send(&mut post, parcel, &mut waiting).await,
                None => return,
            },
            changed = post.addresses.changed(), if book_is_open => {
                book_is_open = changed.is_ok();
                for parcel in std::mem::take(&mut waiting) {
                    send(&mut post, parcel, &mut waiting).await;
                }
            }
            (length, who) = post.socket.receive(&mut buffer, &post.counts) => match read(&post.place, &buffer[..length]) {
                Ok(letter) => if !post.arrived.send(letter).await {
                    return;
                },
                Err(why) => post.counts.refuse(post.place.me, &who, &why),
            }
        }
    }
}

async fn send(post: &mut Post, (to, letter): Parcel, waiting: &mut Vec<Parcel>) {
    let datagram = [&post.place.hello(to).encode()[..], &letter].concat();
    let address = post.addresses.borrow()[to.index()];
    match address {
        Some(address) if datagram.len() <= MAX_DATAGRAM => {
            post.socket.send(datagram, address, &post.counts).await
        }
        None if has_room(waiting) => waiting.push((to, letter)),
        None => post.counts.dropped(1),
        Some(_) => {
            post.counts.dropped(1);
            post.counts.say(format_args!(
                "{}: dropped a message to {}: it makes a datagram of {} bytes, and at most {MAX_DATAGRAM} fit",
                post.counts.node(post.place.me),
                post.counts.node(to),
                datagram.len()
            ));
        }
    }
}

fn has_room(waiting: &[Parcel]) -> bool {
    waiting.len() < QUEUE && waiting.iter().map(|(_, letter)| letter.len()).sum::<usize>() < QUEUE_BYTES
}

fn read(place: &Place, datagram: &[u8]) -> Result<Letter, Stranger> {
    let mut decoder = Decoder::default();
    decoder.push(datagram);
    match (decoder.next()?, decoder.next()?) {
        (Some(Frame::Hello(hello)), Some(frame)) if decoder.is_empty() => {
            place.letter(place.admit(&hello)?, frame)
        }
        _ => Err(Stranger::Datagram(datagram.len())),
    }
}
