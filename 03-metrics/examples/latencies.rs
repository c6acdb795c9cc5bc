//! Records 100 latencies in a file, which needs Parts A to C. With the arguments `URL ORG BUCKET`, and any token in
//! `INFLUX_TOKEN`, it writes to a database instead, which also needs Part E.
//!
//! ```console
//! $ cargo run -p lab-metrics --example latencies -- latencies.lp
//! 100 points written, 0 dropped
//! ```

use anyhow::{Error, Result, bail, ensure};
use metrics::influx::sink::{InfluxOptions, InfluxSink};
use metrics::influx::{address::Target, token::Token};
use metrics::{FileSink, Options, Point, Recorder};
use tokio::time::{Duration, Instant, sleep};

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (recorder, drain) = match &arguments[..] {
        [path] if !path.contains("://") => Recorder::start(FileSink::append(path)?, Options::default()),
        [url, org, bucket] => {
            let token = Token::new(&std::env::var("INFLUX_TOKEN").unwrap_or_default()).map_err(Error::msg)?;
            let target = Target { address: url.parse()?, org: org.clone(), bucket: bucket.clone(), token };
            let sink = InfluxSink::start(target, InfluxOptions::new("latencies.spool"))?;
            Recorder::start(sink, Options::default())
        }
        _ => bail!("usage: latencies FILE, or latencies URL ORG BUCKET"),
    };

    for _ in 0..100 {
        let start = Instant::now();
        sleep(Duration::from_millis(2)).await;
        let latency_ns = i64::try_from(start.elapsed().as_nanos())?;
        // Recording never blocks, so a slow disk or database does not distort the next measurement.
        recorder.point(Point::new("operation").tag("name", "sleep").field("latency_ns", latency_ns));
    }

    // A database may need 20 s to persist a point. With a shorter timeout, the next run would send it again.
    let summary = drain.finish(Duration::from_mins(1));
    ensure!(summary.is_complete(), "{summary}");
    println!("{summary}");
    Ok(())
}
