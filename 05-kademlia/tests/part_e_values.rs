//! Part E: storing, caching, republishing and expiring values.

mod network;

use kademlia::bucket::Bucket;
use kademlia::lookup::Standing;
use kademlia::message::Timer;
use kademlia::rules::coverage_goal;
use kademlia::setup::Roles;
use kademlia::values::{Kept, MOST, Values};
use kademlia::{Address, Contact, Id, Message, Node, Settings, Value};
use network::{
    HOUR, ME, SECOND, contact, expect_contacts, expect_labeled, expect_no_violation, fire_until, generator,
    get, holders, id, introduce, k_closest, members, node_of, peer, peer_with_id, put, random_contacts,
    replies, rpc_id, serve, settings, settled_network, sparse, state,
};
use simnet::lab::TestCase;
use simnet::rule::expect_that;
use simnet::solo::Sent;
use simnet::{Campaign, DiskOutcome, NodeId, Solo, Time, this_test};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

const NODES: u32 = 100;

/// The address of a client, which is never in a routing table.
const CLIENT: NodeId = NodeId(999);

/// Delivers a `Store` from node 1, whose id is 0x10….
fn store(solo: &mut Solo<Node>, key: Id, value: &str, lives: Duration) -> Vec<Sent<Message>> {
    let rpc = Id::of("store");
    let me = id(&[0x10]);
    solo.receive(NodeId(1), Message::Store { rpc, me, key, value: value.into(), lives })
}

/// Returns the receiver, the key and the TTL of each `Store` in `sent`, in sorted order.
fn stores(sent: &[Sent<Message>]) -> Vec<(NodeId, Id, Duration)> {
    let stores = sent.iter().filter_map(|sent| match sent.message {
        Message::Store { key, lives, .. } => Some((sent.to, key, lives)),
        _ => None,
    });
    let mut stores: Vec<_> = stores.collect();
    stores.sort();
    stores
}

/// A `Store` that the node under test sends, without its RPC id.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SentStore {
    to: NodeId,
    me: Id,
    key: Id,
    value: Value,
    lives: Duration,
}

/// Returns the distinct `Store`s in `sent`.
fn sent_stores(sent: &[Sent<Message>]) -> BTreeSet<SentStore> {
    let mut stores = BTreeSet::new();
    for sent in sent {
        if let Message::Store { me, key, value, lives, .. } = sent.message.clone() {
            stores.insert(SentStore { to: sent.to, me, key, value, lives });
        }
    }
    stores
}

/// Answers every `FindNode` in `sent`, and those that follow, with no contacts. Returns the other messages.
fn finish_lookup(solo: &mut Solo<Node>, mut sent: Vec<Sent<Message>>) -> Vec<Sent<Message>> {
    let mut others = Vec::new();
    while let Some(next) = sent.pop() {
        match next.message {
            Message::FindNode { rpc, .. } => {
                sent.extend(solo.receive(next.to, Message::Nodes { rpc, nodes: vec![] }))
            }
            _ => others.push(next),
        }
    }
    others
}

/// Fires the next timer, and returns how much time has passed and what the node has sent.
fn tick(solo: &mut Solo<Node>) -> (Duration, Timer, Vec<Sent<Message>>) {
    let passed = solo.timers().map(|(_, after)| after).min().expect("a timer should be running");
    let (timer, sent) = solo.fire_next_timer().expect("a timer should be running");
    (passed, timer, sent)
}

/// Returns the time until the node republishes `key`.
fn republish_delay(solo: &Solo<Node>, key: Id) -> Option<Duration> {
    solo.timers().find(|(timer, _)| **timer == Timer::Replicate(key)).map(|(_, after)| after)
}

/// Several values are stored under one key. The one that expires last counts as the one published last.
#[test]
fn part_e_store_keeps_the_value_that_expires_later() {
    let key = Id::of("key");
    let end = Time::ZERO + HOUR;
    let mut values = Values::default();

    expect_labeled(
        "a value under a new key is stored",
        "store()",
        true,
        values.store(key, Value::from("new"), end),
    );

    // One copy expires 1 µs before the stored value, and another at the same time.
    let is_stored = values.store(key, Value::from("old"), Time(end.0 - 1));
    expect_labeled("an older copy never replaces a newer value", "store()", false, is_stored);
    let is_stored = values.store(key, Value::from("new"), end);
    expect_labeled("a copy with the same expiration time is refused", "store()", false, is_stored);
    let value = |values: &Values, now| values.get(key, now).map(|kept| kept.value.clone());
    expect_labeled(
        "a refused copy leaves the stored value unchanged",
        "get()",
        Some(Value::from("new")),
        value(&values, Time::ZERO),
    );

    // This value expires 1 s later than the stored one.
    let is_stored = values.store(key, Value::from("newer"), end + SECOND);
    expect_labeled("a value that expires later replaces the stored one", "store()", true, is_stored);
    expect_labeled(
        "a value is returned until it expires",
        "get()",
        Some(Value::from("newer")),
        value(&values, end),
    );
    expect_labeled(
        "a value is not returned at or after its expiration time",
        "get()",
        None,
        value(&values, end + SECOND),
    );

    // Fill the store by offering it `MOST` new keys. It already holds 1 value, under `key`, so it must refuse
    // the last.
    let accepted =
        (0..MOST).filter(|number| values.store(id(&number.to_be_bytes()), Value::Int(0), end)).count();
    expect_labeled("a store that holds MOST values refuses new keys", "values", MOST, 1 + accepted);
    let is_stored = values.store(key, Value::from("newest"), end + HOUR);
    expect_labeled("a full store still replaces a value", "store()", true, is_stored);
    let is_stored = values.store(key, Value::from("old"), end);
    expect_labeled("a full store still refuses an older copy", "store()", false, is_stored);
    expect_labeled("a full store keeps all its values, and no others", "values", MOST, values.iter().count());

    check_every_pair_of_values();
}

