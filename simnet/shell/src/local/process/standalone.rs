//! A standalone node: one without simnet peers, which speaks another protocol through its
//! [gateway](crate::local::gateway).

use super::cluster::Membership;
use super::node::{NodeError, Notification, Options, Report, run_with_hosts};
use super::node_core::TypedCore;
use crate::local::clients::gateway::Gateway;
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::{Bound, TransportKind};
use simnet_core::delay::Delay;
use simnet_core::{Cluster, Observe};
use std::future::Future;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use tokio::sync::watch;

/// The options of a standalone node.
#[derive(Clone, Debug, Default)]
pub struct Standalone {
    /// The lab's directory name, for the trace header.
    pub lab: String,
    /// A description of the run, for the trace header.
    pub described: String,
    /// The seed for the process's random choices, which a replay needs.
    pub seed: u64,
    /// The start of the run in microseconds since the Unix epoch. The process measures time from this point.
    pub epoch_us: u64,
    /// The node's data directory. If `None`, storage is kept in memory only.
    pub data: Option<PathBuf>,
    /// The directory for the trace. If `None`, nothing is recorded.
    pub traces: Option<PathBuf>,
}

/// Runs the only process of `cluster` until `stop` completes. The cluster's other nodes have no process, and
/// are represented by `gateway`.
///
/// # Errors
/// Fails if the node cannot start, its storage fails, or a handler panics.
///
/// # Panics
/// Panics if no node of the cluster has a process.
pub async fn run_standalone<P: Observe>(
    cluster: &Cluster<P>,
    standalone: Standalone,
    gateway: Gateway<P::Message>,
    notify: impl FnMut(Notification<'_, P::Output>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    let built = (0..)
        .map(simnet_core::NodeId)
        .take(cluster.names().len())
        .find_map(|me| Some((me, cluster.build(me)?)));
    let (me, process) = built.expect("one node has a process");
    let membership = Membership::new(&standalone.lab, [me]);
    let options = Options {
        lab: standalone.lab,
        run_text: standalone.described,
        run: 0,
        transport: TransportKind::Tcp,
        wire: WireFaults::NONE,
        seed: standalone.seed,
        names: cluster.names().cloned().collect(),
        me,
        epoch_us: standalone.epoch_us,
        data: standalone.data,
        traces: standalone.traces,
        delay: Delay::NONE,
        halt_after: None,
        watched_message: None,
    };
    // Every node needs a socket for simnet peers, although none will connect to this one.
    let bound = Bound::bind(TransportKind::Tcp, SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await;
    let bound = bound
        .map_err(|error| io::Error::new(error.kind(), format!("could not bind a loopback port: {error}")))?;
    let (_address_book, addresses) = watch::channel(vec![None; cluster.names().len()]);
    let mut core = TypedCore::new(process, Some(gateway), notify);
    run_with_hosts(&mut core, options, Some(membership), (bound, addresses, Vec::new()), None, stop).await
}
