//! `coordination shell`: an interactive shell for reading and changing znodes. Provided code.

use crate::acl::Acl;
use crate::error::Error;
use crate::front::remote::Remote;
use crate::path;
use crate::request::{Change, Kind, Operation, Request, Response, Stat};
use crate::zk::{Step, Stop, Zk};
use clap::Parser;
use rustyline::error::ReadlineError;
use simnet::text::print_line;
use std::io::IsTerminal;

/// A command at the shell's prompt.
#[derive(Parser, Clone, Debug)]
#[command(multicall = true, disable_help_flag = true, after_help = "Paths are absolute, such as /app/config")]
enum Line {
    /// List the children of a znode
    Ls {
        /// Also print the znode's metadata
        #[arg(short)]
        stat: bool,
        /// List all descendants
        #[arg(short = 'R')]
        recursive: bool,
        #[arg(default_value = "/")]
        path: String,
    },
    /// Print the data of a znode
    Get {
        /// Also print the znode's metadata
        #[arg(short)]
        stat: bool,
        path: String,
    },
    /// Create a znode
    Create {
        /// Make it ephemeral: it is deleted when this session ends
        #[arg(short)]
        ephemeral: bool,
        /// Make it sequential: the server appends a counter to its name
        #[arg(short)]
        sequential: bool,
        path: String,
        #[arg(default_value = "")]
        data: String,
    },
    /// Set the data of a znode
    Set {
        path: String,
        data: String,
        /// The version that the znode must have; -1 matches any version
        #[arg(default_value_t = -1, allow_negative_numbers = true)]
        version: i32,
    },
    /// Delete a znode that has no children
    Delete {
        path: String,
        /// The version that the znode must have; -1 matches any version
        #[arg(default_value_t = -1, allow_negative_numbers = true)]
        version: i32,
    },
    /// Delete a znode and all of its descendants
    Deleteall { path: String },
    /// Print the metadata of a znode
    Stat { path: String },
    /// Wait for a change to a znode or to its list of children
    Watch {
        path: String,
        /// The number of changes to wait for
        #[arg(default_value_t = 1)]
        changes: u32,
    },
    /// Print the access control list of a znode
    Acl { path: String },
    /// Authenticate with the digest scheme
    Auth {
        /// The credentials, as user:password
        credentials: String,
    },
    /// Print the session id and the identities of this connection
    Whoami,
    /// Close the session and exit
    #[command(alias = "exit")]
    Quit,
}

/// Executes commands until `quit` or the end of input. Returns whether all of them succeeded.
///
/// # Errors
/// Fails if the input cannot be read.
pub fn run(remote: &mut Remote, prompt: &str) -> anyhow::Result<bool> {
    let mut editor = rustyline::DefaultEditor::new()?;
    // A script may have a byte-order mark or be UTF-16, which the line editor cannot read.
    let mut script = if std::io::stdin().is_terminal() { None } else { Some(simnet::text::stdin_lines()) };
    let mut all_ok = true;
    loop {
        for event in remote.news() {
            print_line(format!("{} {:?}", event.path, event.became));
        }

        let read = match &mut script {
            Some(lines) => match lines.next() {
                Some(line) => line.map_err(ReadlineError::from),
                None => Err(ReadlineError::Eof),
            },
            None => editor.readline(prompt),
        };
        let line = match read {
            Ok(line) => line,
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => return Ok(all_ok),
            Err(error) => return Err(error.into()),
        };
        if line.trim().is_empty() {
            continue;
        }
        editor.add_history_entry(&line)?;

        let Some(arguments) = shlex::split(&line) else {
            print_line(format!("unterminated quote in: {line}"));
            all_ok = false;
            continue;
        };
        let done = match Line::try_parse_from(arguments) {
            Ok(Line::Quit) => return Ok(all_ok),
            Ok(line) => match execute(remote, line.clone()) {
                Err(Stop::Error(Error::SessionExpired)) => {
                    print_line(SESSION_EXPIRED_NOTICE);
                    execute(remote, line)
                }
                done => done,
            },
            Err(error) => {
                // clap also returns the output of `help` as an error, but not as one for stderr.
                if error.use_stderr() {
                    all_ok = false;
                }
                print_line(error.to_string().trim_end());
                continue;
            }
        };

        match done {
            Ok(lines) if lines.is_empty() => {}
            Ok(lines) => print_line(lines.join("\n").trim_end()),
            Err(stop) => {
                let advice =
                    if stop == Stop::Error(Error::ConnectionLoss) { CONNECTION_LOSS_ADVICE } else { "" };
                print_line(format!("{stop}{advice}"));
                all_ok = false;
            }
        }
    }
}

/// Printed when the session has expired. The server has not executed the command, so the shell retries it.
const SESSION_EXPIRED_NOTICE: &str = "the session has expired, because it timed out or the server restarted without its data. \
    Its ephemeral znodes and watches are gone. Starting a new session";
