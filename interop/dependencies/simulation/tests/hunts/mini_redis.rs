//! mini-redis: a client changes its subscriptions while another one publishes.

use crate::assert_finds;
use mini_redis::{client, server};
use simnet::program::{Program, Programs};
use simnet::{Sim, Trial, this_test};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::sleep;

const SERVER: &str = "server:6379";
const STORM_LENGTH: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(100);

const SUBSCRIBING_WORKS: &str = "only a broken connection makes a subscription fail";
const MESSAGES_ARE_INTACT: &str = "a message arrives as it was published";

async fn serve() -> mini_redis::Result<()> {
    server::run(TcpListener::bind("0.0.0.0:6379").await?, std::future::pending::<()>()).await
}

async fn publish(message: &'static [u8]) -> mini_redis::Result<()> {
    let mut client = client::connect(SERVER).await?;
    loop {
        client.publish("news", message.into()).await?;
        sleep(RETRY_DELAY).await;
    }
}

/// Subscribes to a channel, checks a message, and then subscribes to a second channel.
async fn subscribe(published: &'static [u8]) -> mini_redis::Result<()> {
    let mut subscriber = client::connect(SERVER).await?.subscribe(vec!["news".to_owned()]).await?;
    if let Some(message) = subscriber.next_message().await? {
        assert!(message.content == published, "{MESSAGES_ARE_INTACT}: got {:?}", message.content);
    }
    if let Err(error) = subscriber.subscribe(&["sport".to_owned()]).await {
        let is_broken = error.is::<std::io::Error>() || error.to_string() == "connection reset by peer";
        assert!(is_broken, "{SUBSCRIBING_WORKS}: {error}");
    }
    Ok(())
}

fn storm(message: &'static [u8], trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("server", serve);
    programs.node("publisher", move || async move {
        loop {
            _ = publish(message).await;
            sleep(RETRY_DELAY).await;
        }
    });
    programs.node("subscriber", move || async move {
        loop {
            _ = subscribe(message).await;
            sleep(RETRY_DELAY).await;
        }
    });
    let mut sim = programs.in_a_storm(STORM_LENGTH, trial);
    sim.run_for(STORM_LENGTH);
    sim
}

#[test]
fn a_message_makes_subscribing_fail() {
    assert_finds(this_test!(), 40, &[SUBSCRIBING_WORKS], |trial| storm(b"hello", trial));
}

#[test]
fn a_binary_message_is_changed() {
    assert_finds(this_test!(), 4, &[MESSAGES_ARE_INTACT], |trial| storm(b"\xff\x00", trial));
}
