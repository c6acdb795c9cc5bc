//! Defines complete runs of the middleware: the nodes, the faults and the goal. Provided code.

use super::application::{Publisher, Subscriber};
use super::config::Dissemination;
use super::discovery::{Discovery, Expected};
use super::frequency::Frequency;
use super::message::{Endpoint, Role};
use super::node::{Node, ParticipantNode, View};
use super::operations::Operations;
use super::participant::{AnyApplication, Identity, PATIENCE, Participant};
use super::rules::{self, ENDED, Invariants};
use super::topic::Topic;
use super::turn::Output;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use simnet::checked::{Duplicates, Question};
use simnet::delay::Micros;
use simnet::lab::operations::{Cadence, Logger};
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts, in_range};
use simnet::local::transport::TransportKind;
use simnet::monitor::Judgement;
use simnet::report::percentile;
use simnet::sim::TimedOutput;
use simnet::swarm::{Storm, Swarm};
use simnet::text::plural;
use simnet::trace::Name;
use simnet::{Cluster, NodeId, Observe, Random, RandomSource, Sim};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The maximum number of sample deliveries in a simulated run. That many take about a minute to simulate.
pub const MAX_DELIVERIES: u64 = 3_000_000;

/// The configuration of a run. Its nodes are the discovery service `d`, the publishers `pub1`, `pub2`, …, the
/// subscribers `sub1`, `sub2`, …, and, with `Broker`, the broker `b`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of publishers, from 1 to 100.
    pub publishers: u32,
    /// The number of subscribers, from 1 to 100.
    pub subscribers: u32,
    /// Whether samples are sent directly or through a broker.
    pub dissemination: Dissemination,
    /// The number of topics that each publisher chooses, from 1 to 9.
    pub publisher_topics: u32,
    /// The number of topics that each subscriber chooses, from 1 to 9.
    pub subscriber_topics: u32,
    /// Measurements per second, written as a string such as "0.25".
    #[serde(with = "as_text")]
    pub frequency: Frequency,
    /// The number of measurements that each publisher takes.
    pub iterations: u64,
    /// The retransmission interval for unanswered messages.
    pub resend: Micros,
}

mod as_text {
    use crate::middleware::frequency::Frequency;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(value: &Frequency, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(value)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Frequency, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            publishers: 2,
            subscribers: 2,
            dissemination: Dissemination::Direct,
            publisher_topics: 5,
            subscriber_topics: 5,
            frequency: "50".parse().expect("a frequency"),
            iterations: 5,
            resend: Duration::from_millis(60).into(),
        }
    }
}

impl Roles {
    /// The node ID of the discovery service.
    pub const DISCOVERY: NodeId = NodeId(0);

    /// Returns the participants that the discovery service waits for.
    pub fn expected(&self) -> Expected {
        Expected {
            publishers: self.publishers,
            subscribers: self.subscribers,
            dissemination: self.dissemination,
        }
    }

