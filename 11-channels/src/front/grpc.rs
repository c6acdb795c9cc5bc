//! The gRPC transport between nodes. Provided code.
//!
//! ```proto
//! package channels.v2;
//! service Channels {
//!   rpc Bring(stream Envelopes) returns (Nothing); // one node's messages to another, in order
//!   rpc Fetch(Ask) returns (stream Chunk);         // a large message, as fast as its receiver reads
//!   rpc Nodes(Addresses) returns (Addresses);      // exchanges the addresses that two nodes know
//!   rpc CallBack(Callback) returns (Nothing);      // checks that a joiner's address can be reached
//! }
//! message Envelopes { repeated Envelope envelopes = 1; }
//! message Envelope { uint32 from = 1; uint64 id = 2; repeated uint64 clock = 3; bytes message = 4; }
//! message Ask { uint64 key = 1; }
//! message Chunk { bytes bytes = 1; }
//! message Addresses { repeated string list = 1; repeated Joiner joiners = 2; uint32 from = 3; uint32 voters = 4; }
//! message Joiner { uint32 id = 1; string address = 2; uint64 version = 3; }
//! message Callback { string address = 1; uint64 token = 2; }
//! ```
//!
//! Envelopes are streamed without waiting for replies. Those in flight when a connection breaks may be lost.
//! This module does not retransmit them, because the [links](crate::link) do.
//!
//! The package's version rises whenever the encoding of a [`Message`](crate::message::Message) changes. Nodes of different
//! versions then refuse each other's calls, instead of misreading them.

use crate::front::addresses::{AddressBook, Addresses, Route, SPARE};
use crate::front::callback::{self, Callback};
use crate::front::long::{Offers, Source};
use crate::front::outage::Outage;
use crate::front::{incoming, joining};
use crate::pacing::BUSY_BYTES;
use simnet::NodeId;
use simnet::local::ShutdownOnDrop;
use simnet::local::frame;
use std::convert::Infallible;
use std::error::Error;
use std::future::{pending, ready};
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
use tonic::{Code, Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;

/// The capacity of each outgoing queue and of the shared incoming queue, in envelopes. Envelopes for a full
/// outgoing queue are dropped, as a network might drop them.
const QUEUE_CAPACITY: usize = 4_096;
/// The capacity of each queue, in bytes. A single envelope may be larger.
const QUEUE_BYTES: usize = 16 << 20;
/// The maximum number of envelopes in one gRPC message.
const MAX_BATCH: usize = 32;
/// The maximum size of a gRPC message. Larger ones are rejected.
const MAX_GRPC_MESSAGE_BYTES: usize = 64 << 20;
/// The HTTP/2 flow control window of a stream. A keepalive ping waits behind this many bytes, which a link of 1 Mbit/s
/// must carry within [`CONNECTION_TIMEOUT`].
const STREAM_WINDOW_BYTES: u32 = 512 << 10;
/// The delay before reconnecting to a node.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// How long a connection may be unresponsive before it is closed.
pub(crate) const CONNECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before retrying a node whose address list differs from this node's.
const MISMATCH_RETRY_DELAY: Duration = Duration::from_secs(2);

#[derive(Clone, PartialEq, prost::Message)]
struct Envelopes {
    #[prost(message, repeated, tag = "1")]
    envelopes: Vec<Envelope>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Envelope {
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

/// A piece of a large message.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Chunk {
    /// The contents of the chunk.
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) bytes: bytes::Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Nothing {}

/// An envelope in a queue. Dropping it releases its share of the queue's byte limit.
pub(crate) struct Queued {
    envelope: frame::Envelope,
    _permit: OwnedSemaphorePermit,
}

impl From<Queued> for frame::Envelope {
    fn from(queued: Queued) -> Self {
        queued.envelope
    }
}

/// The queue of envelopes for one node.
struct OutgoingQueue {
    envelopes: mpsc::Sender<Queued>,
    /// The free space in bytes.
    capacity: Arc<Semaphore>,
}

fn new_queue_capacity() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(QUEUE_BYTES))
}

