//! `pubsub up`: runs a whole cluster on this machine, with one process per server. Provided code.

use super::flags::DEFAULT_PORT;
use super::folder::{Identity, MAX_BROKERS};
use super::serve::{ClusterArgs, LEADS, STARTED};
use anyhow::{Context, bail};
use pubsub::service;
use simnet::lab::block_on;
use simnet::local::address::report_bound;
use simnet::local::child::Signals;
use simnet::local::todo::Todo;
use simnet::text::{quoted, warn};
use simnet::trace::Name;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{ExitCode, Stdio};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::mpsc;

/// Start a cluster on this machine: a gateway, a directory and brokers. They stop when this command exits
#[derive(clap::Args, Clone, Debug)]
pub struct Up {
    /// The number of brokers. One leads, and the others are its backups [default: 3, or the number that the
    /// data directory was created with]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_BROKERS)))]
    brokers: Option<u8>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// A line of output from a server, or its exit.
struct Report {
    /// The server's position in the list of servers.
    index: usize,
    /// The line that the server has printed, or `None` if it has exited.
    line: Option<String>,
}

impl Up {
    /// Runs the servers until a termination signal arrives.
    ///
    /// # Errors
    /// Fails if a server cannot start, or if all servers exit.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let identity = Identity::open(&self.cluster.data, self.brokers)?;
        let mut names: Vec<Name> = service::cluster(identity.brokers).names().cloned().collect();
        // The last node represents the clients.
        names.pop();
        block_on(async {
            let mut signals = Signals::listen()?;
            let mut servers = Vec::new();
            let result = tokio::select! {
                result = self.supervise(&names, &mut servers) => result,
                () = signals.arrive() => Ok(ExitCode::SUCCESS),
            };
            for server in &mut servers {
                // This fails only if the server has already exited.
                let _ = server.start_kill();
            }
            for server in &mut servers {
                server.wait().await?;
            }
            result
        })
    }

    /// Starts the servers, and reports their progress until all have exited.
    async fn supervise(&self, names: &[Name], servers: &mut Vec<Child>) -> anyhow::Result<ExitCode> {
        let (reports_tx, mut reports) = mpsc::channel(1);
        let mut started = 0;
        let mut leader = None;
        let mut is_ready = false;
        // Start one server at a time, so that a problem that all of them have is reported once.
        servers.push(self.spawn(&names[0], 0, reports_tx.clone())?);
        loop {
            let Report { index, line } = reports.recv().await.expect("this function has a sender");
            let name = &names[index];
            match line.as_deref() {
                Some(STARTED) => {
                    warn(format_args!("{name} is process {}", servers[index].id().unwrap_or(0)));
                    started += 1;
                    if let Some(next) = names.get(started) {
                        servers.push(self.spawn(next, started, reports_tx.clone())?);
                    }
                }
                Some(LEADS) if is_ready => warn(format_args!("{name} is the leading broker")),
                Some(LEADS) => leader = Some(name),
                Some(line) => {
                    if let Some(todo) = Todo::from_child(line) {
                        return Err(todo.into());
                    }
                }
                None if !is_ready => {
                    servers[index].wait().await?;
                    bail!("the cluster did not start, because {name} exited");
                }
                None => {
                    let status = servers[index].wait().await?;
                    let arguments = self.cluster.serve_arguments(name);
                    let arguments: Vec<_> = arguments.iter().map(quoted).collect();
                    warn(format_args!(
                        "{name} exited ({status}); restart it with: pubsub {}",
                        arguments.join(" ")
                    ));
                    if servers.iter().all(|server| server.id().is_none()) {
                        bail!("all servers have exited");
                    }
                }
            }
            if !is_ready
                && started == names.len()
                && let Some(leader) = leader
            {
                is_ready = true;
                warn(format_args!("{leader} is the leading broker"));
                self.print_usage();
            }
        }
    }

    fn spawn(&self, name: &str, index: usize, reports: mpsc::Sender<Report>) -> anyhow::Result<Child> {
        let mut command =
            Command::new(std::env::current_exe().context("cannot find the path of this program")?);
        command.args(self.cluster.serve_arguments(name)).arg("--child");
        // In its own process group, a server does not receive the terminal's Ctrl-C, and so cannot exit first.
        #[cfg(unix)]
        command.process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut server = command.spawn().with_context(|| format!("cannot start {name}"))?;
        let mut lines =
            BufReader::new(server.stdout.take().context("the server's output is not piped")?).lines();
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let _ = reports.send(Report { index, line: Some(line) }).await;
            }
            let _ = reports.send(Report { index, line: None }).await;
        });
        Ok(server)
    }

    fn print_usage(&self) {
        let ClusterArgs { listen, port, .. } = self.cluster;
        let localhost = Ipv4Addr::LOCALHOST.into();
        let address = SocketAddr::new(if listen.is_unspecified() { localhost } else { listen }, port);
        let is_default = address == SocketAddr::new(localhost, DEFAULT_PORT);
        let flag = if is_default { String::new() } else { format!(" --gateway {address}") };
        warn(format_args!(
            "ready on {address}; stop with Ctrl-C. In other terminals, try:\n  \
             pubsub subscribe news{flag}\n  \
             echo hello | pubsub publish news{flag}\n\
             ZeroMQ PUB and SUB sockets connect to tcp://{address}"
        ));
        if listen.is_unspecified() {
            report_bound(SocketAddr::new(listen, port));
        }
    }
}
