//! `metrics serve-check`: checks a database's address, token, bucket and clock. Provided code.

use super::options::Database;
use super::terminal::status_of;
use anyhow::Result;
use clap::Args;
use metrics::influx::check::check;
use simnet::delay::Micros;
use simnet::text::print_line;
use std::process::ExitCode;

/// The arguments of `metrics serve-check`.
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    database: Database,
    /// The timeout of each request.
    #[arg(long, default_value = "5s")]
    timeout: Micros,
}

/// Prints one line per check. The exit status is 1 if any check fails.
pub fn serve_check(arguments: &Arguments) -> Result<ExitCode> {
    let target = arguments.database.required()?;
    let findings = check(&target, arguments.timeout.into());
    for finding in &findings {
        let word = if finding.wrong { "WRONG" } else { "ok" };
        print_line(format_args!("{:<8} {word:<6} {}", finding.what, finding.says));
    }
    Ok(status_of(findings.iter().all(|finding| !finding.wrong)))
}
