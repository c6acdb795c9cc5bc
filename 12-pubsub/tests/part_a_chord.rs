//! Part A: the Chord ring. Small ids stand for places: the node `n7` stands at 700.

use pubsub::chord::lookup::Lookup;
use pubsub::chord::message::{Answer, Question, Route};
use pubsub::chord::rules::{self, Rules, situation};
use pubsub::chord::{Contact, Id, Item, Message, Node, Output, Settings, Timer};
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{
    Campaign, Cluster, DiskFate, Fault, NodeId, Plan, Random, RandomSource, Sim, Solo, Time, Trial, this_test,
};
use std::time::Duration;

/// The node `n7` of a run, for the number 7.
fn at(number: u32) -> Contact {
    Contact { id: Id::new(100 * u64::from(number)), node: NodeId(number), life: 0 }
}

fn contacts(numbers: &[u32]) -> Vec<Contact> {
    numbers.iter().map(|number| at(*number)).collect()
}

fn settings(successors: usize) -> Settings {
    Settings { successors, ..Settings::default() }
}

/// The node `n5` alone in a test that plays all others: it stands between `n4` and `n6`.
fn alone() -> Solo<Node> {
    Solo::start(NodeId(5), || Node::settled(at(5), at(4), contacts(&[6, 7, 8]), settings(3))).0
}

/// The readers and names of messages.
fn letters(sent: &[Sent<Message>]) -> Vec<(u32, &'static str)> {
    sent.iter().map(|sent| (sent.to.0, simnet::Message::name(&sent.message))).collect()
}

/// The number of the first request.
fn number(sent: &[Sent<Message>]) -> u64 {
    let numbers = sent.iter().find_map(|sent| match sent.message {
        Message::Request { number, .. } => Some(number),
        _ => None,
    });
    numbers.expect("rule broken: the node asks another one\n  expected: a request\n  got: none")
}

/// An answer to the first request.
fn answer(sent: &[Sent<Message>], me: Contact, answer: Answer) -> Message {
    Message::Answer { number: number(sent), me, answer }
}

/// Ids around zero, and opposite to it.
const IDS: [u64; 7] = [0, 1, 2, 1 << 47, (1 << 48) - 3, (1 << 48) - 2, (1 << 48) - 1];

/// How far it is from one id to another, counted upwards.
fn way(from: u64, to: u64) -> u64 {
    to.wrapping_sub(from) & ((1 << 48) - 1)
}

#[test]
fn part_a_intervals_pass_zero() {
    for after in IDS {
        for before in IDS.into_iter().filter(|before| *before != after) {
            for id in IDS {
                let expected = way(after, id) != 0 && way(after, id) < way(after, before);
                let got = Id::new(id).is_between(Id::new(after), Id::new(before));
                let rule = format!(
                    "{id} lies between {after} and {before}, going upwards and past the highest id to 0"
                );
                expect(rule, expected, got);
            }
        }
    }
}

#[test]
fn part_a_alone_everything_lies_between() {
    for me in IDS {
        for id in IDS {
            let got = Id::new(id).is_between(Id::new(me), Id::new(me));
            expect(
                format!("the way from {me} to itself leads around the ring: {id} lies on it"),
                id != me,
                got,
            );
            let owned = Id::new(id).belongs_to(Id::new(me), Id::new(me));
            expect(format!("a node alone, at {me}, owns the key {id}"), true, owned);
        }
    }
}

#[test]
fn part_a_key_equal_to_an_id_belongs_to_that_node() {
    let owned = |key: u64| Id::new(key).belongs_to(Id::new(600), Id::new(500));
    let got: Vec<u64> = [500, 501, 599, 600, 601].into_iter().filter(|key| owned(*key)).collect();
    expect(
        "keys after 500 and up to 600 belong to the node at 600, whose predecessor is at 500",
        vec![501, 599, 600],
        got,
    );
    let node = alone();
    let here = Route { nearer: vec![], keepers: contacts(&[6, 7, 8]) };
    expect(
        "n5 has the key 600 just after it: its successors keep it",
        here,
        node.process().route(Id::new(600)),
    );
    let nearer = Route { nearer: contacts(&[6]), keepers: contacts(&[7, 8]) };
    expect(
        "the key 601 lies behind n6: the way leads through it",
        nearer,
        node.process().route(Id::new(601)),
    );
}

