//! Draws the steps of a timeline as lines of text.

use super::canvas::{Line, Style};
use super::label::{self, Phrase};
use super::layout::{LabelDetail, Layout, action_prefix, arrow_description, arrow_label, list_description};
use super::timeline::{
    Action, Arrow, Importance, MessageOutcome, Node, NodeStatus, StepKind, Timeline, ViolationDetails,
};

/// The description of a network change is truncated after this many lines.
const MAX_BAND_LINES: usize = 3;

/// A line of the diagram.
#[derive(Debug)]
pub(super) struct Row {
    /// The time of the event. It is printed only if it differs from the line above.
    pub(super) at: Option<u64>,
    pub(super) line: Line,
    pub(super) importance: Importance,
}

/// Draws steps in order, and tracks the status of each node for its lifeline.
struct Drawer<'a> {
    timeline: &'a Timeline,
    layout: &'a Layout,
    statuses: Vec<NodeStatus>,
    rows: Vec<Row>,
}

/// Draws the lines of each step.
pub(super) fn draw(timeline: &Timeline, layout: &Layout) -> Vec<Vec<Row>> {
    let mut drawer = Drawer { timeline, layout, statuses: timeline.initial_statuses(), rows: Vec::new() };
    let mut steps = Vec::new();
    for step in &timeline.steps {
        let importance = step.kind.importance();
        match &step.kind {
            StepKind::Arrow(arrow) => drawer.arrow(step.at, arrow, importance),
            StepKind::Action(action) => drawer.action(step.at, action, importance),
            StepKind::Band(text) => drawer.band(step.at, text),
            StepKind::Violation(violation) => drawer.violation(step.at, violation),
        }
        steps.push(std::mem::take(&mut drawer.rows));
    }
    steps
}

/// Draws the node names above their columns, on as many lines as they need.
pub(super) fn header(timeline: &Timeline, layout: &Layout) -> Vec<Line> {
    let lines = layout.header_lines(&timeline.roster);
    let mut header = vec![Line::new(layout.width); lines];
    let unit = layout.time_unit.symbol();
    header[lines - 1].text(layout.left.saturating_sub(2 + label::len(unit)), unit, Style::Dim);
    let shown = layout
        .columns
        .iter()
        .zip(&timeline.roster.names)
        .filter_map(|(column, name)| Some(((*column)?, name)));
    for (index, (column, name)) in shown.enumerate() {
        let name = label::truncate_name(name, (layout.spacing * lines).saturating_sub(1).max(1));
        // Names that are wider than a column are staggered over several lines. Each starts above its
        // lifeline.
        let start = if lines == 1 { column.saturating_sub((label::len(&name) - 1) / 2) } else { column };
        header[index % lines].text(start, &name, Style::Bold);
    }
    header
}

