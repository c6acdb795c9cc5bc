//! The fresh process of one run. It reads a [`Request`] from its standard input, executes the test function up to the
//! campaign, performs the run, and prints the outcome.

use super::job::Job;
use crate::campaign::trial::Test;
use crate::campaign::{Failure, Report};
use crate::judge::monitor::{Coverage, Violation};
use crate::judge::tally::Count;
use crate::judge::{panics, warnings};
use crate::sim::static_keys;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Write};
use std::panic::resume_unwind;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::thread;

/// The environment variable that is set in a fresh process.
pub(super) const VARIABLE: &str = "SIMNET_FRESH_PROCESS";
/// Ends the output of the test harness and of the test's own setup, and starts that of the run.
pub(super) const START_MARKER: &str = "\u{1e}simnet start";
/// Precedes the outcome, as JSON.
pub(super) const OUTCOME_MARKER: &str = "\u{1e}simnet outcome ";

/// What a fresh process is asked to do.
#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    /// The name of the thread that starts the campaign.
    pub thread: String,
    /// The campaigns that this thread starts before that one.
    pub earlier: VecDeque<EarlierCampaign>,
    pub job: Job,
}

/// How a campaign has ended.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum EarlierCampaign {
    Returned(StoredReport),
    Panicked(String),
    /// The fresh process runs the campaign itself, as a replay command does.
    RunsAgain,
}

/// The fields of a [`Report`].
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct StoredReport {
    seeds: u64,
    failures: Vec<(u64, Violation)>,
    unknown: Vec<(u64, String)>,
    #[serde(deserialize_with = "static_keys")]
    goals: BTreeMap<&'static str, u64>,
    #[serde(deserialize_with = "static_keys")]
    faults: BTreeMap<&'static str, u64>,
    #[serde(deserialize_with = "static_keys")]
    messages: BTreeMap<&'static str, Count>,
    events: u64,
    virtual_us: u64,
}

impl EarlierCampaign {
    pub fn of(result: &thread::Result<Report>) -> Self {
        let report = match result {
            Ok(report) => report.clone(),
            Err(panic) => return EarlierCampaign::Panicked(panics::message(&**panic)),
        };
        EarlierCampaign::Returned(StoredReport {
            seeds: report.seeds,
            failures: report.failures.into_iter().map(|failure| (failure.seed, failure.violation)).collect(),
            unknown: report.unknown,
            goals: report.marks.iter().collect(),
            faults: report.faults,
            messages: report.messages,
            events: report.events,
            virtual_us: report.virtual_us,
        })
    }

    /// Returns or panics as the campaign did. Returns `None` if it is to run again.
    fn repeat(self) -> Option<Report> {
        let stored = match self {
            EarlierCampaign::Returned(stored) => stored,
            EarlierCampaign::Panicked(message) => resume_unwind(Box::new(message)),
            EarlierCampaign::RunsAgain => return None,
        };
        Some(Report {
            seeds: stored.seeds,
            failures: stored
                .failures
                .into_iter()
                .map(|(seed, violation)| Failure { seed, violation })
                .collect(),
            unknown: stored.unknown,
            marks: Coverage::of_counts(stored.goals),
            faults: stored.faults,
            messages: stored.messages,
            events: stored.events,
            virtual_us: stored.virtual_us,
        })
    }
}

/// The request of this process, until its run starts.
static REQUEST: LazyLock<Mutex<Option<Request>>> = LazyLock::new(|| Mutex::new(read_request()));

/// Reads the request from standard input, or returns `None` if this is not a fresh process. A fresh process then
/// forwards its warnings to its parent, and ends when the parent does.
fn read_request() -> Option<Request> {
    std::env::var_os(VARIABLE)?;
    let mut line = String::new();
    _ = io::stdin().read_line(&mut line);
    let request = serde_json::from_str(&line).unwrap_or_else(|error| {
        panic!("{VARIABLE} is set, but the input is not a request ({error}); unset it")
    });
    warnings::forward_to_parent();
    exit_with_parent();
    Some(request)
}

/// Ends this process when its standard input closes, which it does when the parent ends in any way.
fn exit_with_parent() {
    _ = thread::Builder::new().name("simnet-parent".into()).spawn(|| {
        _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(1);
    });
}

/// In a fresh process, returns the report of an earlier campaign, or performs the requested run of `test` and exits.
/// Returns `None` if the campaign is to run as usual.
pub(super) fn replace_campaign(test: Test<'_>) -> Option<Report> {
    let mut pending = REQUEST.lock().unwrap_or_else(PoisonError::into_inner);
    let request = pending.as_mut()?;
    if thread::current().name() != Some(&request.thread) {
        return None;
    }
    if let Some(campaign) = request.earlier.pop_front() {
        drop(pending);
        return campaign.repeat();
    }
    let job = pending.take()?.job;
    drop(pending);

    print_line(START_MARKER);
    let outcome = job.run(test);
    print_line(&format!("{OUTCOME_MARKER}{}", crate::explain::trace::line(&outcome).trim_end()));
    std::process::exit(0);
}

/// Prints a line for the parent. Both streams share a pipe, so both are locked against other threads.
fn print_line(line: &str) {
    let mut stdout = io::stdout().lock();
    let _stderr = io::stderr().lock();
    _ = writeln!(stdout, "{line}");
    _ = stdout.flush();
}
