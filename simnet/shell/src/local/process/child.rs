//! A node's `main`: from the command line to the end of the process.

use super::control::{FromNode, ToNode};
use super::inside::{Inside, Typed};
use super::node::{News, NodeError, Options, run_among};
use super::peers::{Host, look_up};
use crate::local::gateway::Gateway;
use crate::local::or_never;
use crate::local::transport::Bound;
use simnet_core::text::warn;
use simnet_core::trace::line;
use simnet_core::{Cluster, Observe};
use std::cell::Cell;
use std::future::pending;
use std::io::{self, BufRead, Write};
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::sleep;

/// How a node finds the others.
#[derive(Clone, Debug)]
pub enum Peers {
    /// The other nodes listen there, by id; its own entry is its own address.
    Fixed(Vec<SocketAddr>),
    /// The parent sends their addresses on standard input, and reads this node's address from standard output. The node ends when standard input
    /// does.
    FromParent,
}

/// Why a node has ended normally.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// Its process has given the output that it was run for.
    Done,
    /// It was asked to: by a signal, or by its parent.
    Told,
    /// Its time was over.
    TimedOut,
}

/// Plays one node of a [`LiveRun`](crate::local::live_run::LiveRun), until the driver ends it. A lab's program calls it when the driver starts it
/// with these options.
///
/// # Errors
/// When there is no such node with a process, it cannot start, its storage fails, or a handler panics.
pub fn play<P: Observe>(cluster: &Cluster<P>, options: Options) -> Result<(), NodeError> {
    play_with_gateway(cluster, options, async || Ok(None))
}

/// [`play`], for a node that serves foreign programs: `open` opens the sockets of its [gateway](crate::local::gateway).
///
/// # Errors
/// As `play`, and when `open` fails.
#[doc(hidden)]
pub fn play_with_gateway<P: Observe>(
    cluster: &Cluster<P>,
    options: Options,
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
) -> Result<(), NodeError> {
    let names = &cluster.roster().names;
    let process = cluster.build(options.me).filter(|_| *names == options.names).ok_or_else(|| {
        let (read, node) = (&options.names, options.me);
        io::Error::other(format!(
            "read {node} of the nodes {read:?}, expected one with a process of {names:?}"
        ))
    })?;
    live(process, options, None, Box::pin(async { open().await }), &mut |_| false, None).map(drop)
}

/// Runs a node until `done` accepts an output, until `within` is over, or until it is asked to end: by SIGINT, by SIGTERM, or by its parent. It
/// reports to standard output, a line of JSON each.
///
/// # Errors
/// When it cannot start, its storage fails, or a handler panics.
pub fn serve<P: Observe>(
    process: P,
    options: Options,
    peers: &Peers,
    mut done: impl FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let listed = match peers {
        Peers::Fixed(fixed) => Some(Listed { listen: fixed[options.me.index()], fixed, hosts: &[] }),
        Peers::FromParent => None,
    };
    live(process, options, listed, Box::pin(async { Ok(None) }), &mut done, within)
}

/// Runs a node as [`serve`] does, in a cluster that is spread over hosts: it listens on `listen`, and looks the names of the others up until
/// it finds them, and again from time to time, since a host may come back under another address. `open` opens the sockets of the node's
/// [gateway](crate::local::gateway), if it has one, just before the process starts.
///
/// # Errors
/// When it cannot start, its storage fails, or a handler panics.
pub fn serve_among<P: Observe>(
    process: P,
    options: Options,
    (listen, hosts): (SocketAddr, &[Host]),
    open: impl AsyncFnOnce() -> io::Result<Option<Gateway<P::Message>>>,
    mut done: impl FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let listed = Listed { listen, fixed: &[], hosts };
    live(process, options, Some(listed), Box::pin(async { open().await }), &mut done, within)
}

/// The addresses of a node that has no parent to send them: its own, and those of all nodes, either `fixed` or as `hosts` to look up.
struct Listed<'a> {
    listen: SocketAddr,
    fixed: &'a [SocketAddr],
    hosts: &'a [Host],
}

/// A future of this thread.
type Here<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

fn live<P: Observe>(
    process: P,
    options: Options,
    listed: Option<Listed<'_>>,
    open: Here<'_, io::Result<Option<Gateway<P::Message>>>>,
    done: &mut dyn FnMut(&P::Output) -> bool,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let satisfied = Notify::new();
    let tell = |news: News<'_, P::Output>| {
        // The receiver may be gone.
        let _ = match news {
            News::Output(output) => {
                if done(output) {
                    satisfied.notify_one();
                }
                say(&FromNode::Output(serde_json::to_value(output).unwrap_or_default()))
            }
            News::Heard(from) => say(&FromNode::Heard(from.to_string())),
            News::Halted => say(&FromNode::Halted),
        };
    };
    let open = async { Ok(Box::new(Typed::new(process, open.await?, tell)) as Box<dyn Inside>) };
    run_to_its_end(options, listed, Box::pin(open), &satisfied, within)
}

