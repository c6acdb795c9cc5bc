//! Tests of the transports over real loopback sockets. They bind port 0 and bound every wait.
#![cfg(feature = "local")]

use simnet::local::fault_injector::{FaultInjector, WireFaults};
use simnet::local::frame::{Envelope, Frame, Hello};
use simnet::local::transport::{
    Addresses, Bound, Identity, QUEUE, QUEUE_BYTES, Transport, TransportKind, Wire,
};
use simnet::local::udp::Udp;
use simnet::{Chance, NodeId};
use std::future::Future;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;

const ANY: &str = "127.0.0.1:0";

fn block<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        tokio::time::timeout(Duration::from_mins(1), test).await.expect("done in a minute")
    })
}

fn identity(me: u32, life: u64) -> Identity {
    Identity { run: 77, me: NodeId(me), nodes: 2, life }
}

fn envelope(from: u32, number: u64, length: usize) -> Envelope {
    Envelope { from: NodeId(from), id: number, clock: vec![number, 0], message: vec![number as u8; length] }
}

/// Two running transports that know each other's addresses.
struct Two {
    address_book: watch::Sender<Vec<Option<SocketAddr>>>,
    wires: Vec<Wire>,
}

impl Two {
    async fn start(kind: TransportKind) -> Self {
        let bound = [bind(kind).await, bind(kind).await];
        let (address_book, addresses) =
            watch::channel(bound.iter().map(|bound| Some(bound.address())).collect());
        let started = bound.into_iter().zip(0..);
        let wires = started.map(|(bound, me)| bound.start(identity(me, 1), addresses.clone())).collect();
        Two { address_book, wires }
    }

    fn addresses(&self) -> Addresses {
        self.address_book.subscribe()
    }

    fn address(&self, node: usize) -> SocketAddr {
        self.address_book.borrow()[node].unwrap()
    }
}

async fn bind(kind: TransportKind) -> Bound {
    Bound::bind(kind, ANY.parse().unwrap()).await.unwrap()
}

#[test]
fn ordered_transports_deliver_in_order_in_both_directions() {
    for kind in TransportKind::ALL.iter().filter(|kind| **kind != TransportKind::Datagram) {
        block(async {
            let Two { mut wires, address_book: _address_book } = Two::start(*kind).await;
            let mut b = wires.pop().unwrap();
            let mut a = wires.pop().unwrap();
            // Mix in a few large messages, each of which takes 100 packets or several reads.
            let length = |number: u64| if number % 100 == 7 { 120_000 } else { number as usize % 50 };
            for number in 0..1_000 {
                assert!(a.send(NodeId(1), envelope(0, number, length(number))), "{kind}");
                assert!(b.send(NodeId(0), envelope(1, number, length(number))), "{kind}");
            }
            for number in 0..1_000 {
                assert_eq!(b.receive().await, envelope(0, number, length(number)), "{kind}");
                assert_eq!(a.receive().await, envelope(1, number, length(number)), "{kind}");
            }
            assert_eq!((a.counts().messages_dropped(), a.counts().refusals()), (0, 0), "{kind}");
            assert!(a.counts().bytes_sent() > 1_200_000 && b.counts().bytes_received() > 1_200_000, "{kind}");
        });
    }
}

/// Sends messages until one arrives, and returns its ID. Transports may lose messages while a peer is down.
async fn gets_through(from: &Wire, to: &mut Wire, first: u64) -> u64 {
    for number in first..first + 600 {
        from.send(NodeId(1), envelope(0, number, 10));
        if let Ok(received) = tokio::time::timeout(Duration::from_millis(100), to.receive()).await {
            return received.id;
        }
    }
    panic!("nothing got through");
}

#[test]
fn every_transport_reaches_a_peer_that_restarts_on_another_port() {
    for kind in TransportKind::ALL {
        block(async {
            let mut two = Two::start(*kind).await;
            let b = two.wires.pop().unwrap();
            let a = two.wires.pop().unwrap();
            let mut b = b;
            assert_eq!(gets_through(&a, &mut b, 0).await, 0, "{kind}");
            for life in 2..5 {
                drop(b);
                let again = bind(*kind).await;
                two.address_book.send_modify(|address_book| address_book[1] = Some(again.address()));
                b = again.start(identity(1, life), two.addresses());
                assert!(
                    gets_through(&a, &mut b, life * 1_000).await >= life * 1_000,
                    "{kind}: received a message meant for an earlier incarnation"
                );
            }
        });
    }
}

