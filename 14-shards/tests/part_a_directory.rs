//! Part A: the directory, and the plan that balances the shards.
//!
//! Each `check` starts with the members `G1` to `G3`, of which `G1` owns `SHARD` in epoch 0. It executes the
//! commands, and compares the shard's assignment with the expected one. `FinishMove` has the shard and the
//! epoch of the move.

use shards::balance::plan;
use shards::directory::Directory;
use shards::message::DirectoryCommand::{self, BeginMove, FinishMove, Join, Leave, Timestamps};
use shards::message::Response;
use shards::placement::{Assignment, Move};
use shards::{GroupId, Layout, Placement, ShardId};
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::{Random, RandomSource};
use std::collections::BTreeSet;

/// The shard that the tests move.
const SHARD: ShardId = ShardId(3);

const G1: GroupId = GroupId(1);
const G2: GroupId = GroupId(2);
const G3: GroupId = GroupId(3);

/// The epoch of a move.
struct Epoch(u64);

/// Builds the command that begins to move [`SHARD`] to the group `to`.
fn begin(Epoch(epoch): Epoch, to: GroupId) -> DirectoryCommand {
    BeginMove(Move { shard: SHARD, epoch, to })
}

/// Executes `commands` on a directory with 3 groups, in which `g1` owns `s3`, and checks where `s3` ends up.
/// It does so with and without pending moves of two other shards.
#[track_caller]
fn check(rule: &str, commands: &[DirectoryCommand], expected: Assignment) {
    let other_moves = [0, 4].map(|shard| BeginMove(Move { shard: ShardId(shard), epoch: 1, to: G3 }));
    for earlier in [&[][..], &other_moves] {
        let mut directory = Directory::new(Layout { shards: 5, groups: 3 });
        for command in earlier {
            directory.apply(command.clone());
        }
        let mut others = directory.placement().shards.clone();
        for command in commands {
            directory.apply(command.clone());
        }

        let case = format!("the commands were {:?}", [earlier, commands].concat());
        let placement = directory.placement();
        expect(format!("{rule}; {case}"), expected, placement.assignment(SHARD));
        others[SHARD.0 as usize] = expected;
        expect(format!("a move affects no other shard; {case}"), &others, &placement.shards);
        expect(
            format!("a move affects no group's membership; {case}"),
            members(commands),
            placement.groups.clone(),
        );
    }
}

/// Returns the members after `commands`, given that they were `g1` to `g3` before.
fn members(commands: &[DirectoryCommand]) -> BTreeSet<GroupId> {
    let mut members = BTreeSet::from([1, 2, 3].map(GroupId));
    for command in commands {
        if let Join(group) = command {
            members.insert(*group);
        } else if let Leave(group) = command {
            members.remove(group);
        }
    }
    members
}

#[test]
fn part_a_timestamps_are_unique_and_increasing() {
    let mut directory = Directory::new(Layout { shards: 3, groups: 3 });
    let firsts = [1, 3, 1].map(|count| directory.apply(Timestamps(count)));
    expect("each batch of timestamps follows the previous one", [1, 2, 5].map(Response::Timestamp), firsts);
}

/// The shard's first move begins, also right after its destination has joined or its owner has left.
#[test]
fn part_a_move_begins_with_a_new_epoch() {
    check(
        "a move sets the epoch and the destination, and keeps the owner",
        &[begin(Epoch(1), G2)],
        Assignment { owner: G1, epoch: 1, destination: Some(G2) },
    );
    check(
        "a group that has joined can get a shard",
        &[Join(GroupId(9)), begin(Epoch(1), GroupId(9))],
        Assignment { owner: G1, epoch: 1, destination: Some(GroupId(9)) },
    );
    check(
        "a group that has left can give up a shard",
        &[Leave(G1), begin(Epoch(1), G2)],
        Assignment { owner: G1, epoch: 1, destination: Some(G2) },
    );
}

