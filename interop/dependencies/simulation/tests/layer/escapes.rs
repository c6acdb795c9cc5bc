//! A program cannot use the real machine unnoticed.

use crate::{outputs, run_alone, run_test};
use simnet::program::{Programs, output};
use simnet::{Campaign, Sim, Trial, this_test};
use std::cell::Cell;
use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, TcpStream, ToSocketAddrs, UdpSocket};
use std::os::unix::fs::{self as unix_fs, OpenOptionsExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;

/// Asserts that a program fails because `escape` tries to reach `peer`.
fn assert_refused(peer: &str, escape: impl Fn() -> std::io::Result<()> + Clone + Send + Sync + 'static) {
    let sim = run_alone(&Trial::new(1, false), move || {
        let result = escape();
        async move { output(result.map_err(|error| error.kind().to_string())) }
    });
    let violation = sim.violation().expect("a violation");
    assert_eq!(violation.rule, "a simulated program uses simulated sockets");
    for part in [peer, "on alone", "`tokio::net`"] {
        assert!(violation.got.contains(part), "{violation}");
    }
}

#[test]
fn a_real_tcp_connection_is_refused_before_it_is_made() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    assert_refused(&address.to_string(), move || TcpStream::connect(address).map(drop));

    listener.set_nonblocking(true).expect("a nonblocking listener");
    assert_eq!(listener.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
    TcpStream::connect(address).expect("the test itself may connect");
}

#[test]
fn a_real_unix_connection_is_refused_before_it_is_made() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("socket");
    let listener = UnixListener::bind(&path).expect("a new path");
    assert_refused(&path.display().to_string(), move || UnixStream::connect(&path).map(drop));

    listener.set_nonblocking(true).expect("a nonblocking listener");
    assert_eq!(listener.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_real_datagram_is_not_sent() {
    let receiver = UdpSocket::bind("127.0.0.1:0").expect("a port");
    let address = receiver.local_addr().expect("an address");
    let sender = std::sync::Arc::new(UdpSocket::bind("127.0.0.1:0").expect("a port"));
    assert_refused(&address.to_string(), move || sender.send_to(b"escape", address).map(drop));

    receiver.set_nonblocking(true).expect("a nonblocking socket");
    assert_eq!(receiver.recv(&mut [0; 8]).expect_err("no datagram").kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_real_client_is_not_accepted() {
    let listener = std::sync::Arc::new(TcpListener::bind("127.0.0.1:0").expect("a port"));
    let _client = TcpStream::connect(listener.local_addr().expect("an address")).expect("a connection");
    let shared = listener.clone();
    assert_refused("the clients of a real listener", move || shared.accept().map(drop));

    listener.set_nonblocking(true).expect("a nonblocking listener");
    listener.accept().expect("the client is still waiting");
}

/// The layer passes this call to the C library, which has two versions of it.
#[test]
fn the_test_can_canonicalize_a_path() {
    assert_eq!(fs::canonicalize("/.").expect("the root directory"), Path::new("/"));
}

#[test]
fn the_standard_name_lookup_knows_the_nodes() {
    let sim = run_alone(&Trial::new(1, false), async || {
        for host in ["alone:80", "localhost:80"] {
            let addresses = host.to_socket_addrs().expect("a known host");
            output(Vec::from_iter(addresses.map(|address| address.to_string())));
        }
    });
    assert_eq!(outputs::<Vec<String>>(&sim), [["10.0.0.1:80"], ["127.0.0.1:80"]]);
}

#[test]
#[ignore = "another test runs it and reads its warnings"]
fn uses_the_real_machine() {
    Campaign::new(this_test!()).seeds(3).in_fresh_processes().run(|trial| {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        run_alone(trial, move || async move {
            std::fs::read("Cargo.toml").expect("the real file");
            UdpSocket::bind("127.0.0.1:0").expect("a real socket");
            std::process::Command::new("true").status().expect("a real process");
            let connected = std::thread::spawn(move || TcpStream::connect(address)).join().expect("no panic");
            assert_eq!(connected.expect_err("a refusal").kind(), ErrorKind::PermissionDenied);
        })
    });
}

#[test]
fn real_files_threads_and_processes_cause_one_warning_each() {
    let run = run_test("escapes::uses_the_real_machine", &[]);
    assert!(run.has_passed, "{}", run.printed);
    for warning in [
        "warning: node alone uses the real file Cargo.toml",
        "next: use `tokio::fs`",
        "warning: node alone binds a real socket to 127.0.0.1:0",
        "warning: node alone starts a real process",
        "warning: node alone starts a real thread",
        "next: use `tokio::spawn`",
    ] {
        assert_eq!(run.printed.matches(warning).count(), 1, "{warning}: {}", run.printed);
    }
    assert!(run.printed.contains("a real thread of node alone tried to reach 127.0.0.1:"), "{}", run.printed);
}

type FileOperation = fn(&Path) -> std::io::Result<()>;

/// The functions of the standard library that take a path. Each of them fails if the path's directory is missing.
const FILE_OPERATIONS: [(&str, FileOperation); 17] = [
    ("canonicalize", |path| fs::canonicalize(path).map(drop)),
    ("chown", |path| unix_fs::chown(path, None, None)),
    ("create_dir", |path| fs::create_dir(path)),
    ("hard_link", |path| fs::hard_link(path, path)),
    ("lchown", |path| unix_fs::lchown(path, None, None)),
    ("metadata", |path| fs::metadata(path).map(drop)),
    ("read_dir", |path| fs::read_dir(path).map(drop)),
    ("read_link", |path| fs::read_link(path).map(drop)),
    ("remove_dir", |path| fs::remove_dir(path)),
    ("remove_dir_all", |path| fs::remove_dir_all(path)),
    ("remove_file", |path| fs::remove_file(path)),
    ("rename", |path| fs::rename(path, path)),
    ("set_current_dir", |path| std::env::set_current_dir(path)),
    ("set_permissions", |path| fs::set_permissions(path, fs::Permissions::from_mode(0o600))),
    ("symlink", |path| unix_fs::symlink(path, path)),
    ("symlink_metadata", |path| fs::symlink_metadata(path).map(drop)),
    ("write", |path| fs::write(path, "")),
];

#[test]
#[ignore = "another test runs it and reads its warnings"]
fn uses_each_file_operation() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut programs = Programs::new();
    for (name, operation) in FILE_OPERATIONS {
        let path = directory.path().join("missing/file");
        programs.node(name, move || {
            let error = operation(&path).expect_err("a missing directory");
            async move { assert_eq!(error.kind(), ErrorKind::NotFound) }
        });
    }
    let mut sim = Sim::new(1, programs.cluster());
    sim.run_for(Duration::from_secs(1));
    assert_eq!(sim.violation(), None);
}

#[test]
fn each_file_operation_causes_a_warning() {
    let run = run_test("escapes::uses_each_file_operation", &[]);
    assert!(run.has_passed, "{}", run.printed);
    for (name, _) in FILE_OPERATIONS {
        assert!(run.printed.contains(&format!("node {name} uses the real file")), "{name}: {}", run.printed);
    }
}

/// This program's `open` is the simulation's, which must pass its optional argument on.
#[test]
fn a_new_file_gets_its_mode() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut options = fs::File::options();
    options.write(true).create(true).mode(0o500);

    let file = options.open(directory.path().join("file")).expect("a new file");

    assert_eq!(file.metadata().expect("its metadata").permissions().mode() & 0o777, 0o500);
}

#[test]
#[ignore = "another test runs it, so that its warnings are not shown"]
fn connects_while_a_thread_exits() {
    struct ConnectsWhenDropped(SocketAddr);
    impl Drop for ConnectsWhenDropped {
        fn drop(&mut self) {
            _ = TcpStream::connect(self.0);
        }
    }
    thread_local! {
        static GUARD: Cell<Option<ConnectsWhenDropped>> = const { Cell::new(None) };
    }

    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let sim = run_alone(&Trial::new(1, false), move || async move {
        std::thread::spawn(move || GUARD.set(Some(ConnectsWhenDropped(address)))).join().expect("no panic");
    });
    assert_eq!(sim.violation(), None);

    listener.set_nonblocking(true).expect("a nonblocking listener");
    assert_eq!(listener.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_thread_local_destructor_cannot_connect_either() {
    let run = run_test("escapes::connects_while_a_thread_exits", &[]);
    assert!(run.has_passed && run.printed.contains("tried to reach 127.0.0.1:"), "{}", run.printed);
}

#[test]
fn a_program_that_stays_in_the_simulation_causes_no_warning() {
    let run = run_test("clocks::standard_clocks_agree_with_those_of_tokio", &[]);
    assert!(run.has_passed && !run.printed.contains("warning"), "{}", run.printed);
}

#[tokio::test]
async fn a_node_has_one_core() {
    assert_eq!(std::thread::available_parallelism().expect("a number of cores").get(), 1);
}

#[test]
fn counting_the_cores_causes_no_warning() {
    let run = run_test("escapes::a_node_has_one_core", &[("SIMNET_SEEDS", "1")]);
    assert!(run.has_passed && !run.printed.contains("warning"), "{}", run.printed);
}

#[test]
#[ignore = "another test runs it, so that its warning is not shown"]
fn starts_processes_with_tokio() {
    use tokio::process::Command;
    let trial = Trial::new(1, false);
    let without_pipes = run_alone(&trial, async || Command::new("true").status().await.map(drop));
    let with_pipes = run_alone(&trial, async || Command::new("true").output().await.map(drop));
    for sim in [without_pipes, with_pipes] {
        let violation = sim.violation().expect("a violation");
        assert_eq!(violation.rule, "a simulated program starts no process", "{violation}");
    }
}

#[test]
fn a_process_of_tokio_is_reported_as_a_process() {
    let run = run_test("escapes::starts_processes_with_tokio", &[]);
    assert!(run.has_passed, "{}", run.printed);
}
