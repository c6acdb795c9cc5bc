//! Part A: the Chord ring. In the single-node tests, node `n7` has the ID 700, `n8` has 800, and so on.

mod assertions;
mod chord;

use assertions::{expect_as, expect_bool, expect_labeled, list};
use chord::{
    APPLICATION, at, batches, client, contacts, expect_copies, expect_lookups, expect_member, expect_message,
    expect_predecessor, expect_receivers, expect_route, expect_successors, fire, lookups, member, member_n5,
    name, names, neighbors_reply, reply, reply_as, request, route_reply, settings, stabilize, start_n5,
    without_timeouts,
};
use pubsub::chord::lookup::Lookup;
use pubsub::chord::message::{Answer, Question, Route};
use pubsub::chord::rules::{self, Rules, coverage_goal};
use pubsub::chord::{Contact, Id, Item, Message, Node, Output, Settings, Timer};
use pubsub::liveness::must_converge;
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::sim::Run;
use simnet::solo::Sent;
use simnet::trace::Name;
use simnet::{
    Campaign, Cluster, DiskOutcome, Fault, NodeId, Plan, Random, RandomSource, Sim, Solo, Time, Trial,
    this_test,
};
use std::collections::BTreeSet;
use std::time::Duration;

/// IDs on both sides of 0, and one on the opposite side of the ring.
const IDS: [u64; 7] = [0, 1, 2, 1 << 47, (1 << 48) - 3, (1 << 48) - 2, (1 << 48) - 1];

/// Returns the clockwise distance from one ID to another.
fn distance(from: u64, to: u64) -> u64 {
    to.wrapping_sub(from) & ((1 << 48) - 1)
}

#[test]
fn part_a_ring_intervals_wrap_around_zero() {
    for after in IDS {
        for before in IDS.into_iter().filter(|before| *before != after) {
            for id in IDS {
                let expected = distance(after, id) != 0 && distance(after, id) < distance(after, before);
                let got = Id::new(id).is_between(Id::new(after), Id::new(before));
                let rule = format!(
                    "is_between tests the open interval ({after}, {before}), which runs clockwise and may wrap around 0"
                );
                expect_bool(rule, [&format!("{id} is inside"), &format!("{id} is outside")], expected, got);
            }
        }
    }
}

#[test]
fn part_a_interval_with_equal_ends_spans_the_whole_ring() {
    for me in IDS {
        for id in IDS {
            let got = Id::new(id).is_between(Id::new(me), Id::new(me));
            let rule = format!("the interval ({me}, {me}) contains every ID except {me}");
            expect_bool(rule, [&format!("{id} is inside"), &format!("{id} is outside")], id != me, got);
            let owned = Id::new(id).belongs_to(Id::new(me), Id::new(me));
            let rule = format!("a node at {me} that is its own predecessor owns every key");
            expect_bool(rule, [&format!("it owns {id}"), &format!("it does not own {id}")], true, owned);
        }
    }
}

#[test]
fn part_a_key_equal_to_an_id_belongs_to_that_node() {
    let owned = |key: u64| Id::new(key).belongs_to(Id::new(600), Id::new(500));
    let got: Vec<u64> = [500, 501, 599, 600, 601].into_iter().filter(|key| owned(*key)).collect();
    let rule = "the keys in (500, 600] belong to the node at 600, whose predecessor is at 500";
    expect_labeled(rule, "owned keys", vec![501, 599, 600], got);
    let node = member_n5();
    let rule =
        "n6 (ID 600) owns key 600, so the route of n5 has no next hop, and all successors are replicas";
    expect_route(rule, &[], &[6, 7, 8], node.process().route(Id::new(600)));
    let rule = "n6 (ID 600) precedes key 601, so it is a next hop in the route of n5, and not a replica";
    expect_route(rule, &[at(6)], &[7, 8], node.process().route(Id::new(601)));
    let rule = "every successor lies between n5 and its own ID, a full circle away";
    expect_route(rule, &contacts(&[6, 7, 8]), &[], node.process().route(Id::new(500)));
    let node = Node::settled(at(5), at(4), contacts(&[6, 1, 2]), settings(3));
    let rule = "the replicas keep the order of the successor list, which may wrap around 0";
    expect_route(rule, &[], &[6, 1, 2], node.route(Id::new(550)));
    let rule = "n6 and n1 precede key 150, because the way from n5 to that key wraps around 0";
    expect_route(rule, &contacts(&[6, 1]), &[2], node.route(Id::new(150)));
}

#[test]
fn part_a_member_answers_only_for_its_current_incarnation() {
    let me = Contact { life: 2, ..at(5) };
    let (mut member, _) =
        Solo::start(NodeId(5), move || Node::settled(me, at(4), contacts(&[6, 7, 8]), settings(3)));
    let mut ask = |life| request(&mut member, life, Question::Neighbours);
    let neighbors = Some(neighbors_reply(Some(at(4)), &[6, 7, 8]));
    expect("a member answers a request for its current incarnation", neighbors.clone(), ask(2));
    expect("a member answers a request for any incarnation (`life` is 0)", neighbors, ask(0));
    for life in [1, 3] {
        let rule = format!("a member in incarnation 2 rejects a request for incarnation {life}");
        expect(rule, Some(Answer::Outside), ask(life));
    }
    let answer = request(&mut client(), 0, Question::Neighbours);
    expect("a node that is not a member rejects every request", Some(Answer::Outside), answer);
    for (mut node, life) in [(member, 1), (client(), 0)] {
        let key = item(1).key;
        for question in [Question::Way(key), Question::Fetch(key), Question::Keep(vec![item(1)])] {
            let rule = format!("a non-member or another incarnation also rejects the request {question:?}");
            expect(rule, Some(Answer::Outside), request(&mut node, life, question));
        }
        let rule = "a node does not execute a Keep request that it rejects";
        expect_labeled(rule, "stored records:", 0, node.process().records().len());
    }
}

#[test]
fn part_a_stabilization_refreshes_the_list_and_notifies_the_successor() {
    for predecessor in [None, Some(at(5)), Some(at(4))] {
        let mut node = member_n5();
        let sent = stabilize(&mut node, neighbors_reply(predecessor, &[8, 9, 10]));
        expect_successors("every reply of the first successor refreshes the list", &[6, 8, 9], &node);
        let rule =
            "a node notifies its first successor if that node's predecessor does not lie between the two";
        expect_message(rule, "Notify", 6, &sent);
    }
    let mut node = member(4, contacts(&[7, 8, 9]), without_timeouts(3));
    let sent = stabilize(&mut node, neighbors_reply(Some(at(6)), &[9, 10, 11]));
    let rule =
        "a reply that names the closer n6 refreshes the list, but n6 is not adopted before it has replied";
    expect_successors(rule, &[7, 9, 10], &node);
    let sent = reply(&mut node, &sent, 6, neighbors_reply(None, &[7, 8, 9]));
    let rule = "a closer node that has replied becomes the first successor, followed by its own list";
    expect_successors(rule, &[6, 7, 8], &node);
    expect_message("a node notifies its new first successor", "Notify", 6, &sent);

    // All successors of n5 have failed, so it is its own successor, and answers its own request.
    let mut alone = member(4, contacts(&[5]), without_timeouts(3));
    let sent = stabilize(&mut alone, neighbors_reply(Some(at(4)), &[5]));
    let rule = "a node that is its own successor queries its predecessor, because every other node is closer";
    expect_message(rule, "Ask", 4, &sent);
}

