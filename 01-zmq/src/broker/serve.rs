//! The broker with its sockets: ROUTER to the clients, DEALER to the servers. A shell.

use super::flow::{Flow, Refused};
use crate::attach::{self, Events};
use crate::endpoint::EndpointError;
use crate::relay::{Inbound, Rules};
use futures_util::StreamExt;
use zeromq::{DealerSocket, RouterSocket, Socket, SocketEvent, SocketRecv, SocketSend};

/// An event at a broker.
#[derive(Debug)]
pub enum Event {
    /// A request was dropped.
    Refused(Refused),
    /// A reply was dropped: its client has gone.
    NobodyAsks,
    /// A server has come; this is their number now.
    Joined(usize),
    /// A server has gone; this is their number now.
    Left(usize),
    /// The number of waiting requests has reached the limit: no more are read until a server takes one.
    Full(usize),
}

/// A broker that listens on two endpoints.
pub struct Broker {
    front: RouterSocket,
    back: DealerSocket,
    _proxies: [Inbound; 2],
    /// The events of `back`: servers come and go.
    events: Events,
    /// The address for clients.
    pub clients_at: String,
    /// The address for servers.
    pub servers_at: String,
    flow: Flow,
}

impl Broker {
    /// Listens for clients and for servers; `limit` requests may wait for a server.
    ///
    /// # Errors
    /// When an endpoint cannot be used.
    pub async fn bind(clients: &str, servers: &str, limit: usize) -> Result<Self, EndpointError> {
        let (mut front, mut back) = (RouterSocket::new(), DealerSocket::new());
        let events = attach::watch(&mut back);
        // A server reads nothing while it works.
        let patient = Rules { stalled: None, ..Rules::default() };
        let proxies =
            [Inbound::open(clients, &mut front).await?, Inbound::with(servers, &mut back, patient).await?];
        let [clients_at, servers_at] = proxies.each_ref().map(|proxy| proxy.address.clone());
        Ok(Broker { front, back, _proxies: proxies, events, clients_at, servers_at, flow: Flow::new(limit) })
    }

    /// Serves until it is dropped.
    pub async fn serve(mut self, mut observe: impl FnMut(Event)) {
        loop {
            tokio::select! {
                // The broker stops reading when its queue is full, so the clients' sends wait.
                asked = self.front.recv(), if self.flow.has_room() => if let Ok(message) = asked {
                    if let Err(refused) = self.flow.request(attach::frames(message)) {
                        observe(Event::Refused(refused));
                    }
                    if !self.flow.has_room() && self.flow.servers() == 0 {
                        observe(Event::Full(self.flow.waiting()));
                    }
                },
                replied = self.back.recv() => if let Ok(reply) = replied
                    && self.front.send(reply).await.is_err()
                {
                    observe(Event::NobodyAsks);
                },
                Some(event) = self.events.next() => match event {
                    SocketEvent::Accepted(..) => {
                        self.flow.joined();
                        observe(Event::Joined(self.flow.servers()));
                    }
                    SocketEvent::Disconnected(_) => {
                        self.flow.left();
                        observe(Event::Left(self.flow.servers()));
                    }
                    _ => {}
                },
            }
            while let Some(request) = self.flow.to_send() {
                if self.back.send(attach::message(request.clone())).await.is_err() {
                    self.flow.give_back(request);
                    break;
                }
            }
        }
    }
}
