//! Kubernetes: a StatefulSet for the nodes of a role that keep their state, a Deployment or a Job for each other node, and one headless Service by
//! which all find each other.

use super::{Cluster, PORT, yaml};
use serde_json::{Value, json};
use simnet::lab::Listed;

/// The role and the number of a node that a StatefulSet runs: `a1` is number 1 of the role `a`.
fn in_set(node: &Listed) -> Option<(&str, u32)> {
    let role = node.name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let number = node.name[role.len()..].parse().ok()?;
    (node.remembers && !node.is_client).then_some((role, number))
}

/// Whether two nodes follow each other in one StatefulSet.
fn are_neighbours(one: &Listed, next: &Listed) -> bool {
    in_set(one).is_some_and(|(role, number)| in_set(next) == Some((role, number + 1)))
}

/// The labels of all objects with the component `name`.
fn labels(cluster: &str, name: &str) -> Value {
    json!({"app.kubernetes.io/name": cluster, "app.kubernetes.io/component": name})
}

/// The name of a node's pod: a StatefulSet numbers its own.
fn host(cluster: &str, node: &Listed) -> String {
    match in_set(node) {
        Some((role, number)) => format!("{cluster}-{role}-{number}.{cluster}"),
        None => format!("{cluster}-{}.{cluster}", node.name),
    }
}

/// The objects for the nodes of an experiment.
pub fn nodes(cluster: &Cluster) -> String {
    let Cluster { name, image, .. } = cluster;
    let service = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "labels": {"app.kubernetes.io/name": name}},
        "spec": {
            "clusterIP": "None",
            // Nodes look for each other before they are ready.
            "publishNotReadyAddresses": true,
            "selector": {"app.kubernetes.io/name": name},
            "ports": [{"name": "nodes", "port": PORT, "protocol": cluster.protocol()}],
        },
    });
    let groups = cluster.list.nodes.chunk_by(are_neighbours);
    let objects = [service].into_iter().chain(groups.map(|group| object(cluster, group)));
    documents(&format!("Lab {name}. Each machine needs the image `{image}`: docker/build"), objects)
}

fn documents(about: &str, objects: impl Iterator<Item = Value>) -> String {
    let objects: Vec<String> = objects.map(|object| yaml::text(&object)).collect();
    format!("# {about}\n# kubectl apply -f FILE\n{}", objects.join("---\n"))
}

/// The user and group of the programs: any number but root's.
const USER: u32 = 10_001;