#[test]
fn part_a_successor_list_is_bounded_and_ends_at_the_node_itself() {
    let cases: [(usize, &[u32], &[u32]); 5] = [
        (1, &[7], &[6]),
        (4, &[7, 8, 9, 10], &[6, 7, 8, 9]),
        (4, &[7, 8], &[6, 7, 8]),
        (4, &[7, 5, 6], &[6, 7, 5]),
        (4, &[5, 6], &[6, 5]),
    ];
    for (length, list, expected) in cases {
        let mut node = member(4, contacts(&[6]), without_timeouts(length));
        stabilize(&mut node, neighbors_reply(Some(at(5)), list));
        let rule = format!(
            "the list of n5 is n6 followed by its list {}, up to L = {length} entries or up to n5 itself",
            names(&contacts(list))
        );
        expect_successors(&rule, expected, &node);
    }
    let mut node = member(5, contacts(&[5]), without_timeouts(3));
    stabilize(&mut node, neighbors_reply(Some(at(5)), &[5]));
    expect_successors("in a ring of one node, the list contains that node once", &[5], &node);
}

/// Returns a record whose replicas are `n6`, `n7` and `n8`.
fn record(version: u64) -> Item {
    Item { key: Id::new(550), version, ..item(1) }
}

/// Submits `request` to a client, and completes its lookup. Returns the client's requests to the replicas.
fn look_up(client: &mut Solo<Node>, request: Message) -> Vec<Sent<Message>> {
    let sent = client.receive(APPLICATION, request);
    let sent = reply(client, &sent, 3, route_reply(&[], &[6, 7, 8]));
    client.take_outputs();
    sent
}

#[test]
fn part_a_client_lookup_starts_at_the_initial_members() {
    let key = Id::new(750);
    for request in [Message::Get(key), Message::Put(Item { key, ..item(1) })] {
        let sent = member_n5().receive(APPLICATION, request.clone());
        expect_lookups("a member starts a lookup with its own route", &[(7, 750)], &sent);
        let mut client = client();
        let mut sent = client.receive(APPLICATION, request);
        for founder in [3, 2, 1] {
            let rule = "a client asks the live initial member that most closely precedes the key";
            expect_lookups(rule, &[(founder, 750)], &sent);
            sent = reply(&mut client, &sent, founder, Answer::Outside);
        }
        for name in ["Fetch", "Keep"] {
            expect_receivers("a client does not take the initial members for replicas", name, &[], &sent);
        }
    }
}

#[test]
fn part_a_get_and_put_go_to_every_replica() {
    let key = record(1).key;
    let rule = "a Get fetches from every replica, because the owner may have no copy yet";
    expect_receivers(rule, "Fetch", &[6, 7, 8], &look_up(&mut client(), Message::Get(key)));
    let copies = [6, 7, 8].map(|replica| (replica, vec![550]));
    expect_copies(
        "a Put sends its record to every replica",
        &copies,
        &look_up(&mut client(), Message::Put(record(1))),
    );

    let mut client = client();
    let sent = client.receive(APPLICATION, Message::Get(key));
    let sent = reply(&mut client, &sent, 3, route_reply(&[4], &[6, 7]));
    expect_receivers("a Get fetches nothing while its lookup has a next hop", "Fetch", &[], &sent);
    let sent = reply(&mut client, &sent, 4, Answer::Outside);
    client.take_outputs();
    for replica in [6, 7] {
        reply(&mut client, &sent, replica, Answer::Records(Vec::new()));
    }
    let found = Output::Found { key, items: Vec::new(), hops: 1 };
    expect(
        "a Get succeeds through a route with a gap, also if the key has no records",
        vec![found],
        client.take_outputs(),
    );

    let sent = client.receive(APPLICATION, Message::Get(key));
    reply(&mut client, &sent, 3, route_reply(&[], &[]));
    let states = ["the search is still in `searches`", "the search has been removed"];
    expect_bool(
        "a search ends if its route has no replicas",
        states,
        false,
        client.process().is_finding(key),
    );

    let sent = look_up(&mut client, Message::Get(key));
    for replica in [6, 7, 8] {
        reply(&mut client, &sent, replica, Answer::Outside);
    }
    expect_bool("a search ends if all its replicas fail", states, false, client.process().is_finding(key));
}

#[test]
fn part_a_get_returns_the_newest_record_among_the_replicas() {
    let old = Item { lives: Duration::from_secs(7_200), ..record(1) };
    let ending = Item { value: "before the renewal".to_string(), lives: Duration::from_secs(1), ..record(2) };
    let new = record(2);
    let other = Item { name: "other".to_string(), ..record(1) };
    let found = |answers: [Answer; 3]| {
        let mut client = client();
        let sent = look_up(&mut client, Message::Get(new.key));
        for (replica, answer) in (6..).zip(answers) {
            expect_labeled("a Get waits for every replica", "outputs", vec![], client.take_outputs());
            reply(&mut client, &sent, replica, answer);
        }
        let mut outputs = client.take_outputs();
        if let Some(Output::Found { items, .. }) = outputs.first_mut() {
            items.sort_by(|one, other| one.name.cmp(&other.name));
        }
        outputs
    };
    let only = |items: &[&Item]| {
        vec![Output::Found { key: new.key, items: items.iter().copied().cloned().collect(), hops: 1 }]
    };
    for copies in [[&new, &ending, &old], [&old, &ending, &new], [&ending, &new, &old]] {
        expect(
            "a Get returns the highest version, and of equal ones the longest TTL, in any order of replies",
            only(&[&new]),
            found(copies.map(|copy| Answer::Records(vec![copy.clone()]))),
        );
    }
    let both = Answer::Records(vec![old.clone(), other.clone()]);
    let newer = Answer::Records(vec![new.clone()]);
    let rule = "a Get returns the newest record of each name, although the last replica fails";
    expect(rule, only(&[&new, &other]), found([both.clone(), newer.clone(), Answer::Outside]));
    let empty = Answer::Records(Vec::new());
    let rule =
        "a Get uses the records that follow an outdated one in a reply, and an empty reply removes none";
    expect(rule, only(&[&new, &other]), found([newer.clone(), both, empty]));
    let rule = "a Get needs only one reply";
    expect(rule, only(&[&new]), found([Answer::Outside, newer, Answer::Outside]));
}

