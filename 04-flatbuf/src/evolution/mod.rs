//! Schema evolution: changing a schema while programs that use the old version keep running. Provided code.
//!
//! A buffer identifies fields, enum values and union members only by number. It contains no names, types or
//! defaults. So a change is safe only if programs with either schema still read the values that were written.
//!
//! | module | contents |
//! |---|---|
//! | [`compatibility`] | finds the breaking changes between two schemas |
//! | [`renames`] | detects types that were only renamed |
//! | [`first`] | a reader for the first version of an example schema |
//! | [`second`] | a reader for its second version |

pub mod compatibility;
pub mod first;
pub mod renames;
pub mod second;
