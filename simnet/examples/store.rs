//! A key-value store on axum, with 3 clients. As a program it uses real sockets and files, and its tests run
//! the same code in the simulation.
//!
//! ```text
//! cargo run -p simnet --features axum --example store
//! cargo test -p simnet --features axum --example store
//! ```

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::middleware::map_response;
use axum::{Router, routing};
use simnet::linearizability::{RegisterOp, RegisterRet};
use simnet::program;
#[cfg(test)]
use simnet::tokio;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::fs::{File, OpenOptions};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::{Duration, sleep, timeout};

/// The current value of each key, and the write-ahead log from which the values are recovered.
struct Store {
    numbers: BTreeMap<String, u64>,
    log: File,
    syncs: bool,
}

/// Parses a line of the log into a key and its value.
fn parse_log_line(line: &str) -> Option<(String, u64)> {
    let (name, number) = line.split_once(' ')?;
    Some((name.to_owned(), number.parse().ok()?))
}

async fn serve(listener: TcpListener, path: String, syncs: bool) -> io::Result<()> {
    let mut log = OpenOptions::new().read(true).append(true).create(true).open(path).await?;
    let mut text = String::new();
    log.read_to_string(&mut text).await?;
    // Discard the last line if a crash left it incomplete.
    text.truncate(text.rfind('\n').map_or(0, |end| end + 1));
    log.set_len(text.len() as u64).await?;
    let store = Store { numbers: text.lines().filter_map(parse_log_line).collect(), log, syncs };

    let routes = Router::new()
        .route("/{name}", routing::get(read).put(write))
        .layer(map_response(async |response| program::with_fixed_date(response)))
        .with_state(Arc::new(Mutex::new(store)));
    axum::serve(listener, routes).await
}

async fn read(State(store): State<Arc<Mutex<Store>>>, Path(name): Path<String>) -> String {
    store.lock().await.numbers.get(&name).copied().unwrap_or(0).to_string()
}

async fn write(
    State(store): State<Arc<Mutex<Store>>>,
    Path(name): Path<String>,
    text: String,
) -> Result<(), StatusCode> {
    let number = text.parse().map_err(|_| StatusCode::BAD_REQUEST)?;
    let mut store = store.lock().await;
    store
        .log
        .write_all(format!("{name} {number}\n").as_bytes())
        .await
        .map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    if store.syncs {
        store.log.sync_all().await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    }
    store.numbers.insert(name, number);
    Ok(())
}

/// Alternates between writes and reads, recording each for the linearizability checker. No two clients write
/// the same value.
async fn client(server: String, me: u64) {
    for number in (1..=6).map(|round| 10 * round + me) {
        let written = request(&server, "PUT", number.to_string());
        let _ = program::call(RegisterOp::Write(number), async {
            written.await.map(|_| RegisterRet::<u64>::Written)
        })
        .await;
        sleep(Duration::from_millis(20 * me)).await;
        let read = async {
            request(&server, "GET", String::new())
                .await?
                .parse::<u64>()
                .map(RegisterRet::Value)
                .map_err(io::Error::other)
        };
        let _ = program::call(RegisterOp::<u64>::Read, read).await;
    }
}

async fn request(server: &str, method: &str, body: String) -> io::Result<String> {
    let headers = format!(
        "{method} /x HTTP/1.1\r\nhost: {server}\r\nconnection: close\r\ncontent-length: {}\r\n",
        body.len()
    );
    let mut answer = String::new();
    timeout(Duration::from_secs(1), async {
        let mut stream = TcpStream::connect(server).await?;
        stream.write_all(format!("{headers}\r\n{body}").as_bytes()).await?;
        stream.read_to_string(&mut answer).await
    })
    .await??;
    let (headers, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
    if headers.starts_with("HTTP/1.1 200") { Ok(body.to_owned()) } else { Err(io::Error::other(headers)) }
}

#[tokio::main]
async fn main() -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let server = listener.local_addr()?.to_string();
    let log =
        std::env::temp_dir().join(format!("store-{}.log", std::process::id())).to_string_lossy().into_owned();
    tokio::spawn(serve(listener, log.clone(), true));
    tokio::join!(client(server.clone(), 1), client(server.clone(), 2), client(server.clone(), 3));
    println!("x is {}; its log is {log}", request(&server, "GET", String::new()).await?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet::linearizability::{Register, check};
    use simnet::program::{Program, Programs};
    use simnet::{Campaign, Sim, Trial, this_test};

    /// Runs the server and 3 clients through 2 seconds of faults, and checks that the history is
    /// linearizable.
    fn storm(trial: &Trial, syncs: bool) -> Sim<Program> {
        let mut programs = Programs::new();
        programs.node("server", move || async move {
            serve(TcpListener::bind("0.0.0.0:80").await?, "store.log".to_owned(), syncs).await
        });
        for me in 1..=3 {
            programs.node(format!("c{me}"), move || client("server:80".to_owned(), me));
        }
        let mut sim = programs.in_a_storm(Duration::from_secs(2), trial);
        sim.run_for(Duration::from_secs(10));
        let verdict = check(&Register::new(0_u64), &program::history(&sim), 100_000);
        sim.conclude(verdict.judge("the store is linearizable", "one order of all reads and writes"));
        sim
    }

    #[test]
    fn the_store_is_linearizable_under_random_faults() {
        Campaign::new(this_test!()).seeds(2_000).run(|trial| storm(trial, true));
    }

    #[test]
    fn a_missing_sync_is_detected() {
        let found = std::panic::catch_unwind(|| Campaign::new(this_test!()).run(|trial| storm(trial, false)));
        let report = found.expect_err("a crash should lose a write").downcast::<String>().expect("a report");
        assert!(report.contains("rule broken: the store is linearizable"), "{report}");
        assert!(report.contains("\n  page: "), "{report}");
    }
}
