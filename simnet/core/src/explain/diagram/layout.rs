//! Chooses the positions of the columns, and how much text is written on the arrows.
//!
//! From left to right, a diagram has the times, the lifelines of the nodes, and a description of each event.
//! With few nodes, an arrow is labeled with the whole message. With more, it has only the message name, and
//! the fields move to the description. With many, or with long descriptions, arrows have no label. If not even
//! that fits, the diagram becomes a list.

use super::label::{self, Phrase, TimeUnit};
use super::timeline::{Action, Arrow, MessageOutcome, Node, Roster, Step, StepKind, Timeline};

/// How much of a message is written on its arrow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LabelDetail {
    /// The name and the fields.
    All,
    /// Only the name. The fields are in the description.
    Name,
    /// No label. The description has the sender, the receiver, the name and the fields.
    Nothing,
}

/// The horizontal positions of the parts of a line, in terminal columns.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) time_unit: TimeUnit,
    /// The first position after the time.
    pub(super) left: usize,
    /// The position of each node's lifeline, or `None` if the node is not drawn.
    pub(super) columns: Vec<Option<usize>>,
    /// The distance between adjacent lifelines, or 0 in a list.
    pub(super) spacing: usize,
    pub(super) label_detail: LabelDetail,
    /// The position at which descriptions start.
    pub(super) description_start: usize,
    pub(super) width: usize,
    /// The number of lines after which a description is truncated.
    pub(super) description_lines: usize,
    /// An excerpt describes a delivery as `a→b`, also if it is a list.
    pub(super) is_excerpt: bool,
}

/// The smallest possible spacing, which fits a lifeline and an arrowhead.
const MIN_SPACING: usize = 2;
/// The smallest spacing at which an arrow between neighbors has a visible shaft.
const NARROW_SPACING: usize = 3;
/// The smallest spacing at which arrows are easy to follow.
const COMFORTABLE_SPACING: usize = 5;
/// The largest spacing for arrows without labels. More would make the columns harder to compare.
const MAX_UNLABELED_SPACING: usize = 8;
/// The width that an arrow needs in addition to its label: `─Prepare─>│`.
const LABEL_PADDING: usize = 4;
/// Unused width lengthens labeled arrows by at most this much.
const MAX_EXTRA_SPACING: usize = 2;
/// A description is unreadable in less than this width.
const MIN_DESCRIPTION_WIDTH: usize = 20;
/// The maximum percentage of the diagram's width that is reserved for descriptions, so that the message names
/// and node names in them are not truncated.
const MAX_ESSENTIAL_PERCENT: usize = 55;
/// The lifelines move closer together if more than this percentage of the descriptions would be truncated.
const MAX_TRUNCATED_PERCENT: usize = 3;
/// Long node names are staggered over at most this many lines.
const MAX_HEADER_LINES: usize = 4;
/// In a failing run, any value may be the wrong one, so a description continues for up to this many lines.
const FAILURE_DESCRIPTION_LINES: usize = 4;
/// The maximum percentage of an excerpt's width that its times and lifelines take.
const MAX_EXCERPT_COLUMNS_PERCENT: usize = 36;

impl Layout {
    /// Returns the layout without lifelines.
    fn list(timeline: &Timeline, width: usize) -> Self {
        let time_unit = TimeUnit::for_run(timeline.steps.iter().map(|step| step.at).max().unwrap_or(0));
        let time = timeline
            .steps
            .iter()
            .map(|step| label::len(&time_unit.format_number(step.at)))
            .max()
            .unwrap_or(0);
        // The time column is as wide as the longest number. The unit (`ms` or `s`) needs no space here,
        // because it is printed once in the header.
        let left = time + 2;
        let has_failed = timeline.steps.iter().any(|step| matches!(step.kind, StepKind::Violation(_)));
        Layout {
            time_unit,
            left,
            columns: vec![None; timeline.roster.names.len()],
            spacing: 0,
            label_detail: LabelDetail::Nothing,
            description_start: left,
            width,
            description_lines: if has_failed { FAILURE_DESCRIPTION_LINES } else { 1 },
            is_excerpt: false,
        }
    }

