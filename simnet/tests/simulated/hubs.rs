//! Tests how each built-in hub (network model) affects the order, number and timing of messages.

use crate::toy::{Observed, Puppet, Toy, ms, puppets, timed_outputs_of};
use simnet::hub::{Duplicate, Fifo, Hold, Hub, Lossy, Reorder, Straggle, Wan};
use simnet::swarm::NetworkConditions;
use simnet::{Chance, Delay, Sim};
use std::collections::BTreeMap;
use std::time::Duration;

const MESSAGES: u64 = 10_000;

/// Sends [`MESSAGES`] messages from a to b at intervals of 1 µs, and returns the time and number of each
/// arrival.
fn arrivals(hub: impl Hub<Toy> + 'static) -> (Vec<(u64, u64)>, Sim<Puppet>) {
    let (cluster, [a, b, _], _) = puppets();
    let mut sim = Sim::new(9, &cluster).with_hub(hub);
    for number in 0..MESSAGES {
        sim.inject(a, b, Toy::Plain(number));
        sim.run_for(Duration::from_micros(1));
    }
    sim.run_for(Duration::from_secs(100));
    let arrived = timed_outputs_of(&sim, b)
        .into_iter()
        .map(
            |(at, observed)| {
                if let Observed::Plain(number) = observed { (at, number) } else { panic!("{observed:?}") }
            },
        )
        .collect();
    (arrived, sim)
}

fn numbers(arrived: &[(u64, u64)]) -> Vec<u64> {
    arrived.iter().map(|(_, number)| *number).collect()
}

#[test]
fn reorder_hub_delivers_each_message_once_out_of_order() {
    let (arrived, sim) = arrivals(Reorder::new(Delay::uniform(ms(1), ms(10))));
    for (at, number) in &arrived {
        assert!((1_000..=10_000).contains(&(at - number)), "message {number} took {} us", at - number);
    }
    let mut sorted = numbers(&arrived);
    assert!(!sorted.is_sorted());
    sorted.sort_unstable();
    assert_eq!(sorted, (0..MESSAGES).collect::<Vec<_>>());
    assert!(sim.tally().faults()["reorder"] > 0);
}

#[test]
fn fifo_delivers_each_once_in_order() {
    let (arrived, sim) = arrivals(Fifo::new(Delay::uniform(ms(1), ms(10))));
    assert_eq!(numbers(&arrived), (0..MESSAGES).collect::<Vec<_>>());
    assert_eq!(sim.tally().faults().get("reorder"), None);
    // A message may wait for earlier ones, but its total delay still cannot exceed the maximum.
    assert!(arrived.iter().all(|(at, number)| (1_000..=10_000).contains(&(at - number))));
}

#[test]
fn fifo_orders_each_link_independently() {
    let (cluster, [a, b, c], _) = puppets();
    let mut sim = Sim::new(3, &cluster).with_hub(Fifo::new(Delay::uniform(ms(1), ms(1_000))));
    for number in 0..100 {
        sim.inject(a, c, Toy::Plain(number));
        sim.inject(b, c, Toy::Plain(1_000 + number));
    }
    sim.run_for(Duration::from_secs(5));
    let all: Vec<u64> = timed_outputs_of(&sim, c)
        .into_iter()
        .map(
            |(_, observed)| {
                if let Observed::Plain(number) = observed { number } else { panic!("{observed:?}") }
            },
        )
        .collect();
    let of_a: Vec<u64> = all.iter().copied().filter(|number| *number < 1_000).collect();
    assert!(of_a.is_sorted() && of_a.len() == 100);
    let interleaved = all.windows(2).filter(|pair| (pair[0] < 1_000) != (pair[1] < 1_000)).count();
    assert!(interleaved > 2, "the two links should be independent");
}

#[test]
fn lossy_hub_drops_messages_independently_at_its_rate() {
    let (arrived, sim) = arrivals(Lossy::new(Chance::percent(20), Reorder::new(Delay::fixed(ms(1)))));
    // The mean is 8,000 and the standard deviation is 40.
    assert!((7_880..=8_120).contains(&arrived.len()), "{}", arrived.len());
    assert_eq!(sim.tally().faults()["drop"], MESSAGES - arrived.len() as u64);
    assert_eq!(sim.tally().dropped, MESSAGES - arrived.len() as u64);
    // Independent losses sometimes occur three in a row, whereas evenly spaced losses never do.
    let arrived = numbers(&arrived);
    assert!(
        arrived.array_windows().any(|[first, second]| second - first > 3),
        "expected a burst of at least 3 losses"
    );
}