    /// Returns the IDs of all nodes, starting with the discovery service.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        let broker = self.expected().of(Role::Broker);
        (0..1 + self.publishers + self.subscribers + broker).map(NodeId)
    }

    fn participant(&self, node: NodeId, name: String, role: Role) -> Participant {
        let application = match role {
            Role::Publisher => AnyApplication::Publisher(Publisher::new(
                self.publisher_topics as usize,
                self.frequency,
                self.iterations,
            )),
            Role::Subscriber => AnyApplication::Subscriber(Subscriber::new(self.subscriber_topics as usize)),
            Role::Broker => AnyApplication::Subscriber(Subscriber::broker()),
        };
        let port = u16::try_from(node.0).expect("fewer nodes than ports");
        let endpoint = match role {
            Role::Publisher | Role::Broker => Some(Endpoint { address: "node".to_string(), port }),
            Role::Subscriber => None,
        };
        let identity = Identity { name, endpoint, dissemination: self.dissemination, session: node.0.into() };
        Participant::new(identity, application, Some(self.resend.into()))
    }

    /// Builds the cluster, and applies `configure` to each participant's node.
    fn cluster_of(&self, configure: fn(ParticipantNode) -> ParticipantNode) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let expected = self.expected();
        cluster.node("d", move || Node::Discovery(Discovery::new(expected)));

        let mut participants = Vec::new();
        for number in 1..=self.publishers {
            participants.push((format!("pub{number}"), Role::Publisher));
        }
        for number in 1..=self.subscribers {
            participants.push((format!("sub{number}"), Role::Subscriber));
        }
        if expected.of(Role::Broker) > 0 {
            participants.push(("b".to_string(), Role::Broker));
        }

        for (id, (name, role)) in (1..).zip(participants) {
            let roles = self.clone();
            cluster.node(name.clone(), move || {
                let participant = roles.participant(NodeId(id), name.clone(), role);
                let node = configure(ParticipantNode::new(participant, Roles::DISCOVERY));
                Node::Participant(Box::new(node))
            });
        }
        cluster
    }

    /// Returns whether every sample arrives before its subscriber's timeout. `max_delay` is the maximum delay
    /// of one hop, or `None` if the network can lose messages.
    pub(crate) fn delivers_in_time(&self, max_delay: Option<Duration>) -> bool {
        let hops = match self.dissemination {
            Dissemination::Direct => 1,
            Dissemination::Broker => 2,
        };
        max_delay.is_some_and(|delay| delay * hops < Duration::from(self.resend) * PATIENCE)
    }

    /// Returns the names of the nodes, indexed by node ID.
    pub fn names(&self) -> Vec<String> {
        self.cluster().names().map(|name| name.to_string()).collect()
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let publishers = plural(self.publishers, "publisher");
        let subscribers = plural(self.subscribers, "subscriber");
        let measurements = plural(self.iterations, "measurement");
        let Roles { dissemination, frequency, .. } = self;
        write!(f, "{publishers} and {subscribers}, {dissemination}, {measurements} at {frequency} Hz")
    }
}

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "middleware";
    const STORM_TEST: &'static str = "part_f_the_middleware_survives_any_weather";
    const GOAL: &'static str = ENDED;
    const TRANSPORT: TransportKind = TransportKind::Zmq;
    const ROUND_TRIP: Duration = Duration::from_millis(50);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("resend", &mut self.resend)]
    }

    fn requested_cadence(&self) -> Option<Cadence> {
        Some(Cadence::new(self.iterations, self.frequency.period().into()))
    }

    fn operation_logger(&self) -> Option<Box<dyn Logger<Node>>> {
        Some(Box::new(Operations::default()))
    }

    fn check(&self) -> Result<(), String> {
        in_range(&[
            ("publishers", self.publishers.into(), 1..=100),
            ("subscribers", self.subscribers.into(), 1..=100),
            ("publisher_topics", self.publisher_topics.into(), 1..=9),
            ("subscriber_topics", self.subscriber_topics.into(), 1..=9),
            ("iterations", self.iterations, 0..=1_000_000),
        ])?;
        if self.resend.0 == 0 {
            return Err("resend must be a positive duration, such as \"60ms\", got 0".to_string());
        }
        Ok(())
    }

    fn check_simulated(&self) -> Result<(), String> {
        let published = u64::from(self.publishers * self.publisher_topics) * self.iterations;
        let deliveries = published.saturating_mul(self.subscribers.into());
        if deliveries > MAX_DELIVERIES {
            return Err(format!(
                "publishers × publisher_topics × iterations × subscribers must be at most {MAX_DELIVERIES} in a simulated run, got {deliveries}"
            ));
        }
        Ok(())
    }

    fn cluster(&self) -> Cluster<Node> {
        self.cluster_of(|member| member)
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        let dissemination = if count("b") > 0 { Dissemination::Broker } else { Dissemination::Direct };
        Roles { publishers: count("pub"), subscribers: count("sub"), dissemination, ..self }
    }

    fn rules(&self) -> Invariants {
        Invariants::new(self.expected(), self.names())
    }

    fn draw(random: &mut Random) -> Self {
        let dissemination = *random.pick(&[Dissemination::Direct, Dissemination::Broker]);
        Roles {
            publishers: 1 + random.below(3) as u32,
            subscribers: 1 + random.below(3) as u32,
            dissemination,
            publisher_topics: *random.pick(&[1, 3, 9]),
            subscriber_topics: *random.pick(&[1, 3, 9]),
            frequency: random.pick(&["20", "200", "1000"]).parse().expect("a frequency"),
            iterations: *random.pick(&[0, 1, 5, 20]),
            resend: Duration::from_millis(*random.pick(&[15, 60, 200])).into(),
        }
    }

    /// Returns the faults that a simulated run may inject. Crashes are excluded, because the middleware has
    /// no stable storage and does not claim to survive them.
    fn swarm(&self) -> Swarm {
        let messages = [
            "Register",
            "Registered",
            "Ready",
            "Found",
            "Subscribe",
            "Welcome",
            "Sample",
            "End",
            "Completed",
        ];
        Swarm { messages: messages.map(Name::from).to_vec(), ..Swarm::default() }
    }

    /// Removes clock faults, because they only change the measured latencies, which no invariant checks.
    fn restrict_faults(&self, storm: &mut Storm) {
        storm.plan.faults.retain(|scheduled| scheduled.fault.kind() != "clock");
    }

    fn liveness_timeout(&self) -> Duration {
        // Each step of the protocol, such as registering or subscribing, gets time for 5 retransmissions.
        const ALLOWED_STEPS: u32 = 12;
        let per_step = Duration::from(self.resend) * 5 + Duration::from_millis(100);
        let measuring = self.frequency.period() * (self.iterations as u32 + 1);
        per_step * ALLOWED_STEPS + measuring
    }

    /// Returns whether every participant has output `Released` (the run is complete) at least once. What it
    /// does after a later crash is ignored.
    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        let outputs = progress.outputs();
        // No sample is output after the first `Released`, so most calls return here without scanning what may
        // be millions of outputs.
        for timed in outputs.iter().rev() {
            match timed.output {
                Output::Released => break,
                Output::Published { .. } | Output::Received { .. } => return false,
                _ => {}
            }
        }

        let released: BTreeSet<NodeId> =
            outputs.iter().filter(|timed| timed.output == Output::Released).map(|timed| timed.node).collect();
        // Every node except the discovery service is released.
        released.len() + 1 == self.nodes().count()
    }

    /// Checks invariant F5 (no subscriber misses a sample), but only if the network loses nothing and
    /// delivers every sample before the subscriber's timeout.
    fn judge_with_delay(&self, max_delay: Option<Duration>, outputs: &Outputs<Self>) -> Judgement {
        if !self.delivers_in_time(max_delay) {
            return Judgement::Held;
        }
        match rules::missed(outputs, &self.names()) {
            Some(violation) => Judgement::Broken(violation),
            None => Judgement::Held,
        }
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        summarize(outputs, &self.names())
    }

    /// Returns the nodes that exit when their work is done: all except the discovery service. A participant
    /// that was started with `zmq node` exits once it learns that the run is complete.
    fn clients(&self) -> Vec<NodeId> {
        self.nodes().skip(1).collect()
    }

    fn is_answer(output: &Output) -> bool {
        matches!(output, Output::Released | Output::Refused(_))
    }

    fn remark(output: &Output) -> Option<&'static str> {
        match output {
            Output::Received { latency_us: 0, .. } => Some(
                "warning: a sample has arrived before its timestamp, so the publisher's clock is ahead of this \
                 machine's. Such latencies are shown as 0; lab 03 measures the offset between two clocks",
            ),
            _ => None,
        }
    }

    /// The cluster for model checking: two publishers, one subscriber and one topic.
    fn small() -> Self {
        // Every command calls this function, so it must not parse a frequency, which is a task of Part F.
        Roles {
            publishers: 2,
            subscribers: 1,
            dissemination: Dissemination::Direct,
            publisher_topics: 1,
            subscriber_topics: 1,
            frequency: Frequency::default(),
            iterations: 2,
            resend: Duration::from_millis(60).into(),
        }
    }

    fn bounds(&self) -> Bounds {
        Bounds { duplicates: Duplicates::Any, ..Bounds::default() }
    }

    fn question(&self, bounds: &Bounds) -> Question<Node, Invariants> {
        Question::new(&self.cluster_of(ParticipantNode::without_choices), self.rules())
            .with_duplicates(bounds.duplicates)
            .with_order(bounds.order)
    }
}

