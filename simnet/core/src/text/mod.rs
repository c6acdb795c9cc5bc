//! Text between people and programs: files from users, lines on a terminal, commands to paste.
//!
//! | for | call |
//! |---|---|
//! | a configuration, a token, a schedule, an experiment | [`read`] |
//! | a trace, a file of points, anything that may be long | [`open`], which never has the whole in memory |
//! | a file that a program makes | [`write()`], whole or not at all |
//! | lines of a program | [`say`], [`warn`], and [`all_said`] at the end |
//! | names and messages chosen by strangers | [`clean`], or [`short`] in a column ([`say`] and [`warn`] clean their output) |
//! | "did you mean …?" after a name with a typing error | [`nearest`] |
//! | a printed command | [`quoted`] for each word that is not the program's own |

mod file;
pub mod nearest;
mod shell;
mod terminal;
mod write;

pub use file::{LONGEST, NotText, TextError, decode, open, read};
pub use shell::quoted;
pub(crate) use terminal::steers;
pub use terminal::{all_said, clean, say, short, warn};
pub use write::write;
