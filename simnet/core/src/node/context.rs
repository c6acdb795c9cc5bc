//! The interface of a process to its world.

use crate::node::NodeId;
use crate::process::Process;
use crate::random::RandomSource;
use crate::storage::{Contents, Storage, Write};
use crate::time::{Time, micros};
use std::ops::Range;
use std::time::Duration;

/// A request of a process. The world carries requests out in the order in which they were recorded.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect<M, T, O> {
    /// Send a message.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: M,
    },
    /// Let an alarm go off, instead of a pending one for the same timer.
    SetTimer {
        /// The timer.
        timer: T,
        /// The delay, in microseconds of the node's clock.
        after_us: u64,
    },
    /// Forget a pending alarm.
    CancelTimer(T),
    /// A volatile write to storage.
    Write(Box<Write>),
    /// Make everything written so far durable.
    Sync,
    /// Report a value to the outside.
    Output(O),
    /// An annotation for the trace.
    Note(Box<str>),
}

impl<M, T, O> Effect<M, T, O> {
    /// The same effect, with its message, timer or output in another form.
    #[doc(hidden)]
    pub fn map<N, U, Q>(
        self,
        message: impl FnOnce(M) -> N,
        timer: impl FnOnce(T) -> U,
        output: impl FnOnce(O) -> Q,
    ) -> Effect<N, U, Q> {
        match self {
            Effect::Send { to, message: sent } => Effect::Send { to, message: message(sent) },
            Effect::SetTimer { timer: set, after_us } => Effect::SetTimer { timer: timer(set), after_us },
            Effect::CancelTimer(set) => Effect::CancelTimer(timer(set)),
            Effect::Write(write) => Effect::Write(write),
            Effect::Sync => Effect::Sync,
            Effect::Output(told) => Effect::Output(output(told)),
            Effect::Note(note) => Effect::Note(note),
        }
    }
}

/// The effect type of a process.
pub type EffectOf<P> = Effect<<P as Process>::Message, <P as Process>::Timer, <P as Process>::Output>;

/// The reaction of a process to one event. In a box, so that the code around it is compiled once, and not for each kind of event.
#[doc(hidden)]
pub type React<'a, P> = Box<dyn FnOnce(&mut P, &mut Context<'_, P>) + 'a>;

/// The world as a process sees it during one event.
///
/// It only records requests; [`Process`] states the rules by which the world carries them out.
pub struct Context<'a, P: Process> {
    node: NodeId,
    now: Time,
    steady: Time,
    random: &'a mut dyn RandomSource,
    contents: &'a mut Contents,
    effects: &'a mut Vec<EffectOf<P>>,
}

impl<'a, P: Process> Context<'a, P> {
    /// A context for one event at `node`. Worlds call this; a process is given one.
    pub fn new(
        node: NodeId,
        now: Time,
        random: &'a mut dyn RandomSource,
        contents: &'a mut Contents,
        effects: &'a mut Vec<EffectOf<P>>,
    ) -> Self {
        Context { node, now, steady: now, random, contents, effects }
    }

    /// The same context, in a world whose clocks can jump: `steady` is the reading of the node's clock without its jumps.
    pub(crate) fn with_steady(self, steady: Time) -> Self {
        Context { steady, ..self }
    }

    /// The node that this process runs on.
    pub fn me(&self) -> NodeId {
        self.node
    }

    /// The node's own clock. It says how much time has passed here; clocks of two nodes need not agree.
    pub fn now(&self) -> Time {
        self.now
    }

    /// The node's clock without jumps: a wrong clock lets it run fast or slow, and never sets it. It measures lengths of time, as a monotonic clock does.
    pub fn steady(&self) -> Time {
        self.steady
    }

    /// Sends `message` to `to`.
    #[inline]
    pub fn send(&mut self, to: NodeId, message: P::Message) {
        self.effects.push(Effect::Send { to, message });
    }

    /// Sends `message` to each of `peers`, in their order, except to this node.
    pub fn broadcast(&mut self, peers: &[NodeId], message: P::Message) {
        for &to in peers {
            if to != self.node {
                self.effects.push(Effect::Send { to, message: message.clone() });
            }
        }
    }

    /// Sets the alarm for `timer` to go off in `after`, by the node's clock. A pending alarm for an equal timer is moved.
    pub fn set_timer(&mut self, timer: P::Timer, after: Duration) {
        self.effects.push(Effect::SetTimer { timer, after_us: micros(after) });
    }

    /// Forgets the pending alarm for `timer`, if there is one.
    pub fn cancel_timer(&mut self, timer: P::Timer) {
        self.effects.push(Effect::CancelTimer(timer));
    }

    /// A random number from 0 to `bound - 1`, of the node's own stream.
    pub fn random(&mut self, bound: u64) -> u64 {
        self.random.below(bound)
    }

    /// A random length of time for a timer.
    pub fn random_duration(&mut self, range: Range<Duration>) -> Duration {
        self.random.duration(range)
    }

    /// Lets a part of this process react that is a [`Process`] of its own, such as a replicated log inside a service.
    ///
    /// Both share the node, its clock, its random numbers and its storage, so only one of them should write there. `message` and `timer` wrap the
    /// part's messages and alarms into those of the whole. Returns the part's outputs.
    pub fn part<Q: Process>(
        &mut self,
        message: impl Fn(Q::Message) -> P::Message,
        timer: impl Fn(Q::Timer) -> P::Timer,
        react: impl FnOnce(&mut Context<'_, Q>),
    ) -> Vec<Q::Output> {
        let mut effects = Vec::new();
        let ctx = Context::new(self.node, self.now, &mut *self.random, self.contents, &mut effects);
        react(&mut ctx.with_steady(self.steady));
        let mut outputs = Vec::new();
        for effect in effects {
            self.effects.push(match effect {
                Effect::Send { to, message: said } => Effect::Send { to, message: message(said) },
                Effect::SetTimer { timer: set, after_us } => Effect::SetTimer { timer: timer(set), after_us },
                Effect::CancelTimer(set) => Effect::CancelTimer(timer(set)),
                Effect::Write(write) => Effect::Write(write),
                Effect::Sync => Effect::Sync,
                Effect::Note(note) => Effect::Note(note),
                Effect::Output(output) => {
                    outputs.push(output);
                    continue;
                }
            });
        }
        outputs
    }

    /// The node's storage: it survives a crash.
    pub fn storage(&mut self) -> Storage<'_, P> {
        Storage::new(self.contents, self.effects)
    }

    /// Reports a value to the outside: a decided value, a client's response.
    pub fn output(&mut self, output: P::Output) {
        self.effects.push(Effect::Output(output));
    }

    /// Leaves an annotation in the trace. It changes nothing else.
    pub fn note(&mut self, note: impl Into<Box<str>>) {
        self.effects.push(Effect::Note(note.into()));
    }

    /// Lets another process react on this node, with a storage of its own, and returns its effects. None of them is carried out: the caller decides.
    /// So a service that was written for one node can be run on a replicated log.
    pub fn host<Q: Process>(
        &mut self,
        contents: &mut Contents,
        react: impl FnOnce(&mut Context<'_, Q>),
    ) -> Vec<EffectOf<Q>> {
        let mut effects = Vec::new();
        let ctx = Context::new(self.node, self.now, &mut *self.random, contents, &mut effects);
        react(&mut ctx.with_steady(self.steady));
        effects
    }
}
