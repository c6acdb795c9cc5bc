//! `sockets compare`: measures how long each concurrency model takes to serve slow clients. Provided code.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the slow clients are real threads that sleep"
)]

use super::positive_duration;
use anyhow::Context;
use comfy_table::Table;
use simnet::delay::Micros;
use simnet::report::print_line;
use simnet::text::plural;
use sockets::message::{Reply, Request};
use sockets::serve::{Event, Model, Running, Settings};
use sockets::stream::{read_frame, write_frame};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Barrier};
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub struct Arguments {
    /// The number of concurrent clients.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..=500))]
    clients: u16,
    /// The number of requests per client.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    requests: u32,
    /// How long a client pauses before each request (at most 1 hour).
    #[arg(long, default_value = "20ms", value_parser = parse_pause)]
    pause: Micros,
}

fn parse_pause(text: &str) -> Result<Micros, String> {
    match positive_duration(text)? {
        Micros(us) if us > 3_600_000_000 => Err(format!("the pause must be at most 1 hour, got `{text}`")),
        pause => Ok(pause),
    }
}

/// Measures each model, and prints the results as a table.
pub fn compare(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let pause = Duration::from(arguments.pause);
    // The time that a single client needs if the server never makes it wait.
    let baseline = pause * arguments.requests;
    print_line(format_args!(
        "{}, {} each, {} pause before each request; a single client needs {}",
        plural(arguments.clients, "client"),
        plural(arguments.requests, "request"),
        arguments.pause,
        Micros::from(baseline)
    ))?;
    let mut table = Table::new();
    table.load_style(comfy_table::TableStyle::new());
    table.set_header(["model", "total time", "slowdown", "peak connections"]);
    for model in Model::ALL {
        let (took, peak) = measure(model, arguments, pause)?;
        let slowdown_tenths = took.as_micros() * 10 / baseline.as_micros().max(1);
        table.add_row([
            model.name().to_string(),
            format!("{} ms", took.as_millis()),
            format!("{}.{}", slowdown_tenths / 10, slowdown_tenths % 10),
            peak.to_string(),
        ]);
    }
    print_line(table)?;
    Ok(ExitCode::SUCCESS)
}

/// Counts the connections that are open at a server, and records their peak.
#[derive(Default)]
struct ConnectionCounter {
    open: AtomicUsize,
    peak: AtomicUsize,
}

impl ConnectionCounter {
    fn record(&self, event: &Event) {
        match event {
            Event::Accepted(_) => {
                let open = self.open.fetch_add(1, Ordering::SeqCst) + 1;
                self.peak.fetch_max(open, Ordering::SeqCst);
            }
            Event::Closed(..) => {
                self.open.fetch_sub(1, Ordering::SeqCst);
            }
            Event::Answered(_) | Event::NotAccepted(_) => {}
        }
    }
}

/// Returns the time until all clients have finished, and the peak number of connections open at the server.
fn measure(model: Model, arguments: &Arguments, pause: Duration) -> anyhow::Result<(Duration, usize)> {
    let connections = Arc::new(ConnectionCounter::default());
    let counter = Arc::clone(&connections);
    let observer = Arc::new(move |event: Event| counter.record(&event));
    // In the iterative model, the last client waits for all the others.
    let timeout = pause * arguments.requests * u32::from(arguments.clients) + Duration::from_secs(30);
    let server = Running::start(model, Settings { patience: timeout, ..Settings::default() }, observer)?;

    let address = server.address;
    let requests = arguments.requests;
    // The barrier also counts this thread, so that the measurement starts together with the clients.
    let barrier = Arc::new(Barrier::new(usize::from(arguments.clients) + 1));
    let mut clients = Vec::new();
    for _ in 0..arguments.clients {
        let barrier = Arc::clone(&barrier);
        let client = thread::spawn(move || {
            barrier.wait();
            run_slow_client(address, requests, pause, timeout)
        });
        clients.push(client);
    }

    barrier.wait();
    let started = Instant::now();
    for client in clients {
        let result = client.join().expect("a client does not panic");
        result.with_context(|| format!("a client of the {model} server failed"))?;
    }
    Ok((started.elapsed(), connections.peak.load(Ordering::SeqCst)))
}

/// Sends `requests` requests with a `pause` before each, and then waits for the server to close.
///
/// It does not use `Client`, because that is a task of Part C, and this command is the demo of Part B.
fn run_slow_client(
    address: SocketAddr,
    requests: u32,
    pause: Duration,
    timeout: Duration,
) -> anyhow::Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_nodelay(true)?;
    let limit = Settings::default().longest_frame;

    for _ in 0..requests {
        thread::sleep(pause);
        write_frame(&mut stream, &Request { number: 20 }.to_bytes())?;
        let reply = read_frame(&mut stream, limit).context("could not read a reply")?;
        let payload = reply.context("the server closed the connection instead of replying")?;
        Reply::from_bytes(&payload)?;
    }

    stream.shutdown(Shutdown::Write)?;
    read_frame(&mut stream, limit).context("the server did not close the connection after its last reply")?;
    Ok(())
}
