//! A whole run: starts the nodes on the hosts of a world, carries out the planned faults, and collects the traces.

mod acts;
pub mod docker;
mod driver;
pub mod launch;
pub mod live_run;
#[cfg(unix)]
pub mod mininet;
pub mod run_folder;
pub mod world;
