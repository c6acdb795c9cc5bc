//! How the discovery service and its clients end a run that has failed.

mod harness;
mod raw;

use harness::run_test;
use raw::Raw;
use std::process::Command;
use tokio::task::JoinHandle;
use zeromq::{RouterSocket, Socket, SocketRecv};
use zmq::middleware::config::Dissemination;
use zmq::middleware::discovery::Expected;
use zmq::middleware::message::{
    Answered, Asked, Endpoint, Registrant, Request, Response, Role, UNASKED, from_bytes, to_bytes,
};
use zmq::middleware::shell::{DiscoveryServer, ShellError};
use zmq::middleware::topic::Topic;
use zmq::test_process::TestProcess;

fn endpoint(port: u16) -> Endpoint {
    Endpoint { address: "127.0.0.1".to_string(), port }
}

/// Returns a valid registration for `role`.
fn register(role: Role) -> Request {
    let at = (role == Role::Publisher).then(|| endpoint(7));
    let name = role.to_string();
    let topics = vec![Topic::Weather];
    let dissemination = Dissemination::Direct;
    Request::Register(Registrant { role, name, endpoint: at, topics, dissemination, session: 1 })
}

/// Returns the next response, ignoring a REQ's delimiter frame.
async fn answer(peer: &mut Raw) -> Answered {
    let frames = peer.recv().await.expect("the connection should stay open");
    from_bytes("an answer", frames.last().expect("a frame")).expect("an answer")
}

fn ask(number: u32, request: Request) -> Vec<u8> {
    to_bytes(&Asked { number, request })
}

/// Starts a service whose subscriber leaves after registering. Returns the service's task, and the publisher's REQ.
async fn start_a_run_that_fails() -> (JoinHandle<Result<(), ShellError>>, Raw) {
    let expected = Expected { publishers: 1, subscribers: 1, dissemination: Dissemination::Direct };
    let (service, port) = DiscoveryServer::open(&endpoint(0), expected).await.unwrap();
    let served = tokio::spawn(service.serve(None, |_| {}));
    let at = format!("tcp://127.0.0.1:{port}");

    let mut stays = Raw::connect(&at).await;
    stays.handshake("REQ").await;
    stays.send(&[b"", &ask(1, register(Role::Publisher))]).await;
    assert_eq!(answer(&mut stays).await, Answered { number: 1, response: Response::Registered });
    let mut goes = Raw::connect(&at).await;
    goes.handshake("DEALER").await;
    goes.send(&[&ask(1, register(Role::Subscriber))]).await;
    assert_eq!(answer(&mut goes).await.response, Response::Registered);
    drop(goes);
    (served, stays)
}

#[test]
fn discovery_exits_after_its_last_response_although_a_client_stays_connected() {
    run_test(async {
        let (served, mut stays) = start_a_run_that_fails().await;

        assert!(served.await.unwrap().is_err(), "the run should fail, because a participant left early");

        assert_eq!(answer(&mut stays).await.number, UNASKED);
        assert_eq!(stays.recv().await, None);
    });
}

/// A REQ client needs this, because it discards responses that arrive before its request.
#[test]
fn discovery_answers_a_late_request_with_the_reason_why_the_run_failed() {
    run_test(async {
        let (served, mut stays) = start_a_run_that_fails().await;

        let reported = answer(&mut stays).await;
        assert_eq!(reported.number, UNASKED, "{reported:?}");
        stays.send(&[b"", &ask(2, Request::IsReady)]).await;
        assert_eq!(answer(&mut stays).await, Answered { number: 2, response: reported.response });
        drop(stays);
        assert!(served.await.unwrap().is_err(), "the run should fail, because a participant left early");
    });
}

#[test]
fn participant_exits_if_the_service_dies_before_its_first_response() {
    run_test(async {
        let mut service = RouterSocket::new();
        let bound = zmq::endpoint::bind(&mut service, "tcp://127.0.0.1:0").await.unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_zmq"));
        command.args(["middleware", "subscriber", "-n", "sub", "--within", "20"]);
        let subscriber = TestProcess::spawn(command.args(["-d", bound.trim_start_matches("tcp://")]));

        service.recv().await.unwrap();
        drop(service);

        let (lines, status) = tokio::task::spawn_blocking(|| subscriber.finish()).await.unwrap();
        assert!(lines.iter().any(|line| line.contains("disconnected before the run had")), "{lines:?}");
        assert_eq!(status, 2);
    });
}
