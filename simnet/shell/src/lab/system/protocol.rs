//! What the driver and a node's wrapper exchange, beyond the [control protocol](crate::local::control).

use super::file::Entry;
use crate::local::process::control::FromNode;
use serde::{Deserialize, Serialize};
use serde_json::json;
use simnet_core::NodeId;
use simnet_core::report::print_line;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The message for [`Report::Escaped`], which follows the node's name.
pub(super) const ESCAPED: &str = "has a process that left its process group and was not found through a parent, so that \
    faults miss it and it may still be running; next: run no daemon";

/// The message for a `run` that ends in `&`, which follows the node's name.
pub(super) const IN_BACKGROUND: &str = "has a `run` that ends in `&`, so its script exited and its program was killed; \
    next: remove the `&`, or add `wait`";

/// The argument of a wrapper.
#[derive(Serialize, Deserialize)]
pub(super) struct Spec {
    pub node: NodeId,
    pub entry: Entry,
    /// The directory in which the commands run.
    pub directory: PathBuf,
    /// The environment variables, except for the addresses.
    pub variables: BTreeMap<String, String>,
    /// The nodes of each entry, by its name.
    pub groups: BTreeMap<String, Vec<NodeId>>,
    pub port: u16,
    pub log: PathBuf,
}

/// An output of a wrapper. Times are in microseconds since the Unix epoch.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// The run's time 0.
    Epoch(u64),
    /// Lines of the program that start with `@`.
    Lines { read_us: u64, text: String },
    /// The result of the probe `leader` has changed.
    Leads { at_us: u64, is_leader: bool },
    /// A client has exited, with the reason if it has failed.
    Finished { failure: Option<String> },
    /// The run cannot continue, for this reason. The wrapper then exits.
    Fatal(String),
    /// A process has left the program's group, and has survived its end.
    Escaped,
    /// The run is over, and the program is about to get SIGTERM.
    Terminating,
    /// The program did not exit in time after SIGTERM, and gets SIGKILL.
    Overdue,
    /// Time has passed, so the run may be over.
    Tick,
}

impl Report {
    pub fn send(&self) {
        send(&FromNode::Output(json!(self)));
    }
}

/// Sends a message to the driver. If the driver is gone, the wrapper notices that on its stdin.
pub(super) fn send(message: &impl Serialize) {
    let _ = print_line(json!(message));
}
