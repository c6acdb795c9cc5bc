//! Part A: the asynchronous network model.

mod assertions;

use assertions::{expect_with, list, require};
use messages::buffer::laws::{self, Promise, Seen};
use messages::buffer::own::LONGEST_US;
use messages::buffer::{Delaying, Fifo, Own, Reordering};
use serde::{Deserialize, Serialize};
use simnet::buffer::{Buffer, HubBuffer, Steps};
use simnet::hub::{self, Copies, Envelope, Hub};
use simnet::random::Purpose;
use simnet::rule::expect;
use simnet::{Chance, Cluster, Context, Delay, NodeId, Process, Random, Sim, Time};
use std::collections::BTreeSet;
use std::time::Duration;

const P: NodeId = NodeId(0);
const Q: NodeId = NodeId(1);
const SEEDS: u64 = 1_000;
const MESSAGES: u64 = 60;

/// Checks the buffer invariants (exactly-once delivery, with the delay and reordering that `promise` allows)
/// on one buffer per seed. Returns the worst delay and reordering over all seeds.
#[track_caller]
fn check_invariants<B: Buffer<u64>>(promise: Promise, make: impl Fn(u64) -> B) -> Seen {
    let mut worst = Seen::default();
    for seed in 0..SEEDS {
        match laws::check(&mut make(seed), promise, MESSAGES, seed) {
            Ok(seen) => {
                worst.nulls = worst.nulls.max(seen.nulls);
                worst.overtaken = worst.overtaken.max(seen.overtaken);
            }
            Err(violation) => panic!("{violation}\n  seed: {seed} (tried {} of {SEEDS})", seed + 1),
        }
    }
    worst
}

/// Calls `recv` for `receiver` a number of times, and returns the results.
fn recv_many<B: Buffer<u64>>(buffer: &mut B, receiver: NodeId, times: usize) -> Vec<Option<u64>> {
    (0..times).map(|_| buffer.recv(receiver)).collect()
}

/// Checks the results of consecutive `recv` calls for `receiver`.
#[track_caller]
fn expect_recv<B: Buffer<u64>>(rule: &str, buffer: &mut B, receiver: NodeId, expected: &[Option<u64>]) {
    let got = recv_many(buffer, receiver, expected.len());
    expect_with(rule, expected, &got, |results| format!("recv({receiver}) returns {results:?}"));
}

fn longest_null_run(nulls: &u64) -> String {
    format!("longest run of nulls: {nulls}")
}

/// Tests `HubBuffer`, the provided buffer that wraps a simulated network, so this passes before you have
/// written any code.
#[test]
fn part_a_provided_buffer_satisfies_the_buffer_properties() {
    let ms = Duration::from_millis;
    let delay = Delay::uniform(ms(1), ms(5));
    // Each `recv` takes 1 ms, so the fifth call at the latest returns a message. Any order is allowed.
    let promise = Promise { most_nulls: 4, most_overtaken: MESSAGES };

    let seen = check_invariants(promise, |seed| HubBuffer::new(seed, hub::Reorder::new(delay)));

    expect_with(
        "a delay of up to 5 ms causes up to 4 nulls",
        promise.most_nulls,
        seen.nulls,
        longest_null_run,
    );
}

/// An empty buffer returns null, and can still return messages afterward.
#[test]
fn part_a_an_empty_buffer_returns_null() {
    let rule = "recv returns null if no message is waiting, and messages may still arrive later";
    let mut fifo = Fifo::new();
    expect_recv(rule, &mut fifo, P, &[None, None, None]);
    fifo.send(P, 1);
    expect_recv(rule, &mut fifo, P, &[Some(1), None, None]);
    fifo.send(P, 2);
    expect_recv(rule, &mut fifo, P, &[Some(2), None]);
}

