//! The client API that recipes use. Provided code.
//!
//! A recipe is an ordinary function, written as if every call blocked:
//!
//! ```
//! use coordination::zk::{Step, Zk};
//!
//! fn configured(zk: &mut dyn Zk) -> Step<Vec<u8>> {
//!     loop {
//!         if zk.exists_and_watch("/config")?.is_some() {
//!             return Ok(zk.get("/config")?.0);
//!         }
//!         zk.wait_for("/config")?;
//!     }
//! }
//! ```
//!
//! Against a real server, each call does block until its reply arrives
//! ([`Remote`](crate::front::remote::Remote)). In the simulator nothing may block, so a call whose reply has
//! not arrived returns [`Stop::NotYet`]. When the reply arrives, the function is rerun from its beginning,
//! and its earlier calls return their recorded results ([`Client`](crate::client::Client)). A recipe must
//! therefore propagate every error that it does not handle, and keep no state outside its local variables.

use crate::acl::Acl;
use crate::error::Error;
use crate::node::Output;
use crate::request::{Change, Event, Kind, Operation, Request, Response, SessionId, Stat, Zxid};
use std::time::Duration;

/// The reason why a recipe returned early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    /// The recipe is blocked on a reply, a watch event or a pause. Always propagate this with `?`.
    #[error("the recipe is blocked")]
    NotYet,
    /// A request has failed.
    #[error(transparent)]
    Error(#[from] Error),
}

/// The return type of recipes and of the calls that they make.
pub type Step<T> = Result<T, Stop>;

/// A program for a [client](crate::client::Client), built from recipes. [`Program`](crate::workload::Program)
/// implements it for this lab's experiments.
pub trait Script: Clone {
    /// Runs one round of the program for the client `name`, and returns whether it was the last round. Rounds
    /// share no state: each depends only on `round` and on what it reads.
    ///
    /// # Errors
    /// [`Stop::NotYet`] if the program is blocked, or an error that a recipe did not handle.
    fn run(&self, name: &str, round: u32, zk: &mut dyn Zk) -> Step<bool>;
}

/// A client's handle to its session. Recipes mostly use the convenience methods on `dyn Zk`, such as `create`
/// and `get`.
pub trait Zk {
    /// Sends a request and waits for its reply.
    ///
    /// # Errors
    /// Any error from the server. [`Error::ConnectionLoss`] means that a write may or may not have been
    /// applied. Reads are retried automatically.
    fn ask(&mut self, request: Request) -> Step<Response>;

    /// Waits for a watch event on `path`. It does not set a watch, so set one first. The event does not
    /// contain the new state, and may stem from an older watch, so read the znode again afterward.
    ///
    /// # Errors
    /// [`Stop::NotYet`] in the simulator. A real session can also expire or lose its server.
    fn wait_for(&mut self, path: &str) -> Step<Event>;

    /// Sleeps for `time`.
    ///
    /// # Errors
    /// Fails only with [`Stop::NotYet`], which means that the simulated pause has not elapsed yet.
    fn pause(&mut self, time: Duration) -> Step<()>;

    /// Emits an output of the program. It is not emitted again when the program is rerun.
    fn tell(&mut self, output: Output);

    /// Sends a write with this fencing token to the [store](crate::store), without waiting for a reply.
    fn store(&mut self, token: Zxid);

    /// Returns the id of the current session.
    fn session(&mut self) -> SessionId;
}

/// The operations of a `multi`, which succeed or fail together.
pub type Operations = Vec<Operation>;

