//! Runs one program as a [`Process`]: each event is one turn, in which its tasks run until none is ready.

use super::address::Hosts;
use super::disk::Disk;
use super::here::{self, Act, Here};
use super::output::Output;
use super::packet::{Kind, Packet};
use super::stack::Stack;
use super::time::Sleeps;
use crate::context::Context;
use crate::node::{Names, NodeId};
use crate::panics;
use crate::process::{Observe, Process};
use crate::random::{Purpose, Random};
use std::cell::Cell;
use std::fmt;
use std::future::{Future, poll_fn};
use std::hash::{Hash, Hasher};
use std::panic::resume_unwind;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;
use tokio::runtime::{Builder, LocalOptions, LocalRuntime};

/// The main function of a program, as a future.
pub(super) type Main = Pin<Box<dyn Future<Output = ()>>>;

/// What all programs of a run have in common.
#[derive(Clone, Debug, Default)]
pub(super) struct Settings {
    pub hosts: Arc<Hosts>,
    pub has_foreign_timers: bool,
}

/// The purpose of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Alarm {
    /// A sleep of the program ends.
    Sleep,
    /// A packet was not acknowledged, or an acknowledgement is due.
    Resend,
    /// Timers of other crates are looked after.
    Tick,
}

/// A node may have a clock that runs ten times too fast. In a shorter time than this no microsecond of the run would pass, and it would never end.
const SHORTEST_ALARM_US: u64 = 20;
/// A longer sleep takes several alarms: `sleep(Duration::MAX)` ends after the last moment that a run has.
const LONGEST_ALARM_US: u64 = 86_400_000_000;
/// How often timers of other crates are looked after.
const TICK_US: u64 = 10_000;

/// A program on its node, from a start to a crash.
///
/// It is a [`Process`] like any other, but cannot be copied: the checked world is closed to it.
pub struct Program {
    make: Arc<dyn Fn() -> Main + Send + Sync>,
    settings: Settings,
    runtime: Option<LocalRuntime>,
    here: Option<Box<Here>>,
    /// When each alarm goes off.
    alarms: [Option<u64>; 3],
    /// How many events have made a task run.
    turns: u64,
}

impl Program {
    pub(super) fn new(make: Arc<dyn Fn() -> Main + Send + Sync>, settings: Settings) -> Self {
        Program { make, settings, runtime: None, here: None, alarms: [None; 3], turns: 0 }
    }

    /// Lets an event happen, runs all tasks that it has made ready, and carries out what they have done.
    fn turn(&mut self, ctx: &mut Context<'_, Self>, event: impl FnOnce(&mut Here)) {
        let Some(mut here) = self.here.take() else { return };
        let before = here.now;
        here.now = here.now.max(ctx.steady().0);
        event(&mut here);
        let mut woken = std::mem::take(&mut here.stack.woken);
        if let Some(runtime) = &self.runtime
            && (!woken.is_empty() || self.settings.has_foreign_timers)
        {
            here.random.shuffle(&mut woken);
            self.turns += 1;
            here.fruitless = 0;
            let passed = self.settings.has_foreign_timers.then(|| Duration::from_micros(here.now - before));
            // A panic before this one was reported, or caught by the test.
            panics::take_text();
            here::enter(here);
            run(runtime, &mut woken, passed);
            if here::with(|here| here.has_ended) {
                self.end();
            }
            here = here::leave();
            woken.clear();
            here.stack.woken = woken;
        }
        self.perform(&mut here, ctx);
        self.here = Some(here);
        if let Some(text) = panics::take_text() {
            resume_unwind(Box::new(explained(text)));
        }
    }

    /// Ends the program with its main function: its tasks are gone, and the system closes its sockets.
    ///
    /// tokio drops tasks in an order that depends on other runs in this process. So the sockets close in their own order, and destructors have no other effect.
    fn end(&mut self) {
        let sent = here::with(|here| {
            here.is_closing = true;
            here.stack.out.len()
        });
        self.runtime = None;
        here::with(|here| {
            here.stack.out.truncate(sent);
            here.stack.sort_changed();
        });
    }

