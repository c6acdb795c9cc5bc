//! The same state machines with ZeroMQ's sockets: DEALER and ROUTER between a participant and the discovery, XPUB and SUB for publications. Given
//! whole.

mod discovery;
mod participant;

pub use discovery::Desk;
pub use participant::{Sockets, take_part};

use super::message::Endpoint;
use crate::endpoint::EndpointError;
use crate::relay::{Inbound, outbound};
use std::time::Duration;
use zeromq::{Socket, ZmqError};

/// Why a program of the middleware cannot go on. Each is one line for a person.
#[derive(Debug, thiserror::Error)]
pub enum ShellError {
    /// The port is taken, or the address is not of this machine.
    #[error("could not listen on {0}: {1}; choose another address with -a, or port with -p (0: any)")]
    Bind(Endpoint, String),
    /// The discovery does not answer.
    #[error(
        "no discovery answers at {0}: {1}; start `zmq middleware discovery` there, or say where it is with -d"
    )]
    NoDiscovery(Endpoint, String),
    /// The discovery has gone.
    #[error("the discovery at {0} has gone before all were done")]
    DiscoveryGone(Endpoint),
    /// A publisher or the broker does not answer at the address that it has registered.
    #[error(
        "could not subscribe at {0}: {1}; is it the address that others can reach? It is given there with -a"
    )]
    NoPublisher(Endpoint, String),
    /// A subscriber has stopped reading.
    #[error("a subscriber has taken nothing for {0:?}, and keeps all others waiting")]
    SlowSubscriber(Duration),
    /// The discovery refuses.
    #[error("the discovery refuses: {0}")]
    Refused(String),
    /// The time was over.
    #[error("not done within {within:?}; it waits for {what}")]
    TimedOut {
        /// The time.
        within: Duration,
        /// The events that it still waits for.
        what: String,
    },
    /// A participant has gone.
    #[error("{0}")]
    Failed(String),
    /// A socket fails.
    #[error("a socket has failed: {0}")]
    Socket(#[from] ZmqError),
}

/// Binds a socket behind an inbound proxy; returns the port, too, which the system chooses for 0.
async fn bind(socket: &mut impl Socket, endpoint: &Endpoint) -> Result<(Inbound, u16), ShellError> {
    let inbound = Inbound::open(&format!("tcp://{endpoint}"), socket).await.map_err(|error| match error {
        EndpointError::Busy(_, error) => ShellError::Bind(endpoint.clone(), error.to_string()),
        error => ShellError::Bind(endpoint.clone(), error.to_string()),
    })?;
    let port = inbound.address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    Ok((inbound, port.unwrap_or(endpoint.port)))
}

/// Connects a socket, and waits at most `within` for a peer that is not there yet.
async fn connect(socket: &mut impl Socket, endpoint: &Endpoint, within: Duration) -> Result<(), String> {
    match outbound::connect(socket, &format!("tcp://{endpoint}"), within).await {
        Ok(_) => Ok(()),
        Err(EndpointError::Stranger(_, why)) => Err(why),
        Err(EndpointError::NoWay(_, error)) => Err(error.to_string()),
        Err(_) => Err(format!("nobody there within {within:?}")),
    }
}
