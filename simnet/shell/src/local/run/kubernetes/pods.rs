//! Reads the status of a Job's pods, and explains why they are not running. This module does no I/O.

use super::agent::DISCONNECTED;
use super::job::Job;
use super::kubectl::MANUAL;
use serde_json::Value;
use std::net::IpAddr;
use std::time::Duration;

/// The reasons for which a container waits if its image is not available.
const IMAGE_REASONS: [&str; 4] =
    ["ErrImageNeverPull", "ErrImagePull", "ImagePullBackOff", "InvalidImageName"];
/// The remedy if the cluster has no room for a run.
const FEWER_NODES: &str = "reduce the node counts in the experiment's [roles]";

/// The error if a pod has ended without a more specific reason.
pub(super) const DISAPPEARED: &str =
    "a pod was deleted, or lost its connection to this program; next: run again";

/// One pod of a Job.
#[derive(Clone, Debug)]
pub(super) struct Pod {
    pub name: String,
    /// The ID of the node that the pod hosts.
    pub index: usize,
    /// The Kubernetes node that runs the pod. It is empty until the pod is scheduled.
    pub machine: String,
    pub address: Option<IpAddr>,
    /// The limit that the Job or the namespace has set, such as `200m`.
    pub cpu_limit: Option<String>,
    state: State,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    Unschedulable { message: String },
    Starting { reason: String, message: String },
    Running,
    Ended { reason: String, message: String },
}

impl Pod {
    pub fn is_running(&self) -> bool {
        self.state == State::Running && self.address.is_some()
    }

    /// Returns the kubelet's message if the pod is waiting because its image is not available.
    fn image_error(&self) -> Option<&str> {
        match &self.state {
            State::Starting { reason, message } if IMAGE_REASONS.contains(&reason.as_str()) => Some(message),
            _ => None,
        }
    }
}

/// Returns a string on one line, or an empty string for any other value.
fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Reads pod objects, and sorts them by their index.
pub(super) fn parse(objects: &[Value]) -> Vec<Pod> {
    let mut pods = Vec::new();
    for object in objects {
        let index = text(&object["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"]);
        pods.push(Pod {
            name: text(&object["metadata"]["name"]),
            index: index.parse().unwrap_or_default(),
            machine: text(&object["spec"]["nodeName"]),
            address: text(&object["status"]["podIP"]).parse().ok(),
            cpu_limit: object["spec"]["containers"][0]["resources"]["limits"]["cpu"]
                .as_str()
                .map(String::from),
            state: state(&object["status"]),
        });
    }
    pods.sort_by_key(|pod| pod.index);
    pods
}

fn state(status: &Value) -> State {
    // An evicted pod has a reason of its own.
    if status["phase"] == "Failed" && status["reason"].is_string() {
        return State::Ended { reason: text(&status["reason"]), message: text(&status["message"]) };
    }
    let mut conditions = status["conditions"].as_array().into_iter().flatten();
    if let Some(condition) = conditions.find(|condition| condition["reason"] == "Unschedulable") {
        return State::Unschedulable { message: text(&condition["message"]) };
    }

    // The cluster may have added containers of its own.
    let mut containers = status["containerStatuses"].as_array().into_iter().flatten();
    let container = containers.find(|container| container["name"] == super::job::CONTAINER);
    let state = &container.unwrap_or(&Value::Null)["state"];
    if state["running"].is_object() {
        State::Running
    } else if let Some(ended) = state.get("terminated") {
        // The message is the end of the agent's log, which also has its replies to the driver.
        let log = ended["message"].as_str().unwrap_or_default();
        let errors: Vec<&str> = log.lines().filter(|line| !line.ends_with('}')).collect();
        State::Ended { reason: text(&ended["reason"]), message: errors.join(" ") }
    } else {
        State::Starting {
            reason: text(&state["waiting"]["reason"]),
            message: text(&state["waiting"]["message"]),
        }
    }
}

/// Returns the advice to build the image and to bring it into the cluster.
fn rebuild(job: &Job) -> String {
    let number = job.lab.split('-').next().unwrap_or_default();
    let transfer = if job.is_pulled() { "push the image" } else { "load the image into the cluster" };
    format!(
        "next: run `docker/build {number}` (add any other labs that you need), and {transfer} as {MANUAL} describes"
    )
}

/// Returns the error for a pod whose program was built from other sources.
pub(super) fn outdated(pod: &Pod, job: &Job) -> String {
    format!(
        "the image `{}` on {} was not built from the current code; {}",
        job.image,
        pod.machine,
        rebuild(job)
    )
}