impl dyn Zk + '_ {
    /// Creates a znode with the open ACL, and returns its path, including the sequence number if it is
    /// sequential.
    ///
    /// # Errors
    /// [`Error::NodeExists`], [`Error::NoNode`] if the parent is missing, or [`Error::ConnectionLoss`], among
    /// others.
    pub fn create(&mut self, path: &str, data: &[u8], kind: Kind, sequential: bool) -> Step<String> {
        match self.ask(Request::Write(Change::One(creation(path, data, kind, sequential))))? {
            Response::Created { path, .. } => Ok(path),
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Creates `path` and its ancestors as persistent znodes, unless they exist. Retries after a lost reply.
    ///
    /// # Errors
    /// Any error from the server except [`Error::NodeExists`].
    pub fn ensure(&mut self, path: &str) -> Step<()> {
        // Each slash after the first ends the path of an ancestor: `/a/b` gives `/a`, and then `/a/b` itself.
        let ends = path.match_indices('/').map(|(slash, _)| slash).skip(1).chain([path.len()]);
        for end in ends {
            loop {
                match self.create(&path[..end], b"", Kind::Persistent, false) {
                    Ok(_) | Err(Stop::Error(Error::NodeExists)) => break,
                    Err(Stop::Error(Error::ConnectionLoss)) => {}
                    Err(stop) => return Err(stop),
                }
            }
        }
        Ok(())
    }

    /// Returns a znode's data and metadata.
    ///
    /// # Errors
    /// [`Error::NoNode`] or [`Error::NoAuth`].
    pub fn get(&mut self, path: &str) -> Step<(Vec<u8>, Stat)> {
        self.data(path, false)
    }

    /// Like `get`, but also sets a data watch in the same request.
    ///
    /// # Errors
    /// `NoNode` or `NoAuth`, as for `get`. A failed call sets no watch.
    pub fn get_and_watch(&mut self, path: &str) -> Step<(Vec<u8>, Stat)> {
        self.data(path, true)
    }

    fn data(&mut self, path: &str, watch: bool) -> Step<(Vec<u8>, Stat)> {
        match self.ask(Request::GetData { path: path.to_string(), watch })? {
            Response::Data { data, stat } => Ok((data.unwrap_or_default(), stat)),
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Returns a znode's metadata, or `None` if it does not exist.
    ///
    /// # Errors
    /// Any error from the server except [`Error::NoNode`].
    pub fn exists(&mut self, path: &str) -> Step<Option<Stat>> {
        self.stat(path, false)
    }

    /// Like `exists`, but also sets a data watch in the same request, even if the znode does not exist.
    ///
    /// If that znode is never created, the watch stays until the session ends. To wait for a deletion, prefer
    /// `get_and_watch`.
    ///
    /// # Errors
    /// Any error from the server except `NoNode`, as for `exists`.
    pub fn exists_and_watch(&mut self, path: &str) -> Step<Option<Stat>> {
        self.stat(path, true)
    }

    fn stat(&mut self, path: &str, watch: bool) -> Step<Option<Stat>> {
        match self.ask(Request::Exists { path: path.to_string(), watch }) {
            Ok(Response::Stat(stat)) => Ok(Some(stat)),
            Ok(_) => Err(Error::Marshalling.into()),
            Err(Stop::Error(Error::NoNode)) => Ok(None),
            Err(stop) => Err(stop),
        }
    }

    /// Returns the names of a znode's children, sorted lexicographically.
    ///
    /// # Errors
    /// [`Error::NoNode`] or [`Error::NoAuth`], among others.
    pub fn children(&mut self, path: &str) -> Step<Vec<String>> {
        self.names(path, false)
    }

    /// Like `children`, but also sets a child watch in the same request.
    ///
    /// # Errors
    /// `NoNode` or `NoAuth`, among others, as for `children`. A failed call sets no watch.
    pub fn children_and_watch(&mut self, path: &str) -> Step<Vec<String>> {
        self.names(path, true)
    }

    fn names(&mut self, path: &str, watch: bool) -> Step<Vec<String>> {
        match self.ask(Request::GetChildren { path: path.to_string(), watch, with_stat: false })? {
            Response::Children { mut names, .. } => {
                // A real ZooKeeper server returns the names in no particular order.
                names.sort();
                Ok(names)
            }
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Sets a znode's data if its version is `version`, or if `version` is -1. Returns the new metadata.
    ///
    /// # Errors
    /// [`Error::BadVersion`], [`Error::NoNode`] or [`Error::ConnectionLoss`], among others.
    pub fn set(&mut self, path: &str, data: &[u8], version: i32) -> Step<Stat> {
        let operation = Operation::SetData { path: path.to_string(), data: Some(data.to_vec()), version };
        match self.ask(Request::Write(Change::One(operation)))? {
            Response::Changed(stat) => Ok(stat),
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Deletes a znode regardless of its version. Succeeds if it does not exist, and retries after a lost
    /// reply.
    ///
    /// # Errors
    /// [`Error::NotEmpty`] or [`Error::NoAuth`], among others.
    pub fn delete(&mut self, path: &str) -> Step<()> {
        loop {
            let operation = Operation::Delete { path: path.to_string(), version: -1 };
            match self.ask(Request::Write(Change::One(operation))) {
                Ok(_) | Err(Stop::Error(Error::NoNode)) => return Ok(()),
                Err(Stop::Error(Error::ConnectionLoss)) => {}
                Err(stop) => return Err(stop),
            }
        }
    }

    /// Applies `operations` atomically, and returns their responses.
    ///
    /// # Errors
    /// The error of the operation that failed, or [`Error::ConnectionLoss`].
    pub fn multi(&mut self, operations: Operations) -> Step<Vec<Response>> {
        let Response::Multi(results) = self.ask(Request::Write(Change::Multi(operations)))? else {
            return Err(Error::Marshalling.into());
        };
        let mut responses = Vec::new();
        for result in results {
            match result {
                Ok(response) => responses.push(response),
                // These only mean that another operation has failed.
                Err(Error::RolledBack | Error::RuntimeInconsistency) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(responses)
    }

    /// Returns a znode's `czxid`, the id of the transaction that created it. Znodes that are created later
    /// have higher values, so it can serve as a fencing token.
    ///
    /// # Errors
    /// [`Error::NoNode`] or [`Error::NoAuth`].
    pub fn created_by(&mut self, path: &str) -> Step<Zxid> {
        Ok(self.exists(path)?.ok_or(Error::NoNode)?.czxid)
    }
}

/// Builds the operation that creates a znode with the open ACL, for use in a `multi`.
pub fn creation(path: &str, data: &[u8], kind: Kind, sequential: bool) -> Operation {
    let data = Some(data.to_vec());
    Operation::Create { path: path.to_string(), data, acl: Acl::open(), kind, sequential, with_stat: false }
}
