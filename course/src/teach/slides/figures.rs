//! Drawn runs that go on step by step.

use crate::markup::escaped;
use simnet::text::short;

/// A diagram of the terminal. In that of a run each moment is a step; other diagrams are shown whole.
pub fn diagram(text: &str) -> String {
    let begins = |line: &str| {
        let time = line.trim_start().split(' ').next().unwrap_or_default();
        let (whole, part) = time.split_once('.').unwrap_or_default();
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|letter| letter.is_ascii_digit());
        is_number(whole) && part.len() == 3 && is_number(part)
    };
    let is_run = text.lines().filter(|line| begins(line)).count() > 1;
    let mut out = "<pre class=\"figure\">".to_owned();
    let mut moments = 0;
    for line in text.lines() {
        if is_run && begins(line) {
            if moments > 0 {
                out.push_str("</span>");
            }
            // The first is there from the beginning.
            out.push_str(if moments == 0 { "<span>" } else { "<span class=\"step\">" });
            moments += 1;
        }
        out.push_str(&escaped(line));
        out.push('\n');
    }
    out + if moments > 0 { "</span></pre>\n" } else { "</pre>\n" }
}

/// The picture of a run, as `cargo course pictures` draws it. `data-cuts` has the heights at which its moments begin; the script shows it up to one
/// after the other. A picture without moments, such as a plot, is shown whole.
pub fn picture(svg: &str, page: Option<&str>) -> Option<String> {
    let number = |text: &str, name: &str| -> Option<usize> {
        text.split(&format!(" {name}=\"")).nth(1)?.split('"').next()?.parse().ok()
    };
    let (width, height) = (number(svg, "width")?, number(svg, "height")?);
    // The first of these texts heads the column of the times.
    let times = svg.lines().filter(|line| line.starts_with("<text class=\"time\"")).skip(1);
    let mut cuts: Vec<usize> = times.filter_map(|line| Some(number(line, "y")? - 14)).collect();
    cuts.push(height);
    let title =
        svg.split("<title>").nth(1).and_then(|rest| rest.split("</title>").next()).unwrap_or_default();
    let encoded: String = svg.bytes().map(percent).collect();
    let image = format!("src=\"data:image/svg+xml,{encoded}\" alt=\"{}\"", short(title, 200));
    if cuts.len() == 1 {
        return Some(format!("<img class=\"whole\" {image}>\n"));
    }
    let cuts: Vec<String> = cuts.iter().map(usize::to_string).collect();
    let explore = page.map_or_else(String::new, |page| {
        format!("<p class=\"explore\"><a href=\"{0}\" target=\"_blank\">what each node knows at each step</a></p>\n", escaped(page))
    });
    let cuts = cuts.join(" ");
    Some(format!(
        "<div class=\"run\" data-width=\"{width}\" data-cuts=\"{cuts}\"><img {image}></div>\n{explore}"
    ))
}

/// A byte of an address within quotes.
fn percent(byte: u8) -> String {
    match byte {
        b'%' | b'"' | b'#' | b'<' | b'>' | b'&' | 0..=31 | 127.. => format!("%{byte:02X}"),
        byte => char::from(byte).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_moment_of_a_run_is_a_step_and_other_diagrams_have_none() {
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
    fn picture_has_a_cut_before_each_moment_but_none_before_the_heading() {
        let svg = "<svg width=\"900\" height=\"300\">\n<title>A &amp; B</title>\n<text class=\"time\" x=\"1\" y=\"65\">ms</text>\n\
                   <text class=\"time\" x=\"1\" y=\"93\">0</text>\n<text class=\"time\" x=\"1\" y=\"201\">1</text>\n</svg>\n";
        let shown = picture(svg, None).unwrap();
        assert!(shown.contains("data-width=\"900\" data-cuts=\"79 187 300\""), "{shown}");
        assert!(shown.contains("src=\"data:image/svg+xml,%3Csvg width=%22900%22"), "{shown}");
    }
}
