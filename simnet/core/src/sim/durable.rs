//! The durable state of a node, for the explorer and for monitors.

use super::node::Node;
use crate::node::context::Context;
use crate::node::process::Process;
use crate::node::storage::Write;
use crate::node::time::Time;
use crate::node::{Name, NodeId};
use crate::text::plural;

impl<P: Process> Node<P> {
    /// Returns the process as it would be if the node restarted at `now`, or `None` if it cannot start.
    ///
    /// Only a process can decode its own storage. It starts on a copy of the synced data, and its effects
    /// are discarded, so the run does not change.
    pub(super) fn recovered(&self, id: NodeId, now: Time) -> Option<P> {
        let make = self.make.as_ref()?;
        if self.disk.damaged {
            return None;
        }

        let mut contents = self.disk.durable().clone();
        let mut random = self.random.clone();
        let mut effects = Vec::new();
        // A panic becomes a violation only when the node really restarts.
        let started = crate::judge::panics::quietly(|| {
            let mut process = make();
            process.start(&mut Context::new(id, now, &mut random, &mut contents, &mut effects));
            process
        });
        started.ok()
    }

    /// Lists what is on the disk, as in `vote (term=2 for=m1), 3 log writes`.
    pub(super) fn describe_disk(&self, names: &[Name]) -> String {
        if self.disk.damaged {
            return "damaged".to_owned();
        }

        let mut parts = Vec::new();
        let mut appends = 0;
        for write in self.disk.contents.as_writes() {
            match write {
                Write::Record { name, value } => match P::show_record(&name, &value, names) {
                    Some(shown) => parts.push(format!("{name} ({shown})")),
                    None => parts.push(name.into_owned()),
                },
                Write::Checkpoint { .. } => parts.push("a checkpoint".to_owned()),
                Write::Append { .. } => appends += 1,
            }
        }
        if appends > 0 {
            parts.push(plural(appends, "log write"));
        }
        if parts.is_empty() { "empty".to_owned() } else { parts.join(", ") }
    }
}
