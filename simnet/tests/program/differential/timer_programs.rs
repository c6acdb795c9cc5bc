//! Programs that use timers and tasks, and record every result. `super::tokio` is either the real or the
//! simulated one.

#![allow(clippy::unit_arg, reason = "an operation without a result is recorded for its time")]

use super::tokio;
use crate::differential::transcript::Transcript;
use crate::ms;
use simnet::random::{Purpose, Random, RandomSource};
use std::fmt::Debug;
use std::future::{pending, poll_fn, ready};
use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use tokio::task::{self, JoinSet, LocalSet};
use tokio::time::{self, Duration, Instant, MissedTickBehavior, interval, sleep, timeout, timeout_at};

struct Recorder {
    start: Instant,
    lines: Transcript,
}

impl Recorder {
    fn new() -> Self {
        Recorder { start: Instant::now(), lines: Vec::new() }
    }

    /// Returns the whole milliseconds from the start to `instant`, which is the resolution of tokio's timers.
    fn millis(&self, instant: Instant) -> u128 {
        (instant - self.start).as_millis()
    }

    fn record(&mut self, operation: impl AsRef<str>, result: impl Debug) {
        self.lines.push(format!(
            "{} -> {result:?} at {} ms",
            operation.as_ref(),
            self.millis(Instant::now())
        ));
    }
}

pub async fn arithmetic_on_instants() -> Transcript {
    let mut recorder = Recorder::new();
    let now = Instant::now();
    let nanosecond = Duration::from_nanos(1);
    let year = Duration::from_hours(365 * 24);
    recorder.record("nanoseconds", (now + nanosecond) - now);
    recorder.record("saturation", now - (now + ms(1)));
    recorder.record("checked", now.checked_duration_since(now + nanosecond));
    recorder.record("1,000 years", now.checked_add(1_000 * year).map(|later| later - now));
    recorder.record("overflow", (now.checked_add(Duration::MAX), now.checked_sub(Duration::MAX)));
    recorder.record("elapsed", ((now + ms(5)).elapsed(), (now - ms(5)).elapsed()));
    for instant in [now - ms(5), now + ms(5)] {
        recorder.record("round trip", Instant::from_std(instant.into_std()) == instant);
    }
    sleep(ms(30)).await;
    recorder.record("standard instants", Instant::now().into_std() - now.into_std());
    time::advance(ms(20)).await;
    recorder.record("advance", now.elapsed());
    recorder.lines
}

pub async fn resetting_a_sleep() -> Transcript {
    let mut recorder = Recorder::new();
    let timer = Arc::new(Mutex::new(Box::pin(sleep(ms(100)))));
    for delay in [10, 300] {
        let shared = timer.clone();
        timer.lock().expect("a lock").as_mut().reset(Instant::now() + ms(100));
        let waiter =
            tokio::spawn(poll_fn(move |context| shared.lock().expect("a lock").as_mut().poll(context)));
        sleep(ms(10)).await;
        timer.lock().expect("a lock").as_mut().reset(Instant::now() + ms(delay));
        recorder.record("another task resets the timer", timeout(ms(1_000), waiter).await.is_ok());
        recorder.record("is_elapsed", timer.lock().expect("a lock").is_elapsed());
    }
    let mut timer = pin!(sleep(ms(10)));
    timer.as_mut().await;
    timer.await;
    recorder.record("a completed sleep stays complete", ());
    recorder.lines
}

pub async fn timeouts_at_the_boundaries() -> Transcript {
    let mut recorder = Recorder::new();
    recorder.record("ready", timeout(Duration::ZERO, ready(1)).await);
    recorder.record("pending", timeout(Duration::ZERO, pending::<()>()).await);
    recorder.record("past deadline", timeout_at(Instant::now() - ms(10), ready(1)).await);
    recorder.record("tie", timeout(ms(10), sleep(ms(10))).await);
    recorder.record("nested", timeout(ms(20), timeout(ms(10), pending::<()>())).await);
    let error = timeout(ms(10), pending::<()>()).await.expect_err("a timeout");
    recorder.record("error", (error.to_string(), std::io::Error::from(error).kind()));
    let mut wrapped = timeout(ms(10), ready(1));
    *wrapped.get_mut() = ready(2);
    recorder.record("into_inner", (wrapped.get_ref().clone().await, wrapped.into_inner().await));
    let late = timeout(ms(10), pending::<()>());
    sleep(ms(20)).await;
    recorder.record("the deadline is set at creation", late.await);
    let past = Instant::now() - ms(10);
    recorder.record("a short wait after the deadline", timeout_at(past, task::yield_now()).await);
    recorder.lines
}

