//! Tests the functions in `src/container.rs`.

mod support;

use anyhow::Result;
use paxos_containers::container::{Container, answer, kill, request};
use paxos_containers::{Deployment, Service, Volume};
use serde_json::json;
use std::time::Duration;
use support::events::{Action, Recorder};
use support::{docker, expect, with_docker};
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep, timeout};

/// How long a test waits for something that must happen.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A limit for `answer` that no test waits out.
const LONG_LIMIT: Duration = Duration::from_secs(3600);

/// A limit for `answer` that a test does wait out.
const SHORT_LIMIT: Duration = Duration::from_secs(1);

/// Runs the body of a test on a correct deployment.
fn with_deployment(body: impl AsyncFnOnce(&Deployment) -> Result<()>) -> Result<()> {
    with_docker(|| {
        let deployment = Deployment::new(None)?;
        Runtime::new()?.block_on(body(&deployment))
    })
}

/// Formats the properties of `container` with a Go template.
fn inspect(container: &Container, template: &str) -> String {
    docker(&["inspect", "--format", template, container.id()])
}

/// Returns whether the `Debug` output of a condition shows that it waits for the first `listens on` on stderr.
fn waits_until_listening(condition: &str) -> bool {
    let reads_stderr = condition.contains("StdErr") || condition.contains("BothStd");
    reads_stderr && condition.contains("listens on") && condition.contains("times: 1 ")
}

