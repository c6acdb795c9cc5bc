//! A node's `main`: sets up its runtime, sockets and signal handlers, and runs it until it exits.

use super::cluster::Membership;
use super::control::{FromNode, ToNode};
use super::fault_rules::{AddRules, DriverLink};
use super::node::{NodeError, Notification, Options, run_with_hosts};
use super::node_core::{LeaderWatch, NodeCore, TypedCore};
use super::peers::{Host, resolve_hosts};
use crate::local::clients::gateway::Gateway;
use crate::local::console::{self, warn};
use crate::local::or_never;
use crate::local::wire::address::warn_if_unreachable;
use crate::local::wire::transport::Bound;
use serde::Serialize;
use simnet_core::trace::line;
use simnet_core::{Cluster, Observe};
use std::cell::Cell;
use std::io::{self, BufRead, IsTerminal};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Once;
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::sleep;

/// How long a node that was asked to stop waits for its terminal to accept a further line.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// How a node learns the addresses of its peers.
#[derive(Clone, Debug)]
pub enum Peers {
    /// The addresses of all nodes, including this one, indexed by node ID.
    Fixed(Vec<SocketAddr>),
    /// The parent process sends the addresses on stdin, and reads this node's address from stdout. The node
    /// exits when stdin is closed.
    FromParent,
}

/// Why a node exited normally.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The process emitted the output that the caller was waiting for.
    Done,
    /// A signal or the parent process requested a shutdown.
    Told,
    /// The time limit expired.
    TimedOut,
}

impl Ended {
    /// Returns the phrase that follows the node's name in the last sentence of its narration.
    fn phrase(self) -> &'static str {
        match self {
            Ended::Done => "has finished",
            Ended::Told => "was stopped",
            Ended::TimedOut => "has reached its --timeout",
        }
    }
}

/// What a node reports in addition to its outputs.
enum Reporting<P> {
    Nothing,
    /// The changes of its leadership, to the parent process.
    Leadership(LeaderWatch<P>),
    /// For a node that was started by hand: a notice if it has no data directory, and its messages if it runs in a
    /// terminal. A node with a gateway is a service, and does not show its messages.
    Person {
        /// Whether the node is known to need storage. Otherwise, its first sync shows that.
        needs_storage: bool,
    },
}

/// Runs one node of a [`LiveRun`](crate::local::live_run::LiveRun) until the driver (the parent process that
/// manages the cluster) stops it. A lab's program calls this when the driver starts it with `options`.
///
/// # Errors
/// Fails if `options` names no node with a process, the node cannot start, its storage fails, or a handler
/// panics.
pub fn play<P: Observe>(cluster: &Cluster<P>, options: Options) -> Result<(), NodeError> {
    play_with_gateway(cluster, options, async || Ok(None))
}

/// Runs one node that serves external clients, until its parent process stops it. `open` opens the sockets of
/// its [gateway](crate::local::gateway), which turns the clients' requests into messages.
///
/// # Errors
/// Fails like [`play`], or if `open` fails.
#[doc(hidden)]
pub fn play_with_gateway<P: Observe>(
    cluster: &Cluster<P>,
    options: Options,
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
) -> Result<(), NodeError> {
    play_reporting_leadership(cluster, options, open, None)
}

/// Implements [`play_with_gateway`]. If `term_of` is given, which returns the term of a process that is a leader,
/// the node reports each change of its leadership to the parent process.
pub(crate) fn play_reporting_leadership<P: Observe>(
    cluster: &Cluster<P>,
    options: Options,
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
    term_of: Option<fn(&P) -> Option<String>>,
) -> Result<(), NodeError> {
    let names = &cluster.roster().names;
    let process = match cluster.build(options.me) {
        Some(process) if *names == options.names => process,
        _ => {
            let given = &options.names;
            let node = options.me;
            let problem = format!(
                "the options name node {node} of {given:?}, but it must be a node of {names:?} that has a process"
            );
            return Err(io::Error::other(problem).into());
        }
    };
    let reporting = match term_of {
        // Ignore errors, because stdout may have been closed.
        Some(term_of) => {
            Reporting::Leadership(LeaderWatch::new(term_of, |change| _ = send_to_parent(&change)))
        }
        None => Reporting::Nothing,
    };
    let open = Box::pin(async { open().await });
    run_node(process, options, None, open, &mut |_| false, None, reporting).map(drop)
}

