//! Demonstrates the slow joiner problem with a publisher that does not wait for its subscriber. Provided code.

use crate::attach;
use crate::endpoint;
use anyhow::{Context, Result, anyhow};
use std::time::Duration;
use tokio::time::{self, sleep};
use zeromq::{PubSocket, Socket, SocketRecv, SocketSend, SubSocket};

/// The end marker, which is published repeatedly until the subscriber receives it.
const END: &str = "end";
/// The pause between two end markers.
const PAUSE: Duration = Duration::from_millis(1);
/// The context that is added to socket errors.
const SOCKET_ERROR: &str = "a socket failed";

/// Starts a publisher and a subscriber, and publishes the numbers 1 to `count` as soon as `subscribe` has
/// returned. Returns the numbers that the subscriber received.
///
/// # Errors
/// Fails if the sockets do not connect, or the end marker does not arrive, within `timeout`.
pub async fn start_up(count: u64, timeout: Duration) -> Result<Vec<u64>> {
    let mut publisher = PubSocket::new();
    let mut subscriber = SubSocket::new();
    let endpoint = endpoint::bind(&mut publisher, "tcp://127.0.0.1:0").await?;
    endpoint::connect(&mut subscriber, &endpoint, timeout).await?;
    subscriber.subscribe("").await.context(SOCKET_ERROR)?;
    for number in 1..=count {
        publisher.send(number.to_string().into()).await.context(SOCKET_ERROR)?;
    }

    let receive = async {
        let mut got = Vec::new();
        loop {
            let frames = attach::frames(subscriber.recv().await.context(SOCKET_ERROR)?);
            let Some(frame) = frames.first() else { continue };
            let Ok(text) = str::from_utf8(frame) else { continue };
            if text == END {
                return Ok(got);
            }
            if let Ok(number) = text.parse::<u64>() {
                got.push(number);
            }
        }
    };
    // The end marker can be lost like the numbers, so it is repeated. This loop ends only with an error.
    let repeat_end_marker = async {
        loop {
            publisher.send(END.into()).await.context(SOCKET_ERROR)?;
            sleep(PAUSE).await;
        }
    };
    tokio::select! {
        received = time::timeout(timeout, receive) => match received {
            Ok(numbers) => numbers,
            Err(_) => Err(anyhow!("the end marker did not arrive within {timeout:?}")),
        },
        failed = repeat_end_marker => failed,
    }
}