/// Stores two values under one key. The second is equal, different or empty, and expires 1 µs before the first,
/// at the same time, or 1 µs later.
fn check_every_pair_of_values() {
    let key = Id::of("key");
    let end = Time::ZERO + HOUR;
    let contents = [Value::from("a"), Value::from("longer"), Value::from(""), Value::Int(0)];
    for first in &contents {
        for second in &contents {
            for expires in [Time(end.0 - 1), end, Time(end.0 + 1)] {
                let first = Kept { value: first.clone(), expires: end };
                let second = Kept { value: second.clone(), expires };
                let mut values = Values::default();

                values.store(key, first.value.clone(), first.expires);
                let is_stored = values.store(key, second.value.clone(), second.expires);

                let rule = "only the expiration times decide which of two values is kept";
                let history = format!("after {first:?} and {second:?}");
                let kept = if expires > end { &second } else { &first };
                expect_labeled(rule, &format!("{history}, store()"), expires > end, is_stored);
                expect_labeled(rule, &format!("{history}, get()"), Some(kept), values.get(key, Time::ZERO));

                let rule = "a value is returned up to the last microsecond of its TTL, and never afterward";
                expect_labeled(rule, "get()", Some(kept), values.get(key, Time(kept.expires.0 - 1)));
                expect_labeled(rule, "get()", None, values.get(key, kept.expires + HOUR));
            }
        }
    }
}

/// One node answers `Store` and `FindValue`: first for values that are 0, false or empty, then for ordinary ones.
#[test]
fn part_e_node_durably_stores_even_zero_false_and_empty_values() {
    for value in [Value::Int(0), Value::Bool(false), Value::from(""), Value::Bytes(vec![]), Value::Float(0)] {
        let (mut solo, _) = peer(&[], settings());
        let me = id(&[1]);
        let key = Id::of("key");
        let rpc = Id::of("request");

        let sent =
            solo.receive(NodeId(1), Message::Store { rpc, me, key, value: value.clone(), lives: HOUR });
        expect_labeled(
            "a Store is acknowledged",
            "replies",
            vec![(NodeId(1), Message::Stored { rpc })],
            replies(sent),
        );

        let sent = solo.receive(NodeId(1), Message::FindValue { rpc, me, key });
        expect_labeled(
            "a stored value is found with its remaining TTL, even if it is 0, false or empty",
            "replies",
            vec![(NodeId(1), Message::Found { rpc, value, lives: HOUR })],
            replies(sent),
        );
    }

    // Node 1 stores a value for an hour on a new node. `asker` is the id that `store` gives to node 1.
    let (mut solo, _) = peer(&[], settings());
    let key = id(&[0x80]);
    let rpc = Id::of("find");
    let asker = id(&[0x10]);
    let sent = store(&mut solo, key, "new", HOUR);
    let is_durable = sent.iter().any(|sent| matches!(sent.message, Message::Stored { .. }) && sent.durable);
    expect_that(
        "a value is durable before it is acknowledged",
        "`keep`, and then `Stored`",
        is_durable,
        &sent,
    );

    // Node 1 then sends an older copy, which expires after only a second.
    let acknowledged = vec![(NodeId(1), Message::Stored { rpc: Id::of("store") })];
    let rule = "a Store is acknowledged even if the node has a newer value";
    expect_labeled(rule, "replies", acknowledged, replies(store(&mut solo, key, "old", SECOND)));

    // The next timer is a maintenance timer that is due within seconds, so most of the value's hour remains.
    let (passed, ..) = tick(&mut solo);
    let found = vec![(NodeId(1), Message::Found { rpc, value: "new".into(), lives: HOUR - passed })];
    let sent = solo.receive(NodeId(1), Message::FindValue { rpc, me: asker, key });
    expect_labeled("`Found` carries the TTL that remains", "replies", found, replies(sent));

    // Node 1 asks for the key 0x40…, which has no value. The reply omits node 1, and lists 0x41… (at distance
    // 0x01…) before 0x20… (at distance 0x60…).
    let others = [contact(2, id(&[0x41])), contact(3, id(&[0x20]))];
    for contact in others.iter() {
        introduce(&mut solo, *contact);
    }
    let nodes = vec![(NodeId(1), Message::Nodes { rpc, nodes: others.to_vec() })];
    let sent = solo.receive(NodeId(1), Message::FindValue { rpc, me: asker, key: id(&[0x40]) });
    expect_labeled("without a value, FindValue is answered as FindNode is", "replies", nodes, replies(sent));

    check_find_value_far_from_the_key();
}

/// Delivers a client's `FindValue`, and checks that its only reply is `expected`, with the RPC id 0.
#[track_caller]
fn expect_find_value(rule: impl Display, solo: &mut Solo<Node>, key: Id, expected: Message) {
    let sent = solo.receive(CLIENT, Message::FindValue { rpc: Id::default(), me: Id::CLIENT, key });
    expect_labeled(rule, "replies to FindValue", vec![(CLIENT, expected)], replies(sent));
}

/// Sends `FindValue` to a node that knows k nodes that are closer to the key than itself.
fn check_find_value_far_from_the_key() {
    let (mut solo, _) = peer(&[], settings());
    let rpc = Id::default();
    let key = id(&[0x80]);
    let rule = "a node without the value and without contacts replies with an empty list";
    expect_find_value(rule, &mut solo, key, Message::Nodes { rpc, nodes: vec![] });

    // The node publishes a value on 3 closer nodes, and k is 3.
    let replicas = [contact(1, id(&[0x81])), contact(2, id(&[0x82])), contact(3, id(&[0x83]))];
    for replica in replicas {
        introduce(&mut solo, replica);
    }
    let not_found = Message::Nodes { rpc, nodes: replicas.to_vec() };
    let sent = solo.receive(CLIENT, Message::Put { rpc, key, value: "published".into() });
    serve(&mut solo, &replicas, sent);
    let rule = "a publisher that is no replica does not return its value, which may have been updated";
    expect_find_value(rule, &mut solo, key, not_found.clone());

    // The node receives a cached copy.
    let value = Value::from("cached");
    let lives = Duration::from_millis(500);
    solo.receive(CLIENT, Message::Store { rpc, me: Id::CLIENT, key, value: value.clone(), lives });
    let rule = "a node stores and returns a cached copy, however far the key and however short the TTL";
    expect_find_value(rule, &mut solo, key, Message::Found { rpc, value, lives });

    // The value expires, but the timer that deletes it has not fired yet.
    solo.advance(lives);
    expect_find_value("an expired value is not returned", &mut solo, key, not_found);
}

