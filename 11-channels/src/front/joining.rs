//! How a joiner takes a spare ID, and how the other nodes learn its [address](super::addresses). Provided code.
//!
//! 1. The joiner gets the node list from its **contact**, the one running node that it knows.
//! 2. It asks the listed nodes who had the ID last, and gives up if that node is still running, or if one of them
//!    [cannot reach it](super::callback).
//! 3. It sends them its own address, with a higher version.
//! 4. From then on it exchanges addresses with the registry's voters periodically, as every node does. That is how a
//!    node that has restarted learns them again.
//!
//! The IDs are not assigned by consensus, so two joiners can both pass step 2. All nodes then choose the same one, and
//! the other one stops.

use crate::front::addresses::{AddressBook, Addresses, Route, SPARE};
use crate::front::callback::{self, Member};
use crate::front::grpc::{self, CONNECTION_TIMEOUT, connect_lazy};
use simnet::NodeId;
use simnet::local::address::remote_advice;
use simnet::local::node::unix_us;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tonic::transport::Channel;

/// The pause between two exchanges of addresses with a voter.
const EXCHANGE_INTERVAL: Duration = Duration::from_millis(500);

/// The advice for a joiner whose ID another one has just taken.
const CHOOSE_ANOTHER: &str = "choose another spare ID, or stop that node";
/// The way to get more spare IDs.
const ADD_ROOM: &str =
    "stop all nodes, and start the listed ones with a larger --room (in the library, more `SPARE` entries)";

/// Returns the addresses that the node at `contact` knows.
pub(crate) async fn ask(contact: &str) -> io::Result<Addresses> {
    let failed = |why: String| {
        io::Error::other(format!(
            "cannot get the node list from {contact}: {why}; next: start the node at that address, or name any other running node as HOST:PORT{}",
            remote_advice(contact, "entry in --nodes")
        ))
    };
    let connection = connect_lazy(contact).map_err(|error| failed(error.to_string()))?;
    grpc::nodes(connection, Addresses::default()).await.map_err(|status| failed(grpc::root_cause(&status)))
}

/// Takes the spare ID `me` for the node that has `listener`, and that others reach at `address`.
pub(crate) async fn take_id(
    me: usize,
    address: &str,
    listener: &TcpListener,
    contact: &str,
) -> io::Result<AddressBook> {
    let socket = listener.local_addr()?;
    let theirs = ask(contact).await?;
    check_spare(me, address, &theirs.list)?;
    let book = AddressBook::new(me, &theirs.list, Some(theirs.voters))?;
    book.merge(&theirs);

    // Other joiners are left out, because one that is starting does not reply yet.
    let connection = connect_lazy(contact).map_err(io::Error::other)?;
    let mut members = vec![Member { address: contact.to_string(), connection }];
    for node in (0..).map(NodeId).take_while(|node| !book.is_spare(*node)) {
        members
            .extend(book.route(node).map(|Route { address, connection, .. }| Member { address, connection }));
    }
    let reachable = exchange_with_all(members, &book).await;
    callback::check_reachable(address, listener, &reachable).await?;

    // The clock keeps the version above those that the reachable nodes have forgotten in a restart.
    let mut version = unix_us();
    if let Some(holder) = book.route(book.me) {
        if holder.address != address && is_running(book.me, &holder, socket, &book).await {
            return Err(taken(&book, &holder, &suggest_other_id(socket, &book).await));
        }
        version = version.max(holder.version.saturating_add(1));
    }
    book.learn(book.me, address, version)?;

    if exchange_with_all(reachable, &book).await.is_empty() {
        return Err(io::Error::other(format!(
            "cannot join, because {contact} no longer replies; next: try again through a running node"
        )));
    }
    match book.route(book.me) {
        Some(winner) if winner.address != address => Err(taken(&book, &winner, CHOOSE_ANOTHER)),
        _ => Ok(book),
    }
}