    /// Returns the layout of an excerpt that gives its whole width to the descriptions.
    pub(super) fn for_dense_excerpt(timeline: &Timeline, width: usize) -> Self {
        Layout {
            description_lines: FAILURE_DESCRIPTION_LINES,
            is_excerpt: true,
            ..Layout::list(timeline, width)
        }
    }

    /// Chooses the layout of an excerpt, whose lifelines are as close together as their names allow.
    pub(super) fn for_excerpt(timeline: &Timeline, width: usize) -> Self {
        let list = Layout::for_dense_excerpt(timeline, width);
        let names = &timeline.roster.names;
        let busy: Vec<Node> = (0..names.len()).filter(|&node| is_busy(timeline, node)).collect();
        let Some(longest) = busy.iter().map(|&node| label::len(&names[node])).max() else { return list };

        let spacing = NARROW_SPACING.max(longest + 1);
        let layout = list.with_spacing(timeline, &busy, LabelDetail::Nothing, spacing);
        if layout.description_start * 100 <= width * MAX_EXCERPT_COLUMNS_PERCENT { layout } else { list }
    }

    /// Chooses the most detailed layout that fits in `width` columns. If the diagram `is_short`, the node names
    /// get as few lines as possible.
    pub(super) fn of(timeline: &Timeline, width: usize, is_short: bool) -> Self {
        let list = Layout::list(timeline, width);
        let all: Vec<Node> = (0..timeline.roster.names.len()).collect();
        if let Some(layout) = list.with_columns(timeline, &all, is_short) {
            return layout;
        }

        // If there is not enough space for all nodes, try again without the idle ones.
        let busy: Vec<Node> = all.iter().copied().filter(|&node| is_busy(timeline, node)).collect();
        list.with_columns(timeline, &busy, is_short).unwrap_or(list)
    }

    /// Returns this layout with a column for each of `nodes`, or `None` if they do not fit.
    fn with_columns(&self, timeline: &Timeline, nodes: &[Node], is_short: bool) -> Option<Self> {
        let mut widest_first = Vec::new();
        for label_detail in [LabelDetail::All, LabelDetail::Name, LabelDetail::Nothing] {
            for spacing in self.spacings_for(timeline, nodes, label_detail) {
                widest_first.push(self.with_spacing(timeline, nodes, label_detail, spacing));
            }
        }

        if is_short {
            let fewest = widest_first.iter().map(|layout| layout.header_lines(&timeline.roster)).min()?;
            widest_first.retain(|layout| layout.header_lines(&timeline.roster) == fewest);
        }

        // This is the first layout that truncates few descriptions, or else the one that truncates the fewest.
        let tolerated = timeline.steps.len() * MAX_TRUNCATED_PERCENT / 100;
        widest_first.into_iter().min_by_key(|layout| layout.truncated_steps(timeline).max(tolerated))
    }

    fn with_spacing(
        &self,
        timeline: &Timeline,
        nodes: &[Node],
        label_detail: LabelDetail,
        spacing: usize,
    ) -> Self {
        let first = self.first_column(&timeline.roster, nodes, spacing);
        let mut columns = vec![None; timeline.roster.names.len()];
        for (index, &node) in nodes.iter().enumerate() {
            columns[node] = Some(first + index * spacing);
        }
        let description_start = first + (nodes.len() - 1) * spacing + 3;
        Layout { columns, spacing, label_detail, description_start, ..*self }
    }

    /// Returns the number of steps whose descriptions are truncated.
    fn truncated_steps(&self, timeline: &Timeline) -> usize {
        let room = self.width.saturating_sub(self.description_start) * self.description_lines;
        let lengths =
            timeline.steps.iter().map(|step| description_len(&timeline.roster, step, self.label_detail));
        lengths.filter(|length| *length > room).count()
    }