impl Drawer<'_> {
    fn column(&self, node: Option<Node>) -> Option<usize> {
        self.layout.columns[node?]
    }

    /// Returns whether a lifeline is drawn at position `x`. A node that is down has none.
    fn has_lifeline_at(&self, x: usize) -> bool {
        let node = self.layout.columns.iter().position(|&column| column == Some(x));
        node.is_some_and(|node| self.statuses[node] != NodeStatus::Down)
    }

    /// Returns a new line that contains only the lifelines (each node's vertical line), drawn as up, paused
    /// or down.
    fn line(&self) -> Line {
        let mut line = Line::new(self.layout.width);
        for (status, column) in self.statuses.iter().zip(&self.layout.columns) {
            if let Some(column) = column {
                line.put(*column, lifeline(*status), Style::Dim);
            }
        }
        line
    }

    fn push(&mut self, at: u64, line: Line, importance: Importance) {
        self.rows.push(Row { at: Some(at), line, importance });
    }

    /// Returns the width available for descriptions, at the right of the lifelines.
    fn description_width(&self) -> usize {
        self.layout.width.saturating_sub(self.layout.description_start)
    }

    /// Draws a message that was delivered, lost or duplicated.
    fn arrow(&mut self, at: u64, arrow: &Arrow, importance: Importance) {
        let mut line = self.line();
        let style = match arrow.outcome {
            MessageOutcome::Read => Style::Plain,
            MessageOutcome::ReadAgain | MessageOutcome::Copied => Style::Fault,
            MessageOutcome::Lost => Style::Bad,
        };
        let label_shown = match (self.column(arrow.from), self.column(arrow.to)) {
            (Some(from), Some(to)) if from != to => self.shaft(&mut line, from, to, arrow, style),
            (from, to) => {
                if let Some(column) = to.or(from) {
                    line.put(column, if from == to { '@' } else { arrowhead(arrow.outcome, true) }, style);
                }
                LabelDetail::Nothing
            }
        };

        let roster = &self.timeline.roster;
        let time_unit = self.layout.time_unit;
        let phrase = if self.layout.is_list() && !self.layout.is_excerpt {
            list_description(roster, arrow, time_unit)
        } else {
            arrow_description(roster, arrow, label_shown, time_unit)
        };
        let texts = phrase.fit_lines(self.description_width(), self.layout.description_lines);
        line.text(self.layout.description_start, &texts[0], style);
        self.push(at, line, importance);
        self.continue_description(at, &texts[1..], style);
    }

    fn continue_description(&mut self, at: u64, texts: &[String], style: Style) {
        for text in texts {
            let mut line = self.line();
            line.text(self.layout.description_start, text, style);
            self.push(at, line, Importance::Event);
        }
    }

    /// Draws the arrow between two columns, and returns how much of its label fit on it.
    fn shaft(&self, line: &mut Line, from: usize, to: usize, arrow: &Arrow, style: Style) -> LabelDetail {
        let right = from < to;
        let low = from.min(to);
        let high = from.max(to);
        for x in low + 1..high {
            line.put(x, if self.has_lifeline_at(x) { '┼' } else { '─' }, style);
        }
        if self.has_lifeline_at(from) {
            line.put(from, if right { '├' } else { '┤' }, style);
        }
        let (tip, label_start) =
            if right { (to - 1, to + 1 - self.layout.spacing) } else { (to + 1, to + 2) };
        line.put(tip, arrowhead(arrow.outcome, right), style);

        // Put the label next to the receiver, so that the labels of a broadcast are in different columns.
        let label = arrow_label(arrow, self.layout.label_detail);
        let max_width = self.layout.spacing.saturating_sub(2);
        if label.is_empty() || label::len(&label) + 2 > max_width {
            return LabelDetail::Nothing;
        }
        line.text(label_start + (max_width - label::len(&label)) / 2, &label, style);
        self.layout.label_detail
    }

    /// Draws the actions of a step, with as many on each line as fit.
    fn action(&mut self, at: u64, action: &Action, importance: Importance) {
        let prefix = action_prefix(&self.timeline.roster, action);
        for &node in &action.nodes {
            self.statuses[node] = action.status.unwrap_or(self.statuses[node]);
        }
        let mut phrases = action.phrases.clone();
        if self.layout.is_list() {
            for (_, phrase) in phrases.iter_mut().filter(|(marker, _)| *marker == 'o') {
                phrase.head.insert_str(0, "sends ");
            }
        }
        for (marker, texts) in
            pack(&prefix, &phrases, self.description_width(), self.layout.description_lines)
        {
            let mut line = self.line();
            for column in action.nodes.iter().filter_map(|&node| self.column(Some(node))) {
                line.put(
                    column,
                    marker,
                    if action.style == Style::Plain { Style::Bold } else { action.style },
                );
            }
            line.text(self.layout.description_start, &texts[0], action.style);
            self.push(at, line, importance);
            self.continue_description(at, &texts[1..], action.style);
        }
    }

    /// Draws a network change as a band across all columns. A long description, such as the sides of a large
    /// partition, continues on further lines.
    fn band(&mut self, at: u64, text: &str) {
        let left = self.layout.left;
        let width = self.layout.width;
        let max_width = width.saturating_sub(left + 8);
        let mut parts = label::wrap(text, max_width);
        if parts.len() > MAX_BAND_LINES {
            let rest = parts.split_off(MAX_BAND_LINES - 1).join(" ");
            parts.push(label::truncate(&rest, max_width));
        }
        for (index, part) in parts.iter().enumerate() {
            let mut line = Line::new(width);
            line.fill(left, width, '═', Style::Fault);
            line.text(left + 3, &format!(" {part} "), Style::Fault);
            // When a long diagram is shortened, it reports how many faults were omitted. Mark only the first
            // line as a fault, so that this fault is counted once.
            self.push(at, line, if index == 0 { Importance::Fault } else { Importance::Event });
        }
    }

    /// Draws a violation in a box that spans the full width.
    fn violation(&mut self, at: u64, violation: &ViolationDetails) {
        let title = format!(" {} ", violation.title(&self.timeline.roster));
        let width = self.layout.width;
        let time = format!(" {} ", self.layout.time_unit.format(at));
        let mut top = edge('╔', '╗', width);
        top.text(3, &label::truncate(&title, width.saturating_sub(label::len(&time) + 8)), Style::Bad);
        top.text(width.saturating_sub(label::len(&time) + 3), &time, Style::Bad);

        let mut lines = vec![top];
        let (label_width, values) = violation.lines(width);
        for (name, text) in &values {
            let mut line = Line::new(width);
            line.put(0, '║', Style::Bad);
            line.put(width - 1, '║', Style::Bad);
            line.text(2, name, Style::Plain);
            line.text(2 + label_width + 2, text, Style::Bold);
            lines.push(line);
        }
        lines.push(edge('╚', '╝', width));

        // The box around a violation covers the time column, so these rows have no time. The top edge of the
        // box shows it instead.
        self.rows.extend(lines.into_iter().map(|line| Row {
            at: None,
            line,
            importance: Importance::Violation,
        }));
    }
}

