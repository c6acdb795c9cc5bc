//! A run in a few lines: who led when, which faults came, and how long nobody was answered.

use super::outcome::Outcome;
use super::table;
use crate::lab::Led;
use simnet_core::delay::format_us;
use simnet_core::diagram;
use simnet_core::trace::Trace;

/// A timeline with more lines than this has its beginning and its end.
const LINES: usize = 24;

/// A silence as long as so many usual requests is worth a line.
const USUAL: u64 = 4;

/// The timeline; empty for a run without leaders and faults, whose picture says all.
pub fn timeline(outcome: &Outcome, trace: Option<&Trace>) -> String {
    let times = &outcome.times;
    let leads = |led: &Led| (led.from_us, led.until_us, format!("{} leads, {}", led.node, led.term));
    let mut lines: Vec<(u64, Option<u64>, String)> = times.leaders.iter().map(leads).collect();
    lines.extend(trace.into_iter().flat_map(diagram::faults).map(|(at, what)| (at, None, what)));
    if lines.is_empty() {
        return String::new();
    }
    // While all is well, nobody is answered for about as long as a request takes.
    let usual =
        times.latencies.values().map(|span| span.p50_us).max().unwrap_or_default().saturating_mul(USUAL);
    let silences = times.silences_us.iter().filter(|(from, until)| until - from > usual);
    lines.extend(silences.map(|&(from, until)| {
        (from, Some(until), format!("nobody is answered for {}", format_us(rounded(until - from))))
    }));
    lines.sort_by_key(|(from, ..)| *from);
    let left_out = lines.len().saturating_sub(LINES);
    let mut rows = table::headed(&[">from", ">until", "what happened"]);
    for (place, (from, until, what)) in lines.into_iter().enumerate() {
        if left_out > 0 && place == LINES / 2 {
            rows.add_row([String::new(), String::new(), format!("… {left_out} more …")]);
        }
        if !(LINES / 2..LINES / 2 + left_out).contains(&place) {
            let until = until.map_or_else(String::new, |until| format_us(rounded(until)));
            rows.add_row([format_us(rounded(from)), until, what]);
        }
    }
    format!("\n{}", table::text(&rows))
}

/// Three places or so: nobody reads more in a table.
pub fn rounded(us: u64) -> u64 {
    let step = match us {
        0..10_000 => 10,
        10_000..100_000 => 100,
        100_000..10_000_000 => 1_000,
        _ => 10_000,
    };
    if us < 1_000 { us } else { (us + step / 2) / step * step }
}
