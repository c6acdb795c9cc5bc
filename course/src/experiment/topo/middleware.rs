//! Places lab 01's publish/subscribe middleware on a topology, both as experiment roles and as Mininet CLI
//! commands.

use course_run::network::Place;
use simnet::random::{Purpose, Random, RandomSource};
use simnet::text::quoted;
use simnet::topology::Graph;
use simnet::trace::Name;
use std::path::Path;
use toml::{Table, Value};

/// The publishing frequencies to choose from, in samples per second.
const FREQUENCIES: [&str; 7] = ["0.25", "0.5", "0.75", "1", "2", "3", "4"];

/// The arguments of `topo` that select the middleware's nodes.
#[derive(clap::Args)]
pub struct Middleware {
    /// Place this many publishers of lab 01's middleware on the hosts, plus a discovery service
    #[arg(short, long, value_name = "N", requires = "subscribers", conflicts_with = "lab", value_parser = clap::value_parser!(u32).range(1..=1000))]
    publishers: Option<u32>,
    /// Place this many subscribers
    #[arg(short, long, value_name = "N", requires = "publishers", value_parser = clap::value_parser!(u32).range(1..=1000))]
    subscribers: Option<u32>,
    /// Also place a broker that forwards all samples
    #[arg(short, long, requires = "publishers")]
    broker: bool,
    /// The number of samples that each publisher sends per topic
    #[arg(short, long, value_name = "N", default_value_t = 20, requires = "publishers")]
    iterations: u32,
}

impl Middleware {
    /// Returns the node names in the order that lab 01 uses, so that the experiment and the commands place
    /// each node on the same host.
    pub fn names(&self) -> Vec<Name> {
        let Some(publishers) = self.publishers else { return Vec::new() };
        let subscribers = self.subscribers.unwrap_or(1);

        let mut names = vec![Name::from("d")];
        names.extend((1..=publishers).map(|number| Name::from(format!("pub{number}"))));
        names.extend((1..=subscribers).map(|number| Name::from(format!("sub{number}"))));
        if self.broker {
            names.push(Name::from("b"));
        }
        names
    }

    /// Returns the `[roles]` table for lab 01, or `None` if no middleware was requested.
    pub fn roles(&self) -> Option<Table> {
        let count = |count: u32| Value::from(i64::from(count));
        Some(Table::from_iter([
            ("publishers".to_owned(), count(self.publishers?)),
            ("subscribers".to_owned(), count(self.subscribers?)),
            ("dissemination".to_owned(), self.dissemination().into()),
            ("iterations".to_owned(), count(self.iterations)),
        ]))
    }

    fn dissemination(&self) -> &'static str {
        if self.broker { "Broker" } else { "Direct" }
    }

    /// Returns the contents of the middleware's `config.ini`.
    pub fn config(&self) -> String {
        let strategy = self.dissemination();
        format!("[Discovery]\nStrategy=Centralized\n\n[Dissemination]\nStrategy={strategy}\n")
    }

    /// Returns the commands that start the middleware, with topics and frequencies generated from `seed`. The
    /// discovery service and the broker start first, and the last subscriber runs in the foreground.
    pub fn commands(&self, graph: &Graph, places: &[Place], seed: u64, folder: &Path) -> String {
        let mut random = Random::new(seed, Purpose::Workload);
        let file = |name: &str| quoted(&folder.join(name)).into_owned();
        let address = |place: &Place| graph.address(&place.host).expect("each host has an address");
        let discovery = address(&places[0]);

        // The discovery service is already first, so move the broker directly behind it.
        let mut start_order: Vec<&Place> = places.iter().collect();
        if let Some(index) = start_order.iter().position(|place| &*place.node == "b") {
            let broker = start_order.remove(index);
            start_order.insert(1, broker);
        }

        let mut commands = String::new();
        for (number, place) in start_order.into_iter().enumerate() {
            let node = &place.node;
            let host = graph.mininet_name(&place.host);
            // Several nodes may share a host, so each gets its own port.
            let listens = format!("-a {} -p {}", address(place), 5555 + number);
            let member = format!("-n {node} -d {discovery}:5555 --timeout 60 --seed {seed}");
            // With at least 5 of the 9 topics each, any two nodes have a topic in common.
            let topics = 5 + random.below(5);
            let arguments = match &**node {
                "d" => format!(
                    "discovery -P {} -S {} {listens}",
                    self.publishers.unwrap_or(1),
                    self.subscribers.unwrap_or(1)
                ),
                "b" => format!("broker {listens} {member}"),
                name if name.starts_with("pub") => {
                    let frequency = random.pick(&FREQUENCIES);
                    format!("publisher {listens} {member} -T {topics} -f {frequency} -i {}", self.iterations)
                }
                _ => format!("subscriber {member} -T {topics}"),
            };
            let end = if number + 1 == places.len() {
                String::new()
            } else {
                format!(" >{} 2>&1 &", file(&format!("{node}.out")))
            };
            commands.push_str(&format!("{host} zmq middleware {arguments} -c {}{end}\n", file("config.ini")));
        }
        commands
    }
}
