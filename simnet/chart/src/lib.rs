//! Renders line charts as SVG text that is readable on light and dark backgrounds.
//!
//! plotters writes colors directly into the SVG elements. This crate gives each part of a chart a unique
//! color, and embeds a style sheet that selects on those colors to add dash patterns and a dark theme
//! (`prefers-color-scheme`). Viewers that ignore style sheets show the light theme.

#![allow(
    clippy::float_arithmetic,
    clippy::cast_precision_loss,
    reason = "charts only display measurements, so rounding cannot affect a run"
)]

mod axis;
mod names;
#[doc(hidden)]
pub mod timeline;

pub use axis::Axis;
pub use names::abbreviate;

use names::{width, xml_safe};
use plotters::coord::ranged1d::ValueFormatter;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use std::ops::Range;

/// The width and height of a chart without its notes, in pixels.
const SIZE: (u32, u32) = (900, 480);
/// The largest magnitude that can be plotted, which leaves headroom for the arithmetic on axis ranges.
/// Magnitudes below its reciprocal are plotted as 0.
pub const MAX_MAGNITUDE: f64 = 1e100;
/// An axis is logarithmic if its largest value is at least this many times its smallest (or its median, if
/// some values are not positive). On a linear axis, one outlier would squeeze all other values into a corner.
const LOG_SCALE_RATIO: f64 = 10.0;
/// The maximum number of lines in a chart. More would be hard to distinguish.
pub const MAX_LINES: usize = 6;
/// The maximum width of a character, in pixels.
const CHAR_WIDTH: usize = 8;
/// The height of a line of text, in pixels.
const LINE_HEIGHT: i32 = 22;
/// The width of the line sample in a legend entry, in pixels.
const LEGEND_SAMPLE_WIDTH: i32 = 44;
/// The radius of an isolated point, in pixels.
const DOT_RADIUS: i32 = 3;
/// Half the width of an error bar's cap, in pixels.
const CAP_HALF_WIDTH: i32 = 4;
/// The width of the labels and the title of the y-axis, in pixels.
const Y_LABELS_WIDTH: i32 = 72;
/// The margin around the plot area, in pixels.
const MARGIN: i32 = 16;

const BACKGROUND: RGBColor = RGBColor(0xff, 0xff, 0xfe);
const FOREGROUND: RGBColor = RGBColor(0x22, 0x22, 0x21);
const GRID: RGBColor = RGBColor(0xdd, 0xdd, 0xdc);
const SHADE: RGBColor = RGBColor(0xd9, 0x9a, 0x1e);
/// Shaded spans are translucent, so that the grid and overlapping spans remain visible.
const SHADE_OPACITY: f64 = 0.2;
/// The light and dark theme colors of each line. The palette is safe for red-green color blindness (Okabe and
/// Ito, 2008).
const PALETTE: [(RGBColor, &str); MAX_LINES] = [
    (RGBColor(0x00, 0x72, 0xb2), "#56b4e9"),
    (RGBColor(0xb3, 0x4e, 0x00), "#e69f00"),
    (RGBColor(0x00, 0x7a, 0x57), "#2fd3a4"),
    (RGBColor(0xa3, 0x4b, 0x80), "#e08cbf"),
    (RGBColor(0x60, 0x55, 0x00), "#f0e442"),
    (RGBColor(0x33, 0x33, 0x99), "#a9b4ff"),
];
/// The SVG dash pattern of each line. The gaps keep lines visible where they coincide.
const DASHES: [&str; MAX_LINES] = ["none", "14 5", "8 5", "3 4", "14 4 3 4", "8 4 3 4 3 4"];

/// A data point, as `(x, y)`.
pub type Point = (f64, f64);

/// One data series of a chart.
#[derive(Clone, Debug, Default)]
pub struct Line {
    /// The label of the series in the legend.
    pub name: String,
    /// The connected segments of the line, with gaps between them. A segment with one point is drawn as a
    /// dot.
    pub strokes: Vec<Vec<Point>>,
    /// The error bars, as `(x, low, high)`.
    pub bars: Vec<(f64, f64, f64)>,
}

