//! Three processes choose one value. Any two are a majority, and the value survives a restart of all of them. Delete the
//! directory to choose again. It needs Parts A to E.
//!
//! ```console
//! first$ cargo run -p lab-paxos --example choose -- 1 red paxos-data
//! second$ cargo run -p lab-paxos --example choose -- 2 red paxos-data
//! red is chosen
//! third$ cargo run -p lab-paxos --example choose -- 3 blue paxos-data
//! red is chosen
//! ```

use anyhow::{Result, bail};
use paxos::{Output, Roles};
use simnet::local::NodeHandle;
use std::path::Path;

/// Each line is one process, with a proposer, an acceptor and a client. Change the hosts to use three machines.
const PEERS: &str = "
    p1=127.0.0.1:7101, a1=127.0.0.1:7201, c1=127.0.0.1:7301
    p2=127.0.0.1:7102, a2=127.0.0.1:7202, c2=127.0.0.1:7302
    p3=127.0.0.1:7103, a3=127.0.0.1:7203, c3=127.0.0.1:7303";

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [number, value, directory] = &arguments[..] else { bail!("usage: choose 1|2|3 VALUE DIRECTORY") };
    // There is one client per value. Only this process's own client runs here, so the other two values do not matter.
    let values = vec![value.as_str().into(); 3];
    let cluster = Roles { proposers: 3, acceptors: 3, learners: 0, values, ..Roles::default() }.cluster();

    // Each node needs its own directory, because an acceptor that forgot its vote could let a second value be chosen.
    let start = async |name: String| {
        NodeHandle::start(&cluster, &name, PEERS, Some(&Path::new(directory).join(&name))).await
    };
    let mut acceptor = start(format!("a{number}")).await?;
    let mut proposer = start(format!("p{number}")).await?;
    let mut client = start(format!("c{number}")).await?;

    // Keep running after the answer, because the others need this acceptor. `recv` also reports a node's failure.
    loop {
        let output = tokio::select! {
            output = acceptor.recv() => output?,
            output = proposer.recv() => output?,
            output = client.recv() => output?,
        };
        if let Output::Answered(chosen) = output {
            println!("{chosen} is chosen");
        }
    }
}
