//! `raft up`: runs a whole cluster on this machine, with one process per member. Provided code.

use super::cluster::Members;
use anyhow::bail;
use raft::front::supervisor::{ChildEvent, Supervisor};
use raft::node::{Notice, Output};
use raft::store::Store;
use simnet::lab::block_on;
use simnet::local::child::Signals;
use simnet::text::warn;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Start a local cluster. Its members stop when this command exits.
#[derive(clap::Args, Clone, Debug)]
pub struct Up {
    /// The number of members
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    count: u16,
    /// The first port; each member uses two
    #[arg(long, default_value_t = 7101, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: u16,
    /// The data directory, with one subdirectory per member
    #[arg(long, value_name = "DIR", default_value = "raft-data")]
    data: PathBuf,
}

impl Up {
    /// Runs the members until a termination signal arrives. The exit status is 1 if all of them exit first.
    ///
    /// # Errors
    /// Fails if a member cannot be started.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let list = Members::local(self.count, self.port).members;
        let arguments = |name: &str| {
            let args = ["serve", name, "--members", &list, "--data"].map(OsString::from);
            args.into_iter().chain([self.data.join(name).into()]).collect()
        };
        let hint = format!("connect with: raft shell --members {list}");
        block_on(run_all(self.count, &self.data, &arguments, &hint))
    }
}

/// Runs `count` members as child processes until a termination signal arrives.
///
/// `arguments` returns the command line for a member's name. `hint` is printed once the cluster is ready.
///
/// # Errors
/// Fails if a member cannot be started, or if one fails before it serves clients.
pub async fn run_all(
    count: u16,
    data: &Path,
    arguments: &dyn Fn(&str) -> Vec<OsString>,
    hint: &str,
) -> anyhow::Result<ExitCode> {
    let mut signals = Signals::listen()?;
    let mut members = Supervisor::default();
    for name in (1..=count).map(|number| format!("m{number}")) {
        let process = members.start(&name, arguments(&name))?;
        let folder = data.join(&name);
        warn(format_args!("{name} is process {process}; its data is in {}", folder.display()));
    }

    let mut served = Vec::new();
    loop {
        let event = tokio::select! {
            () = signals.arrive() => break,
            event = members.next::<Output<Store>>() => event?,
        };
        match event {
            Some((name, ChildEvent::Output(Output::Noticed(Notice::Serves)))) => {
                if served.is_empty() {
                    warn(hint);
                }
                served.push(name);
            }
            Some((name, ChildEvent::Exited { status, arguments })) => {
                // A member that a signal has ended was stopped on purpose.
                let has_failed = status.code().is_some_and(|code| code != 0);
                if served.is_empty() || (has_failed && !served.contains(&name)) {
                    // Returning drops the other members, which kills them.
                    bail!("{name} could not start ({status}); next: see its error above");
                }
                warn(format_args!("{name} exited: {status}"));
                warn(format_args!("restart it with: raft {arguments}"));
            }
            Some(_) => {}
            None => return Ok(ExitCode::FAILURE),
        }
    }
    members.stop().await?;
    Ok(ExitCode::SUCCESS)
}
