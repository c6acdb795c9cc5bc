//! The commands `vsr server` and `vsr client`, which run and use a replicated key-value store. Provided code.

use anyhow::{Context, bail};
use clap::Parser;
use serde_json::json;
use simnet::NodeId;
use simnet::lab::{NodeArgs, block_on, duration_flag, fresh_seed, run_node};
use simnet::local::address::{is_local, listen_ip, remote_advice, with_port_advice};
use simnet::local::peers::Host;
use simnet::random::Chance;
use simnet::report::UNDECIDED;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{IsTerminal, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use vsr::front::gateway::MAX_LINE_BYTES;
use vsr::front::session::{Session, Step, probe_timeout};
use vsr::setup::Roles;
use vsr::store::{Command, MAX_BYTES, Store};
use vsr::{Answer, ClientId, Configuration, Message, Operation};

/// The offset from a server's client port to the port on which it talks to other replicas.
const REPLICA_PORT_OFFSET: u16 = 10_000;
/// How long a client waits for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(400);
/// How long the client's `GROUP` command (a reconfiguration) waits for a server of the new group to answer a
/// ping.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// The unparsed arguments of a subcommand, in which long flags may have one dash or two.
#[derive(Clone, Debug, clap::Args)]
#[command(disable_help_flag = true)]
pub struct RawArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    args: Vec<OsString>,
}

