//! Tests of the generators, and of the checkers on handwritten histories.

use super::*;
use crate::case::Case;
use crate::history::operations;
use crate::message::Roster;
use crate::node::Event;
use simnet::sim::TimedOutput;
use simnet::{NodeId, Time};
use std::collections::BTreeSet;

/// A client's number, its request and the reply, as JSON text. Client 1 uses n0, and client 2 uses n1. A
/// request that begins with `!` is a final read, and an empty reply is a timeout. Each exchange takes 1 s.
type Exchange<'a> = (u32, &'a str, &'a str);

fn judge(flags: &str, exchanges: &[Exchange<'_>]) -> (String, Stats) {
    let options: Options = format!("--node-count 2 -w {flags}").parse().unwrap();
    let mut outputs = Vec::new();
    for (&(client, request, reply), second) in exchanges.iter().zip(0..) {
        let is_final = request.starts_with('!');
        let invoked =
            Event::Invoked { request: Message::from_json(request.trim_start_matches('!')), is_final };
        let ended = match reply {
            "" => Event::TimedOut { ignored: None },
            reply => Event::Replied(Message::from_json(reply)),
        };
        let at = Time(second * 1_000_000);
        let node = NodeId(2 + client);
        outputs.extend([invoked, ended].map(|output| TimedOutput { at, node, output }));
    }
    let history = operations(&Roster::new(&options.node_names(), 2, &[]), &outputs);
    let mut stats = Stats::of(&counted_operations(&options, &history));
    let verdict = match check(&options, &history, &mut stats) {
        Ok(Judgement::Held) => "valid".to_string(),
        Ok(_) => "unknown".to_string(),
        Err(violation) => violation.rule,
    };
    (verdict, stats)
}

fn verdict(flags: &str, exchanges: &[Exchange<'_>]) -> String {
    judge(flags, exchanges).0
}

const MALFORMED: &str = "replies have the form that the workload specifies";
const ABORTED: &str = r#"{"type":"error","code":14}"#;
const CRASHED: &str = r#"{"type":"error","code":13}"#;
const READ: &str = r#"{"type":"read"}"#;
const FINAL_READ: &str = r#"!{"type":"read"}"#;

#[test]
fn echo_needs_the_same_payload_and_the_right_type() {
    let echo = |reply| verdict("echo", &[(1, r#"{"type":"echo","echo":"a"}"#, reply)]);
    assert_eq!(echo(r#"{"type":"echo_ok","echo":"a"}"#), "valid");
    assert_eq!(echo(r#"{"type":"echo_ok","echo":"b"}"#), "a reply echoes its request");
    assert_eq!(echo(r#"{"type":"echo","echo":"a"}"#), MALFORMED);
    assert_eq!(echo(r#"{"type":"echo_ok"}"#), MALFORMED);
}

#[test]
fn every_echo_needs_a_reply_unless_a_fault_stops_nodes() {
    let request = r#"{"type":"echo","echo":"a"}"#;
    for failure in ["", ABORTED] {
        let history = [(1, request, r#"{"type":"echo_ok","echo":"a"}"#), (1, request, failure)];
        assert_eq!(verdict("echo", &history), AVAILABLE);
        assert_eq!(verdict("echo --nemesis kill", &history), "valid");
    }
}

#[test]
fn a_run_without_requests_is_valid_where_it_is_in_maelstrom() {
    for (workload, expected) in
        [("lin-kv", "valid"), ("broadcast", "unknown"), ("txn-list-append", "unknown")]
    {
        let (verdict, stats) = judge(&format!("{workload} --rate 0"), &[]);
        assert_eq!(verdict, expected, "{workload}");
        assert!(stats.warnings[0].contains("--rate 0"));
    }
}

#[test]
fn an_extra_field_in_a_reply_is_malformed_or_a_warning() {
    for extra in [r#""node":"n0""#, r#""msg_id":null"#, r#""value":1"#] {
        let reply = format!(r#"{{"type":"generate_ok","id":1,{extra}}}"#);
        let history = [(1, r#"{"type":"generate"}"#, &*reply)];
        assert_eq!(verdict("unique-ids", &history), MALFORMED);
        let (verdict, stats) = judge("unique-ids --allow-extra-fields", &history);
        assert_eq!((&*verdict, stats.warnings.len()), ("valid", 1));
    }
    let reply = r#"{"type":"generate_ok","id":1,"msg_id":18446744073709551616}"#;
    assert_eq!(verdict("unique-ids", &[(1, r#"{"type":"generate"}"#, reply)]), "valid");
}

#[test]
fn ids_are_compared_as_json_without_rounding() {
    let ids = |one, other| {
        let [one, other] = [one, other].map(|id: &str| format!(r#"{{"type":"generate_ok","id":{id}}}"#));
        verdict("unique-ids", &[(1, r#"{"type":"generate"}"#, &one), (2, r#"{"type":"generate"}"#, &other)])
    };
    assert_eq!(ids("1", r#""1""#), "valid");
    assert_eq!(ids("100000000000000000000000000001", "100000000000000000000000000002"), "valid");
    assert_eq!(ids(r#"{"a":1,"b":2}"#, r#"{"b": 2, "a": 1}"#), "ids are unique");
}

#[test]
fn availability_is_the_fraction_of_requests_that_succeed() {
    let generate = r#"{"type":"generate"}"#;
    let history = [(1, generate, r#"{"type":"generate_ok","id":1}"#), (1, generate, ABORTED)];
    assert_eq!(verdict("unique-ids --availability 0.5", &history), "valid");
    assert_eq!(verdict("unique-ids --availability 0.51", &history), "the nodes stay available");
}

#[test]
fn every_nodes_final_read_must_have_every_acknowledged_value() {
    let has = r#"{"type":"read_ok","messages":[0,1]}"#;
    let lacks = r#"{"type":"read_ok","messages":[0]}"#;
    let run = |ack, first_final| {
        let history = [
            (1, r#"{"type":"broadcast","message":0}"#, r#"{"type":"broadcast_ok"}"#),
            (1, r#"{"type":"broadcast","message":1}"#, ack),
            (1, READ, r#"{"type":"read_ok","messages":null}"#),
            (2, READ, lacks),
            (2, FINAL_READ, first_final),
            (1, FINAL_READ, has),
        ];
        judge("broadcast", &history)
    };
    let (verdict, stats) = run(r#"{"type":"broadcast_ok"}"#, has);
    assert_eq!((&*verdict, stats.stable_latency.unwrap().max), ("valid", Duration::from_secs(2)));
    assert_eq!(run(r#"{"type":"broadcast_ok"}"#, lacks).0, "no acknowledged value is lost");
    assert_eq!(run(r#"{"type":"broadcast_ok"}"#, "").0, "unknown");
    assert_eq!(run(CRASHED, lacks).0, "valid");
    assert_eq!(run(ABORTED, lacks).0, "reads return only values that were added");
}

#[test]
fn a_value_that_was_read_must_stay_even_if_it_was_never_acknowledged() {
    let history = [
        (1, r#"{"type":"add","element":0}"#, r#"{"type":"add_ok"}"#),
        (1, r#"{"type":"add","element":1}"#, ""),
        (1, READ, r#"{"type":"read_ok","value":[0,1]}"#),
        (2, FINAL_READ, r#"{"type":"read_ok","value":[0]}"#),
    ];
    assert_eq!(verdict("g-set", &history), "no value that was read is lost");
}

#[test]
fn a_duplicate_in_a_read_is_a_warning() {
    let history = [
        (1, r#"{"type":"add","element":0}"#, r#"{"type":"add_ok"}"#),
        (1, FINAL_READ, r#"{"type":"read_ok","value":[0,0]}"#),
    ];
    let (verdict, stats) = judge("g-set", &history);
    assert_eq!(verdict, "valid");
    assert!(stats.warnings[0].contains("0 more than once"));
}

#[test]
fn a_counter_may_include_any_subset_of_the_indeterminate_deltas() {
    let is_valid = |value: &i64| {
        let read = format!(r#"{{"type":"read_ok","value":{value}}}"#);
        let history = [
            (1, r#"{"type":"add","delta":4}"#, r#"{"type":"add_ok"}"#),
            (1, r#"{"type":"add","delta":1}"#, ABORTED),
            (1, r#"{"type":"add","delta":3}"#, CRASHED),
            (1, r#"{"type":"add","delta":3}"#, ""),
            (1, r#"{"type":"add","delta":-5}"#, ""),
            (2, FINAL_READ, &read),
        ];
        verdict("pn-counter", &history) == "valid"
    };
    assert_eq!(Vec::from_iter((-20..20).filter(is_valid)), [-1, 2, 4, 5, 7, 10]);
}

#[test]
fn lin_kv_checks_the_errors_of_reads_and_cas() {
    let write = (1, r#"{"type":"write","key":0,"value":1}"#, r#"{"type":"write_ok"}"#);
    let read = (1, r#"{"type":"read","key":0}"#, r#"{"type":"read_ok","value":1}"#);
    let cas = (1, r#"{"type":"cas","key":0,"from":1,"to":1}"#, r#"{"type":"cas_ok"}"#);
    let then = |request, reply| verdict("lin-kv", &[write, read, cas, (2, request, reply)]);
    let missing = r#"{"type":"error","code":20}"#;
    let differs = r#"{"type":"error","code":22}"#;
    assert_eq!(then(r#"{"type":"read","key":1}"#, missing), "valid");
    assert_eq!(then(r#"{"type":"read","key":0}"#, missing), "each key is linearizable");
    assert_eq!(then(r#"{"type":"cas","key":0,"from":2,"to":3}"#, differs), "valid");
    assert_eq!(then(r#"{"type":"cas","key":0,"from":1,"to":3}"#, differs), "each key is linearizable");
}

#[test]
fn an_error_that_is_no_result_of_its_request_does_not_count_as_served() {
    let write = r#"{"type":"write","key":0,"value":1}"#;
    // A regular error is available, but does not show that this type of request can succeed.
    for (request, code, expected) in [
        (r#"{"type":"read","key":0}"#, 20, "unknown"),
        (r#"{"type":"read","key":0}"#, 22, AVAILABLE),
        (write, 20, AVAILABLE),
        (write, 22, AVAILABLE),
    ] {
        let reply = format!(r#"{{"type":"error","code":{code}}}"#);
        let verdict = verdict("lin-kv --availability total", &[(1, request, &reply)]);
        assert_eq!(verdict, expected, "error {code} for {request}");
    }
}

#[test]
fn an_audit_needs_only_one_node_and_is_not_counted() {
    let audit = |reply| {
        let read = r#"!{"type":"read","key":0}"#;
        let write = (1, r#"{"type":"write","key":0,"value":1}"#, r#"{"type":"write_ok"}"#);
        judge("lin-kv --availability total", &[write, (1, read, reply), (2, read, ABORTED)])
    };
    let (verdict, stats) = audit(r#"{"type":"read_ok","value":1}"#);
    assert_eq!((&*verdict, stats.operations), ("valid", 1));
    assert_eq!(audit(r#"{"type":"error","code":20}"#).0, "each key is linearizable");
    assert_eq!(audit(ABORTED).0, "unknown");
}

#[test]
fn a_collection_must_be_present_and_only_a_list_may_be_null() {
    for (workload, request, field, is_list) in [
        ("broadcast", READ, "messages", true),
        ("g-set", READ, "value", true),
        ("kafka", r#"{"type":"poll","offsets":{"k":0}}"#, "msgs", false),
        ("kafka", r#"{"type":"list_committed_offsets","keys":["k"]}"#, "offsets", false),
    ] {
        let kind = Message::from_json(request).kind();
        let is_malformed = |rest: &str| {
            verdict(workload, &[(1, request, &format!(r#"{{"type":"{kind}_ok"{rest}}}"#))]) == MALFORMED
        };
        assert!(is_malformed("") && is_malformed(&format!(r#","{field}":7"#)), "{workload} {kind}");
        assert_eq!(is_malformed(&format!(r#","{field}":null"#)), !is_list, "{workload} {kind}");
    }
}

#[test]
fn a_consumer_commits_and_keeps_offsets_only_for_its_assignment() {
    let poll = |key: &str| Message::new(&json!({"type": "poll", "offsets": {key: 0}}));
    let mut consumer = kafka::Consumer::default();
    consumer.fill_in(&poll("a"));
    let reply = Message::new(&json!({"type": "poll_ok", "msgs": {"a": [[3, 1]], "b": [[9, 1]]}}));
    assert_eq!(
        consumer.advance(&reply).unwrap().body(),
        json!({"type": "commit_offsets", "offsets": {"a": 3}})
    );
    assert_eq!(consumer.advance(&reply), None);
    assert_eq!(consumer.fill_in(&poll("a"))["offsets"], json!({"a": 4}));
    assert_eq!(consumer.fill_in(&poll("b"))["offsets"], json!({"b": 0}));
    assert_eq!(consumer.fill_in(&poll("a"))["offsets"], json!({"a": 0}));
}

#[test]
fn a_poll_and_its_commit_are_one_operation() {
    let commit = r#"{"type":"commit_offsets","offsets":{"k":0}}"#;
    let poll = (1, r#"{"type":"poll","offsets":{}}"#, r#"{"type":"poll_ok","msgs":{}}"#);
    let history = [poll, (1, commit, r#"{"type":"commit_offsets_ok"}"#), poll, (1, commit, "")];
    let (_, stats) = judge("kafka", &history);
    assert_eq!((stats.operations, stats.ok, stats.indeterminate), (2, 1, 1));
}

#[test]
fn kafka_polls_must_follow_the_log() {
    let run = |second_offset: u64, polls: &[(&str, u64, &str)]| {
        let ack = format!(r#"{{"type":"send_ok","offset":{second_offset}}}"#);
        let poll = |(mark, start, records): &(&str, u64, &str)| {
            let request = format!(r#"{mark}{{"type":"poll","offsets":{{"k":{start}}}}}"#);
            (request, format!(r#"{{"type":"poll_ok","msgs":{{"k":{records}}}}}"#))
        };
        let polls: Vec<_> = polls.iter().map(poll).collect();
        let mut history = vec![
            (1, r#"{"type":"send","key":"k","msg":1}"#, r#"{"type":"send_ok","offset":10}"#),
            (1, r#"{"type":"send","key":"k","msg":2}"#, &ack),
        ];
        history.extend(polls.iter().map(|(request, reply)| (2, request.as_str(), reply.as_str())));
        verdict("kafka", &history)
    };
    assert_eq!(
        run(20, &[("", 0, "[]"), ("!", 0, "[[10,1]]"), ("!", 11, "[[20,2]]"), ("!", 21, "null")]),
        "valid"
    );
    assert_eq!(run(10, &[]), "an offset holds one message");
    assert_eq!(run(9, &[]), "a client's sends get increasing offsets");
    assert_eq!(run(20, &[("", 0, r#"[],"other":[[0,1]]"#)]), "polls return only messages that were sent");
    assert_eq!(run(20, &[("", 0, "[[10,1],[11,2]]")]), "a message has one offset");
    assert_eq!(run(20, &[("", 0, "[[10,1],[11,3]]")]), "polls return only messages that were sent");
    assert_eq!(run(20, &[("", 0, "[[20,2]]")]), "polls do not skip messages");
    assert_eq!(run(20, &[("", 11, "[[10,1]]")]), "polls do not go back");
    assert_eq!(run(20, &[("", 0, "[[20,2],[10,1]]")]), "polls do not go back");
    assert_eq!(run(20, &[("!", 0, "[[10,1]]"), ("!", 11, "[]")]), "no acknowledged message is lost");
}

#[test]
fn an_aborted_write_may_be_read_only_under_read_uncommitted() {
    let run = |model, reply| {
        let history = [
            (1, r#"{"type":"txn","txn":[["w",0,1]]}"#, ABORTED),
            (2, r#"{"type":"txn","txn":[["r",0,null]]}"#, reply),
        ];
        verdict(&format!("txn-rw-register --consistency-models {model}"), &history)
    };
    let dirty = r#"{"type":"txn_ok","txn":[["r",0,1]]}"#;
    assert_eq!(run("read-uncommitted", dirty), "valid");
    assert_eq!(run("read-uncommitted", r#"{"type":"txn_ok","txn":[["r",0,null]]}"#), "unknown");
    assert_eq!(
        run("read-uncommitted,read-committed", dirty),
        simnet::transactions::Model::ReadCommitted.rule()
    );
    assert_eq!(run("read-uncommitted", r#"{"type":"txn_ok","txn":[["r",1,null]]}"#), MALFORMED);
    assert_eq!(run("read-uncommitted", r#"{"type":"txn_ok","txn":[]}"#), MALFORMED);
}

#[test]
fn convergence_needs_agreement_on_a_value_that_was_not_overwritten() {
    let body = |kind: &str, txn: &str| format!(r#"{{"type":"{kind}","txn":[{txn}]}}"#);
    let converged = |second_saw: &str, finals: [&str; 2]| {
        let read = |value: &str| format!(r#"["r",7,{value}]"#);
        let update = |saw: &str| format!(r#"{},["w",7,2]"#, read(saw));
        let final_read = format!("!{}", body("txn", &read("null")));
        verdict(
            "txn-rw-register --consistency-models read-committed --convergence",
            &[
                (1, &body("txn", r#"["w",7,1]"#), &body("txn_ok", r#"["w",7,1]"#)),
                (2, &body("txn", &update("null")), &body("txn_ok", &update(second_saw))),
                (1, &final_read, &body("txn_ok", &read(finals[0]))),
                (2, &final_read, &body("txn_ok", &read(finals[1]))),
            ],
        )
    };
    assert_eq!(converged("null", ["1", "1"]), "valid");
    assert_eq!(converged("1", ["2", "2"]), "valid");
    assert_eq!(converged("null", ["1", "2"]), "replicas converge");
    assert_eq!(converged("1", ["1", "1"]), "an overwritten value is not final");
    assert_eq!(converged("null", ["null", "null"]), "an overwritten value is not final");
}

#[test]
fn convergence_finds_a_write_cycle_among_blind_writes() {
    let body = |kind: &str, function: &str, [x, y]: [&str; 2]| {
        format!(r#"{{"type":"{kind}","txn":[["{function}",7,{x}],["{function}",8,{y}]]}}"#)
    };
    let converged = |finals| {
        verdict(
            "txn-rw-register --consistency-models read-uncommitted --convergence",
            &[
                (1, &body("txn", "w", ["1", "1"]), &body("txn_ok", "w", ["1", "1"])),
                (2, &body("txn", "w", ["2", "2"]), &body("txn_ok", "w", ["2", "2"])),
                (1, &format!("!{}", body("txn", "r", ["null", "null"])), &body("txn_ok", "r", finals)),
            ],
        )
    };
    assert_eq!(converged(["1", "1"]), "valid");
    assert_eq!(converged(["1", "2"]), "all keys order transactions alike");
}

#[test]
fn convergence_finds_a_transaction_that_is_overwritten_by_one_that_it_has_read() {
    let txn = |kind: &str, txn: &str| format!(r#"{{"type":"{kind}","txn":[{txn}]}}"#);
    let converged = |model: &str| {
        let writes = r#"["w",7,1],["w",8,1]"#;
        verdict(
            &format!("txn-rw-register --consistency-models {model} --convergence"),
            &[
                (1, &txn("txn", writes), &txn("txn_ok", writes)),
                (2, &txn("txn", r#"["r",7,null],["w",8,2]"#), &txn("txn_ok", r#"["r",7,1],["w",8,2]"#)),
                (1, &format!("!{}", txn("txn", r#"["r",8,null]"#)), &txn("txn_ok", r#"["r",8,1]"#)),
            ],
        )
    };
    assert_eq!(converged("read-uncommitted"), "valid");
    assert_eq!(converged("read-committed"), simnet::transactions::Model::ReadCommitted.rule());
}

fn generate(flags: &str, seed: u64) -> Case {
    Case::generate(&flags.parse().unwrap(), seed)
}

#[test]
fn written_values_are_unique_and_unordered() {
    for (flags, field) in
        [("-w broadcast", "message"), ("-w kafka --key-count 1 --max-writes-per-key 999", "msg")]
    {
        let case = generate(flags, 0);
        let values: Vec<u64> =
            case.requests.iter().filter_map(|planned| planned.request.field(field)).collect();
        let descents = values.array_windows().filter(|[first, second]| first > second).count();
        assert!(descents > values.len() / 3, "{values:?}");
        assert_eq!(BTreeSet::from_iter(&values).len(), values.len());
    }
}

#[test]
fn lin_kv_uses_one_key_at_a_time_unless_told_otherwise() {
    for (flags, count) in [("", 1), ("-w lin-kv", 1), ("--key-count 3", 3), ("-w kafka", 10)] {
        assert_eq!(flags.parse::<Options>().unwrap().key_count, count, "{flags}");
    }
}

#[test]
fn a_quiet_period_has_no_requests_and_an_extended_fault_outlasts_the_last() {
    for seed in 0..20 {
        let case = generate(
            "-w g-set --time-limit 10 --quiet-period 30 --nemesis partition --extend-faults 7",
            seed,
        );
        let seconds: BTreeSet<u64> = case.requests.iter().map(|planned| planned.at.as_secs()).collect();
        assert_eq!(seconds, (0..5).chain(35..40).collect());
        let last = case.faults.last().unwrap();
        assert!(last.at.0 < 40_000_000, "{last}");
        assert_eq!(last.at.0 + last.lasts.unwrap().0, 47_000_000, "{last}");
    }
}
