//! Draws runs over time, one below the other on a shared time axis. Each run has a lane with its faults and
//! leaders, a panel with the latency of its requests, and a panel with its throughput.

use crate::marker::Marker;
use crate::names::{abbreviate, width, xml_safe};
use crate::{
    Area, Axis, BACKGROUND, Drawn, FOREGROUND, GRID, LINE_HEIGHT, MARGIN, PALETTE, Point, SHADE, SIZE, font,
    paint_title, take, title_height, with_style,
};
use plotters::coord::ranged1d::Ranged;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use std::collections::BTreeSet;
use std::ops::Range;

/// The height of the legend of the symbols, in pixels.
const HEADER_HEIGHT: i32 = 32;
/// The height of a run's two panels, in pixels.
const LATENCY_HEIGHT: i32 = 190;
const THROUGHPUT_HEIGHT: i32 = 160;
/// The room for the labels of each axis, in pixels.
const X_LABELS_HEIGHT: i32 = 42;
const Y_LABELS_WIDTH: i32 = 76;
/// The horizontal extent of the panels' plot areas, in pixels.
const PLOT_X: (i32, i32) = (MARGIN + Y_LABELS_WIDTH, SIZE.0 as i32 - MARGIN - 1);
/// The size of a row of labels above the panels, and of one of their characters, in pixels.
const ROW_HEIGHT: i32 = 17;
const LABEL_CHAR_WIDTH: i32 = 7;
/// The maximum number of rows for the labels of faults, and of those for leaders.
const MAX_ROWS: usize = 4;
/// Overlapping faults are darker, so each is lighter than a span of a line chart.
const FAULT_OPACITY: f64 = 0.16;
/// The number of kinds in one row of the legend.
const KINDS_PER_ROW: usize = 3;
/// The number of symbols for kinds: each shape filled, and hollow. Further kinds share the last one.
const MAX_KINDS: usize = 2 * PALETTE.len();
/// The distance between the crosses of two kinds, in pixels.
const CROSS_ROW_HEIGHT: i32 = 9;

const REQUEST: RGBColor = PALETTE[0].0;
const INCOMPLETE: RGBColor = PALETTE[1].0;
const LEADER: RGBColor = PALETTE[2].0;

/// A figure of one or more runs. All runs share the three axes.
#[derive(Clone, Debug)]
pub struct Timeline {
    pub title: String,
    pub time: Axis,
    pub latency: Axis,
    pub throughput: Axis,
    pub runs: Vec<Run>,
    /// Footnotes, one per line.
    pub notes: Vec<String>,
}

/// The data of one run, in the units of the axes.
#[derive(Clone, Debug, Default)]
pub struct Run {
    pub name: String,
    pub kinds: Vec<Kind>,
    /// The corners of the throughput's line.
    pub throughput: Vec<Point>,
    pub faults: Vec<Mark>,
    /// The terms of the leaders, of which only the starts are marked.
    pub leaders: Vec<Mark>,
}

/// The requests of one kind in one run.
#[derive(Clone, Debug)]
pub struct Kind {
    pub name: String,
    /// The start and the latency of each completed request.
    pub requests: Vec<Point>,
    /// The start of each request that never completed.
    pub incomplete: Vec<f64>,
}

/// A labelled period.
#[derive(Clone, Debug)]
pub struct Mark {
    pub label: String,
    pub span: Range<f64>,
}

/// A label that has found a place in a lane.
struct Label<'a> {
    text: &'a str,
    /// The position of the time that it labels, in pixels.
    x: i32,
    /// The position of the text, which is left of `x` at the end of the axis.
    text_x: i32,
    row: i32,
}

/// The labels of one kind of mark, in as many rows as keep them apart.
struct Lane<'a> {
    labels: Vec<Label<'a>>,
    height: i32,
    /// The number of labels that found no place.
    omitted: usize,
}

impl<'a> Lane<'a> {
    fn of(marks: &'a [Mark], time: &Axis) -> Self {
        let mut labels = Vec::new();
        let mut row_ends: Vec<i32> = Vec::new();
        for mark in marks {
            let x = time.map(&mark.span.start, PLOT_X);
            let length = width(&mark.label) as i32 * LABEL_CHAR_WIDTH;
            let fits_right = x + length < SIZE.0 as i32 || x < length;
            let text_x = if fits_right { x + 4 } else { x - 4 - length };

            let row = row_ends.iter().position(|end| *end < text_x.min(x)).unwrap_or(row_ends.len());
            if row == MAX_ROWS {
                continue;
            }
            row_ends.resize(row_ends.len().max(row + 1), 0);
            row_ends[row] = x.max(text_x + length) + 4;
            labels.push(Label { text: &mark.label, x, text_x, row: row as i32 });
        }
        Lane { omitted: marks.len() - labels.len(), labels, height: row_ends.len() as i32 * ROW_HEIGHT }
    }