#[test]
fn part_a_put_succeeds_only_when_all_replicas_have_the_record() {
    let outputs = |request, answers: &[Answer]| {
        let mut client = client();
        let sent = look_up(&mut client, request);
        for (replica, answer) in (6..).zip(answers) {
            reply(&mut client, &sent, replica, answer.clone());
        }
        client.take_outputs()
    };
    let put = || Message::Put(record(1));
    let key = record(1).key;
    let [kept, gone] = [|| Answer::Kept, || Answer::Outside];
    let stored = Output::Stored { key, name: record(1).name };
    expect_labeled(
        "a Put succeeds once all three replicas have acknowledged it",
        "outputs",
        vec![stored.clone()],
        outputs(put(), &[kept(), kept(), kept()]),
    );
    expect_labeled(
        "a Put has no output while one replica has not replied",
        "outputs",
        vec![],
        outputs(put(), &[kept(), kept()]),
    );
    expect_labeled(
        "a Put has no output if one replica has left the ring",
        "outputs",
        vec![],
        outputs(put(), &[kept(), gone(), kept()]),
    );
    let rule = "a Get has no output if no replica answers, because the key may still have records";
    expect_labeled(rule, "outputs", vec![], outputs(Message::Get(key), &[gone(), gone(), gone()]));
    let mut client = client();
    let sent = client.receive(APPLICATION, put());
    let sent = reply(&mut client, &sent, 3, route_reply(&[4], &[6, 7]));
    let sent = reply(&mut client, &sent, 4, gone());
    for replica in [6, 7] {
        reply(&mut client, &sent, replica, kept());
    }
    expect_labeled(
        "a Put has no output if its route has a gap, and lists only two of three replicas",
        "outputs",
        vec![],
        client.take_outputs(),
    );
    let sent = client.receive(APPLICATION, put());
    reply(&mut client, &sent, 3, route_reply(&[], &[]));
    expect_labeled(
        "a Put has no output if its route has no replicas",
        "outputs",
        vec![],
        client.take_outputs(),
    );

    look_up(&mut client, Message::Get(key));
    let sent = look_up(&mut client, put());
    for replica in [6, 7, 8] {
        reply(&mut client, &sent, replica, kept());
    }
    let rule = "a Put does not wait for the pending requests of another search";
    expect_labeled(rule, "outputs", vec![stored.clone()], client.take_outputs());
    let states = ["the Get is still in `searches`", "the Get has been removed"];
    expect_bool("the end of one search does not end another", states, true, client.process().is_finding(key));

    // The first hop, n3, is dead, but n2 then returns a complete route.
    let sent = client.receive(APPLICATION, put());
    let sent = reply(&mut client, &sent, 3, gone());
    let sent = reply(&mut client, &sent, 2, route_reply(&[], &[6, 7, 8]));
    for replica in [6, 7, 8] {
        reply(&mut client, &sent, replica, kept());
    }
    let rule = "only a gap in the last route of its lookup makes a Put fail";
    expect_labeled(rule, "outputs", vec![stored], client.take_outputs());
}

#[test]
fn part_a_node_of_a_small_ring_is_its_own_replica() {
    // Only n5 and n6 are left, although L is 3.
    let mut node = member(6, contacts(&[6, 5]), without_timeouts(3));
    node.take_outputs();
    let Item { key, name, .. } = record(1);

    let rule = "a route lists the node itself as a replica if the successor list ends with it";
    expect_route(rule, &[], &[6, 5], node.process().route(key));
    expect_route(rule, &[at(6)], &[5], node.process().route(Id::new(450)));

    let sent = node.receive(APPLICATION, Message::Put(record(1)));
    let rule = "a Put sends its record to every replica, including the node itself";
    expect_copies(rule, &[(5, vec![550]), (6, vec![550])], &sent);

    for replica in [6, 5] {
        reply(&mut node, &sent, replica, Answer::Kept);
    }
    let rule = "a Put succeeds once all replicas have acknowledged it, also if they are fewer than L";
    expect_labeled(rule, "outputs", vec![Output::Stored { key, name }], node.take_outputs());

    let sent = node.receive(APPLICATION, Message::Get(key));
    expect_receivers("a Get fetches from every replica, including the node itself", "Fetch", &[5, 6], &sent);
}

/// Returns the contact of the node with this number, with an incarnation as in its replies.
fn running(number: u32) -> Contact {
    Contact { life: 10 + number, ..at(number) }
}

#[test]
fn part_a_ring_is_created_once_all_initial_members_reply() {
    let (mut node, asked) = start_n5(&[5, 6, 7, 8], settings(3));
    let mut answer = |founder| reply_as(&mut node, &asked, running(founder), Answer::Outside);
    for founder in [6, 7] {
        expect_receivers(
            "no ring is created before the initial member n8 has replied",
            "Begin",
            &[],
            &answer(founder),
        );
    }
    let mut sent = answer(8);
    sent.retain(|sent| sent.to.0 != 5);
    expect_receivers(
        "an initial member sends Begin once the last of the others has replied",
        "Begin",
        &[6, 7, 8],
        &sent,
    );
    let ring = vec![node.process().contact(), running(6), running(7), running(8)];
    for sent in sent {
        let Message::Begin(mut listed) = sent.message else { continue };
        listed.sort();
        expect_as("Begin lists the current incarnation of every initial member", &ring, &listed, |ring| {
            names(*ring)
        });
    }
    expect_member("the node that creates the ring enters it too", true, &node);

    let (mut node, asked) = start_n5(&[6, 7, 8, 9], settings(3));
    for founder in [6, 7, 8, 9] {
        let rule = "a node that is not an initial member never creates the ring";
        expect_receivers(rule, "Begin", &[], &reply(&mut node, &asked, founder, Answer::Outside));
    }

    let (mut node, asked) = start_n5(&[5, 6], settings(3));
    node.receive(NodeId(6), Message::Begin(vec![node.process().contact(), at(6)]));
    let rule = "a member does not create the ring again when a late reply arrives";
    expect_receivers(rule, "Begin", &[], &reply(&mut node, &asked, 6, Answer::Outside));
}

#[test]
fn part_a_initial_member_ignores_a_late_or_stale_begin() {
    let begin = |node: &mut Solo<Node>, me: Contact, others: &[u32]| {
        node.receive(NodeId(7), Message::Begin([contacts(others), vec![me]].concat()));
    };
    let (mut node, _) = start_n5(&[2, 4, 5, 6, 7], settings(3));
    let me = node.process().contact();
    begin(&mut node, at(5), &[7, 2, 6, 4]);
    expect_member("a node ignores a Begin that lists another incarnation of it", false, &node);
    for (others, rule) in [
        (&[7, 2, 6, 4][..], "after Begin, the pointers follow the order of the IDs, wrapping around 0"),
        (&[7, 2, 6], "a member ignores a late Begin"),
    ] {
        begin(&mut node, me, others);
        expect_successors(rule, &[6, 7, 2], &node);
        expect_predecessor(rule, Some(at(4)), &node);
    }
    expect_labeled("a node enters the ring once", "outputs", vec![Output::Joined], node.take_outputs());

    let (mut node, _) = start_n5(&[5, 6, 7], settings(4));
    let me = node.process().contact();
    begin(&mut node, me, &[7, 6]);
    expect_predecessor("the predecessor of the lowest ID is the highest one", Some(at(7)), &node);
    let rule = "in a ring of fewer than L + 1 nodes, the successor list ends with the node itself";
    expect_as(rule, &[at(6), at(7), me][..], node.process().successors(), |list| names(*list));
}

