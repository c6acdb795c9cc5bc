//! The overlay networks that the broadcast workload suggests. Any node can still send to any other.

use clap::ValueEnum;
use serde_json::{Value, json};
use simnet::trace::Name;

/// The shape of the overlay network in the `topology` message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum Topology {
    /// A square grid, filled row by row
    Grid,
    /// A single chain
    Line,
    /// Every node is a neighbor of every other
    Total,
    /// A binary tree
    #[value(alias = "tree")]
    Tree2,
    /// A tree with 3 children per node
    Tree3,
    /// A tree with 4 children per node
    Tree4,
}

impl Topology {
    /// Returns the JSON object that maps each node to its neighbors.
    pub(crate) fn of(self, nodes: &[Name]) -> Value {
        // The width of the smallest square grid that holds all nodes.
        let side = nodes.len().saturating_sub(1).isqrt() + 1;
        let neighbors = |one: usize| {
            let others = (0..nodes.len())
                .filter(|&other| other != one && self.is_edge(one.min(other), one.max(other), side));
            others.map(|other| json!(nodes[other])).collect::<Value>()
        };
        nodes.iter().enumerate().map(|(index, name)| (name.to_string(), neighbors(index))).collect()
    }

    /// Returns whether the nodes at the indexes `low < high` are neighbors. `side` is the width of a grid.
    fn is_edge(self, low: usize, high: usize, side: usize) -> bool {
        match self {
            Topology::Grid => high == low + side || (high == low + 1 && !high.is_multiple_of(side)),
            Topology::Line => high == low + 1,
            Topology::Total => true,
            Topology::Tree2 => (high - 1) / 2 == low,
            Topology::Tree3 => (high - 1) / 3 == low,
            Topology::Tree4 => (high - 1) / 4 == low,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_nodes_form_the_expected_shapes() {
        let nodes = ["a", "b", "d", "e", "f"].map(Name::from);
        let grid =
            json!({"a": ["b", "e"], "b": ["a", "d", "f"], "d": ["b"], "e": ["a", "f"], "f": ["b", "e"]});
        assert_eq!(Topology::Grid.of(&nodes), grid);
        assert_eq!(Topology::Line.of(&nodes)["d"], json!(["b", "e"]));
        assert_eq!(Topology::Total.of(&nodes)["d"], json!(["a", "b", "e", "f"]));
        assert_eq!(Topology::Tree2.of(&nodes)["b"], json!(["a", "e", "f"]));
        assert_eq!(Topology::Tree3.of(&nodes)["f"], json!(["b"]));
        assert_eq!(Topology::Tree4.of(&nodes)["f"], json!(["a"]));
    }
}
