//! The messages between replicas and clients, named as in the paper. Provided code.
//!
//! The paper's messages end with the sender's number *i*. Here, handlers receive the sender as `from`.

use crate::log::Log;
use crate::view::{Configuration, View};
use serde::{Deserialize, Serialize};
use simnet::parts::{Next, Part};
use simnet::{NodeId, StateMachine};
use std::collections::BTreeMap;

/// The *client-id*. A client that is a node uses its node ID, and an external client picks a random one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientId(pub u64);

/// A client's request, which is also the type of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Request<S: StateMachine> {
    /// The client that sent the request.
    pub client: ClientId,
    /// The *request-number*, which increases with each new request of this client.
    pub number: u64,
    /// The operation to execute.
    pub operation: Operation<S>,
}

impl<S: StateMachine> Request<S> {
    /// Returns the serialized size in bytes.
    pub fn size(&self) -> usize {
        postcard::serialized_size(self).expect("a request can always be serialized")
    }
}

/// Returns how many leading `requests` fit in `bytes`. The first one always counts, even if it is larger.
pub(crate) fn how_many_fit<'a, S: StateMachine>(
    requests: impl Iterator<Item = &'a Request<S>>,
    bytes: usize,
) -> usize {
    let mut count = 0;
    let mut size = 0;
    for request in requests {
        size += request.size();
        if count > 0 && size > bytes {
            break;
        }
        count += 1;
    }
    count
}

/// What a request asks for: a command to the service, or a reconfiguration.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Operation<S: StateMachine> {
    /// A command for the replicated state machine.
    Command(S::Command),
    /// Starts the next epoch with this configuration (§7).
    Reconfigure(Configuration),
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Answer<S: StateMachine> {
    /// The service's response to a command.
    Response(S::Response),
    /// The number of the epoch that a reconfiguration started.
    Epoch(u32),
    /// The request was executed, but its result has been evicted from the client table.
    Forgotten,
}

/// The messages of the protocol. The paper's come first, followed by this lab's additions.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<S: StateMachine> {
    /// From a client to the primary: requests an operation (§4.1).
    Request {
        /// The latest epoch that the client knows.
        epoch: u32,
        /// The client-id, request-number and operation.
        request: Request<S>,
    },
    /// From the primary to a client: the result of an executed request.
    Reply {
        /// The primary's view, from which the client derives where to send its next request.
        view: View,
        /// The client that sent the request.
        client: ClientId,
        /// The request-number of the request that this message answers.
        number: u64,
        /// The result of the operation.
        answer: Answer<S>,
    },
    /// From the primary to the backups: requests to append to their logs.
    Prepare {
        /// The primary's view.
        view: View,
        /// The op-number of the last entry of `requests`.
        op: u64,
        /// A batch of consecutive requests (§6.2).
        requests: Vec<Request<S>>,
        /// The primary's commit-number.
        commit: u64,
    },
    /// From a backup to the primary: acknowledges all operations up to `op`.
    PrepareOk {
        /// The only view in which this acknowledgment counts.
        view: View,
        /// The op-number of the last request in the backup's log.
        op: u64,
    },
    /// From the primary to the backups: a heartbeat that announces the commit-number.
    Commit {
        /// The primary's view.
        view: View,
        /// The primary's commit-number.
        commit: u64,
    },
    /// From a replica to all others: the sender has left its view, and wants `view` to start (§4.2).
    StartViewChange {
        /// The view to change to.
        view: View,
    },
    /// From a replica to the new primary: the sender's log, as a candidate for the new view's.
    DoViewChange {
        /// The view to change to.
        view: View,
        /// The last view in which the sender's status was normal.
        last_normal: View,
        /// A suffix of the sender's log that includes all its uncommitted requests.
        log: Log<S>,
        /// The sender's commit-number.
        commit: u64,
    },
    /// From the new primary to the backups: the view has started.
    StartView {
        /// The view that has started.
        view: View,
        /// A suffix of the log that the primary selected.
        log: Log<S>,
        /// The highest commit-number in the `DoViewChange` messages.
        commit: u64,
    },
    /// From a replica that is behind to another replica: requests the log after `op` (§5.2).
    GetState {
        /// The view whose log is requested. A replica in an earlier epoch sends its own view instead.
        view: View,
        /// The op-number up to which the sender's log is known to match the requested one.
        op: u64,
    },
    /// The reply to a `GetState`.
    NewState {
        /// The sender's view.
        view: View,
        /// The sender's log after the requested op-number.
        log: Log<S>,
        /// The sender's commit-number.
        commit: u64,
        /// Whether `view` has not started yet. If so, `log` has only committed operations.
        changing: bool,
    },
    /// From a restarted replica to all others: the sender has lost everything but its view (§4.3).
    Recovery {
        /// A unique number that distinguishes the responses to this recovery from earlier ones.
        nonce: u64,
        /// The latest view that the sender had joined before it crashed.
        view: View,
    },
    /// The reply to a `Recovery`, from a replica whose status is normal.
    RecoveryResponse {
        /// The sender's view.
        view: View,
        /// The nonce of the `Recovery` that this message answers.
        nonce: u64,
        /// The log and the commit-number, if the sender is the primary of `view`.
        state: Option<(Log<S>, u64)>,
    },
    /// To a replica of a new configuration: the epoch has started, so the receiver must fetch its state (§7).
    StartEpoch {
        /// View 0 of the new epoch.
        view: View,
    },
    /// Confirms that the sender has the state of the new epoch. It goes to the replica that announced the
    /// epoch or supplied the state.
    EpochStarted {
        /// A view of the new epoch.
        view: View,
    },
    /// From a replica to a client whose request has an outdated epoch.
    NewEpoch {
        /// The sender's view.
        view: View,
        /// The current configuration, to which the client must resend its request.
        configuration: Configuration,
    },
    /// From a replica with an empty disk to all others: asks whether it is new or has lost its data. The
    /// reply is also a `Greeting`. See [`first_start`](crate::first_start).
    Greeting {
        /// The incarnation ID of every replica that the sender knows, including its own. A replica picks this
        /// random ID whenever its disk is empty, so a changed ID reveals a lost disk.
        lives: BTreeMap<NodeId, u64>,
        /// Whether this message is a reply to another `Greeting`.
        answers: bool,
    },
    /// From an external client to a replica: checks that the replica is ready to join a new group. A replica
    /// that is still finding out whether it has lost its disk, or waiting to rejoin, does not reply.
    /// Servers also send it to each other, to find out whether a large message is still in transit.
    Ping {
        /// The client that wants the reply.
        client: ClientId,
    },
    /// The reply to a `Ping`.
    Pong {
        /// The client that sent the `Ping`.
        client: ClientId,
    },
    /// One chunk of a message that exceeds the maximum message size. A chunk without bytes only announces a
    /// large message.
    Part {
        /// Whether the chunk belongs to a `NewState` or `RecoveryResponse`. These use a separate stream, so
        /// that a view change cannot interrupt them.
        is_state: bool,
        /// The chunk's offset and bytes.
        part: Part,
    },
    /// Requests the next chunk of a long message.
    Next {
        /// Whether the long message is a `NewState` or `RecoveryResponse`, whose chunks use a separate
        /// stream, as in [`Message::Part`].
        is_state: bool,
        /// The message and the offset at which to continue.
        next: Next,
    },
}