    /// Hands to the world what the program has done.
    fn perform(&mut self, here: &mut Here, ctx: &mut Context<'_, Self>) {
        let now = here.now;
        for act in here.acts.drain(..) {
            match act {
                Act::Send(to, packet) => ctx.send(to, packet),
                Act::Output(output) => ctx.output(output),
                Act::Write(change) => ctx.storage().append(&change),
                Act::Sync(number) => {
                    ctx.storage().sync();
                    ctx.send(ctx.me(), Packet::synced(number));
                }
            }
        }
        here.stack.send(now);
        here.stack.out.drain(..).for_each(|(to, packet)| ctx.send(to, packet));
        if here.disk.log_is_too_long() {
            ctx.storage().checkpoint(&here.disk);
        }
        self.set_alarm(ctx, now, Alarm::Sleep, here.sleeps.due());
        self.set_alarm(ctx, now, Alarm::Resend, here.stack.due());
        if self.settings.has_foreign_timers && self.runtime.is_some() {
            let at = self.alarms[Alarm::Tick as usize].unwrap_or(now + TICK_US);
            self.set_alarm(ctx, now, Alarm::Tick, Some(at));
        }
    }

    /// Sets an alarm, unless it goes off before that anyway.
    fn set_alarm(&mut self, ctx: &mut Context<'_, Self>, now: u64, alarm: Alarm, at: Option<u64>) {
        let set = &mut self.alarms[alarm as usize];
        if let Some(at) = at
            && set.is_none_or(|set| at < set)
        {
            let after_us = at.saturating_sub(now).clamp(SHORTEST_ALARM_US, LONGEST_ALARM_US);
            *set = Some(now + after_us);
            ctx.set_timer(alarm, Duration::from_micros(after_us));
        }
    }
}

thread_local! {
    /// Ends the turn, once no task is ready.
    static IDLE: Cell<Option<Waker>> = const { Cell::new(None) };
}

/// Called by the runtime when no task is ready.
fn is_idle() {
    if let Some(waker) = IDLE.take() {
        waker.wake();
    }
}

/// Wakes tasks, and runs all until none is ready. `passed` is the time that foreign timers are to be told of.
fn run(runtime: &LocalRuntime, woken: &mut Vec<Waker>, passed: Option<Duration>) {
    let mut has_begun = false;
    runtime.block_on(async {
        if let Some(passed) = passed.filter(|passed| !passed.is_zero()) {
            tokio::time::advance(passed).await;
        }
        poll_fn(|context| {
            if has_begun {
                let waker = IDLE.take();
                let is_idle = waker.is_none();
                IDLE.set(waker);
                return if is_idle { Poll::Ready(()) } else { Poll::Pending };
            }
            has_begun = true;
            woken.drain(..).for_each(Waker::wake);
            IDLE.set(Some(context.waker().clone()));
            Poll::Pending
        })
        .await;
    });
}

/// A runtime for one program. `seed` is for tokio's own random choices.
#[cfg_attr(not(tokio_unstable), expect(unused_variables, reason = "only an unstable tokio takes a seed"))]
fn runtime(settings: &Settings, seed: u64) -> LocalRuntime {
    let mut builder = Builder::new_current_thread();
    builder.on_thread_park(is_idle).thread_name_fn(|| {
        panic!(
            "a simulated program has one thread: something has asked tokio itself for another, by `spawn_blocking`, a file or the lookup of a name; \
             `simnet::tokio` has all of these"
        )
    });
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
    if settings.has_foreign_timers {
        builder.enable_time().start_paused(true);
    }
    builder
        .build_local(LocalOptions::default())
        .expect("a runtime without sockets needs nothing of the system")
}

