//! The space-time diagram of a run as a picture: SVG for a browser and for Markdown, on a white and on a dark background.
//!
//! It has the content of the terminal's diagram, and of a long run its beginning and its end. Time flows down, a node is a column; an arrow begins
//! where a message was sent and ends where it was read. All sizes are whole numbers, so the same run gives the same picture, byte for byte.

use crate::markup::escaped;
use simnet::diagram::{Entry, Fate, Life, Outline, Shape};
use simnet::text::short;
use simnet::trace::{Header, Trace};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// A picture has this many steps. A message and its reader's immediate actions share a row, so that is about forty rows.
const MOST_STEPS: usize = 64;
/// As wide as a page of text; only a crowd of nodes needs more.
const WIDTH: usize = 900;
/// The distance of the content from the edge.
const EDGE: usize = 18;
/// The room of the times.
const TIMES: usize = 56;
/// The height of a row with words, of a further line of them, and of a row without.
const ROW: usize = 21;
const LINE: usize = 15;
const BARE_ROW: usize = 14;
/// The width of a letter, in tenths: the widest of the usual monospace fonts, at 12 pixels.
const LETTER_TENTHS: usize = 73;
/// How far columns are apart at least and at most.
const STEP: std::ops::RangeInclusive<usize> = 16..=120;
/// More nodes than these have a column only when they do something.
const CROWD: usize = 12;
/// So many letters of a title fit, however wide they are.
const TITLE_LETTERS: usize = 88;
/// The room that words have at least.
const WORDS_LEAST: usize = 340;

/// Colours carry meaning, but never alone: each has a sign or a word beside it.
const STYLE: &str = "\
text{font:12px ui-monospace,SFMono-Regular,Menlo,Consolas,'DejaVu Sans Mono','Liberation Mono',monospace;white-space:pre}
.title{font:600 16px system-ui,-apple-system,'Segoe UI',Roboto,'Noto Sans','Helvetica Neue','DejaVu Sans',sans-serif}
.time{font-size:11px;text-anchor:end}.node,.name{font-weight:700}.node{text-anchor:middle}.upright{text-anchor:start}
.life{stroke-width:1.5}.paused{stroke-dasharray:2 4}.down,.pause,.band{fill-opacity:.15}
.arrow{fill:none;stroke-width:1.6}.again{stroke-dasharray:5 3}.cross,.plus{fill:none;stroke-width:2.4}.dot{stroke-width:1.5}
";

