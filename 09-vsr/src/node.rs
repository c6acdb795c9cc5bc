//! A [`Process`] that is either a replica or a client. Provided code.

use crate::client::Client;
use crate::message::{Answer, Message, Operation, Request};
use crate::replica::{Replica, Status};
use crate::view::View;
use serde::{Deserialize, Serialize};
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Context, LogCell, LogRow, Names, NodeId, Observe, Process, StateMachine};

/// The handle through which a node sends messages, sets timers, accesses storage and reports outputs.
pub type Ctx<'a, S> = Context<'a, Node<S>>;

/// A node of a cluster that replicates the service `S`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node<S: StateMachine> {
    /// Stores the log and executes requests.
    Replica(Box<Replica<S>>),
    /// Sends a fixed list of requests.
    Client(Client<S>),
}

/// The timers of replicas and clients. A timer fires once each time it is set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// The primary sends its next heartbeat.
    Heartbeat,
    /// The primary or a view change has timed out, so the replica moves to the next view.
    ViewChange,
    /// A replica retransmits its view change, recovery or bootstrap messages.
    Resend,
    /// A `GetState` has timed out, so the replica may send another.
    Fetch,
    /// A replica retransmits `StartEpoch` to the new group.
    Epoch,
    /// A client retransmits its request to all replicas.
    Retry,
    /// A replica with an empty disk stops waiting for the remaining peers to report whether it has run
    /// before.
    FirstStart,
}

/// The results that nodes report to the outside.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Output<S: StateMachine> {
    /// A client has requested this operation.
    Asked(Operation<S>),
    /// A client has received this result.
    Answered(Answer<S>),
    /// A client has completed all its operations.
    Finished,
    /// A replica's status has become normal in this view.
    Entered(View),
    /// A replica with an empty disk has learned that it may have run before and lost its data, so it must
    /// rejoin in a new epoch.
    LostItsDisk,
    /// A server with an empty disk does not start yet, because this replica and possibly others have not replied.
    AwaitsReply(NodeId),
}

impl<S: StateMachine> Node<S> {
    /// Returns the replica, or `None` if this node is a client.
    pub fn replica(&self) -> Option<&Replica<S>> {
        match self {
            Node::Replica(replica) => Some(replica),
            Node::Client(_) => None,
        }
    }
}

impl<S: StateMachine> Process for Node<S> {
    type Message = Message<S>;
    type Timer = Timer;
    type Output = Output<S>;

    fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Replica(replica) => replica.start(ctx),
            Node::Client(client) => client.start(ctx),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Replica(replica) => replica.receive(from, message, ctx),
            Node::Client(client) => client.receive(message, ctx),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_, S>) {
        match self {
            Node::Replica(replica) => replica.alarm(&timer, ctx),
            Node::Client(client) => client.retry(ctx),
        }
    }

    fn show_record(record: &str, value: &[u8], _names: &[Name]) -> Option<String> {
        if record != "view" {
            return None;
        }
        // The stored record starts with the current view and the last normal view. The configuration after
        // them is not needed here.
        let (view, last_normal): (View, View) = postcard::from_bytes(value).ok()?;
        Some(format!("{view} last_normal={last_normal}"))
    }

    fn output_label(output: &Self::Output, _names: &Names) -> Option<String> {
        crate::labels::output(output)
    }
}

/// The part of a node's state that is visible to tests and in diagrams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Sight {
    /// The state of a replica.
    Replica {
        /// The replica's role or status, such as `primary`, `backup` or `recovering`.
        status: &'static str,
        /// The replica's current view.
        view: View,
        /// The op-number of the last request in its log.
        op: u64,
        /// The op-number of the last request that it has executed.
        commit: u64,
    },
    /// The state of a client.
    Client {
        /// The number of operations that have not completed.
        left: usize,
    },
}

impl<S: StateMachine> Observe for Node<S> {
    type View = Sight;

