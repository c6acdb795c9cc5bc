//! Options that several programs share: files and databases for points.

use super::terminal::ends;
use anyhow::{Context, Result, bail};
use clap::Args;
use metrics::influx::address::{Address, Target};
use metrics::influx::sink::{InfluxOptions, InfluxSink, Watch};
use metrics::influx::spool::Spool;
use metrics::influx::token::Token;
use metrics::{Drain, FileSink, Options, Point, Recorder};
use simnet::delay::Micros;
use simnet::local::stop::Stop;
use simnet::text::{self, quoted, say, warn};
use std::path::PathBuf;

/// The most points that may wait in memory: the queue has its room from the beginning.
const MOST_CAPACITY: i64 = 1 << 22;

/// The bucket where none is named.
const BUCKET: &str = "metrics";

/// A database.
#[derive(Args)]
// No `Debug`: it would show the token.
pub struct Database {
    /// The database: http://HOST:PORT. TLS is not spoken. A command that needs one takes INFLUX_HOST where this is absent.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The organisation. InfluxDB 2 wants one, VictoriaMetrics has none.
    #[arg(long, env = "INFLUX_ORG", default_value = "")]
    org: String,
    /// The bucket [default: INFLUX_BUCKET_NAME, else INFLUX_BUCKET, else metrics]
    #[arg(long)]
    bucket: Option<String>,
    /// The token. Others on this machine can see it in the list of processes: better --token-file, or INFLUX_TOKEN, which counts where neither is given.
    #[arg(long)]
    token: Option<String>,
    /// A file with the token.
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    token_file: Option<PathBuf>,
}

impl Database {
    /// The database that --url names, if it is given. InfluxDB's own command has its address in INFLUX_HOST: that alone asks for no points there.
    pub fn target(&self) -> Result<Option<Target>> {
        self.url.as_deref().map(|url| self.at(url)).transpose()
    }

    fn at(&self, url: &str) -> Result<Target> {
        let address: Address = url.parse()?;
        let token = match (&self.token, &self.token_file) {
            (Some(token), _) => token.clone(),
            (None, Some(path)) => text::read(path).context("the token file")?.trim().to_string(),
            (None, None) => variable("INFLUX_TOKEN").unwrap_or_default(),
        };
        let (token, bucket) = (Token::new(&token).map_err(anyhow::Error::msg)?, self.bucket());
        if bucket.is_empty() {
            bail!("the bucket must have a name, got an empty one: name it with --bucket");
        }
        Ok(Target { address, org: self.org.clone(), bucket, token })
    }

    /// The bucket: a flag counts more than a variable.
    fn bucket(&self) -> String {
        let variables = || variable("INFLUX_BUCKET_NAME").or_else(|| variable("INFLUX_BUCKET"));
        self.bucket.clone().or_else(variables).unwrap_or_else(|| BUCKET.to_string())
    }

    /// The options that name this database again, in a command to be pasted. They never contain the token: it is in the environment, or in a file.
    fn again(&self) -> String {
        let (url, bucket) = (self.url.as_deref().unwrap_or_default(), self.bucket());
        let mut options = unusual(&[("url", url, ""), ("org", &self.org, ""), ("bucket", &bucket, BUCKET)]);
        match (&self.token, &self.token_file) {
            (_, Some(file)) => options.push_str(&format!(" --token-file {}", quoted(file))),
            (Some(token), _) if std::env::var("INFLUX_TOKEN").as_ref() != Ok(token) => {
                options.push_str(" --token-file TOKEN_FILE");
            }
            _ => {}
        }
        options
    }

    /// The database, which --url or INFLUX_HOST must name.
    pub fn needed(&self) -> Result<Target> {
        let missing = "no database is named; say where it is with --url http://HOST:PORT, or INFLUX_HOST";
        self.at(&self.url().context(missing)?)
    }

    /// The address of a database that a command needs.
    pub fn url(&self) -> Option<String> {
        self.url.clone().or_else(|| variable("INFLUX_HOST"))
    }
}

/// Those of these options, `(name, value, usual value)`, that have another value than usual, for a command to be pasted.
fn unusual(options: &[(&str, &str, &str)]) -> String {
    let unusual = options.iter().filter(|(_, value, usual)| value != usual);
    unusual.map(|(name, value, _)| format!(" --{name} {}", quoted(value))).collect()
}

/// A variable of the environment, unless it is empty.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// How points are sent to a database.
#[derive(Args)]
pub struct Sending {
    /// Compress the requests.
    #[arg(long)]
    gzip: bool,
    /// The most lines of a batch.
    #[arg(long, default_value_t = 5000)]
    batch: usize,
    /// How long one request may take.
    #[arg(long, default_value = "10s")]
    request: Micros,
    /// How long the server may hold acknowledged points in memory only. Lines are kept as long, to be sent again when it was killed, and the end
    /// waits as long. VictoriaMetrics needs up to 13 s. InfluxDB writes first: 0s.
    #[arg(long, default_value = "20s")]
    settle: Micros,
    /// The longest pause between two tries.
    #[arg(long, default_value = "30s")]
    pause: Micros,
}

impl Sending {
    /// The options that differ from the usual ones, in a command to be pasted.
    fn again(&self) -> String {
        let options = unusual(&[
            ("batch", &self.batch.to_string(), "5000"),
            ("request", &self.request.to_string(), "10s"),
            ("settle", &self.settle.to_string(), "20s"),
            ("pause", &self.pause.to_string(), "30s"),
        ]);
        if self.gzip { format!(" --gzip{options}") } else { options }
    }

