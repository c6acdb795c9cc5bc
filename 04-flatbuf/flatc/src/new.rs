//! The writer and the reader of `schema/new.fbs`. The module `flat` is what flatc generates from that schema.

use crate::generated::FlatBufferBuilder;
use crate::generated::new::sensors as flat;
use crate::reading::NewReading;
use anyhow::{Result, ensure};

/// Serializes a reading with `schema/new.fbs`, including the file identifier.
///
/// A field that is `None` is absent from the buffer. A humidity of 0 and an empty room are present.
pub fn write(reading: &NewReading) -> Vec<u8> {
    // solution: begin — Practical: write a new reading
    let mut builder = FlatBufferBuilder::new();
    let args = flat::ReadingArgs {
        seq_no: reading.seq_no,
        sensor: Some(builder.create_string(&reading.sensor)),
        room: reading.room.as_deref().map(|room| builder.create_string(room)),
        celsius: reading.celsius,
        humidity: reading.humidity,
    };
    let root = flat::Reading::create(&mut builder, &args);
    flat::finish_reading_buffer(&mut builder, root);
    builder.finished_data().to_vec()
    // solution: end
}

/// Verifies a buffer that was written with either schema, and copies its fields.
///
/// An absent room or humidity is `None`, so a reading from an old publisher has no humidity.
///
/// # Errors
/// If the buffer lacks the schema's file identifier, fails verification, or has a humidity above 100. No input
/// causes a panic.
pub fn read(buffer: &[u8]) -> Result<NewReading> {
    // solution: begin — Practical: read old and new readings
    let identifier = flat::READING_IDENTIFIER;
    ensure!(buffer.get(4..8) == Some(identifier.as_bytes()), "the file identifier is not {identifier}");
    let view = flat::root_as_reading(buffer)?;

    let humidity = view.humidity();
    if let Some(percent) = humidity {
        ensure!(percent <= 100, "the humidity is {percent}, expected at most 100");
    }
    Ok(NewReading {
        seq_no: view.seq_no(),
        sensor: view.sensor().to_string(),
        room: view.room().map(str::to_string),
        celsius: view.celsius(),
        humidity,
    })
    // solution: end
}