/// A panic's text, with the way out where it is tokio's own.
fn explained(text: String) -> String {
    if text.contains("timers are disabled") {
        return "a simulated program waits by its node's clock: something has asked tokio itself for a timer; use `simnet::tokio::time`, or \
                `Programs::with_foreign_timers` where a crate does it"
            .to_owned();
    }
    if text.contains("IO is disabled") {
        return "a simulated program has simulated sockets: something has asked tokio itself for one; use `simnet::tokio::net`".to_owned();
    }
    text
}

impl Process for Program {
    type Message = Packet;
    type Timer = Alarm;
    type Output = Output;

    /// A program says by itself when it answers: a result reported late could look like a broken rule.
    const OUTPUT_WAITS: bool = false;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        let storage = ctx.storage();
        let disk = Disk::restored(storage.last_checkpoint(), storage.log());
        ctx.storage().release();
        let (life, seed) = (ctx.random(u64::MAX), ctx.random(u64::MAX));
        let mut here = Here {
            now: ctx.steady().0,
            stack: Stack::new(ctx.me(), life),
            sleeps: Sleeps::default(),
            disk,
            random: Random::new(seed, Purpose::Node(ctx.me().0)),
            hosts: self.settings.hosts.clone(),
            acts: Vec::new(),
            has_ended: false,
            is_closing: false,
            calls: 0,
            fruitless: 0,
        };
        here.stack.woken.push(Waker::noop().clone());
        self.here = Some(Box::new(here));
        let runtime = runtime(&self.settings, seed);
        let make = self.make.clone();
        runtime.spawn_local(async move {
            make().await;
            here::with(|here| here.has_ended = true);
        });
        self.runtime = Some(runtime);
        self.turn(ctx, |_| {});
    }

    fn receive(&mut self, from: NodeId, packet: Packet, ctx: &mut Context<'_, Self>) {
        self.turn(ctx, |here| match packet.kind {
            Kind::Synced => here.disk.syncs.ended(packet.at, &mut here.stack.woken),
            _ => here.stack.receive(here.now, from, packet),
        });
    }

    fn alarm(&mut self, alarm: Alarm, ctx: &mut Context<'_, Self>) {
        // It goes off when it should by this clock, even where the world rounds, or a schedule lets it go off early.
        let at = self.alarms[alarm as usize].take().unwrap_or_default();
        self.turn(ctx, |here| {
            here.now = here.now.max(at);
            match alarm {
                Alarm::Sleep => here.sleeps.alarm(here.now, &mut here.stack.woken),
                Alarm::Resend => here.stack.alarm(here.now),
                Alarm::Tick => {}
            }
        });
    }
}

impl Observe for Program {
    /// Programs show nothing but their outputs.
    type View = ();

    fn view(&self) {}

    fn waits_for(&self, names: &Names) -> Option<String> {
        self.runtime.as_ref()?;
        let here = self.here.as_ref()?;
        let mut what = here.stack.waits(names);
        what.extend(here.sleeps.due().map(|_| "a timer".to_owned()));
        Some(if what.is_empty() { "something of its own".to_owned() } else { what.join(", ") })
    }
}

impl Drop for Program {
    /// Tasks that are dropped may drop sockets and timers. Nothing of that leaves the node.
    fn drop(&mut self) {
        if let (Some(here), Some(runtime)) = (self.here.take(), self.runtime.take()) {
            here::enter(here);
            drop(runtime);
            drop(here::leave());
        }
    }
}

impl Clone for Program {
    /// # Panics
    /// Always: futures cannot be copied.
    fn clone(&self) -> Self {
        panic!(
            "an async program cannot be copied, as the checked world does; use the simulated world, or write a `Process`"
        )
    }
}

impl PartialEq for Program {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Program {}

impl Hash for Program {
    /// Two equal values mean that no task has run in between.
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.turns.hash(state);
    }
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program").field("here", &self.here).finish_non_exhaustive()
    }
}
