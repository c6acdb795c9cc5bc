//! Tests `Leadership` against `coordination serve`.

use crate::served::Server;
use coordination::front::leadership::{Leadership, LeadershipError};
use coordination::front::remote::Remote;
use coordination::recipes::lock::Lock;
use simnet::test_kit::{TIMEOUT, wait_for};
use std::sync::mpsc::{RecvTimeoutError, channel};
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

fn contend_until_dropped(server: &Server, session_timeout: Duration) -> Leadership {
    let remote = Remote::connect(&server.address, session_timeout, |_| {}).unwrap();
    Leadership::contend_until_dropped(remote, ROOT).unwrap()
}

#[test]
fn election_outlasts_an_outage() {
    let session_timeout = Duration::from_secs(4);
    let directory = tempfile::tempdir().unwrap();
    let flags = ["--data", directory.path().to_str().unwrap()];
    let server = Server::start_on_reserved_port(&flags);
    let port = server.port().to_string();
    let leader = contend_until_dropped(&server, session_timeout);
    let lock = elected(&leader);
    let successor = contend_until_dropped(&server, session_timeout);
    let remote = Remote::connect(&server.address, session_timeout * 5 / 4, |_| {}).unwrap();
    let quitter = Leadership::contend(remote, "/other").unwrap();
    elected(&quitter);

    drop(server);
    assert_eq!(wait_for("`contend` gives up", || quitter.current().err()), LeadershipError::Unreachable);
    wait_for("the lease has ended", || leader.current().unwrap().is_none().then_some(()));
    let _server = Server::start(&port, &flags);

    // Either contender can lead now, because a stall of the machine can expire a session.
    let mut contenders = vec![leader, successor];
    let (winner, new_lock) = wait_for("a contender leads again", || {
        contenders
            .iter()
            .enumerate()
            .find_map(|(index, contender)| Some((index, contender.current().unwrap()?)))
    });
    assert!(new_lock == lock || new_lock.token > lock.token, "{new_lock:?} follows {lock:?}");
    drop(contenders.remove(winner));
    assert!(elected(&contenders[0]).token > new_lock.token);
}

#[test]
fn contender_replaces_its_znode_and_its_session() {
    let server = Server::start_on_reserved_port(&[]);
    let port = server.port().to_string();
    let contender = contend_until_dropped(&server, Duration::MAX);
    let elected_after =
        |old: &Lock| wait_for("a new lock", || contender.current().unwrap().filter(|new| new != old));
    let first = elected(&contender);

    server.connect().delete(&first.path).unwrap();
    let second = elected_after(&first);
    assert!(second.token > first.token);

    // A server without a data directory forgets its sessions when it restarts.
    drop(server);
    let server = Server::start(&port, &[]);
    let third = elected_after(&second);
    assert_eq!(server.connect().created_by(&third.path), Ok(third.token));
}

#[test]
fn contender_that_is_dropped_in_an_outage_ends() {
    let server = Server::start_on_reserved_port(&[]);
    // The contender's thread owns the client, and with it this sender.
    let (sender, outputs) = channel();
    let remote = Remote::connect(&server.address, TIMEOUT, move |_| sender.send(()).unwrap()).unwrap();
    let contender = Leadership::contend_until_dropped(remote, ROOT).unwrap();
    elected(&contender);

    drop(server);
    drop(contender);

    assert_eq!(outputs.recv_timeout(TIMEOUT), Err(RecvTimeoutError::Disconnected));
}

#[tokio::test]
async fn invalid_root_is_not_retried() {
    let server = Server::start("0", &[]);

    let mut misplaced = Leadership::contend_until_dropped(server.connect(), "no slash").unwrap();

    assert!(matches!(misplaced.changed().await, Err(LeadershipError::Refused(_))));
}

#[test]
fn other_children_are_no_contenders() {
    let server = Server::start("0", &[]);
    for name in ["leader", "host-0", "0", "präsidentin", "lease1712345678", "lease-99999999999999999999"] {
        server.connect().ensure(&format!("{ROOT}/{name}")).unwrap();
    }

    let first = elected(&contend(&server));
    let second = elected(&contend_until_dropped(&server, TIMEOUT));

    assert!(second.token > first.token);
}
