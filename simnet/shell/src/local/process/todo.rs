//! Ends a lab's program with one line when it reaches a `todo!`, which marks a task that a student has not
//! implemented. This is not part of simnet's stable interface.
//!
//! A panic hook does the work, because it runs on every thread, and before any code can catch the panic and
//! report it as something else. When several nodes of a cluster reach a `todo!`, only the process that started
//! them prints the line: they call [`report_to_parent`], and it calls [`Todo::from_child`].

use serde::{Deserialize, Serialize};
use simnet_core::Violation;
use simnet_core::panics::{self, TODO_PREFIX};
use simnet_core::report::{USAGE_ERROR, print_error};
use simnet_core::trace::line;
use std::io::{self, IsTerminal, Write};
use std::panic::{self, PanicHookInfo};
use std::process;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

/// Returns the cursor to the start of a terminal's line, and erases that line.
const ERASE_LINE: &str = "\r\x1b[2K";

static HOOK: Once = Once::new();
static HAS_PARENT: AtomicBool = AtomicBool::new(false);

/// A `todo!` that a program has reached.
///
/// Its text ends with the panic message, from which `cargo course` reads the task if a test shows the text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("this command needs the task at {location}, which is {message}")]
#[serde(deny_unknown_fields)]
pub struct Todo {
    /// The panic message, such as `not yet implemented: Part B: answer a Prepare`.
    #[serde(rename = "todo")]
    message: String,
    /// The file and line.
    location: String,
}

impl Todo {
    /// Parses a line of a child's standard output. Returns `None` unless the child reports a `todo!` in it.
    pub fn from_child(line: &str) -> Option<Self> {
        serde_json::from_str(line).ok()
    }

    fn from_panic(info: &PanicHookInfo<'_>) -> Option<Self> {
        let message = match info.payload().downcast_ref::<&str>() {
            Some(message) => message,
            None => info.payload().downcast_ref::<String>()?.as_str(),
        };
        if !message.starts_with(TODO_PREFIX) {
            return None;
        }
        let location = info.location()?;
        let location = format!("{}:{}", location.file(), location.line());
        Some(Todo { message: message.to_string(), location })
    }

    fn from_violation(violation: &Violation) -> Option<Self> {
        if !violation.rule.starts_with(TODO_PREFIX) {
            return None;
        }
        let (_, location) = violation.got.strip_suffix(')')?.split_once(" (")?;
        Some(Todo { message: violation.rule.to_string(), location: location.to_string() })
    }

    /// Reports this `todo!`, and exits the process with status 2.
    pub(crate) fn exit(&self) -> ! {
        // The lock is never released, so no other thread prints after this one.
        let mut stderr = io::stderr().lock();
        let is_reported = HAS_PARENT.load(Ordering::Relaxed) && self.send_to_parent().is_ok();
        if !is_reported {
            if stderr.is_terminal() {
                // The line may show a progress bar.
                let _ = stderr.write_all(ERASE_LINE.as_bytes());
            }
            print_error(self);
        }
        process::exit(USAGE_ERROR.into())
    }

    fn send_to_parent(&self) -> io::Result<()> {
        let mut stdout = io::stdout().lock();
        stdout.write_all(line(self).as_bytes())?;
        stdout.flush()
    }
}

/// Makes this process print one line and exit with status 2 when any of its threads reaches a `todo!`. Call it
/// at the start of `main`, unless `lab::Shell::main` runs the program.
///
/// A `todo!` in a step that is only tried, such as one of the model checker, does not end the process.
pub fn exit_at_todo() {
    HOOK.call_once(|| {
        // That hook prints a `todo!` without calling its predecessor, so it must be installed first.
        panics::install_hook();
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| match Todo::from_panic(info) {
            Some(todo) if !panics::is_quiet() => todo.exit(),
            _ => previous_hook(info),
        }));
    });
}

/// Makes [`exit_at_todo`] write to standard output instead, for a parent that calls [`Todo::from_child`].
pub fn report_to_parent() {
    HAS_PARENT.store(true, Ordering::Relaxed);
}

/// Exits as [`exit_at_todo`] requests if `violation` is a `todo!`. Call it when a step that was only tried turns
/// out to be part of the run.
pub fn exit_if_todo(violation: &Violation) {
    if HOOK.is_completed()
        && let Some(todo) = Todo::from_violation(violation)
    {
        todo.exit();
    }
}

/// Exits as [`exit_at_todo`] requests if `task` reaches a `todo!`, and ignores any other panic. Use it for a task
/// that a run needs, but does not call until the student has written another one.
pub fn exit_if_unimplemented(task: impl FnOnce()) {
    if HOOK.is_completed()
        && let Err(panic) = panics::quietly(task)
    {
        exit_if_todo(&panics::violation("a node", &*panic));
    }
}