/// Each `BeginMove` violates one condition, so the shard's assignment must stay as it was.
#[test]
fn part_a_invalid_move_does_not_begin() {
    let unmoved = Assignment { owner: G1, epoch: 0, destination: None };
    for epoch in [0, 2] {
        check("a move needs the epoch that follows the shard's", &[begin(Epoch(epoch), G2)], unmoved);
    }
    check("a shard does not move to its owner", &[begin(Epoch(1), G1)], unmoved);
    check("a shard does not move to the directory", &[begin(Epoch(1), GroupId::DIRECTORY)], unmoved);
    check(
        "a shard does not move to an unknown group",
        &[Join(GroupId(9)), begin(Epoch(1), GroupId(4))],
        unmoved,
    );
    check("a shard does not move to a group that has left", &[Leave(G2), begin(Epoch(1), G2)], unmoved);

    for epoch in [1, 2] {
        check(
            "a pending move is not replaced",
            &[begin(Epoch(1), G2), begin(Epoch(epoch), G3)],
            Assignment { owner: G1, epoch: 1, destination: Some(G2) },
        );
    }
}

/// The shard moves from `G1` to `G2` in epoch 1.
#[test]
fn part_a_finished_move_changes_the_owner() {
    let finish = FinishMove(SHARD, 1);
    let moved = Assignment { owner: G2, epoch: 1, destination: None };

    check("the destination becomes the owner", &[begin(Epoch(1), G2), finish.clone()], moved);
    check(
        "a move finishes even if its destination has left",
        &[begin(Epoch(1), G2), Leave(G2), finish],
        moved,
    );
}

/// The shard moves to `G2` and back. After each of those 4 commands, every command so far arrives once more.
#[test]
fn part_a_delayed_commands_change_nothing() {
    let there_and_back =
        [begin(Epoch(1), G2), FinishMove(SHARD, 1), begin(Epoch(2), G1), FinishMove(SHARD, 2)];

    // The shard's assignment after each of the commands.
    let states = [
        Assignment { owner: G1, epoch: 1, destination: Some(G2) },
        Assignment { owner: G2, epoch: 1, destination: None },
        Assignment { owner: G2, epoch: 2, destination: Some(G1) },
        Assignment { owner: G1, epoch: 2, destination: None },
    ];

    for (last, state) in states.into_iter().enumerate() {
        for duplicate in &there_and_back[..=last] {
            let commands = [&there_and_back[..=last], std::slice::from_ref(duplicate)].concat();
            check("a delayed duplicate has no effect", &commands, state);
        }
    }

    check(
        "a move that has not begun does not finish",
        &[FinishMove(SHARD, 0)],
        Assignment { owner: G1, epoch: 0, destination: None },
    );
    check("a move finishes only with its own epoch", &[begin(Epoch(1), G2), FinishMove(SHARD, 2)], states[0]);

    let moved = [begin(Epoch(1), G2), FinishMove(SHARD, 1)];
    for (rule, command) in [
        ("a rival's proposal for a finished move has no effect", begin(Epoch(1), G3)),
        ("a shard does not move to its new owner", begin(Epoch(2), G2)),
        ("a later move also needs the epoch that follows the shard's", begin(Epoch(3), G3)),
        ("a move that has not begun does not finish", FinishMove(SHARD, 2)),
    ] {
        check(rule, &[&moved[..], &[command]].concat(), states[1]);
    }
}

/// Returns the epoch that a shard has in [`placement`].
fn epoch_of(shard: u32) -> u64 {
    [4, 0, 7, 7, 2][shard as usize % 5]
}

/// Returns a placement with the given members and owners.
fn placement(members: &[u32], owners: &[u32]) -> Placement {
    let mut placement = Placement::new(Layout { shards: owners.len() as u32, groups: 1 });
    placement.groups = members.iter().copied().map(GroupId).collect();
    placement.retired =
        owners.iter().filter(|owner| !members.contains(owner)).copied().map(GroupId).collect();
    placement.shards = owners
        .iter()
        .zip(0..)
        .map(|(owner, shard)| Assignment {
            owner: GroupId(*owner),
            epoch: epoch_of(shard),
            destination: None,
        })
        .collect();
    placement
}

/// Returns every way to assign `shards` shards to the groups 1 to 4.
fn all_owners(shards: u32) -> Vec<Vec<u32>> {
    (0..1 << (2 * shards))
        .map(|bits: u32| (0..shards).map(|shard| 1 + (bits >> (2 * shard) & 3)).collect())
        .collect()
}

