//! Building a student's code, running its graded tests, and saving their results.
//!
//! Code belongs here if it runs tests for their results, or stores or labels those. The commands that give points share
//! it, so that they agree. Advice on a failure belongs in `feedback/`.

pub mod checkout;
pub mod compiler;
pub mod external;
pub mod failure;
pub mod graded;
pub mod libtest;
pub mod lints;
pub mod machine;
pub mod needs;
mod output;
pub mod own_files;
pub mod partial_build;
mod process;
pub mod results;
pub mod stub_function;
pub mod times;
pub mod unsafe_code;
