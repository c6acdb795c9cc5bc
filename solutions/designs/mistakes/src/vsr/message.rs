//! The messages of the paper, and the timers.

use super::log::{Checkpoint, Log};
use judge::{Command, Response};
use serde::{Deserialize, Serialize};
use simnet::NodeId;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    pub client: NodeId,
    pub number: u64,
    pub operation: Command,
}

/// A message with the view of its sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    pub view: u64,
    pub body: Body,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Body {
    Request(Request),
    Reply { number: u64, result: Response },
    Prepare { op: u64, request: Request, commit: u64 },
    PrepareOk { op: u64 },
    Commit { op: u64, commit: u64 },
    GetState { op: u64 },
    NewState { checkpoint: Option<Checkpoint>, first: u64, requests: Vec<Request> },
    StartViewChange,
    DoViewChange(Log),
    GetView,
    StartView(Log),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self.body {
            Body::Request(_) => "Request",
            Body::Reply { .. } => "Reply",
            Body::Prepare { .. } => "Prepare",
            Body::PrepareOk { .. } => "PrepareOk",
            Body::Commit { .. } => "Commit",
            Body::GetState { .. } => "GetState",
            Body::NewState { .. } => "NewState",
            Body::StartViewChange => "StartViewChange",
            Body::DoViewChange(_) => "DoViewChange",
            Body::GetView => "GetView",
            Body::StartView(_) => "StartView",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// The primary sends its next `Commit`.
    Commit,
    /// Any other replica starts a view change.
    ViewChange,
    /// A client sends its request to all replicas.
    Resend,
}
