//! Sends buffers over ZeroMQ, and reads them in place. It needs Parts B to D. For a schema of your own, pass its bytes to
//! `Publisher::send`, and verify what `Subscriber::recv` returns; the practical shows how to generate its code.
//!
//! ```console
//! $ cargo run -p lab-flatbuf --example in_place -- 127.0.0.1:5557
//! humidity: 1000 numbers, whose sum is 499500
//! END: 0 numbers, whose sum is 0
//! ```

use anyhow::{Context, Result};
use flatbuf::limits::Limits;
use flatbuf::pubsub::publisher::{Plan, Publisher};
use flatbuf::pubsub::subscriber::{Subscriber, Told};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::main]
async fn main() -> Result<()> {
    let address = std::env::args().nth(1).context("usage: in_place HOST:PORT")?;
    let mut publisher = Publisher::bind(&address, TIMEOUT).await?;
    let mut subscriber = Subscriber::connect(&publisher.endpoint, Limits::default(), TIMEOUT).await?;
    // A buffer that is sent before the subscription has arrived would be lost.
    publisher.wait_for(1).await?;

    let now_ns = || metrics::clock::wall::now_ns().unsigned_abs();
    let plan = Plan { samples: 1, length: 1000, name: "humidity".to_string(), interval: Duration::ZERO };
    let (published, received) =
        tokio::join!(publisher.publish(&plan, now_ns, |_| {}), subscriber.follow(now_ns, print));
    published?;
    received?;
    // A publisher that exits without this call loses the messages that it has not forwarded yet.
    publisher.close().await?;
    Ok(())
}

fn print(event: Told<'_>) {
    match event {
        // The buffer has been verified, but not copied: the name and the numbers point into the received frame.
        Told::Sample { topic, .. } => {
            let name = topic.name().unwrap_or_default();
            let numbers = topic.data().unwrap_or_default();
            let sum: u64 = numbers.iter().map(u64::from).sum();
            println!("{name}: {} numbers, whose sum is {sum}", numbers.len());
        }
        Told::Refused(reason) => eprintln!("rejected a message: {reason}"),
    }
}
