//! [`check_state_machine`], which tests whether a state machine can be replicated. Provided code.

use super::encoded::{catch_panic, encode};
use simnet::StateMachine;
use std::time::Duration;

/// How much later the other copies run, so that even a clock in whole seconds has advanced.
const DELAY: Duration = Duration::from_millis(1_100);
/// The number of those copies. One is not enough, because a random choice can come out the same.
const COPIES: usize = 20;
/// The difference between the timestamps of successive commands.
const STAMP_INTERVAL_MS: u64 = 1_000;

/// A command, and its result on the first copy.
struct Step<S: StateMachine> {
    /// The command's position, counted from 1.
    number: u64,
    command: S::Command,
    response: S::Response,
    state: S,
}

/// Applies `commands` in order to several copies of `S`, and checks what [`Replicated`](crate::Replicated) relies on.
/// Call it in a unit test, with at least one command of each kind. It waits 1.1 s, so that a use of the clock shows.
///
/// ```
/// use raft::store::{Command, Op, Store};
///
/// raft::check_state_machine::<Store>([
///     Command::new(Op::Put { key: "color".into(), value: "red".into(), lease: None }),
///     Command::new(Op::Get { key: "color".into() }),
/// ]);
/// ```
///
/// All copies run in this process, so it cannot notice a dependence on the machine, such as on a file.
///
/// # Panics
/// Panics, and names the command, if two copies differ, a snapshot loses state, a read changes the state, a command or
/// a response does not survive encoding, or a method of `S` panics. Also panics if there is no command.
#[track_caller]
#[allow(clippy::disallowed_methods, reason = "only real time reveals that `apply` reads a clock")]
pub fn check_state_machine<S: StateMachine>(commands: impl IntoIterator<Item = S::Command>) {
    let initial = S::default();
    let mut steps: Vec<Step<S>> = Vec::new();
    for (number, command) in (1..).zip(commands) {
        let before = steps.last().map_or(&initial, |step| &step.state);
        match first_run(before, number, &command) {
            Ok(step) => steps.push(step),
            Err(problem) => panic!("command {number}, {:.200}: {problem}", format!("{command:?}")),
        }
    }
    assert!(!steps.is_empty(), "there is no command to check; next: pass at least one of each kind");

    std::thread::sleep(DELAY);
    let mut copies: Vec<S> = (0..COPIES).map(|_| S::default()).collect();
    for copy in &copies {
        assert!(
            *copy == initial,
            "two copies differ before command 1, in `default`\n first: {initial:?}\nsecond: {copy:?}"
        );
    }
    for step in &steps {
        for copy in &mut copies {
            if let Err(problem) = repeat(step, copy) {
                panic!("command {}, {:.200}: {problem}", step.number, format!("{:?}", step.command));
            }
        }
    }
}

/// Applies a command to the first copy, and makes the checks that need no other copy.
fn first_run<S: StateMachine>(before: &S, number: u64, command: &S::Command) -> Result<Step<S>, String> {
    encode(command).map_err(|problem| format!("the command {problem}"))?;
    let mut state = before.clone();
    let response = apply(&mut state, number, command)?;
    encode(&response).map_err(|problem| format!("the response {problem}"))?;

    if S::is_read(command) && state != *before {
        return Err(format!(
            "`is_read` is true, but `apply` changed the state\nbefore: {before:?}\n after: {state:?}"
        ));
    }
    through_snapshot(&state)?;
    Ok(Step { number, command: command.clone(), response, state })
}

/// Repeats `step` on another copy. That copy continues from a snapshot, in case `==` ignores a part of the state.
fn repeat<S: StateMachine>(step: &Step<S>, copy: &mut S) -> Result<(), String> {
    const CAUSES: &str = "next: look for a clock, a random number, a static or the order of a `HashMap`";
    let response = apply(copy, step.number, &step.command)?;
    if response != step.response {
        return Err(format!(
            "two copies differ in their response; {CAUSES}\n first: {:?}\nsecond: {response:?}",
            step.response
        ));
    }
    if *copy != step.state {
        return Err(format!(
            "two copies differ in their state; {CAUSES}\n first: {:?}\nsecond: {copy:?}",
            step.state
        ));
    }
    *copy = through_snapshot(copy)?;
    Ok(())
}

fn apply<S: StateMachine>(state: &mut S, number: u64, command: &S::Command) -> Result<S::Response, String> {
    catch_panic(|| state.apply(S::stamp(command.clone(), number * STAMP_INTERVAL_MS))).map_err(|message| {
        format!("`apply` panicked: {message}; next: return a response that describes the error")
    })
}

/// Returns the state that a snapshot of `state` restores, which must be equal to it.
fn through_snapshot<S: StateMachine>(state: &S) -> Result<S, String> {
    let snapshot =
        catch_panic(|| state.snapshot()).map_err(|message| format!("`snapshot` panicked: {message}"))?;
    match catch_panic(|| S::restore(&snapshot)) {
        Ok(Ok(restored)) if restored == *state => Ok(restored),
        Ok(Ok(restored)) => Err(format!(
            "`snapshot` or `restore` loses part of the state\noriginal: {state:?}\nrestored: {restored:?}"
        )),
        Ok(Err(error)) => Err(format!("`restore` rejects the snapshot: {error}")),
        Err(message) => Err(format!("`restore` panicked: {message}")),
    }
}