/// The colours of each class, on a white background and on a dark one.
const COLOURS: [(&str, &str, &str); 10] = [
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

/// The colours of messages by their names, the most frequent first.
const NAMES: [(&str, &str); 8] = [
    ("#2456c9", "#86aaff"),
    ("#0f7f6c", "#4fd0b8"),
    ("#9c3fb5", "#d99bef"),
    ("#a85a00", "#f0a657"),
    ("#b8336a", "#ff8fb8"),
    ("#4b7a12", "#a6d065"),
    ("#6a4bd0", "#b3a0ff"),
    ("#50687f", "#a3b5c8"),
];

/// The picture of a run. Without a title it takes the trace's.
pub fn draw(trace: &Trace, title: Option<&str>) -> String {
    let outline = Outline::of(trace, MOST_STEPS);
    let sheet = Sheet::of(&outline);
    let Header { run, lab, .. } = &trace.header;
    let title = title.unwrap_or(if run.is_empty() { lab } else { run });
    Drawing::of(&outline, &sheet).finish(&short(title, TITLE_LETTERS))
}

/// The positions of the columns and of the words beside them.
struct Sheet {
    /// The column of each node; none for an idle one in a crowd.
    columns: Vec<Option<usize>>,
    /// Where the words begin.
    words: usize,
    width: usize,
    /// Names that are wider than a column stand upright.
    upright: bool,
    /// The width of the longest name.
    named: usize,
}

impl Sheet {
    fn of(outline: &Outline) -> Self {
        let busy = busy(outline);
        let drawn = |node: &usize| outline.nodes.len() <= CROWD || busy.contains(node);
        let nodes: Vec<usize> = (0..outline.nodes.len()).filter(drawn).collect();
        let gaps = nodes.len().saturating_sub(1).max(1);
        let longest = outline
            .entries
            .iter()
            .flat_map(|entry| entry.words(usize::MAX / 2))
            .map(|line| pixels(&line))
            .max();
        let words = longest.unwrap_or(0).clamp(WORDS_LEAST, WIDTH * 11 / 20);
        let left = EDGE + TIMES;
        let step = (WIDTH.saturating_sub(left + words + 3 * EDGE) / gaps).clamp(*STEP.start(), *STEP.end());
        let named = nodes.iter().map(|&node| pixels(&outline.nodes[node])).max().unwrap_or(0);
        let upright = named + 6 > step;
        let first = left + if upright { 10 } else { (named / 2).max(10) };
        let mut columns = vec![None; outline.nodes.len()];
        for (place, &node) in nodes.iter().enumerate() {
            columns[node] = Some(first + place * step);
        }
        let words = first + (nodes.len().max(1) - 1) * step + 2 * EDGE;
        Sheet { columns, words, width: WIDTH.max(words + WORDS_LEAST + EDGE), upright, named }
    }

    fn column(&self, node: Option<usize>) -> Option<usize> {
        self.columns[node?]
    }

    /// How high the names of the nodes are.
    fn header(&self) -> usize {
        if self.upright { self.named } else { LINE }
    }

    /// How many letters fit beside the columns.
    fn letters(&self) -> usize {
        (self.width - EDGE - self.words) * 10 / LETTER_TENTHS
    }
}

/// The nodes that do more than start.
fn busy(outline: &Outline) -> BTreeSet<usize> {
    let mut busy = BTreeSet::new();
    for entry in &outline.entries {
        match &entry.shape {
            Shape::Arrow { from, to, .. } => busy.extend(from.iter().chain(to)),
            Shape::Act { nodes, .. } if nodes.len() == 1 => busy.extend(nodes),
            _ => {}
        }
    }
    busy
}

/// How wide a text of one line is.
fn pixels(text: &str) -> usize {
    text.chars().count() * LETTER_TENTHS / 10
}

/// The picture under construction: the layer below the arrows, and the one above.
struct Drawing<'a> {
    outline: &'a Outline,
    sheet: &'a Sheet,
    /// How high each entry stands: its sign, and the first line of its words.
    heights: Vec<(usize, usize)>,
    /// The place of each message's name among the colours.
    colours: BTreeMap<&'a str, usize>,
    below: String,
    above: String,
    /// Where the picture of the steps begins and ends.
    top: usize,
    bottom: usize,
}

impl<'a> Drawing<'a> {
    fn of(outline: &'a Outline, sheet: &'a Sheet) -> Self {
        let top = 3 * EDGE + 10 + sheet.header();
        let mut drawing = Drawing {
            outline,
            sheet,
            heights: Vec::new(),
            colours: colours(outline),
            below: String::new(),
            above: String::new(),
            top,
            bottom: top,
        };
        let words: Vec<Vec<String>> = outline.entries.iter().map(|entry| drawing.words(entry)).collect();
        drawing.stack(&words);
        drawing.lifelines();
        let mut above = None;
        for (place, entry) in outline.entries.iter().enumerate() {
            let (y, line) = drawing.heights[place];
            if let Some(at) = entry.at.as_ref().filter(|at| above != Some(*at)) {
                put(&mut drawing.above, text("time", EDGE + TIMES - 14, y + 4, at));
            }
            above = entry.at.as_ref();
            drawing.shape(entry, y, words[place].len());
            drawing.tell(entry, line, &words[place]);
        }
        drawing
    }