/// Scripts a lookup of the key 0x80… that queries three contacts. The first returns up to 3 of the contacts
/// `named`, the second returns the others, and the third returns the value with a TTL of an hour. Returns the
/// receiver and the TTL of each `Store` that the node then sends.
fn cached_copies(named: Vec<Contact>) -> Vec<(NodeId, Duration)> {
    let (mut solo, _) = peer(&[], Settings { alpha: 3, ..settings() });
    // The distances of the nodes 1, 2 and 3 to the key are 0x10…, 0x20… and 0x30….
    for (number, first) in [(1, 0x90), (2, 0xa0), (3, 0xb0)] {
        introduce(&mut solo, contact(number, id(&[first])));
    }

    let client = NodeId(9);
    let asked = solo.receive(client, Message::Get { rpc: Id::of("get"), key: id(&[0x80]) });
    let rpc = |node: u32| {
        let sent = asked.iter().find(|sent| sent.to == NodeId(node));
        rpc_id(&sent.expect("all three contacts should be queried").message)
    };

    let (first, second) = named.split_at(named.len().min(3));
    solo.receive(NodeId(1), Message::Nodes { rpc: rpc(1), nodes: first.to_vec() });
    solo.receive(NodeId(2), Message::Nodes { rpc: rpc(2), nodes: second.to_vec() });
    let value = Value::from("popular");
    let sent = solo.receive(NodeId(3), Message::Found { rpc: rpc(3), value: value.clone(), lives: HOUR });

    let reported = sent.iter().find_map(|sent| match &sent.message {
        Message::Done { value, .. } if sent.to == client => value.clone(),
        _ => None,
    });
    expect_labeled("the client receives the value that was found", "value in Done", Some(value), reported);
    let stores = sent.into_iter().filter_map(|sent| match sent.message {
        Message::Store { lives, .. } => Some((sent.to, lives)),
        _ => None,
    });
    stores.collect()
}

/// A lookup finds a value, and node 1 is the closest node that has replied without it. The cases differ in the
/// number of other candidates that are closer to the key than node 1.
#[test]
fn part_e_value_is_cached_at_the_nearest_node_without_it() {
    let k = settings().k;
    let label = "Stores sent (receiver, TTL)";
    let rule = "the closest node that replied without the value gets a copy with the remaining TTL";
    expect_labeled(rule, label, vec![(NodeId(1), HOUR)], cached_copies(vec![]));

    // These 2k = 6 candidates differ from the key only in its second byte. None of them ever replies.
    let nearer: Vec<Contact> = (1..=6).map(|last| contact(10 + u32::from(last), id(&[0x80, last]))).collect();
    expect_labeled(
        "the TTL of a cached copy is halved for every k candidates that are closer to the key",
        label,
        vec![(NodeId(1), HOUR / 2)],
        cached_copies(nearer[..k].to_vec()),
    );
    let rule = "with 2k closer candidates, the TTL of a cached copy is halved twice";
    expect_labeled(rule, label, vec![(NodeId(1), HOUR / 4)], cached_copies(nearer.clone()));
    let rule = "the number of halvings is rounded down";
    expect_labeled(rule, label, vec![(NodeId(1), HOUR)], cached_copies(nearer[..k - 1].to_vec()));

    // With k = 1, node 1 returns node 2, which returns the value. If node 1 returns the value itself, no
    // candidate has replied without it. `holder` is the number of the node that returns the value.
    let client = NodeId(9);
    for (holder, expected) in [(1, vec![]), (2, vec![(NodeId(1), id(&[0x80]), HOUR / 2)])] {
        let (mut solo, _) = peer(&[], Settings { k: 1, alpha: 1, ..settings() });
        introduce(&mut solo, contact(1, id(&[0x90])));
        let mut sent = solo.receive(client, Message::Get { rpc: Id::of("get"), key: id(&[0x80]) });
        if holder == 2 {
            let nodes = vec![contact(2, id(&[0x81]))];
            sent = solo.receive(NodeId(1), Message::Nodes { rpc: rpc_id(&sent[0].message), nodes });
        }

        let found = Message::Found { rpc: rpc_id(&sent[0].message), value: Value::Int(1), lives: HOUR };
        let rule = "the node that returned the value gets no copy, but counts as a closer candidate";
        expect_labeled(
            rule,
            "Stores sent (receiver, key, TTL)",
            expected,
            stores(&solo.receive(NodeId(holder), found)),
        );
    }

    check_caching_past_a_dead_node();
    check_limit_of_16_halvings();
}

/// Returns the RPC id of the first request to `receiver` in `sent`.
#[track_caller]
fn rpc_to(receiver: Contact, sent: &[Sent<Message>]) -> Id {
    let request = sent.iter().find(|sent| sent.to == node_of(receiver));
    rpc_id(&request.expect("the contact should have been sent a request").message)
}

