//! Tests `Leadership` against `coordination serve`.

use crate::served::Server;
use coordination::front::leadership::{Leadership, LeadershipError};
use coordination::front::remote::Remote;
use coordination::recipes::lock::Lock;
use coordination::request::Kind;
use simnet::test_kit::{TIMEOUT, wait_for};
use std::assert_matches;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const ROOT: &str = "/app/election";

fn contend(server: &Server) -> Leadership {
    Leadership::contend(server.connect(), ROOT).unwrap()
}

fn elected(contender: &Leadership) -> Lock {
    wait_for("the contender leads", || contender.current().unwrap())
}

/// Waits until `path` and its children have `count` watches. A contender watches its own znode, or one that blocks it.
fn wait_for_watches(server: &Server, path: &str, count: usize) {
    wait_for(&format!("{path} has {count} watches"), || {
        let mut stream = TcpStream::connect(&server.address).unwrap();
        stream.write_all(b"wchc").unwrap();
        let watches = io::read_to_string(stream).unwrap();
        (watches.matches(path).count() == count).then_some(())
    });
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
    assert_matches!(misplaced.changed().await, Err(LeadershipError::Refused(_)));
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
    let server = Server::start(&port, &flags);

    // Either contender can lead now, because a stall of the machine can expire a session.
    let mut contenders = vec![leader, successor];
    // A contender without a connection never leads, so both must first be back in the queue.
    wait_for_watches(&server, ROOT, contenders.len());
    let leaders = wait_for("a contender leads again", || {
        let mut leaders = Vec::new();
        for (index, contender) in contenders.iter().enumerate() {
            if let Some(lock) = contender.current().unwrap() {
                leaders.push((index, lock));
            }
        }
        if leaders.is_empty() { None } else { Some(leaders) }
    });
    let [(winner, new_lock)] = &leaders[..] else {
        panic!("exactly one contender must lead, got {leaders:?}")
    };
    assert!(*new_lock == lock || new_lock.token > lock.token, "{new_lock:?} follows {lock:?}");

    drop(contenders.remove(*winner));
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

    for root in ["no slash", "app/election", "/app//election", "/missing/"] {
        let mut misplaced = Leadership::contend_until_dropped(server.connect(), root).unwrap();

        assert_matches!(misplaced.changed().await, Err(LeadershipError::Refused(_)), "{root}");
    }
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

#[test]
fn only_earlier_children_of_other_clients_block() {
    let server = Server::start("0", &[]);
    let mut other = server.connect();
    other.ensure(ROOT).unwrap();

    for prefix in ["9f__lock__", "_c_9f-latch-", "n_", "", "host-1", "7", "wähler"] {
        let prefix = format!("{ROOT}/{prefix}");
        let earlier = other.create(&prefix, b"", Kind::Ephemeral, true).unwrap();
        let contender = contend(&server);
        wait_for_watches(&server, &earlier, 1);
        let later = other.create(&prefix, b"", Kind::Ephemeral, true).unwrap();
        assert_eq!(contender.current(), Ok(None), "{earlier} leads");

        other.delete(&earlier).unwrap();

        elected(&contender);
        other.delete(&later).unwrap();
    }
}

/// Returns the address of a relay to `server`, which deletes the parent of [`ROOT`] before the first request for it.
#[allow(clippy::disallowed_methods, reason = "the client blocks, so its relay runs in other threads")]
fn relay_that_deletes_the_parent(server: &Server) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server_address = server.address.clone();
    let deleter = Arc::new(Mutex::new(Some(server.connect())));
    std::thread::spawn(move || {
        for mut client in listener.incoming().map(Result::unwrap) {
            let Ok(mut upstream) = TcpStream::connect(&server_address) else { return };
            let mut replies = upstream.try_clone().unwrap();
            let mut to_client = client.try_clone().unwrap();
            std::thread::spawn(move || {
                let _ = io::copy(&mut replies, &mut to_client);
                to_client.shutdown(Shutdown::Both)
            });

            let deleter = deleter.clone();
            std::thread::spawn(move || {
                let mut buffer = [0; 1024];
                while let Ok(length @ 1..) = client.read(&mut buffer) {
                    if String::from_utf8_lossy(&buffer[..length]).contains(ROOT)
                        && let Some(mut deleter) = deleter.lock().unwrap().take()
                    {
                        deleter.delete("/app").unwrap();
                    }
                    upstream.write_all(&buffer[..length])?;
                }
                upstream.shutdown(Shutdown::Both)
            });
        }
    });
    address
}

#[test]
fn contender_outlasts_the_deletion_of_an_ancestor() {
    let server = Server::start("0", &[]);
    let mut observer = server.connect();
    observer.ensure("/app").unwrap();
    let first_creation = observer.created_by("/app").unwrap();
    let remote = Remote::connect(&relay_that_deletes_the_parent(&server), TIMEOUT, |_| {}).unwrap();

    elected(&Leadership::contend_until_dropped(remote, ROOT).unwrap());

    assert!(observer.created_by("/app").unwrap() > first_creation, "the relay has deleted nothing");
}
