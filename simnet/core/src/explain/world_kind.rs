//! The worlds in which a run can take place.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A world, parsed from its name in a flag, a report or a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum WorldKind {
    /// The deterministic simulation.
    Sim,
    /// Processes on this machine.
    Local,
    /// One container per node.
    Docker,
    /// One emulated host per node.
    Mininet,
    /// One pod per node.
    Kubernetes,
    /// Any other name, which an outside lab's binary may know.
    #[serde(untagged)]
    Other(String),
}

impl WorldKind {
    /// The built-in worlds.
    pub const BUILT_IN: [Self; 5] = [Self::Sim, Self::Local, Self::Docker, Self::Mininet, Self::Kubernetes];

    /// Returns the name in flags, reports and files.
    pub fn name(&self) -> &str {
        match self {
            Self::Sim => "sim",
            Self::Local => "local",
            Self::Docker => "docker",
            Self::Mininet => "mininet",
            Self::Kubernetes => "kubernetes",
            Self::Other(name) => name,
        }
    }

    /// Returns whether the world applies an experiment's `[topology]` and `[placement]`.
    pub fn has_links(&self) -> bool {
        matches!(self, Self::Sim | Self::Mininet)
    }
}

impl From<&str> for WorldKind {
    fn from(name: &str) -> Self {
        Self::BUILT_IN
            .into_iter()
            .find(|world| world.name() == name)
            .unwrap_or_else(|| Self::Other(name.to_string()))
    }
}

impl fmt::Display for WorldKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
