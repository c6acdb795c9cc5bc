//! Generates Kubernetes manifests: a StatefulSet for each role, a Job for each client, and one headless
//! Service through which the nodes discover each other.
//!
//! Two pods must never run under one node name. A StatefulSet guarantees that, whereas a Deployment replaces
//! a deleted pod while that pod is still terminating, even with the `Recreate` strategy.

use super::{Cluster, FEWER_NODES, PORT, yaml};
use serde_json::{Value, json};
use simnet::lab::NodeInfo;
use simnet::lab::measure::Unit;
use simnet::local::kubernetes::Resources;
use simnet::text::{plural, warn};

/// The number of pods that a kubelet runs by default.
const MAX_PODS_PER_KUBELET: usize = 110;
/// The size of a node's volume.
const VOLUME_SIZE: &str = "100Mi";

/// Prints what a manifest asks for, and returns it as a sentence for its header. `remedy` says how to get fewer pods.
fn announce_size(pods: usize, resources: &Value, volumes: usize, remedy: &str) -> String {
    let cpus = Unit::Decimal.show(Resources::requested_millicpus(resources).saturating_mul(pods as u64));
    let mut size = format!("{} and {cpus} {}", plural(pods, "pod"), if cpus == "1" { "CPU" } else { "CPUs" });
    if volumes > 0 {
        size += &format!(", and {} of {VOLUME_SIZE}", plural(volumes, "volume"));
    }

    warn(format_args!("the manifest asks for {size}"));
    if pods > MAX_PODS_PER_KUBELET {
        warn(format_args!(
            "warning: one kubelet runs at most {MAX_PODS_PER_KUBELET} pods by default, so this needs at least {} machines; \
             next: {remedy}",
            pods.div_ceil(MAX_PODS_PER_KUBELET)
        ));
    }
    warn(
        "if no pod appears, `kubectl get events` shows why; to meet a LimitRange or a quota, pass --resources",
    );
    format!("It asks for {size}.")
}

/// Returns the role and ordinal of a node that runs in a StatefulSet: `a1` has role `a` and ordinal 1. A
/// name without a number has ordinal 0.
fn stateful_set_member(node: &NodeInfo) -> Option<(&str, u32)> {
    let role = node.name.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = node.name[role.len()..].parse().unwrap_or(0);
    if node.is_client { None } else { Some((role, number)) }
}

/// Returns whether two nodes have consecutive ordinals in the same StatefulSet.
fn are_consecutive(node: &NodeInfo, next: &NodeInfo) -> bool {
    let Some((role, number)) = stateful_set_member(node) else { return false };
    stateful_set_member(next) == Some((role, number + 1))
}

/// Returns the labels for the objects of the component `name`.
fn labels(cluster: &str, name: &str) -> Value {
    json!({"app.kubernetes.io/name": cluster, "app.kubernetes.io/component": name})
}

/// Returns the DNS name of a node's pod. A StatefulSet names its pods by ordinal.
fn host(cluster: &str, node: &NodeInfo) -> String {
    match stateful_set_member(node) {
        Some((role, number)) => format!("{cluster}-{role}-{number}.{cluster}"),
        None => format!("{cluster}-{}.{cluster}", node.name),
    }
}

/// Returns the YAML manifests for all nodes of an experiment.
pub fn nodes(cluster: &Cluster) -> String {
    let Cluster { name, image, .. } = cluster;
    let service = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "labels": {"app.kubernetes.io/name": name}},
        "spec": {
            "clusterIP": "None",
            // Nodes must resolve each other's names before they become ready.
            "publishNotReadyAddresses": true,
            "selector": {"app.kubernetes.io/name": name},
            "ports": [{"name": "nodes", "port": PORT, "protocol": cluster.protocol()}],
        },
    });
    let groups = cluster.list.nodes.chunk_by(are_consecutive);
    let volumes = groups.clone().filter(|group| has_volumes(group)).map(<[_]>::len).sum();
    let size = announce_size(cluster.list.nodes.len(), &node_resources(cluster), volumes, FEWER_NODES);

    let objects = [service].into_iter().chain(groups.map(|group| object(cluster, group)));
    documents(
        &format!(
            "Lab {name}. Every machine needs the image `{image}`; build it with docker/build.\n# {size}"
        ),
        objects,
    )
}

