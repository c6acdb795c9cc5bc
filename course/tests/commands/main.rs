//! The tool's commands, run on a small made-up course. They are one program: it is linked once, and tests that wait run beside tests that compute.

mod fixture;

mod book;
mod experiments;
mod grade;
mod kill_matrix;
mod linter;
mod pictures;
mod schedule;
mod starter;
mod student;
mod tasks_and_parts;
mod term;
mod watch;
mod wrong_use;
