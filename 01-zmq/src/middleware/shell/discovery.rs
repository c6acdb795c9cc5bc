//! Runs the discovery service on a ROUTER socket. Provided code.

use super::{ShellError, bind};
use crate::attach::{self, Events};
use crate::middleware::discovery::{Answers, Client, Discovery, Expected};
use crate::middleware::message::{
    Answered, Asked, Endpoint, Registrant, Request, Response, Role, UNASKED, from_bytes, to_bytes,
};
use crate::relay::Inbound;
use futures_util::StreamExt;
use simnet::local::address::{is_local, listen_address};
use simnet::text::{truncate, warn};
use std::collections::BTreeMap;
use std::time::Duration;
use zeromq::{RouterSocket, Socket, SocketEvent, SocketRecv, SocketSend, ZmqMessage};

/// How long the service waits for its clients to disconnect after the last response.
const LINGER: Duration = Duration::from_secs(2);

/// The discovery service with its socket and its connected clients.
pub struct DiscoveryServer {
    router: RouterSocket,
    inbound: Inbound,
    events: Events,
    discovery: Discovery,
    expected: Expected,
    /// The frames that must precede each response to a client: its identity and, for a REQ, the empty
    /// delimiter.
    envelopes: BTreeMap<Client, Vec<Vec<u8>>>,
    clients: BTreeMap<Vec<u8>, Client>,
    /// The progress that was last logged.
    logged: Progress,
}

/// The stages of a run that all participants have completed.
#[derive(Default)]
struct Progress {
    all_registered: bool,
    all_subscribed: bool,
    all_done: bool,
}

impl DiscoveryServer {
    /// Listens on `endpoint`. Returns the server and its actual port.
    ///
    /// # Errors
    /// Fails if the endpoint is invalid or in use.
    pub async fn open(endpoint: &Endpoint, expected: Expected) -> Result<(Self, u16), ShellError> {
        let mut router = RouterSocket::new();
        let events = attach::watch(&mut router);
        let (inbound, port) = bind(&mut router, endpoint).await?;
        let server = DiscoveryServer {
            router,
            inbound,
            events,
            discovery: Discovery::new(expected),
            expected,
            envelopes: BTreeMap::new(),
            clients: BTreeMap::new(),
            logged: Progress::default(),
        };
        Ok((server, port))
    }

    /// Serves until all participants are done and have disconnected. Passes one line per event to `log`.
    ///
    /// # Errors
    /// Fails if a participant disconnects too early, or if the run does not finish `within` the time limit.
    pub async fn serve(
        mut self,
        within: Option<Duration>,
        mut log: impl FnMut(String),
    ) -> Result<(), ShellError> {
        let limit = tokio::time::sleep(within.unwrap_or(Duration::MAX));
        tokio::pin!(limit);
        while !self.logged.all_done && self.discovery.failure().is_none() {
            let answers = tokio::select! {
                message = self.router.recv() => self.handle_message(message?, &mut log),
                Some(event) = self.events.next() => match event {
                    SocketEvent::Disconnected(identity) => self.handle_disconnect(&identity, &mut log),
                    _ => continue,
                },
                () = &mut limit => {
                    return Err(ShellError::TimedOut { within: within.unwrap_or_default(), what: self.waits_for() });
                }
            };
            self.send(answers).await;
            self.log_progress(&mut log);
        }
        self.wait_for_disconnects(&mut log).await;
        if !self.envelopes.is_empty() {
            // `LINGER` has expired, but on a busy machine the last responses may still be in the socket's queue or in
            // the relay. Exiting would discard them. The relay disconnects a client that does not read.
            drop(self.router);
            let time_left = limit.deadline().saturating_duration_since(tokio::time::Instant::now());
            let _ = self.inbound.finish(time_left).await;
        }
        match self.discovery.failure() {
            Some(why) => Err(ShellError::Failed(why.to_string())),
            None => Ok(()),
        }
    }

