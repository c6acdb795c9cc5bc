//! Renders the space-time diagram of a run as SVG, for browsers and Markdown, in both light and dark themes.
//!
//! The content matches the terminal diagram, and a long run is reduced to its beginning and its end. Time
//! flows downward, each node is a column, and each message is an arrow from its send to its delivery. All
//! coordinates are integers, so the same run always produces the same bytes.

pub mod overview;

use simnet::diagram::{Entry, MessageOutcome, NodeStatus, Outline, Shape};
use simnet::page::escape_html;
use simnet::text::truncate;
use simnet::trace::{Header, Trace};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// The maximum number of steps shown. A delivery shares a row with the receiver's immediate actions, so this
/// gives about 40 rows.
const MAX_STEPS: usize = 64;
/// The default image width in pixels, which matches a page of text. Only large clusters need more.
const WIDTH: usize = 900;
/// The margin around the content, in pixels.
const MARGIN: usize = 18;
/// The width of the timestamp column, in pixels.
const TIME_WIDTH: usize = 56;
/// The height of a row with a one-line label, in pixels.
const ROW_HEIGHT: usize = 21;
/// The height of each additional label line, in pixels.
const LINE_HEIGHT: usize = 15;
/// The height of a row without a label, in pixels.
const EMPTY_ROW_HEIGHT: usize = 14;
/// The width of a character in tenths of a pixel, for the widest common monospace font at 12 pixels.
const CHAR_WIDTH_TENTHS: usize = 73;
/// The minimum and maximum distance between node columns, in pixels.
const COLUMN_SPACING: std::ops::RangeInclusive<usize> = 16..=120;
/// In clusters larger than this, idle nodes get no column.
const MAX_NODES_WITH_IDLE: usize = 12;
/// The number of title characters that always fit, even if all of them are wide.
const MAX_TITLE_CHARS: usize = 88;
/// The minimum width of the label column, in pixels.
const MIN_LABEL_WIDTH: usize = 340;

/// The theme-independent CSS. Color is never the only cue: every colored element also has a symbol or a
/// label.
const STYLE: &str = "\
text{font:12px ui-monospace,SFMono-Regular,Menlo,Consolas,'DejaVu Sans Mono','Liberation Mono',monospace;white-space:pre}
.title{font:600 16px system-ui,-apple-system,'Segoe UI',Roboto,'Noto Sans','Helvetica Neue','DejaVu Sans',sans-serif}
.time{font-size:11px;text-anchor:end}.node,.name{font-weight:700}.node{text-anchor:middle}.upright{text-anchor:start}
.life{stroke-width:1.5}.paused{stroke-dasharray:2 4}.down,.pause,.band{fill-opacity:.15}
.arrow{fill:none;stroke-width:1.6}.again{stroke-dasharray:5 3}.cross,.plus{fill:none;stroke-width:2.4}.dot{stroke-width:1.5}
";

/// CSS rules, each with the colors that replace its `@` in the light and the dark theme.
const THEME_RULES: [(&str, &str, &str); 10] = [
    ("text,.dot,.bar{fill:@}", "#1a1f26", "#e4e9ef"),
    (".paper{fill:@}.dot{stroke:@}", "#ffffff", "#0f1318"),
    (".edge{fill:none;stroke:@}", "#dde2e8", "#2a323c"),
    (".soft,.time{fill:@}", "#5b6673", "#98a4b2"),
    (".life{stroke:@}", "#9aa5b1", "#5d6a79"),
    (".fault,.pause,.band{fill:@}.plus{stroke:@}", "#96660a", "#e5b04b"),
    (".bad,.down{fill:@}.cross,.frame{stroke:@}", "#c4261d", "#ff7a70"),
    (".frame{fill:@}", "#fdecea", "#3a1a1a"),
    (".output{fill:@}", "#157a3c", "#58cf85"),
    (".note{fill:@}", "#0e7490", "#4fc3dc"),
];