    /// Returns the spacings for arrows with these labels that leave enough for the descriptions, widest first.
    fn spacings_for(&self, timeline: &Timeline, nodes: &[Node], label_detail: LabelDetail) -> Vec<usize> {
        let Some(gaps) = nodes.len().checked_sub(1) else { return Vec::new() };

        let mut longest_label = 0_usize;
        let mut longest = 0_usize;
        let mut essential = 0_usize;
        for step in &timeline.steps {
            if let StepKind::Arrow(arrow) = &step.kind {
                longest_label = longest_label.max(label::len(&arrow_label(arrow, label_detail)));
            }
            longest = longest.max(description_len(&timeline.roster, step, label_detail));
            essential = essential.max(essential_len(&timeline.roster, step, label_detail));
        }
        let label = longest_label + LABEL_PADDING;
        let essential = essential.min(self.width * MAX_ESSENTIAL_PERCENT / 100);

        // Returns the column spacing if the layout fits. One description can be very long, so reserve at most
        // `percent` of the width for the longest one and let it be truncated.
        let fits = |percent: usize, min_spacing: usize, max_spacing: usize| {
            let first = self.first_column(&timeline.roster, nodes, max_spacing);
            let needed = longest.min(self.width * percent / 100).max(essential).max(MIN_DESCRIPTION_WIDTH);
            if first + gaps * min_spacing + 3 + needed > self.width {
                return None;
            }
            // Give any remaining width to the descriptions first, and then to the arrows.
            let spare = self.width.saturating_sub(first + 3 + longest.max(MIN_DESCRIPTION_WIDTH));
            Some(spare.checked_div(gaps).unwrap_or(max_spacing).clamp(min_spacing, max_spacing))
        };
        match label_detail {
            LabelDetail::All => Vec::from_iter(fits(40, label, label + MAX_EXTRA_SPACING)),
            LabelDetail::Name => Vec::from_iter(fits(35, label, label + MAX_EXTRA_SPACING)),
            LabelDetail::Nothing => {
                let comfortable = fits(55, COMFORTABLE_SPACING, MAX_UNLABELED_SPACING);
                let narrow = fits(40, NARROW_SPACING, COMFORTABLE_SPACING)
                    .or_else(|| fits(0, MIN_SPACING, NARROW_SPACING));
                comfortable.into_iter().chain(narrow).collect()
            }
        }
    }

    /// Returns the position of the first node's vertical line, far enough right that the name centered above
    /// it does not overlap the time column.
    fn first_column(&self, roster: &Roster, nodes: &[Node], spacing: usize) -> usize {
        let name = nodes.first().map_or(0, |&node| label::len(&roster.names[node]));
        self.left + if name < spacing { name.saturating_sub(1) / 2 } else { 0 }
    }

    /// Returns whether the diagram is a plain list, without lifelines.
    pub(super) fn is_list(&self) -> bool {
        self.spacing == 0
    }

    /// Returns the number of nodes that have no column.
    pub(super) fn hidden(&self) -> usize {
        self.columns.iter().filter(|column| column.is_none()).count()
    }

    /// Returns the number of lines over which the node names must be staggered so that they do not overlap.
    pub(super) fn header_lines(&self, roster: &Roster) -> usize {
        let shown = self.columns.iter().zip(&roster.names).filter(|(column, _)| column.is_some());
        let longest = shown.map(|(_, name)| label::len(name)).max().unwrap_or(0);
        (longest + 1).div_ceil(self.spacing.max(1)).clamp(1, MAX_HEADER_LINES)
    }
}

/// Returns whether `node` takes part in any event other than its start.
fn is_busy(timeline: &Timeline, node: Node) -> bool {
    timeline.steps.iter().any(|step| match &step.kind {
        StepKind::Arrow(arrow) => arrow.from == Some(node) || arrow.to == Some(node),
        StepKind::Action(action) => {
            action.nodes == [node] && action.phrases.iter().any(|&(marker, _)| marker != '┬')
        }
        StepKind::Violation(violation) => violation.node == Some(node),
        StepKind::Band(_) => false,
    })
}

/// Returns the text that is written on the arrow itself.
pub(super) fn arrow_label(arrow: &Arrow, label_detail: LabelDetail) -> String {
    match label_detail {
        LabelDetail::All => format!("{} {}", arrow.name, arrow.body).trim().to_owned(),
        LabelDetail::Name => arrow.name.clone(),
        LabelDetail::Nothing => String::new(),
    }
}

