//! Part D: joining the network and refreshing buckets.

mod network;

use kademlia::message::Timer;
use kademlia::{Contact, Id, Message, Node, Settings, Value};
use network::{
    HOUR, SECOND, contact, expect_labeled, expect_no_violation, fire_until, id, introduce, k_closest,
    members, peer, peer_with_id, rpc_id, serve, settings, settled_network, state,
};
use simnet::rule::expect_that;
use simnet::solo::Sent;
use simnet::{DiskOutcome, Fault, NodeId, Sim, Solo};
use std::collections::BTreeSet;
use std::time::Duration;

/// Returns the bootstrap node, whose common prefix with the node under test is 4 bits long.
fn seed() -> Contact {
    contact(1, id(&[0x0f]))
}

/// Returns a node whose bootstrap node has just replied to its ping, and the requests that it sends next.
fn joining() -> (Solo<Node>, Vec<Message>) {
    let (mut solo, sent) = peer(&[1], settings());
    let pings: Vec<(NodeId, &str)> =
        sent.iter().map(|sent| (sent.to, simnet::Message::name(&sent.message))).collect();
    expect_labeled(
        "a node starts by pinging its bootstrap node",
        "sent (receiver, message)",
        vec![(NodeId(1), "Ping")],
        pings,
    );
    let pong = Message::Pong { rpc: rpc_id(&sent[0].message), me: seed().id };
    let sent = solo.receive(NodeId(1), pong);
    (solo, sent.into_iter().map(|sent| sent.message).collect())
}

fn targets(messages: &[Message]) -> Vec<Id> {
    let target = |message: &Message| match message {
        Message::FindNode { target, .. } => Some(*target),
        _ => None,
    };
    messages.iter().filter_map(target).collect()
}

/// Returns, for each distinct `FindNode` target in `sent`, its common prefix length with `me`, in ascending order.
fn looked_up_buckets(me: Id, sent: Vec<Sent<Message>>) -> Vec<usize> {
    let messages: Vec<Message> = sent.into_iter().map(|sent| sent.message).collect();
    let distinct: BTreeSet<Id> = targets(&messages).into_iter().collect();
    let mut buckets: Vec<usize> = distinct.iter().map(|target| me.shared_bits(*target)).collect();
    buckets.sort();
    buckets
}

/// Returns a node that runs a search for a client while its ping to the bootstrap node is still unanswered,
/// and that ping. The search waits for a reply from `far_contact`.
fn joining_during_a_search() -> (Solo<Node>, Vec<Sent<Message>>) {
    let (mut solo, pings) = peer(&[1], settings());
    introduce(&mut solo, far_contact());
    let client = NodeId(9);
    solo.receive(client, Message::Put { rpc: Id::of("put"), key: Id::of("key"), value: Value::Int(1) });
    (solo, pings)
}

/// Returns a contact in bucket 0 that is not the bootstrap node.
fn far_contact() -> Contact {
    contact(2, id(&[0xf0]))
}

/// A node with the id 0 has just received the `Pong` of its bootstrap node, and continues to join.
#[test]
fn part_d_joining_node_looks_up_its_own_id() {
    let (mut solo, sent) = joining();
    expect_labeled(
        "a joining node looks up its own id",
        "FindNode targets",
        vec![Id::default()],
        targets(&sent),
    );

    // That query becomes slow and then times out, so the node pings its bootstrap node again.
    // The query's timer, `Timer::Answer`, fires once for each of these two events.
    let no_live_contacts: &[Contact] = &[];
    let timeout = Timer::Answer(rpc_id(&sent[0]));
    fire_until(&mut solo, no_live_contacts, &timeout);
    let pings = fire_until(&mut solo, no_live_contacts, &timeout);
    let ping = pings.first().expect("a node whose lookup has failed should join again");
    let sent = solo.receive(ping.to, Message::Pong { rpc: rpc_id(&ping.message), me: seed().id });

    // Only the node's own id has all `Id::BITS` bits in common with it.
    let label = "common prefix of each FindNode target with the node's id";
    let rule = "a node looks up its own id each time that it joins";
    expect_labeled(rule, label, vec![Id::BITS], looked_up_buckets(Id::default(), sent));

    // The first node of a network has no bootstrap node. Two others, with arbitrary ids, contact it.
    // Its first contact starts `Timer::Join`, and the node continues to join when that timer fires.
    let no_seeds: &[u32] = &[];
    let me = Id::of("me");
    let (mut solo, _) = peer_with_id(me, no_seeds, settings());
    introduce(&mut solo, contact(1, id(&[0x0f])));
    introduce(&mut solo, contact(2, id(&[0xf0])));
    let sent = fire_until(&mut solo, no_live_contacts, &Timer::Join);

    let rule = "the first node of a network looks up its own id once others have joined";
    expect_labeled(rule, label, vec![Id::BITS], looked_up_buckets(me, sent));

    // A client's search is running when the `Pong` of the bootstrap node arrives.
    let (mut solo, pings) = joining_during_a_search();
    let sent = solo.receive(pings[0].to, Message::Pong { rpc: rpc_id(&pings[0].message), me: seed().id });

    let rule = "a joining node looks up its own id even while another search is running";
    expect_labeled(rule, label, vec![Id::BITS], looked_up_buckets(Id::default(), sent));
}

