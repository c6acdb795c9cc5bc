//! Gives a cluster's Docker resources unique names, and removes them however the test ends. Provided code.
//!
//! testcontainers removes a container when its handle is dropped. But it keeps named volumes, and no destructor
//! runs if the test is killed, as `cargo course watch` does when you save. So a separate process, the **reaper**,
//! removes the resources once its standard input closes. The operating system closes it when the test exits.

use anyhow::{Context, Result, bail};
use std::hash::{BuildHasher, RandomState};
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// A Docker network, and the containers and volumes whose names start with its name.
#[derive(Debug)]
pub(crate) struct Namespace {
    network: String,
    reaper: Child,
}

impl Namespace {
    /// Starts the reaper, and waits until it has created the network.
    pub(crate) fn create() -> Result<Self> {
        #[allow(clippy::disallowed_methods, reason = "tests that share a Docker engine need different names")]
        let network = format!("paxos-{:016x}", RandomState::new().hash_one(()));
        let mut reaper = Command::new("sh")
            .args(["-c", include_str!("reaper.sh"), "reaper", &network])
            // In its own process group, the reaper does not receive the signals that end the test.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("could not run `sh`")?;

        let stdout = reaper.stdout.take().context("the reaper has no stdout")?;
        let namespace = Namespace { network, reaper };
        let mut reply = String::new();
        BufReader::new(stdout).read_line(&mut reply)?;
        if reply.trim() != "ready" {
            bail!(
                "could not create a Docker network: {}; next: check that `docker version` shows a Docker engine",
                reply.trim()
            );
        }
        Ok(namespace)
    }

    /// Returns the name of the network.
    pub(crate) fn network(&self) -> &str {
        &self.network
    }

    /// Returns the name for a container or volume of `node`.
    pub(crate) fn name(&self, node: &str) -> String {
        format!("{}-{node}", self.network)
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        // `wait` first closes the reaper's standard input. The reaper reports its own errors.
        let _ = self.reaper.wait();
    }
}
