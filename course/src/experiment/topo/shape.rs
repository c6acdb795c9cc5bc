//! Parses the command-line flags that describe a topology's shape.

use anyhow::{Result, anyhow, ensure};
use course_run::shape;
use toml::{Table, Value};

/// Either a hierarchy of routed networks, or one of Mininet's built-in topologies.
#[derive(clap::Args)]
pub struct Shape {
    /// The number of networks, each with one router
    #[arg(short, long, value_name = "N", default_value_t = 1)]
    networks: u32,
    /// The number of LANs per router
    #[arg(short, long, value_name = "N", default_value_t = 1)]
    lans: u32,
    /// The number of switches per LAN, connected in a line
    #[arg(short = 'r', long, value_name = "N", default_value_t = 1)]
    switches: u32,
    /// The depth of the tree under each of those switches
    #[arg(short, long, value_name = "N", default_value_t = 1)]
    depth: u32,
    /// The number of children per switch; at depth 1, these are hosts
    #[arg(short, long, value_name = "N", default_value_t = 2)]
    fanout: u32,
    /// Use a Mininet topology without routers instead: `single,N`, `linear,N`, `linear,SWITCHES,HOSTS_PER_SWITCH` or
    /// `tree,fanout=N,depth=N`. With --import FILE.py: the topology in that file and its arguments, as for `mn --topo`
    #[arg(short, long, value_name = "SHAPE", conflicts_with_all = ["networks", "lans", "switches", "depth", "fanout"])]
    pub topo: Option<String>,
}

impl Shape {
    /// Returns the experiment's `[topology]` table. A shape needs its size unless the command `has_nodes` to place.
    pub fn topology(&self, has_nodes: bool) -> Result<Table> {
        let Shape { networks, lans, switches, depth, fanout, ref topo } = *self;
        let counts = [
            ("routers", networks),
            ("lans", lans),
            ("switches", switches),
            ("depth", depth),
            ("fanout", fanout),
        ];
        let Some(text) = topo else { return Ok(table([("networks", table(counts))])) };
        let shape = shape::Shape::with_links(text).map_err(|error| anyhow!("--topo: {error}"))?;
        ensure!(
            has_nodes || !shape.has_host_per_node(),
            "--topo {text} has one host per node, but there are no nodes; next: name a lab, or write {text},N"
        );
        Ok(Table::try_from(shape.keys)?)
    }
}

fn table<V: Into<Value>, const N: usize>(entries: [(&str, V); N]) -> Table {
    entries.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect()
}
