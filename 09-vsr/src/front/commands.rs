//! `vsr server` and `vsr client`: a replicated store for other programs and for people.

use anyhow::{Context, bail};
use clap::Parser;
use serde_json::json;
use simnet::NodeId;
use simnet::lab::{ByHand, block_on, by_hand, fresh_seed};
use simnet::local::peers::Host;
use simnet::random::Chance;
use simnet::report::UNDECIDED;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{BufRead, IsTerminal, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use vsr::front::gateway::LONGEST_LINE;
use vsr::setup::Roles;
use vsr::store::{Command, MOST_BYTES, Store};
use vsr::{Answer, ClientId, Configuration, Message, Operation, Request};

/// The distance between a server's port for clients and its port for replicas.
const BETWEEN_REPLICAS: u16 = 10_000;
/// A client asks all members after this time without a reply.
const PATIENCE: Duration = Duration::from_millis(400);
/// A server that says nothing for so long does not count for a change of the group.
const SILENCE: Duration = Duration::from_secs(2);

/// The words of a command, with one dash or two before the long flags.
#[derive(Clone, Debug, clap::Args)]
#[command(disable_help_flag = true)]
pub struct Words {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    words: Vec<OsString>,
}

impl Words {
    /// Reads the flags of `command`. Wrong ones end the program as clap does.
    fn parse<P: Parser>(self, command: &str) -> P {
        let two_dashes = |word: OsString| match word.to_str() {
            Some(text) if text.len() > 2 && text.starts_with('-') && !text.starts_with("--") => {
                format!("-{text}").into()
            }
            _ => word,
        };
        P::parse_from([OsString::from(command)].into_iter().chain(self.words.into_iter().map(two_dashes)))
    }
}

/// One server of the store. It keeps its log on disk, so that it may be stopped and started at any time.
#[derive(Parser)]
struct Server {
    /// All servers, in the same order everywhere: HOST:PORT,HOST:PORT,…
    #[arg(long, value_delimiter = ',', required = true)]
    members: Vec<Host>,
    /// Which of them this one is, from 0
    #[arg(long)]
    id: usize,
    /// The first so many of them are the group at the beginning; the others wait until a client makes them part of it [default: all]
    #[arg(long, value_name = "COUNT")]
    founders: Option<usize>,
    /// The port for clients [default: that of its entry in --members]. Servers talk to each other 10,000 ports above
    #[arg(long)]
    port: Option<u16>,
    /// The folder that survives a crash [default: vsr-PORT]
    #[arg(long, value_name = "FOLDER")]
    data: Option<PathBuf>,
    /// The folder for a trace
    #[arg(long, value_name = "FOLDER")]
    trace: Option<PathBuf>,
}

/// Runs a server until it is ended.
pub fn serve(words: Words) -> anyhow::Result<ExitCode> {
    let server: Server = words.parse("vsr server");
    let members = server.members.len();
    if !(1..=9).contains(&members) {
        bail!("--members must be 1–9 servers, got {members}");
    }
    let own = server
        .members
        .get(server.id)
        .with_context(|| format!("--id must be 0–{}, got {}", members - 1, server.id))?;
    let founders = server.founders.unwrap_or(members);
    if !(1..=members).contains(&founders) {
        bail!("--founders must be 1–{members}, the number of servers in --members, got {founders}");
    }
    let port = server.port.unwrap_or(own.port);
    let address = own.address().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |address| address.ip());
    let above = |port: u16| {
        port.checked_add(BETWEEN_REPLICAS).filter(|_| port > 0).with_context(|| {
            format!(
                "a server's port must be 1–{}, since it uses the one {BETWEEN_REPLICAS} above too, got {port}",
                u16::MAX - BETWEEN_REPLICAS
            )
        })
    };
    let mut hosts = server
        .members
        .iter()
        .map(|member| Ok(Host { name: member.name.clone(), port: above(member.port)? }))
        .collect::<anyhow::Result<Vec<Host>>>()?;
    // The node that stands for the clients is reached through the gateway.
    hosts.push(Host { name: address.to_string(), port });
    let data = server.data.unwrap_or_else(|| PathBuf::from(format!("vsr-{port}")));
    remember(&data, &server.members, server.id, founders)?;
    let ms = |ms| Duration::from_millis(ms).into();
    let roles = Roles {
        replicas: founders as u32,
        spares: (members - founders) as u32,
        clients: 0,
        heartbeat: ms(50),
        view_change: ms(400),
        resend: ms(200),
        checkpoint: 200,
        longest_message: Some(1 << 20),
        log_on_disk: true,
        careful: true,
        first_start: ms(2_000),
        serves: Some(SocketAddr::new(address, port)),
        ..Roles::default()
    };
    let by = ByHand {
        timeout: None,
        iterations: 1,
        delay: 0,
        transport: None,
        loss: Chance::NEVER,
        data: Some(data),
        trace: server.trace,
        // Each start needs other random numbers: by them, the others know a server that has lost its disk.
        seed: fresh_seed(),
    };
    let listen = SocketAddr::new(address, above(port)?);
    by_hand("09-vsr", &roles, NodeId(server.id as u32), listen, &hosts, &by)
}