pub async fn extreme_durations() -> Transcript {
    let mut recorder = Recorder::new();
    recorder.record("endless sleep", timeout(ms(10), sleep(Duration::MAX)).await);
    recorder.record("endless timeout", timeout(Duration::MAX, sleep(ms(10))).await);
    let mut ticker = interval(Duration::MAX);
    ticker.tick().await;
    recorder.record("endless interval", timeout(ms(10), ticker.tick()).await.map(drop));
    recorder.lines
}

pub async fn joining_and_aborting_tasks() -> Transcript {
    let mut recorder = Recorder::new();
    let sleeper = async |millis| {
        sleep(ms(millis)).await;
        millis
    };
    let mut tasks: JoinSet<u64> = [30, 10].map(sleeper).into_iter().collect();
    tasks.spawn(sleeper(20));
    let aborted = tasks.spawn(sleeper(5));
    aborted.abort();
    let error = tasks.join_next().await.expect("a task").expect_err("it was aborted");
    recorder.record("abort", (error.is_cancelled(), error.id() == aborted.id(), tasks.len()));
    recorder.record("try_join_next", tasks.try_join_next().is_none());
    struct NotDebug;
    recorder.record("Debug", JoinSet::<NotDebug>::new());
    recorder.record("join_all", tasks.join_all().await);
    let handle = tokio::spawn(async { task::id() });
    let id = handle.id();
    recorder.record("id", handle.await.is_ok_and(|seen| seen == id));
    let (sender, receiver) = tokio::sync::oneshot::channel::<()>();
    JoinSet::new().spawn(async move { (pending::<()>().await, sender) });
    recorder.record("dropping a set aborts its tasks", receiver.await.is_err());
    recorder.lines
}

pub async fn blocking_and_local_tasks() -> Transcript {
    let mut recorder = Recorder::new();
    recorder.record("spawn_blocking", task::spawn_blocking(|| 1).await.ok());
    let mut tasks = JoinSet::new();
    tasks.spawn_blocking(|| 2);
    recorder.record("JoinSet::spawn_blocking", tasks.join_all().await);
    let local = async {
        let shared = Rc::new(3);
        let task = task::spawn_local(async move {
            sleep(ms(10)).await;
            *shared
        });
        task.await.ok()
    };
    recorder.record("LocalSet", LocalSet::new().run_until(local).await);
    task::yield_now().await;
    task::coop::consume_budget().await;
    recorder.record("yield_now", ());
    recorder.lines
}

/// Waits for `future` if it completes within `duration`, and otherwise for 10 ms longer. The timeout lies
/// between two multiples of 10 ms, so that it never ties with another timer.
async fn within<F: Future>(duration: Duration, future: F) -> Option<F::Output> {
    let result = timeout(duration + ms(5), future).await.ok();
    if result.is_none() {
        sleep(ms(5)).await;
    }
    result
}

/// Runs 20 random operations on an interval and a sleep.
///
/// A simulated timer that is already due takes up to 20 µs. All durations are multiples of 10 ms, so these
/// delays never add up to a difference in whole milliseconds.
pub async fn random_sequence(seed: u64) -> Transcript {
    let mut recorder = Recorder::new();
    let mut random = Random::new(seed, Purpose::Workload);
    let mut ticker = interval(ms(10 * random.between(1..5)));
    let mut timer = pin!(sleep(ms(30)));
    for _ in 0..20 {
        let duration = ms(10 * random.below(6));
        let name = |operation: &str| format!("{operation} {duration:?}");
        match random.below(9) {
            0 => recorder.record(name("sleep"), sleep(duration).await),
            1 | 2 => {
                let due = ticker.tick().await;
                recorder.record("tick", recorder.millis(due));
            }
            3 => {
                let result = within(duration, ticker.tick()).await;
                recorder.record(name("tick within"), result.map(|due| recorder.millis(due)));
            }
            4 => {
                use MissedTickBehavior::{Burst, Delay, Skip};
                ticker.set_missed_tick_behavior(*random.pick(&[Burst, Delay, Skip]));
                recorder.record("behavior", ticker.missed_tick_behavior());
            }
            5 => match random.below(3) {
                0 => recorder.record("reset the interval", ticker.reset()),
                1 => recorder.record("reset the interval to now", ticker.reset_immediately()),
                _ => recorder.record(name("reset the interval to"), ticker.reset_after(duration)),
            },
            6 => recorder.record(name("reset the timer to"), timer.as_mut().reset(Instant::now() + duration)),
            7 => recorder.record(name("timer within"), within(duration, timer.as_mut()).await),
            _ => recorder.record("deadline", recorder.millis(timer.deadline())),
        }
    }
    recorder.lines
}