/// With k = 2, the only contact returns two closer nodes. The closest is dead, and the other has the value.
fn check_caching_past_a_dead_node() {
    // The node's id is not 0, so that the check can tell it from a default id in the copy's `me` field.
    let me = id(&[0x01]);
    let key = id(&[0x80]);
    let dead = contact(1, id(&[0x81]));
    let holder = contact(2, id(&[0x82]));
    let known = contact(3, id(&[0x90]));

    // The dead node is either slow or has failed when the value arrives. Independently of that, the second
    // run also checks that an empty value is cached.
    for (standing, value) in [(Standing::Slow, Value::from("popular")), (Standing::Failed, Value::from(""))] {
        let (mut solo, _) = peer_with_id(me, &[], Settings { k: 2, alpha: 1, ..settings() });
        introduce(&mut solo, known);
        let sent = solo.receive(CLIENT, Message::Get { rpc: Id::of("get"), key });
        let nodes = Message::Nodes { rpc: rpc_to(known, &sent), nodes: vec![dead, holder] };
        let sent = solo.receive(node_of(known), nodes);

        // The timer of the query to the dead node fires when that becomes slow, and again when it fails.
        let timeout = Timer::Answer(rpc_to(dead, &sent));
        let sent = fire_until(&mut solo, &[], &timeout);
        if standing == Standing::Failed {
            fire_until(&mut solo, &[], &timeout);
        }
        let found = Message::Found { rpc: rpc_to(holder, &sent), value: value.clone(), lives: HOUR };
        let sent = solo.receive(node_of(holder), found);

        // `dead` and `holder` are k = 2 candidates that are closer to the key than `known`, so the TTL is
        // halved once.
        let rule =
            format!("any value is cached, and a {standing:?} candidate gets no copy but counts as closer");
        let copy = SentStore { to: node_of(known), me, key, value, lives: HOUR / 2 };
        expect_labeled(rule, "Stores sent", BTreeSet::from([copy]), sent_stores(&sent));

        // The copy is never acknowledged.
        fire_until(&mut solo, &[], &Timer::Answer(rpc_to(known, &sent)));
        let entries = state(&solo).table().buckets().iter().flat_map(Bucket::entries);
        let stale: Vec<Contact> = entries.filter(|entry| entry.silent).map(|entry| entry.contact).collect();
        let rule = "the copy is sent through `request`, with the id of its receiver";
        expect_contacts(rule, "stale contacts after its timeout", &[known], &stale);
    }
}

/// With k = 20, each of 19 contacts returns 20 closer nodes, and the last one returns the value.
fn check_limit_of_16_halvings() {
    const K: u8 = 20;
    let key = id(&[0x80]);
    let contacts: Vec<Contact> = (1..=K).map(|number| contact(number.into(), id(&[0x90, number]))).collect();
    let (mut solo, _) = peer(&[], Settings { k: K.into(), alpha: K.into(), ..settings() });
    for contact in &contacts {
        introduce(&mut solo, *contact);
    }

    let queries = solo.receive(CLIENT, Message::Get { rpc: Id::of("get"), key });
    let (holder, others) = contacts.split_last().expect("there are 20 contacts");
    // The closer nodes get addresses that neither the contacts nor the node under test have.
    let mut address = 2_000;
    for (group, other) in others.iter().enumerate() {
        let mut nodes = Vec::new();
        for member in 0..K {
            address += 1;
            nodes.push(contact(address, id(&[0x81, group as u8, member])));
        }
        solo.receive(node_of(*other), Message::Nodes { rpc: rpc_to(*other, &queries), nodes });
    }

    // The TTL is 2¹⁶ s, so 16 halvings leave exactly 1 s. The copy goes to `contacts[0]`, the closest node
    // that has replied without the value.
    let lives = SECOND * 2_u32.pow(16);
    let found = Message::Found { rpc: rpc_to(*holder, &queries), value: Value::Int(1), lives };
    let sent = solo.receive(node_of(*holder), found);

    let rule = "with 19k closer candidates, the TTL of a cached copy is halved only 16 times";
    let expected = vec![(node_of(contacts[0]), key, SECOND)];
    expect_labeled(rule, "Stores sent (receiver, key, TTL)", expected, stores(&sent));
}

/// Ten values are published in a network of 100 nodes, each by another node, and are looked up from several nodes.
#[test]
fn part_e_value_is_stored_at_the_k_nearest_nodes_and_found_from_all() {
    let k = sparse().k;
    let random_seed = 3;
    let (mut sim, client) = settled_network(NODES, random_seed, sparse());
    let all: Vec<_> = members(&sim, NODES).iter().map(|(node, peer)| contact(node.0, peer.id())).collect();

    for number in 0..10 {
        let key = Id::of(format!("key {number}"));
        let value = Value::Int(number);
        // Every second publisher is itself one of the nodes closest to its key: the closest, then the second
        // closest, and so on. The other publishers are the arbitrary nodes 9, 27, 45, 63 and 81.
        let near = k_closest(&all, key, k + 1);
        let publisher = if number % 2 == 0 { near[number as usize / 2] } else { all[number as usize * 9] };
        let Address::Node(node) = publisher.address else { unreachable!("all contacts are in the cluster") };
        put(&mut sim, client, node, key, value.clone());

        // The publisher stores the value on the k closest other nodes, and also locally if it is closer than
        // the farthest of them.
        let others: Vec<_> = all.iter().filter(|other| **other != publisher).copied().collect();
        let mut expected = k_closest(&others, key, k);
        if near[..k].contains(&publisher) {
            expected.push(publisher);
        }
        let mut expected: Vec<Address> = expected.iter().map(|contact| contact.address).collect();
        expected.sort();
        let holders: Vec<Address> = holders(&sim, NODES, key).into_iter().map(Address::Node).collect();
        let rule =
            format!("a value is stored on the nodes closest to its key, and on no others (publisher {node})");
        expect_labeled(rule, "replicas", expected, holders);

        // Every 13th node looks the value up, as a sample of the network.
        for node in (0..NODES).step_by(13) {
            expect_labeled(
                "every node finds a stored value",
                &format!("result at n{node}"),
                Some(value.clone()),
                get(&mut sim, client, NodeId(node), key),
            );
        }
    }

    expect_labeled(
        "a key that was never stored is not found",
        "result",
        None,
        get(&mut sim, client, NodeId(5), Id::of("nothing")),
    );
    expect_no_violation(&sim);

    // A single publisher with k = 3 finds the contacts whose ids start with the given bytes. Its id is 0, so its
    // distance to the key is 0x80…. The contacts 0x81…, 0x82… and 0x83… are closer (0x01… to 0x03…), and 0x40… is
    // farther (0xc0…). Only in the last case does it find k nodes that are all closer than itself.
    let key = id(&[0x80]);
    let client = NodeId(9);
    for (contacts, keeps_copy) in
        [(&[][..], true), (&[0x81, 0x82], true), (&[0x81, 0x82, 0x40], true), (&[0x81, 0x82, 0x83], false)]
    {
        let (mut solo, _) = peer(&[], settings());
        for first in contacts.iter() {
            introduce(&mut solo, contact(u32::from(*first), id(&[*first])));
        }

        let sent = solo.receive(client, Message::Put { rpc: Id::of("put"), key, value: Value::Int(1) });
        let mut sent = finish_lookup(&mut solo, sent);

        expect_labeled(
            "a publisher keeps a copy if it finds fewer than k (3) nodes, or is closer than the last of them",
            &format!("with contacts whose ids start with {contacts:02x?}, has a copy"),
            keeps_copy,
            state(&solo).values().get(key, Time::ZERO).is_some(),
        );
        expect_labeled(
            "a publisher stores its own copy with `keep`, which starts the value's timers",
            "has an expiration timer",
            keeps_copy,
            solo.timers().any(|(timer, _)| *timer == Timer::Expire(key)),
        );
        let mut expected: Vec<_> =
            contacts.iter().map(|first| (NodeId(u32::from(*first)), key, 24 * HOUR)).collect();
        expected.sort();
        expect_labeled(
            "each node that was found gets a Store",
            "(receiver, key, TTL)",
            expected,
            stores(&sent),
        );

        // Every contact acknowledges its `Store`.
        for request in sent.clone().iter().filter(|sent| matches!(sent.message, Message::Store { .. })) {
            sent.extend(solo.receive(request.to, Message::Stored { rpc: rpc_id(&request.message) }));
        }
        let copies = sent.iter().filter_map(|sent| match sent.message {
            Message::Done { copies, .. } => Some(copies as usize),
            _ => None,
        });
        let rule = "a Put completes when every Store is acknowledged (see `search.storing` and `Why::Store`)";
        expect_labeled(
            rule,
            "copies in Done",
            vec![contacts.len() + usize::from(keeps_copy)],
            copies.collect(),
        );
    }

    check_that_a_distant_publisher_does_not_renew_its_copy();
}

