//! The records of a result: its score, its standard and its manual points.

pub(crate) mod manual;
pub(crate) mod not_graded;
pub(crate) mod origin;
pub(crate) mod score;
pub(crate) mod standard;
pub(crate) mod timestamp;
pub(crate) mod unscored;
