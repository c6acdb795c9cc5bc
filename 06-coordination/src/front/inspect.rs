//! ZooKeeper's four-letter commands for monitoring, such as `ruok`, `srvr` and `mntr`. The replies imitate
//! ZooKeeper's format, because monitoring tools parse them. Provided code.

use crate::server::Server;
use std::env::consts::{ARCH, OS};

/// The ZooKeeper version that this server reports. Clients use it to decide which features they can use.
pub const VERSION: &str = "3.8.4";
/// The build time of the ZooKeeper release `VERSION`. Monitoring tools expect one in the version line.
const BUILT: &str = "2024-02-12 22:09 UTC";

/// The four-letter commands that [`answer`] supports.
pub const WORDS: [&str; 12] =
    ["ruok", "srvr", "stat", "envi", "isro", "mntr", "conf", "cons", "dump", "wchs", "wchc", "wchp"];

/// The maximum size of a reply, in bytes. Longer replies are truncated.
const MAX_REPLY_BYTES: usize = 4 << 20;

/// Returns the reply to the four-letter command `word`, such as `ruok`. `mode` is the server's role:
/// `standalone`, `leader` or `follower`.
pub fn answer(server: &Server, word: &str, mode: &str) -> String {
    let nodes = server.tree.nodes();
    let sessions = server.tree.sessions();
    let zxid = server.tree.zxid();
    let clients = server.clients.len();
    let sent = server.sent;
    let received = server.received;
    // Counting takes linear time, so only the commands that report the number of watches do it.
    let watches = || server.watches.by_path().map(|(_, links)| links.len()).sum::<usize>();

    let mut text = match word {
        "ruok" => "imok".to_string(),
        "isro" => "rw".to_string(),
        "envi" => format!(
            "Environment:\nzookeeper.version={VERSION}-simnet, built on {BUILT}\nhost.name=localhost\nos.name={OS}\nos.arch={ARCH}\n"
        ),
        "srvr" | "stat" => format!(
            "Zookeeper version: {VERSION}-simnet, built on {BUILT}\n{}\
             Latency min/avg/max: 0/0.0/0\nReceived: {received}\nSent: {sent}\nConnections: {clients}\n\
             Outstanding: 0\nZxid: 0x{zxid:x}\nMode: {mode}\nNode count: {}\n",
            if word == "stat" { "Clients:\n\n" } else { "" },
            nodes.len()
        ),
        "mntr" => format!(
            "zk_version\t{VERSION}-simnet, built on {BUILT}\nzk_server_state\t{mode}\nzk_packets_received\t{received}\n\
             zk_packets_sent\t{sent}\nzk_num_alive_connections\t{clients}\nzk_outstanding_requests\t0\n\
             zk_znode_count\t{}\nzk_watch_count\t{watches}\nzk_ephemerals_count\t{}\nzk_global_sessions\t{}\n\
             zk_approximate_data_size\t{}\n",
            nodes.len(),
            sessions.values().map(|session| session.ephemerals.len()).sum::<usize>(),
            sessions.len(),
            nodes.size(),
            watches = watches()
        ),
        "conf" => format!("{}\n", server.settings()),
        // `cons` lists the client connections. The gateway (the TCP front end) adds that list, because only
        // it knows the clients' addresses.
        "cons" => "\n".to_string(),
        "dump" => list_ephemerals(server),
        "wchs" => format!(
            "{clients} connections watching {} paths\nTotal watches:{watches}\n",
            server.watches.by_path().len(),
            watches = watches()
        ),
        "wchc" | "wchp" => list_watches(server, word),
        _ => format!("{word} is not executed because it is not in the whitelist."),
    };

    if text.len() > MAX_REPLY_BYTES {
        let end = (0..=MAX_REPLY_BYTES).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
        text.truncate(end);
        text.push_str("\n… truncated\n");
    }
    text
}

/// Returns the reply to `dump`: each session, followed by its ephemeral znodes.
fn list_ephemerals(server: &Server) -> String {
    let sessions = server.tree.sessions();
    let mut text = format!("Sessions with Ephemerals ({}):\n", sessions.len());
    for (id, session) in sessions {
        text += &format!("0x{id:x}:\n");
        for path in &session.ephemerals {
            text += &format!("\t{path}\n");
        }
    }
    text
}

/// Lists the path and the session of each watch. `wchp` prints the path first, and `wchc` the session.
fn list_watches(server: &Server, word: &str) -> String {
    let mut text = String::new();
    for (path, links) in server.watches.by_path() {
        for link in &links {
            let session = server.clients.get(link).map_or(0, |client| client.session);
            if word == "wchp" {
                text += &format!("{path}\n\t0x{session:x}\n");
            } else {
                text += &format!("0x{session:x}\n\t{path}\n");
            }
        }
    }
    text
}