#[test]
fn every_transport_reaches_a_peer_that_restarts_on_the_same_port() {
    for kind in TransportKind::ALL {
        block(async {
            let mut two = Two::start(*kind).await;
            let mut b = two.wires.pop().unwrap();
            let a = two.wires.pop().unwrap();
            assert_eq!(gets_through(&a, &mut b, 0).await, 0, "{kind}");
            drop(b);
            // The tasks that hold the port end when the runtime next runs them.
            let again = loop {
                match Bound::bind(*kind, two.address(1)).await {
                    Ok(bound) => break bound,
                    Err(_) => tokio::task::yield_now().await,
                }
            };
            let mut b = again.start(identity(1, 2), two.addresses());
            gets_through(&a, &mut b, 1_000).await;
        });
    }
}

#[test]
fn queue_overflow_is_dropped_and_counted() {
    for kind in TransportKind::ALL {
        block(async {
            let (_address_book, addresses) = watch::channel(vec![None, None]);
            // The peer's address is unknown, so the queue never drains.
            let wire = bind(*kind).await.start(identity(0, 1), addresses);
            let taken =
                (0..3 * QUEUE as u64).filter(|number| wire.send(NodeId(1), envelope(0, *number, 10))).count();
            assert!(taken <= QUEUE + 1, "{kind} took {taken}");
            assert_eq!(wire.counts().messages_dropped() as usize + taken, 3 * QUEUE, "{kind}");
        });
    }
}

#[test]
fn an_unresolved_peer_does_not_block_messages_to_other_peers() {
    for kind in TransportKind::ALL {
        block(async {
            let identity = |me| Identity { nodes: 3, ..identity(me, 1) };
            let envelope =
                |from, number| Envelope { clock: vec![number, 0, 0], ..envelope(from, number, 10) };
            let [a, b, late] = [bind(*kind).await, bind(*kind).await, bind(*kind).await];
            let found_late = Some(late.address());
            let (address_book, addresses) = watch::channel(vec![Some(a.address()), Some(b.address()), None]);
            let a = a.start(identity(0), addresses.clone());
            let mut b = b.start(identity(1), addresses.clone());
            assert!(a.send(NodeId(2), envelope(0, 1)) && a.send(NodeId(1), envelope(0, 2)));
            assert_eq!(b.receive().await, envelope(0, 2), "{kind}");
            let mut late = late.start(identity(2), addresses);
            address_book.send_modify(|address_book| address_book[2] = found_late);
            assert_eq!(late.receive().await, envelope(0, 1), "{kind}");
        });
    }
}

#[test]
fn send_queues_are_bounded_in_bytes() {
    for kind in TransportKind::ALL {
        block(async {
            let (_address_book, addresses) = watch::channel(vec![None, None]);
            let wire = bind(*kind).await.start(identity(0, 1), addresses);
            let length = kind.longest_message();
            let twice_as_many = 0..2 * (1 + QUEUE_BYTES / length) as u64;
            let taken =
                twice_as_many.filter(|number| wire.send(NodeId(1), envelope(0, *number, length))).count();
            assert!(taken > 0 && taken <= 1 + QUEUE_BYTES / length, "{kind} took {taken} of {length} bytes");
        });
    }
}

#[test]
fn the_longest_message_arrives_by_every_transport() {
    for kind in TransportKind::ALL {
        block(async {
            let mut two = Two::start(*kind).await;
            let mut b = two.wires.pop().unwrap();
            let a = two.wires.pop().unwrap();
            assert_eq!(gets_through(&a, &mut b, 0).await, 0, "{kind}");
            let long = envelope(0, 1_000, kind.longest_message());
            assert!(a.send(NodeId(1), long.clone()));
            while b.receive().await != long {}
        });
    }
}

