//! Part C: the iterative lookup. The tests supply the replies themselves, without a simulated network.

mod lookup_model;
mod network;

use kademlia::lookup::{Candidate, Lookup, Standing};
use kademlia::table::Table;
use kademlia::{Contact, Id, Message};
use lookup_model::Model;
use network::{
    HOUR, contact, expect_contacts, expect_labeled, expect_step, generator, id, introduce, k_closest,
    node_of, peer, random_contacts, replies, settings,
};
use simnet::rule::expect_that;
use simnet::{NodeId, Random, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Returns a contact whose id starts with the byte `distance`. That byte gives its distance from the id 0,
/// which is the usual target in these tests.
fn near(distance: u8) -> Contact {
    contact(distance.into(), id(&[distance]))
}

#[track_caller]
fn expect_queries(rule: &str, expected: &[Contact], lookup: &mut Lookup) {
    expect_contacts(rule, "to_ask()", expected, &lookup.to_ask());
}

#[track_caller]
fn expect_over(rule: &str, expected: bool, lookup: &Lookup) {
    expect_labeled(rule, "is_over()", expected, lookup.is_over());
}

/// A lookup starts with 4 candidates and room for 2 queries. Queries are then answered, time out or become slow.
#[test]
fn part_c_lookup_keeps_alpha_queries_to_the_closest_in_flight() {
    let k = 5;
    let alpha = 2;
    let mut lookup = Lookup::new(Id::default(), k, alpha, vec![near(40), near(10), near(30), near(20)]);

    expect_queries(
        "a lookup starts by querying the alpha closest candidates",
        &[near(10), near(20)],
        &mut lookup,
    );
    expect_queries("at most alpha queries are in flight", &[], &mut lookup);

    // 20 replies with two closer nodes, while the query to 10 is still in flight.
    lookup.answered(near(20).id, vec![near(5), near(15)]);
    expect_queries("each reply frees a slot for the closest unqueried candidate", &[near(5)], &mut lookup);

    // The query to 10 times out.
    lookup.failed(near(10).id);
    expect_queries("a timeout frees a slot for the closest unqueried candidate", &[near(15)], &mut lookup);

    // `passed_over` reports that 5 is slow: half of its timeout has passed without a reply.
    lookup.passed_over(near(5).id);
    expect_queries("a slow candidate frees its slot, and is not queried again", &[near(30)], &mut lookup);

    // The initial candidates are at hop 1. 20 has returned 5 and 15, which are at hop 2. Now 15 returns 1,
    // which is at hop 3, and 40, which is already known and stays at hop 1.
    lookup.answered(near(15).id, vec![near(1), near(40)]);
    let hops: Vec<(u8, u8)> =
        lookup.candidates().map(|candidate| (candidate.contact.id.0[0], candidate.hop)).collect();
    expect_labeled(
        "a new candidate is one hop beyond the candidate that returned it",
        "candidates (first byte, hop)",
        vec![(1, 3), (5, 2), (10, 1), (15, 2), (20, 1), (30, 1), (40, 1)],
        hops,
    );

    // 99 was never a candidate.
    let before = lookup.clone();
    lookup.answered(near(99).id, vec![near(2)]);
    expect_labeled("a reply from a node that is not a candidate changes nothing", "lookup", &before, &lookup);
    lookup.failed(near(99).id);
    let rule = "the failure of a node that is not a candidate changes nothing";
    expect_labeled(rule, "lookup", &before, &lookup);

    check_repeated_contacts();
}

/// One reply names the new node 5 twice, and a later one names the id of 20 with another address.
fn check_repeated_contacts() {
    let k = 5;
    let alpha = 2;
    let mut lookup = Lookup::new(Id::default(), k, alpha, vec![near(10), near(20)]);
    lookup.to_ask(); // Queries 10 and 20.

    lookup.answered(near(10).id, vec![near(5), near(30), near(5)]);
    let expected = [near(5), near(10), near(20), near(30)];
    let rule = "a contact that one reply names twice is one candidate";
    expect_contacts(rule, "candidates()", &expected, &contacts(&lookup));

    lookup.to_ask(); // Queries 5.
    lookup.answered(near(5).id, vec![contact(99, near(20).id)]);
    let rule = "a candidate keeps the address at which it was first learned";
    expect_contacts(rule, "candidates()", &expected, &contacts(&lookup));
}

fn contacts(lookup: &Lookup) -> Vec<Contact> {
    lookup.candidates().map(|candidate| candidate.contact).collect()
}

/// A lookup starts with the candidates 10, 20, …, 80, and receives alpha replies in a row that make no progress,
/// because they contain no node that is closer than all known ones.
#[test]
fn part_c_lookup_queries_all_k_closest_when_it_makes_no_progress() {
    let k = 8;
    let alpha = 2;
    let known = (1..=8).map(|distance| near(distance * 10)).collect();
    let mut lookup = Lookup::new(Id::default(), k, alpha, known);
    lookup.to_ask(); // Queries 10 and 20.

    // This is the first reply without progress.
    lookup.answered(near(10).id, vec![near(90)]);
    expect_queries(
        "after fewer than alpha replies without progress, the limit is still alpha",
        &[near(30)],
        &mut lookup,
    );

    // This is the second one. The query to 30 is still in flight.
    lookup.answered(near(20).id, vec![]);
    let rest = [near(40), near(50), near(60), near(70), near(80)];
    expect_queries(
        "after alpha replies without progress, the rest of the k closest are queried",
        &rest,
        &mut lookup,
    );
    expect_over("a round without progress does not end a lookup", false, &lookup);

    // This reply is progress. The 5 queries to 40, …, 80 are still in flight, so there is no room for another.
    lookup.answered(near(30).id, vec![near(1), near(2), near(3)]);
    expect_queries("progress restores the limit of alpha queries in flight", &[], &mut lookup);

    // The closest candidate, 10, fails. Two replies then contain the new nodes 15 and 12. Neither is closer
    // than the failed 10, so neither reply is progress, and the limit rises from alpha to k. The k closest
    // that have not failed are 12, 15, 20, 30 and 40. Because 20 and 30 have replied, the other three are
    // queried at once.
    let k = 5;
    let known = (1..=8).map(|distance| near(distance * 10)).collect();
    let mut lookup = Lookup::new(Id::default(), k, alpha, known);
    lookup.to_ask(); // Queries 10 and 20.
    lookup.failed(near(10).id);
    lookup.to_ask(); // Queries 30.

    lookup.answered(near(20).id, vec![near(15)]);
    lookup.answered(near(30).id, vec![near(12), near(10)]);
    expect_queries(
        "only a node closer than every candidate, including failed ones, is progress; only the k closest are queried",
        &[near(12), near(15), near(40)],
        &mut lookup,
    );

    check_progress_is_measured_by_distance();
}

/// Looks up the id ff00…, so that the order of the ids is the reverse of the order of their distances.
fn check_progress_is_measured_by_distance() {
    let k = 8;
    let alpha = 2;
    let at_distance = |distance: u8| contact(distance.into(), id(&[!distance]));
    let known = (1..=8).map(|distance| at_distance(distance * 10)).collect();
    let mut lookup = Lookup::new(id(&[0xff]), k, alpha, known);
    lookup.to_ask(); // Queries 10 and 20.
    lookup.answered(at_distance(10).id, vec![]);
    lookup.to_ask(); // Queries 30.

    // Only the middle contact of this reply is progress. The query to 30 is still in flight.
    lookup.answered(at_distance(20).id, vec![at_distance(90), at_distance(5), at_distance(95)]);
    let rule = "a reply is progress if any one of its contacts is closer to the target than every candidate";
    expect_queries(rule, &[at_distance(5)], &mut lookup);

    // This is the first reply without progress since then.
    lookup.answered(at_distance(5).id, vec![at_distance(100)]);
    expect_queries("progress resets the count of replies without progress", &[at_distance(40)], &mut lookup);

    // This is the second one. The k closest are now 5, 10, 20, …, 70, so 80 is not queried.
    lookup.answered(at_distance(30).id, vec![at_distance(110)]);
    let rule = "contacts that are farther from the target are no progress, whatever their ids";
    expect_queries(rule, &[50, 60, 70].map(at_distance), &mut lookup);
}

/// Two of the 3 closest candidates reply. The third becomes slow and then fails, so the fourth takes its place.
#[test]
fn part_c_lookup_ends_when_the_k_nearest_have_answered() {
    let k = 3;
    let alpha = 3;
    let mut lookup = Lookup::new(Id::default(), k, alpha, vec![near(10), near(20), near(30), near(40)]);
    lookup.to_ask(); // Queries 10, 20 and 30.

    lookup.answered(near(10).id, vec![]);
    lookup.answered(near(20).id, vec![]);
    expect_over("a lookup waits for all of the k closest candidates", false, &lookup);

    // The query to 30 is unanswered after half of its timeout (`passed_over`), and then times out.
    lookup.passed_over(near(30).id);
    expect_over("a lookup waits for a slow candidate, which may still reply", false, &lookup);
    lookup.failed(near(30).id);
    expect_over("the next candidate replaces a failed one among the k closest", false, &lookup);
    expect_queries("the candidate that replaces a failed one is queried", &[near(40)], &mut lookup);

    // 40 returns the failed 30, the known 10, and 50, which is not among the k closest.
    lookup.answered(near(40).id, vec![near(30), near(10), near(50)]);
    expect_queries("a failed candidate is not queried again when a reply contains it", &[], &mut lookup);
    expect_over("a lookup ends when the k closest live candidates have replied", true, &lookup);
    let rule = "the result is the k closest candidates that have replied";
    expect_contacts(rule, "found()", &[near(10), near(20), near(40)], &lookup.found());

    // 20 never replies, but the closer 5 displaces it from the k closest. 5 is slow at first, and its late
    // reply still counts.
    let k = 2;
    let alpha = 2;
    let mut lookup = Lookup::new(Id::default(), k, alpha, vec![near(10), near(20)]);
    lookup.to_ask(); // Queries 10 and 20.
    lookup.answered(near(10).id, vec![near(5)]);
    lookup.to_ask(); // Queries 5.
    lookup.passed_over(near(5).id);
    lookup.answered(near(5).id, vec![]);
    expect_over("a lookup does not wait for a query that is no longer among the k closest", true, &lookup);

    // One lookup has no candidate at all, and the only candidate of another fails.
    let k = 3;
    let alpha = 3;
    expect_over(
        "a lookup without candidates is complete",
        true,
        &Lookup::new(Id::default(), k, alpha, vec![]),
    );
    let mut lookup = Lookup::new(Id::default(), k, alpha, vec![near(10)]);
    lookup.to_ask();
    lookup.failed(near(10).id);
    expect_over("a lookup whose candidates have all failed is complete", true, &lookup);
}

/// Formats candidates, as in `candidates = [n3 Asked at hop 2]`.
fn describe_candidates<'a>(candidates: impl Iterator<Item = &'a Candidate>) -> String {
    let mut described = Vec::new();
    for Candidate { contact, standing, hop } in candidates {
        described.push(format!("{} {standing:?} at hop {hop}", contact.address));
    }
    format!("candidates = [{}]", described.join(", "))
}

