//! A storage service that is protected by a lock. It cannot ask the server who holds the lock, so it relies
//! on fencing tokens. Each holder of the lock has a higher token than all holders before it, and may write any
//! number of times. Writes can be delayed, so they arrive in any order.
//!
//! # Properties for Part D
//!
//! 1. **Holders never interleave.** Once a holder's write is accepted, none of an earlier holder is, because it
//!    would overwrite the newer work.
//! 2. **Nothing else is rejected**, because the write may come from the client that holds the lock now.
//!
//! # Choice that the tests fix
//!
//! - Each write produces one output with its token: [`Output::Stored`] if it is accepted, and
//!   [`Output::Refused`] if it is rejected.

use crate::node::{Ctx, Output};
use crate::request::Zxid;

/// The protected resource. It models only the fencing check, and stores no data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Store {
    /// The highest token of any accepted write, or 0 before the first write.
    pub(crate) highest: Zxid,
}

impl Store {
    /// Handles a write from a client that claims to hold the lock with `token`, with properties 1 and 2.
    pub fn write(&mut self, token: Zxid, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: reject a write with a stale fencing token
        if token < self.highest {
            ctx.output(Output::Refused { token });
            return;
        }
        self.highest = token;
        ctx.output(Output::Stored { token });
        // solution: end
    }
}
