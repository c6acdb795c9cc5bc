//! The publisher and the subscriber. Each has one request in flight, which keeps its records in order.

use crate::message::{Record, Reply, Request};
use crate::socket::Connection;
use anyhow::{Result, bail};
use std::io::{Write, stdout};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader, stdin};
use tokio::time::sleep;
use zmq::endpoint::endpoint;

/// The pause before a failed request is sent to the next broker.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Appends each line of stdin to the log, and prints it once it is acknowledged.
pub async fn publish(name: String, brokers: Vec<String>) -> Result<()> {
    let mut client = Client::new(brokers)?;
    let mut lines = BufReader::new(stdin()).lines();
    let mut number = 0;
    while let Some(text) = lines.next_line().await? {
        number += 1;
        let record = Record { publisher: name.clone(), number, text: text.clone() };
        client.call(&Request::Append(record)).await;
        writeln!(stdout(), "{text}")?;
    }
    Ok(())
}

/// Prints the log. The subscriber keeps its own offset, so that it can continue at any broker.
pub async fn subscribe(brokers: Vec<String>) -> Result<()> {
    let mut client = Client::new(brokers)?;
    let mut offset = 0;
    loop {
        let records = match client.call(&Request::Fetch { offset }).await {
            Reply::Records(records) => records,
            other => bail!("expected records from the broker, got {other:?}"),
        };
        offset += records.len();
        for record in records {
            writeln!(stdout(), "{}", record.text)?;
        }
    }
}

/// Finds the leader by trying the brokers in turn: lab 01's Lazy Pirate, with several servers.
struct Client {
    /// The brokers' endpoints, beginning with the presumed leader's.
    brokers: Vec<String>,
    connection: Option<Connection>,
}

impl Client {
    /// Fails if an address is malformed, because no retry could then succeed.
    fn new(addresses: Vec<String>) -> Result<Self> {
        let brokers = addresses.iter().map(|address| endpoint(address, None)).collect::<Result<_, _>>()?;
        Ok(Client { brokers, connection: None })
    }

    /// Repeats `request` until a broker has performed it.
    async fn call(&mut self, request: &Request) -> Reply {
        loop {
            match self.call_once(request).await {
                Ok(reply) => return reply,
                Err(error) => eprintln!("retrying after a failure at {}: {error}", self.brokers[0]),
            }
            self.brokers.rotate_left(1);
            sleep(RETRY_DELAY).await;
        }
    }

    /// Sends `request` to the presumed leader, and keeps the connection only if that succeeds.
    async fn call_once(&mut self, request: &Request) -> Result<Reply> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::open(&self.brokers[0]).await?,
        };
        let reply = connection.call(request).await?;
        self.connection = Some(connection);
        Ok(reply)
    }
}