/// Returns an error if no pod of some machine can get the image. A kubelet limits the rate of its pulls, so the
/// failure of only some pods is temporary.
pub(super) fn image_problem(pods: &[Pod], job: &Job) -> Option<String> {
    for pod in pods {
        let mut neighbors = pods.iter().filter(|other| other.machine == pod.machine);
        if let Some(message) = pod.image_error()
            && neighbors.all(|other| other.image_error().is_some())
        {
            let mut error =
                format!("{} cannot get the image `{}` ({message}); {}", pod.machine, job.image, rebuild(job));
            if job.is_pulled() {
                error += "; if you have, check the image's name and the namespace's pull secret";
            }
            return Some(error);
        }
    }
    None
}

/// Returns an error if a pod has ended. The Job then ends the other pods, so a specific reason is preferred.
pub(super) fn failure(pods: &[Pod], job: &Job) -> Option<String> {
    let mut unspecific = None;
    for pod in pods {
        let State::Ended { reason, message } = &pod.state else { continue };
        let Job { image, program, .. } = job;
        let name = &pod.name;
        if message.contains("unrecognized subcommand") {
            return Some(outdated(pod, job));
        } else if message.contains("exec format error") {
            return Some(format!(
                "the image `{image}` is for another CPU architecture than {}; next: build it on a machine like that one",
                pod.machine
            ));
        } else if message.contains("no such file") {
            return Some(format!("the image `{image}` has no program {program}; {}", rebuild(job)));
        } else if reason == "OOMKilled" {
            return Some(format!(
                "the pod {name} needed more than {} of memory; next: use a smaller workload, or raise limits.memory with --resources",
                text(&job.container_resources()["limits"]["memory"])
            ));
        } else if reason != "Error" {
            return Some(format!(
                "the cluster has ended the pod {name} ({reason}: {message}); next: run again"
            ));
        }
        if !message.is_empty() && !message.contains(DISCONNECTED) {
            return Some(format!("the pod {name} has failed ({message}); next: run again"));
        }
        unspecific = Some(DISAPPEARED.to_string());
    }
    unspecific
}

/// Returns an error if the scheduler finds no machine for a pod.
pub(super) fn unschedulable(pods: &[Pod], job: &Job) -> Option<String> {
    let mut messages = Vec::new();
    for pod in pods {
        if let State::Unschedulable { message } = &pod.state {
            messages.push(message);
        }
    }
    let message = messages.first()?;
    Some(format!(
        "{} of {} pods cannot be scheduled ({message}); next: {FEWER_NODES}, request less with --resources, or make more machines available",
        messages.len(),
        job.pods
    ))
}

/// Returns an error if the Job has `events` with the reason `FailedCreate`. `created` is the number of its pods.
pub(super) fn refusal(events: &[Value], created: usize, job: &Job) -> Option<String> {
    let message = text(&events.last()?["message"]);
    let cause = message.split_once("is forbidden: ").map_or(&*message, |(_, cause)| cause);
    let next = if cause.contains("exceeded quota") {
        format!(
            "{FEWER_NODES}, ask for less with --resources, or delete other pods (`kubectl describe quota` shows the usage)"
        )
    } else if ["must specify", " per Container", " per Pod", "resources."]
        .iter()
        .any(|text| cause.contains(text))
    {
        "set values that the namespace allows, as in `--resources requests.cpu=100m,limits.memory=128Mi` \
         (`kubectl describe limitrange,quota` shows its rules)"
            .to_string()
    } else {
        format!("show the cluster's administrator this message, and what {MANUAL} says a run needs")
    };
    Some(format!("the cluster has created only {created} of {} pods ({cause}); next: {next}", job.pods))
}

