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
mod legend;
mod marker;
mod names;
#[doc(hidden)]
pub mod timeline;

pub use axis::Axis;
pub use names::abbreviate;

use legend::{Legend, Sample};
use marker::Marker;
use names::{width, wrap, xml_safe};
use plotters::coord::Shift;
use plotters::coord::ranged1d::ValueFormatter;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use std::ops::Range;

/// The width and height of a chart without its title, legend and notes, in pixels.
const SIZE: (u32, u32) = (900, 450);
/// The largest magnitude that can be plotted, which leaves headroom for the arithmetic on axis ranges.
/// Magnitudes below its reciprocal are plotted as 0.
pub const MAX_MAGNITUDE: f64 = 1e100;
/// An axis is logarithmic if its largest value is at least this many times its smallest (or its median, if
/// some values are not positive). On a linear axis, one outlier would squeeze all other values into a corner.
const LOG_SCALE_RATIO: f64 = 10.0;
/// The maximum number of lines in a chart. More would be hard to distinguish.
pub const MAX_LINES: usize = 6;
/// The font size of the ticks, the axes' titles and the legend.
const LABEL_SIZE: i32 = 18;
/// The width to allow for a character of that size, in pixels.
const CHAR_WIDTH: usize = 9;
/// The font size of the title, and the height and the number of characters of one of its lines.
const TITLE_SIZE: i32 = 22;
const TITLE_LINE_HEIGHT: i32 = 26;
const TITLE_COLUMNS: usize = 80;
/// The number of characters that fit along the y-axis.
const Y_TITLE_COLUMNS: usize = 48;
/// The height of a line of text, in pixels.
const LINE_HEIGHT: i32 = 22;
/// Half the width of an error bar's cap, in pixels.
const CAP_HALF_WIDTH: i32 = 5;
/// The width of the labels of the y-axis, and the height of the labels and the title of the x-axis, in pixels.
const Y_LABELS_WIDTH: i32 = 64;
const X_LABELS_HEIGHT: i32 = 52;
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

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type Drawn = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// A data point, as `(x, y)`.
pub type Point = (f64, f64);

/// One data series of a chart.
#[derive(Clone, Debug, Default)]
pub struct Line {
    /// The label of the series in the legend.
    pub name: String,
    /// The connected segments of the line, with gaps between them. A segment with one point is drawn as the
    /// marker of the series.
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

    fn paint(&self, svg: &mut String, spans: &[Range<f64>], span_name: &str) -> Drawn {
        let mut legend = Legend::default();
        for (index, line) in self.lines.iter().take(MAX_LINES).enumerate() {
            legend.add(Sample::Series(index, line), &line.name);
        }
        if !spans.is_empty() {
            legend.add(Sample::Shade, span_name);
        }
        if self.left_out > 0 {
            legend.add(Sample::Nothing, &format!("{} more not shown", self.left_out));
        }

        let y_title = wrap(&self.up.title, Y_TITLE_COLUMNS);
        let y_title_width = y_title.len() as i32 * LINE_HEIGHT;
        let label_rows = self.across.label_rows(SIZE.0 as i32 - y_title_width - Y_LABELS_WIDTH - 2 * MARGIN);
        let plot_height = SIZE.1 as i32 + (label_rows - 1) * LINE_HEIGHT;
        let notes_height = MARGIN / 2 + self.notes.len() as i32 * LINE_HEIGHT;
        let height = title_height(&self.title) + plot_height + legend.height() + notes_height;
        let canvas = SVGBackend::with_string(svg, (SIZE.0, height as u32)).into_drawing_area();
        canvas.fill(&BACKGROUND)?;

        let mut rest = canvas.clone();
        paint_title(&take(&mut rest, title_height(&self.title)), &self.title)?;
        let (beside, plot) = take(&mut rest, plot_height).split_horizontally(y_title_width);
        for (line, column) in y_title.iter().zip(0..) {
            let upward =
                font(LABEL_SIZE).transform(FontTransform::Rotate270).pos(Pos::new(HPos::Center, VPos::Top));
            let position = (MARGIN / 2 + column * LINE_HEIGHT, (SIZE.1 as i32 - X_LABELS_HEIGHT) / 2);
            beside.draw(&Text::new(&**line, position, upward))?;
        }
        self.paint_plot(&canvas, &plot, spans, label_rows)?;
        legend.paint(&take(&mut rest, legend.height()))?;
        for (note, row) in self.notes.iter().zip(0..) {
            rest.draw(&Text::new(xml_safe(note), (MARGIN, MARGIN / 2 + row * LINE_HEIGHT), font(13)))?;
        }
        canvas.present()
    }

