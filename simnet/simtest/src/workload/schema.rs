//! Checks the type of each reply, and that it has no fields other than those of its workload. The checkers of
//! the workloads check the values of those fields.

use super::Workload;
use crate::history::{Operation, Outcome};
use crate::json::{fields, is_integer};
use crate::message::{Message, excerpt};
use crate::options::Options;
use crate::stats::Stats;
use simnet::Violation;

/// Returns the field that holds the result of a request of the type `kind`, if it has a result.
fn result_field(workload: Workload, kind: &str) -> Option<&'static str> {
    match kind {
        "echo" => Some("echo"),
        "generate" => Some("id"),
        "read" if workload == Workload::Broadcast => Some("messages"),
        "read" => Some("value"),
        "send" => Some("offset"),
        "poll" => Some("msgs"),
        "list_committed_offsets" => Some("offsets"),
        "txn" => Some("txn"),
        _ => None,
    }
}

/// If `reply` has a field that Maelstrom rejects, returns what was expected instead. `result` is the field that
/// this type of reply has in addition to those of all replies.
pub(crate) fn extra_field(reply: &Message, result: Option<&str>) -> Option<String> {
    for (name, value) in fields(reply.json()) {
        match name.as_str() {
            "type" | "in_reply_to" => {}
            "msg_id" if is_integer(value) => {}
            "msg_id" => return Some(r#"the field "msg_id" is an integer, or is left out"#.to_string()),
            name if Some(name) == result => {}
            name => return Some(format!("`{}` has no field {:?}", reply.kind(), excerpt(name))),
        }
    }
    None
}

/// Returns the warning about a `reply` whose extra field is allowed. `expected` is the result of [`extra_field`].
pub(crate) fn warning(reply: &Message, expected: &str) -> String {
    format!("Maelstrom would reject {reply:?}, because it expects that {expected}")
}

pub(super) fn check(options: &Options, history: &[Operation], stats: &mut Stats) -> Result<(), Violation> {
    let mut first_warning = None;
    for operation in history.iter().filter(|operation| operation.outcome == Outcome::Ok) {
        let Some(reply) = &operation.reply else { continue };
        let kind = operation.kind();
        if reply.kind().strip_suffix("_ok") != Some(kind) {
            return Err(operation.malformed(&format!(r#"the field "type" is "{kind}_ok" or "error""#)));
        }

        let Some(expected) = extra_field(reply, result_field(options.workload, kind)) else { continue };
        if !options.allow_extra_fields {
            return Err(operation.malformed(&expected));
        }
        if first_warning.is_none() {
            first_warning = Some(warning(reply, &expected));
        }
    }
    if let Some(warning) = first_warning {
        stats.warnings.push(warning);
    }
    Ok(())
}
