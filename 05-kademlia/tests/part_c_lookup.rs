//! Part C: the lookup. The test is the network.

mod network;

use kademlia::lookup::Lookup;
use kademlia::table::Table;
use kademlia::{Contact, Id, Message};
use network::{HOUR, contact, crowd, id, introduce, nearest, peer, settings};
use simnet::rule::{expect, expect_that};
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A contact at this distance from the target 0.
fn near(distance: u8) -> Contact {
    contact(distance.into(), id(&[distance]))
}

#[test]
fn part_c_lookup_asks_the_nearest_first_and_keeps_alpha_under_way() {
    let mut lookup = Lookup::new(Id::default(), 5, 2, vec![near(40), near(10), near(30), near(20)]);
    expect("alpha requests begin, to the nearest", vec![near(10), near(20)], lookup.to_ask());
    expect("no more until an answer comes", vec![], lookup.to_ask());
    lookup.answered(near(20).id, vec![near(5), near(15)]);
    expect("the first answer frees a place, for the nearest by then", vec![near(5)], lookup.to_ask());
    lookup.failed(near(10).id);
    expect("so does a node that is dead", vec![near(15)], lookup.to_ask());
}

#[test]
fn part_c_lookup_asks_the_rest_at_once_after_a_round_in_vain() {
    let known = (1..=8).map(|distance| near(distance * 10)).collect();
    let mut lookup = Lookup::new(Id::default(), 8, 2, known);
    lookup.to_ask();
    lookup.answered(near(10).id, vec![near(90)]);
    expect("one answer in vain is no round", vec![near(30)], lookup.to_ask());
    lookup.answered(near(20).id, vec![]);
    let rest = vec![near(40), near(50), near(60), near(70), near(80)];
    expect("alpha answers without a nearer node: the rest of the k nearest is asked", rest, lookup.to_ask());
    expect(
        "a lookup ends when the k nearest have answered, not with a round in vain",
        false,
        lookup.is_over(),
    );
}

#[test]
fn part_c_lookup_ends_when_the_k_nearest_have_answered() {
    let mut lookup = Lookup::new(Id::default(), 3, 3, vec![near(10), near(20), near(30), near(40)]);
    lookup.to_ask();
    lookup.answered(near(10).id, vec![]);
    lookup.answered(near(20).id, vec![]);
    expect("a lookup waits for the third of the three nearest", false, lookup.is_over());
    lookup.passed_over(near(30).id);
    expect("also when that takes long: it may still answer", false, lookup.is_over());
    lookup.failed(near(30).id);
    expect("a dead node is replaced by the next", false, lookup.is_over());
    expect("which is asked", vec![near(40)], lookup.to_ask());
    lookup.answered(near(40).id, vec![near(30), near(10), near(50)]);
    expect("a dead node that is named again stays dead", vec![], lookup.to_ask());
    expect("the lookup is over when the three nearest that live have answered", true, lookup.is_over());
    expect("it has found those", vec![near(10), near(20), near(40)], lookup.found());
}

/// Looks for `target` from the node `from` of a network in which the nodes of `dead` are silent. Returns what is found, and how many were asked.
fn look(
    tables: &BTreeMap<Id, Table>,
    dead: &BTreeSet<Id>,
    from: Id,
    target: Id,
    k: usize,
) -> (Vec<Contact>, usize) {
    let mut lookup = Lookup::new(target, k, 3, tables[&from].closest(target, from));
    let mut under_way = VecDeque::new();
    let mut asked = 0;
    while !lookup.is_over() {
        under_way.extend(lookup.to_ask());
        let Some(next) = under_way.pop_front() else { break };
        asked += 1;
        assert!(
            asked < 1_000,
            "rule broken: a lookup ends\n  expected: some dozens of requests\n  got: 1000"
        );
        if dead.contains(&next.id) {
            lookup.failed(next.id);
        } else {
            let mut found = tables[&next.id].closest(target, from);
            found.retain(|contact| contact.id != from);
            lookup.answered(next.id, found);
        }
    }
    expect_that("a lookup with nobody left to ask is over", "is_over()", lookup.is_over(), target);
    (lookup.found(), asked)
}

/// Full tables for so many nodes.
fn tables(all: &[Contact], k: usize) -> BTreeMap<Id, Table> {
    let table = |me: Id| {
        let mut table = Table::new(me, k, HOUR);
        all.iter().for_each(|contact| _ = table.heard(*contact, Time::ZERO));
        table
    };
    all.iter().map(|contact| (contact.id, table(contact.id))).collect()
}

#[test]
fn part_c_lookup_finds_the_k_nearest_of_a_thousand_nodes() {
    let all = crowd(1_000);
    let tables = tables(&all, 8);
    for (number, from) in all.iter().step_by(5).enumerate() {
        let target = Id::of(format!("key {number}"));
        let others: Vec<Contact> = all.iter().filter(|other| other.id != from.id).copied().collect();
        let (found, asked) = look(&tables, &BTreeSet::new(), from.id, target, 8);
        expect("a lookup finds exactly the k nearest nodes", nearest(&others, target, 8), found);
        expect_that("it asks few of a thousand", "40 at most", asked <= 40, asked);
    }
}

#[test]
fn part_c_lookup_finds_its_way_past_dead_nodes() {
    let all = crowd(1_000);
    let tables = tables(&all, 8);
    let dead: BTreeSet<Id> = all.iter().skip(1).step_by(3).map(|contact| contact.id).collect();
    let mut exact = 0;
    for (number, from) in all.iter().step_by(6).enumerate() {
        let target = Id::of(format!("key {number}"));
        let alive: Vec<Contact> =
            all.iter().filter(|other| other.id != from.id && !dead.contains(&other.id)).copied().collect();
        let (found, _) = look(&tables, &dead, from.id, target, 8);
        let buried = found.iter().find(|contact| dead.contains(&contact.id));
        expect("a lookup finds no dead node", None, buried);
        exact += usize::from(found[..4] == nearest(&alive, target, 8)[..4]);
    }
    expect_that(
        "a third of all nodes is dead: the nearest that live are found",
        "in 160 of 167 lookups",
        exact >= 160,
        exact,
    );
}

#[test]
fn part_c_node_names_its_contacts_but_not_the_asker() {
    let (mut solo, _) = peer(&[], settings());
    let known = [near(10), near(20), near(30), near(40)];
    known.iter().for_each(|contact| introduce(&mut solo, *contact));
    let (rpc, target) = (Id::of("question"), id(&[11]));
    let sent = solo.receive(NodeId(10), Message::FindNode { rpc, me: near(10).id, target });
    let answers: Vec<_> = sent.into_iter().map(|sent| (sent.to, sent.message)).collect();
    let others = nearest(&known[1..], target, 3);
    expect(
        "the k nearest contacts are named to the asker",
        vec![(NodeId(10), Message::Nodes { rpc, nodes: others })],
        answers,
    );
}