/// Returns the error for pods that are still not running after `timeout`.
pub(super) fn too_slow(pods: &[Pod], job: &Job, timeout: Duration) -> String {
    let running = pods.iter().filter(|pod| pod.is_running()).count();
    let mut error = format!("only {running} of {} pods are running after {timeout:?}", job.pods);
    if let Some(pod) = pods.iter().find(|pod| !pod.is_running())
        && let State::Starting { reason, message } = &pod.state
    {
        error += &format!(" ({} on {}: {})", pod.name, pod.machine, format!("{reason} {message}").trim());
    }
    error + "; next: look for the cause in `kubectl get events`"
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn job(image: &str) -> Job {
        Job {
            name: "paxos-1".to_string(),
            lab: "07-paxos".to_string(),
            program: "/paxos".to_string(),
            image: image.to_string(),
            pods: 2,
            deadline: Duration::ZERO,
            limits_cpu: false,
            resources: Default::default(),
        }
    }

    /// Returns a pod on the machine `m1` for each state of a container.
    fn pods(states: &[Value]) -> Vec<Pod> {
        let object = |(index, state): (usize, &Value)| {
            json!({
                "metadata": {
                    "name": format!("pod{index}"),
                    "annotations": {"batch.kubernetes.io/job-completion-index": index.to_string()},
                },
                "spec": {"nodeName": "m1"},
                "status": {"podIP": "10.0.0.2", "containerStatuses": [{"name": "proxy"}, {"name": "node", "state": state}]},
            })
        };
        parse(&states.iter().enumerate().map(object).rev().collect::<Vec<_>>())
    }

    fn waiting(reason: &str) -> Value {
        json!({"waiting": {"reason": reason, "message": "why"}})
    }

    fn ended(reason: &str, message: &str) -> Value {
        json!({"terminated": {"reason": reason, "message": message}})
    }

    #[test]
    fn pods_are_in_the_order_of_their_nodes() {
        let mut states = vec![json!({"running": {}}); 11];
        states[10] = waiting("ContainerCreating");
        let pods = pods(&states);
        assert_eq!(pods.iter().map(|pod| pod.index).collect::<Vec<_>>(), Vec::from_iter(0..11));
        assert_eq!(pods.iter().position(|pod| !pod.is_running()), Some(10));
    }

    #[test]
    fn an_image_is_missing_only_if_no_pod_of_a_machine_gets_it() {
        let registry = job("registry.example/ada/course");
        assert_eq!(
            image_problem(&pods(&[waiting("ErrImagePull"), waiting("ContainerCreating")]), &registry),
            None
        );
        let missing = pods(&[waiting("ErrImagePull"), waiting("ImagePullBackOff")]);
        assert!(image_problem(&missing, &registry).unwrap().contains("that you need), and push the image"));
        assert!(image_problem(&missing, &job("localhost/course")).unwrap().contains("and load the image"));
    }

    #[test]
    fn the_cause_of_a_failure_is_found_among_the_pods_that_it_has_ended() {
        for (cause, expected) in [
            (ended("Error", "error: unrecognized subcommand 'pod'\n"), "was not built from the current code"),
            (
                ended("StartError", "exec: \"/paxos\": stat /paxos: no such file or directory"),
                "has no program /paxos",
            ),
            (ended("Error", "exec /paxos: exec format error"), "another CPU architecture"),
            (
                ended("Error", "error: no driver has connected"),
                "pod1 has failed (error: no driver has connected)",
            ),
            (ended("OOMKilled", ""), "pod1 needed more than 256Mi"),
            (ended("Error", "{\"unix_us\":1}\n"), "was deleted, or lost its connection"),
        ] {
            let error = failure(&pods(&[ended("Error", DISCONNECTED), cause]), &job("course")).unwrap();
            assert!(error.contains(expected), "{error}");
        }
        assert_eq!(
            failure(&pods(&[json!({"running": {}}), waiting("ContainerCreating")]), &job("course")),
            None
        );

        let evicted = json!({"status": {"phase": "Failed", "reason": "Evicted", "message": "The node was low on disk."}});
        assert!(
            failure(&parse(&[evicted]), &job("course"))
                .unwrap()
                .contains("(Evicted: The node was low on disk.)")
        );
    }

    #[test]
    fn a_shortage_says_how_many_pods_it_affects() {
        let condition =
            json!({"type": "PodScheduled", "reason": "Unschedulable", "message": "Insufficient cpu."});
        let pods = parse(&[json!({"status": {"conditions": [condition]}}), json!({})]);
        let error = unschedulable(&pods, &job("course")).unwrap();
        assert!(
            error.starts_with("1 of 2 pods cannot be scheduled (Insufficient cpu.); next: reduce"),
            "{error}"
        );

        let event =
            json!({"message": "Error creating: pods \"x\" is forbidden: exceeded quota: q, limited: pods=1"});
        let error = refusal(&[event], 1, &job("course")).unwrap();
        assert!(
            error.contains("only 1 of 2 pods (exceeded quota: q, limited: pods=1); next: reduce"),
            "{error}"
        );
        assert_eq!(refusal(&[], 1, &job("course")), None);
    }
}