#[test]
fn udp_is_exactly_once_and_in_order_despite_injected_faults() {
    block(async {
        let mut bound = Vec::new();
        for seed in 0..2 {
            let [drop, duplicate, reorder] = [30, 10, 20].map(Chance::percent);
            let injector = FaultInjector::new(seed, WireFaults { drop, duplicate, reorder });
            bound.push(Udp::bind(ANY.parse().unwrap()).await.unwrap().over(injector));
        }
        let (_address_book, addresses) =
            watch::channel(bound.iter().map(|udp| Some(udp.address())).collect());
        let mut wires: Vec<Wire> = bound
            .into_iter()
            .zip(0..)
            .map(|(udp, me)| udp.start(identity(me, 1), addresses.clone()))
            .collect();
        let mut b = wires.pop().unwrap();
        let mut a = wires.pop().unwrap();
        let length = |number: u64| if number % 50 == 7 { 5_000 } else { 20 };
        let count = 3_000;
        let mut sent = 0;
        for number in 0..count {
            // Limit the messages in flight, so that no queue overflows.
            while sent < count && sent < number + 1_000 {
                assert!(a.send(NodeId(1), envelope(0, sent, length(sent))));
                assert!(b.send(NodeId(0), envelope(1, sent, length(sent))));
                sent += 1;
            }
            assert_eq!(b.receive().await, envelope(0, number, length(number)));
            assert_eq!(a.receive().await, envelope(1, number, length(number)));
        }
        let late = tokio::time::timeout(Duration::from_millis(50), b.receive()).await;
        assert!(late.is_err(), "received an extra message: {late:?}");
        assert!(a.counts().bytes_sent() > b.counts().bytes_received(), "no packets were dropped");
    });
}

#[test]
fn datagram_transport_exposes_loss_duplication_and_reordering() {
    block(async {
        let [drop, duplicate, reorder] = [30, 20, 20].map(Chance::percent);
        let wire = WireFaults { drop, duplicate, reorder };
        let bound = [bind(TransportKind::Datagram).await.over(1, wire), bind(TransportKind::Datagram).await];
        let (address_book, addresses) =
            watch::channel(bound.iter().map(|bound| Some(bound.address())).collect());
        let mut wires: Vec<Wire> = bound
            .into_iter()
            .zip(0..)
            .map(|(bound, me)| bound.start(identity(me, 1), addresses.clone()))
            .collect();
        let mut b = wires.pop().unwrap();
        let a = wires.pop().unwrap();
        // Send sentinels from a socket without faults. Loopback preserves order, so a sentinel arrives after
        // the messages sent before it.
        let last = bind(TransportKind::Datagram).await.start(identity(0, 2), address_book.subscribe());
        let mut received = Vec::new();
        for number in 0..1_000 {
            a.send(NodeId(1), envelope(0, number, 20));
            // Keep few messages in flight, so that the socket buffer never overflows.
            last.send(NodeId(1), envelope(0, u64::MAX, 0));
            loop {
                match b.receive().await {
                    envelope if envelope.id == u64::MAX => break,
                    envelope => received.push(envelope.id),
                }
            }
        }
        let done = a.counts().injected_faults();
        assert!((200..400).contains(&done.dropped), "{done:?}");
        assert!(done.duplicated > 50 && done.reordered > 50, "{done:?}");
        let held = 1_000 + done.duplicated - done.dropped - received.len() as u64;
        assert!(held <= 6, "{done:?}, and {} were received", received.len());
        assert!(!received.is_sorted(), "no messages were reordered");
        assert_eq!((b.counts().refusals(), a.counts().messages_dropped()), (0, 0));
    });
}

#[test]
fn a_message_that_fits_no_datagram_is_dropped_and_counted() {
    block(async {
        let mut two = Two::start(TransportKind::Datagram).await;
        let mut b = two.wires.pop().unwrap();
        let a = two.wires.pop().unwrap();
        a.send(NodeId(1), envelope(0, 1, 70_000));
        a.send(NodeId(1), envelope(0, 2, 60_000));
        assert_eq!(b.receive().await, envelope(0, 2, 60_000));
        assert_eq!(a.counts().messages_dropped(), 1);
    });
}

/// Opens a raw TCP connection, writes `bytes`, and waits until the node closes the connection.
async fn send_raw(address: SocketAddr, bytes: &[u8]) {
    let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
    // The node may close the connection before everything is written.
    let _ = stream.write_all(bytes).await;
    let _ = stream.shutdown().await;
    let _ = stream.read_to_end(&mut Vec::new()).await;
}

