//! The I/O layers of `simnet`: `local/` runs nodes on real sockets and files, and `lab/` provides the command
//! line that all labs share. Use them through the `simnet` crate, whose documentation describes all layers.

mod child_guard;
#[cfg(feature = "handout")]
pub mod handout;
#[cfg(feature = "lab")]
pub mod lab;
#[cfg(feature = "local")]
pub mod local;
#[cfg(feature = "lab")]
#[doc(hidden)]
pub mod test_kit;

pub use child_guard::ChildGuard;

/// The start of a line that explains a wait. Whether it appears depends on timing, so tests ignore it.
#[cfg(any(feature = "handout", feature = "local"))]
const WAIT_NOTICE: &str = "still waiting for ";