#[test]
fn part_a_newcomer_copies_the_whole_list() {
    let (mut newcomer, sent) =
        Solo::start(NodeId(5), || Node::new(at(5), contacts(&[1, 2, 3, 4]), settings(3)));
    expect(
        "a newcomer asks the founders",
        vec![(1, "Ask"), (2, "Ask"), (3, "Ask"), (4, "Ask")],
        letters(&sent),
    );
    let neighbours = Answer::Neighbours { predecessor: Some(at(9)), successors: contacts(&[2, 3, 4]) };
    newcomer.receive(NodeId(1), answer(&sent, at(1), neighbours));
    let sent = loop {
        let (timer, sent) = newcomer.next_alarm().expect("a newcomer waits for something");
        if timer == Timer::Arrive {
            break sent;
        }
    };
    expect("and looks for its own place", vec![(1, "Find")], letters(&sent));
    let route = Route { nearer: vec![], keepers: contacts(&[6, 7, 8]) };
    newcomer.receive(NodeId(1), answer(&sent, at(1), Answer::Way(route)));
    let node = newcomer.process();
    expect(
        "a newcomer copies the whole list of the node before it",
        &contacts(&[6, 7, 8])[..],
        node.successors(),
    );
    expect("which is its predecessor", Some(at(1)), node.predecessor());
}

#[test]
fn part_a_dead_predecessor_is_replaced() {
    let mut node = alone();
    let sent = node.receive(NodeId(3), Message::Notify { me: at(3) });
    expect("n3 stands farther away than n4: n5 asks n4 whether it lives", vec![(4, "Ask")], letters(&sent));
    let neighbours = Answer::Neighbours { predecessor: None, successors: contacts(&[5]) };
    node.receive(NodeId(4), answer(&sent, at(4), neighbours));
    expect("a predecessor that lives stays", Some(at(4)), node.process().predecessor());
    node.receive(NodeId(3), Message::Notify { me: at(3) });
    while node.process().predecessor() == Some(at(4)) {
        let (timer, _) = node.next_alarm().expect("an alarm is set for each request");
        if matches!(timer, Timer::Answer(_)) {
            break;
        }
    }
    expect("a dead predecessor is replaced", Some(at(3)), node.process().predecessor());
}

#[test]
fn part_a_lookups_step_past_dead_fingers() {
    let mut node = alone();
    let mut sent = node.receive(NodeId(99), Message::Get(Id::new(2_000)));
    for expected in [8, 7, 6] {
        let rule = "a lookup asks the last node before the key, and when that is dead, the last one but that";
        expect(rule, vec![(expected, "Find")], letters(&sent));
        let asked = number(&sent);
        loop {
            let (timer, then) = node.next_alarm().expect("an alarm is set for each request");
            sent = then;
            if timer == Timer::Answer(asked) {
                break;
            }
        }
    }
}

#[test]
fn part_a_lookup_remembers_dead_nodes() {
    let through = |nearer: &[u32]| Route { nearer: contacts(nearer), keepers: Vec::new() };
    let mut lookup = Lookup::new(Id::new(2_000), at(5), through(&[7, 9]));
    lookup.is_dead(at(9));
    lookup.shown(at(7), through(&[8, 9]));
    expect("n7 names n9, which the lookup knows to be dead", Some(at(8)), lookup.next());
    expect("so the answer of n7 has a gap", (at(7), 1, true), (lookup.by, lookup.hops, lookup.has_gap));
    lookup.shown(at(8), through(&[]));
    expect("that of n8 has none", (at(8), 2, false), (lookup.by, lookup.hops, lookup.has_gap));
}

/// So many founders, `n0`, `n1`, …, then nodes that join after these times, and a program that asks them all.
fn cluster(founders: u32, later: &[Duration], settings: Settings) -> (Cluster<Node>, NodeId) {
    // The places are in no order, so newcomers stand between founders.
    let place = |number: u32| Contact { id: Id::of(&format!("n{number}")), node: NodeId(number), life: 0 };
    let all: Vec<Contact> = (0..founders).map(place).collect();
    let mut cluster = Cluster::new();
    let times = std::iter::repeat_n(&Duration::ZERO, founders as usize).chain(later);
    for (number, joins) in (0..).zip(times) {
        let founders = all.clone();
        let make = move || Node::new(place(number), founders.clone(), settings);
        cluster.joining(format!("n{number}"), *joins, make);
    }
    let program = cluster.outsider("program");
    (cluster, program)
}

fn nodes(sim: &Sim<Node>) -> impl Iterator<Item = &Node> {
    sim.nodes().filter_map(|node| sim.process(node))
}

fn is_whole(sim: &Sim<Node>) -> bool {
    nodes(sim).all(Node::is_member) && rules::is_whole(nodes(sim))
}

const WHOLE: &str = "after L + 1 periods of calm each node knows its neighbours";

/// The time after which each node has looked after its neighbours so many times.
fn periods(count: u32, settings: Settings) -> Duration {
    // Half a period for the answers of the last one.
    settings.period * count + settings.period / 2
}

