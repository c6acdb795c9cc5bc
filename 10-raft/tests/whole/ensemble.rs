//! Runs lab 06's lock recipe against the replicated ZooKeeper service while members fail.

use coordination::client::Client;
use coordination::node::Output as ServiceOutput;
use coordination::server::Settings;
use coordination::workload::Program;
use raft::ensemble::{Node, Output, Replica};
use raft::{Config, Member, Pace};
use simnet::random::Purpose;
use simnet::trace::Name;
use simnet::{
    Campaign, Cluster, Coverage, Monitor, MonitorEvent, NodeId, Nodes, Random, Sim, Swarm, Time, Trial,
    Violation, this_test,
};
use std::time::Duration;

const MEMBERS: u32 = 3;
/// How many times each client acquires the lock.
const ROUNDS: u32 = 3;

/// Builds a cluster of three members, each with one client that competes for the lock.
fn cluster() -> Cluster<Node> {
    let mut cluster = Cluster::new();
    for number in 0..MEMBERS {
        cluster.node(format!("m{}", number + 1), move || {
            let initial_config = Config::of((0..MEMBERS).map(NodeId));
            // Keep few entries, so that even a short run takes snapshots.
            let member = Member::new(initial_config, MEMBERS, Pace { keep: 20, ..Pace::default() });
            Node::Member(Box::new(Replica::new(member, NodeId(MEMBERS + number), Settings::default())))
        });
    }
    for number in 0..MEMBERS {
        let name = format!("c{}", number + 1);
        cluster.node(name.clone(), move || {
            let timeout = Duration::from_secs(30);
            let program = Program::Lock(ROUNDS);
            Node::Client(Box::new(Client::new(name.clone(), NodeId(number), None, timeout, program)))
        });
    }
    cluster
}

/// Checks mutual exclusion. No session expires in these runs, so at most one client may hold the lock.
#[derive(Default)]
struct OneHolder(Option<NodeId>);

impl Monitor<Node> for OneHolder {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let MonitorEvent::Output { node, output: Output::Client(output) } = event else { return Ok(()) };
        match (output, self.0) {
            (ServiceOutput::Holds { .. }, Some(holder)) => Err(Violation::new(
                "at most one client holds the lock",
                format!("only {} holds the lock", nodes.name(holder)),
                format!("{} also holds the lock", nodes.name(*node)),
            )),
            (ServiceOutput::Holds { .. }, None) => {
                self.0 = Some(*node);
                Ok(())
            }
            (ServiceOutput::Releases { .. }, _) => {
                self.0 = None;
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

fn storm(trial: &Trial) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let cluster = cluster();
    let length = Duration::from_millis(*random.pick(&[300, 1_000, 3_000]));
    let storm = Swarm {
        nodes: cluster.names().cloned().collect(),
        crashing: (1..=MEMBERS).map(|number| Name::from(format!("m{number}"))).collect(),
        messages: ["AppendEntries", "Vote", "Open", "Opened", "create"].map(Name::from).to_vec(),
        length,
        ..Swarm::default()
    }
    .generate(random);
    let mut sim = trial
        .sim(&cluster)
        .with_hub(storm.weather.hub())
        .with_sync_delay(storm.sync_delay)
        .with_plan(&storm.plan)
        .with_monitor(OneHolder::default())
        .described(storm.to_string());
    sim.run_for(length);
    let all: Vec<NodeId> = sim.nodes().collect();
    sim.stop_faults(&all, simnet::swarm::NetworkConditions::default().hub());
    sim.must_reach("every client completes all its lock acquisitions", Duration::from_mins(5), |sim| {
        sim.outputs().iter().filter(|timed| timed.output == Output::Client(ServiceOutput::Done)).count()
            == MEMBERS as usize
    });
    sim
}

#[test]
fn one_client_holds_the_lock_while_members_fail() {
    Campaign::new(this_test!()).seeds(150).firing(&["crash", "partition"]).run(storm);
}
