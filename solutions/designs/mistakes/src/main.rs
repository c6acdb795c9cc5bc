//! Lab 13's command line, for the Raft design with the mistake that `MISTAKE` names.

use judge::setup::Lab;
use mistakes::raft::Node;
use simnet::lab::{NoCommands, Shell};
use std::process::ExitCode;

fn main() -> ExitCode {
    let shell = Shell::new("13-multipaxos", "mistakes", "A Raft design of lab 13 with a planted mistake");
    shell.protocol::<Lab<Node>>().with_search::<Lab<Node>>().main(|own: NoCommands| match own {})
}
