//! Adds the notes on faults that were late, had no effect or never began.

use super::{Driver, Restart};
use crate::local::process::fault_rules::FaultReport;
use crate::local::run::actions::{Action, ActionKind};
use crate::local::run::injection_method::Means;
use crate::local::run::lateness::Step;
use crate::local::run::launch::Launch;
use crate::local::run::world::Change;
use crate::local::wire::transport::{QUEUE, QUEUE_BYTES};
use simnet_core::NodeId;
use simnet_core::delay::Micros;
use simnet_core::time::micros;
use std::time::Duration;

impl Driver<'_> {
    /// Returns the step that `action` performs, if the driver is responsible for its time.
    pub(super) fn step_of(&self, action: &Action) -> Option<Step> {
        let due = action.at;
        let step = match action.effect {
            ActionKind::Join(_) | ActionKind::AimAtLeader => return None,
            ActionKind::Change(position) => {
                return Some(Step {
                    described: format!("`{}`", self.changes[position].described),
                    due,
                    lasts: None,
                });
            }
            // The nodes keep the schedule themselves, and report if they cannot.
            _ if self.means[action.fault] == Means::Nodes => return None,
            ActionKind::Kill(_) | ActionKind::Pause(_) | ActionKind::Impair(_) => "the start of",
            ActionKind::Resume(_) | ActionKind::Heal => "the end of",
            ActionKind::Restart(_) => "the restart after",
        };
        let planned = &self.faults[action.fault];
        Some(Step { described: format!("{step} {}", planned.label()), due, lasts: planned.scheduled.lasts })
    }

    /// Adds the notes on how the faults have turned out, once the nodes have stopped.
    pub(super) fn note_effects(&mut self, launch: &Launch) {
        for &(node, report) in &launch.fault_reports {
            match report {
                FaultReport::TookEffect { fault } => _ = self.idle_faults.remove(&fault),
                FaultReport::BeganLate { fault, at_us } => {
                    let Some(planned) = self.faults.get(fault) else { continue };
                    let due = self.nodes[node.index()].up_since.max(planned.scheduled.at.into());
                    // A restarted node also receives the rules of faults that are over.
                    if micros(due) < planned.until_us() {
                        let delay = Duration::from_micros(at_us).saturating_sub(due);
                        self.lateness.record(format!("the start of {}", planned.label()), planned.scheduled.lasts, delay);
                    }
                }
                // Messages to a node that stays down would be lost anyway.
                FaultReport::Overflowed { to } if self.nodes.get(to.index()).is_none_or(|to| to.is_down) => {}
                FaultReport::Overflowed { .. } => self.notes.add(format!(
                    "messages were dropped, because a send queue overflowed (its limits are {QUEUE} messages and \
                     {QUEUE_BYTES} bytes)"
                )),
            }
        }
        for node in self.ids() {
            if let Some(Restart { action: Some(action), .. }) = self.nodes[node.index()].restart.take()
                && let Some(step) = self.step_of(&action)
            {
                self.lateness.record_step(step, self.duration);
            }
        }

        for &fault in &self.idle_faults {
            let planned = &self.faults[fault];
            self.notes.add(format!("{planned} affected no message"));
            self.notes.idle_faults.push(planned.scheduled.to_string());
        }
    }

    /// Adds a note for each fault or link cut among `actions`, which the end of the run has prevented.
    pub(super) fn note_unperformed(&mut self, actions: &[Action]) {
        for action in actions {
            if !self.begins_fault(action) {
                continue;
            }
            let what = match action.effect {
                ActionKind::Change(position) => {
                    let Change { at, described, .. } = &self.changes[position];
                    format!("`{described}` at {}", Micros::from(*at))
                }
                _ => self.faults[action.fault].to_string(),
            };
            self.notes.add_too_late(&what);
        }
    }

    /// Notes that `fault` has found `node` in a `condition` in which it does nothing.
    pub(super) fn note_no_effect(&mut self, fault: usize, node: NodeId, condition: &str) {
        let note = self.faults[fault].no_effect_note();
        self.notes.add(format!("{note}; this concerns {}, which {condition}", self.name(node)));
    }
}
