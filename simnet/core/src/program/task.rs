//! The simulated `tokio::task`. Tasks run on the node's single thread, in an order that the seed determines.
//!
//! Items that neither spawn a task nor block are re-exported from tokio.

use super::current_node;
use super::faults::ProgramFault;
use pin_project_lite::pin_project;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::runtime::Handle;

pub use tokio::task::*;

/// The maximum number of times that the tasks of a node are polled during one event.
const MAX_POLLS: u32 = 1_000_000;
/// The number of operations that tokio allows a task in one poll, before it makes the task yield.
const TOKIO_BUDGET: u64 = 128;

pin_project! {
    /// Wraps the future of a task, to control when it runs and to observe when it is woken.
    pub(super) struct Scheduled<F> {
        #[pin]
        future: F,
        // The waker that `future` sees. It is created once, because the waker of a tokio task never changes.
        waker: Option<Waker>,
    }
}

impl<F> Scheduled<F> {
    pub(super) fn new(future: F) -> Self {
        Scheduled { future, waker: None }
    }
}

impl<F: Future> Future for Scheduled<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        match decide(this.waker, context.waker()) {
            Decision::Run => {}
            Decision::RunBriefly(budget) => reduce_budget(budget, context),
            Decision::Postpone => {
                // This moves the task to the back of tokio's queue.
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            Decision::Skip => return Poll::Pending,
        }
        match this.waker {
            Some(waker) => this.future.poll(&mut Context::from_waker(waker)),
            None => this.future.poll(context),
        }
    }
}

/// What happens to a task that is ready. Only [`ProgramFault::TaskOrder`] chooses anything but `Run`.
#[derive(Default)]
enum Decision {
    #[default]
    Run,
    /// The task yields after this many operations on locks and channels, even if the next one need not wait.
    RunBriefly(u64),
    /// The other ready tasks run first.
    Postpone,
    /// The process exits before the task runs.
    Skip,
}

/// Uses up the running task's cooperative budget except for `remaining` operations, after which tokio's locks
/// and channels make the task yield.
fn reduce_budget(remaining: u64, context: &mut Context<'_>) {
    for _ in remaining..TOKIO_BUDGET {
        if let Poll::Ready(operation) = coop::poll_proceed(context) {
            operation.made_progress();
        }
    }
}

/// Prepares to poll a task, and decides whether it runs. Outside the simulation, it always does.
///
/// On the first poll, this sets `wrapped` to a form of `waker` that also requests an event for the node.
fn decide(wrapped: &mut Option<Waker>, waker: &Waker) -> Decision {
    if wrapped.is_none()
        && let Some(wakeup) = current_node::try_with(|current| current.wakeup.clone())
    {
        *wrapped = Some(wakeup.wrap(waker));
    }
    let (polls, decision) = current_node::try_with(|current| {
        if current.faults.occurs(ProgramFault::TaskOrder, 2) {
            let decision = if current.has_ended { Decision::Skip } else { Decision::Postpone };
            return (current.polls, decision);
        }
        current.polls += 1;
        if current.faults.occurs(ProgramFault::TaskOrder, 4) {
            let budget = current.faults.random.between(1..5);
            return (current.polls, Decision::RunBriefly(budget));
        }
        (current.polls, Decision::Run)
    })
    .unwrap_or_default();
    assert!(
        polls < MAX_POLLS,
        "a task never spins: tasks were polled {MAX_POLLS} times while no time passed; exit the loop or \
         sleep inside it"
    );
    decision
}

/// Spawns a task, like [`tokio::spawn`].
#[track_caller]
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    tokio::spawn(Scheduled::new(future))
}

/// Spawns a task that need not be `Send`, like [`tokio::task::spawn_local`].
#[track_caller]
pub fn spawn_local<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + 'static,
    F::Output: 'static,
{
    tokio::task::spawn_local(Scheduled::new(future))
}