/// Runs a node until `done` accepts an output, the time limit `within` expires, or a shutdown is requested by
/// SIGINT, SIGTERM or the parent process. The node reports to stdout as JSON lines.
///
/// # Errors
/// Fails if the node cannot start, its storage fails, or a handler panics.
pub fn serve<P: Observe>(
    process: P,
    options: Options,
    peers: &Peers,
    mut done: impl FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let configured = match peers {
        Peers::Fixed(fixed) => {
            Some(StaticAddresses { listen: fixed[options.me.index()], fixed, hosts: &[], membership: None })
        }
        Peers::FromParent => None,
    };
    run_node(
        process,
        options,
        configured,
        Box::pin(async { Ok(None) }),
        &mut done,
        within,
        Reporting::Nothing,
    )
}

/// Runs one node of a cluster that spans several hosts, with the same stop conditions as [`serve`].
///
/// The node listens on `listen`. It resolves the names in `hosts` until it succeeds, and periodically after
/// that, because a host may return with another address. `open` opens the sockets of the node's
/// [gateway](crate::local::gateway), if it has one, just before the process starts. The data directory
/// records only this node. A replica should use [`serve_member`] instead.
///
/// # Errors
/// Fails if the node cannot start, its storage fails, its data directory belongs to another
/// [cluster](super::cluster), or a handler panics.
pub fn serve_among<P: Observe>(
    process: P,
    options: Options,
    addresses: (SocketAddr, &[Host]),
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
    done: impl FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let membership = Membership::new(&options.lab, [options.me]);
    serve_member(process, options, membership, addresses, open, done, within)
}

/// Runs one node like [`serve_among`], with an explicit `membership` to record in its data directory.
///
/// # Errors
/// Fails like [`serve_among`].
pub fn serve_member<P: Observe>(
    process: P,
    options: Options,
    membership: Membership,
    (listen, hosts): (SocketAddr, &[Host]),
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
    mut done: impl FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let configured = StaticAddresses { listen, fixed: &[], hosts, membership: Some(membership) };
    run_node(
        process,
        options,
        Some(configured),
        Box::pin(async { open().await }),
        &mut done,
        within,
        Reporting::Nothing,
    )
}

/// Returns whether a person watches this program, which is assumed if stdout and stderr are both terminals.
pub(crate) fn is_watched() -> bool {
    io::stdout().is_terminal() && io::stderr().is_terminal()
}

/// Warns that `node` was started without `--data`. Only the first call in a program prints anything.
pub fn warn_of_volatile_state(node: &str) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        warn(format_args!(
            "note: {node} keeps its state in memory only, so a restart loses it; --data DIR keeps it"
        ));
    });
}

/// Runs one node like [`serve_member`]. If a person watches it, it prints its [narration](super::narration) to stderr.
#[cfg_attr(not(feature = "lab"), allow(dead_code))]
#[allow(clippy::too_many_arguments, reason = "all but one are those of `serve_member`")]
pub(crate) fn serve_narrated<P: Observe>(
    process: P,
    options: Options,
    membership: Membership,
    needs_storage: bool,
    (listen, hosts): (SocketAddr, &[Host]),
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
    mut done: impl FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let configured = StaticAddresses { listen, fixed: &[], hosts, membership: Some(membership) };
    let open = Box::pin(async { open().await });
    let reporting = Reporting::Person { needs_storage };
    run_node(process, options, Some(configured), open, &mut done, within, reporting)
}

/// The addresses for a node that has no parent process: its own, and those of all nodes, either `fixed` or as
/// `hosts` to resolve.
struct StaticAddresses<'a> {
    listen: SocketAddr,
    fixed: &'a [SocketAddr],
    hosts: &'a [Host],
    membership: Option<Membership>,
}

/// A boxed future that need not be `Send`.
type LocalFuture<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