/// Returns how many bytes of a queue's capacity `message` occupies.
fn queue_cost(message: &[u8]) -> u32 {
    message.len().min(QUEUE_BYTES) as u32
}

/// The gRPC service that this node offers to the others.
#[derive(Clone)]
struct NodeService {
    book: AddressBook,
    arrived: mpsc::Sender<Queued>,
    capacity: Arc<Semaphore>,
    long: Offers,
}

impl NamedService for NodeService {
    const NAME: &'static str = "channels.v2.Channels";
}

impl Service<http::Request<Body>> for NodeService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let service = self.clone();
        Box::pin(async move {
            Ok(match request.uri().path() {
                "/channels.v2.Channels/Bring" => {
                    let mut grpc =
                        Grpc::new(ProstCodec::default()).max_decoding_message_size(MAX_GRPC_MESSAGE_BYTES);
                    grpc.client_streaming(service, request).await
                }
                "/channels.v2.Channels/Fetch" => {
                    Grpc::new(ProstCodec::default()).server_streaming(service, request).await
                }
                "/channels.v2.Channels/Nodes" => {
                    Grpc::new(ProstCodec::default()).unary(service, request).await
                }
                "/channels.v2.Channels/CallBack" => {
                    Grpc::new(ProstCodec::default()).unary(CallbackService, request).await
                }
                _ => Status::unimplemented(
                    "this service has only the methods Bring, Fetch, Nodes and CallBack",
                )
                .into_http(),
            })
        })
    }
}

/// The `Bring` method, which receives a stream of envelopes.
impl ClientStreamingService<Envelopes> for NodeService {
    type Response = Nothing;
    type Future = BoxFuture<Response<Nothing>, Status>;

    fn call(&mut self, request: Request<Streaming<Envelopes>>) -> Self::Future {
        let NodeService { book, arrived, capacity, .. } = self.clone();
        let nodes = book.list.len();
        Box::pin(async move {
            let mut stream = request.into_inner();
            while let Some(Envelopes { envelopes }) = stream.message().await? {
                for Envelope { from, id, clock, message } in envelopes {
                    // A valid vector clock has one entry per node, plus one for the local program that uses
                    // the channels.
                    if from as usize >= nodes || clock.len() != nodes + 1 {
                        return Err(Status::invalid_argument(format!(
                            "this cluster has {nodes} nodes, but node {from} sent a message for a cluster of {}",
                            clock.len().saturating_sub(1)
                        )));
                    }
                    let ended = || Status::unavailable("the node has shut down");
                    let acquired = capacity.clone().acquire_many_owned(queue_cost(&message)).await;
                    let _permit = acquired.map_err(|_| ended())?;
                    let envelope = frame::Envelope { from: NodeId(from), id, clock, message };
                    arrived.send(Queued { envelope, _permit }).await.map_err(|_| ended())?;
                }
            }
            Ok(Response::new(Nothing {}))
        })
    }
}

/// The gRPC method `Fetch`, which streams a large message that this node has registered with
/// `Channels::offer`.
impl ServerStreamingService<Ask> for NodeService {
    type Response = Chunk;
    type ResponseStream = Source;
    type Future = std::future::Ready<Result<Response<Source>, Status>>;

    fn call(&mut self, request: Request<Ask>) -> Self::Future {
        ready(match self.long.take(request.get_ref().key) {
            Some(source) => Ok(Response::new(source)),
            None => Err(Status::not_found(
                "the message was already fetched or withdrawn, or its sender has restarted",
            )),
        })
    }
}

/// The gRPC method `Nodes`, which learns the caller's addresses, and returns this node's.
impl UnaryService<Addresses> for NodeService {
    type Response = Addresses;
    type Future = std::future::Ready<Result<Response<Addresses>, Status>>;

