//! Runs the workloads, faults and shrinking against nodes in this process.

use crate::nodes::{Node, Strategy};
use serde_json::json;
use simnet::Judgement;
use simtest::{Options, Report};
use std::time::Duration;

const CHALLENGE_3C: &str = "broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition";

fn test(strategy: Strategy, flags: &str) -> Report {
    let options: Options = format!("--shrink-time 3600 -w {flags}").parse().unwrap();
    let node = if flags.contains("counter") { Node::new(strategy).counting() } else { Node::new(strategy) };
    simtest::test_in_process(&options, move || node.clone())
}

fn rule(report: &Report) -> &str {
    let Judgement::Broken(violation) = &report.verdict else {
        panic!("expected a violation, got:\n{report}")
    };
    &violation.rule
}

#[test]
fn every_workload_accepts_one_copy_and_rejects_unsynchronized_copies() {
    let strict = simnet::transactions::Model::StrictSerializable.rule();
    for (workload, broken) in [
        ("unique-ids", "ids are unique"),
        ("broadcast", "no acknowledged value is lost"),
        ("g-set", "no acknowledged value is lost"),
        ("g-counter", "every node's counter converges to the sum of the deltas"),
        ("pn-counter", "every node's counter converges to the sum of the deltas"),
        ("lin-kv", "each key is linearizable"),
        ("kafka", "an offset holds one message"),
        ("txn-rw-register", &strict),
        ("txn-list-append", &strict),
    ] {
        let flags = format!("{workload} --node-count 2 --concurrency 2n --time-limit 5 --rate 40 --seeds 2");
        test(Strategy::Primary, &format!("{flags} --latency 20 --latency-dist exponential")).assert_valid();
        test(Strategy::Primary, &format!("{flags} --nemesis partition --nemesis-interval 1")).assert_valid();
        let report = test(Strategy::Alone, &flags);
        assert_eq!(rule(&report), broken, "{report}");
        assert!(report.json["shrunk"]["requests"].as_array().unwrap().len() <= 4, "{report}");
    }
}

#[test]
fn a_lost_broadcast_shrinks_to_one_request_and_one_partition() {
    for seed in 0..3 {
        let report = test(Strategy::SendOnce, &format!("{CHALLENGE_3C} --seed {seed}"));
        let shrunk = &report.json["shrunk"];
        assert_eq!(shrunk["requests"].as_array().unwrap().len(), 1, "{report}");
        assert_eq!(shrunk["requests"][0]["type"], "broadcast");
        assert_eq!(shrunk["faults"].as_array().unwrap().len(), 1, "{report}");
        let text = report.to_string();
        assert!(text.starts_with("rule broken: no acknowledged value is lost\n  expected: "), "{text}");
        assert!(text.contains("──x loss") && text.contains("VIOLATION"), "{text}");
    }
}

#[test]
fn the_diagram_of_a_shrunk_run_omits_idle_and_repeated_gossip() {
    let text = test(Strategy::SkipLast, "broadcast --node-count 3 --time-limit 20.2").to_string();
    assert!(!text.contains("gossip values=[]") && !text.contains("lines omitted"), "{text}");
    for peer in ["n0", "n1"] {
        let is_send =
            |line: &&str| line.contains(" gossip values=[") && line.ends_with(&format!("] → {peer}"));
        assert_eq!(text.lines().filter(is_send).count(), 1, "{text}");
    }
    assert!(text.contains("idle or repeated messages"), "{text}");
}

#[test]
fn gossip_survives_every_fault_that_keeps_memory() {
    let flags = "broadcast --node-count 3 --time-limit 20 --nemesis-interval 2 --nemesis";
    for (nemesis, counter) in [
        ("partition", "partition"),
        ("loss", "loss"),
        ("duplicate", "duplicate"),
        ("pause", "pause"),
        ("storm", "slow"),
    ] {
        let reports = (0..4).map(|seed| test(Strategy::Gossip, &format!("{flags} {nemesis} --seed {seed}")));
        let fired = reports
            .inspect(Report::assert_valid)
            .filter_map(|report| report.json["faults"][counter].as_u64());
        assert!(fired.sum::<u64>() > 0, "{nemesis} never took effect");
    }
}

#[test]
fn a_crashed_node_is_set_up_again_and_has_lost_its_memory() {
    let report = test(Strategy::SendOnce, "broadcast --node-count 2 --time-limit 20 --nemesis kill");
    assert_eq!(rule(&report), "no acknowledged value is lost");
    assert!(report.json["messages"]["topology_ok"]["count"].as_u64() > Some(2), "{}", report.json);
}