/// Formats the addresses of contacts, as in `[n3, n7]`.
fn addresses(contacts: &[Contact]) -> String {
    let addresses: Vec<String> = contacts.iter().map(|contact| contact.address.to_string()).collect();
    format!("[{}]", addresses.join(", "))
}

/// Returns 0 to `k` random elements of `nodes`, in their original order.
fn sample(random: &mut Random, nodes: &[Contact], k: usize) -> Vec<Contact> {
    let mut sample = nodes.to_vec();
    random.shuffle(&mut sample);
    sample.truncate(random.between(0..k as u64 + 1) as usize);
    sample.sort_by_key(|contact| contact.address);
    sample
}

#[test]
fn part_c_lookup_agrees_with_a_model() {
    // Queries are answered, become slow and time out in random order.
    let target = Id::of("target");
    for seed in 0..150 {
        let mut random = generator(seed);
        let k = random.between(1..8) as usize;
        let alpha = k.min(random.between(1..4) as usize);
        // The nodes differ from the target only in its first byte, or only in its last.
        let byte: usize = *random.pick(&[0, 19]);
        let mut nodes = Vec::new();
        for distance in 0..40_u8 {
            let mut id = target;
            id.0[byte] ^= distance;
            nodes.push(contact(distance.into(), id));
        }

        // The initiator knows only nodes of the farther half.
        let known = sample(&mut random, &nodes[nodes.len() / 2..], k);
        let mut model = Model { k, alpha, candidates: BTreeMap::new(), without_progress: 0 };
        model.add(&known, 1);
        let mut lookup = Lookup::new(target, k, alpha, known);

        check_queries(&mut lookup, &mut model);
        while !model.awaited().is_empty() {
            check_random_event(&mut lookup, &mut model, &nodes, &mut random);
            check_queries(&mut lookup, &mut model);
        }
    }
}

