//! Unit testing of a single process: the test delivers messages, fires timers and inspects what is sent.

use crate::judge::panics;
use crate::node::NodeId;
use crate::node::context::{Context, Effect, EffectOf};
use crate::node::process::Process;
use crate::node::random::{Purpose, Random};
use crate::node::storage::{Disk, DiskOutcome};
use crate::node::time::Time;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// A message that the process under test has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent<M> {
    /// The node that the message is addressed to.
    pub to: NodeId,
    /// The message as it was passed to `Context::send`.
    pub message: M,
    /// Whether all writes had been synced when the message was sent. It is also false if the same handler
    /// writes again after sending.
    pub durable: bool,
}

/// A timer that fired, and the messages that its handler sent.
pub type Reaction<P> = (<P as Process>::Timer, Vec<Sent<<P as Process>::Message>>);

/// How far the wall clock jumps before each handler, with [`Solo::with_jumping_clock`].
const CLOCK_JUMP: Duration = Duration::from_hours(1);

/// A test harness that runs one process with its storage and timers.
///
/// Syncs complete instantly here. To crash a node in the middle of a handler, use a [`Sim`](crate::Sim).
pub struct Solo<P: Process> {
    me: NodeId,
    make: Box<dyn Fn() -> P>,
    process: P,
    disk: Disk,
    random: Random,
    now: Time,
    /// How far the wall clock is ahead of `now`, if it jumps.
    wall_clock_ahead: Option<Duration>,
    timers: Vec<PendingTimer<P::Timer>>,
    outputs: Vec<P::Output>,
}

struct PendingTimer<T> {
    timer: T,
    due: Time,
}

impl<P: Process> Solo<P> {
    /// Starts the process that `make` builds as node `me`, with seed 0. Returns the harness and the messages
    /// that the start handler sent.
    pub fn start(me: NodeId, make: impl Fn() -> P + 'static) -> (Self, Vec<Sent<P::Message>>) {
        Solo::start_with(0, me, make)
    }

    /// Starts the process that `make` builds as node `me`, with the given seed for its random numbers.
    /// Returns the harness and the messages that the start handler sent.
    pub fn start_with(
        seed: u64,
        me: NodeId,
        make: impl Fn() -> P + 'static,
    ) -> (Self, Vec<Sent<P::Message>>) {
        let mut solo = Solo {
            me,
            process: make(),
            make: Box::new(make),
            disk: Disk::default(),
            random: Random::new(seed, Purpose::Node(me.0)),
            now: Time::ZERO,
            wall_clock_ahead: None,
            timers: Vec::new(),
            outputs: Vec::new(),
        };
        let sent = solo.run_handler(|process, ctx| process.start(ctx));
        (solo, sent)
    }

    /// Makes the wall clock, [`Context::now`], jump an hour ahead before every further handler. Timers and
    /// [`Context::steady`] are not affected, so only a process that measures durations with the wrong clock
    /// behaves differently.
    #[must_use]
    pub fn with_jumping_clock(self) -> Self {
        Solo { wall_clock_ahead: Some(self.wall_clock_ahead.unwrap_or_default()), ..self }
    }

    /// Advances the clock by `length` without firing any timer, as if the process were paused. Timers that
    /// become overdue remain set.
    pub fn advance(&mut self, length: Duration) {
        self.now = self.now + length;
    }

    /// Delivers a message to the process, and returns the messages that it sends in response.
    pub fn receive(&mut self, from: NodeId, message: P::Message) -> Vec<Sent<P::Message>> {
        self.run_handler(|process, ctx| process.receive(from, message, ctx))
    }

    /// Advances the clock to the earliest timer and fires it. Returns the timer and the messages that its
    /// handler sent, or `None` if no timer is set.
    pub fn fire_next_timer(&mut self) -> Option<Reaction<P>> {
        let next = (0..self.timers.len()).min_by_key(|&index| self.timers[index].due)?;
        let PendingTimer { timer, due } = self.timers.remove(next);
        self.now = self.now.max(due);
        let sent = self.run_handler(|process, ctx| process.alarm(timer.clone(), ctx));
        Some((timer, sent))
    }

    /// Crashes and restarts the process. `disk` determines what its storage retains. Returns the messages
    /// that the start handler sent.
    pub fn crash_and_restart(&mut self, disk: DiskOutcome) -> Vec<Sent<P::Message>> {
        self.disk.crash(disk, &mut self.random);
        if P::REPAIRS_LOG {
            self.disk.lose_damaged(&mut self.random);
        }
        self.timers.clear();
        self.process = (self.make)();
        self.run_handler(|process, ctx| process.start(ctx))
    }

    /// Returns the process, so that a test can inspect its state.
    pub fn process(&self) -> &P {
        &self.process
    }

    /// Iterates over the timers that are set, each with the time until it fires.
    pub fn timers(&self) -> impl Iterator<Item = (&P::Timer, Duration)> {
        self.timers.iter().map(|pending| (&pending.timer, pending.due - self.now))
    }

    /// Takes the outputs that the process has produced since the last call.
    pub fn take_outputs(&mut self) -> Vec<P::Output> {
        std::mem::take(&mut self.outputs)
    }

    fn run_handler(&mut self, handler: impl FnOnce(&mut P, &mut Context<'_, P>)) -> Vec<Sent<P::Message>> {
        if let Some(ahead) = &mut self.wall_clock_ahead {
            *ahead += CLOCK_JUMP;
        }
        let wall_clock = self.now + self.wall_clock_ahead.unwrap_or_default();

        let mut effects = Vec::new();
        let contents = &mut self.disk.contents;
        let mut context =
            Context::new(self.me, wall_clock, &mut self.random, contents, &mut effects).with_steady(self.now);
        panics::install_hook();
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| handler(&mut self.process, &mut context))) {
            // Report a failed assertion in the process as a violation, as the simulator does.
            panic!("{}", panics::to_violation(None, &*panic));
        }
        self.apply_effects(effects)
    }

    /// Applies the effects of one handler, and returns the messages among them.
    fn apply_effects(&mut self, effects: Vec<EffectOf<P>>) -> Vec<Sent<P::Message>> {
        let mut sent = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    sent.push(Sent { to, message, durable: !self.disk.has_unsynced() });
                }
                Effect::SetTimer { timer, after_us } => {
                    self.timers.retain(|pending| pending.timer != timer);
                    let due = self.now + Duration::from_micros(after_us);
                    self.timers.push(PendingTimer { timer, due });
                }
                Effect::CancelTimer(timer) => self.timers.retain(|pending| pending.timer != timer),
                Effect::Write(write) => {
                    // This write was not durable when the handler's earlier messages were sent.
                    for sent in &mut sent {
                        sent.durable = false;
                    }
                    self.disk.write(*write);
                }
                Effect::Sync => self.disk.synced(self.disk.sync_point()),
                Effect::Output(output) => self.outputs.push(output),
                Effect::Note(_) => {}
            }
        }
        sent
    }
}