/// Returns the description at the right of an arrow, which has everything that its label omits.
pub(super) fn arrow_description(
    roster: &Roster,
    arrow: &Arrow,
    label_detail: LabelDetail,
    time_unit: TimeUnit,
) -> Phrase {
    let outcome = arrow.outcome_text();
    let extra = match arrow.overtaken {
        Some(sent) => format!("(reordered, sent {})", time_unit.format(sent)),
        None => String::new(),
    };
    let body = arrow.body.clone();
    match label_detail {
        LabelDetail::All => Phrase { head: outcome, extra, ..Phrase::default() },
        LabelDetail::Name => Phrase { head: outcome, body, extra, ..Phrase::default() },
        LabelDetail::Nothing => {
            let head =
                format!("{}→{} {} {outcome}", roster.name(arrow.from), roster.name(arrow.to), arrow.name);
            Phrase { head: head.trim_end().to_owned(), body, tail: arrow.effects.clone(), extra }
        }
    }
}

/// Returns the description of a message in a list, where no arrow shows its direction.
pub(super) fn list_description(roster: &Roster, arrow: &Arrow, time_unit: TimeUnit) -> Phrase {
    if !matches!(arrow.outcome, MessageOutcome::Read | MessageOutcome::ReadAgain) {
        return arrow_description(roster, arrow, LabelDetail::Nothing, time_unit);
    }
    let head = format!("{} receives {} {}", roster.name(arrow.to), arrow.name, arrow.outcome_text());
    let tail = format!("← {}", roster.name(arrow.from));
    Phrase {
        head: head.trim_end().to_owned(),
        tail,
        ..arrow_description(roster, arrow, LabelDetail::Name, time_unit)
    }
}

/// Names the nodes of an action. The result is empty if all nodes take part, and a count if many do.
fn actors(roster: &Roster, action: &Action) -> String {
    match action.nodes.len() {
        0 => "?".to_owned(),
        all if all > 1 && all == roster.names.len() => String::new(),
        1..=6 => action.nodes.iter().map(|&node| roster.name(Some(node))).collect::<Vec<_>>().join(" "),
        many => format!("{many} nodes"),
    }
}

/// Returns the start of an action's description: its nodes, followed by a colon if it is a note.
pub(super) fn action_prefix(roster: &Roster, action: &Action) -> String {
    let mut prefix = actors(roster, action);
    if action.phrases.first().is_some_and(|&(marker, _)| marker == '*') {
        prefix.push(':');
    }
    prefix
}

/// Returns the width that the description of a step needs to avoid truncation.
fn description_len(roster: &Roster, step: &Step, label_detail: LabelDetail) -> usize {
    match &step.kind {
        StepKind::Arrow(arrow) => arrow_description(roster, arrow, label_detail, TimeUnit::Seconds).len(),
        StepKind::Action(action) => {
            let longest = action.phrases.iter().map(|(_, phrase)| phrase.len()).max().unwrap_or(0);
            label::len(&actors(roster, action)) + 1 + longest
        }
        StepKind::Band(_) | StepKind::Violation(_) => 0,
    }
}

/// Returns the width that a step needs to show the name, the nodes and the outcome of its messages. It is 0
/// if arrows are labeled, because the labels then identify the messages.
fn essential_len(roster: &Roster, step: &Step, label_detail: LabelDetail) -> usize {
    match (&step.kind, label_detail) {
        (StepKind::Arrow(arrow), LabelDetail::Nothing) => {
            arrow_description(roster, arrow, label_detail, TimeUnit::Seconds).essential_len()
        }
        (StepKind::Action(action), LabelDetail::Nothing) => {
            let sends = action.phrases.iter().filter(|(marker, _)| *marker == 'o');
            let longest = sends.map(|(_, phrase)| phrase.essential_len()).max();
            longest.map_or(0, |longest| label::len(&actors(roster, action)) + 1 + longest)
        }
        _ => 0,
    }
}
