//! `pubsub serve`: runs one server of a cluster that `pubsub up` has created. Provided code.

use super::flags::{DEFAULT_HISTORY, DEFAULT_PORT};
use super::folder::Identity;
use super::listener;
use anyhow::{Context, anyhow};
use pubsub::service::client::{MAX_STREAMS, show};
use pubsub::service::{self, GATEWAY, Notice};
use simnet::lab::block_on;
use simnet::local::address::{listen_ip, report_bound};
use simnet::local::child::Signals;
use simnet::local::node::{Notification, Options, run_with_gateway, unix_us};
use simnet::local::transport::{Bound, TransportKind};
use simnet::text::{print_line, warn};
use simnet::{Delay, NodeId};
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use tokio::net::TcpListener;
use tokio::sync::watch;

/// The line that a child of `pubsub up` prints when it is running.
pub const STARTED: &str = "started";
/// The line that a child of `pubsub up` prints when it has become the leading broker.
pub const LEADS: &str = "leads";

/// The flags that all servers of a cluster share.
#[derive(clap::Args, Clone, Debug)]
pub struct ClusterArgs {
    /// The data directory, with one subdirectory per server
    #[arg(long, value_name = "DIR", default_value = "pubsub-data")]
    pub data: PathBuf,
    /// The port for clients. The servers use the following ports, one each, on the loopback interface
    #[arg(long, default_value_t = DEFAULT_PORT, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    pub port: u16,
    /// The address on which the gateway accepts clients. They are not authenticated
    #[arg(long, value_name = "ADDRESS", default_value_t = Ipv4Addr::LOCALHOST.into(), value_parser = listen_ip)]
    pub listen: IpAddr,
    /// The number of earlier messages of each topic that a ZeroMQ SUB socket starts with
    #[arg(long, value_name = "N", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u32).range(..=i64::from(DEFAULT_HISTORY)))]
    zmq_history: u32,
}

impl ClusterArgs {
    /// Returns the arguments that start the server `name`.
    pub fn serve_arguments(&self, name: &str) -> Vec<OsString> {
        let mut arguments = vec!["serve".into(), name.into(), "--data".into(), self.data.clone().into()];
        arguments.extend(["--port".into(), self.port.to_string().into()]);
        if name == "gateway" {
            arguments.extend(["--listen".into(), self.listen.to_string().into()]);
            arguments.extend(["--zmq-history".into(), self.zmq_history.to_string().into()]);
        }
        arguments
    }
}

/// Restart one server of the cluster that `pubsub up` has created
#[derive(clap::Args, Clone, Debug)]
pub struct Serve {
    /// The name of the server: gateway, d1, b1, b2, …
    name: String,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Internal: report to `pubsub up` on standard output, and exit when standard input is closed
    #[arg(long, hide = true)]
    child: bool,
}

impl Serve {
    /// Runs the server until a termination signal arrives.
    ///
    /// # Errors
    /// Fails if a port or the data directory cannot be used.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        if self.child {
            simnet::local::todo::report_to_parent();
        }
        block_on(self.serve()).with_context(|| self.name.clone())
    }

    async fn serve(&self) -> anyhow::Result<ExitCode> {
        let name = &self.name;
        let ClusterArgs { data, port, listen, zmq_history } = &self.cluster;
        let mut signals = Signals::listen()?;
        let identity = Identity::read(data)?;
        let cluster = service::cluster(identity.brokers);
        let unknown_name =
            || format!("the server must be gateway, d1, or one of b1 to b{}", identity.brokers);
        let me = cluster.find(name).with_context(unknown_name)?;
        let server = cluster.build(me).with_context(unknown_name)?;

        // The last node represents the clients, and has no address. The servers use the ports after `port`.
        let clients = NodeId(cluster.names().len() as u32 - 1);
        let address = |node: u32| SocketAddr::from((Ipv4Addr::LOCALHOST, port + 1 + node as u16));
        let (_address_book, addresses) =
            watch::channel((0..clients.0).map(|node| Some(address(node))).chain([None]).collect());
        let options = Options {
            lab: "12-pubsub".to_string(),
            run_text: format!("{name} of a cluster with {} brokers", identity.brokers),
            run: identity.id,
            transport: TransportKind::Tcp,
            wire: Default::default(),
            seed: unix_us(),
            names: cluster.names().cloned().collect(),
            me,
            epoch_us: 0,
            data: Some(identity.journal(data, name)?),
            traces: None,
            delay: Delay::NONE,
            halt_after: None,
            watched_message: None,
        };

        const NEXT: &str =
            "next: stop the program that uses the port or, as it may be another user's, pass another --port";
        let bound = Bound::bind(options.transport, address(me.0)).await;
        let bound = bound.map_err(|error| anyhow!("{error}; {NEXT}"))?;
        let mut gateway = None;
        if me == GATEWAY {
            let address = SocketAddr::new(*listen, *port);
            let socket = TcpListener::bind(address).await;
            let socket = socket.map_err(|error| anyhow!("could not listen on {address}: {error}; {NEXT}"))?;
            gateway = Some(listener::open(socket, clients, *zmq_history));
        }

        let stop = async {
            // The operating system closes the pipe even if `pubsub up` is killed.
            let parent_exit =
                async { tokio::task::spawn_blocking(|| io::copy(&mut io::stdin(), &mut io::sink())).await };
            tokio::select! {
                () = signals.arrive() => {}
                _ = parent_exit, if self.child => {}
            }
        };
        let notify = |notification: Notification<'_, Notice>| {
            if let Notification::Output(notice) = notification {
                self.report(notice);
            }
        };
        run_with_gateway(server, options, bound, addresses, gateway, notify, stop).await?;
        Ok(ExitCode::SUCCESS)
    }

    fn report(&self, notice: &Notice) {
        match notice {
            Notice::Started if self.child => print_line(STARTED),
            Notice::Leads if self.child => print_line(LEADS),
            Notice::Started => {
                warn(format_args!("{} is running", self.name));
                if self.name == "gateway" {
                    report_bound(SocketAddr::new(self.cluster.listen, self.cluster.port));
                }
            }
            Notice::Leads => warn(format_args!("{} is the leading broker", self.name)),
            Notice::Evicted(topic) => warn(format_args!(
                "gateway: discarded the history of {}, because it keeps at most {MAX_STREAMS} streams",
                show(topic)
            )),
            _ => {}
        }
    }
}
