//! Starts real members on the wrong data directories or with the wrong flags, and upgrades a cluster whose
//! directories have no identity.

use crate::cluster::{Cluster, copy_directory, encoded_put, leader, put, raft, values};
use raft::front::gateway;
use raft::store::Store;
use raft::{Config, Member, Node, Pace};
use simnet::local::node::{Options, run_with_gateway};
use simnet::local::transport::{Bound, TransportKind};
use simnet::rule::{expect, expect_that};
use simnet::test_kit::{Program, reserve_ip, reserve_ports, wait_for};
use simnet::{Delay, NodeId};
use std::net::{SocketAddr, TcpStream};
use std::process::Output;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};

#[track_caller]
fn expect_text(rule: &str, expected: &str, text: &str) {
    expect_that(rule, expected, text.contains(expected) && !text.contains("panicked"), text);
}

#[track_caller]
fn expect_usage_error(rule: &str, expected: &str, output: std::io::Result<Output>) {
    let output = output.expect("the program starts");
    expect_text(rule, expected, &String::from_utf8_lossy(&output.stderr));
    expect(rule, Some(2), output.status.code());
}

/// Starts a cluster, and waits until all members have stored the value of `key`.
fn cluster_with(key: u32) -> Cluster {
    let cluster = Cluster::start();
    put(&mut cluster.client(), key);
    for member in 0..3 {
        cluster.wait_for_journal(member, &encoded_put(key));
    }
    cluster.converge();
    cluster
}

#[test]
fn directory_of_an_identically_configured_cluster_is_refused() {
    let mut own = cluster_with(1);
    let mut other = cluster_with(2);
    other.kill_all();
    own.kill(2);
    copy_directory(&other.folder(2), &own.folder(2));
    own.run(2, &[]);
    expect_text("the member explains why it exits", "a different cluster than m1 and m2", &own.refusal(2));

    // Without its identity, the directory looks like one from before the upgrade.
    std::fs::remove_file(own.folder(2).join("cluster.json")).expect("the directory records its cluster");
    own.run(2, &[]);
    expect_text("an upgraded cluster admits no old directory", "a different cluster", &own.refusal(2));

    own.wipe(2);
    own.run(2, &[]);
    own.converge();
    own.kill(0);
    expect("an emptied member rejoins its own cluster", vec!["v1".to_string()], values(&mut own.client()));
}

#[test]
fn flags_must_match_the_directory_except_for_addresses() {
    let mut cluster = cluster_with(1);
    cluster.kill_all();
    let data = cluster.directory.path().join("data");

    cluster.run(0, &["--initial-members", "1"]);
    expect_text("the initial members are stored", "initial members are m1 m2 m3", &cluster.refusal(0));
    let alone = format!("m1={}:7101", cluster.address);
    let serve = raft().args(["serve", "m1", "--members", &alone, "--data"]).arg(cluster.folder(0)).output();
    expect_usage_error("a shorter list is refused", "the flags make them m1;", serve);
    let serve =
        raft().args(["serve", "m2", "--members", &cluster.list(), "--data"]).arg(cluster.folder(0)).output();
    expect_usage_error("another member's directory is refused", "belongs to m1, not to m2", serve);
    let ensemble =
        || raft().args(["coordination", "m1", "--members", &cluster.list(), "--data"]).arg(&data).output();
    expect_usage_error(
        "another program's directory is refused",
        "belongs to m1 of `10-raft raft`",
        ensemble(),
    );
    let record = cluster.folder(0).join("cluster.json");
    let aside = data.join("aside");
    std::fs::rename(&record, &aside).expect("the directory records its cluster");
    expect_usage_error("unreadable data is refused without a backtrace", "another program", ensemble());
    expect("a refused directory is not claimed", false, record.exists());
    std::fs::rename(&aside, &record).expect("the record can be put back");

    cluster.address = reserve_ip().to_string();
    cluster.run_all();
    expect("a cluster can move to other addresses", vec!["v1".to_string()], values(&mut cluster.client()));
}

#[test]
fn single_member_grows_to_three() {
    let mut cluster = Cluster::new("serve");
    let alone = format!("m1={}:7101", cluster.address);
    let m1 =
        Program::start(raft().args(["serve", "m1", "--members", &alone, "--data"]).arg(cluster.folder(0)));
    put(&mut cluster.client(), 1);
    drop(m1);

    cluster.run(0, &[]);
    expect_text("a longer list alone is refused", "to grow it, start all members", &cluster.refusal(0));

    for member in 0..3 {
        cluster.run(member, &["--initial-members", "1"]);
    }
    for command in ["learn m2", "promote m2", "learn m3", "promote m3"] {
        wait_for(command, || cluster.shell(&["-c", command]).0.then_some(()));
    }
    cluster.converge();
    cluster.kill(0);

    expect("the new members have the data", vec!["v1".to_string()], values(&mut cluster.client()));
}