fn run(trial: &Trial, cluster: &Cluster<Node>, founders: usize) -> Sim<Node> {
    trial.sim(cluster).with_monitor(Rules::new(founders))
}

#[test]
fn part_a_newcomer_is_soon_named_by_both_neighbours() {
    let settings = settings(3);
    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let (cluster, _) = cluster(4, &[Duration::from_secs(2)], settings);
        let mut sim = run(trial, &cluster, 4);
        sim.run_for(Duration::from_secs(2));
        let rule = "a newcomer is soon named by both neighbours";
        sim.must_reach(rule, periods(4, settings), is_whole);
        sim
    });
}

#[test]
fn part_a_dead_successor_is_replaced() {
    let settings = settings(2);
    Campaign::new(this_test!()).seeds(100).reaching(&[situation::DEAD_SUCCESSOR]).run(|trial| {
        let (cluster, _) = cluster(8, &[], settings);
        let mut sim = run(trial, &cluster, 8);
        sim.run_for(periods(3, settings));
        // One after the other, so each list has to be copied again and again.
        for dead in 0..5 {
            sim.crash(NodeId(dead), DiskFate::Keep);
            sim.must_reach(WHOLE, periods(3, settings), is_whole);
        }
        sim
    });
}

/// How many records are stored.
const RECORDS: u32 = 8;

/// A record with a key of its own.
fn item(number: u32) -> Item {
    let key = Id::of(&format!("topic {number}"));
    let lives = Duration::from_secs(3600);
    Item { key, name: "n".to_string(), version: 1, value: format!("value {number}"), lives }
}

/// Whether this output has a record.
fn has_found(output: &Output) -> bool {
    matches!(output, Output::Found { items, .. } if !items.is_empty())
}

#[test]
fn part_a_newest_record_of_a_node_is_kept() {
    let mut keeper = alone();
    let newer = Item { version: 2, value: "newer".to_string(), ..item(1) };
    for item in [newer.clone(), item(1), newer] {
        keeper.receive(NodeId(4), keep(vec![item]));
        let key = self::item(1).key;
        let kept = keeper.process().records().of(key, Time::ZERO);
        let values: Vec<&str> = kept.iter().map(|item| &item.value[..]).collect();
        expect("an older copy that comes late takes no newer record's place", vec!["newer"], values);
    }
}

fn keep(items: Vec<Item>) -> Message {
    Message::Request { number: 1, life: 0, question: Question::Keep(items) }
}

#[test]
fn part_a_copy_lives_no_longer_than_its_record() {
    let mut keeper = alone();
    keeper.receive(NodeId(4), keep(vec![item(1)]));
    let at = |seconds| keeper.process().records().of(item(1).key, Time::ZERO + Duration::from_secs(seconds));
    let rest = Item { lives: Duration::from_secs(1), ..item(1) };
    expect("of its hour, a record has one second left", vec![rest], at(3_599));
    expect("then its life is over", vec![], at(3_600));
}

#[test]
fn part_a_heir_of_a_dead_node_gives_copies_once() {
    let copies = |sent: &[Sent<Message>]| -> Vec<(u32, u64)> {
        let of = |sent: &Sent<Message>| match &sent.message {
            Message::Request { question: Question::Keep(items), .. } => {
                items.iter().map(|item| (sent.to.0, item.key.into())).collect()
            }
            _ => Vec::new(),
        };
        let mut copies: Vec<(u32, u64)> = sent.iter().flat_map(of).collect();
        copies.sort_unstable();
        copies
    };
    let mut node = alone();
    node.receive(NodeId(4), Message::Notify { me: at(4) });
    node.receive(NodeId(4), keep([250, 350].map(|key| Item { key: Id::new(key), ..item(1) }).into()));
    let mut sent = node.receive(NodeId(3), Message::Notify { me: at(3) });
    let asked = number(&sent);
    while node.alarms().any(|(timer, _)| *timer == Timer::Answer(asked)) {
        sent = node.next_alarm().expect("it is set").1;
    }
    let rule = "n4 is dead: its key 350 belongs to n5 now, so n6 and n7 need it. n3 needs the key 250";
    expect(rule, vec![(3, 250), (6, 350), (7, 350)], copies(&sent));
    let sent = node.receive(NodeId(3), Message::Notify { me: at(3) });
    expect("each neighbour gets its copies once", vec![], copies(&sent));
}