/// Checks that the folder belongs to this server of this group: another server would take over its promises.
fn remember(data: &Path, members: &[Host], id: usize, founders: usize) -> anyhow::Result<()> {
    let list: Vec<String> = members.iter().map(ToString::to_string).collect();
    let first = if founders < members.len() { format!(", {founders} founders") } else { String::new() };
    let own = format!("server {id} of {}{first}\n", list.join(","));
    let path = data.join("server.txt");
    let wrong = || format!("could not use the folder {}", data.display());
    match std::fs::read_to_string(&path) {
        Ok(found) if found == own => Ok(()),
        Ok(found) => bail!(
            "the folder {} belongs to {}; give another one with --data, or the same --members, --id and --founders",
            data.display(),
            found.trim()
        ),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            std::fs::create_dir_all(data).and_then(|()| std::fs::write(&path, own)).with_context(wrong)
        }
        Err(error) => Err(error).with_context(wrong),
    }
}

/// A client of the store: reads `GET key`, `SET key value` and `GROUP 0,1,2` (the servers that go on, by their --id) from standard input, a line each.
/// `GROUP 0,1,2 --force` does not ask first whether enough of them answer.
#[derive(Parser)]
struct Client {
    /// The servers: HOST:PORT,HOST:PORT,…
    #[arg(long, value_delimiter = ',', required = true)]
    members: Vec<Host>,
    /// Give up a request after so many seconds
    #[arg(long, default_value_t = 30, value_name = "SECONDS")]
    timeout: u64,
}

/// Runs a client until its input ends. Status 3: some request was not answered.
pub fn ask(words: Words) -> anyhow::Result<ExitCode> {
    let client: Client = words.parse("vsr client");
    // An id that no other client has. Nodes of the cluster have small numbers.
    let id = ClientId(fresh_seed() | 1 << 62);
    let shown: Vec<String> = client.members.iter().map(ToString::to_string).collect();
    simnet::text::warn(format_args!("Starting client... members [{}] id {}", shown.join(" "), id.0));
    block_on(async {
        let mut session = Session::open(&client.members, id);
        let is_terminal = std::io::stdin().is_terminal();
        let mut unanswered = false;
        loop {
            if is_terminal {
                let mut out = std::io::stdout();
                let _ = write!(out, "client=>").and_then(|()| out.flush());
            }
            let mut line = String::new();
            // Blocking is fine: the client has no other work until the next line.
            if std::io::stdin().lock().read_line(&mut line).context("could not read standard input")? == 0 {
                return Ok(ExitCode::from(if unanswered { UNDECIDED } else { 0 }));
            }
            if line.trim().is_empty() {
                continue;
            }
            let (what, text) = match session.carry_out(line.trim(), Duration::from_secs(client.timeout)).await
            {
                Ok(result) => ("result", result),
                Err(Refusal::Wrong(error)) => ("error", error),
                Err(Refusal::Unanswered) => {
                    unanswered = true;
                    let error = format!(
                        "no answer within {} s: a majority of the servers must run and reach each other; the request may still be carried out",
                        client.timeout
                    );
                    ("error", error)
                }
            };
            let prompt = if is_terminal { "server=> " } else { "" };
            writeln!(std::io::stdout(), "{prompt}{{\"{what}\": {}}}", json!(text))?;
        }
    })
}

