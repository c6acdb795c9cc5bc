//! `sockets compare`: which clients a slow one delays.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "slow clients of real servers are threads that sleep, and take real time"
)]

use super::some_time;
use comfy_table::Table;
use simnet::delay::Micros;
use simnet::report::say;
use sockets::client::{Client, ClientError};
use sockets::serve::{Event, Model, Running, Settings};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Barrier};
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub struct Arguments {
    /// How many slow clients come at once.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..=500))]
    clients: u16,
    /// How many requests each makes.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    requests: u32,
    /// How long a client thinks before each request, an hour at most.
    #[arg(long, default_value = "20ms", value_parser = an_hour_at_most)]
    pause: Micros,
}

fn an_hour_at_most(text: &str) -> Result<Micros, String> {
    match some_time(text)? {
        Micros(us) if us > 3_600_000_000 => Err(format!("read `{text}`, expected an hour at most")),
        pause => Ok(pause),
    }
}

/// Compares, and prints a table.
pub fn compare(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let pause = Duration::from(arguments.pause);
    // The time that one client needs alone.
    let alone = pause * arguments.requests;
    say(format_args!(
        "{} clients, each thinks {} before each of {} requests: {} for one alone",
        arguments.clients,
        arguments.pause,
        arguments.requests,
        Micros::from(alone)
    ))?;
    let mut table = Table::new();
    table.load_style(comfy_table::TableStyle::new());
    table.set_header(["model", "all done after", "× one alone", "connections at once"]);
    for model in Model::ALL {
        let (took, at_once) = measure(model, arguments, pause)?;
        let ratio = took.as_micros() * 10 / alone.as_micros().max(1);
        table.add_row([
            model.name().to_string(),
            format!("{} ms", took.as_millis()),
            format!("{}.{}", ratio / 10, ratio % 10),
            at_once.to_string(),
        ]);
    }
    say(table)?;
    Ok(ExitCode::SUCCESS)
}

/// How long the clients take, and the most connections that were open at the server at once.
fn measure(model: Model, arguments: &Arguments, pause: Duration) -> anyhow::Result<(Duration, usize)> {
    let open = Arc::new((AtomicUsize::new(0), AtomicUsize::new(0)));
    let seen = Arc::clone(&open);
    let observer = Arc::new(move |event: Event| match event {
        Event::Accepted(_) => {
            let now = seen.0.fetch_add(1, Ordering::SeqCst) + 1;
            seen.1.fetch_max(now, Ordering::SeqCst);
        }
        Event::Closed(..) => _ = seen.0.fetch_sub(1, Ordering::SeqCst),
        Event::Answered(_) | Event::NotAccepted(_) => {}
    });
    // A client of the iterative server waits for all those before it.
    let patience = pause * arguments.requests * u32::from(arguments.clients) + Duration::from_secs(30);
    let server = Running::start(model, Settings { patience, ..Settings::default() }, observer)?;
    let (address, requests) = (server.address, arguments.requests);
    let go = Arc::new(Barrier::new(usize::from(arguments.clients) + 1));
    let clients: Vec<_> = (0..arguments.clients)
        .map(|_| {
            let go = Arc::clone(&go);
            thread::spawn(move || -> Result<(), ClientError> {
                go.wait();
                let mut client = Client::connect(&address.ip().to_string(), address.port(), patience)?;
                for _ in 0..requests {
                    thread::sleep(pause);
                    client.ask(20)?;
                }
                client.finish()
            })
        })
        .collect();
    go.wait();
    let begun = Instant::now();
    for client in clients {
        client.join().expect("a client does not panic")?;
    }
    Ok((begun.elapsed(), open.1.load(Ordering::SeqCst)))
}