/// Messages are returned in send order, even when sends and receives are interleaved.
#[test]
fn part_a_fifo_returns_the_oldest_first() {
    let mut fifo = Fifo::new();
    for message in 1..=4 {
        fifo.send(P, message);
    }
    let rule = "a FIFO buffer returns the oldest message first";
    expect_recv(rule, &mut fifo, P, &[Some(1), Some(2)]);
    fifo.send(P, 5);
    expect_recv(rule, &mut fifo, P, &[Some(3), Some(4), Some(5)]);
}

/// recv(p) returns only the messages for p, and leaves the others in the buffer.
#[test]
fn part_a_recv_returns_only_the_messages_for_its_receiver() {
    let mut fifo = Fifo::new();
    fifo.send(P, 1);
    fifo.send(Q, 2);
    fifo.send(P, 3);
    expect_recv(laws::SENT, &mut fifo, Q, &[Some(2), None]);
    expect_recv(laws::SENT, &mut fifo, P, &[Some(1), Some(3), None]);
}

/// With 1,000 seeds, 60 messages to 3 receivers are each returned exactly once, with no delay and no reordering.
#[test]
fn part_a_fifo_returns_each_message_exactly_once() {
    let promise = Promise { most_nulls: 0, most_overtaken: 0 };
    check_invariants(promise, |_seed| Fifo::new());
}

/// Every message is returned exactly once, and overtaking reaches its bound without exceeding it.
#[test]
fn part_a_reordering_returns_each_message_exactly_once() {
    for max_overtakes in [0, 1, 3, 10] {
        let promise = Promise { most_nulls: 0, most_overtaken: max_overtakes.into() };
        let seen = check_invariants(promise, |seed| Reordering::new(seed, max_overtakes));

        // Some message must be overtaken the maximum number of times. Otherwise, a FIFO queue would pass this
        // test.
        let rule = "with some seed, a message is overtaken as often as the bound allows";
        expect_with(rule, max_overtakes.into(), seen.overtaken, |count| {
            format!("most overtakes of one message: {count}")
        });
    }
}

/// Over 1,000 seeds, 3 messages are returned in all 6 possible orders.
#[test]
fn part_a_reordering_returns_messages_in_every_order() {
    // The oldest message can come last only if both others may overtake it.
    let max_overtakes = 2;
    let mut orders = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut buffer = Reordering::new(seed, max_overtakes);
        for message in 1..=3 {
            buffer.send(P, message);
        }
        orders.insert(recv_many(&mut buffer, P, 3));
    }

    let rule = "3 messages are returned in each of their 6 possible orders, with some seed";
    require(rule, orders.len() == 6, "6 different orders", format!("the orders {orders:?}"));
}

/// A probability: `OneIn(5)` is 20%.
struct OneIn(u64);

/// Checks that `count` is within 5 standard deviations of the mean for `trials` trials with the given
/// probability.
#[track_caller]
fn expect_frequency(rule: &str, count: u64, trials: u64, OneIn(one_in): OneIn) {
    let mean = trials / one_in;
    let deviation = (trials * (one_in - 1)).isqrt() / one_in + 1;
    let min = mean.saturating_sub(5 * deviation);
    let expected = format!("{min} to {} times in {trials} trials", mean + 5 * deviation);
    require(rule, count.abs_diff(mean) <= 5 * deviation, expected, format!("count: {count}"));
}

/// Each of the messages 0, 1 and 2 is equally likely to be returned first, both with a high limit on
/// overtakes and with a limit of 1.
#[test]
fn part_a_reordering_returns_each_message_equally_likely() {
    const TRIALS: u64 = 6_000;
    let max_overtakes = 10;
    let mut times_first = [0; 3];
    for seed in 0..TRIALS {
        let mut buffer = Reordering::new(seed, max_overtakes);
        for message in 0..3 {
            buffer.send(P, message);
        }
        let first = buffer.recv(P).expect("recv should return one of the 3 waiting messages");
        times_first[first as usize] += 1;
    }

    for count in times_first {
        expect_frequency(
            "each of 3 waiting messages is returned first as often as the others",
            count,
            TRIALS,
            OneIn(3),
        );
    }

    // The limit counts overtakes per message, so it does not restrict how far ahead a message may jump.
    let max_overtakes = 1;
    let mut oldest_first = 0;
    let mut newest_second = 0;
    for seed in 0..TRIALS {
        let mut buffer = Reordering::new(seed, max_overtakes);
        for message in 0..3 {
            buffer.send(P, message);
        }
        if buffer.recv(P) == Some(0) {
            oldest_first += 1;
            newest_second += u64::from(buffer.recv(P) == Some(2));
        }
    }

    let rule = "with a limit of 1 overtake, each of 3 new messages is equally likely to be returned first";
    expect_frequency(rule, oldest_first, TRIALS, OneIn(3));
    expect_frequency(
        "each of the 2 remaining messages is equally likely to be returned next",
        newest_second,
        oldest_first,
        OneIn(2),
    );
}

