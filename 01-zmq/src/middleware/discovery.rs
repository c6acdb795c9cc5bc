//! The discovery service: a registry of participants and their addresses, and the coordinator of the run's
//! three barriers.
//!
//! Participants never poll. If a request cannot be granted yet, the service stores it, and answers it as soon
//! as its barrier opens.

use super::config::Dissemination;
use super::message::{Answered, Asked, Provider, Registrant, Request, Response, Role, UNASKED};
use super::topic::Topic;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The ID of a client of the discovery service. The network layer assigns one per connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Client(pub u32);

/// The participants that the discovery service waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Expected {
    /// The number of publishers.
    pub publishers: u32,
    /// The number of subscribers.
    pub subscribers: u32,
    /// The dissemination strategy. With `Broker`, one broker is expected too.
    pub dissemination: Dissemination,
}

impl Expected {
    /// Returns the expected number of participants in `role`.
    pub fn of(&self, role: Role) -> u32 {
        match role {
            Role::Publisher => self.publishers,
            Role::Subscriber => self.subscribers,
            Role::Broker => u32::from(self.dissemination == Dissemination::Broker),
        }
    }
}

/// The barrier at which a participant is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Barrier {
    /// The participant sent `IsReady`, and waits for permission to proceed.
    Ready,
    /// The participant sent `Done`, and waits until all others are done.
    Completed,
}

/// The service's record of a registered participant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Participant {
    registrant: Registrant,
    /// Whether all of its subscriptions are confirmed.
    subscribed: bool,
    /// Whether it has published or received all of its samples.
    done: bool,
    /// The participant's unanswered request, if any: its request number, and the barrier that it waits at.
    waits: Option<(u32, Barrier)>,
}

/// Responses to send, each with its receiver.
pub type Answers = Vec<(Client, Answered)>;

/// The state machine of the discovery service.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Discovery {
    expected: Expected,
    participants: BTreeMap<Client, Participant>,
    /// The reason why the run has failed, if it has.
    failed: Option<String>,
}

impl Discovery {
    /// Creates a service that waits for the `expected` participants.
    pub fn new(expected: Expected) -> Self {
        Discovery { expected, participants: BTreeMap::new(), failed: None }
    }

    /// Handles a request, which may be a duplicate. Returns the responses to send now.
    pub fn asked(&mut self, client: Client, asked: Asked) -> Answers {
        let Asked { number, request } = asked;
        let mut answers = Vec::new();
        if let Some(response) = self.respond(client, number, request) {
            answers.push((client, Answered { number, response }));
        }
        answers.extend(self.open_barriers());
        answers
    }

    /// Executes a request, and returns its response, or `None` if the request waits at a barrier. A later
    /// request replaces a waiting one, so that the response carries the newest request number.
    fn respond(&mut self, client: Client, number: u32, request: Request) -> Option<Response> {
        if let Some(why) = &self.failed {
            return Some(Response::Refused(why.clone()));
        }
        match (request, self.participants.get_mut(&client)) {
            (Request::Register(registrant), _) => Some(self.register(client, registrant)),
            (_, None) => {
                Some(Response::Refused("unknown participant: register before sending other requests".into()))
            }
            (Request::IsReady, Some(participant)) => {
                participant.waits = Some((number, Barrier::Ready));
                None
            }
            (Request::Done, Some(participant)) => {
                participant.done = true;
                participant.waits = Some((number, Barrier::Completed));
                None
            }
            (Request::Subscribed, Some(participant)) => {
                participant.subscribed = true;
                Some(Response::Noted)
            }
            (Request::LookupByTopic(topics), Some(_)) => Some(Response::Found(self.lookup(client, &topics))),
            (Request::LookupAll, Some(_)) => Some(Response::Found(self.lookup(client, &Topic::ALL))),
        }
    }

