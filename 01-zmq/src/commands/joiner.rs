//! Show how a slow joiner loses messages, and how a confirmed subscription does not: `show`, `publisher`, `subscriber`.

use super::options::{Listen, Patience};
use super::terminal::say;
use anyhow::Result;
use clap::Subcommand;
use std::time::Duration;
use zmq::joiner::at_once;
use zmq::joiner::publisher::Publisher;
use zmq::joiner::subscriber::Subscriber;

/// The port of the publisher.
const PORT: u16 = 5556;

/// The programs of `zmq joiner`.
#[derive(Subcommand)]
pub enum Role {
    /// Starts many publishers and subscribers, both ways, and counts the lost messages.
    Show {
        /// How many start-ups.
        #[arg(short, long, default_value_t = 100)]
        start_ups: u64,
        /// How many messages each time.
        #[arg(short, long, default_value_t = 10)]
        messages: u64,
        #[command(flatten)]
        patience: Patience,
    },
    /// A publisher that waits for its subscribers.
    Publisher {
        #[command(flatten)]
        listen: Listen,
        /// How many subscribers to wait for.
        #[arg(short = 'n', long, default_value_t = 1)]
        subscribers: usize,
        /// How many messages.
        #[arg(short, long, default_value_t = 10)]
        messages: u64,
        /// The longest time for any wait.
        #[arg(long, default_value = "60s")]
        patience: simnet::delay::Micros,
    },
    /// A subscriber that begins when the publisher knows it.
    Subscriber {
        /// The publisher: `host:port`, `tcp://host:port` or `ipc://path`.
        #[arg(short = 'u', long, default_value = "127.0.0.1:5556")]
        url: String,
        /// How many messages to receive.
        #[arg(short, long, default_value_t = 10)]
        messages: u64,
        #[command(flatten)]
        patience: Patience,
    },
}

/// Runs the show, a publisher or a subscriber.
pub async fn joiner(role: Role) -> Result<()> {
    match role {
        Role::Show { start_ups, messages, patience: Patience { patience } } => {
            let (sent, patience) = (start_ups * messages, patience.into());
            for (way, is_confirmed) in [("published at once  ", false), ("after the handshake", true)] {
                let (mut first, mut lost) = (0, sent);
                for _ in 0..start_ups {
                    let got = if is_confirmed {
                        confirmed(messages, patience).await?
                    } else {
                        at_once::start_up(messages, patience).await?
                    };
                    first += u64::from(got.first() == Some(&1));
                    lost -= got.len() as u64;
                }
                say(&format!(
                    "{way}: {lost} of {sent} messages lost, the first came in {first} of {start_ups} start-ups"
                ));
            }
        }
        Role::Publisher { listen, subscribers, messages, patience } => {
            let mut publisher = Publisher::bind(&listen.endpoint(PORT), patience.into()).await?;
            say(&format!("listening on {}", publisher.endpoint));
            publisher.wait_for(subscribers).await?;
            say(&format!("{} joined", publisher.joined()));
            for number in 1..=messages {
                publisher.publish(message(number)).await?;
            }
            publisher.close().await?;
            say(&format!("published {messages} messages"));
        }
        Role::Subscriber { url, messages, patience: Patience { patience } } => {
            let mut subscriber = Subscriber::join(&url, &["number".to_string()], patience.into()).await?;
            say("joined");
            for _ in 0..messages {
                say(&String::from_utf8_lossy(&subscriber.recv().await?.concat()));
            }
        }
    }
    Ok(())
}

fn message(number: u64) -> Vec<Vec<u8>> {
    vec![format!("number {number}").into_bytes()]
}

/// As [`at_once::start_up`], but the publisher begins after the handshake.
async fn confirmed(count: u64, patience: Duration) -> Result<Vec<u64>> {
    let mut publisher = Publisher::bind("tcp://127.0.0.1:0", patience).await?;
    let (endpoint, topics) = (publisher.endpoint.clone(), [String::new()]);
    let (joined, waited) =
        tokio::join!(Subscriber::join(&endpoint, &topics, patience), publisher.wait_for(1));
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
