//! A differential test that sends the same random requests from two clients to lab 06's server and to Apache
//! ZooKeeper. The responses must be equal in content and length, except for timestamps and server-assigned
//! IDs.
//!
//! The requests avoid the intentional differences, which [`EXCLUDED_CASES`] lists.

use crate::programs::Server;
use coordination::acl::{self, Acl, Identity};
use coordination::front::wire::{
    ServerFrame, read_granted, read_response, read_server_frame, write_handshake, write_request,
};
use coordination::message::Handshake;
use coordination::request::{
    Change, Event, Kind, Operation, Request, Response, SessionId, Stat, WatchKind, WatchMode, Zxid,
};
use simnet::test_kit::TIMEOUT;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;

/// The cases that are not generated, because ZooKeeper 3.8.0 behaves differently or needs a setting.
pub const EXCLUDED_CASES: [&str; 5] = [
    "`exists` and watches on nodes that the client may not read: these need the read permission since 3.8.4",
    "a persistent and a one-shot watch on the same path: they are tracked and removed separately since 3.9",
    "`checkWatches`: up to 3.8, it matches the watches of all clients",
    "TTL nodes: they need the setting `zookeeper.extendedTypesEnabled`",
    "`/zookeeper/config`: it contains the server's own address",
];

/// A seeded pseudorandom number generator (SplitMix64).
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let word = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        ((word ^ (word >> 31)) % bound as u64) as usize
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    fn is_one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}

/// World-readable nodes. Watches are set only on these: recursive watches in the subtree `/b`, persistent
/// watches in the subtree `/c`, and one-shot watches elsewhere.
const OPEN: [&str; 14] = [
    "/",
    "/a",
    "/a/a",
    "/a/a/a",
    "/a/b",
    "/b",
    "/b/a",
    "/b/b",
    "/b/a/c",
    "/c",
    "/c/é",
    "/missing/a",
    "/zookeeper",
    "/zookeeper/quota",
];
/// Nodes that get random ACLs.
const GUARDED: [&str; 5] = ["/g", "/g/a", "/g/b", "/g/a/a", "/g/b/c"];
/// Invalid paths, which both servers must reject.
const MALFORMED: [&str; 9] = ["", "a", "/a/", "//a", "/a//b", "/a/./b", "/..", "/a\u{1}", "/a\u{0}b"];

fn path(rng: &mut Rng) -> String {
    match rng.below(20) {
        0 => rng.pick(&MALFORMED),
        1..5 => rng.pick(&GUARDED),
        _ => rng.pick(&OPEN),
    }
    .to_string()
}

/// Generates an ACL for `path`: occasionally an invalid one, and otherwise the open ACL unless the node is in
/// [`GUARDED`].
fn random_acl(rng: &mut Rng, path: &str) -> Vec<Acl> {
    let entry = |perms, scheme, id: &str| Acl { perms, identity: Identity::new(scheme, id) };
    if rng.is_one_in(15) {
        return rng.pick(&[
            vec![],
            vec![entry(acl::ALL, "world", "someone")],
            vec![entry(acl::ALL, "ip", "300.1.1.1")],
            vec![entry(acl::ALL, "digest", "nobody")],
            vec![entry(acl::ALL, "unknown", "ada")],
        ]);
    }
    if !path.starts_with("/g") || rng.is_one_in(3) {
        return Acl::open();
    }
    rng.pick(&[
        vec![entry(acl::READ, "world", "anyone")],
        vec![entry(acl::READ | acl::CREATE, "world", "anyone"), entry(acl::ALL, "auth", "")],
        vec![entry(acl::ALL, "auth", "")],
        vec![entry(acl::ALL & !acl::DELETE, "ip", "127.0.0.0/8")],
        vec![entry(acl::ALL, "ip", "10.0.0.1"), entry(acl::ADMIN, "world", "anyone")],
        vec![Acl { perms: acl::ALL, identity: Identity::digest("ada:secret") }],
    ])
}

