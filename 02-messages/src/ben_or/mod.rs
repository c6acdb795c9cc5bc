//! Part E: randomized consensus for crash failures (Michael Ben-Or, *Another Advantage of Free Choice:
//! Completely Asynchronous Agreement Protocols*, 1983). The notation follows Aguilera and Toueg, *The
//! Correctness Proof of Ben-Or's Randomized Consensus Algorithm* (2012). Provided code.
//!
//! Each of *n* processes starts with 0 or 1. Up to *f* < *n*/2 of them may crash, and all others must decide
//! the same value. Messages can be delayed arbitrarily, but are never lost. Fischer, Lynch and Paterson (FLP)
//! proved that no deterministic algorithm solves this problem, so this algorithm flips coins. Each process
//! runs rounds *k* = 1, 2, …, which have two phases:
//!
//! 1. **Report.** Broadcast `(R, k, x)`, where *x* is the current preference, and wait for reports from *n* −
//!    *f* processes. If more than *n*/2 reports have the same value *v*, broadcast `(P, k, v)`. Otherwise,
//!    broadcast `(P, k, ?)`.
//! 2. **Proposal.** Wait for proposals from *n* − *f* processes. If at least *f* + 1 propose the same *v*,
//!    **decide** *v*. If at least one proposes *v*, set *x* to *v*. Otherwise, set *x* by flipping a coin.
//!
//! **Safety.** Two values cannot both have a majority, so at most one value is proposed in a round. If *f* +
//! 1 processes propose *v*, every process receives at least one of those proposals, adopts *v*, and decides
//! *v* by the next round.
//!
//! **Termination.** In every round, there is a fixed minimum probability that all coin flips match the value
//! that the other processes hold. The algorithm therefore terminates with probability 1.
//!
//! | module | contents |
//! |---|---|
//! | [`message`] | bits, reports and proposals |
//! | [`process`] | the algorithm |
//! | [`rules`] | a monitor for agreement, validity, integrity and the lemmas of the proof |
//! | [`standstill`] | a monitor that detects a round without progress |
//! | [`setup`] | cluster parameters, faults and the liveness goal |

pub mod message;
pub mod process;
pub mod rules;
pub mod setup;
pub mod standstill;

pub use message::{Bit, Coin, Message, Output};
pub use process::{BenOr, View};
pub use setup::{MAX_PROCESSES, Roles};
