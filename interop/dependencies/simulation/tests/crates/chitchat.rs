//! chitchat: three nodes gossip their membership and one key each. A node chooses its peers at random.

use crate::{assert_survives_and_repeats, run_storm};
use chitchat::transport::UdpTransport;
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatId, FailureDetectorConfig, ProtocolVersion, spawn_chitchat,
};
use simnet::program::{Program, Programs, output};
use simnet::{Sim, Trial, this_test};
use std::collections::BTreeSet;
use std::error::Error;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::lookup_host;
use tokio::time::sleep;

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const PORT: u16 = 7280;
const GOSSIP_INTERVAL: Duration = Duration::from_millis(100);

async fn config(name: &str) -> Result<ChitchatConfig, Box<dyn Error>> {
    let address = lookup_host((name, PORT)).await?.next().ok_or("the node has no address")?;
    // chitchat requires a new generation after each restart.
    let generation = SystemTime::now().duration_since(UNIX_EPOCH)?.as_micros().try_into()?;
    Ok(ChitchatConfig {
        chitchat_id: ChitchatId::new(name, generation, address),
        cluster_id: "storm".to_owned(),
        gossip_interval: GOSSIP_INTERVAL,
        listen_addr: address,
        seed_nodes: NODES.iter().map(|seed| format!("{seed}:{PORT}")).collect(),
        failure_detector_config: FailureDetectorConfig {
            initial_interval: GOSSIP_INTERVAL,
            ..FailureDetectorConfig::default()
        },
        marked_for_deletion_grace_period: Duration::from_secs(60),
        catchup_callback: None,
        extra_liveness_predicate: None,
        protocol_version: ProtocolVersion::V0,
    })
}

/// Publishes the node's name, and outputs a value whenever it has the names of all nodes.
async fn member(name: &'static str) -> Result<(), Box<dyn Error>> {
    let keys = vec![("name".to_owned(), name.to_owned())];
    let handle = spawn_chitchat(config(name).await?, keys, &UdpTransport).await?;
    loop {
        sleep(GOSSIP_INTERVAL).await;
        let names = handle.with_chitchat(|chitchat| names_of_live_nodes(chitchat)).await;
        if names.len() == NODES.len() {
            output(names);
        }
    }
}

fn names_of_live_nodes(chitchat: &Chitchat) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for id in chitchat.live_nodes() {
        if let Some(name) = chitchat.node_state(id).and_then(|state| state.get("name")) {
            assert_eq!(name, &*id.node_id, "a key has the value that its owner has set");
            names.insert(name.to_owned());
        }
    }
    names
}

pub fn storm(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    let nodes = NODES.map(|name| programs.node(name, move || member(name)));
    run_storm(&programs, &nodes, "every node has the keys of all nodes", trial)
}

#[test]
fn chitchat_survives_storms_and_repeats() {
    assert_survives_and_repeats(this_test!(), storm);
}