/// The (light, dark) colors of message types, assigned in order of decreasing frequency.
const MESSAGE_COLORS: [(&str, &str); 8] = [
    ("#2456c9", "#86aaff"),
    ("#0f7f6c", "#4fd0b8"),
    ("#9c3fb5", "#d99bef"),
    ("#a85a00", "#f0a657"),
    ("#b8336a", "#ff8fb8"),
    ("#4b7a12", "#a6d065"),
    ("#6a4bd0", "#b3a0ff"),
    ("#50687f", "#a3b5c8"),
];

/// Renders `trace` as SVG. If `title` is `None`, the description in the trace header is used.
pub fn draw(trace: &Trace, title: Option<&str>) -> String {
    let outline = Outline::of(trace, MAX_STEPS);
    let layout = Layout::of(&outline);
    let Header { run, lab, .. } = &trace.header;
    let title = title.unwrap_or(if run.is_empty() { lab } else { run });
    Drawing::of(&outline, &layout).finish(&truncate(title, MAX_TITLE_CHARS))
}

/// The horizontal layout of the node columns and the label column.
struct Layout {
    /// The x-coordinate of each node's column, or `None` for an idle node in a large cluster.
    columns: Vec<Option<usize>>,
    /// The x-coordinate at which the labels start.
    labels: usize,
    width: usize,
    /// Whether the node names are rotated, because they are wider than a column.
    rotate_names: bool,
    /// The width of the longest node name, in pixels.
    name_width: usize,
}

impl Layout {
    fn of(outline: &Outline) -> Self {
        let active_nodes = active_nodes(outline);
        let drawn = |node: &usize| outline.nodes.len() <= MAX_NODES_WITH_IDLE || active_nodes.contains(node);
        let nodes: Vec<usize> = (0..outline.nodes.len()).filter(drawn).collect();
        let gaps = nodes.len().saturating_sub(1).max(1);
        let longest = outline
            .entries
            .iter()
            .flat_map(|entry| entry.text_lines(usize::MAX / 2))
            .map(|line| pixels(&line))
            .max();
        let label_width = longest.unwrap_or(0).clamp(MIN_LABEL_WIDTH, WIDTH * 11 / 20);

        let left = MARGIN + TIME_WIDTH;
        let step = (WIDTH.saturating_sub(left + label_width + 3 * MARGIN) / gaps)
            .clamp(*COLUMN_SPACING.start(), *COLUMN_SPACING.end());
        let name_width = nodes.iter().map(|&node| pixels(&outline.nodes[node])).max().unwrap_or(0);
        let rotate_names = name_width + 6 > step;
        let first = left + if rotate_names { 10 } else { (name_width / 2).max(10) };

        let mut columns = vec![None; outline.nodes.len()];
        for (index, &node) in nodes.iter().enumerate() {
            columns[node] = Some(first + index * step);
        }
        let labels = first + (nodes.len().max(1) - 1) * step + 2 * MARGIN;
        Layout {
            columns,
            labels,
            width: WIDTH.max(labels + MIN_LABEL_WIDTH + MARGIN),
            rotate_names,
            name_width,
        }
    }

    fn column(&self, node: Option<usize>) -> Option<usize> {
        self.columns[node?]
    }

    /// Returns the height of the row of node names, in pixels.
    fn header(&self) -> usize {
        if self.rotate_names { self.name_width } else { LINE_HEIGHT }
    }

    /// Returns the number of characters that fit in the label column.
    fn label_chars(&self) -> usize {
        (self.width - MARGIN - self.labels) * 10 / CHAR_WIDTH_TENTHS
    }
}

/// Returns the indices of the nodes that send, receive or act on their own. An event that several nodes
/// share, such as their start, does not count.
fn active_nodes(outline: &Outline) -> BTreeSet<usize> {
    let mut active_nodes = BTreeSet::new();
    for entry in &outline.entries {
        match &entry.shape {
            Shape::Arrow { from, to, .. } => active_nodes.extend(from.iter().chain(to)),
            Shape::Act { nodes, .. } if nodes.len() == 1 => active_nodes.extend(nodes),
            _ => {}
        }
    }
    active_nodes
}

