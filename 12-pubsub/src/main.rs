//! The `pubsub` program. Provided code.

#[path = "front/commands/mod.rs"]
mod commands;

use anyhow::Context;
use pubsub::Roles;
use pubsub::directory::Kind;
use pubsub::front::dht::Dht;
use pubsub::front::{hosts, matrix};
use simnet::lab::Setup;
use simnet::lab::experiment;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The commands that this lab adds to those that all labs share.
#[derive(clap::Subcommand)]
enum LabCommand {
    Up(commands::Up),
    Publish(commands::Publish),
    Subscribe(commands::Subscribe),
    Serve(commands::Serve),
    /// Simulate every combination of directory, delivery path and QoS profile, and write the tables and seven
    /// figures
    Matrix {
        /// The output directory for the tables and figures
        #[arg(long, value_name = "DIR", default_value = "target/matrix")]
        out: PathBuf,
        /// The number of seeds per combination
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=1000))]
        seeds: u64,
        /// The network sizes at which lookup hops are measured. Kademlia with 10000 nodes needs almost 1 GiB
        /// of memory
        #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "20,100,1000")]
        #[arg(value_parser = clap::value_parser!(u32).range(4..=10_000))]
        nodes: Vec<u32>,
    },
    /// Write the files that start an experiment's nodes at Mininet's prompt: dht.json, peers,
    /// mnexperiment.txt
    Hosts {
        /// The experiment file whose [roles] table defines the nodes
        #[arg(long, value_name = "FILE")]
        experiment: Option<PathBuf>,
        /// Take the number, hosts and ports of the directory's nodes from this dht.json. The nodes are still
        /// named d1, d2, …, and keep the Chord IDs of those names
        #[arg(long, value_name = "FILE")]
        dht: Option<PathBuf>,
        /// The output directory
        #[arg(long, value_name = "DIR", default_value = "target/hosts")]
        out: PathBuf,
    },
    /// Simulate the Chord ring of a dht.json, and print each node's fingers and each topic's replicas
    Ring {
        /// The file that lists the nodes and their hashes
        #[arg(value_name = "DHT.JSON")]
        file: PathBuf,
        /// The topics to store in the ring
        #[arg(value_name = "TOPIC")]
        topics: Vec<String>,
    },
}

fn print_paths(out: &Path, files: Vec<String>) -> anyhow::Result<ExitCode> {
    for file in files {
        simnet::report::print_line(out.join(file).display())?;
    }
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn main() -> ExitCode {
    pubsub::shell().main(|command| match command {
        LabCommand::Up(up) => up.run(),
        LabCommand::Publish(publish) => publish.run(),
        LabCommand::Subscribe(subscribe) => subscribe.run(),
        LabCommand::Serve(serve) => serve.run(),
        LabCommand::Ring { file, topics } => {
            for line in Dht::read(&file)?.describe(&topics)? {
                simnet::text::print_line(line);
            }
            Ok(ExitCode::SUCCESS)
        }
        LabCommand::Matrix { out, seeds, nodes } => {
            print_paths(&out, matrix::write(&out, seeds, &nodes.into_iter().collect())?)
        }
        LabCommand::Hosts { experiment, dht, out } => {
            let mut roles: Roles = match experiment.as_deref() {
                Some(file) => experiment::roles(file)?,
                None => Roles::default(),
            };
            let dht = dht.as_deref().map(Dht::read).transpose()?;
            if let Some(dht) = &dht {
                roles.directories = Some(dht.node_count());
            }
            if experiment.is_none() && roles.directories.is_some_and(|count| count > 1) {
                roles.directory = Kind::Chord;
            }
            roles.check().map_err(anyhow::Error::msg)?;
            let files = hosts::write_with_dht(&roles, experiment.as_deref(), dht.as_ref(), &out);
            print_paths(&out, files.with_context(|| matrix::unwritable(&out))?)
        }
    })
}
