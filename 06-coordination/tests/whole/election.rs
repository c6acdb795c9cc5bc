//! Tests the election as the workload of an experiment, and the failovers that faults cause in it.

use simnet::lab::hand_calculation::{Logged, simulate};
use simnet::lab::operations::Times;

const PROGRAM: &str = env!("CARGO_BIN_EXE_coordination");

/// The server is on h1, and c1 to c3 are on h2 to h4. The run ends with the second election.
const CLUSTER: &str = "
    roles = { sessions = 0, barrier = 0, contenders = 3, rounds = 2, term = '6s' }
    placement.hosts = { h1 = ['server', 'store'], h2 = ['c1'], h3 = ['c2'], h4 = ['c3'] }
    topology.delay = '5ms'
";
/// The switches s1, s2 and s3 form a triangle, and c1 and c2 share s2.
const TRIANGLE: &str = "
    topology.kind = 'custom'
    topology.links = [
        { link = 'h1-s1' }, { link = 'h2-s2' }, { link = 'h3-s2' }, { link = 'h4-s3' },
        { link = 's1-s2' }, { link = 's2-s3' }, { link = 's1-s3' },
    ]
";

/// Runs the cluster on the triangle, with `more` keys. A cut may have no effect.
fn run(more: &str) -> Times {
    let run = Logged::of(PROGRAM, &format!("{CLUSTER}{TRIANGLE}{more}"), true);
    assert!(run.has_finished, "{:?}", run.report);
    run.report.times
}

fn run_with_cuts(cuts: &str) -> Times {
    run(&format!("topology.cuts = [{cuts}]"))
}

fn leaders(times: &Times) -> Vec<&str> {
    times.leaders.iter().map(|led| &*led.node).collect()
}

/// Returns the time from which the run's only failover is measured, if it has one.
fn failover_start_ms(times: &Times) -> Option<u64> {
    let failover = times.latencies.get("failover")?;
    assert_eq!(failover.count, 1);
    Some((times.leaders.last().unwrap().from_us - failover.p50_us) / 1_000)
}

#[test]
fn resignation_is_no_failover() {
    let times = run("");

    assert_eq!((leaders(&times), failover_start_ms(&times)), (vec!["c1", "c2"], None));
    assert_eq!((times.leaders[0].until_us, times.leaders[1].from_us), (Some(6_210_000), 6_300_000));
}

#[test]
fn cut_of_the_leaders_link_equals_its_isolation() {
    let cut = run_with_cuts("{ link = 'h2-s2', at = '2s' }");
    let isolated = run("faults = [{ fault = 'isolate', node = 'leader', at = '2s' }]");

    assert_eq!((leaders(&cut), failover_start_ms(&cut)), (vec!["c1", "c2"], Some(2_000)));
    assert_eq!(cut.latencies["failover"], isolated.latencies["failover"]);
    // The last ping is up to a third of the 2 s timeout before the cut, and the server checks once per 500 ms.
    assert!((1_333_000..2_600_000).contains(&cut.latencies["failover"].p50_us));
}

#[test]
fn crash_and_pause_can_aim_at_the_leader() {
    for fault in ["crash", "pause"] {
        let times = run(&format!("faults = [{{ fault = '{fault}', node = 'leader', at = '2s' }}]"));

        assert_eq!((leaders(&times), failover_start_ms(&times)), (vec!["c1", "c2"], Some(2_000)), "{fault}");
    }
}

#[test]
fn cut_that_separates_no_leader_is_no_failover() {
    let in_a_loop = "{ link = 's1-s2', at = '2s' }";
    let of_a_follower = "{ link = 'h4-s3', at = '2s' }";
    let shorter_than_the_session = "{ link = 'h2-s2', at = '2s', duration = '300ms' }";
    // The leader resigns at 6.21 s, and its successor leads three round trips later, at 6.3 s.
    let ending_during_the_handover = "{ link = 'h4-s3', at = '5s', duration = '1230ms' }";

    for cut in [in_a_loop, of_a_follower, shorter_than_the_session, ending_during_the_handover] {
        assert_eq!(failover_start_ms(&run_with_cuts(cut)), None, "{cut}");
    }
}

#[test]
fn failover_starts_with_the_cut_that_completes_the_separation() {
    let times = run_with_cuts("{ link = 's1-s2', at = '2s' }, { link = 's2-s3', at = '2500ms' }");

    assert_eq!((leaders(&times), failover_start_ms(&times)), (vec!["c1", "c3"], Some(2_500)));
}

#[test]
fn overlapping_cuts_count_from_the_first() {
    let times =
        run_with_cuts("{ link = 'h2-s2', at = '2s', duration = '400ms' }, { link = 'h2-s2', at = '2300ms' }");

    assert_eq!(failover_start_ms(&times), Some(2_000));
}

#[test]
fn earlier_cut_of_a_follower_does_not_start_the_failover() {
    // The follower's cut ends after the leader has given up, and before it has a successor.
    let times = run_with_cuts(
        "{ link = 'h4-s3', at = '1900ms', duration = '1500ms' }, { link = 'h2-s2', at = '2s' }",
    );

    assert!(
        times.leaders[0].until_us < Some(3_400_000) && times.leaders[1].from_us > 3_400_000,
        "{:?}",
        times.leaders
    );
    assert_eq!(failover_start_ms(&times), Some(2_000));
}

#[test]
fn first_contender_leads_first_also_from_the_slowest_link() {
    // Its round trip takes 200 ms, the longest that the default timeouts are meant for. The others have no delay.
    let experiment = "
        roles = { sessions = 0, barrier = 0, contenders = 20, rounds = 1 }
        placement.hosts = { h1 = ['server', 'store'], h2 = ['c1'] }
        topology = { hosts = 22, links = [{ link = 'h2-s1', delay = '100ms' }] }
    ";

    assert_eq!(leaders(&simulate(PROGRAM, experiment).times), ["c1"]);
}

#[test]
fn writer_is_no_leader() {
    let experiment = "roles = { sessions = 0, barrier = 0, writers = 2, rounds = 2, contenders = 1 }";

    assert_eq!(leaders(&simulate(PROGRAM, experiment).times), ["c1", "c1"]);
}
