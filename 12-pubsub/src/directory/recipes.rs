//! The directory's recipes for lab 06's coordination service. Provided code.
//!
//! | Znode | Contents |
//! |---|---|
//! | `/topics/humidity/3` | The record of node 3. It is ephemeral, so it ends with the node's session. |
//! | `/groups/1/…` | The lock of group 1. Its holder leads, and its fencing token is the epoch. |

use super::{BROKERS, Record};
use coordination::error::Error;
use coordination::node::Output;
use coordination::recipes::{group, lock};
use coordination::request::{Request, Response};
use coordination::zk::{Script, Step, Stop, Zk};
use simnet::trace::Name;

/// An operation that a coordination client runs as a script.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Job {
    /// Writes the node's record.
    Put(Record),
    /// Deletes the node's record.
    Withdraw(Record),
    /// Reads the records of a topic.
    Find(Name),
    /// Reads the records of the brokers, to learn the leader of this group.
    Follow(u32),
    /// Waits for the lock of this group.
    Lead(u32),
}

impl Script for Job {
    fn run(&self, _name: &str, _round: u32, zk: &mut dyn Zk) -> Step<bool> {
        match self {
            Job::Put(record) => put(zk, record)?,
            Job::Withdraw(record) => zk.delete(&path(record))?,
            Job::Find(topic) => find(zk, topic)?,
            Job::Follow(_) => find(zk, BROKERS)?,
            Job::Lead(group) => {
                let root = format!("/groups/{group}");
                zk.ensure(&root)?;
                let token = lock::lead(zk, &root)?.token;
                zk.tell(Output::Holds { token, shared: false });
            }
        }
        Ok(true)
    }
}

fn parent(topic: &str) -> String {
    format!("/topics/{topic}")
}

fn path(record: &Record) -> String {
    format!("{}/{}", parent(&record.topic), record.node.0)
}

/// Stores `record` in an ephemeral znode of the current session.
fn put(zk: &mut dyn Zk, record: &Record) -> Step<()> {
    let path = path(record);
    let data = record.text().into_bytes();
    let session = zk.session();
    match zk.get(&path) {
        Ok((old, stat)) if stat.ephemeral_owner == session => {
            if old != data {
                zk.set(&path, &data, stat.version)?;
            }
            return Ok(());
        }
        // Replace the znode of an earlier incarnation, which would disappear when that session expires.
        Ok(_) => zk.delete(&path)?,
        Err(Stop::Error(Error::NoNode)) => zk.ensure(&parent(&record.topic))?,
        Err(stop) => return Err(stop),
    }
    group::own(zk, &path, &data)
}

/// Outputs the records of `topic`, one per line.
fn find(zk: &mut dyn Zk, topic: &str) -> Step<()> {
    let parent = parent(topic);
    let names = match zk.children(&parent) {
        Err(Stop::Error(Error::NoNode)) => Vec::new(),
        names => names?,
    };
    let reads = names.iter().map(|name| Request::GetData { path: format!("{parent}/{name}"), watch: false });
    let mut lines = Vec::new();
    if !names.is_empty()
        && let Response::Multi(results) = zk.ask(Request::MultiRead(reads.collect()))?
    {
        // A read fails if its record has expired since the children were listed.
        for result in results {
            if let Ok(Response::Data { data: Some(data), .. }) = result {
                lines.push(String::from_utf8_lossy(&data).into_owned());
            }
        }
    }
    zk.tell(Output::Sees(lines.join("\n")));
    Ok(())
}
