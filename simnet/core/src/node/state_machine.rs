//! A replicated service: a state that changes by commands alone.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::hash::Hash;

/// A service that a protocol can replicate (Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach*, 1990).
///
/// Replicas that begin with the same state and apply the same commands in the same order end in the same state and give the same responses. So
/// `apply` may use nothing but the state and the command: the command must carry the time and any random number.
///
/// ```
/// use simnet::StateMachine;
///
/// #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
/// struct Counter(u64);
///
/// impl StateMachine for Counter {
///     type Command = u64;
///     type Response = u64;
///     fn apply(&mut self, add: u64) -> u64 {
///         self.0 += add;
///         self.0
///     }
///     fn snapshot(&self) -> Vec<u8> {
///         self.0.to_le_bytes().to_vec()
///     }
///     fn restore(snapshot: &[u8]) -> Result<Self, String> {
///         let bytes = snapshot.try_into().map_err(|_| format!("a counter has 8 bytes, got {}", snapshot.len()))?;
///         Ok(Counter(u64::from_le_bytes(bytes)))
///     }
/// }
///
/// let mut counter = Counter::default();
/// assert_eq!(counter.apply(3), 3);
/// assert_eq!(Counter::restore(&counter.snapshot()), Ok(counter));
/// ```
pub trait StateMachine: Clone + Debug + Default + Eq + Hash + 'static {
    /// A change of the state.
    type Command: Clone + Debug + Eq + Hash + Serialize + DeserializeOwned + 'static;
    /// The result of a command.
    type Response: Clone + Debug + Eq + Hash + Serialize + DeserializeOwned + 'static;

    /// Carries out one command. A command that is refused is an ordinary response.
    fn apply(&mut self, command: Self::Command) -> Self::Response;

    /// Whether this command leaves every state as it is. Then a replica that knows its state to be current may answer it without the others.
    fn is_read(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// The latest time that the state has had from a command, in milliseconds, for services whose commands depend on time. Then no clock's absolute
    /// value counts: [`stamp`](StateMachine::stamp) gets this time and what has passed since, as the leader has measured it.
    fn latest_ms(&self) -> Option<u64> {
        None
    }

    /// Adds the time to a command, as the leader accepts it at `now_ms`: for services whose commands depend on time. A service without
    /// [`latest_ms`](StateMachine::latest_ms) gets the time of the leader's clock. Those of two leaders may differ, so a service lets its own time
    /// never run back.
    fn stamp(command: Self::Command, now_ms: u64) -> Self::Command {
        let _ = now_ms;
        command
    }

    /// The whole state, as bytes.
    fn snapshot(&self) -> Vec<u8>;

    /// The state of a [`snapshot`](StateMachine::snapshot).
    ///
    /// # Errors
    /// Describes the error in bytes that are no snapshot of this service.
    fn restore(snapshot: &[u8]) -> Result<Self, String>;
}
