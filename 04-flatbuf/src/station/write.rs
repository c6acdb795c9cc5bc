//! Serializes a [`Message`], children first: everything that a table refers to must be finished before the
//! table is started.

use super::generated as flat;
use super::message::{Body, Message, Quality, Reading};
use flatbuffers::{FlatBufferBuilder, UnionWIPOffset, WIPOffset};

/// Serializes `message`, with the schema's file identifier.
///
/// Every field is written, except that a `None` stays absent; `Some(0)` for the battery is not absent. A
/// message without a body has the union tag `NONE`. Values are not validated, and a scalar that equals its
/// default takes no space, as usual for the builder.
///
/// # Panics
/// If the body is [`Body::Unknown`], which has no contents to write.
pub fn write(message: &Message) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let station = builder.create_string(&message.station);
    let position = message.position.map(|at| flat::Position::new(at.latitude, at.longitude, at.height_m));
    let body = message.body.as_ref().map(|payload| body(&mut builder, payload));
    // solution: begin — Part B: write a station message
    let (body_type, body) = match body {
        Some((kind, offset)) => (kind, Some(offset)),
        None => (flat::Body::NONE, None),
    };
    let fields = flat::MessageArgs {
        seq_no: message.seq_no,
        ts: message.ts,
        station: Some(station),
        position: position.as_ref(),
        battery_percent: message.battery_percent,
        body_type,
        body,
    };
    let root = flat::Message::create(&mut builder, &fields);
    flat::finish_message_buffer(&mut builder, root);
    builder.finished_data().to_vec()
    // solution: end
}

/// Writes the table for `body`, and returns its union tag and its offset.
///
/// Each variant becomes the union member of the same name, even `Readings` with no elements. A `None` inside
/// a variant stays absent, and an empty string is written. [`reading`] writes one reading. Panics on
/// [`Body::Unknown`].
fn body<'a>(builder: &mut FlatBufferBuilder<'a>, body: &Body) -> (flat::Body, WIPOffset<UnionWIPOffset>) {
    // solution: begin — Part B: write a union member
    match body {
        Body::Readings(readings) => {
            let readings: Vec<_> = readings.iter().map(|element| reading(builder, element)).collect();
            let readings = Some(builder.create_vector(&readings));
            let table = flat::Readings::create(builder, &flat::ReadingsArgs { readings });
            (flat::Body::Readings, table.as_union_value())
        }
        Body::Alarm { text, cause } => {
            let text = Some(builder.create_string(text));
            let cause = cause.as_ref().map(|element| reading(builder, element));
            let table = flat::Alarm::create(builder, &flat::AlarmArgs { text, cause });
            (flat::Body::Alarm, table.as_union_value())
        }
        Body::Goodbye { reason } => {
            let reason = reason.as_ref().map(|why| builder.create_string(why));
            let table = flat::Goodbye::create(builder, &flat::GoodbyeArgs { reason });
            (flat::Body::Goodbye, table.as_union_value())
        }
        Body::Unknown(kind) => panic!("cannot write a body with the unknown union tag {kind}"),
    }
    // solution: end
}

/// Writes the parts of `source` and then its own table, and returns the table's offset.
fn reading<'a>(builder: &mut FlatBufferBuilder<'a>, source: &Reading) -> WIPOffset<flat::Reading<'a>> {
    let parts: Vec<_> = source.parts.iter().map(|part| reading(builder, part)).collect();
    let parts = if parts.is_empty() { None } else { Some(builder.create_vector(&parts)) };
    let quality = match source.quality {
        Quality::Unknown => flat::Quality::Unknown,
        Quality::Good => flat::Quality::Good,
        Quality::Doubtful => flat::Quality::Doubtful,
    };
    let fields = flat::ReadingArgs { sensor: source.sensor, value: source.value, quality, parts };
    flat::Reading::create(builder, &fields)
}
