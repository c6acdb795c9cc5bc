//! `zmq weather`: the weather publisher and subscriber of the ZeroMQ guide. Provided code.

use super::options::{Bind, DEFAULT_SEED};
use super::terminal::{LINGER, print_line};
use anyhow::Result;
use clap::{Args, Subcommand};
use simnet::campaign::parse_seed;
use simnet::delay::Micros;
use simnet::lab::waiting;
use simnet::local::address::remote_advice;
use std::cell::Cell;
use zeromq::{Socket, SubSocket, XPubSocket};
use zmq::endpoint;
use zmq::relay::{Rules, outbound};
use zmq::weather::publisher::{Heard, Pace, publish};
use zmq::weather::report::Report;
use zmq::weather::stations::Stations;
use zmq::weather::subscriber::average;

/// The default port.
const PORT: u16 = 5556;

/// The programs of `zmq weather`.
#[derive(Subcommand)]
pub enum Role {
    /// Publish random weather reports for 99,999 zip codes.
    Publisher {
        /// The port to listen on; 0 picks a free port and prints it.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// The host or endpoint to listen on [default: 127.0.0.1].
        #[arg(long)]
        bind: Option<String>,
        #[command(flatten)]
        reports: Reports,
    },
    /// Subscribe to a zip code prefix, and print the average temperature.
    Subscriber {
        #[command(flatten)]
        wanted: Wanted,
        /// The publisher's port, if only a host is given.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// The number of reports to average.
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
        samples: u32,
    },
}

/// The flags that control which reports are published, and when.
#[derive(Args)]
pub struct Reports {
    /// The seed for the reports (decimal or 0x…).
    #[arg(long, value_parser = parse_seed, default_value_t = DEFAULT_SEED)]
    seed: u64,
    /// The pause before each report; 0us publishes as fast as possible.
    #[arg(long, default_value = "0us")]
    every: Micros,
    /// The number of reports [default: unlimited].
    #[arg(long)]
    reports: Option<usize>,
    /// Wait for this many subscriptions before publishing.
    #[arg(long, default_value_t = 0)]
    subscribers: usize,
}

impl Reports {
    /// Returns the reports to publish.
    pub fn weather(&self) -> impl Iterator<Item = Report> {
        Stations::new(self.seed).take(self.reports.unwrap_or(usize::MAX))
    }
}

/// The arguments that select a publisher and a subscription.
#[derive(Args)]
pub struct Wanted {
    /// The publisher's address: a host, tcp://HOST:PORT or ipc://PATH.
    #[arg(default_value = "127.0.0.1")]
    pub ip: String,
    /// The zip code prefix to subscribe to.
    #[arg(default_value = "10001")]
    pub zip: String,
    /// The timeout for connecting and for each report.
    #[arg(long, default_value = "30s")]
    pub timeout: Micros,
}

/// Runs the publisher or the subscriber.
pub async fn weather(role: Role) -> Result<()> {
    match role {
        Role::Publisher { port, bind, reports } => {
            let bind = Bind::new(bind.as_deref(), port, PORT)?;
            let mut socket = XPubSocket::new();
            let inbound = bind.open(&mut socket, Rules::default()).await?;
            print_line(&format!("listening on {} (XPUB)", inbound.address));
            publish_reports(&mut socket, &reports, &mut reports.weather()).await?;
            // Before exiting, flush the messages that are still in the relay in front of the
            // socket.
            Ok(inbound.finish_publisher(socket, LINGER).await?)
        }
        Role::Subscriber { wanted, port, samples } => {
            subscribe(&wanted, &endpoint::from_flags(&wanted.ip, port, PORT)?, samples).await
        }
    }
}

/// Publishes every report of `weather` on a socket that is already bound or connected.
pub async fn publish_reports(
    socket: &mut XPubSocket,
    reports: &Reports,
    weather: &mut impl Iterator<Item = Report>,
) -> Result<()> {
    let pace = Pace { every: reports.every.into(), subscribers: reports.subscribers };
    let has_subscriber = Cell::new(false);
    let observe = |event| match event {
        Heard::Subscription(subscription) => {
            has_subscriber.set(true);
            print_line(&subscription.to_string());
        }
        Heard::Malformed(why) => print_line(&format!("ignored: {why}")),
        Heard::Broken(why) => print_line(&format!("a connection broke: {why}")),
    };
    let wait =
        "a subscription, without which no report is sent; next: start the `subscriber` of this pattern";
    let published =
        waiting::explain_unless(&has_subscriber, wait, publish(socket, weather, pace, observe)).await?;
    print_line(&format!("{published} reports published"));
    Ok(())
}

/// Receives `samples` matching reports from the endpoint `at`, and prints their average temperature.
pub async fn subscribe(wanted: &Wanted, at: &str, samples: u32) -> Result<()> {
    let zip = &wanted.zip;
    let timeout = wanted.timeout.into();
    let mut socket = SubSocket::new();
    let wait = format!(
        "a publisher or a proxy at {at}; next: start one, or pass its address{}",
        remote_advice(at, "--bind, or a proxy's --xpub,")
    );
    let outbound = waiting::explain(wait, outbound::connect(&mut socket, at, timeout)).await?;

    let wait = format!(
        "{samples} reports whose zip code starts with {zip}, out of 99,999 zip codes; next: check that a publisher is \
         running, and pass a short prefix, as in `subscriber {at} 1`, or fewer --samples"
    );
    let average = waiting::explain(wait, average(&mut socket, zip, samples, timeout)).await?;
    // Flush the unsubscription from the socket's relay. If that fails, the publisher still notices
    // the disconnection.
    drop(socket);
    let _ = outbound.finish(LINGER).await;
    print_line(&format!(
        "the average temperature of {samples} reports for zip code prefix {zip} is {average} F"
    ));
    Ok(())
}
