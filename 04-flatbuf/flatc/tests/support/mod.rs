//! What the test files share: running flatc, example readings, and the format of a failure.

#![allow(dead_code, reason = "each test file uses only some of the functions")]

pub mod reflection;

use reflection::Presence;
use sensor::NO_FLATC;
use sensor::reading::{NewReading, OldReading};
use serde_json::{Value, json};
use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// Fails the test, in the format of the lab's other tests, unless the two values are equal.
#[track_caller]
pub fn expect<T: Debug + PartialEq>(rule: &str, expected: T, got: T) {
    if expected != got {
        broken(rule, &format!("{expected:?}"), &format!("{got:?}"));
    }
}

#[track_caller]
pub fn broken(rule: &str, expected: &str, got: &str) -> ! {
    panic!("rule broken: {rule}\n  expected: {expected}\n  got: {got}");
}

/// Converts an error to one line of text, so that results can be compared.
pub fn comparable<T>(result: anyhow::Result<T>) -> Result<T, String> {
    result.map_err(|error| one_line(&error.to_string()))
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub fn old_schema() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("schema/old.fbs")
}

/// Returns the path of the student's schema, for flatc.
pub fn new_schema() -> PathBuf {
    require_flatc();
    edited_schema()
}

/// Returns the path of the student's schema. While that is still a copy of the old one, the task is to do.
pub fn edited_schema() -> PathBuf {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("schema/new.fbs");
    if declarations(&path) == declarations(&old_schema()) {
        panic!("not yet implemented: Practical: evolve the schema");
    }
    path
}

fn require_flatc() {
    if cfg!(not(has_flatc)) {
        panic!("{NO_FLATC}");
    }
}

/// Returns the command that runs the Python subscriber with the code in `generated`.
pub fn python_subscriber(generated: &TempDir) -> tokio::process::Command {
    let imports = Command::new("python3").args(["-c", "import flatbuffers, zmq"]).output();
    assert!(
        imports.is_ok_and(|output| output.status.success()),
        "this test needs Python's packages; next: run `python3 -m venv target/venv && . target/venv/bin/activate && \
         pip install flatbuffers pyzmq`"
    );

    let mut command = tokio::process::Command::new("python3");
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/python/subscriber.py")).arg(generated.path());
    command.kill_on_drop(true);
    command
}

/// Returns the text of a schema without its comments.
pub fn declarations(schema: &Path) -> String {
    let text = fs::read_to_string(schema).expect("the schema should be readable");
    let lines: Vec<&str> = text.lines().filter_map(|line| line.split("//").next()).collect();
    one_line(&lines.join(" "))
}

/// Runs `flatc FLAGS SCHEMA FILES` in `directory`, which also receives the output. The error is flatc's message.
pub fn flatc(directory: &TempDir, flags: &[&str], schema: &Path, files: &[&str]) -> Result<(), String> {
    require_flatc();
    let mut command = Command::new("flatc");
    command.current_dir(directory).args(flags).arg(schema).args(files);
    let output = command.output().unwrap_or_else(|error| panic!("could not start flatc: {error}"));
    if output.status.success() {
        return Ok(());
    }

    // flatc may print its usage before the error.
    let message = one_line(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    let start = message.rfind("error:").unwrap_or(0);
    Err(message[start..].to_string())
}

pub fn temporary_directory() -> TempDir {
    TempDir::new().expect("a temporary directory should be created")
}

/// Converts JSON to a buffer with flatc. If the schema has a flag for the humidity, a humidity sets it.
pub fn try_encode(schema: &Path, reading: &Value) -> Result<Vec<u8>, String> {
    let directory = temporary_directory();
    let mut reading = reading.clone();
    Presence::of_new_schema().set_flags(reading.as_object_mut().expect("a reading is a JSON object"));
    let input = directory.path().join("input.json");
    fs::write(&input, reading.to_string()).expect("the directory should be writable");
    flatc(&directory, &["--binary"], schema, &["input.json"])?;

    // The schema may choose the extension of the output.
    fs::remove_file(input).expect("the directory should be writable");
    let mut files = fs::read_dir(&directory).expect("the directory should be readable").flatten();
    let output = files.next().expect("flatc should write a buffer");
    Ok(fs::read(output.path()).expect("the buffer should be readable"))
}

/// Converts JSON to a buffer with flatc, and fails the test if the schema does not allow it.
#[track_caller]
pub fn encode(schema: &Path, reading: &Value) -> Vec<u8> {
    match try_encode(schema, reading) {
        Ok(buffer) => buffer,
        Err(message) => {
            broken("the schema allows every valid reading", &format!("a buffer for {reading}"), &message)
        }
    }
}

/// Converts a buffer to JSON with flatc. The result has the fields that are present, except `firmware`, which
/// flatc prints even if it is deprecated, and which a schema may rename. It also lacks a `seq_no` or a `celsius` of 0,
/// which a writer is free to omit.
pub fn decode(schema: &Path, buffer: &[u8]) -> Result<Value, String> {
    let directory = temporary_directory();
    fs::write(directory.path().join("buffer.bin"), buffer).expect("the directory should be writable");
    flatc(&directory, &["--json", "--strict-json"], schema, &["--", "buffer.bin"])?;

    let text = fs::read(directory.path().join("buffer.json")).expect("flatc should write the JSON");
    let mut reading: Value = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
    let fields = reading.as_object_mut().expect("a table is a JSON object");
    Presence::of_new_schema().apply_flags(fields);
    fields.retain(|name, value| match name.as_str() {
        "seq_no" | "celsius" => value.as_f64() != Some(0.0),
        "sensor" | "room" | "humidity" => true,
        _ => false,
    });
    Ok(reading)
}

/// Returns the fields that a buffer of this reading contains. A scalar that equals its default is omitted.
pub fn to_json(reading: &NewReading) -> Value {
    let mut fields = json!({ "sensor": reading.sensor });
    if reading.seq_no != 0 {
        fields["seq_no"] = json!(reading.seq_no);
    }
    if let Some(room) = &reading.room {
        fields["room"] = json!(room);
    }
    if reading.celsius != 0.0 {
        fields["celsius"] = json!(reading.celsius);
    }
    if let Some(humidity) = reading.humidity {
        fields["humidity"] = json!(humidity);
    }
    fields
}

/// Returns readings with ordinary, default, empty, absent and extreme values.
pub fn new_readings() -> Vec<NewReading> {
    let ordinary = NewReading::example(3);
    vec![
        ordinary.clone(),
        NewReading { humidity: Some(0), ..ordinary.clone() },
        NewReading { humidity: None, ..ordinary.clone() },
        NewReading { room: None, ..ordinary.clone() },
        NewReading { room: Some(String::new()), ..ordinary.clone() },
        NewReading { sensor: String::new(), ..ordinary.clone() },
        NewReading { room: Some(" Hall B".repeat(300)), humidity: Some(1), ..ordinary.clone() },
        NewReading { seq_no: 0, celsius: 0.0, ..ordinary.clone() },
        NewReading {
            seq_no: u32::MAX,
            sensor: "süd".to_string(),
            celsius: -40.25,
            humidity: Some(100),
            ..ordinary
        },
    ]
}

/// Returns the old reading that has the same values as `reading`, and this firmware.
pub fn to_old(reading: &NewReading, firmware: Option<&str>) -> OldReading {
    let NewReading { seq_no, sensor, room, celsius, .. } = reading.clone();
    OldReading { seq_no, sensor, firmware: firmware.map(str::to_string), room, celsius }
}
