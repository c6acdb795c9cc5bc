//! Reads what a report needs from the trace of a long run, without parsing all of its events.

use simnet_core::trace::{ReadError, Trace};
use std::io::BufRead;

/// The kinds of events of which each is a step of the diagram.
const STEP_KINDS: [&str; 3] = ["deliver", "timer", "output"];
/// The kinds of events that the [timeline](super::timeline) shows.
const FAULT_KINDS: [&str; 7] = ["crash", "restart", "pause", "resume", "partition", "heal", "fault"];

/// Returns a trace with only the faults of the one that a lab has written to `from`, if its diagram certainly has over
/// `max_steps` steps. Otherwise, returns `None`.
///
/// # Errors
/// Fails if the input cannot be read, or if its header or a fault is malformed.
pub fn faults_of_long_trace(from: &mut dyn BufRead, max_steps: usize) -> Result<Option<Trace>, ReadError> {
    let mut kept = String::new();
    from.read_line(&mut kept)?;

    let mut steps = 0;
    let mut line = String::new();
    while from.read_line(&mut line)? > 0 {
        let kind = kind_of(&line);
        if FAULT_KINDS.contains(&kind) {
            kept += &line;
        } else if steps <= max_steps && STEP_KINDS.contains(&kind) && !line.contains(r#""why":"internal""#) {
            steps += 1;
        }
        line.clear();
    }
    if steps > max_steps { Trace::read(kept.as_bytes()).map(Some) } else { Ok(None) }
}

/// Returns the kind of the event on `line`, which precedes any text of the protocol.
fn kind_of(line: &str) -> &str {
    let Some((_, rest)) = line.split_once(r#""kind":""#) else { return "" };
    rest.split('"').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::process::engine::header;
    use crate::local::record::merge::event;
    use simnet_core::trace::Kind;

    #[test]
    fn long_trace_keeps_only_its_faults() {
        let kinds = [Kind::Timer, Kind::Crash, Kind::Send, Kind::Deliver, Kind::Restart, Kind::Output];
        let events = kinds.map(|kind| event(1, kind, Some("a".into()))).to_vec();
        let mut file = Vec::new();
        Trace { header: header("test", 1, &["a".into()], ""), events }.write(&mut file).unwrap();

        let faults = faults_of_long_trace(&mut &file[..], 2).unwrap().unwrap();

        assert_eq!(
            Vec::from_iter(faults.events.iter().map(|event| event.kind)),
            [Kind::Crash, Kind::Restart]
        );
        assert_eq!(faults_of_long_trace(&mut &file[..], 3).unwrap(), None);
    }
}
