//! A lab's name and protocols, on which every shared command works.

use crate::lab::execution::erased_setup::{ErasedSetup, erased};
use crate::lab::experiment::{self, DEFAULT_SEED, File, read, shown, timeouts};
use crate::lab::protocol::setup::Setup;
use crate::lab::protocol::test_case::TestCase;
use crate::local::wire::transport::TransportKind;
use anyhow::{Context, bail};
use clap::Subcommand;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use simnet_core::adversary::AnyTarget;
use simnet_core::campaign::Trial;
use simnet_core::delay::Micros;
use simnet_core::random::{Purpose, Random};
use simnet_core::sim::Run;
use simnet_core::swarm::NetworkConditions;
use std::path::Path;

/// A builder for a lab's command line. Add protocols to it, and then call [`main`](Self::main).
pub struct Shell {
    pub(crate) lab: &'static str,
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    pub(crate) protocols: Vec<Protocol>,
}

/// The constants and constructors of one [`Setup`], with its type erased.
pub(crate) struct Protocol {
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    pub transport: TransportKind,
    pub storm_test: &'static str,
    pub default_network: fn() -> NetworkConditions,
    pub small: fn() -> Box<dyn ErasedSetup>,
    /// Reads the protocol's parameters from the `[roles]` table of an experiment file, or returns the
    /// defaults if there is no file.
    pub read: fn(Option<&Path>) -> anyhow::Result<Box<dyn ErasedSetup>>,
    pub from_json: fn(&Value) -> serde_json::Result<Box<dyn ErasedSetup>>,
    /// Generates the test case for a seed, and checks its safety and liveness.
    pub storm: fn(&Trial) -> Box<dyn Run>,
    /// The clusters of the adversarial search, if the lab offers it.
    pub searched: Option<Clusters>,
}

impl Protocol {
    /// Returns the longest round trip between the nodes of `setup` in the experiment `file`.
    ///
    /// # Errors
    /// Fails if the topology or the placement is invalid.
    pub fn longest_round_trip(
        &self,
        file: File<IgnoredAny>,
        setup: &dyn ErasedSetup,
    ) -> Result<Micros, String> {
        // The seed decides which node runs on a host, but not which hosts have nodes.
        let placed = experiment::place(file.topology, file.placement, &setup.roster().names, DEFAULT_SEED)?;
        let network = file.network.unwrap_or_else(self.default_network);
        Ok(timeouts::longest_round_trip(placed.as_ref(), network.delay))
    }
}

/// An empty set of subcommands, for labs that have only the shared ones.
#[derive(Subcommand)]
pub enum NoCommands {}

impl Shell {
    /// Creates the command line of the binary `name` in the lab directory `lab`. `about` is shown in
    /// `--help`.
    pub fn new(lab: &'static str, name: &'static str, about: &'static str) -> Self {
        Shell { lab, name, about, protocols: Vec::new() }
    }

    /// Adds a protocol. The first is the default.
    #[must_use]
    pub fn protocol<S: Setup>(mut self) -> Self {
        self.protocols.push(Protocol {
            name: S::PROTOCOL,
            aliases: S::ALIASES,
            transport: S::TRANSPORT,
            storm_test: S::STORM_TEST,
            default_network: S::default_network,
            small: || erased(S::small()),
            read: |path| match path {
                Some(path) => experiment::roles::<S>(path).map(erased),
                None => Ok(erased(S::default())),
            },
            from_json: |json| S::deserialize(json).map(erased),
            storm: |trial| Box::new(TestCase::<S>::from_seed(trial.seed).check_safety_and_liveness(trial)),
            searched: None,
        });
        self
    }

    /// Adds the `search` command for a protocol, which searches the [targets](Setup::target) of the clusters that
    /// [`Setup::draw_for_search`] generates.
    ///
    /// # Panics
    /// Panics if the protocol has not been added.
    #[must_use]
    pub fn with_search<S: Setup>(mut self) -> Self {
        let protocol = self.protocols.iter_mut().find(|protocol| protocol.name == S::PROTOCOL);
        protocol.expect("call `protocol` before `with_search`").searched = Some(Clusters::of::<S>());
        self
    }

    /// Finds a protocol by name or alias. Returns the first protocol if `name` is `None`.
    pub(crate) fn find(&self, name: Option<&str>) -> anyhow::Result<&Protocol> {
        let Some(name) = name else { return Ok(&self.protocols[0]) };
        let found = self.protocols.iter().find(|known| known.name == name || known.aliases.contains(&name));
        found.with_context(|| {
            let known: Vec<&str> = self.protocols.iter().map(|protocol| protocol.name).collect();
            format!("protocol must be one of: {}, got `{name}`", known.join(" "))
        })
    }
}

/// The clusters of one protocol, by seed.
#[derive(Clone, Copy)]
pub(crate) struct Clusters {
    pub target: fn(u64) -> AnyTarget,
    /// Returns the cluster's `[roles]` table.
    pub roles: fn(u64) -> serde_json::Result<Value>,
}

impl Clusters {
    pub fn of<S: Setup>() -> Self {
        Clusters {
            target: |seed| draw::<S>(seed).target().into(),
            roles: |seed| serde_json::to_value(draw::<S>(seed)),
        }
    }
}

fn draw<S: Setup>(seed: u64) -> S {
    S::draw_for_search(&mut Random::new(seed, Purpose::Swarm))
}

/// Selects the protocol from `--protocol` and the experiment file, which must agree if both name one.
pub(crate) fn protocol_of<'a>(
    shell: &'a Shell,
    protocol: Option<&str>,
    experiment: Option<&Path>,
) -> anyhow::Result<&'a Protocol> {
    /// Only this key is parsed, because the type of `[roles]` depends on the protocol.
    #[derive(Deserialize)]
    struct ProtocolOnly {
        protocol: Option<serde_json::Value>,
    }

    let file = shown(experiment);
    let value = match experiment {
        Some(path) => read::<ProtocolOnly>(path)?.protocol,
        None => None,
    };
    let from_file = match value {
        None => None,
        Some(serde_json::Value::String(name)) => Some(shell.find(Some(&name)).context(file.clone())?),
        Some(other) => bail!("{file}: protocol must be a string, got {other}"),
    };
    let from_flag = protocol.map(|name| shell.find(Some(name))).transpose()?;

    match (from_flag, from_file) {
        (Some(from_flag), Some(from_file)) if from_flag.name != from_file.name => {
            bail!(
                "--protocol is {}, but {file} specifies {}; next: remove one of the two",
                from_flag.name,
                from_file.name
            )
        }
        (Some(protocol), _) | (None, Some(protocol)) => Ok(protocol),
        (None, None) => shell.find(None),
    }
}
