//! Replays a recorded run: feeds the same events to the same processes, under monitors. This module does no
//! I/O.
//!
//! A recording holds every event that each node received, and processes are deterministic. So the run can be
//! replayed on one thread, with every state visible to [monitors](Monitor) as in the simulation. The replayed
//! effects must equal the recorded ones; a difference means that the live runtime violated the semantics of
//! [`Process`].

use super::processes::{Cause, MessageHandle, NodeEvent, Processes, Typed};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use simnet_core::cluster::{Cluster, Roster};
use simnet_core::monitor::{Coverage, Monitor, Nodes, Violation};
use simnet_core::process::{FITS, Observe, Process};
use simnet_core::random::{Purpose, Random};
use simnet_core::sim::{TimedOutput, waits};
use simnet_core::storage::{Contents, Write};
use simnet_core::trace::{Event, Header, Kind, Name, Trace};
use simnet_core::{Effect, Names, NodeId, Tally, Time};
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The invariant that is violated when the replayed effects differ from the recorded ones.
pub const FAITHFUL: &str = "a recorded run is a run of this protocol";

/// An effect of a replayed process that has not yet been matched to an event in the trace.
enum Expected {
    Send(NodeId, MessageHandle),
    Output(Value),
}

impl Expected {
    fn waits_for_sync(&self) -> bool {
        match self {
            Expected::Send(_, message) => message.waits_for_sync,
            Expected::Output(_) => true,
        }
    }
}

struct Node {
    random: Random,
    /// All writes that were ever made, and the resulting contents.
    writes: Vec<Write>,
    contents: Contents,
    expected: VecDeque<Expected>,
}

/// The result of replaying a recorded run.
pub struct Replay<'a, P: Process> {
    typed: Typed<'a, P>,
    pub(crate) replayed: Replayed,
}

/// The replay results that do not depend on the lab's types.
pub(crate) struct Replayed {
    pub header: Header,
    pub tally: Tally,
    pub violation: Option<Violation>,
}

impl<'a, P: Process<Output: DeserializeOwned>> Replay<'a, P> {
    /// Replays `trace` with the processes of `cluster`, stopping at the first violation.
    ///
    /// # Errors
    /// Fails if the trace's nodes differ from the cluster's.
    pub fn run(
        trace: &Trace,
        cluster: &Cluster<P>,
        monitors: Vec<&'a mut dyn Monitor<P>>,
    ) -> Result<Self, String> {
        let mut typed = Typed::new(cluster, monitors);
        let replayed = replay(trace, cluster.roster(), &mut typed)?;
        Ok(Replay { typed, replayed })
    }

    /// The world in which the run was recorded.
    pub fn world(&self) -> &str {
        &self.replayed.header.world
    }

    /// Returns the first invariant violation, if there was one.
    pub fn violation(&self) -> Option<&Violation> {
        self.replayed.violation.as_ref()
    }

    /// Returns the coverage goals (states of interest, such as "a leader crashed") that the run reached.
    pub fn coverage(&self) -> &Coverage {
        &self.typed.coverage
    }

    /// Messages and bytes, counted as in the simulated world.
    pub fn tally(&self) -> &Tally {
        &self.replayed.tally
    }

    /// The outputs of the processes, in order.
    pub fn outputs(&self) -> &[TimedOutput<P::Output>] {
        &self.typed.outputs
    }

    /// Returns the final state of a node's process, or `None` if the node was down at the end.
    pub fn process(&self, node: NodeId) -> Option<&P> {
        self.typed.nodes.process(node)
    }

    /// Returns how many of the [outputs](Self::outputs) were emitted before `node` last started, or `None` if
    /// the node was down at the end.
    pub fn outputs_before_start(&self, node: NodeId) -> Option<usize> {
        Some(self.typed.nodes.incarnations.get(node.index())?.as_ref()?.outputs_before_start)
    }

    /// Ends the borrow of the monitors.
    #[cfg(feature = "lab")]
    pub(crate) fn into_replayed(self) -> Replayed {
        self.replayed
    }

    /// Describes what each node is waiting for, one line per node.
    pub(crate) fn waits(&self) -> Vec<String>
    where
        P: Observe,
    {
        let names = Names::from_list(&self.replayed.header.nodes);
        names.ids().map(|node| format!("{} {}", names.of(node), waits(self.process(node), &names))).collect()
    }
}

