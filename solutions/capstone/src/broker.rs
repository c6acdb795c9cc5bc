//! The broker. It handles one request at a time, so a subscriber never sees a record that is not durable yet.

use crate::election::{Cluster, Term};
use crate::log::Log;
use crate::message::{Epoch, Record, Reply, Request};
use crate::replication::Replication;
use crate::socket::{Caller, Server};
use anyhow::Result;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};

/// How often the leader contacts its standby and its waiting subscribers, even if there is no new record.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);

/// A broker in either role.
pub struct Broker {
    server: Server,
    log: Log,
    /// The file that exists while this broker leads a cluster.
    leader_file: PathBuf,
}

/// A subscriber's request that has not been answered yet.
struct Fetch {
    caller: Caller,
    offset: usize,
}

impl Broker {
    /// Recovers the log in `data`, and listens on `address`.
    pub async fn open(address: &str, data: &Path) -> Result<Self> {
        let log = Log::open(data)?;
        let server = Server::bind(address).await?;
        Ok(Broker { server, log, leader_file: data.join("leader") })
    }

    /// Runs the only broker of a system.
    pub async fn run_alone(&mut self) -> Result<()> {
        self.lead(None).await
    }

    /// Runs one of two brokers, which is the standby whenever it is not the leader.
    pub async fn run_in(&mut self, cluster: Cluster) -> Result<()> {
        loop {
            let term = self.follow(cluster.clone()).await?;
            eprintln!("leading in epoch {}", term.epoch);
            self.log.set_epoch(term.epoch)?;
            let mut replication = Replication::new(term, cluster.peer.clone());

            fs::write(&self.leader_file, "")?;
            self.lead(Some(&mut replication)).await?;
            fs::remove_file(&self.leader_file)?;

            // Closing the session with ZooKeeper can block for seconds.
            spawn_blocking(move || drop(replication));
        }
    }

    /// Serves clients until this broker is fenced.
    async fn lead(&mut self, mut replication: Option<&mut Replication>) -> Result<()> {
        let mut heartbeat = interval(HEARTBEAT_INTERVAL);
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut waiting = Vec::new();

        loop {
            let publisher = tokio::select! {
                _ = heartbeat.tick() => None,
                (caller, request) = self.server.receive() => match request {
                    Request::Append(record) => {
                        self.log.append(vec![record])?;
                        Some(caller)
                    }
                    Request::Fetch { offset } if offset < self.log.len() => {
                        self.answer(Fetch { caller, offset }).await?;
                        continue;
                    }
                    Request::Fetch { offset } => {
                        waiting.push(Fetch { caller, offset });
                        continue;
                    }
                    Request::Copy { .. } => {
                        self.server.reply(caller, &Reply::Refused).await?;
                        continue;
                    }
                },
            };

            if let Some(replication) = &mut replication
                && let Err(error) = replication.commit(&self.log).await
            {
                // The waiting clients time out, and try the other broker.
                eprintln!("no longer leading: {error}");
                return Ok(());
            }

            if let Some(caller) = publisher {
                self.server.reply(caller, &Reply::Stored).await?;
            }
            for fetch in waiting.drain(..) {
                self.answer(fetch).await?;
            }
        }
    }

    async fn answer(&mut self, fetch: Fetch) -> Result<()> {
        self.server.reply(fetch.caller, &Reply::Records(self.log.read(fetch.offset))).await
    }

    /// Stores the leader's records until this broker is elected.
    async fn follow(&mut self, cluster: Cluster) -> Result<Term> {
        let mut election = spawn_blocking(move || Term::win(&cluster));
        loop {
            tokio::select! {
                term = &mut election => return Ok(term?),
                (caller, request) = self.server.receive() => {
                    let reply = match request {
                        Request::Copy { epoch, offset, records } => self.store_copy(epoch, offset, records)?,
                        Request::Append(_) | Request::Fetch { .. } => Reply::Refused,
                    };
                    self.server.reply(caller, &reply).await?;
                }
            }
        }
    }

    /// Stores records from the leader of `epoch`, unless there is a later leader or they would leave a gap.
    fn store_copy(&mut self, epoch: Epoch, offset: usize, records: Vec<Record>) -> Result<Reply> {
        if epoch > self.log.epoch() {
            // This log may end with records that the new leader lacks. Deleting it is safe, because the election has
            // removed this broker from the in-sync set, and the leader copies everything before it adds it again.
            self.log.reset(epoch)?;
        }
        if epoch < self.log.epoch() || offset > self.log.len() {
            return Ok(Reply::Refused);
        }
        self.log.append(records)?;
        Ok(Reply::Stored)
    }
}
