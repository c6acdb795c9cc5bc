//! Nodes on real sockets, and the programs around them.

use kademlia::front::dht::{Dht, Plan};
use kademlia::node::Node;
use kademlia::rules::Rules;
use kademlia::{Id, Settings, Value};
use simnet::local::recording::collect;
use simnet::local::replay::Replay;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::UdpSocket;

const PATIENCE: Duration = Duration::from_secs(20);

fn plan(seeds: &[SocketAddr]) -> Plan {
    Dht::listening(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).joining(seeds.iter().copied())
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_found_over_real_sockets_and_the_run_replays_under_the_rules() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("dht-traces");
    let _ = std::fs::remove_dir_all(&folder);
    let first = Dht::start(plan(&[])).await.unwrap();
    let recorded = Plan { traces: Some(folder.clone()), ..plan(&[first.address()]) };
    let mut nodes = vec![Dht::start(recorded.clone()).await.unwrap()];
    for _ in 0..4 {
        nodes.push(Dht::start(plan(&[first.address()])).await.unwrap());
    }
    for node in &mut nodes {
        node.joined(PATIENCE).await.unwrap();
    }
    for number in 0..5 {
        let key = Id::of(format!("key {number}"));
        nodes[number].put(key, Value::Int(number as i128)).await.unwrap();
        assert_eq!(nodes[(number + 2) % 5].get(key).await.unwrap().0, Some(Value::Int(number as i128)));
    }
    assert_eq!(nodes[3].get(Id::of("nothing")).await.unwrap().0, None);
    for node in nodes.into_iter().chain([first]) {
        node.stop().await.unwrap();
    }
    let trace = collect(&folder, &[]).unwrap().expect("it was recorded");
    let (cluster, mut rules) = (recorded.cluster(), Rules::new(20, recorded.settings.lifetime));
    let replay = Replay::<Node>::run(&trace, &cluster, vec![&mut rules]).unwrap();
    assert_eq!(replay.violation(), None);
    assert!(replay.tally().messages().count > 20, "{:?}", replay.tally().by_name());
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_datagrams_are_counted_and_change_nothing() {
    let mut node = Dht::start(plan(&[])).await.unwrap();
    let stranger = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    for datagram in [&b""[..], b"hello", &[0; 22], &[1; 500], &[0xff; 9_000]] {
        stranger.send_to(datagram, node.address()).await.unwrap();
    }
    // A question of the right kind is answered after them.
    let ping = [&[0][..], &[9; 20], &[0x92, 0xa4], b"ping", &[0x91, 0xc4, 20], &[7; 20]].concat();
    stranger.send_to(&ping, node.address()).await.unwrap();
    let mut answer = [0; 100];
    let received = tokio::time::timeout(PATIENCE, stranger.recv(&mut answer)).await.unwrap().unwrap();
    assert_eq!((received, &answer[..21]), (43, &[&[1][..], &[9; 20]].concat()[..]));
    assert_eq!(node.traffic().malformed.load(Ordering::Relaxed), 5);
    node.put(Id::of("key"), Value::from("value")).await.unwrap();
    node.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn node_keeps_its_id_and_its_values_over_a_restart() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("dht-data");
    let _ = std::fs::remove_dir_all(&folder);
    let settings = Settings { patience: Duration::from_millis(100), ..Settings::default() };
    let kept = || Plan { data: Some(folder.clone()), settings, ..plan(&[]) };
    let mut node = Dht::start(kept()).await.unwrap();
    node.put(Id::of("key"), Value::from("value")).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    node.stop().await.unwrap();
    let mut again = Dht::start(kept()).await.unwrap();
    assert_eq!(again.get(Id::of("key")).await.unwrap().0, Some(Value::from("value")));
    again.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn node_says_why_it_has_not_started_and_may_be_stopped_after_its_end() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("dht-taken");
    let _ = std::fs::remove_dir_all(&folder);
    let taken = || Plan { data: Some(folder.clone()), ..plan(&[]) };
    let first = Dht::start(taken()).await.unwrap();
    let error = format!("{:#}", Dht::start(taken()).await.unwrap_err());
    assert!(error.contains("belongs to a process that is running"), "{error}");
    first.stop().await.unwrap();
    // Without a folder for its trace a node ends at once.
    let file = folder.join("lock");
    let mut broken = Dht::start(Plan { traces: Some(file), ..plan(&[]) }).await.unwrap();
    broken.ended().await.unwrap_err();
    broken.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn values_that_were_kept_in_one_record_are_found() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("dht-record");
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).unwrap();
    let lines = include_str!("../golden/journal.txt").lines().filter(|line| !line.starts_with('#'));
    let digits: String = lines.collect();
    let byte = |place| u8::from_str_radix(&digits[place..place + 2], 16).unwrap();
    let journal: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect();
    std::fs::write(folder.join("journal"), journal).unwrap();
    // The first start writes them anew, and the second one finds them there.
    for _ in 0..2 {
        let mut node = Dht::start(Plan { data: Some(folder.clone()), ..plan(&[]) }).await.unwrap();
        assert_eq!(node.get(Id::of("colour")).await.unwrap().0, Some(Value::from("red")));
        assert_eq!(node.get(Id::of("number")).await.unwrap().0, Some(Value::Int(42)));
        node.stop().await.unwrap();
    }
}

/// Runs a command of the lab's program; returns its status and what it has printed.
fn run(line: &[&str]) -> (Option<i32>, String) {
    let done = Command::new(env!("CARGO_BIN_EXE_kademlia")).args(line).output().unwrap();
    let text = [done.stdout, done.stderr].concat();
    (done.status.code(), String::from_utf8_lossy(&text).into_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_of_the_original_work() {
    let node = Dht::start(plan(&[])).await.unwrap();
    let port = node.address().port().to_string();
    let other = Dht::start(plan(&[node.address()])).await.unwrap();
    let on = ["-i", "localhost", "-p", &port];
    let with = |line: &[&'static str]| {
        let line = [line, &on[..]].concat().into_iter().map(str::to_string).collect::<Vec<_>>();
        tokio::task::spawn_blocking(move || run(&line.iter().map(String::as_str).collect::<Vec<_>>()))
    };
    let (status, said) = with(&["set", "colour", "red"]).await.unwrap();
    assert!(status == Some(0) && said.contains("colour is stored by"), "{said}");
    assert_eq!(with(&["get", "colour"]).await.unwrap(), (Some(0), "red\n".to_string()));
    assert_eq!(with(&["get", "nothing"]).await.unwrap(), (Some(0), "None\n".to_string()));
    assert_eq!(with(&["set", "number", "-2.50", "-t", "float"]).await.unwrap().0, Some(0));
    assert_eq!(with(&["get", "number"]).await.unwrap(), (Some(0), "-2.5\n".to_string()));
    let (status, said) = with(&["set", "number", "two", "-t", "int"]).await.unwrap();
    assert!(status == Some(2) && said.contains("must be a whole number") && said.contains("`two`"), "{said}");
    let (status, said) = with(&["crawl"]).await.unwrap();
    assert!(status == Some(0) && said.contains("2 of them answer"), "{said}");
    node.stop().await.unwrap();
    other.stop().await.unwrap();
}

#[test]
fn command_without_a_network_says_how_to_start_one() {
    // Nobody answers here, and nobody else can take the port.
    let silent = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = silent.local_addr().unwrap().port().to_string();
    let (status, said) = run(&["get", "colour", "-p", &port]);
    assert!(status == Some(3) && said.contains("kademlia bootstrap -c"), "{said}");
}
