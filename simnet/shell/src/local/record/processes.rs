//! The part of a [replay](super::replay) that depends on a lab's types: processes, messages, timers and
//! monitors. The rest of the replay refers to messages by index.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use simnet_core::monitor::{Coverage, Monitor, MonitorEvent, Nodes, Violation};
use simnet_core::random::Random;
use simnet_core::sim::TimedOutput;
use simnet_core::storage::Contents;
use simnet_core::{Cluster, Context, Effect, Message, NodeId, Process, Time};

/// A type-erased handle to a stored message.
#[derive(Clone, Copy)]
pub(super) struct MessageHandle {
    number: usize,
    pub name: &'static str,
    /// The encoded size of the message.
    pub bytes: u64,
    pub waits_for_sync: bool,
}

/// The event that a process reacts to.
pub(super) enum Cause {
    Start,
    Message(NodeId, MessageHandle),
    /// The timer at this index in the node's list of pending timers.
    Timer(usize),
}

/// A type-erased [`MonitorEvent`] at one node. The `NodeId` is the other end of the message.
pub(super) enum NodeEvent {
    Sent(NodeId, MessageHandle),
    Delivered(NodeId, MessageHandle),
    /// The output most recently decoded by [`Processes::read_output`].
    Output,
    Handled,
    Crashed,
    Restarted,
}

/// The operations of a replay that need the lab's types.
pub(super) trait Processes {
    fn is_outsider(&self, node: NodeId) -> bool;
    /// Drops the process and its timers.
    fn crash(&mut self, node: NodeId);
    /// Returns the index of the pending timer whose `Debug` output is `name`.
    fn find_timer(&self, node: NodeId, name: &str) -> Option<usize>;
    /// Calls a process's handler and tracks its timers. Returns its effects, or `None` if the node is down.
    fn react(
        &mut self,
        node: NodeId,
        at: Time,
        cause: Cause,
        random: &mut Random,
        contents: &mut Contents,
    ) -> Option<Vec<Effect<MessageHandle, (), Value>>>;
    /// Decodes and stores a message. Returns `None` if it does not belong to this protocol.
    fn read_message(&mut self, json: &Value) -> Option<MessageHandle>;
    /// Decodes and stores an output. Returns whether it belongs to this protocol.
    fn read_output(&mut self, node: NodeId, at: Time, json: &Value) -> bool;
    /// Returns whether `read`, the most recently decoded message, equals `expected`. If so, frees the
    /// duplicate.
    fn deduplicate(&mut self, expected: MessageHandle, read: MessageHandle) -> bool;
    /// Formats a message with `Debug`.
    fn describe(&self, message: MessageHandle) -> String;
    /// Reports an event to the monitors.
    fn notify_monitors(&mut self, node: NodeId, at: Time, event: NodeEvent) -> Result<(), Violation>;
}

/// The current incarnation of a running node.
pub(super) struct Incarnation<P: Process> {
    process: P,
    timers: Vec<P::Timer>,
    /// The number of outputs emitted before this incarnation started.
    pub outputs_before_start: usize,
}

pub(super) struct Table<P: Process> {
    pub incarnations: Vec<Option<Incarnation<P>>>,
    cluster: Cluster<P>,
}

impl<P: Process> Nodes<P> for Table<P> {
    fn process(&self, node: NodeId) -> Option<&P> {
        Some(&self.incarnations[node.index()].as_ref()?.process)
    }
    fn name(&self, node: NodeId) -> &str {
        &self.cluster.roster().names[node.index()]
    }
    fn count(&self) -> usize {
        self.incarnations.len()
    }
}

pub(super) struct Typed<'a, P: Process> {
    pub nodes: Table<P>,
    monitors: Vec<&'a mut dyn Monitor<P>>,
    pub coverage: Coverage,
    pub outputs: Vec<TimedOutput<P::Output>>,
    messages: Vec<P::Message>,
}

impl<'a, P: Process> Typed<'a, P> {
    pub fn new(cluster: &Cluster<P>, monitors: Vec<&'a mut dyn Monitor<P>>) -> Self {
        let mut nodes = Table { incarnations: Vec::new(), cluster: cluster.clone() };
        nodes.incarnations.resize_with(cluster.names().len(), || None);
        Typed { nodes, monitors, coverage: Coverage::default(), outputs: Vec::new(), messages: Vec::new() }
    }
}

