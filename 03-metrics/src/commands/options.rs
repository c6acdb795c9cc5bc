//! Flags that several subcommands share: the files and databases that points are written to. Provided code.

use super::terminal::shut_down;
use anyhow::{Context, Result, bail};
use clap::Args;
use metrics::influx::address::{Address, Target};
use metrics::influx::sink::{InfluxOptions, InfluxSink, Watch};
use metrics::influx::spool::Spool;
use metrics::influx::token::Token;
use metrics::{Drain, FileSink, Options, Point, Recorder, Unstarted};
use simnet::delay::Micros;
use simnet::local::stop::Stop;
use simnet::text::{self, print_line, quoted, warn};
use std::path::{Path, PathBuf};
use std::sync::Once;

/// The upper limit of `--capacity`. The queue allocates all of its slots at startup.
const MAX_CAPACITY: i64 = 1 << 22;
const DEFAULT_CAPACITY: u32 = 65_536;
const DEFAULT_FINISH_TIMEOUT: Micros = Micros(60_000_000);

/// The bucket to use if neither a flag nor an environment variable names one.
const DEFAULT_BUCKET: &str = "metrics";

/// The flags that identify a database.
#[derive(Args, Clone)]
// No `Debug`: it would show the token.
pub struct Database {
    /// The database address, http://HOST:PORT (TLS is not supported). Commands that require a database
    /// default to INFLUX_HOST.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The organization. InfluxDB 2 requires one; VictoriaMetrics has none.
    #[arg(long, env = "INFLUX_ORG", default_value = "")]
    org: String,
    /// The bucket [default: INFLUX_BUCKET_NAME, else INFLUX_BUCKET, else metrics]
    #[arg(long)]
    bucket: Option<String>,
    /// The API token, or USER:PASSWORD for a server with a password [default: INFLUX_TOKEN]. Other users can
    /// see it in the process list, so prefer --token-file or the variable.
    #[arg(long)]
    token: Option<String>,
    /// Read the API token from this file.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
}

impl Database {
    /// Returns the database named by `--url`, if any. `INFLUX_HOST` is ignored here: it may be set for
    /// InfluxDB's own CLI, and must not make a publisher or subscriber write points.
    pub fn target(&self) -> Result<Option<Target>> {
        self.url.as_deref().map(|url| self.at(url)).transpose()
    }

    fn at(&self, url: &str) -> Result<Target> {
        let address: Address = url.parse()?;
        let token = match (&self.token, &self.token_file) {
            (Some(token), None) => token.clone(),
            (token, Some(path)) => {
                static WARNING: Once = Once::new();
                if token.is_some() {
                    WARNING.call_once(|| warn("warning: ignoring --token, because there is a --token-file"));
                }
                text::read(path).context("could not read the token file")?.trim().to_string()
            }
            (None, None) => env_var("INFLUX_TOKEN").unwrap_or_default(),
        };
        let token = Token::new(&token).map_err(anyhow::Error::msg)?;
        let bucket = self.bucket();
        if bucket.is_empty() {
            bail!("the bucket name is empty; next: pass a name with --bucket");
        }
        Ok(Target { address, org: self.org.clone(), bucket, token })
    }

    /// Returns the names of the flags that the command line sets.
    pub fn given_flags(&self) -> Vec<&'static str> {
        let flags = [
            ("--url", self.url.is_some()),
            ("--org", self.org != env_var("INFLUX_ORG").unwrap_or_default()),
            ("--bucket", self.bucket.is_some()),
            ("--token", self.token.is_some()),
            ("--token-file", self.token_file.is_some()),
        ];
        flags.into_iter().filter(|(_, is_given)| *is_given).map(|(name, _)| name).collect()
    }

    /// Returns the bucket name. The flag takes precedence over the environment.
    fn bucket(&self) -> String {
        if let Some(bucket) = &self.bucket {
            return bucket.clone();
        }
        ["INFLUX_BUCKET_NAME", "INFLUX_BUCKET"]
            .into_iter()
            .find_map(env_var)
            .unwrap_or_else(|| DEFAULT_BUCKET.to_string())
    }

    /// Returns the flags that select this database, for a suggested command. They never contain the token
    /// itself.
    fn to_flags(&self) -> String {
        let url = self.url.as_deref().unwrap_or_default();
        let bucket = self.bucket();
        let mut options = non_default_flags(&[
            ("url", url, ""),
            ("org", &self.org, ""),
            ("bucket", &bucket, DEFAULT_BUCKET),
        ]);
        match (&self.token, &self.token_file) {
            (_, Some(file)) => options.push_str(&format!(" --token-file {}", quoted(file))),
            (Some(token), _) if std::env::var("INFLUX_TOKEN").as_ref() != Ok(token) => {
                options.push_str(" --token-file TOKEN_FILE");
            }
            _ => {}
        }
        options
    }

    /// Returns the database named by `--url` or `INFLUX_HOST`, or an error if neither is set.
    pub fn required(&self) -> Result<Target> {
        let missing = "no database given; next: pass --url http://HOST:PORT, or set INFLUX_HOST";
        self.at(&self.url().context(missing)?)
    }

    /// Returns the address from `--url` or `INFLUX_HOST`.
    pub fn url(&self) -> Option<String> {
        self.url.clone().or_else(|| env_var("INFLUX_HOST"))
    }
}

