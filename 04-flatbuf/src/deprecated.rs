//! Names from earlier releases, kept so that code that uses them still compiles. Provided code.

use crate::gate::GateError;
use crate::proxy::Proxy;
use std::net::SocketAddr;
use zmq::endpoint::EndpointError;

#[doc(hidden)]
#[deprecated(note = "renamed to `proxy`")]
pub mod door {
    pub use crate::proxy::{Proxy as Door, SentAway};
}

#[allow(dead_code, reason = "a submission's own `gate.rs` may not re-export these")]
pub mod gate {
    use simnet::local::zmtp::{Head, MAX_COMMAND};

    #[doc(hidden)]
    #[deprecated(note = "use `simnet::local::zmtp::MAX_COMMAND`")]
    pub const LONGEST_COMMAND: u64 = MAX_COMMAND as u64;

    /// Parses the frame header at the start of `bytes`, or returns `None` if it is incomplete.
    ///
    /// ```
    /// # #![allow(deprecated)]
    /// use flatbuf::gate::{Head, head};
    ///
    /// assert_eq!(head(&[1, 5, 0xff]), Some(Head { flags: 1, length: 5 }));
    /// assert_eq!(head(&[2, 0, 0]), None);
    /// ```
    #[doc(hidden)]
    #[deprecated(note = "use `Head::split`")]
    pub fn head(bytes: &[u8]) -> Option<Head> {
        Head::split(bytes).map(|(head, _)| head)
    }
}

impl Proxy {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `listen`")]
    pub async fn before(behind: SocketAddr, text: &str, longest: usize) -> Result<Self, EndpointError> {
        Self::listen(behind, text, longest).await
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `wait_for_disconnect`")]
    pub async fn sends_away(&mut self) -> GateError {
        self.wait_for_disconnect().await
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `propagate_panic`")]
    pub async fn breaks<T>(&mut self) -> T {
        self.propagate_panic().await
    }
}

pub mod schema_read {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_BYTES`")]
    pub const LONGEST: usize = crate::schema::read::MAX_BYTES;
}