#[test]
fn local_cluster_stops_if_its_members_cannot_start() {
    let data = tempfile::tempdir().expect("a temporary directory can be created");
    let file = data.path().join("file");
    std::fs::write(&file, "").expect("the file can be written");
    let port = reserve_ports(2);
    let up = raft().args(["up", "--count", "1", "--port", &port.to_string(), "--data"]).arg(&file).output();
    expect_usage_error("`up` reports the failure", "m1 could not start", up);
    let first_port = reserve_ports(6);
    let _taken = std::net::TcpListener::bind(("127.0.0.1", first_port + 4)).expect("the port is reserved");
    let up =
        raft().args(["up", "--port", &first_port.to_string(), "--data"]).arg(data.path().join("up")).output();
    expect_usage_error("one member of three is enough", "m3 could not start", up);
    let all = raft().args(["coordination", "--force-new-cluster", "--data"]).arg(&file).output();
    expect_usage_error("only one named member can force a new cluster", "<NAME>", all);
}

#[test]
fn former_member_cannot_join_a_forced_cluster_with_its_old_data() {
    let mut cluster = cluster_with(1);
    cluster.kill_all();
    cluster.run(0, &["--force-new-cluster"]);
    put(&mut cluster.client(), 2);
    cluster.run(1, &[]);
    cluster.wait_for_log(0, "refused m2: its data directory belongs to a different cluster");
}

/// Imitates a member of a release without cluster identity. It runs on a thread until it is dropped.
struct OldMember(Option<(oneshot::Sender<()>, JoinHandle<()>)>);

impl OldMember {
    #[allow(clippy::disallowed_methods, reason = "the member needs its own event loop")]
    fn start(cluster: &Cluster, member: usize) -> Self {
        let address = |port: usize| -> SocketAddr {
            format!("{}:{port}", cluster.address).parse().expect("an address")
        };
        let listen = address(7101 + 2 * member);
        let for_clients = address(7102 + 2 * member);
        let peers = vec![Some(address(7101)), Some(address(7103)), Some(address(7105)), None];
        let options = Options {
            lab: "10-raft".to_string(),
            run_text: String::new(),
            // Older releases send the number of listed members and of initial members.
            run: 3 << 32 | 3,
            transport: TransportKind::Tcp,
            wire: Default::default(),
            seed: member as u64,
            names: ["m1", "m2", "m3", "clients"].map(Into::into).to_vec(),
            me: NodeId(member as u32),
            epoch_us: 0,
            data: Some(cluster.folder(member)),
            traces: None,
            delay: Delay::NONE,
            halt_after: None,
            watched_message: None,
        };
        let (stop, stopped) = oneshot::channel();
        let thread = std::thread::spawn(move || {
            simnet::lab::block_on(async {
                let pace = Pace { election: Duration::from_millis(500), ..Pace::default() };
                let member = Member::<Store>::new(Config::of((0..3).map(NodeId)), 3, pace).asking_first();
                let bound = Bound::bind(TransportKind::Tcp, listen).await?;
                let gateway = Some(gateway::open(TcpListener::bind(for_clients).await?, NodeId(3)).0);
                let (_address_book, addresses) = watch::channel(peers);
                let node = Node::Member(Box::new(member));
                let stop = async { _ = stopped.await };
                run_with_gateway(node, options, bound, addresses, gateway, |_| {}, stop).await?;
                anyhow::Ok(())
            })
            .expect("the old member runs");
        });
        OldMember(Some((stop, thread)))
    }
}

impl Drop for OldMember {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

/// Waits until the listeners of a dropped [`OldMember`] are closed. They can outlive it, because a child that another
/// test is starting has a copy of each socket of this process until it has executed its program.
fn wait_for_closed_ports(cluster: &Cluster, member: usize) {
    let host = cluster.host(member);
    for port in [host.port - 1, host.port] {
        wait_for("the old member's port is closed", || TcpStream::connect((host.name.as_str(), port)).err());
    }
}

#[test]
fn directories_without_an_identity_open_and_their_program_is_refused() {
    let mut cluster = Cluster::new("serve");
    let mut client = cluster.client();
    let old = [0, 1, 2].map(|member| OldMember::start(&cluster, member));
    put(&mut client, 9);
    cluster.converge();
    drop(old);

    for member in 0..3 {
        wait_for_closed_ports(&cluster, member);
    }
    cluster.run_all();

    cluster.converge();
    expect("all writes survive the upgrade", 1, values(&mut client).len());

    let downgraded = (leader(&mut client) + 1) % 3;
    cluster.kill(downgraded);
    let _old = OldMember::start(&cluster, downgraded);
    let warning = format!("refusing the messages of m{}", downgraded + 1);
    wait_for("an old release is refused", || (0..3).find(|member| cluster.log(*member).contains(&warning)));
}
