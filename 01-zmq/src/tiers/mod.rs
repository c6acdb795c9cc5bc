//! A multi-tier service with round-robin load balancing. Provided code.
//!
//! A client sends a request to the first tier, each tier forwards it to the next, and the last one replies.
//! Each prepends its name to the text, so a reply shows its route:
//! `tier3.1->tier2.1->tier1.1->C1 request# 7`.
//!
//! A tier that is built from REP and REQ is blocked while it waits for a reply, because a REQ must receive
//! before it sends again. These tiers use ROUTER and DEALER instead. Any number of requests can be in flight,
//! and each reply is routed by its return addresses ([`crate::envelope`]). REQ clients and REP servers work
//! with them unchanged.
//!
//! [`round`], [`flight`] and [`tier`] do no I/O; [`serve`] and [`client`] own the sockets.

pub mod client;
pub mod flight;
pub mod round;
pub mod serve;
pub mod tier;
