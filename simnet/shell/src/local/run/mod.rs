//! Runs a whole cluster: starts the nodes on a world's hosts, injects the planned faults, and collects the
//! traces.

mod actions;
pub(crate) mod descendants;
pub mod docker;
pub(crate) mod driver;
mod external;
pub mod host_load;
mod injection;
pub(crate) mod injection_method;
#[cfg(feature = "lab")]
pub(crate) mod interrupt;
#[cfg(feature = "lab")]
pub mod kubernetes;
mod lateness;
pub mod launch;
pub mod live_run;
#[cfg(unix)]
pub mod mininet;
pub(crate) mod notes;
#[cfg(feature = "lab")]
pub(crate) mod ports;
pub mod run_folder;
mod silent_links;
mod stalls;
pub(crate) mod targets;
pub mod world;