/// Formats each `(name, value, default)` whose value differs from its default as a shell-quoted flag.
fn non_default_flags(options: &[(&str, &str, &str)]) -> String {
    let changed = options.iter().filter(|(_, value, default)| value != default);
    changed.map(|(name, value, _)| format!(" --{name} {}", quoted(value))).collect()
}

/// Returns an environment variable, treating an empty one as unset.
fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Returns whether two paths resolve to the same existing file.
fn is_same_file(first: &Path, second: &Path) -> bool {
    match (first.canonicalize(), second.canonicalize()) {
        (Ok(first), Ok(second)) => first == second,
        _ => false,
    }
}

/// The flags that control delivery to a database.
#[derive(Args, Clone)]
pub struct Sending {
    /// Compress request bodies with gzip.
    #[arg(long)]
    gzip: bool,
    /// The maximum number of lines per request.
    #[arg(long, default_value_t = 5000)]
    batch: usize,
    /// The timeout of one request.
    #[arg(long, default_value = "10s")]
    request_timeout: Micros,
    /// How long the server may keep acknowledged points only in memory. Lines stay in the spool this long, so
    /// that they can be resent after a server crash, and shutdown waits for them. VictoriaMetrics needs up to
    /// 13s. InfluxDB writes before it acknowledges, so use 0s.
    #[arg(long, default_value = "20s")]
    settle: Micros,
    /// The maximum backoff between two attempts.
    #[arg(long, default_value = "30s")]
    max_backoff: Micros,
}

impl Sending {
    /// Returns the flags that differ from their defaults, for a suggested command.
    fn to_flags(&self) -> String {
        let options = non_default_flags(&[
            ("batch", &self.batch.to_string(), "5000"),
            ("request-timeout", &self.request_timeout.to_string(), "10s"),
            ("settle", &self.settle.to_string(), "20s"),
            ("max-backoff", &self.max_backoff.to_string(), "30s"),
        ]);
        if self.gzip { format!(" --gzip{options}") } else { options }
    }

    /// Returns the options for a database sink that buffers its lines in the file `spool`.
    pub fn options(&self, spool: PathBuf) -> InfluxOptions {
        let mut options = InfluxOptions {
            patience: self.request_timeout.into(),
            gzip: self.gzip,
            ..InfluxOptions::new(spool)
        };
        options.bounds.most_lines = self.batch.max(1);
        options.bounds.settle_us = self.settle.0;
        options.bounds.most_pause_us = self.max_backoff.0.max(1);
        options.bounds.first_pause_us = options.bounds.first_pause_us.min(options.bounds.most_pause_us);
        options
    }
}

/// The sinks for points: a file, a database, or both.
#[derive(Args, Clone)]
pub struct Sinks {
    /// Write points to this file, replacing its contents unless --append is given.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Append to --file instead of replacing it.
    #[arg(long)]
    append: bool,
    #[command(flatten)]
    database: Database,
    /// The file that buffers lines for the database; each running program needs its own [default:
    /// publish.spool or subscribe.spool]
    #[arg(long, value_name = "FILE")]
    spool: Option<PathBuf>,
    #[command(flatten)]
    sending: Sending,
    /// The size of the in-memory queue, in points. When it is full, new points are dropped and counted.
    #[arg(long, default_value_t = DEFAULT_CAPACITY, value_parser = clap::value_parser!(u32).range(1..=MAX_CAPACITY))]
    capacity: u32,
    /// How long to keep delivering at shutdown. Points that have not settled by then stay in the spool.
    #[arg(long, default_value_t = DEFAULT_FINISH_TIMEOUT)]
    finish_timeout: Micros,
}

/// The recorders of [`Sinks`] that are not open yet.
pub struct Queues {
    file: Option<Queue>,
    database: Option<Queue>,
}

struct Queue {
    recorder: Recorder,
    unstarted: Unstarted,
}

impl Queue {
    fn new(options: Options) -> Self {
        let (recorder, unstarted) = Recorder::unstarted(options);
        Queue { recorder, unstarted }
    }
}

impl Queues {
    /// Returns the recorders, which already accept points.
    pub fn recorders(&self) -> Vec<Recorder> {
        self.file.iter().chain(&self.database).map(|queue| queue.recorder.clone()).collect()
    }
}

/// One running recorder for each destination of points (the output file and the database).
pub struct Recorders {
    recorders: Vec<Recording>,
    finish_timeout: Micros,
}

struct Recording {
    name: String,
    recorder: Recorder,
    drain: Drain,
    /// `None` if the sink is a file.
    database: Option<DatabaseOutput>,
}

/// What is needed to shut down a sink that writes to a database.
struct DatabaseOutput {
    sink: Watch,
    /// The shell command that sends any lines that remain in the spool (the file of undelivered lines).
    send_command: String,
}

