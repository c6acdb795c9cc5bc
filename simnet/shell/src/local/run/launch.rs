//! Manages the child processes of a cluster: starts, kills and restarts them, reads their messages, and
//! ensures that none outlives the run.

use crate::local::Boxed;
use crate::local::process::control::{FromNode, FromWrapper, LeaderChange, ToNode, ToWrapper};
use crate::local::process::fault_rules::{AddRules, FaultReport, Rule};
use crate::local::process::node::{MAX_START_DELAY, RunClock, WireReport};
use crate::local::process::todo::Todo;
use serde::Serialize;
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::trace::{Name, line};
use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::Stdio;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

/// How much of what a node's process prints on stdout is shown.
const MAX_PRINTED_BYTES: usize = 1 << 20;

/// How long to wait for each node to start listening. Containers start slowly on a busy machine.
pub(super) const LISTEN_TIMEOUT: Duration = Duration::from_mins(1);
/// The delay between all nodes listening and the start of the run, during which each node opens its storage.
const START_DELAY: Duration = Duration::from_millis(40);
/// The additional start delay per node.
const START_DELAY_PER_NODE: Duration = Duration::from_millis(5);
/// The time allowed for all nodes to shut down.
pub(super) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// An event reported by a node's child process.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeEvent {
    /// The process emitted this output.
    Output(Value),
    /// The node received a message of the type that `Options::watched_message` asks it to report. Holds the sender's
    /// name.
    Heard(String),
    /// The node has sent the message that `Options::halt_after` names, and is waiting to be killed.
    Halted,
    /// The node is exiting normally, with these transport counters.
    Done(WireReport),
    /// The node's stdout was closed, which means that it has exited.
    Ended,
}

/// What the driver learns from a node.
pub(super) enum Update {
    Event(NodeEvent),
    /// The node's new process is listening, and starts when it [joins](Launch::join).
    Respawned,
    /// The node that was [started early](Launch::start_early) is ready.
    Ready,
}

/// The address that a node binds, and the address that it advertises to its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listens {
    /// The address to bind. Port 0 means any free port.
    pub on: SocketAddr,
    /// The IP address that peers use, if it differs from the bound one. The port stays the same.
    pub announced: Option<IpAddr>,
}

impl Default for Listens {
    /// Any free port on the loopback interface.
    fn default() -> Self {
        Listens { on: (Ipv4Addr::LOCALHOST, 0).into(), announced: None }
    }
}

struct Member {
    child: Child,
    listens: Listens,
    stdin: Option<ChildStdin>,
    /// Counts restarts, so that late messages from a killed process can be ignored.
    incarnation: u32,
    ended: bool,
    /// The address of a node that is listening but has not joined yet. It is withheld from the other nodes
    /// until it joins.
    joins_at: Option<SocketAddr>,
    /// Whether the process replaces a killed one, and has not joined yet.
    is_respawning: bool,
    /// The process group of the node's program, if the node is a wrapper.
    group: Option<u32>,
    /// The process that a wrapper has started in that group.
    program: Option<u32>,
}

impl Member {
    async fn send(&mut self, message: &impl Serialize) {
        let Some(stdin) = &mut self.stdin else { return };
        let mut sent = stdin.write_all(line(message).as_bytes()).await;
        if sent.is_ok() {
            sent = stdin.flush().await;
        }
        if sent.is_err() {
            // The node has exited, which is reported separately.
            self.stdin = None;
        }
    }
}

/// A line from the stdout of one incarnation of a node.
struct ControlLine {
    node: NodeId,
    incarnation: u32,
    content: Content,
}

/// What a [`ControlLine`] reports.
enum Content {
    Message(FromNode),
    Leadership(LeaderChange),
    Fault(FaultReport),
    Wrapper(FromWrapper),
    EndOfStream,
}

