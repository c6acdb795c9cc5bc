//! The ungraded tests. They share one binary, so that it is linked once and I/O-bound tests overlap with
//! CPU-bound ones.

#[path = "../group/mod.rs"]
mod group;

mod contradiction;
mod disks;
mod epochs;
mod limits;
mod overload;
mod program;
mod service;
