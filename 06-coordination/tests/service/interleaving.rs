//! Runs one recipe against a single server, while the test plays all other clients. The recipe is run once
//! for each of many interleavings of its requests with the other clients' writes.

use super::{Service, answer, events};
use coordination::error::Error;
use coordination::node::Output;
use coordination::request::{Change, Event, Operation, Request, Response, SessionId};
use coordination::tree::Tree;
use coordination::zk::{Step, Stop, Zk};
use simnet::rule::expect_that;
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// The connection of the recipe under test. Its session has the id 1.
const RECIPE: u64 = 1;
/// The connection on which the test writes for all other clients.
const OTHERS: u64 = 2;
/// A recipe that makes more calls than this is polling, or is stuck in a loop.
const MAX_CALLS: usize = 500;

/// How one of the recipe's writes fails with `ConnectionLoss`. The number counts its writes from 0.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Loss {
    /// The write is not applied.
    Request(usize),
    /// The write is applied, but its reply is lost.
    Reply(usize),
}

/// When the other clients write, and which of the recipe's writes fails.
#[derive(Clone, Copy)]
pub struct Schedule {
    /// The number of requests that the recipe sends before the other clients' first write.
    first: usize,
    /// The number of requests that the recipe sends between two of their writes.
    gap: usize,
    loss: Option<Loss>,
}

impl Schedule {
    /// The other clients write only while the recipe waits for an event, and nothing is lost.
    pub const SLOW: Schedule = Schedule { first: MAX_CALLS, gap: MAX_CALLS, loss: None };

    /// Returns schedules that put the other clients' writes between any two of the recipe's first requests.
    pub fn all() -> impl Iterator<Item = Schedule> {
        let losses = [
            None,
            Some(Loss::Request(0)),
            Some(Loss::Reply(0)),
            Some(Loss::Request(1)),
            Some(Loss::Reply(1)),
        ];
        losses.into_iter().flat_map(|loss| {
            (0..8).flat_map(move |first| [0, 1, 2, MAX_CALLS].map(|gap| Schedule { first, gap, loss }))
        })
    }
}

