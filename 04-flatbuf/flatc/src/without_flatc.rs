//! Replaces the modules that use generated code, so that the package and its tests build without flatc.
//! Provided code.

/// Replaces `old.rs`.
pub mod old {
    use crate::{NO_FLATC, reading::OldReading};

    /// Panics, because flatc is missing.
    pub fn write(_: &OldReading) -> Vec<u8> {
        panic!("{NO_FLATC}")
    }

    /// Panics, because flatc is missing.
    pub fn read(_: &[u8]) -> anyhow::Result<OldReading> {
        panic!("{NO_FLATC}")
    }
}

/// Replaces `new.rs`.
pub mod new {
    use crate::{NO_FLATC, reading::NewReading};

    /// Panics, because flatc is missing.
    pub fn write(_: &NewReading) -> Vec<u8> {
        panic!("{NO_FLATC}")
    }

    /// Panics, because flatc is missing.
    pub fn read(_: &[u8]) -> anyhow::Result<NewReading> {
        panic!("{NO_FLATC}")
    }
}
