//! Part E: two-phase commit (Bernstein, Hadzilacos and Goodman, *Concurrency Control and Recovery in Database
//! Systems*, 1987, §7.4). Provided code.
//!
//! Several participants have each executed part of one transaction. Either all of them must commit, or none:
//!
//! 1. The **coordinator** logs the start of the transaction, and sends `VoteReq` to all participants.
//! 2. A **participant** that can commit logs its vote and answers `Yes`. It is now *prepared*, and may no
//!    longer decide on its own. A participant that cannot commit aborts and answers `No`.
//! 3. If all votes are `Yes`, the coordinator logs the **commit** and sends `Commit`. After a `No` or a
//!    timeout, it sends `Abort`.
//! 4. A participant logs and applies the decision. It acknowledges a commit, so that the coordinator can stop
//!    retransmitting.
//! 5. After a crash, each node reads its log. The coordinator treats a transaction without a commit record as
//!    aborted, which is called **presumed abort** (Mohan, Lindsay and Obermarck, *Transaction Management in
//!    the R\* Distributed Database Management System*, 1986). A participant with a logged `Yes` and no
//!    decision is **in doubt**, and asks the other nodes for the decision.
//!
//! The protocol can block. A participant in doubt cannot tell whether the coordinator has committed or
//! aborted, so it may have to wait until a crashed coordinator recovers (see [`blocking`]).
//!
//! | module | contents |
//! |---|---|
//! | [`message`] | messages, log entries and timers |
//! | [`coordinator`] | collects the votes and decides |
//! | [`participant`] | votes, and applies the decision |
//! | [`node`] | both roles as one [`Process`](simnet::Process) |
//! | [`rules`] | the atomic commitment conditions AC1 to AC5, and supporting lemmas |
//! | [`blocking`] | a monitor that detects a blocked run |
//! | [`setup`] | cluster parameters, faults and the liveness goal |

pub mod blocking;
pub mod coordinator;
pub mod message;
pub mod node;
pub mod participant;
pub mod rules;
pub mod setup;

pub use message::{Decision, Message, Output, Timer, Vote};
pub use node::{Node, View};
pub use setup::Roles;
