//! The application: it decides what to do. The middleware, [`super::participant`], does it.
//!
//! The interface is small. The middleware calls [`Application::invoke`], and gets an [`Order`]. It reports the results by **up-calls**:
//! [`Application::registered`], [`Application::ready`], and so on. An application never waits, never sends, and knows no socket; the middleware knows
//! no measurement.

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

/// The state of an application. Not every role passes through all of these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum State {
    /// It has just been made.
    #[default]
    Initialize,
    /// It decides on its topics.
    Configure,
    /// It registers at the discovery.
    Register,
    /// It waits for all others.
    IsReady,
    /// It asks for the publishers. Subscribers and the broker.
    Lookup,
    /// It waits until all of its subscriptions are in force. Subscribers and the broker.
    Subscribe,
    /// It publishes, receives, or forwards.
    Disseminate,
    /// It has nothing left to do.
    Completed,
}

/// The variant in capitals: `ISREADY`.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_uppercase())
    }
}

/// An application's order to its middleware.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Order {
    /// Invoke me again at once: my state has changed.
    Again,
    /// Register me, with these topics.
    Register(Vec<Topic>),
    /// Tell me when I may go on.
    AskReady,
    /// Find the publishers of these topics.
    Lookup(Vec<Topic>),
    /// Subscribe there, and tell me when it is in force.
    Subscribe(Vec<Provider>),
    /// Publish this now, and ask me again after so long.
    Publish {
        /// The measured values.
        samples: Vec<(Topic, String)>,
        /// The time to the next measurement.
        again: Duration,
    },
    /// Send the end on each of my topics, and tell the discovery that I am done.
    Finish,
    /// Nothing, until the next up-call.
    Wait,
}

/// An application, as its middleware sees it. Only the up-calls and [`Application::invoke`] change its state.
pub trait Application {
    /// Its role.
    fn role(&self) -> Role;

    /// Its state.
    fn state(&self) -> State;

    /// Returns the next order. It is called at the start, after each up-call, and when the time between two measurements is over.
    fn invoke(&mut self, random: &mut dyn RandomSource) -> Order;

    /// It is registered.
    fn registered(&mut self);

    /// It may go on.
    fn ready(&mut self);

    /// These publishers have the topics that it asked for.
    fn found(&mut self, providers: Vec<Provider>) {
        let _ = providers;
    }

    /// All of its subscriptions are in force.
    fn subscribed(&mut self) {}

    /// All its subscriptions have ended.
    fn heard_all(&mut self) {}
}
