//! Maelstrom's messages, and the names of the nodes that exchange them.

use crate::json::raw_field;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use simnet::trace::Name;
use simnet::{NodeId, text};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

/// The name of a message whose `type` is missing, too long, or one too many.
const UNNAMED: &str = "message";
/// Names are never freed, so their number and length are bounded.
const MAX_NAMES: usize = 1_000;
const MAX_NAME_BYTES: usize = 64;
/// The types that the clients and services use. The bound on names applies neither to them nor to their
/// replies.
const PROTOCOL_TYPES: [&str; 17] = [
    "add",
    "broadcast",
    "cas",
    "commit_offsets",
    "echo",
    "error",
    "generate",
    "init",
    "list_committed_offsets",
    "poll",
    "read",
    "send",
    "start",
    "topology",
    "ts",
    "txn",
    "write",
];
/// The key under which a trace stores [`Message::src`].
const SRC_KEY: &str = "$src";

/// The body of a Maelstrom message. It is kept as JSON text, so that it arrives exactly as it was sent.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Message {
    kind: &'static str,
    json: Arc<str>,
    /// The sender that the receiver sees, if a node has forwarded the message on behalf of another.
    pub(crate) src: Option<NodeId>,
}

impl Message {
    /// Wraps `json`, which must be valid JSON.
    pub(crate) fn from_json(json: &str) -> Self {
        let kind = raw_field(json, "type").and_then(|raw| serde_json::from_str::<String>(raw).ok());
        Message { kind: kind.map_or(UNNAMED, intern), json: json.into(), src: None }
    }

    pub(crate) fn new(body: &Value) -> Self {
        Message::from_json(&body.to_string())
    }

    /// Returns the body's `type`.
    pub fn kind(&self) -> &'static str {
        self.kind
    }

    /// Returns the body as JSON text.
    pub fn json(&self) -> &str {
        &self.json
    }

    /// Parses the body. The result is `null` if the body is nested too deeply.
    pub(crate) fn body(&self) -> Value {
        serde_json::from_str(&self.json).unwrap_or_default()
    }

    /// Returns the field `key`, or `None` if it is missing or is not a `T`.
    pub(crate) fn field<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        serde_json::from_str(raw_field(&self.json, key)?).ok()
    }

    /// Returns the line that delivers this message to a node.
    pub(crate) fn to_line(&self, src: &str, dest: &str) -> String {
        format!(r#"{{"src":{},"dest":{},"body":{}}}"#, Value::from(src), Value::from(dest), self.json)
    }
}

/// Converts a message type to the `&'static str` that simnet's counters and diagrams need.
fn intern(name: String) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name.as_str()) {
        return known;
    }
    let is_protocol = PROTOCOL_TYPES.contains(&name.trim_suffix("_ok"));
    if !is_protocol && (names.len() >= MAX_NAMES || name.len() > MAX_NAME_BYTES) {
        return UNNAMED;
    }
    let name: &str = name.leak();
    names.insert(name);
    name
}

/// Shortens text that a node has produced, for a failure report.
pub(crate) fn excerpt(text: &str) -> String {
    text::truncate(text, 200)
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        self.kind
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&excerpt(&self.json))
    }
}

/// Traces store the body as a JSON object. Binary formats cannot represent arbitrary JSON, and store its
/// text.
impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            return (&self.json, self.src).serialize(serializer);
        }
        let mut body = self.body();
        if let (Some(fields), Some(src)) = (body.as_object_mut(), self.src) {
            fields.insert(SRC_KEY.to_string(), src.0.into());
        }
        body.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            let (json, src) = <(String, Option<NodeId>)>::deserialize(deserializer)?;
            return Ok(Message { src, ..Message::from_json(&json) });
        }
        let mut body = Value::deserialize(deserializer)?;
        // When simnet replays a recording, it wraps a body in the message's name, as if it were an enum variant.
        if let Some(outer) = body.as_object()
            && outer.len() == 1
            && let Some((name, inner)) = outer.iter().next()
            && inner["type"] == *name
        {
            body = inner.clone();
        }
        let src = body.as_object_mut().and_then(|fields| fields.shift_remove(SRC_KEY));
        let src = src.map(NodeId::deserialize).transpose().map_err(D::Error::custom)?;
        Ok(Message { src, ..Message::new(&body) })
    }
}

/// The names in a run, in the order of their ids: the nodes under test, the coordinator `c0`, the clients
/// `c1`, `c2`, …, and the services.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Roster {
    names: Vec<Name>,
    ids: BTreeMap<Name, NodeId>,
    servers: u32,
    clients: u32,
}

impl Roster {
    pub(crate) fn new(servers: &[String], clients: usize, services: &[&str]) -> Self {
        let mut names: Vec<Name> = servers.iter().map(|name| name.as_str().into()).collect();
        names.extend((0..=clients).map(|number| format!("c{number}").into()));
        names.extend(services.iter().map(|name| Name::from(*name)));
        let ids = names.iter().cloned().zip((0..).map(NodeId)).collect();
        Roster { names, ids, servers: servers.len() as u32, clients: clients as u32 }
    }

    pub(crate) fn name(&self, id: NodeId) -> &Name {
        &self.names[id.index()]
    }

    pub(crate) fn find(&self, name: &str) -> Option<NodeId> {
        self.ids.get(name).copied()
    }

    /// Returns the names of the nodes under test, whose ids start at 0.
    pub(crate) fn servers(&self) -> &[Name] {
        &self.names[..self.servers as usize]
    }

    pub(crate) fn coordinator(&self) -> NodeId {
        NodeId(self.servers)
    }

    /// Returns the clients that run the workload.
    pub(crate) fn clients(&self) -> impl ExactSizeIterator<Item = NodeId> + use<> {
        (self.servers + 1..self.servers + 1 + self.clients).map(NodeId)
    }

    /// Returns the node to which `client` sends its requests.
    pub(crate) fn server_of(&self, client: NodeId) -> NodeId {
        NodeId((client.0 - self.servers - 1) % self.servers)
    }

    /// Returns whether `id` is a client or the coordinator.
    pub(crate) fn is_client(&self, id: NodeId) -> bool {
        (self.servers..=self.servers + self.clients).contains(&id.0)
    }

    pub(crate) fn services(&self) -> &[Name] {
        &self.names[(self.servers + 1 + self.clients) as usize..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forwarded_message_survives_a_trace() {
        let message = Message { src: Some(NodeId(3)), ..Message::from_json(r#"{"type":"read","key":1}"#) };
        let stored = serde_json::to_string(&message).unwrap();
        assert_eq!(serde_json::from_str::<Message>(&stored).unwrap(), message);
    }
}
