//! The ungraded tests. They form one binary, so that it is linked once and so that I/O-bound and CPU-bound
//! tests run in parallel.

#[path = "../harness/mod.rs"]
mod harness;

mod clients;
mod contradiction;
mod corruption;
mod ensemble;
mod ensemble_overload;
mod groups;
mod guarantees;
mod json;
mod json_properties;
mod library;
mod measures;
mod overload;
mod program;
mod sessions;
mod slow_link;
mod slow_replies;
mod stale_disk;
mod stale_round;
mod state_machine_check;
mod storms;

// These tests run real processes on their own loopback addresses, which only Linux provides by default.
#[cfg(target_os = "linux")]
mod backups;
#[cfg(target_os = "linux")]
mod cluster;
#[cfg(target_os = "linux")]
mod first_start;
#[cfg(target_os = "linux")]
mod full_disk;
#[cfg(target_os = "linux")]
mod identity;
#[cfg(target_os = "linux")]
mod inspect;
#[cfg(target_os = "linux")]
mod servers;
#[cfg(target_os = "linux")]
mod snapshots;
#[cfg(target_os = "linux")]
mod supervisor;
#[cfg(target_os = "linux")]
mod zookeeper;