/// Returns the width of one line of text, in pixels.
fn pixels(text: &str) -> usize {
    text.chars().count() * CHAR_WIDTH_TENTHS / 10
}

/// The y-coordinates of an entry.
#[derive(Clone, Copy)]
struct EntryPosition {
    symbol_y: usize,
    /// The first line of the label.
    label_y: usize,
}

/// The SVG under construction. `below` holds the lifelines and arrows, and `above` holds the symbols and
/// labels that are painted over them.
struct Drawing<'a> {
    outline: &'a Outline,
    layout: &'a Layout,
    /// The position of each entry of the outline.
    positions: Vec<EntryPosition>,
    /// Maps each message type to an index into [`MESSAGE_COLORS`].
    colors: BTreeMap<&'a str, usize>,
    below: String,
    above: String,
    /// The y-coordinate at which the steps begin. They end at `bottom`.
    top: usize,
    bottom: usize,
}

impl<'a> Drawing<'a> {
    fn of(outline: &'a Outline, layout: &'a Layout) -> Self {
        let top = 3 * MARGIN + 10 + layout.header();
        let mut drawing = Drawing {
            outline,
            layout,
            positions: Vec::new(),
            colors: colors(outline),
            below: String::new(),
            above: String::new(),
            top,
            bottom: top,
        };
        let labels: Vec<Vec<String>> = outline.entries.iter().map(|entry| drawing.labels(entry)).collect();
        drawing.assign_rows(&labels);
        drawing.lifelines();

        let mut previous_time = None;
        for (index, entry) in outline.entries.iter().enumerate() {
            let EntryPosition { symbol_y, label_y } = drawing.positions[index];
            if let Some(at) = &entry.at
                && previous_time != Some(at)
            {
                push_line(&mut drawing.above, text("time", MARGIN + TIME_WIDTH - 14, symbol_y + 4, at));
            }
            previous_time = entry.at.as_ref();
            drawing.shape(entry, symbol_y, labels[index].len());
            drawing.draw_label(entry, label_y, &labels[index]);
        }
        drawing
    }

    /// Returns the label lines of an entry. A delivery has no label if its send is visible and already
    /// labeled.
    fn labels(&self, entry: &Entry) -> Vec<String> {
        match entry.shape {
            Shape::Arrow { fate: MessageOutcome::Read, sent: Some(sent), .. }
                if self.outline.entries[sent].shape != Shape::Gap =>
            {
                Vec::new()
            }
            Shape::Broken => entry.text_lines((self.layout.width - 4 * MARGIN) * 10 / CHAR_WIDTH_TENTHS),
            _ => entry.text_lines(self.layout.label_chars()),
        }
    }

    /// Assigns y-coordinates to the entries. Everything that a node does in one step, from a delivery to the
    /// resulting sends, shares one row.
    fn assign_rows(&mut self, labels: &[Vec<String>]) {
        let entries = &self.outline.entries;
        let mut y = self.top + ROW_HEIGHT / 2;
        let mut lines = 0;
        let below =
            |lines: usize| if lines == 0 { EMPTY_ROW_HEIGHT } else { ROW_HEIGHT + (lines - 1) * LINE_HEIGHT };
        for (index, entry) in entries.iter().enumerate() {
            if index > 0 && !is_same_step(&entries[index - 1], entry) {
                y += below(lines);
                lines = 0;
            }
            self.positions.push(EntryPosition { symbol_y: y, label_y: y + lines * LINE_HEIGHT });
            // An invariant violation is drawn inside a frame, which needs one extra line.
            lines += labels[index].len() + usize::from(entry.shape == Shape::Broken);
        }
        self.bottom = y + below(lines);
    }

