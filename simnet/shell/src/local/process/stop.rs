//! Stops a program on request: it finishes its current work, and reports the result.

use super::child::Signals;
use simnet_core::report::INTERRUPTED;
use std::io::{self, Write};
use std::process::{ExitCode, exit};
use std::thread;
use tokio::runtime::Builder;
use tokio::sync::watch;

/// Ctrl-C, or SIGTERM. A second signal ends the program at once.
#[derive(Clone, Debug)]
pub struct Stop(watch::Receiver<bool>);

impl Stop {
    /// From now on a signal asks, and does not kill. A thread of its own waits for signals, since the program may block, for example in a write to a
    /// pipe without a reader.
    ///
    /// # Errors
    /// When the system refuses to watch signals, or has no thread.
    pub fn listen() -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let mut signals = {
            let _within = runtime.enter();
            Signals::listen()?
        };
        let (ask, asked) = watch::channel(false);
        let wait = async move {
            signals.arrive().await;
            let _ = writeln!(io::stderr(), "it ends; Ctrl-C again ends it at once");
            let _ = ask.send(true);
            signals.arrive().await;
            exit(INTERRUPTED.into());
        };
        thread::Builder::new().name("signals".to_string()).spawn(move || runtime.block_on(wait))?;
        Ok(Stop(asked))
    }

    /// Done at the first request to stop.
    pub async fn asked(&mut self) {
        let _ = self.0.wait_for(|asked| *asked).await;
    }

    /// Whether a stop was requested.
    pub fn is_asked(&self) -> bool {
        *self.0.borrow()
    }

    /// The exit status: this one, unless the program was stopped.
    pub fn status(&self, status: ExitCode) -> ExitCode {
        if self.is_asked() { ExitCode::from(INTERRUPTED) } else { status }
    }
}
