//! Former names of public items, kept so that released code continues to compile. Provided code.
//!
//! Each submodule holds the aliases of one module, which re-exports them with a glob import.

#![allow(deprecated, missing_docs)]

pub mod root {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `rejoin`")]
    pub mod newcomer {
        #[deprecated(note = "renamed to `Joining`")]
        pub type Newcomer = crate::rejoin::Joining;
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `service_time`")]
    pub mod passage {}

    #[doc(hidden)]
    #[deprecated(note = "renamed to `nemesis`")]
    pub mod rivals {
        pub use crate::nemesis::depose;
    }
}

pub mod member {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_COMMAND_BYTES`")]
    pub const LONGEST_COMMAND: usize = crate::member::MAX_COMMAND_BYTES;
}

pub mod store {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_LIST_BYTES`")]
    pub const LONGEST_LIST: usize = crate::store::MAX_LIST_BYTES;
}

pub mod wire {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_FRAME_BYTES`")]
    pub const LONGEST: usize = crate::front::wire::MAX_FRAME_BYTES;
}

pub mod line {
    use crate::message::Ask;
    use crate::sessions::Serial;
    use crate::store::{Command, Store};

    /// Returns the request for a command outside any session.
    #[doc(hidden)]
    #[deprecated(note = "construct `Ask::Do` instead")]
    pub fn ask(command: Command) -> Ask<Store> {
        Ask::Do { serial: Serial { session: 0, number: 0 }, command }
    }
}
