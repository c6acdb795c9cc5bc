//! The `channels` program, which runs the lab's protocol in any world. Provided code.

use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    channels::shell().main(channels::front::commands::execute)
}