/// Reads a line as an operation on the store or on the group, which consists of `servers` servers at most.
fn operation(line: &str, servers: u32) -> Result<Operation<Store>, String> {
    let (verb, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let rest = rest.trim_start();
    match (verb.to_ascii_uppercase().as_str(), rest.split_once(char::is_whitespace)) {
        ("GET", None) if !rest.is_empty() => Ok(Operation::Command(Command::Get { key: rest.to_string() })),
        ("SET", Some((key, value))) if !value.trim().is_empty() => {
            let (key, value) = (key.to_string(), value.trim_start().to_string());
            Ok(Operation::Command(Command::Set { key, value }))
        }
        ("GROUP", _) => {
            let numbers = rest.split([',', ' ']).filter(|word| !word.is_empty());
            let group: Option<Vec<NodeId>> = numbers
                .map(|word| word.parse().ok().filter(|number| *number < servers).map(NodeId))
                .collect();
            let group = group.filter(|group| !group.is_empty()).ok_or_else(|| {
                format!(
                    "GROUP must name servers by their --id, 0–{}, such as GROUP 0,1,2; got `{rest}`",
                    servers - 1
                )
            })?;
            Ok(Operation::Reconfigure(Configuration::new(group)))
        }
        _ => Err(format!("a line must be GET KEY, SET KEY VALUE or GROUP SERVERS, got `{line}`")),
    }
}

/// Why a line was not carried out.
enum Refusal {
    /// The line is wrong, or refused.
    Wrong(String),
    /// No server has answered in time.
    Unanswered,
}

/// The client's connections to all servers, and its latest request-number.
struct Session {
    members: Vec<Host>,
    id: ClientId,
    number: u64,
    /// The newest epoch that it knows.
    epoch: u32,
    /// The server that has answered last.
    primary: usize,
    servers: Vec<mpsc::Sender<String>>,
    replies: mpsc::Receiver<(usize, String)>,
}

impl Session {
    fn open(members: &[Host], id: ClientId) -> Self {
        let (heard, replies) = mpsc::channel(1_000);
        let servers = members
            .iter()
            .enumerate()
            .map(|(server, member)| {
                let (requests, waiting) = mpsc::channel(10);
                tokio::spawn(connection(member.clone(), server, waiting, heard.clone()));
                requests
            })
            .collect();
        Session { members: members.to_vec(), id, number: 0, epoch: 0, primary: 0, servers, replies }
    }

    /// Carries out a line of the user.
    async fn carry_out(&mut self, line: &str, within: Duration) -> Result<String, Refusal> {
        let (line, is_forced) = match line.strip_suffix("--force") {
            Some(group) if group.to_ascii_uppercase().starts_with("GROUP ") => (group.trim_end(), true),
            _ => (line, false),
        };
        let operation = operation(line, self.members.len() as u32).map_err(Refusal::Wrong)?;
        if let Operation::Reconfigure(group) = &operation
            && !is_forced
        {
            self.can_go_on(group, line).await.map_err(Refusal::Wrong)?;
        }
        let value = match &operation {
            Operation::Command(Command::Set { value, .. }) => Some(value.clone()),
            _ => None,
        };
        let result = self.request(operation, within).await?;
        if value.is_some_and(|value| value != result) {
            return Err(Refusal::Wrong(format!(
                "the store is full: all keys and values must have at most {MOST_BYTES} bytes, as JSON; the key keeps its value"
            )));
        }
        Ok(result)
    }

    /// Checks that enough servers of the new group answer: without them, it would carry out nothing, not even another change.
    async fn can_go_on(&mut self, group: &Configuration, line: &str) -> Result<(), String> {
        let ping = serde_json::to_string(&Message::<Store>::Ping { client: self.id }).expect("plain data");
        let mut silent: BTreeSet<usize> = group.replicas().iter().map(|server| server.index()).collect();
        silent.iter().for_each(|server| drop(self.servers[*server].try_send(ping.clone())));
        let hear = async {
            while !silent.is_empty()
                && let Some((server, reply)) = self.replies.recv().await
            {
                // Any other reply is an old one. An earlier version answers with an error.
                if matches!(serde_json::from_str(&reply), Ok(Message::<Store>::Pong { .. }) | Err(_)) {
                    silent.remove(&server);
                }
            }
        };
        let _ = tokio::time::timeout(SILENCE, hear).await;
        let (all, quorum) = (group.replicas().len(), group.quorum());
        if all - silent.len() >= quorum {
            return Ok(());
        }
        let names: Vec<String> =
            silent.iter().map(|server| format!("{server} ({})", self.members[*server])).collect();
        Err(format!(
            "this group needs {quorum} of its {all} servers for any request, and there is no answer from {}: start them, or say `{line} --force`",
            names.join(", ")
        ))
    }

    /// Requests one operation.
    async fn request(&mut self, operation: Operation<Store>, within: Duration) -> Result<String, Refusal> {
        self.number += 1;
        let request = Request::<Store> { client: self.id, number: self.number, operation };
        let line = |epoch| {
            let request = request.clone();
            serde_json::to_string(&Message::Request { epoch, request }).expect("plain data")
        };
        let first = line(self.epoch);
        if first.len() >= LONGEST_LINE {
            return Err(Refusal::Wrong(format!(
                "a request must have fewer than {LONGEST_LINE} bytes with its key and value, as JSON, got {}",
                first.len()
            )));
        }
        // A full queue means that the server has been unreachable for a while.
        let _ = self.servers[self.primary].try_send(first);
        let asking = async {
            loop {
                match tokio::time::timeout(PATIENCE, self.replies.recv()).await {
                    Ok(Some((server, reply))) => match serde_json::from_str(&reply) {
                        Ok(Message::<Store>::Reply { client, number, answer, .. })
                            if client == self.id && number == self.number =>
                        {
                            self.primary = server;
                            return match answer {
                                Answer::Response(result) => Ok(result),
                                Answer::Epoch(epoch) => Ok(format!("epoch {epoch}")),
                                Answer::Forgotten => Err(Refusal::Wrong(
                                    "the request was carried out, but its answer is no longer kept: ask again".to_string(),
                                )),
                            };
                        }
                        Ok(Message::NewEpoch { view, .. }) if view.epoch > self.epoch => {
                            self.epoch = view.epoch;
                            self.ask_all(&line(self.epoch));
                        }
                        Ok(_) => {} // It answers an earlier request.
                        Err(_) => simnet::text::warn(format_args!("a server says: {reply}")),
                    },
                    Ok(None) => return Err(Refusal::Unanswered),
                    Err(_) => self.ask_all(&line(self.epoch)),
                }
            }
        };
        tokio::time::timeout(within, asking).await.unwrap_or(Err(Refusal::Unanswered))
    }

    fn ask_all(&self, line: &str) {
        self.servers.iter().for_each(|server| drop(server.try_send(line.to_string())));
    }
}

/// Forwards requests to one server, and its replies back. Reconnects for the next request if the connection breaks.
async fn connection(
    member: Host,
    server: usize,
    mut requests: mpsc::Receiver<String>,
    heard: mpsc::Sender<(usize, String)>,
) {
    while let Some(first) = requests.recv().await {
        // An unreachable server gets the next request.
        let Ok(Ok(stream)) =
            tokio::time::timeout(PATIENCE, TcpStream::connect((member.name.as_str(), member.port))).await
        else {
            continue;
        };
        let _ = stream.set_nodelay(true);
        let (reader, mut writer) = stream.into_split();
        let read = async {
            let mut lines = BufReader::new(reader).lines();
            while let Ok(Some(line)) = lines.next_line().await
                && heard.send((server, line)).await.is_ok()
            {}
        };
        let write = async {
            let mut next = Some(first);
            while let Some(line) = next
                && writer.write_all((line + "\n").as_bytes()).await.is_ok()
            {
                next = requests.recv().await;
            }
        };
        tokio::select! {
            () = read => {}
            () = write => {}
        }
    }
}
