//! `pubsub hosts`: the files with which the nodes of an experiment are started at Mininet's prompt, in the formats of the original course.
//!
//! | file | content |
//! |---|---|
//! | `dht.json` | the nodes of the directory, each with its place on the Chord ring: the first six bytes of the SHA-256 of its name and address |
//! | `peers` | the address of each node, for `pubsub node NAME --peers peers` |
//! | `mnexperiment.txt` | a command a line, each on its node's host: `source mnexperiment.txt` |

use crate::cluster::Roles;
use crate::directory::ring::{address, id};
use serde_json::json;
use simnet::NodeId;
use simnet::text::quoted;
use simnet::trace::Name;
use std::path::Path;
use std::{fs, io};

/// Writes the files for these roles into the folder `out`; `experiment` is their file. Returns the names of the files.
///
/// # Errors
/// When a file cannot be written.
pub fn write(roles: &Roles, experiment: Option<&Path>, out: &Path) -> io::Result<Vec<String>> {
    let cluster = roles.cluster();
    let nodes: Vec<(NodeId, &Name)> = (0..).map(NodeId).zip(cluster.names()).collect();
    let host = |node: &NodeId| format!("h{}", node.0 + 1);
    let dht = roles.directories().map(|node| {
 let (name, address) = (nodes[node.index()].1, address(node));
 json!({"id": name, "hash": id(name, node), "IP": address.ip(), "port": address.port(), "host": host(&node)})
});
    let dht = json!({"dht": dht.collect::<Vec<_>>()});
    let peers = nodes.iter().map(|(node, name)| format!("{name}={}\n", address(*node)));
    // Mininet may run in another folder, and with root's PATH.
    let whole = |path: &Path| std::path::absolute(path).map(|path| quoted(&path).into_owned());
    let (program, folder) = (whole(&std::env::current_exe()?)?, whole(out)?);
    let experiment =
        experiment.map(whole).transpose()?.map_or_else(String::new, |file| format!(" --experiment {file}"));
    let commands = nodes.iter().map(|(node, name)| {
        format!(
            "{} {program} node {name} --peers {folder}/peers{experiment} > {folder}/{name}.out 2>&1 &\n",
            host(node)
        )
    });
    fs::create_dir_all(out)?;
    let files = [
        ("dht.json", format!("{dht}\n")),
        ("peers", peers.collect()),
        ("mnexperiment.txt", commands.collect::<String>()),
    ];
    for (name, text) in &files {
        fs::write(out.join(name), text)?;
    }
    Ok(files.map(|(name, _)| name.to_string()).into())
}