    /// The words beside an entry. A message whose send has words beside its beginning needs none at its end.
    fn words(&self, entry: &Entry) -> Vec<String> {
        match entry.shape {
            Shape::Arrow { fate: Fate::Read, sent: Some(sent), .. }
                if self.outline.entries[sent].shape != Shape::Gap =>
            {
                Vec::new()
            }
            Shape::Broken => entry.words((self.sheet.width - 4 * EDGE) * 10 / LETTER_TENTHS),
            _ => entry.words(self.sheet.letters()),
        }
    }

    /// Gives each entry its height. A node's actions in one moment, from a message that it reads to those that it sends, share one row.
    fn stack(&mut self, words: &[Vec<String>]) {
        let entries = &self.outline.entries;
        let (mut y, mut lines) = (self.top + ROW / 2, 0);
        let below = |lines: usize| if lines == 0 { BARE_ROW } else { ROW + (lines - 1) * LINE };
        for (place, entry) in entries.iter().enumerate() {
            if place > 0 && !is_one_moment(&entries[place - 1], entry) {
                y += below(lines);
                lines = 0;
            }
            self.heights.push((y, y + lines * LINE));
            // The frame of a broken rule is higher than its words.
            lines += words[place].len() + usize::from(entry.shape == Shape::Broken);
        }
        self.bottom = y + below(lines);
    }

    /// The lifeline of each node, and bands where it does not run.
    fn lifelines(&mut self) {
        let entries = &self.outline.entries;
        for (node, x) in self.sheet.columns.iter().enumerate() {
            let Some(x) = x else { continue };
            let (mut life, mut from, mut was_up) = (self.outline.lives[node], self.top - 4, false);
            let changes =
                entries.iter().zip(&self.heights).map(|(entry, (y, _))| (Some(entry.lives[node]), *y));
            for (next, y) in changes.chain([(None, self.bottom)]) {
                if next == Some(life) {
                    continue;
                }
                let band = |class: &str| rounded(class, (x - 6, from), (12, y - from), 3);
                let line = |class: &str| format!("<path class=\"life{class}\" d=\"M{x} {from}V{y}\"/>");
                match life {
                    Life::Up => put(&mut self.below, line("")),
                    Life::Paused => put(&mut self.below, band("pause") + &line(" paused")),
                    // Before its start a node does not count as down.
                    Life::Down if was_up => put(&mut self.below, band("down")),
                    Life::Down => {}
                }
                was_up |= life != Life::Down;
                (life, from) = (next.unwrap_or(life), y);
            }
        }
    }

    /// The shape of an entry among the columns.
    fn shape(&mut self, entry: &Entry, y: usize, lines: usize) {
        let (left, width) = (EDGE + TIMES - 8, self.sheet.width - 2 * EDGE - TIMES + 8);
        match &entry.shape {
            Shape::Arrow { from, to, name, fate, sent } => self.arrow((*from, *to), name, *fate, *sent, y),
            Shape::Act { nodes, mark } => {
                for x in nodes.iter().filter_map(|&node| self.sheet.column(Some(node))) {
                    put(&mut self.above, sign(*mark, x, y));
                }
            }
            Shape::Band => {
                put(&mut self.below, rounded("band", (left, y - 9), (width, 18 + (lines - 1) * LINE), 3))
            }
            Shape::Broken => {
                let size = (self.sheet.width - 2 * EDGE, lines * LINE + 12);
                put(&mut self.above, rounded("frame", (EDGE, y - 8), size, 5));
            }
            // A break in the lifelines.
            Shape::Gap => {
                let place = format!("x=\"{left}\" y=\"{}\"", y - 6);
                put(
                    &mut self.below,
                    format!("<rect class=\"paper\" {place} width=\"{width}\" height=\"12\"/>"),
                );
            }
        }
    }

