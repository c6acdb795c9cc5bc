//! Former names of public items, kept so that released code continues to compile. Provided code.

#![allow(deprecated, missing_docs)]

pub mod root {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `harness`")]
    pub mod alone {
        #[deprecated(note = "renamed to `Harness`")]
        pub type Alone = crate::harness::Harness;

        #[deprecated(note = "renamed to `receivers`")]
        pub use crate::harness::receivers as to;
    }
}

pub mod front {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `timeline`")]
    pub mod scene {
        pub use crate::front::timeline::*;
    }
}

pub mod setup {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `deliveries`")]
    pub use crate::setup::deliveries as heard;
    #[doc(hidden)]
    #[deprecated(note = "renamed to `run_with_faults`")]
    pub use crate::setup::run_with_faults as story;
}

mod harness {
    use crate::harness::Harness;
    use crate::message::{Epoch, Message};
    use crate::node::Timer;
    use simnet::solo::Sent;

    impl Harness {
        #[doc(hidden)]
        #[deprecated(note = "renamed to `receive_lease`")]
        pub fn is_led(&mut self, leader: u32, epoch: Epoch) -> Vec<Sent<Message>> {
            self.receive_lease(leader, epoch)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `receive_welcome`")]
        pub fn is_welcomed(&mut self, from: u32, by: Epoch, publisher: u32) -> Vec<Sent<Message>> {
            self.receive_welcome(from, by, publisher)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `receive_sample`")]
        pub fn gets_sample(&mut self, from: u32, by: Epoch, number: u64) -> Vec<Sent<Message>> {
            self.receive_sample(from, by, number)
        }

        #[doc(hidden)]
        #[deprecated(note = "renamed to `fire_timer`")]
        pub fn waits_for(&mut self, timer: &Timer) -> Vec<Sent<Message>> {
            self.fire_timer(timer)
        }
    }
}