/// With probabilities of 0%, 20% and 50%, that share of 10,000 calls returns null, within 5 standard deviations.
#[test]
fn part_a_delaying_buffer_returns_null_with_its_probability() {
    const TRIALS: u64 = 10_000;
    let seed = 1;
    // The bound is never reached, and a message is always waiting, so only chance causes a null.
    let max_nulls = u32::MAX;
    let nulls = |chance| {
        let mut buffer = Delaying::new(seed, chance, max_nulls, Fifo::new());
        for message in 0..TRIALS {
            buffer.send(P, message);
        }
        let mut nulls: u64 = 0;
        for _ in 0..TRIALS {
            if buffer.recv(P).is_none() {
                nulls += 1;
            }
        }
        nulls
    };

    let rule = "with probability 0, recv never returns null while a message is waiting";
    expect_with(rule, 0, nulls(Chance::NEVER), |count| format!("nulls in {TRIALS} calls: {count}"));
    expect_frequency(
        "with probability 20%, about 20% of the calls return null",
        nulls(Chance::percent(20)),
        TRIALS,
        OneIn(5),
    );
    expect_frequency(
        "with probability 50%, about 50% of the calls return null",
        nulls(Chance::percent(50)),
        TRIALS,
        OneIn(2),
    );
}

/// With 3 bounds and 1,000 seeds each, runs of nulls reach the bound without exceeding it.
#[test]
fn part_a_delaying_buffer_bounds_consecutive_nulls() {
    for max_nulls in [0, 1, 4] {
        let make = |seed| Delaying::new(seed, Chance::percent(60), max_nulls, Fifo::new());
        let promise = Promise { most_nulls: max_nulls.into(), most_overtaken: 0 };

        let seen = check_invariants(promise, make);

        let rule = "with some seed, recv returns null as often in a row as the bound allows";
        expect_with(rule, max_nulls.into(), seen.nulls, longest_null_run);
    }
}

/// `Delaying` must count consecutive nulls (`None` results) per receiver. With a shared count, one receiver's
/// calls could starve another receiver.
#[test]
fn part_a_delaying_buffer_counts_nulls_per_receiver() {
    // This buffer returns null whenever its bound allows, so each message arrives in the third call.
    let seed = 1;
    let max_nulls = 2;
    let mut buffer = Delaying::new(seed, Chance::ALWAYS, max_nulls, Fifo::new());
    buffer.send(P, 1);
    buffer.send(Q, 2);

    let rule = "(A3) each receiver has its own count of consecutive nulls (the bound is 2)";
    for (call, expected) in (1..).zip([(None, None), (None, None), (Some(1), Some(2))]) {
        expect_with(rule, expected, (buffer.recv(P), buffer.recv(Q)), |(p, q)| {
            format!("call {call} returns {p:?} for {P} and {q:?} for {Q}")
        });
    }

    buffer.send(P, 3);
    let rule = "(A3) the count of nulls restarts after each message (the bound is 2)";
    expect_recv(rule, &mut buffer, P, &[None, None, Some(3)]);

    // The third call reaches the empty inner buffer.
    expect_recv(rule, &mut buffer, P, &[None, None, None]);
    buffer.send(P, 4);
    let rule = "the count of nulls also restarts when a call finds the inner buffer empty (the bound is 2)";
    expect_recv(rule, &mut buffer, P, &[None, None, Some(4)]);

    // A message that is returned below the bound restarts the count too. The count is therefore 1 after a
    // message and one null, and the next call returns null with the usual probability.
    const CALLS: usize = 10_000;
    let mut buffer = Delaying::new(seed, Chance::percent(50), max_nulls, Fifo::new());
    for message in 0..CALLS as u64 {
        buffer.send(P, message);
    }
    let mut first_nulls = 0;
    let mut second_nulls = 0;
    for results in recv_many(&mut buffer, P, CALLS).windows(3) {
        if let [Some(_), None, next] = results {
            first_nulls += 1;
            second_nulls += u64::from(next.is_none());
        }
    }

    let rule = "every message restarts the count, so with probability 50% and a bound of 2, a second null follows half of the first nulls";
    expect_frequency(rule, second_nulls, first_nulls, OneIn(2));
}

