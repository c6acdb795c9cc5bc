//! Checks that the standard library's calls reach the interception layer. A new version of Rust may use other
//! functions of the C library.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "these are the calls under test")]

use crate::judge::warnings;
use simnet_intercept::{Clock, Handler, set_handler};
use std::env::consts::{ARCH, OS};
use std::hash::RandomState;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant, SystemTime};

/// Whether this is the platform on which simnet's own tests of the layer run.
const IS_TESTED: bool = cfg!(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64"));

/// Records which calls have reached it.
#[derive(Default)]
struct Probe {
    has_entropy: AtomicBool,
    has_monotonic_clock: AtomicBool,
    has_wall_clock: AtomicBool,
}

impl Handler for Probe {
    fn fill_random(&self, _: &mut [u8]) -> bool {
        self.has_entropy.store(true, Relaxed);
        false
    }

    fn now(&self, clock: Clock) -> Option<Duration> {
        match clock {
            Clock::Wall => self.has_wall_clock.store(true, Relaxed),
            _ => self.has_monotonic_clock.store(true, Relaxed),
        }
        None
    }
}

/// Prints a warning unless the layer works and has been tested on this platform. It needs a new thread.
pub(super) fn warn_unless_in_effect() {
    let probe: &Probe = Box::leak(Box::default());
    set_handler(Some(probe));
    std::hint::black_box((RandomState::new(), Instant::now(), SystemTime::now()));
    set_handler(None);

    let mut missed = Vec::new();
    for (name, is_intercepted) in [
        ("`HashMap`", &probe.has_entropy),
        ("`Instant`", &probe.has_monotonic_clock),
        ("`SystemTime`", &probe.has_wall_clock),
    ] {
        if !is_intercepted.load(Relaxed) {
            missed.push(name);
        }
    }

    let problem = if !missed.is_empty() {
        format!(
            "the seed does not control {} in this build for {ARCH} {OS}, and real sockets may go undetected",
            missed.join(", ")
        )
    } else if !IS_TESTED {
        format!("simnet's interception layer has not been tested on {ARCH} {OS}")
    } else {
        return;
    };
    let next = "use x86-64 Linux with a dynamically linked glibc, for example in a container";
    warnings::warn("platform", &format!("runs may not repeat: {problem}\n  next: {next}"));
}
