//! Checks which faults storms have, and runs storms with the default timeouts of `coordination serve` and its
//! clients. The graded storms use much shorter timeouts.

use clap::Parser;
use coordination::front::{commands, serve};
use coordination::rules::coverage_goal;
use coordination::setup::Roles;
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::{Campaign, Chance, Fault, Random, this_test};
use std::time::Duration;

#[derive(Parser)]
struct ServerFlags {
    #[command(flatten)]
    service: serve::Service,
}

#[derive(Parser)]
struct ClientFlags {
    #[command(flatten)]
    server: commands::Server,
}

#[test]
fn recipes_end_after_storms_with_the_programs_timeouts() {
    let tick_ms = ServerFlags::parse_from(["serve"]).service.settings(0).tick_ms;
    let tick = Duration::from_millis(tick_ms.into());
    let timeout = ClientFlags::parse_from(["shell"]).server.session_timeout();

    Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::EXPIRED, coverage_goal::SERVER_RESTART, coverage_goal::RECONNECTED])
        .run(|trial| {
            let random = &mut Random::new(trial.seed, Purpose::Swarm);
            let roles = Roles { tick: tick.into(), timeout: timeout.into(), ..Roles::draw(random) };
            // A program takes less than a second unless a fault delays it, so the faults start early. They last
            // longer than usual, because only an outage of a whole timeout lets a session expire.
            let mut test_case = TestCase::in_a_storm(roles, Duration::from_millis(300), random);
            for fault in &mut test_case.storm.plan.faults {
                if let Some(lasts) = &mut fault.lasts {
                    lasts.0 *= 100;
                }
            }
            test_case.length = 3 * timeout;
            test_case.check_safety_and_liveness(trial)
        });
}

#[test]
fn storms_neither_duplicate_nor_replay_messages() {
    for seed in 0..200 {
        let storm = TestCase::<Roles>::from_seed(seed).storm;
        assert_eq!(storm.weather.duplication, Chance::NEVER, "seed {seed}");
        for scheduled in &storm.plan.faults {
            assert!(!matches!(scheduled.fault, Fault::Replay { .. }), "seed {seed}: {storm}");
        }
    }
}