/// Runs `work` as an ordinary task, because a simulated program has only one thread. It therefore cannot wait
/// for another task.
#[track_caller]
pub fn spawn_blocking<F, R>(work: F) -> JoinHandle<R>
where
    F: FnOnce() -> R + Send + 'static,
    R: Send + 'static,
{
    spawn(async { block_in_place(work) })
}

/// Calls `work` directly, because there is no other thread to hand tasks to.
pub fn block_in_place<F: FnOnce() -> R, R>(work: F) -> R {
    // As in tokio, blocking code has no cooperative budget, because it cannot yield.
    match pin!(coop::unconstrained(async { work() })).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("the future has no `await`"),
    }
}

/// Yields to other tasks, and lets a few microseconds of simulated time pass.
pub async fn yield_now() {
    super::time::sleep(Duration::ZERO).await;
}

/// A collection of tasks. It dereferences to a [`tokio::task::JoinSet`], and replaces the methods that spawn.
pub struct JoinSet<T>(tokio::task::JoinSet<T>);

impl<T> JoinSet<T> {
    /// Creates an empty set.
    pub fn new() -> Self {
        JoinSet(tokio::task::JoinSet::new())
    }
}

impl<T: 'static> JoinSet<T> {
    /// Spawns a task in this set.
    #[track_caller]
    pub fn spawn<F>(&mut self, task: F) -> AbortHandle
    where
        F: Future<Output = T> + Send + 'static,
        T: Send,
    {
        self.0.spawn(Scheduled::new(task))
    }

    /// Spawns a task in this set, on the runtime of `handle`.
    #[track_caller]
    pub fn spawn_on<F>(&mut self, task: F, handle: &Handle) -> AbortHandle
    where
        F: Future<Output = T> + Send + 'static,
        T: Send,
    {
        self.0.spawn_on(Scheduled::new(task), handle)
    }

    /// Spawns a task that need not be `Send` in this set.
    #[track_caller]
    pub fn spawn_local<F: Future<Output = T> + 'static>(&mut self, task: F) -> AbortHandle {
        self.0.spawn_local(Scheduled::new(task))
    }

    /// Spawns a task that need not be `Send` in this set, on `local_set`.
    #[track_caller]
    pub fn spawn_local_on<F>(&mut self, task: F, local_set: &LocalSet) -> AbortHandle
    where
        F: Future<Output = T> + 'static,
    {
        self.0.spawn_local_on(Scheduled::new(task), local_set)
    }

    /// Runs `work` as an ordinary task in this set, as [`spawn_blocking`] does.
    #[track_caller]
    pub fn spawn_blocking<F>(&mut self, work: F) -> AbortHandle
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send,
    {
        self.spawn(async { block_in_place(work) })
    }

    /// Runs `work` as an ordinary task in this set, on the runtime of `handle`.
    #[track_caller]
    pub fn spawn_blocking_on<F>(&mut self, work: F, handle: &Handle) -> AbortHandle
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send,
    {
        self.spawn_on(async { block_in_place(work) }, handle)
    }

    /// Waits for all tasks, and returns their results in order of completion.
    ///
    /// # Panics
    /// Panics if a task has panicked or was aborted.
    pub async fn join_all(self) -> Vec<T> {
        self.0.join_all().await
    }
}

impl<T> fmt::Debug for JoinSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T> Default for JoinSet<T> {
    fn default() -> Self {
        JoinSet::new()
    }
}

impl<T> Deref for JoinSet<T> {
    type Target = tokio::task::JoinSet<T>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<T> DerefMut for JoinSet<T> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<T: Send + 'static, F: Future<Output = T> + Send + 'static> Extend<F> for JoinSet<T> {
    fn extend<I: IntoIterator<Item = F>>(&mut self, tasks: I) {
        self.0.extend(tasks.into_iter().map(Scheduled::new));
    }
}

impl<T: Send + 'static, F: Future<Output = T> + Send + 'static> FromIterator<F> for JoinSet<T> {
    fn from_iter<I: IntoIterator<Item = F>>(tasks: I) -> Self {
        JoinSet(tasks.into_iter().map(Scheduled::new).collect())
    }
}
