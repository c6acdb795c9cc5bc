//! [`Dht`], an async API for running a node on a real UDP socket. Provided code.
//!
//! The [crate's front page](crate#example) has a complete program.

use crate::contact::{Address, Contact};
use crate::disk::Machine;
use crate::front::gateway::{self, Traffic};
use crate::id::Id;
use crate::message::{Message, Output, Step};
use crate::node::Node;
use crate::peer::{Peer, Settings};
use crate::value::Value;
use anyhow::bail;
use simnet::lab::fresh_seed;
use simnet::local::address::port_advice;
use simnet::local::node::Notification;
use simnet::local::standalone::{Standalone, run_standalone};
use simnet::{Cluster, NodeId};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::{broadcast, mpsc, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, timeout};

/// The name of this lab's directory, which identifies the lab in recorded traces.
pub const LAB: &str = "05-kademlia";

/// The time limit for a lookup, or for loading the data directory. It allows for several dead nodes in a row.
const OPERATION_TIMEOUT: Duration = Duration::from_mins(1);

/// How many request timeouts `put` and `get` wait for the join. This allows for at least three attempts.
const JOIN_REQUEST_TIMEOUTS: u32 = 15;

/// How long a restarted first node waits for its former contacts, which may all be gone.
const REJOIN_WAIT: Duration = Duration::from_secs(2);

/// How long a node that has stopped may take to send its queued datagrams.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The range into which the durations of [`Settings`] are moved, because the protocol multiplies and divides them.
const MIN_SETTING: Duration = Duration::from_millis(1);
const MAX_SETTING: Duration = Duration::from_hours(100 * 365 * 24);

/// The number of joins that a receiver of [`Dht::joins`] may leave unread.
const MAX_UNREAD_JOINS: usize = 256;

/// The configuration of a node, for [`Dht::start`].
#[derive(Clone, Debug)]
pub struct Plan {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// The bootstrap nodes. If there are none, the node creates a new network.
    pub seeds: Vec<SocketAddr>,
    /// The directory for persistent state. Without one, the node's state is lost when it stops.
    pub data: Option<PathBuf>,
    /// The directory in which to record a trace, if any.
    pub traces: Option<PathBuf>,
    /// The random seed, which determines the node's id and all its random choices.
    pub seed: u64,
    /// The protocol parameters, such as k and α. Each duration counts as at least 1 ms and at most 100 years.
    pub settings: Settings,
    /// Whether to print every message to stderr.
    pub debug: bool,
    /// Whether to run in client mode, in which the node publishes and looks up values but serves no requests.
    pub is_client: bool,
    /// The host's boot id and uptime, used to correct saved expiration times after a clock change. If this is
    /// `None` and `data` is set, [`Dht::start`] reads them from the system.
    pub machine: Option<Machine>,
}

impl Plan {
    /// Adds bootstrap nodes.
    #[must_use]
    pub fn joining(mut self, seeds: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.seeds.extend(seeds);
        self
    }

    /// Enables client mode, so that the node leaves no dead contact in other routing tables when it stops.
    #[must_use]
    pub fn as_client(mut self) -> Self {
        self.is_client = true;
        self
    }

    /// Builds a cluster of this node and a placeholder for all external nodes. Replaying a trace needs the
    /// same cluster.
    pub fn cluster(&self) -> Cluster<Node> {
        let seeds: Vec<Address> = self.seeds.iter().map(|seed| Address::from(*seed)).collect();
        let mut settings = Settings { secret: self.seed, ..self.settings };
        for duration in [&mut settings.patience, &mut settings.refresh, &mut settings.lifetime] {
            *duration = (*duration).clamp(MIN_SETTING, MAX_SETTING);
        }
        let id = Id::of([b"node".as_slice(), &self.seed.to_be_bytes()].concat());
        let peer =
            if self.is_client { Peer::client(seeds, settings) } else { Peer::new(id, seeds, settings) };
        let peer = peer.with_gateway(NodeId(1)).on_machine(self.machine);
        let mut cluster = Cluster::new();
        cluster.node("node", move || Node::Peer(peer.clone()));
        cluster.outsider("others");
        cluster
    }
}

