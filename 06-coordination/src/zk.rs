//! The small client API on which the recipes are written. Given whole.
//!
//! A recipe is an ordinary function that asks and waits:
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
//! It runs in every world. Against a real server each call blocks until the answer is there ([`Remote`](crate::front::remote::Remote)). In a simulated world
//! no call may block: one without an answer yet ends the function with [`Stop::NotYet`], and when the answer has come the function is
//! called again from its beginning, with all answers so far ([`Client`](crate::client::Client)). So a recipe passes on each error that it does not
//! handle, and keeps nothing outside its own variables.

use crate::acl::Acl;
use crate::error::Error;
use crate::node::Output;
use crate::request::{Change, Event, Kind, Operation, Request, Response, SessionId, Stat, Zxid};
use std::time::Duration;

/// Why a recipe does not go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    /// It waits: for an answer, for an event, for a time. Pass it on.
    #[error("waits")]
    NotYet,
    /// A request has failed.
    #[error("{0}")]
    Error(#[from] Error),
}

/// The result of a recipe's functions.
pub type Step<T> = Result<T, Stop>;

/// A program of a [client](crate::client::Client), made of recipes. [`Program`](crate::workload::Program) has those of this lab's experiments.
pub trait Script: Clone {
    /// One round of the program, by the client of this name. Returns whether it was the last one. The next one begins anew, and may depend on `round` only.
    ///
    /// # Errors
    /// [`Stop::NotYet`], or what a recipe could not handle.
    fn run(&self, name: &str, round: u32, zk: &mut dyn Zk) -> Step<bool>;
}

/// A session, as a recipe sees it.
pub trait Zk {
    /// Sends a request and waits for its answer.
    ///
    /// # Errors
    /// The server's errors. [`Error::ConnectionLoss`] means that a write may have been carried out, or not; reads are repeated until
    /// they are answered.
    fn ask(&mut self, request: Request) -> Step<Response>;

    /// Waits until a watch on `path` fires. An event names the kind of change, not the new state: read again.
    ///
    /// # Errors
    /// None but [`Stop::NotYet`].
    fn wait_for(&mut self, path: &str) -> Step<Event>;

    /// Lets time pass.
    ///
    /// # Errors
    /// None but [`Stop::NotYet`].
    fn pause(&mut self, time: Duration) -> Step<()>;

    /// Emits an output of the program, once.
    fn tell(&mut self, output: Output);

    /// Writes to a storage service that a lock protects. That takes the write only if the token is as high as any before. The call awaits no answer.
    fn store(&mut self, token: Zxid);

    /// The session's id.
    fn session(&mut self) -> SessionId;
}

/// Several operations that happen together or not at all.
pub type Operations = Vec<Operation>;

impl dyn Zk + '_ {
    /// Creates a node that is open to all clients. Returns its path: a sequential one has a number at its end.
    ///
    /// # Errors
    /// [`Error::NodeExists`], [`Error::NoNode`] without the parent, and others.
    pub fn create(&mut self, path: &str, data: &[u8], kind: Kind, sequential: bool) -> Step<String> {
        match self.ask(Request::Write(Change::One(creation(path, data, kind, sequential))))? {
            Response::Created { path, .. } => Ok(path),
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Creates a persistent node and all above it, where they are missing.
    ///
    /// # Errors
    /// When the server refuses for another reason than that it exists.
    pub fn ensure(&mut self, path: &str) -> Step<()> {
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

    /// A node's data and numbers.
    ///
    /// # Errors
    /// [`Error::NoNode`] and others.
    pub fn get(&mut self, path: &str) -> Step<(Vec<u8>, Stat)> {
        self.data(path, false)
    }

    /// `get`, with a watch on the node.
    ///
    /// # Errors
    /// As `get`: then no watch is set.
    pub fn get_and_watch(&mut self, path: &str) -> Step<(Vec<u8>, Stat)> {
        self.data(path, true)
    }

    fn data(&mut self, path: &str, watch: bool) -> Step<(Vec<u8>, Stat)> {
        match self.ask(Request::GetData { path: path.to_string(), watch })? {
            Response::Data { data, stat } => Ok((data.unwrap_or_default(), stat)),
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// The numbers of a node, if it is there.
    ///
    /// # Errors
    /// The server's errors.
    pub fn exists(&mut self, path: &str) -> Step<Option<Stat>> {
        self.stat(path, false)
    }

    /// `exists`, with a watch on the node, also where there is none yet.
    ///
    /// # Errors
    /// As `exists`.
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

    /// The names of a node's children, sorted.
    ///
    /// # Errors
    /// [`Error::NoNode`] and others.
    pub fn children(&mut self, path: &str) -> Step<Vec<String>> {
        self.names(path, false)
    }

    /// `children`, with a watch on them.
    ///
    /// # Errors
    /// As `children`: then no watch is set.
    pub fn children_and_watch(&mut self, path: &str) -> Step<Vec<String>> {
        self.names(path, true)
    }

    fn names(&mut self, path: &str, watch: bool) -> Step<Vec<String>> {
        match self.ask(Request::GetChildren { path: path.to_string(), watch, with_stat: false })? {
            Response::Children { mut names, .. } => {
                // Other servers promise no order.
                names.sort();
                Ok(names)
            }
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Sets a node's data, if it has this version; -1 is any.
    ///
    /// # Errors
    /// [`Error::BadVersion`], [`Error::NoNode`] and others.
    pub fn set(&mut self, path: &str, data: &[u8], version: i32) -> Step<Stat> {
        let operation = Operation::SetData { path: path.to_string(), data: Some(data.to_vec()), version };
        match self.ask(Request::Write(Change::One(operation)))? {
            Response::Changed(stat) => Ok(stat),
            _ => Err(Error::Marshalling.into()),
        }
    }

    /// Deletes a node, if it is there. When the answer is lost, it asks again.
    ///
    /// # Errors
    /// [`Error::NotEmpty`] and others.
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

    /// Several operations that happen together or not at all.
    ///
    /// # Errors
    /// The error of the operation that failed.
    pub fn multi(&mut self, operations: Operations) -> Step<Vec<Response>> {
        let Response::Multi(results) = self.ask(Request::Write(Change::Multi(operations)))? else {
            return Err(Error::Marshalling.into());
        };
        let undone = |error: &Error| matches!(error, Error::RolledBack | Error::RuntimeInconsistency);
        match results.iter().filter_map(|result| result.as_ref().err()).find(|error| !undone(error)) {
            Some(error) => Err((*error).into()),
            None => Ok(results.into_iter().flatten().collect()),
        }
    }

    /// The transaction that created a node: it grows from each holder of a lock to the next.
    ///
    /// # Errors
    /// [`Error::NoNode`] and others.
    pub fn created_by(&mut self, path: &str) -> Step<Zxid> {
        Ok(self.exists(path)?.ok_or(Error::NoNode)?.czxid)
    }
}

/// The operation that creates a node that is open to all clients.
pub fn creation(path: &str, data: &[u8], kind: Kind, sequential: bool) -> Operation {
    let data = Some(data.to_vec());
    Operation::Create { path: path.to_string(), data, acl: Acl::open(), kind, sequential, with_stat: false }
}
