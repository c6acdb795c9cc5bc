//! A solution to the capstone: a durable publish/subscribe log with one standby.
//!
//! Clients send requests to the leading broker, and retry them at the other broker until one succeeds. The leader
//! acknowledges a record once every broker that may succeed it has the record on disk.
//!
//! | module | contents |
//! |---|---|
//! | [`message`] | the requests and replies |
//! | [`socket`] | the REQ and ROUTER sockets that carry them |
//! | [`client`] | the publisher and the subscriber |
//! | [`log`] | the records on disk |
//! | [`broker`] | what a broker does as the leader and as the standby |
//! | [`election`] | the leader's election and its fence, in ZooKeeper (milestone 4) |
//! | [`replication`] | the leader's copying to the standby (milestone 4) |
//!
//! The log has one topic, fits in memory, and is never compacted.

mod broker;
mod client;
mod election;
mod log;
mod message;
mod replication;
mod socket;

use anyhow::Result;
use broker::Broker;
use clap::Parser;
use election::Cluster;
use std::path::PathBuf;

/// A durable publish/subscribe log
#[derive(Parser)]
#[command(name = "minilog")]
enum Command {
    /// Store records, and serve them while this broker is the leader
    Broker {
        /// The address to listen on
        #[arg(long, value_name = "IP:PORT")]
        address: String,
        /// The directory for the log
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// The address of the ZooKeeper server
        #[arg(long, value_name = "IP:PORT", requires = "peer")]
        zookeeper: Option<String>,
        /// The other broker's --address
        #[arg(long, value_name = "IP:PORT", requires = "zookeeper")]
        peer: Option<String>,
    },
    /// Append each line of stdin to the log, and print it once it is acknowledged
    Publish {
        /// A name that no other publisher has used
        #[arg(long)]
        name: String,
        /// The addresses of the brokers
        #[arg(required = true)]
        brokers: Vec<String>,
    },
    /// Print the log from its beginning, and then each new record
    Subscribe {
        /// The addresses of the brokers
        #[arg(required = true)]
        brokers: Vec<String>,
    },
}

#[tokio::main]
async fn main() {
    if let Err(error) = run(Command::parse()).await {
        eprintln!("error: {error:#}");
        // Returning would wait for the threads that block on stdin or on ZooKeeper.
        std::process::exit(1);
    }
}

async fn run(command: Command) -> Result<()> {
    match command {
        Command::Broker { address, data, zookeeper, peer } => {
            let mut broker = Broker::open(&address, &data).await?;
            match (zookeeper, peer) {
                (Some(zookeeper), Some(peer)) => {
                    broker.run_in(Cluster { zookeeper, me: address, peer }).await
                }
                _ => broker.run_alone().await,
            }
        }
        Command::Publish { name, brokers } => client::publish(name, brokers).await,
        Command::Subscribe { brokers } => client::subscribe(brokers).await,
    }
}
