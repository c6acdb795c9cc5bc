//! The command `vsr server`, which runs a replicated key-value store, and the flags' syntax. Provided code.

use anyhow::{Context, bail};
use clap::Parser;
use simnet::NodeId;
use simnet::lab::{NodeArgs, fresh_seed, run_node};
use simnet::local::address::{listen_ip, with_port_advice};
use simnet::local::cluster::replace_file;
use simnet::local::folder::create_data_directory;
use simnet::local::peers::Host;
use simnet::random::Chance;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use vsr::setup::Roles;

/// The offset from a server's client port to the port on which it talks to other replicas.
const REPLICA_PORT_OFFSET: u16 = 10_000;
/// The file of a data directory that says which server it belongs to. An empty one counts as missing.
const DESCRIPTION_FILE: &str = "server.txt";

/// The unparsed arguments of a subcommand, in which long flags may have one dash or two.
#[derive(Clone, Debug, clap::Args)]
#[command(disable_help_flag = true)]
pub struct RawArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    args: Vec<OsString>,
}

impl RawArgs {
    /// Parses the arguments of `command`. On a usage error, clap prints it and exits.
    pub fn parse<P: Parser>(self, command: &str) -> P {
        let mut args = vec![OsString::from(command)];
        args.extend(self.args.into_iter().map(with_two_dashes));
        P::parse_from(args)
    }
}

/// Turns a long flag with one dash, such as `-members`, into one with two. Other arguments stay unchanged.
fn with_two_dashes(arg: OsString) -> OsString {
    match arg.to_str() {
        Some(text) if text.len() > 2 && text.starts_with('-') && !text.starts_with("--") => {
            format!("-{text}").into()
        }
        _ => arg,
    }
}

/// Run one server of the store. Its log is on disk, so it can be killed and restarted at any time.
#[derive(Parser)]
struct Server {
    /// All servers as HOST:PORT,HOST:PORT,…, in the same order on every server
    #[arg(long, value_delimiter = ',', required = true)]
    members: Vec<Host>,
    /// This server's index in --members, from 0
    #[arg(long)]
    id: usize,
    /// How many of the first servers in --members form the initial group; the others wait until GROUP adds
    /// them [default: all]
    #[arg(long, value_name = "COUNT")]
    initial_members: Option<usize>,
    /// The port for clients; servers use this port plus 10,000 among themselves [default: the port in
    /// --members]
    #[arg(long)]
    port: Option<u16>,
    /// The data directory [default: vsr-PORT]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Write a trace to this directory
    #[arg(long, value_name = "DIR")]
    trace: Option<PathBuf>,
}

/// Runs a server until it receives a signal.
pub fn serve(args: RawArgs) -> anyhow::Result<ExitCode> {
    let server: Server = args.parse("vsr server");
    let members = server.members.len();
    if !(1..=9).contains(&members) {
        bail!("--members must be 1–9 servers, got {members}");
    }
    let own = server
        .members
        .get(server.id)
        .with_context(|| format!("--id must be 0–{}, got {}", members - 1, server.id))?;
    let initial_members = server.initial_members.unwrap_or(members);
    if !(1..=members).contains(&initial_members) {
        bail!(
            "--initial-members must be 1–{members}, the number of servers in --members, got {initial_members}"
        );
    }

    let port = server.port.unwrap_or(own.port);
    let address = listen_ip(&own.name)?;
    let mut hosts = Vec::new();
    for member in &server.members {
        hosts.push(Host { name: member.name.clone(), port: replica_port(member.port)? });
    }
    // Add a last node that represents all external clients. Messages to it go to the gateway, which holds
    // their TCP connections.
    hosts.push(Host { name: address.to_string(), port });

    let data = server.data.unwrap_or_else(|| PathBuf::from(format!("vsr-{port}")));
    check_identity(&data, &server.members, server.id, initial_members)?;
    let roles = Roles::for_server(members as u32, initial_members as u32, SocketAddr::new(address, port));
    let node_args = NodeArgs {
        timeout: None,
        iterations: 1,
        delay: 0,
        transport: None,
        loss: Chance::NEVER,
        data: Some(data),
        trace: server.trace,
        // Each start needs a new seed, because a random incarnation ID is how peers detect a lost disk.
        seed: fresh_seed(),
    };
    let listen = SocketAddr::new(address, replica_port(port)?);
    let port_flag = if server.port.is_some() { "--port" } else { "--members" };
    run_node("09-vsr", &roles, NodeId(server.id as u32), listen, &hosts, &node_args)
        .map_err(|error| with_port_advice(error, port_flag))
}

/// Returns the port on which the server with the client port `port` talks to other replicas.
fn replica_port(port: u16) -> anyhow::Result<u16> {
    let max = u16::MAX - REPLICA_PORT_OFFSET;
    if !(1..=max).contains(&port) {
        bail!(
            "a server's port must be 1–{max}, because it also uses that port plus {REPLICA_PORT_OFFSET}, got {port}"
        );
    }
    Ok(port + REPLICA_PORT_OFFSET)
}

/// Describes the server in the [`DESCRIPTION_FILE`] of a new data directory, or checks the flags against that
/// file. The addresses may differ, because the [cluster identity](simnet::local::cluster) does not depend on
/// them.
fn check_identity(data: &Path, members: &[Host], id: usize, initial_members: usize) -> anyhow::Result<()> {
    let list: Vec<String> = members.iter().map(ToString::to_string).collect();
    let founders =
        if initial_members < members.len() { format!(", {initial_members} founders") } else { String::new() };
    let own = format!("server {id} of {}{founders}", list.join(","));

    let path = data.join(DESCRIPTION_FILE);
    let context = || format!("could not use the data directory {}", data.display());
    let found = match std::fs::read_to_string(&path) {
        Ok(found) => found,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
        Err(error) => return Err(error).with_context(context),
    };

    if found.trim().is_empty() {
        // Another program may have written this journal, which the node finds out when it opens it.
        if !data.join("journal").exists() {
            create_data_directory(data)?;
            replace_file(data, DESCRIPTION_FILE, &own)?;
        }
    } else if without_addresses(&found) != without_addresses(&own) {
        bail!(
            "the data directory {} belongs to {}; next: pass a different --data, or the original --id, --initial-members and number of --members",
            data.display(),
            found.trim()
        );
    }
    Ok(())
}

/// Returns the words of a server's description, with a placeholder for each address.
fn without_addresses(description: &str) -> Vec<&str> {
    let words = description.trim().split([' ', ',']);
    words.map(|word| if word.contains(':') { "ADDRESS" } else { word }).collect()
}
