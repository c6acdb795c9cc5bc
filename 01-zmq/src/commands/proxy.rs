//! Many to many through one address: `proxy`, `publisher`, `subscriber`; with `--inspect` and `--poller`.

use super::terminal::{LINGER, say};
use super::weather::{Reports, Wanted, publish_reports, subscribe};
use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use simnet::delay::Micros;
use std::sync::Arc;
use std::time::Duration;
use zeromq::{Socket, XPubSocket, XSubSocket};
use zmq::attach::connect_again;
use zmq::endpoint;
use zmq::proxy::inspector::{Inspector, Rule, Verdict};
use zmq::proxy::poller::{Seen, proxy as poll};
use zmq::relay::{Inbound, Outbound, outbound};

/// The usual port for publishers.
const PUBLISHERS: u16 = 5555;
/// The usual port for subscribers.
const SUBSCRIBERS: u16 = 5556;

/// The programs of `zmq proxy`.
#[derive(Subcommand)]
pub enum Role {
    /// Run the proxy, whose address all others know.
    Proxy(Middle),
    /// Publish the weather through a proxy.
    Publisher {
        /// The proxy: a host, tcp://HOST:PORT or ipc://PATH.
        #[arg(default_value = "127.0.0.1")]
        ip: String,
        /// The proxy's port for publishers, where only a host is given.
        #[arg(long, default_value_t = PUBLISHERS)]
        port: u16,
        #[command(flatten)]
        reports: Reports,
        /// How long to wait for a connection.
        #[arg(long, default_value = "5s")]
        patience: Micros,
    },
    /// Average the temperatures of the zips that begin so, through a proxy.
    Subscriber {
        #[command(flatten)]
        wanted: Wanted,
        /// The proxy's port for subscribers, where only a host is given.
        #[arg(long, default_value_t = SUBSCRIBERS)]
        port: u16,
        /// How many temperatures to average.
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
        samples: u32,
    },
}

/// The arguments of `zmq proxy proxy`.
#[derive(Args)]
pub struct Middle {
    /// The address for publishers: a host or an endpoint.
    #[arg(long, default_value = "127.0.0.1")]
    xsub: String,
    /// The address for subscribers: a host or an endpoint.
    #[arg(long, default_value = "127.0.0.1")]
    xpub: String,
    /// With 0 the system chooses both ports, and the first line says which.
    #[arg(long, value_parser = free_ports)]
    port: Option<u16>,
    /// Use the crate's own proxy, which does not look at messages, and ends with the first connection that breaks.
    #[arg(long, conflicts_with_all = ["poller", "inspect", "drop", "rewrite"])]
    plain: bool,
    /// Report each subscription, and whether it goes upstream.
    #[arg(long)]
    poller: bool,
    /// Count the messages of each topic, and print the counts after so many messages.
    #[arg(long, value_name = "MESSAGES", value_parser = clap::value_parser!(u64).range(1..))]
    inspect: Option<u64>,
    /// Drop messages that begin so.
    #[arg(long, value_name = "TOPIC")]
    drop: Vec<String>,
    /// Replace the beginning of messages.
    #[arg(long, value_name = "FROM=TO")]
    rewrite: Vec<Rule>,
}

fn free_ports(text: &str) -> Result<u16, String> {
    match text {
        "0" => Ok(0),
        text => Err(format!(
            "read `{text}`, expected 0; name two ports with --xsub tcp://HOST:PORT and --xpub tcp://HOST:PORT"
        )),
    }
}

/// Runs the proxy, a publisher or a subscriber.
pub async fn proxy(role: Role) -> Result<()> {
    match role {
        Role::Proxy(middle) => stand_between(&middle).await,
        Role::Publisher { ip, port, reports, patience } => {
            let (at, mut weather) = (endpoint::endpoint(&ip, port)?, reports.weather());
            let publish = async |socket: &mut _| publish_reports(socket, &reports, &mut weather).await;
            Ok(publish_through(&at, patience.into(), publish).await?.finish(LINGER).await?)
        }
        Role::Subscriber { wanted, port, samples } => subscribe(&wanted, port, samples).await,
    }
}

