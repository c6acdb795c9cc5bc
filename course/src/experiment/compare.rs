//! `cargo course run --compare`: runs one experiment in two worlds, and compares the first world's
//! predictions with the second world's measurements.

use crate::experiment::study::{Point, Points, Quartiles, Study, notes, omitted, overload, style};
use anyhow::Result;
use course_run::measures::{self, Measured, UNREACHED};
use course_run::workspace::files;
use course_run::{run, show};
use serde_json::{Value, json};
use simnet::lab::measure::Unit;
use simnet::lab::result::is_partial;
use simnet::lab::result::table;
use simnet::page::escape_html;

/// The number of rows that fit on a page.
const MAX_DEFAULT_ROWS: usize = 20;

/// One row of the comparison: a metric, with its results in the two worlds (such as `sim` and `local`).
struct Row {
    name: String,
    /// The quartiles in the first and second world. `None` if a world lacks the measure, such as the count of
    /// a message that was never sent.
    quartiles_by_world: [Option<Quartiles>; 2],
}

impl Row {
    /// Returns the median in each world, or `None` where it is missing or was not reached.
    fn numbers(&self) -> [Option<u64>; 2] {
        self.quartiles_by_world.map(|quartiles| match quartiles {
            Some(Quartiles { median, .. }) if median != UNREACHED => Some(median),
            _ => None,
        })
    }

    /// Returns the measured median as a percentage of the predicted one.
    fn ratio(&self) -> Option<u64> {
        match self.numbers() {
            [Some(0), Some(0)] => Some(100),
            [Some(predicted), Some(measured)] => measured.checked_mul(100)?.checked_div(predicted),
            _ => None,
        }
    }

    /// Formats the predicted value, the measured value and their ratio.
    fn shown(&self) -> [String; 3] {
        let [predicted, measured] = self.quartiles_by_world.map(|quartiles| match quartiles {
            Some(quartiles) => quartiles.show(),
            None => "–".to_owned(),
        });
        let ratio = match self.ratio() {
            Some(ratio) => Unit::Ratio.show(ratio),
            None => "–".to_owned(),
        };
        [predicted, measured, ratio]
    }

    /// Returns this row's entry in the JSON report.
    fn json(&self, worlds: &[String; 2]) -> Value {
        let [predicted, measured] = self.quartiles_by_world.map(|quartiles| match quartiles {
            Some(quartiles) => quartiles.json(),
            None => Value::Null,
        });
        json!({"name": self.name, &worlds[0]: predicted, &worlds[1]: measured, "ratio_percent": self.ratio()})
    }
}

/// Prints the comparison, and returns the verdicts on the experiment's bounds. The caller prints the unmet ones.
pub fn report(worlds: &[String; 2], points: &Points<'_>) -> Result<measures::Verdicts> {
    let &Study { args, subject, runs, seed, claims, .. } = points.study;
    let both = [&points.all[0], &points.all[1]];
    let all = points.measures();
    let mut rows = Vec::new();
    for Measured { name, .. } in &all {
        rows.push(Row { name: name.clone(), quartiles_by_world: both.map(|point| point.quartiles(name)) });
    }
    let wanted = if args.study.measure.is_empty() { &claims.measure.only } else { &args.study.measure };
    let mut shown = select_rows(&rows, &all, wanted)?;
    let available = shown.len();
    if wanted.is_empty() && !args.json {
        keep_most_important(&mut shown);
    }

    let results = worlds.iter().zip(both).map(|(world, point)| point.results(format!("{world}: ")));
    let ratio = |name: &str| rows.iter().find(|row| row.name == name).and_then(Row::ratio);
    let verdicts = measures::hold_all(&claims.hold, results, "", ratio)?;
    let mut bounds_report = verdicts.others.clone();
    for (world, point) in worlds.iter().zip(both).filter(|(_, point)| point.finished() < point.runs()) {
        bounds_report.push_str(&format!("{world}: {} of {} runs finished\n", point.finished(), point.runs()));
    }
    if shown.len() < available {
        let more = available - shown.len();
        bounds_report
            .insert_str(0, &format!("… {more} more with --json; --measure or measure.only selects others\n"));
    }
    bounds_report.push_str(&omitted::report(points, shown.iter().map(|row| &*row.name)));
    let notes = notes::of(points);
    bounds_report.push_str(&notes::report(&notes));
    bounds_report.push_str(&overload::report(points));

    if args.json {
        let measures: Vec<Value> = shown.iter().map(|row| row.json(worlds)).collect();
        let report = json!({
            "lab": subject.name(),
            "worlds": worlds,
            "seed": seed,
            "runs": runs,
            "timeout_factor": points.study.timeout_factor(),
            "finished": both.map(Point::finished),
            "held": verdicts.held(),
            "measures": measures,
            "overloaded": both.map(Point::overloaded),
            "notes": notes::json(&notes),
        });
        show::out(&format!("{report}\n"));
        eprint!("{bounds_report}");
    } else {
        show_table_and_chart(worlds, points, &shown, &bounds_report)?;
    }
    Ok(verdicts)
}

/// Returns the rows of the metrics in `wanted`, or all but the link counters if it is empty. Fails if a metric is
/// not in `known`.
fn select_rows<'a>(rows: &'a [Row], known: &[Measured], wanted: &[String]) -> Result<Vec<&'a Row>> {
    if wanted.is_empty() {
        return Ok(rows.iter().filter(|row| !measures::is_counter(&row.name)).collect());
    }

    let mut selected = Vec::new();
    for name in wanted {
        let measured = measures::find(known, "[measure]", name)?;
        if let Some(row) = rows.iter().find(|row| row.name == measured.name) {
            selected.push(row);
        }
    }
    Ok(selected)
}