/// Returns whether the nodes of `group` are a StatefulSet with a volume claim for each pod.
fn has_volumes(group: &[NodeInfo]) -> bool {
    group.iter().any(|node| node.remembers && !node.is_client)
}

fn documents(header: &str, objects: impl Iterator<Item = Value>) -> String {
    let objects: Vec<String> = objects.map(|object| yaml::text(&object)).collect();
    format!("# {header}\n# kubectl apply -f FILE\n{}", objects.join("---\n"))
}

/// The user and group ID that containers run as. Any nonzero value works.
const USER: u32 = 10_001;

/// Returns a security context that lets a container write only to its volumes, with no capabilities.
fn container_security_context() -> Value {
    json!({"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}})
}

/// Returns a security context that runs a pod as non-root, and makes `USER` the group of its volumes.
fn pod_security_context() -> Value {
    json!({"runAsNonRoot": true, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER, "seccompProfile": {"type": "RuntimeDefault"}})
}

/// Escapes `$` as `$$`, because Kubernetes expands `$(NAME)` in arguments.
fn escape_dollars(argument: &str) -> String {
    argument.replace('$', "$$")
}

/// Returns the StatefulSet for the nodes of one role, or the Job for a client.
fn object(cluster: &Cluster, group: &[NodeInfo]) -> Value {
    match stateful_set_member(&group[0]) {
        Some((role, first)) => stateful_set(cluster, group, role, first),
        None => client_job(cluster, &group[0]),
    }
}

/// Returns the requests and limits of a node's container.
fn node_resources(cluster: &Cluster) -> Value {
    cluster
        .resources
        .apply_to(json!({"requests": {"cpu": "50m", "memory": "32Mi"}, "limits": {"memory": "128Mi"}}))
}

/// Returns the container that runs `node`. `component` is the node's role, or its name if it is a client.
fn node_container(cluster: &Cluster, node: &NodeInfo, component: &str) -> Value {
    // All pods of a StatefulSet share one template, so the node's name is built from the pod's ordinal.
    let is_numbered = component != &*node.name;
    let node_name = if is_numbered { format!("{component}$(NUMBER)") } else { node.name.to_string() };
    let arguments = cluster.arguments(&node_name, node, |node| host(&cluster.name, node));
    // The name is not escaped, because Kubernetes must expand its `$(NUMBER)`.
    let arguments: Vec<String> = arguments
        .iter()
        .map(|argument| if *argument == node_name { node_name.clone() } else { escape_dollars(argument) })
        .collect();
    let mut container = json!({
        "name": "node",
        "image": cluster.image,
        "imagePullPolicy": "IfNotPresent",
        "command": [format!("/{}", cluster.name)],
        "args": arguments,
        // This makes the node wait for the servers, and keep failed lookups of their names out of the DNS cache.
        "env": [{"name": "SIMNET_IN_KUBERNETES", "value": "1"}],
        "ports": [{"name": "nodes", "containerPort": PORT, "protocol": cluster.protocol()}],
        "resources": node_resources(cluster),
        "securityContext": container_security_context(),
    });
    if cluster.uses_tcp() && !node.is_client {
        container["readinessProbe"] = json!({"tcpSocket": {"port": "nodes"}, "periodSeconds": 2});
        container["livenessProbe"] =
            json!({"tcpSocket": {"port": "nodes"}, "initialDelaySeconds": 10, "periodSeconds": 10});
    }
    if node.remembers {
        container["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    }
    if is_numbered {
        let label = "metadata.labels['apps.kubernetes.io/pod-index']";
        let variables = container["env"].as_array_mut().expect("it is a list");
        variables.push(json!({"name": "NUMBER", "valueFrom": {"fieldRef": {"fieldPath": label}}}));
    }
    container
}

/// Returns the specification of a pod that avoids the machines of other pods with the labels `spread_labels`.
fn pod_spec(container: &Value, spread_labels: &Value) -> Value {
    json!({
        "automountServiceAccountToken": false,
        "securityContext": pod_security_context(),
        // Spread the pods, so that one machine failure affects as few nodes as possible.
        "topologySpreadConstraints": [{
            "maxSkew": 1,
            "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": spread_labels},
        }],
        "containers": [container],
    })
}

/// Returns the Job that runs a client.
fn client_job(cluster: &Cluster, node: &NodeInfo) -> Value {
    let labels = labels(&cluster.name, &node.name);
    let name = format!("{}-{}", cluster.name, node.name);

    let container = node_container(cluster, node, &node.name);
    let mut pod = pod_spec(&container, &json!({"app.kubernetes.io/name": cluster.name}));
    pod["hostname"] = json!(name);
    pod["subdomain"] = json!(cluster.name);
    if node.remembers {
        pod["volumes"] = json!([{"name": "data", "emptyDir": {}}]);
    }
    pod["restartPolicy"] = json!("OnFailure");

    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let metadata = json!({"name": name, "labels": labels});
    // With this policy, a pod is replaced only once it has terminated.
    let spec = json!({"backoffLimit": 6, "podReplacementPolicy": "Failed", "template": template});
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})
}

/// Returns the StatefulSet for the nodes of one role, whose ordinals start at `first`.
fn stateful_set(cluster: &Cluster, group: &[NodeInfo], role: &str, first: u32) -> Value {
    // The pods share one template, so all get a volume if any of them needs one.
    let node = group.iter().find(|node| node.remembers).unwrap_or(&group[0]);
    let labels = labels(&cluster.name, role);
    let name = format!("{}-{role}", cluster.name);
    let pod = pod_spec(&node_container(cluster, node, role), &labels);

    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let metadata = json!({"name": name, "labels": labels});
    let selector = json!({"matchLabels": labels});
    let claim = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": VOLUME_SIZE}}},
    });
    let mut spec = json!({
        "serviceName": cluster.name,
        "replicas": group.len(),
        "ordinals": {"start": first},
        // A node waits for its peers, so starting pods in order would deadlock.
        "podManagementPolicy": "Parallel",
        "selector": selector,
        "template": template,
    });
    if node.remembers {
        spec["volumeClaimTemplates"] = json!([claim]);
        // By default, the next deployment would start with this one's data.
        spec["persistentVolumeClaimRetentionPolicy"] =
            json!({"whenDeleted": "Delete", "whenScaled": "Retain"});
    }
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec})
}

