//! `pubsub`: publish and subscribe from the command line.

use anyhow::Context;
use pubsub::Roles;
use pubsub::front::{hosts, matrix};
use simnet::lab::Setup;
use simnet::lab::experiment;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The commands that only this lab has.
#[derive(clap::Subcommand)]
enum Own {
    /// Have `cargo course run` simulate each directory with each way and each contract, and write its table and seven figures
    Matrix {
        /// The folder for matrix.csv, the other tables and the figures
        #[arg(long, value_name = "FOLDER", default_value = "target/matrix")]
        out: PathBuf,
        /// How many seeds each combination has
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=1000))]
        seeds: u64,
        /// The sizes of the networks in which hops are counted; Kademlia with 10000 nodes takes most of a GiB
        #[arg(long, value_name = "N,…", value_delimiter = ',', default_value = "20,100,1000")]
        #[arg(value_parser = clap::value_parser!(u32).range(4..=10_000))]
        nodes: Vec<u32>,
    },
    /// Write the files that start an experiment's nodes at Mininet's prompt: dht.json, peers, mnexperiment.txt
    Hosts {
        /// The experiment file
        #[arg(long, value_name = "FILE")]
        experiment: Option<PathBuf>,
        /// The folder for the files
        #[arg(long, value_name = "FOLDER", default_value = "target/hosts")]
        out: PathBuf,
    },
}

fn list(out: &Path, files: Vec<String>) -> anyhow::Result<ExitCode> {
    for file in files {
        simnet::report::say(out.join(file).display())?;
    }
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn main() -> ExitCode {
    pubsub::shell().main(|own| match own {
        Own::Matrix { out, seeds, nodes } => {
            list(&out, matrix::write(&out, seeds, &nodes.into_iter().collect())?)
        }
        Own::Hosts { experiment, out } => {
            let roles: Roles = experiment.as_deref().map(experiment::roles).transpose()?.unwrap_or_default();
            roles.check().map_err(anyhow::Error::msg)?;
            let files = hosts::write(&roles, experiment.as_deref(), &out);
            list(&out, files.with_context(|| matrix::unwritable(&out))?)
        }
    })
}
