//! Reads an untrusted buffer into a [`Message`].
//!
//! The verifier proves only that the buffer is well-formed. It does not prove that:
//!
//! - the buffer was written with this schema, which is why the file identifier is checked;
//! - enum values and union tags are known, because a newer schema may add some;
//! - values make sense: it accepts NaN, a latitude of 91 and a battery level of 200%;
//! - the encoding is canonical. Offsets may share a target and padding may hold anything, so equal values can
//!   have different bytes. Do not compare, hash or sign a buffer as a substitute for its value.

use super::generated as flat;
use super::message::{Body, Message, Position, Quality, Reading};
use crate::limits::{Limits, Refusal, has_vtable};
use crate::stamp::nanoseconds;
use flatbuffers::{ForwardsUOffset, Vector, root_with_opts};

/// The schema's file identifier, which is stored in bytes 4 to 7 of a buffer.
pub const IDENTIFIER: &str = flat::MESSAGE_IDENTIFIER;

/// Verifies, validates and copies the message in `bytes`.
///
/// # Errors
/// If the buffer is too long, has the wrong file identifier, is malformed, or contains an invalid value.
pub fn read(bytes: &[u8], limits: &Limits) -> Result<Message, Refusal> {
    limits.allow(bytes.len())?;
    identified(bytes)?;
    let message = root_with_opts::<flat::Message<'_>>(&limits.options(bytes.len()), bytes)
        .map_err(|why| Refusal::Invalid { length: bytes.len(), why })?;
    checked(&message)
}

/// Checks that bytes 4 to 7 of the buffer are [`IDENTIFIER`]. Unlike the generated
/// `message_buffer_has_identifier`, it does not panic on a buffer of fewer than 8 bytes.
///
/// # Errors
/// [`Refusal::Identifier`] if the identifier differs or is missing. `found` holds the bytes, escaped with
/// `escape_ascii` and enclosed in double quotes, such as `"STN2"`.
pub fn identified(bytes: &[u8]) -> Result<(), Refusal> {
    // solution: begin — Part C: check the file identifier
    let found = bytes.get(4..8).unwrap_or_default();
    if found == IDENTIFIER.as_bytes() {
        return Ok(());
    }
    let found = format!("\"{}\"", found.escape_ascii());
    Err(Refusal::Identifier { found, expected: IDENTIFIER })
    // solution: end
}

/// Validates and converts a verified message.
///
/// Returns a [`Refusal::Value`] for the field `"ts"` if [`nanoseconds`] rejects the timestamp, and for
/// `"battery_percent"` if the level is above 100. An absent battery level is valid.
fn checked(message: &flat::Message<'_>) -> Result<Message, Refusal> {
    has_vtable(&message._tab)?;
    // The verifier does not check the `body` union if its type tag is `NONE` or unknown, so such a body must
    // not be accessed.
    let kind = message.body_type();
    if kind != flat::Body::NONE
        && flat::Body::ENUM_VALUES.contains(&kind)
        && let Some(body) = message.body()
    {
        has_vtable(&body)?;
    }
    // solution: begin — Part C: validate the values of a message
    if nanoseconds(message.ts()).is_none() {
        return Err(Refusal::value("ts", message.ts(), "seconds since the Unix epoch"));
    }
    if let Some(percent) = message.battery_percent()
        && percent > 100
    {
        return Err(Refusal::value("battery_percent", percent, "0 to 100"));
    }
    // solution: end
    Ok(Message {
        seq_no: message.seq_no(),
        ts: message.ts(),
        station: message.station().to_string(),
        position: message.position().map(position).transpose()?,
        battery_percent: message.battery_percent(),
        body: body(message)?,
    })
}

/// Validates and converts a position.
///
/// The latitude must be from -90 to 90 and the longitude from -180 to 180, both inclusive, and the height
/// must be finite. NaN is never valid. Otherwise it returns a [`Refusal::Value`] for the field `"latitude"`,
/// `"longitude"` or `"height_m"`.
fn position(at: &flat::Position) -> Result<Position, Refusal> {
    let position = Position { latitude: at.latitude(), longitude: at.longitude(), height_m: at.height_m() };
    // solution: begin — Part C: validate a position
    if !(-90.0..=90.0).contains(&position.latitude) {
        return Err(Refusal::value("latitude", position.latitude, "-90 to 90"));
    }
    if !(-180.0..=180.0).contains(&position.longitude) {
        return Err(Refusal::value("longitude", position.longitude, "-180 to 180"));
    }
    if !position.height_m.is_finite() {
        return Err(Refusal::value("height_m", position.height_m, "a finite number"));
    }
    // solution: end
    Ok(position)
}

/// Converts the `body` union, using [`readings`] and [`reading`] to validate the readings in it.
///
/// Each member becomes the variant of the same name, even `Readings` with no elements. An absent `cause` or
/// `reason` is `None`, which differs from an empty string. One invalid reading gives its error.
///
/// The tag `NONE` gives `None`. A tag that this schema does not define is not an error: it gives
/// [`Body::Unknown`], and its table, which the verifier has skipped, must not be read.
fn body(message: &flat::Message<'_>) -> Result<Option<Body>, Refusal> {
    // solution: begin — Part C: read a union whose tag may be unknown
    match message.body_type() {
        flat::Body::NONE => Ok(None),
        flat::Body::Readings => {
            let Some(table) = message.body_as_readings() else { return Ok(None) };
            Ok(Some(Body::Readings(readings(table.readings())?)))
        }
        flat::Body::Alarm => {
            let Some(alarm) = message.body_as_alarm() else { return Ok(None) };
            let cause = alarm.cause().map(reading).transpose()?;
            Ok(Some(Body::Alarm { text: alarm.text().to_string(), cause }))
        }
        flat::Body::Goodbye => {
            let Some(goodbye) = message.body_as_goodbye() else { return Ok(None) };
            Ok(Some(Body::Goodbye { reason: goodbye.reason().map(str::to_string) }))
        }
        flat::Body(kind) => Ok(Some(Body::Unknown(kind))),
    }
    // solution: end
}

/// Converts a vector of readings. An absent vector becomes an empty one.
fn readings(vector: Option<Vector<'_, ForwardsUOffset<flat::Reading<'_>>>>) -> Result<Vec<Reading>, Refusal> {
    match vector {
        Some(tables) => tables.iter().map(reading).collect(),
        None => Ok(Vec::new()),
    }
}

/// Validates and converts a reading and its parts. The verifier's depth limit bounds the recursion.
fn reading(table: flat::Reading<'_>) -> Result<Reading, Refusal> {
    has_vtable(&table._tab)?;
    if !table.value().is_finite() {
        return Err(Refusal::value("value", table.value(), "a finite number"));
    }
    Ok(Reading {
        sensor: table.sensor(),
        value: table.value(),
        quality: quality(table.quality()),
        parts: readings(table.parts())?,
    })
}

/// Converts a quality. Any value that this schema does not define becomes [`Quality::Unknown`].
fn quality(value: flat::Quality) -> Quality {
    // solution: begin — Part C: read an enum whose value may be unknown
    match value {
        flat::Quality::Good => Quality::Good,
        flat::Quality::Doubtful => Quality::Doubtful,
        _ => Quality::Unknown,
    }
    // solution: end
}
