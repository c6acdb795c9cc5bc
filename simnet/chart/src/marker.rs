//! The symbols of data points. Each series has its own shape, so that a figure can be printed in gray.

use crate::{Area, Drawn, PALETTE};
use plotters::prelude::*;

/// The corners of the shapes of the second and later series, in tenths of the radius. The first has a circle.
const SHAPES: [&[(i32, i32)]; PALETTE.len() - 1] = [
    &[(-9, -9), (9, -9), (9, 9), (-9, 9)],
    &[(0, -13), (13, 8), (-13, 8)],
    &[(0, -13), (13, 0), (0, 13), (-13, 0)],
    &[(0, 13), (-13, -8), (13, -8)],
    &[(0, -13), (4, -4), (13, 0), (4, 4), (0, 13), (-4, 4), (-13, 0), (-4, -4)],
];
/// The size of the hole of a hollow marker, as a percentage of the marker's.
const HOLE_PERCENT: i32 = 68;

/// The symbol of one series.
#[derive(Clone, Copy)]
pub(crate) struct Marker {
    /// The index of the series, which selects the shape and the color.
    pub series: usize,
    /// The radius, in pixels.
    pub radius: i32,
    pub is_hollow: bool,
}

impl Marker {
    /// Returns the marker of a line chart's `series`. All but the first are larger and hollow, so that equal points do
    /// not hide each other.
    pub fn of_line(series: usize) -> Self {
        let is_hollow = series > 0;
        Marker { series, radius: if is_hollow { 8 } else { 4 }, is_hollow }
    }

    /// Draws the marker around the pixel `center` of `area`.
    pub fn draw(self, area: &Area<'_>, center: (i32, i32)) -> Drawn {
        let (color, _) = PALETTE[self.series];
        if self.series == 0 {
            let style = if self.is_hollow { color.stroke_width(1) } else { color.filled() };
            return area.draw(&Circle::new(center, self.radius, style));
        }

        let mut corners = self.outline(center, 100);
        if self.is_hollow {
            // SVG does not fill the inside of an outline that runs in the opposite direction.
            corners.extend(self.outline(center, HOLE_PERCENT).into_iter().rev());
        }
        area.draw(&Polygon::new(corners, color.filled()))
    }

    /// Returns the closed outline of the shape, at `percent` of its size.
    fn outline(self, (x, y): (i32, i32), percent: i32) -> Vec<(i32, i32)> {
        let shape = SHAPES[self.series - 1];
        let scale = f64::from(self.radius * percent) / 1_000.0;
        let pixels = |tenths: i32| (f64::from(tenths) * scale).round() as i32;
        shape.iter().chain(&shape[..1]).map(|&(right, down)| (x + pixels(right), y + pixels(down))).collect()
    }
}
