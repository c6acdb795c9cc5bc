//! Splits a platform's download into one upload per student, and reads the files in each.

pub(crate) mod archive;
pub(crate) mod design;
pub(crate) mod file_kinds;
pub(crate) mod identify;
pub(crate) mod sources;
pub(crate) mod submitters;
pub(crate) mod upload;
pub(crate) mod uploads;
