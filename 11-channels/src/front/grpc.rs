//! The wire between programs, by gRPC. Given whole.
//!
//! ```proto
//! service Channels {
//!   rpc Bring(stream Letters) returns (Nothing);   // what a node has to say to another, in order
//!   rpc Fetch(Ask) returns (stream Chunk);         // a long message, as fast as its receiver reads
//!   rpc Nodes(Nothing) returns (Addresses);        // the list of all nodes, for one that knows only this one
//! }
//! message Letters { repeated Letter letters = 1; }
//! message Letter { uint32 from = 1; uint64 id = 2; repeated uint64 clock = 3; bytes message = 4; }
//! message Ask { uint64 key = 1; }
//! message Chunk { bytes bytes = 1; }
//! message Addresses { repeated string addresses = 1; }
//! ```
//!
//! A node waits for no answer to a letter: the next one follows at once. Letters under way on a broken connection may be lost, and are not sent again
//! here: the [links](crate::link) do that.

use crate::front::incoming;
use crate::front::long::{Long, Source};
use simnet::NodeId;
use simnet::local::frame;
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::server::{ClientStreamingService, Grpc, NamedService, ServerStreamingService, UnaryService};
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;

/// The most letters that wait to be sent to a node, and that wait to be handled, from all nodes. Later ones are dropped, as a network may do.
const QUEUE: usize = 4_096;
/// The most bytes of these letters. A single one may be longer.
const QUEUE_BYTES: usize = 16 << 20;
/// The most letters of one gRPC message, where many wait.
const BATCH: usize = 32;
/// The longest gRPC message. One that would be longer is refused.
const LONGEST: usize = 64 << 20;
/// The bytes that a stream may have under way.
const WINDOW: u32 = 4 << 20;
/// The pause before a node that did not answer is tried again.
const PAUSE: Duration = Duration::from_millis(100);
/// A connection is given up after this time without an answer.
pub(crate) const SILENCE: Duration = Duration::from_secs(5);
/// The pause before a node with another list of nodes is asked again.
const LONG_PAUSE: Duration = Duration::from_secs(2);

#[derive(Clone, PartialEq, prost::Message)]
struct Letters {
    #[prost(message, repeated, tag = "1")]
    letters: Vec<Letter>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Letter {
    #[prost(uint32, tag = "1")]
    from: u32,
    #[prost(uint64, tag = "2")]
    id: u64,
    #[prost(uint64, repeated, tag = "3")]
    clock: Vec<u64>,
    #[prost(bytes = "vec", tag = "4")]
    message: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Ask {
    #[prost(uint64, tag = "1")]
    key: u64,
}

/// A piece of a long message.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Chunk {
    /// Its bytes.
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) bytes: bytes::Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Addresses {
    #[prost(string, repeated, tag = "1")]
    addresses: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Nothing {}

/// A letter in a queue, with its room.
pub(crate) struct Queued {
    letter: frame::Letter,
    _room: OwnedSemaphorePermit,
}

impl From<Queued> for frame::Letter {
    fn from(queued: Queued) -> Self {
        queued.letter
    }
}

/// The room that a letter of so many bytes takes in a queue.
fn room_of(message: &[u8]) -> u32 {
    message.len().min(QUEUE_BYTES) as u32
}

/// The service that this node offers to the others.
#[derive(Clone)]
struct Served {
    nodes: Arc<[String]>,
    arrived: mpsc::Sender<Queued>,
    room: Arc<Semaphore>,
    long: Long,
}

impl NamedService for Served {
    const NAME: &'static str = "channels.Channels";
}

impl Service<http::Request<Body>> for Served {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let served = self.clone();
        Box::pin(async move {
            Ok(match request.uri().path() {
                "/channels.Channels/Bring" => {
                    let mut grpc = Grpc::new(ProstCodec::default()).max_decoding_message_size(LONGEST);
                    grpc.client_streaming(served, request).await
                }
                "/channels.Channels/Fetch" => {
                    Grpc::new(ProstCodec::default()).server_streaming(served, request).await
                }
                "/channels.Channels/Nodes" => Grpc::new(ProstCodec::default()).unary(served, request).await,
                _ => Status::unimplemented("the service has Bring, Fetch and Nodes").into_http(),
            })
        })
    }
}

/// `Bring`.
impl ClientStreamingService<Letters> for Served {
    type Response = Nothing;
    type Future = BoxFuture<Response<Nothing>, Status>;

