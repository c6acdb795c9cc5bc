//! `flatbuf publish`: publishes a series of samples, followed by the END marker. Provided code.

use super::terminal::{PORT, now};
use anyhow::{Result, bail};
use clap::Args;
use flatbuf::proxy::SentAway;
use flatbuf::pubsub::publisher::{Plan, Publisher};
use flatbuf::pubsub::stream::counted;
use flatbuf::sample::{END, Sample};
use simnet::delay::Micros;
use simnet::lab::{block_on, waiting};
use simnet::local::stop::Stop;
use simnet::text::print_line;
use std::cell::Cell;
use std::process::ExitCode;
use zmq::endpoint;

/// The maximum number of elements in a sample's vector, which gives a buffer of 4 MB.
const MAX_VEC_LEN: u32 = 1_000_000;

/// The arguments of `flatbuf publish`.
#[derive(Args)]
pub struct Arguments {
    /// The address to listen on: a host, tcp://HOST:PORT or ipc://PATH. A host name other than localhost
    /// means all interfaces.
    #[arg(long, default_value = "127.0.0.1")]
    host: String,
    /// The port to listen on, if --host is only a host. With 0, the system picks a free port, which the first
    /// line of output shows.
    #[arg(short, long, default_value_t = PORT)]
    port: u16,
    /// The number of samples to publish.
    #[arg(short = 'i', long, default_value_t = 1000)]
    num_iters: u32,
    /// The number of elements in each sample's vector.
    #[arg(short = 'l', long, default_value_t = 5)]
    vec_len: u32,
    /// The pause after each sample.
    #[arg(long, default_value = "50ms")]
    interval: Micros,
    /// The topic name to put in each sample.
    #[arg(short, long, default_value = "DATA")]
    name: String,
    /// Wait for this many subscriptions before publishing.
    #[arg(long, default_value_t = 0)]
    subscribers: usize,
    /// How long to wait for subscribers to connect, or for a slow subscriber to read.
    #[arg(long, default_value = "60s")]
    timeout: Micros,
    /// Do not print a line for each sample.
    #[arg(short, long)]
    quiet: bool,
}

/// Publishes until all samples are sent or the user presses Ctrl-C.
pub fn publish(arguments: &Arguments) -> Result<ExitCode> {
    if arguments.vec_len > MAX_VEC_LEN {
        bail!("invalid --vec-len {}: expected at most {MAX_VEC_LEN}", arguments.vec_len);
    }
    if arguments.num_iters == u32::MAX {
        bail!(
            "invalid --num-iters {}: expected at most {}, because END needs a sequence number too",
            u32::MAX,
            u32::MAX - 1
        );
    }
    if arguments.name == END {
        bail!("invalid --name {END}: this name is reserved for the end-of-stream marker");
    }

    let at = endpoint::from_flags(&arguments.host, arguments.port, PORT)?;
    let plan = Plan {
        samples: arguments.num_iters,
        length: arguments.vec_len,
        name: arguments.name.clone(),
        interval: arguments.interval.into(),
    };
    let mut stop = Stop::listen()?;
    block_on(async {
        let bound = Publisher::bind(&at, arguments.timeout.into()).await;
        let mut publisher =
            bound.map_err(|error| error.with_port_flag(endpoint::port_flag(&arguments.host, "--host")))?;
        print_line(format_args!("listening on {} (XPUB)", publisher.endpoint));

        let samples = Cell::new(0);
        let on_sent = |sample: &Sample| {
            if sample.name != END {
                samples.set(samples.get() + 1);
            }
            if !arguments.quiet {
                print_line(format_args!("{} {}", sample.seq_no, sample.name.escape_debug()));
            }
        };
        let publish = async {
            let subscribers = counted(arguments.subscribers as u64, "subscriber");
            let wait = format!("{subscribers} (--subscribers); next: start `flatbuf subscribe`");
            waiting::explain(wait, publisher.wait_for(arguments.subscribers)).await?;
            publisher.publish(&plan, now, on_sent).await
        };
        let published = tokio::select! {
            published = publish => published,
            // After Ctrl-C, still send END so that subscribers do not wait for more samples.
            () = stop.requested() => publisher.end(samples.get(), now, on_sent).await,
        };

        if let SentAway { count, last: Some(why) } = publisher.sent_away() {
            print_line(format_args!("peers disconnected: {count}; last reason: {why}"));
        }
        published?;
        publisher.close().await?;
        print_line(format_args!("published {} and {END}", counted(samples.get().into(), "sample")));
        Ok(stop.status(ExitCode::SUCCESS))
    })
}