impl RawArgs {
    /// Parses the arguments of `command`. On a usage error, clap prints it and exits.
    fn parse<P: Parser>(self, command: &str) -> P {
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

/// Describes the server in the file `server.txt` of a new data directory, or checks the flags against that
/// file. The addresses may differ, because the [cluster identity](simnet::local::cluster) does not depend on
/// them.
fn check_identity(data: &Path, members: &[Host], id: usize, initial_members: usize) -> anyhow::Result<()> {
    let list: Vec<String> = members.iter().map(ToString::to_string).collect();
    let founders =
        if initial_members < members.len() { format!(", {initial_members} founders") } else { String::new() };
    let own = format!("server {id} of {}{founders}\n", list.join(","));

    let path = data.join("server.txt");
    let context = || format!("could not use the data directory {}", data.display());
    match std::fs::read_to_string(&path) {
        Ok(found) if without_addresses(&found) == without_addresses(&own) => Ok(()),
        Ok(found) => bail!(
            "the data directory {} belongs to {}; next: pass a different --data, or the original --id, --initial-members and number of --members",
            data.display(),
            found.trim()
        ),
        // Another program may have written this journal, which the node finds out when it opens it.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && data.join("journal").exists() => Ok(()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            std::fs::create_dir_all(data).with_context(context)?;
            std::fs::write(&path, own).with_context(context)
        }
        Err(error) => Err(error).with_context(context),
    }
}

/// Returns the words of a server's description, with a placeholder for each address.
fn without_addresses(description: &str) -> Vec<&str> {
    let words = description.trim().split([' ', ',']);
    words.map(|word| if word.contains(':') { "ADDRESS" } else { word }).collect()
}

/// Run a client of the store. It reads one command per line from stdin: `GET key`, `SET key value`, or
/// `GROUP 0,1,2` to reconfigure to the servers with these IDs. `GROUP 0,1,2 --force` skips the check that a
/// majority of them is reachable.
#[derive(Parser)]
struct Client {
    /// All servers as HOST:PORT,HOST:PORT,…
    #[arg(long, value_delimiter = ',', required = true)]
    members: Vec<Host>,
    /// The timeout of each request
    #[arg(long, default_value = "30s", value_name = "SECONDS", value_parser = duration_flag::seconds)]
    timeout: Duration,
}

/// Runs a client until the end of its input. Exits with status 3 if any request timed out.
pub fn ask(args: RawArgs) -> anyhow::Result<ExitCode> {
    let client: Client = args.parse("vsr client");
    // Setting a high bit keeps the random ID apart from node IDs, which are small.
    let id = ClientId(fresh_seed() | 1 << 62);
    let shown: Vec<String> = client.members.iter().map(ToString::to_string).collect();
    simnet::text::warn(format_args!("Starting client... members [{}] id {}", shown.join(" "), id.0));
    block_on(async {
        let mut cluster = Cluster::connect(&client.members, id);
        let is_terminal = std::io::stdin().is_terminal();
        let mut lines = simnet::text::stdin_lines();
        let mut unanswered = false;
        loop {
            if is_terminal {
                let mut out = std::io::stdout();
                let _ = write!(out, "client=>").and_then(|()| out.flush());
            }
            // Blocking is fine: the client has no other work until the next line.
            let Some(line) = lines.next().transpose().context("could not read standard input")? else {
                return Ok(ExitCode::from(if unanswered { UNDECIDED } else { 0 }));
            };
            if line.trim().is_empty() {
                continue;
            }
            let (key, text) = match cluster.execute(line.trim(), client.timeout).await {
                Ok(result) => ("result", result),
                Err(RequestError::Rejected(error)) => ("error", error),
                Err(RequestError::TimedOut) => {
                    unanswered = true;
                    let error = format!(
                        "no reply within {:?}, but the request may still be executed; next: check that a majority of the servers is running and connected",
                        client.timeout
                    );
                    ("error", error)
                }
            };
            let prompt = if is_terminal { "server=> " } else { "" };
            writeln!(std::io::stdout(), "{prompt}{{\"{key}\": {}}}", json!(text))?;
        }
    })
}

/// Parses a `GET`, `SET` or `GROUP` command. `servers` is the number of servers from which `GROUP` can choose
/// the new members.
fn operation(line: &str, servers: u32) -> Result<Operation<Store>, String> {
    let (verb, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let rest = rest.trim_start();
    match (verb.to_ascii_uppercase().as_str(), rest.split_once(char::is_whitespace)) {
        ("GET", None) if !rest.is_empty() => Ok(Operation::Command(Command::Get { key: rest.to_string() })),
        ("SET", Some((key, value))) if !value.trim().is_empty() => {
            let key = key.to_string();
            let value = value.trim_start().to_string();
            Ok(Operation::Command(Command::Set { key, value }))
        }
        ("GROUP", _) => match parse_group(rest, servers) {
            Some(group) => Ok(Operation::Reconfigure(group)),
            None => Err(format!(
                "GROUP must name servers by their --id, 0–{}, such as GROUP 0,1,2; got `{rest}`",
                servers - 1
            )),
        },
        _ => Err(format!("a line must be GET KEY, SET KEY VALUE or GROUP SERVERS, got `{line}`")),
    }
}

/// Parses a list of server IDs. Returns `None` if it is empty, or has anything but numbers below `servers`.
fn parse_group(list: &str, servers: u32) -> Option<Configuration> {
    let mut members = Vec::new();
    for word in list.split([',', ' ']).filter(|word| !word.is_empty()) {
        let id = word.parse().ok()?;
        if id >= servers {
            return None;
        }
        members.push(NodeId(id));
    }
    if members.is_empty() { None } else { Some(Configuration::new(members)) }
}

/// The reason why a line of input failed.
enum RequestError {
    /// The line is invalid, or the request was rejected.
    Rejected(String),
    /// No server replied before the timeout.
    TimedOut,
}

/// The client's connections to all servers, and its protocol state.
struct Cluster {
    members: Vec<Host>,
    id: ClientId,
    session: Session,
    servers: Vec<mpsc::Sender<String>>,
    replies: mpsc::Receiver<(usize, String)>,
}

impl Cluster {
    fn connect(members: &[Host], id: ClientId) -> Self {
        let (replies_tx, replies) = mpsc::channel(1_000);
        let mut servers = Vec::new();
        for (server, member) in members.iter().enumerate() {
            let (requests, waiting) = mpsc::channel(10);
            tokio::spawn(connection(member.clone(), server, waiting, replies_tx.clone()));
            servers.push(requests);
        }
        Cluster { members: members.to_vec(), id, session: Session::new(id), servers, replies }
    }

    /// Executes a line of input, and returns its result.
    async fn execute(&mut self, line: &str, within: Duration) -> Result<String, RequestError> {
        let (line, is_forced) = match line.strip_suffix("--force") {
            Some(group) if group.to_ascii_uppercase().starts_with("GROUP ") => (group.trim_end(), true),
            _ => (line, false),
        };
        let operation = operation(line, self.members.len() as u32).map_err(RequestError::Rejected)?;
        if let Operation::Reconfigure(group) = &operation
            && !is_forced
        {
            self.check_quorum_reachable(group, line).await.map_err(RequestError::Rejected)?;
        }

        let value_to_set = match &operation {
            Operation::Command(Command::Set { value, .. }) => Some(value.clone()),
            _ => None,
        };
        let result = self.request(operation, within).await?;
        // A `SET` returns the key's value, which remains the old one if the store is full.
        if value_to_set.is_some_and(|value| value != result) {
            return Err(RequestError::Rejected(format!(
                "the store is full: keys and values are limited to {MAX_BYTES} bytes of JSON in total; the key keeps its old value"
            )));
        }
        Ok(result)
    }

    /// Checks that a quorum of the new group is reachable. Otherwise the group could not execute any request,
    /// including another reconfiguration.
    async fn check_quorum_reachable(&mut self, group: &Configuration, line: &str) -> Result<(), String> {
        let ping = to_line(&Message::Ping { client: self.id });
        let mut unreachable: BTreeSet<usize> = group.replicas().iter().map(|server| server.index()).collect();
        for server in &unreachable {
            let _ = self.servers[*server].try_send(ping.clone());
        }

        let collect_pongs = async {
            while !unreachable.is_empty()
                && let Some((server, reply)) = self.replies.recv().await
            {
                // Other messages are stale replies. A server that does not support Ping replies with an
                // error.
                if matches!(serde_json::from_str(&reply), Ok(Message::<Store>::Pong { .. }) | Err(_)) {
                    unreachable.remove(&server);
                }
            }
        };
        let _ = tokio::time::timeout(PING_TIMEOUT, collect_pongs).await;

        let all = group.replicas().len();
        let quorum = group.quorum();
        if all - unreachable.len() >= quorum {
            return Ok(());
        }
        let names: Vec<String> =
            unreachable.iter().map(|server| format!("{server} ({})", self.members[*server])).collect();
        Err(format!(
            "this group needs {quorum} of its {all} servers for any request, but there is no reply from {}; next: start the missing servers, or enter `{line} --force`",
            names.join(", ")
        ))
    }

    /// Sends one request, and waits until the reply arrives or `within` has elapsed.
    async fn request(
        &mut self,
        operation: Operation<Store>,
        within: Duration,
    ) -> Result<String, RequestError> {
        let first = self.session.begin(operation);
        let Ok(answer) = tokio::time::timeout(within, self.run_session(first)).await else {
            return Err(RequestError::TimedOut);
        };
        match answer? {
            Answer::Response(result) => Ok(result),
            Answer::Epoch(epoch) => Ok(format!("epoch {epoch}")),
            Answer::Forgotten => Err(RequestError::Rejected(
                "the request was executed, but its result is no longer cached; next: read the key again"
                    .to_string(),
            )),
        }
    }

    /// Takes the steps of the session, starting with `step`, until the request is answered.
    async fn run_session(&mut self, mut step: Step) -> Result<Answer<Store>, RequestError> {
        if let Step::Send(_, request) = &step {
            check_length(request)?;
        }
        let start = tokio::time::Instant::now();
        loop {
            // A server's queue is full if it has been unreachable for a while. Dropping the message is safe then,
            // because the session recovers from any loss.
            match step {
                Step::Send(server, message) => {
                    let _ = self.servers[server].try_send(to_line(&message));
                }
                Step::SendToAll(message) => {
                    for server in &self.servers {
                        let _ = server.try_send(to_line(&message));
                    }
                }
                Step::Wait => {}
                Step::Done(answer) => return Ok(answer),
            }

            step = match tokio::time::timeout(probe_timeout(start.elapsed()), self.replies.recv()).await {
                Ok(Some((server, reply))) => self.receive(server, &reply),
                Ok(None) => return Err(RequestError::TimedOut),
                Err(_) => self.session.probe(),
            };
        }
    }

    /// Passes a line from `server` to the session.
    fn receive(&mut self, server: usize, line: &str) -> Step {
        match serde_json::from_str(line) {
            Ok(message) => self.session.receive(server, message),
            Err(_) => {
                simnet::text::warn(format_args!("unexpected reply from a server: {line}"));
                Step::Wait
            }
        }
    }
}

fn to_line(message: &Message<Store>) -> String {
    serde_json::to_string(message).expect("a message can always be serialized")
}

/// Checks that a server will accept a request of this length.
fn check_length(request: &Message<Store>) -> Result<(), RequestError> {
    let length = to_line(request).len();
    if length >= MAX_LINE_BYTES {
        return Err(RequestError::Rejected(format!(
            "a request must be shorter than {MAX_LINE_BYTES} bytes of JSON, including its key and value, got {length}"
        )));
    }
    Ok(())
}

/// Forwards requests to one server, and its replies back. Reconnects for the next request if the connection
/// breaks.
async fn connection(
    member: Host,
    server: usize,
    mut requests: mpsc::Receiver<String>,
    replies_tx: mpsc::Sender<(usize, String)>,
) {
    let mut may_warn = !is_local(&member.name);
    while let Some(first) = requests.recv().await {
        // If the server is unreachable, drop this request and try again with the next.
        let connecting = TcpStream::connect((member.name.as_str(), member.port));
        let stream = match tokio::time::timeout(CONNECT_TIMEOUT, connecting).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) if may_warn && error.kind() == std::io::ErrorKind::ConnectionRefused => {
                may_warn = false;
                let advice = remote_advice(&member, "entry in --members");
                simnet::text::warn(format_args!(
                    "still waiting for {member}, which refuses connections{advice}"
                ));
                continue;
            }
            _ => continue,
        };
        may_warn = false;
        let _ = stream.set_nodelay(true);
        let (reader, mut writer) = stream.into_split();
        let read = async {
            let mut lines = BufReader::new(reader).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                if replies_tx.send((server, line)).await.is_err() {
                    break;
                }
            }
        };
        let write = async {
            let mut next = Some(first);
            while let Some(line) = next {
                if writer.write_all((line + "\n").as_bytes()).await.is_err() {
                    break;
                }
                next = requests.recv().await;
            }
        };
        tokio::select! {
            () = read => {}
            () = write => {}
        }
    }
}
