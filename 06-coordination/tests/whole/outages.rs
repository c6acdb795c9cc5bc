//! Tests that a client recovers from a dead connection and from a restart of its server.

#![allow(clippy::disallowed_methods, reason = "the client blocks, so its server runs in another thread")]

use crate::served::Server;
use coordination::error::Error;
use coordination::front::remote::Remote;
use coordination::front::wire;
use coordination::message::Granted;
use coordination::request::{Event, EventType, Kind, Request, Response};
use coordination::zk::Zk;
use simnet::test_kit::{Program, TIMEOUT, wait_for};
use std::io::Write;
use std::net::TcpListener;
use std::process::Command;
use std::thread;
use std::time::Duration;

#[test]
fn waiting_client_replaces_a_connection_that_has_gone_silent() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a loopback port is free");
    let address = listener.local_addr().expect("the socket is bound").to_string();
    let event = Event { became: EventType::Created, path: "/a".to_string() };
    let mut frame = Vec::new();
    wire::write_event(&event, &mut frame);
    // This server leaves its first connection open without answering any ping, and sends the event on the
    // second one.
    let server = thread::spawn(move || {
        [Vec::new(), frame].map(|frame| {
            let (mut stream, _) = listener.accept().expect("the client connects");
            let mut bytes = Vec::new();
            wire::write_granted(
                Some(&Granted { session: 1, password: [0; 16], timeout_ms: 100 }),
                true,
                &mut bytes,
            );
            stream.write_all(&[bytes, frame].concat()).expect("the client is reading");
            stream
        })
    });
    let mut remote = Remote::connect(&address, TIMEOUT, |_| {}).expect("the server is listening");
    assert_eq!(remote.wait_for("/a"), Ok(event));
    drop(server.join().expect("the server does not panic"));
}

#[test]
fn waiting_client_keeps_its_watch_and_its_identity_across_a_restart() {
    let directory = tempfile::tempdir().expect("a temporary directory is available");
    let flags = ["--data", directory.path().to_str().expect("the path is valid UTF-8")];
    let first = Server::start_on_reserved_port(&flags);
    let mut remote = first.connect();
    let port = first.port().to_string();
    let zk: &mut dyn Zk = &mut remote;
    let login = Request::Authenticate { scheme: "digest".to_string(), credentials: b"ada:secret".to_vec() };
    assert!(zk.ask(login).is_ok() && zk.exists_and_watch("/a") == Ok(None));
    drop(first);
    let waiting =
        thread::spawn(move || (remote.wait_for("/a").map(|event| event.became), remote.ask(Request::WhoAmI)));
    let second = Server::start(&port, &flags);
    (&mut second.connect() as &mut dyn Zk)
        .create("/a", b"", Kind::Persistent, false)
        .expect("the create succeeds");
    let (became, identities) = waiting.join().expect("the client does not panic");
    assert_eq!(became, Ok(EventType::Created));
    let Ok(Response::Identities(identities)) = identities else { panic!("whoAmI failed: {identities:?}") };
    assert!(identities.iter().any(|identity| identity.id == "ada"), "{identities:?}");
}

#[test]
fn idle_client_resumes_its_session_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let flags = ["--debug", "--data", directory.path().to_str().unwrap()];
    let first = Server::start_on_reserved_port(&flags);
    let port = first.port().to_string();
    let mut idle = first.connect();
    idle.create("/member", b"", Kind::Ephemeral, false).unwrap();
    idle.get_and_watch("/member").unwrap();

    drop(first);
    let second = Server::start(&port, &flags);

    wait_for("the session is resumed", || second.program.log().find("session 0x1 resumed by 127.0.0.1"));
    second.connect().set("/member", b"new", -1).unwrap();
    assert_eq!(wait_for("the watch fires", || idle.news().pop()).path, "/member");
}

#[test]
fn watch_that_has_not_fired_survives_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let flags = ["--data", directory.path().to_str().unwrap()];
    let first = Server::start_on_reserved_port(&flags);
    let port = first.port().to_string();
    let mut watcher = first.connect();
    watcher.ensure("/group").unwrap();
    watcher.get_and_watch("/group").unwrap();
    watcher.children_and_watch("/group").unwrap();
    watcher.set("/group", b"new", -1).unwrap();
    assert_eq!(watcher.wait_for("/group").unwrap().became, EventType::DataChanged);

    drop(first);
    let second = Server::start(&port, &flags);
    second.connect().ensure("/group/member").unwrap();

    let event = wait_for("the child watch fires", || watcher.news().pop());
    assert_eq!(event.became, EventType::ChildrenChanged);
}

#[test]
fn no_request_succeeds_after_the_session_id_0() {
    // A server without a data directory forgets its sessions when it restarts.
    let first = Server::start_on_reserved_port(&[]);
    let port = first.port().to_string();
    let mut remote = first.connect();
    drop(first);
    let second = Server::start(&port, &[]);
    wait_for("the client learns of the expiry", || (remote.session() == 0).then_some(()));
    assert_eq!(remote.exists("/"), Err(Error::SessionExpired.into()));

    drop(second);
    assert_eq!(remote.session(), 0);
    let _third = Server::start(&port, &[]);

    assert_eq!(remote.exists("/"), Err(Error::SessionExpired.into()));
    assert_ne!(remote.session(), 0);
    assert!(remote.exists("/").is_ok());
}

#[test]
fn debug_log_shows_an_expiry() {
    let server = Server::start("0", &["--debug", "--tick", "100ms"]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_coordination"));
    let client = Program::start(command.args(["shell", "--port", server.port()]));
    server.wait_for_line("session 0x1 opened by 127.0.0.1, with a timeout of 2000 ms");

    client.signal("KILL");

    server.wait_for_line("session 0x1 expired; it had 0 ephemeral znodes");
}

#[test]
fn dropped_client_closes_its_session_with_any_timeout() {
    let server = Server::start("0", &[]);
    for session_timeout in [Duration::MAX, Duration::ZERO] {
        let mut remote = Remote::connect(&server.address, session_timeout, |_| {}).unwrap();
        remote.create("/member", b"", Kind::Ephemeral, false).unwrap();

        drop(remote);

        assert_eq!(server.connect().exists("/member"), Ok(None));
    }
}
