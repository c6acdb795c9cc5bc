//! Sends requests with retries, to a server that crashes after one reply and restarts. It needs Part D. For a server of
//! your own, start from `src/pirate/server.rs`.
//!
//! ```console
//! server$ cargo run -p lab-zmq -- pirate server --dies-after 1 --returns-after 1500ms
//! listening on tcp://127.0.0.1:5555
//! $ cargo run -p lab-zmq --example request -- 127.0.0.1:5555 wash dry
//! done: wash
//! request 2: no reply to try 1
//! …
//! done: dry
//! ```

use anyhow::{Context, Result};
use std::time::Duration;
use zmq::pirate::client::{Client, Event};

const TRY_TIMEOUT: Duration = Duration::from_secs(1);
/// Together, the tries must outlast a restart of the server.
const MAX_TRIES: u32 = 30;

#[tokio::main]
async fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let address = arguments.next().context("usage: request HOST:PORT TEXT...")?;

    let mut client = Client::new(&address, TRY_TIMEOUT, MAX_TRIES)?;
    for text in arguments {
        // A lost reply looks like a lost request, so the server may execute a request twice.
        let reply = client.ask(&text, report_retry).await?;
        println!("{reply}");
    }
    Ok(())
}

fn report_retry(event: Event) {
    if let Event::Silent(request, attempt) = event {
        eprintln!("request {request}: no reply to try {attempt}");
    }
}
