//! The subscriber's event loop, which polls all sockets and passes each message to a callback (an upcall).
//! Provided code.

use super::poller::Poller;
use super::reading::Wanted;
use super::upcall::{Quantity, Upcalls, call};
use crate::endpoint::EndpointError;
use crate::relay::outbound;
use std::time::Duration;
use thiserror::Error;
use tokio::time;
use zeromq::{Socket, SubSocket, ZmqError};

/// Why the subscriber failed.
#[derive(Debug, Error)]
pub enum SensorsError {
    /// The subscriber could not connect to a publisher.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    /// No reading arrived within this timeout. Also holds the number received before.
    #[error("no reading within {0:?} ({1} received so far); does any publisher send matching readings?")]
    Silent(Duration, u64),
    /// The connection broke.
    #[error("could not receive: {0}")]
    Broken(#[from] ZmqError),
}

/// Returns one SUB socket for each entry of `wanted`, subscribed to it and connected to every publisher.
///
/// # Errors
/// Fails if a publisher does not respond within `timeout`.
pub async fn open(
    publishers: &[String],
    wanted: &[Wanted; 3],
    timeout: Duration,
) -> Result<Vec<SubSocket>, SensorsError> {
    let mut sockets = Vec::new();
    for wanted in wanted {
        let mut socket = SubSocket::new();
        socket.subscribe(&wanted.topic()).await?;
        for publisher in publishers {
            outbound::connect(&mut socket, publisher, timeout).await?;
        }
        sockets.push(socket);
    }
    Ok(sockets)
}

/// Receives `readings` messages, and passes each to one of the application's callbacks. A broken connection
/// is reported to the `unexpected` callback, and counts as a message.
///
/// # Errors
/// Fails if nothing arrives for the duration of `timeout`.
pub async fn run(
    sockets: &mut [SubSocket],
    wanted: &[Wanted; 3],
    readings: u64,
    timeout: Duration,
    application: &mut impl Upcalls,
) -> Result<(), SensorsError> {
    let mut poller = Poller::default();
    for received in 0..readings {
        let polled = time::timeout(timeout, poller.poll(sockets)).await;
        let (index, message) = polled.map_err(|_| SensorsError::Silent(timeout, received))?;
        match message {
            Ok(message) => match (message.get(0), message.len()) {
                (Some(frame), 1) => {
                    let text = String::from_utf8_lossy(frame);
                    call(application, Quantity::ALL[index], &wanted[index].name, &text);
                }
                (_, count) => {
                    application.unexpected(format!("expected a message of 1 frame, got {count} frames"));
                }
            },
            Err(error) => application.unexpected(format!("a connection broke: {error}")),
        }
    }
    Ok(())
}