/// A delaying buffer that wraps a reordering buffer respects both bounds, for 1,000 seeds.
#[test]
fn part_a_nested_buffers_respect_both_bounds() {
    let max_nulls = 3;
    let max_overtakes = 5;
    let make =
        |seed| Delaying::new(seed, Chance::percent(30), max_nulls, Reordering::new(seed, max_overtakes));
    let promise = Promise { most_nulls: max_nulls.into(), most_overtaken: max_overtakes.into() };

    let seen = check_invariants(promise, make);

    expect(
        "stacked buffers reach both the delay bound and the reordering bound",
        Seen { nulls: promise.most_nulls, overtaken: promise.most_overtaken },
        seen,
    );
}

/// Routes one message from P to Q at each of `times_us` through your network model, `Own`. Returns each
/// message's send time, the delays of its copies, and whether a copy is held back.
fn routed(seed: u64, times_us: &[u64]) -> Vec<(u64, Vec<u64>, bool)> {
    let mut random = Random::new(seed, Purpose::Network);
    let mut own = Own;
    let routes = times_us.iter().enumerate().map(|(id, at_us)| {
        let mut copies = Copies::default();
        let at = Time::ZERO + Duration::from_micros(*at_us);
        own.route(&Envelope { from: P, to: Q, at, id: id as u64, message: &id }, &mut random, &mut copies);
        (*at_us, copies.delays_us().clone(), copies.is_held())
    });
    routes.collect()
}

/// Returns 400 send times that are about 1 ms apart, with some jitter.
fn times_us() -> Vec<u64> {
    (0..400).map(|number: u64| number * 1_000 + number * number % 7 * 100).collect()
}

/// With 100 seeds, each of 400 messages is delivered exactly once, within 50 ms.
#[test]
fn part_a_own_hub_delivers_each_message_once_within_the_bound() {
    for seed in 0..100 {
        for (at_us, delays_us, held) in routed(seed, &times_us()) {
            // `delays_us` has one entry per copy. `held` means that a copy has no delivery time.
            let is_valid = delays_us.len() == 1 && delays_us[0] <= LONGEST_US && !held;
            assert!(
                is_valid,
                "rule broken: your hub delivers each message once, within {LONGEST_US} µs\n  \
                 expected: one copy of the message sent at {at_us} µs\n  got: delays of the copies: {delays_us:?} µs; a copy is held: {held}\n  \
                 seed: {seed} (tried {} of 100)",
                seed + 1
            );
        }
    }
}

/// Some message overtakes another on the same link, and the same seed gives the same delays.
#[test]
fn part_a_own_hub_reorders_messages_deterministically() {
    let arrivals = routed(7, &times_us());
    let arrivals: Vec<u64> =
        arrivals.iter().flat_map(|(at, delays, _)| delays.iter().map(move |us| at + us)).collect();
    let overtakes = arrivals.windows(2).any(|pair| pair[1] < pair[0]);
    let rule = "with seed 7, some message overtakes an earlier one";
    require(rule, overtakes, "at least one message out of order", "all messages arrive in send order");
    for (first, second) in routed(7, &times_us()).into_iter().zip(routed(7, &times_us())) {
        let rule = "the same seed gives the same delays, because all randomness comes from `random`";
        expect_with(rule, first, second, |(at_us, delays_us, held)| {
            format!("sent at {at_us} µs, delays: {delays_us:?} µs, a copy is held: {held}")
        });
    }
}

