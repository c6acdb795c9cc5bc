//! `metrics send`: sends the spool of an earlier program, or a file of points.

use super::options::{Database, Sending};
use super::report::left_out as left_out_of;
use super::terminal::{counted, ends, status_of};
use anyhow::{Result, bail};
use clap::Args;
use metrics::Sink;
use metrics::influx::address::Target;
use metrics::influx::sink::InfluxSink;
use metrics::influx::spool::Spool;
use metrics::influx::upload::Upload;
use metrics::line::Precision;
use serde_json::json;
use simnet::delay::Micros;
use simnet::lab::block_on;
use simnet::local::stop::Stop;
use simnet::text::{say, warn};
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `metrics send`.
#[derive(Args)]
pub struct Arguments {
    /// A spool, which is empty afterwards; or a file of points, which stays as it is. A spool has its mark beside it: FILE.mark.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    database: Database,
    #[command(flatten)]
    sending: Sending,
    /// The unit of the times in a file of points: s, ms, us, ns. Without it they are nanoseconds, unless that would be January 1970.
    #[arg(long)]
    precision: Option<Precision>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// How long it may take.
    #[arg(long, default_value = "60s")]
    patience: Micros,
}

/// Sends. Status 1 when a line is left, was put aside, or is no point.
pub fn send(arguments: &Arguments) -> Result<ExitCode> {
    let target = arguments.database.needed()?;
    if !arguments.file.is_file() {
        bail!(
            "there is no file {}; name the spool that a program has left, or a file of points",
            arguments.file.display()
        );
    }
    block_on(send_all(arguments, target))
}

/// Reads a file of points, and reports the lines that are not sent. `None` for the spool of an earlier program.
fn upload(arguments: &Arguments) -> Result<Option<Upload>> {
    let (file, precision) = (&arguments.file, arguments.precision);
    if Spool::is_used(file) {
        if precision.is_some_and(|precision| precision != Precision::Nanoseconds) {
            bail!("{} is a spool, whose times are in nanoseconds; leave --precision out", file.display());
        }
        return Ok(None);
    }
    let upload = Upload::read(file, precision.unwrap_or_default())?;
    let name = file.display();
    upload.reading.says().iter().for_each(|line| warn(format_args!("{name}, {line}")));
    let times = upload.times_ns.filter(|_| precision.is_none());
    if let Some(meant) = times.and_then(|(first, last)| Precision::Nanoseconds.meant(first, last)) {
        bail!(
            "nothing is sent: as nanoseconds the times of {name} are of January 1970; do they count another unit? Then: --precision {meant}; else: --precision ns"
        );
    }
    if upload.untimed > 0 {
        let points = counted(upload.untimed, "point");
        warn(format_args!("{name}: {points} without a time, sent with the time of now"));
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
    let (earlier, watch, patience) = (sink.earlier(), sink.watch(), arguments.patience.into());
    let (sink, delivered) = ends(&name, Some(&watch), &mut stop, move || {
        let delivered = sink.close(patience);
        (sink, delivered)
    })
    .await?;
    let reason = delivered?.reason;
    let (left, aside, left_out) = (sink.left()?, sink.put_aside(), reading.left_out());
    let (sent, all) = (earlier.saturating_sub(left + aside), earlier + left_out);
    let rejected = format!("{}.rejected", arguments.file.display());
    if arguments.json {
        let file = arguments.file.display().to_string();
        say(json!({
            "file": file, "lines": all, "sent": sent, "left": left, "put_aside": aside,
            "rejected": (aside > 0).then_some(&rejected), "bad": reading.bad, "torn": u64::from(reading.torn.is_some()),
            "left_out": left_out_of(&file, &reading).collect::<Vec<_>>(), "reason": reason,
        }));
    } else {
        let put = if aside > 0 { format!(", {aside} put aside in {rejected}") } else { String::new() };
        let out = if left_out > 0 { format!(", {left_out} left out") } else { String::new() };
        let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
        say(format_args!("{sent} of {all} lines sent{put}{out}, {left} left{reason}"));
    }
    Ok(stop.status(status_of(left + aside + left_out == 0)))
}
