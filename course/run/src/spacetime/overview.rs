//! Renders a few selected events of a run as a sequence diagram that fits a phone's screen.
//!
//! Each message is a horizontal arrow, which is labeled with the message's name only. The arrows appear in
//! the order in which the run delivered or lost the messages.

use super::{CHAR_WIDTH_TENTHS, MESSAGE_COLORS, STYLE, cross, pixels, push_line, rounded, style, text};
use crate::lab::overview::{Column, Overview, Row};
use anyhow::{Result, bail};
use simnet::diagram::{MessageOutcome, Outline, Shape};
use simnet::page::escape_html;
use simnet::trace::Trace;
use std::collections::BTreeMap;

/// The number of arrows that a reader can follow at a glance.
const MAX_ARROWS: usize = 12;
/// The number of columns that leave room for a role and a message name.
const MAX_COLUMNS: usize = 6;
/// The width of the image in pixels. A phone shows it without scaling it down much.
const WIDTH: usize = 360;
/// The minimum distance between a note and the edge of the image, in pixels.
const MARGIN: usize = 6;
/// The space on each side of a note's text, in pixels.
const NOTE_PADDING: usize = 5;
/// The number of characters in the longest note that fits.
const MAX_NOTE_CHARS: usize = (WIDTH - 2 * MARGIN - 2 * NOTE_PADDING) * 10 / CHAR_WIDTH_TENTHS;
/// The height of the roles and node names, in pixels.
const HEADER_HEIGHT: usize = 42;
/// The height of a row, in pixels.
const ROW_HEIGHT: usize = 23;
/// The height of [`FOOTER`], in pixels.
const FOOTER_HEIGHT: usize = 26;
/// Tells the reader that the figure is not the complete run.
const FOOTER: &str = "Selected events of one run. Time flows down.";

/// The CSS that only an overview needs. The outline of a `halo` hides the lifelines behind a label.
const OVERVIEW_STYLE: &str = "\
text{text-anchor:middle}.small{font-size:11px}.halo{stroke-width:5;paint-order:stroke;stroke-linejoin:round}
.halo{stroke:#ffffff}@media(prefers-color-scheme:dark){.halo{stroke:#0f1318}}
";

/// Renders the rows of `overview` as SVG. `title` is the text for screen readers.
///
/// # Errors
/// Fails if the overview is too large, or if its events do not occur in `trace` in the same order.
pub fn draw(overview: &Overview, trace: &Trace, title: &str) -> Result<String> {
    check_size(overview)?;
    check_against_run(overview, &Outline::of(trace, usize::MAX))?;

    let bottom = HEADER_HEIGHT + overview.rows.len() * ROW_HEIGHT + 4;
    let mut drawing =
        Drawing { columns: &overview.columns, colors: BTreeMap::new(), body: String::new(), bottom };
    drawing.lifelines();
    for (index, row) in overview.rows.iter().enumerate() {
        let top = HEADER_HEIGHT + index * ROW_HEIGHT;
        match row {
            Row::Message { from, to, name, is_lost } => drawing.arrow(from, to, name, *is_lost, top)?,
            Row::Crash { node } => drawing.crash(node, top)?,
            Row::Note { nodes, text } => drawing.note(nodes, text, top)?,
        }
    }
    Ok(drawing.finish(title))
}

fn check_size(overview: &Overview) -> Result<()> {
    let arrows = overview.rows.iter().filter(|row| matches!(row, Row::Message { .. })).count();
    if arrows > MAX_ARROWS {
        bail!(
            "it has {arrows} arrows, but the limit is {MAX_ARROWS}; next: remove some messages from `rows`"
        );
    }

    let columns = overview.columns.len();
    if !(2..=MAX_COLUMNS).contains(&columns) {
        bail!("`columns` must have 2 to {MAX_COLUMNS} nodes, but has {columns}; next: add or remove nodes");
    }

    for row in &overview.rows {
        if let Row::Note { text, .. } = row
            && text.chars().count() > MAX_NOTE_CHARS
        {
            bail!("the note \"{text}\" is longer than {MAX_NOTE_CHARS} characters; next: shorten it");
        }
    }
    Ok(())
}

/// Checks that the run has every column's node, and the events of the rows in their order.
fn check_against_run(overview: &Overview, outline: &Outline) -> Result<()> {
    for Column { node, .. } in &overview.columns {
        if !outline.nodes.contains(node) {
            bail!("the run has no node \"{node}\"; next: use one of {}", outline.nodes.join(", "));
        }
    }

    let mut events = outline.entries.iter().filter_map(|entry| row_of(&entry.shape, &outline.nodes));
    let mut position = String::new();
    for row in overview.rows.iter().filter(|row| !matches!(row, Row::Note { .. })) {
        if !events.any(|event| event == *row) {
            bail!(
                "the run has no \"{row}\"{position}; next: list the events in the order in which their arrows \
                 end in run.svg"
            );
        }
        position = format!(" after \"{row}\"");
    }
    Ok(())
}

/// Returns the row that would select an event of the run, if there is one.
fn row_of(shape: &Shape, nodes: &[String]) -> Option<Row> {
    match shape {
        Shape::Arrow { fate: MessageOutcome::Copied, .. } => None,
        Shape::Arrow { from, to, name, fate, .. } => Some(Row::Message {
            from: nodes[(*from)?].clone(),
            to: nodes[(*to)?].clone(),
            name: name.clone(),
            is_lost: *fate == MessageOutcome::Lost,
        }),
        Shape::Act { nodes: crashed, mark: '✕' } => {
            Some(Row::Crash { node: nodes[*crashed.first()?].clone() })
        }
        _ => None,
    }
}

/// The SVG under construction. Each method draws the row whose upper edge is at `top`.
struct Drawing<'a> {
    columns: &'a [Column],
    /// Maps each message type to an index into [`MESSAGE_COLORS`], in order of appearance.
    colors: BTreeMap<&'a str, usize>,
    body: String,
    /// The y-coordinate at which the lifelines end.
    bottom: usize,
}