/// The statement of an invariant, and the function that checks it.
type Invariant = (&'static str, fn(&Tree) -> bool);

/// The session of the recipe under test.
pub struct Interleaving {
    service: Service,
    schedule: Schedule,
    /// The changes that the other clients have yet to make.
    others: VecDeque<Change>,
    /// The number of requests that the recipe may send before the next of `others`.
    countdown: usize,
    writes: usize,
    calls: usize,
    events: Vec<Event>,
    /// A description of each step so far, for failure messages.
    steps: Vec<String>,
    /// An invariant that must hold after each of the recipe's requests, because it could crash there.
    pub invariant: Option<Invariant>,
    /// Whether `pause` returns `Stop::NotYet`, as a wait for an event that never comes does.
    pub pauses_forever: bool,
}

impl Interleaving {
    /// Starts a server, and applies `initial`. The other clients will apply `others` in order, as `schedule`
    /// determines, but at the latest when the recipe waits for an event. Their changes may fail.
    pub fn new(initial: &[Operation], others: &[Operation], schedule: Schedule) -> Self {
        let mut service = Service::start();
        service.session(RECIPE);
        service.session(OTHERS);
        for operation in initial {
            answer(&service.write(OTHERS, operation.clone())).expect("the test's initial znodes are valid");
        }
        Interleaving {
            service,
            schedule,
            others: others.iter().cloned().map(Change::One).collect(),
            countdown: schedule.first,
            writes: 0,
            calls: 0,
            events: Vec::new(),
            steps: Vec::new(),
            invariant: None,
            pauses_forever: false,
        }
    }

    pub fn tree(&self) -> &Tree {
        self.service.server().tree()
    }

    /// Returns the sorted names of the children of `root`.
    pub fn children(&self, root: &str) -> Vec<&str> {
        self.tree().nodes().children(root).collect()
    }

    /// Returns those of `root` and its children that the recipe watches.
    pub fn watched(&self, root: &str) -> Vec<String> {
        let children = self.children(root).into_iter().map(|name| format!("{root}/{name}"));
        let paths = children.chain([root.to_string()]);
        paths.filter(|path| self.is_watched(path)).collect()
    }

    /// Returns whether the recipe watches `path`, at which no znode need exist.
    pub fn is_watched(&self, path: &str) -> bool {
        self.service.server().watchers(path) > 0
    }

    /// Fails unless `holds`, and then lists the steps of this run.
    #[track_caller]
    pub fn expect(&self, rule: &str, expected: &str, holds: bool, got: impl fmt::Debug) {
        if !holds {
            let steps = self.steps[..self.steps.len().min(30)].join("\n    ");
            expect_that(rule, expected, false, format_args!("{got:?}\n  steps:\n    {steps}"));
        }
    }

    fn send(&mut self, connection: u64, request: Request) -> Result<Response, Error> {
        let client = if connection == RECIPE { "the recipe" } else { "another client" };
        let step = format!("{client}: {}", describe(&request));
        let sent = self.service.ask(connection, request);
        self.events.extend(events(&sent).into_iter().map(|(_, event)| event));
        let result = answer(&sent);
        self.steps
            .push(result.as_ref().map_or_else(|error| format!("{step} -> {error:?}"), |_| step.clone()));
        result
    }

    /// Makes the other clients' next change. Returns false if there is none.
    fn let_others_write(&mut self) -> bool {
        let Some(change) = self.others.pop_front() else { return false };
        let _ = self.send(OTHERS, Request::Write(change));
        self.countdown = self.schedule.gap;
        true
    }

    fn count_call(&mut self) {
        self.calls += 1;
        let rule =
            "a recipe waits with `wait_for` instead of polling, and returns `Stop::NotYet` to its caller";
        self.expect(rule, "a few dozen calls", self.calls <= MAX_CALLS, format_args!("{} calls", self.calls));
    }
}

fn describe(request: &Request) -> String {
    match request {
        Request::Write(Change::One(operation)) => format!("{} {}", request.name(), operation.path()),
        Request::Exists { path, watch }
        | Request::GetData { path, watch }
        | Request::GetChildren { path, watch, .. } => {
            format!("{} {path}{}", request.name(), if *watch { ", with a watch" } else { "" })
        }
        _ => request.name().to_string(),
    }
}

impl Zk for Interleaving {
    fn ask(&mut self, request: Request) -> Step<Response> {
        self.count_call();
        while self.countdown == 0 && self.let_others_write() {}
        self.countdown = self.countdown.saturating_sub(1);
        let write = matches!(request, Request::Write(_)).then_some(self.writes);
        self.writes += usize::from(write.is_some());
        if write.is_some() && self.schedule.loss == write.map(Loss::Request) {
            self.steps.push(format!("the recipe: {} is lost -> ConnectionLoss", describe(&request)));
            return Err(Error::ConnectionLoss.into());
        }
        let result = self.send(RECIPE, request);
        if let Some((rule, holds)) = self.invariant {
            let paths: Vec<String> = self.tree().nodes().iter().map(|(path, _)| path).collect();
            self.expect(rule, "this holds after every request", holds(self.tree()), paths);
        }
        if write.is_some() && self.schedule.loss == write.map(Loss::Reply) {
            self.steps.push("the reply is lost -> ConnectionLoss".to_string());
            return Err(Error::ConnectionLoss.into());
        }
        Ok(result?)
    }

    /// Fails with `Stop::NotYet` if the recipe would wait forever.
    fn wait_for(&mut self, path: &str) -> Step<Event> {
        self.count_call();
        self.steps.push(format!("the recipe: waits for an event on {path}"));
        loop {
            if let Some(index) = self.events.iter().position(|event| event.path == path) {
                return Ok(self.events.remove(index));
            }
            if !self.let_others_write() {
                return Err(Stop::NotYet);
            }
        }
    }

    fn pause(&mut self, _time: Duration) -> Step<()> {
        self.count_call();
        if self.pauses_forever { Err(Stop::NotYet) } else { Ok(()) }
    }

    fn tell(&mut self, _output: Output) {}

    fn store(&mut self, _token: u64) {}

    fn session(&mut self) -> SessionId {
        1
    }
}
