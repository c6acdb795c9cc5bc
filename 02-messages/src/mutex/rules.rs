//! The invariants of mutual exclusion. Provided code.

use super::process::{Message, Mutex, Output};
use crate::clocks::Stamp;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeSet;

/// At most one process holds the resource at a time. This is condition I in Lamport's paper.
pub const EXCLUSION: &str =
    "(C4) mutual exclusion: the holder releases the resource before another process is granted it";
/// Requests are granted in the total order of their timestamps, `⇒`. This implies condition II in Lamport's
/// paper (requests are granted in the order in which they were made), because `⇒` extends happened-before.
pub const ORDER: &str = "(C5) requests are granted in timestamp order (⇒)";
/// A request never overtakes one that its process had already received. This follows from granting in
/// timestamp order (C5), because the later request has the larger timestamp.
pub const FAIRNESS: &str =
    "(C6) a request made after receiving another process's request is granted after that request";
/// Every request is eventually granted. This is condition III in Lamport's paper.
pub const LIVENESS: &str =
    "(C7) if every process that is granted the resource releases it, every request is granted";

/// Coverage goals that the monitor records. A test can require that its seeds reach them.
pub mod coverage_goal {
    /// At least 3 requests are pending or granted at the same time.
    pub const CONTENDED: &str = "three processes want the resource at once";
    /// The process ID has to break a tie.
    pub const TIE: &str = "two pending requests have the same Lamport time";
    /// The timestamp order of two requests differs from their order in real time.
    pub const OVERTAKEN: &str = "a later request with a smaller timestamp is granted first";
    /// One request happened before another, so the fairness invariant (C6) determines which is granted first.
    pub const KNOWING: &str = "a process makes a request after receiving another pending request";
}

/// A monitor that checks mutual exclusion (C4), grants in timestamp order (C5) and fairness (C6).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Exclusion {
    holder: Option<NodeId>,
    /// The most recently granted request.
    last: Option<Key>,
    /// The pending requests, in the real-time order in which they were made.
    waiting: Vec<Key>,
    /// The requests that each process has received.
    received: BTreeSet<(NodeId, Key)>,
}

/// A copy of a timestamp. The monitor avoids the ordering of [`Stamp`], which is code under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Key {
    time: u64,
    process: NodeId,
}

fn key(stamp: Stamp) -> Key {
    Key { time: stamp.time, process: stamp.process }
}

fn show(Key { time, process }: Key) -> String {
    Stamp { time, process }.to_string()
}

impl Exclusion {
    /// Records a new request, and checks that its timestamp is later than that of every pending request that
    /// `node` has received (invariant C6).
    fn requested(
        &mut self,
        node: NodeId,
        request: Key,
        nodes: &dyn Nodes<Mutex>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        for other in &self.waiting {
            if !self.received.contains(&(node, *other)) {
                continue;
            }
            coverage.reach(coverage_goal::KNOWING);
            if request < *other {
                let name = nodes.name(node);
                let other = show(*other);
                let expected =
                    format!("{name} uses a timestamp later than {other}, a request that it has received");
                let got = format!("a request with timestamp {}", show(request));
                return Err(Violation::new(FAIRNESS, expected, got));
            }
        }

        if self.waiting.iter().any(|other| other.time == request.time) {
            coverage.reach(coverage_goal::TIE);
        }
        self.waiting.push(request);
        let contenders = self.waiting.len() + usize::from(self.holder.is_some());
        if contenders >= 3 {
            coverage.reach(coverage_goal::CONTENDED);
        }
        Ok(())
    }

    /// Records a grant, and checks that the resource is free (invariant C4) and that the request is the next in
    /// timestamp order (C5).
    fn granted(
        &mut self,
        node: NodeId,
        request: Key,
        nodes: &dyn Nodes<Mutex>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let name = nodes.name(node);
        if let Some(holder) = self.holder {
            let expected = format!("{name} waits until {} has released the resource", nodes.name(holder));
            let got = format!("{name} is granted request {} in the meantime", show(request));
            return Err(Violation::new(EXCLUSION, expected, got));
        }
        if let Some(last) = self.last
            && request < last
        {
            let expected = format!("request {} is granted before request {}", show(request), show(last));
            return Err(Violation::new(ORDER, expected, format!("request {} was granted first", show(last))));
        }
        let Some(index) = self.waiting.iter().position(|other| *other == request) else {
            let expected = format!("{name} is granted a request that it has made");
            let got = format!("{name} is granted the unknown request {}", show(request));
            return Err(Violation::new(ORDER, expected, got));
        };
        if let Some(other) = self.waiting.iter().find(|other| **other < request) {
            let expected = format!("request {} is granted before request {}", show(*other), show(request));
            let got = format!("request {} is granted first", show(request));
            return Err(Violation::new(ORDER, expected, got));
        }

        if index > 0 {
            coverage.reach(coverage_goal::OVERTAKEN);
        }
        self.waiting.remove(index);
        self.holder = Some(node);
        self.last = Some(request);
        Ok(())
    }
}

impl Monitor<Mutex> for Exclusion {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Mutex>,
        nodes: &dyn Nodes<Mutex>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Delivered { to, message: Message::Request(request), .. } => {
                self.received.insert((to, key(*request)));
                Ok(())
            }
            MonitorEvent::Output { node, output: Output::Requested(request) } => {
                self.requested(node, key(*request), nodes, coverage)
            }
            MonitorEvent::Output { node, output: Output::Granted(request) } => {
                self.granted(node, key(*request), nodes, coverage)
            }
            MonitorEvent::Output { node, output: Output::Released(_) } => {
                if self.holder == Some(node) {
                    self.holder = None;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
