//! Former names of public items, kept so that released code continues to compile. Provided code.

#![allow(deprecated, missing_docs)]

pub mod packet {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_NAK_SQNS`")]
    pub const MOST_NAKS: usize = crate::packet::MAX_NAK_SQNS;
}

pub mod socket {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    #[doc(hidden)]
    #[deprecated(note = "`socket::open` returns the counter as an `Arc<AtomicU64>`")]
    #[derive(Clone, Debug, Default)]
    pub struct Refused(Arc<AtomicU64>);

    impl Refused {
        pub fn count(&self) -> u64 {
            self.0.load(Ordering::Relaxed)
        }
    }

    impl From<Arc<AtomicU64>> for Refused {
        fn from(counter: Arc<AtomicU64>) -> Self {
            Refused(counter)
        }
    }
}