/// Starts `n5` as a joining node that discovers the ring at `n1`. Returns it and its lookup of its own ID.
fn joining_node(settings: Settings) -> (Solo<Node>, Vec<Sent<Message>>) {
    let (mut node, sent) = start_n5(&[1, 2, 3, 4], settings);
    reply(&mut node, &sent, 1, neighbors_reply(Some(at(9)), &[2, 3, 4]));
    let sent = fire(&mut node, &Timer::Arrive);
    expect_lookups("a joining node looks up its own ID at the member that replied", &[(1, 500)], &sent);
    (node, sent)
}

#[test]
fn part_a_joining_node_copies_the_whole_successor_list() {
    let (mut node, sent) = joining_node(settings(3));
    let sent = reply(&mut node, &sent, 1, route_reply(&[4], &[]));
    reply(&mut node, &sent, 4, route_reply(&[], &[6, 7, 8]));
    expect_successors("a joining node copies the whole successor list of its predecessor", &[6, 7, 8], &node);
    expect_predecessor(
        "the node at which the join's lookup ends becomes the predecessor",
        Some(at(4)),
        &node,
    );
}

#[test]
fn part_a_node_does_not_join_through_a_route_with_a_gap() {
    let after = |with| {
        let (mut node, sent) = joining_node(settings(3));
        let sent = reply(&mut node, &sent, 1, route_reply(&[4], &[6, 7]));
        reply(&mut node, &sent, 4, with);
        node
    };
    let rule = "a node joins when its predecessor n4 returns a complete successor list";
    expect_member(rule, true, &after(route_reply(&[], &[6, 7, 8])));
    let rule = "a node does not join through a route with a gap: n4 is gone, and n1 listed only two other successors";
    expect_member(rule, false, &after(Answer::Outside));
    expect_member(
        "a node does not join through a route without replicas",
        false,
        &after(route_reply(&[], &[])),
    );
}

#[test]
fn part_a_restarted_node_drops_its_earlier_incarnation() {
    let after = |keepers: &[u32]| {
        let (mut node, sent) = joining_node(settings(3));
        reply(&mut node, &sent, 1, route_reply(&[], keepers));
        node
    };
    let rule = "a restarted n5 removes its earlier incarnation from the list that it copies";
    for keepers in [[5, 6, 7], [6, 7, 5]] {
        expect_member(rule, true, &after(&keepers));
        expect_successors(rule, &[6, 7], &after(&keepers));
    }
    expect_successors("one remaining successor is enough to join", &[6], &after(&[5, 6]));
    let rule = "a restarted n5 does not join if the list contains only its earlier incarnation";
    expect_member(rule, false, &after(&[5]));

    let (mut node, late) = joining_node(without_timeouts(3));
    let ring = [contacts(&[4, 6, 7, 8]), vec![node.process().contact()]].concat();
    node.receive(NodeId(4), Message::Begin(ring));
    reply(&mut node, &late, 1, route_reply(&[], &[7, 8, 9]));
    expect_successors("the late result of a join does not change a member's pointers", &[6, 7, 8], &node);
}

/// Starts `n5` as one of the initial members `n1`, `n2`, `n3` and `n5`. Its first successor is halfway around
/// the ring, so it has no fingers to refresh. Also returns that successor.
fn founder_without_fingers() -> (Solo<Node>, Contact) {
    let (mut node, _) = start_n5(&[1, 2, 3, 5], without_timeouts(3));
    let successor = Contact { id: Id::new(500 + (1 << 47)), ..at(1) };
    node.receive(NodeId(1), Message::Begin(vec![successor, at(2), at(3), node.process().contact()]));
    (node, successor)
}

#[test]
fn part_a_node_renews_its_fingers_and_looks_for_a_second_ring() {
    let (mut node, sent) = joining_node(without_timeouts(3));
    reply(&mut node, &sent, 1, route_reply(&[], &[6, 7, 8]));
    let mut keys =
        || -> Vec<u64> { lookups(&fire(&mut node, &Timer::Period)).iter().map(|(_, key)| *key).collect() };
    let label = "lookups of keys";
    for finger in 7..Id::BITS {
        let rule =
            "each period, n5 (ID 500) looks up the start of the next finger beyond its first successor";
        expect_labeled(rule, label, vec![500 + (1 << finger)], keys());
    }
    expect_labeled("after the last finger, n5 looks up its own ID plus 1", label, vec![501], keys());
    let rule = "after the search for a second ring, the cycle of fingers starts again";
    expect_labeled(rule, label, vec![500 + (1 << 7)], keys());

    let (mut node, successor) = founder_without_fingers();
    let asked = (0..60).flat_map(|_| lookups(&fire(&mut node, &Timer::Period))).map(|(to, _)| to);
    let rule =
        "in 60 cycles, n5 looks for a second ring at each of the other initial members, and never at itself";
    expect_labeled(rule, "lookups at nodes", BTreeSet::from([1, 2, 3]), asked.collect());

    let other_ring = Contact { id: Id::new(550), ..at(9) };
    let cases: [(Contact, bool, &[u32], &str); 4] = [
        (
            other_ring,
            false,
            &[9],
            "n5 queries n9, a node of a second ring that lies before its first successor",
        ),
        (other_ring, true, &[], "n5 does not query a node of a second ring while it is stabilizing"),
        (successor, false, &[], "a search that finds the first successor has found no second ring"),
        (at(4), false, &[], "n5 does not query n4, which lies beyond its first successor"),
    ];
    for (owner, is_stabilizing, expected, rule) in cases {
        let (mut node, _) = founder_without_fingers();
        let search = (0..60).find_map(|_| {
            let sent = fire(&mut node, &Timer::Period);
            if !is_stabilizing {
                reply_as(&mut node, &sent, successor, neighbors_reply(None, &[2, 3]));
            }
            lookups(&sent).first().map(|(founder, _)| (*founder, sent))
        });
        let (founder, sent) = search.unwrap_or_default();
        let route = Route { nearer: Vec::new(), keepers: vec![owner, at(2)] };
        let sent = reply(&mut node, &sent, founder, Answer::Way(route));
        expect_receivers(rule, "Ask", expected, &sent);
        if owner == other_ring && !is_stabilizing {
            reply_as(&mut node, &sent, owner, neighbors_reply(None, &[2, 3]));
            let rule = "the node of the second ring becomes the first successor once it replies";
            expect_as(rule, owner, node.process().successor(), name);
        }
    }
}