    fn call(&mut self, request: Request<Streaming<Letters>>) -> Self::Future {
        let Served { nodes, arrived, room, .. } = self.clone();
        let nodes = nodes.len();
        Box::pin(async move {
            let mut stream = request.into_inner();
            while let Some(Letters { letters }) = stream.message().await? {
                for Letter { from, id, clock, message } in letters {
                    // The program behind a node has a place in the clock, too.
                    if from as usize >= nodes || clock.len() != nodes + 1 {
                        return Err(Status::invalid_argument(format!(
                            "the cluster has {nodes} nodes, got a letter of node {from} that knows of {}",
                            clock.len().saturating_sub(1)
                        )));
                    }
                    let ended = || Status::unavailable("the node has ended");
                    let room = room.clone().acquire_many_owned(room_of(&message)).await;
                    let _room = room.map_err(|_| ended())?;
                    let letter = frame::Letter { from: NodeId(from), id, clock, message };
                    arrived.send(Queued { letter, _room }).await.map_err(|_| ended())?;
                }
            }
            Ok(Response::new(Nothing {}))
        })
    }
}

/// `Fetch`.
impl ServerStreamingService<Ask> for Served {
    type Response = Chunk;
    type ResponseStream = Source;
    type Future = std::future::Ready<Result<Response<Source>, Status>>;

    fn call(&mut self, request: Request<Ask>) -> Self::Future {
        let source = self.long.take(request.into_inner().key);
        ready(source.map(Response::new).ok_or_else(|| {
            Status::not_found("the message was fetched before, or its sender has started again")
        }))
    }
}

/// `Nodes`.
impl UnaryService<Nothing> for Served {
    type Response = Addresses;
    type Future = std::future::Ready<Result<Response<Addresses>, Status>>;

    fn call(&mut self, _: Request<Nothing>) -> Self::Future {
        ready(Ok(Response::new(Addresses { addresses: self.nodes.to_vec() })))
    }
}

/// This node's connections.
pub(crate) struct Wire {
    queues: Vec<(mpsc::Sender<Queued>, Arc<Semaphore>)>,
    _tasks: tokio::task::JoinSet<()>,
}

impl Wire {
    /// Listens, and connects to another node when there is a letter for it. Also returns the letters that arrive.
    pub(crate) fn open(
        listener: TcpListener,
        nodes: &[String],
        lines: &[Channel],
        long: Long,
    ) -> (Self, mpsc::Receiver<Queued>) {
        let mut tasks = tokio::task::JoinSet::new();
        let (arriving, arrived) = mpsc::channel(QUEUE);
        let room = || Arc::new(Semaphore::new(QUEUE_BYTES));
        let nodes: Arc<[String]> = nodes.into();
        let served = Served { nodes: nodes.clone(), arrived: arriving, room: room(), long };
        let (greeted, connections) = mpsc::channel(1);
        tasks.spawn(incoming::take(listener, greeted));
        let server = Server::builder()
            .initial_stream_window_size(WINDOW)
            .initial_connection_window_size(2 * WINDOW)
            .http2_keepalive_interval(Some(SILENCE))
            .http2_keepalive_timeout(Some(SILENCE))
            .add_service(served)
            .serve_with_incoming(ReceiverStream::new(connections));
        tasks.spawn(async {
            if let Err(error) = server.await {
                eprintln!("the node hears nobody any more: {error}");
            }
        });
        let queues = lines.iter().enumerate().map(|(to, line)| {
            let (queue, letters) = mpsc::channel(QUEUE);
            tasks.spawn(bring(line.clone(), nodes.clone(), to, letters));
            (queue, room())
        });
        (Wire { queues: queues.collect(), _tasks: tasks }, arrived)
    }

