//! Tests of the adversarial search, on an election in which two candidates compete for the votes of three voters.

use serde::{Deserialize, Serialize};
use simnet::adversary::{Adversary, Counterexample, EVENTS_PER_SEED, Finding, Target};
use simnet::campaign::TestId;
use simnet::scenario::End;
use simnet::{Cluster, Context, Coverage, Judgement, Message, Monitor, MonitorEvent, NodeId, Nodes, Observe};
use simnet::{Process, Scenario, Time, Violation, this_test};
use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};

const VOTERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const ONE_WINNER: &str = "at most one candidate wins";

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Bug {
    None,
    VoteIsNotSynced,
    DuplicatesAreCounted,
    /// A voter that is asked twice panics.
    Panics,
    /// A voter answers each request with its number, and the second answer counts again.
    SecondAnswerCounts,
    /// A candidate wins without votes, but only once in the test program.
    WinsOnce,
}

static HAS_WON_ONCE: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Election {
    Ask,
    Vote,
    /// JSON cannot represent a map with such keys.
    NumberedVote(BTreeMap<(u32, u32), ()>),
}

impl Message for Election {
    fn name(&self) -> &'static str {
        match self {
            Election::Ask => "Ask",
            Election::Vote | Election::NumberedVote(_) => "Vote",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Node {
    bug: Bug,
    requests: u32,
    voters: BTreeSet<NodeId>,
    votes: usize,
    has_won: bool,
}

impl Node {
    fn on_ask(&mut self, from: NodeId, ctx: &mut Context<'_, Self>) {
        self.requests += 1;
        assert!(self.bug != Bug::Panics || self.requests < 2, "a voter is asked once: got 2 requests");
        if ctx.storage().read("vote").unwrap_or(from) != from {
            return;
        }
        ctx.storage().write("vote", &from);
        if self.bug != Bug::VoteIsNotSynced {
            ctx.storage().sync();
        }
        if self.bug == Bug::SecondAnswerCounts {
            ctx.send(from, Election::NumberedVote(BTreeMap::from([((0, self.requests), ())])));
        } else {
            ctx.send(from, Election::Vote);
        }
    }

    fn on_vote(&mut self, from: NodeId, counts_twice: bool, ctx: &mut Context<'_, Self>) {
        if self.voters.insert(from) || self.bug == Bug::DuplicatesAreCounted {
            self.votes += if counts_twice { 2 } else { 1 };
        }
        if self.votes >= 2 && !self.has_won {
            self.has_won = true;
            ctx.output(());
        }
    }
}

impl Process for Node {
    type Message = Election;
    type Timer = ();
    type Output = ();

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if !VOTERS.contains(&ctx.me()) {
            ctx.broadcast(&VOTERS, Election::Ask);
        }
    }

    fn receive(&mut self, from: NodeId, message: Election, ctx: &mut Context<'_, Self>) {
        if self.bug == Bug::WinsOnce && !HAS_WON_ONCE.swap(true, Ordering::Relaxed) {
            ctx.output(());
            ctx.output(());
        }
        match message {
            Election::Ask => self.on_ask(from, ctx),
            Election::Vote => self.on_vote(from, false, ctx),
            Election::NumberedVote(number) => self.on_vote(from, number.contains_key(&(0, 2)), ctx),
        }
    }
}

impl Observe for Node {
    type View = usize;

    fn view(&self) -> usize {
        self.votes
    }
}

#[derive(Clone, Default)]
struct OneWinner {
    winners: u32,
}

impl Monitor<Node> for OneWinner {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        _nodes: &dyn Nodes<Node>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if let MonitorEvent::Output { .. } = event {
            self.winners += 1;
        }
        if self.winners > 1 { Err(Violation::new(ONE_WINNER, "1 winner", "2 winners")) } else { Ok(()) }
    }
}

fn cluster(bug: Bug) -> Cluster<Node> {
    let mut cluster = Cluster::new();
    for name in ["v1", "v2", "v3", "c1", "c2"] {
        cluster.node(name, move || Node {
            bug,
            requests: 0,
            voters: BTreeSet::new(),
            votes: 0,
            has_won: false,
        });
    }
    cluster
}

fn target(bug: Bug) -> Target<Node> {
    Target::new(&cluster(bug), OneWinner::default()).with_servers(&VOTERS)
}

/// Returns the failure report of a search of one seed.
fn report(id: TestId, target: impl Fn() -> Target<Node> + Sync) -> String {
    let search = || Adversary::new(id).events(EVENTS_PER_SEED).run(|_| target());
    let panic = catch_unwind(AssertUnwindSafe(search)).expect_err("the search should fail");
    *panic.downcast::<String>().expect("a report is a string")
}

