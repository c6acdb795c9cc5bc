//! The command `pubsub hosts`: the files of the original course.

use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

#[test]
fn files_name_each_node_with_its_host() {
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("hosts");
    let mut command = Command::new(env!("CARGO_BIN_EXE_pubsub"));
    let ended = command.args(["hosts", "--out"]).arg(&out).output().expect("it starts");
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    let read = |name: &str| std::fs::read_to_string(out.join(name)).expect("it was written");
    let dht: Value = serde_json::from_str(&read("dht.json")).expect("it is JSON");
    // printf d1:10.0.0.6:5555 | sha256sum | head -c 12
    let hash = 0x767326cc9733_u64;
    let node = json!({"id": "d1", "hash": hash, "IP": "10.0.0.6", "port": 5555, "host": "h6"});
    assert_eq!(dht, json!({"dht": [node]}));
    assert!(read("peers").starts_with("pub1=10.0.0.1:5555\npub2=10.0.0.2:5555\n"), "{}", read("peers"));
    let commands = read("mnexperiment.txt");
    assert!(commands.lines().all(|line| line.starts_with('h') && line.ends_with('&')), "{commands}");
    let program = simnet::text::quoted(env!("CARGO_BIN_EXE_pubsub"));
    assert!(commands.contains(&format!("h6 {program} node d1 --peers ")), "{commands}");
}
