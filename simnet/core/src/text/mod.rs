//! Helpers for reading users' files, printing to the terminal and formatting text.
//!
//! **Invariant:** a user's file may have CRLF line endings, and a byte-order mark for UTF-8 or UTF-16.
//!
//! | to | call |
//! |---|---|
//! | read a small file, such as a configuration or a scenario | [`read`] |
//! | stream a file that may be large, such as a trace | [`open`] |
//! | read commands from a terminal or a pipe as they arrive | [`stdin_lines`] |
//! | write a file atomically | [`write()`] |
//! | print a line | [`print_line`] or [`warn`], then [`check_stdout`] before exiting |
//! | make untrusted text safe to display | [`sanitize`], or [`truncate`] for a table cell |
//! | suggest a correction for a misspelled name | [`nearest`] |
//! | quote an argument in a printed shell command | [`quoted`] |
//! | format a count with its noun | [`plural`] |

mod file;
pub mod nearest;
pub(crate) mod plural;
mod shell;
mod terminal;
pub(crate) mod write;

#[doc(hidden)]
pub use file::open_records;
pub use file::{MAX_FILE_BYTES, NotText, TextError, decode, open, read, stdin_lines};
pub use plural::plural;
pub use shell::quoted;
pub(crate) use terminal::is_unprintable;
pub use terminal::{check_stdout, print_line, sanitize, truncate, warn};
pub use write::write;
