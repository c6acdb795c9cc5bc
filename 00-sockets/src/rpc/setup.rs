//! Describes a run to [`simnet::lab`]: the nodes, their workload and the possible faults. Provided code.

use super::call::{Answer, Call};
use super::client::Client;
use super::node::{Node, Output};
use super::request_id::RequestId;
use super::rules::{ANSWERED, END, Invariants, judge_history};
use super::server::{Semantics, Server};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::Duplicates;
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range};
use simnet::local::transport::TransportKind;
use simnet::swarm::Swarm;
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Cluster, Judgement, NodeId, Random, RandomSource, Sim};
use std::fmt;
use std::time::Duration;

/// The maximum number of calls in a run, chosen so that the linearizability check takes at most a minute.
const MAX_CALLS: u32 = 10_000;

/// The `[roles]` table of an experiment. The server is named `s`, and the clients `c1`, `c2`, ….
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// How the server treats duplicate requests.
    pub semantics: Semantics,
    /// The number of clients, from 1 to 1000.
    pub clients: u32,
    /// The number of calls per client, from 1 to 1000.
    pub calls: u32,
    /// The number of keys that the calls are spread over, from 1 to 1000.
    pub keys: u32,
    /// The clients' retransmission timeout.
    pub patience: Micros,
    /// The request ID before each client's first. Set it near 65535 to test wraparound.
    pub last: RequestId,
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            semantics: Semantics::AtMostOnce,
            clients: 2,
            calls: 4,
            keys: 1,
            patience: Duration::from_millis(30).into(),
            last: RequestId(0),
        }
    }
}

impl Roles {
    /// The server's node ID.
    pub const SERVER: NodeId = NodeId(0);

    /// Returns the clients' node IDs.
    pub fn clients(&self) -> Vec<NodeId> {
        (1..=self.clients).map(NodeId).collect()
    }

    /// Returns a client's workload: appends with unique texts, mixed with gets and puts.
    fn calls_of(&self, client: u32) -> Vec<Call> {
        let mut calls = Vec::new();
        for number in 0..self.calls {
            let key = format!("k{}", (client + number) % self.keys.max(1));
            let call = match number % 4 {
                3 => Call::Get { key },
                // Only one client puts, and to a separate key, because a put would erase the appends that the
                // monitor counts.
                2 if client == 1 => Call::Put { key: "own".to_string(), value: format!("v{number}") },
                _ => Call::Append { key, text: format!("c{client}.{number}{END}") },
            };
            calls.push(call);
        }
        calls
    }

    /// Builds the cluster of the server and the clients.
    pub fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let semantics = self.semantics;
        cluster.node("s", move || Node::Server(Server::new(semantics)));
        for client in 1..=self.clients {
            let calls = self.calls_of(client);
            let patience = self.patience.into();
            let last = self.last;
            cluster.node(format!("c{client}"), move || {
                Node::Client(Client::new(Roles::SERVER, calls.clone(), patience, last))
            });
        }
        cluster
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clients = plural(self.clients, "client");
        let calls = plural(self.calls, "call");
        write!(f, "{clients} with {calls} each on {}", plural(self.keys, "key"))?;
        match self.semantics {
            Semantics::AtMostOnce => Ok(()),
            Semantics::AtLeastOnce => f.write_str(", at-least-once semantics (safety is not checked)"),
        }
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "rpc";
    const STORM_TEST: &'static str = "part_d_calls_survive_any_storm_with_crashes";
    const GOAL: &'static str = ANSWERED;

