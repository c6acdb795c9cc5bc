//! The legend of a line chart. It is below the plot, so that it neither covers data nor narrows the plot.

use crate::marker::Marker;
use crate::names::{width, wrap};
use crate::{Area, CHAR_WIDTH, Drawn, LABEL_SIZE, LINE_HEIGHT, Line, MARGIN, PALETTE, SIZE, font, shade};
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

/// The width of an entry's sample of its line, in pixels.
const SAMPLE_WIDTH: i32 = 48;
/// The distance on each side of an entry's text, in pixels.
const GAP: i32 = 8;
/// The width that the entries of one row may take, in pixels.
const ROW_WIDTH: i32 = SIZE.0 as i32 - 2 * MARGIN;

/// What an entry shows before its text.
#[derive(Clone, Copy)]
pub(crate) enum Sample<'a> {
    /// The stroke and the marker of the series with this index, as far as it has them.
    Series(usize, &'a Line),
    Shade,
    Nothing,
}

/// Entries in columns of equal width, which fill one row after another.
#[derive(Default)]
pub(crate) struct Legend<'a> {
    entries: Vec<Entry<'a>>,
}

struct Entry<'a> {
    sample: Sample<'a>,
    lines: Vec<String>,
}

impl<'a> Legend<'a> {
    /// Adds an entry, unless its `text` is empty. A text that is wider than a row gets several lines.
    pub fn add(&mut self, sample: Sample<'a>, text: &str) {
        let lines = wrap(text, (ROW_WIDTH - SAMPLE_WIDTH - 2 * GAP) as usize / CHAR_WIDTH);
        if !lines.is_empty() {
            self.entries.push(Entry { sample, lines });
        }
    }

    /// Returns the height of all rows, in pixels.
    pub fn height(&self) -> i32 {
        self.rows().map(row_height).sum()
    }

    pub fn paint(&self, area: &Area<'_>) -> Drawn {
        let mut y = LINE_HEIGHT / 2;
        for row in self.rows() {
            for (entry, column) in row.iter().zip(0..) {
                entry.paint(area, MARGIN + column * self.column_width(), y)?;
            }
            y += row_height(row);
        }
        Ok(())
    }

    fn column_width(&self) -> i32 {
        let widest = self.entries.iter().flat_map(|entry| &entry.lines).map(|line| width(line)).max();
        SAMPLE_WIDTH + 2 * GAP + (widest.unwrap_or(0) * CHAR_WIDTH) as i32
    }

    fn rows(&self) -> impl Iterator<Item = &[Entry<'a>]> {
        self.entries.chunks((ROW_WIDTH / self.column_width()).max(1) as usize)
    }
}

fn row_height(row: &[Entry<'_>]) -> i32 {
    row.iter().map(|entry| entry.lines.len()).max().unwrap_or(0) as i32 * LINE_HEIGHT
}

impl Entry<'_> {
    /// Draws the entry so that the middle of its first line is at `y`.
    fn paint(&self, area: &Area<'_>, left: i32, y: i32) -> Drawn {
        self.sample.paint(area, left, y)?;
        for (line, row) in self.lines.iter().zip(0..) {
            let position = (left + SAMPLE_WIDTH + GAP, y + row * LINE_HEIGHT);
            area.draw(&Text::new(
                &**line,
                position,
                font(LABEL_SIZE).pos(Pos::new(HPos::Left, VPos::Center)),
            ))?;
        }
        Ok(())
    }
}

impl Sample<'_> {
    fn paint(self, area: &Area<'_>, left: i32, y: i32) -> Drawn {
        let right = left + SAMPLE_WIDTH;
        match self {
            Sample::Series(index, line) => {
                if line.strokes.iter().any(|stroke| stroke.len() > 1) {
                    let (color, _) = PALETTE[index];
                    area.draw(&PathElement::new([(left, y), (right, y)], color.stroke_width(2)))?;
                }
                if line.strokes.iter().any(|stroke| stroke.len() == 1) {
                    Marker::of_line(index).draw(area, (left.midpoint(right), y))?;
                }
                Ok(())
            }
            Sample::Shade => area.draw(&Rectangle::new([(left, y - 8), (right, y + 8)], shade())),
            Sample::Nothing => Ok(()),
        }
    }
}
