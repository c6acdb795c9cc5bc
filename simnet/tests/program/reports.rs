//! Tests that the failure of an async program shrinks to a scenario, and that its diagram shows the application.

use super::{ms, s};
use simnet::campaign::{TestId, failures_dir};
use simnet::diagram::{Options, render};
use simnet::program::{Program, Programs, output};
use simnet::{Campaign, Fault, Plan, Scenario, Sim, Trial, tokio};
use std::io::Result;
use std::panic::catch_unwind;
use tokio::fs::{self, File};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// A counter that does not detect repeated requests, and does not sync its directory.
async fn server() -> Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        // An error ends only this connection.
        _ = timeout(s(1), serve(stream)).await;
    }
}

async fn serve(mut stream: TcpStream) -> Result<()> {
    stream.read_exact(&mut [0; 6]).await?;
    let stored = fs::read("data/count").await.unwrap_or_default();
    let count = stored.first().unwrap_or(&0) + 1;
    fs::write("data/new", [count]).await?;
    File::open("data/new").await?.sync_all().await?;
    fs::rename("data/new", "data/count").await?;
    stream.write_u8(count).await
}

async fn increment() -> Result<u8> {
    let mut stream = TcpStream::connect("server:7").await?;
    stream.write_all(b"add 1\n").await?;
    stream.read_u8().await
}

fn programs(requests: u8, request_timeout_ms: u64) -> Programs {
    let mut programs = Programs::new();
    programs.node("server", server);
    programs.node("client", move || async move {
        let mut previous = None;
        for _ in 0..requests {
            if let Ok(Ok(count)) = timeout(ms(request_timeout_ms), increment()).await {
                assert!(
                    previous.is_none_or(|previous| count == previous + 1),
                    "a request counts once: got {count}"
                );
                previous = Some(count);
                output(count);
            }
            sleep(ms(50)).await;
        }
    });
    programs
}

fn storm(trial: &Trial) -> Sim<Program> {
    let mut sim = programs(8, 500).in_a_storm(s(2), trial);
    sim.run_for(s(3));
    sim
}

#[test]
fn every_failure_over_tcp_shrinks_to_a_scenario() {
    let id = TestId { lab: "program-reports".into(), test: "counter".into() };
    let failures = Campaign::new(id.clone()).seeds(200).explore(storm).failures;
    assert!(failures.len() >= 8, "only {} storms fail", failures.len());

    let mut without_scenario = Vec::new();
    for failure in &failures[..8] {
        // A campaign tries its saved seed first.
        let saved = failures_dir(&id.lab).join("counter.seeds");
        std::fs::create_dir_all(failures_dir(&id.lab)).unwrap();
        std::fs::write(saved, failure.seed.to_string()).unwrap();
        let panic = catch_unwind(|| Campaign::new(id.clone()).run(storm)).expect_err("the seed fails");
        let report = panic.downcast::<String>().expect("a report");
        match report.lines().find_map(|line| line.strip_prefix("  scenario: ")) {
            Some(path) => {
                let text = std::fs::read_to_string(path).unwrap();
                let rewritten = Scenario::read(&text).unwrap().to_string();
                assert!(text.ends_with(&rewritten), "reading changes the steps:\n{text}\n{rewritten}");
            }
            None => without_scenario.push(failure.seed),
        }
    }
    assert!(without_scenario.is_empty(), "no scenario for the seeds {without_scenario:?}");
}

#[test]
fn a_diagram_shows_payloads_and_file_operations_and_the_trace_has_the_rest() {
    let plan = Plan::new().during(ms(0), ms(500), Fault::Isolate { node: "server".into() });
    let mut sim = super::sim(&programs(1, 5_000)).with_plan(&plan).recording(true);
    sim.run_for(s(5));
    assert_eq!(super::values::<u8>(&sim), [1]);

    let trace = sim.trace("program").expect("the run is recorded");
    let diagram = render(&trace, &Options::default());
    for shown in [
        "add 1",
        "[create data/new]",
        "[write data/new: 1 byte at 0]",
        "[sync data/new]",
        "[rename data/new to data/count]",
    ] {
        assert!(diagram.contains(shown), "no `{shown}` in\n{diagram}");
    }
    for internal in ["SynAck", "Ack", "Resend", "Sleep", "Synced", "log"] {
        assert!(!diagram.contains(internal), "`{internal}` in\n{diagram}");
        assert!(trace.events.iter().any(|event| event.name.as_deref() == Some(internal)), "{internal}");
    }
}
