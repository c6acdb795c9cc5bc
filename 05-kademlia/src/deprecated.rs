//! Deprecated names, kept so that existing code still compiles. Provided code.

use crate::{Peer, Value};

impl Peer {
    #[doc(hidden)]
    #[deprecated(note = "compare the time given to `leaving_at` with the current time instead")]
    pub fn has_left(&self) -> bool {
        self.has_left
    }

    #[doc(hidden)]
    #[deprecated(note = "use the field `searches` of the node's `View` instead")]
    pub fn searches(&self) -> usize {
        self.searches.len()
    }
}

impl Value {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `MAX_BYTES`")]
    pub const LONGEST: usize = Value::MAX_BYTES;
}
