//! Records whether an experiment has started this process as a node of a lab. This is not part of simnet's stable
//! interface.

use std::sync::atomic::{AtomicBool, Ordering};

static IS_EXPERIMENT_NODE: AtomicBool = AtomicBool::new(false);

#[cfg(feature = "lab")]
pub(crate) fn mark_as_experiment_node() {
    IS_EXPERIMENT_NODE.store(true, Ordering::Relaxed);
}

/// Returns whether an experiment has started this process. Such a node needs no timeout for its connections, because
/// the experiment's time limit ends it.
pub fn is_experiment_node() -> bool {
    IS_EXPERIMENT_NODE.load(Ordering::Relaxed)
}
