//! Owned Rust types for the messages of `schema/station.fbs`. Provided code.

/// A message from a weather station.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Message {
    /// The sequence number.
    pub seq_no: u64,
    /// The send time, in seconds since the Unix epoch.
    pub ts: f64,
    /// The station's name.
    pub station: String,
    /// The station's location, if it is known.
    pub position: Option<Position>,
    /// The battery level from 0 to 100, or `None` if the station has no battery. `Some(0)` is an empty
    /// battery.
    pub battery_percent: Option<u8>,
    /// The payload. A message without one is a heartbeat.
    pub body: Option<Body>,
}

/// A station's geographic location.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Position {
    /// In degrees, north positive.
    pub latitude: f64,
    /// In degrees, east positive.
    pub longitude: f64,
    /// In meters above sea level.
    pub height_m: f32,
}

/// The payload of a message, stored as a union.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// The readings of the station's sensors.
    Readings(Vec<Reading>),
    /// A report of a problem.
    Alarm {
        /// A description of the problem.
        text: String,
        /// The reading that triggered the report, if any.
        cause: Option<Reading>,
    },
    /// The station is shutting down.
    Goodbye {
        /// The reason for the shutdown, if the station gives one.
        reason: Option<String>,
    },
    /// A union member that a newer schema added, identified by its type tag.
    Unknown(u8),
}

/// The reading of one sensor.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Reading {
    /// The sensor's id.
    pub sensor: u16,
    /// The measured value, which must be finite.
    pub value: f64,
    /// How reliable the value is.
    pub quality: Quality,
    /// The readings that this one was computed from, such as the inputs of a mean.
    pub parts: Vec<Reading>,
}

/// How reliable a measured value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Quality {
    /// The quality is unknown, or is an enum value that a newer schema added.
    Unknown,
    /// The value is as accurate as the sensor allows.
    #[default]
    Good,
    /// The value may be wrong.
    Doubtful,
}