    /// Registers a participant, unless `may_register` rejects it.
    fn register(&mut self, client: Client, new: Registrant) -> Response {
        if let Err(why) = self.may_register(client, &new) {
            return Response::Refused(why);
        }
        // A duplicate registration must not reset the participant's progress.
        self.participants.entry(client).or_insert(Participant {
            registrant: new,
            subscribed: false,
            done: false,
            waits: None,
        });
        Response::Registered
    }

    /// Checks whether `client` may register as `new`.
    ///
    /// An exact duplicate of the same client's registration is accepted, even if all slots are filled,
    /// because the first response may have been lost.
    ///
    /// # Errors
    /// Returns a one-line reason for the first of these conflicts. Operators and tests rely on the quoted
    /// text. If the name conflicts with one participant and the endpoint with another, either reason will do.
    ///
    /// 1. A participant of any role has the same name: "NAME is taken", and the flag `-n`.
    /// 2. A participant has the same endpoint: the endpoint, as `HOST:PORT`. Subscribers have none, so they
    ///    never conflict.
    /// 3. The client has already registered with different data.
    /// 4. All slots for the role are filled: "REGISTERED of EXPECTED ROLEs", such as "0 of 0 brokers".
    fn may_register(&self, client: Client, new: &Registrant) -> Result<(), String> {
        let name = &new.name;
        let role = new.role;
        let has_valid_characters = name.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c));
        if !(1..=64).contains(&name.len()) || !has_valid_characters {
            return Err("invalid name: expected 1 to 64 letters, digits, `.`, `-` or `_`".into());
        }
        let ours = self.expected.dissemination;
        let theirs = new.dissemination;
        if ours != theirs {
            return Err(format!(
                "the discovery's config.ini says {ours}, but {name}'s says {theirs}; use the same strategy"
            ));
        }
        let is_valid_for_role = match role {
            Role::Publisher => new.endpoint.is_some() && !new.topics.is_empty(),
            Role::Subscriber => new.endpoint.is_none() && !new.topics.is_empty(),
            Role::Broker => new.endpoint.is_some() && new.topics.is_empty(),
        };
        if !is_valid_for_role {
            return Err(format!("the endpoint or the topics of {name} are invalid for a {role}"));
        }
        // solution: begin — Part F: validate a registration
        for (other, participant) in &self.participants {
            let known = &participant.registrant;
            if *other == client && known == new {
                return Ok(());
            }
            if known.name == *name {
                return Err(format!("the name {name} is taken by a {}: choose another with -n", known.role));
            }
            if let Some(endpoint) = &new.endpoint
                && known.endpoint.as_ref() == Some(endpoint)
            {
                return Err(format!(
                    "{} is already the endpoint of {}: choose another with -a and -p",
                    endpoint, known.name
                ));
            }
        }
        if self.participants.contains_key(&client) {
            return Err(format!("{name} has already registered with different data"));
        }
        let registered = self.registered(role);
        let all = self.expected.of(role);
        if registered >= all {
            return Err(format!(
                "{registered} of {all} {role}s have registered, so {name} cannot join; restart the discovery service for more"
            ));
        }
        Ok(())
        // solution: end
    }

    /// Returns the number of registered participants in `role`.
    fn registered(&self, role: Role) -> u32 {
        self.participants.values().filter(|participant| participant.registrant.role == role).count() as u32
    }

    /// Returns whether all expected participants have registered.
    fn is_complete(&self) -> bool {
        [Role::Publisher, Role::Subscriber, Role::Broker]
            .into_iter()
            .all(|role| self.registered(role) == self.expected.of(role))
    }

    /// Returns one [`Provider`] for each publisher of at least one of `topics`, ordered by client ID.
    ///
    /// A provider lists only the requested topics, in the publisher's order. Its endpoint is the broker's if
    /// there is a broker, and the publisher's own otherwise. The broker itself always gets the publishers'
    /// endpoints.
    fn lookup(&self, client: Client, topics: &[Topic]) -> Vec<Provider> {
        let requester = self.participants.get(&client).map(|participant| participant.registrant.role);
        let broker = self.participants.values().find(|other| other.registrant.role == Role::Broker);
        let broker = broker.and_then(|broker| broker.registrant.endpoint.as_ref());
        let mut found = Vec::new();
        for Participant { registrant, .. } in self.participants.values() {
            if registrant.role != Role::Publisher {
                continue;
            }
            // solution: begin — Part F: look up the publishers of topics
            let topics: Vec<Topic> =
                registrant.topics.iter().copied().filter(|topic| topics.contains(topic)).collect();
            let endpoint = if broker.is_some() && requester != Some(Role::Broker) {
                broker
            } else {
                registrant.endpoint.as_ref()
            };
            if let Some(endpoint) = endpoint
                && !topics.is_empty()
            {
                found.push(Provider {
                    publisher: registrant.name.clone(),
                    endpoint: endpoint.clone(),
                    topics,
                });
            }
            // solution: end
        }
        found
    }

    /// Answers each waiting request whose barrier is open, once and under the request's number.
    ///
    /// - A subscriber or the broker gets [`Response::Ready`] when all participants have registered.
    /// - A publisher gets [`Response::Ready`] when, in addition, all subscriptions are confirmed.
    /// - A participant that is done gets [`Response::Completed`] when all participants are done.
    fn open_barriers(&mut self) -> Answers {
        let mut answers = Vec::new();
        if self.failed.is_some() {
            return answers;
        }
        let (complete, subscribed, done) = self.progress();
        for (client, participant) in &mut self.participants {
            let Some((number, barrier)) = participant.waits else { continue };
            // solution: begin — Part F: answer the requests whose barrier is open
            let may_start = participant.registrant.role != Role::Publisher || subscribed;
            let response = match barrier {
                Barrier::Ready if complete && may_start => Response::Ready,
                Barrier::Completed if complete && done => Response::Completed,
                _ => continue,
            };
            participant.waits = None;
            answers.push((*client, Answered { number, response }));
            // solution: end
        }
        answers
    }

    /// Returns the state of the three barriers: all have registered, all subscriptions are confirmed, and all
    /// are done.
    pub fn progress(&self) -> (bool, bool, bool) {
        let complete = self.is_complete();
        let subscribed = self
            .participants
            .values()
            .all(|participant| participant.registrant.role == Role::Publisher || participant.subscribed);
        let done = self.participants.values().all(|participant| participant.done);
        (complete, complete && subscribed, complete && done)
    }

    /// Handles the disconnection of a client.
    ///
    /// Until all participants have registered, this frees the client's slot. Afterwards it fails the run, and
    /// every participant gets a `Refused` response, whether or not it has a request pending.
    pub fn gone(&mut self, client: Client) -> Answers {
        let (all_registered, _, all_done) = self.progress();
        if all_done {
            return Vec::new();
        }
        let Some(lost) = self.participants.remove(&client) else { return Vec::new() };
        if all_registered && self.failed.is_none() {
            let name = &lost.registrant.name;
            self.failed = Some(format!("{name} has gone before all were done"));
        }
        let Some(why) = &self.failed else { return Vec::new() };

        let mut answers = Vec::new();
        for (client, participant) in &mut self.participants {
            let number = match participant.waits.take() {
                Some((number, _)) => number,
                None => UNASKED,
            };
            answers.push((*client, Answered { number, response: Response::Refused(why.clone()) }));
        }
        answers
    }

    /// Returns the name under which `client` has registered.
    pub fn name_of(&self, client: Client) -> Option<&str> {
        self.participants.get(&client).map(|participant| participant.registrant.name.as_str())
    }

    /// Returns each role with its numbers of registered and of expected participants.
    pub fn standing(&self) -> [(Role, u32, u32); 3] {
        [Role::Publisher, Role::Subscriber, Role::Broker]
            .map(|role| (role, self.registered(role), self.expected.of(role)))
    }

    /// Returns the reason why the run has failed, if it has.
    pub fn failure(&self) -> Option<&str> {
        self.failed.as_deref()
    }
}
