//! The command `vsr client`, which uses the replicated key-value store. Provided code.

use super::commands::RawArgs;
use anyhow::Context;
use clap::Parser;
use serde_json::json;
use simnet::NodeId;
use simnet::lab::{block_on, duration_flag, fresh_seed};
use simnet::local::address::{is_local, remote_advice};
use simnet::local::peers::Host;
use simnet::report::UNDECIDED;
use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use vsr::front::gateway::MAX_LINE_BYTES;
use vsr::front::session::{Session, Step, probe_timeout};
use vsr::store::{Command, MAX_BYTES, Store};
use vsr::{Answer, ClientId, Configuration, Message, Operation};

/// How long a client waits for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(400);
/// How long the client's `GROUP` command (a reconfiguration) waits for a server of the new group to answer a
/// ping.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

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
                        "no reply within {:?}, but the request may still be executed; {}",
                        client.timeout,
                        cluster.advice()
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
    /// Whether the connection to each server is open.
    connected: Vec<Arc<AtomicBool>>,
    /// Whether any server has sent a message. None does while it waits for its first start.
    has_reply: bool,
    /// Whether all servers have been sent a `Ping`, which even those without a majority answer.
    has_pinged: bool,
}

impl Cluster {
    fn connect(members: &[Host], id: ClientId) -> Self {
        let (replies_tx, replies) = mpsc::channel(1_000);
        let mut servers = Vec::new();
        let mut connected = Vec::new();
        for (server, member) in members.iter().enumerate() {
            let (requests, waiting) = mpsc::channel(10);
            let is_connected = Arc::<AtomicBool>::default();
            tokio::spawn(connection(
                member.clone(),
                server,
                waiting,
                replies_tx.clone(),
                is_connected.clone(),
            ));
            connected.push(is_connected);
            servers.push(requests);
        }
        Cluster {
            members: members.to_vec(),
            id,
            session: Session::new(id),
            servers,
            replies,
            connected,
            has_reply: false,
            has_pinged: false,
        }
    }

    /// Returns what to do about a request that has timed out.
    fn advice(&self) -> String {
        let (running, missing): (Vec<usize>, Vec<usize>) =
            (0..self.members.len()).partition(|server| self.connected[*server].load(Ordering::Relaxed));
        if self.has_reply || !self.has_pinged || running.is_empty() || missing.is_empty() {
            return "next: check that a majority of the servers is running and connected, or all initial members if the group is new".to_string();
        }
        format!(
            "the running servers answer no ping, as when they wait for their first start, and there is no connection to {}. A new group needs all initial members, and a majority of the list; next: start the missing servers",
            self.names(missing)
        )
    }

    /// Returns a list such as `0 (alpha:7000), 2 (gamma:7000)`.
    fn names(&self, servers: impl IntoIterator<Item = usize>) -> String {
        let names = servers.into_iter().map(|server| format!("{server} ({})", self.members[server]));
        names.collect::<Vec<_>>().join(", ")
    }

    /// Pings all servers unless one has replied, so that a timeout can be explained.
    fn ping_if_silent(&mut self) {
        if self.has_reply {
            return;
        }
        // The session uses the client-id itself, and the one that differs in the lowest bit.
        let ping = to_line(&Message::Ping { client: ClientId(self.id.0 ^ 2) });
        for server in &self.servers {
            let _ = server.try_send(ping.clone());
        }
        self.has_pinged = true;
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
        Err(format!(
            "this group needs {quorum} of its {all} servers for any request, but there is no reply from {}; next: start the missing servers, or enter `{line} --force`",
            self.names(unreachable)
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
                Err(_) => {
                    self.ping_if_silent();
                    self.session.probe()
                }
            };
        }
    }

    /// Passes a line from `server` to the session.
    fn receive(&mut self, server: usize, line: &str) -> Step {
        self.has_reply = true;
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
    is_connected: Arc<AtomicBool>,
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
        is_connected.store(true, Ordering::Relaxed);
        tokio::select! {
            () = read => {}
            () = write => {}
        }
        is_connected.store(false, Ordering::Relaxed);
    }
}
