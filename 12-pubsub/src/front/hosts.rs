//! `pubsub hosts`, which writes the files that start an experiment's nodes at Mininet's prompt, in the
//! formats of Vanderbilt's CS 6381. Provided code.
//!
//! | File | Contents |
//! |---|---|
//! | `dht.json` | The directory's nodes, each with its Chord ID |
//! | `peers` | The address of each node, for `pubsub node NAME --peers peers` |
//! | `mnexperiment.txt` | One command per node, for Mininet's `source` command |

use super::dht::{Dht, Member};
use crate::cluster::Roles;
use crate::directory::ring::{address, id};
use simnet::NodeId;
use simnet::lab::Setup;
use simnet::text::quoted;
use std::path::Path;
use std::{fs, io};

/// Writes the files for `roles`, which were read from `experiment`, into the directory `out`. Returns their
/// names.
///
/// # Errors
/// Fails if a file cannot be written.
pub fn write(roles: &Roles, experiment: Option<&Path>, out: &Path) -> io::Result<Vec<String>> {
    write_with_dht(roles, experiment, None, out)
}

/// Like [`write()`], but the directory's nodes run on the hosts and ports that `dht` lists, in its order.
/// Their names and Chord IDs do not depend on `dht`.
///
/// # Errors
/// Fails if a file cannot be written.
pub fn write_with_dht(
    roles: &Roles,
    experiment: Option<&Path>,
    dht: Option<&Dht>,
    out: &Path,
) -> io::Result<Vec<String>> {
    let listed: &[Member] = match dht {
        Some(dht) => &dht.nodes,
        None => &[],
    };
    let cluster = roles.cluster();
    let mut nodes = Vec::new();
    for (node, name) in (0..).zip(cluster.names()) {
        nodes.push(place(roles, NodeId(node), name, listed));
    }

    let directory = Dht { nodes: roles.directories().map(|node| nodes[node.index()].clone()).collect() };
    let json = serde_json::to_string(&directory)?;
    let peers: Vec<String> = nodes.iter().map(|node| format!("{}={}\n", node.name, node.address())).collect();
    let commands = mininet_commands(roles, &nodes, experiment, out)?;

    fs::create_dir_all(out)?;
    let files =
        [("dht.json", format!("{json}\n")), ("peers", peers.concat()), ("mnexperiment.txt", commands)];
    for (name, text) in &files {
        fs::write(out.join(name), text)?;
    }
    Ok(files.map(|(name, _)| name.to_string()).into())
}

/// Chooses the host and address of `node`. The directory's nodes get those in `listed`, in order.
fn place(roles: &Roles, node: NodeId, name: &str, listed: &[Member]) -> Member {
    let mut member = Member {
        name: name.to_string(),
        hash: id(name, node).into(),
        ip: (*address(node).ip()).into(),
        port: address(node).port(),
        host: format!("h{}", node.0 + 1),
    };
    for (directory, entry) in roles.directories().zip(listed) {
        if directory == node {
            return Member { name: member.name, hash: member.hash, ..entry.clone() };
        }
    }

    // The node may share its host with nodes of the directory.
    while listed.iter().any(|entry| entry.address() == member.address()) {
        member.port += 1;
    }
    member
}

/// Returns the text of `mnexperiment.txt`, which has one command per node.
fn mininet_commands(
    roles: &Roles,
    nodes: &[Member],
    experiment: Option<&Path>,
    out: &Path,
) -> io::Result<String> {
    // Use absolute paths, because Mininet may run in another directory and with root's PATH.
    let program = quoted_absolute(&std::env::current_exe()?)?;
    let dir = quoted_absolute(out)?;
    let experiment = match experiment {
        Some(file) => format!(" --experiment {}", quoted_absolute(file)?),
        None => String::new(),
    };

    let has_storage = roles.bounds().may_crash;
    let mut commands = String::new();
    for (node, Member { name, host, .. }) in (0..).zip(nodes) {
        let data = if has_storage.contains(&NodeId(node)) {
            // The path includes the node ID, because a directory cannot be reused under another ID.
            format!(" --data {dir}/data/{name}-{node}")
        } else {
            String::new()
        };
        commands += &format!(
            "{host} {program} node {name} --peers {dir}/peers{experiment}{data} > {dir}/{name}.out 2>&1 &\n"
        );
    }
    Ok(commands)
}

/// Returns the absolute form of `path`, quoted for a shell.
fn quoted_absolute(path: &Path) -> io::Result<String> {
    let path = std::path::absolute(path)?;
    Ok(quoted(&path).into_owned())
}
