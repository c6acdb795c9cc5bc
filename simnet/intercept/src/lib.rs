//! Lets a simulation answer a program's calls to the C library. This crate is an implementation detail of
//! `simnet`, and contains all of its `unsafe` code.
//!
//! The crate defines functions such as `clock_gettime` and `connect`, which the linker prefers to those of the C
//! library. On a thread that has a [`Handler`], each of them asks the handler what to do. On any other thread, it
//! calls the C library's function of the same name.
//!
//! The functions exist only on 64-bit x86 and ARM Linux with a dynamically linked glibc. Elsewhere, no handler is
//! ever called.

#[cfg(all(
    target_os = "linux",
    target_env = "gnu",
    target_pointer_width = "64",
    any(target_arch = "x86_64", target_arch = "aarch64"),
    not(target_feature = "crt-static")
))]
mod symbols;

use std::cell::Cell;
use std::net::IpAddr;
use std::time::Duration;

/// Answers the calls of one thread. By default, the C library answers each of them.
///
/// Calls that a method makes itself go to the C library. A method that panics aborts the process.
pub trait Handler: Sync {
    /// Fills `bytes` with random bytes, and returns whether it did.
    fn fill_random(&self, _bytes: &mut [u8]) -> bool {
        false
    }

    /// Returns the time on `clock`, or `None` for the real time.
    fn now(&self, _clock: Clock) -> Option<Duration> {
        None
    }

    /// Handles a sleep, and returns whether the thread continues at once. It is also called after a wait for a lock
    /// or a channel has timed out.
    fn skip_sleep(&self, _duration: Duration) -> bool {
        false
    }

    /// Returns whether the thread sees a single core, instead of those of the real machine.
    fn has_one_core(&self) -> bool {
        false
    }

    /// Looks up a host name.
    fn resolve(&self, _host: &str) -> Resolution {
        Resolution::Real
    }

    /// Returns whether the thread may connect or send to `peer`. If not, the call fails with `EACCES`.
    fn may_communicate(&self, _peer: &str) -> bool {
        true
    }

    /// Called before the thread uses a resource of the real machine.
    fn before_use(&self, _resource: Resource<'_>) {}

    /// Called before the thread starts another one. Returns the handler of the new thread.
    fn before_new_thread(&self) -> Option<&'static dyn Handler> {
        None
    }

    /// Called on the result of [`before_new_thread`](Self::before_new_thread) when that thread's function has
    /// returned, or when the thread could not be started.
    fn after_thread(&self) {}
}

/// A clock of the operating system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Clock {
    /// The clock of `std::time::Instant`.
    Monotonic,
    /// The clock of `std::time::SystemTime`, which counts from 1970.
    Wall,
}

/// The result of [`Handler::resolve`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Resolution {
    /// The C library looks up the name, which may send a DNS query.
    Real,
    /// The host has this address.
    Found(IpAddr),
    /// No host has the name.
    Unknown,
}

/// A resource of the real machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Resource<'a> {
    /// The file or directory with this path.
    File(&'a str),
    /// The local socket address that a socket is bound to.
    Address(&'a str),
    /// A child process.
    Process,
}

thread_local! {
    /// This has no destructor, so it remains accessible while a thread exits.
    static HANDLER: Cell<Option<&'static dyn Handler>> = const { Cell::new(None) };
}

/// Sets or removes the handler of this thread, and returns the previous one.
pub fn set_handler(handler: Option<&'static dyn Handler>) -> Option<&'static dyn Handler> {
    HANDLER.replace(handler)
}
