//! Publishes readings. A PUB socket sends to its current subscribers, and does not report whether there are
//! any. Provided code.

use super::reading::Reading;
use std::time::Duration;
use tokio::task::yield_now;
use tokio::time::sleep;
use zeromq::{PubSocket, SocketSend, ZmqError, ZmqMessage};

/// Publishes each of `readings`, and pauses for `every` after each.
///
/// A PUB queues up to 100,000 messages of any size for a subscriber that does not read. Bind it behind an
/// [inbound relay](crate::relay::Inbound), which disconnects such a subscriber after 5 s.
///
/// # Errors
/// Fails if the socket fails to send.
pub async fn publish(
    socket: &mut PubSocket,
    readings: impl Iterator<Item = Reading>,
    every: Duration,
) -> Result<(), ZmqError> {
    for reading in readings {
        socket.send(ZmqMessage::from(reading.to_string())).await?;
        // Always yield, so that the task that drains the socket's queue can run.
        if every.is_zero() { yield_now().await } else { sleep(every).await }
    }
    Ok(())
}