#[test]
fn part_a_route_uses_every_entry_of_a_full_finger_table() {
    let highest = Node::settled(Contact { id: Id::new(IDS[6]), ..at(5) }, at(4), contacts(&[6]), settings(3));
    for number in 0..Id::BITS {
        let rule =
            format!("finger {number} starts 2^{number} positions after the highest ID, wrapping around 0");
        expect_labeled(rule, "start", (1 << number) - 1, u64::from(highest.finger_place(number)));
    }
    let mut node = member(4, vec![Contact { id: Id::new(628), ..at(6) }], without_timeouts(3));
    let rule =
        "finger 7 starts at 628, the ID of the first successor, so the first one to look up is finger 8";
    expect_lookups(rule, &[(6, 756)], &fire(&mut node, &Timer::Period));

    // Fingers 7 and 8 point to the successors n7 and n8, and every later one to a node of its own.
    let finger = |number: u32| match number {
        ..=8 => at(number),
        _ => Contact { id: Id::new(501 + (1 << number)), ..at(100 + number) },
    };
    let refresh = |node: &mut Solo<Node>, number: u32, keepers: Vec<Contact>| {
        let sent = fire(node, &Timer::Period);
        let first_hop = finger(number - 1);
        let rule = "the lookup of a finger starts at the closest preceding successor or finger";
        expect_lookups(rule, &[(first_hop.node.0, 500 + (1 << number))], &sent);
        reply_as(node, &sent, first_hop, Answer::Way(Route { nearer: Vec::new(), keepers }));
    };
    let mut node = member_n5();
    for number in 7..Id::BITS {
        refresh(&mut node, number, vec![finger(number), at(2)]);
    }
    let known: Vec<Contact> = (6..Id::BITS).map(finger).collect();
    let rule = "the route to the farthest key has every successor and finger, once";
    expect_route(rule, &known, &[], node.process().route(Id::new(499)));
    let rule = "a finger at or after the key is neither a next hop nor a replica";
    expect_route(rule, &known[..14], &[], node.process().route(finger(20).id));

    let rule = "a node that knows no initial member skips the search for a second ring";
    expect_lookups(rule, &[], &fire(&mut node, &Timer::Period));
    let joined = Contact { id: Id::new(760), ..at(9) };
    refresh(&mut node, 7, Vec::new());
    refresh(&mut node, 8, vec![joined]);
    let expected = [at(7), joined].into_iter().chain((9..Id::BITS).map(finger)).collect();
    let rule = "a refresh replaces its finger, unless its route has no replicas";
    expect_as(rule, expected, node.process().fingers(), |fingers| format!("fingers {}", names(fingers)));
}

#[test]
fn part_a_dead_predecessor_is_replaced() {
    let notify = |node: &mut Solo<Node>, me: Contact| node.receive(me.node, Message::Notify { me });
    let mut node = member_n5();
    let rule = "a notification from the current predecessor has no effect";
    expect_receivers(rule, "Ask", &[], &notify(&mut node, at(4)));
    let sent = notify(&mut node, at(3));
    let rule = "when the more distant n3 notifies it, n5 checks whether its predecessor n4 is alive";
    expect_message(rule, "Ask", 4, &sent);
    reply(&mut node, &sent, 4, neighbors_reply(None, &[5]));
    expect_predecessor("a live predecessor is not replaced by a more distant node", Some(at(4)), &node);
    let sent = notify(&mut node, at(3));
    reply(&mut node, &sent, 4, Answer::Outside);
    expect_predecessor("a dead predecessor is replaced by the node that notified", Some(at(3)), &node);
    notify(&mut node, at(4));
    expect_predecessor("a closer node becomes the predecessor immediately", Some(at(4)), &node);
    let sent = notify(&mut node, running(4));
    if node.process().predecessor() == Some(at(4)) {
        reply_as(&mut node, &sent, running(4), Answer::Outside);
    }
    expect_predecessor("a restarted predecessor replaces its earlier incarnation", Some(running(4)), &node);

    let (mut alone, _) = start_n5(&[5], settings(3));
    notify(&mut alone, at(7));
    expect_predecessor("the only member of a ring adopts any node as its predecessor", Some(at(7)), &alone);
}

#[test]
fn part_a_lookup_tries_the_next_closest_node_after_a_failure() {
    let mut node = member_n5();
    let mut sent = node.receive(APPLICATION, Message::Get(Id::new(2_000)));
    for expected in [8, 7, 6] {
        let rule = "a lookup asks only the closest preceding node of the key that has not failed";
        expect_lookups(rule, &[(expected, 2_000)], &sent);
        sent = reply(&mut node, &sent, expected, Answer::Outside);
    }
    for nearer in [[1, 2, 9], [2, 9, 1], [9, 1, 2]] {
        let lookup =
            Lookup::new(Id::new(250), at(5), Route { nearer: contacts(&nearer), keepers: Vec::new() });
        let rule = format!("n2 most closely precedes key 250, also if the route lists the nodes {nearer:?}");
        expect_next_hop(&rule, Some(at(2)), &lookup);
    }
    let mut lookup =
        Lookup::new(Id::new(750), at(5), Route { nearer: contacts(&[6, 7]), keepers: contacts(&[8]) });
    let mut has_gap_after = |dead| {
        lookup.is_dead(at(dead));
        lookup.has_gap
    };
    expect_labeled("a dead node that is not a next hop leaves no gap", "has_gap", false, has_gap_after(8));
    expect_labeled("a dead next hop leaves a gap", "has_gap", true, has_gap_after(6));
    expect_labeled("a dead node outside the route does not clear a gap", "has_gap", true, has_gap_after(9));
    expect_route("dead nodes are removed only from the next hops", &[at(7)], &[8], lookup.route);
}

#[track_caller]
fn expect_next_hop(rule: &str, expected: Option<Contact>, lookup: &Lookup) {
    expect_as(rule, expected, lookup.next(), |next| {
        format!("next hop {}", list(next.iter().map(name), "none"))
    });
}

#[test]
fn part_a_lookup_remembers_dead_nodes() {
    let through = |nearer: &[u32]| Route { nearer: contacts(nearer), keepers: Vec::new() };
    let mut lookup = Lookup::new(Id::new(2_000), at(5), through(&[7, 9, 10, 11]));
    for dead in [11, 10, 9] {
        lookup.is_dead(at(dead));
    }
    lookup.shown(at(7), through(&[8, 9, 10]));
    let rule = "a lookup skips n9 and n10, which it knows to be dead, although the reply of n7 lists them";
    expect_next_hop(rule, Some(at(8)), &lookup);
    let describe = |(by, hops, has_gap): &(Contact, u32, bool)| {
        format!("by {}, hops {hops}, has_gap {has_gap}", name(by))
    };
    let rule = "a reply counts as a hop, and has a gap if it lists a dead node";
    expect_as(rule, (at(7), 1, true), (lookup.by, lookup.hops, lookup.has_gap), describe);
    lookup.shown(at(8), through(&[]));
    let rule = "a later reply that lists no dead node clears has_gap";
    expect_as(rule, (at(8), 2, false), (lookup.by, lookup.hops, lookup.has_gap), describe);
    lookup.shown(at(8), through(&[9]));
    expect_next_hop("a lookup remembers a dead node for all later hops", None, &lookup);
}

