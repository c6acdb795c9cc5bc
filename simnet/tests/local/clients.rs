//! Programs outside the cluster: what each may take, on real sockets.

use serde::{Deserialize, Serialize};
use simnet::local::alone::{Alone, run_alone};
use simnet::local::clients::{self, Conversation, Limits, Request};
use simnet::{Cluster, Context, Message, Observe, Process};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// Longer than any step of a test takes.
const BOUND: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Words {
    /// A client wants an answer of so many bytes.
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

impl Message for Words {
    fn name(&self) -> &'static str {
        match self {
            Words::Ask { .. } => "Ask",
            Words::Answer { .. } => "Answer",
            Words::Gone { .. } => "Gone",
        }
    }
}

/// Answers what it is asked, and reports each connection that has ended, with the bytes that it has made for all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Server {
    made: u64,
    /// Requests for [`SLOW`] bytes wait for one of [`FAST`] bytes: from then on, all are answered at once.
    slow: Vec<u64>,
    is_fast: bool,
}

const SLOW: u32 = 30_000_001;
const FAST: u32 = 17;

impl Process for Server {
    type Message = Words;
    type Timer = ();
    type Output = (u64, u64);

    fn receive(&mut self, from: simnet::NodeId, message: Words, ctx: &mut Context<'_, Self>) {
        match message {
            // 13 gets no answer.
            Words::Ask { length: 13, .. } | Words::Answer { .. } => {}
            Words::Ask { connection, length: SLOW } if !self.is_fast => self.slow.push(connection),
            Words::Ask { connection, length } => {
                if length == FAST {
                    self.is_fast = true;
                    for connection in self.slow.drain(..) {
                        ctx.send(from, Words::Answer { connection, length: SLOW });
                    }
                }
                self.made += u64::from(length);
                ctx.send(from, Words::Answer { connection, length });
            }
            Words::Gone { connection } => ctx.output((connection, self.made)),
        }
    }
}

impl Observe for Server {
    type View = u64;
    fn view(&self) -> u64 {
        self.made
    }
}

/// A request is the length of its answer, 4 bytes.
struct Lengths(u64);

impl Conversation for Lengths {
    type Message = Words;

    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<Words>>, String> {
        let Some(length) = bytes.first_chunk() else { return Ok(None) };
        let length = u32::from_be_bytes(*length);
        let request = Request::new(4, Words::Ask { connection: self.0, length });
        Ok(Some(request.with_answer(length as usize)))
    }

    fn gone(self) -> Option<Words> {
        Some(Words::Gone { connection: self.0 })
    }
}

/// Runs a server with these limits while the test speaks to it. The test also gets the ends of connections.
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
            if let Words::Answer { connection, length } = message {
                clients.answer(connection, |bytes| bytes.resize(bytes.len() + length as usize, 7));
            }
        },
    );
    let (ended, ends) = mpsc::unbounded_channel();
    let tell = |news: simnet::local::node::News<'_, _>| {
        if let simnet::local::node::News::Output(end) = news {
            let _ = ended.send(*end);
        }
    };
    let test = async { timeout(BOUND, test(address, ends)).await.expect("the test ends in time") };
    run_alone(&cluster, Alone::default(), gateway, tell, test).await.unwrap();
}

async fn asked(address: SocketAddr, lengths: &[u32]) -> TcpStream {
    let mut client = TcpStream::connect(address).await.unwrap();
    let bytes: Vec<u8> = lengths.iter().flat_map(|length| length.to_be_bytes()).collect();
    client.write_all(&bytes).await.unwrap();
    client
}

async fn reads(client: &mut TcpStream, length: u32) {
    let mut answer = vec![0; length as usize];
    client.read_exact(&mut answer).await.unwrap();
}

/// Whether the server has closed the connection: nothing more comes.
async fn is_closed(client: &mut TcpStream) -> bool {
    matches!(client.read(&mut [0; 1]).await, Ok(0) | Err(_))
}

#[tokio::test]
async fn client_that_reads_nothing_costs_little_and_loses_its_connection() {
    let limits = Limits { unread: 200_000, stalled: Duration::from_millis(300), ..Limits::default() };
    with_server(limits, |address, mut ends| async move {
        // 200 MB, far more than the system keeps for a socket.
        let lazy = asked(address, &[100_000; 2_000]).await;
        let mut other = asked(address, &[5]).await;
        reads(&mut other, 5).await;
        let (connection, made) = ends.recv().await.unwrap();
        assert_eq!(connection, 0);
        assert!(made < 100_000_000, "made {made} bytes of answers that nobody reads");
        drop(lazy);
    })
    .await;
}

