//! A client for databases that implement version 2 of InfluxDB's HTTP API. Provided code.
//!
//! | module | purpose |
//! |---|---|
//! | [`address`] | the server's URL and the bucket |
//! | [`token`] | an API token that never appears in output |
//! | [`request`] | encodes HTTP requests |
//! | [`response`] | parses the head of an HTTP response |
//! | [`verdict`] | classifies a response: accepted, retry, reject |
//! | [`backoff`] | exponential backoff with jitter |
//! | [`delivery`] | decides which lines to send or resend |
//! | [`spool`] | the on-disk queue of lines |
//! | [`connection`] | the HTTP connection |
//! | [`sink`] | combines the above into a [`Sink`](crate::Sink) |
//! | [`diagnosis`] | explains configuration errors |
//! | [`check`] | sends the requests for a diagnosis |
//! | [`flux`] | builds a Flux query |
//! | `ask` | runs a Flux query |
//! | `tables` | decodes the result of a Flux query |
//! | `advice` | explains InfluxDB's ambiguous errors |
//! | `retention` | recognizes the error for expired points |
//! | `backslashes` | finds names that InfluxDB would change |
//! | [`upload`] | prepares a line protocol file for sending |
//! | [`export`] | queries VictoriaMetrics, which does not support Flux |

pub mod address;
mod advice;
#[cfg(feature = "flux")]
pub mod ask;
pub mod backoff;
mod backslashes;
mod basic_auth;
pub mod check;
pub mod connection;
pub mod delivery;
pub mod diagnosis;
pub mod export;
pub mod flux;
pub mod request;
pub mod response;
mod retention;
pub mod sink;
pub mod spool;
#[cfg(feature = "flux")]
mod tables;
pub mod token;
pub mod upload;
pub mod verdict;
