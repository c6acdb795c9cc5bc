//! The writer and the reader of the programs that are already deployed. Do not change them. Provided code.

use crate::generated::FlatBufferBuilder;
use crate::generated::old::sensors as flat;
use crate::reading::OldReading;
use anyhow::{Result, ensure};

/// Serializes a reading with `schema/old.fbs`.
pub fn write(reading: &OldReading) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let args = flat::ReadingArgs {
        seq_no: reading.seq_no,
        sensor: Some(builder.create_string(&reading.sensor)),
        firmware: reading.firmware.as_deref().map(|firmware| builder.create_string(firmware)),
        room: reading.room.as_deref().map(|room| builder.create_string(room)),
        celsius: reading.celsius,
    };
    let root = flat::Reading::create(&mut builder, &args);
    flat::finish_reading_buffer(&mut builder, root);
    builder.finished_data().to_vec()
}

/// Verifies a buffer with `schema/old.fbs`, and copies its fields.
///
/// # Errors
/// If the buffer lacks the schema's file identifier, or fails verification.
pub fn read(buffer: &[u8]) -> Result<OldReading> {
    let identifier = flat::READING_IDENTIFIER;
    ensure!(buffer.get(4..8) == Some(identifier.as_bytes()), "the file identifier is not {identifier}");
    let view = flat::root_as_reading(buffer)?;
    Ok(OldReading {
        seq_no: view.seq_no(),
        sensor: view.sensor().to_string(),
        firmware: view.firmware().map(str::to_string),
        room: view.room().map(str::to_string),
        celsius: view.celsius(),
    })
}
