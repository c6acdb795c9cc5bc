//! What a learning platform knows: accounts, the roster, and points.

pub(crate) mod account;
pub(crate) mod points;
pub(crate) mod roster;