    /// A message, from where it was sent.
    fn arrow(
        &mut self,
        (from, to): (Option<usize>, Option<usize>),
        name: &str,
        fate: Fate,
        sent: Option<usize>,
        y: usize,
    ) {
        let (from, to) = (self.sheet.column(from), self.sheet.column(to));
        let Some(reader) = to.or(from) else { return };
        // The arrow of an unknown sender comes from the side.
        let sender = from.unwrap_or(reader - 10);
        let begin = sent.map_or(y - 8, |sent| self.heights[sent].0);
        let colour = self.colours[name];
        let (end, again) = match fate {
            Fate::Read => (reader, ""),
            Fate::ReadAgain => (reader, " again"),
            Fate::Lost => ((sender + 2 * reader) / 3, ""),
            Fate::Copied => (usize::midpoint(sender, reader), " again"),
        };
        let path = if sender == reader {
            format!("M{sender} {begin}C{} {begin} {} {y} {reader} {y}", sender + 24, sender + 24)
        } else {
            format!("M{sender} {begin}L{end} {y}")
        };
        let head = match fate {
            Fate::Read | Fate::ReadAgain => format!(" marker-end=\"url(#h{colour})\""),
            Fate::Lost | Fate::Copied => String::new(),
        };
        put(&mut self.below, format_args!("<path class=\"arrow s{colour}{again}\" d=\"{path}\"{head}/>"));
        match fate {
            Fate::Lost => put(&mut self.above, cross(end, y)),
            Fate::Copied => {
                put(&mut self.above, format_args!("<path class=\"plus\" d=\"M{} {y}h10m-5-5v10\"/>", end - 5))
            }
            Fate::Read | Fate::ReadAgain => {}
        }
    }

    /// The words of an entry, with the names of messages in their colours.
    fn tell(&mut self, entry: &Entry, y: usize, words: &[String]) {
        let class = match &entry.shape {
            Shape::Act { mark, .. } => match mark {
                '✕' => "bad",
                '●' => "output",
                '*' => "note",
                '║' | '!' => "fault",
                '┬' | 'T' => "soft",
                _ => "",
            },
            Shape::Arrow { fate: Fate::Lost, .. } => "bad",
            Shape::Arrow { fate: Fate::Copied, .. } | Shape::Band => "fault",
            Shape::Arrow { .. } | Shape::Gap => "soft",
            Shape::Broken => "",
        };
        for (number, line) in words.iter().enumerate() {
            let (x, down) = match entry.shape {
                Shape::Broken => (2 * EDGE, 8),
                _ => (self.sheet.words, 4),
            };
            let class = if entry.shape == Shape::Broken && number == 0 { "bad name" } else { class };
            let line = if class.is_empty() { self.coloured(line) } else { escaped(line) };
            put(&mut self.above, text(class, x, y + down + number * LINE, &line));
        }
    }

    /// A line whose first message stands out.
    fn coloured(&self, line: &str) -> String {
        let mut found = false;
        let words = line.split(' ').map(|word| match self.colours.get(word) {
            Some(colour) if !std::mem::replace(&mut found, true) => {
                format!("<tspan class=\"name t{colour}\">{}</tspan>", escaped(word))
            }
            _ => escaped(word),
        });
        words.collect::<Vec<_>>().join(" ")
    }

