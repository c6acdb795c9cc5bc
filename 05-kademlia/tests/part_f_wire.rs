//! Part F: the wire format of the Python package `kademlia`.

use kademlia::wire::{Datagram, WireError, read, stunned, write};
use kademlia::{Address, Contact, Id, Message, Value};
use rmpv::Value as Pack;
use simnet::NodeId;
use simnet::rule::{expect, expect_that};
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

/// Datagrams captured between two nodes of the Python package 2.2.3. Each line has a name, a tab, and the
/// datagram in hexadecimal.
const RECORDED: &str = include_str!("golden/datagrams.txt");

// The first bytes of MessagePack values. The length of a `FIXARRAY` or a `FIXSTR` is in the low bits of this byte.
// The length of a `BIN_8` or a `STR_8` is in the next byte, and that of an `ARRAY_32` is in the next 4.
const NIL: u8 = 0xc0;
const FALSE: u8 = 0xc2;
const UINT_16: u8 = 0xcd;
const BIN_8: u8 = 0xc4;
const FIXSTR: u8 = 0xa0;
const STR_8: u8 = 0xd9;
const FIXARRAY: u8 = 0x90;
const ARRAY_OF_1: u8 = FIXARRAY | 1;
const ARRAY_OF_3: u8 = FIXARRAY | 3;
const ARRAY_32: u8 = 0xdd;

// A datagram starts with a header: one of these two type bytes, and an RPC id.
const REQUEST: u8 = 0;
const REPLY: u8 = 1;
const ID_BYTES: usize = 20;
const HEADER_BYTES: usize = 1 + ID_BYTES;

fn recorded() -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    let lines = RECORDED.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| {
        let (name, digits) = line.split_once('\t').expect("each line should contain a tab");
        let byte = |offset| {
            u8::from_str_radix(&digits[offset..offset + 2], 16).expect("the datagram should be hexadecimal")
        };
        (name, (0..digits.len()).step_by(2).map(byte).collect())
    })
}