/// The bootstrap node never replies, while 20 timers of the joining node fire.
#[test]
fn part_d_joining_node_pings_until_its_bootstrap_node_replies() {
    let (mut solo, _) = peer(&[1], settings());

    let mut pings = 0;
    for _ in 0..20 {
        let (_, sent) = solo.fire_next_timer().expect("a node that has not joined should have a retry timer");
        pings += sent.iter().filter(|sent| matches!(sent.message, Message::Ping { .. })).count();
    }

    // Each attempt takes two timers, the timeout of a ping and the delay before the next, so 20 timers give
    // about 10 pings. The check requires half of those.
    let rule = "a node keeps pinging a bootstrap node that does not reply";
    expect_that(rule, "at least 5 pings", pings >= 5, format_args!("{pings} pings"));
}

/// Returns a node that has completed the lookup of its own id, and the requests that it sends next. The
/// bootstrap node knows no other nodes.
fn joined() -> (Solo<Node>, Vec<Message>) {
    let (mut solo, sent) = joining();
    let sent = solo.receive(NodeId(1), Message::Nodes { rpc: rpc_id(&sent[0]), nodes: vec![] });
    (solo, sent.into_iter().map(|sent| sent.message).collect())
}

/// A joining node has completed the lookup of its own id. Each case puts its closest neighbor in another bucket.
#[test]
fn part_d_joining_node_refreshes_each_farther_bucket() {
    // The only neighbor is the bootstrap node. Its id 0x0f… has 4 leading zeros, so it is in bucket 4.
    let (_, sent) = joined();
    let mut shared: Vec<usize> =
        targets(&sent).iter().map(|target| Id::default().shared_bits(*target)).collect();
    shared.sort();
    let rule = "a joining node refreshes every bucket farther away than its closest neighbor's";
    expect_labeled(rule, "refreshed buckets", vec![0, 1, 2, 3], shared);

    // This time the bootstrap node returns a closer node, whose common prefix is 6 bits long.
    let (mut solo, sent) = joining();
    let nodes = vec![contact(2, id(&[0x02]))];
    let sent = solo.receive(NodeId(1), Message::Nodes { rpc: rpc_id(&sent[0]), nodes });
    let refreshes = solo.receive(NodeId(2), Message::Nodes { rpc: rpc_id(&sent[0].message), nodes: vec![] });

    let messages: Vec<Message> = refreshes.iter().map(|sent| sent.message.clone()).collect();
    let distinct: BTreeSet<Id> = targets(&messages).into_iter().collect();
    // The node's id is 0, so the largest target is in bucket 0. Reversing the sorted ids sorts them by bucket.
    let shared: Vec<usize> = distinct.iter().rev().map(|target| Id::default().shared_bits(*target)).collect();
    expect_labeled(rule, "refreshed buckets", vec![0, 1, 2, 3, 4, 5], shared);

    // Each of those refreshes completes without finding a new node.
    for request in refreshes {
        let sent = solo.receive(request.to, Message::Nodes { rpc: rpc_id(&request.message), nodes: vec![] });
        let sent: Vec<Message> = sent.into_iter().map(|sent| sent.message).collect();
        expect_labeled(
            "a completed refresh starts no further lookup",
            "FindNode targets",
            vec![],
            targets(&sent),
        );
    }

    // The only neighbor is in one of the first buckets, in a middle one, or in the last.
    let me = Id::of("me");
    for bucket in [0, 1, 40, Id::BITS - 1] {
        let neighbor = contact(1, me.sharing(bucket, Id::of("neighbor")));
        let label =
            format!("with a neighbor in bucket {bucket}, looked-up buckets (160 is the node's own id)");
        let expected: Vec<usize> = (0..bucket).chain([Id::BITS]).collect();

        let (mut solo, pings) = peer_with_id(me, &[1], settings());
        let sent = serve(&mut solo, &[neighbor], pings);
        expect_labeled(rule, &label, &expected, &looked_up_buckets(me, sent));

        // The node restarts with its disk intact, and joins again.
        let pings = solo.crash_and_restart(DiskOutcome::Keep);
        let sent = serve(&mut solo, &[neighbor], pings);
        let rule = "a restarted node joins with the same lookups as a new one";
        expect_labeled(rule, &label, &expected, &looked_up_buckets(me, sent));
    }

    // A client's search runs throughout the join. The closest neighbor is the bootstrap node, in bucket 4.
    let (mut solo, pings) = joining_during_a_search();
    let sent = serve(&mut solo, &[seed(), far_contact()], pings);
    expect_labeled(
        "a joining node refreshes its buckets even while another search is running",
        "looked-up buckets (160 is the node's own id)",
        vec![0, 1, 2, 3, Id::BITS],
        looked_up_buckets(Id::default(), sent),
    );

    check_that_a_full_bucket_is_refreshed();
}