    fn paint(&self, area: &Area<'_>, tick: RGBColor, text: RGBColor) -> Drawn {
        for label in &self.labels {
            let top = label.row * ROW_HEIGHT;
            area.draw(&Rectangle::new(
                [(label.x, top + 1), (label.x + 2, top + ROW_HEIGHT - 1)],
                tick.filled(),
            ))?;
            write(area, label.text, (label.text_x, top + ROW_HEIGHT / 2), 13, text)?;
        }
        Ok(())
    }
}

impl Timeline {
    /// Renders the figure as an SVG document.
    ///
    /// # Errors
    /// Returns the message of any error that plotters reports.
    pub fn draw(&self) -> Result<String, String> {
        let mut svg = String::new();
        self.paint(&mut svg).map_err(|error| error.to_string())?;
        Ok(with_style(&svg))
    }

    fn paint(&self, svg: &mut String) -> Drawn {
        let lanes: Vec<[Lane<'_>; 2]> = self
            .runs
            .iter()
            .map(|run| [&run.faults, &run.leaders].map(|marks| Lane::of(marks, &self.time)))
            .collect();
        let mut notes = self.notes.clone();
        let omitted: usize = lanes.iter().flatten().map(|lane| lane.omitted).sum();
        if omitted > 0 && !notes.is_empty() {
            notes.push(format!("Labels of faults and leaders that did not fit: {omitted}."));
        }

        let lanes_height: i32 = lanes.iter().flatten().map(|lane| lane.height).sum();
        let panels_height = self.runs.len() as i32 * (LINE_HEIGHT + LATENCY_HEIGHT + THROUGHPUT_HEIGHT);
        let kinds_height =
            self.kind_names().len().min(MAX_KINDS).div_ceil(KINDS_PER_ROW) as i32 * LINE_HEIGHT;
        let height = title_height(&self.title)
            + HEADER_HEIGHT
            + kinds_height
            + lanes_height
            + panels_height
            + notes.len() as i32 * LINE_HEIGHT
            + MARGIN / 2;
        let canvas = SVGBackend::with_string(svg, (SIZE.0, height as u32)).into_drawing_area();
        canvas.fill(&BACKGROUND)?;

        let mut rest = canvas.clone();
        paint_title(&take(&mut rest, title_height(&self.title)), &self.title)?;
        self.paint_header(&take(&mut rest, HEADER_HEIGHT))?;
        self.paint_kinds(&take(&mut rest, kinds_height))?;
        for (run, [faults, leaders]) in self.runs.iter().zip(&lanes) {
            write(&take(&mut rest, LINE_HEIGHT), &run.name, (MARGIN, LINE_HEIGHT / 2), 17, FOREGROUND)?;
            faults.paint(&take(&mut rest, faults.height), SHADE, FOREGROUND)?;
            leaders.paint(&take(&mut rest, leaders.height), LEADER, LEADER)?;
            self.paint_latency(run, &canvas, &take(&mut rest, LATENCY_HEIGHT))?;
            self.paint_throughput(run, &take(&mut rest, THROUGHPUT_HEIGHT))?;
        }
        for note in &notes {
            write(&take(&mut rest, LINE_HEIGHT), note, (MARGIN, LINE_HEIGHT / 2), 13, FOREGROUND)?;
        }
        canvas.present()
    }

    /// Draws a legend of the symbols that the runs have.
    fn paint_header(&self, area: &Area<'_>) -> Drawn {
        let y = HEADER_HEIGHT - 15;
        let mut x = MARGIN;
        // Writes the text of an entry, and returns the position of its symbol.
        let mut entry = |text: &str| {
            let symbol_x = x + 8;
            x += 44 + width(text) as i32 * LABEL_CHAR_WIDTH;
            write(area, text, (symbol_x + 14, y), 13, FOREGROUND).map(|()| symbol_x)
        };

        let dot = self.neutral_or(REQUEST).filled();
        area.draw(&Circle::new((entry("operation, at its start")?, y), 2, dot))?;
        if self.runs.iter().flat_map(|run| &run.kinds).any(|kind| !kind.incomplete.is_empty()) {
            let cross = self.neutral_or(INCOMPLETE).stroke_width(2);
            area.draw(&Cross::new((entry("never completed")?, y), 4, cross))?;
        }
        if self.runs.iter().any(|run| !run.faults.is_empty()) {
            let x = entry("fault or link cut")?;
            area.draw(&Rectangle::new(
                [(x - 8, y - 7), (x + 8, y + 7)],
                SHADE.mix(2.0 * FAULT_OPACITY).filled(),
            ))?;
        }
        if self.runs.iter().any(|run| !run.leaders.is_empty()) {
            let x = entry("new leader")?;
            area.draw(&PathElement::new([(x, y - 8), (x, y + 8)], LEADER))?;
        }
        Ok(())
    }

    /// Returns the sorted names of the kinds of all runs, or none unless there are several.
    fn kind_names(&self) -> Vec<&str> {
        let names: BTreeSet<&str> =
            self.runs.iter().flat_map(|run| &run.kinds).map(|kind| &*kind.name).collect();
        if names.len() > 1 { names.into_iter().collect() } else { Vec::new() }
    }

    /// Returns `color`, unless colors stand for kinds.
    fn neutral_or(&self, color: RGBColor) -> RGBColor {
        if self.kind_names().is_empty() { color } else { FOREGROUND }
    }

    /// Draws the legend of the kinds.
    fn paint_kinds(&self, area: &Area<'_>) -> Drawn {
        let mut names = self.kind_names();
        if names.len() > MAX_KINDS {
            names.truncate(MAX_KINDS - 1);
            names.push("other kinds");
        }
        for (index, name) in names.into_iter().enumerate() {
            let x = MARGIN + 8 + (index % KINDS_PER_ROW * SIZE.0 as usize / KINDS_PER_ROW) as i32;
            let y = (index / KINDS_PER_ROW) as i32 * LINE_HEIGHT + ROW_HEIGHT / 2;
            marker(index, 5).draw(area, (x, y))?;
            write(area, &abbreviate(name), (x + 14, y), 13, FOREGROUND)?;
        }
        Ok(())
    }

    /// Draws the panel of the latencies in `area`, which is a part of `canvas`.
    fn paint_latency(&self, run: &Run, canvas: &Area<'_>, area: &Area<'_>) -> Drawn {
        let mut chart = self.panel(run, area, &self.latency, 0)?;
        let names = self.kind_names();
        let mut cross_y = 0;
        for kind in &run.kinds {
            let index = names.iter().position(|name| *name == kind.name).unwrap_or(0).min(MAX_KINDS - 1);
            let dot = marker(index, if names.is_empty() { 2 } else { 3 });
            for point in &kind.requests {
                dot.draw(canvas, chart.backend_coord(point))?;
            }

            let style = if names.is_empty() { INCOMPLETE } else { PALETTE[dot.series].0 }.stroke_width(2);
            let anchors = kind.incomplete.iter().map(|start| EmptyElement::at((*start, self.latency.to)));
            chart.draw_series(anchors.map(|anchor| anchor + Cross::new((0, cross_y), 4, style)))?;
            // The kinds often fail together, and their crosses would cover each other.
            if !kind.incomplete.is_empty() && index < MAX_KINDS - 1 {
                cross_y += CROSS_ROW_HEIGHT;
            }
        }
        Ok(())
    }

    fn paint_throughput(&self, run: &Run, area: &Area<'_>) -> Drawn {
        let mut chart = self.panel(run, area, &self.throughput, X_LABELS_HEIGHT)?;
        chart.draw_series(LineSeries::new(
            run.throughput.iter().copied(),
            self.neutral_or(REQUEST).stroke_width(2),
        ))?;
        Ok(())
    }

    /// Draws the axes of a panel, and the faults and leaders of `run` behind its data.
    fn panel<'a, 'b>(
        &self,
        run: &Run,
        area: &'a Area<'b>,
        up: &Axis,
        x_labels_height: i32,
    ) -> Result<ChartContext<'a, SVGBackend<'b>, Cartesian2d<Axis, Axis>>, DrawingAreaErrorKind<std::io::Error>>
    {
        let max_ticks = ((area.dim_in_pixel().1 as i32 - x_labels_height) / ROW_HEIGHT) as usize;
        let mut chart = ChartBuilder::on(area)
            .margin(MARGIN)
            .margin_top(8)
            .margin_bottom(6)
            .x_label_area_size(x_labels_height)
            .y_label_area_size(Y_LABELS_WIDTH)
            .build_cartesian_2d(self.time.clone(), up.clone().with_at_most_ticks(max_ticks))?;
        chart
            .configure_mesh()
            .bold_line_style(GRID)
            .light_line_style(BACKGROUND)
            .axis_style(FOREGROUND)
            .label_style(font(13))
            .axis_desc_style(font(14))
            .x_desc(xml_safe(&self.time.title))
            .y_desc(xml_safe(&up.title))
            .draw()?;

        let shade = SHADE.mix(FAULT_OPACITY).filled();
        for Mark { span, .. } in &run.faults {
            chart.draw_series([Rectangle::new([(span.start, up.to), (span.end, up.from)], shade)])?;
            // A short fault is narrower than a pixel.
            chart.draw_series([PathElement::new([(span.start, up.to), (span.start, up.from)], SHADE)])?;
        }
        for Mark { span, .. } in &run.leaders {
            chart.draw_series([PathElement::new([(span.start, up.to), (span.start, up.from)], LEADER)])?;
        }
        Ok(chart)
    }
}

/// Returns the symbol of the kind at `index`.
fn marker(index: usize, radius: i32) -> Marker {
    Marker { series: index % PALETTE.len(), radius, is_hollow: index >= PALETTE.len() }
}

/// Writes `text` so that the middle of its left edge is at `position`.
fn write(area: &Area<'_>, text: &str, position: (i32, i32), size: i32, color: RGBColor) -> Drawn {
    let font = ("sans-serif", size).into_font().color(&color).pos(Pos::new(HPos::Left, VPos::Center));
    area.draw(&Text::new(xml_safe(text), position, font))
}
