//! End-to-end tests of the tool's commands, run on a miniature course. They share one test binary, so that it
//! is linked only once and I/O-bound tests overlap with CPU-bound ones.

mod fixture;

mod book;
mod builds;
mod diagnosis;
mod experiments;
mod explore;
mod failed_updates;
mod fairness;
mod fix;
mod generated;
mod git_habits;
mod given_copies;
mod grade;
mod graded_tests;
mod handout_dir;
mod interview;
mod kill_matrix;
mod linter;
mod machine_faults;
mod manifests;
mod pages;
mod paths;
mod pictures;
mod practical;
mod primer;
mod reference;
mod rust_tools;
mod schedule;
mod score;
mod shapes;
mod solved_parts;
mod starter;
mod strays;
mod stuck;
mod student;
mod systems;
mod tasks_and_parts;
mod teaching_material;
mod timeouts;
mod upgrade;
mod usage_errors;
mod user_settings;
mod watch;
mod zero_points;