/// Builds a cluster of `founders` initial members `n0`, `n1`, …, one more node for each join time in `later`,
/// and an outsider that sends requests.
fn cluster(founders: u32, later: &[Duration], settings: Settings) -> (Cluster<Node>, NodeId) {
    // The IDs are hashes, so joining nodes land between the initial members.
    let position = |number: u32| Contact { id: Id::of(&format!("n{number}")), node: NodeId(number), life: 0 };
    let all: Vec<Contact> = (0..founders).map(position).collect();
    let mut cluster = Cluster::new();
    let times = std::iter::repeat_n(&Duration::ZERO, founders as usize).chain(later);
    for (number, joins) in (0..).zip(times) {
        let founders = all.clone();
        let make = move || Node::new(position(number), founders.clone(), settings);
        cluster.joining(format!("n{number}"), *joins, make);
    }
    let program = cluster.outsider("program");
    (cluster, program)
}

const STABILIZED: &str = "after L + 1 periods without faults, and 1 per joining node, every successor list and predecessor is correct";

/// Returns the time within which every node completes `count` rounds of stabilization.
fn periods(count: u32, settings: Settings) -> Duration {
    // Allow half a period for the replies of the last round.
    settings.period * count + settings.period / 2
}

/// The number of events after which a run counts as endless. A correct run has far fewer.
const MAX_EVENTS: u64 = 1_000_000;

/// Creates the simulation of a ring with `founders` initial members.
///
/// The invariants hold only if the ring can stabilize between crashes. A run that follows a script need not deliver
/// the messages for that, so it has no monitor, and shrinking removes only faults and nodes.
fn run(trial: &Trial, cluster: &Cluster<Node>, founders: usize) -> Sim<Node> {
    let sim = trial.sim(cluster).with_premise().with_event_limit(MAX_EVENTS);
    let follows_script = sim.results().taken.is_some();
    if follows_script { sim } else { sim.with_monitor(Rules::new(founders)) }
}

#[test]
fn part_a_newcomer_is_soon_named_by_both_neighbours() {
    let settings = settings(3);
    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let (cluster, _) = cluster(4, &[Duration::from_secs(2)], settings);
        let mut sim = run(trial, &cluster, 4);
        sim.run_for(Duration::from_secs(2));
        let rule = "within 4 periods of a join, every successor list and predecessor is correct";
        rules::must_stabilize(&mut sim, rule, periods(4, settings));
        sim
    });
}

#[test]
fn part_a_dead_successor_is_replaced() {
    let mut node = member_n5();
    let mut sent = fire(&mut node, &Timer::Period);
    for (dead, rest) in [(6, &[7, 8][..]), (7, &[8])] {
        sent.retain(|sent| matches!(sent.message, Message::Request { question: Question::Neighbours, .. }));
        sent = reply(&mut node, &sent, dead, Answer::Outside);
        expect_successors("only the dead first successor is removed from the list", rest, &node);
        expect_message("the next successor is asked immediately", "Ask", rest[0], &sent);
    }
    reply(&mut node, &sent, 8, Answer::Outside);
    expect_successors("the last successor is removed too, which leaves a ring of one", &[5], &node);

    let settings = settings(2);
    Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::DEAD_SUCCESSOR]).run(|trial| {
        let (cluster, _) = cluster(8, &[], settings);
        let mut sim = run(trial, &cluster, 8);
        sim.run_for(periods(3, settings));
        // Crash the nodes one at a time, so that the lists must be refreshed repeatedly.
        for dead in 0..5 {
            sim.crash(NodeId(dead), DiskOutcome::Keep);
            rules::must_stabilize(&mut sim, STABILIZED, periods(3, settings));
        }
        sim
    });
}

/// The number of records that each randomized test run stores in the ring.
const RECORDS: u32 = 8;

/// Returns a record with a distinct key for each `number`.
fn item(number: u32) -> Item {
    let key = Id::of(&format!("topic {number}"));
    let lives = Duration::from_secs(3600);
    Item { key, name: "n".to_string(), version: 1, value: format!("value {number}"), lives }
}

/// Returns whether `output` is the result of a `Get` that found a record.
fn has_found(output: &Output) -> bool {
    matches!(output, Output::Found { items, .. } if !items.is_empty())
}

/// Asks `node` to store `items`.
fn keep(node: &mut Solo<Node>, items: Vec<Item>) {
    expect(
        "a member acknowledges a Keep request",
        Some(Answer::Kept),
        request(node, 0, Question::Keep(items)),
    );
}

/// Returns a record for each of `keys`.
fn records(keys: impl IntoIterator<Item = u64>) -> Vec<Item> {
    keys.into_iter().map(|key| Item { key: Id::new(key), ..item(1) }).collect()
}

#[test]
fn part_a_replica_keeps_the_highest_version_of_a_record() {
    let copy = |version, seconds| Item {
        version,
        value: format!("version {version}"),
        lives: Duration::from_secs(seconds),
        ..item(1)
    };
    for (rule, winner, loser) in [
        ("the higher version of a record is kept, whatever its TTL", copy(2, 10), copy(1, 20)),
        ("of two copies of one version, the later expiry time applies", copy(1, 20), copy(1, 10)),
    ] {
        for copies in [[&winner, &loser], [&loser, &winner]] {
            let mut replica = member_n5();
            for copy in copies {
                keep(&mut replica, vec![copy.clone()]);
            }
            let stored = replica.process().records().of(winner.key, Time::ZERO);
            expect_labeled(
                format!("{rule}, in either order of arrival"),
                "records",
                vec![winner.clone()],
                stored,
            );
        }
    }
    let mut replica = member_n5();
    let other_name = Item { name: "other".to_string(), ..item(1) };
    keep(&mut replica, vec![copy(2, 10), item(2), other_name.clone()]);
    let mut answer = request(&mut replica, 0, Question::Fetch(item(1).key));
    if let Some(Answer::Records(items)) = &mut answer {
        items.sort_by(|one, other| one.name.cmp(&other.name));
    }
    let rule = "a Fetch returns the record of each name under its key, and none of another key";
    expect(rule, Some(Answer::Records(vec![copy(2, 10), other_name])), answer);
    let answer = request(&mut replica, 0, Question::Fetch(item(3).key));
    expect(
        "a Fetch of a key without records returns an empty list",
        Some(Answer::Records(Vec::new())),
        answer,
    );

    // A leader renews its record every second, with the same version and TTL, but another value.
    let mut replica = member_n5();
    for value in ["load 10", "load 90", "", "load 20"] {
        let renewal = Item { value: value.to_string(), ..item(1) };
        replica.advance(Duration::from_secs(1));
        keep(&mut replica, vec![renewal.clone()]);

        let answer = request(&mut replica, 0, Question::Fetch(renewal.key));
        let rule = "a renewal with the same version replaces both the expiry time and the value";
        expect(rule, Some(Answer::Records(vec![renewal])), answer);
    }
}

#[test]
fn part_a_record_is_copied_with_its_remaining_ttl() {
    let mut replica = member_n5();
    keep(&mut replica, vec![item(1)]);
    let at = |seconds| replica.process().records().of(item(1).key, Time::ZERO + Duration::from_secs(seconds));
    let rest = Item { lives: Duration::from_secs(1), ..item(1) };
    expect_labeled(
        "a record with a TTL of 3,600 s has 1 s left after 3,599 s",
        "records",
        vec![rest],
        at(3_599),
    );
    expect_labeled("a record with a TTL of 3,600 s has expired after 3,600 s", "records", vec![], at(3_600));
}

