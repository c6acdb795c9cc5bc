//! Checks that every object that `cargo course manifest --to kubernetes` prints is a valid Kubernetes API
//! type without unknown keys.
//!
//! Run with `cargo test -p manifests`. No cluster is needed.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Service;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;

/// Runs `course manifest` with `arguments` and parses the YAML documents that it prints.
fn objects(arguments: &[&str]) -> Vec<Value> {
    let cargo = std::env::var_os("CARGO").unwrap_or("cargo".into());
    let mut course = Command::new(cargo);
    course
        .args(["run", "--quiet", "-p", "course", "--", "manifest"])
        .args(arguments)
        .args(["--to", "kubernetes"]);
    let output = course.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    serde_yaml_ng::Deserializer::from_str(&text)
        .map(|document| Value::deserialize(document).unwrap())
        .collect()
}

/// Asserts that `object` survives a round trip through `T`. Deserialization drops unknown keys, so they show
/// up as a difference.
fn assert_round_trips<T: DeserializeOwned + Serialize>(object: &Value) {
    let typed: T =
        serde_json::from_value(object.clone()).unwrap_or_else(|error| panic!("{error}: {object:#}"));
    assert_eq!(serde_json::to_value(typed).unwrap(), *object);
}

fn check(objects: &[Value]) -> BTreeSet<&str> {
    let mut kinds = BTreeSet::new();
    for object in objects {
        let kind = object["kind"].as_str().unwrap();
        match kind {
            "Service" => assert_round_trips::<Service>(object),
            "StatefulSet" => assert_round_trips::<StatefulSet>(object),
            "Job" => assert_round_trips::<Job>(object),
            other => panic!("unexpected kind {other}"),
        }
        let spec = &object["spec"];
        if !spec["selector"]["matchLabels"].is_null() {
            assert_eq!(spec["selector"]["matchLabels"], spec["template"]["metadata"]["labels"]);
        }
        let pod = &spec["template"]["spec"];
        if !pod.is_null() {
            assert_eq!(pod["securityContext"]["runAsNonRoot"], true, "{object:#}");
            assert_eq!(
                pod["containers"][0]["securityContext"]["allowPrivilegeEscalation"], false,
                "{object:#}"
            );
        }
        kinds.insert(kind);
    }
    kinds
}

#[test]
fn cluster_objects_match_the_kubernetes_api() {
    let kinds = objects(&["07"]);
    assert_eq!(check(&kinds), ["Job", "Service", "StatefulSet"].into());
}

#[test]
fn campaign_job_matches_the_kubernetes_api() {
    let job = objects(&["07", "--campaign", "1000000", "--shards", "64"]);
    assert_eq!(check(&job), ["Job"].into());
    assert_eq!(job[0]["spec"]["completions"], 64);
}

#[test]
fn lab_12_has_a_stateful_set_for_each_role() {
    let experiment = concat!(env!("CARGO_MANIFEST_DIR"), "/../../12-pubsub/experiments/cluster.toml");
    let objects = objects(&["12", "--experiment", experiment]);
    assert_eq!(check(&objects), ["Service", "StatefulSet"].into());
    for (role, replicas, has_volumes) in
        [("pub", 5, true), ("b", 2, false), ("sub", 4, false), ("d", 3, true)]
    {
        let name = format!("pubsub-{role}");
        let spec = &objects.iter().find(|object| object["metadata"]["name"] == name).unwrap()["spec"];
        assert_eq!(spec["replicas"], replicas, "{name}");
        assert_eq!(spec["volumeClaimTemplates"].is_array(), has_volumes, "{name}");
    }
}
