//! Publishes and subscribes, in two terminals. Either side may be restarted. It needs Part E.
//!
//! ```console
//! first$ cargo run -p lab-zmq --example news -- publish 127.0.0.1:5556 sunny
//! second$ cargo run -p lab-zmq --example news -- subscribe 127.0.0.1:5556
//! weather sunny
//! ```

use anyhow::{Result, bail};
use std::time::Duration;
use zmq::joiner::{publisher::Publisher, subscriber::Subscriber};

/// The limit of every wait, and therefore the longest outage that the subscriber survives.
const TIMEOUT: Duration = Duration::from_mins(10);

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [role, address, text] if role == "publish" => {
            let mut publisher = Publisher::bind(address, TIMEOUT).await?;
            loop {
                // The first frame is the topic. New subscribers are admitted during this call, so keep calling it.
                publisher.publish(vec![b"weather".to_vec(), text.clone().into_bytes()]).await?;
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        }
        [role, address] if role == "subscribe" => {
            let mut subscriber = Subscriber::join(address, &["weather".to_string()], TIMEOUT).await?;
            loop {
                // The subscriber reconnects by itself, but misses what is published while it is disconnected.
                let frames = subscriber.recv().await?;
                println!("{}", String::from_utf8_lossy(&frames.join(&b' ')));
            }
        }
        _ => bail!("usage: news publish HOST:PORT TEXT, or news subscribe HOST:PORT"),
    }
}
