//! Explaining a run: its trace, and pictures of it in a terminal and a browser.

pub mod diagram;
pub mod page;
pub mod record;
pub mod trace;