/// Compares `to_ask`, `is_over` and `found` with the model.
fn check_queries(lookup: &mut Lookup, model: &mut Model) {
    let before = model.describe();
    let rule = "the closest unqueried candidates are queried, up to the limit of properties 4 to 6";
    expect_step(rule, &before, "to_ask()", &addresses(&model.query()), &addresses(&lookup.to_ask()));
    let rule = "candidates() has every candidate in its current state, closest first";
    let expected = describe_candidates(model.candidates.values());
    expect_step(rule, &before, "to_ask()", &expected, &describe_candidates(lookup.candidates()));

    let rule = "a lookup is complete exactly when the k closest candidates that have not failed have replied";
    let is_over = model.awaited().is_empty();
    expect_step(rule, &model.describe(), "is_over()", &is_over.to_string(), &lookup.is_over().to_string());

    let rule = "at any time, the result is the k closest of the candidates that have replied";
    let replied = model.in_states(&[Standing::Answered]);
    let expected: Vec<Contact> = replied.iter().take(model.k).map(|candidate| candidate.contact).collect();
    expect_step(rule, &model.describe(), "found()", &addresses(&expected), &addresses(&lookup.found()));
}

/// Lets one pending query be answered with some of `nodes`, become slow, or time out.
fn check_random_event(lookup: &mut Lookup, model: &mut Model, nodes: &[Contact], random: &mut Random) {
    let pending = model.in_states(&[Standing::Asked, Standing::Slow]);
    let candidate = random.pick(&pending);
    let contact = candidate.contact;
    let has_replied = random.between(0..5) < 3;

    if has_replied {
        let mut found = sample(random, nodes, model.k);
        found.retain(|other| *other != contact);
        let before = model.describe();
        let call = format!("answered({}, {})", contact.address, addresses(&found));
        model.reply(candidate, &found);
        lookup.answered(contact.id, found);

        let rule = "after a reply, its sender is Answered, its new contacts are one hop beyond it, and the rest is unchanged";
        let expected = describe_candidates(model.candidates.values());
        expect_step(rule, &before, &call, &expected, &describe_candidates(lookup.candidates()));
    } else if candidate.standing == Standing::Asked {
        model.set(contact, Standing::Slow);
        model.without_progress += 1;
        lookup.passed_over(contact.id);
    } else {
        model.set(contact, Standing::Failed);
        lookup.failed(contact.id);
    }
}

