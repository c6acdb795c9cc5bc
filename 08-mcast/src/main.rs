//! `mcast`: reliable multicast from the command line. Provided code.

mod links;
mod program;

use simnet::lab::block_on;
use std::process::ExitCode;

/// The commands that only this lab has.
#[derive(clap::Subcommand)]
enum Own {
    /// Publish to a group on a real network: lines of standard input, or numbered messages
    #[command(arg_required_else_help = true)]
    Publish(program::Publish),
    /// Subscribe to a group on a real network, and print its messages
    #[command(arg_required_else_help = true)]
    Subscribe(program::Subscribe),
    /// Compare the link traffic of multicast with that of one unicast connection per receiver
    Links(links::Links),
}

pub(crate) fn main() -> ExitCode {
    mcast::shell().main(|own| match own {
        Own::Publish(publish) => block_on(publish.run()),
        Own::Subscribe(subscribe) => block_on(subscribe.run()),
        Own::Links(links) => links.run(),
    })
}
