//! Runs the checker of a history, and withdraws a verdict that the file does not support.

use super::values::Values;
use super::{CheckOptions, HistoryKind, Positions, fields, registers, timestamps, transactions};
use crate::commit_order::respects_real_time;
use crate::history::Outcome;
use crate::jepsen::{Call, LineError};
use simnet::Judgement;
use simnet::transactions::Model;

/// The result of a checker.
pub(super) struct Finding<'a> {
    pub(super) verdict: Judgement,
    /// A model for which the checker has found neither an anomaly nor a commit order.
    pub(super) undecided_model: Option<Model>,
    pub(super) values: Values<'a>,
}

/// Judges a history. Fails if the file is malformed, or if the checker would misunderstand it.
pub(super) fn judge<'a>(
    options: &CheckOptions,
    kind: HistoryKind,
    calls: &'a [Call],
    positions: Positions,
) -> Result<Finding<'a>, LineError> {
    fields::reject_failed_successes(calls)?;
    if kind == HistoryKind::Register && options.workload.is_none() {
        fields::reject_hidden_keys(calls)?;
    }
    let mut finding = run_checker(options, kind, calls, positions)?;
    finding.values.reject_misspellings()?;

    let mut doubt = match finding.verdict {
        Judgement::Held => missing_evidence(options, kind, calls, &finding.values),
        Judgement::Broken(_) => finding.values.type_mismatch(),
        Judgement::Unknown(_) => return Ok(finding),
    };
    if doubt.is_none() && needs_real_time(options, kind) {
        doubt = conflict_with_timestamps(options, kind, calls, &finding.verdict)?;
    }
    if let Some(reason) = doubt {
        finding.verdict = Judgement::Unknown(reason);
    }
    Ok(finding)
}

fn run_checker<'a>(
    options: &CheckOptions,
    kind: HistoryKind,
    calls: &'a [Call],
    positions: Positions,
) -> Result<Finding<'a>, LineError> {
    if kind.has_transactions() {
        transactions::check(calls, kind, options, positions)
    } else {
        registers::check(calls, kind, options.initial_value(), options.max_steps, positions)
    }
}

/// Returns why a history without a violation shows nothing, if that is so.
fn missing_evidence(
    options: &CheckOptions,
    kind: HistoryKind,
    calls: &[Call],
    values: &Values<'_>,
) -> Option<String> {
    if calls.iter().all(|call| call.outcome != Outcome::Ok) {
        return Some("no operation succeeded, so there is nothing to check".to_string());
    }
    if needs_real_time(options, kind) && !calls.iter().any(|call| call.has_invocation) {
        let reason = "the history has no invocations, so it does not show the real-time order of its operations; \
                      record an event of the type invoke before each operation";
        return Some(reason.to_string());
    }
    values.missing_evidence()
}

/// Describes the problem if the order of the file gives `verdict`, but the order of the timestamps does not. Jepsen's
/// own timestamps can be slightly out of order, so that alone is no reason for doubt.
fn conflict_with_timestamps(
    options: &CheckOptions,
    kind: HistoryKind,
    calls: &[Call],
    verdict: &Judgement,
) -> Result<Option<String>, LineError> {
    let Some(sorted) = timestamps::sort(calls) else { return Ok(None) };
    let by_position = name(verdict);
    let by_time = name(&run_checker(options, kind, &sorted.calls, Positions::Indices)?.verdict);
    if by_time == by_position {
        return Ok(None);
    }
    Ok(Some(format!(
        "the time or index of the events goes back on line {}, and the history is {by_position} in the order of the \
         file, but {by_time} if it is sorted; sort the events, or remove that field if the order of the file is right",
        sorted.line
    )))
}

fn name(verdict: &Judgement) -> &'static str {
    match verdict {
        Judgement::Held => "free of anomalies",
        Judgement::Broken(_) => "invalid",
        Judgement::Unknown(_) => "undecided",
    }
}

/// Returns whether a rule depends on which operations had completed when another was invoked.
fn needs_real_time(options: &CheckOptions, kind: HistoryKind) -> bool {
    !kind.has_transactions() || options.models().iter().copied().any(respects_real_time)
}
