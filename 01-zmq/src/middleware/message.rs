//! The middleware's messages, and their encoding.
//!
//! Participants and the discovery service exchange numbered requests and responses as JSON. (Vanderbilt's CS
//! 6381 uses Protocol Buffers with the same fields.) A publication has two frames: the topic, and a JSON
//! body.

use super::config::Dissemination;
use super::topic::Topic;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The maximum size of a frame, in bytes. A larger one is rejected before it is parsed.
pub const LONGEST: usize = 64 * 1024;

/// The request number of an unsolicited response. Real requests are numbered from 1.
pub const UNASKED: u32 = 0;

/// The address on which a publisher or the broker listens.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    /// A host name or an IP address.
    pub address: String,
    /// The TCP port. When the middleware runs on `simnet` instead of ZeroMQ, this holds the node's ID.
    pub port: u16,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.address, self.port)
    }
}

/// The role of a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Measures and publishes samples.
    Publisher,
    /// Receives samples.
    Subscriber,
    /// Forwards samples from publishers to subscribers.
    Broker,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Publisher => "publisher",
            Role::Subscriber => "subscriber",
            Role::Broker => "broker",
        })
    }
}

/// The data with which a participant registers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Registrant {
    /// The role, which determines whether an endpoint and topics are required.
    pub role: Role,
    /// A unique name of 1 to 64 letters, digits, `.`, `-` or `_`.
    pub name: String,
    /// The address that subscribers connect to. `None` for a subscriber.
    pub endpoint: Option<Endpoint>,
    /// The topics that the participant publishes or subscribes to. Empty for the broker.
    pub topics: Vec<Topic>,
    /// The dissemination strategy (direct or through a broker) in the participant's `config.ini`. It must
    /// match that of the discovery service.
    pub dissemination: Dissemination,
    /// An ID for this run of the program. It distinguishes a second program with the same name from a
    /// retransmission.
    pub session: u64,
}

/// A participant's request to the discovery service.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// Registers the sender.
    Register(Registrant),
    /// Asks for permission to proceed. Subscribers and the broker get it once all participants have
    /// registered, and publishers once all subscriptions are confirmed too.
    IsReady,
    /// Looks up the publishers of these topics.
    LookupByTopic(Vec<Topic>),
    /// Looks up all publishers.
    LookupAll,
    /// Reports that all of the sender's subscriptions are confirmed.
    Subscribed,
    /// Reports that the sender has published or received all samples. It is answered once every participant
    /// has sent it.
    Done,
}

/// A response of the discovery service.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Response {
    /// Accepts a registration.
    Registered,
    /// Rejects a request or aborts the run, with a one-line reason for the user.
    Refused(String),
    /// Answers `IsReady`: the participant may proceed.
    Ready,
    /// Answers a lookup.
    Found(Vec<Provider>),
    /// Acknowledges a `Request::Subscribed`, with which a participant reported its confirmed subscriptions.
    Noted,
    /// Answers `Done`: all participants are done, and may exit.
    Completed,
}

/// One result of a lookup: a publisher, and where to subscribe to its samples.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provider {
    /// The publisher's name.
    pub publisher: String,
    /// The publisher's own endpoint, or the broker's.
    pub endpoint: Endpoint,
    /// The requested topics that this publisher publishes.
    pub topics: Vec<Topic>,
}

/// A numbered request. A retransmission keeps the number.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Asked {
    /// The sequence number among this participant's requests, starting at 1.
    pub number: u32,
    /// What the participant asks for.
    pub request: Request,
}

/// A response, with the number of the request that it answers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Answered {
    /// The request's number, or [`UNASKED`].
    pub number: u32,
    /// The outcome of the request.
    pub response: Response,
}

/// The payload of a publication.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Content {
    /// Confirms a subscription to this topic: a subscriber that receives this also receives all later
    /// samples.
    Welcome,
    /// One measurement.
    Sample {
        /// The sequence number within this publisher's topic, starting at 0.
        number: u64,
        /// The measured value.
        value: String,
        /// The send time by the publisher's clock, in microseconds.
        sent_us: u64,
    },
    /// The end marker: no more samples follow on this topic.
    End {
        /// The total number of samples, from which a subscriber computes its losses.
        samples: u64,
    },
}

/// A message from a publisher to the subscribers of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Publication {
    /// The topic, which subscriptions are matched against.
    pub topic: Topic,
    /// The name of the original publisher. The broker does not change it.
    pub publisher: String,
    /// The payload: a subscription confirmation, a sample, or the marker that ends the topic's samples.
    pub content: Content,
}

/// The second frame of a publication; the first is the topic.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    publisher: String,
    content: Content,
}

/// Encodes a message as JSON.
pub fn to_bytes<T: Serialize>(message: &T) -> Vec<u8> {
    serde_json::to_vec(message).expect("every message type can be encoded as JSON")
}

/// Decodes a JSON message. `what` describes the expected message, such as "a request".
///
/// # Errors
/// Fails if `bytes` is longer than [`LONGEST`] or is not a valid `T`. The error is one line of less than 300
/// bytes, and contains "expected WHAT". Use `preview` and `one_line` to quote untrusted text.
pub fn from_bytes<T: DeserializeOwned>(what: &str, bytes: &[u8]) -> Result<T, String> {
    // solution: begin — Part F: decode and validate a message
    if bytes.len() > LONGEST {
        return Err(format!("received {} bytes, but expected {what} of at most {LONGEST}", bytes.len()));
    }
    serde_json::from_slice(bytes).map_err(|error| {
        let cause = one_line(&error.to_string());
        let mut why = format!("received `{}`, but expected {what}: {cause}", preview(bytes));
        while why.len() >= 300 {
            why.pop();
        }
        why
    })
    // solution: end
}

/// Returns the first 60 bytes of a received message as one line of text.
fn preview(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(60)]);
    let shown = one_line(&text);
    if bytes.len() > 60 { format!("{shown}…") } else { shown }
}

/// Replaces control characters, so that untrusted text stays on one line.
fn one_line(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { '�' } else { c }).collect()
}

impl Publication {
    /// Encodes the publication as two frames: the topic's name, and the JSON body.
    pub fn to_frames(&self) -> [Vec<u8>; 2] {
        let body = Body { publisher: self.publisher.clone(), content: self.content.clone() };
        [self.topic.name().as_bytes().to_vec(), to_bytes(&body)]
    }

    /// Decodes the frames of a publication.
    ///
    /// # Errors
    /// Returns a one-line description of what is malformed.
    pub fn from_frames<F: AsRef<[u8]>>(frames: &[F]) -> Result<Self, String> {
        let [topic, body] = frames else {
            return Err(format!("received {} frames, but expected 2: a topic and a body", frames.len()));
        };
        let topic = preview(topic.as_ref()).parse()?;
        let Body { publisher, content } = from_bytes("a publication", body.as_ref())?;
        Ok(Publication { topic, publisher, content })
    }
}
