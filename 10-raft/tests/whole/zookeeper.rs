//! Runs a ZooKeeper ensemble as real processes, with a minimal client that can pipeline its requests.

use crate::cluster::Cluster;
use simnet::rule::expect;
use simnet::test_kit::{TIMEOUT, wait_for};
use std::io::{self, BufReader, Read, Write};
use std::net::TcpStream;

/// An opcode and the encoded arguments.
pub type Request = (i32, Vec<u8>);

fn buffer(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as i32).to_be_bytes(), bytes].concat()
}

pub fn create(path: &str, data: &[u8], is_ephemeral: bool) -> Request {
    let open_acl = [&[0, 0, 0, 1, 0, 0, 0, 31][..], &buffer(b"world"), &buffer(b"anyone")].concat();
    (1, [buffer(path.as_bytes()), buffer(data), open_acl, vec![0, 0, 0, is_ephemeral.into()]].concat())
}

pub fn delete(path: &str) -> Request {
    (2, [buffer(path.as_bytes()), vec![0xFF; 4]].concat())
}

pub fn get(path: &str, sets_watch: bool) -> Request {
    (4, [buffer(path.as_bytes()), vec![sets_watch.into()]].concat())
}

const CLOSE_SESSION: i32 = -11;

fn connect(cluster: &Cluster, member: usize) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(cluster.host(member).to_string())?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

/// A connection with a new session.
pub struct Client(BufReader<TcpStream>);

impl Client {
    /// Connects to `member` as soon as it serves clients.
    pub fn open(cluster: &Cluster, member: usize) -> Self {
        let handshake = [&[0; 12][..], &40_000_i32.to_be_bytes(), &[0; 8], &buffer(&[0; 16]), &[0]].concat();
        wait_for("the member opens a session", || {
            let mut client = Client(BufReader::new(connect(cluster, member).ok()?));
            client.0.get_mut().write_all(&buffer(&handshake)).ok()?;
            client.frame().ok().map(|_| client)
        })
    }

    fn frame(&mut self) -> io::Result<Vec<u8>> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut frame)?;
        Ok(frame)
    }

    /// Reads up to `count` responses or events, until the connection closes. Returns their error codes.
    fn receive(&mut self, count: usize) -> Vec<i32> {
        let frames = std::iter::from_fn(|| self.frame().ok()).take(count);
        frames.map(|frame| i32::from_be_bytes([frame[12], frame[13], frame[14], frame[15]])).collect()
    }

    /// Sends all `requests` without waiting for responses, and returns the responses' error codes.
    pub fn ask(&mut self, requests: &[Request]) -> Vec<i32> {
        let frames = requests.iter().zip(1_i32..).map(|((opcode, arguments), xid)| {
            buffer(&[&xid.to_be_bytes()[..], &opcode.to_be_bytes(), arguments].concat())
        });
        let bytes = frames.collect::<Vec<_>>().concat();
        let mut writer = self.0.get_ref().try_clone().expect("the socket can be shared");
        std::thread::scope(|scope| {
            scope.spawn(move || writer.write_all(&bytes));
            self.receive(requests.len())
        })
    }
}

/// Waits until a member reports the role `mode`, and returns it.
fn member_in_mode(cluster: &Cluster, mode: &str) -> usize {
    let reports_mode = |member: &usize| {
        let mut text = String::new();
        let read = connect(cluster, *member).and_then(|mut stream| {
            stream.write_all(b"srvr")?;
            stream.read_to_string(&mut text)
        });
        read.is_ok() && text.contains(&format!("Mode: {mode}"))
    };
    wait_for(&format!("a member is a {mode}"), || (0..3).find(reports_mode))
}

fn successes(codes: Vec<i32>) -> usize {
    codes.into_iter().filter(|code| *code == 0).count()
}

#[test]
fn follower_relays_more_than_a_transport_queue_holds() {
    let mut cluster = Cluster::new("coordination");
    // A change of leader would close all connections, so allow for a very busy machine.
    cluster.flags = ["--election", "4000", "--heartbeat", "100"];
    cluster.run_all();
    let follower = member_in_mode(&cluster, "follower");
    let mut owner = Client::open(&cluster, follower);
    let mut watcher = Client::open(&cluster, follower);
    let large = vec![7; 1_000_000];
    // Only the first creation succeeds, but all of them are forwarded and answered.
    expect("20 MB of requests are answered", 20, owner.ask(&vec![create("/large", &large, false); 20]).len());
    expect("30 MB of responses arrive", 30, successes(watcher.ask(&vec![get("/large", false); 30])));

    let paths: Vec<String> = (0..5_000).map(|number| format!("/{number}")).collect();
    let creations: Vec<Request> = paths.iter().map(|path| create(path, b"", true)).collect();
    expect("5,000 pipelined requests succeed", 5_000, successes(owner.ask(&creations)));
    watcher.ask(&paths.iter().map(|path| get(path, true)).collect::<Vec<_>>());
    owner.ask(&[(CLOSE_SESSION, Vec::new())]);
    expect("5,000 events of one transaction arrive", 5_000, watcher.receive(5_000).len());
}

#[test]
fn ensemble_regains_its_members_after_force_new_cluster() {
    let mut cluster = Cluster::new("coordination");
    cluster.run_all();
    // A session can be opened again, and the creation repeated, if the leader changes.
    let write = |cluster: &Cluster, member, path| {
        wait_for("the znode exists", || {
            let codes = Client::open(cluster, member).ask(&[create(path, b"", false), get(path, false)]);
            (codes.get(1) == Some(&0)).then_some(())
        });
    };
    for member in 0..3 {
        cluster.wait_for_log(member, "serves clients");
    }
    write(&cluster, 0, "/before");
    let forced = member_in_mode(&cluster, "leader");
    cluster.wait_for_journal(forced, b"/before");
    let others = [(forced + 1) % 3, (forced + 2) % 3];
    cluster.kill_all();
    for member in others.iter() {
        cluster.wipe(*member);
    }
    let inspected = crate::inspect::inspect(&cluster.folder(forced), None).expect("the member is stopped");
    cluster.run(forced, &["--force-new-cluster"]);
    let last = crate::cluster::printed_last_entry(&inspected);
    cluster.wait_for_log(forced, &raft::node::Notice::LastEntry(last).to_string());
    write(&cluster, forced, "/alone");
    for member in others.iter() {
        cluster.run(*member, &[]);
    }
    for member in others.iter() {
        cluster.wait_for_log(forced, &format!("has made m{} a voter", member + 1));
    }
    write(&cluster, others[0], "/together");
    cluster.kill(forced);
    let reads = ["/before", "/alone", "/together"].map(|path| get(path, false));
    let codes = wait_for("the other two members serve", || {
        Some(Client::open(&cluster, others[0]).ask(&reads)).filter(|codes| codes.len() == reads.len())
    });
    expect("the regained members have all znodes", vec![0; 3], codes);
}