fn replay(trace: &Trace, roster: &Roster, processes: &mut dyn Processes) -> Result<Replayed, String> {
    let header = trace.header.clone();
    let names = &roster.names;
    if *names != header.nodes {
        return Err(format!("the trace has the nodes {:?}, but the cluster has {names:?}", header.nodes));
    }
    let node = |_| Node {
        random: Random::new(0, Purpose::Swarm),
        writes: Vec::new(),
        contents: Contents::default(),
        expected: VecDeque::new(),
    };
    let nodes = names.iter().map(node).collect();
    let mut tally = Tally::new(names.len());
    tally.allow_redelivery();
    let mut replayer =
        Replayer { seed: header.seed, roster, processes, nodes, tally, messages: BTreeMap::new() };
    let violation = trace.events.iter().try_for_each(|event| replayer.event(event)).err();
    Ok(Replayed { header, tally: replayer.tally, violation })
}

/// Returns the two forms that the JSON of a sent message can have. A trace omits an enum's tag from the body if it
/// equals the message's name.
pub(crate) fn message_forms(send: &Event) -> [Value; 2] {
    let name = send.name.as_deref().unwrap_or_default();
    match &send.body {
        Some(body) => [json!({ name: body }), body.clone()],
        None => [json!(name), Value::Null],
    }
}

/// Replays the events of a trace one at a time.
struct Replayer<'a> {
    seed: u64,
    roster: &'a Roster,
    processes: &'a mut dyn Processes,
    nodes: Vec<Node>,
    tally: Tally,
    /// The messages sent so far, by ID.
    messages: BTreeMap<u64, MessageHandle>,
}

