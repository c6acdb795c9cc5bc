//! `simtest check`, which checks a history that any system has recorded.

#[cfg(test)]
mod brute_force;
mod dialect;
mod fields;
mod registers;
mod store;
mod timestamps;
mod transactions;
mod values;
mod verdict;

use crate::history::Outcome;
use crate::jepsen::{self, Call, Datum, Event, LineError};
use crate::options::flag_name;
use crate::progress;
use crate::report::{exit_status, valid_json};
use clap::{Args, ValueEnum, value_parser};
use serde_json::json;
use simnet::Judgement;
use simnet::text::{plural, print_line};
use simnet::transactions::Model;
use std::path::PathBuf;
use values::Values;
use verdict::{Finding, judge};

/// The arguments of `simtest check`.
#[derive(Args)]
pub(crate) struct CheckOptions {
    /// A history in Jepsen's EDN or JSON format, or a directory that contains history.edn
    file: PathBuf,
    /// The kind of operations in the history (default: detected from the operations)
    #[arg(short, long, visible_alias = "model", short_alias = 'm')]
    workload: Option<HistoryKind>,
    /// The consistency models that transactions must satisfy, separated by commas (default: strict-serializable)
    #[arg(short, long, value_name = "MODELS", value_delimiter = ',')]
    consistency_models: Vec<Model>,
    /// The value of each register before its first write, as EDN or JSON (default: nil)
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, value_parser = parse_initial)]
    initial: Option<String>,
    /// The number of steps after which the search for a linearization or a commit order gives up
    #[arg(long, value_name = "N", default_value = "10000000", value_parser = value_parser!(u64).range(1..))]
    max_steps: u64,
    /// Print one JSON report instead of text
    #[arg(long)]
    json: bool,
}

impl CheckOptions {
    fn models(&self) -> &[Model] {
        if self.consistency_models.is_empty() {
            &[Model::StrictSerializable]
        } else {
            &self.consistency_models
        }
    }

    fn initial_value(&self) -> Datum {
        self.initial.as_deref().unwrap_or("nil").parse().expect("clap has validated it")
    }
}

/// Validates `--initial`. The text is kept, because clap needs a value that threads can share.
fn parse_initial(text: &str) -> Result<String, String> {
    text.parse::<Datum>()?;
    Ok(text.to_string())
}

/// The aliases are the names of elle-cli's models.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum HistoryKind {
    /// One linearizable register
    #[value(alias = "cas-register")]
    Register,
    /// A linearizable key-value store
    #[value(alias = "kv")]
    LinKv,
    /// Transactions that read and write registers
    #[value(alias = "rw-register")]
    TxnRwRegister,
    /// Transactions that read and append to lists
    #[value(alias = "list-append")]
    TxnListAppend,
}

impl HistoryKind {
    fn detect(calls: &[Call]) -> Self {
        match calls.first() {
            Some(first) if transactions::is_transaction(&first.invocation) => {
                if transactions::has_lists(calls) {
                    HistoryKind::TxnListAppend
                } else {
                    HistoryKind::TxnRwRegister
                }
            }
            _ if registers::has_keys(calls) => HistoryKind::LinKv,
            _ => HistoryKind::Register,
        }
    }

    fn has_transactions(self) -> bool {
        matches!(self, HistoryKind::TxnRwRegister | HistoryKind::TxnListAppend)
    }
}

/// How an explanation refers to the events of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Positions {
    Lines,
    /// By their indices, because some events share a line.
    Indices,
}

impl Positions {
    fn choose(calls: &[Call]) -> Self {
        let mut lines = Vec::new();
        for call in calls {
            if let Some(completion) = &call.completion {
                lines.push(completion.line);
            }
            lines.push(call.invocation.line);
        }
        lines.sort_unstable();
        let has_shared_line = lines.array_windows().any(|[first, second]| first == second);
        if has_shared_line { Positions::Indices } else { Positions::Lines }
    }

    fn of(self, event: &Event) -> u64 {
        match self {
            Positions::Lines => event.line as u64,
            Positions::Indices => event.index,
        }
    }

    fn legend(self, kind: HistoryKind) -> &'static str {
        match (self, kind.has_transactions()) {
            (Positions::Lines, true) => "T3 is the transaction that ends on line 3 of the file.",
            (Positions::Indices, true) => {
                "T3 is the transaction that ends with event 3 of the file, counting from 0."
            }
            (Positions::Lines, false) => {
                "c1 is process 1, and 3..5 are the lines of an invocation and its completion."
            }
            (Positions::Indices, false) => {
                "c1 is process 1, and 3..5 are the positions of an invocation and its completion, counting from 0."
            }
        }
    }
}

