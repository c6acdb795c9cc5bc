//! What a lab declares about its protocol, and the test cases that are generated from that.

pub(crate) mod bounds;
pub(crate) mod progress;
pub(crate) mod setup;
pub(crate) mod test_case;
