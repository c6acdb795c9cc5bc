//! `zmq pirate`: a Lazy Pirate client, a server that crashes, and a heartbeat failure detector. Provided code.

use super::options::{DEFAULT_TIMEOUT, Listen, Timeout, warn_unused};
use super::terminal::{print_line, suggest};
use anyhow::Result;
use clap::Subcommand;
use simnet::delay::Micros;
use simnet::lab::waiting;
use simnet::local::address::remote_advice;
use simnet::text::warn;
use std::cell::Cell;
use std::time::Duration;
use zmq::heartbeat::heart::Pace;
use zmq::heartbeat::watch::{self, End};
use zmq::pirate::attempts::Verdict;
use zmq::pirate::client::{Client, Event};
use zmq::pirate::server::{self, Settings};

/// The server's default port.
const PORT: u16 = 5555;

/// The programs of `zmq pirate`.
#[derive(Subcommand)]
pub enum Role {
    /// Run a server that can simulate a crash and a restart.
    Server {
        #[command(flatten)]
        listen: Listen,
        /// The processing time of a request.
        #[arg(long, default_value = "0ms")]
        work: Micros,
        /// Crash after this many replies, before answering the next request.
        #[arg(long)]
        dies_after: Option<u64>,
        /// Restart this long after a crash [default: never].
        #[arg(long)]
        returns_after: Option<Micros>,
    },
    /// Run a client that retries each request a limited number of times, with a new socket for each retry.
    Client {
        /// The server: `host:port`, `tcp://host:port` or `ipc://path`.
        #[arg(short = 'u', long, default_value = "127.0.0.1:5555")]
        url: String,
        /// The number of requests to send.
        #[arg(short, long, default_value_t = 10)]
        iters: u64,
        /// The timeout of each try.
        #[arg(long, default_value = "1s")]
        timeout: Micros,
        /// The maximum number of tries per request.
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
        tries: u32,
    },
    /// Exchange heartbeats with another `watch`, and report when it falls silent.
    Watch {
        #[command(flatten)]
        listen: Listen,
        /// Connect to the peer at this address instead of listening.
        #[arg(short = 'u', long)]
        url: Option<String>,
        /// The maximum time between two heartbeats.
        #[arg(long, default_value = "200ms")]
        interval: Micros,
        /// Presume the peer dead after this many intervals without a message.
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
        liveness: u32,
        #[command(flatten)]
        timeout: Timeout,
    },
}

/// Runs a server, a client, or one end of a heartbeat connection.
pub async fn pirate(role: Role) -> Result<()> {
    match role {
        Role::Server { listen, work, dies_after, returns_after } => {
            if dies_after.is_none() {
                suggest("to see `zmq pirate client` retry, pass --dies-after 3 --returns-after 1500ms");
            }
            if dies_after.is_none() && returns_after.is_some() {
                warn("warning: ignoring --returns-after, because there is no --dies-after");
            }
            let returns_after = returns_after.map(Duration::from);
            let observe = |event| match event {
                server::Event::Listens(at) => print_line(&format!("listening on {at}")),
                server::Event::Answered(number) => print_line(&format!("answered request {number}")),
                server::Event::Refused(frames) => {
                    print_line(&format!(
                        "refused a request of {frames} frames: expected 2, a number and a text"
                    ));
                }
                server::Event::Died(number) => {
                    print_line(&format!("crashed before answering request {number}"))
                }
            };
            let settings =
                Settings { listen: listen.endpoint(PORT), work: work.into(), dies_after, returns_after };
            server::serve(&settings, observe).await.map_err(|error| listen.explain(error))?;
        }
        Role::Client { url, iters, timeout, tries } => {
            let mut client = Client::new(&url, timeout.into(), tries)?;
            for number in 1..=iters {
                match client.ask(&format!("request {number}"), print_try).await {
                    Ok(reply) => print_line(&reply),
                    Err(error) if number == 1 => anyhow::bail!("{error}{}", remote_advice(&url, "--host")),
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Role::Watch { listen, url, interval, liveness, timeout: Timeout { timeout } } => {
            let has_peer = Cell::new(url.is_some());
            let end = if let Some(url) = url {
                listen.warn_unused("--url connects instead of listening");
                let end = End::connect(&url, timeout.into()).await?;
                print_line(&format!("connected to {url}"));
                end
            } else {
                warn_unused(&[("--timeout", timeout != DEFAULT_TIMEOUT)], "there is no --url");
                let (end, at) =
                    End::bind(&listen.endpoint(PORT)).await.map_err(|error| listen.explain(error))?;
                print_line(&format!("listening on {at}"));
                end
            };
            let interval = Duration::from(interval).max(Duration::from_millis(1));
            let silence = interval.saturating_mul(liveness);
            let observe = |event| match event {
                watch::Event::There => {
                    has_peer.set(true);
                    print_line("the peer is alive");
                }
                watch::Event::Lost => {
                    print_line(&format!("no message from the peer for {silence:?}: presumed dead"))
                }
            };
            let wait = "a peer; next: start `zmq pirate watch -u ADDRESS`, with the address above";
            waiting::explain_unless(&has_peer, wait, watch::watch(end, Pace { interval, liveness }, observe))
                .await;
        }
    }
    Ok(())
}

fn print_try(event: Event) {
    match event {
        Event::Asked(..) => {}
        Event::Silent(number, tried) => {
            print_line(&format!("request {number}: try {tried} was not answered"))
        }
        Event::Ignored(Verdict::Stale(other)) => {
            print_line(&format!("ignored a late reply to request {other}"))
        }
        Event::Ignored(_) => print_line("ignored a malformed reply"),
    }
}
