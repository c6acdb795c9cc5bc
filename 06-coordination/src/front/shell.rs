//! `coordination shell`: a server's tree at a prompt.

use crate::acl::Acl;
use crate::error::Error;
use crate::front::remote::Remote;
use crate::path;
use crate::request::{Change, Kind, Operation, Request, Response, Stat};
use crate::zk::{Step, Stop, Zk};
use clap::Parser;
use rustyline::error::ReadlineError;
use simnet::text::say;

/// The commands.
#[derive(Parser, Clone, Debug)]
#[command(multicall = true, disable_help_flag = true, after_help = "A path is absolute: /app/config")]
enum Line {
    /// The children of a node
    Ls {
        /// With its numbers
        #[arg(short)]
        stat: bool,
        /// And all below them
        #[arg(short = 'R')]
        recursive: bool,
        #[arg(default_value = "/")]
        path: String,
    },
    /// The data of a node
    Get {
        /// With its numbers
        #[arg(short)]
        stat: bool,
        path: String,
    },
    /// Create a node
    Create {
        /// It ends with this session
        #[arg(short)]
        ephemeral: bool,
        /// Its name gets a number
        #[arg(short)]
        sequential: bool,
        path: String,
        #[arg(default_value = "")]
        data: String,
    },
    /// Change a node's data
    Set {
        path: String,
        data: String,
        /// Only if it has this version
        #[arg(default_value_t = -1, allow_negative_numbers = true)]
        version: i32,
    },
    /// Delete a node
    Delete {
        path: String,
        /// Only if it has this version
        #[arg(default_value_t = -1, allow_negative_numbers = true)]
        version: i32,
    },
    /// Delete a node and all below it
    Deleteall { path: String },
    /// The numbers of a node
    Stat { path: String },
    /// Wait for changes of a node or of its children's names
    Watch {
        path: String,
        /// How many to wait for
        #[arg(default_value_t = 1)]
        changes: u32,
    },
    /// The access control list of a node
    Acl { path: String },
    /// Say who you are
    Auth {
        /// As user:password
        credentials: String,
    },
    /// The session, and whom the server takes you for
    Whoami,
    /// End
    #[command(alias = "exit")]
    Quit,
}

/// Reads lines until the end, and does what they say. Returns whether all went well.
///
/// # Errors
/// When the terminal fails.
pub fn run(remote: &mut Remote, prompt: &str) -> anyhow::Result<bool> {
    let mut editor = rustyline::DefaultEditor::new()?;
    let mut well = true;
    loop {
        for event in remote.news() {
            say(format!("{} {:?}", event.path, event.became));
        }
        let line = match editor.readline(prompt) {
            Ok(line) => line,
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => return Ok(well),
            Err(error) => return Err(error.into()),
        };
        if line.trim().is_empty() {
            continue;
        }
        editor.add_history_entry(&line)?;
        let Some(words) = shlex::split(&line) else {
            say(format!("a quotation mark has no end in: {line}"));
            well = false;
            continue;
        };
        let done = match Line::try_parse_from(words) {
            Ok(Line::Quit) => return Ok(well),
            Ok(line) => match obey(remote, line.clone()) {
                Err(Stop::Error(Error::SessionExpired)) => {
                    say(ENDED);
                    obey(remote, line)
                }
                done => done,
            },
            Err(error) => {
                well &= !error.use_stderr();
                say(error.to_string().trim_end());
                continue;
            }
        };
        match done {
            Ok(lines) if lines.is_empty() => {}
            Ok(lines) => say(lines.join("\n").trim_end()),
            Err(stop) => {
                let more = if stop == Stop::Error(Error::ConnectionLoss) { LOST } else { "" };
                say(format!("{stop}{more}"));
                well = false;
            }
        }
    }
}

/// Said when the server has refused to go on with the session. It has not carried out the command.
const ENDED: &str = "the session has ended: the server heard nothing from here for the time-out, or was started again without its data. \
                     The session's ephemeral nodes and watches are gone. A new session begins";
/// Said behind the words for a lost connection.
const LOST: &str = ". A change may have been made, or not; the next command connects again";

/// Carries out a command. Returns the lines of its answer.
fn obey(zk: &mut dyn Zk, line: Line) -> Step<Vec<String>> {
    let mut lines = Vec::new();
    match line {
        Line::Ls { stat, recursive: false, path } => {
            lines.push(format!("[{}]", zk.children(&path)?.join(", ")));
            if stat {
                lines.push(shown(zk.exists(&path)?.unwrap_or_default()));
            }
        }
        Line::Ls { path, .. } => lines = below(zk, &path)?,
        Line::Get { stat, path } => {
            let (data, known) = zk.get(&path)?;
            lines.push(simnet::text::clean(&String::from_utf8_lossy(&data)).into_owned());
            lines.extend(stat.then(|| shown(known)));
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
            // The deepest first.
            for path in below(zk, &path)?.iter().rev() {
                zk.delete(path)?;
            }
        }
        Line::Stat { path } => lines.push(shown(zk.exists(&path)?.ok_or(Error::NoNode)?)),
        Line::Watch { path, changes } => {
            for _ in 0..changes {
                if zk.exists_and_watch(&path)?.is_some() {
                    zk.children_and_watch(&path)?;
                }
                let event = zk.wait_for(&path)?;
                say(format!("{} {:?}", event.path, event.became));
            }
        }
        Line::Acl { path } => {
            if let Response::Acl { acl, .. } = zk.ask(Request::GetAcl { path })? {
                for Acl { perms, identity } in acl {
                    let rights = "rwcda".char_indices().filter(|(bit, _)| perms >> bit & 1 == 1);
                    let rights: String = rights.map(|(_, letter)| letter).collect();
                    lines.push(format!("{}:{} {rights}", identity.scheme, identity.id));
                }
            }
        }
        Line::Auth { credentials } => {
            zk.ask(Request::Authenticate { scheme: "digest".to_string(), credentials: credentials.into() })?;
        }
        Line::Whoami => {
            lines.push(format!("session 0x{:x}", zk.session()));
            if let Response::Identities(identities) = zk.ask(Request::WhoAmI)? {
                lines
                    .extend(identities.iter().map(|identity| format!("{}:{}", identity.scheme, identity.id)));
            }
        }
        Line::Quit => {}
    }
    Ok(lines)
}

/// A node and all below it, each before its children.
fn below(zk: &mut dyn Zk, path: &str) -> Step<Vec<String>> {
    let mut paths = vec![path.to_string()];
    let mut next = 0;
    while let Some(path) = paths.get(next).cloned() {
        match zk.children(&path) {
            Ok(names) => paths.extend(names.iter().map(|name| path::join(&path, name))),
            // Another client has deleted it meanwhile.
            Err(Stop::Error(Error::NoNode)) if next > 0 => {}
            Err(stop) => return Err(stop),
        }
        next += 1;
    }
    Ok(paths)
}

fn shown(stat: Stat) -> String {
    let Stat { czxid, mzxid, pzxid, ctime, mtime, version, cversion, aversion, .. } = stat;
    format!(
        "cZxid = 0x{czxid:x}\nctime = {ctime}\nmZxid = 0x{mzxid:x}\nmtime = {mtime}\npZxid = 0x{pzxid:x}\ncversion = {cversion}\n\
         dataVersion = {version}\naclVersion = {aversion}\nephemeralOwner = 0x{:x}\ndataLength = {}\nnumChildren = {}",
        stat.ephemeral_owner, stat.data_length, stat.num_children
    )
}
