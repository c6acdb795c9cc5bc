//! Checks that the running nodes can reach a joiner, before it takes an ID. Provided code.
//!
//! The joiner sends its address and a token to each node. The node connects to that address and sends the token back,
//! and the joiner confirms it. A connection alone would prove nothing, because an address such as `127.0.0.1:7301` can
//! lead to another program on the node's own machine.

use crate::front::grpc::{self, CONNECTION_TIMEOUT};
use simnet::local::clients::accept;
use simnet::local::node::unix_us;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// A joiner's request to be called back.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Callback {
    #[prost(string, tag = "1")]
    address: String,
    #[prost(uint64, tag = "2")]
    token: u64,
}

/// A running node that a joiner has asked.
pub(crate) struct Member {
    pub(crate) address: String,
    pub(crate) connection: Channel,
}

/// Refuses a joiner's address that names all interfaces, because the other nodes would connect to themselves.
pub(crate) fn check_specific(address: &str) -> io::Result<()> {
    if address.parse::<SocketAddr>().is_ok_and(|socket| socket.ip().is_unspecified()) {
        return Err(io::Error::other(format!(
            "a joiner needs an address that the other nodes can reach, got {address}; next: use this machine's IP address or host name"
        )));
    }
    Ok(())
}

/// Fails if one of the `members` reports that `address` does not lead to `listener`. A member that does not reply
/// reports nothing.
pub(crate) async fn check_reachable(
    address: &str,
    listener: &TcpListener,
    members: &[Member],
) -> io::Result<()> {
    let token = unix_us();
    let mut calls = JoinSet::new();
    for member in members {
        let call =
            grpc::call_back(member.connection.clone(), Callback { address: address.to_string(), token });
        let member = member.address.clone();
        calls.spawn(async move { (member, call.await) });
    }

    let mut confirmations = JoinSet::new();
    loop {
        tokio::select! {
            (stream, _) = accept(listener) => {
                confirmations.spawn(confirm(stream, token));
            }
            call = calls.join_next() => match call.transpose()? {
                None => return Ok(()),
                Some((member, Err(status))) if status.code() == Code::FailedPrecondition => {
                    return Err(io::Error::other(format!(
                        "the node at {member} cannot reach this node at {address}: {}; next: listen on an address of this machine that all nodes can reach, and allow its port in the firewall; a machine behind NAT has no such address",
                        status.message()
                    )));
                }
                Some(_) => {}
            },
        }
    }
}

/// Answers with the token's complement, if the token arrives on `stream`.
async fn confirm(mut stream: TcpStream, token: u64) -> io::Result<()> {
    if stream.read_u64().await? == token {
        stream.write_u64(!token).await?;
    }
    Ok(())
}

/// Serves a joiner's request: connects to its address, and checks that the joiner is there.
pub(crate) async fn serve(Callback { address, token }: Callback) -> Result<(), Status> {
    let exchange = async {
        let mut stream = TcpStream::connect(&address).await.map_err(|error| error.to_string())?;
        let _ = stream.write_u64(token).await;
        match stream.read_u64().await {
            Ok(answer) if answer == !token => Ok(()),
            _ => Err("from there, that address leads to another program".to_string()),
        }
    };
    let result = timeout(CONNECTION_TIMEOUT, exchange).await;
    result
        .unwrap_or_else(|_| Err(format!("no reply within {CONNECTION_TIMEOUT:?}")))
        .map_err(Status::failed_precondition)
}
