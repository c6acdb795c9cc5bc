//! The wrapper that runs a design's node, submits its commands, and records what it reports. Provided code.

use crate::interface::{Design, Digest, Slot, Status};
use crate::labels::label;
use crate::rules::{INSPECTION, ONE_RESPONSE};
use crate::setup::Roles;
use crate::store::{Command, Response};
use crate::workload;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use simnet::trace::Name;
use simnet::{Context, LogCell, LogRow, Names, NodeId, Observe, Process};
use std::fmt;

/// The maximum number of slots after the last applied one. It keeps a wrong [`Status`] from hanging a test.
const MAX_UNAPPLIED_SLOTS: u64 = 1_000_000;
/// The number of slots at the end of a log that a trace records.
const RECORDED_SLOTS: u64 = 10;
/// How many characters of a digest, including the `#`, the explorer's table of logs shows.
const SHORT_DIGEST_LEN: usize = 5;
/// The record that a client stores when it first starts.
const CLIENT_STARTED: &str = "client-started";

/// A node of the design `D`, together with the provided code that drives and observes it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Observed<D> {
    design: D,
    role: Role,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Role {
    /// A server, with what it has reported since it last started.
    Server { leads: Option<u64>, applied: u64 },
    /// The client with this `number`, which has a command outstanding if `submitted > answered`.
    Client { roles: Roles, number: u32, submitted: u32, answered: u32 },
}

/// A timer of the design or of the wrapper.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Timer<T> {
    /// A timer that the design has set.
    Design(T),
    /// A client submits its next command.
    NextCommand,
}

/// Shows a design's timer under its own name in diagrams and scenarios.
impl<T: fmt::Debug> fmt::Debug for Timer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Design(timer) => timer.fmt(f),
            Timer::NextCommand => f.write_str("NextCommand"),
        }
    }
}

/// The events that the wrapper records, and that diagrams show.
///
/// Like a message, an output waits for the node's earlier syncs. A server that crashes before such a sync
/// completes is therefore not held to what it had concluded only in memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Output {
    /// A client was given this command.
    Asked(Command),
    /// A client has reported this response.
    Answered(Response),
    /// A client has no more commands.
    Finished,
    /// A server has become the leader.
    Elected {
        /// The epoch that it leads.
        epoch: u64,
    },
    /// A server has applied more slots.
    Applied {
        /// The last applied slot.
        slot: u64,
        /// The values of the newly applied slots that are not compacted yet. The last one is that of `slot`.
        values: Vec<Digest>,
        /// The digest of the store.
        store: Digest,
    },
}

impl<D: Design> Observed<D> {
    pub(crate) fn server(design: D) -> Self {
        Observed { design, role: Role::Server { leads: None, applied: 0 } }
    }

    pub(crate) fn client(design: D, roles: Roles, number: u32) -> Self {
        Observed { design, role: Role::Client { roles, number, submitted: 0, answered: 0 } }
    }

