//! The **interception layer**, which the feature `intercept` enables. It makes the C library's random bytes follow
//! the seed. `program/system_calls.rs` adds the clocks and the network of a node.
//!
//! **Invariant:** all of the layer's `unsafe` code is in the crate `simnet/intercept`.

pub(crate) mod json;
#[cfg(feature = "stand-in")]
mod real_tokio;
mod self_test;

use crate::node::random::{Purpose, Random};
use simnet_intercept::{Handler, set_handler};
use std::cell::RefCell;
use std::panic::resume_unwind;
use std::sync::OnceLock;
use std::thread;

/// The stack size of a run's thread, which is that of a main thread on Linux.
const STACK_BYTES: usize = 8 << 20;

thread_local! {
    /// The source of random bytes for the code of a test that runs outside its programs.
    static ENTROPY: RefCell<Option<Random>> = const { RefCell::new(None) };
}

/// The handler of a run's thread while no program is running.
struct SeededThread;

impl Handler for SeededThread {
    fn fill_random(&self, bytes: &mut [u8]) -> bool {
        ENTROPY.with_borrow_mut(|random| {
            let Some(random) = random else { return false };
            fill(random, bytes);
            true
        })
    }
}

/// Fills `bytes` from `random`.
pub(crate) fn fill(random: &mut Random, bytes: &mut [u8]) {
    for chunk in bytes.chunks_mut(8) {
        chunk.copy_from_slice(&random.bits().to_le_bytes()[..chunk.len()]);
    }
}

/// Runs `work` on a new thread whose random bytes follow `seed`.
///
/// `HashMap` and `rand` request random bytes only once per thread, so a run repeats only on a new one.
pub(crate) fn on_seeded_thread<T: Send>(seed: u64, work: impl FnOnce() -> T + Send) -> T {
    on_new_thread(|| {
        // Rotating the seed separates this stream from those that the test itself derives from it.
        ENTROPY.set(Some(Random::new(!seed.rotate_left(32), Purpose::Workload)));
        set_handler(Some(&SeededThread));
        work()
    })
}

/// Runs `work` on a new thread that has the name of this one, and propagates its panic.
fn on_new_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let mut builder = thread::Builder::new().stack_size(STACK_BYTES);
    if let Some(name) = thread::current().name() {
        builder = builder.name(name.to_owned());
    }
    thread::scope(|scope| {
        let thread = builder.spawn_scoped(scope, work).expect("could not start a thread for the run");
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Warns if runs may not repeat on this platform. The checks run once per process.
///
/// # Panics
/// Panics if the project uses the stand-in, but one of its crates has resolved to the real tokio.
pub(crate) fn check_setup() {
    static ERROR: OnceLock<Option<String>> = OnceLock::new();
    // The checks create hash maps, which would change the keys of later maps on this thread.
    if let Some(error) = ERROR.get_or_init(|| on_new_thread(find_setup_error)) {
        panic!("{error}");
    }
}

fn find_setup_error() -> Option<String> {
    self_test::warn_unless_in_effect();
    // The parent of a fresh process has already read the lock file.
    #[cfg(feature = "stand-in")]
    if !crate::judge::warnings::is_forwarding() {
        return real_tokio::check().err();
    }
    None
}
