//! The programs that this one has started: they end with it, or when their results are no longer needed.
//!
//! Each runs in a process group of its own, so that its own children end too. A terminal sends Ctrl-C to this program's group alone, so the first
//! program that is started also starts a thread which waits for Ctrl-C and passes it on.

use crate::limits;
use std::collections::BTreeSet;
use std::io;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, Once, OnceLock, PoisonError};

/// The exit status of a program that a signal has ended.
const INTERRUPTED: i32 = 130;

struct Groups {
    /// The process groups that run now.
    running: BTreeSet<u32>,
    /// Whether programs that are started now end at once: their results are not needed.
    stopped: bool,
}

static GROUPS: Mutex<Groups> = Mutex::new(Groups { running: BTreeSet::new(), stopped: false });

fn groups() -> MutexGuard<'static, Groups> {
    GROUPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A program that runs. It is forgotten when this is dropped, which must be after it has ended.
pub struct Running(u32);

/// Starts a program in a process group of its own.
pub fn start(command: &mut Command) -> io::Result<(Child, Running)> {
    static ONCE: Once = Once::new();
    ONCE.call_once(pass_signals_on);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
    // Within the lock, so that no program starts unnoticed while all are ended.
    let mut groups = groups();
    let child = command.spawn()?;
    groups.running.insert(child.id());
    if groups.stopped {
        limits::kill_group(child.id());
    }
    let running = Running(child.id());
    Ok((child, running))
}

impl Drop for Running {
    fn drop(&mut self) {
        groups().running.remove(&self.0);
    }
}

/// Ends all programs that run, and each that is started before [`resume`].
pub fn stop() {
    end_all(&mut groups());
}

fn end_all(groups: &mut Groups) {
    groups.stopped = true;
    groups.running.iter().copied().for_each(limits::kill_group);
}

/// Lets programs run again.
pub fn resume() {
    groups().stopped = false;
}

/// Does the work with all workers at one time; the results come in the order of the work. After an error no further work begins.
pub fn side_by_side<W: Sync, T: Sync, R: Send + Sync>(
    workers: &[W],
    work: &[T],
    run: impl Fn(&W, &T) -> anyhow::Result<R> + Sync,
) -> anyhow::Result<Vec<R>> {
    let next = AtomicUsize::new(0);
    let places: Vec<_> = work.iter().map(|one| (one, OnceLock::new())).collect();
    let go_on = |worker| {
        while let Some((one, result)) = places.get(next.fetch_add(1, Ordering::Relaxed)) {
            if result.get_or_init(|| run(worker, one)).is_err() {
                next.store(work.len(), Ordering::Relaxed);
            }
        }
    };
    std::thread::scope(|scope| workers.iter().for_each(|worker| drop(scope.spawn(|| go_on(worker)))));
    places.into_iter().filter_map(|(_, result)| result.into_inner()).collect()
}

/// Waits for a signal in a thread of its own; ends all programs then, and this one. Without a handler a signal ends this program as it always does.
fn pass_signals_on() {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else { return };
    // The handlers are set before the first program starts: the thread may begin to run much later.
    let Ok(signal) = runtime.block_on(async { signal() }) else { return };
    #[allow(clippy::disallowed_methods, reason = "a signal comes while the others wait for a program")]
    std::thread::spawn(move || {
        runtime.block_on(signal);
        // The lock is held to the end: no other program starts.
        let mut groups = groups();
        end_all(&mut groups);
        std::process::exit(INTERRUPTED);
    });
}

/// Sets the handlers, and returns the wait for the first signal.
#[cfg(unix)]
fn signal() -> io::Result<impl Future<Output = Option<()>>> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            came = interrupt.recv() => came,
            came = terminate.recv() => came,
            came = hangup.recv() => came,
        }
    })
}

#[cfg(windows)]
fn signal() -> io::Result<impl Future<Output = Option<()>>> {
    let mut interrupt = tokio::signal::windows::ctrl_c()?;
    Ok(async move { interrupt.recv().await })
}