    /// Returns the status of a server, or `None` for a client.
    pub(crate) fn status(&self) -> Option<Status<'_>> {
        match self.role {
            Role::Server { .. } => self.design.status(),
            Role::Client { .. } => None,
        }
    }

    /// Returns the contents of a server's slot.
    pub(crate) fn slot(&self, index: u64) -> Slot {
        self.design.slot(index)
    }

    /// Describes each slot above `skipped` and up to `last` that is not compacted.
    fn log_after(&self, skipped: u64, last: u64) -> Value {
        let mut lines = Vec::new();
        for index in skipped + 1..=last {
            let slot = self.slot(index);
            if slot != Slot::Compacted {
                lines.push(format!("{index}: {slot}{}", label(self, index)));
            }
        }
        lines.into()
    }

    /// Returns a slot as a cell of the explorer's table of logs, or `None` if it has no value.
    fn log_cell(&self, index: u64) -> Option<LogCell> {
        let slot = self.slot(index);
        let mut digest = slot.value()?.to_string();
        digest.truncate(SHORT_DIGEST_LEN);

        let detail = format!("{slot}{}", label(self, index));
        let mut cell = LogCell::new(digest, detail, matches!(slot, Slot::Decided(_)));
        if let Slot::Accepted { epoch, .. } = slot {
            cell.ballot = Some(epoch);
        }
        Some(cell)
    }

    /// Returns the number of responses that a client has reported, or 0 for a server.
    pub(crate) fn answered(&self) -> u32 {
        if let Role::Client { answered, .. } = self.role { answered } else { 0 }
    }

    /// Calls a handler of the design, and records what has changed.
    fn handle(&mut self, ctx: &mut Context<'_, Self>, handler: impl FnOnce(&mut D, &mut Context<'_, D>)) {
        let responses = ctx.part(|message| message, Timer::Design, |ctx| handler(&mut self.design, ctx));
        for response in responses {
            self.record_response(response, ctx);
        }
        self.record_status(ctx);
    }

    /// Outputs a client's response, and schedules its next command if it has one.
    fn record_response(&mut self, response: Response, ctx: &mut Context<'_, Self>) {
        let Role::Client { roles, submitted, answered, .. } = &mut self.role else {
            panic!("{ONE_RESPONSE}: a server called `output` with {response:?}, which only a client may do");
        };
        assert!(
            answered < submitted,
            "{ONE_RESPONSE}: {response:?} was reported with no command outstanding"
        );
        *answered += 1;
        ctx.output(Output::Answered(response));
        if *answered == roles.requests {
            ctx.output(Output::Finished);
        } else {
            ctx.set_timer(Timer::NextCommand, roles.think_time.into());
        }
    }

    /// Checks a server's status (invariant 9), and outputs a new leadership and any newly applied slots.
    fn record_status(&mut self, ctx: &mut Context<'_, Self>) {
        let Role::Server { leads, applied } = &mut self.role else { return };
        let Some(status) = self.design.status() else {
            panic!("{INSPECTION}: `status` returned None for a server");
        };
        assert!(
            status.applied >= *applied,
            "{INSPECTION}: `applied` decreased from {applied} to {} without a crash",
            status.applied
        );
        assert!(
            status.last_slot.saturating_sub(status.applied) <= MAX_UNAPPLIED_SLOTS,
            "{INSPECTION}: `last_slot` is {}, more than {MAX_UNAPPLIED_SLOTS} slots after `applied`",
            status.last_slot
        );
        // A `slot` that panics beyond the end of the log should do so here, because only a panic inside a
        // handler is reported with its node and the diagram of the run.
        self.design.slot(status.last_slot.max(status.applied).saturating_add(1));

        if let Some(epoch) = status.leads
            && *leads != Some(epoch)
        {
            ctx.output(Output::Elected { epoch });
        }
        if status.applied > *applied {
            let values = decided_values(&self.design, *applied, status.applied);
            ctx.output(Output::Applied { slot: status.applied, values, store: status.store.digest() });
        }
        *leads = status.leads;
        *applied = status.applied;
    }

    fn submit_next(&mut self, ctx: &mut Context<'_, Self>) {
        let Role::Client { roles, number, submitted, answered } = &mut self.role else { return };
        *submitted += 1;
        while ctx.skips_operation((*submitted).into()) && *submitted < roles.requests {
            *submitted += 1;
            *answered += 1;
        }
        let command = workload::command(roles, *number, *submitted);
        ctx.output(Output::Asked(command.clone()));
        self.handle(ctx, |design, ctx| design.submit(command, ctx));
    }
}

/// Returns the values of the applied slots above `skipped` and up to `applied`, except for compacted ones.
fn decided_values(design: &impl Design, skipped: u64, applied: u64) -> Vec<Digest> {
    let mut values = Vec::new();
    for index in (skipped + 1..=applied).rev() {
        match design.slot(index) {
            Slot::Decided(value) => values.push(value),
            Slot::Compacted => break,
            other => panic!("{INSPECTION}: `applied` is {applied}, but slot {index} is {other}"),
        }
    }
    values.reverse();
    values
}

