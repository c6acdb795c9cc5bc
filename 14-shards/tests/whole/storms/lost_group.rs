//! Storms in which a new group is lost at some point of its first move.

use super::MBIT;
use super::run::{LAYOUT, Run, SECOND, Stopped};
use super::service::{Service, member_names};
use shards::balance::plan;
use shards::{GroupId, Placement};
use simnet::random::Purpose;
use simnet::topology::Rate;
use simnet::{Campaign, DiskOutcome, Fault, Random, RandomSource, this_test};

/// Stores values that take 3 pages in the shard that will move to group 3 first. Returns one of their keys.
fn fill_first_shard(run: &mut Run) -> Result<String, Stopped> {
    let mut placement = Placement::new(LAYOUT);
    placement.groups.insert(GroupId(3));
    let first = plan(&placement)[0].shard;
    let mut key = String::new();
    for _ in 0..3 {
        key = run.new_key(|key| placement.layout.shard_of(key.as_bytes()) == first);
        run.write(&key, 300_000)?;
    }
    Ok(key)
}

fn lose_and_remove(run: &mut Run) -> Result<(), Stopped> {
    let key = fill_first_shard(run)?;
    run.service.send(0, "SHARDS ADD 3");
    // The link needs about 3 s for the first move.
    let delay = run.random.duration(SECOND..4 * SECOND);
    run.wait(delay)?;
    let crashes = member_names(3).map(|member| {
        run.service.sim.begin(Fault::Crash { node: member.into(), disk: DiskOutcome::LoseUnsynced })
    });

    let reply = run.call("SHARDS REMOVE 3 FORCE")?;
    if reply.starts_with('{') {
        run.write(&key, 10)?;
        run.read_all()?;
    } else if delay < 2 * SECOND || !reply.contains("could lose data") {
        return run.fail("a group without data can be removed", "the placement", &reply);
    }

    // The group was not lost after all. Its return must do no harm, and is the way out after a refusal.
    for crash in crashes {
        run.service.sim.end(crash);
    }
    run.change("REMOVE 3", 60 * SECOND)?;
    run.read_all()
}

#[test]
fn group_that_is_lost_during_a_move_is_removed_or_refused_without_losing_data() {
    Campaign::new(this_test!()).seeds(16).firing(&["crash"]).run(|trial| {
        let mut random = Random::new(trial.seed, Purpose::Swarm);
        let service = Service::start(trial, 1 + random.below(2) as u32, Rate::bits_per_second(5 * MBIT));
        Run::play(service, random, lose_and_remove)
    });
}
