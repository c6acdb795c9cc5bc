//! Deprecated names, kept so that existing code still compiles. Provided code.
#![allow(deprecated)]

use crate::client::Client;
use crate::workload::Program;
use crate::zk::{Script, Step, Zk};

impl<P> Client<P> {
    /// Returns the number of requests that the client has sent since it started.
    #[doc(hidden)]
    #[deprecated(note = "count the client's requests in a monitor instead")]
    pub fn messages(&self) -> u32 {
        self.messages
    }
}

impl Program {
    #[doc(hidden)]
    #[deprecated(note = "use `Script::run`")]
    pub fn run(&self, name: &str, round: u32, zk: &mut dyn Zk) -> Step<bool> {
        Script::run(self, name, round, zk)
    }
}

pub mod gateway {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `open`")]
    pub use crate::front::gateway::open as open_for;
}

pub mod request {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `EventType`")]
    pub use crate::request::EventType as Became;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `SavedWatches`")]
    pub type Remembered = crate::request::SavedWatches;
}

pub mod serve {
    #[doc(hidden)]
    #[deprecated(note = "use `simnet::lab::fresh_seed`")]
    pub fn secret() -> u64 {
        simnet::lab::fresh_seed()
    }
}

pub mod situation {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `RECONNECTED`")]
    pub const CAME_BACK: &str = crate::rules::situation::RECONNECTED;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `EXPIRED_WHILE_RECONNECTING`")]
    pub const ENDED_ON_ITS_WAY: &str = crate::rules::situation::EXPIRED_WHILE_RECONNECTING;
}

pub mod wire {
    use crate::error::Error;
    use crate::front::wire::{MAX_REQUEST_BYTES, ServerFrame, read_server_frame};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `ServerFrame`")]
    pub use crate::front::wire::ServerFrame as Told;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_REQUEST_BYTES`")]
    pub const LONGEST: usize = MAX_REQUEST_BYTES;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `read_server_frame`")]
    pub fn read_told(body: &[u8]) -> Result<ServerFrame<'_>, Error> {
        read_server_frame(body)
    }
}

pub mod znode {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `Lifetime`")]
    pub use crate::znode::Lifetime as Life;
}
