//! The election, and the **in-sync set**: a znode that lists the brokers that have every acknowledged record.
//!
//! Only a member of the set may lead. Every change to the set is a compare-and-set, and every election changes it.
//! An old leader therefore cannot remove its successor from the set, which it would need to acknowledge a record alone.

use crate::message::Epoch;
use anyhow::{Result, ensure};
use coordination::front::remote::Remote;
use coordination::recipes::lock;
use coordination::zk::Zk;
use std::thread::sleep;
use std::time::Duration;

const ELECTION: &str = "/minilog/election";
const IN_SYNC: &str = "/minilog/in-sync";
/// The standby takes over this long after the leader's last contact with ZooKeeper.
const SESSION_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a failed attempt to be elected.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The addresses of the servers. A broker's address is also its name in the in-sync set.
#[derive(Clone)]
pub struct Cluster {
    /// The ZooKeeper server.
    pub zookeeper: String,
    /// This broker.
    pub me: String,
    /// The other broker.
    pub peer: String,
}

/// One period of leadership. Dropping it closes the session, which releases the lock. All methods block.
pub struct Term {
    /// The version that the election gave the in-sync set.
    pub epoch: Epoch,
    /// The version that this leader gave it last.
    version: i32,
    session: Remote,
    cluster: Cluster,
}

impl Term {
    /// Waits until this broker holds the lock, and is the only member of the in-sync set.
    pub fn win(cluster: &Cluster) -> Term {
        loop {
            match Term::contend(cluster) {
                Ok(term) => return term,
                Err(error) => eprintln!("not elected: {error}"),
            }
            sleep(RETRY_DELAY);
        }
    }

    fn contend(cluster: &Cluster) -> Result<Term> {
        let mut session = Remote::connect(&cluster.zookeeper, SESSION_TIMEOUT, |_| {})?;
        let zk: &mut dyn Zk = &mut session;
        zk.ensure(ELECTION)?;
        zk.ensure(IN_SYNC)?;
        lock::lead(zk, ELECTION)?;

        let (members, stat) = zk.get(IN_SYNC)?;
        let members = String::from_utf8(members)?;
        let is_in_sync = members.is_empty() || members.split(' ').any(|member| member == cluster.me);
        ensure!(is_in_sync, "only {members} has every acknowledged record");

        let version = zk.set(IN_SYNC, cluster.me.as_bytes(), stat.version)?.version;
        Ok(Term { epoch: version, version, session, cluster: cluster.clone() })
    }

    /// Adds the other broker to the in-sync set. After an error, this broker must stop leading.
    pub fn add_standby(&mut self) -> Result<()> {
        self.set_members(format!("{} {}", self.cluster.me, self.cluster.peer))
    }

    /// Removes the other broker from the in-sync set. After an error, this broker must stop leading.
    pub fn remove_standby(&mut self) -> Result<()> {
        self.set_members(self.cluster.me.clone())
    }

    fn set_members(&mut self, members: String) -> Result<()> {
        let zk: &mut dyn Zk = &mut self.session;
        self.version = zk.set(IN_SYNC, members.as_bytes(), self.version)?.version;
        Ok(())
    }
}
