//! The commands of the Gossip Glomers challenges, with correct and wrong solutions.

use crate::{report, simtest};

const CHALLENGE_3C: &str = "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition";

#[test]
#[ignore = "needs Python and the tracer"]
fn a_node_that_never_retries_loses_a_value_in_a_minimal_run() {
    let (status, text) = simtest(&format!("{CHALLENGE_3C} --bin ./broadcast.py --seed 1 --shrink-time 300"));
    assert_eq!(status, 1, "{text}");
    for part in [
        "mode: traced (",
        "rule broken: no acknowledged value is lost",
        "  replay: ",
        " to 1 request and 1 fault in ",
        "gossip lost (partition)",
    ] {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

#[test]
#[ignore = "needs Python and the tracer"]
fn a_node_that_retries_survives_partitions() {
    let report = report(0, &format!("{CHALLENGE_3C} --bin ./broadcast.py retry --mode traced"));
    assert!(report["faults"]["partition"].as_u64() > Some(0), "{report}");
}

#[test]
#[ignore = "needs Python"]
fn a_program_that_speaks_the_step_protocol_is_detected_and_reproducible() {
    let [first, second] = [(); 2].map(|()| report(0, &format!("{CHALLENGE_3C} --bin ./stepped.py")));
    assert_eq!(first["mode"], "steps");
    assert_eq!(first["trace_hash"], second["trace_hash"]);
}

#[test]
#[ignore = "needs Python"]
fn real_time_runs_are_judged_but_not_shrunk() {
    // The nodes never exchange values, so the verdict does not depend on their speed.
    let flags = "-w broadcast --node-count 2 --time-limit 2 --rate 20 --recovery-time 0";
    let report = report(1, &format!("{flags} --bin ./broadcast.py alone --mode real-time"));
    assert_eq!(report["violations"][0]["rule"], "no acknowledged value is lost");
    assert!(report["reproducible"] == false && report["shrunk"].is_null(), "{report}");
}

#[test]
#[ignore = "needs Python and the tracer"]
fn a_counter_on_seq_kv_must_not_trust_stale_reads() {
    let flags = "-w g-counter --node-count 3 --rate 100 --time-limit 1 --nemesis partition --mode traced";
    report(0, &format!("{flags} --bin ./on_service.py seq-kv --seeds 2"));
    let stale = report(1, &format!("{flags} --bin ./on_service.py seq-kv stale --seeds 20 --shrink-time 0"));
    assert_eq!(stale["violations"][0]["rule"], "every node's counter converges to the sum of the deltas");
}

#[test]
#[ignore = "needs Python and the tracer"]
fn a_log_is_valid_on_lin_kv_but_not_on_lww_kv() {
    let flags = "-w kafka --node-count 2 --concurrency 2n --time-limit 0.5 --rate 1000 --mode traced";
    report(0, &format!("{flags} --bin ./on_service.py lin-kv"));
    let wrong = report(1, &format!("{flags} --bin ./on_service.py lww-kv --shrink-time 0"));
    assert_eq!(wrong["violations"][0]["rule"], "an offset holds one message");
}