/// Removes the details from `rows` that do not fit on a page, and keeps the order of the others.
fn keep_most_important(rows: &mut Vec<&Row>) {
    let mut kept = rows.clone();
    kept.sort_by_key(|row| detail_level(&row.name, rows));
    if let Some(first_removed) = kept.get(MAX_DEFAULT_ROWS) {
        // Half of a level would look like an arbitrary choice.
        let level = detail_level(&first_removed.name, rows).max(Detail::LastOutput);
        kept.retain(|row| detail_level(&row.name, rows) < level);
        kept.truncate(MAX_DEFAULT_ROWS);
    }
    rows.retain(|row| kept.iter().any(|kept| kept.name == row.name));
}

/// How specific a measure is. A comparison drops the later levels first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Detail {
    Summary,
    /// A number in the lab's own outcome.
    Result,
    LastOutput,
    Percentile,
    MessageType,
    Other,
}

fn detail_level(name: &str, rows: &[&Row]) -> Detail {
    let summaries = ["silence", "gap", measures::THROUGHPUT, "failed", "pending", "end", "messages", "bytes"];
    let longest = format!("{} longest", name.trim_end_matches(" p99"));
    if is_partial(name) || name.ends_with(measures::OMITTED) || measures::split_outage(name).is_some() {
        Detail::Other
    } else if summaries.contains(&name) || rows.iter().any(|row| row.name == longest) {
        Detail::Summary
    } else if ["p50", "p90", "p99", "max", " longest"].iter().any(|suffix| name.ends_with(suffix)) {
        Detail::Percentile
    } else if name.starts_with("last ") {
        Detail::LastOutput
    } else if name.ends_with(" messages") {
        Detail::MessageType
    } else if name.contains(" to ") {
        Detail::Other
    } else {
        Detail::Result
    }
}

/// Prints `rows` as a table, followed by `bounds_report`, and writes them as a bar chart.
fn show_table_and_chart(
    worlds: &[String; 2],
    points: &Points<'_>,
    rows: &[&Row],
    bounds_report: &str,
) -> Result<()> {
    let &Study { workspace, subject, runs, seed, .. } = points.study;
    let runs = match runs {
        1 => String::new(),
        runs => format!(", medians of {runs} runs with {}", points.study.spread_name()),
    };
    let [predicts, measures] = worlds;
    let factor = points.study.timeout_factor_text();
    let title =
        format!("{}, seed {seed}{factor}{runs}: {predicts} predicts, {measures} measures", subject.label());
    let mut table =
        table::with_header(&["measure", &format!(">{predicts}"), &format!(">{measures}"), ">ratio"]);
    for row in rows {
        table.add_row([row.name.clone()].into_iter().chain(row.shown()));
    }
    show::out(&format!("\n{title}\n\n{}{bounds_report}", table::text(&table)));

    let picture =
        workspace.root.join(run::path(subject, &predicts.as_str().into(), Some(measures), seed, "svg"));
    let mut caption = omitted::sentences(points, rows.iter().map(|row| &*row.name));
    caption.extend(overload::caption(points));
    caption.extend(notes::caption(&notes::of(points)));
    files::write(&picture, svg(&title, worlds, rows, &style::wrapped(&caption)))?;
    show::out(&format!("\nchart: {}\n", workspace.shown(&picture)));
    Ok(())
}

/// Draws a bar chart with two bars per measure, scaled so that the longer bar fills the width. The lines of
/// `caption` are shown below the bars.
fn svg(title: &str, worlds: &[String; 2], rows: &[&Row], caption: &[String]) -> String {
    const WIDTH: u64 = 400;
    const LINE_HEIGHT: usize = 18;
    let title = escape_html(title);
    let caption_y = 70 + rows.len() * 40;
    let height = caption_y + caption.len() * LINE_HEIGHT;
    let mut bars = String::new();
    for (position, row) in rows.iter().enumerate() {
        let y = 60 + position * 40;
        let max = row.numbers().iter().flatten().max().copied().unwrap_or(0).max(1);
        let [predicted, measured, ratio] = row.shown();
        bars.push_str(&format!(
            "<text x=\"290\" y=\"{}\" text-anchor=\"end\">{}</text>\n",
            y + 17,
            escape_html(&row.name)
        ));
        let bar_labels = [predicted, format!("{measured}  ({ratio})")];
        for (world_index, (number, text)) in row.numbers().iter().zip(bar_labels).enumerate() {
            let width = u128::from(number.unwrap_or(0)) * u128::from(WIDTH) / u128::from(max);
            let y = y + world_index * 14;
            bars.push_str(&format!(
                "<rect class=\"w{world_index}\" x=\"300\" y=\"{y}\" width=\"{width}\" height=\"12\"/><text x=\"{}\" y=\"{}\">{text}</text>\n",
                306 + width,
                y + 10
            ));
        }
    }
    for (position, line) in caption.iter().enumerate() {
        let y = caption_y + position * LINE_HEIGHT;
        bars.push_str(&format!("<text x=\"10\" y=\"{y}\">{}</text>\n", escape_html(line)));
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"960\" height=\"{height}\">\n\
         <style>svg{{background:#fff;font:12px sans-serif}}.w0{{fill:#357}}.w1{{fill:#ea6}}</style>\n\
         <text x=\"10\" y=\"20\" font-weight=\"bold\">{title}</text>\n\
         <rect class=\"w0\" x=\"10\" y=\"32\" width=\"12\" height=\"12\"/><text x=\"26\" y=\"42\">{}</text>\n\
         <rect class=\"w1\" x=\"110\" y=\"32\" width=\"12\" height=\"12\"/><text x=\"126\" y=\"42\">{}</text>\n\
         {bars}</svg>\n",
        worlds[0], worlds[1]
    )
}