impl Sinks {
    fn spool(&self, program: &str) -> PathBuf {
        self.spool.clone().unwrap_or_else(|| format!("{program}.spool").into())
    }

    /// Returns whether no point is written anywhere.
    pub fn is_empty(&self) -> bool {
        self.file.is_none() && self.database.url.is_none()
    }

    /// Validates the flags before the run starts, without modifying any existing file.
    pub fn check(&self, program: &str) -> Result<()> {
        if let Some(path) = &self.file {
            FileSink::check(path)?;
        } else if self.append {
            warn("warning: ignoring --append, because there is no --file");
        }

        if self.database.target()?.is_some() {
            let spool = self.spool(program);
            let context_message =
                || format!("could not use the spool {}; next: choose another with --spool", spool.display());
            FileSink::check(&spool).with_context(context_message)?;
            if self.file.as_ref().is_some_and(|file| is_same_file(file, &spool)) {
                bail!("{} is both --file and the spool; next: choose another with --spool", spool.display());
            }
            if !Spool::is_one(&spool) {
                bail!(
                    "{} contains lines but is not a spool; next: choose another with --spool, or upload it with `metrics send`",
                    spool.display()
                );
            }
        } else {
            let has_database_flags = !self.database.given_flags().is_empty() || self.spool.is_some();
            if has_database_flags || !self.sending.to_flags().is_empty() {
                bail!(
                    "the database flags need --url, without which no database gets the points; next: pass --url http://HOST:PORT, or omit them"
                );
            }
            let has_recorder_flags =
                self.capacity != DEFAULT_CAPACITY || self.finish_timeout != DEFAULT_FINISH_TIMEOUT;
            if self.file.is_none() && has_recorder_flags {
                warn(
                    "warning: ignoring --capacity and --finish-timeout, because there is no --file or --url",
                );
            }
        }
        Ok(())
    }

    /// Allocates the queue of one recorder per sink, without opening any file.
    pub fn queues(&self) -> Queues {
        let options = Options { capacity: self.capacity as usize, ..Options::default() };
        let mut queues = Queues { file: None, database: None };
        if self.file.is_some() {
            queues.file = Some(Queue::new(options));
        }
        if self.database.url.is_some() {
            queues.database = Some(Queue::new(options));
        }
        queues
    }

    /// Opens the sinks, and starts to empty the `queues` into them. The output file is truncated unless `--append` is
    /// given.
    pub fn start(&self, program: &str, queues: Queues) -> Result<Recorders> {
        let mut recorders = Vec::new();
        if let (Some(path), Some(Queue { recorder, unstarted })) = (&self.file, queues.file) {
            let sink = if self.append { FileSink::append(path)? } else { FileSink::create(path)? };
            let name = path.display().to_string();
            let cut = sink.cut();
            if cut > 0 {
                warn(format_args!("{name}: removed a torn last line of {cut} bytes"));
            }
            let drain = unstarted.start(sink);
            recorders.push(Recording { name, recorder, drain, database: None });
        }

        if let (Some(target), Some(Queue { recorder, unstarted })) =
            (self.database.target()?, queues.database)
        {
            let name = target.address.to_string();
            let spool = self.spool(program);
            let sink = InfluxSink::start(target, self.sending.options(spool.clone()))?;
            let earlier = sink.earlier();
            if earlier > 0 {
                warn(format_args!(
                    "{}: first sending {earlier} lines left by an earlier run",
                    spool.display()
                ));
            }
            let database_flags = self.database.to_flags();
            let sending_flags = self.sending.to_flags();
            let send_command = format!("metrics send {}{database_flags}{sending_flags}", quoted(&spool));
            let database = Some(DatabaseOutput { sink: sink.watch(), send_command });
            let drain = unstarted.start(sink);
            recorders.push(Recording { name, recorder, drain, database });
        }
        Ok(Recorders { recorders, finish_timeout: self.finish_timeout })
    }
}

impl Recorders {
    /// Records a point in each recorder.
    pub fn point(&self, point: &Point) {
        for recording in &self.recorders {
            recording.recorder.point(point.clone());
        }
    }

    /// Registers a latency meter with each recorder.
    pub fn latency(&self, name: &str, tags: &[(&str, &str)]) -> Result<Vec<metrics::Latency>> {
        self.recorders.iter().map(|recording| Ok(recording.recorder.latency(name, tags)?)).collect()
    }

    /// Shuts the recorders down and prints their summaries. Returns whether every point was written.
    pub async fn finish(self, stop: &mut Stop) -> Result<bool> {
        let mut complete = true;
        let timeout = self.finish_timeout.into();
        for Recording { name, drain, database, .. } in self.recorders {
            let sink = database.as_ref().map(|database| &database.sink);
            let summary = shut_down(&name, sink, stop, move || drain.finish(timeout)).await?;
            complete &= summary.is_complete();
            print_line(format_args!("{name}: {summary}"));
            if let Some(database) = database
                && summary.spooled > 0
            {
                print_line(format_args!("next: {}", database.send_command));
            }
        }
        Ok(complete)
    }
}
