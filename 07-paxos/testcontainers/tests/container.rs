//! Tests the functions in `src/container.rs`.

mod support;

use anyhow::Result;
use paxos_containers::Deployment;
use paxos_containers::container::{Container, answer, kill, request};
use paxos_containers::scenarios::ANSWER_LIMIT;
use serde_json::json;
use std::fmt::{Debug, Display};
use std::time::Duration;
use support::docker;
use tokio::time::timeout;

/// Panics unless `got` equals `expected`. `rule` states what is being tested.
#[track_caller]
fn expect<T: Debug + PartialEq>(rule: impl Display, expected: T, got: T) {
    assert!(got == expected, "rule broken: {rule}\n  expected: {expected:?}\n  got: {got:?}");
}

/// Formats the properties of `container` with a Go template.
fn inspect(container: &Container, template: &str) -> String {
    docker(&["inspect", "--format", template, container.id()])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
async fn practical_container_matches_its_service() -> Result<()> {
    let deployment = Deployment::new(None)?;
    for node in ["a1", "l1"] {
        let service = deployment.service(node);
        let conditions = request(&service).ready_conditions();
        assert!(
            !conditions.is_empty(),
            "the request has no condition to wait for before {node} counts as ready"
        );

        let container = deployment.start(node).await?;
        expect(
            format!("{node} has the container name of its service"),
            format!("/{}", service.container_name),
            inspect(&container, "{{.Name}}"),
        );
        expect(
            format!("{node} is on the network of its service"),
            service.network.clone(),
            inspect(&container, "{{.HostConfig.NetworkMode}}"),
        );
        let arguments = json!(service.arguments).to_string();
        expect(
            format!("{node} has the arguments of its service"),
            arguments,
            inspect(&container, "{{json .Args}}"),
        );

        let mounts = inspect(&container, "{{range .Mounts}}{{.Type}} {{.Name}} at {{.Destination}} {{end}}");
        let expected = match &service.volume {
            Some(volume) => format!("volume {} at {}", volume.name, volume.path),
            None => String::new(),
        };
        expect(format!("{node} mounts only the volume of its service, if there is one"), expected, mounts);
    }
    Ok(())
}

/// Calls `answer`, and fails if it does not return soon after its limit.
async fn answer_in_time(client: &Container, limit: Duration) -> Result<Option<String>> {
    let result = timeout(limit + ANSWER_LIMIT, answer(client, limit)).await;
    result
        .unwrap_or_else(|_| panic!("`answer` has not returned {ANSWER_LIMIT:?} after its limit of {limit:?}"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
async fn practical_answer_is_the_chosen_value() -> Result<()> {
    let deployment = Deployment::new(None)?;
    let c1 = deployment.start("c1").await?;
    let value = answer_in_time(&c1, Duration::from_secs(1)).await?;
    expect("c1 has no answer while no other node runs", None, value);

    // The other nodes start while `answer` is already waiting.
    let (value, a1, a2, p1) = tokio::join!(
        answer_in_time(&c1, ANSWER_LIMIT * 2),
        deployment.start("a1"),
        deployment.start("a2"),
        deployment.start("p1")
    );
    let _running = [a1?, a2?, p1?];
    expect("c1 has an answer once a proposer and a majority run", Some("red"), value?.as_deref());
    let value = answer_in_time(&c1, ANSWER_LIMIT).await?;
    expect("c1's answer can be read again", Some("red"), value.as_deref());

    let c2 = deployment.start("c2").await?;
    let value = answer_in_time(&c2, ANSWER_LIMIT).await?;
    expect(
        "c2, which requests blue after red was chosen, gets the chosen value",
        Some("red"),
        value.as_deref(),
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
async fn practical_answer_of_a_dead_client_is_an_error() -> Result<()> {
    let deployment = Deployment::new(None)?;
    let c1 = deployment.start("c1").await?;
    docker(&["kill", c1.id()]);

    let result = answer_in_time(&c1, ANSWER_LIMIT).await;
    assert!(result.is_err(), "expected an error for a client that exited without an answer, got {result:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
async fn practical_kill_allows_no_clean_shutdown() -> Result<()> {
    let deployment = Deployment::new(None)?;
    let a1 = deployment.start("a1").await?;
    kill(&a1).await?;

    let state = inspect(&a1, "{{.State.Status}} with status {{.State.ExitCode}}");
    expect("`kill` sends SIGKILL, which gives the status 128 + 9", "exited with status 137", state.as_str());
    // Unlike a kill, a stop succeeds on a container that is not running.
    assert!(kill(&a1).await.is_err(), "expected an error from `kill` for a container that is not running");
    Ok(())
}
