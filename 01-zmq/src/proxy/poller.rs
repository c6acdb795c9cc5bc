//! The proxy's event loop, which forwards publications downstream and subscriptions upstream.

use super::inspector::{Inspector, Verdict};
use super::upstream::Upstream;
use crate::weather::publisher::{Heard, hear};
use crate::weather::subscription::Subscription;
use zeromq::{SocketRecv, SocketSend, XPubSocket, XSubSocket, ZmqMessage};

/// An event that the proxy reports to its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Seen {
    /// A publication arrived. Holds its original first frame, and whether it was forwarded, rewritten or
    /// dropped.
    Publication(Vec<u8>, Verdict),
    /// A subscription or unsubscription arrived. Also holds those that were sent upstream as a result.
    Subscription(Subscription, Vec<Subscription>),
    /// A subscriber sent a malformed message. The proxy continues.
    Malformed(String),
    /// A connection broke, possibly because the peer does not speak ZMTP. The proxy continues.
    Broken(String),
}

/// Forwards messages in both directions, forever. Neither direction may wait for a message from the other.
///
/// A publication goes through `forward_publication`. A message from a subscriber is parsed with [`hear`], and
/// goes through `forward_subscription` if it is valid. `observe` gets exactly one [`Seen`] for each message
/// and for each receive error. No error ends the loop.
pub async fn proxy(
    publishers: &mut XSubSocket,
    subscribers: &mut XPubSocket,
    inspector: &mut Inspector,
    mut observe: impl FnMut(Seen, &Inspector),
) -> ! {
    let mut publishers = Upstream::new(publishers);
    loop {
        // solution: begin — Part B: poll both sides
        let seen = tokio::select! {
            publication = publishers.recv() => match publication {
                Ok(publication) => forward_publication(publication, subscribers, inspector).await,
                Err(error) => Seen::Broken(error.to_string()),
            },
            message = subscribers.recv() => match hear(message) {
                Heard::Subscription(subscription) => {
                    forward_subscription(subscription, &mut publishers, inspector).await
                }
                Heard::Malformed(why) => Seen::Malformed(why),
                Heard::Broken(why) => Seen::Broken(why),
            },
        };
        observe(seen, inspector);
        // solution: end
    }
}

/// Forwards a publication to the subscribers, unless a rule drops it.
async fn forward_publication(
    publication: ZmqMessage,
    subscribers: &mut XPubSocket,
    inspector: &mut Inspector,
) -> Seen {
    let bytes = publication.iter().map(|frame| frame.len() as u64).sum();
    let mut frames = publication.into_vec();
    let Some(first_frame) = frames.first_mut() else {
        return Seen::Malformed("a message without frames".to_string());
    };
    let original = first_frame.to_vec();
    let mut rewritten = original.clone();
    let verdict = inspector.inspect(&mut rewritten, bytes);
    *first_frame = rewritten.into();

    if verdict != Verdict::Dropped
        && let Ok(publication) = ZmqMessage::try_from(frames)
    {
        let sent = subscribers.send(publication).await;
        if let Err(error) = sent {
            return Seen::Broken(error.to_string());
        }
    }
    Seen::Publication(original, verdict)
}

/// Forwards a subscription or unsubscription to the publishers, if it changes the set of subscribed topics.
async fn forward_subscription(
    subscription: Subscription,
    publishers: &mut Upstream<'_>,
    inspector: &Inspector,
) -> Seen {
    let mut forwarded = Vec::new();
    for wanted in inspector.upstream(&subscription) {
        if let Some(sent) = publishers.update(&wanted).await {
            forwarded.push(sent);
        }
    }
    Seen::Subscription(subscription, forwarded)
}