    fn view(&self) -> Sight {
        match self {
            Node::Replica(replica) => Sight::Replica {
                status: match replica.status {
                    Status::Normal if replica.is_primary() => "primary",
                    Status::Normal => "backup",
                    Status::ViewChange { .. } => "view change",
                    Status::Recovering { .. } => "recovering",
                    Status::Outside => "not in the group",
                    Status::Greeting { .. } => "new",
                    Status::Returning(_) => "returning",
                },
                view: replica.view,
                op: replica.log.op_number(),
                commit: replica.commit,
            },
            Node::Client(client) => Sight::Client { left: client.left() },
        }
    }

    fn protocol_state(&self, names: &Names) -> serde_json::Value {
        let mut state = serde_json::json!(self.view());
        if let Node::Replica(replica) = self {
            let requests = replica.log.requests_after(replica.log.start()).iter();
            state["log"] = requests.map(|request| request_label(request, names)).collect();
            state["last_normal"] = serde_json::json!(replica.last_normal);
            if replica.log.start() > 0 {
                state["checkpoint"] = replica.log.start().into();
            }
        }
        state
    }

    fn log_row(&self, names: &Names) -> Option<LogRow> {
        let replica = self.replica()?;
        let Sight::Replica { status, view, commit, .. } = self.view() else { return None };
        let legend = "c1.2 is request 2 of the client c1";
        let mut row = LogRow::new(legend, status, format!("view {view}"));
        row.compacted = replica.log.start();

        for (op, request) in (row.compacted + 1..).zip(replica.log.requests_after(row.compacted)) {
            let detail = format!("{:?}", request.operation);
            row.cells.push(Some(LogCell::new(request_label(request, names), detail, op <= commit)));
        }
        Some(row)
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        match self {
            Node::Replica(replica) => Some(format!(
                "{}; view {}, op-number {}, commit-number {}",
                awaited_by(replica, names),
                replica.view,
                replica.log.op_number(),
                replica.commit
            )),
            Node::Client(client) if client.left() > 0 => {
                Some(format!("the reply to its request {}", client.number))
            }
            Node::Client(_) => None,
        }
    }

    fn current_members(&self) -> Option<Vec<NodeId>> {
        let Node::Replica(replica) = self else { return None };
        Some(replica.configuration.replicas().to_vec())
    }
}

/// Describes what `replica` needs in order to make progress.
fn awaited_by<S: StateMachine>(replica: &Replica<S>, names: &Names) -> String {
    let quorum = replica.configuration.quorum();
    let primary = names.of(replica.configuration.primary(replica.view));
    match &replica.status {
        Status::ViewChange { started, .. } if started.len() + 1 < quorum => {
            format!("a quorum of {quorum} to join the view change, has itself and {}", names.list(started))
        }
        Status::ViewChange { known, .. } if replica.is_primary() => {
            format!("a quorum of {quorum} DoViewChange messages, has {}", names.list(known.keys()))
        }
        Status::ViewChange { .. } => format!("a StartView from {primary}"),
        Status::Recovering { responses, .. } => format!(
            "{}, including the log of the latest view's primary, has {}",
            plural(replica.configuration.failures() + 1, "RecoveryResponse"),
            names.list(responses.keys())
        ),
        Status::Normal if !replica.is_primary() => format!("a Prepare or Commit from {primary}"),
        Status::Normal if replica.commit < replica.log.op_number() => {
            format!("a quorum of {quorum} to acknowledge its log")
        }
        Status::Normal => "requests, as the primary".to_string(),
        Status::Greeting { answered } => format!("replies to its Greeting, has {}", names.list(answered)),
        Status::Returning(_) => "a new epoch in which to rejoin, because its disk is empty".to_string(),
        Status::Outside => "an epoch in which it is a member".to_string(),
    }
}

/// Identifies a request by its client and its request-number, as in `c1.2`.
fn request_label<S: StateMachine>(request: &Request<S>, names: &Names) -> String {
    // A simulated client's ID is its node ID.
    let client = match u32::try_from(request.client.0) {
        Ok(node) => names.of(NodeId(node)),
        Err(_) => request.client.0.to_string(),
    };
    format!("{client}.{}", request.number)
}
