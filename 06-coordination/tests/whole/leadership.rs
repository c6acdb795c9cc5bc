//! Tests `Leadership` against `coordination serve`.

use crate::served::Server;
use coordination::front::leadership::{Leadership, LeadershipError};
use coordination::front::remote::Remote;
use coordination::recipes::lock::Lock;
use simnet::test_kit::wait_for;
use std::time::Duration;

const ROOT: &str = "/app/election";

fn contend(server: &Server) -> Leadership {
    Leadership::contend(server.connect(), ROOT).unwrap()
}

fn elected(contender: &Leadership) -> Lock {
    wait_for("the contender leads", || contender.current().unwrap())
}

#[test]
fn dropped_contenders_leave_the_election() {
    let server = Server::start("0", &["--debug"]);
    let mut observer = server.connect();
    let leader = contend(&server);
    let first_lock = elected(&leader);
    let waiter = contend(&server);
    wait_for("the waiter has a znode", || observer.children(ROOT).unwrap().get(1).cloned());
    let successor = contend(&server);
    assert_eq!(waiter.current(), Ok(None));

    drop(waiter);
    drop(leader);

    assert!(elected(&successor).token > first_lock.token);
    server.wait_for_line("closed; it had 1 ephemeral znode");
    server.wait_for_line("closed; it had 1 ephemeral znode");
}

#[tokio::test]
async fn errors_reach_the_program() {
    let server = Server::start("0", &[]);
    let mut misplaced = Leadership::contend(server.connect(), "no slash").unwrap();
    let mut leader = contend(&server);
    let lock = leader.changed().await.unwrap().unwrap();

    server.connect().delete(&lock.path).unwrap();

    assert_eq!(leader.changed().await, Err(LeadershipError::Deleted));
    assert!(matches!(misplaced.changed().await, Err(LeadershipError::Refused(_))));
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the promise is about real time")]
fn leader_without_answers_stops_within_the_session_timeout() {
    let session_timeout = Duration::from_secs(4);
    let server = Server::start("0", &[]);
    let remote = Remote::connect(&server.address, session_timeout, |_| {}).unwrap();
    let leader = Leadership::contend(remote, ROOT).unwrap();
    elected(&leader);

    server.program.signal("STOP");
    std::thread::sleep(session_timeout);

    assert!(!matches!(leader.current(), Ok(Some(_))));
}
