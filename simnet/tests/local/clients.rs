//! Tests of the limits on external clients, over real sockets.

use serde::{Deserialize, Serialize};
use simnet::local::clients::{self, Conversation, Limits, Request};
use simnet::local::standalone::{Standalone, run_standalone};
use simnet::{Cluster, Context, Message, Observe, Process};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// A timeout that no passing test reaches.
const TEST_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum TestMessage {
    /// A request for a response of `length` bytes.
    Ask {
        connection: u64,
        length: u32,
    },
    Answer {
        connection: u64,
        length: u32,
    },
    Gone {
        connection: u64,
    },
}

impl Message for TestMessage {
    fn name(&self) -> &'static str {
        match self {
            TestMessage::Ask { .. } => "Ask",
            TestMessage::Answer { .. } => "Answer",
            TestMessage::Gone { .. } => "Gone",
        }
    }
}

/// Answers requests. When a connection closes, outputs its ID and the total response bytes produced so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Server {
    produced: u64,
    /// Connections whose request for [`SLOW`] bytes is deferred until a request for [`FAST`] bytes arrives.
    /// After that, nothing is deferred.
    slow: Vec<u64>,
    is_fast: bool,
}

const SLOW: u32 = 30_000_001;
const FAST: u32 = 17;

impl Process for Server {
    type Message = TestMessage;
    type Timer = ();
    type Output = (u64, u64);

    fn receive(&mut self, from: simnet::NodeId, message: TestMessage, ctx: &mut Context<'_, Self>) {
        match message {
            // A request for 13 bytes is never answered.
            TestMessage::Ask { length: 13, .. } | TestMessage::Answer { .. } => {}
            TestMessage::Ask { connection, length: SLOW } if !self.is_fast => self.slow.push(connection),
            TestMessage::Ask { connection, length } => {
                if length == FAST {
                    self.is_fast = true;
                    for connection in self.slow.drain(..) {
                        ctx.send(from, TestMessage::Answer { connection, length: SLOW });
                    }
                }
                self.produced += u64::from(length);
                ctx.send(from, TestMessage::Answer { connection, length });
            }
            TestMessage::Gone { connection } => ctx.output((connection, self.produced)),
        }
    }
}

impl Observe for Server {
    type View = u64;
    fn view(&self) -> u64 {
        self.produced
    }
}

/// A protocol in which each request is the desired response length, as 4 bytes.
struct Lengths(u64);

impl Conversation for Lengths {
    type Message = TestMessage;

    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<TestMessage>>, String> {
        let Some(length) = bytes.first_chunk() else { return Ok(None) };
        let length = u32::from_be_bytes(*length);
        let request = Request::new(4, TestMessage::Ask { connection: self.0, length });
        Ok(Some(request.with_answer(length as usize)))
    }

    fn gone(self) -> Option<TestMessage> {
        Some(TestMessage::Gone { connection: self.0 })
    }
}

/// Runs `test` against a server with these limits. The test receives the server's address and its outputs.
async fn with_server<F: Future<Output = ()>>(
    limits: Limits,
    test: impl FnOnce(SocketAddr, mpsc::UnboundedReceiver<(u64, u64)>) -> F,
) {
    let mut cluster = Cluster::new();
    cluster.node("server", Server::default);
    let outside = cluster.outsider("outside");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (gateway, _) = clients::open(
        listener,
        outside,
        limits,
        |number, _| Lengths(number),
        |clients, message| {
            if let TestMessage::Answer { connection, length } = message {
                clients.answer(connection, |bytes| bytes.resize(bytes.len() + length as usize, 7));
            }
        },
    );
    let (ended, ends) = mpsc::unbounded_channel();
    let on_notification = |notification: simnet::local::node::Notification<'_, _>| {
        if let simnet::local::node::Notification::Output(end) = notification {
            let _ = ended.send(*end);
        }
    };
    let test = async { timeout(TEST_TIMEOUT, test(address, ends)).await.expect("the test ends in time") };
    run_standalone(&cluster, Standalone::default(), gateway, on_notification, test).await.unwrap();
}

async fn connect_and_request(address: SocketAddr, lengths: &[u32]) -> TcpStream {
    let mut client = TcpStream::connect(address).await.unwrap();
    let bytes: Vec<u8> = lengths.iter().flat_map(|length| length.to_be_bytes()).collect();
    client.write_all(&bytes).await.unwrap();
    client
}

async fn read_response(client: &mut TcpStream, length: u32) {
    let mut answer = vec![0; length as usize];
    client.read_exact(&mut answer).await.unwrap();
}

/// Returns whether the server has closed the connection without sending more data.
async fn is_closed(client: &mut TcpStream) -> bool {
    matches!(client.read(&mut [0; 1]).await, Ok(0) | Err(_))
}