fn run_node<P: Observe>(
    process: P,
    options: Options,
    configured: Option<StaticAddresses<'_>>,
    open: LocalFuture<'_, io::Result<Option<Gateway<P::Message>>>>,
    done: &mut dyn FnMut(&P::Output) -> bool,
    within: Option<Duration>,
    reporting: Reporting<P>,
) -> Result<Ended, NodeError> {
    let finished = Notify::new();
    let notify = |notification: Notification<'_, P::Output>| {
        // Ignore errors, because stdout may have been closed.
        let _ = match notification {
            Notification::Output(output) => {
                if done(output) {
                    finished.notify_one();
                }
                send_to_parent(&FromNode::Output(serde_json::to_value(output).unwrap_or_default()))
            }
            Notification::Heard(from) => send_to_parent(&FromNode::Heard(from.to_string())),
            Notification::Halted => send_to_parent(&FromNode::Halted),
        };
    };
    let name = options.names[options.me.index()].clone();
    let is_volatile = options.data.is_none();
    let open = async {
        let gateway = open.await?;
        let is_service = gateway.is_some();
        let mut core = TypedCore::new(process, gateway, notify);
        match reporting {
            Reporting::Leadership(watch) => core = core.with_leader_watch(watch),
            Reporting::Person { needs_storage } => {
                if is_watched() && !is_service {
                    console::start()?;
                    core = core.with_narration();
                }
                if is_volatile && needs_storage {
                    warn_of_volatile_state(&name);
                } else if is_volatile {
                    core = core.with_warning_at_first_sync(name);
                }
            }
            Reporting::Nothing => {}
        }
        Ok(Box::new(core) as Box<dyn NodeCore>)
    };
    run_to_completion(options, configured, Box::pin(open), &finished, within)
}

/// Binds the node's socket, awaits `open`, and runs the node until `finished` is notified, `within` expires or
/// a shutdown is requested.
fn run_to_completion<'a>(
    mut options: Options,
    configured: Option<StaticAddresses<'_>>,
    open: LocalFuture<'a, io::Result<Box<dyn NodeCore + 'a>>>,
    finished: &Notify,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let mut signals = Signals::listen()?;
        let (address_book, addresses) = watch::channel(vec![None; options.names.len()]);
        let (parent, stdin_closed, driver) = if configured.is_none() {
            let (add_rules, rules) = mpsc::unbounded_channel();
            let (parent, stdin_closed) = listen_to_parent(address_book.clone(), add_rules)?;
            let driver = DriverLink { rules, report: |report| _ = send_to_parent(&report) };
            (Some(parent), Some(stdin_closed), Some(driver))
        } else {
            (None, None, None)
        };

        let reason = Cell::new(Ended::Told);
        let stop = async {
            tokio::select! {
                () = signals.arrive() => {}
                () = finished.notified() => reason.set(Ended::Done),
                () = or_never(within.map(sleep)) => reason.set(Ended::TimedOut),
            }
        };
        tokio::pin!(stop);

        let (bound, hosts, membership) = match configured {
            Some(StaticAddresses { listen, fixed, hosts, membership }) => {
                let bound = Bound::bind(options.transport, listen).await?;
                if fixed.is_empty() {
                    resolve_hosts(hosts, bound.address(), &address_book);
                } else {
                    address_book.send_replace(fixed.iter().copied().map(Some).collect());
                }
                let name = &options.names[options.me.index()];
                warn(format_args!("{name} listens on {} over {}", bound.address(), options.transport));
                if listen.ip().is_loopback() {
                    warn_if_unreachable(
                        bound.address(),
                        hosts,
                        "its entry in the peer list, or --listen if you use that,",
                    );
                }
                (bound, hosts.iter().map(Host::to_string).collect(), membership)
            }
            // Without configured addresses, the parent process supplies them.
            None => {
                let parent = parent.expect("a node without addresses listens to its parent");
                let bound = tokio::select! {
                    () = &mut stop => None,
                    bound = handshake_with_parent(parent, &mut options) => bound?,
                };
                let Some(bound) = bound else { return Ok(reason.get()) };
                (bound, Vec::new(), None)
            }
        };

        // The end of stdin must not overtake the handshake, or a node that restarts at the end of a run would stay down.
        let stop = async {
            tokio::select! {
                () = stop => {}
                _ = or_never(stdin_closed) => {}
            }
        };
        let mut inner = open.await?;
        let network = (bound, addresses, hosts);
        let report = run_with_hosts(&mut *inner, options, membership, network, driver, stop).await?;
        let _ = send_to_parent(&FromNode::Done(report.wire));
        if let Some(sentence) = inner.conclude(reason.get().phrase()) {
            warn(sentence);
        }
        drop(address_book);
        Ok(reason.get())
    });
    if console::is_started() {
        let stall_timeout = if matches!(ended, Ok(Ended::Told)) { FLUSH_TIMEOUT } else { Duration::MAX };
        runtime.block_on(flush_console(stall_timeout))?;
    }
    // A pending task, such as a DNS lookup, must not keep the process alive.
    runtime.shutdown_background();
    ended
}