impl<S: StateMachine> Message<S> {
    /// Returns whether this is a `NewState` or a `RecoveryResponse`, which may have the sender's whole state.
    pub(crate) fn is_state(&self) -> bool {
        matches!(self, Message::NewState { .. } | Message::RecoveryResponse { .. })
    }

    /// Returns the sender's or the requested view, or `None` for messages that are independent of views.
    pub fn view(&self) -> Option<View> {
        match self {
            Message::Prepare { view, .. }
            | Message::PrepareOk { view, .. }
            | Message::Commit { view, .. }
            | Message::StartViewChange { view }
            | Message::DoViewChange { view, .. }
            | Message::StartView { view, .. }
            | Message::GetState { view, .. }
            | Message::NewState { view, .. }
            | Message::Recovery { view, .. }
            | Message::RecoveryResponse { view, .. }
            | Message::StartEpoch { view }
            | Message::EpochStarted { view } => Some(*view),
            Message::Request { .. }
            | Message::Reply { .. }
            | Message::NewEpoch { .. }
            | Message::Greeting { .. }
            | Message::Ping { .. }
            | Message::Pong { .. }
            | Message::Part { .. }
            | Message::Next { .. } => None,
        }
    }
}

impl<S: StateMachine> simnet::Message for Message<S> {
    fn name(&self) -> &'static str {
        match self {
            Message::Request { .. } => "Request",
            Message::Reply { .. } => "Reply",
            Message::Prepare { .. } => "Prepare",
            Message::PrepareOk { .. } => "PrepareOk",
            Message::Commit { .. } => "Commit",
            Message::StartViewChange { .. } => "StartViewChange",
            Message::DoViewChange { .. } => "DoViewChange",
            Message::StartView { .. } => "StartView",
            Message::GetState { .. } => "GetState",
            Message::NewState { .. } => "NewState",
            Message::Recovery { .. } => "Recovery",
            Message::RecoveryResponse { .. } => "RecoveryResponse",
            Message::StartEpoch { .. } => "StartEpoch",
            Message::EpochStarted { .. } => "EpochStarted",
            Message::NewEpoch { .. } => "NewEpoch",
            Message::Greeting { .. } => "Greeting",
            Message::Ping { .. } => "Ping",
            Message::Pong { .. } => "Pong",
            Message::Part { .. } => "Part",
            Message::Next { .. } => "Next",
        }
    }

    /// Returns whether the message is held back until the sender's writes are synced. A `Commit` is not,
    /// because it makes no claim about the primary's own disk. This keeps the backups from mistaking a slow
    /// disk for a failed primary.
    fn waits_for_sync(&self) -> bool {
        !matches!(self, Message::Commit { .. })
    }

    fn label(&self, _names: &simnet::Names) -> Option<String> {
        crate::labels::message(self)
    }
}
