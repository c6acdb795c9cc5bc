//! The [`Context`] through which a process acts, and the [`Effect`]s that it records.

use crate::node::NodeId;
use crate::node::operations::Operations;
use crate::node::process::Process;
use crate::node::random::RandomSource;
use crate::node::storage::{Contents, Storage, Write};
use crate::node::time::{Time, micros};
use std::ops::Range;
use std::time::Duration;

/// An action that a handler has requested. The world (the simulator, the model checker or a real runtime)
/// executes effects in the order in which they were recorded.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect<M, T, O> {
    /// Sends a message over the network.
    Send {
        /// The receiver, which may be the sender itself.
        to: NodeId,
        /// The message to deliver.
        message: M,
    },
    /// Sets a timer, replacing its deadline if it is already pending.
    SetTimer {
        /// The value to pass to the timer handler.
        timer: T,
        /// The time until the timer fires, in microseconds of the node's local clock.
        after_us: u64,
    },
    /// Cancels a timer, if it is pending.
    CancelTimer(T),
    /// Writes to storage. The write is not durable until the next sync.
    Write(Box<Write>),
    /// Makes all earlier writes durable.
    Sync,
    /// Reports a result to the test or user.
    Output(O),
    /// Adds an annotation to the trace.
    Note(Box<str>),
}

impl<M, T, O> Effect<M, T, O> {
    /// Converts the message, timer or output in this effect with the corresponding function.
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
            Effect::Output(value) => Effect::Output(output(value)),
            Effect::Note(note) => Effect::Note(note),
        }
    }
}

/// The [`Effect`] type of the process `P`.
pub type EffectOf<P> = Effect<<P as Process>::Message, <P as Process>::Timer, <P as Process>::Output>;

/// A call of one handler. It is boxed so that the calling code is compiled once, instead of once per kind of
/// event.
#[doc(hidden)]
pub type React<'a, P> = Box<dyn FnOnce(&mut P, &mut Context<'_, P>) + 'a>;

/// A handler's access to the network, timers, storage, the clock and random numbers.
///
/// | to | call |
/// |---|---|
/// | send messages | [`send`](Self::send), [`broadcast`](Self::broadcast) |
/// | use timers | [`set_timer`](Self::set_timer), [`cancel_timer`](Self::cancel_timer) |
/// | keep state across crashes | [`storage`](Self::storage) |
/// | read the clock | [`now`](Self::now), [`steady`](Self::steady) |
/// | make a random choice | [`random`](Self::random), [`random_duration`](Self::random_duration) |
/// | report a result | [`output`](Self::output) |
/// | annotate the trace for debugging | [`note`](Self::note) |
///
/// No method blocks. Methods such as `send` only record an [`Effect`], which the world executes after the
/// handler has returned. The [system model](Process#system-model) states what is guaranteed.
pub struct Context<'a, P: Process> {
    node: NodeId,
    now: Time,
    steady: Time,
    random: &'a mut dyn RandomSource,
    contents: &'a mut Contents,
    effects: &'a mut Vec<EffectOf<P>>,
    operations: Option<&'a mut Operations>,
}

impl<'a, P: Process> Context<'a, P> {
    /// Creates the context for one event at `node`, which appends to `effects`.
    ///
    /// Only a runtime, such as the simulator, calls this. To test a single process, use
    /// [`Solo`](crate::Solo).
    pub fn new(
        node: NodeId,
        now: Time,
        random: &'a mut dyn RandomSource,
        contents: &'a mut Contents,
        effects: &'a mut Vec<EffectOf<P>>,
    ) -> Self {
        Context { node, now, steady: now, random, contents, effects, operations: None }
    }

    /// Sets the monotonic clock reading separately from `now`. The simulator needs this because a clock fault
    /// can make `now` jump.
    pub(crate) fn with_steady(self, steady: Time) -> Self {
        Context { steady, ..self }
    }

    pub(crate) fn with_operations(self, operations: Option<&'a mut Operations>) -> Self {
        Context { operations, ..self }
    }

    /// Returns the id of the node that this process runs on.
    pub fn me(&self) -> NodeId {
        self.node
    }

