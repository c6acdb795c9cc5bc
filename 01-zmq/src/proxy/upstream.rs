//! The proxy's upstream side, which receives publications and sends subscriptions. Provided code.
//!
//! When a publisher connects, the XSUB of `zeromq` sends it the existing subscriptions, and later each new
//! one. A subscription that is made between these two steps may never reach that publisher, as
//! `part_e_connecting_publisher_misses_a_subscription` shows. So this module resends all subscriptions after
//! each new connection, and the [inbound relay](crate::relay::Inbound::for_publishers) filters out the
//! duplicates.
//!
//! An unsubscription can be lost in the same way. That publisher then sends unwanted messages, which the
//! proxy drops.

use super::subscriptions::Subscriptions;
use crate::attach::{Events, watch};
use crate::weather::subscription::Subscription;
use futures_util::StreamExt;
use std::collections::BTreeSet;
use zeromq::{SocketEvent, SocketRecv, SocketSend, XSubSocket, ZmqMessage, ZmqResult};

/// The XSUB socket, with the reference counts of its subscriptions.
pub struct Upstream<'a> {
    socket: &'a mut XSubSocket,
    events: Events,
    subscriptions: Subscriptions,
    /// The topics whose subscriptions must be resent.
    to_resend: BTreeSet<Vec<u8>>,
}

impl<'a> Upstream<'a> {
    /// Wraps a socket that has no subscriptions yet.
    pub fn new(socket: &'a mut XSubSocket) -> Self {
        let events = watch(socket);
        Upstream { socket, events, subscriptions: Subscriptions::default(), to_resend: BTreeSet::new() }
    }

    /// Returns the next publication. While it waits, it resends all subscriptions whenever a publisher
    /// connects. Cancel safe.
    ///
    /// # Errors
    /// Fails if one publisher's connection has broken. The other connections are unaffected.
    pub async fn recv(&mut self) -> ZmqResult<ZmqMessage> {
        loop {
            // Remove the topic only after sending, so that a canceled call sends it again.
            while let Some(topic) = self.to_resend.first() {
                send(self.socket, &Subscription::Begin(topic.clone())).await;
                self.to_resend.pop_first();
            }
            tokio::select! {
                publication = self.socket.recv() => return publication,
                Some(event) = self.events.next() => if matches!(event, SocketEvent::Accepted(..)) {
                    self.to_resend = self.subscriptions.wanted().map(|(topic, _)| topic.to_vec()).collect();
                },
            }
        }
    }

    /// Counts a subscription or unsubscription. If the publishers need it, sends it to them and returns it.
    pub async fn update(&mut self, subscription: &Subscription) -> Option<Subscription> {
        let change = self.subscriptions.change(subscription)?;
        if matches!(change, Subscription::End(_)) {
            self.to_resend.remove(change.topic());
        }
        send(self.socket, &change).await;
        Some(change)
    }
}

async fn send(socket: &mut XSubSocket, subscription: &Subscription) {
    // Ignore errors from disconnected publishers: the socket still stores the subscription for later ones.
    let _ = socket.send(ZmqMessage::from(subscription.to_bytes())).await;
}
