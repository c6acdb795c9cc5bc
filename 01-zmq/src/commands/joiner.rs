//! `zmq joiner`: the slow joiner problem, and the handshake that solves it. Provided code.

use super::options::{Listen, Timeout};
use super::terminal::print_line;
use anyhow::Result;
use clap::Subcommand;
use simnet::lab::waiting;
use simnet::text::plural;
use std::pin::pin;
use std::time::Duration;
use zmq::joiner::at_once;
use zmq::joiner::publisher::Publisher;
use zmq::joiner::subscriber::Subscriber;

/// The publisher's default port.
const PORT: u16 = 5556;

/// The programs of `zmq joiner`.
#[derive(Subcommand)]
pub enum Role {
    /// Count the messages that are lost at startup, without and with the handshake.
    Show {
        /// How many times to start a publisher and a subscriber.
        #[arg(short, long, default_value_t = 100)]
        start_ups: u64,
        /// The number of messages to publish after each startup.
        #[arg(short, long, default_value_t = 10)]
        messages: u64,
        #[command(flatten)]
        timeout: Timeout,
    },
    /// Run a publisher that waits for its subscribers before it publishes.
    Publisher {
        #[command(flatten)]
        listen: Listen,
        /// The number of subscribers to wait for.
        #[arg(short = 'n', long, default_value_t = 1)]
        subscribers: usize,
        /// The number of messages to publish.
        #[arg(short, long, default_value_t = 10)]
        messages: u64,
        /// The timeout for each wait.
        #[arg(long, default_value = "60s")]
        timeout: simnet::delay::Micros,
    },
    /// Run a subscriber that waits until the publisher confirms its subscription.
    Subscriber {
        /// The publisher: `host:port`, `tcp://host:port` or `ipc://path`.
        #[arg(short = 'u', long, default_value = "127.0.0.1:5556")]
        url: String,
        /// The number of messages to receive.
        #[arg(short, long, default_value_t = 10)]
        messages: u64,
        #[command(flatten)]
        timeout: Timeout,
    },
}

/// Runs the comparison, a publisher or a subscriber.
pub async fn joiner(role: Role) -> Result<()> {
    match role {
        Role::Show { start_ups, messages, timeout: Timeout { timeout } } => {
            compare_start_ups(start_ups, messages, timeout.into()).await?;
        }
        Role::Publisher { listen, subscribers, messages, timeout } => {
            let mut publisher = Publisher::bind(&listen.endpoint(PORT), timeout.into())
                .await
                .map_err(|error| listen.explain(error))?;
            print_line(&format!("listening on {}", publisher.endpoint));
            let wait =
                format!("{} (-n); next: start `zmq joiner subscriber`", plural(subscribers, "subscriber"));
            waiting::explain(wait, publisher.wait_for(subscribers)).await?;
            print_line(&format!("{} joined", publisher.joined()));
            for number in 1..=messages {
                publisher.publish(message(number)).await?;
            }
            publisher.close().await?;
            print_line(&format!("published {messages} messages"));
        }
        Role::Subscriber { url, messages, timeout: Timeout { timeout } } => {
            let mut subscriber = Subscriber::join(&url, &["number".to_string()], timeout.into()).await?;
            print_line("joined");
            let mut stdout_closed = pin!(waiting::stdout_closed());
            for _ in 0..messages {
                tokio::select! {
                    frames = subscriber.recv() => print_line(&String::from_utf8_lossy(&frames?.concat())),
                    () = &mut stdout_closed => break,
                }
            }
        }
    }
    Ok(())
}

/// Prints how many messages are lost in `start_ups` startups, first without and then with the handshake.
async fn compare_start_ups(start_ups: u64, messages: u64, timeout: Duration) -> Result<()> {
    let sent = start_ups * messages;
    for (label, has_handshake) in [("without a handshake", false), ("with the handshake ", true)] {
        let mut first_arrivals = 0_u64;
        let mut lost = sent;
        for _ in 0..start_ups {
            let received = if has_handshake {
                start_up_with_handshake(messages, timeout).await?
            } else {
                at_once::start_up(messages, timeout).await?
            };
            if received.first() == Some(&1) {
                first_arrivals += 1;
            }
            lost -= received.len() as u64;
        }
        print_line(&format!(
            "{label}: {lost} of {sent} messages lost; the first arrived in {first_arrivals} of {start_ups} startups"
        ));
    }
    Ok(())
}

fn message(number: u64) -> Vec<Vec<u8>> {
    vec![format!("number {number}").into_bytes()]
}

/// Starts a publisher and a subscriber, and publishes the numbers 1 to `count` once the subscription is
/// confirmed. Returns the numbers received. [`at_once::start_up`] does this without the confirmation.
async fn start_up_with_handshake(count: u64, timeout: Duration) -> Result<Vec<u64>> {
    let mut publisher = Publisher::bind("tcp://127.0.0.1:0", timeout).await?;
    let endpoint = publisher.endpoint.clone();
    // The empty prefix matches every message.
    let topics = [String::new()];
    let (joined, waited) = tokio::join!(Subscriber::join(&endpoint, &topics, timeout), publisher.wait_for(1));
    let mut subscriber = joined?;
    waited?;

    for number in 1..=count {
        publisher.publish(message(number)).await?;
    }
    let mut got = Vec::new();
    for number in 1..=count {
        if subscriber.recv().await? == message(number) {
            got.push(number);
        }
    }
    Ok(got)
}
