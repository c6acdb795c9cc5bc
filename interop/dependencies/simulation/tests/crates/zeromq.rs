//! zeromq: two REQ sockets send requests to a REP socket.

use crate::{assert_survives_and_repeats, run_storm};
use simnet::program::{Program, Programs, output};
use simnet::{Sim, Trial, this_test};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use zeromq::prelude::*;
use zeromq::{RepSocket, ReqSocket, ZmqResult};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// Replies to each request with the same message.
async fn server() -> ZmqResult<()> {
    let mut socket = RepSocket::new();
    socket.bind("tcp://0.0.0.0:5555").await?;
    loop {
        // An error concerns one client, which reconnects.
        if let Ok(request) = socket.recv().await {
            _ = socket.send(request).await;
        }
    }
}

async fn client() {
    loop {
        _ = send_requests().await;
        sleep(Duration::from_millis(100)).await;
    }
}

/// Sends requests on one socket until one fails or times out, and outputs the number of each that is answered.
async fn send_requests() -> Result<(), Box<dyn std::error::Error>> {
    let mut socket = ReqSocket::new();
    timeout(REQUEST_TIMEOUT, socket.connect("tcp://server:5555")).await??;
    for number in 0..=u64::MAX {
        let request = format!("request {number}");
        timeout(REQUEST_TIMEOUT, socket.send(request.clone().into())).await??;
        let reply = timeout(REQUEST_TIMEOUT, socket.recv()).await??;
        assert_eq!(String::try_from(reply), Ok(request), "a reply belongs to its request");
        output(number);
        sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

pub fn storm(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("server", server);
    let clients = [programs.node("c1", client), programs.node("c2", client)];
    run_storm(&programs, &clients, "both clients get replies again", trial)
}

#[test]
fn zeromq_survives_storms_and_repeats() {
    assert_survives_and_repeats(this_test!(), storm);
}
