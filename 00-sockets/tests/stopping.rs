//! Tests that servers stop cleanly, and that any timeout is valid.

#![allow(clippy::disallowed_methods, reason = "the clients use blocking sockets")]

use simnet::test_kit::{TIMEOUT, reserve_ports, wait_for};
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
    client.set_read_timeout(Some(TIMEOUT)).unwrap();
    assert_eq!(
        client.peek(&mut [0]).unwrap(),
        1,
        "the {model} server has closed the connection without a reply"
    );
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
#[should_panic(expected = "did not shut down cleanly")]
fn finish_notices_a_failed_server() {
    let mut house = House::new(Settings::default(), Arc::new(drop));
    house.service = Arc::new(|_| panic!("the service has a bug"));
    let server = Running::on(TcpListener::bind("127.0.0.1:0").unwrap(), Model::Poll, house).unwrap();
    let mut client = TcpStream::connect(server.address).unwrap();
    client.set_read_timeout(Some(TIMEOUT)).unwrap();
    write_frame(&mut client, b"request").unwrap();
    assert_eq!(client.peek(&mut [0]).unwrap(), 0, "the panic closes the connection");

    let _ = server.finish(Duration::MAX);
}

#[test]
fn udp_client_accepts_the_longest_timeout() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut client = CountClient::at(vec![socket.local_addr().unwrap()], Duration::MAX, 1).unwrap();
    socket.set_nonblocking(true).unwrap();
    let counting = std::thread::spawn(move || client.count(100));

    let mut request = [0; 100];
    let (length, sender) = wait_for("the request arrives", || {
        assert!(!counting.is_finished(), "the client has ended without a reply");
        socket.recv_from(&mut request).ok()
    });
    let counted = Counter::default().count(&request[..length]).unwrap();
    socket.send_to(&counted.to_bytes(), sender).unwrap();

    wait_for("the client accepts the reply", || counting.is_finished().then_some(()));
    assert_eq!(counting.join().unwrap().unwrap().total, 100);
}