#[tokio::test]
async fn client_that_never_reads_uses_bounded_memory_and_is_disconnected() {
    let limits = Limits { unread: 200_000, stalled: Duration::from_millis(300), ..Limits::default() };
    with_server(limits, |address, mut ends| async move {
        // Request 200 MB, far more than the socket buffers hold.
        let lazy = connect_and_request(address, &[100_000; 2_000]).await;
        let mut other = connect_and_request(address, &[5]).await;
        read_response(&mut other, 5).await;
        let (connection, produced) = ends.recv().await.unwrap();
        assert_eq!(connection, 0);
        assert!(produced < 100_000_000, "produced {produced} bytes for a client that does not read");
        drop(lazy);
    })
    .await;
}

#[tokio::test]
async fn client_that_reads_gets_every_answer_however_many_it_asks_for() {
    let limits = Limits { unread: 10_000, ..Limits::default() };
    with_server(limits, |address, _ends| async move {
        // Some responses exceed the limit, which is allowed for one at a time.
        let lengths: Vec<u32> = (0..500).map(|number| number * 100).collect();
        let mut client = connect_and_request(address, &lengths).await;
        read_response(&mut client, lengths.iter().sum()).await;
    })
    .await;
}

#[tokio::test]
async fn idle_connections_time_out_and_free_the_per_address_limit() {
    let first_request = Duration::from_millis(300);
    let limits = Limits { from_one_address: 2, first_request, ..Limits::default() };
    with_server(limits, |address, mut ends| async move {
        let mut silent = [connect_and_request(address, &[]).await, connect_and_request(address, &[]).await];
        assert!(
            is_closed(&mut connect_and_request(address, &[]).await).await,
            "the third connection exceeds the limit"
        );
        for one in &mut silent {
            assert!(is_closed(one).await);
            ends.recv().await.unwrap();
        }
        let mut client = connect_and_request(address, &[5]).await;
        read_response(&mut client, 5).await;
    })
    .await;
}

#[tokio::test]
async fn one_connection_too_many_is_closed_and_the_others_are_served() {
    with_server(Limits { connections: 2, ..Limits::default() }, |address, _ends| async move {
        let mut clients =
            [connect_and_request(address, &[5]).await, connect_and_request(address, &[5]).await];
        for client in &mut clients {
            read_response(client, 5).await;
        }
        assert!(is_closed(&mut connect_and_request(address, &[]).await).await);
        for client in &mut clients {
            client.write_all(&6_u32.to_be_bytes()).await.unwrap();
            read_response(client, 6).await;
        }
    })
    .await;
}

#[tokio::test]
async fn half_closed_client_still_gets_its_responses() {
    with_server(Limits::default(), |address, _ends| async move {
        let mut client = connect_and_request(address, &[100_000; 20]).await;
        client.shutdown().await.unwrap();
        read_response(&mut client, 2_000_000).await;
        assert!(is_closed(&mut client).await);
    })
    .await;
}

#[tokio::test]
async fn stalled_clients_are_disconnected_to_free_memory_for_others() {
    let limits = Limits { unread: 30_000_000, all: 60_000_000, ..Limits::default() };
    with_server(limits, |address, mut ends| async move {
        // Each response is larger than the socket buffers.
        let lazy = [
            connect_and_request(address, &[30_000_000]).await,
            connect_and_request(address, &[30_000_000]).await,
        ];
        let mut client = connect_and_request(address, &[30_000_000]).await;
        read_response(&mut client, 30_000_000).await;
        ends.recv().await.unwrap();
        drop(lazy);
    })
    .await;
}

#[tokio::test]
async fn clients_that_wait_for_a_slow_service_keep_their_connections() {
    let limits = Limits { unread: 32_000_000, all: 64_000_000, ..Limits::default() };
    with_server(limits, |address, _ends| async move {
        // The total limit fits two of these responses.
        let mut clients = Vec::new();
        for _ in 0..4 {
            clients.push(connect_and_request(address, &[SLOW]).await);
        }
        // Wait longer than the timeout after which a stalled client is disconnected.
        sleep(Duration::from_millis(1_500)).await;
        read_response(&mut connect_and_request(address, &[FAST]).await, FAST).await;
        let reading = clients
            .into_iter()
            .map(|mut client| tokio::spawn(async move { read_response(&mut client, SLOW).await }));
        for client in reading.collect::<Vec<_>>() {
            client.await.expect("each client gets its answer");
        }
    })
    .await;
}

#[test]
fn default_connection_limit_reserves_file_descriptors_for_the_node() {
    let open = open_file_limit();
    assert!(Limits::default().connections + clients::RESERVED_DESCRIPTORS.min(open / 2) <= open);
}

/// Returns the open file limit, as reported by `ulimit -n`.
fn open_file_limit() -> usize {
    let output = std::process::Command::new("sh").args(["-c", "ulimit -n"]).output().unwrap();
    String::from_utf8_lossy(&output.stdout).trim().parse().unwrap_or(usize::MAX)
}
