//! The graded tests of lab 13, and the adapter through which they run on the server of an earlier lab.

pub mod adapter;
mod graded;
