//! The JSON form of a message, which traces store and diagrams print. Provided code.
//!
//! The derived form would nest three enums, and push the interesting fields out of a diagram's line. This one
//! is flat, as in `{"Read": {"shard": 1, "start_ts": 5, "key": "x", "id": 7}}`. The wire format is the
//! derived one.

use crate::message::Command;
use crate::node::Message;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};

/// Returns the field name for the content of a variant that does not contain a struct.
fn field_of(variant: &str) -> Option<&'static str> {
    Some(match variant {
        "Timestamps" => "count",
        "Timestamp" => "ts",
        "Join" | "Leave" => "group",
        "FinishMove" => "move",
        "Decided" => "decision",
        "NextPage" => "from",
        "Refused" => "reason",
        _ => return None,
    })
}

/// Returns the flat form of `message`, or `None` if it has only the derived form.
fn flatten(message: &Message) -> Option<Value> {
    let name = simnet::Message::name(message);
    let (mut fields, variant, id) = match message {
        Message::Request(Command::Directory(command), id) => (json!({}), json!(command), id),
        Message::Request(Command::Shard(shard, command), id) => {
            (json!({ "shard": shard }), json!(command), id)
        }
        Message::Request(Command::Move(shard, epoch, command), id) => {
            (json!({ "shard": shard, "epoch": epoch }), json!(command), id)
        }
        Message::Reply(response, id) => (json!({}), json!(response), id),
        _ => return None,
    };

    // The derived form of a variant is `{name: content}`, or only its name if it has no content.
    match (field_of(name), &variant[name]) {
        (Some(field), content) => fields[field] = content.clone(),
        (None, Value::Object(content)) => fields.as_object_mut()?.extend(content.clone()),
        (None, _) => {}
    }
    fields["id"] = json!(id);
    Some(json!({ name: fields }))
}

/// Parses the flat form of a message. Returns `None` if `json` does not have that form.
fn unflatten(json: &Value) -> Option<Message> {
    let (name, fields) = json.as_object()?.iter().next()?;
    let mut fields = fields.as_object()?.clone();
    let id = take_field(&mut fields, "id")?;

    // No two of these enums have a variant with the same name.
    if let Some(response) = parse_variant(name, &fields) {
        return Some(Message::Reply(response, id));
    }
    if let Some(command) = parse_variant(name, &fields) {
        return Some(Message::Request(Command::Directory(command), id));
    }

    let shard = take_field(&mut fields, "shard")?;
    let command = match take_field(&mut fields, "epoch") {
        None => Command::Shard(shard, parse_variant(name, &fields)?),
        Some(epoch) => Command::Move(shard, epoch, parse_variant(name, &fields)?),
    };
    Some(Message::Request(command, id))
}

/// Removes `field` from `fields`, and parses its value.
fn take_field<T: DeserializeOwned>(fields: &mut Map<String, Value>, field: &str) -> Option<T> {
    serde_json::from_value(fields.shift_remove(field)?).ok()
}

/// Builds the variant `name` of the enum `T` from its flat `fields`.
fn parse_variant<T: DeserializeOwned>(name: &str, fields: &Map<String, Value>) -> Option<T> {
    let json = match field_of(name) {
        Some(field) => json!({ name: fields.get(field)? }),
        None if fields.is_empty() => json!(name),
        None => json!({ name: fields }),
    };
    serde_json::from_value(json).ok()
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable()
            && let Some(json) = flatten(self)
        {
            return json.serialize(serializer);
        }
        // This calls the derived inherent function, and so does not recurse.
        Message::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return Message::deserialize(deserializer);
        }
        let json = Value::deserialize(deserializer)?;
        match unflatten(&json) {
            Some(message) => Ok(message),
            None => Message::deserialize(&json).map_err(D::Error::custom),
        }
    }
}
