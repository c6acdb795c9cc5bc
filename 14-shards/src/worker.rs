//! A node that runs a [`Client`]: an application, a mover, a collector or an administrator. Provided code.

use crate::client::{Client, Config, Event, RequestId};
use crate::load::OpenLoop;
use crate::message::{DirectoryCommand, Response};
use crate::node::{Ctx, Message, Output, Timer};
use crate::replicated::Raft;
use crate::replicated::batch::Batched;
use crate::replicated::links::Links;
use crate::transaction::Outcome;
use crate::workload::{Change, Program, Workload, elements};
use serde::{Deserialize, Serialize};
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The name of the storage record that holds a worker's [`Progress`].
pub(crate) const PROGRESS_RECORD: &str = "progress";
/// Each incarnation of a worker has this many request ids.
const IDS_PER_INCARNATION: u64 = 1_000_000_000;

/// What a worker does.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Job {
    /// Runs transactions, whose names start with the given node name.
    Application(String, Workload),
    Mover(Duration),
    Collector(Duration),
    /// Makes one change per interval, and then polls the directory until the placement is balanced.
    Administrator(Vec<Change>, Duration),
    /// Offers writes at a fixed rate.
    Load(Box<OpenLoop>),
}

/// What a worker remembers across crashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Progress {
    incarnations: u64,
    /// The number of transactions that have begun, which makes their names unique.
    pub(crate) begun: u32,
    /// The number of transactions that have committed, or of changes that have been made.
    pub(crate) completed: u32,
}

impl Progress {
    fn save(&self, ctx: &mut Ctx<'_>) {
        ctx.storage().write(PROGRESS_RECORD, self);
        ctx.storage().sync();
    }
}

/// A client of the groups, with its job.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Worker {
    pub(crate) client: Client,
    pub(crate) progress: Progress,
    /// Whether [`Timer::Deadline`] has fired, which the model checker excludes.
    pub(crate) has_timed_out: bool,
    config: Config,
    job: Job,
    /// The links to Raft groups. Without them, group `n` is the node with the id `n`.
    links: Option<Links>,
    /// The name of the current transaction.
    name: String,
    /// The program of the current transaction.
    program: Program,
    /// The lists that its latest attempt has read.
    reads: BTreeMap<String, Vec<String>>,
    now: Time,
    /// When [`Timer::Deadline`] is due.
    deadline: Option<Time>,
}

impl Worker {
    pub(crate) fn new(config: Config, job: Job, raft: Option<Raft>) -> Self {
        Worker {
            client: Client::new(config, 0, Time::ZERO),
            progress: Progress::default(),
            has_timed_out: false,
            config,
            job,
            links: raft.map(|raft| Links::new(raft.numbering(), raft.election.into())),
            name: String::new(),
            program: Program::default(),
            reads: BTreeMap::new(),
            now: Time::ZERO,
            deadline: None,
        }
    }

    pub(crate) fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.progress = ctx.storage().read(PROGRESS_RECORD).unwrap_or_default();
        self.now = ctx.steady();
        let first_id = self.progress.incarnations * IDS_PER_INCARNATION + 1;
        self.client = Client::new(self.config, first_id, self.now).with_initial_placement();
        if let Some(links) = &mut self.links {
            links.start_tags_at(first_id);
            self.client.rely_on_links();
        }
        self.progress.incarnations += 1;