/// The publisher holds a cached copy of the key, and then finds k (3) nodes that are closer to it.
fn check_that_a_distant_publisher_does_not_renew_its_copy() {
    let key = id(&[0x80]);
    let client = NodeId(9);
    let (mut solo, _) = peer(&[], settings());
    for first_byte in [0x81, 0x82, 0x83] {
        introduce(&mut solo, contact(u32::from(first_byte), id(&[first_byte])));
    }
    store(&mut solo, key, "cached", HOUR);

    let sent = solo.receive(client, Message::Put { rpc: Id::of("put"), key, value: Value::Int(1) });
    finish_lookup(&mut solo, sent);

    let after_two_hours = Time::ZERO + 2 * HOUR;
    expect_labeled(
        "a publisher that is not among the k closest nodes does not store the value, even over a cached copy",
        "has a copy after the cached one has expired",
        false,
        state(&solo).values().get(key, after_two_hours).is_some(),
    );
}

/// How a value reaches a replica.
#[derive(Clone, Copy, Debug)]
enum Origin {
    /// The replica itself publishes it.
    Put,
    /// Another node publishes it.
    Store,
}

/// A node that is one of the k closest to `key`, and its contacts, which answer all its requests.
struct Replica {
    solo: Solo<Node>,
    key: Id,
    contacts: Vec<Contact>,
}

impl Replica {
    /// The TTL of a newly published value. It is not the default, so that a constant cannot replace the setting.
    const LIFETIME: Duration = Duration::from_secs(10 * 3600);

    /// Starts a replica with the id 0x88…, at distance 0x08… from its key 0x80….
    fn new(contacts: &[Contact]) -> Self {
        let settings = Settings { lifetime: Replica::LIFETIME, ..settings() };
        let (mut solo, _) = peer_with_id(id(&[0x88]), &[], settings);
        for contact in contacts {
            introduce(&mut solo, *contact);
        }
        Replica { solo, key: id(&[0x80]), contacts: contacts.to_vec() }
    }

    /// Delivers a newly published value.
    fn write(&mut self, origin: Origin, value: &Value) {
        let rpc = Id::of("write");
        let key = self.key;
        let value = value.clone();
        match origin {
            Origin::Put => {
                let expected = self.stores_to_all(&value, Replica::LIFETIME);
                let sent = self.solo.receive(CLIENT, Message::Put { rpc, key, value });
                let sent = serve(&mut self.solo, &self.contacts, sent);
                let rule = "every Put sends its value to each node that was found";
                expect_labeled(rule, "Stores sent", expected, sent_stores(&sent));
            }
            Origin::Store => {
                let sender = self.contacts.first().copied().unwrap_or(contact(CLIENT.0, Id::CLIENT));
                let store = Message::Store { rpc, me: sender.id, key, value, lives: Replica::LIFETIME };
                let sent = self.solo.receive(node_of(sender), store);
                let expected = vec![(node_of(sender), Message::Stored { rpc })];
                expect_labeled("every Store is acknowledged", "replies", expected, replies(sent));
            }
        }
    }

    /// Returns one `Store` of `value` for each contact.
    fn stores_to_all(&self, value: &Value, lives: Duration) -> BTreeSet<SentStore> {
        let me = state(&self.solo).id();
        let mut stores = BTreeSet::new();
        for contact in &self.contacts {
            stores.insert(SentStore {
                to: node_of(*contact),
                me,
                key: self.key,
                value: value.clone(),
                lives,
            });
        }
        stores
    }

