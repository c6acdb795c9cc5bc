//! The interface between `cargo course explore` and the program that it explores: a lab's binary, or a test.
//!
//! For each step, the tool starts the program with the path of a file that holds a [`Request`]. The program
//! replaces the file's contents with a [`Response`]. A handler that loops forever or aborts therefore cannot end
//! the explorer.

use super::trial::{Attempt, Test, attempt};
use super::{RunMode, Trial};
use crate::judge::monitor::Violation;
pub use crate::sim::position::{Advance, InFlight, NodeSummary, PendingTimer, Position};
use crate::sim::position::{PROBE, Probe};
use crate::sim::scenario::{Deviation, End, Scenario};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The environment variable that gives a test the path of a [`Request`].
pub const REQUEST_VARIABLE: &str = "SIMNET_EXPLORE";

/// Asks for the position at the end of a scenario.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Request {
    /// The text of the scenario.
    pub scenario: String,
    /// The steps to append to it.
    pub advance: Advance,
    /// Whether the test's own assertions apply. They describe a complete run, so they apply only at the end of
    /// the schedule that the test saved.
    pub with_assertions: bool,
}

/// The position at the end of the scenario, or the first step that cannot be executed.
pub type Response = Result<Position, Deviation>;

impl Request {
    /// Reads a request and parses its scenario.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or does not hold a request with a valid scenario.
    pub fn read(path: &Path) -> io::Result<(Self, Scenario)> {
        let request: Request = serde_json::from_slice(&std::fs::read(path)?)?;
        let scenario = Scenario::read(&request.scenario).map_err(io::Error::other)?;
        Ok((request, scenario))
    }

    /// Replays `scenario` in the simulation that `test` creates.
    pub fn answer(&self, scenario: &Scenario, test: Test<'_>) -> Response {
        let mut position = self.find_position(scenario, test)?;
        if self.with_assertions && position.violation.is_none() {
            position.violation = check_assertions(scenario, test);
        }
        Ok(position)
    }

    /// Runs `test` to the end of `scenario` and the appended steps, and returns the position there.
    ///
    /// The test owns its simulation, and may panic after the last step instead of returning it. The request and the
    /// position therefore pass through the thread-local `PROBE`, which the simulation reads and fills in.
    fn find_position(&self, scenario: &Scenario, test: Test<'_>) -> Response {
        PROBE.set(Probe {
            nodes: scenario.nodes.clone(),
            lab: scenario.lab.clone().unwrap_or_default(),
            advance: self.advance.clone(),
            found: None,
        });
        let mode = RunMode::Explored(Arc::new(scenario.script.clone()));
        let attempted = attempt(test, Trial { seed: scenario.seed, record: true, mode });

        let probe = PROBE.take();
        match probe.found {
            Some(response) => response,
            None => Err(explain_missing_position(attempted)),
        }
    }
}

/// Replays `scenario` as an ordinary run of `test`, whose assertions then apply, and returns the run's violation.
fn check_assertions(scenario: &Scenario, test: Test<'_>) -> Option<Violation> {
    let mode = RunMode::Scripted(Arc::new(scenario.script.clone()));
    match attempt(test, Trial { seed: scenario.seed, record: true, mode }) {
        Ok(sim) => sim.results().violation.cloned(),
        // A panic in the test's own code is never shrunk to a schedule. Here it only means that the schedule omits
        // steps that the test expects.
        Err(_) => None,
    }
}

/// Explains why a run has stored no position. Usually the test has ended without sending a message that the scenario
/// expects from it.
fn explain_missing_position(attempted: Attempt) -> Deviation {
    let why = match attempted.map(|sim| sim.results().end_of_script()) {
        Ok(End::Deviated(deviation)) => return deviation,
        Ok(End::Held) => "the test does not run its simulation".to_owned(),
        Ok(End::Broken(violation)) | Err(violation) => violation.to_string(),
    };
    Deviation { line: 0, step: "the test runs the whole scenario".to_owned(), why }
}

/// Replaces the request at `path` with its response.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn respond(path: &Path, response: &Response) -> io::Result<()> {
    std::fs::write(path, serde_json::to_vec(response)?)
}