/// Bucket 0 is full when the node joins, and its closest neighbor is in bucket 2.
fn check_that_a_full_bucket_is_refreshed() {
    let (mut solo, pings) = peer(&[1], settings());
    // 0x20… is the bootstrap node, in bucket 2. The other 3 contacts fill bucket 0, because k is 3.
    let mut live = vec![contact(1, id(&[0x20]))];
    for (node, first_byte) in [(2, 0x81), (3, 0x82), (4, 0x83)] {
        let far = contact(node, id(&[first_byte]));
        introduce(&mut solo, far);
        live.push(far);
    }

    let sent = serve(&mut solo, &live, pings);

    expect_labeled(
        "a joining node also refreshes a bucket that is full, so that the nodes in its range learn of it",
        "looked-up buckets (160 is the node's own id)",
        vec![0, 1, Id::BITS],
        looked_up_buckets(Id::default(), sent),
    );
}

/// A node has joined through node 1, its only contact. Nothing else happens, so only its `Refresh` timers
/// cause further lookups.
#[test]
fn part_d_idle_bucket_is_refreshed_after_an_hour() {
    // Joining ends with lookups in the farther buckets. Node 1 completes them by replying with no contacts.
    // `looked_for` collects the targets of all these lookups and of the later ones.
    let (mut solo, sent) = joined();
    let mut looked_for = targets(&sent);
    for request in &sent {
        solo.receive(NodeId(1), Message::Nodes { rpc: rpc_id(request), nodes: vec![] });
    }

    let due: Vec<Duration> = solo
        .timers()
        .filter(|(timer, _)| matches!(timer, Timer::Refresh(_)))
        .map(|(_, after)| after)
        .collect();
    let is_hour = !due.is_empty() && due.iter().all(|after| *after == HOUR);
    expect_that(
        "a bucket is refreshed after an hour without a lookup in its range",
        "Refresh timers that fire after 3600s",
        is_hour,
        format_args!("Refresh timers that fire after {due:?}"),
    );

    // Fire timers until some bucket is refreshed for the second time.
    let mut refreshed = BTreeSet::new();
    for fired in 0.. {
        let rule = "every bucket is refreshed each hour";
        let expected = "a second refresh of some bucket";
        expect_that(rule, expected, fired < 100_000, format_args!("none after {fired} timers"));
        let (timer, sent) = solo.fire_next_timer().expect("a timer should be running");
        let Timer::Refresh(bucket) = timer else { continue };

        // `now` holds the targets of this refresh.
        let sent: Vec<Message> = sent.into_iter().map(|sent| sent.message).collect();
        let now = targets(&sent);
        let shared: Vec<usize> = now.iter().map(|id| Id::default().shared_bits(*id)).collect();
        let rule = "a refresh looks up one id in the bucket's range";
        expect_labeled(rule, "buckets of the FindNode targets", vec![bucket], shared);

        let again = solo.timers().any(|(set, after)| *set == timer && after == HOUR);
        let rule = format!("a refresh of bucket {bucket} restarts its timer");
        expect_that(rule, "a Refresh timer that fires after 3600s", again, format_args!("no such timer"));

        let is_new = now.iter().all(|target| !looked_for.contains(target));
        let rule = "each refresh looks up a new random id";
        expect_that(
            rule,
            "a target that was not used before",
            is_new,
            format_args!("the repeated target {now:?}"),
        );
        looked_for.extend(now);

        // Node 1 completes this lookup too.
        for request in &sent {
            solo.receive(NodeId(1), Message::Nodes { rpc: rpc_id(request), nodes: vec![] });
        }
        if !refreshed.insert(bucket) {
            break;
        }
    }

    // With k = 1, the node's only contact fills its bucket. That contact either replies or becomes stale.
    let me = Id::of("me");
    let bucket = 4;
    let neighbor = contact(1, me.sharing(bucket, Id::of("neighbor")));
    for live in [vec![neighbor], vec![]] {
        let (mut solo, _) = peer_with_id(me, &[], Settings { k: 1, alpha: 1, ..settings() });
        introduce(&mut solo, neighbor);

        let sent = fire_until(&mut solo, &live, &Timer::Refresh(bucket));

        let rule = "a bucket is refreshed even if it is full, or if all contacts are stale";
        let label = format!("with {} live contacts, refreshed buckets", live.len());
        expect_labeled(rule, &label, vec![bucket], looked_up_buckets(me, sent));
    }
}