impl Content {
    fn parse(line: &str) -> serde_json::Result<Self> {
        serde_json::from_str(line)
            .map(Content::Message)
            .or_else(|_| serde_json::from_str(line).map(Content::Leadership))
            .or_else(|_| serde_json::from_str(line).map(Content::Fault))
            .or_else(|_| serde_json::from_str(line).map(Content::Wrapper))
    }
}

/// Reads a line in any encoding. Returns `None` at the end, and for the incomplete line of a node that was killed.
async fn next_line(stdout: &mut BufReader<ChildStdout>) -> Option<String> {
    let mut bytes = Vec::new();
    stdout.read_until(b'\n', &mut bytes).await.ok()?;
    Some(String::from_utf8_lossy(bytes.strip_suffix(b"\n")?).into_owned())
}

/// Splits a line of a node's stdout into what the node's own code has printed, and a control message. A line has both
/// after a `print!` without a line break.
fn split_line(line: &str) -> (&str, Option<Content>) {
    let starts = line.match_indices("{\"").map(|(start, _)| start);
    for start in std::iter::once(0).chain(starts) {
        if let Ok(content) = Content::parse(&line[start..]) {
            return (&line[..start], Some(content));
        }
    }
    (line, None)
}

/// A running cluster. Dropping it kills the remaining processes.
pub struct Launch {
    members: Vec<Member>,
    address_book: Vec<Option<SocketAddr>>,
    incoming: mpsc::UnboundedReceiver<ControlLine>,
    incoming_sender: mpsc::UnboundedSender<ControlLine>,
    /// The events that [`Launch::next`] has not returned yet.
    events: VecDeque<(NodeId, Update)>,
    /// What the nodes have reported about the faults that they apply.
    pub(super) fault_reports: Vec<(NodeId, FaultReport)>,
    /// The nodes that act as leaders, in the order in which their terms began.
    leaders: Vec<NodeId>,
    wire: WireReport,
    epoch_us: u64,
    /// By how much each node's clock is ahead of this machine's. A missing entry is 0.
    pub(super) clock_offsets_us: Vec<i64>,
    /// The first `todo!` that a node has reported.
    todo: Arc<OnceLock<Todo>>,
    /// The names with which the nodes' printed text is shown, if they are known.
    names: Arc<OnceLock<Vec<Name>>>,
}

impl Launch {
    /// Starts one command per node, in node ID order, listening on loopback. Sends each node the addresses of
    /// the others.
    ///
    /// # Errors
    /// Fails if a command cannot be started, or a node is not listening within 60 s.
    pub async fn start(commands: Vec<Command>) -> io::Result<Self> {
        Launch::start_on(commands.into_iter().map(|command| (command, Listens::default())).collect()).await
    }