/// Returns whether the discovery service has released all participants, which means that they may exit.
pub fn all_over(sim: &Sim<Node>, roles: &Roles) -> bool {
    // This runs after every event, so check the discovery service last: its view scans all participants.
    roles.nodes().skip(1).chain([Roles::DISCOVERY]).all(|node| {
        let view = sim.process(node).map(Observe::view);
        matches!(view, Some(View::Discovery { done: true, .. } | View::Participant { over: true, .. }))
    })
}

/// Summarizes the outputs of a run for its report. `names` is indexed by node ID.
pub(crate) fn summarize(outputs: &[TimedOutput<Output>], names: &[String]) -> Map<String, Value> {
    let mut published: BTreeMap<&str, u64> = BTreeMap::new();
    let mut heard: BTreeMap<&str, Value> = BTreeMap::new();
    let mut refused: BTreeMap<&str, &str> = BTreeMap::new();
    let mut latencies: BTreeMap<Topic, Vec<u64>> = BTreeMap::new();
    let mut released = 0;
    for timed in outputs {
        let name = names[timed.node.index()].as_str();
        match &timed.output {
            Output::Published { .. } => *published.entry(name).or_default() += 1,
            Output::Received { topic, latency_us, .. } => {
                latencies.entry(*topic).or_default().push(*latency_us);
            }
            Output::Heard { received, missed } => {
                heard.insert(name, json!({"received": received, "missed": missed}));
            }
            Output::Refused(why) => {
                refused.insert(name, why);
            }
            Output::Released => released += 1,
            Output::Topics(_) | Output::Entered(_) => {}
        }
    }

    let mut sentences = Map::new();
    let mut measures = Map::new();
    for (topic, mut samples) in latencies {
        samples.sort_unstable();
        let percentiles = [50, 90, 99, 100].map(|percent| percentile(&samples, percent).unwrap_or_default());
        sentences.insert(topic.to_string(), describe_latencies(samples.len() as u64, percentiles).into());
        let [p50, p90, p99, max] = percentiles;
        let numbers =
            json!({"count": samples.len(), "p50_us": p50, "p90_us": p90, "p99_us": p99, "max_us": max});
        measures.insert(topic.to_string(), numbers);
    }
    let mut outcome = facts([
        ("released", json!(released)),
        ("published", json!(published)),
        ("heard", json!(heard)),
        ("latency", sentences.into()),
        ("measures", measures.into()),
    ]);
    if !refused.is_empty() {
        outcome.insert("refused".to_string(), json!(refused));
    }
    outcome
}

/// Returns an empty latency histogram for 1 µs to 1 hour, with 3 significant digits.
pub fn latency_histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, 3_600_000_000, 3).expect("the bounds are valid")
}

/// Formats the count and the percentiles of a latency histogram on one line.
pub fn latency_summary(times: &Histogram<u64>) -> String {
    if times.is_empty() {
        return "0 samples".to_string();
    }
    let [p50, p90, p99] = [0.5, 0.9, 0.99].map(|quantile| times.value_at_quantile(quantile));
    describe_latencies(times.len(), [p50, p90, p99, times.max()])
}

/// Formats `count` and the 50th, 90th, 99th and 100th percentile of some latencies on one line.
fn describe_latencies(count: u64, percentiles_us: [u64; 4]) -> String {
    let [p50, p90, p99, max] = percentiles_us.map(as_millis);
    format!("{count} samples: p50 {p50} ms, p90 {p90} ms, p99 {p99} ms, max {max} ms")
}

/// Formats microseconds as milliseconds with 3 decimals.
fn as_millis(us: u64) -> String {
    format!("{}.{:03}", us / 1000, us % 1000)
}