    /// Sends a letter, unless too many wait.
    pub(crate) fn send(&self, to: NodeId, letter: frame::Letter) {
        let (queue, room) = &self.queues[to.index()];
        if let Ok(_room) = room.clone().try_acquire_many_owned(room_of(&letter.message)) {
            let _ = queue.try_send(Queued { letter, _room });
        }
    }
}

/// A line to the node at `address`, which is a host and a port. It connects when it is used, and again when the connection breaks.
pub(crate) fn line(address: &str) -> Result<Channel, tonic::transport::Error> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?
        .tcp_nodelay(true)
        .connect_timeout(SILENCE)
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(2 * WINDOW)
        .http2_keep_alive_interval(SILENCE)
        .keep_alive_timeout(SILENCE);
    Ok(endpoint.connect_lazy())
}

/// Whether two nodes have different ideas of which node is which. One may write a node's address in another way.
fn differs(mine: &[String], theirs: &[String]) -> bool {
    let is_elsewhere = |(place, address)| mine.get(place) != Some(address) && mine.contains(address);
    mine.len() != theirs.len() || theirs.iter().enumerate().any(is_elsewhere)
}

fn on_the_wire(queued: Queued) -> Letter {
    let frame::Letter { from, id, clock, message } = queued.letter;
    Letter { from: from.0, id, clock, message }
}

/// Brings letters to the node `to`, in one call as long as its connection lasts.
async fn bring(line: Channel, nodes: Arc<[String]>, to: usize, mut letters: mpsc::Receiver<Queued>) {
    let (mut batch, mut refusal) = (Vec::new(), None);
    while letters.recv_many(&mut batch, BATCH).await > 0 {
        if let Ok(theirs) = self::nodes(line.clone()).await {
            let said = differs(&nodes, &theirs).then(|| {
                format!(
                    "n{} at {} has another list of nodes, so this node tells it nothing. All nodes must have the same list: this one has {}, that one {}",
                    to + 1, nodes[to], nodes.join(","), theirs.join(",")
                )
            });
            if said != refusal {
                said.iter().for_each(|said| eprintln!("{said}"));
                refusal = said;
            }
        }
        if refusal.is_some() {
            batch.clear();
            tokio::time::sleep(LONG_PAUSE).await;
            continue;
        }
        let (stream, body) = mpsc::channel(1);
        let mut grpc = tonic::client::Grpc::new(line.clone());
        let mut call = tokio::spawn(async move {
            grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
            let codec = ProstCodec::<Letters, Nothing>::default();
            grpc.client_streaming(Request::new(ReceiverStream::new(body)), path("Bring"), codec).await
        });
        while stream.send(Letters { letters: batch.drain(..).map(on_the_wire).collect() }).await.is_ok() {
            tokio::select! {
                _ = &mut call => break,
                count = letters.recv_many(&mut batch, BATCH) => if count == 0 {
                    return;
                },
            }
        }
        batch.clear();
        tokio::time::sleep(PAUSE).await;
    }
}

/// Asks a node for a long message.
pub(crate) async fn fetch(line: Channel, key: u64) -> Result<Streaming<Chunk>, Status> {
    let mut grpc = tonic::client::Grpc::new(line);
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let codec = ProstCodec::<Ask, Chunk>::default();
    Ok(grpc.server_streaming(Request::new(Ask { key }), path("Fetch"), codec).await?.into_inner())
}

/// Asks a node for the list of all nodes.
pub(crate) async fn nodes(line: Channel) -> Result<Vec<String>, Status> {
    let mut grpc = tonic::client::Grpc::new(line);
    let answer = tokio::time::timeout(SILENCE, async {
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let codec = ProstCodec::<Nothing, Addresses>::default();
        grpc.unary(Request::new(Nothing {}), path("Nodes"), codec).await
    });
    let silent = |_| Status::deadline_exceeded(format!("no answer within {SILENCE:?}"));
    Ok(answer.await.map_err(silent)??.into_inner().addresses)
}

fn path(method: &'static str) -> http::uri::PathAndQuery {
    let path = format!("/{}/{method}", Served::NAME);
    path.parse().expect("a service and a method are a path")
}
