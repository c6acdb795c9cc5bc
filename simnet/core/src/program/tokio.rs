//! What `tokio` is to a simulated program: its names and signatures, with the node's sockets, timers and files.
//!
//! `io`, `sync`, `join!` and the like are tokio's own.

pub use super::{fs, net, time};
pub use crate::__select as select;
pub use ::tokio::{io, join, main, pin, runtime, spawn, sync, task_local, test, try_join};

/// Tasks. Their functions are tokio's own, but for three.
pub mod task {
    pub use ::tokio::task::*;
    use std::time::Duration;

    /// Runs `work` as a task: there is no other thread.
    pub fn spawn_blocking<F, R>(work: F) -> JoinHandle<R>
    where
        F: FnOnce() -> R + Send + 'static,
        R: Send + 'static,
    {
        ::tokio::spawn(async { work() })
    }

    /// Runs `work` at once.
    pub fn block_in_place<F: FnOnce() -> R, R>(work: F) -> R {
        work()
    }

    /// Lets other tasks run, and a little time pass.
    pub async fn yield_now() {
        super::time::sleep(Duration::ZERO).await;
    }
}

/// Signals: a simulated program gets none.
pub mod signal {
    /// Waits for ever.
    pub async fn ctrl_c() -> std::io::Result<()> {
        std::future::pending().await
    }

    /// The signals of Unix.
    #[cfg(unix)]
    pub mod unix {
        pub use ::tokio::signal::unix::SignalKind;

        /// A listener for a signal.
        #[derive(Debug)]
        pub struct Signal(());

        /// Listens for a signal.
        pub fn signal(_: SignalKind) -> std::io::Result<Signal> {
            Ok(Signal(()))
        }

        impl Signal {
            /// Waits for ever.
            pub async fn recv(&mut self) -> Option<()> {
                std::future::pending().await
            }
        }
    }
}

/// `tokio::select!`, whose first branch the run's seed decides.
#[doc(hidden)]
#[macro_export]
macro_rules! __select {
    (biased; $($branches:tt)*) => { $crate::program::real::select!(biased; $($branches)*) };
    (else $($branch:tt)*) => { $crate::program::real::select!(else $($branch)*) };
    // tokio would draw a number of its own at this place, and takes one instead.
    ($($branches:tt)+) => {
        $crate::program::real::select!(@{ start={ $crate::program::first_branch() }; () } $($branches)+)
    };
}
