//! Decides from Docker's events whether a scenario has injected the fault that its contract names.

use super::events::{Action, Event};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The acceptors of every deployment.
pub const ACCEPTORS: [&str; 3] = ["a1", "a2", "a3"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    Paused,
    /// SIGKILL was the first signal.
    Killed,
    /// The node has exited by itself, or has received another signal.
    Stopped,
}

/// The state of each node that has been started.
struct Cluster<'a>(BTreeMap<&'a str, State>);

impl<'a> Cluster<'a> {
    fn after(events: &'a [Event]) -> Self {
        let mut states = BTreeMap::new();
        for event in events {
            let node = event.node.as_str();
            let state = match (states.get(node), event.action) {
                (_, Action::Start) | (Some(State::Paused), Action::Unpause) => State::Running,
                (Some(State::Running), Action::Pause) => State::Paused,
                (Some(State::Running | State::Paused), Action::Kill) => State::Killed,
                (Some(State::Running | State::Paused), Action::Signal | Action::Exit) => State::Stopped,
                _ => continue,
            };
            states.insert(node, state);
        }
        Cluster(states)
    }

    fn are(&self, state: State, nodes: &[&str]) -> bool {
        nodes.iter().all(|node| self.0.get(node) == Some(&state))
    }

    /// Returns whether a client and a proposer are running.
    fn has_request(&self) -> bool {
        let is_running = |node| self.are(State::Running, &[node]);
        (is_running("c1") || is_running("c2")) && (is_running("p1") || is_running("p2"))
    }

    /// Returns whether a request is waiting for the paused `a2` and `a3`.
    fn lacks_majority(&self) -> bool {
        self.are(State::Paused, &["a2", "a3"]) && self.has_request()
    }
}

/// Returns whether a request began to depend on `a2` and `a3` after `a1` had been killed.
pub fn has_crash(events: &[Event]) -> bool {
    events.iter().enumerate().any(|(index, event)| {
        let cluster = Cluster::after(&events[..=index]);
        matches!(event.action, Action::Start | Action::Unpause)
            && cluster.are(State::Killed, &["a1"])
            && cluster.are(State::Running, &["a2", "a3"])
            && cluster.has_request()
    })
}

/// Returns whether a client has waited for the paused `a2` and `a3`, and `a2` was unpaused afterwards.
pub fn has_pause(events: &[Event]) -> bool {
    let first_wait = (0..events.len()).find(|&index| Cluster::after(&events[..=index]).lacks_majority());
    first_wait.is_some_and(|index| events[index..].iter().any(is_unpause_of_a2))
}

/// Returns how long a client has waited for the paused `a2` and `a3`, until it ended or `a2` was unpaused.
pub fn time_without_majority(events: &[Event]) -> Option<Duration> {
    let mut waiting_since = None;
    for (index, event) in events.iter().enumerate() {
        let is_waiting = Cluster::after(&events[..=index]).lacks_majority();
        match waiting_since {
            None if is_waiting => waiting_since = Some(event.time),
            Some(start) if !is_waiting => return Some(event.time.saturating_sub(start)),
            _ => {}
        }
    }
    None
}

fn is_unpause_of_a2(event: &Event) -> bool {
    event.node == "a2" && event.action == Action::Unpause
}

/// Returns whether each acceptor in use was killed, and started again in the same container, after a client had started.
pub fn has_restart(events: &[Event]) -> bool {
    has_outage_of_each_acceptor(events, |outage| outage == [Action::Kill])
}

/// Returns whether the container of each acceptor in use was removed, and another one started, after a client had started.
pub fn has_replacement(events: &[Event]) -> bool {
    has_outage_of_each_acceptor(events, |outage| outage.contains(&Action::Remove))
}

/// Returns whether each acceptor that was started before the first fault has one of these [`outages`]. They must be a
/// majority, because no value can have been chosen otherwise.
fn has_outage_of_each_acceptor(events: &[Event], is_wanted: fn(&[Action]) -> bool) -> bool {
    let mut in_use = BTreeSet::new();
    for event in events.iter().filter(|event| ACCEPTORS.contains(&event.node.as_str())) {
        match event.action {
            Action::Start => {
                in_use.insert(&event.node);
            }
            Action::Kill | Action::Signal | Action::Remove => break,
            Action::Pause | Action::Unpause | Action::Exit => {}
        }
    }
    let has_outage = |node: &&String| outages(events, node).iter().any(|outage| is_wanted(outage));
    2 * in_use.len() > ACCEPTORS.len() && in_use.iter().all(has_outage)
}

/// Returns the signals and removals that precede each start of `node`. Ignores the events before the first client.
fn outages(events: &[Event], node: &str) -> Vec<Vec<Action>> {
    let mut outages = Vec::new();
    let mut current = Vec::new();
    for event in events.iter().skip_while(|event| !event.node.starts_with('c')) {
        if event.node != node {
            continue;
        }
        match event.action {
            Action::Start => outages.push(std::mem::take(&mut current)),
            Action::Kill | Action::Signal | Action::Remove => current.push(event.action),
            Action::Pause | Action::Unpause | Action::Exit => {}
        }
    }
    outages
}