    fn call(&mut self, request: Request<Addresses>) -> Self::Future {
        self.book.merge(request.get_ref());
        ready(Ok(Response::new(self.book.to_message())))
    }
}

/// The gRPC method `CallBack`, which [checks a joiner's address](callback).
struct CallbackService;

impl UnaryService<Callback> for CallbackService {
    type Response = Nothing;
    type Future = BoxFuture<Response<Nothing>, Status>;

    fn call(&mut self, request: Request<Callback>) -> Self::Future {
        Box::pin(async { callback::serve(request.into_inner()).await.map(|()| Response::new(Nothing {})) })
    }
}

/// This node's gRPC server and its outgoing connections.
pub(crate) struct Transport {
    book: AddressBook,
    queues: Vec<OutgoingQueue>,
    tasks: tokio::task::JoinSet<()>,
}

impl Transport {
    /// Starts serving on `listener`, and returns the transport and the queue of incoming envelopes. Outgoing
    /// connections are opened on first use.
    pub(crate) fn open(
        listener: TcpListener,
        book: AddressBook,
        long: Offers,
    ) -> (Self, mpsc::Receiver<Queued>) {
        let mut tasks = tokio::task::JoinSet::new();
        let (arriving, arrived) = mpsc::channel(QUEUE_CAPACITY);
        let service =
            NodeService { book: book.clone(), arrived: arriving, capacity: new_queue_capacity(), long };

        let (accepted, inbound) = mpsc::channel(1);
        tasks.spawn(incoming::accept_loop(ShutdownOnDrop(listener), accepted));
        let server = Server::builder()
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(2 * STREAM_WINDOW_BYTES)
            .http2_keepalive_interval(Some(CONNECTION_TIMEOUT))
            .http2_keepalive_timeout(Some(CONNECTION_TIMEOUT))
            .add_service(service)
            // Only a server with a shutdown signal closes its connections when it is dropped.
            .serve_with_incoming_shutdown(ReceiverStream::new(inbound), pending());
        tasks.spawn(async {
            if let Err(error) = server.await {
                eprintln!("the node's gRPC server has failed: {error}");
            }
        });

        let mut queues = Vec::new();
        for to in (0..book.list.len() as u32).map(NodeId) {
            let (envelopes, queued) = mpsc::channel(QUEUE_CAPACITY);
            tasks.spawn(follow_route(book.clone(), to, queued));
            queues.push(OutgoingQueue { envelopes, capacity: new_queue_capacity() });
        }
        if book.has_spares() {
            for voter in (0..book.voters).map(NodeId).filter_map(|voter| book.route(voter)) {
                tasks.spawn(joining::exchange_periodically(voter.connection, book.clone()));
            }
        }
        (Transport { book, queues, tasks }, arrived)
    }

    /// Stops serving, and waits until the listener is closed.
    pub(crate) async fn close(mut self) {
        self.tasks.shutdown().await;
    }

    /// Queues an envelope for `to`, or drops it if the queue is full or the address is unknown.
    pub(crate) fn send(&self, to: NodeId, envelope: frame::Envelope) {
        if !self.book.knows(to) {
            return;
        }
        let queue = &self.queues[to.index()];
        if let Ok(_permit) = queue.capacity.clone().try_acquire_many_owned(queue_cost(&envelope.message)) {
            let _ = queue.envelopes.try_send(Queued { envelope, _permit });
        }
    }
}

/// Creates a gRPC channel to `address`, given as `HOST:PORT`. It connects on first use, and reconnects after
/// a failure.
pub(crate) fn connect_lazy(address: &str) -> Result<Channel, tonic::transport::Error> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?
        .tcp_nodelay(true)
        .connect_timeout(CONNECTION_TIMEOUT)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(2 * STREAM_WINDOW_BYTES)
        .http2_keep_alive_interval(CONNECTION_TIMEOUT)
        .keep_alive_timeout(CONNECTION_TIMEOUT);
    Ok(endpoint.connect_lazy())
}

