//! Renders space-time diagrams so that they are revealed step by step.

use simnet::page::escape_html;
use simnet::text::truncate;

/// The maximum number of lines of a text figure on one slide.
const MAX_LINES: usize = 26;

/// Returns whether a line starts with a time such as `12.500`, as the rows of a space-time diagram do.
fn starts_with_timestamp(line: &str) -> bool {
    let time = line.trim_start().split(' ').next().unwrap_or_default();
    let (whole, fraction) = time.split_once('.').unwrap_or_default();
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number(whole) && fraction.len() == 3 && is_number(fraction)
}

/// Splits a text figure that is too tall for a slide into parts of equal height. Each part of a space-time
/// diagram repeats the line with the node names.
pub fn split(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().collect();
    let header = lines.iter().position(|line| line.trim_start().starts_with("ms "));
    let part_count = lines.len().div_ceil(MAX_LINES).max(1);
    let height = lines.len().div_ceil(part_count).max(1);

    let mut parts = Vec::new();
    for (index, chunk) in lines.chunks(height).enumerate() {
        let first_line = index * height;
        let mut part = Vec::new();
        if let Some(header) = header
            && header < first_line
        {
            part.push(lines[header]);
        }
        part.extend_from_slice(chunk);
        parts.push(part.join("\n") + "\n");
    }
    parts
}

/// Renders a text diagram as HTML. A space-time diagram is revealed one timestamp at a time, and any other
/// diagram at once.
pub fn diagram(text: &str) -> String {
    let is_run = text.lines().filter(|line| starts_with_timestamp(line)).count() > 1;
    let mut out = "<pre class=\"figure\">".to_owned();
    let mut timestamps = 0;
    for line in text.lines() {
        if is_run && starts_with_timestamp(line) {
            if timestamps > 0 {
                out.push_str("</span>");
            }
            // The first timestamp is visible from the start.
            out.push_str(if timestamps == 0 { "<span>" } else { "<span class=\"step\">" });
            timestamps += 1;
        }
        out.push_str(&escape_html(line));
        out.push('\n');
    }
    out + if timestamps > 0 { "</span></pre>\n" } else { "</pre>\n" }
}

/// Renders an SVG from `cargo course pictures` as HTML. Returns `None` if the SVG has no integer width and
/// height.
///
/// `data-cuts` lists the y coordinate at which each timestamp starts, and `slides.js` reveals the image up to
/// each one in turn. An image without timestamps, such as a plot, is shown at once.
pub fn picture(svg: &str, page: Option<&str>) -> Option<String> {
    let width = integer_attribute(svg, "width")?;
    let height = integer_attribute(svg, "height")?;
    // Skip the first `time` element, which is the column's header and not a timestamp.
    let times = svg.lines().filter(|line| line.starts_with("<text class=\"time\"")).skip(1);
    let mut cuts: Vec<usize> = times.filter_map(|line| Some(integer_attribute(line, "y")? - 14)).collect();
    cuts.push(height);

    let title =
        svg.split("<title>").nth(1).and_then(|rest| rest.split("</title>").next()).unwrap_or_default();
    let encoded: String = svg.bytes().map(percent_encode).collect();
    let image = format!("src=\"data:image/svg+xml,{encoded}\" alt=\"{}\"", truncate(title, 200));
    if cuts.len() == 1 {
        return Some(format!("<img class=\"whole\" {image}>\n"));
    }

    let cuts: Vec<String> = cuts.iter().map(usize::to_string).collect();
    let explore = match page {
        Some(page) => format!(
            "<p class=\"explore\"><a href=\"{0}\" target=\"_blank\">inspect the state of each node at each step</a></p>\n",
            escape_html(page)
        ),
        None => String::new(),
    };
    let cuts = cuts.join(" ");
    Some(format!(
        "<div class=\"run\" data-width=\"{width}\" data-cuts=\"{cuts}\"><img {image}></div>\n{explore}"
    ))
}

/// Returns the value of the first attribute `name` in `markup`, if it is an integer.
fn integer_attribute(markup: &str, name: &str) -> Option<usize> {
    let rest = markup.split(&format!(" {name}=\"")).nth(1)?;
    let value = rest.split('"').next()?;
    value.parse().ok()
}

/// Percent-encodes a byte, if necessary, for a data URL in a quoted attribute.
fn percent_encode(byte: u8) -> String {
    match byte {
        b'%' | b'"' | b'#' | b'<' | b'>' | b'&' | 0..=31 | 127.. => format!("%{byte:02X}"),
        byte => char::from(byte).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_space_time_diagrams_are_split_into_steps() {
        let run = "    ms  a  b\n 1.000  o  │  a sends <x>\n        │  o  b\n12.500  │  o  b sends\n";
        let drawn = diagram(run);
        assert_eq!(drawn.matches("class=\"step\"").count(), 1, "{drawn}");
        assert!(
            drawn.contains(
                "<span> 1.000  o  │  a sends &lt;x&gt;\n        │  o  b\n</span><span class=\"step\">12.500"
            ),
            "{drawn}"
        );
        assert!(!diagram(" a ─ b\n 1.2 c\n").contains("step"));
    }

    #[test]
    fn a_tall_diagram_is_split_and_repeats_its_node_names() {
        let parts = split(&format!("  ms  a  b\n{}", " 1.000  o  │\n".repeat(39)));
        assert_eq!(parts.iter().map(|part| part.lines().count()).collect::<Vec<_>>(), [20, 21]);
        assert!(parts.iter().all(|part| part.starts_with("  ms  a  b\n")), "{parts:?}");
        assert_eq!(split("a\nb\n"), ["a\nb\n"]);
    }

    #[test]
    fn svg_is_cut_before_each_timestamp_but_not_before_the_header() {
        let svg = "<svg width=\"900\" height=\"300\">\n<title>A &amp; B</title>\n<text class=\"time\" x=\"1\" y=\"65\">ms</text>\n\
                   <text class=\"time\" x=\"1\" y=\"93\">0</text>\n<text class=\"time\" x=\"1\" y=\"201\">1</text>\n</svg>\n";
        let shown = picture(svg, None).unwrap();
        assert!(shown.contains("data-width=\"900\" data-cuts=\"79 187 300\""), "{shown}");
        assert!(shown.contains("src=\"data:image/svg+xml,%3Csvg width=%22900%22"), "{shown}");
    }
}
