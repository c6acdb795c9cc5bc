//! The golden buffers, which flatc wrote from `buffers/*.json`, the values that they contain, and
//! further values for the tests of writers and readers.

#![allow(dead_code, reason = "each test file uses only some of these items")]

use flatbuf::sample::Sample;
use flatbuf::station::message::{Body, Message, Position, Quality, Reading};

/// `{seq_no: 7, ts: 1.5, name: "DATA", data: [0, 1, 2, 3, 4]}`, 80 bytes.
pub const DATA: &[u8] = include_bytes!("../../buffers/topic-data.bin");
/// `{seq_no: 1001, ts: 2.5, name: "END", data: []}`, 56 bytes.
pub const END: &[u8] = include_bytes!("../../buffers/topic-end.bin");
/// A weather station message with three readings, one of which contains nested readings in `parts`.
pub const READINGS: &[u8] = include_bytes!("../../buffers/station-readings.bin");
/// A weather station message whose `Alarm` body includes the reading that caused the alarm.
pub const ALARM: &[u8] = include_bytes!("../../buffers/station-alarm.bin");
/// A station message with a `Goodbye` body. All optional fields are absent.
pub const GOODBYE: &[u8] = include_bytes!("../../buffers/station-goodbye.bin");

/// Returns the sample that the reference buffer [`DATA`] encodes.
pub fn data() -> Sample {
    Sample { ts: 1.5, ..Sample::numbered(7, "DATA", 5) }
}

/// Returns the end-of-stream marker that the reference buffer [`END`] encodes.
pub fn end() -> Sample {
    Sample { ts: 2.5, ..Sample::end(1000) }
}

/// Creates a reading with the default quality, `Good`, and no parts.
pub fn reading(sensor: u16, value: f64) -> Reading {
    Reading { sensor, value, ..Reading::default() }
}

/// Returns the weather station message that the reference buffer [`READINGS`] encodes.
pub fn readings() -> Message {
    let parts = vec![reading(20, -1.0), reading(21, 1.0)];
    Message {
        seq_no: 5_000_000_000,
        ts: 1_700_000_000.25,
        station: "Zugspitze".to_string(),
        position: Some(Position { latitude: 47.421, longitude: 10.985, height_m: 2962.0 }),
        battery_percent: Some(0),
        body: Some(Body::Readings(vec![
            reading(1, -7.5),
            Reading { quality: Quality::Doubtful, parts, ..reading(2, 0.0) },
            Reading { quality: Quality::Unknown, ..reading(3, 693.25) },
        ])),
    }
}

/// Returns the weather station message that the reference buffer [`ALARM`] encodes.
pub fn alarm() -> Message {
    Message {
        seq_no: 1,
        ts: 1_700_000_001.0,
        station: "Fichtelberg".to_string(),
        battery_percent: Some(3),
        body: Some(Body::Alarm {
            text: "the battery is nearly empty".to_string(),
            cause: Some(reading(9, 11.25)),
        }),
        ..Message::default()
    }
}

/// Returns the weather station message that the reference buffer [`GOODBYE`] encodes.
pub fn goodbye() -> Message {
    Message {
        station: "Brocken".to_string(),
        body: Some(Body::Goodbye { reason: None }),
        ..Message::default()
    }
}

/// Returns valid station messages that combine each kind of body with absent, empty, zero and ordinary fields.
pub fn station_messages() -> Vec<Message> {
    let origin = Position { latitude: 0.0, longitude: 0.0, height_m: 0.0 };
    let south_west = Position { latitude: -33.9, longitude: -170.6, height_m: -12.5 };
    let headers = [
        Message::default(),
        Message { seq_no: u64::MAX, ts: 1_700_000_000.123_456, position: Some(origin), ..Message::default() },
        Message { station: " Großglockner ".to_string(), battery_percent: Some(100), ..Message::default() },
        Message { ts: 0.1, position: Some(south_west), battery_percent: Some(0), ..Message::default() },
    ];

    let mean = Reading { quality: Quality::Doubtful, parts: vec![reading(4, 0.1)], ..reading(9, -2.5) };
    let bodies = [
        None,
        Some(Body::Readings(Vec::new())),
        Some(Body::Readings(vec![Reading::default()])),
        Some(Body::Readings(vec![mean.clone(), reading(2, 1.0), reading(2, 1.0), Reading::default()])),
        Some(Body::Alarm { text: String::new(), cause: Some(Reading::default()) }),
        Some(Body::Alarm { text: " storm ".to_string(), cause: None }),
        Some(Body::Alarm { text: "frost".to_string(), cause: Some(mean) }),
        Some(Body::Goodbye { reason: None }),
        Some(Body::Goodbye { reason: Some(String::new()) }),
        Some(Body::Goodbye { reason: Some(" dusk ".to_string()) }),
    ];

    let mut messages = Vec::new();
    for header in &headers {
        for body in &bodies {
            messages.push(Message { body: body.clone(), ..header.clone() });
        }
    }
    messages
}