fn operation(rng: &mut Rng, in_multi: bool) -> Operation {
    let path = path(rng);
    let version = if rng.is_one_in(3) { rng.below(4) as i32 } else { -1 };
    let data = rng.pick(&[None, Some(vec![]), Some(b"one".to_vec()), Some(vec![0; 9])]);
    match rng.below(if in_multi { 12 } else { 11 }) {
        0..5 => {
            let acl = random_acl(rng, &path);
            let kind = rng.pick(&[Kind::Persistent, Kind::Persistent, Kind::Ephemeral, Kind::Container]);
            let sequential = kind != Kind::Container && rng.is_one_in(8);
            // The response to creating a container always includes the `Stat`.
            let with_stat = kind == Kind::Container || rng.is_one_in(2);
            Operation::Create { path, data, acl, kind, sequential, with_stat }
        }
        5..8 => Operation::Delete { path, version },
        8..10 => Operation::SetData { path, data, version },
        10 => Operation::SetAcl { acl: random_acl(rng, &path), path, version },
        _ => Operation::Check { path, version },
    }
}

fn read(rng: &mut Rng) -> Request {
    match rng.below(4) {
        0 => Request::GetData { path: path(rng), watch: false },
        1 => Request::GetChildren { path: path(rng), watch: false, with_stat: rng.is_one_in(2) },
        2 => Request::GetAcl { path: path(rng) },
        _ => Request::Exists { path: rng.pick(&OPEN).to_string(), watch: false },
    }
}

fn request(rng: &mut Rng) -> Request {
    let open = rng.pick(&OPEN).to_string();
    let persistent_mode = match open.get(..2) {
        Some("/b") => Some(WatchMode::Recursive),
        Some("/c") => Some(WatchMode::Persistent),
        _ => None,
    };
    let watch = persistent_mode.is_none();
    match rng.below(40) {
        0..18 => Request::Write(Change::One(operation(rng, false))),
        18..22 => {
            let count = rng.below(5);
            Request::Write(Change::Multi((0..count).map(|_| operation(rng, true)).collect()))
        }
        22..29 => read(rng),
        29 => Request::MultiRead({
            let reads = (0..rng.below(4)).map(|_| read(rng));
            reads.filter(|read| !matches!(read, Request::Exists { .. } | Request::GetAcl { .. })).collect()
        }),
        30 => Request::Exists { path: open, watch },
        31 => Request::GetData { path: open, watch },
        32 => Request::GetChildren { path: open, watch, with_stat: true },
        33..35 => match persistent_mode {
            Some(mode) => Request::AddWatch { path: open, mode },
            None => Request::GetData { path: open, watch },
        },
        35 => {
            let kinds = [WatchKind::Any, WatchKind::Data, WatchKind::Children];
            Request::RemoveWatches { path: open, kind: rng.pick(&kinds[..if watch { 3 } else { 1 }]) }
        }
        36 => Request::Sync { path: open },
        37 => Request::GetEphemerals { prefix: open },
        38 => Request::CountDescendants { path: open },
        _ => Request::WhoAmI,
    }
}

/// A response with the server-specific values normalized, so that it can be compared.
#[derive(Debug, PartialEq)]
struct Answer {
    /// The watch events that the client received before the response.
    events: Vec<Event>,
    /// The ZooKeeper error code, or 0 on success.
    error: i32,
    /// The length of the response frame's body in bytes.
    length: usize,
    response: Option<Response>,
}

/// One side of the comparison: the clients of one server, and the zxids that it has assigned.
struct Side {
    clients: Vec<Client>,
    /// Maps each zxid to the number of the request that created it.
    requests: BTreeMap<Zxid, u64>,
    request_count: u64,
}

struct Client {
    stream: TcpStream,
    session: SessionId,
}

impl Client {
    fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).expect("write to the server");
    }

    /// Reads the next length-prefixed frame and returns its body.
    fn body(&mut self) -> Vec<u8> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length).expect("read from the server");
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        self.stream.read_exact(&mut body).expect("read from the server");
        body
    }
}

impl Side {
    /// Connects two clients, and authenticates the first as `ada`.
    fn new(server: &Server) -> Self {
        let clients = (0..2).map(|number| {
            let stream = TcpStream::connect(("127.0.0.1", server.port())).expect("connect to the server");
            stream.set_read_timeout(Some(TIMEOUT)).expect("set a socket option");
            stream.set_nodelay(true).expect("set a socket option");
            let mut client = Client { stream, session: 0 };
            let mut bytes = Vec::new();
            let handshake = Handshake { seen: 0, timeout_ms: 40_000, session: 0, password: vec![0; 16] };
            write_handshake(&handshake, &mut bytes);
            client.send(&bytes);
            client.session =
                read_granted(&client.body()).expect("a valid handshake response").expect("a session").session;
            if number == 0 {
                let credentials = b"ada:secret".to_vec();
                let mut bytes = Vec::new();
                write_request(
                    -4,
                    &Request::Authenticate { scheme: "digest".to_string(), credentials },
                    &mut bytes,
                );
                client.send(&bytes);
                client.body();
            }
            client
        });
        Side { clients: clients.collect(), requests: BTreeMap::from([(0, 0)]), request_count: 0 }
    }