/// Returns whether two address lists disagree about the number or the order of the nodes. A different
/// spelling of an address is allowed, unless the list has spare entries: it then identifies the cluster to its joiners.
fn lists_disagree(mine: &[String], theirs: &[String]) -> bool {
    if mine.iter().chain(theirs).any(|entry| entry == SPARE) {
        return mine != theirs;
    }
    if mine.len() != theirs.len() {
        return true;
    }
    // An address that this node lists at another position shows a different order.
    mine.iter()
        .zip(theirs)
        .any(|(my_address, their_address)| my_address != their_address && mine.contains(their_address))
}

/// Returns the warning to print if the node `to`, whose address list is `theirs`, disagrees with this node's.
fn describe_mismatch(to: NodeId, address: &str, mine: &[String], theirs: &[String]) -> Option<String> {
    if !lists_disagree(mine, theirs) {
        return None;
    }
    Some(format!(
        "n{} at {address} has a different node list, so this node sends it nothing. This node has {}, and that node has {}; next: give all nodes the same list, and the same room (--room)",
        to.0 + 1,
        mine.join(","),
        theirs.join(",")
    ))
}

/// Returns why the node `to` is not at its address, unless the reply to an exchange of addresses shows that it is.
fn describe_failure(to: NodeId, reply: &Result<Addresses, Status>, book: &AddressBook) -> Option<String> {
    match reply {
        // After a joiner has stopped, another one may use its address under a different ID.
        Ok(theirs) if book.is_spare(to) && theirs.from != to.0 => {
            Some(format!("n{} has that address", theirs.from.saturating_add(1)))
        }
        Ok(_) => None,
        Err(status) => Some(root_cause(status)),
    }
}

fn to_proto(queued: Queued) -> Envelope {
    let frame::Envelope { from, id, clock, message } = queued.envelope;
    Envelope { from: from.0, id, clock, message }
}

/// Removes the envelopes for one gRPC message from the front of `batch`, which must not be empty.
///
/// A node receives nothing of a gRPC message until all of it has arrived. The [pacing](crate::pacing) and the simulation
/// assume that envelopes arrive one by one, so only those that are small even together share a message.
fn take_message(batch: &mut Vec<Queued>) -> Envelopes {
    let mut count = 0;
    let mut bytes = 0;
    for queued in batch.iter() {
        bytes += queued.envelope.message.len();
        if count > 0 && bytes > BUSY_BYTES {
            break;
        }
        count += 1;
    }
    Envelopes { envelopes: batch.drain(..count).map(to_proto).collect() }
}

/// Sends envelopes to the latest address of the node `to`.
async fn follow_route(book: AddressBook, to: NodeId, mut envelopes: mpsc::Receiver<Queued>) {
    let mut route = book.next_route(to, None).await;
    loop {
        route = tokio::select! {
            next = book.next_route(to, Some(&route)) => next,
            () = send_loop(&route, &book, to, &mut envelopes) => return,
        };
    }
}

