//! `cargo course run --compare`: one experiment in two worlds, with the predictions of the first beside the measurements of the second.

use crate::measures::{self, UNREACHED};
use crate::study::{Middle, Point, Points, Study};
use crate::workspace::files;
use crate::{run, show, table};
use anyhow::Result;
use serde_json::{Value, json};
use simnet::lab::measure::Unit;

/// A measure in both worlds.
struct Row {
    name: String,
    /// Its medians in the first world and in the second. A world may lack a measure: a message that was never sent.
    middles: [Option<Middle>; 2],
}

impl Row {
    fn numbers(&self) -> [Option<u64>; 2] {
        let reached = |middle: Middle| Some(middle.median).filter(|number| *number != UNREACHED);
        self.middles.map(|middle| middle.and_then(reached))
    }

    /// Hundredths of the second number in the first.
    fn ratio(&self) -> Option<u64> {
        match self.numbers() {
            [Some(0), Some(0)] => Some(100),
            [Some(predicted), Some(measured)] => measured.checked_mul(100)?.checked_div(predicted),
            _ => None,
        }
    }

    /// Both medians, with their spread, and the ratio.
    fn shown(&self) -> [String; 3] {
        let none = || "–".to_owned();
        let [predicted, measured] =
            self.middles.map(|middle| middle.map_or_else(none, |middle| middle.show()));
        [predicted, measured, self.ratio().map_or_else(none, |ratio| Unit::Ratio.show(ratio))]
    }
}

/// Prints the measures of both worlds, and returns whether the bounds of `[hold]` hold.
pub fn report(worlds: &[String; 2], points: &Points<'_>) -> Result<bool> {
    let &Study { args, workspace, lab, runs, seed, claims, .. } = points.study;
    let both = [&points.all[0], &points.all[1]];
    let all = points.measures();
    let row = |name: &String| Row { name: name.clone(), middles: both.map(|point| point.middle(name)) };
    let rows: Vec<Row> = all.iter().map(|one| row(&one.name)).collect();
    let wanted = args.study.measure.as_ref().map_or(&claims.measure.only[..], std::slice::from_ref);
    let shown: Vec<&Row> = if wanted.is_empty() {
        rows.iter().collect()
    } else {
        let names = wanted.iter().map(|name| measures::find(&all, "[measure]", name));
        let names = names.collect::<Result<Vec<_>>>()?;
        names.iter().filter_map(|measured| rows.iter().find(|row| row.name == measured.name)).collect()
    };
    let medians = worlds.iter().zip(both).map(|(world, point)| (format!("{world}: "), point.medians()));
    let ratio = |name: &str| rows.iter().find(|row| row.name == name).and_then(Row::ratio);
    let (held, mut told) = measures::hold_all(&claims.hold, medians, "", ratio)?;
    for (world, point) in worlds.iter().zip(both).filter(|(_, point)| point.finished() < point.runs()) {
        told.push_str(&format!("{world}: {} of {} runs finished\n", point.finished(), point.runs()));
    }
    if args.json {
        let middle = |middle: Option<Middle>| middle.map_or(Value::Null, |middle| middle.json());
        let row = |row: &&Row| {
            let [predicted, measured] = row.middles.map(middle);
            json!({"name": row.name, &worlds[0]: predicted, &worlds[1]: measured, "ratio_percent": row.ratio()})
        };
        let measures: Vec<Value> = shown.iter().map(row).collect();
        let report = json!({"lab": lab.folder.name, "worlds": worlds, "seed": seed, "runs": runs, "finished": both.map(Point::finished), "held": held, "measures": measures});
        show::out(&format!("{report}\n"));
        eprint!("{told}");
        return Ok(held);
    }
    let runs = match runs {
        1 => String::new(),
        runs => format!(", medians of {runs} runs and their middle half"),
    };
    let [predicts, measures] = worlds;
    let title = format!("Lab {}, seed {seed}{runs}: {predicts} predicts, {measures} measures", lab.short());
    let mut table = table::headed(&["measure", &format!(">{predicts}"), &format!(">{measures}"), ">ratio"]);
    for row in &shown {
        table.add_row([row.name.clone()].into_iter().chain(row.shown()));
    }
    show::out(&format!("\n{title}\n\n{}{told}", table::text(&table)));
    let picture = workspace.root.join(run::path(lab, predicts, Some(measures), seed, "svg"));
    files::write(&picture, svg(&title, worlds, &shown))?;
    show::out(&format!("\npicture: {}\n", workspace.shown(&picture)));
    Ok(held)
}

/// Two bars for each measure; the longer one is as wide as there is room.
fn svg(title: &str, worlds: &[String; 2], rows: &[&Row]) -> String {
    const WIDTH: u64 = 400;
    let height = 70 + rows.len() * 40;
    let mut bars = String::new();
    for (place, row) in rows.iter().enumerate() {
        let y = 60 + place * 40;
        let most = row.numbers().iter().flatten().max().copied().unwrap_or(0).max(1);
        let [predicted, measured, ratio] = row.shown();
        bars.push_str(&format!("<text x=\"290\" y=\"{}\" text-anchor=\"end\">{}</text>\n", y + 17, row.name));
        for (end, (number, text)) in
            row.numbers().iter().zip([predicted, format!("{measured}  ({ratio})")]).enumerate()
        {
            let width = u128::from(number.unwrap_or(0)) * u128::from(WIDTH) / u128::from(most);
            let y = y + end * 14;
            bars.push_str(&format!(
                "<rect class=\"w{end}\" x=\"300\" y=\"{y}\" width=\"{width}\" height=\"12\"/><text x=\"{}\" y=\"{}\">{text}</text>\n",
                306 + width,
                y + 10
            ));
        }
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"960\" height=\"{height}\">\n\
         <style>svg{{background:#fff;font:12px sans-serif}}.w0{{fill:#357}}.w1{{fill:#b53}}</style>\n\
         <text x=\"10\" y=\"20\" font-weight=\"bold\">{title}</text>\n\
         <rect class=\"w0\" x=\"10\" y=\"32\" width=\"12\" height=\"12\"/><text x=\"26\" y=\"42\">{}</text>\n\
         <rect class=\"w1\" x=\"110\" y=\"32\" width=\"12\" height=\"12\"/><text x=\"126\" y=\"42\">{}</text>\n{bars}</svg>\n",
        worlds[0], worlds[1]
    )
}
