//! A publish-subscribe middleware with a discovery service and an optional broker. Provided code.
//!
//! # Modules, in reading order
//!
//! | module | contents |
//! |---|---|
//! | [`topic`], [`frequency`] | what is measured, and how often |
//! | [`config`] | the parser for `config.ini` |
//! | [`message`] | the messages and their encoding |
//! | [`discovery`] | the registry of participants, and the barriers |
//! | [`application`] | the state machines that decide what to do, driven by upcalls |
//! | [`participant`] | the middleware, which executes orders and makes upcalls |
//! | [`stub`] | the client stub for the discovery service |
//! | [`outgoing`] | what a publisher sends and a broker forwards |
//! | [`incoming`] | the subscriber's reorder buffer and loss count |
//! | [`turn`] | the events and effects of a participant |
//! | [`node`], [`setup`], [`rules`] | running in `simnet`'s worlds, and the invariants |
//! | [`shell`] | running over ZeroMQ sockets |
//!
//! # No sample is lost at startup
//!
//! A publication reaches a subscriber only after its subscription has arrived at the publisher. So a
//! publisher confirms each subscription with a [`Welcome`](message::Content::Welcome) on that topic. A
//! subscriber that has all of its welcomes reports this to the discovery service, which lets the publishers
//! start once every subscriber has done so.

pub mod application;
pub mod config;
pub mod discovery;
pub mod frequency;
pub mod incoming;
mod labels;
pub mod message;
pub mod node;
mod operations;
pub mod outgoing;
pub mod participant;
pub mod rules;
pub mod setup;
pub mod shell;
pub mod stub;
pub mod topic;
pub mod turn;