    /// Checks that the replica returns `value` with the TTL `lives`, and republishes it twice.
    fn expect_holds(&mut self, history: &str, value: &Value, mut lives: Duration) {
        let found = Message::Found { rpc: Id::default(), value: value.clone(), lives };
        let rule = format!("a replica returns the latest value and its TTL ({history})");
        expect_find_value(rule, &mut self.solo, self.key, found);

        for round in 1..=2 {
            let delay = republish_delay(&self.solo, self.key);
            let rule = format!("a replica always has a republish timer ({history}; round {round})");
            expect_that(rule, "Timer::Replicate is running", delay.is_some(), format_args!("no such timer"));
            lives = lives.saturating_sub(delay.unwrap_or_default());

            let sent = fire_until(&mut self.solo, &self.contacts, &Timer::Replicate(self.key));

            let rule = format!("a replica republishes the latest value with its remaining TTL ({history})");
            expect_labeled(rule, "Stores sent", self.stores_to_all(value, lives), sent_stores(&sent));
            let found = Message::Found { rpc: Id::default(), value: value.clone(), lives };
            let rule = format!("republishing changes neither the replica's own copy nor its TTL ({history})");
            expect_find_value(rule, &mut self.solo, self.key, found);
        }
    }
}

/// A key is written twice on one replica, by every combination of `Put` and `Store`.
#[test]
fn part_e_update_replaces_the_old_value() {
    // The replica is alone, or knows one closer node, or knows k of which two are closer. Its distance to the key
    // is 0x08…, and the distances of these contacts are 0x01…, 0x02… and 0xc0….
    let contacts = [contact(1, id(&[0x81])), contact(2, id(&[0x82])), contact(3, id(&[0x40]))];
    // The pause makes the second value expire later than the first. It is not a whole number of seconds, so
    // that a rounded TTL is noticed.
    let pause = Duration::from_millis(1_500);

    for count in [0, 1, 3] {
        for first in [Origin::Put, Origin::Store] {
            for second in [Origin::Put, Origin::Store] {
                for (old, new) in [("old", "new"), ("old", ""), ("", "new"), ("same", "same")] {
                    let mut replica = Replica::new(&contacts[..count]);

                    replica.write(first, &Value::from(old));
                    replica.solo.advance(pause);
                    replica.write(second, &Value::from(new));
                    replica.solo.advance(pause);

                    // Only one pause has passed since the second write, which started a full TTL.
                    let history =
                        format!("{count} contacts, {first:?} of {old:?}, then {second:?} of {new:?}");
                    replica.expect_holds(&history, &Value::from(new), Replica::LIFETIME - pause);
                }
            }
        }
    }
}

/// One value is stored in a network without faults, and the `Store` messages of the next 10 hours are counted.
#[test]
fn part_e_only_one_replica_republishes_a_value_each_hour() {
    let random_seed = 4;
    let (mut sim, client) = settled_network(NODES, random_seed, sparse());
    put(&mut sim, client, NodeId(50), Id::of("key"), Value::from("value"));

    let hours: u32 = 10;
    let count = |by_name: BTreeMap<&str, simnet::Count>| by_name.get("Store").map_or(0, |count| count.count);
    let before = count(sim.tally().by_name());
    sim.run_for(hours * HOUR);
    let hourly = (count(sim.tally().by_name()) - before) / u64::from(hours);

    // One replica that sends k = 8 Stores every 60 to 75 minutes causes 6 to 8 per hour. The lower limit of 5
    // leaves a margin, and the upper limit of 16 allows for two such replicas. If all 8 republished, there
    // would be more than 50.
    let rule = "one replica republishes, and its Store postpones the timers of the others";
    let got = format!("{hourly} Store messages per hour");
    expect_that(
        rule,
        "5 to 16 Store messages per hour (k = 8)",
        (5..=16).contains(&hourly),
        format_args!("{got}"),
    );

    // A single node receives the same `Store` 50 times, and chooses a new republish delay each time.
    let (mut solo, _) = peer(&[], settings());
    let key = Id::of("key");
    let mut delays = BTreeSet::new();
    for _ in 0..50 {
        store(&mut solo, key, "value", 24 * HOUR);
        let delay = republish_delay(&solo, key);
        let is_in_range = delay.is_some_and(|delay| (HOUR..=HOUR + HOUR / 4).contains(&delay));
        expect_that("each Store restarts the republish timer", "60 to 75 minutes", is_in_range, delay);
        delays.insert(delay);
    }
    expect_that("the republish delay is random", "at least 10 different delays", delays.len() >= 10, delays);

    // With `refresh` at 8 s, the delays range from 8 to 10 s.
    let (mut solo, _) = peer(&[], Settings { refresh: 8 * SECOND, ..settings() });
    let mut delays = BTreeSet::new();
    for _ in 0..50 {
        // Time passes between the Stores, so each copy expires later than the one before, and replaces it.
        solo.advance(SECOND);
        store(&mut solo, key, "value", HOUR);
        let delay = republish_delay(&solo, key);
        let is_in_range = delay.is_some_and(|delay| (8 * SECOND..=10 * SECOND).contains(&delay));
        expect_that("the republish delay follows `settings.refresh`", "8 to 10 s", is_in_range, delay);
        delays.extend(delay);
    }
    let middle = 9 * SECOND;
    let is_spread = delays.first() < Some(&middle) && delays.last() >= Some(&middle);
    let rule = "the republish delays cover their whole range";
    expect_that(rule, "delays in both halves of 8 to 10 s", is_spread, delays);
}

