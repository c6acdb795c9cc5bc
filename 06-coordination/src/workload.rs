//! The programs that clients run in tests and experiments. They call your recipes. Provided code.

use crate::error::Error;
use crate::node::Output;
use crate::recipes::lock::{Access, lead, lock, unlock};
use crate::recipes::{barrier, group, original, queue};
use crate::request::{Change, Request};
use crate::zk::{Script, Step, Stop, Zk};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A client's workload.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Program {
    /// Creates an ephemeral znode with this path and data, watches and modifies it, and closes the session.
    /// Then checks in a new session that the znode is gone.
    Session(String, String),
    /// Enters a barrier of this size.
    Barrier(u32),
    /// Enters and then leaves a double barrier of this size.
    Together(u32),
    /// Enters the deliberately buggy barrier of `recipes::original`, with this many members.
    Original(u32),
    /// Creates the buggy barrier of `recipes::original` for this many members, and keeps its member count up
    /// to date.
    Driver(u32),
    /// Acquires the lock exclusively this many times, and writes to the store each time.
    Lock(u32),
    /// Acquires the lock in shared mode this many times.
    Read(u32),
    /// Adds this many items to the queue.
    Offer(u32),
    /// Consumes items from the queue forever.
    Take,
    /// Joins a group, and waits until it has this many members.
    Join(u32),
    /// Updates the znode `/config` until it has reached this version.
    Configure(u32),
    /// Watches the znode `/config` until it has reached this version.
    Follow(u32),
    /// Takes part in an election forever. Whenever it wins, it leads for this long, writes to the store, and resigns.
    Lead(Duration),
}

/// How long a client works while it holds a lock, inside a barrier, or between updates.
const WORK_TIME: Duration = Duration::from_millis(5);

impl Script for Program {
    /// Runs one round of the program, and returns whether the program has finished.
    fn run(&self, name: &str, round: u32, zk: &mut dyn Zk) -> Step<bool> {
        match self {
            Program::Session(path, data) => session(zk, path, data)?,
            Program::Barrier(size) => enter_barrier(zk, name, *size)?,
            Program::Together(size) => {
                enter_barrier(zk, name, *size)?;
                zk.pause(WORK_TIME)?;
                barrier::leave(zk, "/barrier", name)?;
                zk.tell(Output::Left);
            }
            Program::Original(size) => {
                zk.tell(Output::Arrived { of: *size });
                original::enter(zk, "/barrier", *size)?;
                zk.tell(Output::Passed);
            }
            Program::Driver(size) => original::drive(zk, "/barrier", *size)?,
            Program::Lock(_) => hold(zk, Access::Exclusive)?,
            Program::Read(_) => hold(zk, Access::Shared)?,
            Program::Offer(_) => offer_item(zk, format!("{name}.{round}"))?,
            Program::Take => take_item(zk, name)?,
            Program::Join(size) => join_group(zk, name, *size)?,
            // Only the znode's version shows whether this program has finished.
            Program::Configure(last_version) => return update_config(zk, *last_version),
            Program::Follow(last_version) => follow_config(zk, *last_version)?,
            Program::Lead(term) => lead_for(zk, *term)?,
        }
        Ok(self.is_last_round(round))
    }
}

impl Program {
    /// Returns the size of the barrier that this program enters, or 0 if it enters none.
    pub fn barrier_size(&self) -> u32 {
        match self {
            Program::Barrier(size) | Program::Together(size) | Program::Original(size) => *size,
            _ => 0,
        }
    }

    /// Returns whether the program ends after `round`, which counts from 0.
    fn is_last_round(&self, round: u32) -> bool {
        match self {
            Program::Lock(rounds) | Program::Read(rounds) | Program::Offer(rounds) => round + 1 >= *rounds,
            Program::Take | Program::Lead(_) => false,
            _ => true,
        }
    }
}

fn enter_barrier(zk: &mut dyn Zk, name: &str, size: u32) -> Step<()> {
    zk.ensure("/barrier")?;
    zk.tell(Output::Arrived { of: size });
    barrier::enter(zk, "/barrier", name, size)?;
    zk.tell(Output::Passed);
    Ok(())
}

