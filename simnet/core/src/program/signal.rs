//! The simulated `tokio::signal`. A program receives the signals that its test sends with
//! [`send_signal`](super::send_signal), and none from the real machine.

use super::current_node::{self, NodeState};
use super::waiters::Waiters;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll, Waker};

/// The signals that do not end a process that has no handler for them.
#[cfg(unix)]
const IGNORED: &[i32] = &[libc::SIGCHLD, libc::SIGCONT, libc::SIGPIPE, libc::SIGURG, libc::SIGWINCH];
#[cfg(not(unix))]
const IGNORED: &[i32] = &[];

/// The signal handlers of a program, by signal number. As in tokio, a handler is never removed.
pub(super) type Handlers = BTreeMap<i32, Handler>;

#[derive(Debug, Default)]
pub(super) struct Handler {
    /// The number of signals so far.
    received: u64,
    pub waiters: Waiters,
}

/// Passes a signal to the program's handler, or else applies the default action.
pub(super) fn deliver(current: &mut NodeState, number: i32) {
    if let Some(handler) = current.signals.get_mut(&number) {
        handler.received += 1;
        handler.waiters.move_to(&mut current.stack.woken);
    } else if !IGNORED.contains(&number) {
        current.has_ended = true;
        // Any waker makes this turn run the runtime, after which the program is shut down.
        current.stack.woken.push(Waker::noop().clone());
    }
}

/// Waits for the signals with one number that arrive after its creation. Outside the simulation, none do.
#[derive(Debug)]
struct Listener {
    number: i32,
    seen: u64,
}

impl Listener {
    fn new(number: i32) -> Self {
        let seen = current_node::try_with(|current| current.signals.entry(number).or_default().received);
        Listener { number, seen: seen.unwrap_or_default() }
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let received =
            current_node::try_with(|current| current.signals.entry(self.number).or_default().received);
        let Some(received) = received else { return Poll::Pending };
        let has_new_signal = received > self.seen;
        self.seen = received;
        if has_new_signal {
            return Poll::Ready(());
        }

        let waker = context.waker().clone();
        let duplicate = current_node::with(|current| {
            current.signals.entry(self.number).or_default().waiters.insert(waker)
        });
        drop(duplicate);
        Poll::Pending
    }
}

/// Waits for `SIGINT`. From the first poll on, that signal no longer ends the program.
pub async fn ctrl_c() -> io::Result<()> {
    let mut listener = Listener::new(libc::SIGINT);
    poll_fn(|context| listener.poll(context)).await;
    Ok(())
}

/// The simulated `tokio::signal::unix`.
#[cfg(unix)]
pub mod unix {
    use super::{Context, Listener, Poll, io, poll_fn};
    pub use tokio::signal::unix::SignalKind;

    /// A listener for one kind of signal. Signals that arrive between two calls of [`recv`](Signal::recv) are
    /// merged into one.
    #[derive(Debug)]
    pub struct Signal(Listener);

    /// Creates a listener. From now on, this signal no longer ends the program.
    ///
    /// # Errors
    /// Fails for a signal that tokio cannot handle, such as `SIGKILL`.
    pub fn signal(kind: SignalKind) -> io::Result<Signal> {
        let number = kind.as_raw_value();
        if number <= 0
            || [libc::SIGKILL, libc::SIGSTOP, libc::SIGILL, libc::SIGFPE, libc::SIGSEGV].contains(&number)
        {
            return Err(io::Error::other(format!("Refusing to register signal {number}")));
        }
        Ok(Signal(Listener::new(number)))
    }

    impl Signal {
        /// Waits for the next signal. As in tokio, the result is never `None`.
        pub async fn recv(&mut self) -> Option<()> {
            poll_fn(|context| self.poll_recv(context)).await
        }

        /// Polls for the next signal.
        pub fn poll_recv(&mut self, context: &mut Context<'_>) -> Poll<Option<()>> {
            self.0.poll(context).map(Some)
        }
    }
}