/// Appends `message` to `messages`, and returns its handle.
fn store<M: Message>(messages: &mut Vec<M>, message: M) -> MessageHandle {
    let bytes = postcard::serialized_size(&message).map_or(0, |size| size as u64);
    let name = message.name();
    let waits_for_sync = message.waits_for_sync();
    messages.push(message);
    MessageHandle { number: messages.len() - 1, name, bytes, waits_for_sync }
}

impl<P: Process<Output: DeserializeOwned>> Processes for Typed<'_, P> {
    fn is_outsider(&self, node: NodeId) -> bool {
        self.nodes.cluster.factory(node).is_none()
    }

    fn crash(&mut self, node: NodeId) {
        self.nodes.incarnations[node.index()] = None;
    }

    fn find_timer(&self, node: NodeId, name: &str) -> Option<usize> {
        self.nodes.incarnations[node.index()]
            .as_ref()?
            .timers
            .iter()
            .position(|timer| format!("{timer:?}") == name)
    }

    fn react(
        &mut self,
        node: NodeId,
        at: Time,
        cause: Cause,
        random: &mut Random,
        contents: &mut Contents,
    ) -> Option<Vec<Effect<MessageHandle, (), Value>>> {
        let incarnation = &mut self.nodes.incarnations[node.index()];
        if let Cause::Start = cause {
            let process = self.nodes.cluster.build(node)?;
            *incarnation =
                Some(Incarnation { process, timers: Vec::new(), outputs_before_start: self.outputs.len() });
        }

        let Incarnation { process, timers, .. } = incarnation.as_mut()?;
        let mut typed = Vec::new();
        let mut effects = Vec::new();
        let ctx = &mut Context::new(node, at, random, contents, &mut typed);
        match cause {
            Cause::Start => process.start(ctx),
            Cause::Message(from, message) => {
                process.receive(from, self.messages[message.number].clone(), ctx)
            }
            Cause::Timer(position) => process.alarm(timers.remove(position), ctx),
        }

        for effect in typed {
            let is_set = matches!(effect, Effect::SetTimer { .. });
            // Both setting and canceling a timer remove its pending instance.
            let track_timer = |timer| {
                timers.retain(|other| *other != timer);
                if is_set {
                    timers.push(timer);
                }
            };
            let to_json = |output| serde_json::to_value(&output).unwrap_or_default();
            effects.push(effect.map(|message| store(&mut self.messages, message), track_timer, to_json));
        }
        Some(effects)
    }

    fn read_message(&mut self, json: &Value) -> Option<MessageHandle> {
        let message = Deserialize::deserialize(json).ok()?;
        Some(store(&mut self.messages, message))
    }

    fn read_output(&mut self, node: NodeId, at: Time, json: &Value) -> bool {
        let Ok(output) = Deserialize::deserialize(json) else { return false };
        self.outputs.push(TimedOutput { at, node, output });
        true
    }

    fn deduplicate(&mut self, expected: MessageHandle, read: MessageHandle) -> bool {
        let is_equal = self.messages[expected.number] == self.messages[read.number];
        if is_equal {
            self.messages.pop();
        }
        is_equal
    }

    fn describe(&self, message: MessageHandle) -> String {
        format!("{:?}", self.messages[message.number])
    }

    fn notify_monitors(&mut self, node: NodeId, at: Time, event: NodeEvent) -> Result<(), Violation> {
        let of = |message: MessageHandle| &self.messages[message.number];
        let monitor_event = match event {
            NodeEvent::Sent(to, message) => MonitorEvent::Sent { from: node, to, message: of(message) },
            NodeEvent::Delivered(from, message) => {
                MonitorEvent::Delivered { from, to: node, message: of(message) }
            }
            NodeEvent::Output => {
                MonitorEvent::Output { node, output: &self.outputs[self.outputs.len() - 1].output }
            }
            NodeEvent::Handled => MonitorEvent::Handled { node },
            NodeEvent::Crashed => MonitorEvent::Crashed { node },
            NodeEvent::Restarted => MonitorEvent::Restarted { node },
        };
        for monitor in &mut self.monitors {
            monitor.check(at, &monitor_event, &self.nodes, &mut self.coverage)?;
        }
        Ok(())
    }
}