#[test]
fn statistics_count_server_messages_and_stale_reads() {
    let report = test(Strategy::SendOnce, "broadcast --node-count 5 --time-limit 5 --rate 100 --latency 100");
    report.assert_valid();
    let stats = &report.stats;
    let sent = |kind: &str| report.json["messages"][kind]["count"].as_u64().unwrap();
    assert!((450..550).contains(&stats.operations), "{report}");
    assert_eq!((stats.operations, stats.ok), (sent("broadcast") + sent("read"), stats.operations));
    assert_eq!(stats.server_messages, 4 * sent("broadcast"));
    let stable = stats.stable_latency.unwrap();
    assert!(
        Duration::from_millis(50) < stable.median && stable.max <= Duration::from_millis(100),
        "{report}"
    );
}

#[test]
fn every_node_is_read_even_with_a_single_client() {
    let report = test(Strategy::Alone, "broadcast --nodes a,b --concurrency 1 --time-limit 2");
    assert!(report.to_string().contains("is missing at b;"), "{report}");
}

#[test]
fn a_seed_determines_the_run() {
    let hash = |seed| {
        test(Strategy::Gossip, &format!("{CHALLENGE_3C} --rate 2 --seed {seed}")).json["trace_hash"].clone()
    };
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}

#[test]
fn a_primary_is_unavailable_during_a_partition() {
    let report = test(
        Strategy::Primary,
        "echo --node-count 2 --time-limit 9 --nemesis partition --availability total",
    );
    assert_eq!((rule(&report), &report.json["valid"]), ("the nodes stay available", &json!(false)));
}

#[test]
fn a_store_that_loses_its_data_in_a_crash_is_invalid_at_any_rate() {
    for workload in ["lin-kv", "txn-list-append", "txn-rw-register"] {
        for rate in [5, 500] {
            let flags = format!("{workload} --node-count 1 --time-limit 10 --rate {rate} --nemesis kill");
            // The requests stop before some faults end, so only the final reads can find those losses.
            let report = test(Strategy::Alone, &format!("{flags} --seed 1 --shrink-time 0"));
            assert_eq!(report.exit_status(), 1, "{flags}: {report}");
        }
    }
}

#[test]
fn only_a_real_time_model_forbids_losing_all_data_before_the_audit() {
    for (model, status) in [
        ("read-committed", 0),
        ("snapshot-isolation", 0),
        ("serializable", 0),
        ("strong-snapshot-isolation", 1),
        ("strict-serializable", 1),
    ] {
        // The only crash lasts until after the last request.
        let flags = "txn-list-append --node-count 1 --time-limit 10 --rate 20 --shrink-time 0 \
                     --nemesis kill --nemesis-interval 200 --extend-faults 1 --consistency-models";
        let report = test(Strategy::Alone, &format!("{flags} {model}"));
        assert_eq!(report.exit_status(), status, "{model}: {report}");
    }
}

#[test]
fn an_extra_field_in_topology_ok_is_invalid_or_a_warning() {
    let flags = "broadcast --node-count 1 --time-limit 2";
    let report = test(Strategy::RepeatsTopology, flags);
    assert_eq!(rule(&report), "replies have the form that the workload specifies");

    let report = test(Strategy::RepeatsTopology, &format!("{flags} --allow-extra-fields"));
    report.assert_valid();
    let warnings = &report.stats.warnings;
    assert!(warnings.len() == 1 && warnings[0].contains("`topology_ok` has no field"), "{warnings:?}");
}

#[test]
fn nodes_start_at_different_times_and_receive_init_first() {
    let flags = "broadcast --node-count 5 --time-limit 2";
    let duration = |spread| {
        // These nodes send gossip from their start, and fail if a message precedes `init`.
        let report = test(Strategy::Gossip, &format!("{flags} --start-spread {spread}"));
        report.assert_valid();
        report.json["virtual_us"].as_u64().unwrap()
    };
    assert!(duration(0) < 12_001_000);
    assert!(duration(60) > 22_000_000);
}

#[test]
fn delays_vary_unless_the_latency_is_positive_and_constant() {
    // Most requests are forwarded once. The messages from and to the client take 1 µs each.
    let flags = "echo --node-count 5 --time-limit 5 --rate 100";
    let varied = test(Strategy::Primary, flags).stats.latency.unwrap();
    assert!(varied.median < Duration::from_micros(500) && varied.max > 6 * varied.median, "{varied:?}");

    for (latency, micros) in [("0.1", 102), ("0.5", 502), ("2", 2_002)] {
        let exact = test(Strategy::Primary, &format!("{flags} --latency {latency}")).stats.latency.unwrap();
        assert_eq!([exact.median, exact.max], [Duration::from_micros(micros); 2]);
    }
}

#[test]
fn a_model_that_needs_no_replication_suggests_the_check_of_convergence() {
    let flags = "txn-rw-register --node-count 2 --time-limit 2 --rate 50 --consistency-models read-committed";
    let report = test(Strategy::Alone, flags);
    report.assert_valid();
    assert!(report.to_string().contains("add --convergence"), "{report}");

    for other in ["--convergence", "--node-count 1", "--consistency-models strict-serializable"] {
        let report = test(Strategy::Primary, &format!("{flags} {other}"));
        assert!(report.stats.warnings.is_empty(), "{report}");
    }
}