#[test]
fn invalid_connections_are_refused_without_affecting_peers() {
    block(async {
        let two = Two::start(TransportKind::Tcp).await;
        let mut wires = two.wires;
        let mut b = wires.pop().unwrap();
        let a = wires.pop().unwrap();
        let address = two.address_book.borrow()[1].unwrap();
        let hello = |run, from, to, nodes| {
            Frame::Hello(Hello { run, from: NodeId(from), to: NodeId(to), nodes }).encode()
        };
        let forged = Frame::Letter(envelope(1, 1, 1)).encode();
        let invalid_inputs = [
            b"GET / HTTP/1.1\r\n\r\n".to_vec(),
            b"SIM\x01\xFF\xFF\xFF\xFF\0\0\0\0".to_vec(),
            hello(78, 0, 1, 2),                        // another run
            hello(77, 5, 1, 2),                        // no such node
            hello(77, 1, 1, 2),                        // the node itself
            hello(77, 0, 0, 2),                        // meant for another node
            hello(77, 0, 1, 3),                        // another cluster
            Frame::Letter(envelope(0, 1, 1)).encode(), // no hello
            [hello(77, 0, 1, 2), forged].concat(),     // sender differs from the hello
            [hello(77, 0, 1, 2), b"garbage".to_vec()].concat(),
        ];
        for (before, invalid) in invalid_inputs.iter().enumerate() {
            send_raw(address, invalid).await;
            while b.counts().refusals() < before as u64 + 1 {
                tokio::task::yield_now().await;
            }
        }
        assert_eq!(b.counts().refusals(), invalid_inputs.len() as u64);
        gets_through(&a, &mut b, 0).await;
    });
}

#[test]
fn a_replaced_connection_is_closed_instead_of_delivering_out_of_order() {
    block(async {
        let mut two = Two::start(TransportKind::Tcp).await;
        let hello = Frame::Hello(Hello { run: 77, from: NodeId(0), to: NodeId(1), nodes: 2 }).encode();
        let message = |number| Frame::Letter(envelope(0, number, 1)).encode();
        let mut connections = Vec::new();
        for number in [1, 3] {
            let mut stream = tokio::net::TcpStream::connect(two.address(1)).await.unwrap();
            stream.write_all(&[hello.clone(), message(number)].concat()).await.unwrap();
            assert_eq!(two.wires[1].receive().await.id, number);
            connections.push(stream);
        }
        connections[0].write_all(&message(2)).await.unwrap();
        connections[0].read_to_end(&mut Vec::new()).await.unwrap();
        connections[1].write_all(&message(4)).await.unwrap();
        assert_eq!(two.wires[1].receive().await.id, 4);
        assert_eq!(two.wires[1].counts().messages_dropped(), 1);
    });
}

