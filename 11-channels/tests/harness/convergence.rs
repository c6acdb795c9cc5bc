//! Silent storms, after which the registry must converge although no message is sent any more.

use channels::node::Node;
use channels::setup::Roles;
use channels::user::CHANNEL;
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::{NodeId, Random, RandomSource, Sim, Trial};
use std::time::Duration;

const CONVERGES: &str = "once faults stop, every copy of the registry lists exactly the open receivers";

/// Runs a storm in which `senders` nodes send at most 3 jobs each, so that they usually finish during the faults.
pub fn silent_storm(trial: &Trial, senders: u32) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let roles = Roles { senders, jobs: 1 + random.below(3) as u32, ..Roles::draw(random) };
    let length = Duration::from_millis(*random.pick(&[300, 600, 1_500]));

    let mut sim = TestCase::in_a_storm(roles.clone(), length, random).check_safety_and_liveness(trial);
    sim.must_reach(CONVERGES, roles.liveness_timeout(), |sim| has_converged(sim, &roles));
    sim
}

fn has_converged(sim: &Sim<Node>, roles: &Roles) -> bool {
    let first_receiver = roles.nodes - roles.receivers;
    let mut open = Vec::new();
    for node in (first_receiver..roles.nodes).map(NodeId) {
        match sim.process(node).and_then(|process| process.peer().life()) {
            Some(life) => open.push((node, life)),
            None => return false,
        }
    }

    // Only the voters and the nodes with an open receiver are sure to have a copy of the registry.
    let mut copies = roles.all().filter(|node| node.0 < roles.founders || node.0 >= first_receiver);
    copies.all(|node| {
        let Some(process) = sim.process(node) else { return false };
        let listed = process.peer().registry().receivers(CHANNEL);
        listed.map(|(end, _)| (end.node, end.life)).eq(open.iter().copied())
    })
}
