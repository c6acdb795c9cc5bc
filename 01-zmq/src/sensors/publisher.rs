//! Measures, and publishes. A PUB sends to the present subscribers, and does not report whether there are any.

use super::reading::Reading;
use std::time::Duration;
use tokio::task::yield_now;
use tokio::time::sleep;
use zeromq::{PubSocket, SocketSend, ZmqError, ZmqMessage};

/// Publishes the readings, with this pause after each.
///
/// # Errors
/// When the socket does not send.
pub async fn publish(
    socket: &mut PubSocket,
    readings: impl Iterator<Item = Reading>,
    every: Duration,
) -> Result<(), ZmqError> {
    for reading in readings {
        socket.send(ZmqMessage::from(reading.to_string())).await?;
        // Messages go through a queue, and the task that empties it needs its turn.
        if every.is_zero() { yield_now().await } else { sleep(every).await }
    }
    Ok(())
}
