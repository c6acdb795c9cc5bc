//! `coordination elect`, which runs one contender of a leader election. Provided code.

use crate::front::commands::Server;
use crate::front::election_client::sequence_number;
use crate::front::leadership::{Leadership, LeadershipError};
use crate::front::remote::Remote;
use crate::recipes::lock::Lock;
use crate::request::Stat;
use clap::Args;
use simnet::lab::block_on;
use simnet::text::{plural, print_line, warn};

/// The znode under which the contenders queue.
const ROOT: &str = "/election";

/// Run one contender of a leader election. Start one per terminal, and kill the leader.
#[derive(Args, Clone, Debug)]
// A short session lets the next contender take over soon. A server with the default tick grants none below 4 s.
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
        let timeout = remote.granted_timeout();
        print_line(format_args!("{name}: has a session that expires after {timeout:?} of silence"));
        let ahead = count_contenders(&mut remote);
        if ahead > 0 {
            print_line(format_args!("{name}: waits behind {}", plural(ahead, "contender")));
        }

        let mut leadership = Leadership::contend(remote, ROOT)?;
        let reason = match block_on(async { Ok(print_changes(&mut leadership, &name).await) })? {
            LeadershipError::Deleted => "its znode was deleted",
            LeadershipError::Expired => "its session has expired",
            LeadershipError::Unreachable => "the server is unreachable",
            error => anyhow::bail!("{name}: {ROOT}: {error}"),
        };
        warn(format_args!("{name}: is out of the election, because {reason}; next: start it again"));
        Ok(())
    }
}

/// Counts the children behind which a new contender would wait, which are those with a lower sequence number.
///
/// Any client can create a child whose name merely ends in a high number, such as `x-9999999999`. A new contender gets
/// a lower number than that, so it does not wait for such a child.
fn count_contenders(remote: &mut Remote) -> usize {
    // The first contender finds no root.
    let children = remote.children(ROOT).unwrap_or_default();
    let Ok(Some(root)) = remote.exists(ROOT) else { return 0 };

    let own_number = next_sequence_number(&root);
    let numbers = children.iter().filter_map(|name| sequence_number(name));
    numbers.filter(|number| *number < own_number).count()
}

/// Returns the sequence number of the next child of `parent`, which is the number of children ever created under it.
///
/// A `Stat` lacks that number. However, `cversion` is creations + deletions, and `num_children` is creations −
/// deletions, so it is their mean. After 5 creations and 2 deletions, for example, it is (7 + 3) / 2.
fn next_sequence_number(parent: &Stat) -> i64 {
    i64::midpoint(parent.cversion.into(), parent.num_children.into())
}

/// Prints each change of leadership, until the contender is out of the election.
async fn print_changes(leadership: &mut Leadership, name: &str) -> LeadershipError {
    loop {
        match leadership.changed().await {
            Ok(Some(Lock { path, token })) => {
                print_line(format_args!(
                    "{name}: is the leader, with the znode {path} and the fencing token {token}"
                ));
            }
            Ok(None) => {
                print_line(format_args!("{name}: stops leading, because its session may have expired"))
            }
            Err(error) => return error,
        }
    }
}
