//! One node as a process of the operating system: its rules, its clock, its command line.

mod alarms;
pub mod alone;
pub mod child;
pub mod control;
pub mod embedded;
pub mod engine;
mod inside;
pub mod node;
pub mod peers;
mod polling;
pub mod stop;