/// Streams envelopes to the node `to`, using one call for as long as the connection lasts.
///
/// Before each call, it compares the two nodes' address lists. If they disagree, it prints a warning and drops
/// the envelopes. It also reports an [`Outage`].
async fn send_loop(route: &Route, book: &AddressBook, to: NodeId, envelopes: &mut mpsc::Receiver<Queued>) {
    let mut batch = Vec::new();
    let mut reported_mismatch = None;
    let mut outage = Outage::new(to, &route.address);
    while envelopes.recv_many(&mut batch, MAX_BATCH).await > 0 {
        let theirs = exchange(route.connection.clone(), book).await;
        let failure = describe_failure(to, &theirs, book);
        match &failure {
            Some(reason) => outage.record_failure(reason),
            None => outage.record_success(),
        }

        if let Ok(theirs) = &theirs {
            let mismatch = describe_mismatch(to, &route.address, &book.list, &theirs.list);
            if mismatch != reported_mismatch
                && let Some(warning) = &mismatch
            {
                eprintln!("{warning}");
            }
            reported_mismatch = mismatch;
        }
        if reported_mismatch.is_some() {
            batch.clear();
            tokio::time::sleep(MISMATCH_RETRY_DELAY).await;
            continue;
        }
        if failure.is_some() {
            batch.clear();
            tokio::time::sleep(RECONNECT_DELAY).await;
            continue;
        }

        let (stream, body) = mpsc::channel(1);
        let mut grpc = tonic::client::Grpc::new(route.connection.clone());
        let mut call = tokio::spawn(async move {
            grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
            let codec = ProstCodec::<Envelopes, Nothing>::default();
            grpc.client_streaming(Request::new(ReceiverStream::new(body)), path("Bring"), codec).await
        });
        loop {
            if stream.send(take_message(&mut batch)).await.is_err() {
                break;
            }
            if !batch.is_empty() {
                continue;
            }
            tokio::select! {
                _ = &mut call => break,
                count = envelopes.recv_many(&mut batch, MAX_BATCH) => if count == 0 {
                    return;
                },
            }
        }
        batch.clear();
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

/// Asks a node to stream the large message that it has offered under `key`.
pub(crate) async fn fetch(connection: Channel, key: u64) -> Result<Streaming<Chunk>, Status> {
    let mut grpc = tonic::client::Grpc::new(connection);
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let codec = ProstCodec::<Ask, Chunk>::default();
    Ok(grpc.server_streaming(Request::new(Ask { key }), path("Fetch"), codec).await?.into_inner())
}

/// Sends this node's addresses to another node, and learns and returns that node's.
pub(crate) async fn exchange(connection: Channel, book: &AddressBook) -> Result<Addresses, Status> {
    let theirs = nodes(connection, book.to_message()).await?;
    book.merge(&theirs);
    Ok(theirs)
}

/// Calls the method `Nodes`.
pub(crate) async fn nodes(connection: Channel, mine: Addresses) -> Result<Addresses, Status> {
    unary(connection, "Nodes", mine, CONNECTION_TIMEOUT).await
}

/// Calls the method `CallBack`, which may itself wait for a whole [`CONNECTION_TIMEOUT`].
pub(crate) async fn call_back(connection: Channel, callback: Callback) -> Result<(), Status> {
    let Nothing {} = unary(connection, "CallBack", callback, 2 * CONNECTION_TIMEOUT).await?;
    Ok(())
}

async fn unary<Q, R>(
    connection: Channel,
    method: &'static str,
    request: Q,
    timeout: Duration,
) -> Result<R, Status>
where
    Q: prost::Message + 'static,
    R: prost::Message + Default + 'static,
{
    let mut grpc = tonic::client::Grpc::new(connection);
    let answer = tokio::time::timeout(timeout, async {
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        grpc.unary(Request::new(request), path(method), ProstCodec::<Q, R>::default()).await
    });
    match answer.await {
        Ok(response) => Ok(response?.into_inner()),
        Err(_) => Err(Status::deadline_exceeded(format!("no reply within {timeout:?}"))),
    }
}

/// Returns the most specific reason for a failed call, such as `Connection refused`.
pub(crate) fn root_cause(status: &Status) -> String {
    if status.code() == Code::Unimplemented {
        return format!(
            "it lacks the service {}, so it is another program or runs another release",
            NodeService::NAME
        );
    }
    let causes = std::iter::successors(status.source(), |cause| Error::source(*cause));
    causes.last().map_or_else(|| status.message().to_string(), ToString::to_string)
}

fn path(method: &'static str) -> http::uri::PathAndQuery {
    let path = format!("/{}/{method}", NodeService::NAME);
    path.parse().expect("a service name and a method name form a valid path")
}
