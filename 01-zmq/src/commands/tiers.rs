//! A chain of tiers: `server`, `client`.

use super::options::{Listen, LogLevel, Patience};
use super::terminal::say;
use anyhow::Result;
use clap::Subcommand;
use simnet::delay::Micros;
use zmq::tiers::client::Client;
use zmq::tiers::serve::{Event, Server, Settings};

/// The port of a tier.
const PORT: u16 = 4444;

/// The programs of `zmq tiers`.
#[derive(Subcommand)]
pub enum Role {
    /// A tier: forwards requests to the next ones, or answers when it is the last.
    Server {
        /// The tier's name.
        #[arg(short, long, default_value = "tier")]
        name: String,
        #[command(flatten)]
        listen: Listen,
        /// The next tiers, in turn: `host:port`, `tcp://host:port` or `ipc://path`, with commas between. None: this tier is the last.
        #[arg(short = 'u', long, value_delimiter = ',')]
        next: Vec<String>,
        /// How long a request takes here.
        #[arg(long, default_value = "0ms")]
        work: Micros,
        #[command(flatten)]
        patience: Patience,
        /// How much it logs.
        #[arg(short, long, value_enum, default_value_t = LogLevel::Info)]
        loglevel: LogLevel,
    },
    /// A client of the first tiers.
    Client {
        /// The client's name.
        #[arg(short, long, default_value = "C1")]
        name: String,
        /// How many requests.
        #[arg(short, long, default_value_t = 25)]
        iters: u64,
        /// The first tiers, in turn: `host:port`, `tcp://host:port` or `ipc://path`, with commas between.
        #[arg(short = 'u', long, value_delimiter = ',', default_value = "127.0.0.1:4444")]
        url: Vec<String>,
        #[command(flatten)]
        patience: Patience,
        /// How much it logs.
        #[arg(short, long, value_enum, default_value_t = LogLevel::Info)]
        loglevel: LogLevel,
    },
}

/// Runs a tier or a client.
pub async fn tiers(role: Role) -> Result<()> {
    match role {
        Role::Server { name, listen, next, work, patience: Patience { patience }, loglevel } => {
            let (listen, work, patience) = (listen.endpoint(PORT), work.into(), patience.into());
            let settings = Settings { name: name.clone(), listen, next: next.clone(), work, patience };
            let server = Server::bind(settings).await?;
            say(&format!("listening on {} (tier {name})", server.endpoint()));
            let tell = |event| match event {
                Event::Forwarded(to, text) => loglevel.info(&format!("{text} goes on to {}", next[to])),
                Event::Answered(text) => loglevel.info(&format!("{text} is answered")),
                Event::Replied(text) if loglevel >= LogLevel::Debug => say(&format!("{text} goes back")),
                Event::Replied(_) => {}
                Event::Refused(why) => say(&format!("a request is refused: {why}")),
                Event::NobodyAsks => say("a reply is dropped: who asked has gone"),
                Event::Lost(to) => say(&format!("{} has gone", next[to])),
                Event::Back(to) => say(&format!("{} has come back", next[to])),
            };
            server.serve(tell).await;
        }
        Role::Client { name, iters, url, patience: Patience { patience }, loglevel } => {
            let mut client = Client::connect(&name, &url, patience.into()).await?;
            for number in 1..=iters {
                loglevel.info(&client.ask(number).await?);
            }
        }
    }
    Ok(())
}
