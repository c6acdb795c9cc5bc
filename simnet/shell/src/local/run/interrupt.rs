//! Keeps a program responsive to signals between live runs.
//!
//! A live run installs handlers for SIGINT and SIGTERM, which tokio never removes. Without this module, the
//! program would ignore both signals while it checks and prints the trace.

use crate::local::process::child::Signals;
use simnet_core::report::INTERRUPTED;
use simnet_core::text::warn;
use std::{io, process, thread};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// A signal listener. Create it before the live run, so that it misses no signal.
pub(crate) struct Interrupt {
    signals: Signals,
    runtime: Runtime,
}

impl Interrupt {
    pub(crate) fn listen() -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Interrupt { signals: runtime.block_on(async { Signals::listen() })?, runtime })
    }

    /// Calls `work`, and exits the process with status 130 if a signal arrives before `work` returns.
    pub(crate) fn exit_during<T>(&mut self, work: impl FnOnce() -> T) -> T {
        let exit = || {
            warn("interrupted: all nodes have been stopped");
            process::exit(INTERRUPTED.into());
        };
        self.during(exit, work)
    }

    /// Calls `work`. If a signal arrives before `work` returns, another thread calls `on_signal`.
    pub(crate) fn during<T>(&mut self, on_signal: impl FnOnce() + Send, work: impl FnOnce() -> T) -> T {
        let Interrupt { signals, runtime } = self;
        let (working, finished) = oneshot::channel::<()>();
        let watch = async {
            tokio::select! {
                biased;
                () = signals.arrive() => on_signal(),
                _ = finished => {}
            }
        };
        thread::scope(|scope| {
            // Dropping this sender ends the watching thread, whether `work` returns or panics.
            let _working = working;
            scope.spawn(|| runtime.block_on(watch));
            work()
        })
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use rustix::process::{Signal, getpid, kill_process};

    /// The test runs itself in a child process, which sends itself a signal and then works for a long time.
    #[test]
    fn a_signal_ends_the_process_while_it_works() {
        const IS_CHILD: &str = "SIMNET_INTERRUPT_TEST";
        if std::env::var_os(IS_CHILD).is_some() {
            let mut interrupt = Interrupt::listen().unwrap();
            assert_eq!(interrupt.exit_during(|| 7), 7);
            kill_process(getpid(), Signal::TERM).unwrap();
            let (_sender, never) = std::sync::mpsc::channel::<()>();
            let _ = interrupt.exit_during(|| never.recv_timeout(std::time::Duration::from_mins(1)));
            return;
        }
        let mut child = process::Command::new(std::env::current_exe().unwrap());
        let output =
            child.arg("a_signal_ends_the_process_while_it_works").env(IS_CHILD, "1").output().unwrap();
        assert_eq!(output.status.code(), Some(INTERRUPTED.into()), "{output:?}");
    }
}
