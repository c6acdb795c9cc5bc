//! Type erasure for the lab's types. The search handles only [`Value`]s, so it is compiled once instead of
//! once per lab.

use super::reaction::{Envelope, Event, Reaction, Stimulus};
use super::script::ScriptedChoices;
use super::state::View;
use super::table::hash_of;
use crate::explain::record::body_of;
use crate::judge::monitor::{Coverage, Monitor, MonitorEvent, Violation};
use crate::node::NodeId;
use crate::node::cluster::Cluster;
use crate::node::context::{Context, Effect};
use crate::node::process::{Message, Observe, Process};
use crate::node::storage::Contents;
use crate::node::time::Time;
use serde_json::Value as Json;
use std::any::Any;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::sync::Arc;

/// A type-erased process, message, timer or monitor, with its precomputed hash.
#[derive(Clone, Debug)]
pub(super) struct Value {
    value: Arc<dyn Any + Send + Sync>,
    pub hash: u64,
    equals: fn(&Value, &Value) -> bool,
}

impl Value {
    pub fn new<T: Eq + Hash + Send + Sync + 'static>(value: T) -> Self {
        let equals = |left: &Value, right: &Value| left.get::<T>() == right.get::<T>();
        Value { hash: hash_of(&value), value: Arc::new(value), equals }
    }

    pub fn get<T: 'static>(&self) -> &T {
        self.value.downcast_ref().expect(SAME_TYPE)
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash && (self.equals)(self, other)
    }
}

impl Eq for Value {}

impl Hash for Value {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.hash);
    }
}

/// A type-erased output. Outputs are not part of a state, so they need no hash or equality.
pub(super) type Output = Box<dyn Any + Send + Sync>;

/// The effects of one handler, in the order in which it requested them.
pub(super) type Effects = Vec<Effect<Value, Value, Output>>;

const SAME_TYPE: &str = "a value is downcast to the type that it was created from";

/// The operations of the search that need the lab's types.
pub(super) trait Protocol: Send + Sync {
    /// Returns whether `node` runs a process, as opposed to being an external client.
    fn has_process(&self, node: NodeId) -> bool;
    /// Creates the initial process of `node`, or returns `None` for an external client.
    fn build(&self, node: NodeId) -> Option<Value>;
    /// Runs the handler for `stimulus` on a copy of `process`, and returns that copy and the handler's
    /// effects.
    fn react(
        &self,
        node: NodeId,
        process: &Value,
        stimulus: &Stimulus,
        script: &mut ScriptedChoices,
        contents: &mut Contents,
    ) -> (Value, Effects);
    /// Returns whether `process` is within the state bound, such as a maximum ballot, that was set with
    /// [`Question::within`](super::Question::within).
    fn is_within(&self, process: &Value) -> bool;
    /// Checks the events of `reaction` (one node's step) with a copy of `monitor`. Returns the copy if its
    /// state changed, or the violation that it found.
    fn judge<'a>(
        &self,
        monitor: &Value,
        reaction: &'a Reaction,
        view: View<'a>,
    ) -> Result<Option<Value>, Violation>;
    /// Returns the name and the body of a message, for a trace.
    fn message(&self, message: &Value) -> (&'static str, Option<Json>);
    /// Formats a message with `Debug`.
    fn debug_message(&self, message: &Value) -> String;
    /// Formats a timer with `Debug`.
    fn timer(&self, timer: &Value) -> String;
    /// Returns the process's [`Observe::view`] as JSON, or `None` if it cannot be serialized.
    fn view(&self, process: &Value) -> Option<Json>;
    /// Returns an output as JSON, or `None` if it cannot be serialized.
    fn output(&self, output: &Output) -> Option<Json>;
}

/// The implementation of [`Protocol`] for the process type `P` and the monitor type `M`.
pub(super) struct Typed<P: Process, M> {
    pub cluster: Cluster<P>,
    pub within: Box<dyn Fn(&P) -> bool + Send + Sync>,
    pub monitor: PhantomData<M>,
}

impl<P, M> Protocol for Typed<P, M>
where
    P: Observe<Message: Send + Sync, Timer: Send + Sync, Output: Send + Sync> + Send + Sync,
    M: Monitor<P> + Clone + Eq + Hash + Send + Sync + 'static,
{
    fn has_process(&self, node: NodeId) -> bool {
        self.cluster.factory(node).is_some()
    }

    fn build(&self, node: NodeId) -> Option<Value> {
        Some(Value::new(self.cluster.build(node)?))
    }

    fn react(
        &self,
        node: NodeId,
        process: &Value,
        stimulus: &Stimulus,
        script: &mut ScriptedChoices,
        contents: &mut Contents,
    ) -> (Value, Effects) {
        let mut process = process.get::<P>().clone();
        let mut typed = Vec::new();
        let mut effects = Vec::new();
        let ctx = &mut Context::new(node, Time::ZERO, script, contents, &mut typed);
        match stimulus {
            Stimulus::Start => process.start(ctx),
            Stimulus::Deliver(Envelope { from, message, .. }) => {
                process.receive(*from, P::Message::clone(message.get()), ctx)
            }
            Stimulus::Timer(timer) => process.alarm(P::Timer::clone(timer.get()), ctx),
            Stimulus::Crash => {}
        }
        for effect in typed {
            effects.push(effect.map(Value::new, Value::new, |output| Box::new(output) as Output));
        }
        (Value::new(process), effects)
    }

    fn is_within(&self, process: &Value) -> bool {
        (self.within)(process.get())
    }

    fn judge<'a>(
        &self,
        monitor: &Value,
        reaction: &'a Reaction,
        mut view: View<'a>,
    ) -> Result<Option<Value>, Violation> {
        let before = monitor.get::<M>();
        let node = reaction.node;
        let mut monitor = before.clone();
        for event in &reaction.events {
            let monitor_event = match event {
                Event::Delivered(Envelope { from, to, message }) => {
                    MonitorEvent::Delivered { from: *from, to: *to, message: message.get() }
                }
                Event::Sent(Envelope { from, to, message }) => {
                    MonitorEvent::Sent { from: *from, to: *to, message: message.get() }
                }
                Event::Handled(after) => {
                    view.reacting_process = Some(after);
                    MonitorEvent::Handled { node }
                }
                Event::Output(output) => {
                    MonitorEvent::Output { node, output: output.downcast_ref().expect(SAME_TYPE) }
                }
                Event::Crashed(_) => {
                    view.reacting_process = None;
                    MonitorEvent::Crashed { node }
                }
                Event::Restarted => MonitorEvent::Restarted { node },
                Event::Starting(_) | Event::Fired(_) | Event::Wrote(_) | Event::Synced | Event::Noted(_) => {
                    continue;
                }
            };
            monitor.check(Time::ZERO, &monitor_event, &view, &mut Coverage::default())?;
        }
        Ok(if monitor == *before { None } else { Some(Value::new(monitor)) })
    }

    fn message(&self, message: &Value) -> (&'static str, Option<Json>) {
        let message: &P::Message = message.get();
        (message.name(), body_of(message, message.name()))
    }

    fn debug_message(&self, message: &Value) -> String {
        format!("{:?}", message.get::<P::Message>())
    }

    fn timer(&self, timer: &Value) -> String {
        format!("{:?}", timer.get::<P::Timer>())
    }

    fn view(&self, process: &Value) -> Option<Json> {
        serde_json::to_value(process.get::<P>().view()).ok()
    }

    fn output(&self, output: &Output) -> Option<Json> {
        serde_json::to_value(output.downcast_ref::<P::Output>().expect(SAME_TYPE)).ok()
    }
}
