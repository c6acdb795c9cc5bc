//! Each object that `cargo course manifest --to kubernetes` writes is one of Kubernetes' own types, and has no key that its type does not know.
//!
//! `cargo test -p manifests`: it needs no cluster.

use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Service;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;

/// The objects that the command writes.
fn objects(arguments: &[&str]) -> Vec<Value> {
    let cargo = std::env::var_os("CARGO").unwrap_or("cargo".into());
    let mut course = Command::new(cargo);
    course
        .args(["run", "--quiet", "-p", "course", "--", "manifest"])
        .args(arguments)
        .args(["--to", "kubernetes"]);
    let said = course.output().unwrap();
    assert!(said.status.success(), "{}", String::from_utf8_lossy(&said.stderr));
    let text = String::from_utf8(said.stdout).unwrap();
    serde_yaml_ng::Deserializer::from_str(&text)
        .map(|document| Value::deserialize(document).unwrap())
        .collect()
}

/// Reads the object as its type, which passes over what it does not know, and compares what comes back.
fn is<T: DeserializeOwned + Serialize>(object: &Value) {
    let typed: T =
        serde_json::from_value(object.clone()).unwrap_or_else(|error| panic!("{error}: {object:#}"));
    assert_eq!(serde_json::to_value(typed).unwrap(), *object);
}

fn check(objects: &[Value]) -> BTreeSet<&str> {
    let mut kinds = BTreeSet::new();
    for object in objects {
        let kind = object["kind"].as_str().unwrap();
        match kind {
            "Service" => is::<Service>(object),
            "StatefulSet" => is::<StatefulSet>(object),
            "Deployment" => is::<Deployment>(object),
            "Job" => is::<Job>(object),
            other => panic!("{other} is not expected"),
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
fn a_clusters_objects_are_of_their_types() {
    let kinds = objects(&["07"]);
    assert_eq!(check(&kinds), ["Deployment", "Job", "Service", "StatefulSet"].into());
}

#[test]
fn a_campaigns_job_is_of_its_type() {
    let job = objects(&["07", "--campaign", "1000000", "--shards", "64"]);
    assert_eq!(check(&job), ["Job"].into());
    assert_eq!(job[0]["spec"]["completions"], 64);
}

#[test]
fn lab_12_has_its_ensemble_in_a_stateful_set() {
    let experiment = concat!(env!("CARGO_MANIFEST_DIR"), "/../../12-pubsub/experiments/cluster.toml");
    let objects = objects(&["12", "--experiment", experiment]);
    assert_eq!(check(&objects), ["Deployment", "Service", "StatefulSet"].into());
    let ensemble = objects.iter().find(|object| object["metadata"]["name"] == "pubsub-d").unwrap();
    assert_eq!((&ensemble["kind"], &ensemble["spec"]["replicas"]), (&"StatefulSet".into(), &3.into()));
}
