//! Fits the events before a violation into a few lines, for a report that states the violation itself.

use super::canvas::{Line, Style};
use super::draw::{self, Row};
use super::label::Phrase;
use super::layout::Layout;
use super::timeline::{self, Action, MessageOutcome, Node, Step, StepKind, Timeline};
use super::{Options, print_rows, relevance};
use crate::explain::trace::Trace;
use std::collections::BTreeSet;

/// Draws the events before the first violation of `trace`, without a title or a box, in at most `options.max_lines`
/// lines.
///
/// If the events do not fit, each handler is condensed to one step. If those do not fit either, the excerpt lists the last
/// steps, and the earlier ones that are most relevant to the violation.
#[must_use]
pub fn excerpt(trace: &Trace, options: &Options) -> String {
    let mut timeline = timeline::build(trace);
    let violation = split_off_violation(&mut timeline);
    timeline.steps.retain(|step| !is_initial_start(step));
    // The names of the nodes take one line.
    let max_rows = options.max_lines.unwrap_or(usize::MAX).saturating_sub(1);
    if timeline.steps.is_empty() || max_rows == 0 {
        return String::new();
    }

    let width = options.width.clamp(40, 400);
    let mut layout = Layout::for_excerpt(&timeline, width);
    let mut legend = Vec::new();
    if !fits(&timeline, &layout, max_rows) {
        timeline.steps = condense(std::mem::take(&mut timeline.steps));
        legend.push("a→b delivery   ⇒ reaction   ● output".to_owned());
    }
    if !fits(&timeline, &layout, max_rows) {
        layout = Layout::for_dense_excerpt(&timeline, width);
    }
    let steps = draw::draw(&timeline, &layout);
    let heights: Vec<usize> = steps.iter().map(Vec::len).collect();
    let kept = relevance::select(&timeline, &heights, &violation, max_rows);
    let omitted = kept.iter().filter(|is_kept| !**is_kept).count();
    if omitted > 0 {
        legend.push(format!("⋮ after a gap ({omitted} of {} steps omitted)", kept.len()));
    }

    let mut text = String::new();
    header(&timeline, &layout, &legend).print(options.color, &mut text);
    print_rows(kept_rows(steps, &kept, &layout), &[], &layout, options.color, &mut text);
    text
}

fn fits(timeline: &Timeline, layout: &Layout, max_rows: usize) -> bool {
    timeline.steps.len() <= max_rows && draw::draw(timeline, layout).iter().flatten().count() <= max_rows
}

/// Removes the first violation and all later steps, and returns the values of that violation.
fn split_off_violation(timeline: &mut Timeline) -> String {
    for (index, step) in timeline.steps.iter().enumerate() {
        if let StepKind::Violation(violation) = &step.kind {
            let values: Vec<&str> = violation.values.iter().map(|(_, value)| value.as_str()).collect();
            let text = values.join("\n");
            timeline.steps.truncate(index);
            return text;
        }
    }
    String::new()
}

fn is_initial_start(step: &Step) -> bool {
    let StepKind::Action(action) = &step.kind else { return false };
    step.at == 0 && action.style == Style::Plain && action.status.is_some()
}

fn header(timeline: &Timeline, layout: &Layout, legend: &[String]) -> Line {
    let mut line = draw::header(timeline, layout).remove(0);
    // The last name is centered above its lifeline, so it may reach into the descriptions.
    let start = layout.description_start + (layout.spacing / 2).saturating_sub(1);
    line.text(start, &legend.join("   "), Style::Dim);
    line
}

/// Returns the rows of the kept steps, and marks those that follow omitted ones.
fn kept_rows(steps: Vec<Vec<Row>>, kept: &[bool], layout: &Layout) -> Vec<Row> {
    let mut rows = Vec::new();
    for (index, mut step) in steps.into_iter().enumerate().filter(|(index, _)| kept[*index]) {
        if index > 0 && !kept[index - 1] {
            step[0].line.put(layout.left - 2, '⋮', Style::Note);
        }
        rows.extend(step);
    }
    rows
}

/// Merges the effects of each handler into the delivery or the timer that has caused them. A sent message keeps only its
/// name if a delivery shows its fields. The last handler stays as it is, because its messages have no delivery.
fn condense(mut steps: Vec<Step>) -> Vec<Step> {
    let delivered = delivered_messages(&steps);
    let last_cause = steps.iter().rposition(|step| handling_node(step).is_some()).unwrap_or(0);
    let last_handler = steps.split_off(last_cause);

    let mut condensed: Vec<Step> = Vec::new();
    for step in steps {
        if let StepKind::Action(action) = &step.kind
            && let Some(text) = describe_effects(action, &delivered)
            && let Some(cause) = condensed.last_mut()
            && cause.at == step.at
            && handling_node(cause).is_some_and(|node| action.nodes == [node])
        {
            append_effects(cause, &text);
        } else {
            condensed.push(step);
        }
    }
    condensed.extend(last_handler);
    condensed
}

/// A message as the diagram shows it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ShownMessage {
    sender: Option<Node>,
    name: String,
    body: String,
}

fn delivered_messages(steps: &[Step]) -> BTreeSet<ShownMessage> {
    let mut delivered = BTreeSet::new();
    for step in steps {
        if let StepKind::Arrow(arrow) = &step.kind
            && arrow.outcome == MessageOutcome::Read
        {
            delivered.insert(ShownMessage {
                sender: arrow.from,
                name: arrow.name.clone(),
                body: arrow.body.clone(),
            });
        }
    }
    delivered
}

/// Returns the node whose handler `step` calls, if it is a delivery, a timer or a restart.
fn handling_node(step: &Step) -> Option<Node> {
    match &step.kind {
        StepKind::Arrow(arrow)
            if matches!(arrow.outcome, MessageOutcome::Read | MessageOutcome::ReadAgain) =>
        {
            arrow.to
        }
        StepKind::Action(action) if matches!(action.phrases[..], [('T' | '┬', _)]) => {
            action.nodes.first().copied()
        }
        _ => None,
    }
}

/// Describes an action briefly, if it consists of sends, storage operations and outputs.
fn describe_effects(action: &Action, delivered: &BTreeSet<ShownMessage>) -> Option<String> {
    let mut words = Vec::new();
    for (marker, phrase) in &action.phrases {
        words.push(match marker {
            'o' => {
                let sender = action.nodes.first().copied();
                let sent = ShownMessage { sender, name: phrase.head.clone(), body: phrase.body.clone() };
                if sent.body.is_empty() || delivered.contains(&sent) {
                    sent.name
                } else {
                    format!("{} {}", sent.name, sent.body)
                }
            }
            'w' | 's' => phrase.fit(usize::MAX),
            '●' => Phrase { head: "●".to_owned(), ..phrase.clone() }.fit(usize::MAX),
            _ => return None,
        });
    }
    words.dedup();
    Some(words.join(" "))
}

fn append_effects(cause: &mut Step, text: &str) {
    let effects = match &mut cause.kind {
        StepKind::Arrow(arrow) => &mut arrow.effects,
        StepKind::Action(action) => &mut action.phrases[0].1.tail,
        StepKind::Band(_) | StepKind::Violation(_) => return,
    };
    effects.push_str(if effects.is_empty() { "⇒ " } else { " " });
    effects.push_str(text);
}
