//! The mistake: a publisher that begins at once. A shell.

use crate::attach;
use crate::endpoint;
use anyhow::{Context, Result};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use zeromq::{PubSocket, Socket, SocketRecv, SocketSend, SubSocket};

/// The last message, which is published until it is seen.
const END: &str = "end";
/// The pause between two of them.
const PAUSE: Duration = Duration::from_millis(1);
/// The beginning of the error of a socket.
const BROKEN: &str = "could not go on";

/// Starts a publisher and a subscriber, and publishes 1 to `count` as soon as the subscriber has connected and subscribed. Returns the messages that
/// the subscriber receives.
///
/// # Errors
/// When the two do not connect within `patience`.
pub async fn start_up(count: u64, patience: Duration) -> Result<Vec<u64>> {
    let (mut publisher, mut subscriber) = (PubSocket::new(), SubSocket::new());
    let endpoint = endpoint::bind(&mut publisher, "tcp://127.0.0.1:0").await?;
    endpoint::connect(&mut subscriber, &endpoint, patience).await?;
    subscriber.subscribe("").await.context(BROKEN)?;
    for number in 1..=count {
        publisher.send(number.to_string().into()).await.context(BROKEN)?;
    }
    let receive = async {
        let mut got = Vec::new();
        loop {
            let frames = attach::frames(subscriber.recv().await.context(BROKEN)?);
            match frames.first().and_then(|text| str::from_utf8(text).ok()) {
                Some(END) => return Ok(got),
                text => got.extend(text.and_then(|text| text.parse::<u64>().ok())),
            }
        }
    };
    let end = async {
        loop {
            publisher.send(END.into()).await.context(BROKEN)?;
            sleep(PAUSE).await;
        }
    };
    tokio::select! {
        got = timeout(patience, receive) => got.ok().with_context(|| format!("the last message was not seen within {patience:?}"))?,
        failed = end => failed,
    }
}
