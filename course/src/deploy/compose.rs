//! Docker Compose, and stacks on a swarm: the same services for two orchestrators.

use super::{Cluster, PORT, yaml};
use serde_json::json;

/// For `docker-compose up`.
pub fn compose(cluster: &Cluster) -> String {
    let Cluster { name, image, .. } = cluster;
    let file = file(cluster, false);
    format!(
        "# Lab {name}, a container a node. The image `{image}`: docker/build\n# docker-compose -f FILE up\n{file}"
    )
}

/// For `docker stack deploy`.
pub fn swarm(cluster: &Cluster) -> String {
    let Cluster { name, image, .. } = cluster;
    format!(
        "# Lab {name}, a service a node. Each machine needs the image `{image}`: docker/build\n\
         # docker stack deploy --resolve-image never --compose-file FILE {name}\n\
         # Volumes stay on their machine: with several, pin the nodes that have one by deploy.placement.constraints.\n{}",
        file(cluster, true)
    )
}

fn file(cluster: &Cluster, is_swarm: bool) -> String {
    let mut file = if is_swarm { json!({"version": "3.8", "services": {}}) } else { json!({"services": {}}) };
    for node in &cluster.list.nodes {
        let name = &*node.name;
        // Compose takes `$` for the beginning of a variable.
        let arguments = cluster.arguments(name, node, |node| node.name.to_string());
        let command: Vec<String> = arguments.iter().map(|argument| argument.replace('$', "$$")).collect();
        let mut service = json!({
            "image": cluster.image,
            "entrypoint": [format!("/{}", cluster.name)],
            "command": command,
            "hostname": name,
        });
        if node.remembers {
            service["volumes"] = json!([format!("{name}:/data")]);
            file["volumes"][name] = json!({});
        }
        if cluster.takes_connections() {
            let test = ["CMD".to_owned(), "/health".to_owned(), format!("127.0.0.1:{PORT}")];
            service["healthcheck"] = json!({"test": test, "interval": "2s", "timeout": "1s", "retries": 3});
        }
        if is_swarm {
            service["deploy"] = json!({
                // The name of a service then is the address of its container, with no balancer between them.
                "endpoint_mode": "dnsrr",
                "restart_policy": {"condition": if node.is_client { "on-failure" } else { "any" }, "delay": "1s"},
                "resources": {"limits": {"memory": "128M"}},
            });
        }
        file["services"][name] = service;
    }
    yaml::text(&file)
}