    /// Handles a message, which consists of the client's envelope and a request.
    fn handle_message(&mut self, message: ZmqMessage, log: &mut impl FnMut(String)) -> Answers {
        let mut frames = attach::frames(message);
        let Some(request) = frames.pop() else { return Vec::new() };
        let Some(identity) = frames.first().cloned() else { return Vec::new() };
        let unused_id = Client(self.clients.len() as u32);
        let client = *self.clients.entry(identity).or_insert(unused_id);
        self.envelopes.insert(client, frames);

        let was_registered = self.discovery.name_of(client).is_some();
        let answers = match from_bytes::<Asked>("a request", &request) {
            Ok(asked) => {
                if !was_registered && let Request::Register(registrant) = &asked.request {
                    self.warn_of_loopback(registrant);
                }
                self.discovery.asked(client, asked)
            }
            Err(why) => vec![(client, Answered { number: UNASKED, response: Response::Refused(why) })],
        };

        if !was_registered && let Some(name) = self.discovery.name_of(client) {
            log(format!("{name} has registered: {}", self.registration_counts()));
        }
        for (_, answered) in &answers {
            if let Response::Refused(why) = &answered.response {
                log(format!("refused: {why}"));
            }
        }
        answers
    }

    /// Warns if this service is open to other machines, and would give them a loopback address for `registrant`.
    fn warn_of_loopback(&self, registrant: &Registrant) {
        let Some(endpoint) = &registrant.endpoint else { return };
        let own = listen_address(self.inbound.address.trim_start_matches("tcp://"));
        if own.is_ok_and(|own| !own.ip().is_loopback()) && is_local(&endpoint.address) {
            warn(format_args!(
                "warning: {} registers {endpoint}, which only its own machine can reach; next: give its \
                 -a its machine's name or IP address",
                truncate(&registrant.name, 100)
            ));
        }
    }

    fn handle_disconnect(&mut self, identity: &[u8], log: &mut impl FnMut(String)) -> Answers {
        let Some(client) = self.clients.get(identity).copied() else { return Vec::new() };
        self.envelopes.remove(&client);
        if let Some(name) = self.discovery.name_of(client)
            && !self.logged.all_done
        {
            log(format!("{name} disconnected"));
        }
        self.discovery.gone(client)
    }

    async fn send(&mut self, answers: Answers) {
        for (client, answered) in answers {
            let Some(envelope) = self.envelopes.get(&client) else { continue };
            let frames = [envelope.clone(), vec![to_bytes(&answered)]].concat();
            // Ignore errors: a disconnected client needs no response, and the socket's event stream reports
            // its disconnection.
            let _ = self.router.send(attach::message(frames)).await;
        }
    }

    fn log_progress(&mut self, log: &mut impl FnMut(String)) {
        let (all_registered, all_subscribed, all_done) = self.discovery.progress();
        if all_registered && !self.logged.all_registered {
            log("all participants have registered".to_string());
        }
        if all_subscribed && !self.logged.all_subscribed {
            log("all subscriptions are confirmed: publishers start".to_string());
        }
        if all_done && !self.logged.all_done {
            log("all participants are done".to_string());
        }
        self.logged = Progress { all_registered, all_subscribed, all_done };
    }

    fn registration_counts(&self) -> String {
        let mut counts = Vec::new();
        for (role, registered, expected) in self.discovery.standing() {
            if expected > 0 {
                counts.push(format!("{role}s {registered} of {expected}"));
            }
        }
        counts.join(", ")
    }

    fn waits_for(&self) -> String {
        let (all_registered, all_subscribed, _) = self.discovery.progress();
        if !all_registered {
            format!("all participants to register ({})", self.registration_counts())
        } else if !all_subscribed {
            let subscribers = self.expected.subscribers + self.expected.of(Role::Broker);
            format!("the subscriptions of {subscribers} subscribers to be confirmed")
        } else {
            "all participants to be done".to_string()
        }
    }

    /// Answers late requests until all clients have disconnected, or `LINGER` has expired.
    async fn wait_for_disconnects(&mut self, log: &mut impl FnMut(String)) {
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
                // The socket notices disconnections only while it receives. Late requests still get the
                // outcome, because a REQ discards any response that arrived before its request.
                message = self.router.recv() => if let Ok(message) = message {
                    let answers = self.handle_message(message, log);
                    self.send(answers).await;
                },
                () = &mut linger => return,
            }
        }
    }
}
