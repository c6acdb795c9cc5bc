//! Members as processes, with sockets and files: killed at any moment, they lose nothing that was acknowledged.
#![cfg(target_os = "linux")]

use raft::front::remote::Remote;
use raft::store::{Command as Order, Op, Response};
use raft::{Ask, Reply};
use simnet::local::peers::Host;
use simnet::rule::expect;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The bound of one request. It is long: a test may share its machine.
const PATIENCE: Duration = Duration::from_secs(120);

/// A cluster on an address of its own: Linux's loopback has many, and each has all its ports.
struct Cluster {
    address: String,
    data: tempfile::TempDir,
    members: Vec<Option<Child>>,
}

impl Cluster {
    /// Three members. `number` tells the tests of this file apart.
    fn start(number: u8) -> Self {
        let id = std::process::id();
        let address = format!("127.{}.{}.{}", 80 + number, id >> 8 & 0xFF, 1 + id % 250);
        let data = tempfile::tempdir().expect("a folder for the data");
        let mut cluster = Cluster { address, data, members: vec![None, None, None] };
        (0..3).for_each(|member| cluster.run(member, &[]));
        cluster
    }

    fn list(&self) -> String {
        (0..3)
            .map(|member| format!("m{}={}:{}", member + 1, self.address, 7101 + 2 * member))
            .collect::<Vec<_>>()
            .join(",")
    }

    /// Starts a member. It waits half as long for a leader as usual, because these tests kill leaders.
    fn run(&mut self, member: usize, more: &[&str]) {
        let name = format!("m{}", member + 1);
        let mut command = Command::new(env!("CARGO_BIN_EXE_raft"));
        command
            .args(["serve", &name, "--members", &self.list(), "--data"])
            .arg(self.folder(member))
            .args(["--election", "500", "--heartbeat", "50"])
            .args(more);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.members[member] = Some(command.spawn().expect("it starts"));
    }

    fn folder(&self, member: usize) -> PathBuf {
        self.data.path().join(format!("m{}", member + 1))
    }

    /// Kills a member as a power failure would, without a last word.
    fn kill(&mut self, member: usize) {
        if let Some(mut child) = self.members[member].take() {
            child.kill().expect("it runs");
            child.wait().expect("it is a child");
        }
    }

    fn client(&self) -> Remote {
        self.client_for(PATIENCE)
    }

    /// A client that gives a request up after this time.
    fn client_for(&self, patience: Duration) -> Remote {
        let hosts = (0..3).map(|member| Host { name: self.address.clone(), port: 7102 + 2 * member });
        Remote::new(hosts.collect(), patience)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..3).for_each(|member| self.kill(member));
    }
}

fn put(client: &mut Remote, key: u32) {
    let op = Op::Put { key: format!("k{key}"), value: format!("v{key}"), lease: None };
    let response = client.command(Order::new(op)).expect("a majority is there");
    assert!(matches!(response, Response::Written { .. }), "{response:?}");
}

fn values(client: &mut Remote) -> Vec<String> {
    let op = Op::Prefix { prefix: "k".to_string(), most: 1_000 };
    match client.command(Order::new(op)).expect("a majority is there") {
        Response::Items(items) => items.into_iter().map(|(_, value)| value).collect(),
        other => panic!("a range is answered by {other:?}"),
    }
}

/// The member that leads. Only a leader opens sessions; one that has lost an election since then names nobody, and the next one is asked.
fn leader(client: &mut Remote) -> usize {
    for _ in 0..100 {
        match client.ask(&Ask::Open) {
            Ok(Reply::Opened { .. }) => {}
            other => panic!("a session is answered by {other:?}"),
        }
        match client.attempt(&Ask::Status) {
            Ok(Reply::Status(status)) => {
                if let Some(leader) = status.leader {
                    return leader.index();
                }
            }
            other => panic!("a leader is asked how it is, and answers {other:?}"),
        }
    }
    panic!("100 leaders in a row have lost an election before they said how they are")
}

#[test]
fn acknowledged_writes_survive_kills() {
    let mut cluster = Cluster::start(0);
    let mut client = cluster.client();
    for round in 0..3 {
        (0..5).for_each(|key| put(&mut client, 5 * round + key));
        let leader = leader(&mut client);
        cluster.kill(leader);
        // The other two go on.
        put(&mut client, 50 + round);
        cluster.run(leader, &[]);
    }
    let mut expected: Vec<String> = (0..15).chain(50..53).map(|key| format!("v{key}")).collect();
    expected.sort();
    expect("each write was acknowledged", &expected, &values(&mut client));
    (0..3).for_each(|member| cluster.kill(member));
    (0..3).for_each(|member| cluster.run(member, &[]));
    expect("they are there when all members were killed", &expected, &values(&mut client));
}

