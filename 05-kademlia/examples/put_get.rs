//! Joins a network, and then stores a value or looks one up. It needs Parts A to F.
//!
//! ```console
//! node$ cargo run -p lab-kademlia -- bootstrap -c
//! listening on port 8468
//! $ cargo run -p lab-kademlia --example put_get -- 127.0.0.1:8468 broker alpha:5555
//! copies stored: 1
//! $ cargo run -p lab-kademlia --example put_get -- 127.0.0.1:8468 broker
//! broker is alpha:5555
//! ```

use anyhow::{Context, Result, bail};
use kademlia::front::dht::Dht;
use kademlia::{Id, Value};
use tokio::net::lookup_host;

#[tokio::main]
async fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let (Some(bootstrap), Some(key)) = (arguments.next(), arguments.next()) else {
        bail!("usage: put_get HOST:PORT KEY [VALUE]");
    };
    let addresses = lookup_host(&bootstrap).await.with_context(|| format!("cannot resolve {bootstrap}"))?;

    // A program that exits soon joins as a client, so that no other node stores values on it or waits for it later.
    let plan = Dht::listening("0.0.0.0:0".parse()?).joining(addresses).as_client();
    let mut dht = Dht::start(plan).await?;

    // Both calls wait for the join, and fail if no node answers.
    if let Some(text) = arguments.next() {
        let copies = dht.put(Id::of(&key), Value::Text(text)).await?;
        println!("copies stored: {copies}");
    } else {
        let (value, _queried_nodes) = dht.get(Id::of(&key)).await?;
        match value {
            Some(value) => println!("{key} is {value}"),
            None => println!("{key} has no value"),
        }
    }
    dht.stop().await
}
