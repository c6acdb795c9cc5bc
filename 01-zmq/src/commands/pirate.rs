//! A client that survives its server, a server that dies, and two programs that watch each other's heartbeat: `server`, `client`, `watch`.

use super::options::{Listen, Patience};
use super::terminal::say;
use anyhow::Result;
use clap::Subcommand;
use simnet::delay::Micros;
use std::time::Duration;
use zmq::heartbeat::heart::Pace;
use zmq::heartbeat::watch::{self, End};
use zmq::pirate::attempts::Verdict;
use zmq::pirate::client::{Client, Event};
use zmq::pirate::server::{self, Settings};

/// The port of the server.
const PORT: u16 = 5555;

/// The programs of `zmq pirate`.
#[derive(Subcommand)]
pub enum Role {
    /// A server, which may die and come back.
    Server {
        #[command(flatten)]
        listen: Listen,
        /// How long a request takes.
        #[arg(long, default_value = "0ms")]
        work: Micros,
        /// Die after so many answers, before answering the next request.
        #[arg(long)]
        dies_after: Option<u64>,
        /// How long it stays dead; for ever, if absent.
        #[arg(long, requires = "dies_after")]
        returns_after: Option<Micros>,
    },
    /// A client that asks again, with a new socket each time, and gives up in the end.
    Client {
        /// The server: `host:port`, `tcp://host:port` or `ipc://path`.
        #[arg(short = 'u', long, default_value = "127.0.0.1:5555")]
        url: String,
        /// How many requests.
        #[arg(short, long, default_value_t = 10)]
        iters: u64,
        /// How long a try is.
        #[arg(long, default_value = "1s")]
        patience: Micros,
        /// How often a request is tried.
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
        tries: u32,
    },
    /// One of two programs that watch each other's heartbeat.
    Watch {
        #[command(flatten)]
        listen: Listen,
        /// The address of the listening program, if this is the connecting one.
        #[arg(short = 'u', long)]
        url: Option<String>,
        /// The longest time between two heartbeats.
        #[arg(long, default_value = "200ms")]
        interval: Micros,
        /// After so many intervals without a message the other is taken for gone.
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
        liveness: u32,
        #[command(flatten)]
        patience: Patience,
    },
}

/// Runs a server, a client, or one of two that watch each other.
pub async fn pirate(role: Role) -> Result<()> {
    match role {
        Role::Server { listen, work, dies_after, returns_after } => {
            let (listen, returns_after) = (listen.endpoint(PORT), returns_after.map(Duration::from));
            let tell = |event| match event {
                server::Event::Listens(at) => say(&format!("listening on {at}")),
                server::Event::Answered(number) => say(&format!("answered request {number}")),
                server::Event::Refused(frames) => {
                    say(&format!("read a request of {frames} frames, expected 2: a number and a text"));
                }
                server::Event::Died(number) => say(&format!("dies with request {number} in its hands")),
            };
            server::serve(&Settings { listen, work: work.into(), dies_after, returns_after }, tell).await?;
        }
        Role::Client { url, iters, patience, tries } => {
            let mut client = Client::new(&url, patience.into(), tries)?;
            for number in 1..=iters {
                say(&client.ask(&format!("request {number}"), tell_try).await?);
            }
        }
        Role::Watch { listen, url, interval, liveness, patience: Patience { patience } } => {
            let end = if let Some(url) = url {
                let end = End::connect(&url, patience.into()).await?;
                say(&format!("connected to {url}"));
                end
            } else {
                let (end, at) = End::bind(&listen.endpoint(PORT)).await?;
                say(&format!("listening on {at}"));
                end
            };
            let interval = Duration::from(interval).max(Duration::from_millis(1));
            let silence = interval.saturating_mul(liveness);
            let tell = |event| match event {
                watch::Event::There => say("the other side is there"),
                watch::Event::Lost => {
                    say(&format!("the other side is silent for {silence:?}: taken for gone"))
                }
            };
            watch::watch(end, Pace { interval, liveness }, tell).await;
        }
    }
    Ok(())
}

fn tell_try(event: Event) {
    match event {
        Event::Asked(..) => {}
        Event::Silent(number, tried) => say(&format!("request {number}: try {tried} was not answered")),
        Event::Ignored(Verdict::Stale(other)) => say(&format!("a late reply to request {other} is ignored")),
        Event::Ignored(_) => say("a message that is no reply is ignored"),
    }
}