    /// Draws each node's lifeline, with shaded bands while the node is paused or down.
    fn lifelines(&mut self) {
        let entries = &self.outline.entries;
        for (node, x) in self.layout.columns.iter().enumerate() {
            let Some(x) = x else { continue };
            let mut life = self.outline.lives[node];
            let mut from = self.top - 4;
            let mut was_up = false;
            let changes = entries
                .iter()
                .zip(&self.positions)
                .map(|(entry, position)| (Some(entry.lives[node]), position.symbol_y));
            for (next, y) in changes.chain([(None, self.bottom)]) {
                if next == Some(life) {
                    continue;
                }
                let band = |class: &str| rounded(class, (x - 6, from), (12, y - from), 3);
                let line = |class: &str| format!("<path class=\"life{class}\" d=\"M{x} {from}V{y}\"/>");
                match life {
                    NodeStatus::Up => push_line(&mut self.below, line("")),
                    NodeStatus::Paused => push_line(&mut self.below, band("pause") + &line(" paused")),
                    // A node that has not started yet is not shown as down.
                    NodeStatus::Down if was_up => push_line(&mut self.below, band("down")),
                    NodeStatus::Down => {}
                }
                was_up |= life != NodeStatus::Down;
                life = next.unwrap_or(life);
                from = y;
            }
        }
    }

    /// Draws the arrow, symbol, band or frame of an entry whose label has `lines` lines.
    fn shape(&mut self, entry: &Entry, y: usize, lines: usize) {
        let left = MARGIN + TIME_WIDTH - 8;
        let width = self.layout.width - 2 * MARGIN - TIME_WIDTH + 8;
        match &entry.shape {
            Shape::Arrow { from, to, name, fate, sent } => self.arrow((*from, *to), name, *fate, *sent, y),
            Shape::Act { nodes, mark } => {
                for x in nodes.iter().filter_map(|&node| self.layout.column(Some(node))) {
                    push_line(&mut self.above, symbol(*mark, x, y));
                }
            }
            Shape::Band => push_line(
                &mut self.below,
                rounded("band", (left, y - 9), (width, 18 + (lines - 1) * LINE_HEIGHT), 3),
            ),
            Shape::Broken => {
                let size = (self.layout.width - 2 * MARGIN, lines * LINE_HEIGHT + 12);
                push_line(&mut self.above, rounded("frame", (MARGIN, y - 8), size, 5));
            }
            // Interrupt the lifelines where steps were omitted.
            Shape::Gap => {
                let position = format!("x=\"{left}\" y=\"{}\"", y - 6);
                push_line(
                    &mut self.below,
                    format!("<rect class=\"paper\" {position} width=\"{width}\" height=\"12\"/>"),
                );
            }
        }
    }

    /// Draws the arrow of a message from the entry that sent it to the row at `y`.
    fn arrow(
        &mut self,
        (from, to): (Option<usize>, Option<usize>),
        name: &str,
        fate: MessageOutcome,
        sent: Option<usize>,
        y: usize,
    ) {
        let from = self.layout.column(from);
        let to = self.layout.column(to);
        let Some(receiver) = to.or(from) else { return };
        // If the sender is unknown, the arrow comes from the left.
        let sender = from.unwrap_or(receiver - 10);
        let begin = sent.map_or(y - 8, |sent| self.positions[sent].symbol_y);
        let color = self.colors[name];
        let (end, again) = match fate {
            MessageOutcome::Read => (receiver, ""),
            MessageOutcome::ReadAgain => (receiver, " again"),
            MessageOutcome::Lost => ((sender + 2 * receiver) / 3, ""),
            MessageOutcome::Copied => (usize::midpoint(sender, receiver), " again"),
        };
        let path = if sender == receiver {
            format!("M{sender} {begin}C{} {begin} {} {y} {receiver} {y}", sender + 24, sender + 24)
        } else {
            format!("M{sender} {begin}L{end} {y}")
        };
        let head = match fate {
            MessageOutcome::Read | MessageOutcome::ReadAgain => format!(" marker-end=\"url(#h{color})\""),
            MessageOutcome::Lost | MessageOutcome::Copied => String::new(),
        };
        push_line(
            &mut self.below,
            format_args!("<path class=\"arrow s{color}{again}\" d=\"{path}\"{head}/>"),
        );
        match fate {
            MessageOutcome::Lost => push_line(&mut self.above, cross(end, y)),
            MessageOutcome::Copied => push_line(
                &mut self.above,
                format_args!("<path class=\"plus\" d=\"M{} {y}h10m-5-5v10\"/>", end - 5),
            ),
            MessageOutcome::Read | MessageOutcome::ReadAgain => {}
        }
    }

