//! Tests of `schema/new.fbs` alone. flatc writes and reads its buffers, so they need none of your Rust code.

mod support;

use flatbuffers_reflection::reflection::{Field, Object};
use sensor::old;
use sensor::reading::NewReading;
use serde_json::json;
use support::reflection::{compile, root_table};
use support::{
    broken, comparable, declarations, decode, edited_schema, encode, expect, new_readings, new_schema,
    old_schema, to_json, to_old, try_encode,
};

/// The id of `firmware` in `schema/old.fbs`.
const FIRMWARE_ID: u16 = 2;

/// Describes each field of `table` that generated code can use, and that `old` has too, except `firmware`.
fn other_fields(table: Object<'_>, old: Object<'_>) -> Vec<String> {
    let mut fields: Vec<Field<'_>> = table.fields().iter().collect();
    fields.retain(|field| !field.deprecated() && field.name() != "firmware");
    fields.retain(|field| old.fields().iter().any(|old_field| old_field.name() == field.name()));
    fields.into_iter().map(describe).collect()
}

fn describe(field: Field<'_>) -> String {
    let presence = if field.required() {
        "required".to_string()
    } else if field.optional() {
        "optional".to_string()
    } else if field.default_real() != 0.0 {
        format!("default {}", field.default_real())
    } else {
        format!("default {}", field.default_integer())
    };
    format!("{}: {:?}, id {}, {presence}", field.name(), field.type_().base_type(), field.id())
}

/// This test only reads the schema's text, so that a plain `cargo test` runs it on any machine.
#[test]
fn practical_schema_declares_a_humidity() {
    let text = declarations(&edited_schema());

    if !text.replace(' ', "").contains("humidity:") {
        broken("the schema declares the field `humidity`", "`humidity:` and a type", &text);
    }
}

#[test]
#[ignore = "needs flatc"]
fn practical_schema_keeps_the_table_and_its_other_fields() {
    let new = compile(&new_schema());
    let old = compile(&old_schema());
    let new_table = root_table(&new);
    let old_table = root_table(&old);

    expect("the namespace and the table keep their names", old_table.name(), new_table.name());
    let rule = "the other fields keep their names, types, ids and defaults";
    expect(rule, other_fields(old_table, old_table), other_fields(new_table, old_table));
    let has_humidity =
        new_table.fields().iter().any(|field| field.name() == "humidity" && !field.deprecated());
    expect("the table has the field `humidity`", true, has_humidity);
}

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
    let compiled = compile(&new_schema());
    let table = root_table(&compiled);

    let rule = "the id of `firmware` stays reserved, and generated code cannot use it";
    let expected = format!("a retired field with id {FIRMWARE_ID}");
    match table.fields().iter().find(|field| field.id() == FIRMWARE_ID) {
        Some(field) if field.deprecated() => {}
        Some(field) => broken(rule, &expected, &format!("`{}` has that id, and is in use", field.name())),
        None => broken(rule, &expected, "no field has that id"),
    }
    if table.fields().iter().any(|field| field.name() == "firmware" && !field.deprecated()) {
        broken(rule, "no usable field `firmware`", "one with another id");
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
