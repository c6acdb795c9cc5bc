//! The Job whose pods are the hosts of one run.

use super::agent;
use super::resources::Resources;
use serde_json::{Value, json};
use std::time::Duration;

/// The name of each pod's only container.
pub(super) const CONTAINER: &str = "node";
/// The only directory that a pod can write to. It lives as long as the pod.
pub(super) const DATA_DIRECTORY: &str = "/data";
/// The default memory limit of a pod.
const MEMORY_LIMIT: &str = "256Mi";
/// The default CPU limit of a pod, if it must have one.
const CPU_LIMIT: &str = "200m";
/// The label on the Job and on its pods. Its value is the Job's name.
const LABEL: &str = "simnet.run";
/// The user and group ID of the processes. Any nonzero value works.
const USER: u32 = 10_001;
/// How long a failed Job is kept, so that a driver that is still running can read why it has failed.
const KEPT_AFTER_FAILURE: Duration = Duration::from_secs(20);

/// The description of a Job.
#[derive(Clone, Debug)]
pub(super) struct Job {
    /// A name that no other run has.
    pub name: String,
    /// The lab's directory name.
    pub lab: String,
    /// The path of the lab's program in the image.
    pub program: String,
    pub image: String,
    pub pods: usize,
    /// The time after which Kubernetes ends the pods, even if the driver's sessions have not been closed.
    pub deadline: Duration,
    /// Whether each pod gets [`CPU_LIMIT`]. A limit throttles a node, so it is set only if a quota demands it.
    pub limits_cpu: bool,
    pub resources: Resources,
}

impl Job {
    /// Returns the flag of `kubectl` that selects this Job and its pods, and nothing else.
    pub fn selector(&self) -> String {
        format!("--selector={LABEL}={}", self.name)
    }

    /// Returns whether the image comes from a registry. Otherwise, it must have been loaded into each machine.
    pub fn is_pulled(&self) -> bool {
        // Podman gives local images this prefix.
        self.image.contains('/') && !self.image.starts_with("localhost/")
    }

    /// Returns the requests and limits of each pod.
    pub fn container_resources(&self) -> Value {
        let mut defaults =
            json!({"requests": {"cpu": "25m", "memory": "32Mi"}, "limits": {"memory": MEMORY_LIMIT}});
        if self.limits_cpu {
            defaults["limits"]["cpu"] = json!(CPU_LIMIT);
        }
        self.resources.apply_to(defaults)
    }

    /// Returns the Job as an object of the Kubernetes API. Its pods meet the Pod Security Standard `restricted`.
    pub fn manifest(&self) -> Value {
        let labels = json!({LABEL: self.name});
        let container = json!({
            "name": CONTAINER,
            "image": self.image,
            // A tag in a registry may have been pushed again.
            "imagePullPolicy": if self.is_pulled() { "Always" } else { "Never" },
            "command": [self.program, agent::COMMAND],
            // The agent's input ends with the driver's session.
            "stdin": true,
            "stdinOnce": true,
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "resources": self.container_resources(),
            "securityContext": {
                "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": true,
                "capabilities": {"drop": ["ALL"]},
            },
            "volumeMounts": [{"name": "data", "mountPath": DATA_DIRECTORY}],
        });

        let pod = json!({
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 1,
            "automountServiceAccountToken": false,
            "securityContext": {
                "runAsNonRoot": true,
                "runAsUser": USER,
                "runAsGroup": USER,
                "fsGroup": USER,
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            "topologySpreadConstraints": [{
                "maxSkew": 1,
                "topologyKey": "kubernetes.io/hostname",
                "whenUnsatisfiable": "ScheduleAnyway",
                "labelSelector": {"matchLabels": labels},
            }],
            "containers": [container],
            "volumes": [{"name": "data", "emptyDir": {}}],
        });
        json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": self.name, "labels": labels},
            "spec": {
                "completionMode": "Indexed",
                "completions": self.pods,
                "parallelism": self.pods,
                // A replacement would lack the node's files, so the loss of one pod ends all of them.
                "backoffLimit": 0,
                "activeDeadlineSeconds": self.deadline.as_secs(),
                "ttlSecondsAfterFinished": KEPT_AFTER_FAILURE.as_secs(),
                "template": {"metadata": {"labels": labels}, "spec": pod},
            },
        })
    }
}
