//! Tests simnet's `zmq` transport through a libzmq relay, whose ROUTER receives one node's messages and whose
//! DEALER forwards them to another node.

use crate::block_on;
use crate::libzmq::python;
use simnet::NodeId;
use simnet::local::frame::Envelope;
use simnet::local::transport::{Bound, Identity, TransportKind};
use simnet::test_kit::TIMEOUT;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};

/// A script that prints its port, then forwards every message to the address in its argument.
const RELAY: &str = "
import sys, zmq
router, dealer = (zmq.Context.instance().socket(kind) for kind in (zmq.ROUTER, zmq.DEALER))
router.rcvtimeo = 60000
print(router.bind_to_random_port('tcp://127.0.0.1'), flush=True)
dealer.connect('tcp://' + sys.argv[1])
while True:
    identity, body = router.recv_multipart()
    dealer.send(body)
";

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_interop -- --include-ignored --nocapture"]
fn messages_between_nodes_pass_through_a_libzmq_relay() {
    let python = python();
    let test = async {
        let at = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let bind = async || Bound::bind(TransportKind::Zmq, at(0)).await.expect("a free port");
        let sender = bind().await;
        let receiver = bind().await;
        let mut relay = tokio::process::Command::new(python);
        relay.args(["-c", RELAY, &receiver.address().to_string()]).stdout(Stdio::piped()).kill_on_drop(true);
        let mut relay = relay.spawn().expect("Python starts");
        let mut stdout = BufReader::new(relay.stdout.take().expect("the stream is piped")).lines();
        let port = stdout.next_line().await.expect("text").expect("a line").parse().expect("a port");

        let (_address_sender, addresses) = tokio::sync::watch::channel(vec![None, Some(at(port))]);
        let identity = |me| Identity { run: 77, me: NodeId(me), nodes: 2, life: 1 };
        let sender = sender.start(identity(0), addresses.clone());
        let mut receiver = receiver.start(identity(1), addresses);
        // Test lengths below and above the limit of ZMTP's short frames, and one that needs many reads.
        for length in (0..300).chain([1 << 20]) {
            let envelope =
                Envelope { from: NodeId(0), id: length as u64, clock: vec![0, 0], message: vec![7; length] };
            assert!(sender.send(NodeId(1), envelope.clone()));
            assert_eq!(receiver.receive().await, envelope);
        }
        assert_eq!(receiver.counts().refusals(), 0);
    };
    block_on(async { tokio::time::timeout(TIMEOUT, test).await }).expect("all messages arrive in time");
}
