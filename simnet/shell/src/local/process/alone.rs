//! One node without other simnet nodes: a program that speaks a foreign protocol through its [gateway](crate::local::gateway).

use super::node::{News, NodeError, Options, Report, run_with_gateway};
use crate::local::fault_injector::BadWire;
use crate::local::gateway::Gateway;
use crate::local::transport::{Bound, TransportKind};
use simnet_core::delay::Delay;
use simnet_core::{Cluster, Observe};
use std::future::Future;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use tokio::sync::watch;

/// The options of such a node.
#[derive(Clone, Debug, Default)]
pub struct Alone {
    /// The lab's folder, for the header of the trace.
    pub lab: String,
    /// The run, in words.
    pub described: String,
    /// The seed of the process' random choices. A replay needs it.
    pub seed: u64,
    /// When the run began, in microseconds of the Unix epoch: the process counts from there.
    pub epoch_us: u64,
    /// The folder of the node's storage. Without one, it lasts as long as the process.
    pub data: Option<PathBuf>,
    /// The folder for the trace. Without one, nothing is recorded.
    pub traces: Option<PathBuf>,
}

/// Runs the one process of `cluster` until `stop` is done. The cluster's other nodes have none: `gateway` stands for them.
///
/// # Errors
/// When the node cannot start, its storage fails, or a handler panics.
///
/// # Panics
/// When no node of the cluster has a process.
pub async fn run_alone<P: Observe>(
    cluster: &Cluster<P>,
    alone: Alone,
    gateway: Gateway<P::Message>,
    tell: impl FnMut(News<'_, P::Output>),
    stop: impl Future<Output = ()>,
) -> Result<Report, NodeError> {
    let built = (0..)
        .map(simnet_core::NodeId)
        .take(cluster.names().len())
        .find_map(|me| Some((me, cluster.build(me)?)));
    let (me, process) = built.expect("one node has a process");
    let options = Options {
        lab: alone.lab,
        run_text: alone.described,
        run: 0,
        transport: TransportKind::Tcp,
        wire: BadWire::NONE,
        seed: alone.seed,
        names: cluster.names().cloned().collect(),
        me,
        epoch_us: alone.epoch_us,
        data: alone.data,
        traces: alone.traces,
        delay: Delay::NONE,
        halt_after: None,
        tell_of: None,
    };
    // Each node has a socket for other simnet nodes. None knows this one.
    let bound = Bound::bind(TransportKind::Tcp, SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await;
    let bound = bound
        .map_err(|error| io::Error::new(error.kind(), format!("no port is free on the loopback: {error}")))?;
    let (_book, addresses) = watch::channel(vec![None; cluster.names().len()]);
    run_with_gateway(process, options, bound, addresses, Some(gateway), tell, stop).await
}