#[test]
fn practical_request_describes_its_service() {
    let volume = Volume { name: "ledger".to_owned(), path: "/var/paxos".to_owned() };
    for (name, volume) in [("first", Some(volume)), ("second", None)] {
        let service = Service {
            container_name: format!("{name}-container"),
            network: format!("{name}-network"),
            arguments: vec!["node".to_owned(), format!("{name} argument")],
            volume,
        };

        let request = request(&service);

        expect("the container has the course's image", "course:latest", &request.descriptor());
        let mut command: Vec<String> = request.entrypoint().map(str::to_owned).into_iter().collect();
        command.extend(request.cmd().map(String::from));
        let expected = [&["/paxos".to_owned()], &service.arguments[..]].concat();
        expect("the container runs /paxos with the service's arguments", expected, command);
        expect(
            "the container has the service's name",
            &Some(service.container_name),
            request.container_name(),
        );
        expect(
            "the container is on the service's network",
            Some(service.network.as_str()),
            request.network(),
        );

        let expected =
            service.volume.iter().map(|volume| (Some(&*volume.name), Some(&*volume.path))).collect();
        let mounts: Vec<_> = request.mounts().map(|mount| (mount.source(), mount.target())).collect();
        expect("the container mounts only the service's volume, if there is one", expected, mounts);

        // Only its `Debug` output shows what a condition waits for.
        let conditions: Vec<String> =
            request.ready_conditions().iter().map(|condition| format!("{condition:?}")).collect();
        assert!(
            conditions.iter().any(|condition| waits_until_listening(condition)),
            "rule broken: the container is ready once it prints `listens on` to stderr\n  got: {}",
            conditions.join(", ")
        );
    }
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_container_matches_its_service() -> Result<()> {
    with_deployment(async |deployment| {
        for node in ["a1", "l1"] {
            let service = deployment.service(node);

            let container = deployment.start(node).await?;

            let name = inspect(&container, "{{.Name}}");
            expect(
                format!("{node} has the name of its service"),
                format!("/{}", service.container_name),
                name,
            );
            let network = inspect(&container, "{{.HostConfig.NetworkMode}}");
            expect(format!("{node} is on the network of its service"), service.network, network);
            let arguments = inspect(&container, "{{json .Args}}");
            let expected = json!(service.arguments).to_string();
            expect(format!("{node} has the arguments of its service"), expected, arguments);

            let mounts =
                inspect(&container, "{{range .Mounts}}{{.Type}} {{.Name}} at {{.Destination}} {{end}}");
            let expected = match &service.volume {
                Some(volume) => format!("volume {} at {}", volume.name, volume.path),
                None => String::new(),
            };
            expect(
                format!("{node} mounts only the volume of its service, if there is one"),
                expected,
                mounts,
            );
        }
        Ok(())
    })
}

/// Calls `answer`, which must return long before [`TEST_TIMEOUT`]: at its limit, or once the client has answered or
/// exited.
async fn answer_in_time(client: &Container, limit: Duration) -> Result<Option<String>> {
    match timeout(TEST_TIMEOUT, answer(client, limit)).await {
        Ok(result) => result,
        Err(_) => panic!(
            "rule broken: `answer` returns at its limit, or as soon as the client has answered or exited\n  \
             got: no result within {TEST_TIMEOUT:?}, with a limit of {limit:?}"
        ),
    }
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_answer_is_the_chosen_value() -> Result<()> {
    with_deployment(async |deployment| {
        let c2 = deployment.start("c2").await?;
        let start = Instant::now();
        let value = answer_in_time(&c2, SHORT_LIMIT).await?;
        let waited = start.elapsed();
        expect("c2 has no answer while no other node runs", None, value);
        assert!(
            waited >= SHORT_LIMIT,
            "rule broken: `answer` does not give up before its limit\n  expected: a wait of {SHORT_LIMIT:?}\n  got: a wait of {waited:?}"
        );

        // The other nodes start while `answer` is already waiting.
        let (value, a1, a2, p2) = tokio::join!(
            answer_in_time(&c2, LONG_LIMIT),
            deployment.start("a1"),
            deployment.start("a2"),
            deployment.start("p2")
        );
        let _running = [a1?, a2?, p2?];
        expect("c2 has an answer once a proposer and a majority run", Some("blue"), value?.as_deref());
        docker(&["wait", c2.id()]);
        let value = answer_in_time(&c2, LONG_LIMIT).await?;
        expect("c2's answer can be read again after it has exited", Some("blue"), value.as_deref());

        let c1 = deployment.start("c1").await?;
        let value = answer_in_time(&c1, LONG_LIMIT).await?;
        let rule = "c1, which requests red after blue was chosen, gets the chosen value";
        expect(rule, Some("blue"), value.as_deref());
        Ok(())
    })
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_answer_of_a_dead_client_is_an_error() -> Result<()> {
    with_deployment(async |deployment| {
        let c1 = deployment.start("c1").await?;
        let value = answer_in_time(&c1, SHORT_LIMIT).await?;
        expect("a client that is still waiting is not an error", None, value);

        // The result is the same if `answer` has not begun to read yet, so the delay cannot fail a correct solution.
        let kill_later = async {
            sleep(SHORT_LIMIT).await;
            docker(&["kill", c1.id()]);
        };
        let (result, ()) = tokio::join!(answer_in_time(&c1, LONG_LIMIT), kill_later);
        assert!(
            result.is_err(),
            "rule broken: `answer` fails for a client that exits during the call\n  expected: an error\n  got: {result:?}"
        );

        let result = answer_in_time(&c1, LONG_LIMIT).await;
        assert!(
            result.is_err(),
            "rule broken: `answer` fails for a client that exited without an answer\n  expected: an error\n  got: {result:?}"
        );

        docker(&["rm", c1.id()]);
        let result = answer_in_time(&c1, LONG_LIMIT).await;
        assert!(
            result.is_err(),
            "rule broken: `answer` fails for output that cannot be read\n  expected: an error\n  got: {result:?}"
        );
        Ok(())
    })
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_kill_allows_no_clean_shutdown() -> Result<()> {
    with_deployment(async |deployment| {
        let a1 = deployment.start("a1").await?;
        let mut recorder = Recorder::start(deployment);

        kill(&a1).await?;

        let mut actions: Vec<Action> = recorder.take_events().iter().map(|event| event.action).collect();
        actions.retain(|action| *action != Action::Exit);
        assert!(
            !actions.contains(&Action::Remove),
            "rule broken: `kill` keeps the container\n  expected: no Remove\n  got: {actions:?}"
        );
        expect("`kill` sends SIGKILL and no other signal", vec![Action::Kill], actions);
        let state = inspect(&a1, "{{.State.Status}} with status {{.State.ExitCode}}");
        expect("SIGKILL gives the status 128 + 9", "exited with status 137", state.as_str());
        // Unlike a kill, a stop succeeds on a container that is not running.
        assert!(
            kill(&a1).await.is_err(),
            "rule broken: `kill` fails for a container that is not running\n  expected: an error\n  got: Ok(())"
        );
        Ok(())
    })
}
