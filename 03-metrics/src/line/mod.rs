//! InfluxDB's line protocol (version 2), which encodes a point as one line of text. Provided code.
//!
//! ```text
//! measurement,tag=value,tag=value field=1i,field="text" 1556813561098000000
//! ```
//!
//! | element | syntax | characters escaped with a backslash |
//! |---|---|---|
//! | measurement | unquoted text | comma, space |
//! | tag key, tag value, field key | unquoted text | comma, equals sign, space |
//! | float | `1.5`, `1e+78` or `1`; NaN and infinities cannot be encoded | |
//! | integer, unsigned integer | `-3i`, `3u` | |
//! | boolean | `t`, `T`, `true`, `True`, `TRUE`, and likewise for false | |
//! | string ([`Element::Text`]) | `"…"` | double quote, backslash |
//! | timestamp | an integer in the request's precision; see [`TIMES_NS`] | |
//!
//! A backslash escapes a following backslash or special character, and is literal before anything else. So
//! the encoder doubles a backslash that precedes one of those, or that ends an element. Before version 3,
//! InfluxDB's own parser keeps both backslashes of such a pair in names and tags, and treats a following
//! comma as escaped, so avoid names that need such a pair.
//!
//! Leading spaces and repeated separating spaces are ignored, and the encoder writes none. A line that starts
//! with `#` is a comment. [`LineError`] lists the points that cannot be encoded and the lines that cannot be
//! parsed.
//!
//! | item | purpose |
//! |---|---|
//! | [`escape`] | escapes and unescapes special characters |
//! | [`number`] | formats floats, and parses numbers and booleans |
//! | [`write()`] | encodes a point |
//! | [`parse()`] | parses a line, and reports the position of an error |
//! | [`precision`] | converts between timestamp units |

pub mod escape;
pub mod number;
pub mod precision;

mod parse;
mod write;

pub use parse::{parse, parse_in};
pub use precision::Precision;
pub use write::{write, write_in};

use thiserror::Error;

/// The maximum length of a string field before escaping, in bytes.
pub const MAX_TEXT_BYTES: usize = 65_536;
/// The maximum length of a key in the database's index, in bytes. Each field has such a key, which consists
/// of the encoded measurement and tags, a separator of [`KEY_SEPARATOR_BYTES`] bytes, and the encoded field
/// key.
pub const MAX_KEY_BYTES: usize = 65_535;
/// The length of `#!~#`, which InfluxDB's index puts between the tags and the field key.
pub const KEY_SEPARATOR_BYTES: usize = 4;
/// The maximum length of a line without its newline, in bytes. The protocol has no limit, but a reader needs
/// one to bound its memory.
pub const MAX_LINE_BYTES: usize = 1 << 20;
/// The timestamps that the database can store, in nanoseconds since 1970: from the year 1677 to 2262.
pub const TIMES_NS: std::ops::RangeInclusive<i64> = -9_223_372_036_854_775_806..=9_223_372_036_854_775_806;

/// An error from encoding a point or parsing a line.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LineError {
    /// A measurement, key or tag value is empty.
    #[error("the {0} must not be empty")]
    Empty(Element),
    /// The text contains a line break, which would end the line.
    #[error("the {0} `{1}` contains a line break, which the line protocol cannot encode")]
    LineBreak(Element, String),
    /// The measurement contains a control character, which indicates a corrupted line.
    #[error("the {0} `{1}` contains a control character")]
    Control(Element, String),
    /// A name starts with `_`, or a key is `time`.
    #[error("the {0} `{1}` is reserved: the database uses `time` and names that start with `_`")]
    Reserved(Element, String),
    /// The measurement starts with `#`, which would make the line a comment.
    #[error("the measurement `{0}` starts with `#`, which would make the line a comment")]
    Comment(String),
    /// A tag key or field key appears twice, so its value is ambiguous.
    #[error("duplicate {0} `{1}`")]
    Twice(Element, String),
    /// The point has no fields.
    #[error("a point needs at least one field, such as `value=1`")]
    NoFields,
    /// A float is NaN or infinite. The values are the field key and the float as text.
    #[error("the field `{0}` is {1}, which the line protocol cannot encode")]
    NotANumber(String, String),
    /// A string, an index key or the line exceeds its length limit.
    #[error("the {element} has {length} bytes, and the limit is {most}")]
    TooLong {
        /// The part that is too long.
        element: Element,
        /// The actual length, in bytes.
        length: usize,
        /// The limit, in bytes.
        most: usize,
    },
    /// A timestamp is outside [`TIMES_NS`]. The values are the timestamp as text, and its precision.
    #[error("the timestamp {0} {1} is outside the years 1677 to 2262; next: check the precision")]
    Time(String, Precision),
    /// The line has a syntax error.
    #[error("at byte {at}: expected {expected}, found {got}")]
    Malformed {
        /// The byte position of the error, starting at 1.
        at: usize,
        /// The text at that position.
        got: String,
        /// A description of what the grammar allows there.
        expected: &'static str,
    },
}

/// A part of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Element {
    /// The name of the measurement.
    Measurement,
    /// The name of a tag.
    TagKey,
    /// The value of a tag.
    TagValue,
    /// The name of a field.
    FieldKey,
    /// The value of a string field, between its quotes.
    Text,
    /// The key under which the database indexes a field: the measurement, the tags and the field key
    /// together.
    SeriesKey,
    /// The whole line.
    Line,
}

impl std::fmt::Display for Element {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Element::Measurement => "measurement",
            Element::TagKey => "tag key",
            Element::TagValue => "tag value",
            Element::FieldKey => "field key",
            Element::Text => "string",
            Element::SeriesKey => "series key (measurement, tags and field key)",
            Element::Line => "line",
        })
    }
}
