//! The leader's side of replication: it keeps the standby in sync, or else out of the in-sync set.

use crate::election::Term;
use crate::log::Log;
use crate::message::{Epoch, Request};
use crate::socket::Connection;
use anyhow::Result;
use std::time::Duration;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::sleep;

/// The pause after a failed attempt to connect to the standby.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The state of one leader.
pub struct Replication {
    term: Term,
    peer: String,
    /// The standby, while it is in the in-sync set.
    standby: Option<Standby>,
    /// The task that connects to an absent standby, so that the clients need not wait for that.
    connecting: JoinSet<Connection>,
}

struct Standby {
    connection: Connection,
    /// The number of records that the standby has on disk.
    copied: usize,
}

impl Replication {
    /// Starts a term, in which the broker at `peer` is not in sync yet.
    pub fn new(term: Term, peer: String) -> Self {
        let mut connecting = JoinSet::new();
        connecting.spawn(connect(peer.clone()));
        Replication { term, peer, standby: None, connecting }
    }

    /// Returns once every member of the in-sync set has all of `log`.
    ///
    /// Fails if this broker is **fenced**: it needs to change the set, and cannot, so another broker may be leading.
    pub async fn commit(&mut self, log: &Log) -> Result<()> {
        if let Some(standby) = &mut self.standby {
            if let Err(error) = standby.copy(log, self.term.epoch).await {
                eprintln!("removing the standby: {error}");
                block_in_place(|| self.term.remove_standby())?;
                self.standby = None;
                self.connecting.spawn(connect(self.peer.clone()));
            }
        } else if let Some(connection) = self.connecting.try_join_next() {
            self.catch_up(Standby { connection: connection?, copied: 0 }, log).await?;
        }
        Ok(())
    }

    /// Copies the whole log to a standby that has just connected, and then adds it to the in-sync set.
    async fn catch_up(&mut self, mut standby: Standby, log: &Log) -> Result<()> {
        if standby.copy(log, self.term.epoch).await.is_ok() {
            block_in_place(|| self.term.add_standby())?;
            eprintln!("the standby is in sync");
            self.standby = Some(standby);
        } else {
            self.connecting.spawn(connect(self.peer.clone()));
        }
        Ok(())
    }
}

impl Standby {
    /// Sends the records that the standby lacks. An empty batch is a heartbeat, which a later leader refuses.
    async fn copy(&mut self, log: &Log, epoch: Epoch) -> Result<()> {
        loop {
            let records = log.read(self.copied);
            let count = records.len();
            self.connection.call(&Request::Copy { epoch, offset: self.copied, records }).await?;
            self.copied += count;
            if self.copied == log.len() {
                return Ok(());
            }
        }
    }
}

/// Waits until the broker at `peer` accepts a connection.
async fn connect(peer: String) -> Connection {
    loop {
        if let Ok(connection) = Connection::open(&peer).await {
            return connection;
        }
        sleep(RETRY_DELAY).await;
    }
}
