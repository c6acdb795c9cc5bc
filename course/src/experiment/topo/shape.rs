//! Parses the command-line flags that describe a topology's shape.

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
    /// Use a Mininet topology without routers instead: `single,N`, `linear,N` or `tree,fanout=N,depth=N`. With
    /// --import FILE.py: the topology in that file and its arguments, as for `mn --topo`
    #[arg(short, long, value_name = "SHAPE", conflicts_with_all = ["networks", "lans", "switches", "depth", "fanout"])]
    pub topo: Option<String>,
}

impl Shape {
    /// Returns the experiment's `[topology]` table.
    pub fn topology(&self) -> Result<Table, String> {
        let Shape { networks, lans, switches, depth, fanout, ref topo } = *self;
        let counts = [
            ("routers", networks),
            ("lans", lans),
            ("switches", switches),
            ("depth", depth),
            ("fanout", fanout),
        ];
        match topo {
            Some(text) => read(text),
            None => Ok(table([("networks", table(counts))])),
        }
    }
}

fn table<V: Into<Value>, const N: usize>(entries: [(&str, V); N]) -> Table {
    entries.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect()
}

/// Parses a topology in the syntax of `mn --topo`.
fn read(text: &str) -> Result<Table, String> {
    let wrong = || format!("a shape must be single,N or linear,N or tree,fanout=N,depth=N, got `{text}`");
    let (kind, rest) = text.split_once(',').unwrap_or((text, ""));
    let names: &[&str] = match kind {
        "single" | "linear" => &["hosts"],
        // This is the order of the positional arguments in `mn`.
        "tree" => &["depth", "fanout"],
        _ => return Err(wrong()),
    };
    let mut shape = table([("kind", kind)]);
    for (index, part) in rest.split(',').filter(|part| !part.is_empty()).enumerate() {
        let (name, number) = match part.split_once('=') {
            Some(("k" | "n", number)) if kind != "tree" => ("hosts", number),
            Some(named) => named,
            None => (*names.get(index).ok_or_else(wrong)?, part),
        };
        let number: u32 = number.parse().map_err(|_| wrong())?;
        if !names.contains(&name) || shape.contains_key(name) {
            return Err(wrong());
        }
        shape.insert(name.to_owned(), number.into());
    }
    if names.contains(&"hosts") && !shape.contains_key("hosts") { Err(wrong()) } else { Ok(shape) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_mininet_topology_syntax() {
        for (text, toml) in [
            ("single,9", "hosts = 9\nkind = \"single\"\n"),
            ("linear,20", "hosts = 20\nkind = \"linear\"\n"),
            ("tree,fanout=3,depth=2", "depth = 2\nfanout = 3\nkind = \"tree\"\n"),
            ("tree,2,3", "depth = 2\nfanout = 3\nkind = \"tree\"\n"),
        ] {
            assert_eq!(read(text).unwrap().to_string(), toml);
        }
        for text in [
            "",
            "ring,3",
            "single",
            "single,x",
            "single,3,4",
            "tree,depth=1,depth=2",
            "tree,hosts=3",
            "linear,-1",
        ] {
            assert!(read(text).unwrap_err().contains(&format!("got `{text}`")));
        }
    }
}