    /// Draws the label of an entry, colored according to the entry's kind or message type.
    fn draw_label(&mut self, entry: &Entry, y: usize, labels: &[String]) {
        let class = match &entry.shape {
            Shape::Act { mark, .. } => match mark {
                '✕' => "bad",
                '●' => "output",
                '*' => "note",
                '║' | '!' => "fault",
                '┬' | 'T' => "soft",
                _ => "",
            },
            Shape::Arrow { fate: MessageOutcome::Lost, .. } => "bad",
            Shape::Arrow { fate: MessageOutcome::Copied, .. } | Shape::Band => "fault",
            Shape::Arrow { .. } | Shape::Gap => "soft",
            Shape::Broken => "",
        };
        for (number, line) in labels.iter().enumerate() {
            let (x, down) = match entry.shape {
                Shape::Broken => (2 * MARGIN, 8),
                _ => (self.layout.labels, 4),
            };
            let class = if entry.shape == Shape::Broken && number == 0 { "bad name" } else { class };
            let line = if class.is_empty() { self.highlight(line) } else { escape_html(line) };
            push_line(&mut self.above, text(class, x, y + down + number * LINE_HEIGHT, &line));
        }
    }

    /// Escapes a label line, and highlights the first message type in it.
    fn highlight(&self, line: &str) -> String {
        let mut has_highlight = false;
        let mut words = Vec::new();
        for word in line.split(' ') {
            let escaped = escape_html(word);
            if !has_highlight && let Some(color) = self.colors.get(word) {
                has_highlight = true;
                words.push(format!("<tspan class=\"name t{color}\">{escaped}</tspan>"));
            } else {
                words.push(escaped);
            }
        }
        words.join(" ")
    }

    /// Assembles the complete SVG document.
    fn finish(self, title: &str) -> String {
        let Drawing { outline, layout, colors, below, above, top, bottom, .. } = self;
        let width = layout.width;
        let height = bottom + MARGIN / 2;
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" role=\"img\">\n\
             <title>{title}</title>\n<style>\n{STYLE}{}</style>\n",
            style(&colors),
            title = escape_html(title),
        );

        let heads: BTreeSet<usize> = colors.values().copied().collect();
        for head in heads {
            push_line(
                &mut svg,
                format_args!(
                    "<marker id=\"h{head}\" viewBox=\"0 0 10 10\" refX=\"15\" refY=\"5\" markerWidth=\"9\" markerHeight=\"9\" \
                     markerUnits=\"userSpaceOnUse\" orient=\"auto\"><path class=\"t{head}\" d=\"M0 1L10 5L0 9z\"/></marker>"
                ),
            );
        }
        push_line(
            &mut svg,
            format_args!("<rect class=\"paper\" width=\"{width}\" height=\"{height}\" rx=\"8\"/>"),
        );
        push_line(&mut svg, text("title", MARGIN, MARGIN + 13, &escape_html(title)));

        let names = top - 14;
        push_line(&mut svg, text("time", MARGIN + TIME_WIDTH - 14, names, outline.unit));
        for (name, x) in outline.nodes.iter().zip(&layout.columns) {
            let Some(x) = *x else { continue };
            let name = escape_html(name);
            if layout.rotate_names {
                let position = format!("x=\"{x}\" y=\"{names}\" transform=\"rotate(-90 {x} {names})\"");
                push_line(&mut svg, format!("<text class=\"node upright\" {position}>{name}</text>"));
            } else {
                push_line(&mut svg, text("node", x, names, &name));
            }
        }
        svg + &below
            + &above
            + &format!(
                "<rect class=\"edge\" x=\"0.5\" y=\"0.5\" width=\"{}\" height=\"{}\" rx=\"8\"/>\n</svg>\n",
                width - 1,
                height - 1
            )
    }
}

