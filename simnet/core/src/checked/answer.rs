//! The result of model checking, and the report that a program's `check` command prints.

use crate::explain::diagram;
use crate::explain::trace::{Event, Trace};
use crate::judge::monitor::Violation;
use crate::judge::report::{INVARIANT_VIOLATED, UNDECIDED, print_line};
use std::io;
use std::path::Path;
use std::time::Duration;

/// The result of checking a [`Question`](super::Question): the size of the state space, and a counterexample
/// if there is one.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The number of states generated, counting a state again each time that it is reached.
    pub states: usize,
    /// The number of distinct states.
    pub unique_states: usize,
    /// The length of the longest schedule explored, in steps.
    pub depth: usize,
    /// Whether every schedule within the bounds was explored without finding a violation.
    pub complete: bool,
    /// The violation that was found, and the shortest counterexample that leads to it.
    pub broken: Option<(Violation, Trace)>,
    /// Why symmetry reduction (merging states that differ only in node names) was disabled, if it was
    /// requested but the nodes turned out to behave differently.
    pub asymmetry: Option<String>,
}

impl Answer {
    /// Prints the size of the state space, the time that the search `took`, and its result. A counterexample
    /// is also written to the file `trace`.
    ///
    /// Returns the exit status: 0 if no schedule within the bounds violates an invariant,
    /// [`INVARIANT_VIOLATED`] if one does, and [`UNDECIDED`] if the search stopped at its state limit.
    ///
    /// # Errors
    /// Fails if the trace cannot be written.
    pub fn print(&self, took: Duration, trace: Option<&Path>) -> io::Result<u8> {
        self.print_labeled(took, trace, &|_| None)
    }

    /// Like [`print`](Self::print), and asks `label_of` for the label of each event of a counterexample.
    #[doc(hidden)]
    pub fn print_labeled(
        &self,
        took: Duration,
        trace: Option<&Path>,
        label_of: &dyn Fn(&Event) -> Option<String>,
    ) -> io::Result<u8> {
        let per_second = self.states as u128 * 1_000_000 / took.as_micros().max(1);
        print_line(format_args!(
            "states={} unique={} depth={} time={}.{:02} s ({per_second} states/s)",
            self.states,
            self.unique_states,
            self.depth,
            took.as_secs(),
            took.subsec_millis() / 10
        ))?;
        if let Some(why) = &self.asymmetry {
            print_line(format_args!(
                "symmetry reduction disabled because the nodes are not symmetric: {why}"
            ))?;
        }
        match &self.broken {
            Some((violation, schedule)) => {
                let schedule = schedule.clone().with_labels(label_of);
                let drawn = diagram::render(&schedule.for_diagram(), &diagram::Options::default());
                print_line(format_args!("\n{drawn}"))?;
                print_line(violation)?;
                if let Some(path) = trace {
                    schedule.save(path)?;
                    print_line(format_args!("  trace: {}", path.display()))?;
                }
                Ok(INVARIANT_VIOLATED)
            }
            None if self.complete => {
                print_line("no schedule within these bounds violates an invariant")?;
                Ok(0)
            }
            None => {
                print_line(format_args!(
                    "incomplete: the search stopped after {} states without finding a violation",
                    self.states
                ))?;
                Ok(UNDECIDED)
            }
        }
    }
}
