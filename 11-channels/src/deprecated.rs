//! Former names of public items, kept so that released code continues to compile. Provided code.
//!
//! Each submodule holds the aliases of one module, which re-exports them with a glob import.

#![allow(deprecated, missing_docs)]

pub mod message {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Outcome`")]
    pub use crate::message::Outcome as Fate;
}

#[allow(dead_code, reason = "`receiver.rs` is a student's file, whose copy may not re-export this")]
pub mod receiver {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Accepted`")]
    pub type Claimed = crate::receiver::Accepted;
}

pub mod situation {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `FALSELY_EVICTED`")]
    pub const SLANDERED: &str = crate::rules::situation::FALSELY_EVICTED;
}

pub mod program {
    use crate::front::program::{MAX_MESSAGE_BYTES, MAX_NAME_BYTES, Receipt};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_MESSAGE_BYTES`")]
    pub const LONGEST: usize = MAX_MESSAGE_BYTES;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_NAME_BYTES`")]
    pub const LONGEST_NAME: usize = MAX_NAME_BYTES;

    impl Receipt {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `outcome`")]
        pub async fn fate(self) -> crate::Outcome {
            self.outcome().await
        }
    }
}