/// What a container may do: run its program, and write to its volumes.
fn container_rights() -> Value {
    json!({"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}})
}

/// The same for a pod. Its volumes belong to the group.
fn pod_rights() -> Value {
    json!({"runAsNonRoot": true, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER, "seccompProfile": {"type": "RuntimeDefault"}})
}

/// Kubernetes replaces `$(NAME)` in arguments, and `$$` by `$`: each `$` that stands for itself is doubled.
fn literal(argument: &str) -> String {
    argument.replace('$', "$$")
}

/// The object for the nodes of one StatefulSet, or for another node.
fn object(cluster: &Cluster, group: &[Listed]) -> Value {
    let node = &group[0];
    let (component, first) = in_set(node).unzip();
    let (component, is_set) = (component.unwrap_or(&node.name), first.is_some());
    let labels = labels(&cluster.name, component);
    let name = format!("{}-{component}", cluster.name);
    // The pods of a set differ in their number alone.
    let called = if is_set { format!("{component}$(NUMBER)") } else { node.name.to_string() };
    let arguments = cluster.arguments(&called, node, |node| host(&cluster.name, node));
    let arguments: Vec<String> = arguments
        .iter()
        .map(|argument| if *argument == called { called.clone() } else { literal(argument) })
        .collect();
    let mut container = json!({
        "name": "node",
        "image": cluster.image,
        "imagePullPolicy": "IfNotPresent",
        "command": [format!("/{}", cluster.name)],
        "args": arguments,
        "ports": [{"name": "nodes", "containerPort": PORT, "protocol": cluster.protocol()}],
        "resources": {"requests": {"cpu": "50m", "memory": "32Mi"}, "limits": {"memory": "128Mi"}},
        "securityContext": container_rights(),
    });
    if cluster.takes_connections() && !node.is_client {
        container["readinessProbe"] = json!({"tcpSocket": {"port": "nodes"}, "periodSeconds": 2});
        container["livenessProbe"] =
            json!({"tcpSocket": {"port": "nodes"}, "initialDelaySeconds": 10, "periodSeconds": 10});
    }
    if node.remembers {
        container["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    }
    if is_set {
        let label = "metadata.labels['apps.kubernetes.io/pod-index']";
        container["env"] = json!([{"name": "NUMBER", "valueFrom": {"fieldRef": {"fieldPath": label}}}]);
    }
    let mut pod = json!({
        "automountServiceAccountToken": false,
        "securityContext": pod_rights(),
        // A machine that fails takes as few nodes with it as possible.
        "topologySpreadConstraints": [{
            "maxSkew": 1,
            "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": if is_set { labels.clone() } else { json!({"app.kubernetes.io/name": cluster.name}) }},
        }],
        "containers": [container],
    });
    if !is_set {
        pod["hostname"] = json!(name);
        pod["subdomain"] = json!(cluster.name);
        if node.remembers {
            pod["volumes"] = json!([{"name": "data", "emptyDir": {}}]);
        }
    }
    if node.is_client {
        pod["restartPolicy"] = json!("OnFailure");
    }
    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let metadata = json!({"name": name, "labels": labels});
    let selector = json!({"matchLabels": labels});
    if node.is_client {
        return json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"backoffLimit": 6, "template": template}});
    }
    if !is_set {
        // Two pods of one name must not run at once.
        let spec = json!({"replicas": 1, "strategy": {"type": "Recreate"}, "selector": selector, "template": template});
        return json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec});
    }
    let claim = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Mi"}}},
    });
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": {
        "serviceName": cluster.name,
        "replicas": group.len(),
        "ordinals": {"start": first},
        // A node waits for its peers, so pods must not start one after the other.
        "podManagementPolicy": "Parallel",
        "selector": selector,
        "template": template,
        "volumeClaimTemplates": [claim],
    }})
}

/// A job whose pods each run one shard of a campaign, and print its summary.
pub fn campaign(program: &str, image: &str, seeds: u64, shards: u32) -> String {
    let name = format!("{program}-campaign");
    let index = "metadata.annotations['batch.kubernetes.io/job-completion-index']";
    let container = json!({
        "name": "shard",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": [format!("/{program}")],
        "args": ["simulate", "--seeds", seeds.to_string(), "--shard", format!("$(SHARD)/{shards}"), "--threads", "1", "--json"],
        "env": [{"name": "SHARD", "valueFrom": {"fieldRef": {"fieldPath": index}}}],
        "resources": {"requests": {"cpu": "1", "memory": "64Mi"}, "limits": {"memory": "1Gi"}},
        "securityContext": container_rights(),
    });
    // A shard that has found a broken rule has finished its task: its pod fails, and must not run again.
    let pod = json!({
        "automountServiceAccountToken": false,
        "securityContext": pod_rights(),
        "restartPolicy": "Never",
        "containers": [container],
    });
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "labels": labels(program, "campaign")}, "spec": {
        "completionMode": "Indexed",
        "completions": shards,
        "parallelism": shards,
        "backoffLimitPerIndex": 0,
        "template": {"metadata": {"labels": labels(program, "campaign")}, "spec": pod},
    }});
    let about = format!(
        "{seeds} seeds of lab {program} in {shards} shards. Once all pods have ended, add them up:\n\
         # for pod in $(kubectl get pods -l job-name={name} -o name); do kubectl logs $pod >${{pod#pod/}}.log; done\n\
         # cargo course merge {name}-*.log"
    );
    documents(&about, [job].into_iter())
}