impl Replayer<'_> {
    fn event(&mut self, event: &Event) -> Result<(), Violation> {
        let Some(node) = self.find(event.node.as_ref()) else { return Ok(()) };
        let at = Time(event.at);
        let name = event.name.as_deref().unwrap_or_default();
        match event.kind {
            Kind::Start | Kind::Restart => self.start(node, event),
            Kind::Crash => {
                self.processes.crash(node);
                self.nodes[node.index()].expected.clear();
                self.tally.fault("crash");
                self.processes.notify_monitors(node, at, NodeEvent::Crashed)
            }
            Kind::Send => self.sent(node, event, name),
            Kind::Deliver => self.delivered(node, event),
            Kind::Timer => {
                let Some(position) = self.processes.find_timer(node, name) else {
                    return Err(self.mismatch(node, "a pending timer", &format!("timer {name}")));
                };
                self.handle(node, at, Cause::Timer(position))
            }
            Kind::Output => {
                let body = event.body.clone().unwrap_or(Value::Null);
                self.expect(node, &Expected::Output(body.clone()))?;
                if !self.processes.read_output(node, at, &body) {
                    return Err(self.mismatch(node, "an output of this protocol", &body.to_string()));
                }
                self.processes.notify_monitors(node, at, NodeEvent::Output)
            }
            // A drop is a violation only if the message was too large for the transport.
            Kind::Drop if event.why.as_deref() != Some(FITS) => Ok(()),
            Kind::Violation | Kind::Drop => {
                let text = |key: &str| {
                    let text = event.body.as_ref().and_then(|body| body[key].as_str());
                    text.unwrap_or_default().to_string()
                };
                let rule = event.why.clone().unwrap_or_default();
                Err(Violation::new(rule, text("expected"), text("got")))
            }
            _ => Ok(()),
        }
    }

    fn find(&self, name: Option<&Name>) -> Option<NodeId> {
        self.roster.find(name?)
    }

    /// Replays a start or restart, from the storage that the node had after the recorded number of writes.
    fn start(&mut self, id: NodeId, event: &Event) -> Result<(), Violation> {
        let node = &mut self.nodes[id.index()];
        if self.processes.is_outsider(id) {
            return Ok(());
        }
        let kept = event.body.as_ref().and_then(|body| body["writes"].as_u64()).unwrap_or(0) as usize;
        if kept > node.writes.len() {
            let expected = format!("at most the {} writes that were made", node.writes.len());
            return Err(self.mismatch(id, &expected, &format!("{kept} writes in storage")));
        }
        node.writes.truncate(kept);
        node.contents = Contents::default();
        for write in node.writes.iter().cloned() {
            node.contents.apply(write);
        }
        let own_seed = event.body.as_ref().and_then(|body| body["seed"].as_u64());
        node.random = Random::new(own_seed.unwrap_or(self.seed), Purpose::Node(id.0));
        let at = Time(event.at);
        self.handle(id, at, Cause::Start)?;
        if event.kind == Kind::Restart {
            self.processes.notify_monitors(id, at, NodeEvent::Restarted)
        } else {
            Ok(())
        }
    }

    fn sent(&mut self, from: NodeId, event: &Event, name: &str) -> Result<(), Violation> {
        let to = self.find(event.peer.as_ref());
        let message = message_forms(event).iter().find_map(|json| self.processes.read_message(json));
        let (Some(to), Some(mut message), Some(id)) = (to, message, event.id) else {
            let got = format!("{name} {:?}", event.body);
            return Err(self.mismatch(from, "a message of this protocol", &got));
        };
        // Check that the replayed sender produced the same message. External programs have no process to
        // replay, so their messages are accepted as recorded.
        if !self.processes.is_outsider(from)
            && let Expected::Send(_, own) = self.expect(from, &Expected::Send(to, message))?
        {
            message = own;
        }
        self.tally.sent(from, to, message.name, message.bytes);
        self.messages.insert(id, message);
        self.processes.notify_monitors(from, Time(event.at), NodeEvent::Sent(to, message))
    }

    fn delivered(&mut self, to: NodeId, event: &Event) -> Result<(), Violation> {
        let from = self.find(event.peer.as_ref());
        let message = event.id.and_then(|id| self.messages.get(&id).copied());
        let (Some(from), Some(message)) = (from, message) else {
            let got = format!("{:?} from {:?}", event.name, event.peer);
            return Err(self.mismatch(to, "a message that was sent", &got));
        };
        self.tally.delivered += 1;
        self.processes.notify_monitors(to, Time(event.at), NodeEvent::Delivered(from, message))?;
        if self.processes.is_outsider(to) {
            return Ok(());
        }
        self.handle(to, Time(event.at), Cause::Message(from, message))
    }

    /// Checks a recorded effect against the next effect of the replayed process, and returns the latter.
    /// Effects must match in order, except that messages that do not wait for a sync may overtake those that
    /// do.
    fn expect(&mut self, node: NodeId, recorded: &Expected) -> Result<Expected, Violation> {
        let unmatched = &mut self.nodes[node.index()].expected;
        let next = unmatched.iter().position(|other| other.waits_for_sync() == recorded.waits_for_sync());
        let expected = match next {
            Some(position) => unmatched.remove(position),
            None => None,
        };

        let is_equal = match (&expected, recorded) {
            (Some(Expected::Output(one)), Expected::Output(other)) => one == other,
            (Some(Expected::Send(to, one)), Expected::Send(recorded_to, other)) => {
                to == recorded_to && self.processes.deduplicate(*one, *other)
            }
            _ => false,
        };
        let describe = |effect: &Expected| match effect {
            Expected::Send(to, message) => format!("{} to {to}", self.processes.describe(*message)),
            Expected::Output(output) => format!("the output {output}"),
        };
        match expected {
            Some(expected) if is_equal => Ok(expected),
            Some(expected) => Err(self.mismatch(node, &describe(&expected), &describe(recorded))),
            None => Err(self.mismatch(node, "nothing", &describe(recorded))),
        }
    }

    fn mismatch(&self, node: NodeId, expected: &str, got: &str) -> Violation {
        Violation::new(FAITHFUL, format!("at {}: {expected}", self.roster.names[node.index()]), got)
    }

    /// Calls a process's handler, stores its writes and the effects that the trace must show, and notifies the
    /// monitors.
    fn handle(&mut self, id: NodeId, at: Time, cause: Cause) -> Result<(), Violation> {
        let node = &mut self.nodes[id.index()];
        let react = || self.processes.react(id, at, cause, &mut node.random, &mut node.contents);
        let effects = match catch_unwind(AssertUnwindSafe(react)) {
            Ok(Some(effects)) => effects,
            Ok(None) => return Err(self.mismatch(id, "no event, because the node is down", "an event")),
            Err(panic) => {
                return Err(simnet_core::panics::violation(&self.roster.names[id.index()], &*panic));
            }
        };
        for effect in effects {
            match effect {
                Effect::Send { to, message } => node.expected.push_back(Expected::Send(to, message)),
                Effect::Output(output) => node.expected.push_back(Expected::Output(output)),
                Effect::Write(write) => node.writes.push(*write),
                Effect::SetTimer { .. } | Effect::CancelTimer(()) | Effect::Sync | Effect::Note(_) => {}
            }
        }
        self.processes.notify_monitors(id, at, NodeEvent::Handled)
    }
}