    /// The options of a sink with this spool.
    pub fn options(&self, spool: PathBuf) -> InfluxOptions {
        let mut options =
            InfluxOptions { patience: self.request.into(), gzip: self.gzip, ..InfluxOptions::new(spool) };
        options.bounds.most_lines = self.batch.max(1);
        options.bounds.settle_us = self.settle.0;
        options.bounds.most_pause_us = self.pause.0.max(1);
        options.bounds.first_pause_us = options.bounds.first_pause_us.min(options.bounds.most_pause_us);
        options
    }
}

/// The sinks for points: a file, a database, or both.
#[derive(Args)]
pub struct Sinks {
    /// Write points to this file. Its old content is deleted, unless --append is given.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Go on at the end of --file.
    #[arg(long, requires = "file")]
    append: bool,
    #[command(flatten)]
    database: Database,
    /// Where lines wait for the database; without it publish.spool or subscribe.spool. Each program needs one of its own.
    #[arg(long, value_name = "FILE")]
    spool: Option<PathBuf>,
    #[command(flatten)]
    sending: Sending,
    /// How many points may wait in memory; further ones are dropped, and counted.
    #[arg(long, default_value_t = 65_536, value_parser = clap::value_parser!(u32).range(1..=MOST_CAPACITY))]
    capacity: u32,
    /// How long the end may take. Points that the database has not taken and settled by then stay in the spool.
    #[arg(long, default_value = "60s")]
    finish: Micros,
}

/// A recorder for each sink.
pub struct Recorders {
    recorders: Vec<Recording>,
    finish: Micros,
}

struct Recording {
    name: String,
    recorder: Recorder,
    drain: Drain,
    /// For a database: its sink, and the command that sends the points it leaves.
    database: Option<(Watch, String)>,
}

impl Sinks {
    fn spool(&self, program: &str) -> PathBuf {
        self.spool.clone().unwrap_or_else(|| format!("{program}.spool").into())
    }

    /// Finds errors before anything else begins. It changes no existing file.
    pub fn check(&self, program: &str) -> Result<()> {
        if let Some(path) = &self.file {
            FileSink::check(path)?;
        }
        if self.database.target()?.is_some() {
            let spool = self.spool(program);
            let other = || format!("could not use the spool {}; name another with --spool", spool.display());
            FileSink::check(&spool).with_context(other)?;
            if !Spool::is_one(&spool) {
                bail!(
                    "{} has lines and is no spool; name another with --spool, or send its lines by `metrics send`",
                    spool.display()
                );
            }
        }
        Ok(())
    }

    /// Starts recording. The old content of the file is deleted, unless it is appended to.
    pub fn start(&self, program: &str) -> Result<Recorders> {
        let options = Options { capacity: self.capacity as usize, ..Options::default() };
        let mut recorders = Vec::new();
        if let Some(path) = &self.file {
            let sink = if self.append { FileSink::append(path)? } else { FileSink::create(path)? };
            let (name, cut) = (path.display().to_string(), sink.cut());
            if cut > 0 {
                warn(format_args!("{name}: a torn last line of {cut} bytes was cut off"));
            }
            let (recorder, drain) = Recorder::start(sink, options);
            recorders.push(Recording { name, recorder, drain, database: None });
        }
        if let Some(target) = self.database.target()? {
            let (name, spool) = (target.address.to_string(), self.spool(program));
            let sink = InfluxSink::start(target, self.sending.options(spool.clone()))?;
            let earlier = sink.earlier();
            if earlier > 0 {
                warn(format_args!(
                    "{}: {earlier} lines of an earlier program are sent first",
                    spool.display()
                ));
            }
            let (database, sending) = (self.database.again(), self.sending.again());
            let next = format!("metrics send {}{database}{sending}", quoted(&spool));
            let database = Some((sink.watch(), next));
            let (recorder, drain) = Recorder::start(sink, options);
            recorders.push(Recording { name, recorder, drain, database });
        }
        Ok(Recorders { recorders, finish: self.finish })
    }
}

impl Recorders {
    /// Records a point in each recorder.
    pub fn point(&self, point: &Point) {
        for recording in &self.recorders {
            recording.recorder.point(point.clone());
        }
    }

    /// A latency in each recorder.
    pub fn latency(&self, name: &str, tags: &[(&str, &str)]) -> Result<Vec<metrics::Latency>> {
        self.recorders.iter().map(|recording| Ok(recording.recorder.latency(name, tags)?)).collect()
    }

    /// Ends, and reports what became of the points. Returns whether all have reached their destinations.
    pub async fn finish(self, stop: &mut Stop) -> Result<bool> {
        let (mut complete, bound) = (true, self.finish.into());
        for Recording { name, drain, database, .. } in self.recorders {
            let sink = database.as_ref().map(|(sink, _)| sink);
            let summary = ends(&name, sink, stop, move || drain.finish(bound)).await?;
            complete &= summary.is_complete();
            say(format_args!("{name}: {summary}"));
            if let Some((_, next)) = database.filter(|_| summary.spooled > 0) {
                say(format_args!("next: {next}"));
            }
        }
        Ok(complete)
    }
}
