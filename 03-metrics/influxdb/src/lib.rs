//! Lab 03's practical: writes a subscriber's latencies with the `influxdb2` crate, and queries them in Flux.
//! Provided code.
//!
//! | module | purpose |
//! |---|---|
//! | [`delivery`] | one measured message |
//! | [`database`] | the crate's client, with a bucket and a timeout |
//! | [`mod@write`] | **your tasks**: builds points, and writes them in batches |
//! | [`query`] | **your tasks**: percentiles per topic and time window |
//! | [`recording`] | reads the file that `metrics subscribe --file` writes |
//! | [`losses`] | finds the deliveries of a run that a database lacks |

pub mod database;
pub mod delivery;
pub mod losses;
pub mod query;
pub mod recording;
pub mod write;