    /// Returns the time on this node's local clock. The value does not change during a handler.
    ///
    /// The clocks of different nodes need not agree, and a [clock fault](crate::Fault::Clock) can make this
    /// one jump in either direction. Use [`steady`](Self::steady) to measure durations.
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the time on this node's monotonic clock, for measuring durations.
    ///
    /// A clock fault can make this clock run fast or slow, but never makes it jump.
    pub fn steady(&self) -> Time {
        self.steady
    }

    /// Sends `message` to the node `to`, which may be this node.
    ///
    /// Delivery to another node is not guaranteed, and the sender is not notified of a loss.
    #[inline]
    pub fn send(&mut self, to: NodeId, message: P::Message) {
        self.effects.push(Effect::Send { to, message });
    }

    /// Sends `message` to each node in `peers`, in order, **skipping this node**.
    pub fn broadcast(&mut self, peers: &[NodeId], message: P::Message) {
        for &to in peers {
            if to != self.node {
                self.effects.push(Effect::Send { to, message: message.clone() });
            }
        }
    }

    /// Sets `timer` to fire once, when `after` has elapsed on this node's clock. The timer handler,
    /// [`Process::alarm`], is then called.
    ///
    /// If an equal timer is already pending, its deadline is replaced.
    pub fn set_timer(&mut self, timer: P::Timer, after: Duration) {
        self.effects.push(Effect::SetTimer { timer, after_us: micros(after) });
    }

    /// Cancels `timer`. Does nothing if the timer is not pending.
    pub fn cancel_timer(&mut self, timer: P::Timer) {
        self.effects.push(Effect::CancelTimer(timer));
    }

    /// Returns a uniformly random number in `0..bound`, or 0 if `bound` is 0.
    ///
    /// Each node has its own random stream, which is derived from the seed of the run.
    pub fn random(&mut self, bound: u64) -> u64 {
        self.random.below(bound)
    }

    /// Returns a uniformly random duration in `range`, for example for a randomized election timeout.
    pub fn random_duration(&mut self, range: Range<Duration>) -> Duration {
        self.random.duration(range)
    }

    /// Calls a handler of an embedded [`Process`], such as a replicated log inside a service, and returns its
    /// outputs.
    ///
    /// `react` calls the handler. `message` and `timer` wrap the embedded process's messages and timers in
    /// the types of this process. The two processes share the node's id, clock, random stream and storage, so
    /// only one of them should write to storage.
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
            match effect {
                Effect::Send { to, message: sent } => self.send(to, message(sent)),
                Effect::SetTimer { timer: set, after_us } => {
                    self.effects.push(Effect::SetTimer { timer: timer(set), after_us });
                }
                Effect::CancelTimer(set) => self.cancel_timer(timer(set)),
                Effect::Write(write) => self.effects.push(Effect::Write(write)),
                Effect::Sync => self.effects.push(Effect::Sync),
                Effect::Note(note) => self.note(note),
                Effect::Output(output) => outputs.push(output),
            }
        }
        outputs
    }

    /// Returns a handle to this node's [`Storage`], the only state that survives a crash.
    pub fn storage(&mut self) -> Storage<'_, P> {
        Storage::new(self.contents, self.effects)
    }

    /// Reports a result, such as a decided value or a client's response, to the test or user.
    pub fn output(&mut self, output: P::Output) {
        self.effects.push(Effect::Output(output));
    }

    /// Adds an annotation to the trace, for debugging. It does not affect the protocol.
    pub fn note(&mut self, note: impl Into<Box<str>>) {
        self.effects.push(Effect::Note(note.into()));
    }

    /// Returns whether this node, a client, should leave out the operation of its workload that has this `number`.
    ///
    /// A test's client calls this before each operation, so that shrinking can remove the operations that a failure
    /// does not need. The result is `true` only in a [`Scenario`](crate::Scenario) with a matching `skip` line.
    pub fn skips_operation(&mut self, number: u64) -> bool {
        match &mut self.operations {
            Some(operations) => operations.skips(self.node, number),
            None => false,
        }
    }

    /// Calls a handler of another process, with `contents` as its storage, and returns its effects without
    /// executing them.
    ///
    /// The caller decides what to do with each effect. This lets a service that was written for a single node
    /// run on top of a replicated log.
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