/// A line chart with a legend and optional notes.
#[derive(Clone, Debug)]
pub struct Chart {
    /// The heading above the plot area.
    pub title: String,
    /// The x-axis.
    pub across: Axis,
    /// The y-axis.
    pub up: Axis,
    /// The data series. At most [`MAX_LINES`] are drawn.
    pub lines: Vec<Line>,
    /// The number of series that were omitted, which the legend reports.
    pub left_out: usize,
    /// Footnotes that are printed below the chart, one per line.
    pub notes: Vec<String>,
}

impl Chart {
    /// Renders the chart as an SVG document.
    ///
    /// # Errors
    /// Returns the message of any error that plotters reports.
    pub fn draw(&self) -> Result<String, String> {
        self.draw_shaded(&[], "")
    }

    /// Renders the chart with `spans` of the x-axis shaded. If there are any, the legend calls them `name`.
    ///
    /// # Errors
    /// Returns the message of any error that plotters reports.
    pub fn draw_shaded(&self, spans: &[Range<f64>], name: &str) -> Result<String, String> {
        let mut svg = String::new();
        self.paint(&mut svg, spans, name).map_err(|error| error.to_string())?;
        Ok(with_style(&svg))
    }

    fn paint(
        &self,
        svg: &mut String,
        spans: &[Range<f64>],
        span_name: &str,
    ) -> Result<(), DrawingAreaErrorKind<std::io::Error>> {
        let Chart { title, across, up, lines, left_out, notes } = self;
        let font = |size: i32| ("sans-serif", size).into_font().color(&FOREGROUND);

        let more = if *left_out > 0 { Some(format!("{left_out} more not shown")) } else { None };
        // Put the legend to the right of the plot area, so that it covers no data.
        let characters = lines.iter().map(|line| &line.name).chain(&more).map(|name| width(name)).max();
        let characters = characters.unwrap_or_default().max(width(span_name));
        let legend_width =
            if characters == 0 { 0 } else { LEGEND_SAMPLE_WIDTH + (characters * CHAR_WIDTH) as i32 + MARGIN };
        let label_rows = across.label_rows(SIZE.0 as i32 - legend_width - Y_LABELS_WIDTH - 2 * MARGIN);
        let extra_height = (label_rows - 1) * LINE_HEIGHT;

        let footer_height = LINE_HEIGHT * i32::try_from(notes.len()).unwrap_or_default();
        let canvas = SVGBackend::with_string(svg, (SIZE.0, SIZE.1 + (extra_height + footer_height) as u32))
            .into_drawing_area();
        canvas.fill(&BACKGROUND)?;
        let (above, footer) = canvas.split_vertically(SIZE.1 as i32 + extra_height);
        let (area, legend) = above.split_horizontally(SIZE.0 as i32 - legend_width);

        let mut chart = ChartBuilder::on(&area)
            .caption(xml_safe(title), font(20))
            .margin(MARGIN)
            .x_label_area_size(44 + extra_height)
            .y_label_area_size(Y_LABELS_WIDTH)
            .build_cartesian_2d(across.clone(), up.clone())?;
        chart
            .configure_mesh()
            .bold_line_style(GRID)
            .light_line_style(BACKGROUND)
            .axis_style(FOREGROUND)
            .label_style(font(14))
            .axis_desc_style(font(15))
            .x_label_formatter(&|x| if label_rows == 1 { across.format_ext(x) } else { String::new() })
            .x_desc(xml_safe(&across.title))
            .y_desc(xml_safe(&up.title))
            .draw()?;
        if label_rows > 1 {
            for (label, index) in across.labels.iter().zip(0..) {
                let (x, axis_y) = chart.backend_coord(&(f64::from(index), up.from));
                let x = x.min(SIZE.0 as i32 - (width(label) * CHAR_WIDTH / 2) as i32);
                let y = axis_y + LINE_HEIGHT / 2 + index % label_rows * LINE_HEIGHT;
                canvas.draw(&Text::new(&**label, (x, y), font(14).pos(Pos::new(HPos::Center, VPos::Top))))?;
            }
        }
        let shade = SHADE.mix(SHADE_OPACITY).filled();
        chart.draw_series(
            spans.iter().map(|span| Rectangle::new([(span.start, up.to), (span.end, up.from)], shade)),
        )?;

        let middle = Pos::new(HPos::Left, VPos::Center);
        let mut legend_y = MARGIN + 2 * LINE_HEIGHT;
        for (line, (color, _)) in lines.iter().zip(PALETTE) {
            for stroke in &line.strokes {
                match stroke[..] {
                    // A line of one point would be invisible.
                    [point] => chart.draw_series([Circle::new(point, DOT_RADIUS, color.filled())])?,
                    _ => chart.draw_series(LineSeries::new(stroke.iter().copied(), color.stroke_width(2)))?,
                };
            }

            for &(x, low, high) in &line.bars {
                let (_, top) = chart.backend_coord(&(x, high));
                let (x, bottom) = chart.backend_coord(&(x, low));
                // Draw error bars as rectangles, because the style sheet would apply the series' dashes to a
                // line.
                let blocks = [
                    [(x, top), (x + 2, bottom)],
                    [(x - CAP_HALF_WIDTH, top), (x + CAP_HALF_WIDTH + 2, top + 2)],
                    [(x - CAP_HALF_WIDTH, bottom - 2), (x + CAP_HALF_WIDTH + 2, bottom)],
                ];
                for block in blocks {
                    canvas.draw(&Rectangle::new(block, color.filled()))?;
                }
            }

            if line.name.is_empty() {
                continue;
            }
            legend.draw(&PathElement::new(
                [(0, legend_y), (LEGEND_SAMPLE_WIDTH - 8, legend_y)],
                color.stroke_width(3),
            ))?;
            legend.draw(&Text::new(
                line.name.as_str(),
                (LEGEND_SAMPLE_WIDTH, legend_y),
                font(14).pos(middle),
            ))?;
            legend_y += LINE_HEIGHT;
        }

        if !spans.is_empty() {
            legend
                .draw(&Rectangle::new([(0, legend_y - 8), (LEGEND_SAMPLE_WIDTH - 8, legend_y + 8)], shade))?;
            legend.draw(&Text::new(
                xml_safe(span_name),
                (LEGEND_SAMPLE_WIDTH, legend_y),
                font(14).pos(middle),
            ))?;
            legend_y += LINE_HEIGHT;
        }
        if let Some(more) = more {
            legend.draw(&Text::new(more, (LEGEND_SAMPLE_WIDTH, legend_y), font(14).pos(middle)))?;
        }
        for (note, row) in notes.iter().zip(0..) {
            footer.draw(&Text::new(xml_safe(note), (MARGIN, row * LINE_HEIGHT), font(13)))?;
        }
        canvas.present()
    }
}

