//! Requests through a broker, many in flight: `broker`, `server`, `client`.

use super::options::{Listen, LogLevel, Patience};
use super::terminal::say;
use anyhow::Result;
use clap::Subcommand;
use simnet::delay::Delay;
use zmq::broker::client::{Client, Reply};
use zmq::broker::serve::{Broker, Event};
use zmq::broker::server::{self, Server, Settings};

/// The port for clients.
const CLIENTS: u16 = 5559;
/// The address for servers.
const SERVERS: &str = "127.0.0.1:5560";

/// The programs of `zmq broker`.
#[derive(Subcommand)]
pub enum Role {
    /// The broker: ROUTER to clients, DEALER to servers.
    Broker {
        #[command(flatten)]
        listen: Listen,
        /// The address for servers: `host:port`, `tcp://host:port` or `ipc://path`.
        #[arg(long, default_value = SERVERS)]
        servers: String,
        /// How many requests may wait for a server; then no more are read.
        #[arg(long, default_value_t = 1000)]
        limit: usize,
    },
    /// A server: many requests at once, each answered when it is done.
    Server {
        /// The server's name.
        #[arg(short, long, default_value = "S1")]
        name: String,
        /// The broker's address for servers.
        #[arg(short = 'u', long, default_value = SERVERS)]
        url: String,
        /// How long a request takes, as `5ms` or `1ms..20ms`.
        #[arg(long, default_value = "0ms")]
        work: Delay,
        /// The seed of these times.
        #[arg(long, default_value_t = 7)]
        seed: u64,
        #[command(flatten)]
        patience: Patience,
        /// How much it logs.
        #[arg(short, long, value_enum, default_value_t = LogLevel::Warning)]
        loglevel: LogLevel,
    },
    /// A client with many requests in flight.
    Client {
        /// The client's name.
        #[arg(short, long, default_value = "C1")]
        name: String,
        /// How many requests.
        #[arg(short, long, default_value_t = 100)]
        iters: u64,
        /// How many at once, at most.
        #[arg(short, long, default_value_t = 10)]
        window: usize,
        /// The broker's address for clients.
        #[arg(short = 'u', long, default_value = "127.0.0.1:5559")]
        url: String,
        #[command(flatten)]
        patience: Patience,
        /// How much it logs.
        #[arg(short, long, value_enum, default_value_t = LogLevel::Warning)]
        loglevel: LogLevel,
    },
}

/// Runs a broker, a server or a client.
pub async fn broker(role: Role) -> Result<()> {
    match role {
        Role::Broker { listen, servers, limit } => {
            let broker = Broker::bind(&listen.endpoint(CLIENTS), &servers, limit.max(1)).await?;
            say(&format!("listening on {} (clients) and {} (servers)", broker.clients_at, broker.servers_at));
            let tell = |event| match event {
                Event::Refused(why) => say(&format!("a request is dropped: {why}")),
                Event::NobodyAsks => say("a reply is dropped: who asked has gone"),
                Event::Joined(count) => say(&format!("a server has come: {count} now")),
                Event::Left(count) => say(&format!("a server has gone: {count} now")),
                Event::Full(count) => say(&format!("{count} requests wait for a server; no more are read")),
            };
            broker.serve(tell).await;
        }
        Role::Server { name, url, work, seed, patience: Patience { patience }, loglevel } => {
            let ready = format!("{name} serves the broker at {url}");
            let settings = Settings { name, broker: url, work, seed, patience: patience.into() };
            let server = Server::connect(settings).await?;
            say(&ready);
            let tell = |event| match event {
                server::Event::Answered(text) => loglevel.info(&format!("answered {text}")),
                server::Event::Refused(why) => say(&format!("a request is dropped: {why}")),
                server::Event::Lost => say("the broker has gone"),
                server::Event::Back => say("the broker has come back"),
            };
            server.serve(tell).await;
        }
        Role::Client { name, iters, window, url, patience: Patience { patience }, loglevel } => {
            let mut client = Client::connect(&url, patience.into()).await?;
            let requests = (1..=iters).map(|number| format!("{name} request# {number}"));
            let tell = |reply: &Reply| loglevel.info(&reply.text);
            let summary = client.ask_all(requests, window.max(1), tell).await?;
            say(&format!("{} answered, up to {} in flight", summary.answered, summary.most_in_flight));
            say(&format!(
                "{} replies overtook an earlier one, {} sent again, {} ignored",
                summary.overtakings, summary.again, summary.ignored
            ));
        }
    }
    Ok(())
}
