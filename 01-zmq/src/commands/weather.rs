//! Publish and subscribe: `publisher`, `subscriber`.

use super::terminal::{LINGER, say};
use anyhow::Result;
use clap::{Args, Subcommand};
use simnet::campaign::parse_seed;
use simnet::delay::Micros;
use zeromq::{Socket, SubSocket, XPubSocket};
use zmq::endpoint;
use zmq::relay::{Inbound, outbound};
use zmq::weather::publisher::{Heard, Pace, publish};
use zmq::weather::report::Report;
use zmq::weather::stations::Stations;
use zmq::weather::subscriber::average;

/// The usual port.
const PORT: u16 = 5556;

/// The programs of `zmq weather`.
#[derive(Subcommand)]
pub enum Role {
    /// Publish the weather of 99,999 zips.
    Publisher {
        /// The port; with 0 the system chooses a free one, and the first line says which.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// The address to listen on, with port or path, instead of this machine's at --port.
        #[arg(long)]
        bind: Option<String>,
        #[command(flatten)]
        reports: Reports,
    },
    /// Average the temperatures of the zips that begin so.
    Subscriber {
        #[command(flatten)]
        wanted: Wanted,
        /// The publisher's port, where only a host is given.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// How many temperatures to average.
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
        samples: u32,
    },
}

/// The reports to publish.
#[derive(Args)]
pub struct Reports {
    /// The seed of the weather: any 64-bit number, decimal or 0x….
    #[arg(long, value_parser = parse_seed, default_value = "7")]
    seed: u64,
    /// The pause after each report; without one, as fast as possible.
    #[arg(long, default_value = "0us")]
    every: Micros,
    /// How many reports; without it, until the program is ended.
    #[arg(long)]
    reports: Option<usize>,
    /// Publish nothing before so many subscriptions have arrived.
    #[arg(long, default_value_t = 0)]
    subscribers: usize,
}

impl Reports {
    /// All reports.
    pub fn weather(&self) -> impl Iterator<Item = Report> {
        Stations::new(self.seed).take(self.reports.unwrap_or(usize::MAX))
    }
}

/// The reports to subscribe to, and their address.
#[derive(Args)]
pub struct Wanted {
    /// The publisher's address: a host, tcp://HOST:PORT or ipc://PATH.
    #[arg(default_value = "127.0.0.1")]
    pub ip: String,
    /// The beginning of the zips.
    #[arg(default_value = "10001")]
    pub zip: String,
    /// How long to wait for a connection, and for each report.
    #[arg(long, default_value = "30s")]
    pub patience: Micros,
}

/// Publishes, or subscribes.
pub async fn weather(role: Role) -> Result<()> {
    match role {
        Role::Publisher { port, bind, reports } => {
            let at = endpoint::endpoint(bind.as_deref().unwrap_or("127.0.0.1"), port)?;
            let mut socket = XPubSocket::new();
            let inbound = Inbound::open(&at, &mut socket).await?;
            say(&format!("listening on {} (XPUB)", inbound.address));
            publish_reports(&mut socket, &reports, &mut reports.weather()).await?;
            // Published messages may still be on their way through the inbound proxy.
            Ok(inbound.finish_publisher(socket, LINGER).await?)
        }
        Role::Subscriber { wanted, port, samples } => subscribe(&wanted, port, samples).await,
    }
}

/// Publishes through a socket that is bound or connected, until `weather` ends.
pub async fn publish_reports(
    socket: &mut XPubSocket,
    reports: &Reports,
    weather: &mut impl Iterator<Item = Report>,
) -> Result<()> {
    let pace = Pace { every: reports.every.into(), subscribers: reports.subscribers };
    let told = |heard| match heard {
        Heard::Subscription(subscription) => say(&subscription.to_string()),
        Heard::Malformed(why) => say(&format!("passed over: {why}")),
        Heard::Broken(why) => say(&format!("a connection broke: {why}")),
    };
    let published = publish(socket, weather, pace, told).await?;
    say(&format!("{published} reports published"));
    Ok(())
}

/// Prints the average of so many temperatures of the wanted zips.
pub async fn subscribe(wanted: &Wanted, port: u16, samples: u32) -> Result<()> {
    let (zip, patience) = (&wanted.zip, wanted.patience.into());
    let mut socket = SubSocket::new();
    let outbound = outbound::connect(&mut socket, &endpoint::endpoint(&wanted.ip, port)?, patience).await?;
    let average = average(&mut socket, zip, samples, patience).await?;
    // The end of the subscription may still be on its way. If it does not arrive, the publisher still notices the end of the connection.
    drop(socket);
    let _ = outbound.finish(LINGER).await;
    say(&format!(
        "the average temperature of {samples} reports of zips that begin with {zip} is {average} F"
    ));
    Ok(())
}
