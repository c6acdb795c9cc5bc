//! One server, to which the tests send the logs of views that lack its committed operations.

use simnet::lab::Setup;
use simnet::solo::Sent;
use simnet::{DiskOutcome, NodeId, Solo};
use std::assert_matches;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use vsr::log::Log;
use vsr::message::Request;
use vsr::setup::{Node, Roles};
use vsr::store::{Command, Store};
use vsr::view::View;
use vsr::{ClientId, Message, Operation};

/// The server under test, which is a backup in the views 0 and 1.
const SERVER: NodeId = NodeId(2);
const VIEW_0: View = View { epoch: 0, number: 0 };
const VIEW_1: View = View { epoch: 0, number: 1 };

/// Returns one request of each of `clients`.
fn requests(clients: impl IntoIterator<Item = u64>) -> Vec<Request<Store>> {
    let operation = Operation::Command(Command::Get { key: String::new() });
    let request = |client| Request { client: ClientId(client), number: 1, operation: operation.clone() };
    clients.into_iter().map(request).collect()
}

fn log(clients: impl IntoIterator<Item = u64>) -> Log<Store> {
    let mut log = Log::default();
    for request in requests(clients) {
        log.push(request);
    }
    log
}

/// Returns a server that has logged the requests of `clients` in view 0, and has executed `commit` of them.
fn server_with(clients: impl IntoIterator<Item = u64>, commit: u64) -> Solo<Node> {
    let cluster = Roles::for_server(3, 3, SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).cluster();
    let (mut server, _) = Solo::start(SERVER, move || cluster.build(SERVER).unwrap());
    for peer in [NodeId(0), NodeId(1)] {
        server.receive(peer, Message::Greeting { lives: BTreeMap::new(), answers: true });
    }

    let requests = requests(clients);
    server.receive(NodeId(0), Message::Prepare { view: VIEW_0, op: requests.len() as u64, requests, commit });
    server
}

/// Returns the log with which `server` answers a replica that has the operations up to `op`.
fn state_after(mut server: Solo<Node>, op: u64) -> Log<Store> {
    let sent = server.receive(NodeId(1), Message::GetState { view: VIEW_0, op });
    let log = sent.iter().find_map(|sent| match &sent.message {
        Message::NewState { log, .. } => Some(log.clone()),
        _ => None,
    });
    log.unwrap_or_else(|| panic!("a GetState must be answered, got {sent:?}"))
}

fn start_view(log: Log<Store>) -> Message<Store> {
    Message::StartView { view: VIEW_1, commit: log.op_number(), log }
}

fn new_state(log: Log<Store>) -> Message<Store> {
    Message::NewState { view: VIEW_1, commit: log.op_number(), log, changing: false }
}

fn is_contradicted(mut server: Solo<Node>, message: Message<Store>) -> bool {
    let Err(panic) = catch_unwind(AssertUnwindSafe(|| server.receive(NodeId(1), message))) else {
        return false;
    };
    let text = panic.downcast::<String>().unwrap();
    assert!(text.contains("are committed, but the log of view"), "{text}");
    true
}

#[test]
fn only_committed_operations_can_be_contradicted() {
    assert!(!is_contradicted(server_with([1, 2, 3], 2), start_view(log([1, 2, 9]))));
    assert!(is_contradicted(server_with([1, 2, 3], 2), start_view(log([1, 9, 3]))));
}

#[test]
fn log_that_ends_before_the_commit_number_is_refused_during_a_view_change_too() {
    let mut server = server_with([1, 2], 2);
    server.receive(NodeId(1), Message::StartViewChange { view: VIEW_1 });

    assert!(is_contradicted(server, start_view(log([1]))));
}

#[test]
fn second_primary_of_a_view_is_detected() {
    let prepare = Message::Prepare { view: VIEW_0, op: 2, requests: requests([9]), commit: 1 };

    assert!(is_contradicted(server_with([1, 2], 2), prepare));
}

#[test]
fn state_transfer_reveals_a_different_or_a_shorter_log() {
    for (other_log, is_different) in [(vec![1, 2, 3], false), (vec![1, 9, 3], true), (vec![1], true)] {
        let reply = state_after(server_with(other_log.clone(), 1), 2);

        assert_eq!(is_contradicted(server_with([1, 2], 2), new_state(reply)), is_different, "{other_log:?}");
    }
}

#[test]
fn suffix_with_nothing_to_compare_is_not_adopted() {
    let mut server = server_with([1, 2], 2);

    let sent = server.receive(NodeId(1), start_view(log([1, 9, 3]).after(2)));

    assert_matches!(sent[..], [ref only] if matches!(only.message, Message::GetState { .. }));
}

#[test]
fn checkpoint_must_include_the_committed_operations() {
    const OPERATIONS: u64 = 500;
    for (first_client, is_different) in [(1, false), (2, true)] {
        let reply = state_after(server_with(first_client..first_client + OPERATIONS, OPERATIONS), 1);
        assert!(reply.start() > 1, "the other server should have compacted its log");

        assert_eq!(is_contradicted(server_with([1], 1), new_state(reply)), is_different);
    }
}

/// Returns a server that has logged the requests of the clients 1 to 3, has executed two, and has then lost power.
fn restarted_server() -> Solo<Node> {
    const HEARTBEAT: Duration = Duration::from_millis(50);
    let mut server = server_with([1, 2, 3], 1);
    for _ in 0..30 {
        server.advance(HEARTBEAT);
        server.receive(NodeId(0), Message::Commit { view: VIEW_0, commit: 2 });
    }
    server.crash_and_restart(DiskOutcome::LoseUnsynced);
    server
}

#[test]
fn commit_number_survives_a_power_failure() {
    assert!(is_contradicted(restarted_server(), start_view(log([1, 9]))));
}

#[test]
fn restarted_backup_compares_its_log_before_it_continues_it() {
    let prepare = || Message::Prepare { view: VIEW_0, op: 4, requests: requests([4]), commit: 2 };
    let state = |log| Message::NewState { view: VIEW_0, commit: 2, log, changing: false };
    let mut server = restarted_server();

    let before = server.receive(NodeId(0), prepare());
    server.receive(NodeId(0), state(log([1, 2, 3])));
    let after = server.receive(NodeId(0), prepare());

    assert_matches!(before[..], [Sent { message: Message::GetState { op: 2, .. }, .. }]);
    assert_matches!(after[..], [Sent { message: Message::PrepareOk { op: 4, .. }, .. }]);
    assert!(is_contradicted(restarted_server(), state(log([1, 9]))));
}