    /// Starts one command per node, in node ID order, each listening on the given address. Sends each node
    /// the addresses of the others.
    ///
    /// # Errors
    /// Fails like [`Launch::start`].
    pub fn start_on(commands: Vec<(Command, Listens)>) -> Boxed<'static, io::Result<Self>> {
        Box::pin(async move {
            let mut launch = Launch::empty(Arc::default());
            launch.spawn_all(commands).await?;
            launch.start_all_but(Vec::new()).await;
            Ok(launch)
        })
    }

    /// Creates a cluster that has no nodes yet. `todo` receives the first `todo!` that a node reports.
    pub(super) fn empty(todo: Arc<OnceLock<Todo>>) -> Self {
        let (incoming_sender, incoming) = mpsc::unbounded_channel();
        Launch {
            members: Vec::new(),
            address_book: Vec::new(),
            incoming,
            incoming_sender,
            events: VecDeque::new(),
            fault_reports: Vec::new(),
            leaders: Vec::new(),
            wire: WireReport::default(),
            epoch_us: 0,
            clock_offsets_us: Vec::new(),
            todo,
            names: Arc::default(),
        }
    }

    /// Spawns one command per node, and waits until all are listening. If this is canceled, [`Launch::stop`] stops the
    /// nodes that were spawned.
    pub(super) async fn spawn_all(&mut self, commands: Vec<(Command, Listens)>) -> io::Result<()> {
        let nodes = commands.len();
        self.address_book = vec![None; nodes];
        for (node, (command, listens)) in commands.into_iter().enumerate() {
            self.members.push(self.spawn(NodeId(node as u32), 0, command, listens)?);
            self.members[node].send(&ToNode::Listen(listens.on)).await;
            // Spawning blocks, so let the caller check for a signal.
            tokio::task::yield_now().await;
        }
        for node in 0..nodes {
            self.await_listening(NodeId(node as u32)).await?;
        }
        Ok(())
    }

    /// Starts the processes of the listening nodes, and returns the run's time 0 once it has come. The `joining` nodes
    /// start only when they [join](Launch::join).
    pub(super) async fn start_all_but(&mut self, joining: Vec<NodeId>) -> Instant {
        let nodes = self.members.len();
        for node in joining {
            self.members[node.index()].joins_at = self.address_book[node.index()].take();
        }
        // Choose a start time slightly in the future, so that all nodes start simultaneously.
        let ahead = (START_DELAY + START_DELAY_PER_NODE * nodes as u32).min(MAX_START_DELAY);
        let clock = RunClock::start(0);
        self.epoch_us = clock.now_us() + micros(ahead);
        let begins = clock.instant(self.epoch_us);
        for node in 0..nodes {
            if self.members[node].joins_at.is_none() {
                self.send_epoch(NodeId(node as u32)).await;
            }
        }
        self.broadcast(&ToNode::Addresses(self.address_book.clone())).await;
        sleep_until(begins).await;
        begins
    }

    /// Starts the program of a listening wrapper before time 0. [`Update::Ready`] follows.
    pub(super) async fn start_early(&mut self, node: NodeId) {
        self.members[node.index()].send(&ToNode::Addresses(self.address_book.clone())).await;
    }

    /// Returns the process group of the node's program, if the node is a running wrapper.
    pub(super) fn process_group(&self, node: NodeId) -> Option<u32> {
        self.members[node.index()].group
    }

    /// Returns the PID of the node's program, if the node is a wrapper that has started it.
    pub(super) fn program_id(&self, node: NodeId) -> Option<u32> {
        self.members[node.index()].program
    }

    /// Makes a wrapper kill its program, and returns the outputs that had not been read yet.
    pub(super) async fn kill_program(&mut self, node: NodeId) -> Vec<Value> {
        self.members[node.index()].send(&ToWrapper::Kill).await;
        self.members[node.index()].stdin = None;
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        while !self.members[node.index()].ended && timeout_at(deadline, self.receive()).await.is_ok() {}

        let mut outputs = Vec::new();
        for (of, update) in std::mem::take(&mut self.events) {
            match update {
                Update::Event(NodeEvent::Output(output)) if of == node => outputs.push(output),
                other => self.events.push_back((of, other)),
            }
        }
        outputs
    }

    /// Asks the wrappers `nodes` to let their programs exit in order.
    pub(super) async fn terminate_programs(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.members[node.index()].send(&ToWrapper::Terminate).await;
        }
    }

    /// Returns whether all of `nodes` have exited, and no update is left to read.
    pub(super) fn have_ended(&self, nodes: &[NodeId]) -> bool {
        self.events.is_empty() && nodes.iter().all(|node| self.members[node.index()].ended)
    }

    /// Sends a node rules for faults that it has to apply.
    pub(super) async fn add_rules(&mut self, node: NodeId, rules: Vec<Rule>) {
        self.members[node.index()].send(&AddRules { rules }).await;
    }

    /// Shows what the nodes print to stdout after these names, instead of their IDs. Only the first call has an effect.
    #[doc(hidden)]
    pub fn set_names(&self, names: Vec<Name>) {
        let _ = self.names.set(names);
    }

    /// Returns when the nodes' processes started, in microseconds since the Unix epoch.
    pub fn epoch_us(&self) -> u64 {
        self.epoch_us
    }

    /// Returns the PID of the node's child process, or `None` if it has been reaped.
    pub fn process_id(&self, node: NodeId) -> Option<u32> {
        self.members[node.index()].child.id()
    }

    /// Spawns a node's process. Store the result before awaiting anything, because the node's messages refer to it.
    fn spawn(
        &self,
        node: NodeId,
        incarnation: u32,
        mut command: Command,
        listens: Listens,
    ) -> io::Result<Member> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        // A separate process group means that Ctrl-C reaches only the driver, which stops the nodes cleanly.
        // It also means that a paused node dies if the driver is killed, because the OS wakes an orphaned
        // process group.
        #[cfg(unix)]
        command.process_group(0);
        let mut child = command.spawn()?;
        let stdout = child.stdout.take().expect("it is piped");
        let incoming_sender = self.incoming_sender.clone();
        let first_todo = self.todo.clone();
        let names = self.names.clone();
        tokio::spawn(async move {
            let mut stdout = BufReader::new(stdout);
            let mut printed_bytes = 0;
            while let Some(line) = next_line(&mut stdout).await {
                if let Some(todo) = Todo::from_child(&line) {
                    let _ = first_todo.set(todo);
                    continue;
                }

                let (printed, content) = split_line(&line);
                let has_printed = !printed.is_empty() || content.is_none();
                if has_printed && printed_bytes <= MAX_PRINTED_BYTES {
                    printed_bytes += printed.len() + 1;
                    let printed = match printed_bytes {
                        ..=MAX_PRINTED_BYTES => printed.to_string(),
                        _ => format!(
                            "… further prints are omitted, because the limit is {MAX_PRINTED_BYTES} bytes"
                        ),
                    };
                    match names.get().and_then(|names| names.get(node.index())) {
                        Some(name) => warn(format_args!("{name}: {printed}")),
                        None => warn(format_args!("node {}: {printed}", node.0)),
                    }
                }
                if let Some(content) = content {
                    let _ = incoming_sender.send(ControlLine { node, incarnation, content });
                }
            }
            let _ = incoming_sender.send(ControlLine { node, incarnation, content: Content::EndOfStream });
        });
        let stdin = child.stdin.take();
        Ok(Member {
            child,
            listens,
            stdin,
            incarnation,
            ended: false,
            joins_at: None,
            is_respawning: false,
            group: None,
            program: None,
        })
    }

    /// Sends a message to every node that has joined. The others are skipped, because receiving the addresses
    /// starts a node's process.
    async fn broadcast(&mut self, message: &ToNode) {
        for member in
            self.members.iter_mut().filter(|member| member.joins_at.is_none() && !member.is_respawning)
        {
            member.send(message).await;
        }
    }

    /// Starts a joining or respawned node, and sends its address to all other nodes. Does nothing if the node was
    /// killed before its join time, because its restart starts it.
    pub(super) async fn join(&mut self, node: NodeId) {
        if let Some(address) = self.members[node.index()].joins_at.take() {
            self.address_book[node.index()] = Some(address);
            self.members[node.index()].is_respawning = false;
            self.send_epoch(node).await;
            self.broadcast(&ToNode::Addresses(self.address_book.clone())).await;
        }
    }

    /// Waits for the next event. This method is cancel safe.
    #[allow(clippy::should_implement_trait, reason = "`Iterator::next` cannot be async")]
    pub fn next(&mut self) -> Boxed<'_, (NodeId, NodeEvent)> {
        Box::pin(async move {
            loop {
                if let (node, Update::Event(event)) = self.next_update().await {
                    return (node, event);
                }
            }
        })
    }

    /// Like [`Launch::next`], but also reports respawned nodes.
    pub(super) async fn next_update(&mut self) -> (NodeId, Update) {
        loop {
            match self.events.pop_front() {
                Some(update) => return update,
                None => self.receive().await,
            }
        }
    }

    /// Waits for the next control message from any node, and handles it.
    async fn receive(&mut self) {
        let line = self.incoming.recv().await.expect("the launch has a sender");
        self.handle(line);
    }

    /// Handles one control message if one has arrived, and returns whether [`Launch::next`] would then return an
    /// output immediately.
    pub(super) fn has_output_ready(&mut self) -> bool {
        if let Ok(line) = self.incoming.try_recv() {
            self.handle(line);
        }
        matches!(self.events.front(), Some((_, Update::Event(NodeEvent::Output(_)))))
    }

    /// Returns the leader whose term began last, among the nodes that still act as leaders.
    pub(super) fn leader(&mut self) -> Option<NodeId> {
        while let Ok(line) = self.incoming.try_recv() {
            self.handle(line);
        }
        self.leaders.last().copied()
    }

    /// Records a node's address or leadership, or queues the event that the line reports. Of a killed
    /// incarnation, only the reports on faults count.
    fn handle(&mut self, ControlLine { node, incarnation, content }: ControlLine) {
        let member = &mut self.members[node.index()];
        let event = match content {
            Content::Fault(report) => return self.fault_reports.push((node, report)),
            _ if incarnation != member.incarnation => return,
            Content::Leadership(LeaderChange { is_leader }) => {
                self.leaders.retain(|leader| *leader != node);
                if is_leader {
                    self.leaders.push(node);
                }
                return;
            }
            Content::Wrapper(FromWrapper::ProcessGroup(group)) => {
                member.group = Some(group);
                return;
            }
            Content::Wrapper(FromWrapper::Program(id)) => {
                member.program = Some(id);
                return;
            }
            Content::Wrapper(FromWrapper::Ready) => return self.events.push_back((node, Update::Ready)),
            Content::Message(FromNode::Listening(address)) => {
                let announced = member.listens.announced.unwrap_or(address.ip());
                let address = Some((announced, address.port()).into());
                if member.is_respawning {
                    member.joins_at = address;
                    self.events.push_back((node, Update::Respawned));
                } else {
                    self.address_book[node.index()] = address;
                }
                return;
            }
            Content::Message(FromNode::Output(output)) => NodeEvent::Output(output),
            Content::Message(FromNode::Heard(from)) => NodeEvent::Heard(from),
            Content::Message(FromNode::Halted) => NodeEvent::Halted,
            Content::Message(FromNode::Done(wire)) => {
                self.wire += wire;
                NodeEvent::Done(wire)
            }
            Content::EndOfStream => {
                member.ended = true;
                member.group = None;
                NodeEvent::Ended
            }
        };
        self.events.push_back((node, Update::Event(event)));
    }

    /// Kills a node with SIGKILL, and waits until it has exited.
    ///
    /// # Errors
    /// Fails if the OS cannot kill the process.
    pub fn kill(&mut self, node: NodeId) -> Boxed<'_, io::Result<()>> {
        Box::pin(async move {
            let member = &mut self.members[node.index()];
            member.stdin = None;
            member.joins_at = None;
            // Ignore any remaining messages from this incarnation.
            self.events.retain(|(of, _)| *of != node);
            self.leaders.retain(|leader| *leader != node);
            member.incarnation += 1;
            member.ended = true;
            member.child.kill().await
        })
    }

    /// Spawns `command` to replace a killed node. [`Update::Respawned`] follows once it is listening.
    pub(super) async fn respawn(&mut self, node: NodeId, command: Command) -> io::Result<()> {
        let index = node.index();
        let Member { incarnation, listens, .. } = self.members[index];
        self.members[index] =
            Member { is_respawning: true, ..self.spawn(node, incarnation, command, listens)? };
        self.members[index].send(&ToNode::Listen(listens.on)).await;
        Ok(())
    }

    fn is_listening(&self, index: usize) -> bool {
        let member = &self.members[index];
        if member.is_respawning { member.joins_at.is_some() } else { self.address_book[index].is_some() }
    }

    /// Sends a node the start time of the run, as its own clock shows it.
    async fn send_epoch(&mut self, node: NodeId) {
        let offset_us = self.clock_offsets_us.get(node.index()).copied().unwrap_or(0);
        self.members[node.index()].send(&ToNode::Epoch(self.epoch_us.saturating_add_signed(offset_us))).await;
    }

    /// Waits until `node` is listening. Events from other nodes are queued meanwhile.
    async fn await_listening(&mut self, node: NodeId) -> io::Result<()> {
        let deadline = Instant::now() + LISTEN_TIMEOUT;
        while !self.is_listening(node.index()) {
            if self.members[node.index()].ended {
                let why = format!("{node} exited before it started listening; see its output above");
                return Err(io::Error::other(why));
            }
            if timeout_at(deadline, self.receive()).await.is_err() {
                let silent = (0..self.address_book.len()).filter(|node| !self.is_listening(*node));
                let silent: Vec<String> = silent.map(|node| format!("n{node}")).collect();
                let why = format!("{} did not start listening within {LISTEN_TIMEOUT:?}", silent.join(" "));
                return Err(io::Error::new(io::ErrorKind::TimedOut, why));
            }
        }
        Ok(())
    }

    /// Shuts all nodes down cleanly, killing any that take more than 10 s. Returns the summed transport
    /// counters of those that exited cleanly.
    ///
    /// # Errors
    /// Fails if a process cannot be killed or waited for.
    pub fn stop(mut self) -> Boxed<'static, io::Result<WireReport>> {
        Box::pin(async move { self.stop_nodes().await })
    }

    /// Like [`Launch::stop`], but keeps what the nodes have reported.
    pub(super) async fn stop_nodes(&mut self) -> io::Result<WireReport> {
        for member in self.members.iter_mut() {
            member.stdin = None;
        }
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        for node in 0..self.members.len() {
            let exits = async {
                while !self.members[node].ended {
                    self.receive().await;
                }
                self.members[node].child.wait().await
            };
            if timeout_at(deadline, exits).await.is_err() {
                self.members[node].child.kill().await?;
            }
        }
        Ok(self.wire)
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_node_gets_the_start_time_by_its_own_clock() {
        let echoes_its_epoch = |_| {
            let script = r#"read -r line; echo '{"listening":"127.0.0.1:1"}'; read -r line; echo "{\"output\":$line}"; cat >/dev/null"#;
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            (command, Listens::default())
        };
        let mut launch = Launch::empty(Arc::default());
        let offsets_us = [0, 5_000_000, -7];
        launch.clock_offsets_us = offsets_us.to_vec();
        launch.spawn_all((0..3).map(echoes_its_epoch).collect()).await.unwrap();
        launch.start_all_but(vec![NodeId(2)]).await;
        launch.join(NodeId(2)).await;

        for _ in 0..3 {
            let (node, event) = launch.next().await;
            let epoch_us = launch.epoch_us().saturating_add_signed(offsets_us[node.index()]);
            assert_eq!(event, NodeEvent::Output(serde_json::json!({"epoch": epoch_us})));
        }
        launch.stop().await.unwrap();
    }

    #[tokio::test]
    async fn a_start_that_is_canceled_at_any_point_can_be_stopped() {
        for turns in 0..10 {
            let never_listens = |_| {
                let mut command = Command::new("sh");
                command.args(["-c", "while read -r line; do :; done"]);
                (command, Listens::default())
            };
            let cancel = async {
                for _ in 0..turns {
                    tokio::task::yield_now().await;
                }
            };
            let mut launch = Launch::empty(Arc::default());
            tokio::select! {
                biased;
                started = launch.spawn_all((0..3).map(never_listens).collect()) => panic!("{started:?}"),
                () = cancel => {}
            }
            assert_eq!(launch.stop().await.unwrap(), WireReport::default());
        }
    }
}