/// Waits until the terminal has accepted all lines or none for `stall_timeout`, or until a signal arrives.
async fn flush_console(stall_timeout: Duration) -> io::Result<()> {
    let mut signals = Signals::listen()?;
    tokio::select! {
        _ = tokio::task::spawn_blocking(move || console::flush(stall_timeout)) => {}
        () = signals.arrive() => {}
    }
    Ok(())
}

fn send_to_parent(what: &impl Serialize) -> io::Result<()> {
    console::print(line(what))
}

/// Reads the parent's messages from stdin, on a separate thread because such a read cannot be canceled.
/// Returns a receiver for the messages, and one that completes when stdin is closed.
fn listen_to_parent(
    address_book: watch::Sender<Vec<Option<SocketAddr>>>,
    add_rules: mpsc::UnboundedSender<AddRules>,
) -> io::Result<(mpsc::UnboundedReceiver<ToNode>, oneshot::Receiver<()>)> {
    let (ended, stdin_closed) = oneshot::channel();
    let (forward, parent) = mpsc::unbounded_channel();
    std::thread::Builder::new().name("parent".to_string()).spawn(move || {
        for line in io::stdin().lock().lines().map_while(Result::ok) {
            if let Ok(rules) = serde_json::from_str(&line) {
                let _ = add_rules.send(rules);
                continue;
            }
            match serde_json::from_str(&line) {
                Ok(ToNode::Addresses(addresses)) if addresses.len() != address_book.borrow().len() => warn(format_args!(
                    "stdin gave {} addresses, but the cluster has {} nodes",
                    addresses.len(),
                    address_book.borrow().len()
                )),
                Ok(message) => {
                    if let ToNode::Addresses(addresses) = &message {
                        address_book.send_replace(addresses.clone());
                    }
                    // Ignore the send error: the receiver is only needed for the startup handshake, and later
                    // address changes were already published above.
                    let _ = forward.send(message);
                }
                Err(error) => warn(format_args!(
                    "the line `{line}` on stdin is not {{\"listen\":…}}, {{\"epoch\":…}} or {{\"addresses\":[…]}}: {error}"
                )),
            }
        }
        let _ = ended.send(());
    })?;
    Ok((parent, stdin_closed))
}

/// Binds the address that the parent sends, reports the actual address, and returns once the parent has sent
/// the addresses of all nodes. Returns `None` if stdin ends before that.
async fn handshake_with_parent(
    mut parent: mpsc::UnboundedReceiver<ToNode>,
    options: &mut Options,
) -> io::Result<Option<Bound>> {
    let mut listening = None;
    while let Some(message) = parent.recv().await {
        match message {
            ToNode::Listen(address) => {
                let bound = Bound::bind(options.transport, address).await?;
                send_to_parent(&FromNode::Listening(bound.address()))?;
                listening = Some(bound);
            }
            ToNode::Epoch(epoch_us) => options.epoch_us = epoch_us,
            ToNode::Addresses(_) => {
                if listening.is_some() {
                    return Ok(listening);
                }
            }
        }
    }
    Ok(None)
}

/// A listener for SIGINT and SIGTERM.
///
/// After [`Signals::listen`], these signals are neither lost nor kill the process, so call it before
/// reporting that the program is running.
pub struct Signals {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
}

impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// Fails if the OS cannot install them.
    pub fn listen() -> io::Result<Self> {
        #[cfg(unix)]
        {
            use tokio::signal::unix::{SignalKind, signal};
            Ok(Signals {
                interrupt: signal(SignalKind::interrupt())?,
                terminate: signal(SignalKind::terminate())?,
            })
        }
        #[cfg(not(unix))]
        Ok(Signals {})
    }

    /// Waits for a signal. Returns immediately if one has already arrived.
    pub async fn arrive(&mut self) {
        #[cfg(unix)]
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
        #[cfg(not(unix))]
        {
            let _ = tokio::signal::ctrl_c().await;
        }
    }
}