/// Returns an indexed Kubernetes Job that splits a campaign (one test over many seeds) into `shards` pods.
/// Each pod runs its share of the seeds and prints a summary.
pub fn campaign(program: &str, image: &str, resources: &Resources, seeds: u64, shards: u32) -> String {
    let name = format!("{program}-campaign");
    let resources = resources
        .apply_to(json!({"requests": {"cpu": "1000m", "memory": "64Mi"}, "limits": {"memory": "1Gi"}}));
    let index = "metadata.annotations['batch.kubernetes.io/job-completion-index']";
    let container = json!({
        "name": "shard",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": [format!("/{program}")],
        "args": ["simulate", "--seeds", seeds.to_string(), "--shard", format!("$(SHARD)/{shards}"), "--threads", "1", "--json"],
        "env": [{"name": "SHARD", "valueFrom": {"fieldRef": {"fieldPath": index}}}],
        "resources": resources,
        "securityContext": container_security_context(),
    });
    // A pod fails when one of its seeds violates an invariant. That is a valid test result, so the pod must
    // not be restarted.
    let pod = json!({
        "automountServiceAccountToken": false,
        "securityContext": pod_security_context(),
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
    let size =
        announce_size(shards as usize, &resources, 0, "pass fewer --shards, or let the other pods wait");
    let header = format!(
        "{seeds} seeds of lab {program} in {shards} shards. {size}\n\
         # When all pods have finished, merge their results:\n\
         # for pod in $(kubectl get pods -l job-name={name} -o name); do kubectl logs $pod >${{pod#pod/}}.log; done\n\
         # cargo course merge {name}-*.log"
    );
    documents(&header, [job].into_iter())
}