    /// The whole file.
    fn finish(self, title: &str) -> String {
        let Drawing { outline, sheet, colours, below, above, top, bottom, .. } = self;
        let width = sheet.width;
        let height = bottom + EDGE / 2;
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" role=\"img\">\n\
             <title>{title}</title>\n<style>\n{STYLE}{}</style>\n",
            style(&colours),
            title = escaped(title),
        );
        let heads: BTreeSet<usize> = colours.values().copied().collect();
        for head in heads {
            put(
                &mut svg,
                format_args!(
                    "<marker id=\"h{head}\" viewBox=\"0 0 10 10\" refX=\"15\" refY=\"5\" markerWidth=\"9\" markerHeight=\"9\" \
                     markerUnits=\"userSpaceOnUse\" orient=\"auto\"><path class=\"t{head}\" d=\"M0 1L10 5L0 9z\"/></marker>"
                ),
            );
        }
        put(&mut svg, format_args!("<rect class=\"paper\" width=\"{width}\" height=\"{height}\" rx=\"8\"/>"));
        put(&mut svg, text("title", EDGE, EDGE + 13, &escaped(title)));
        let names = top - 14;
        put(&mut svg, text("time", EDGE + TIMES - 14, names, outline.unit));
        for (name, x) in outline.nodes.iter().zip(&sheet.columns) {
            let (Some(x), name) = (*x, escaped(name)) else { continue };
            if sheet.upright {
                let place = format!("x=\"{x}\" y=\"{names}\" transform=\"rotate(-90 {x} {names})\"");
                put(&mut svg, format!("<text class=\"node upright\" {place}>{name}</text>"));
            } else {
                put(&mut svg, text("node", x, names, &name));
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

/// Adds an element, a line each, so that a change of the run is a small change of the file.
fn put(to: &mut String, element: impl std::fmt::Display) {
    writeln!(to, "{element}").expect("text takes all");
}

/// Words, which are markup already.
fn text(class: &str, x: usize, y: usize, words: &str) -> String {
    format!("<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{words}</text>")
}

/// A rectangle with round corners.
fn rounded(class: &str, (x, y): (usize, usize), (width, height): (usize, usize), radius: usize) -> String {
    format!(
        "<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"{radius}\"/>"
    )
}

/// The sign of a node's action.
fn sign(mark: char, x: usize, y: usize) -> String {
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

/// The sign of a lost message.
fn cross(x: usize, y: usize) -> String {
    format!("<path class=\"cross\" d=\"M{} {}l10 10m0-10l-10 10\"/>", x - 5, y - 5)
}

/// The place of each message's name among the colours, the most frequent first.
fn colours(outline: &Outline) -> BTreeMap<&str, usize> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for entry in &outline.entries {
        if let Shape::Arrow { name, .. } = &entry.shape {
            *counts.entry(name).or_default() += 1;
        }
    }
    let mut names: Vec<&str> = counts.keys().copied().collect();
    names.sort_by_key(|name| std::cmp::Reverse(counts[name]));
    names.into_iter().enumerate().map(|(place, name)| (name, place % NAMES.len())).collect()
}

/// The colours for both backgrounds.
fn style(colours: &BTreeMap<&str, usize>) -> String {
    let (mut light, mut dark) = (String::new(), String::new());
    for (rules, on_white, on_dark) in COLOURS {
        put(&mut light, rules.replace('@', on_white));
        put(&mut dark, rules.replace('@', on_dark));
    }
    for colour in colours.values().collect::<BTreeSet<_>>() {
        let (on_white, on_dark) = NAMES[*colour];
        put(&mut light, format_args!(".t{colour}{{fill:{on_white}}}.s{colour}{{stroke:{on_white}}}"));
        put(&mut dark, format_args!(".t{colour}{{fill:{on_dark}}}.s{colour}{{stroke:{on_dark}}}"));
    }
    format!("{light}@media(prefers-color-scheme:dark){{\n{dark}}}\n")
}

/// Whether two entries are of one node at one time.
fn is_one_moment(before: &Entry, entry: &Entry) -> bool {
    let node = |entry: &Entry| match &entry.shape {
        Shape::Arrow { to, fate: Fate::Read | Fate::ReadAgain, .. } => *to,
        Shape::Act { nodes, .. } if nodes.len() == 1 => Some(nodes[0]),
        _ => None,
    };
    // The next message is another moment, though it may come at the same time.
    let goes_on = matches!(entry.shape, Shape::Act { .. });
    goes_on && before.at == entry.at && node(before).is_some() && node(before) == node(entry)
}