/// The fields of a [`Message::Done`]: the value found, the number of copies stored, and the nodes queried.
pub(super) struct Done {
    pub value: Option<Value>,
    pub copies: u32,
    pub steps: Vec<Step>,
}

/// A handle to a running node. Dropping it stops the node in the background, and [`stop`](Self::stop) waits for that.
#[derive(Debug)]
pub struct Dht {
    address: SocketAddr,
    requests: mpsc::Sender<Message>,
    answers: mpsc::UnboundedReceiver<Message>,
    joined: watch::Receiver<Option<u32>>,
    joins: broadcast::Sender<Contact>,
    traffic: Arc<Traffic>,
    keeps_data: bool,
    /// The bootstrap nodes, without this node itself. A first node has none.
    seeds: Vec<SocketAddr>,
    join_timeout: Duration,
    started_at: Instant,
    requests_sent: u64,
    /// Dropping this sender stops the node.
    stop: Option<oneshot::Sender<()>>,
    /// The node's task, or `None` once it has been awaited, because a `JoinHandle` yields its result only
    /// once.
    node: Option<JoinHandle<Result<(), String>>>,
}

impl Dht {
    /// Returns the configuration of a node on `address`, with the paper's parameters and a random id.
    pub fn listening(address: SocketAddr) -> Plan {
        Plan {
            listen: address,
            seeds: Vec::new(),
            data: None,
            traces: None,
            // The seed must be unpredictable, so that node ids are unique and RPC ids cannot be guessed.
            seed: fresh_seed(),
            settings: Settings::default(),
            debug: false,
            is_client: false,
            machine: None,
        }
    }

    /// Starts a node, which joins the network in the background.
    ///
    /// `Dht::start(Dht::listening(address))` starts the first node of a new network. Every further node names a running
    /// one with [`Plan::joining`].
    ///
    /// # Errors
    /// Fails if the address is in use, or the data directory cannot be used.
    pub async fn start(mut plan: Plan) -> anyhow::Result<Dht> {
        let keeps_data = plan.data.is_some();
        if keeps_data && plan.machine.is_none() {
            plan.machine = machine();
        }

        let socket = bind(plan.listen).await?;
        let address = socket.local_addr()?;
        let cluster = plan.cluster();
        let (replies, answers) = mpsc::unbounded_channel();
        let traffic = Arc::new(Traffic::default());
        let joins = broadcast::Sender::new(MAX_UNREAD_JOINS);
        let mut socket_tasks = JoinSet::new();
        let (gateway, requests) = gateway::open_reporting_joins(
            socket.into(),
            NodeId(1),
            replies,
            traffic.clone(),
            plan.debug,
            joins.clone(),
            &mut socket_tasks,
        );

        let standalone = Standalone {
            lab: LAB.to_string(),
            described: format!("a node on {address}"),
            seed: plan.seed,
            // Count the node's time from the Unix epoch, so that saved expiration times remain valid after a
            // restart.
            epoch_us: 0,
            data: plan.data,
            traces: plan.traces,
        };
        let (join, joined) = watch::channel(None);
        let (stop, stopped) = oneshot::channel::<()>();
        let node = tokio::spawn(async move {
            let on_notification = move |notification: Notification<'_, Output>| {
                if let Notification::Output(Output::Joined(contacts)) = notification {
                    join.send_replace(Some(*contacts));
                }
            };
            let until = async { _ = stopped.await };
            let ended = run_standalone(&cluster, standalone, gateway, on_notification, until).await;
            close_socket(socket_tasks).await;
            ended.map(drop).map_err(|error| error.to_string())
        });

