//! Code that serves external clients, and the subcommands of `raft`. The protocol does not depend on it.
//! Provided code.
//!
//! | module | contents |
//! |---|---|
//! | [`wire`], [`gateway`] | the client wire format, and its translation to messages |
//! | [`remote`] | a blocking client library |
//! | `replicated` | [`Replicated`](crate::Replicated), a member for any state machine inside your own program |
//! | `json` | the encoding of its commands |
//! | `startup` | what it shares with `raft serve` |
//! | [`line`](mod@line) | the command language of `raft shell` |
//! | [`timeouts`], [`disk_watch`] | a real member's flags, and the task that watches its disk |
//! | [`supervisor`] | the child processes of a local cluster |
//! | `commands` | the subcommands |

pub mod disk_watch;
pub mod gateway;
#[doc(hidden)]
pub mod json;
pub mod line;
pub mod remote;
pub(crate) mod replicated;
#[doc(hidden)]
pub mod startup;
pub mod supervisor;
pub mod timeouts;
pub mod wire;
