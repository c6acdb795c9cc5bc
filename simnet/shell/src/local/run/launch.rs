//! Starts a cluster as processes of this machine, handles their messages, kills and restarts them, and leaves none behind.

use crate::local::Boxed;
use crate::local::control::{FromNode, ToNode};
use crate::local::node::{LONGEST_AHEAD, WireReport, unix_us};
use serde_json::Value;
use simnet_core::NodeId;
use simnet_core::text::warn;
use simnet_core::time::micros;
use simnet_core::trace::line;
use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

/// How long the next node may take to listen: on a busy machine, containers start slowly.
const LISTENS_WITHIN: Duration = Duration::from_secs(60);
/// How long after all nodes listen the run begins: in this time each opens its disk.
const AHEAD: Duration = Duration::from_millis(40);
/// How much longer for each node.
const AHEAD_EACH: Duration = Duration::from_millis(5);
/// How long all nodes may take to end.
const PATIENCE: Duration = Duration::from_secs(10);

/// An event of a node.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeEvent {
    /// Its process has this output.
    Output(Value),
    /// A message of the watched name has come from this node.
    Heard(String),
    /// It has halted, as requested.
    Halted,
    /// It has ended normally.
    Done(WireReport),
    /// Its standard output is closed: the process has ended.
    Ended,
}

/// The earlier name of [`NodeEvent`].
#[doc(hidden)]
pub use NodeEvent as Told;

/// The address on which a node listens, and the one that the others use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listens {
    /// The address to bind. Port 0 is any free one.
    pub on: SocketAddr,
    /// The address that the others get, when it is another one; the port is that on which it listens.
    pub announced: Option<IpAddr>,
}

impl Default for Listens {
    /// Any free port of loopback.
    fn default() -> Self {
        Listens { on: (Ipv4Addr::LOCALHOST, 0).into(), announced: None }
    }
}

struct Member {
    child: Child,
    listens: Listens,
    stdin: Option<ChildStdin>,
    /// The number of its process: the last messages of an earlier one may still come.
    life: u32,
    ended: bool,
    /// The address of a node that listens, and whose process begins later: until then the others do not know it.
    joins_at: Option<SocketAddr>,
}

impl Member {
    async fn tell(&mut self, what: &ToNode) {
        if let Some(stdin) = &mut self.stdin
            && (stdin.write_all(line(what).as_bytes()).await.is_err() || stdin.flush().await.is_err())
        {
            // It has ended, which is reported separately.
            self.stdin = None;
        }
    }
}

/// A node, its life, and its message; `None` at the end of its standard output.
type Said = (NodeId, u32, Option<FromNode>);

/// A running cluster. Dropped, it kills the remaining processes.
pub struct Launch {
    members: Vec<Member>,
    book: Vec<Option<SocketAddr>>,
    news: mpsc::UnboundedReceiver<Said>,
    speak: mpsc::UnboundedSender<Said>,
    /// The events that [`Launch::next`] has not returned yet.
    events: VecDeque<(NodeId, NodeEvent)>,
    wire: WireReport,
    epoch_us: u64,
}

impl Launch {
    /// Starts these commands as the nodes of a cluster on loopback, in the order of their ids, and sends each the addresses of the others.
    ///
    /// # Errors
    /// When one cannot be started, or a minute passes without the next one listening.
    pub async fn start(commands: Vec<Command>) -> io::Result<Self> {
        Launch::start_on(commands.into_iter().map(|command| (command, Listens::default())).collect()).await
    }