const MEMBER_SETS: [&[u32]; 5] = [&[2], &[1, 3], &[1, 2, 4], &[2, 3, 4], &[1, 2, 3, 4]];

/// Checks that the plan is valid and balances the shards, and returns it with the resulting owners.
fn rebalance(members: &[u32], owners: &[u32]) -> (Vec<Move>, Vec<u32>) {
    let moves = plan(&placement(members, owners));
    let mut after = owners.to_vec();
    let case = format!("the members are {members:?} and the shards' owners are {owners:?}");
    for planned in &moves {
        let epoch = epoch_of(planned.shard.0);
        let rule = format!("a move has the epoch after its shard's; {:?} has {epoch}, {case}", planned.shard);
        expect(rule, epoch + 1, planned.epoch);
        after[planned.shard.0 as usize] = planned.to.0;
    }
    expect_that(
        format!("a plan balances the shards; {case}"),
        "only members as owners, with numbers of shards that differ by at most 1",
        placement(members, &after).is_balanced(),
        format_args!("the owners {after:?}, after {moves:?}"),
    );
    (moves, after)
}

/// `rebalance` applies a plan, and checks its epochs and that the result is balanced.
#[test]
fn part_a_plan_balances_the_shards() {
    // Every way in which the groups 1 to 4 can own up to 4 shards, for several sets of members.
    for members in MEMBER_SETS {
        for owners in (1..=4).flat_map(all_owners) {
            let _ = rebalance(members, &owners);
        }
    }

    // Group 1 owns 64 shards at first. The members then become the groups `first..=last`, in 7 steps.
    let mut owners = vec![1; 64];
    for (first, last) in [(1, 2), (1, 3), (1, 7), (3, 7), (7, 7), (7, 80), (70, 80)] {
        owners = rebalance(&Vec::from_iter(first..=last), &owners).1;
    }
}

/// Returns the fewest moves that balance `owners`, by trying every set of members that get an extra shard.
fn fewest_moves(members: &[u32], owners: &[u32]) -> usize {
    let mut most_kept = 0;
    for extras in 0..1_u32 << members.len() {
        if extras.count_ones() as usize != owners.len() % members.len() {
            continue;
        }
        let mut kept = 0;
        for (index, member) in members.iter().enumerate() {
            let share = owners.len() / members.len() + (extras >> index & 1) as usize;
            kept += owners.iter().filter(|owner| *owner == member).count().min(share);
        }
        most_kept = most_kept.max(kept);
    }
    owners.len() - most_kept
}

#[test]
fn part_a_plan_moves_the_fewest_shards() {
    for (shards, members) in (1..=5).flat_map(|shards| MEMBER_SETS.map(|members| (shards, members))) {
        let mut balanced = all_owners(shards);
        balanced.retain(|owners| placement(members, owners).is_balanced());
        for owners in all_owners(shards) {
            let distance = |goal: &Vec<u32>| goal.iter().zip(&owners).filter(|(new, old)| new != old).count();
            let fewest = balanced.iter().map(distance).min().expect("a balanced placement exists");
            let (moves, _) = rebalance(members, &owners);
            let rule =
                format!("a plan is as short as possible; the members are {members:?}, the owners {owners:?}");
            expect_that(rule, &format!("a plan of length {fewest}"), moves.len() == fewest, moves);
        }
    }

    // Larger placements, in which the groups' ids have gaps and their numbers of shards vary widely.
    let groups = [2, 3, 7, 10, 11, 40, 41, 300];
    let mut random = Random::new(14, Purpose::Swarm);
    for shards in 6..200 {
        let members: Vec<u32> =
            groups.into_iter().filter(|group| *group == 7 || random.below(3) > 0).collect();
        let weighted: Vec<u32> = (0..10).map(|_| *random.pick(&groups)).collect();
        let owners: Vec<u32> = (0..shards).map(|_| *random.pick(&weighted)).collect();
        let fewest = fewest_moves(&members, &owners);
        let (moves, _) = rebalance(&members, &owners);
        let rule =
            format!("a plan is as short as possible; the members are {members:?}, the owners {owners:?}");
        expect_that(rule, &format!("a plan of length {fewest}"), moves.len() == fewest, moves);
    }
}