/// Leader election on a ring (Chang and Roberts, 1979). Each node forwards candidates above its own number,
/// and the node that receives its own number is the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Ring {
    number: u64,
    next: NodeId,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Candidate(u64);

impl simnet::Message for Candidate {
    fn name(&self) -> &'static str {
        "Candidate"
    }
}

impl Process for Ring {
    type Message = Candidate;
    type Timer = ();
    type Output = u64;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        ctx.send(self.next, Candidate(self.number));
    }

    fn receive(&mut self, _from: NodeId, candidate: Candidate, ctx: &mut Context<'_, Self>) {
        match candidate.0.cmp(&self.number) {
            std::cmp::Ordering::Greater => ctx.send(self.next, candidate),
            std::cmp::Ordering::Equal => ctx.output(self.number),
            std::cmp::Ordering::Less => {}
        }
    }
}

impl simnet::Observe for Ring {
    type View = u64;

    fn view(&self) -> u64 {
        self.number
    }
}

fn ring() -> Cluster<Ring> {
    let mut cluster = Cluster::new();
    let numbers = [30, 50, 10, 40, 20];
    for (index, number) in numbers.into_iter().enumerate() {
        let next = NodeId((index as u32 + 1) % numbers.len() as u32);
        cluster.node(format!("n{number}"), move || Ring { number, next });
    }
    cluster
}

#[track_caller]
fn expect_one_leader<B: Buffer<(NodeId, Candidate)>>(what: &str, make: impl Fn(u64) -> B) {
    for seed in 0..200 {
        let mut steps = Steps::new(seed, &ring(), make(seed));
        steps.run_until(100_000, |steps| !steps.outputs().is_empty());
        // Drain the messages in flight, which could reveal a second leader.
        steps.run_until(2_000, |_| false);
        let outputs = steps.outputs();
        let leaders =
            list(outputs.iter().map(|(node, number)| format!("{node} with number {number}")), "none");
        let (total, nulls) = steps.steps();
        require(
            "the ring election elects exactly one leader over every buffer",
            outputs == [(NodeId(1), 50)],
            format!("over {what}, leaders: n1 with number 50"),
            format!(
                "leaders: {leaders} (steps: {total}, nulls: {nulls})\n  seed: {seed} (tried {} of 200)",
                seed + 1
            ),
        );
    }
}

/// Runs the same leader election protocol over every buffer of Part A, and in the simulator with your network
/// model, `Own`.
///
/// Five nodes on a ring each have a number, and only the node with the highest number may become the leader.
#[test]
fn part_a_ring_election_elects_one_leader_over_every_buffer() {
    let max_overtakes = 4;
    let max_nulls = 20;
    expect_one_leader("Fifo", |_| Fifo::new());
    expect_one_leader("Reordering", |seed| Reordering::new(seed, max_overtakes));
    expect_one_leader("Delaying", |seed| {
        Delaying::new(seed, Chance::percent(50), max_nulls, Reordering::new(seed, max_overtakes))
    });
    expect_one_leader("your hub", |seed| HubBuffer::new(seed, Own));

    let seed = 7;
    let mut sim = Sim::new(seed, &ring()).with_hub(Own);
    sim.run_for(Duration::from_secs(10));

    let highest_number = 50;
    let leaders: Vec<u64> = sim.outputs().iter().map(|timed| timed.output).collect();
    let rule = "the ring election elects exactly one leader in the simulator, over your hub";
    expect_with(rule, vec![highest_number], leaders, |leaders| {
        format!("numbers of the leaders: {}", list(leaders, "none"))
    });
}