    /// The same, with an address for each to listen on.
    ///
    /// # Errors
    /// When one cannot be started, or a minute passes without the next one listening.
    pub fn start_on(commands: Vec<(Command, Listens)>) -> Boxed<'static, io::Result<Self>> {
        Box::pin(Launch::start_all_but(commands, Vec::new()))
    }

    /// The same, but for the nodes that [join](Launch::join) later: their programs listen already, and their processes have not begun.
    pub(super) async fn start_all_but(
        commands: Vec<(Command, Listens)>,
        joining: Vec<NodeId>,
    ) -> io::Result<Self> {
        let (speak, news) = mpsc::unbounded_channel();
        let (nodes, wire) = (commands.len(), WireReport::default());
        let (book, events) = (vec![None; nodes], VecDeque::new());
        let mut launch = Launch { members: Vec::new(), book, news, speak, events, wire, epoch_us: 0 };
        for (node, (command, listens)) in commands.into_iter().enumerate() {
            let member = launch.spawn(NodeId(node as u32), 0, command, listens).await?;
            launch.members.push(member);
        }
        for node in 0..nodes {
            launch.await_listening(NodeId(node as u32)).await?;
        }
        for node in joining {
            launch.members[node.index()].joins_at = launch.book[node.index()].take();
        }
        // All processes begin at one moment, for which each node waits.
        let ahead = (AHEAD + AHEAD_EACH * nodes as u32).min(LONGEST_AHEAD);
        launch.epoch_us = unix_us() + micros(ahead);
        let begins = Instant::now() + ahead;
        launch.tell_all(&ToNode::Epoch(launch.epoch_us)).await;
        launch.tell_all(&ToNode::Addresses(launch.book.clone())).await;
        sleep_until(begins).await;
        Ok(launch)
    }

    /// When the run began, in microseconds of the Unix epoch: all nodes listened, and their processes started.
    pub fn epoch_us(&self) -> u64 {
        self.epoch_us
    }

    /// The process that was started for this node.
    pub fn process_id(&self, node: NodeId) -> Option<u32> {
        self.members[node.index()].child.id()
    }

    async fn spawn(
        &self,
        node: NodeId,
        life: u32,
        mut command: Command,
        listens: Listens,
    ) -> io::Result<Member> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        // Ctrl-C reaches the driver alone, which ends the nodes normally. And when the driver is killed, a stopped node dies too: the system wakes an
        // orphaned group.
        #[cfg(unix)]
        command.process_group(0);
        let mut child = command.spawn()?;
        let stdout = child.stdout.take().expect("it is piped");
        let speak = self.speak.clone();
        tokio::spawn(async move {
            let mut lines = BufReader::new(stdout).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                match serde_json::from_str(&line) {
                    Ok(news) => drop(speak.send((node, life, Some(news)))),
                    Err(error) => {
                        warn(format_args!("{node} wrote `{line}`, expected a line of news: {error}"))
                    }
                }
            }
            let _ = speak.send((node, life, None));
        });
        let stdin = child.stdin.take();
        let mut member = Member { child, listens, stdin, life, ended: false, joins_at: None };
        member.tell(&ToNode::Listen(listens.on)).await;
        Ok(member)
    }

    /// Tells all nodes but those that join later: a process begins when it gets the addresses.
    async fn tell_all(&mut self, what: &ToNode) {
        for member in self.members.iter_mut().filter(|member| member.joins_at.is_none()) {
            member.tell(what).await;
        }
    }

    /// Lets a node begin that was left out at the start. One that was killed before its time has begun with its restart.
    pub(super) async fn join(&mut self, node: NodeId) {
        if let Some(address) = self.members[node.index()].joins_at.take() {
            self.book[node.index()] = Some(address);
            self.announce(node).await;
        }
    }

    /// The next event. Dropping this future while it waits loses none.
    #[allow(clippy::should_implement_trait, reason = "no iterator waits for what comes next")]
    pub fn next(&mut self) -> Boxed<'_, (NodeId, NodeEvent)> {
        Box::pin(async move {
            loop {
                match self.events.pop_front() {
                    Some(event) => return event,
                    None => self.receive().await,
                }
            }
        })
    }

    /// Takes note of the next message of any node.
    async fn receive(&mut self) {
        let (node, life, news) = self.news.recv().await.expect("the launch has a sender");
        let member = &mut self.members[node.index()];
        let event = match news {
            _ if life != member.life => return,
            Some(FromNode::Listening(address)) => {
                let announced = member.listens.announced.unwrap_or(address.ip());
                self.book[node.index()] = Some((announced, address.port()).into());
                return;
            }
            Some(FromNode::Output(output)) => NodeEvent::Output(output),
            Some(FromNode::Heard(from)) => NodeEvent::Heard(from),
            Some(FromNode::Halted) => NodeEvent::Halted,
            Some(FromNode::Done(wire)) => {
                self.wire += wire;
                NodeEvent::Done(wire)
            }
            None => {
                member.ended = true;
                NodeEvent::Ended
            }
        };
        self.events.push_back((node, event));
    }

    /// Kills a node as `kill -9` does, and waits until it is dead.
    ///
    /// # Errors
    /// When the system refuses.
    pub fn kill(&mut self, node: NodeId) -> Boxed<'_, io::Result<()>> {
        Box::pin(async move {
            let member = &mut self.members[node.index()];
            (member.stdin, member.joins_at) = (None, None);
            // From now on any last messages of the node are ignored.
            self.events.retain(|(of, _)| *of != node);
            member.life += 1;
            member.ended = true;
            member.child.kill().await
        })
    }

    /// Starts `command` in the place of a node that was killed, and sends its new address to all others.
    ///
    /// # Errors
    /// When it cannot be started, or does not listen within a minute.
    pub async fn start_again(&mut self, node: NodeId, command: Command) -> io::Result<()> {
        self.spawn_again(node, command).await?;
        self.announce(node).await;
        Ok(())
    }

    /// Starts `command` in the place of a node that was killed, up to the moment when it listens.
    pub(super) async fn spawn_again(&mut self, node: NodeId, command: Command) -> io::Result<()> {
        let index = node.index();
        self.book[index] = None;
        let Member { life, listens, .. } = self.members[index];
        self.members[index] = self.spawn(node, life, command, listens).await?;
        self.await_listening(node).await
    }

    /// Lets a node that listens begin, and sends its address to all others.
    pub(super) async fn announce(&mut self, node: NodeId) {
        self.members[node.index()].tell(&ToNode::Epoch(self.epoch_us)).await;
        self.tell_all(&ToNode::Addresses(self.book.clone())).await;
    }

    /// Waits until this node listens. Events of others are kept meanwhile.
    async fn await_listening(&mut self, node: NodeId) -> io::Result<()> {
        let deadline = Instant::now() + LISTENS_WITHIN;
        while self.book[node.index()].is_none() {
            if self.members[node.index()].ended {
                let why = format!("{node} ended before it listened; what it said stands above");
                return Err(io::Error::other(why));
            }
            if timeout_at(deadline, self.receive()).await.is_err() {
                let silent = (0..self.book.len()).filter(|node| self.book[*node].is_none());
                let silent: Vec<String> = silent.map(|node| format!("n{node}")).collect();
                let why = format!("{} did not listen within {LISTENS_WITHIN:?}", silent.join(" "));
                return Err(io::Error::new(io::ErrorKind::TimedOut, why));
            }
        }
        Ok(())
    }

    /// Lets all nodes end normally; kills those that take more than ten seconds. Returns the counters of the others' sockets.
    ///
    /// # Errors
    /// When the end of a process cannot be awaited.
    pub fn stop(mut self) -> Boxed<'static, io::Result<WireReport>> {
        Box::pin(async move {
            self.members.iter_mut().for_each(|member| member.stdin = None);
            let all_end = async {
                while self.members.iter().any(|member| !member.ended) {
                    self.next().await;
                }
            };
            let _ = timeout(PATIENCE / 2, all_end).await;
            for member in &mut self.members {
                if timeout(PATIENCE / 2, member.child.wait()).await.is_err() {
                    member.child.kill().await?;
                }
            }
            Ok(self.wire)
        })
    }
}
