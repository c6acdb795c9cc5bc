//! Fuzzes the line protocol: parsing never panics, and a parsed point survives a write/parse round trip.
#![no_main]

use metrics::line::precision::Precision;
use metrics::line::{parse, write};
use metrics::reader::read_from;
use std::io::ErrorKind;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Err(error) = read_from(bytes, Precision::default(), |_| {}) {
        assert_eq!(error.kind(), ErrorKind::InvalidData, "a slice may be refused only as invalid data");
    }
    for line in String::from_utf8_lossy(bytes).lines() {
        if let Ok(Some(point)) = parse(line)
            && let Ok(again) = write(&point)
        {
            assert_eq!(parse(&again), Ok(Some(point)), "{line:?} was written as {again:?}");
        }
    }
});