impl<'a> Drawing<'a> {
    /// Returns the distance between two columns, in pixels.
    fn spacing(&self) -> usize {
        WIDTH / self.columns.len()
    }

    fn column_x(&self, index: usize) -> usize {
        self.spacing() / 2 + index * self.spacing()
    }

    fn node_x(&self, node: &str) -> Result<usize> {
        match self.columns.iter().position(|column| column.node == node) {
            Some(index) => Ok(self.column_x(index)),
            None => bail!("a row names \"{node}\", which has no column; next: add it to `columns`"),
        }
    }

    fn lifelines(&mut self) {
        for (index, column) in self.columns.iter().enumerate() {
            let x = self.column_x(index);
            push_line(&mut self.body, text("soft small", x, 18, &escape_html(&column.role)));
            push_line(&mut self.body, text("node", x, 33, &escape_html(&column.node)));
            let path = format!("M{x} {}V{}", HEADER_HEIGHT - 3, self.bottom);
            push_line(&mut self.body, format_args!("<path class=\"life\" d=\"{path}\"/>"));
        }
    }

    fn arrow(&mut self, from: &str, to: &str, name: &'a str, is_lost: bool, top: usize) -> Result<()> {
        let sender = self.node_x(from)?;
        let receiver = self.node_x(to)?;
        let next_color = self.colors.len() % MESSAGE_COLORS.len();
        let color = *self.colors.entry(name).or_insert(next_color);
        let y = top + ROW_HEIGHT - 5;

        // The label is next to the sender, between two lifelines.
        let direction: isize = if sender < receiver { 1 } else { -1 };
        let label_x = sender.saturating_add_signed(direction * (self.spacing() / 2).cast_signed());
        let class = format!("name halo t{color}");
        push_line(&mut self.body, text(&class, label_x, y - 5, &escape_html(name)));

        let end = receiver.saturating_add_signed(-direction * if is_lost { 16 } else { 8 });
        push_line(&mut self.body, format_args!("<path class=\"arrow s{color}\" d=\"M{sender} {y}H{end}\"/>"));
        if is_lost {
            push_line(&mut self.body, cross(end, y));
        } else {
            let head = format!("M{receiver} {y}L{end} {}v8z", y - 4);
            push_line(&mut self.body, format_args!("<path class=\"t{color}\" d=\"{head}\"/>"));
        }
        Ok(())
    }

    /// Draws a crash, and shades the rest of the node's lifeline.
    fn crash(&mut self, node: &str, top: usize) -> Result<()> {
        let x = self.node_x(node)?;
        let below = top + ROW_HEIGHT;
        push_line(&mut self.body, rounded("down", (x - 6, below), (12, self.bottom - below), 3));
        self.boxed_text("crashes", x, top, "frame");
        Ok(())
    }

    fn note(&mut self, nodes: &[String], note: &str, top: usize) -> Result<()> {
        let mut sum = 0;
        for node in nodes {
            sum += self.node_x(node)?;
        }
        self.boxed_text(note, sum / nodes.len(), top, "band");
        Ok(())
    }

    /// Draws `content` in a box of the CSS class `class`. The box is centered on `x`, unless it would then
    /// cross the margin.
    fn boxed_text(&mut self, content: &str, x: usize, top: usize, class: &str) {
        let width = pixels(content) + 2 * NOTE_PADDING;
        let left = x.saturating_sub(width / 2).clamp(MARGIN, WIDTH - MARGIN - width);
        for class in ["paper", class] {
            push_line(&mut self.body, rounded(class, (left, top + 3), (width, ROW_HEIGHT - 5), 4));
        }
        push_line(&mut self.body, text("", left + width / 2, top + 16, &escape_html(content)));
    }

    /// Assembles the complete SVG document.
    fn finish(self, title: &str) -> String {
        let height = self.bottom + FOOTER_HEIGHT;
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\">\n\
             <title>{}</title>\n<style>\n{STYLE}{OVERVIEW_STYLE}{}</style>\n",
            escape_html(title),
            style(&self.colors),
        );
        push_line(&mut svg, rounded("paper", (0, 0), (WIDTH, height), 8));
        push_line(&mut svg, rounded("edge", (1, 1), (WIDTH - 2, height - 2), 8));
        svg.push_str(&self.body);
        push_line(&mut svg, text("soft small", WIDTH / 2, height - 9, FOOTER));
        svg + "</svg>\n"
    }
}