/// Runs a lookup of `target` from the node `from`, in which queries to the nodes in `dead` time out. Returns
/// the result and the number of queries.
fn run_lookup(
    tables: &BTreeMap<Id, Table>,
    dead: &BTreeSet<Id>,
    from: Id,
    target: Id,
    k: usize,
) -> (Vec<Contact>, usize) {
    let mut lookup = Lookup::new(target, k, 3, tables[&from].closest(target, from));
    let mut in_flight = VecDeque::new();
    let mut queries = 0;
    while !lookup.is_over() {
        in_flight.extend(lookup.to_ask());
        let Some(next) = in_flight.pop_front() else { break };
        queries += 1;
        assert!(
            queries < 1_000,
            "rule broken: a lookup terminates\n  expected: a few dozen queries\n  got: 1000 queries"
        );
        if dead.contains(&next.id) {
            lookup.failed(next.id);
        } else {
            let mut found = tables[&next.id].closest(target, from);
            found.retain(|contact| contact.id != from);
            lookup.answered(next.id, found);
        }
    }
    let rule = format!("the lookup of {target:.8} ends when it has no query in flight and none to send");
    expect_over(&rule, true, &lookup);
    (lookup.found(), queries)
}

/// Builds the routing table that each node has after it has seen every other node.
fn tables(all: &[Contact], k: usize) -> BTreeMap<Id, Table> {
    let table = |me: Id| {
        let mut table = Table::new(me, k, HOUR);
        for contact in all.iter() {
            let _ = table.heard(*contact, Time::ZERO);
        }
        table
    };
    all.iter().map(|contact| (contact.id, table(contact.id))).collect()
}