#[test]
fn part_a_records_survive_crashes_of_all_but_one_keeper() {
    let settings = settings(3);
    Campaign::new(this_test!()).seeds(200).reaching(&[situation::OWNER_DEAD]).run(|trial| {
        let (cluster, program) = cluster(10, &[], settings);
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let mut sim = run(trial, &cluster, 10);
        sim.run_for(periods(2, settings));
        (0..RECORDS).for_each(|number| sim.inject(program, NodeId(number), Message::Put(item(number))));
        let stored = |sim: &Sim<Node>| {
            sim.outputs().iter().filter(|told| matches!(told.output, Output::Stored { .. })).count()
        };
        sim.must_reach("a record is stored", periods(1, settings), |sim| stored(sim) == RECORDS as usize);
        let mut victims: Vec<u32> = (0..10).collect();
        random.shuffle(&mut victims);
        // Twice two of three keepers may die; in between the others give copies to those who take their places.
        for dead in victims.chunks(2).take(2) {
            for node in dead {
                sim.crash(NodeId(*node), DiskFate::Keep);
            }
            let asked = sim.nodes().find(|node| sim.process(*node).is_some()).unwrap_or(program);
            let before = sim.outputs().len();
            (0..RECORDS).for_each(|number| sim.inject(program, asked, Message::Get(item(number).key)));
            let found = |sim: &Sim<Node>| {
                let told = sim.outputs()[before..].iter().filter(|told| has_found(&told.output));
                told.count() == RECORDS as usize
            };
            let rule = "each record is found after all but one of its keepers have crashed";
            sim.must_reach(rule, periods(1, settings), found);
            sim.run_for(periods(4, settings));
        }
        sim
    });
}

#[test]
fn part_a_mean_way_among_1000_nodes_is_5_5_hops_or_less() {
    const NODES: u32 = 1_000;
    let settings = Settings { period: Duration::from_secs(1), ..Settings::default() };
    let mut sim = Sim::new(1, &pubsub::chord::hops::ring(NODES, settings));
    // Each period brings one more finger.
    sim.run_for(settings.period * 12);
    let hops = pubsub::chord::hops::measure(&mut sim, NODES, NODES);
    expect(
        "the fingers halve the way at each step: each lookup ends within a second",
        NODES as usize,
        hops.len(),
    );
    let tenths = 10 * hops.iter().sum::<u32>() / NODES;
    expect_that(
        "the fingers halve the way at each step",
        "55 tenths of a hop or less, on average",
        tenths <= 55,
        tenths,
    );
}

/// A ring that grows, while up to L - 1 nodes at a time crash and come back.
fn storm(trial: &Trial) -> Sim<Node> {
    let random = &mut Random::new(trial.seed, Purpose::Swarm);
    let length = 2 + random.below(2) as usize;
    let settings = settings(length);
    let most = length as u64;
    let founders = length as u32 + 1 + random.below(4) as u32;
    let calm = periods(length as u32 + 1, settings);
    let later: Vec<Duration> = (0..random.below(4)).map(|_| random.duration(calm / 2..calm * 4)).collect();
    let (cluster, program) = cluster(founders, &later, settings);
    let (mut plan, mut now) = (Plan::new(), calm / 2);
    for _ in 0..1 + random.below(3) {
        let mut victims: Vec<u32> = (0..founders + later.len() as u32).collect();
        random.shuffle(&mut victims);
        let down = random.duration(settings.period / 20..settings.period * 3);
        for node in victims.iter().take(random.below(most) as usize) {
            let crash = Fault::Crash { node: format!("n{node}").into(), disk: DiskFate::Wipe };
            plan = plan.during(now + random.duration(Duration::ZERO..settings.period), down, crash);
        }
        now += settings.period + down + calm;
    }
    let mut sim = run(trial, &cluster, founders as usize)
        .with_plan(&plan)
        .described(format!("L = {length}, {founders} founders"));
    sim.run_for(calm / 2);
    (0..RECORDS)
        .for_each(|number| sim.inject(program, NodeId(number % founders), Message::Put(item(number))));
    let end = Time::ZERO + now.max(later.iter().max().copied().unwrap_or_default());
    while sim.now() < end && sim.violation().is_none() {
        sim.run_for(random.duration(Duration::ZERO..settings.period));
        let key = item(random.below(RECORDS.into()) as u32).key;
        sim.inject(program, NodeId(random.below(founders.into()) as u32), Message::Get(key));
    }
    sim.must_reach(WHOLE, calm, is_whole);
    sim
}

#[test]
fn part_a_any_storm_leaves_one_ring() {
    let situations = [situation::DEAD_SUCCESSOR, situation::BESIDE_THE_DEAD, situation::RETURNED];
    Campaign::new(this_test!()).seeds(2_000).reaching(&situations).firing(&["crash"]).run(storm);
}
