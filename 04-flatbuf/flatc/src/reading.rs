//! The readings of both versions, as ordinary structs that own their data. Provided code.

use std::fmt::{self, Display, Formatter};

/// A reading of `schema/old.fbs`.
#[derive(Clone, Debug, PartialEq)]
pub struct OldReading {
    /// The number of readings that the sensor has published before this one.
    pub seq_no: u32,
    /// The sensor's name.
    pub sensor: String,
    /// The version of the sensor's software.
    pub firmware: Option<String>,
    /// Where the sensor is.
    pub room: Option<String>,
    /// The temperature.
    pub celsius: f32,
}

/// A reading of `schema/new.fbs`.
#[derive(Clone, Debug, PartialEq)]
pub struct NewReading {
    /// The number of readings that the sensor has published before this one.
    pub seq_no: u32,
    /// The sensor's name.
    pub sensor: String,
    /// Where the sensor is.
    pub room: Option<String>,
    /// The temperature.
    pub celsius: f32,
    /// The relative humidity, from 0 to 100 percent, or `None` if the sensor has not measured it.
    pub humidity: Option<u8>,
}

impl OldReading {
    /// Returns the reading that the old publisher sends with this number.
    pub fn example(seq_no: u32) -> Self {
        OldReading {
            seq_no,
            sensor: "s1".to_string(),
            firmware: Some("1.4".to_string()),
            room: Some("attic".to_string()),
            celsius: 21.5,
        }
    }
}

impl NewReading {
    /// Returns the reading that the new publisher sends with this number. Its humidity is 40, 0 and absent in turn.
    pub fn example(seq_no: u32) -> Self {
        let humidity = match seq_no % 3 {
            0 => Some(40),
            1 => Some(0),
            _ => None,
        };
        NewReading {
            seq_no,
            sensor: "s1".to_string(),
            room: Some("attic".to_string()),
            celsius: 21.5,
            humidity,
        }
    }
}

impl Display for OldReading {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let OldReading { seq_no, sensor, celsius, .. } = self;
        let firmware = or_absent(&self.firmware);
        let room = or_absent(&self.room);
        write!(f, "seq_no={seq_no} sensor={sensor} firmware={firmware} room={room} celsius={celsius}")
    }
}

impl Display for NewReading {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let NewReading { seq_no, sensor, celsius, .. } = self;
        let room = or_absent(&self.room);
        let humidity = or_absent(&self.humidity);
        write!(f, "seq_no={seq_no} sensor={sensor} room={room} celsius={celsius} humidity={humidity}")
    }
}

fn or_absent(field: &Option<impl Display>) -> String {
    match field {
        Some(value) => value.to_string(),
        None => "absent".to_string(),
    }
}