fn offer_item(zk: &mut dyn Zk, item: String) -> Step<()> {
    zk.ensure("/queue")?;
    queue::offer(zk, "/queue", item.as_bytes())?;
    zk.tell(Output::Offered(item));
    Ok(())
}

fn take_item(zk: &mut dyn Zk, name: &str) -> Step<()> {
    zk.ensure("/queue")?;
    let item = queue::take(zk, "/queue", name)?;
    zk.tell(Output::Took(item.name.clone()));
    queue::done(zk, &item)?;
    Ok(())
}

/// Joins the group, and reports its members until there are `size` of them.
fn join_group(zk: &mut dyn Zk, name: &str, size: u32) -> Step<()> {
    zk.ensure("/group")?;
    group::join(zk, "/group", name)?;
    group::follow_members(zk, "/group", |zk, members| {
        zk.tell(Output::Sees(members.join(" ")));
        members.len() >= size as usize
    })?;
    Ok(())
}

/// Returns `true` if `/config` has reached `last_version`. Otherwise tries to update it once, and returns
/// `false`.
fn update_config(zk: &mut dyn Zk, last_version: u32) -> Step<bool> {
    zk.ensure("/config")?;
    let (_, stat) = zk.get("/config")?;
    if stat.version >= last_version as i32 {
        return Ok(true);
    }

    // The update is conditional on the version, so it is safe to retry after a lost reply.
    let data = (stat.version + 1).to_string();
    match zk.set("/config", data.as_bytes(), stat.version) {
        Ok(_) | Err(Stop::Error(Error::ConnectionLoss | Error::BadVersion)) => {}
        Err(stop) => return Err(stop),
    }
    zk.pause(WORK_TIME)?;
    Ok(false)
}

/// Reports the versions of `/config` until it has reached `last_version`.
fn follow_config(zk: &mut dyn Zk, last_version: u32) -> Step<()> {
    group::follow_data(zk, "/config", |zk, _, version| {
        zk.tell(Output::Version(version));
        version >= last_version as i32
    })
}

fn hold(zk: &mut dyn Zk, access: Access) -> Step<()> {
    zk.ensure("/lock")?;
    let held = lock(zk, "/lock", access)?;
    zk.tell(Output::Holds { token: held.token, shared: access == Access::Shared });
    zk.pause(WORK_TIME)?;
    if access == Access::Exclusive {
        zk.store(held.token);
    }
    zk.tell(Output::Releases { token: held.token });
    unlock(zk, &held)
}

/// Leads for one `term`. The contenders use the same queue as the other clients of the lock.
fn lead_for(zk: &mut dyn Zk, term: Duration) -> Step<()> {
    zk.ensure("/lock")?;
    let held = lead(zk, "/lock")?;
    zk.tell(Output::Holds { token: held.token, shared: false });
    zk.pause(term)?;
    zk.store(held.token);
    zk.tell(Output::Releases { token: held.token });
    unlock(zk, &held)
}

/// Returns the output that reports what a client has read.
fn saw(data: &[u8], version: i32) -> Output {
    Output::Sees(format!("{:?}, version {version}", String::from_utf8_lossy(data)))
}

fn session(zk: &mut dyn Zk, path: &str, value: &str) -> Step<()> {
    group::own(zk, path, value.as_bytes())?;
    let (data, stat) = zk.get_and_watch(path)?;
    zk.tell(saw(&data, stat.version));

    loop {
        match zk.set(path, format!("{value}2").as_bytes(), -1) {
            Ok(_) => break,
            Err(Stop::Error(Error::ConnectionLoss)) => {}
            Err(stop) => return Err(stop),
        }
    }
    zk.wait_for(path)?;
    let (data, stat) = zk.get(path)?;
    zk.tell(saw(&data, stat.version));

    match zk.ask(Request::Write(Change::CloseSession)) {
        Ok(_) | Err(Stop::Error(Error::ConnectionLoss)) => {}
        Err(stop) => return Err(stop),
    }
    let gone = zk.exists(path)?.is_none();
    zk.tell(Output::Sees(format!("{path} {}", if gone { "is gone" } else { "is still there" })));
    Ok(())
}