fn scenario_of(report: &str) -> Scenario {
    let path = report.lines().find_map(|line| line.strip_prefix("  scenario: "));
    let path = path.unwrap_or_else(|| panic!("no scenario in:\n{report}"));
    Scenario::read(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn assert_violates(scenario: &Scenario, bug: Bug, rule: &str) {
    let played = scenario.run(&cluster(bug), OneWinner::default());
    assert_matches!(played.end(), End::Broken(violation) if violation.rule == rule, "{:?}", played.end());
}

#[test]
fn a_correct_protocol_passes_every_strategy() {
    let target = |_| target(Bug::None).with_crashes(&VOTERS).with_leaders(|node| node.has_won).into();
    let finding = Adversary::new(this_test!()).events(3 * EVENTS_PER_SEED).find(&target);
    assert_eq!(finding, Finding::Nothing { events: 3 * EVENTS_PER_SEED });
}

#[test]
fn a_missing_sync_is_shrunk_to_a_scenario_that_replays() {
    let report = report(this_test!(), || target(Bug::VoteIsNotSynced).with_crashes(&VOTERS));
    let scenario = scenario_of(&report);
    assert_violates(&scenario, Bug::VoteIsNotSynced, ONE_WINNER);
    // Each candidate needs 2 requests and 2 votes, and the voter in common crashes and restarts.
    assert_eq!(scenario.len(), 10, "{scenario}");
}

#[test]
fn a_counterexample_names_its_cluster_for_the_explorer() {
    let target = target(Bug::DuplicatesAreCounted).into();
    let counterexample = Counterexample::of(&target, 0, ONE_WINNER, "01-election").unwrap();
    let text =
        counterexample.scenario_in("01-election", "vote", serde_json::json!({"voters": 3})).to_string();

    let scenario = Scenario::read(&text).unwrap();
    assert_eq!((scenario.lab(), scenario.protocol()), (Some("01-election"), Some("vote")));
    assert_eq!(scenario.roles(), Some(&serde_json::json!({"voters": 3})));
    assert_violates(&scenario, Bug::DuplicatesAreCounted, ONE_WINNER);
}

#[test]
fn nodes_crash_only_if_the_target_allows_it() {
    Adversary::new(this_test!()).events(EVENTS_PER_SEED).run(|_| target(Bug::VoteIsNotSynced));
}

#[test]
fn every_strategy_finds_a_counted_duplicate() {
    for seed in 0..3 {
        let target = |_| target(Bug::DuplicatesAreCounted).with_leaders(|node| node.has_won).into();
        let finding = Adversary::new(this_test!()).events(1).first_seed(seed).find(&target);
        assert_matches!(&finding, Finding::Violation { violation, .. } if violation.rule == ONE_WINNER,
            "{finding:?}");
    }
}

#[test]
fn the_result_does_not_depend_on_the_number_of_threads() {
    let target = |seed| target(if seed == 0 { Bug::None } else { Bug::DuplicatesAreCounted }).into();
    let find = |threads| Adversary::new(this_test!()).first_seed(0).threads(threads).find(&target);
    let alone = find(1);
    assert_matches!(alone, Finding::Violation { seed: 1, .. });
    assert_eq!(find(4), alone);
}

#[test]
fn a_failed_assertion_in_a_handler_is_a_violation() {
    let scenario = scenario_of(&report(this_test!(), || target(Bug::Panics)));
    assert_violates(&scenario, Bug::Panics, "a voter is asked once");
    assert_eq!(scenario.len(), 2, "{scenario}");
}

#[test]
fn the_judge_checks_the_outputs_of_each_run() {
    let no_winner = |outputs: &[_]| match outputs {
        [] => Judgement::Held,
        _ => Judgement::Broken(Violation::new("no candidate wins", "no output", "an output")),
    };
    let report = report(this_test!(), || target(Bug::None).with_judge(no_winner));
    assert!(report.starts_with("rule broken: no candidate wins"), "{report}");
    assert_eq!(scenario_of(&report).len(), 4, "{report}");
}

#[test]
fn a_judge_that_gives_up_makes_the_search_undecided() {
    let give_up = |outputs: &[_]| match outputs {
        [] => Judgement::Held,
        _ => Judgement::Unknown("too many outputs".to_owned()),
    };
    let target = |_| target(Bug::None).with_judge(give_up).into();
    let finding = Adversary::new(this_test!()).events(1).first_seed(0).find(&target);
    assert_eq!(finding, Finding::Unknown { seed: 0, why: "too many outputs".to_owned() });
}

#[test]
fn messages_without_a_json_form_are_told_apart_in_the_replay() {
    let scenario = scenario_of(&report(this_test!(), || target(Bug::SecondAnswerCounts)));
    assert_violates(&scenario, Bug::SecondAnswerCounts, ONE_WINNER);
}

#[test]
fn a_violation_that_does_not_replay_is_undecided() {
    let report = report(this_test!(), || target(Bug::WinsOnce));
    assert!(report.starts_with("unknown: the search found a violation of `at most one"), "{report}");
    assert!(!report.contains("step budget"), "{report}");
}

#[test]
fn the_search_ends_if_no_step_is_possible() {
    let mut alone = Cluster::new();
    alone.node("v1", || cluster(Bug::None).build(VOTERS[0]).unwrap());
    let target = |_| Target::new(&alone, OneWinner::default()).with_leaders(|_| false).into();
    let finding = Adversary::new(this_test!()).events(3 * EVENTS_PER_SEED).find(&target);
    assert_eq!(finding, Finding::Nothing { events: 3 * EVENTS_PER_SEED });
}
