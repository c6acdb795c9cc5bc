//! Deprecated names, kept so that existing code still compiles. Provided code.
#![allow(deprecated)]

use crate::Settings;
use crate::setup::Roles;
use std::net::SocketAddr;

pub mod gateway {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_LINE_BYTES`")]
    pub const LONGEST_LINE: usize = crate::front::gateway::MAX_LINE_BYTES;
}

pub mod setup {
    use crate::setup::{Roles, Storms};
    use simnet::lab::TestCase;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `test_case`")]
    pub fn episode(seed: u64, storms: Storms) -> TestCase<Roles> {
        crate::setup::test_case(seed, storms)
    }
}

pub mod store {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_BYTES`")]
    pub const MOST_BYTES: usize = crate::store::MAX_BYTES;
}

impl Roles {
    #[doc(hidden)]
    #[deprecated(note = "set the field `serves` instead")]
    pub fn served(replicas: u32, settings: Settings, address: SocketAddr) -> Self {
        Roles {
            replicas,
            clients: 0,
            heartbeat: settings.heartbeat.into(),
            view_change: settings.view_change.into(),
            resend: settings.resend.into(),
            checkpoint: settings.checkpoint,
            log_on_disk: settings.log_on_disk,
            serves: Some(address),
            ..Roles::default()
        }
    }
}
