//! Tests of `schema/new.fbs` alone. flatc writes and reads its buffers, so they need none of your Rust code.

mod support;

use flatbuffers_reflection::reflection::root_as_schema;
use sensor::old;
use sensor::reading::NewReading;
use serde_json::json;
use std::fs;
use support::{
    broken, comparable, decode, encode, expect, flatc, new_readings, new_schema, temporary_directory,
    to_json, to_old, try_encode,
};

/// The id of `firmware` in `schema/old.fbs`.
const FIRMWARE_ID: u16 = 2;

#[test]
#[ignore = "needs flatc"]
fn practical_schema_tells_each_humidity_from_none() {
    let schema = new_schema();
    for percent in 0..=100 {
        let reading = json!({ "sensor": "s1", "humidity": percent });
        let buffer = encode(&schema, &reading);
        let rule = format!("a buffer with a humidity of {percent} differs from one without a humidity");
        expect(&rule, Ok(reading.to_string()), decode(&schema, &buffer).map(|json| json.to_string()));
    }
}

#[test]
#[ignore = "needs flatc"]
fn practical_schema_retires_firmware_and_reserves_its_id() {
    let directory = temporary_directory();
    flatc(&directory, &["--binary", "--schema"], &new_schema(), &[])
        .expect("the build has accepted the schema");
    let bytes = fs::read(directory.path().join("new.bfbs")).expect("flatc should write a binary schema");
    let schema = root_as_schema(&bytes).expect("flatc should write a valid binary schema");
    let table = schema.root_table().expect("the schema should have a root_type");

    let rule = "the id of `firmware` stays reserved, and generated code cannot use it";
    let expected = format!("a retired field with id {FIRMWARE_ID}");
    match table.fields().iter().find(|field| field.id() == FIRMWARE_ID) {
        Some(field) if field.deprecated() => {}
        Some(field) => broken(rule, &expected, &format!("`{}` has that id, and is in use", field.name())),
        None => broken(rule, &expected, "no field has that id"),
    }
}

#[test]
#[ignore = "needs flatc"]
fn practical_schema_is_forward_compatible() {
    let schema = new_schema();
    for reading in new_readings() {
        let buffer = encode(&schema, &to_json(&reading));
        let rule = "the old reader reads a buffer of the new schema";
        expect(rule, Ok(to_old(&reading, None)), comparable(old::read(&buffer)));
    }

    if try_encode(&schema, &json!({ "room": "attic" })).is_ok() {
        let rule = "`sensor` stays required, because the old reader rejects a buffer without it";
        broken(rule, "flatc rejects a reading without a sensor", "a buffer");
    }
}

#[test]
#[ignore = "needs flatc"]
fn practical_schema_is_backward_compatible() {
    let schema = new_schema();
    for reading in new_readings() {
        let buffer = old::write(&to_old(&reading, Some("1.4")));
        let expected = to_json(&NewReading { humidity: None, ..reading });
        let got = decode(&schema, &buffer);
        if got.as_ref() != Ok(&expected) {
            let got = got.map_or_else(|message| message, |json| json.to_string());
            broken("flatc reads an old buffer with the new schema", &expected.to_string(), &got);
        }
    }
}