/// Appends an element on its own line, so that a small change to the run gives a small diff.
fn push_line(to: &mut String, element: impl std::fmt::Display) {
    writeln!(to, "{element}").expect("writing to a String cannot fail");
}

/// Returns a `<text>` element. The content must already be escaped.
fn text(class: &str, x: usize, y: usize, labels: &str) -> String {
    format!("<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{labels}</text>")
}

/// Returns a `<rect>` element with rounded corners.
fn rounded(class: &str, (x, y): (usize, usize), (width, height): (usize, usize), radius: usize) -> String {
    format!(
        "<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"{radius}\"/>"
    )
}

/// Returns the SVG symbol that corresponds to the character `mark` in the terminal diagram.
fn symbol(mark: char, x: usize, y: usize) -> String {
    let dot =
        |class: &str, size: usize| format!("<circle class=\"{class}\" cx=\"{x}\" cy=\"{y}\" r=\"{size}\"/>");
    match mark {
        '✕' => cross(x, y),
        '●' => dot("dot output", 6),
        '*' => dot("dot note", 5),
        '!' => dot("dot fault", 5),
        '┬' | '║' => format!("<path class=\"life\" d=\"M{} {y}h12\"/>", x - 6),
        _ => dot("dot", 5),
    }
}

/// Returns the cross that marks a lost message or a crash.
fn cross(x: usize, y: usize) -> String {
    format!("<path class=\"cross\" d=\"M{} {}l10 10m0-10l-10 10\"/>", x - 5, y - 5)
}

/// Maps each message type to an index into [`MESSAGE_COLORS`], in order of decreasing frequency.
fn colors(outline: &Outline) -> BTreeMap<&str, usize> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for entry in &outline.entries {
        if let Shape::Arrow { name, .. } = &entry.shape {
            *counts.entry(name).or_default() += 1;
        }
    }
    let mut names: Vec<&str> = counts.keys().copied().collect();
    names.sort_by_key(|name| std::cmp::Reverse(counts[name]));
    names.into_iter().enumerate().map(|(index, name)| (name, index % MESSAGE_COLORS.len())).collect()
}

/// Returns the CSS color rules for the light and the dark theme.
fn style(colors: &BTreeMap<&str, usize>) -> String {
    let mut light = String::new();
    let mut dark = String::new();
    for (rules, on_white, on_dark) in THEME_RULES {
        push_line(&mut light, rules.replace('@', on_white));
        push_line(&mut dark, rules.replace('@', on_dark));
    }
    for color in colors.values().collect::<BTreeSet<_>>() {
        let (on_white, on_dark) = MESSAGE_COLORS[*color];
        push_line(&mut light, format_args!(".t{color}{{fill:{on_white}}}.s{color}{{stroke:{on_white}}}"));
        push_line(&mut dark, format_args!(".t{color}{{fill:{on_dark}}}.s{color}{{stroke:{on_dark}}}"));
    }
    format!("{light}@media(prefers-color-scheme:dark){{\n{dark}}}\n")
}

/// Returns whether `entry` continues the step of `before`, at the same node and time.
fn is_same_step(before: &Entry, entry: &Entry) -> bool {
    let node = |entry: &Entry| match &entry.shape {
        Shape::Arrow { to, fate: MessageOutcome::Read | MessageOutcome::ReadAgain, .. } => *to,
        Shape::Act { nodes, .. } if nodes.len() == 1 => Some(nodes[0]),
        _ => None,
    };
    // Another delivery always starts a new step, even if it has the same timestamp.
    let is_action = matches!(entry.shape, Shape::Act { .. });
    is_action && before.at == entry.at && node(before).is_some() && node(before) == node(entry)
}
