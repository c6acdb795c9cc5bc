//! tokio-tungstenite: two WebSocket clients use an echo server. Handshake keys and frame masks are random.

use crate::{assert_survives_and_repeats, run_storm};
use futures_util::{SinkExt, StreamExt};
use simnet::program::{Program, Programs, output};
use simnet::{Sim, Trial, this_test};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{accept_async, connect_async};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

async fn server() -> std::io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(echo(stream));
    }
}

async fn echo(stream: TcpStream) -> tungstenite::Result<()> {
    let mut socket = accept_async(stream).await?;
    while let Some(message) = socket.next().await {
        socket.send(message?).await?;
    }
    Ok(())
}

async fn client() {
    loop {
        _ = send_messages().await;
        sleep(Duration::from_millis(100)).await;
    }
}

/// Sends messages on one connection until one fails or times out, and outputs the number of each that is echoed.
async fn send_messages() -> Result<(), Box<dyn std::error::Error>> {
    let (mut socket, _) = timeout(REQUEST_TIMEOUT, connect_async("ws://server/")).await??;
    for number in 0..=u64::MAX {
        let message = Message::text(format!("message {number}"));
        timeout(REQUEST_TIMEOUT, socket.send(message.clone())).await??;
        let echoed = timeout(REQUEST_TIMEOUT, socket.next()).await?.ok_or("the server has closed")??;
        assert_eq!(echoed, message, "messages arrive intact and in order");
        output(number);
        sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

pub fn storm(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("server", server);
    let clients = [programs.node("c1", client), programs.node("c2", client)];
    run_storm(&programs, &clients, "both clients get echoes again", trial)
}

#[test]
fn tungstenite_survives_storms_and_repeats() {
    assert_survives_and_repeats(this_test!(), storm);
}
