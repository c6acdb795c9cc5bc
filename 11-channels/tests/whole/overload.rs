//! Simulations in which senders offer more than a link carries, or than a receiver takes.

use channels::message::{Guarantee, Outcome};
use channels::node::Node;
use channels::setup::{Roles, run};
use channels::user::Output;
use simnet::delay::Micros;
use simnet::hub::Fifo;
use simnet::lab::TestCase;
use simnet::{Campaign, Delay, Fault, Sim, Trial, Violation, this_test};
use std::time::Duration;

/// Lets `roles.senders` nodes send all their jobs at once to one receiver, each at `bytes_per_second`. Checks that all
/// jobs are delivered, and that each is transmitted at most `copies` times on average.
fn deliver(trial: &Trial, roles: Roles, bytes_per_second: u64, copies: u64) -> Sim<Node> {
    let roles = Roles {
        nodes: roles.senders + 3,
        receivers: 1,
        every: Micros(0),
        guarantee: Guarantee::AtLeastOnce,
        ..roles
    };
    let jobs = roles.senders * roles.jobs;
    // Each copy has a header of less than 100 bytes.
    let limit = copies * u64::from(jobs * (roles.value_bytes + 100));
    let hub = Fifo::new(Delay::Uniform { min_us: 500, max_us: 500 });
    let mut sim = TestCase::fault_free(roles).begin(trial).with_hub(hub).counting_bytes();
    sim.begin(Fault::Bandwidth { from: Vec::new(), to: Vec::new(), bytes_per_second });

    sim.must_reach("every job is delivered", Duration::from_mins(5), |sim| {
        let outputs = sim.outputs().iter();
        outputs.filter(|timed| matches!(timed.output, Output::Settled(_, Outcome::Delivered))).count()
            == jobs as usize
    });
    let sent = sim.tally().by_name().get("Deliver").map_or(0, |count| count.bytes);
    if sent > limit {
        let expected = format!("at most {limit} bytes of attempts");
        sim.violate(Violation::new("retransmission backs off", expected, format!("{sent} bytes")));
    }
    sim
}

#[test]
fn bursts_of_many_senders_cross_their_small_shares_of_a_link_once() {
    run(&Campaign::new(this_test!()).seeds(3).firing(&["bandwidth"]), &|trial| {
        let roles = Roles { senders: 6, jobs: 30, buffer: 200, value_bytes: 20_000, ..Roles::default() };
        deliver(trial, roles, 40_000, 1)
    });
}

#[test]
fn receiver_that_was_suspected_behind_a_slow_link_gets_more_time() {
    run(&Campaign::new(this_test!()).seeds(3).firing(&["bandwidth"]), &|trial| {
        let roles = Roles { jobs: 6, buffer: 8, value_bytes: 200_000, ..Roles::default() };
        deliver(trial, roles, 50_000, 2)
    });
}

#[test]
fn full_receiver_is_tried_less_and_less_often() {
    run(&Campaign::new(this_test!()).seeds(3), &|trial| {
        // Each job waits for 10 s or more, in which the sender checks its links 50 times.
        let takes = Duration::from_secs(10).into();
        let roles = Roles { senders: 2, jobs: 3, buffer: 1, value_bytes: 100_000, takes, ..Roles::default() };
        deliver(trial, roles, 10_000_000, 8)
    });
}
