//! Receives from a multicast group, or sends its further arguments to it. Start any number of receivers first. It needs
//! Parts A to E. `lo` is Linux's loopback interface; name another one, such as `eth0` or `en0`, to reach other machines.
//!
//! ```console
//! receiver$ cargo run -p lab-mcast --example group -- "epgm://lo;239.192.1.1:5555"
//! joined
//! $ cargo run -p lab-mcast --example group -- "epgm://lo;239.192.1.1:5555" hello world
//! receiver:
//! hello
//! world
//! ```

use anyhow::{Result, bail};
use mcast::group::{Group, GroupError};
use mcast::socket::Role;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [] => bail!("usage: group ENDPOINT [MESSAGE...]"),
        [endpoint] => {
            let mut group = Group::open(Role::Receiver, endpoint)?;
            println!("joined");
            loop {
                match group.recv().await {
                    Ok(parts) => println!("{}", String::from_utf8_lossy(&parts[0].0)),
                    // A source waits for no receiver, so a loss can become unrecoverable. Later messages still arrive.
                    Err(GroupError::Lost(warning)) => eprintln!("{warning}"),
                    Err(error) => return Err(error.into()),
                }
            }
        }
        [endpoint, messages @ ..] => {
            let mut group = Group::open(Role::Source, endpoint)?;
            for message in messages {
                group.send(message.as_str()).await?;
            }
            // Nothing is acknowledged, so stay for a moment in case a receiver requests a repair.
            Ok(group.finish(Duration::from_secs(1)).await?)
        }
    }
}