impl<D: Design> Process for Observed<D> {
    type Message = D::Message;
    type Timer = Timer<D::Timer>;
    type Output = Output;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if let Role::Client { roles, submitted, answered, .. } = &mut self.role {
            // An experiment can crash a client. A design may assume that clients never restart, because a
            // restarted client would reuse its sequence numbers, so it gets no more commands.
            if ctx.storage().read::<()>(CLIENT_STARTED).is_some() {
                *submitted = roles.requests;
                *answered = roles.requests;
                ctx.note("this client has run before, so it submits no more commands");
                ctx.output(Output::Finished);
                return;
            }
            ctx.storage().write(CLIENT_STARTED, &());
            ctx.storage().sync();
        }
        self.handle(ctx, |design, ctx| design.start(ctx));
        self.submit_next(ctx);
    }

    fn receive(&mut self, from: NodeId, message: D::Message, ctx: &mut Context<'_, Self>) {
        self.handle(ctx, |design, ctx| design.receive(from, message, ctx));
    }

    fn alarm(&mut self, timer: Self::Timer, ctx: &mut Context<'_, Self>) {
        match timer {
            Timer::Design(timer) => self.handle(ctx, |design, ctx| design.alarm(timer, ctx)),
            Timer::NextCommand => self.submit_next(ctx),
        }
    }

    fn show_record(record: &str, value: &[u8], names: &[Name]) -> Option<String> {
        D::show_record(record, value, names)
    }
}

/// The state of a node, as diagrams show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
#[non_exhaustive]
pub enum View {
    /// The state of a server. The numbers are those of its [`Status`].
    Server {
        /// `leader` or `follower`. A candidate counts as a follower.
        role: &'static str,
        /// The highest epoch that the server has joined.
        epoch: u64,
        /// The number of applied slots.
        applied: u64,
        /// The highest slot that is not empty.
        last_slot: u64,
    },
    /// The state of a client.
    Client {
        /// The number of completed commands.
        answered: u32,
    },
}

impl<D: Design> Observe for Observed<D> {
    type View = View;

    fn view(&self) -> View {
        let Some(Status { epoch, leads, applied, last_slot, .. }) = self.status() else {
            return View::Client { answered: self.answered() };
        };
        View::Server { role: if leads.is_some() { "leader" } else { "follower" }, epoch, applied, last_slot }
    }

    fn recorded_state(&self) -> Value {
        let mut state = json!(self.view());
        if let Some(status) = self.status() {
            state["log"] = self.log_after(status.last_slot.saturating_sub(RECORDED_SLOTS), status.last_slot);
        }
        state
    }

    fn protocol_state(&self, names: &Names) -> Value {
        let mut state = json!(self.view());
        if let Some(status) = self.status() {
            state["log"] = self.log_after(0, status.last_slot);
        }
        if let Some(description) = self.design.describe(names) {
            state["state"] = description.into();
        }
        state
    }

    fn log_row(&self, _names: &Names) -> Option<LogRow> {
        let View::Server { role, epoch, applied, last_slot } = self.view() else { return None };
        let legend = "#1234@5 is the value with digest #1234…, accepted in epoch 5";
        let mut row = LogRow::new(legend, role, format!("epoch {epoch}"));
        row.compacted = (1..=applied).rev().find(|index| self.slot(*index) == Slot::Compacted).unwrap_or(0);
        row.cells = (row.compacted + 1..=last_slot).map(|index| self.log_cell(index)).collect();
        Some(row)
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        let summary = match (self.view(), &self.role) {
            (View::Server { role, epoch, applied, last_slot }, _) => {
                format!("messages, as a {role} in epoch {epoch} with {applied} of {last_slot} slots applied")
            }
            (_, Role::Client { roles, number, submitted, answered }) if submitted > answered => {
                format!(
                    "the response to command {submitted}, {:?}",
                    workload::command(roles, *number, *submitted)
                )
            }
            _ => return None,
        };
        Some(match self.design.describe(names) {
            Some(description) => format!("{summary}; {description}"),
            None => summary,
        })
    }
}
