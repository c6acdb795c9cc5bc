//! The **log of operations** of a run, and the measures that are computed from it. Apart from the items that
//! [`lab`](crate::lab) re-exports, this module serves the course's own labs and tool, and is not a stable interface.
//!
//! **Invariant:** latencies, outages and throughput are functions of the log's rows, and `failover` is computed from
//! the faults and the changes of leader. The measures obey the laws in `lab/system/laws.rs`. Campaigns write
//! no log.
//!
//! | step | files |
//! |---|---|
//! | `recording.rs` watches a run, and has rows written by | `outputs.rs`, `stopwatch.rs`, or a lab's [`Logger`] with `deliveries.rs` |
//! | the rows are stored in | `log.rs`, which saves them with `csv.rs` |
//! | `times.rs` computes the report's measures, with | `availability.rs`, `failover.rs`, `partitions.rs`, `time_series.rs` and `rates.rs` |
//! | the notes on measures that could mislead come from | `caveats.rs` |

mod availability;
mod caveats;
pub mod csv;
mod deliveries;
mod failover;
mod log;
mod outputs;
pub(crate) mod partitions;
mod rates;
mod recording;
mod stopwatch;
#[cfg(test)]
mod tests;
pub mod time_series;
mod times;

pub use availability::{Outages, Throughput};
pub use caveats::Cadence;
pub(crate) use caveats::caveats;
pub use deliveries::Deliveries;
#[cfg(unix)]
pub(crate) use failover::Leaders;
pub use failover::{FAILOVER, LeaderFn, Leadership};
pub use log::{Counts, Kind, LOG_COLUMNS, Log, RowId, Status};
pub use rates::Rate;
pub use recording::Logger;
pub(crate) use recording::{Recorder, Recording, Sources};
pub use stopwatch::{Latencies, Stopwatch};
pub use times::{LatencySummary, Times};
pub(crate) use times::{NodeLocations, Reporting};