/// Checks that `list` has the spare ID `me`, and does not have `address`.
fn check_spare(me: usize, address: &str, list: &[String]) -> io::Result<()> {
    if let Some(index) = list.iter().position(|entry| entry == address) {
        return Err(io::Error::other(format!(
            "{address} is the address of n{} in the node list; next: use another address, or start that node with the list",
            index + 1
        )));
    }
    let Some(first) = list.iter().position(|entry| entry == SPARE) else {
        return Err(io::Error::other(format!("the cluster has no spare IDs; next: {ADD_ROOM}")));
    };
    if !(first..list.len()).contains(&me) {
        return Err(io::Error::other(format!(
            "a joiner needs one of the spare IDs n{} to n{} (indexes {first} to {}), got n{}; next: use one of those or, if all are in use, {ADD_ROOM}",
            first + 1,
            list.len(),
            list.len() - 1,
            me.saturating_add(1)
        )));
    }
    Ok(())
}

/// Exchanges addresses with all `members` at once, and returns those that have replied.
async fn exchange_with_all(members: Vec<Member>, book: &AddressBook) -> Vec<Member> {
    let mut exchanges = JoinSet::new();
    for member in members {
        let book = book.clone();
        exchanges
            .spawn(async move { grpc::exchange(member.connection.clone(), &book).await.map(|_| member) });
    }
    exchanges.join_all().await.into_iter().flatten().collect()
}

/// Returns the advice for a joiner whose ID is in use: a spare ID that no running node holds, or how to get more.
async fn suggest_other_id(socket: SocketAddr, book: &AddressBook) -> String {
    let mut checks = JoinSet::new();
    for id in (0..book.list.len() as u32).map(NodeId).filter(|id| book.is_spare(*id) && *id != book.me) {
        let book = book.clone();
        checks.spawn(async move {
            match book.route(id) {
                Some(holder) if is_running(id, &holder, socket, &book).await => None,
                _ => Some(id),
            }
        });
    }
    match checks.join_all().await.into_iter().flatten().min() {
        Some(free) => format!("use the free ID n{}, or stop that node", free.0 + 1),
        None => format!("all spare IDs are in use, so stop a joiner and take its ID, or {ADD_ROOM}"),
    }
}

/// Returns whether the last `holder` of the spare `id` still runs. This node is bound to `socket`.
async fn is_running(id: NodeId, holder: &Route, socket: SocketAddr, book: &AddressBook) -> bool {
    let connecting = tokio::time::timeout(CONNECTION_TIMEOUT, TcpStream::connect(&holder.address));
    let Ok(Ok(stream)) = connecting.await else { return false };
    if leads_to(&stream, socket) {
        // The holder's address is another spelling of this node's.
        return false;
    }
    drop(stream);

    match grpc::nodes(holder.connection.clone(), Addresses::default()).await {
        // Another node may have got the address since.
        Ok(theirs) => theirs.from == id.0 && theirs.list[..] == book.list[..],
        // A process that is paused or overloaded accepts connections, but does not reply.
        Err(_) => true,
    }
}

/// Returns whether `stream` is connected to the listener that is bound to `socket` on this machine.
fn leads_to(stream: &TcpStream, socket: SocketAddr) -> bool {
    let (Ok(own), Ok(peer)) = (stream.local_addr(), stream.peer_addr()) else { return false };
    if socket.ip().is_unspecified() {
        peer.port() == socket.port() && (peer.ip().is_loopback() || peer.ip() == own.ip())
    } else {
        peer == socket
    }
}

fn taken(book: &AddressBook, holder: &Route, next: &str) -> io::Error {
    let why = format!("n{} is held by the running node at {}; next: {next}", book.me.0 + 1, holder.address);
    io::Error::new(io::ErrorKind::AlreadyExists, why)
}

/// Exchanges addresses with a voter for as long as the node runs.
pub(crate) async fn exchange_periodically(voter: Channel, book: AddressBook) {
    loop {
        // If the voter is down, the other voters pass on the same addresses.
        let _ = grpc::exchange(voter.clone(), &book).await;
        tokio::time::sleep(EXCHANGE_INTERVAL).await;
    }
}

/// Waits until a joiner at another address has taken the ID of this node, which is at `address`, and returns the error.
pub(crate) async fn wait_until_replaced(book: &AddressBook, address: &str) -> io::Error {
    let mut route = book.next_route(book.me, None).await;
    while route.address == address {
        route = book.next_route(book.me, Some(&route)).await;
    }
    taken(book, &route, CHOOSE_ANOTHER)
}
