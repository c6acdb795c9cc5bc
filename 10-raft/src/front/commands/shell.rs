//! `raft shell`: an interactive client for a running cluster. Provided code.

use super::cluster::Members;
use raft::front::line::{HELP, Line, parse, show, show_change};
use raft::front::remote::Remote;
use raft::message::Status;
use raft::store::FIRST_TABLE;
use raft::{Ask, Reply};
use serde_json::{Value, json};
use simnet::NodeId;
use simnet::lab::duration_flag;
use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

/// Read and write the store: `help` lists the commands.
#[derive(clap::Args, Clone, Debug)]
pub struct Shell {
    #[command(flatten)]
    members: Members,
    /// Run this command and exit; may be repeated. Without it, commands are read from standard input
    #[arg(short, long, value_name = "COMMAND", allow_hyphen_values = true)]
    command: Vec<String>,
    /// Print a line of JSON for each command
    #[arg(long)]
    json: bool,
    /// The holder name for leases on keys [default: shell-PID]
    #[arg(long = "as", value_name = "NAME")]
    holder: Option<String>,
    /// The timeout for each command, in seconds or with a unit
    #[arg(short, long, default_value = "10s", value_name = "SECONDS", value_parser = duration_flag::positive_seconds(86_400))]
    timeout: Duration,
}

/// The state of a running shell.
struct Session {
    remote: Remote,
    members: usize,
    table: String,
    holder: String,
    json: bool,
}

impl Shell {
    /// Runs all commands. Unless the shell is interactive, the exit status is 1 if any command failed.
    ///
    /// # Errors
    /// Fails if the member list is malformed, or standard input cannot be read.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let hosts = self.members.hosts_for_clients()?;
        let mut session = Session {
            members: hosts.len(),
            remote: Remote::new(hosts, self.timeout),
            table: FIRST_TABLE.to_string(),
            holder: self.holder.unwrap_or_else(|| format!("shell-{}", std::process::id())),
            json: self.json,
        };
        let is_terminal = self.command.is_empty() && io::stdin().is_terminal();
        let mut lines: Box<dyn Iterator<Item = io::Result<String>>> = if self.command.is_empty() {
            Box::new(simnet::text::stdin_lines())
        } else {
            Box::new(self.command.into_iter().map(Ok))
        };
        let mut all_succeeded = true;
        loop {
            if is_terminal {
                let _ = write!(io::stdout(), "{}> ", session.table).and_then(|()| io::stdout().flush());
            }
            let Some(line) = lines.next() else { break };
            let Some(succeeded) = session.execute(&line?) else { break };
            // At a terminal, the user has seen the error, so it does not affect the exit status.
            if !succeeded && !is_terminal {
                all_succeeded = false;
            }
        }
        simnet::text::check_stdout()?;
        Ok(if all_succeeded { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

impl Session {
    /// Executes one line, and returns whether it succeeded. Returns `None` if the shell should exit.
    fn execute(&mut self, line: &str) -> Option<bool> {
        let failed = |error: String| (Err(error.clone()), json!({ "error": error }));
        let (shown, json) = match parse(line, &self.table, &self.holder) {
            Err(error) => failed(error),
            Ok(Line::Empty) => return Some(true),
            Ok(Line::Quit) => return None,
            Ok(Line::Help) => (Ok(HELP.to_string()), json!({ "help": HELP })),
            Ok(Line::Use(table)) => {
                self.table.clone_from(&table);
                (Ok(format!("using table {table}")), json!({ "table": table }))
            }
            Ok(Line::Members) => self.members(),
            Ok(Line::Ask(ask)) => match self.remote.administer(&ask) {
                Ok(reply) => (show_change(&reply), json!({ "reply": reply })),
                Err(error) => failed(error),
            },
            Ok(Line::Store { command, keys_only }) => match self.remote.command(command) {
                Ok(response) => (show(&response, keys_only), json!({ "response": response })),
                Err(error) => failed(error),
            },
        };
        let (Ok(text) | Err(text)) = &shown;
        if self.json {
            simnet::text::print_line(json);
        } else if !text.is_empty() {
            simnet::text::print_line(text);
        }
        Some(shown.is_ok())
    }

    /// Asks each member for its status, and returns the results as text and as JSON. The text is an error if
    /// no member has replied.
    fn members(&mut self) -> (Result<String, String>, Value) {
        let mut lines = Vec::new();
        let mut all = Vec::new();
        for member in 0..self.members {
            self.remote.turn_to(member);
            let name = format!("m{}", member + 1);
            match self.remote.attempt(&Ask::Status) {
                Ok(Reply::Status(status)) => {
                    let role = describe_role(NodeId(member as u32), &status);
                    lines.push(format!(
                        "{name}  {role}, term {}, last entry (term {}, index {}), commit index {}",
                        status.term, status.last.term, status.last.index, status.commit
                    ));
                    all.push(json!({ "name": name, "status": status }));
                }
                Ok(other) => lines.push(format!("{name}  unexpected reply: {other:?}")),
                Err(error) => {
                    lines.push(format!("{name}  unreachable: {error}"));
                    all.push(json!({ "name": name, "error": error.to_string() }));
                }
            }
        }
        let has_reply = all.iter().any(|member| member.get("status").is_some());
        let text = lines.join("\n");
        let shown = if has_reply { Ok(text) } else { Err(text) };
        (shown, json!({ "members": all }))
    }
}

/// Returns the role that `member` has according to its own `status`.
fn describe_role(member: NodeId, status: &Status) -> &'static str {
    if status.leader == Some(member) {
        "leader"
    } else if !status.has_data() {
        "no data"
    } else if status.config.voters.contains(&member) {
        "voter"
    } else if status.config.learners.contains(&member) {
        "learner"
    } else {
        "not a member"
    }
}