/// A socket filter that drops every packet imitates an outage, because the kernel then acknowledges nothing.
#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs CAP_NET_ADMIN on recent kernels, to attach a filter to a TCP socket; run: .ci/deep system-faults"]
fn both_ends_close_a_connection_that_has_gone_silent() {
    use socket2::{SockFilter, SockRef};
    const BPF_RETURN: u16 = 6;
    let silence = |stream: &tokio::net::TcpStream| {
        SockRef::from(stream).attach_filter(&[SockFilter::new(BPF_RETURN, 0, 0, 0)]).unwrap()
    };
    let hello = Frame::Hello(Hello { run: 77, from: NodeId(0), to: NodeId(1), nodes: 2 }).encode();
    let sending_end = async {
        let two = Two::start(TransportKind::Tcp).await;
        let listener = tokio::net::TcpListener::bind(ANY).await.unwrap();
        two.address_book.send_modify(|address_book| address_book[1] = listener.local_addr().ok());
        two.wires[0].send(NodeId(1), envelope(0, 0, 1));
        let (first, _) = listener.accept().await.unwrap();
        silence(&first);
        // A node reconnects only when it has something to send.
        while tokio::time::timeout(Duration::from_millis(100), listener.accept()).await.is_err() {
            two.wires[0].send(NodeId(1), envelope(0, 1, 1));
        }
    };
    let receiving_end = async {
        let mut two = Two::start(TransportKind::Tcp).await;
        let mut stream = tokio::net::TcpStream::connect(two.address(1)).await.unwrap();
        stream.write_all(&[hello, Frame::Letter(envelope(0, 0, 1)).encode()].concat()).await.unwrap();
        two.wires[1].receive().await;
        silence(&stream);
        // The filter also hides the closing, so look for the node's socket in the kernel's table.
        let node = two.address(1).port();
        let peer = stream.local_addr().unwrap().port();
        let is_open = |line: &str| {
            line.contains(&format!(":{node:04X} ")) && line.contains(&format!(":{peer:04X} 01 "))
        };
        let is_open = || std::fs::read_to_string("/proc/net/tcp").unwrap().lines().any(is_open);
        while is_open() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    block(async { tokio::join!(sending_end, receiving_end) });
}

#[test]
fn more_connections_than_nodes_need_are_refused() {
    block(async {
        let two = Two::start(TransportKind::Tcp).await;
        let address = two.address(1);
        let mut idle = Vec::new();
        while two.wires[1].counts().refusals() == 0 {
            idle.push(tokio::net::TcpStream::connect(address).await.unwrap());
            assert!(idle.len() < 100, "100 idle connections were accepted");
            tokio::task::yield_now().await;
        }
    });
}

#[test]
fn invalid_datagrams_are_refused() {
    let hello = |to| Frame::Hello(Hello { run: 77, from: NodeId(0), to: NodeId(to), nodes: 2 }).encode();
    let envelope_from = |from| Frame::Letter(envelope(from, 1, 1)).encode();
    let invalid_inputs = [
        vec![],
        vec![b'S'; 1],
        vec![b'S'; 56],
        vec![b'S'; 57],
        vec![b'S'; 2000],
        hello(1),
        envelope_from(0),
        [hello(0), envelope_from(0)].concat(),
        [hello(1), envelope_from(1)].concat(),
        [hello(1), envelope_from(0), envelope_from(0)].concat(),
        [hello(1), envelope_from(0)[..9].to_vec()].concat(),
    ];
    for kind in [TransportKind::Udp, TransportKind::Datagram] {
        block(async {
            let mut two = Two::start(kind).await;
            let mut b = two.wires.pop().unwrap();
            let a = two.wires.pop().unwrap();
            let socket = tokio::net::UdpSocket::bind(ANY).await.unwrap();
            for invalid in &invalid_inputs {
                socket.send_to(invalid, two.address(1)).await.unwrap();
            }
            while b.counts().refusals() < invalid_inputs.len() as u64 {
                tokio::task::yield_now().await;
            }
            assert_eq!(gets_through(&a, &mut b, 0).await, 0, "{kind}");
        });
    }
}

/// Tests with ZeroMQ peers that are not nodes, and with peers that do not speak ZeroMQ.
#[cfg(feature = "zmq")]
mod zmq {
    use super::*;
    use simnet::local::zmtp;
    use zeromq::util::PeerIdentity;
    use zeromq::{DealerSocket, ReqSocket, Socket, SocketOptions, SocketSend, ZmqMessage};

    fn greeting() -> Vec<u8> {
        let mut greeting = vec![0; 64];
        (greeting[0], greeting[9], greeting[10]) = (0xFF, 0x7F, 3);
        greeting[12..16].copy_from_slice(b"NULL");
        greeting
    }

    fn ready() -> Vec<u8> {
        b"\x04\x1C\x05READY\x0BSocket-Type\0\0\0\x06DEALER".to_vec()
    }

    async fn until_refused(wire: &Wire, times: u64) {
        while wire.counts().refusals() < times {
            tokio::task::yield_now().await;
        }
        assert_eq!(wire.counts().refusals(), times);
    }

    async fn two() -> (Wire, Wire, SocketAddr, watch::Sender<Vec<Option<SocketAddr>>>) {
        let mut two = Two::start(TransportKind::Zmq).await;
        let address = two.address(1);
        let b = two.wires.pop().unwrap();
        let a = two.wires.pop().unwrap();
        (a, b, address, two.address_book)
    }

    #[test]
    fn invalid_zmtp_peers_are_refused_and_disconnected() {
        block(async {
            let (a, mut b, address, _address_book) = two().await;
            let announced = |length: u64| [&[2][..], &length.to_be_bytes()].concat();
            let invalid_inputs = [
                b"GET / HTTP/1.1\r\n\r\n".to_vec(),
                Frame::Hello(Hello { run: 77, from: NodeId(0), to: NodeId(1), nodes: 2 }).encode(),
                [greeting(), b"\x04\x19\x05READY\x0BSocket-Type\0\0\0\x03SUB".to_vec()].concat(),
                [greeting(), b"\x04\x1C\x05READY\x0BSocket-Type\0\0\0\x06STREAM".to_vec()].concat(),
                [greeting(), ready(), announced(u64::MAX)].concat(),
                [greeting(), ready(), announced(1 << 40)].concat(),
                [greeting(), ready(), b"\x04\x06\x05ERROR".to_vec()].concat(),
                [greeting(), ready(), b"\x01\x01a\0\x01b".to_vec()].concat(),
            ];
            for (before, invalid) in invalid_inputs.iter().enumerate() {
                send_raw(address, invalid).await;
                until_refused(&b, before as u64 + 1).await;
            }
            gets_through(&a, &mut b, 0).await;
        });
    }

    /// A frame that declares a length of 64 GiB must not cause an allocation of that size.
    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: reads /proc")]
    fn an_oversized_message_takes_no_memory() {
        block(async {
            let (a, mut b, address, _address_book) = two().await;
            for before in 0..100 {
                let announced = [&greeting()[..], &ready(), &[2], &(1_u64 << 36).to_be_bytes()].concat();
                send_raw(address, &announced).await;
                until_refused(&b, before + 1).await;
            }
            let status = std::fs::read_to_string("/proc/self/status").unwrap();
            let line = status.lines().find(|line| line.starts_with("VmPeak:")).unwrap();
            let kib: u64 = line.split_whitespace().nth(1).unwrap().parse().unwrap();
            assert!(kib < 32 << 20, "{line}");
            gets_through(&a, &mut b, 0).await;
        });
    }

    /// Another program listens on a node's port. It either answers the handshake with a 64 GiB frame, or is
    /// not a ROUTER.
    #[test]
    fn dialer_sends_no_messages_to_a_peer_that_is_not_a_router() {
        let endless = [&greeting()[..], &[6], &(1_u64 << 36).to_be_bytes()].concat();
        for answer in [endless, zmtp::handshake("PULL")] {
            block(async {
                let (a, mut b, address, address_book) = two().await;
                let impostor = tokio::net::TcpListener::bind(ANY).await.unwrap();
                address_book.send_modify(|address_book| address_book[1] = impostor.local_addr().ok());
                assert!(a.send(NodeId(1), envelope(0, 0, 1)));
                let (mut stream, _) = impostor.accept().await.unwrap();
                stream.write_all(&answer).await.unwrap();
                let mut sent_by_node = Vec::new();
                stream.read_to_end(&mut sent_by_node).await.ok();
                assert!(
                    [greeting(), ready()].concat().starts_with(&sent_by_node),
                    "it sent {sent_by_node:?}"
                );
                address_book.send_modify(|address_book| address_book[1] = Some(address));
                assert_eq!(b.receive().await, envelope(0, 0, 1));
            });
        }
    }

    /// Sends a PING, and returns what arrives up to and including the PONG.
    async fn ping(stream: &mut tokio::net::TcpStream) -> Vec<u8> {
        stream.write_all(b"\x04\x09\x04PING\0\0hi").await.unwrap();
        let mut received = Vec::new();
        while !received.ends_with(b"\x04\x07\x04PONGhi") {
            received.push(stream.read_u8().await.expect("the node should keep the connection open"));
        }
        received
    }

    #[test]
    fn a_listening_node_answers_heartbeats_and_keeps_the_connection() {
        block(async {
            let (_a, mut b, address, _address_book) = two().await;
            let mut dealer = tokio::net::TcpStream::connect(address).await.unwrap();
            dealer.write_all(&[greeting(), ready()].concat()).await.unwrap();
            let hello = Frame::Hello(Hello { run: 77, from: NodeId(0), to: NodeId(1), nodes: 2 });
            for frame in [hello, Frame::Letter(envelope(0, 5, 1))] {
                ping(&mut dealer).await;
                dealer.write_all(&zmtp::frame(0, &frame.encode())).await.unwrap();
            }
            assert_eq!((b.receive().await.id, b.counts().refusals()), (5, 0));
        });
    }

    #[test]
    fn a_connecting_node_answers_heartbeats_and_keeps_the_connection() {
        block(async {
            let (a, _b, _, address_book) = two().await;
            let listener = tokio::net::TcpListener::bind(ANY).await.unwrap();
            address_book.send_modify(|address_book| address_book[1] = listener.local_addr().ok());
            a.send(NodeId(1), envelope(0, 0, 1));
            let (mut router, _) = listener.accept().await.unwrap();
            router.write_all(&zmtp::handshake("ROUTER")).await.unwrap();
            ping(&mut router).await;
            a.send(NodeId(1), envelope(0, 1, 1));
            let expected = zmtp::frame(0, &Frame::Letter(envelope(0, 1, 1)).encode());
            let mut received = vec![0; expected.len()];
            router.read_exact(&mut received).await.unwrap();
            assert_eq!(received, expected);
            assert_eq!(ping(&mut router).await.len(), 9, "only the PONG should follow");
        });
    }

    async fn dealer(address: SocketAddr, identity: &str) -> DealerSocket {
        let mut options = SocketOptions::default();
        if !identity.is_empty() {
            options.peer_identity(identity.parse::<PeerIdentity>().unwrap());
        }
        let mut dealer = DealerSocket::with_options(options);
        dealer.connect(&format!("tcp://{address}")).await.unwrap();
        dealer
    }

    #[test]
    fn zeromq_peers_that_do_not_speak_our_frames_are_refused() {
        block(async {
            let (a, mut b, address, _address_book) = two().await;
            let hello =
                |run, from| Frame::Hello(Hello { run, from: NodeId(from), to: NodeId(1), nodes: 2 }).encode();
            let messages = [
                b"hello".to_vec(),
                vec![],
                hello(78, 0),
                hello(77, 5),
                Frame::Letter(envelope(0, 1, 1)).encode(),
                [hello(77, 0), Frame::Letter(envelope(0, 1, 1)).encode()].concat(),
            ];
            let mut kept = Vec::new();
            for (before, message) in messages.into_iter().enumerate() {
                let mut client = dealer(address, "").await;
                // Everything after the first invalid message is ignored, so each peer counts as one refusal.
                for _ in 0..20 {
                    let _ = client.send(ZmqMessage::from(message.clone())).await;
                }
                until_refused(&b, before as u64 + 1).await;
                kept.push(client);
            }
            // A socket of another type is refused during the handshake.
            let mut req = ReqSocket::new();
            let endpoint = format!("tcp://{address}");
            tokio::select! {
                _ = req.connect(&endpoint) => {}
                () = until_refused(&b, 7) => {}
            }
            until_refused(&b, 7).await;
            gets_through(&a, &mut b, 0).await;
        });
    }

    /// A node ignores ZeroMQ identities and distinguishes peers by connection, so two peers may share an
    /// identity.
    #[test]
    fn peers_with_the_same_identity_are_distinguished() {
        block(async {
            let (a, mut b, address, _address_book) = two().await;
            // Send only once, because a second message would arrive in place of one that is expected below.
            assert!(a.send(NodeId(1), envelope(0, 0, 10)));
            assert_eq!(b.receive().await.id, 0);
            let hello = Frame::Hello(Hello { run: 77, from: NodeId(0), to: NodeId(1), nodes: 2 }).encode();
            let mut peer = dealer(address, "same").await;
            peer.send(ZmqMessage::from(hello)).await.unwrap();
            peer.send(ZmqMessage::from(Frame::Letter(envelope(0, 500, 1)).encode())).await.unwrap();
            assert_eq!(b.receive().await.id, 500);
            // Another peer cannot impersonate the first by using its identity or guessing a connection
            // number.
            for (before, name) in ["same", "1", "2"].into_iter().enumerate() {
                let mut impersonator = dealer(address, name).await;
                impersonator
                    .send(ZmqMessage::from(Frame::Letter(envelope(0, 600, 1)).encode()))
                    .await
                    .unwrap();
                until_refused(&b, before as u64 + 1).await;
            }
            peer.send(ZmqMessage::from(Frame::Letter(envelope(0, 501, 1)).encode())).await.unwrap();
            assert_eq!(b.receive().await.id, 501);
            gets_through(&a, &mut b, 1_000).await;
        });
    }

    #[test]
    fn idle_and_excess_connections_are_closed() {
        block(async {
            let (_a, b, address, _address_book) = two().await;
            let mut idle = Vec::new();
            while b.counts().refusals() == 0 {
                idle.push(tokio::net::TcpStream::connect(address).await.unwrap());
                assert!(idle.len() < 100, "100 idle connections were accepted");
                tokio::task::yield_now().await;
            }
            // Accepted connections that send nothing are eventually closed.
            let mut first = idle.remove(0);
            first.read_to_end(&mut Vec::new()).await.ok();
        });
    }
}
