//! Describes, observes and kills the container of one node.

// Your solution may not need all of these imports.
#![allow(unused_imports)]

use crate::Service;
use anyhow::{Result, bail};
use serde_json::Value;
use std::time::Duration;
use testcontainers::core::client::docker_client_instance;
use testcontainers::core::{Mount, WaitFor};
use testcontainers::{ContainerAsync, ContainerRequest, GenericImage, ImageExt};
use tokio::io::AsyncBufReadExt;
use tokio::time::timeout;

/// The handle of a container. Dropping it removes the container.
pub type Container = ContainerAsync<GenericImage>;

/// Describes the container of `service`, without starting it.
///
/// The container runs `/paxos` from the image `course:latest`, with the service's name, network, arguments and
/// volume. It counts as ready once the node has printed `listens on` to stderr.
pub fn request(service: &Service) -> ContainerRequest<GenericImage> {
    // solution: begin — Practical: describe a container
    let mut request = GenericImage::new("course", "latest")
        .with_entrypoint("/paxos")
        .with_wait_for(WaitFor::message_on_stderr("listens on"))
        .with_cmd(&service.arguments)
        .with_container_name(&service.container_name)
        .with_network(&service.network);
    if let Some(volume) = &service.volume {
        request = request.with_mount(Mount::volume_mount(&volume.name, &volume.path));
    }
    request
    // solution: end
}

/// Waits for the answer of `client`, and returns the value as soon as there is one. Returns `None` if the client
/// is still waiting after `limit`. A later call may then return the answer.
///
/// A client prints one JSON object per line to stdout. Its answer is the line `{"output":{"Answered":"red"}}`,
/// which it may have printed before this call.
///
/// # Errors
/// Fails if the output cannot be read, or if the client has exited without an answer.
pub async fn answer(client: &Container, limit: Duration) -> Result<Option<String>> {
    // solution: begin — Practical: wait for a client's answer
    let reading = async {
        let mut lines = client.stdout(true).lines();
        while let Some(line) = lines.next_line().await? {
            let line: Value = serde_json::from_str(&line)?;
            if let Some(value) = line["output"]["Answered"].as_str() {
                return Ok(value.to_owned());
            }
        }
        bail!("the client has exited without an answer")
    };

    match timeout(limit, reading).await {
        Ok(value) => Ok(Some(value?)),
        Err(_) => Ok(None),
    }
    // solution: end
}

/// Kills a running container with SIGKILL and no earlier signal, so that the node cannot shut down cleanly.
///
/// The container is not removed, so `container.start()` can restart it.
///
/// # Errors
/// Fails if the container is not running.
pub async fn kill(container: &Container) -> Result<()> {
    // solution: begin — Practical: kill a container
    let docker = docker_client_instance().await?;
    docker.kill_container(container.id(), None).await?;
    Ok(())
    // solution: end
}
