//! Tests of the strict JSON decoding, for each way in which serde represents a type.

use raft::front::json::{decode, encode};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Room {
    #[serde(alias = "id")]
    number: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    floor: Option<u8>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Sweep { rooms: Vec<Room> },
    Rest,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Room(Room),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Job {
    Plain(Room),
    Tagged(Tagged),
    Untagged(Untagged),
    Flat {
        #[serde(flatten)]
        room: Room,
    },
    Free(serde_json::Value),
    Numbers(u128, i128, f64, BTreeMap<u32, bool>),
}

/// Returns a job of each representation, as JSON that contains `room`.
fn jobs_with(room: &str) -> [String; 4] {
    [
        r#"{"Plain":ROOM}"#,
        r#"{"Tagged":{"type":"Sweep","rooms":[ROOM]}}"#,
        r#"{"Untagged":ROOM}"#,
        r#"{"Flat":ROOM}"#,
    ]
    .map(|job| job.replace("ROOM", room))
}

#[test]
fn unknown_field_is_an_error() {
    let unit = r#"{"Tagged":{"type":"Rest","wet":true}}"#.to_string();
    for json in jobs_with(r#"{"number":1,"wet":true}"#).into_iter().chain([unit]) {
        assert_eq!(decode::<Job>(&json), Err("unknown field `wet`".into()), "{json}");
    }
}

#[test]
fn reordered_aliased_and_skipped_fields_are_known() {
    for (old, new) in jobs_with(r#"{"floor":null,"id":1}"#).iter().zip(jobs_with(r#"{"number":1}"#)) {
        assert_eq!(encode(&decode::<Job>(old).unwrap(), 100), Ok(new));
    }
}

#[test]
fn values_survive_exactly() {
    let numbers = Job::Numbers(u128::MAX, i128::MIN, 51.248_178_375_505_404, [(7, true)].into());
    for job in [numbers, Job::Free(serde_json::json!({"any": [null]}))] {
        assert_eq!(decode(&encode(&job, 1_000).unwrap()), Ok(job));
    }
}
