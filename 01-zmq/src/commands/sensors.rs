//! `zmq sensors`: several publishing stations, and one subscriber that delivers their readings by upcalls.
//! Provided code.

use super::options::{Bind, DEFAULT_SEED, require_distinct, warn_unused};
use super::proxy::publish_through;
use super::terminal::{LINGER, print_line};
use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};
use futures_util::FutureExt;
use simnet::campaign::parse_seed;
use simnet::delay::Micros;
use simnet::lab::waiting;
use simnet::local::address::{is_local, remote_advice};
use simnet::text::plural;
use std::time::Duration;
use tokio::task::yield_now;
use tokio::time::sleep;
use zeromq::{PubSocket, Socket, SocketRecv, SocketSend, XPubSocket};
use zmq::endpoint;
use zmq::relay::Rules;
use zmq::sensors::publisher::publish;
use zmq::sensors::reading::{Reading, Station, Wanted};
use zmq::sensors::subscriber;
use zmq::sensors::upcall::Upcalls;

/// The default port.
const PORT: u16 = 5555;

/// The timeout for connecting to a proxy.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The programs of `zmq sensors`.
#[derive(Subcommand)]
pub enum Role {
    /// Publish the readings of one station.
    Publisher {
        /// The port to listen on; 0 picks a free port and prints it.
        #[arg(short, long, default_value_t = PORT)]
        port: u16,
        /// The host or endpoint to listen on [default: 127.0.0.1].
        #[arg(long)]
        bind: Option<String>,
        /// Connect to a proxy's endpoint for publishers instead of listening. Publishing pauses while that proxy does not
        /// read.
        #[arg(long)]
        connect: Option<String>,
        /// The station's name, without spaces.
        #[arg(long, default_value = "s1", value_parser = parse_name)]
        station: String,
        /// The seed for the readings (decimal or 0x…).
        #[arg(long, value_parser = parse_seed, default_value_t = DEFAULT_SEED)]
        seed: u64,
        /// The pause after each reading; 0us publishes as fast as possible.
        #[arg(long, default_value = "100us")]
        every: Micros,
        /// The number of readings [default: unlimited]. The publisher does not wait for slow subscribers when
        /// it exits.
        #[arg(long)]
        readings: Option<usize>,
    },
    /// Print the matching readings of several stations.
    Subscriber(SubscriberArgs),
}

/// The arguments of `zmq sensors subscriber`.
#[derive(Args)]
pub struct SubscriberArgs {
    /// The publishers, as a comma-separated list of HOST:PORT pairs or endpoints.
    #[arg(
        short,
        long = "address",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        default_value = "127.0.0.1:5555"
    )]
    addresses: Vec<String>,
    /// The name of temperature readings, and the value to subscribe to.
    #[arg(short, num_args = 2, value_names = ["NAME", "VALUE"], default_values = ["temp", "70"])]
    temperature: Vec<String>,
    /// The name of pressure readings, and the value to subscribe to.
    #[arg(short, num_args = 2, value_names = ["NAME", "VALUE"], default_values = ["pressure", "30"])]
    pressure: Vec<String>,
    /// The name of humidity readings, and the value to subscribe to.
    #[arg(short = 'm', num_args = 2, value_names = ["NAME", "VALUE"], default_values = ["humidity", "50"])]
    humidity: Vec<String>,
    /// Match values exactly. By default they are prefixes, so 30 also matches 300 to 309.
    #[arg(long)]
    exactly: bool,
    /// Exit after this many messages, and fail if none of them was a valid reading.
    #[arg(long, default_value_t = 10)]
    readings: u64,
    /// The timeout for connecting and for each reading.
    #[arg(long, default_value = "30s")]
    timeout: Micros,
}

fn parse_name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.contains(char::is_whitespace) {
        return Err(format!("invalid name `{text}`: expected one word without spaces"));
    }
    Ok(text.to_string())
}