    // The protocol handles loss and duplication itself, so it runs directly on UDP.
    const TRANSPORT: TransportKind = TransportKind::Datagram;

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("patience", &mut self.patience)]
    }

    fn is_failure(output: &Output) -> bool {
        matches!(output, Output::Answered(Answer::Refused(_)))
    }

    fn check(&self) -> Result<(), String> {
        let Roles { clients, calls, keys, .. } = *self;
        in_range(&[
            ("clients", clients.into(), 1..=1000),
            ("calls", calls.into(), 1..=1000),
            ("keys", keys.into(), 1..=1000),
        ])?;
        let total = clients * calls;
        if total > MAX_CALLS {
            return Err(format!(
                "clients times calls must be at most {MAX_CALLS}, got {total}; a longer history takes too long to check"
            ));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        self.cluster()
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { clients: count("c"), ..self }
    }

    /// Returns the monitor that checks that no call is executed twice and no answered call is lost. With
    /// at-least-once semantics, it checks neither.
    fn rules(&self) -> Invariants {
        Invariants::of(self.semantics)
    }

    /// Generates a random configuration for a simulated run. The retransmission timeout ranges from less than
    /// a message's delay to many times that delay.
    fn draw(random: &mut Random) -> Self {
        Roles {
            semantics: Semantics::AtMostOnce,
            clients: 1 + random.below(3) as u32,
            calls: *random.pick(&[3, 6, 12]),
            keys: 1 + random.below(2) as u32,
            patience: Duration::from_millis(*random.pick(&[3, 8, 20, 60])).into(),
            // Some runs start near the maximum, so that the request IDs wrap around.
            last: RequestId(*random.pick(&[0, u16::MAX - 2, u16::MAX - 8])),
        }
    }

    fn swarm(&self) -> Swarm {
        Swarm {
            messages: ["Request", "Reply"].map(Name::from).to_vec(),
            crashing: self.cluster().names().cloned().collect(),
            ..Swarm::default()
        }
    }

    fn liveness_timeout(&self) -> Duration {
        let per_call = Duration::from(self.patience) + Duration::from_millis(100);
        per_call * (2 + self.calls)
    }

    /// Returns whether every client has finished since it last started.
    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let Some(last) = progress.outputs().last() else { return false };
        // A `Called` output means that a call has just started, so the run cannot be done yet.
        if matches!(last.output, Output::Called { .. }) {
            return false;
        }
        self.clients()
            .into_iter()
            .all(|client| progress.count_since_start(client, |output| *output == Output::Finished) > 0)
    }

    fn judge(&self, outputs: &Outputs<Self>) -> Judgement {
        match self.semantics {
            Semantics::AtMostOnce => judge_history(outputs),
            Semantics::AtLeastOnce => Judgement::Held,
        }
    }

    fn outcome<'a>(
        &self,
        _outputs: &Outputs<Self>,
        process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        let clients = self.clients();
        let mut calls = 0;
        for client in &clients {
            if let Some(Node::Client(client)) = process(*client) {
                calls += client.begun;
            }
        }
        let (registry, carried_out) = match process(Roles::SERVER) {
            Some(Node::Server(server)) => (json!(server.registry), json!(server.carried_out)),
            _ => (Value::Null, Value::Null),
        };
        facts([
            ("answered", json!(clients.iter().all(|client| is_done(process(*client))))),
            ("rule", json!(ANSWERED)),
            ("calls", json!(calls)),
            ("carried_out", carried_out),
            ("registry", registry),
        ])
    }

    fn clients(&self) -> Vec<NodeId> {
        self.clients()
    }

    fn is_answer(output: &Output) -> bool {
        *output == Output::Finished
    }

    fn small() -> Self {
        Roles { calls: 2, ..Roles::default() }
    }

    /// Returns the limits of the model checker's search: at most one crash, of any node. With at-least-once
    /// semantics, every duplicate creates a new state, so the search also needs a limit on executions to
    /// terminate.
    fn bounds(&self) -> Bounds {
        let within = match self.semantics {
            Semantics::AtMostOnce => "",
            Semantics::AtLeastOnce => "at most 1 duplicate executed",
        };
        Bounds {
            crashes: 1,
            may_crash: [vec![Roles::SERVER], self.clients()].concat(),
            duplicates: Duplicates::Any,
            within: within.to_string(),
            ..Bounds::default()
        }
    }

    /// Limits the model checker to states in which the server has executed at most one call more than the
    /// clients make in total.
    fn is_within(&self, node: &Node) -> bool {
        match node {
            Node::Server(server) => server.carried_out <= u64::from(self.clients * self.calls) + 1,
            Node::Client(_) => true,
        }
    }
}

fn is_done(node: Option<&Node>) -> bool {
    matches!(node, Some(Node::Client(client)) if client.is_done())
}

/// Returns whether all of `clients` are running and have no calls left.
pub fn all_done(sim: &Sim<Node>, clients: &[NodeId]) -> bool {
    clients.iter().all(|client| is_done(sim.process(*client)))
}