    /// Draws the axes and the data in `area`, which is a part of `canvas`. The labels of the x-axis alternate between
    /// `label_rows` rows.
    fn paint_plot(&self, canvas: &Area<'_>, area: &Area<'_>, spans: &[Range<f64>], label_rows: i32) -> Drawn {
        let Chart { across, up, lines, .. } = self;
        let mut chart = ChartBuilder::on(area)
            .margin(MARGIN)
            .x_label_area_size(X_LABELS_HEIGHT + (label_rows - 1) * LINE_HEIGHT)
            .y_label_area_size(Y_LABELS_WIDTH)
            .build_cartesian_2d(across.clone(), up.clone())?;
        chart
            .configure_mesh()
            .bold_line_style(GRID)
            .light_line_style(BACKGROUND)
            .axis_style(FOREGROUND)
            .label_style(font(LABEL_SIZE))
            .axis_desc_style(font(LABEL_SIZE))
            .x_label_formatter(&|x| if label_rows == 1 { across.format_ext(x) } else { String::new() })
            .x_desc(xml_safe(&across.title))
            .draw()?;
        if label_rows > 1 {
            for (label, index) in across.labels.iter().zip(0..) {
                let (x, axis_y) = chart.backend_coord(&(f64::from(index), up.from));
                let x = x.min(SIZE.0 as i32 - (width(label) * CHAR_WIDTH / 2) as i32);
                let y = axis_y + LINE_HEIGHT / 2 + index % label_rows * LINE_HEIGHT;
                canvas.draw(&Text::new(
                    &**label,
                    (x, y),
                    font(LABEL_SIZE).pos(Pos::new(HPos::Center, VPos::Top)),
                ))?;
            }
        }
        chart.draw_series(
            spans.iter().map(|span| Rectangle::new([(span.start, up.to), (span.end, up.from)], shade())),
        )?;

        for (index, (line, (color, _))) in lines.iter().zip(PALETTE).enumerate() {
            for stroke in &line.strokes {
                match stroke[..] {
                    [point] => Marker::of_line(index).draw(canvas, chart.backend_coord(&point))?,
                    _ => {
                        _ = chart
                            .draw_series(LineSeries::new(stroke.iter().copied(), color.stroke_width(2)))?
                    }
                }
            }
            for &(x, low, high) in &line.bars {
                let (_, top) = chart.backend_coord(&(x, high));
                let (x, bottom) = chart.backend_coord(&(x, low));
                paint_error_bar(canvas, x, top..bottom, color)?;
            }
        }
        Ok(())
    }
}

/// Draws an error bar as rectangles, because the style sheet would apply the series' dashes to a line.
fn paint_error_bar(
    area: &Area<'_>,
    x: i32,
    Range { start: top, end: bottom }: Range<i32>,
    color: RGBColor,
) -> Drawn {
    let blocks = [
        [(x - 1, top), (x + 1, bottom)],
        [(x - CAP_HALF_WIDTH, top - 1), (x + CAP_HALF_WIDTH, top + 1)],
        [(x - CAP_HALF_WIDTH, bottom - 1), (x + CAP_HALF_WIDTH, bottom + 1)],
    ];
    for block in blocks {
        area.draw(&Rectangle::new(block, color.filled()))?;
    }
    Ok(())
}

/// Returns the height that [`paint_title`] needs, in pixels.
fn title_height(title: &str) -> i32 {
    MARGIN / 2 + wrap(title, TITLE_COLUMNS).len() as i32 * TITLE_LINE_HEIGHT
}

/// Draws the title of a figure, in as many lines as it needs.
fn paint_title(area: &Area<'_>, title: &str) -> Drawn {
    for (line, row) in wrap(title, TITLE_COLUMNS).into_iter().zip(0..) {
        let position = (SIZE.0 as i32 / 2, MARGIN * 3 / 4 + row * TITLE_LINE_HEIGHT);
        area.draw(&Text::new(line, position, font(TITLE_SIZE).pos(Pos::new(HPos::Center, VPos::Top))))?;
    }
    Ok(())
}

/// Splits the top `height` pixels off `rest`, and returns them.
fn take<'a>(rest: &mut Area<'a>, height: i32) -> Area<'a> {
    let (top, below) = rest.split_vertically(height);
    *rest = below;
    top
}

fn font(size: i32) -> TextStyle<'static> {
    ("sans-serif", size).into_font().color(&FOREGROUND)
}

fn shade() -> ShapeStyle {
    SHADE.mix(SHADE_OPACITY).filled()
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