/// Publishes through the proxy at `at`, and goes on when a proxy that has gone is back. The last messages may still be in the outbound proxy.
pub async fn publish_through<S: Socket>(
    at: &str,
    patience: Duration,
    mut publish: impl AsyncFnMut(&mut S) -> Result<()>,
) -> Result<Outbound> {
    let mut socket = S::new();
    let mut outbound = outbound::connect(&mut socket, at, patience).await?;
    loop {
        say(&format!("publishing to {at}"));
        tokio::select! {
            done = publish(&mut socket) => return done.map(|()| outbound),
            () = outbound.ended() => say("the proxy has gone; it is waited for"),
        }
        outbound = connect_again(&mut socket, at).await;
    }
}

async fn stand_between(middle: &Middle) -> Result<()> {
    let (mut publishers, mut subscribers) = (XSubSocket::new(), XPubSocket::new());
    let xsub = endpoint::endpoint(&middle.xsub, middle.port.unwrap_or(PUBLISHERS))?;
    let xpub = endpoint::endpoint(&middle.xpub, middle.port.unwrap_or(SUBSCRIBERS))?;
    if middle.plain {
        let up = Inbound::open(&xsub, &mut publishers).await?;
        let inbound = Inbound::open(&xpub, &mut subscribers).await?;
        say(&format!("publishers to {}, subscribers to {} (plain)", up.address, inbound.address));
        return zeromq::proxy(publishers, subscribers, None).await.context("the crate's proxy has ended");
    }
    let up = Inbound::for_publishers(&xsub, &mut publishers).await?;
    let sent_away = Arc::new(|why| say(&format!("sent away: {why}")));
    let inbound = Inbound::for_subscribers(&xpub, &mut subscribers, sent_away).await?;
    say(&format!("publishers to {}, subscribers to {}", up.address, inbound.address));
    let drops = middle.drop.iter().map(|topic| Rule::Drop(topic.clone().into()));
    let mut inspector = Inspector::new(drops.chain(middle.rewrite.iter().cloned()).collect());
    let mut messages = 0;
    let told = |seen, inspector: &Inspector| {
        let is_publication = matches!(seen, Seen::Publication(..));
        messages += u64::from(is_publication);
        tell(seen, middle.poller);
        if is_publication && middle.inspect.is_some_and(|every| messages % every == 0) {
            table(inspector);
        }
    };
    match poll(&mut publishers, &mut subscribers, &mut inspector, told).await {}
}

fn tell(seen: Seen, poller: bool) {
    match seen {
        Seen::Publication(first, verdict) if poller => {
            let verdict = match verdict {
                Verdict::Passed => "",
                Verdict::Rewritten => " (rewritten)",
                Verdict::Dropped => " (dropped)",
            };
            say(&format!("publication \"{}\"{verdict}", first.escape_ascii()));
        }
        Seen::Subscription(subscription, news) if poller => {
            let news: Vec<String> = news.iter().map(ToString::to_string).collect();
            let up = if news.is_empty() { "nothing".to_string() } else { news.join(", ") };
            say(&format!("subscription {subscription}, upstream {up}"));
        }
        Seen::Publication(..) | Seen::Subscription(..) => {}
        Seen::Malformed(why) => say(&format!("passed over: {why}")),
        Seen::Broken(why) => say(&format!("a connection broke: {why}")),
    }
}

fn table(inspector: &Inspector) {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::TableStyle::new());
    table.set_header(["topic", "messages", "bytes", "dropped"]);
    for (topic, seen) in inspector.seen() {
        let topic = topic.escape_ascii().to_string();
        table.add_row([topic, seen.messages.to_string(), seen.bytes.to_string(), seen.dropped.to_string()]);
    }
    simnet::text::say(table);
}