/// Counts the running nodes whose 5 closest contacts are exactly the 5 closest running nodes.
///
/// It compares fewer than k = 8, because being close is not mutual: a node that joins later contacts its own
/// closest nodes, and may miss a node for which it is the seventh or eighth closest.
fn well_informed(sim: &Sim<Node>, nodes: u32) -> usize {
    let members = members(sim, nodes);
    let all: Vec<Contact> = members.iter().map(|(node, peer)| contact(node.0, peer.id())).collect();
    let knows = |me: Id, known: Vec<Contact>| {
        let others: Vec<Contact> = all.iter().filter(|other| other.id != me).copied().collect();
        known.get(..5).is_some_and(|known| known == k_closest(&others, me, 5))
    };
    members.iter().filter(|(_, peer)| knows(peer.id(), peer.table().closest(peer.id(), peer.id()))).count()
}

/// 200 nodes join one after another, and each routing table is then compared with the whole network.
#[test]
fn part_d_joined_nodes_know_their_closest_neighbors() {
    for seed in 0..5 {
        let (sim, _) = settled_network(200, seed, network::sparse());

        expect_no_violation(&sim);
        // No hourly refresh has run yet, so 5% of the nodes may still lack a neighbor that joined after them.
        let informed = well_informed(&sim, 200);
        let rule = format!("after joining, a node knows its 5 closest neighbors (seed {seed})");
        expect_that(
            rule,
            "at least 190 of 200 nodes",
            informed >= 190,
            format_args!("{informed} of 200 nodes"),
        );
    }
}

/// Half of 200 nodes crash for good, and the survivors have one refresh interval to repair their tables.
#[test]
fn part_d_routing_tables_recover_after_half_the_nodes_crash() {
    let random_seed = 1;
    let (mut sim, _) = settled_network(200, random_seed, network::sparse());

    // The 99 nodes 2, 4, …, 198 crash. The 100 odd nodes and the bootstrap node 0 survive.
    for node in (2..200).step_by(2) {
        sim.crash(NodeId(node), DiskOutcome::Wipe);
    }
    let time_for_lookups = 30 * SECOND;
    sim.run_for(HOUR + time_for_lookups);

    expect_no_violation(&sim);
    // One round of refreshes need not repair every table, so about a tenth of the survivors may be wrong.
    let informed = well_informed(&sim, 200);
    let rule = "an hour after half of the nodes crashed, a survivor knows its 5 closest live neighbors";
    expect_that(rule, "at least 90 of 101 nodes", informed >= 90, format_args!("{informed} of 101 nodes"));
}

/// One of 60 nodes is cut off until all its contacts are stale, and then has one refresh interval to reconnect.
#[test]
fn part_d_node_reconnects_after_a_long_isolation() {
    let random_seed = 2;
    let (mut sim, _) = settled_network(60, random_seed, network::sparse());

    // A node pings all its contacts about once an hour, so in 3 hours requests to each of them time out.
    let cut = sim.begin(Fault::Isolate { node: "n7".into() });
    sim.run_for(3 * HOUR);
    sim.end(cut);
    let time_for_lookups = 30 * SECOND;
    sim.run_for(HOUR + time_for_lookups);

    // 10 live contacts are more than a single bucket or a single reply can hold, because k is 8.
    let known = sim.process(NodeId(7)).map(|node| match node {
        Node::Peer(peer) => peer
            .table()
            .buckets()
            .iter()
            .flat_map(|bucket| bucket.entries())
            .filter(|entry| !entry.silent)
            .count(),
        Node::Client(_) => 0,
    });
    let rule = "a node reconnects after 3 hours of isolation";
    let known = known.unwrap_or(0);
    expect_that(rule, "at least 10 live contacts", known >= 10, format_args!("{known} live contacts"));
}

#[test]
fn part_d_node_without_bootstrap_nodes_sends_nothing() {
    let (solo, sent) = peer(&[], settings());
    expect_labeled("the first node sends nothing on startup", "messages sent", 0, sent.len());
    expect_labeled("the first node starts no timer", "running timers", 0, solo.timers().count());
    expect_labeled(
        "the first node starts with an empty table",
        "contacts",
        0,
        state(&solo).table().contacts().count(),
    );
}