    fn call(&mut self, client: usize, request: &Request) -> Answer {
        self.request_count += 1;
        let mut bytes = Vec::new();
        write_request(self.request_count as i32, request, &mut bytes);
        self.clients[client].send(&bytes);
        let mut events = Vec::new();
        loop {
            let body = self.clients[client].body();
            match read_server_frame(&body).expect("a valid server frame") {
                ServerFrame::Event(event) => events.push(event),
                ServerFrame::Answer { xid, zxid, result } => {
                    assert_eq!(xid as u64, self.request_count);
                    if matches!(request, Request::Write(_)) {
                        self.requests.entry(zxid).or_insert(self.request_count);
                    }
                    let error = i32::from_be_bytes(body[12..16].try_into().expect("four bytes"));
                    let response = result
                        .ok()
                        .map(|rest| read_response(request, rest).expect("the response matches the request"));
                    events.sort();
                    return Answer {
                        events,
                        error,
                        length: body.len(),
                        response: response.map(|response| self.normalize(response)),
                    };
                }
            }
        }
    }

    /// Zeroes the timestamps, replaces zxids by request numbers and session IDs by client numbers, and sorts
    /// the names.
    fn normalize(&self, response: Response) -> Response {
        let stat = |stat: Stat| Stat {
            ctime: 0,
            mtime: 0,
            czxid: self.request(stat.czxid),
            mzxid: self.request(stat.mzxid),
            pzxid: self.request(stat.pzxid),
            ephemeral_owner: match self
                .clients
                .iter()
                .position(|client| client.session == stat.ephemeral_owner)
            {
                Some(client) => 1 + client as u64,
                None => stat.ephemeral_owner,
            },
            ..stat
        };
        let sorted = |mut names: Vec<String>| {
            names.sort();
            names
        };
        match response {
            Response::Created { path, stat: Some(found) } => {
                Response::Created { path, stat: Some(stat(found)) }
            }
            Response::Changed(found) => Response::Changed(stat(found)),
            Response::Stat(found) => Response::Stat(stat(found)),
            Response::Data { data, stat: found } => Response::Data { data, stat: stat(found) },
            Response::Acl { acl, stat: found } => Response::Acl { acl, stat: stat(found) },
            Response::Children { names, stat: found } => {
                Response::Children { names: sorted(names), stat: found.map(stat) }
            }
            Response::Paths(paths) => Response::Paths(sorted(paths)),
            Response::Multi(results) => Response::Multi(
                results.into_iter().map(|result| result.map(|response| self.normalize(response))).collect(),
            ),
            other => other,
        }
    }

    fn request(&self, zxid: Zxid) -> u64 {
        self.requests.get(&zxid).copied().unwrap_or(u64::MAX)
    }
}

/// Sends `count` requests generated from `seed` to both servers, and describes the first one to which they
/// respond differently.
pub fn first_difference(ours: &Server, theirs: &Server, seed: u64, count: usize) -> Option<String> {
    let mut ours = Side::new(ours);
    let mut theirs = Side::new(theirs);
    let mut rng = Rng(seed);
    let mut errors = 0;
    for number in 1..=count {
        let client = rng.below(2);
        let request = request(&mut rng);
        let [ours, theirs] = [&mut ours, &mut theirs].map(|side| side.call(client, &request));
        errors += usize::from(theirs.error != 0);
        if ours != theirs {
            return Some(format!(
                "request {number}, of client {client}: {request:?}\nours:   {ours:?}\ntheirs: {theirs:?}"
            ));
        }
    }
    println!("{count} requests had equal responses, {errors} of them errors");
    assert!((count / 10..count * 9 / 10).contains(&errors), "10% to 90% of the requests should fail");
    None
}
