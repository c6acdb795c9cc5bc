//! Socket helpers that several patterns share: reconnecting, monitoring, and converting messages to frames.
//! Provided code.

use crate::envelope::Frames;
use crate::relay::{Outbound, outbound};
use futures_util::Stream;
use std::time::Duration;
use tokio::time::sleep;
use zeromq::{Socket, SocketEvent, ZmqMessage};

/// The pause after a failed connection attempt.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Connects `socket` to `endpoint`, retrying until a peer accepts. There is no timeout. Cancel safe.
///
/// Give each connection a new identity, which is the default. If a client reconnects at once with the same one, a `zeromq`
/// REP can take the end of the old connection for that of the new one, and then loses its replies.
pub async fn connect_again(socket: &mut impl Socket, endpoint: &str) -> Outbound {
    loop {
        if let Some(outbound) = outbound::try_connect(socket, endpoint).await {
            return outbound;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// A stream of a socket's connection events.
pub type Events = Box<dyn Stream<Item = SocketEvent> + Send + Unpin>;

/// Starts monitoring a socket. A socket has only one monitor, so this ends the stream of any earlier call.
pub fn watch(socket: &mut impl Socket) -> Events {
    Box::new(socket.monitor())
}

/// Splits a message into its frames.
pub fn frames(message: ZmqMessage) -> Frames {
    message.into_vec().into_iter().map(|frame| frame.to_vec()).collect()
}

/// Builds a message from frames. A ZMTP message has at least one frame, so an empty list becomes one empty
/// frame.
pub fn message(frames: Frames) -> ZmqMessage {
    let mut frames = frames.into_iter();
    let mut message = ZmqMessage::from(frames.next().unwrap_or_default());
    for frame in frames {
        message.push_back(frame.into());
    }
    message
}
