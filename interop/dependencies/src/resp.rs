//! A server for Redis's `INCR` command, and a client that uses the `redis` crate.

use crate::store::Store;
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands, RedisResult};
use std::io::{Error, Result};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// Serves the counter under every key. Commands other than `INCRBY` are acknowledged and ignored.
pub async fn serve(listener: TcpListener, store: Store) -> Result<()> {
    loop {
        tokio::spawn(serve_connection(listener.accept().await?.0, store.clone()));
    }
}

async fn serve_connection(mut stream: TcpStream, store: Store) -> Result<()> {
    let (from, mut to) = stream.split();
    let mut lines = BufReader::new(from).lines();
    // A command is `*` and the number of its arguments, followed by 2 lines for each: a length and the text.
    while let Some(header) = lines.next_line().await? {
        let count: usize = header.trim_start_matches('*').parse().map_err(Error::other)?;
        let mut command = Vec::new();
        for _ in 0..2 * count {
            command.push(lines.next_line().await?.ok_or_else(|| Error::other("incomplete command"))?);
        }
        let reply = match command.get(1).map(String::as_str) {
            Some("INCRBY") => format!(":{}\r\n", store.increment().await?),
            _ => "+OK\r\n".to_owned(),
        };
        to.write_all(reply.as_bytes()).await?;
    }
    Ok(())
}

/// A client that keeps its connection, and reconnects after an error.
#[derive(Debug)]
pub struct Client {
    server: redis::Client,
    connection: Option<MultiplexedConnection>,
}

impl Client {
    /// Creates a client for a URL such as `redis://server`.
    pub fn new(url: &str) -> RedisResult<Self> {
        Ok(Client { server: redis::Client::open(url)?, connection: None })
    }

    /// Increments the counter, and returns the new count. After an error, it may or may not have been incremented.
    pub async fn increment(&mut self) -> RedisResult<u64> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.server.get_multiplexed_async_connection().await?,
        };
        let count = connection.incr("counter", 1).await?;
        self.connection = Some(connection);
        Ok(count)
    }
}