#[tokio::test]
async fn client_that_reads_gets_every_answer_however_many_it_asks_for() {
    let limits = Limits { unread: 10_000, ..Limits::default() };
    with_server(limits, |address, _ends| async move {
        // Some are longer than the limit: one at a time may be.
        let lengths: Vec<u32> = (0..500).map(|number| number * 100).collect();
        let mut client = asked(address, &lengths).await;
        reads(&mut client, lengths.iter().sum()).await;
    })
    .await;
}

#[tokio::test]
async fn silent_connections_keep_an_address_out_for_a_short_time_only() {
    let first_request = Duration::from_millis(300);
    let limits = Limits { from_one_address: 2, first_request, ..Limits::default() };
    with_server(limits, |address, mut ends| async move {
        let mut silent = [asked(address, &[]).await, asked(address, &[]).await];
        assert!(is_closed(&mut asked(address, &[]).await).await, "one more is closed at once");
        for one in &mut silent {
            assert!(is_closed(one).await);
            ends.recv().await.unwrap();
        }
        let mut client = asked(address, &[5]).await;
        reads(&mut client, 5).await;
    })
    .await;
}

#[tokio::test]
async fn one_connection_too_many_is_closed_and_the_others_are_served() {
    with_server(Limits { connections: 2, ..Limits::default() }, |address, _ends| async move {
        let mut clients = [asked(address, &[5]).await, asked(address, &[5]).await];
        for client in &mut clients {
            reads(client, 5).await;
        }
        assert!(is_closed(&mut asked(address, &[]).await).await);
        for client in &mut clients {
            client.write_all(&6_u32.to_be_bytes()).await.unwrap();
            reads(client, 6).await;
        }
    })
    .await;
}

#[tokio::test]
async fn client_that_has_said_its_last_word_still_gets_its_answers() {
    with_server(Limits::default(), |address, _ends| async move {
        let mut client = asked(address, &[100_000; 20]).await;
        client.shutdown().await.unwrap();
        reads(&mut client, 2_000_000).await;
        assert!(is_closed(&mut client).await);
    })
    .await;
}

#[tokio::test]
async fn clients_that_read_nothing_make_room_for_those_that_do() {
    let limits = Limits { unread: 30_000_000, all: 60_000_000, ..Limits::default() };
    with_server(limits, |address, mut ends| async move {
        // Each answer is longer than the system keeps for a socket.
        let lazy = [asked(address, &[30_000_000]).await, asked(address, &[30_000_000]).await];
        let mut client = asked(address, &[30_000_000]).await;
        reads(&mut client, 30_000_000).await;
        ends.recv().await.unwrap();
        drop(lazy);
    })
    .await;
}

#[tokio::test]
async fn clients_that_wait_for_a_slow_service_keep_their_connections() {
    let limits = Limits { unread: 32_000_000, all: 64_000_000, ..Limits::default() };
    with_server(limits, |address, _ends| async move {
        // There is room for two of these answers.
        let mut clients = Vec::new();
        for _ in 0..4 {
            clients.push(asked(address, &[SLOW]).await);
        }
        // Longer than a client may leave its answers unread while others need the room.
        sleep(Duration::from_millis(1_500)).await;
        reads(&mut asked(address, &[FAST]).await, FAST).await;
        let reading =
            clients.into_iter().map(|mut client| tokio::spawn(async move { reads(&mut client, SLOW).await }));
        for client in reading.collect::<Vec<_>>() {
            client.await.expect("each client gets its answer");
        }
    })
    .await;
}

#[test]
fn limit_of_open_files_leaves_some_for_the_node() {
    let open = rustix_limit();
    assert!(Limits::default().connections + clients::KEPT_DESCRIPTORS.min(open / 2) <= open);
}

/// The limit of open files, as the shell tells it.
fn rustix_limit() -> usize {
    let told = std::process::Command::new("sh").args(["-c", "ulimit -n"]).output().unwrap();
    String::from_utf8_lossy(&told.stdout).trim().parse().unwrap_or(usize::MAX)
}