/// Most replicas of a value crash, four times in a row. That takes 8 hours, so the publisher does not yet renew
/// the value, and only republishing by the surviving replicas can restore it.
#[test]
fn part_e_republishing_restores_replicas_after_crashes() {
    let random_seed = 5;
    let (mut sim, client) = settled_network(NODES, random_seed, sparse());
    let key = Id::of("key");
    put(&mut sim, client, NodeId(0), key, Value::from("value"));

    for round in 0..4 {
        // Two replicas survive. So does the publisher, node 0, which may be a third replica.
        for node in holders(&sim, NODES, key).into_iter().filter(|node| *node != NodeId(0)).skip(2) {
            sim.crash(node, DiskOutcome::Wipe);
        }
        // A surviving replica republishes within 75 minutes.
        sim.run_for(2 * HOUR);

        // The check allows one replica fewer than k = 8, because a lookup among dead nodes may miss a live one.
        let copies = holders(&sim, NODES, key).len();
        expect_that(
            format!("republishing restores the lost replicas within 2 hours (round {round})"),
            "at least 7 replicas",
            copies >= 7,
            format_args!("{copies} replicas"),
        );
    }

    let found = get(&mut sim, client, NodeId(0), key);
    expect_labeled(
        "a value is found after its original replicas have crashed",
        "result",
        Some(Value::from("value")),
        found,
    );

    // One value expires before it is due for republishing, and the other afterward. The node's only contact is
    // node 1, which has sent the `Store`.
    for lives in [HOUR / 2, 2 * HOUR] {
        let (mut solo, _) = peer(&[], settings());
        store(&mut solo, key, "value", lives);
        let delay = republish_delay(&solo, key).expect("a Store should start the republish timer");

        let sent = loop {
            let (_, timer, sent) = tick(&mut solo);
            let sent = finish_lookup(&mut solo, sent);
            if timer == Timer::Replicate(key) {
                break sent;
            }
        };

        let expected = match lives.checked_sub(delay) {
            Some(remaining) => vec![(NodeId(1), key, remaining)],
            None => vec![],
        };
        let rule = "a replica republishes a value with its remaining TTL, unless it has expired";
        expect_labeled(rule, "Stores sent (receiver, key, TTL)", expected, stores(&sent));
    }

    // After the value was stored, k nodes have joined that are closer to the key.
    let key = id(&[0x80]);
    let (mut solo, _) = peer(&[], settings());
    let store =
        Message::Store { rpc: Id::of("store"), me: Id::CLIENT, key, value: "value".into(), lives: 2 * HOUR };
    solo.receive(CLIENT, store);
    let closer = [contact(1, id(&[0x81])), contact(2, id(&[0x82])), contact(3, id(&[0x83]))];
    for contact in closer {
        let sent = solo.receive(node_of(contact), Message::Ping { rpc: Id::of("hello"), me: contact.id });
        serve(&mut solo, &closer, sent);
    }
    let delay = republish_delay(&solo, key).expect("a Store should start the republish timer");

    let sent = fire_until(&mut solo, &closer, &Timer::Replicate(key));

    let expected = closer.map(|contact| (node_of(contact), key, 2 * HOUR - delay)).to_vec();
    let rule = "a node republishes a value even if it is no longer one of the k closest";
    expect_labeled(rule, "Stores sent (receiver, key, TTL)", expected, stores(&sent));
}

/// Follows three values with a TTL of 24 hours through 26 hours. The publisher of `orphan` crashes at once, that
/// of `kept` keeps running, and that of `popular` overwrites its value.
#[test]
fn part_e_only_the_original_publisher_renews_a_values_ttl() {
    let random_seed = 6;
    let (mut sim, client) = settled_network(NODES, random_seed, sparse());
    let orphan = Id::of("orphan");
    let kept = Id::of("kept");
    put(&mut sim, client, NodeId(1), orphan, Value::from("mine"));
    put(&mut sim, client, NodeId(2), kept, Value::from("yours"));
    sim.crash(NodeId(1), DiskOutcome::Wipe);

    // Many nodes look up a third value, which caches it along their paths. Then its publisher overwrites it.
    let popular = Id::of("popular");
    put(&mut sim, client, NodeId(3), popular, Value::from("old"));
    for node in (4..NODES).step_by(2) {
        let found = get(&mut sim, client, NodeId(node), popular);
        expect_labeled(
            "every node finds a stored value",
            &format!("result at n{node}"),
            Some(Value::from("old")),
            found,
        );
    }
    put(&mut sim, client, NodeId(3), popular, Value::from("new"));

    // Hour 12: every second one of the nodes that have read the old value of `popular` looks it up again.
    sim.run_for(12 * HOUR);
    let late = (4..NODES)
        .step_by(4)
        .filter(|node| get(&mut sim, client, NodeId(*node), popular) != Some(Value::from("new")));
    expect_labeled(
        "12 hours after an update, every lookup returns the new value",
        "nodes that do not find it",
        Vec::<u32>::new(),
        late.collect(),
    );

    // Hour 20: `orphan` has 4 hours of its TTL left.
    sim.run_for(8 * HOUR);
    expect_labeled(
        "a value survives for 24 hours without its publisher",
        "result",
        Some(Value::from("mine")),
        get(&mut sim, client, NodeId(9), orphan),
    );

    // Hour 26: `orphan` expired 2 hours ago, whereas the publisher of `kept` renewed it at hour 23.
    sim.run_for(6 * HOUR);
    let rule = "a value expires 24 hours after its publisher last stored it, despite republishing";
    expect_labeled(rule, "replicas", 0, holders(&sim, NODES, orphan).len());
    expect_labeled(
        "a value outlives its TTL if its publisher renews it",
        "result",
        Some(Value::from("yours")),
        get(&mut sim, client, NodeId(9), kept),
    );
}