/// Appended to the error message for a lost connection.
const CONNECTION_LOSS_ADVICE: &str =
    ". A write may or may not have been applied; the next command will reconnect";

/// Executes a command, and returns the lines to print.
fn execute(zk: &mut dyn Zk, line: Line) -> Step<Vec<String>> {
    let mut lines = Vec::new();
    match line {
        Line::Ls { stat, recursive, path } => {
            lines = if recursive {
                subtree(zk, &path)?
            } else {
                vec![format!("[{}]", zk.children(&path)?.join(", "))]
            };
            if stat {
                lines.push(format_stat(zk.exists(&path)?.ok_or(Error::NoNode)?));
            }
        }
        Line::Get { stat, path } => {
            let (data, metadata) = zk.get(&path)?;
            lines.push(simnet::text::sanitize(&String::from_utf8_lossy(&data)).into_owned());
            if stat {
                lines.push(format_stat(metadata));
            }
        }
        Line::Create { ephemeral, sequential, path, data } => {
            let kind = if ephemeral { Kind::Ephemeral } else { Kind::Persistent };
            lines.push(format!("created {}", zk.create(&path, data.as_bytes(), kind, sequential)?));
        }
        Line::Set { path, data, version } => {
            lines.push(format!("version {}", zk.set(&path, data.as_bytes(), version)?.version));
        }
        Line::Delete { path, version } => {
            zk.ask(Request::Write(Change::One(Operation::Delete { path, version })))?;
        }
        Line::Deleteall { path } => {
            // Delete children before their parents.
            for path in subtree(zk, &path)?.into_iter().rev() {
                // `Zk::delete` would retry silently for as long as the server is down.
                match zk.ask(Request::Write(Change::One(Operation::Delete { path, version: -1 }))) {
                    Ok(_) | Err(Stop::Error(Error::NoNode)) => {}
                    Err(stop) => return Err(stop),
                }
            }
        }
        Line::Stat { path } => lines.push(format_stat(zk.exists(&path)?.ok_or(Error::NoNode)?)),
        Line::Watch { path, changes } => {
            for _ in 0..changes {
                if zk.exists_and_watch(&path)?.is_some() {
                    zk.children_and_watch(&path)?;
                }
                let event = zk.wait_for(&path)?;
                print_line(format!("{} {:?}", event.path, event.became));
            }
        }
        Line::Acl { path } => {
            if let Response::Acl { acl, .. } = zk.ask(Request::GetAcl { path })? {
                for Acl { perms, identity } in acl {
                    lines.push(format!("{}:{} {}", identity.scheme, identity.id, format_permissions(perms)));
                }
            }
        }
        Line::Auth { credentials } => {
            zk.ask(Request::Authenticate { scheme: "digest".to_string(), credentials: credentials.into() })?;
        }
        Line::Whoami => {
            lines.push(format!("session 0x{:x}", zk.session()));
            if let Response::Identities(identities) = zk.ask(Request::WhoAmI)? {
                for identity in identities {
                    lines.push(format!("{}:{}", identity.scheme, identity.id));
                }
            }
        }
        Line::Quit => {}
    }
    Ok(lines)
}

/// Returns a letter for each permission bit that is set: read, write, create, delete and admin.
fn format_permissions(perms: u32) -> String {
    let mut letters = String::new();
    for (bit, letter) in "rwcda".char_indices() {
        if perms & (1 << bit) != 0 {
            letters.push(letter);
        }
    }
    letters
}

/// Returns `path` and the paths of all its descendants, in breadth-first order.
fn subtree(zk: &mut dyn Zk, path: &str) -> Step<Vec<String>> {
    let mut paths = vec![path.to_string()];
    let mut next = 0;
    while let Some(path) = paths.get(next).cloned() {
        match zk.children(&path) {
            Ok(names) => paths.extend(names.iter().map(|name| path::join(&path, name))),
            // Another client deleted this descendant after it was listed.
            Err(Stop::Error(Error::NoNode)) if next > 0 => {}
            Err(stop) => return Err(stop),
        }
        next += 1;
    }
    Ok(paths)
}

fn format_stat(stat: Stat) -> String {
    let Stat { czxid, mzxid, pzxid, ctime, mtime, version, cversion, aversion, .. } = stat;
    format!(
        "cZxid = 0x{czxid:x}\nctime = {ctime}\nmZxid = 0x{mzxid:x}\nmtime = {mtime}\npZxid = 0x{pzxid:x}\ncversion = {cversion}\n\
         dataVersion = {version}\naclVersion = {aversion}\nephemeralOwner = 0x{:x}\ndataLength = {}\nnumChildren = {}",
        stat.ephemeral_owner, stat.data_length, stat.num_children
    )
}