/// Runs a publisher or the subscriber.
pub async fn sensors(role: Role) -> Result<()> {
    match role {
        Role::Publisher { port, bind, connect, station, seed, every, readings } => {
            let mut published = 0;
            let readings = Station::new(&station, seed).take(readings.unwrap_or(usize::MAX));
            let mut readings = readings.inspect(|_| published += 1);
            if let Some(proxy) = connect {
                let flags = [("--bind", bind.is_some()), ("--port", port != PORT)];
                warn_unused(&flags, "--connect connects instead of listening");
                let send = async |socket: &mut _| {
                    publish_with_backpressure(socket, &mut readings, every.into()).await
                };
                let outbound = publish_through(&proxy, CONNECT_TIMEOUT, send).await?;
                let _ = outbound.finish(LINGER).await;
            } else {
                let bind = Bind::new(bind.as_deref(), port, PORT)?;
                let mut socket = PubSocket::new();
                let inbound = bind.open(&mut socket, Rules::default()).await?;
                print_line(&format!("listening on {} (PUB)", inbound.address));
                publish(&mut socket, &mut readings, every.into()).await?;
                // A PUB drops its queue when it closes, so only the messages that have already left it are delivered.
                drop(socket);
                let _ = inbound.finish(LINGER).await;
            }
            print_line(&format!("{published} readings published"));
            Ok(())
        }
        Role::Subscriber(args) => listen(&args).await,
    }
}

/// Publishes to a single peer, and waits while that does not read. A PUB would instead queue 100,000 readings of any size.
async fn publish_with_backpressure(
    socket: &mut XPubSocket,
    readings: impl Iterator<Item = Reading>,
    every: Duration,
) -> Result<()> {
    for reading in readings {
        // An XPUB applies subscriptions only when the program receives them.
        while let Some(Ok(_)) = socket.recv().now_or_never() {}
        socket.send(reading.to_string().into()).await?;
        if every.is_zero() { yield_now().await } else { sleep(every).await }
    }
    Ok(())
}

/// The subscriber's callbacks, which print every reading and every unexpected message.
#[derive(Default)]
struct Application {
    valid_readings: u64,
}

impl Application {
    fn print(&mut self, quantity: &str, reading: &Reading) {
        self.valid_readings += 1;
        print_line(&format!("{quantity} {} from {}", reading.value, reading.station));
    }
}

impl Upcalls for Application {
    fn temperature(&mut self, reading: &Reading) {
        self.print("temperature", reading);
    }

    fn pressure(&mut self, reading: &Reading) {
        self.print("pressure", reading);
    }

    fn humidity(&mut self, reading: &Reading) {
        self.print("humidity", reading);
    }

    fn unexpected(&mut self, why: String) {
        print_line(&format!("ignored: {why}"));
    }
}

async fn listen(args: &SubscriberArgs) -> Result<()> {
    let mut publishers = Vec::new();
    for address in &args.addresses {
        publishers.push(endpoint::endpoint(address, None)?);
    }
    // A second connection to a publisher would deliver each of its readings twice.
    require_distinct(&publishers, "--address")?;
    let wanted = [
        parse_wanted(&args.temperature, args.exactly)?,
        parse_wanted(&args.pressure, args.exactly)?,
        parse_wanted(&args.humidity, args.exactly)?,
    ];
    let timeout = args.timeout.into();
    let advice = match publishers.iter().find(|at| !is_local(at)) {
        Some(at) => remote_advice(at, "--bind"),
        None => String::new(),
    };
    let wait = format!(
        "{}; next: start `zmq sensors publisher`, or pass its address with -a{advice}",
        publishers.join(", ")
    );
    let mut sockets = waiting::explain(wait, subscriber::open(&publishers, &wanted, timeout)).await?;

    let mut application = Application::default();
    let wait = format!(
        "{} matching readings in all; -t, -p and -m choose the values, and --readings their number",
        args.readings
    );
    let receive = subscriber::run(&mut sockets, &wanted, args.readings, timeout, &mut application);
    tokio::select! {
        received = waiting::explain(wait, receive) => received?,
        () = waiting::stdout_closed() => return Ok(()),
    }
    ensure!(
        application.valid_readings > 0 || args.readings == 0,
        "received no valid reading, and ignored {}; next: check that the publishers send readings like `temp:70 north`",
        plural(args.readings, "message")
    );
    Ok(())
}

/// Parses the two values of a flag such as `-t temp 70`.
fn parse_wanted(flag: &[String], exactly: bool) -> Result<Wanted> {
    let [name, value] = flag else { bail!("expected a name and a value, such as temp 70, got {flag:?}") };
    match value.parse() {
        Ok(value) => Ok(Wanted { name: name.clone(), value, exactly }),
        Err(_) => bail!("invalid value `{value}` for {name}: expected an integer, such as 70"),
    }
}