/// Returns the top or bottom edge of a box, with the given corners.
fn edge(left: char, right: char, width: usize) -> Line {
    let mut line = Line::new(width);
    line.fill(1, width - 1, '═', Style::Bad);
    line.put(0, left, Style::Bad);
    line.put(width - 1, right, Style::Bad);
    line
}

/// Returns the character that draws a lifeline in this status.
fn lifeline(status: NodeStatus) -> char {
    match status {
        NodeStatus::Up => '│',
        NodeStatus::Paused => '┊',
        NodeStatus::Down => ' ',
    }
}

/// Returns the character at the tip of an arrow.
fn arrowhead(outcome: MessageOutcome, right: bool) -> char {
    match outcome {
        MessageOutcome::Lost => 'x',
        MessageOutcome::Copied => '+',
        MessageOutcome::Read | MessageOutcome::ReadAgain if right => '>',
        MessageOutcome::Read | MessageOutcome::ReadAgain => '<',
    }
}

/// Packs the actions of `prefix` into lines of at most `width` columns, each paired with the marker of its
/// last action. A line holds as many whole phrases as fit. A phrase that is too long for a line of its own is
/// truncated after `max_lines` lines.
pub(super) fn pack(
    prefix: &str,
    phrases: &[(char, Phrase)],
    width: usize,
    max_lines: usize,
) -> Vec<(char, Vec<String>)> {
    let max_width = width.saturating_sub(label::len(prefix) + 1);
    let mut packed: Vec<(char, Vec<String>)> = Vec::new();
    for (marker, phrase) in phrases {
        if let Some((last_marker, lines)) = packed.last_mut()
            && let [text] = &mut lines[..]
            && label::len(text) + 1 + phrase.len() <= max_width
        {
            *last_marker = *marker;
            *text = format!("{text} {}", phrase.fit(max_width));
        } else {
            packed.push((*marker, phrase.fit_lines(max_width, max_lines)));
        }
    }
    for (_, lines) in &mut packed {
        lines[0] = label::truncate(format!("{prefix} {}", lines[0]).trim(), width);
    }
    packed
}
