//! `metrics send`: sends the undelivered lines that an earlier run left in its spool file to a database, or
//! uploads a line protocol file. Provided code.

use super::options::{Database, Sending};
use super::report::left_out as left_out_of;
use super::terminal::{counted, shut_down, status_of};
use anyhow::{Result, bail};
use clap::Args;
use metrics::influx::address::Target;
use metrics::influx::sink::InfluxSink;
use metrics::influx::spool::Spool;
use metrics::influx::upload::Upload;
use metrics::line::Precision;
use serde_json::json;
use simnet::delay::Micros;
use simnet::lab::block_on;
use simnet::local::stop::Stop;
use simnet::text::{print_line, warn};
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `metrics send`.
#[derive(Args)]
pub struct Arguments {
    /// A spool, which is emptied, or a line protocol file, which is left unchanged. FILE is a spool if
    /// FILE.mark exists.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    database: Database,
    #[command(flatten)]
    sending: Sending,
    /// The unit of the timestamps in a line protocol file: s, ms, us or ns. The default is ns, but a file
    /// that then falls in January 1970 is refused.
    #[arg(long)]
    precision: Option<Precision>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// Give up if no further line is sent for this long.
    #[arg(long, default_value = "60s")]
    timeout: Micros,
}

/// Sends the file. The exit status is 1 if any line is unsent, rejected or malformed.
pub fn send(arguments: &Arguments) -> Result<ExitCode> {
    let target = arguments.database.required()?;
    if !arguments.file.is_file() {
        bail!("no such file: {}; next: pass a spool or a line protocol file", arguments.file.display());
    }
    block_on(send_all(arguments, target))
}

/// Reads a line protocol file, and warns about the lines that will be skipped. Returns `None` if the file is
/// instead a spool (the queue of undelivered lines from an earlier run).
fn upload(arguments: &Arguments) -> Result<Option<Upload>> {
    let file = &arguments.file;
    let precision = arguments.precision;
    if Spool::is_used(file) {
        if precision.is_some_and(|precision| precision != Precision::Nanoseconds) {
            warn(format_args!(
                "warning: ignoring --precision, because {} is a spool, whose timestamps are in nanoseconds",
                file.display()
            ));
        }
        return Ok(None);
    }

    let upload = Upload::read(file, precision.unwrap_or_default())?;
    let name = file.display();
    for line in upload.reading.says() {
        warn(format_args!("{name}, {line}"));
    }

    if precision.is_none()
        && let Some((first, last)) = upload.times_ns
        && let Some(meant) = Precision::Nanoseconds.meant(first, last)
    {
        bail!(
            "nothing was sent: read as nanoseconds, the timestamps of {name} are in January 1970; next: pass --precision {meant}, or --precision ns if that is intended"
        );
    }
    if upload.untimed > 0 {
        let points = counted(upload.untimed, "point");
        warn(format_args!("{name}: using the current time for {points} without a timestamp"));
    }
    Ok(Some(upload))
}

async fn send_all(arguments: &Arguments, target: Target) -> Result<ExitCode> {
    let name = target.address.to_string();
    let options = arguments.sending.options(arguments.file.clone());
    let upload = upload(arguments)?;
    let reading = upload.as_ref().map(|upload| upload.reading.clone()).unwrap_or_default();
    let mut stop = Stop::listen()?;
    let mut sink = match upload {
        None => InfluxSink::start(target, options)?,
        Some(upload) => InfluxSink::upload(target, options, upload)?,
    };
    let queued = sink.earlier();

    let watch = sink.watch();
    let timeout = arguments.timeout.into();
    let (sink, delivered) = shut_down(&name, Some(&watch), &mut stop, move || {
        let delivered = sink.close_when_stalled(timeout);
        (sink, delivered)
    })
    .await?;

    let reason = delivered?.reason;
    let left = sink.left()?;
    let rejected = sink.put_aside();
    let skipped = reading.left_out();
    let sent = queued.saturating_sub(left + rejected);
    let all = queued + skipped;
    let rejected_path = format!("{}.rejected", arguments.file.display());

    if arguments.json {
        let file = arguments.file.display().to_string();
        let rejected_file = if rejected > 0 { Some(&rejected_path) } else { None };
        print_line(json!({
            "file": file, "lines": all, "sent": sent, "left": left, "put_aside": rejected,
            "rejected": rejected_file, "bad": reading.bad, "torn": u64::from(reading.torn.is_some()),
            "left_out": left_out_of(&file, &reading).collect::<Vec<_>>(), "reason": reason,
        }));
    } else {
        let rejected_note =
            if rejected > 0 { format!(", {rejected} rejected (see {rejected_path})") } else { String::new() };
        let skipped_note = if skipped > 0 { format!(", {skipped} skipped") } else { String::new() };
        let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
        print_line(format_args!(
            "{sent} of {all} lines sent{rejected_note}{skipped_note}, {left} left{reason}"
        ));
    }
    Ok(stop.status(status_of(left + rejected + skipped == 0)))
}
