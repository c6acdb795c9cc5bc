//! chitchat: one node sets and deletes keys, and three others replicate them.

use crate::assert_finds;
use chitchat::transport::UdpTransport;
use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, NodeState, ProtocolVersion,
    spawn_chitchat,
};
use simnet::program::{Program, Programs, output};
use simnet::random::Purpose;
use simnet::{Random, Sim, Trial, this_test};
use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::sleep;

const OWNER: &str = "owner";
const REPLICAS: [&str; 3] = ["r1", "r2", "r3"];
const PORT: u16 = 7280;
const GOSSIP_INTERVAL: Duration = Duration::from_millis(100);
const STORM_LENGTH: Duration = Duration::from_secs(4);
/// The number of keys that the owner sets and deletes, one after the other. It has finished when the storm ends.
const KEYS: u32 = 12;

const DELETED_KEYS_DISAPPEAR: &str = "every replica ends with exactly the owner's keys";

async fn join(name: &str, grace_period: Duration) -> Result<ChitchatHandle, Box<dyn Error>> {
    let address = lookup_host((name, PORT)).await?.next().ok_or("the node has no address")?;
    let config = ChitchatConfig {
        // No node restarts, so each has only one generation.
        chitchat_id: ChitchatId::new(name, 0, address),
        cluster_id: "storm".to_owned(),
        gossip_interval: GOSSIP_INTERVAL,
        listen_addr: address,
        seed_nodes: vec![format!("{OWNER}:{PORT}")],
        failure_detector_config: FailureDetectorConfig::default(),
        marked_for_deletion_grace_period: grace_period,
        catchup_callback: None,
        extra_liveness_predicate: None,
        protocol_version: ProtocolVersion::V0,
    };
    Ok(spawn_chitchat(config, Vec::new(), &UdpTransport).await?)
}

async fn owner(grace_period: Duration) -> Result<(), Box<dyn Error>> {
    let handle = join(OWNER, grace_period).await?;
    handle.with_chitchat(|chitchat| chitchat.self_node_state().set("kept", "")).await;
    for key in 0..KEYS {
        handle.with_chitchat(|chitchat| chitchat.self_node_state().set(key, "")).await;
        sleep(2 * GOSSIP_INTERVAL).await;
        handle.with_chitchat(|chitchat| chitchat.self_node_state().delete(&key.to_string())).await;
    }
    output(());
    std::future::pending().await
}

/// Outputs its copy of the owner's keys whenever that changes.
async fn replica(name: &str, grace_period: Duration) -> Result<(), Box<dyn Error>> {
    let handle = join(name, grace_period).await?;
    let mut last_keys = Vec::new();
    loop {
        sleep(GOSSIP_INTERVAL).await;
        let keys = handle.with_chitchat(|chitchat| keys_of_owner(chitchat.node_states())).await;
        if keys != last_keys {
            output(keys.clone());
            last_keys = keys;
        }
    }
}

fn keys_of_owner(states: &BTreeMap<ChitchatId, NodeState>) -> Vec<String> {
    let owners = states.iter().filter(|(id, _)| &*id.node_id == OWNER);
    owners.flat_map(|(_, state)| state.key_values()).map(|(key, _)| key.to_owned()).collect()
}

fn storm(grace_period: Duration, trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node(OWNER, move || owner(grace_period));
    let replicas = REPLICAS.map(|name| programs.node(name, move || replica(name, grace_period)));

    let mut swarm = programs.swarm(STORM_LENGTH);
    swarm.crashing.clear();
    let mut sim = programs.sim_in(&swarm.generate(&mut Random::new(trial.seed, Purpose::Swarm)), trial);
    sim.run_for(STORM_LENGTH);
    programs.stop_faults(&mut sim);

    sim.must_reach("the owner finishes", STORM_LENGTH, |sim| {
        sim.outputs().iter().any(|record| record.output.get::<()>().is_some())
    });
    sim.run_for(10 * GOSSIP_INTERVAL);
    sim.must_reach(DELETED_KEYS_DISAPPEAR, Duration::from_secs(20), |sim| {
        replicas.iter().all(|replica| {
            let last = sim.outputs().iter().rfind(|record| record.node == *replica);
            last.and_then(|record| record.output.get()) == Some(vec!["kept".to_owned()])
        })
    });
    sim
}

#[test]
fn a_deleted_key_returns_if_replicas_lag_beyond_the_grace_period() {
    assert_finds(this_test!(), 120, &[DELETED_KEYS_DISAPPEAR], |trial| storm(GOSSIP_INTERVAL, trial));
}

#[test]
fn deleted_keys_disappear_with_a_long_grace_period() {
    assert_finds(this_test!(), 20, &[], |trial| storm(Duration::from_secs(60), trial));
}