/// A node with the id 0 and k = 3 stores a value under the key 0x0001…, and new nodes ping it one after another.
/// The key starts with a zero byte, so the first byte of an id is also the first byte of its distance to the key.
#[test]
fn part_e_new_contact_close_to_a_key_receives_its_value() {
    let (mut solo, _) = peer(&[], settings());
    let key = id(&[0, 1]);
    introduce(&mut solo, contact(1, id(&[0x10])));
    let me = id(&[0x10]);
    solo.receive(
        NodeId(1),
        Message::Store { rpc: Id::of("store"), me, key, value: Value::Int(1), lives: HOUR },
    );

    // `transfers(ping(address, id))` delivers the ping of a new node, and returns the receivers of any `Store`.
    let ping = |number: u32, me: Id| (NodeId(number), Message::Ping { rpc: Id::of("hello"), me });
    let mut transfers = |(from, ping)| {
        let sent = solo.receive(from, ping);
        sent.into_iter()
            .filter(|sent| matches!(sent.message, Message::Store { .. }))
            .map(|sent| sent.to)
            .collect::<Vec<_>>()
    };
    let label = "receivers of a Store";

    // The only contact so far is 0x10….
    let rule = "a new contact close to the key receives the value";
    expect_labeled(rule, label, vec![NodeId(2)], transfers(ping(2, id(&[0x08]))));

    // The contacts are 0x08… and 0x10….
    let rule = "while fewer than k other contacts are known, any new contact receives the value";
    expect_labeled(rule, label, vec![NodeId(5)], transfers(ping(5, id(&[0x80]))));

    // In the next two cases, the k closest contacts are 0x08…, 0x10… and 0x80….
    let rule = "a new contact that is farther from the key than k others receives nothing";
    expect_labeled(rule, label, vec![], transfers(ping(6, id(&[0xc0]))));
    let rule = "a new contact that is closer to the key than the farthest of k others receives the value";
    expect_labeled(rule, label, vec![NodeId(7)], transfers(ping(7, id(&[0x20]))));

    // 0x000101… shares two bytes with the key, and this node shares only one.
    let rule = "a new contact that is closer to the key than this node receives the value";
    expect_labeled(rule, label, vec![NodeId(3)], transfers(ping(3, id(&[0, 1, 1]))));

    // 0x04… is among the k closest, but 0x000101… is now known, and is closer to the key than this node.
    let rule = "a node transfers nothing if it knows another node that is closer to the key";
    expect_labeled(rule, label, vec![], transfers(ping(4, id(&[0x04]))));

    // This node is the closest to the first and the last key, and node 1 is the closest to the second.
    // Node 1 has the id 0x10…. A node transfers alpha values at a time, so with 3 it could send all keys at once.
    let (mut solo, _) = peer(&[], Settings { alpha: 3, ..settings() });
    let keys = [id(&[0x01]), id(&[0x11]), id(&[0x21])];
    for key in keys.iter() {
        let _ = store(&mut solo, *key, "value", HOUR);
    }

    let sent = solo.receive(NodeId(2), Message::Ping { rpc: Id::of("hello"), me: id(&[0x08]) });

    let expected = vec![(NodeId(2), keys[0], HOUR), (NodeId(2), keys[2], HOUR)];
    expect_labeled(
        "each key is considered separately",
        "Stores sent (receiver, key, TTL)",
        expected,
        stores(&sent),
    );

    for seed in 0..30 {
        check_random_transfers(seed);
    }
}

/// A node that is alone holds 12 values, of which some are its own, some empty and some expired. Then 10 nodes
/// contact it in random order.
fn check_random_transfers(seed: u64) {
    let mut random = generator(seed);
    let me = Id::of(format!("me {seed}"));
    let k = random.between(2..5) as usize;
    let (mut solo, _) = peer_with_id(me, &[], Settings { k, ..settings() });
    for number in 0..12 {
        let rpc = Id::of("write");
        let key = Id::of(format!("key {number}"));
        let value = Value::from(*random.pick(&["value", ""]));
        let lives = *random.pick(&[SECOND, 3 * SECOND, 20 * HOUR]);
        let is_own = random.between(0..3) == 0;
        if is_own {
            solo.receive(CLIENT, Message::Put { rpc, key, value });
        } else {
            solo.receive(CLIENT, Message::Store { rpc, me: Id::CLIENT, key, value, lives });
        }
    }
    // The values with a TTL of 1 s expire, but are not deleted yet.
    solo.advance(2 * SECOND);
    let now = Time::ZERO + 2 * SECOND;

    let mut newcomers = random_contacts(10);
    random.shuffle(&mut newcomers);
    for newcomer in newcomers {
        let sent = solo.receive(node_of(newcomer), Message::Ping { rpc: Id::of("hello"), me: newcomer.id });
        let sent = serve(&mut solo, &[newcomer], sent);

        // A new contact whose bucket is full is not in `contacts`, and therefore receives nothing.
        let contacts: Vec<Contact> = state(&solo).table().contacts().copied().collect();
        let mut without_newcomer: Vec<Contact> =
            contacts.iter().filter(|other| **other != newcomer).copied().collect();
        without_newcomer.push(contact(ME.0, me));
        let mut expected = Vec::new();
        for (&key, kept) in state(&solo).values().iter() {
            let is_sender = k_closest(&without_newcomer, key, 1)[0].id == me;
            let is_replica = k_closest(&contacts, key, k).contains(&newcomer);
            if now < kept.expires && is_sender && is_replica {
                expected.push((node_of(newcomer), key, kept.expires - now));
            }
        }

        let ids: Vec<Id> = contacts.iter().map(|contact| contact.id).collect();
        let rule = format!(
            "a new contact receives exactly the unexpired values of properties 8 and 9 in upkeep.rs (node {me:?}, k = {k}, new contact {:?}, contacts {ids:?})",
            newcomer.id
        );
        expect_labeled(rule, "Stores sent (receiver, key, TTL)", expected, stores(&sent));
    }
}

/// Each of 300 seeds draws a network of 2 to 16 nodes, and a client that publishes and looks up a few values
/// (`Roles`). Random faults occur, and one key is overwritten meanwhile. The invariants must hold throughout, and
/// once the faults stop, every value that a running node stores must be found.
#[test]
fn part_e_finds_every_living_value_after_any_storm() {
    // The test also fails if the runs were too easy. Some run must reach each goal in `reaching`, and each
    // kind of fault in `firing` must take effect. `OLD_COPY` means that an outdated copy reaches a node that has
    // a newer value, and its count is summed over all runs.
    let min_old_copies = 20;
    Campaign::new(this_test!())
        .seeds(300)
        .reaching(&[
            "a full bucket has replacements waiting",
            "a lookup completes despite dead nodes",
            "a lookup discovers nodes beyond the first hop",
            "a node crashes",
        ])
        .reaching_often(min_old_copies, &[coverage_goal::OLD_COPY])
        .firing(&["crash", "disk_wiped", "partition", "isolate", "drop", "duplicate", "pause", "clock"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}
