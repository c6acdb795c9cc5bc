//! The answer to a question, and its report by a lab's `check`.

use crate::campaign::write_trace;
use crate::diagram;
use crate::monitor::Violation;
use crate::report::{BROKEN, UNDECIDED, say};
use crate::trace::Trace;
use std::io;
use std::path::Path;
use std::time::Duration;

/// The result of the search.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Steps taken: states reached, also again.
    pub states: usize,
    /// Different states.
    pub unique_states: usize,
    /// The longest schedule, in steps.
    pub depth: usize,
    /// Whether every schedule within the bounds was explored.
    pub complete: bool,
    /// The shortest schedule that breaks a rule, and the rule.
    pub broken: Option<(Violation, Trace)>,
    /// Why the requested symmetry was not used.
    pub asymmetry: Option<String>,
}

impl Answer {
    /// Prints the size of the search, the time that it `took`, and its result; writes the schedule that breaks a rule to `trace`. Returns the exit
    /// status: 0 when no schedule within the bounds breaks a rule, [`BROKEN`] when one does, [`UNDECIDED`] when the search gave up.
    ///
    /// # Errors
    /// When the trace cannot be written.
    pub fn print(&self, took: Duration, trace: Option<&Path>) -> io::Result<u8> {
        let per_second = self.states as u128 * 1_000_000 / took.as_micros().max(1);
        say(format_args!(
            "states={} unique={} depth={} time={}.{:02} s ({per_second} states a second)",
            self.states,
            self.unique_states,
            self.depth,
            took.as_secs(),
            took.subsec_millis() / 10
        ))?;
        if let Some(why) = &self.asymmetry {
            say(format_args!("the nodes said to be alike are not, so all were told apart: {why}"))?;
        }
        match &self.broken {
            Some((violation, schedule)) => {
                say(violation)?;
                if let Some(path) = trace {
                    write_trace(schedule, path)?;
                    say(format_args!("  trace: {}", path.display()))?;
                }
                say(format_args!(
                    "\n{}",
                    diagram::render(schedule, &diagram::Options::default()).trim_end()
                ))?;
                Ok(BROKEN)
            }
            None if self.complete => {
                say("no schedule within these bounds breaks a rule")?;
                Ok(0)
            }
            None => {
                say(format_args!(
                    "not complete: the search gave up after {} states, and had found nothing",
                    self.states
                ))?;
                Ok(UNDECIDED)
            }
        }
    }
}
