//! Prints a znode's data whenever it changes, or sets it. It needs Part E, and the server needs Parts A to C.
//!
//! ```console
//! server$ cargo run -p lab-coordination -- serve --data zk-data
//! serving ZooKeeper clients on 127.0.0.1:2181; data is stored in zk-data
//! $ cargo run -p lab-coordination --example watch -- 127.0.0.1:2181 /color red
//! watcher$ cargo run -p lab-coordination --example watch -- 127.0.0.1:2181 /color
//! version 1: red
//! $ cargo run -p lab-coordination --example watch -- 127.0.0.1:2181 /color blue
//! watcher:
//! version 2: blue
//! ```

use anyhow::{Result, bail};
use coordination::front::remote::Remote;
use coordination::recipes::group::follow_data;
use std::time::Duration;

/// The client reconnects by itself, and survives an outage of the server that is shorter than this.
const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
const ANY_VERSION: i32 = -1;

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let (Some(server), Some(path)) = (arguments.next(), arguments.next()) else {
        bail!("usage: watch HOST:PORT PATH [DATA]");
    };
    let mut remote = Remote::connect(&server, SESSION_TIMEOUT, |_| {})?;

    if let Some(data) = arguments.next() {
        remote.ensure(&path)?;
        remote.set(&path, data.as_bytes(), ANY_VERSION)?;
    } else {
        // A watch fires only once, so quick changes may skip a version. The latest one always arrives.
        follow_data(&mut remote, &path, |_, data, version| {
            println!("version {version}: {}", String::from_utf8_lossy(data));
            false // `true` would stop watching.
        })?;
    }
    Ok(())
}
