//! Storms with the default settings of `raft serve`. The graded storms use much shorter timeouts.

use clap::Parser;
use raft::front::timeouts::Timeouts;
use raft::rules::coverage_goal;
use raft::setup::{self, Roles};
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::{Campaign, Random, this_test};

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    timeouts: Timeouts,
}

#[test]
fn every_request_is_answered_after_storms_with_the_programs_timeouts() {
    let pace = Flags::parse_from(["serve"]).timeouts.pace().expect("the default flags are valid");
    let campaign = Campaign::new(this_test!())
        .seeds(300)
        .reaching(&[coverage_goal::REPLACED, coverage_goal::RESTARTED, coverage_goal::MEMBERS])
        .firing(&["crash", "partition", "pause"]);

    setup::run(&campaign, &|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Swarm);
        let roles = Roles {
            election: pace.election.into(),
            heartbeat: pace.heartbeat.into(),
            batch: pace.batch as u32,
            keep: pace.keep,
            part: pace.part as u32,
            reading: pace.reading,
            longest: 0,
            asks: true,
            // With timeouts so much longer than the delays, clients on a tour take the leadership from each other forever.
            tour: false,
            // The requests must continue while leaders fail.
            requests: 20,
            every: (pace.election / 2).into(),
            ..Roles::draw(random)
        };
        assert_eq!(roles.pace(), pace, "the simulated members must have the program's settings");

        let length = *random.pick(&[3, 10]) * pace.election;
        TestCase::in_a_storm(roles, length, random).check_safety_and_liveness(trial)
    });
}