#[test]
fn member_that_was_away_gets_more_than_one_message_carries() {
    let mut cluster = Cluster::start(4);
    let mut client = cluster.client();
    put(&mut client, 0);
    let leader = leader(&mut client);
    let (away, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(away);
    let long = |key: u32| {
        let op = Op::Put { key: format!("long{key}"), value: format!("{key:0>12000}"), lease: None };
        Order::new(op)
    };
    for key in 0..100 {
        client.command(long(key)).expect("two of three are a majority");
    }
    let longest = Op::Put { key: "longest".to_string(), value: "v".repeat(1 << 20), lease: None };
    client.command(Order::new(longest)).expect("a value may have 1 MiB");
    let too_long = Op::Put { key: "longer".to_string(), value: "v".repeat(2 << 20), lease: None };
    let refusal = client.command(Order::new(too_long)).expect_err("it is too long");
    expect("the limit is named", true, refusal.contains("at most 1064960 bytes"));
    cluster.run(away, &[]);
    cluster.kill(other);
    // Now the leader needs the member that was away for each answer.
    put(&mut client, 1);
    cluster.run(other, &[]);
    cluster.kill(leader);
    let op = Op::Prefix { prefix: "long".to_string(), most: 1_000 };
    match client.command(Order::new(op)).expect("a majority is there") {
        Response::Items(items) => expect("every value is there", 101, items.len()),
        other => panic!("a range is answered by {other:?}"),
    }
}

#[test]
#[allow(clippy::disallowed_methods, reason = "these are real processes, and nothing may happen in this time")]
fn emptied_member_does_not_vote_for_a_log_without_acknowledged_writes() {
    let mut cluster = Cluster::start(5);
    let mut client = cluster.client();
    put(&mut client, 1);
    let leader = leader(&mut client);
    let (emptied, late) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(late);
    put(&mut client, 2);
    cluster.kill(emptied);
    std::fs::remove_dir_all(cluster.folder(emptied)).expect("it has a folder");
    cluster.kill(leader);
    cluster.run(emptied, &[]);
    cluster.run(late, &[]);
    // Without the leader, nobody has the second write. These two must not begin without it, so the time that they get is no condition of the test.
    std::thread::sleep(Duration::from_secs(3));
    cluster.run(leader, &[]);
    expect("both writes are there", 2, values(&mut client).len());
    cluster.kill(leader);
    expect("also without the old leader: the emptied member votes again", 2, values(&mut client).len());
}

#[test]
fn damaged_entry_comes_again_from_the_others() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    (0..50).for_each(|key| put(&mut client, key));
    let leader = leader(&mut client);
    let damaged = (leader + 1) % 3;
    cluster.kill(damaged);
    let journal = cluster.folder(damaged).join("journal");
    let mut bytes = std::fs::read(&journal).expect("it has one");
    let length = bytes.iter().rposition(|byte| *byte != 0).expect("it was written");
    bytes[length / 2] ^= 4;
    std::fs::write(&journal, bytes).expect("a file");
    cluster.run(damaged, &[]);
    (50..60).for_each(|key| put(&mut client, key));
    // Without the leader, the member with the damaged disk is needed for each answer.
    cluster.kill(leader);
    expect("all acknowledged writes are there", 60, values(&mut client).len());
    let next = (0..3).find(|member| ![leader, damaged].contains(member)).expect("there are three");
    cluster.run(leader, &[]);
    put(&mut client, 60);
    cluster.kill(next);
    expect("and with any majority", 61, values(&mut client).len());
}

#[test]
fn last_member_of_a_lost_majority_begins_a_new_cluster() {
    let mut cluster = Cluster::start(1);
    let mut client = cluster.client();
    put(&mut client, 1);
    let last = leader(&mut client);
    (0..3).for_each(|member| cluster.kill(member));
    cluster.run(last, &["--force-new-cluster"]);
    expect("it serves with what it has", vec!["v1".to_string()], values(&mut client));
    put(&mut client, 2);
    cluster.kill(last);
    cluster.run(last, &[]);
    expect("and without the flag from then on", 2, values(&mut client).len());
}

#[test]
fn emptied_member_begins_no_cluster_anew() {
    let mut cluster = Cluster::start(6);
    let mut client = cluster.client();
    (0..50).for_each(|key| put(&mut client, key));
    (0..3).for_each(|member| cluster.kill(member));
    std::fs::remove_dir_all(cluster.folder(0)).expect("it has a folder");
    cluster.run(0, &["--force-new-cluster"]);
    let mut hasty = cluster.client_for(Duration::from_secs(3));
    let read = hasty.command(Order::new(Op::Get { key: "k0".to_string() }));
    expect("it does not serve an empty store", true, read.is_err());
    (1..3).for_each(|member| cluster.run(member, &[]));
    put(&mut client, 50);
    expect("all acknowledged writes are there", 51, values(&mut client).len());
}

#[test]
fn malformed_request_affects_only_its_sender() {
    let cluster = Cluster::start(2);
    let mut client = cluster.client();
    put(&mut client, 1);
    let port = 7102 + 2 * leader(&mut client) as u16;
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xFF; 64], &[5, 0, 0, 0, 1, 0, 0, 0, 250]] {
        let mut stranger = TcpStream::connect((cluster.address.as_str(), port)).expect("it listens");
        stranger.write_all(bytes).expect("it reads");
        stranger.set_read_timeout(Some(PATIENCE)).expect("a bound");
        let closed = matches!(stranger.read(&mut [0; 16]), Ok(0) | Err(_));
        expect("the connection is closed without an answer", true, closed);
    }
    put(&mut client, 2);
    expect("the others are served", 2, values(&mut client).len());
}