fn run_to_its_end<'a>(
    mut options: Options,
    listed: Option<Listed<'_>>,
    open: Here<'a, io::Result<Box<dyn Inside + 'a>>>,
    satisfied: &Notify,
    within: Option<Duration>,
) -> Result<Ended, NodeError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let mut signals = Signals::listen()?;
        let (book, addresses) = watch::channel(vec![None; options.names.len()]);
        let parent = if listed.is_none() { Some(listen_to_parent(book.clone())?) } else { None };
        let (parent, orphaned) = parent.unzip();
        let why = Cell::new(Ended::Told);
        let stop = async {
            tokio::select! {
                () = signals.arrive() => {}
                _ = or_never(orphaned) => {}
                () = satisfied.notified() => why.set(Ended::Done),
                () = or_never(within.map(sleep)) => why.set(Ended::TimedOut),
            }
        };
        tokio::pin!(stop);
        let (bound, hosts) = match listed {
            Some(Listed { listen, fixed, hosts }) => {
                let bound = Bound::bind(options.transport, listen).await?;
                if fixed.is_empty() {
                    tokio::spawn(look_up(hosts.to_vec(), bound.address(), book.clone()));
                } else {
                    book.send_replace(fixed.iter().copied().map(Some).collect());
                }
                let name = &options.names[options.me.index()];
                warn(format_args!("{name} listens on {} by {}", bound.address(), options.transport));
                (bound, hosts.iter().map(Host::to_string).collect())
            }
            // Such a node has a parent.
            None => tokio::select! {
                () = &mut stop => return Ok(why.get()),
                bound = or_never(parent.map(|parent| agree(parent, &mut options))) => (bound?, Vec::new()),
            },
        };
        let mut inside = open.await?;
        let report = run_among(&mut *inside, options, (bound, addresses, hosts), stop).await?;
        let _ = say(&FromNode::Done(report.wire));
        drop(book);
        Ok(why.get())
    });
    // No pending task, such as a look-up of a name, may keep the process alive.
    runtime.shutdown_background();
    ended
}

fn say(what: &FromNode) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(line(what).as_bytes())?;
    out.flush()
}

/// Reads standard input in a thread of its own, since such a read cannot be cancelled. Passes on the parent's messages; done when the input ends.
fn listen_to_parent(
    book: watch::Sender<Vec<Option<SocketAddr>>>,
) -> io::Result<(mpsc::UnboundedReceiver<ToNode>, oneshot::Receiver<()>)> {
    let (ended, orphaned) = oneshot::channel();
    let (pass_on, parent) = mpsc::unbounded_channel();
    std::thread::Builder::new().name("parent".to_string()).spawn(move || {
        for line in io::stdin().lock().lines().map_while(Result::ok) {
            match serde_json::from_str(&line) {
                Ok(ToNode::Addresses(addresses)) if addresses.len() != book.borrow().len() => warn(format_args!(
                    "read {} addresses on standard input, expected one for each of {} nodes",
                    addresses.len(),
                    book.borrow().len()
                )),
                Ok(said) => {
                    if let ToNode::Addresses(addresses) = &said {
                        book.send_replace(addresses.clone());
                    }
                    // Once the process has started, only the addresses matter.
                    let _ = pass_on.send(said);
                }
                Err(error) => warn(format_args!(
                    "read `{line}` on standard input, expected {{\"listen\":…}}, {{\"epoch\":…}} or {{\"addresses\":[…]}}: {error}"
                )),
            }
        }
        let _ = ended.send(());
    })?;
    Ok((parent, orphaned))
}

/// Listens at the address that the parent sends, reports the actual one, and returns when the parent has sent the addresses of the others.
async fn agree(mut parent: mpsc::UnboundedReceiver<ToNode>, options: &mut Options) -> io::Result<Bound> {
    let mut listening = None;
    while let Some(said) = parent.recv().await {
        match said {
            ToNode::Listen(address) => {
                let bound = Bound::bind(options.transport, address).await?;
                say(&FromNode::Listening(bound.address()))?;
                listening = Some(bound);
            }
            ToNode::Epoch(epoch_us) => options.epoch_us = epoch_us,
            ToNode::Addresses(_) => {
                if let Some(bound) = listening.take() {
                    return Ok(bound);
                }
            }
        }
    }
    // The parent has gone: the node ends for that reason.
    pending().await
}

/// SIGINT and SIGTERM, as something to wait for.
///
/// From [`Signals::listen`] on none is lost, and none kills the process: so listen before reporting that the program runs.
pub struct Signals {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
}

impl Signals {
    /// Listens from now on.
    ///
    /// # Errors
    /// When the system refuses to watch signals.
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

    /// Done at the first signal that arrives, or has arrived.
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
