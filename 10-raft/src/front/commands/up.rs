//! `raft up`: a whole cluster on this machine, a process a member.

use super::cluster::Members;
use anyhow::Context;
use raft::node::Notice;
use serde_json::{Value, json};
use simnet::lab::block_on;
use simnet::local::child::Signals;
use simnet::text::{quoted, warn};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{ChildStdout, Command};
use tokio::sync::mpsc;

/// Members on this machine, in one command. They end with it.
#[derive(clap::Args, Clone, Debug)]
pub struct Up {
    /// How many
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    count: u16,
    /// The first port; each member takes two
    #[arg(long, default_value_t = 7101, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: u16,
    /// The folder for the members' data
    #[arg(long, value_name = "FOLDER", default_value = "raft-data")]
    data: PathBuf,
}

impl Up {
    /// Runs the members until it is told to end. With status 1 when none is left.
    ///
    /// # Errors
    /// When a member cannot be started.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let list = Members::here(self.count, self.port).members;
        let arguments = |name: &str| {
            let words = ["serve", name, "--members", &list, "--data"].map(OsString::from);
            words.into_iter().chain([self.data.join(name).into()]).collect()
        };
        let hint = format!("talk to them: raft shell --members {list}");
        block_on(run_all(self.count, &self.data, &arguments, &hint))
    }
}

/// Runs `count` members on this machine, each by this program with `arguments` for its name, until it is told to end. `hint` says how to use them.
///
/// # Errors
/// When a member cannot be started.
pub async fn run_all(
    count: u16,
    data: &Path,
    arguments: &dyn Fn(&str) -> Vec<OsString>,
    hint: &str,
) -> anyhow::Result<ExitCode> {
    let mut signals = Signals::listen()?;
    let program = std::env::current_exe().context("this program's own file is not known")?;
    let (tell, mut told) = mpsc::unbounded_channel();
    let mut members = Vec::new();
    for place in 0..usize::from(count) {
        let name = format!("m{}", place + 1);
        let mut command = Command::new(&program);
        command.args(arguments(&name)).stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut member = command.spawn().with_context(|| format!("{name} does not start"))?;
        tokio::spawn(watch(member.stdout.take().context("its output is piped")?, place, tell.clone()));
        let (process, folder) = (member.id().unwrap_or(0), data.join(&name));
        warn(format_args!("{name} is process {process}; its data are in {}", folder.display()));
        members.push((name, member));
    }
    // The news end with the last member.
    drop(tell);
    let mut served = Vec::new();
    loop {
        let news = tokio::select! {
            () = signals.arrive() => break,
            news = told.recv() => news,
        };
        match news {
            Some(News::Serves(place)) => {
                if served.is_empty() {
                    warn(hint);
                }
                served.push(place);
            }
            Some(News::Ended(place)) => {
                let (name, member) = &mut members[place];
                warn(format_args!("{name} has ended: {}", member.wait().await?));
                if served.contains(&place) {
                    let again: Vec<String> =
                        arguments(name).iter().map(|word| quoted(word).into_owned()).collect();
                    warn(format_args!("start it again: raft {}", again.join(" ")));
                }
            }
            None => return Ok(ExitCode::FAILURE),
        }
    }
    for (_, member) in members.iter_mut().filter(|(_, member)| member.id().is_some()) {
        member.kill().await?;
    }
    Ok(ExitCode::SUCCESS)
}

/// News of the member at a place of the list.
enum News {
    Serves(usize),
    Ended(usize),
}

/// Reads what a member reports, which ends with its process.
async fn watch(reports: ChildStdout, place: usize, tell: mpsc::UnboundedSender<News>) {
    let serves = json!({ "output": { "Noticed": Notice::Serves } });
    let mut lines = BufReader::new(reports).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if serde_json::from_str::<Value>(&line).is_ok_and(|said| said == serves) {
            let _ = tell.send(News::Serves(place));
        }
    }
    let _ = tell.send(News::Ended(place));
}