        let seeds = plan.seeds.into_iter().filter(|seed| !is_own_address(*seed, address)).collect();
        let join_timeout =
            plan.settings.patience.saturating_mul(JOIN_REQUEST_TIMEOUTS).min(OPERATION_TIMEOUT);
        let stop = Some(stop);
        let node = Some(node);
        let mut dht = Dht {
            address,
            requests,
            answers,
            joined,
            joins,
            traffic,
            keeps_data,
            seeds,
            join_timeout,
            started_at: Instant::now(),
            requests_sent: 0,
            stop,
            node,
        };
        // The reply to `Save` shows that the node has loaded its data directory and is ready.
        if keeps_data {
            let is_ready = dht.save().await;
            if !is_ready {
                return Err(dht.exit_error().await);
            }
        }
        Ok(dht)
    }

    /// The address on which the node listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a receiver of the nodes that join from now on, and query this node as they do so.
    pub fn joins(&self) -> broadcast::Receiver<Contact> {
        self.joins.subscribe()
    }

    /// Returns the counters of received datagrams.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// Waits until the node has joined, and returns its number of contacts. Returns immediately for a node
    /// without bootstrap nodes.
    ///
    /// # Errors
    /// Fails if no bootstrap node responds within `limit`, or the node has stopped.
    pub async fn joined(&mut self, limit: Duration) -> anyhow::Result<u32> {
        let contacts = async { self.joined.wait_for(Option::is_some).await.map(|contacts| *contacts) };
        match timeout(limit, contacts).await {
            Ok(Ok(contacts)) => Ok(contacts.unwrap_or(0)),
            Ok(Err(_)) => Err(self.exit_error().await),
            Err(_) => bail!("no node responded within {} s", limit.as_secs()),
        }
    }

    /// Publishes a value, and returns the number of nodes that stored it. This node republishes the value
    /// before it expires, for as long as the node runs.
    ///
    /// Values have no versions, so a republished value replaces a newer one that another node has put. A node with a data
    /// directory also republishes soon after each restart. Give each key a single publisher.
    ///
    /// It first waits until the node has joined, for at most 15 s with the default settings.
    ///
    /// # Errors
    /// Fails if bootstrap nodes were given but no node answers. The value may then still be published later. Also fails if
    /// the value is too large for the Python package's protocol, the lookup times out, or the node has stopped.
    pub async fn put(&mut self, key: Id, value: Value) -> anyhow::Result<u32> {
        gateway::fits(key, &value).map_err(anyhow::Error::msg)?;
        self.wait_for_network().await?;
        let done = self.put_now(key, value).await?;
        self.require_answer(&done)?;
        Ok(done.copies)
    }

    /// Looks up `key`, and returns its value, if any, and the nodes that were queried.
    ///
    /// A value that this node stores is returned at once. Otherwise it waits for the join, like [`put`](Self::put).
    ///
    /// # Errors
    /// Fails if bootstrap nodes were given but no node answers, if the lookup times out, or if the node has stopped.
    pub async fn get(&mut self, key: Id) -> anyhow::Result<(Option<Value>, Vec<Step>)> {
        let had_joined = self.joined.borrow().is_some();
        let mut done = self.get_now(key).await?;
        if done.value.is_none() && !had_joined {
            self.wait_for_network().await?;
            done = self.get_now(key).await?;
        }
        self.require_answer(&done)?;
        Ok((done.value, done.steps))
    }

    /// Like [`put`](Self::put), but uses the current contacts, and succeeds even if none of them answers.
    pub(super) async fn put_now(&mut self, key: Id, value: Value) -> anyhow::Result<Done> {
        gateway::fits(key, &value).map_err(anyhow::Error::msg)?;
        self.ask(|rpc| Message::Put { rpc, key, value }).await
    }

    /// Like [`get`](Self::get), but uses the current contacts, and succeeds even if none of them answers.
    pub(super) async fn get_now(&mut self, key: Id) -> anyhow::Result<Done> {
        self.ask(|rpc| Message::Get { rpc, key }).await
    }

    async fn wait_for_network(&mut self) -> anyhow::Result<()> {
        if self.seeds.is_empty() {
            // A first node also works alone. If it has stopped, its next request fails.
            let limit = REJOIN_WAIT.saturating_sub(self.started_at.elapsed());
            let _ = timeout(limit, self.joined.wait_for(Option::is_some)).await;
        } else if let Err(error) = self.joined(self.join_timeout).await {
            bail!("cannot join the network through {:?}: {error:#}", self.seeds);
        }
        Ok(())
    }

    /// Fails with an [`io::Error`], which the commands recognize, if a node with bootstrap nodes got no answer.
    fn require_answer(&self, done: &Done) -> anyhow::Result<()> {
        let is_answered = done.value.is_some() || done.steps.iter().any(|step| !step.failed);
        if !is_answered && !self.seeds.is_empty() {
            let problem = format!("no node answered the lookup; next: check the nodes at {:?}", self.seeds);
            bail!(io::Error::new(ErrorKind::TimedOut, problem));
        }
        Ok(())
    }

    /// Saves the node's closest contacts and stops it. Its values are already on disk.
    ///
    /// The node sends its queued datagrams for at most 1 s. Its address and its directory are free when this returns.
    ///
    /// # Errors
    /// Returns the node's error if it had already failed.
    pub async fn stop(mut self) -> anyhow::Result<()> {
        if self.keeps_data {
            self.save().await;
        }
        self.stop = None;
        self.ended().await
    }

    /// Asks the node to save its state, and returns whether it confirmed in time.
    async fn save(&mut self) -> bool {
        let reply = timeout(OPERATION_TIMEOUT, self.answer(|rpc| Message::Save { rpc })).await;
        matches!(reply, Ok(Some(_)))
    }

    /// Waits until the node's task exits.
    ///
    /// # Errors
    /// Returns the error that stopped the node.
    pub async fn ended(&mut self) -> anyhow::Result<()> {
        let Some(node) = &mut self.node else { return Ok(()) };
        let ended = node.await;
        self.node = None;
        ended?.map_err(anyhow::Error::msg)
    }

    /// Sends a request to the local node and waits for the reply. Returns `None` if the node has stopped.
    async fn answer(&mut self, request: impl FnOnce(Id) -> Message) -> Option<Done> {
        self.requests_sent += 1;
        let number = Id::of(self.requests_sent.to_be_bytes());
        self.requests.send(request(number)).await.ok()?;
        loop {
            match self.answers.recv().await? {
                Message::Done { rpc, value, copies, steps } if rpc == number => {
                    return Some(Done { value, copies, steps });
                }
                // Skip late replies to requests that have timed out.
                _ => {}
            }
        }
    }

    async fn ask(&mut self, request: impl FnOnce(Id) -> Message) -> anyhow::Result<Done> {
        match timeout(OPERATION_TIMEOUT, self.answer(request)).await {
            Ok(Some(answer)) => Ok(answer),
            Ok(None) => Err(self.exit_error().await),
            Err(_) => bail!("the lookup did not finish within {} s", OPERATION_TIMEOUT.as_secs()),
        }
    }

    async fn exit_error(&mut self) -> anyhow::Error {
        match self.ended().await {
            Ok(()) => anyhow::anyhow!("the node has stopped"),
            Err(error) => error.context("the node has stopped"),
        }
    }
}