/// Inserts the style sheet with the dash patterns and the dark theme.
fn with_style(svg: &str) -> String {
    if !svg.starts_with("<svg") {
        return svg.to_string();
    }
    let Some((opening_tag, content)) = svg.split_once('>') else { return svg.to_string() };

    let mut dash_rules = String::new();
    for ((color, _), dashes) in PALETTE.into_iter().zip(DASHES) {
        dash_rules += &format!("polyline[stroke=\"{}\"]{{stroke-dasharray:{dashes}}}", hex(color));
    }

    let mut dark_rules = String::new();
    let parts = [(BACKGROUND, "#16181d"), (FOREGROUND, "#e6e6e6"), (GRID, "#3a3f47")];
    for (color, dark) in parts.into_iter().chain(PALETTE) {
        let light = hex(color);
        dark_rules += &format!("[fill=\"{light}\"]{{fill:{dark}}}[stroke=\"{light}\"]{{stroke:{dark}}}");
    }

    let style = format!("<style>{dash_rules}@media (prefers-color-scheme: dark){{{dark_rules}}}</style>");
    format!("{opening_tag}>{style}{content}")
}

fn hex(RGBColor(red, green, blue): RGBColor) -> String {
    format!("#{red:02X}{green:02X}{blue:02X}")
}
