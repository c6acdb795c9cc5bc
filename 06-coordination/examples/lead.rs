//! Works only while it is the leader. Start several, and then stop the leader or restart the server. It needs Part D,
//! and the server needs Parts A to C. With `--in-memory`, a restarted server could elect a second leader at once.
//!
//! ```console
//! server$ cargo run -p lab-coordination -- serve --data zk-data --debug
//! serving ZooKeeper clients on 127.0.0.1:2181; …
//! first$ cargo run -p lab-coordination --example lead -- 127.0.0.1:2181
//! leading
//! working with the fencing token 3
//! ```

use anyhow::{Context, Result};
use coordination::front::leadership::Leadership;
use coordination::front::remote::Remote;
use std::time::Duration;

/// Another contender takes over this long after the leader's last contact with the server.
const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

#[tokio::main]
async fn main() -> Result<()> {
    let server = std::env::args().nth(1).context("usage: lead HOST:PORT")?;
    let remote = Remote::connect(&server, SESSION_TIMEOUT, |_| {})?;
    let mut leadership = Leadership::contend_until_dropped(remote, "/election")?;

    // The contender outlasts outages and expired sessions. Both methods fail if the server refuses one of its requests.
    let mut ticks = tokio::time::interval(Duration::from_secs(1));
    loop {
        tokio::select! {
            lock = leadership.changed() => match lock? {
                Some(_) => println!("leading"),
                // A leader that is cut off gets here before the server can elect another.
                None => println!("no longer leading"),
            },
            _ = ticks.tick() => {
                // The program could be paused after this check, so a store must still reject writes with an old token.
                if let Some(lock) = leadership.current()? {
                    println!("working with the fencing token {}", lock.token);
                }
            }
        }
    }
}