#[test]
fn duplicate_hub_delays_each_copy_separately() {
    let (arrived, sim) =
        arrivals(Duplicate::new(Chance::percent(50), Reorder::new(Delay::uniform(ms(1), ms(10)))));
    let mut copies: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    for (at, number) in arrived {
        copies.entry(number).or_default().push(at);
    }
    assert_eq!(copies.len() as u64, MESSAGES);
    let doubled: Vec<_> = copies.values().filter(|copies| copies.len() == 2).collect();
    // The mean is 5,000 and the standard deviation is 50.
    assert!((4_850..=5_150).contains(&doubled.len()), "{}", doubled.len());
    assert!(copies.values().all(|copies| copies.len() <= 2));
    assert_eq!(sim.tally().faults()["duplicate"], doubled.len() as u64);
    let together = doubled.iter().filter(|copies| copies[0] == copies[1]).count();
    assert!(
        together < doubled.len() / 100,
        "{together} of {} duplicates arrived at the same time as their original",
        doubled.len()
    );
}

#[test]
fn straggle_hub_adds_a_long_delay_to_some_messages() {
    let straggle =
        Straggle::new(Chance::percent(1), Delay::fixed(ms(500)), Reorder::new(Delay::fixed(ms(1))));
    let (arrived, _) = arrivals(straggle);
    let late = arrived.iter().filter(|(at, number)| at - number == 501_000).count();
    // The mean is 100 and the standard deviation is 10.
    assert!((70..=130).contains(&late), "{late}");
    assert!(arrived.iter().all(|(at, number)| matches!(at - number, 1_000 | 501_000)));
}

#[test]
fn wan_delay_depends_on_the_pair_of_sites() {
    let (cluster, [a, b, c], _) = puppets();
    let near = Delay::fixed(ms(1));
    let far = Delay::fixed(ms(80));
    // Nodes a and b share one site, and c and the external client share the other. The delays between the
    // sites are asymmetric.
    let delays = vec![vec![near, far], vec![Delay::fixed(ms(120)), near]];
    let mut sim = Sim::new(1, &cluster).with_hub(Wan::new(vec![0, 0, 1, 1], delays));
    sim.inject(a, b, Toy::Plain(1));
    sim.inject(a, c, Toy::Plain(2));
    sim.inject(c, a, Toy::Plain(3));
    sim.run_for(ms(500));
    assert_eq!(timed_outputs_of(&sim, b), [(1_000, Observed::Plain(1))]);
    assert_eq!(timed_outputs_of(&sim, c), [(80_000, Observed::Plain(2))]);
    assert_eq!(timed_outputs_of(&sim, a), [(120_000, Observed::Plain(3))]);
}

#[test]
fn hold_hub_keeps_messages_until_they_are_released() {
    let (cluster, [a, b, _], _) = puppets();
    let mut sim = Sim::new(1, &cluster).with_hub(Hold);
    for number in 0..4 {
        sim.inject(a, b, Toy::Plain(number));
    }
    sim.run_for(Duration::from_secs(1));
    assert_eq!((sim.held().count(), sim.in_flight(), sim.tally().delivered), (4, 4, 0));
    sim.release(ms(5), |envelope| envelope.message == &Toy::Plain(2));
    sim.release(ms(6), |envelope| envelope.id < 2);
    sim.run_for(ms(10));
    let expected =
        [(1_005_000, Observed::Plain(2)), (1_006_000, Observed::Plain(0)), (1_006_000, Observed::Plain(1))];
    assert_eq!(timed_outputs_of(&sim, b), expected);
    assert_eq!(sim.held().map(|envelope| (envelope.from, envelope.to)).collect::<Vec<_>>(), [(a, b)]);
}

#[test]
fn network_conditions_combine_the_corresponding_hubs() {
    let network = NetworkConditions {
        delay: Delay::uniform(ms(1), ms(10)),
        loss: Chance::percent(10),
        duplication: Chance::percent(10),
        straggling: Chance::percent(1),
        straggle_by: Delay::fixed(ms(300)),
        fifo: true,
    };
    assert_eq!(
        network.to_string(),
        "delay 1ms..10ms, loss 10%, duplication 10%, 1% stragglers delayed by 300ms, FIFO links"
    );
    let (arrived, sim) = arrivals(network.hub());
    assert!(numbers(&arrived).is_sorted());
    let faults = sim.tally().faults();
    assert!(faults["drop"] > 0 && faults["duplicate"] > 0);
    let read: NetworkConditions = serde_json::from_str(&serde_json::to_string(&network).unwrap()).unwrap();
    assert_eq!(read, network);
    assert!(
        serde_json::from_str::<NetworkConditions>(r#"{"los":"5%"}"#)
            .unwrap_err()
            .to_string()
            .contains("unknown field `los`")
    );
}

#[test]
fn wan_rejects_a_site_without_delays() {
    let wrong = std::panic::catch_unwind(|| Wan::new(vec![0, 2], vec![vec![Delay::NONE]]));
    assert!(wrong.is_err());
}
