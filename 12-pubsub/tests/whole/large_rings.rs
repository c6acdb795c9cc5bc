//! Partitions of Chord rings that are larger than those of the graded tests, and have only four initial members.

use pubsub::chord::{Contact, Id, Node, Settings, rules};
use simnet::random::Purpose;
use simnet::test_kit::size;
use simnet::trace::Name;
use simnet::{Cluster, Fault, NodeId, Plan, Random, RandomSource, Sim};

const INITIAL_MEMBERS: u32 = 4;
/// The time for all nodes to join, and to fill their finger tables.
const JOIN_PERIODS: u32 = 100;
const MERGE_PERIODS: u32 = 500;

fn contact(number: u32, seed: u64) -> Contact {
    Contact { id: Id::of(&format!("n{number} of {seed}")), node: NodeId(number), life: 0 }
}

#[test]
fn large_rings_merge_after_a_partition() {
    let settings = Settings::default();
    for seed in 0..size(60, 600) {
        let random = &mut Random::new(seed, Purpose::Swarm);
        let count = 12 + random.below(40) as u32;
        let initial_members: Vec<Contact> =
            (0..INITIAL_MEMBERS).map(|number| contact(number, seed)).collect();
        let mut cluster = Cluster::new();
        for number in 0..count {
            let initial_members = initial_members.clone();
            let make = move || Node::new(contact(number, seed), initial_members.clone(), settings);
            cluster.joining(
                format!("n{number}"),
                settings.period * number.saturating_sub(INITIAL_MEMBERS),
                make,
            );
        }

        let mut nodes: Vec<Name> = cluster.names().cloned().collect();
        random.shuffle(&mut nodes);
        let other_side = nodes.split_off(1 + random.below(u64::from(count / 2)) as usize);
        let start = settings.period * JOIN_PERIODS;
        let length = random.duration(settings.period * 5..settings.period * 60);
        let plan = Plan::new().during(start, length, Fault::Partition { sides: vec![nodes, other_side] });
        let mut sim = Sim::new(seed, &cluster).with_plan(&plan);
        sim.run_for(start + length);

        rules::must_stabilize(&mut sim, "the rings merge into one", settings.period * MERGE_PERIODS);

        assert!(sim.violation().is_none(), "seed {seed}, with {count} nodes: {:?}", sim.violation());
    }
}