        match self.job {
            Job::Application(..) => {}
            Job::Load(_) => ctx.set_timer(Timer::Arrival, Duration::ZERO),
            Job::Mover(interval) => {
                self.client.start_mover(interval);
            }
            Job::Collector(interval) => {
                self.client.start_collector(interval);
            }
            Job::Administrator(_, interval) => ctx.set_timer(Timer::Change, interval),
        }
        self.begin_next(ctx);
        self.flush(ctx);
    }

    pub(crate) fn on_response(&mut self, id: RequestId, response: Response, ctx: &mut Ctx<'_>) {
        self.client.on_response(id, response);
        self.advance(ctx.steady(), ctx);
    }

    pub(crate) fn on_batch(&mut self, from: NodeId, message: raft::Message<Batched>, ctx: &mut Ctx<'_>) {
        let Some(links) = &mut self.links else { return };
        for (id, response) in links.receive(from, message, self.now).responses {
            self.client.on_response(id, response);
        }
        self.advance(ctx.steady(), ctx);
    }

    pub(crate) fn on_timer(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (timer, &self.job) {
            (Timer::Change, Job::Administrator(changes, _)) => {
                self.client.advance(self.now.max(ctx.steady()));
                let command = match changes.get(self.progress.completed as usize) {
                    Some(change) => change.command(),
                    None => DirectoryCommand::Query,
                };
                self.client.administer(command);
                self.advance(ctx.steady(), ctx);
            }
            (Timer::Arrival, _) => {
                self.advance(ctx.steady(), ctx);
                self.on_arrival(ctx);
                self.flush(ctx);
            }
            _ => {
                self.has_timed_out = true;
                // The model checker and the explorer can fire a timer without advancing the clock.
                let due = self.deadline.take().unwrap_or_default();
                self.advance(due.max(ctx.steady()), ctx);
            }
        }
    }

    /// Offers the next write. After the last one, the timer keeps running until all of them have ended.
    fn on_arrival(&mut self, ctx: &mut Ctx<'_>) {
        let Job::Load(writes) = &mut self.job else { return };
        if self.progress.begun < writes.load.writes() {
            self.progress.begun += 1;
            self.progress.save(ctx);
            writes.on_arrival(self.progress.begun.into(), &mut self.client, ctx);
        } else if writes.is_idle() {
            ctx.output(Output::Finished);
            return;
        }
        ctx.set_timer(Timer::Arrival, writes.load.interval());
    }

    fn advance(&mut self, now: Time, ctx: &mut Ctx<'_>) {
        self.now = self.now.max(now);
        self.client.advance(self.now);
        self.flush(ctx);
    }

    /// Saves the progress, and begins the application's next transaction, if there is one.
    fn begin_next(&mut self, ctx: &mut Ctx<'_>) {
        let Job::Application(node, workload) = &self.job else {
            self.progress.save(ctx);
            return;
        };
        while ctx.skips_operation(u64::from(self.progress.begun) + 1) {
            // Generate the skipped transaction, so that the later ones get the same random numbers.
            workload.next(self.progress.completed, &mut |bound| ctx.random(bound));
            self.progress.begun += 1;
            self.progress.completed += 1;
        }
        let Some(program) = workload.next(self.progress.completed, &mut |bound| ctx.random(bound)) else {
            self.progress.save(ctx);
            ctx.output(Output::Finished);
            return;
        };

        self.progress.begun += 1;
        self.progress.save(ctx);
        self.name = format!("{node}.{}", self.progress.begun);
        let appends = program.appends.iter().map(ToString::to_string).collect();
        ctx.output(Output::Invoked { name: self.name.clone(), appends });
        self.client.begin(program.reads.iter().cloned().collect(), Vec::new());
        self.program = program;
    }

    /// Acts on the client's events, and sets the timer to its next deadline.
    fn flush(&mut self, ctx: &mut Ctx<'_>) {
        while let Some(event) = self.client.poll() {
            self.on_event(event, ctx);
        }

        let links_deadline = match &mut self.links {
            Some(links) => links.flush(self.now, |to, message| ctx.send(to, Message::Raft(message))),
            None => None,
        };
        let deadline = [self.client.deadline(), links_deadline].into_iter().flatten().min();
        if deadline != self.deadline {
            self.deadline = deadline;
            match deadline {
                Some(deadline) => ctx.set_timer(Timer::Deadline, deadline - self.now),
                None => ctx.cancel_timer(Timer::Deadline),
            }
        }
    }

    fn on_event(&mut self, event: Event, ctx: &mut Ctx<'_>) {
        match event {
            Event::Send { id, group, command } => match &mut self.links {
                Some(links) => links.push(id, group, command),
                None => ctx.send(NodeId(group.0), Message::Request(command, id)),
            },
            Event::Cancel { id } => {
                if let Some(links) = &mut self.links {
                    links.cancel(id);
                }
            }
            Event::Ready { task, values } => {
                if let Job::Load(writes) = &self.job {
                    writes.on_ready(task, &mut self.client);
                    return;
                }
                self.reads = values.iter().map(|(key, list)| (key.to_string(), elements(list))).collect();
                self.client.commit(task, self.program.writes(&self.name, &values));
            }
            Event::Finished { task, outcome } => {
                if outcome == Outcome::Committed {
                    self.progress.completed += 1;
                }
                if let Job::Load(writes) = &mut self.job {
                    writes.on_finished(task, outcome, &mut self.client, ctx);
                    return;
                }
                let reads = std::mem::take(&mut self.reads);
                ctx.output(Output::Completed { name: self.name.clone(), outcome, reads });
                self.begin_next(ctx);
            }
            Event::Response { response, .. } => self.on_directory_response(&response, ctx),
        }
    }

    /// Handles the directory's response to a change or, after the last change, to a query. The administrator
    /// finishes once a query shows a balanced placement.
    fn on_directory_response(&mut self, response: &Response, ctx: &mut Ctx<'_>) {
        let Job::Administrator(changes, interval) = &self.job else { return };
        if (self.progress.completed as usize) < changes.len() {
            self.progress.completed += 1;
            self.progress.save(ctx);
        } else if matches!(response, Response::Placement(placement) if placement.is_balanced()) {
            ctx.output(Output::Finished);
            return;
        }
        ctx.set_timer(Timer::Change, *interval);
    }
}
