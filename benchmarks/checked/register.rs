//! A register that uses single-decree Paxos, written for stateright's actor layer and modeled on its example.
//!
//! Each server is both a proposer and an acceptor. A client writes to one server, waits for the reply, and
//! then reads from another.

use stateright::Expectation;
use stateright::actor::register::{RegisterActor, RegisterMsg};
use stateright::actor::{Actor, ActorModel, Id, Network, Out, majority, model_peers};
use stateright::semantics::LinearizabilityTester;
use stateright::semantics::register::Register;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The value that the register stores.
type Value = char;
/// A round number and the server that proposes in it.
type Ballot = (u32, Id);
/// A request ID, the client that sent the request, and the value to write.
type Write = (u64, Id, Value);
type Vote = Option<(Ballot, Write)>;

/// A message between servers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PaxosMessage {
    Prepare(Ballot),
    Promise(Ballot, Vote),
    Accept(Ballot, Write),
    Accepted(Ballot),
    Chosen(Ballot, Write),
}

/// The state of one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServerState {
    promised: Ballot,
    vote: Vote,
    is_chosen: bool,
    /// The write that this server proposes, once a client has requested one.
    proposal: Option<Write>,
    promises: BTreeMap<Id, Vote>,
    acceptances: BTreeSet<Id>,
}

/// The actor that implements a server.
#[derive(Clone)]
pub struct Server {
    others: Vec<Id>,
}

impl Server {
    fn majority(&self) -> usize {
        majority(self.others.len() + 1)
    }

    fn broadcast(&self, message: PaxosMessage, out: &mut Out<Self>) {
        out.broadcast(&self.others, &RegisterMsg::Internal(message));
    }
}

impl Actor for Server {
    type Msg = RegisterMsg<u64, Value, PaxosMessage>;
    type State = ServerState;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, _id: Id, _storage: &Option<()>, _out: &mut Out<Self>) -> ServerState {
        ServerState {
            promised: (0, Id::from(0)),
            vote: None,
            is_chosen: false,
            proposal: None,
            promises: BTreeMap::new(),
            acceptances: BTreeSet::new(),
        }
    }

    fn on_msg(
        &self,
        id: Id,
        state: &mut Cow<'_, ServerState>,
        from: Id,
        message: Self::Msg,
        out: &mut Out<Self>,
    ) {
        match message {
            RegisterMsg::Get(request) => {
                if let (true, Some((_, (_, _, value)))) = (state.is_chosen, state.vote) {
                    out.send(from, RegisterMsg::GetOk(request, value));
                }
            }
            _ if state.is_chosen => {}
            RegisterMsg::Put(request, value) if state.proposal.is_none() => {
                let server = state.to_mut();
                server.proposal = Some((request, from, value));
                // The proposer counts its own promise.
                server.promised = (server.promised.0 + 1, id);
                server.promises = BTreeMap::from([(id, server.vote)]);
                self.broadcast(PaxosMessage::Prepare(server.promised), out);
            }
            RegisterMsg::Internal(PaxosMessage::Prepare(ballot)) if ballot > state.promised => {
                state.to_mut().promised = ballot;
                out.send(from, RegisterMsg::Internal(PaxosMessage::Promise(ballot, state.vote)));
            }
            RegisterMsg::Internal(PaxosMessage::Promise(ballot, vote)) if ballot == state.promised => {
                let server = state.to_mut();
                server.promises.insert(from, vote);
                if server.promises.len() == self.majority() {
                    let highest = server.promises.values().flatten().max();
                    let write = highest.map(|(_, write)| *write).or(server.proposal);
                    let write = write.expect("a server starts a ballot only for a proposal");
                    server.proposal = Some(write);
                    server.vote = Some((ballot, write));
                    server.acceptances.insert(id);
                    self.broadcast(PaxosMessage::Accept(ballot, write), out);
                }
            }
            RegisterMsg::Internal(PaxosMessage::Accept(ballot, write)) if ballot >= state.promised => {
                let server = state.to_mut();
                server.promised = ballot;
                server.vote = Some((ballot, write));
                out.send(from, RegisterMsg::Internal(PaxosMessage::Accepted(ballot)));
            }
            RegisterMsg::Internal(PaxosMessage::Accepted(ballot)) if ballot == state.promised => {
                let server = state.to_mut();
                server.acceptances.insert(from);
                if let (true, Some(write)) = (server.acceptances.len() == self.majority(), server.proposal) {
                    server.is_chosen = true;
                    self.broadcast(PaxosMessage::Chosen(ballot, write), out);
                    out.send(write.1, RegisterMsg::PutOk(write.0));
                }
            }
            RegisterMsg::Internal(PaxosMessage::Chosen(ballot, write)) => {
                let server = state.to_mut();
                server.promised = ballot;
                server.vote = Some((ballot, write));
                server.is_chosen = true;
            }
            _ => {}
        }
    }
}

/// The clients' history, which is checked for linearizability in every state.
pub type History = LinearizabilityTester<Id, Register<Value>>;

/// Builds the model. The network delivers each message at most once, in any order.
pub fn model(servers: usize, clients: usize) -> ActorModel<RegisterActor<Server>, (), History> {
    ActorModel::new((), LinearizabilityTester::new(Register(Value::default())))
        .actors(
            (0..servers).map(|index| RegisterActor::Server(Server { others: model_peers(index, servers) })),
        )
        .actors((0..clients).map(|_| RegisterActor::Client { put_count: 1, server_count: servers }))
        .init_network(Network::new_unordered_nonduplicating([]))
        .property(Expectation::Always, "linearizable", |_, state| {
            state.history.serialized_history().is_some()
        })
        .property(Expectation::Sometimes, "a value is read", |_, state| {
            let mut messages = state.network.iter_deliverable();
            messages
                .any(|sent| matches!(sent.msg, RegisterMsg::GetOk(_, value) if *value != Value::default()))
        })
        .record_msg_in(RegisterMsg::record_returns)
        .record_msg_out(RegisterMsg::record_invocations)
}