#[test]
fn part_a_records_expire_by_the_monotonic_clock() {
    let lasting = |key, seconds| Item { key: Id::new(key), lives: Duration::from_secs(seconds), ..item(1) };
    let mut node = member_n5().with_jumping_clock();
    node.advance(Duration::from_secs(10));
    keep(&mut node, vec![lasting(405, 20), lasting(410, 60), lasting(420, 20)]);
    node.advance(Duration::from_secs(25));
    let rule = "a TTL of 60 s has 35 s left after 25 s on ctx.steady(), although ctx.now() has jumped";
    let answer = request(&mut node, 0, Question::Fetch(Id::new(410)));
    expect(rule, Some(Answer::Records(vec![lasting(410, 35)])), answer);
    let joined = Contact { id: Id::new(450), ..at(9) };
    let sent = node.receive(joined.node, Message::Notify { me: joined });
    let mut copies: Vec<Item> = batches(&sent).flat_map(|(_, items)| items.to_vec()).collect();
    copies.dedup();
    let rule = "a new neighbor gets only unexpired records, with the TTL that remains on ctx.steady()";
    expect_labeled(rule, "copies", vec![lasting(410, 35)], copies);
}

#[test]
fn part_a_records_of_a_crashed_predecessor_are_replicated_once() {
    let mut node = member_n5();
    keep(&mut node, records([250, 350]));
    let sent = node.receive(NodeId(3), Message::Notify { me: at(3) });
    let sent = reply(&mut node, &sent, 4, Answer::Outside);
    let rule =
        "after n4 dies, n5 owns key 350 and copies it to n6 and n7, and its new predecessor n3 needs key 250";
    expect_copies(rule, &[(3, vec![250]), (6, vec![350]), (7, vec![350])], &sent);
    let sent = node.receive(NodeId(3), Message::Notify { me: at(3) });
    expect_copies("each neighbor is sent its copies only once", &[], &sent);

    let mut node = member_n5();
    keep(&mut node, records([350, 500]));
    let sent = node.receive(NodeId(3), Message::Notify { me: at(3) });
    let sent = reply(&mut node, &sent, 4, Answer::Outside);
    let rule = "n6 and n7 get the keys that n5 owns, including its own ID, although n3 needs no copy";
    expect_copies(rule, &[(6, vec![350, 500]), (7, vec![350, 500])], &sent);

    let mut node = member(7, contacts(&[6, 7, 5]), without_timeouts(3));
    keep(&mut node, records([450, 550, 650]));
    let sent = node.receive(NodeId(6), Message::Notify { me: at(6) });
    let mut sent = reply(&mut node, &sent, 7, Answer::Outside);
    sent.retain(|sent| sent.to.0 == 6);
    let rule = "after n7 dies in a ring of three, n6 is both successor and predecessor, and needs every key";
    expect_copies(rule, &[(6, vec![450, 550, 650])], &sent);
}

#[test]
fn part_a_new_neighbor_gets_every_batch_of_copies() {
    let mut node = member_n5();
    keep(&mut node, records((301..=340).chain(401..=470)));
    let owned: Vec<u64> = (401..=470).collect();
    let sent = stabilize(&mut node, neighbors_reply(Some(at(5)), &[9, 10]));
    let rule = "n9 replaces n7 as a replica, so only n9 is sent the 70 records that n5 owns";
    expect_copies(rule, &[(9, owned.clone())], &sent);
    let largest = batches(&sent).map(|(_, items)| items.len()).max().unwrap_or_default();
    let got = format_args!("a request with {largest} records");
    expect_that("copies are sent in batches", "at most BATCH (32) records per request", largest <= 32, got);
    let sent = reply(&mut node, &sent, 9, Answer::Outside);
    expect_copies("copies that were not acknowledged are sent again", &[(9, owned.clone())], &sent);
    let sent = stabilize(&mut node, neighbors_reply(Some(at(5)), &[7, 8]));
    expect_copies("n7 becomes a neighbor again, and counts as new", &[(7, owned.clone())], &sent);
    let restarted = Answer::Neighbours { predecessor: Some(at(5)), successors: vec![running(7), at(8)] };
    let sent = stabilize(&mut node, restarted);
    expect_copies("a new incarnation of n7 has lost its records, and counts as new", &[(7, owned)], &sent);

    let joined = Contact { id: Id::new(450), ..at(11) };
    let mut sent = node.receive(joined.node, Message::Notify { me: joined });
    sent.retain(|sent| sent.to == joined.node);
    let rule = "a new predecessor at ID 450 is sent all 90 records that n5 does not own";
    expect_copies(rule, &[(11, (301..=340).chain(401..=450).collect())], &sent);
}

