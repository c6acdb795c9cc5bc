//! Fault-tolerant publish/subscribe, with DDS-style QoS, replicated brokers and a Chord directory. Provided code.
//!
//! Publishers and subscribers know only the name of a topic, and not each other:
//!
//! 1. The **directory** lists the publishers of each topic. A record expires unless it is renewed within its
//!    lease.
//! 2. A subscriber **subscribes** periodically to each publisher that it finds. Each request carries its
//!    position in the stream, and the reply carries the samples that it is missing.
//! 3. Samples flow only if the publisher's offered **QoS** is compatible with the subscriber's request.
//! 4. With **exclusive ownership**, only the strongest publisher of a topic is delivered. If it misses its
//!    deadline, the next strongest takes over.
//! 5. Samples may travel through a **broker**, which subscribes to the publishers and decides ownership once
//!    for all subscribers.
//! 6. One broker **leads** each group, and its backups replicate its state. After a **failover**, a backup
//!    leads in a higher **epoch** and fetches the missing samples from the publishers.
//! 7. When the load is too high for one group, the topics are **partitioned** among several.
//!
//! # Modules, in reading order
//!
//! | Module | Contents |
//! |---|---|
//! | [`contract`] | QoS policies and their compatibility |
//! | [`message`] | The messages between nodes |
//! | [`log`] | The history of a publisher's latest samples |
//! | [`source`] | The sending side: logs and their readers |
//! | [`incoming`], [`reader`] | The receiving side: ordering, deduplication and ownership |
//! | [`search`] | A reader's subscriptions to publishers |
//! | [`publisher`], [`subscriber`], [`broker`] | The three roles |
//! | [`referee`], [`leaders`] | The lease service, and fencing with epochs |
//! | [`balance`] | Partitioning topics among broker groups |
//! | [`chord`] | The Chord distributed hash table |
//! | [`directory`] | Four directory implementations behind one interface |
//! | [`multicast`] | Sending samples with lab 08's reliable multicast |
//! | [`node`], [`cluster`], [`setup`] | Assembling nodes, clusters and test runs |
//! | [`rules`], [`agreement`], [`liveness`], [`measure`] | Invariants and metrics |
//! | [`service`] | Carrying the payloads of real clients, for `pubsub up` |
//! | [`front`] | The lab's own commands, tables and figures |
//! | [`harness`] | Testing a single node |

mod accounting;
pub mod agreement;
pub mod balance;
pub mod broker;
pub mod chord;
pub mod cluster;
pub mod contract;
pub mod directory;
mod discovery;
pub mod front;
pub mod harness;
pub mod incoming;
mod labels;
pub mod leaders;
pub mod liveness;
pub mod log;
pub mod measure;
pub mod message;
pub mod multicast;
pub mod node;
mod operations;
pub mod publisher;
pub mod reader;
pub mod referee;
pub mod rules;
pub mod search;
pub mod service;
pub mod setup;
pub mod source;
pub mod subscriber;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use cluster::Roles;

/// Runs a storm (a simulation with random faults) for one seed, followed by a fault-free phase. The program
/// and the tests share this function, so that the simulation is compiled only once.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Node> {
    simnet::lab::TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the lab's command line. It is `#[inline]` so that it is compiled with the program, which grading
/// does not build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("12-pubsub", "pubsub", "Fault-tolerant publish/subscribe").protocol::<Roles>()
}
