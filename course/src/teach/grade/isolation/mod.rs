//! Runs untrusted programs in a sandbox, and tells their failures from those of the machine.

pub(crate) mod confine;
pub(crate) mod fault;
pub(crate) mod kernel;
pub(crate) mod leftovers;
pub(crate) mod permissions;
#[cfg(target_os = "linux")]
pub(crate) mod sandbox;