#[test]
fn part_c_lookup_finds_the_k_nearest_of_a_thousand_nodes() {
    let all = random_contacts(1_000);
    let tables = tables(&all, 8);
    for (number, from) in all.iter().step_by(5).enumerate() {
        let target = Id::of(format!("key {number}"));
        let others: Vec<Contact> = all.iter().filter(|other| other.id != from.id).copied().collect();
        let (found, queries) = run_lookup(&tables, &BTreeSet::new(), from.id, target, 8);
        expect_contacts(
            "a lookup finds exactly the k closest nodes",
            "found()",
            &k_closest(&others, target, 8),
            &found,
        );
        let rule = "a lookup queries only a few of the 1,000 nodes";
        expect_that(rule, "at most 40 queries", queries <= 40, format_args!("{queries} queries"));
    }
}

/// A third of 1,000 nodes are dead but still in the routing tables, and 167 live nodes each look up a key.
#[test]
fn part_c_lookup_finds_the_closest_live_nodes_despite_dead_ones() {
    let k = 8;
    let all = random_contacts(1_000);
    let tables = tables(&all, k);
    // The nodes 1, 4, 7, … are dead. The initiators are the 167 nodes 0, 6, 12, …, so none of them is dead.
    let dead: BTreeSet<Id> = all.iter().skip(1).step_by(3).map(|contact| contact.id).collect();

    // Dead contacts take up about a third of each reply, so a lookup may not learn of all k closest live nodes.
    // It counts as exact if it finds the closest k / 2.
    let mut exact = 0;
    for (number, from) in all.iter().step_by(6).enumerate() {
        let target = Id::of(format!("key {number}"));
        let alive: Vec<Contact> =
            all.iter().filter(|other| other.id != from.id && !dead.contains(&other.id)).copied().collect();

        let (found, _) = run_lookup(&tables, &dead, from.id, target, k);

        let dead_found: Vec<Contact> =
            found.iter().filter(|contact| dead.contains(&contact.id)).copied().collect();
        expect_contacts("a lookup's result contains no dead node", "dead nodes in found()", &[], &dead_found);
        exact += usize::from(found.starts_with(&k_closest(&alive, target, k / 2)));
    }

    // A few lookups may miss even those, if the replies happen to contain many dead contacts.
    expect_that(
        "with 1/3 of the nodes dead, lookups find the 4 closest live nodes",
        "in at least 160 of 167 lookups",
        exact >= 160,
        format_args!("in {exact} of 167 lookups"),
    );
}

/// A node with k = 3 and no bootstrap nodes receives `FindNode` requests.
#[test]
fn part_c_find_node_returns_k_closest_without_the_requester() {
    let (mut solo, _) = peer(&[], settings());
    let known = [near(10), near(20), near(30), near(40)];
    for contact in known.iter() {
        introduce(&mut solo, *contact);
    }
    let rpc = Id::of("question");

    // The requester is node 10, which is `known[0]`, so the reply has the 3 contacts of `known[1..]`. The
    // first target is next to the requester, and the second is far from it.
    for target in [id(&[11]), id(&[41])] {
        let sent = solo.receive(NodeId(10), Message::FindNode { rpc, me: near(10).id, target });
        let others = k_closest(&known[1..], target, 3);
        expect_labeled(
            "FindNode is answered with the k closest contacts, without the requester",
            "replies (receiver, message)",
            vec![(NodeId(10), Message::Nodes { rpc, nodes: others })],
            replies(sent),
        );
    }

    // The node knows 0 to 4 others. The requester is a new node or a client, and the target is the id of the
    // requester, of the responder, or of a contact.
    for count in 0..=known.len() {
        for requester in [near(25), contact(99, Id::CLIENT)] {
            for target in [requester.id, Id::default(), near(20).id] {
                let (mut solo, _) = peer(&[], settings());
                for contact in &known[..count] {
                    introduce(&mut solo, *contact);
                }

                let sent =
                    solo.receive(node_of(requester), Message::FindNode { rpc, me: requester.id, target });

                let nodes = k_closest(&known[..count], target, settings().k);
                expect_labeled(
                    "every FindNode is answered with up to k contacts, even with none, whatever its sender and target",
                    &format!("replies to {:.4} about {target:.4} (receiver, message)", requester.id),
                    vec![(node_of(requester), Message::Nodes { rpc, nodes })],
                    replies(sent),
                );
            }
        }
    }
}
