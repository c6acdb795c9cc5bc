//! `coordination elect`, which runs one contender of a leader election. Provided code.

use crate::error::Error;
use crate::front::commands::Server;
use crate::recipes::lock::{self, Lock};
use crate::zk::{Step, Stop, Zk};
use clap::Args;
use simnet::text::{plural, print_line, warn};

/// The znode under which the contenders queue.
const ROOT: &str = "/election";

/// Run one contender of a leader election. Start one per terminal, and kill the leader.
#[derive(Args, Clone, Debug)]
// A server with the default tick grants no shorter session.
#[command(mut_arg("timeout", |flag| flag.default_value("4s")))]
pub struct Elect {
    #[command(flatten)]
    server: Server,
    /// The contender's name in its output [default: `contender` and the process ID].
    #[arg(short, long)]
    name: Option<String>,
}

impl Elect {
    /// Waits to be elected, and then leads until the process is killed. Returns only once this contender has lost
    /// its znode, its session or its server, and has printed which.
    ///
    /// # Errors
    /// Fails if the server is unreachable at the start, or refuses a request.
    pub fn run(&self) -> anyhow::Result<()> {
        let name = self.name.clone().unwrap_or_else(|| format!("contender{}", std::process::id()));
        let mut remote = self.server.connect(&name)?;
        if let Some(timeout) = remote.granted_timeout() {
            print_line(format_args!("{name}: has a session that expires after {timeout:?} of silence"));
        }

        let reason = match contend(&mut remote, &name) {
            Ok(()) => "its znode was deleted",
            Err(Stop::Error(Error::SessionExpired)) => "its session has expired",
            Err(Stop::Error(Error::ConnectionLoss)) => "the server is unreachable",
            Err(stop) => anyhow::bail!("{name}: {ROOT}: {stop}"),
        };
        warn(format_args!("{name}: is out of the election, because {reason}; next: start it again"));
        Ok(())
    }
}

/// Joins the election, and returns once this contender has been the leader and its znode is gone.
fn contend(zk: &mut dyn Zk, name: &str) -> Step<()> {
    zk.ensure(ROOT)?;
    let ahead = zk.children(ROOT)?.len();
    if ahead > 0 {
        print_line(format_args!("{name}: waits behind {}", plural(ahead, "contender")));
    }

    let Lock { path, token } = lock::lead(zk, ROOT)?;
    print_line(format_args!("{name}: is the leader, with the znode {path} and the fencing token {token}"));
    while zk.exists_and_watch(&path)?.is_some() {
        zk.wait_for(&path)?;
    }
    Ok(())
}
