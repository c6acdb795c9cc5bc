//! Tests that servers stop cleanly, and that any timeout is valid.

#![allow(clippy::disallowed_methods, reason = "the clients use blocking sockets")]

use simnet::test_kit::reserve_ports;
use sockets::datagram::Counter;
use sockets::serve::{House, Model, Running, Settings};
use sockets::stream::{read_frame, write_frame};
use sockets::udp::CountClient;
use std::io::ErrorKind;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

/// More than the buffers of a connection hold.
const REPLY_BYTES: usize = 16 << 20;

/// Returns a server without an idle timeout, and a client whose reply it has begun to send.
fn busy_server(model: Model, port: u16) -> (Running, TcpStream) {
    let mut house = House::new(Settings { patience: Duration::MAX, ..Settings::default() }, Arc::new(drop));
    house.service = Arc::new(|_| Some(vec![7; REPLY_BYTES]));
    let server = Running::on(TcpListener::bind(("127.0.0.1", port)).unwrap(), model, house).unwrap();
    let mut client = TcpStream::connect(server.address).unwrap();
    write_frame(&mut client, b"request").unwrap();
    client.peek(&mut [0]).unwrap();
    (server, client)
}

#[test]
fn finished_server_replies_and_frees_its_port() {
    let port = reserve_ports(1);
    for model in Model::ALL {
        let (server, mut client) = busy_server(model, port);
        let reader = std::thread::spawn(move || read_frame(&mut client, REPLY_BYTES));

        server.finish(Duration::MAX).unwrap();

        assert_eq!(reader.join().unwrap().unwrap().unwrap().len(), REPLY_BYTES, "{model}");
    }
}

#[test]
fn stalled_client_does_not_block() {
    for model in Model::ALL {
        let (server, _never_reads) = busy_server(model, 0);

        assert_eq!(server.finish(Duration::ZERO).unwrap_err().kind(), ErrorKind::TimedOut, "{model}");
    }
}

#[test]
fn udp_client_accepts_the_longest_timeout() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut client = CountClient::at(vec![socket.local_addr().unwrap()], Duration::MAX, 1).unwrap();
    std::thread::spawn(move || {
        let mut request = [0; 100];
        let (length, sender) = socket.recv_from(&mut request).unwrap();
        let counted = Counter::default().count(&request[..length]).unwrap();
        socket.send_to(&counted.to_bytes(), sender).unwrap();
    });

    assert_eq!(client.count(100).unwrap().total, 100);
}
