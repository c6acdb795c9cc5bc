//! Checks that the members of a local cluster do not outlive the command that has started them.

use crate::cluster::raft;
use simnet::test_kit::{Program, reserve_ports};

#[test]
fn members_exit_when_their_supervisor_is_killed() {
    for subcommand in ["up", "coordination"] {
        let data = tempfile::tempdir().expect("a temporary directory is available");
        let port = reserve_ports(2);
        let mut command = raft();
        command.args([subcommand, "--count", "1", "--port", &port.to_string(), "--data"]).arg(data.path());
        let mut supervisor = Program::start(&mut command);
        supervisor.stderr.wait_for("m1 serves clients");

        supervisor.child.stop();
        // The member shares the supervisor's standard error, so it ends only when both have exited.
        supervisor.stderr.rest();
    }
}
