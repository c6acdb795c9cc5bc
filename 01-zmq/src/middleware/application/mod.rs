//! The application layer, which decides what to do. The middleware, [`super::participant`], executes its
//! decisions. Provided code.
//!
//! The middleware calls [`Application::invoke`] and gets an [`Order`]. It reports each result with an
//! **upcall**, such as [`Application::registered`] or [`Application::ready`]. An application never blocks,
//! sends or touches a socket, and the middleware does not interpret measurements.

mod publisher;
mod subscriber;

pub use publisher::Publisher;
pub use subscriber::Subscriber;

use super::message::{Provider, Role};
use super::topic::Topic;
use serde::{Deserialize, Serialize};
use simnet::RandomSource;
use std::fmt;
use std::time::Duration;

/// The state of an application. A publisher skips `Lookup` and `Subscribe`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum State {
    /// The initial state.
    #[default]
    Initialize,
    /// Choosing its topics.
    Configure,
    /// Waiting for the discovery service to accept its registration.
    Register,
    /// Waiting until the other participants are ready.
    IsReady,
    /// Looking up the publishers of its topics (subscribers and the broker only).
    Lookup,
    /// Waiting until all of its subscriptions are confirmed (subscribers and the broker only).
    Subscribe,
    /// Publishing, receiving or forwarding samples.
    Disseminate,
    /// Finished.
    Completed,
}

/// Prints the variant in uppercase, such as `ISREADY`.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_uppercase())
    }
}

/// A command from the application to its middleware.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Order {
    /// Call `Application::invoke` again immediately, because the application's state has changed.
    Again,
    /// Register with the discovery service, for these topics.
    Register(Vec<Topic>),
    /// Ask the discovery service for permission to proceed.
    AskReady,
    /// Look up the publishers of these topics.
    Lookup(Vec<Topic>),
    /// Subscribe to these publishers' topics at the given endpoints, and wait until every subscription is
    /// confirmed.
    Subscribe(Vec<Provider>),
    /// Publish samples now, and invoke the application again after a delay.
    Publish {
        /// One measured value per topic.
        samples: Vec<(Topic, String)>,
        /// The time until the next measurement.
        again: Duration,
    },
    /// Publish an end marker on each published topic, and send `Done` to the discovery service.
    Finish,
    /// Do nothing until the next upcall.
    Wait,
}

/// The interface through which the middleware drives an application. Only the upcalls and
/// [`Application::invoke`] change its state.
pub trait Application {
    /// Returns the role in which the application registers.
    fn role(&self) -> Role;

    /// Returns the current state.
    fn state(&self) -> State;

    /// Returns the application's next command for the middleware. Called at the start, after each upcall (one
    /// of the callbacks below), and whenever a measurement is due.
    fn invoke(&mut self, random: &mut dyn RandomSource) -> Order;

    /// Upcall: the discovery service has accepted the registration.
    fn registered(&mut self);

    /// Upcall: the other participants are ready.
    fn ready(&mut self);

    /// Upcall: the discovery service has returned these publishers of the requested topics.
    fn found(&mut self, providers: Vec<Provider>) {
        let _ = providers;
    }

    /// Upcall: all subscriptions are confirmed.
    fn subscribed(&mut self) {}

    /// Upcall: every publisher has finished publishing the topics that this application subscribed to.
    fn heard_all(&mut self) {}
}
