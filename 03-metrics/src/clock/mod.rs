//! Reads the wall clock, and estimates the offset between the clocks of two machines. Provided code.
//!
//! | module | purpose |
//! |---|---|
//! | [`wall`] | reads the system's wall clock |
//! | [`offset`] | estimates a clock offset and its error bound from NTP's four timestamps |
//! | [`same`] | detects whether two programs share a clock |
//! | [`message`] | the wire format of the time service |
//! | [`service`] | the server and the client of the time service |

pub mod message;
pub mod offset;
pub mod same;
pub mod service;
pub mod wall;