/// Checks a file, prints the verdict, and returns the exit status.
pub(crate) fn check(options: &CheckOptions) -> Result<u8, String> {
    let mut path = options.file.clone();
    if path.is_dir() {
        path.push(crate::store::EDN_HISTORY);
    }
    let locate = |error: LineError| format!("{}, line {}: {}", path.display(), error.line, error.message);

    let spinner = progress::spinner(format!("checking {}", path.display()));
    let contents =
        jepsen::read(&path).map_err(|error| format!("could not read {}: {error}", path.display()))?;
    let calls = contents.map_err(locate)?;
    let kind = options.workload.unwrap_or_else(|| HistoryKind::detect(&calls));
    check_flags(options, kind)?;
    let positions = Positions::choose(&calls);
    let finding = judge(options, kind, &calls, positions).map_err(locate)?;
    drop(spinner);

    let counts = Counts::of(&calls);
    if options.json {
        print_json(kind, &counts, &finding.verdict);
    } else {
        let Counts { ok, failed, indeterminate } = counts;
        let operations = plural(calls.len(), "operation");
        let file = path.display();
        let workload = flag_name(&kind);
        print_line(format_args!(
            "{file}: {workload}, with {operations} ({ok} ok, {failed} failed, {indeterminate} indeterminate)"
        ));
        if let Some(ignored) = fields::describe_ignored(&calls) {
            print_line(ignored);
        }
        print_line(format_args!("\n{}", describe(&finding, options, kind, positions)));
    }
    Ok(exit_status(&finding.verdict))
}

/// Returns the verdict as text, after its explanation.
fn describe(
    finding: &Finding<'_>,
    options: &CheckOptions,
    kind: HistoryKind,
    positions: Positions,
) -> String {
    match (&finding.verdict, finding.undecided_model) {
        (Judgement::Held, Some(model)) => format!(
            "no anomaly found: the reads do not reveal the order of all writes, and the search for an order that \
             {model} allows gave up after {}, so there may be none; raise --max-steps, or record appends to lists \
             and end with a read of every key",
            plural(options.max_steps, "step")
        ),
        (Judgement::Held, None) if finding.values.reads.is_empty() => {
            format!("valid: {}, but no read has succeeded", rules(options, kind))
        }
        (Judgement::Held, None) => format!("valid: {}", rules(options, kind)),
        (Judgement::Unknown(reason), _) => format!("unknown: {reason}"),
        (Judgement::Broken(violation), _) => {
            let mut text = format!("{}\n\n{}\n", violation.to_string().trim_end(), positions.legend(kind));
            if kind == HistoryKind::TxnRwRegister
                && let Some(initial) = &options.initial
            {
                text += &format!(
                    "A read of the initial value {initial} is shown as nil, and a read of nil as null.\n"
                );
            }
            if let Some(advice) = advice(&finding.values, options, kind) {
                text += &format!("next: {advice}\n");
            }
            format!("{text}\ninvalid: the history breaks the rule: {}", violation.rule)
        }
    }
}

/// Returns the next step for an invalid history, if its values suggest that the system is not at fault.
fn advice(values: &Values<'_>, options: &CheckOptions, kind: HistoryKind) -> Option<String> {
    match values.timeout_advice() {
        None if options.initial.is_none() && kind != HistoryKind::TxnListAppend => {
            values.initial_advice(kind)
        }
        advice => advice,
    }
}

/// Rejects a flag that would have no effect on this kind of history.
fn check_flags(options: &CheckOptions, kind: HistoryKind) -> Result<(), String> {
    let workload = flag_name(&kind);
    if kind == HistoryKind::TxnListAppend && options.initial.is_some() {
        return Err(format!("--initial does not apply to {workload}, whose keys are initially empty"));
    }
    if !kind.has_transactions() && !options.consistency_models.is_empty() {
        return Err(format!(
            "--consistency-models applies only to transactions; a history of the workload {workload} is \
             checked for linearizability"
        ));
    }
    Ok(())
}

/// Returns the rules that a valid history satisfies.
fn rules(options: &CheckOptions, kind: HistoryKind) -> String {
    if kind.has_transactions() {
        let rules: Vec<String> = options.models().iter().map(|model| model.rule()).collect();
        rules.join("; ")
    } else {
        registers::rule(kind).to_string()
    }
}

/// The number of operations with each outcome.
#[derive(Default)]
struct Counts {
    ok: usize,
    failed: usize,
    indeterminate: usize,
}

impl Counts {
    fn of(calls: &[Call]) -> Self {
        let mut counts = Counts::default();
        for call in calls {
            match call.outcome {
                Outcome::Ok => counts.ok += 1,
                Outcome::Failed => counts.failed += 1,
                Outcome::Indeterminate => counts.indeterminate += 1,
            }
        }
        counts
    }
}

fn print_json(kind: HistoryKind, counts: &Counts, verdict: &Judgement) {
    let Counts { ok, failed, indeterminate } = *counts;
    let operations = ok + failed + indeterminate;
    let mut report = json!({
        "valid": valid_json(verdict),
        "workload": flag_name(&kind),
        "outcome": {"operations": operations, "ok": ok, "failed": failed, "indeterminate": indeterminate},
        "violations": [],
    });
    match verdict {
        Judgement::Held => {}
        Judgement::Broken(violation) => report["violations"] = json!([violation]),
        Judgement::Unknown(reason) => report["unknown"] = reason.as_str().into(),
    }
    print_line(report);
}
