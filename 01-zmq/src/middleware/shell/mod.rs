//! Runs the middleware's state machines over ZeroMQ sockets: DEALER and ROUTER for the discovery service, and
//! XPUB and SUB for publications. Provided code.

mod discovery;
mod participant;

pub use discovery::DiscoveryServer;
pub use participant::{Sockets, run_participant};

use super::message::Endpoint;
use crate::endpoint::EndpointError;
use crate::relay::{Inbound, outbound};
use simnet::local::address::remote_advice;
use std::time::Duration;
use zeromq::{Socket, ZmqError};

/// Why one of the middleware's programs failed. Each error prints as one line.
#[derive(Debug, thiserror::Error)]
pub enum ShellError {
    /// The port is in use, or the address does not belong to this machine.
    #[error(
        "could not listen on {0}: {1}; choose another address with -a or another port with -p (0 picks a free one)"
    )]
    Bind(Endpoint, String),
    /// The discovery service does not respond.
    #[error(
        "could not reach the discovery service at {0}: {1}; start `zmq middleware discovery` there, or pass its address with -d{advice}",
        advice = remote_advice(.0, "-a")
    )]
    NoDiscovery(Endpoint, String),
    /// The connection to the discovery service was lost.
    #[error("the discovery service at {0} disconnected before the run had finished")]
    DiscoveryGone(Endpoint),
    /// A publisher or the broker does not respond at the address that it registered.
    #[error(
        "could not subscribe at {0}: {1}; start that program with an address (-a) that the others can reach, and not behind NAT or a firewall"
    )]
    NoPublisher(Endpoint, String),
    /// A subscriber has stopped reading.
    #[error("a subscriber has read nothing for {0:?}, and is blocking all others")]
    SlowSubscriber(Duration),
    /// The discovery service rejected a request or aborted the run.
    #[error("the discovery service refused: {0}")]
    Refused(String),
    /// The time limit of the run expired.
    #[error("not finished within {within:?}; still waiting for {what}")]
    TimedOut {
        /// The time limit.
        within: Duration,
        /// What the program was still waiting for.
        what: String,
    },
    /// A participant disconnected before the run had finished.
    #[error("{0}")]
    Failed(String),
    /// A socket failed.
    #[error("a socket has failed: {0}")]
    Socket(#[from] ZmqError),
}

/// Binds a socket behind a relay that validates what peers send. Also returns the actual port, in
/// case the endpoint's is 0.
async fn bind(socket: &mut impl Socket, endpoint: &Endpoint) -> Result<(Inbound, u16), ShellError> {
    let inbound = Inbound::open(&format!("tcp://{endpoint}"), socket).await.map_err(|error| match error {
        EndpointError::Busy(_, error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            ShellError::Bind(endpoint.clone(), format!("{error}; the port may be another user's"))
        }
        EndpointError::Busy(_, error) => ShellError::Bind(endpoint.clone(), error.to_string()),
        error => ShellError::Bind(endpoint.clone(), error.to_string()),
    })?;
    let port = inbound.address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    Ok((inbound, port.unwrap_or(endpoint.port)))
}

/// Connects a socket through a relay that validates what the peer sends. Retries for at most
/// `within`.
async fn connect(socket: &mut impl Socket, endpoint: &Endpoint, within: Duration) -> Result<(), String> {
    match outbound::connect(socket, &format!("tcp://{endpoint}"), within).await {
        Ok(_) => Ok(()),
        Err(EndpointError::Stranger(_, why)) => Err(why),
        Err(EndpointError::NoWay(_, error)) => Err(error.to_string()),
        Err(_) => Err(format!("no response within {within:?}")),
    }
}