/// Waits until the gateway's tasks have sent their last datagrams and released the socket.
async fn close_socket(mut tasks: JoinSet<()>) {
    let sent = async { while tasks.join_next().await.is_some() {} };
    let _ = timeout(FLUSH_TIMEOUT, sent).await;
    tasks.shutdown().await;
}

/// Returns whether `seed` leads to the socket that is bound to `own`.
fn is_own_address(seed: SocketAddr, own: SocketAddr) -> bool {
    if seed.port() != own.port() || !own.ip().is_unspecified() || (seed.is_ipv6() && own.is_ipv4()) {
        return seed == own;
    }
    // Only an address of this host can be bound, unless the host has enabled `ip_nonlocal_bind`.
    std::net::UdpSocket::bind((seed.ip(), 0)).is_ok()
}

/// Opens a UDP socket on `address`.
pub(crate) async fn bind(address: SocketAddr) -> anyhow::Result<UdpSocket> {
    match UdpSocket::bind(address).await {
        Ok(socket) => Ok(socket),
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {
            bail!("cannot listen on {address}: {error}; next: give --listen an address of this machine")
        }
        Err(error) if error.kind() == ErrorKind::AddrInUse => {
            bail!("cannot listen on {address}: {error}{}", port_advice(&error, "-o"))
        }
        Err(error) => bail!("cannot listen on {address}: {error}; next: choose another port with -o"),
    }
}

/// Reads the boot id and the uptime from `/proc`. Returns `None` on systems other than Linux.
fn machine() -> Option<Machine> {
    let start = std::fs::read("/proc/sys/kernel/random/boot_id").ok()?;
    let up = std::fs::read_to_string("/proc/uptime").ok()?;
    let up = up.split_whitespace().next()?.parse().ok()?;
    Some(Machine { start: Id::of(start), up: Duration::try_from_secs_f64(up).ok()? })
}