/// Lists the records that no output from index `since` on has found, each with the live nodes that store it.
fn describe_missing_records(sim: &Sim<Node>, since: usize) -> String {
    let is_found = |key: Id| {
        sim.outputs()[since..].iter().any(|timed| matches!(&timed.output, Output::Found { items, .. } if items.iter().any(|item| item.key == key)))
    };
    let lines = (0..RECORDS).map(|number| item(number).key).filter(|key| !is_found(*key)).map(|key| {
        let stores = |node: &NodeId| {
            sim.process(*node).is_some_and(|node| !node.records().of(key, sim.now()).is_empty())
        };
        let replicas = sim.nodes().filter(stores).map(|node| sim.name(node).to_string());
        format!("key {key} not found; live replicas: {}", list(replicas, "none"))
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Panics unless each of `items` is stored on the first L running nodes at or after its key.
fn expect_replicated(sim: &Sim<Node>, items: &[Item], settings: Settings) {
    if sim.violation().is_some() {
        return;
    }
    let mut ring: Vec<&Node> = sim.nodes().filter_map(|node| sim.process(node)).collect();
    for Item { key, name, .. } in items {
        ring.sort_by_key(|node| distance((*key).into(), node.id().into()));
        let lacks = |node: &&&Node| node.records().of(*key, sim.now()).iter().all(|item| item.name != *name);
        let lacking =
            ring[..settings.successors].iter().filter(lacks).map(|node| sim.name(node.contact().node));
        let rule = format!("within 4 periods of a crash, record `{name}` of key {key} has L replicas again");
        expect_labeled(rule, "replicas without a copy:", vec![], lacking.collect());
    }
}

#[test]
fn part_a_records_survive_crashes_of_all_but_one_keeper() {
    let settings = settings(3);
    Campaign::new(this_test!()).seeds(200).reaching(&[coverage_goal::OWNER_DEAD]).run(|trial| {
        let (cluster, program) = cluster(10, &[], settings);
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let mut sim = run(trial, &cluster, 10);
        sim.run_for(periods(2, settings));
        let mut items: Vec<Item> = (0..RECORDS).map(item).collect();
        if trial.seed.is_multiple_of(8) {
            // One key gets more records than fit in one batch of copies.
            items.extend((0..40).map(|name| Item { name: name.to_string(), ..item(0) }));
        }
        for (node, item) in (0..RECORDS).cycle().zip(&items) {
            sim.inject(program, NodeId(node), Message::Put(item.clone()));
        }
        let stored = |sim: &Sim<Node>| {
            sim.outputs().iter().filter(|timed| matches!(timed.output, Output::Stored { .. })).count()
        };
        sim.must_reach("every Put completes in a stable ring", periods(1, settings), |sim| {
            stored(sim) == items.len()
        });
        let mut victims: Vec<u32> = (0..10).collect();
        random.shuffle(&mut victims);
        // Crash two nodes at a time, twice. In between, the survivors must restore three replicas of each
        // record.
        for dead in victims.chunks(2).take(2) {
            for node in dead {
                sim.crash(NodeId(*node), DiskOutcome::Keep);
            }
            let asked = sim.nodes().find(|node| sim.process(*node).is_some()).unwrap_or(program);
            let before = sim.outputs().len();
            for number in 0..RECORDS {
                sim.inject(program, asked, Message::Get(item(number).key));
            }
            let found = |sim: &Sim<Node>| {
                let timed = sim.outputs()[before..].iter().filter(|timed| has_found(&timed.output));
                timed.count() == RECORDS as usize
            };
            let rule = "each record is found after all but one of its replicas have crashed";
            must_converge(&mut sim, rule, periods(1, settings), found, |sim| {
                let expected = format!("{} finds all {RECORDS} records", sim.name(asked));
                (expected, describe_missing_records(sim, before))
            });
            sim.run_for(periods(4, settings));
            expect_replicated(&sim, &items, settings);
        }
        sim
    });
}

#[test]
fn part_a_lookup_among_1000_nodes_averages_at_most_5_5_hops() {
    const NODES: u32 = 1_000;
    let settings = Settings { period: Duration::from_secs(1), ..Settings::default() };
    let mut sim = Sim::new(1, &pubsub::chord::hops::ring(NODES, settings)).with_event_limit(20 * MAX_EVENTS);
    // Let the finger tables fill. Each maintenance period adds one finger per node.
    sim.run_for(settings.period * 12);
    let hops = pubsub::chord::hops::measure(&mut sim, NODES, NODES);
    if let Some(violation) = sim.violation() {
        panic!("{violation}");
    }
    let rule = "fingers halve the distance at each hop, so every lookup completes within 1 s";
    expect_labeled(rule, "completed lookups:", NODES as usize, hops.len());
    let tenths = 10 * hops.iter().sum::<u32>() / NODES;
    expect_that(
        "fingers halve the distance at each hop",
        "a mean of at most 5.5 hops",
        tenths <= 55,
        format_args!("a mean of {}.{} hops", tenths / 10, tenths % 10),
    );
}

/// Simulates a ring that nodes join, while nodes crash and restart. Fewer crash at a time than a successor
/// list holds.
fn storm(trial: &Trial) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let length = 2 + random.below(2) as usize;
    let settings = settings(length);
    let max_down = length as u64;
    let founders = length as u32 + 1 + random.below(4) as u32;
    let recovery = periods(length as u32 + 1, settings);
    let later: Vec<Duration> =
        (0..random.below(4)).map(|_| random.duration(recovery / 2..recovery * 4)).collect();
    let (cluster, program) = cluster(founders, &later, settings);
    let mut plan = Plan::new();
    let mut now = recovery / 2;
    for _ in 0..1 + random.below(3) {
        let mut victims: Vec<u32> = (0..founders + later.len() as u32).collect();
        random.shuffle(&mut victims);
        let down = random.duration(settings.period / 20..settings.period * 3);
        for node in victims.iter().take(random.below(max_down) as usize) {
            let crash = Fault::Crash { node: format!("n{node}").into(), disk: DiskOutcome::Wipe };
            plan = plan.during(now + random.duration(Duration::ZERO..settings.period), down, crash);
        }
        now += settings.period + down + recovery;
    }
    // The wall clock of one node jumps by more than the records' TTL.
    let node = format!("n{}", trial.seed % u64::from(founders)).into();
    plan = plan.at(recovery, Fault::Clock { node, ahead_us: 7_200_000_000, drift_ppm: 0 });
    let mut sim = run(trial, &cluster, founders as usize)
        .with_plan(&plan)
        .described(format!("L = {length}, {founders} initial members"));
    sim.run_for(recovery / 2);
    for number in 0..RECORDS {
        sim.inject(program, NodeId(number % founders), Message::Put(item(number)));
    }
    let end = Time::ZERO + now.max(later.iter().max().copied().unwrap_or_default());
    while sim.now() < end && sim.violation().is_none() {
        sim.run_for(random.duration(Duration::ZERO..settings.period));
        let key = item(random.below(RECORDS.into()) as u32).key;
        sim.inject(program, NodeId(random.below(founders.into()) as u32), Message::Get(key));
    }
    // Nodes that join the same gap of the ring at once are linked in one per period.
    rules::must_stabilize(&mut sim, STABILIZED, recovery + settings.period * later.len() as u32);
    sim
}

#[test]
fn part_a_any_storm_leaves_one_ring() {
    let coverage_goals =
        [coverage_goal::DEAD_SUCCESSOR, coverage_goal::BESIDE_THE_DEAD, coverage_goal::RETURNED];
    Campaign::new(this_test!()).seeds(1_000).reaching(&coverage_goals).firing(&["crash", "clock"]).run(storm);
}

/// Simulates a ring of six nodes that a partition splits in two, for so long that each side forms its own ring.
fn partition_storm(trial: &Trial) -> Sim<Node> {
    const FOUNDERS: u32 = 6;
    // Nodes look for a second ring at random initial members, so the limit is far above the usual time.
    const MERGE_PERIODS: u32 = 500;
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let settings = settings(3);
    let (cluster, _) = cluster(FOUNDERS, &[], settings);

    let mut nodes: Vec<Name> = (0..FOUNDERS).map(|node| format!("n{node}").into()).collect();
    random.shuffle(&mut nodes);
    let smaller_side = 1 + random.below(u64::from(FOUNDERS / 2)) as usize;
    let sides = vec![nodes[..smaller_side].to_vec(), nodes[smaller_side..].to_vec()];
    let start = random.duration(settings.period * 2..settings.period * 10);
    let length = random.duration(settings.period * 15..settings.period * 25);
    let plan = Plan::new().during(start, length, Fault::Partition { sides });

    let mut sim = run(trial, &cluster, FOUNDERS as usize).with_plan(&plan);
    sim.run_for(start + length);

    let rule = format!("within {MERGE_PERIODS} periods after a partition ends, its rings merge into one");
    rules::must_stabilize(&mut sim, &rule, periods(MERGE_PERIODS, settings));
    sim
}

#[test]
fn part_a_rings_merge_after_a_partition() {
    Campaign::new(this_test!()).seeds(100).firing(&["partition"]).run(partition_storm);
}
