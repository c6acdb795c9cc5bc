//! A reader for the second version of the schema. It is backward compatible: it also reads buffers of the
//! first version.

use crate::generated::second::evolution as flat;
use crate::limits::{Limits, Refusal};
use flatbuffers::root_with_opts;

/// A sample, as the second version of the schema defines it.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The sequence number.
    pub seq_no: u32,
    /// The `precise` field if it is present, even if it is 0. Otherwise the older `value` field.
    pub value: f64,
    /// The number of retries, or the default of 3 if the field is absent.
    pub retries: u32,
    /// The `note` field if it is present, even if it is empty.
    pub note: Option<String>,
    /// The duration of the rain in hours (24 by default), or `None` if the `detail` union is not `Rain`.
    pub rain_hours: Option<u8>,
}

/// Verifies and reads a sample written with either version of the schema. The fields of [`Sample`] state what
/// to use for data that the first version does not write.
///
/// # Errors
/// If the buffer is too long or fails verification.
pub fn read(bytes: &[u8], limits: &Limits) -> Result<Sample, Refusal> {
    limits.allow(bytes.len())?;
    let sample = root_with_opts::<flat::Sample<'_>>(&limits.options(bytes.len()), bytes)
        .map_err(|why| Refusal::Invalid { length: bytes.len(), why })?;
    // solution: begin — Part E: read a sample from an older schema
    Ok(Sample {
        seq_no: sample.seq_no(),
        value: sample.precise().unwrap_or(f64::from(sample.value())),
        retries: sample.retries(),
        note: sample.note().map(str::to_string),
        rain_hours: sample.detail_as_rain().map(|rain| rain.hours()),
    })
    // solution: end
}