/// Returns the id that consists of 20 times `byte`.
fn repeated_id(byte: u8) -> Id {
    Id([byte; 20])
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Builds a datagram whose `kind` is `REQUEST` or `REPLY`, with the RPC id 05…05.
fn datagram(kind: u8, body: &Pack) -> Vec<u8> {
    let mut datagram = [vec![kind], vec![5; 20]].concat();
    rmpv::encode::write_value(&mut datagram, body).expect("writing to a `Vec` cannot fail");
    datagram
}

/// Each datagram that two Python nodes have exchanged is decoded, and encoded again.
#[test]
fn part_f_recorded_datagrams_round_trip_byte_for_byte() {
    let mut read_again = 0;
    // Skip the datagrams of the `stun` RPC, which asks a peer for the sender's own address. This
    // implementation never sends that request, so it cannot decode the reply.
    for (name, datagram) in recorded().filter(|(name, _)| !name.starts_with("stun")) {
        match read(&datagram) {
            Ok(Datagram::Message(message)) => {
                expect(
                    format!("encoding the decoded datagram `{name}` reproduces its bytes"),
                    hex(&datagram),
                    write(&message).map_or_else(|| "None".to_string(), |written| hex(&written)),
                );
                read_again += 1;
            }
            other => panic!(
                "rule broken: the datagram `{name}` is decoded\n  expected: a message\n  got: {other:?}"
            ),
        }
    }
    expect_that(
        "every recorded datagram is tested",
        "44 datagrams",
        read_again == 44,
        format_args!("{read_again} datagrams"),
    );

    // These messages never leave the process, so the Python package has no format for them. `Put`, `Get`, `Save`
    // and `Done` pass between a node and its program, and `Outside` wraps a message on its way to or from the socket.
    let rpc = repeated_id(5);
    let key = repeated_id(6);
    for local in [
        Message::Put { rpc, key, value: Value::Int(1) },
        Message::Get { rpc, key },
        Message::Done { rpc, value: None, copies: 0, steps: vec![] },
        Message::Save { rpc },
        Message::Outside { peer: ([127, 0, 0, 1], 1).into(), message: Box::new(Message::Stored { rpc }) },
    ] {
        expect(format!("{local:?} has no wire format"), None, write(&local));
    }

    // A reply has a simulated contact between two UDP contacts. Their ports descend, so that sorting is noticed.
    let [first, second] =
        [2, 1].map(|port| Contact { id: key, address: Address::Udp([127, 0, 0, 1].into(), port) });
    let simulated = Contact { id: key, address: Address::Node(NodeId(1)) };
    let written = write(&Message::Nodes { rpc, nodes: vec![first, simulated, second] });
    expect(
        "contacts without a UDP address are omitted, and the others keep their order",
        Some(Ok(Datagram::Message(Message::Nodes { rpc, nodes: vec![first, second] }))),
        written.map(|written| read(&written)),
    );
}

/// Recorded datagrams are decoded, and their fields are compared with what the Python nodes sent. In the
/// recording, node bb…bb sends requests to node aa…aa, which later also knows node cc…cc at port 46003.
#[test]
fn part_f_recorded_datagrams_decode_to_the_right_contents() {
    let rpc = repeated_id(9);
    let me = repeated_id(0xbb);
    let key = Id::of("key");
    // Decodes the datagram with this name, after replacing its recorded RPC id with the known `rpc`.
    let find = |name: &str| {
        let mut datagram =
            recorded().find(|(recorded, _)| *recorded == name).expect("the datagram should be recorded").1;
        datagram[1..HEADER_BYTES].copy_from_slice(&rpc.0);
        match read(&datagram) {
            Ok(Datagram::Message(message)) => message,
            other => panic!(
                "rule broken: the datagram `{name}` is decoded\n  expected: a message\n  got: {other:?}"
            ),
        }
    };
    let day = Duration::from_secs(86_400);

    expect("a ping request decodes to Ping", Message::Ping { rpc, me }, find("ping request"));
    // The recorded `find_node` looks up the id 0.
    let target = repeated_id(0);
    expect(
        "a find_node request has the sender's id first, then the target",
        Message::FindNode { rpc, me, target },
        find("find_node (only the asker is known) request"),
    );
    expect(
        "an id in a reply decodes to Pong",
        Message::Pong { rpc, me: repeated_id(0xaa) },
        find("ping reply"),
    );
    expect(
        "a find_value request has the sender's id first, then the key",
        Message::FindValue { rpc, me, key },
        find("find_value of 'key' (absent) request"),
    );

    // Node aa…aa has no value yet, so it replies with its other contact.
    let address = Address::Udp([127, 0, 0, 1].into(), 46_003);
    let nodes = vec![Contact { id: repeated_id(0xcc), address }];
    expect(
        "an array in a reply decodes to Nodes",
        Message::Nodes { rpc, nodes },
        find("find_value of 'key' (absent) reply"),
    );

    // Each value was stored and then found. `shown` is its Python notation, which the datagrams' names use.
    for (shown, value) in [
        ("'hello'", Value::from("hello")),
        ("'é'", Value::from("é")),
        ("42", Value::Int(42)),
        ("-70000000000", Value::Int(-70_000_000_000)),
        ("18446744073709551615", Value::Int(u64::MAX.into())),
        ("2.0", Value::Float(2.0f64.to_bits())),
        ("True", Value::Bool(true)),
        ("False", Value::Bool(false)),
        ("b'\\x00\\xff'", Value::Bytes(vec![0, 255])),
    ] {
        let store = Message::Store { rpc, me, key, value: value.clone(), lives: day };
        expect(
            format!("a store request for {shown} decodes to Store, with a TTL of 24 hours"),
            store,
            find(&format!("store {shown} request")),
        );
        let found = Message::Found { rpc, value, lives: day };
        expect(
            format!("a reply with the value {shown} decodes to Found, with a TTL of 24 hours"),
            found,
            find(&format!("find_value ({shown} is stored) reply")),
        );
    }
}

#[track_caller]
fn expect_read_back(written: &Message, expected: &Message) {
    let got = write(written).map(|datagram| read(&datagram));
    let rule = "reading a written message restores everything except its TTL";
    expect(rule, Some(Ok(Datagram::Message(expected.clone()))), got);
}

/// Messages with extreme ids, values and numbers of contacts are written and then read again.
#[test]
fn part_f_messages_survive_encoding_and_decoding() {
    // The ids are the smallest (all zeros), the largest (`Id::CLIENT`, all ones) and an ordinary one.
    let rpc = repeated_id(5);
    let ids = [Id::default(), Id::CLIENT, Id::of("key")];
    for me in ids {
        for message in [Message::Ping { rpc, me }, Message::Pong { rpc, me }] {
            expect_read_back(&message, &message);
        }
        for key in ids {
            for message in [Message::FindNode { rpc, me, target: key }, Message::FindValue { rpc, me, key }] {
                expect_read_back(&message, &message);
            }
        }
    }

    // The wire format has no TTL field, so every value is read back with the default TTL of one day.
    let [key, me, _] = ids;
    let day = Duration::from_secs(86_400);
    let empty = [Value::Int(0), Value::Float(0), Value::from(""), Value::Bytes(vec![])];
    let as_long_as_an_id = Value::Bytes(vec![7; 20]);
    // This value's length does not fit into one byte.
    let long = Value::Bytes(vec![7; 2_000]);
    for value in empty.into_iter().chain([as_long_as_an_id, long]) {
        for lives in [Duration::ZERO, Duration::from_secs(1), day] {
            let store = Message::Store { rpc, me, key, value: value.clone(), lives };
            expect_read_back(&store, &Message::Store { rpc, me, key, value: value.clone(), lives: day });
            let found = Message::Found { rpc, value: value.clone(), lives };
            expect_read_back(&found, &Message::Found { rpc, value: value.clone(), lives: day });
        }
    }

    // A reply has up to k = 20 contacts, in no order of ids. Several are on each host, with IPv4 or IPv6.
    let hosts = [IpAddr::from([10, 0, 0, 1]), IpAddr::from(Ipv6Addr::LOCALHOST)];
    let mut nodes = Vec::new();
    for port in 1..=20_u16 {
        let address = Address::Udp(hosts[usize::from(port) % hosts.len()], port);
        nodes.push(Contact { id: Id::of(format!("node {port}")), address });
        let message = Message::Nodes { rpc, nodes: nodes.clone() };
        expect_read_back(&message, &message);
    }
}

/// A Python node sends the request `stun`, which asks for the sender's own address as the receiver sees it.
/// Provided code handles it: `read` returns `Datagram::Stun`, and `stunned` encodes the reply.
#[test]
fn part_f_stun_request_is_answered_with_the_requesters_address() {
    let datagram = |name: &str| {
        recorded().find(|(recorded, _)| *recorded == name).expect("the datagram should be recorded").1
    };

    let Ok(Datagram::Stun(rpc)) = read(&datagram("stun request")) else {
        panic!(
            "rule broken: a stun request is decoded\n  expected: Stun\n  got: {:?}",
            read(&datagram("stun request"))
        )
    };

    let recorded_requester_port = 46_002;
    expect(
        "the reply to stun contains the requester's address",
        datagram("stun reply"),
        stunned(rpc, ([127, 0, 0, 1], recorded_requester_port).into()),
    );
}

#[track_caller]
fn expect_malformed(rule: String, datagram: &[u8]) {
    let got = read(datagram);
    let is_rejected = matches!(got, Err(WireError::Pack(_) | WireError::Request(_)));
    expect_that(rule, "Err(WireError::Pack) or Err(WireError::Request)", is_rejected, &got);
}

/// Damaged and invented datagrams are decoded. The error is `Pack` if the body is not valid MessagePack, and
/// `Request` or `Answer` if it is valid MessagePack, but not a valid request or reply.
#[test]
fn part_f_malformed_datagrams_are_refused() {
    let ping = recorded().next().expect("the first recorded datagram should be a ping").1;
    let with = |change: fn(&mut Vec<u8>)| {
        let mut datagram = ping.clone();
        change(&mut datagram);
        read(&datagram)
    };

    // A ping has only its header, has an unknown type byte, or ends within its body.
    expect(
        "a datagram of fewer than 22 bytes is rejected",
        Err(WireError::Short(HEADER_BYTES)),
        read(&ping[..HEADER_BYTES]),
    );
    expect("a type byte other than 0 or 1 is rejected", Err(WireError::Type(2)), with(|ping| ping[0] = 2));
    for cut in HEADER_BYTES + 1..ping.len() {
        expect_malformed(format!("a ping that is truncated to {cut} bytes is rejected"), &ping[..cut]);
    }

    // An id must be a MessagePack byte string (`bin`) of 20 bytes. Try a byte string of 19 bytes, and a text
    // string (`str`) of 20. A ping ends with the sender's id: `BIN_8`, a length byte, and the id's bytes.
    let short_id = with(|ping| {
        let length_at = ping.len() - ID_BYTES - 1;
        ping[length_at] = 19;
        ping.pop();
    });
    let text = with(|ping| {
        let type_at = ping.len() - ID_BYTES - 2;
        ping[type_at] = STR_8;
        ping[type_at + 2..].fill(b'a');
    });
    for (what, got) in [("an id of 19 bytes", short_id), ("an id that is a string", text)] {
        expect_that(
            format!("{what} is rejected"),
            "Err(WireError::Request)",
            matches!(got, Err(WireError::Request(_))),
            &got,
        );
    }

    // A request ends with the array of its arguments, which follows the RPC's name. Change the array's
    // declared length by 1, and append a MessagePack nil to serve as the extra argument.
    for (name, datagram) in recorded().filter(|(name, _)| name.ends_with("request")) {
        // The body starts with the byte of the outer array. The name follows, as a `FIXSTR` with a 5-bit length.
        let name_at = HEADER_BYTES + 1;
        let name_bytes = usize::from(datagram[name_at] & 0b1_1111);
        let count_at = name_at + 1 + name_bytes;
        for change in [-1, 1] {
            let mut other = datagram.clone();
            other[count_at] = other[count_at].wrapping_add_signed(change);
            other.push(NIL);
            // If the array was empty, subtracting 1 turns its header byte into another MessagePack type,
            // which must be rejected too.
            expect_malformed(
                format!("`{name}` is rejected if its argument count changes by {change:+}"),
                &other,
            );
        }
    }

    // A reply has the result `false`.
    let refusal = [&[REPLY], &ping[1..HEADER_BYTES], &[FALSE]].concat();
    let got = read(&refusal);
    expect_that(
        "the reply `false` does not acknowledge a store",
        "Err(WireError::Answer)",
        matches!(got, Err(WireError::Answer(_))),
        &got,
    );

    // One array declares 4 billion elements. The other datagram has the headers of 1,000 nested arrays, and
    // ends before the innermost element.
    let vast = [&ping[..HEADER_BYTES], &[ARRAY_32, 0xff, 0xff, 0xff, 0xff]].concat();
    let deep = [&ping[..HEADER_BYTES], &[ARRAY_OF_1; 1_000]].concat();
    for datagram in [vast, deep] {
        expect_that(
            "an oversized or too deeply nested array is rejected",
            "Err(WireError::Pack)",
            matches!(read(&datagram), Err(WireError::Pack(_))),
            read(&datagram),
        );
    }

    // Requests are valid MessagePack, but have a wrong name or wrong arguments. `count` is the correct number
    // of arguments.
    let id = Pack::Binary(vec![7; 20]);
    let short = Pack::Binary(vec![7; 19]);
    let long = Pack::Binary(vec![7; 21]);
    let request = |name: &str, arguments: Vec<Pack>| {
        self::datagram(REQUEST, &Pack::Array(vec![name.into(), arguments.into()]))
    };
    for (name, count) in [("ping", 1), ("find_node", 2), ("find_value", 2), ("store", 3)] {
        expect_malformed(format!("`{name}` without arguments is rejected"), &request(name, vec![]));
        let unknown = request("delete", vec![id.clone(); count]);
        expect_malformed(format!("an unknown request with {count} arguments is rejected"), &unknown);
        for similar in [name.to_uppercase(), format!("{name}s"), name[..name.len() - 1].to_string()] {
            let unknown = request(&similar, vec![id.clone(); count]);
            expect_malformed(format!("the unknown request `{similar}` is rejected"), &unknown);
        }
        // The third argument of `store` is a value. All other arguments are ids.
        for position in 0..count.min(2) {
            for invalid in [Pack::Binary(vec![]), short.clone(), long.clone(), "a".repeat(20).into()] {
                let rule = format!("`{name}` is rejected if argument {position} is {invalid}");
                let mut arguments = vec![id.clone(); count];
                arguments[position] = invalid;
                expect_malformed(rule, &request(name, arguments));
            }
        }
        for invalid in 0..count {
            let mut arguments = vec![id.clone(); count];
            arguments[invalid] = Pack::Nil;
            expect_malformed(
                format!("`{name}` is rejected if argument {invalid} is nil"),
                &request(name, arguments),
            );
        }
    }

    // Replies are valid MessagePack, but their result is no id, no array, not `true`, and no map with a valid value.
    let map = |name: &str, value| Pack::Map(vec![(name.into(), value)]);
    for result in [
        short,
        long,
        Pack::Binary(vec![]),
        "a".repeat(20).into(),
        Pack::Nil,
        1.into(),
        "text".into(),
        Pack::Map(vec![]),
        map("other", 1.into()),
        map("value", Pack::Nil),
        map("value", Pack::Array(vec![])),
    ] {
        let got = read(&self::datagram(REPLY, &result));
        let is_rejected = matches!(got, Err(WireError::Answer(_)));
        expect_that(format!("the reply {result} is rejected"), "Err(WireError::Answer)", is_rejected, &got);
    }
}

/// A reply contains invalid contacts among valid ones.
#[test]
fn part_f_invalid_contacts_in_a_reply_are_skipped() {
    // Encodes the contact `[id, ip, port]`, whose id consists of `id_bytes` times the byte 7.
    let node = |id_bytes: usize, ip: &str, port: u16| {
        let mut entry = vec![ARRAY_OF_3, BIN_8, id_bytes as u8];
        entry.extend(vec![7; id_bytes]);
        entry.push(FIXSTR | ip.len() as u8);
        entry.extend(ip.bytes());
        entry.push(UINT_16);
        entry.extend(port.to_be_bytes());
        entry
    };
    let good = node(ID_BYTES, "10.0.0.1", 8468);
    let entries = [
        node(4, "10.0.0.1", 8468),     // The id is too short.
        node(ID_BYTES, "nowhere", 1),  // The host is not an IP address.
        node(ID_BYTES, "10.0.0.1", 0), // No node can listen on port 0.
        node(ID_BYTES, "0.0.0.0", 1),  // The unspecified address names no host.
        good,
    ];
    let datagram =
        [vec![REPLY], vec![5; ID_BYTES], vec![FIXARRAY | entries.len() as u8], entries.concat()].concat();

    let contact = Contact { id: repeated_id(7), address: Address::Udp([10, 0, 0, 1].into(), 8468) };
    let expected = Ok(Datagram::Message(Message::Nodes { rpc: repeated_id(5), nodes: vec![contact] }));
    expect("invalid contacts are skipped, and the valid one is kept", expected, read(&datagram));

    // Each of 3 contacts is valid, has the port 0, or is no array at all. The 3 bits of `validity` say which
    // are valid. The ports identify the contacts, and are out of order, so that sorting is noticed.
    let rpc = repeated_id(5);
    for invalid in [node(ID_BYTES, "10.0.0.1", 0), vec![NIL]] {
        for validity in 0..=0b111_u8 {
            let mut datagram = [vec![REPLY], rpc.0.to_vec(), vec![ARRAY_OF_3]].concat();
            let mut nodes = Vec::new();
            for (bit, port) in [(0b001, 30), (0b010, 10), (0b100, 20)] {
                if validity & bit == 0 {
                    datagram.extend(&invalid);
                } else {
                    datagram.extend(node(ID_BYTES, "10.0.0.1", port));
                    nodes.push(Contact { address: Address::Udp([10, 0, 0, 1].into(), port), ..contact });
                }
            }

            let rule = "invalid contacts are skipped in any position, even if no valid one remains";
            expect(rule, Ok(Datagram::Message(Message::Nodes { rpc, nodes })), read(&datagram));
        }
    }
}
