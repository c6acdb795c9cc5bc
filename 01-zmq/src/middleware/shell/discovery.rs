//! The discovery behind a ROUTER socket.

use super::{ShellError, bind};
use crate::attach::{self, Events};
use crate::middleware::discovery::{Answers, Client, Discovery, Expected};
use crate::middleware::message::{Answered, Endpoint, Response, Role, UNASKED, from_bytes, to_bytes};
use crate::relay::Inbound;
use futures_util::StreamExt;
use std::collections::BTreeMap;
use std::time::Duration;
use zeromq::{RouterSocket, Socket, SocketEvent, SocketRecv, SocketSend, ZmqMessage};

/// How long the discovery stays after the last answer, for those that have not hung up yet.
const LINGER: Duration = Duration::from_secs(2);

/// The discovery, and its connected clients.
pub struct Desk {
    router: RouterSocket,
    _inbound: Inbound,
    events: Events,
    discovery: Discovery,
    expected: Expected,
    /// The frames before a client's requests, which must stand before its answers: its identity, and for a REQ an empty one.
    envelopes: BTreeMap<Client, Vec<Vec<u8>>>,
    clients: BTreeMap<Vec<u8>, Client>,
    /// The progress that was reported last.
    told: (bool, bool, bool),
}

impl Desk {
    /// A discovery that listens there, and the port.
    ///
    /// # Errors
    /// When it cannot listen.
    pub async fn open(endpoint: &Endpoint, expected: Expected) -> Result<(Self, u16), ShellError> {
        let mut router = RouterSocket::new();
        let events = attach::watch(&mut router);
        let (inbound, port) = bind(&mut router, endpoint).await?;
        let desk = Desk {
            router,
            _inbound: inbound,
            events,
            discovery: Discovery::new(expected),
            expected,
            envelopes: BTreeMap::new(),
            clients: BTreeMap::new(),
            told: (false, false, false),
        };
        Ok((desk, port))
    }

    /// Serves until all participants are done and have hung up. `say` gets each event, one line each.
    ///
    /// # Errors
    /// When a participant leaves too early, or not all are done `within` the time.
    pub async fn serve(
        mut self,
        within: Option<Duration>,
        mut say: impl FnMut(String),
    ) -> Result<(), ShellError> {
        let limit = tokio::time::sleep(within.unwrap_or(Duration::MAX));
        tokio::pin!(limit);
        while !self.told.2 && self.discovery.failure().is_none() {
            let answers = tokio::select! {
                message = self.router.recv() => self.letter(message?, &mut say),
                Some(event) = self.events.next() => match event {
                    SocketEvent::Disconnected(identity) => self.hung_up(&identity, &mut say),
                    _ => continue,
                },
                () = &mut limit => {
                    return Err(ShellError::TimedOut { within: within.unwrap_or_default(), what: self.waits_for() });
                }
            };
            self.send(answers).await;
            self.tell(&mut say);
        }
        self.wait_for_the_last(&mut say).await;
        self.discovery.failure().map_or(Ok(()), |why| Err(ShellError::Failed(why.to_string())))
    }

    /// A message has arrived: the client's envelope, and a request.
    fn letter(&mut self, message: ZmqMessage, say: &mut impl FnMut(String)) -> Answers {
        let mut frames = attach::frames(message);
        let Some(request) = frames.pop() else { return Vec::new() };
        let Some(identity) = frames.first().cloned() else { return Vec::new() };
        let next = Client(self.clients.len() as u32);
        let client = *self.clients.entry(identity).or_insert(next);
        self.envelopes.insert(client, frames);
        let known = self.discovery.name_of(client).is_some();
        let answers = match from_bytes("a request", &request) {
            Ok(asked) => self.discovery.asked(client, asked),
            Err(why) => vec![(client, Answered { number: UNASKED, response: Response::Refused(why) })],
        };
        if !known && let Some(name) = self.discovery.name_of(client) {
            say(format!("{name} has registered: {}", self.standing()));
        }
        for (_, answered) in &answers {
            if let Response::Refused(why) = &answered.response {
                say(format!("refused: {why}"));
            }
        }
        answers
    }

    fn hung_up(&mut self, identity: &[u8], say: &mut impl FnMut(String)) -> Answers {
        let Some(client) = self.clients.get(identity).copied() else { return Vec::new() };
        self.envelopes.remove(&client);
        if let Some(name) = self.discovery.name_of(client)
            && !self.told.2
        {
            say(format!("{name} has hung up"));
        }
        self.discovery.gone(client)
    }

    async fn send(&mut self, answers: Answers) {
        for (client, answered) in answers {
            let Some(envelope) = self.envelopes.get(&client) else { continue };
            let frames = [envelope.clone(), vec![to_bytes(&answered)]].concat();
            // A client that has hung up needs no answer; the monitor reports its end.
            let _ = self.router.send(attach::message(frames)).await;
        }
    }

    fn tell(&mut self, say: &mut impl FnMut(String)) {
        let now = self.discovery.progress();
        for (was, is, what) in [
            (self.told.0, now.0, "all have registered"),
            (self.told.1, now.1, "all subscriptions are in force: publishers begin"),
            (self.told.2, now.2, "all are done"),
        ] {
            if is && !was {
                say(what.to_string());
            }
        }
        self.told = now;
    }

    fn standing(&self) -> String {
        let of = |(role, here, all): (Role, u32, u32)| (all > 0).then(|| format!("{role}s {here} of {all}"));
        let all: Vec<String> = self.discovery.standing().into_iter().filter_map(of).collect();
        all.join(", ")
    }

    fn waits_for(&self) -> String {
        match self.discovery.progress() {
            (false, ..) => format!("all to register: {}", self.standing()),
            (_, false, _) => format!(
                "subscriptions of {} subscribers to be in force",
                self.expected.subscribers + self.expected.of(Role::Broker)
            ),
            _ => "all to be done".to_string(),
        }
    }

    /// Dropping a socket discards its unsent messages, so it stays until all clients that were answered have hung up.
    async fn wait_for_the_last(&mut self, say: &mut impl FnMut(String)) {
        let linger = tokio::time::sleep(LINGER);
        tokio::pin!(linger);
        while !self.envelopes.is_empty() {
            tokio::select! {
                Some(event) = self.events.next() => {
                    if let SocketEvent::Disconnected(identity) = event
                        && let Some(client) = self.clients.get(&identity[..])
                    {
                        self.envelopes.remove(client);
                    }
                }
                // The socket notices a disconnected client only while it reads. Requests that come meanwhile are answered with the outcome: a REQ
                // drops answers that came before its request.
                message = self.router.recv() => if let Ok(message) = message {
                    let answers = self.letter(message, say);
                    self.send(answers).await;
                },
                () = &mut linger => return,
            }
        }
    }
}
