//! Tests the commands for experiments: `topo`, `run` with `--sweep` or `--compare`, `manifest` and `merge`. A
//! shell script stands in for the lab's binary.

use crate::fixture::{CommandOutput, Fixture, write_script};
use serde_json::{Value, json};
use std::fs;

/// A fake lab binary that implements the `nodes` and `run` subcommands. With `--on local`, it reports 3 times
/// the latency of `--on sim`, and one more message, and for seed 6 an overloaded host.
const PROGRAM: &str = r#"#!/bin/sh
command=$1
while [ $# -gt 0 ]; do
  case $1 in --time-series) series=true;; --on) world=$2;; --seed) seed=$2;; --trace) trace=$2;; --experiment) experiment=$2;; esac
  shift
done
role() { sed -n "s/.*\"$1\":\"*\([a-z0-9]*\).*/\1/p" "$experiment"; }
if grep -q acceptrs "$experiment"; then
  echo "error: $experiment: unknown field \`acceptrs\`, expected one of \`acceptors\`, \`learners\`" >&2
  exit 2
fi
if [ "$command" = nodes ]; then
  node() { printf '{"name":"%s","remembers":%s,"is_client":%s}' "$1" "$2" "$3"; }
  acceptors=$(role acceptors)
  for number in $(seq "${acceptors:-2}"); do listed="$listed$(node "a$number" true false),"; done
  echo "{\"protocol\":null,\"transport\":\"tcp\",\"nodes\":[$listed$(node l1 false false),$(node c1 false true)]}"
  exit
fi
[ "$world" = moon ] && { echo "error: the world must be one of: sim local" >&2; exit 2; }
echo "$world $seed" >>runs
{ cat "$experiment"; echo; } >>experiments
[ "$seed" = 6 ] && overloaded=true
[ "$world" = local ] && host="\"host\":{\"overloaded\":${overloaded:-false},\"cpu_wait_percent\":$seed,\"wake_delay_us\":80},"
at=$((1000 * (seed % 10))) sent=4
[ "$world" = local ] && at=$((3 * at)) sent=5
acceptors=$(role acceptors)
at=$((at * ${acceptors:-2} / 2))
[ -n "$trace" ] && cat >"$trace" <<EOF
{"simnet_trace":1,"lab":"01-counter","seed":$seed,"world":"$world","nodes":["c1"],"run":"a run"}
{"at":0,"seq":0,"kind":"output","node":"c1","body":{"Asked":1}}
{"at":$at,"seq":1,"kind":"output","node":"c1","body":"Answered"}
EOF
span="{\"count\":1,\"p50_us\":$at,\"p90_us\":$at,\"p99_us\":$at,\"longest_us\":$at}"
grep -q quantiles "$experiment" && more="\"quantiles_us\":{\"Asked to Answered\":[$at]},"
grep -q warmup "$experiment" && more="$more\"warmup_us\":1,"
if [ -e counts-links ]; then
  host="$host\"notes\":[\"a remark\"],"
  host="$host\"link_counters\":{\"s1>s2\":{\"bytes\":${acceptors:-2}00,\"drops\":1}},"
fi
if [ "$world" = local ] && grep -q replay "$experiment"; then
  host="$host\"notes\":[\"skipping <replay>; next: remove it\"],"
fi
fault='{"what":"crash a1","node":"a1","is_crash":true,"from_us":1000,"until_us":2000}'
[ -n "$series" ] && more="$more\"series\":{\"latency\":\"Asked to Answered\",\"requests_us\":[[0,$at]],\"incomplete\":1,\"incomplete_us\":[900],\"bin_us\":10,\"completions\":[1],\"faults\":[$fault]},"
if [ -e loses ]; then
  echo "$COURSE_STUDY" >study
  more="$more\"omitted\":{\"Asked to Answered\":3,\"failover\":1},\"operations\":{\"ok\":1,\"failed\":2,\"pending\":1,\"skipped\":0},"
  more="$more\"medians_us\":{$(seq -f '"A to B%g":1' 30 | paste -sd, -)},"
fi
[ -e breaks ] && [ "$seed" != 5 ] && violation='{"rule":"agreement","expected":"1","got":"2"}'
times="{$more\"last_us\":{\"Answered\":$at},\"latencies\":{\"Asked to Answered\":$span}}"
echo "{$host\"lab\":\"01-counter\",\"world\":\"$world\",\"seed\":$seed,\"nodes\":[\"c1\"],\"outcome\":{\"steps\":2,\"hops\":${acceptors:-2}.25},\"violations\":[$violation],\"messages\":{\"Step\":{\"count\":$sent,\"bytes\":8}},\"faults\":{},\"times\":$times,\"trace_hash\":\"0x1\",\"virtual_us\":$at,\"real_us\":12,\"trace\":null}"
[ -n "$violation" ] && exit 1
# With 4 acceptors and seed 6, the run does not finish.
[ "$acceptors$seed" = 46 ] && exit 3
exit 0
"#;

struct Course {
    course: Fixture,
    program: String,
}

impl Course {
    fn new() -> Self {
        let course = Fixture::new();
        let path = course.path("program");
        write_script(&path, PROGRAM);
        // Replace the fixture's default experiment, which has no roles.
        course.write("01-counter/experiments/default.toml", "seed = 5\n[roles]\nacceptors = 2\n");
        Course { course, program: path.to_str().unwrap().to_owned() }
    }

    fn run(&self, line: &str) -> CommandOutput {
        self.course.course_with_program(&self.program, &line.split(' ').collect::<Vec<_>>())
    }
}

#[test]
fn topo_command_writes_all_files_for_a_54_host_network() {
    let Course { course, .. } = &Course::new();
    let result = course.course(&["topo", "-n", "3", "-l", "3", "-r", "2", "-f", "3", "--delay", "5ms"]);
    result.expect(0, &["54 hosts, 19 switches, 3 routers\n", "mininet> source target/course/topo/commands"]);
    let file = |name: &str| course.read(&format!("target/course/topo/{name}"));
    let experiment: toml::Table = file("experiment.toml").parse().unwrap();
    assert_eq!(experiment["topology"]["networks"]["lans"].as_integer(), Some(3));
    assert_eq!(experiment["topology"]["delay"].as_str(), Some("5ms"));
    let network: Value = serde_json::from_str(&file("network.json")).unwrap();
    assert_eq!(network["subnets"][8]["members"][6], serde_json::json!(["r3l3s2h3", "10.0.8.7"]));
    assert_eq!(file("commands"), "pingall\n");
    assert_eq!(file("network.svg").matches("class=\"address\"").count(), 54);
    assert!(file("network.dot").contains("  r1 -- s1 [label=\"5ms\"]\n"));
}

#[test]
fn topo_starts_nodes_on_their_hosts_with_the_client_last() {
    let course = Course::new();
    course
        .run("topo 01 -t tree,fanout=2,depth=1 --role acceptors=3 -o net")
        .expect(0, &["2 hosts, 1 switch; 4 nodes placed"]);
    let file = |name: &str| course.course.read(&format!("net/{name}"));
    assert_eq!(file("peers"), "a1=10.0.0.1:5555\na2=10.0.0.2:5555\nl1=10.0.0.1:5556\nc1=10.0.0.2:5556\n");
    let commands = file("commands");
    let node =
        |host, node| format!("{host} counter node {node} --peers net/peers --experiment net/experiment.toml");
    assert!(commands.starts_with(&format!("{} >net/a1.out 2>&1 &\n", node("h1", "a1"))), "{commands}");
    assert!(commands.ends_with(&format!("{} --timeout 60\n", node("h2", "c1"))), "{commands}");
    assert!(file("experiment.toml").contains("acceptors = 3"));
}

#[test]
fn topo_puts_several_hosts_on_each_switch_of_a_line() {
    let course = Course::new();

    course.run("topo -t linear,n=3 -o net").expect(0, &["6 hosts, 2 switches"]);
    course.run("topo 01 -t linear,3,2 --delay 5ms -o net").expect(0, &["6 hosts, 3 switches"]);

    let diagram = course.course.read("net/network.dot");
    assert!(diagram.contains("  h2s3 -- s3 [label=\"5ms\"]\n"), "{diagram}");
}

#[test]
fn topo_generates_commands_for_the_middleware() {
    let Course { course, .. } = &Course::new();
    course
        .course(&["topo", "-t", "single,20", "-p", "5", "-s", "4", "-o", "net"])
        .expect(0, &["10 nodes placed", "cargo course run 01 --on sim --experiment net/experiment.toml"]);
    let roles = &course.read("net/experiment.toml").parse::<toml::Table>().unwrap()["roles"];
    let count = |role: &str| roles[role].as_integer().unwrap();
    assert_eq!([count("publishers"), count("subscribers"), count("iterations")], [5, 4, 20]);
    assert_eq!(roles["dissemination"].as_str(), Some("Direct"));
    let commands = course.read("net/commands");
    assert_eq!(commands.lines().count(), 10);
    assert!(
        commands.starts_with("h1 zmq middleware discovery -P 5 -S 4 -a 10.0.0.1 -p 5555 -c net/config.ini >"),
        "{commands}"
    );
    assert_eq!(commands.matches(" -d 10.0.0.1:5555 ").count(), 9);
    course.course(&["topo", "-t", "single,20", "-p", "5", "-s", "4", "-o", "again"]).expect(0, &[]);
    assert_eq!(
        course.read("again/commands").replace("again/", "net/"),
        commands,
        "the same seed generates the same file"
    );
    course.course(&["topo", "-t", "single,4", "-p", "1", "-s", "1", "-b", "-o", "broker"]).expect(0, &[]);
    let starts = |line: &str| line.split(' ').take(4).collect::<Vec<_>>().join(" ");
    let commands: Vec<String> = course.read("broker/commands").lines().map(starts).collect();
    // The broker is last in the lab's node list, so it is placed on host h4, but it is the second node to
    // start.
    let expected = [
        "h1 zmq middleware discovery",
        "h4 zmq middleware broker",
        "h2 zmq middleware publisher",
        "h3 zmq middleware subscriber",
    ];
    assert_eq!(commands, expected);
    assert!(course.read("broker/experiment.toml").contains("dissemination = \"Broker\""));
}

#[test]
fn invalid_topology_is_rejected_with_the_offending_key() {
    let Course { course, .. } = &Course::new();
    for (line, message) in [
        ("topo --import sites.csv -t ring", "can be used with --import only for a .py file"),
        ("topo -t ring,5", "a shape must be single,N or linear,N or tree,fanout=N,depth=N, got `ring,5`"),
        ("topo -t single", "there are no nodes; next: name a lab, or write single,N"),
        ("topo -t single,5 -n 3", "cannot be used with"),
        ("topo -n 0", "topology.networks.routers must be 1–100, got 0"),
        ("topo -n 100 -l 100 -f 2", "topology.networks must have at most 10000 hosts"),
        ("topo --delay soon", "invalid duration `soon`"),
        ("topo -p 5", "--subscribers"),
    ] {
        course.course(&line.split(' ').collect::<Vec<_>>()).expect_usage_error(&[message]);
    }
}

#[test]
fn compare_flag_tabulates_each_metric_for_sim_and_local() {
    let course = Course::new();
    let result = course.run("run 01 --compare sim,local");
    let row = |cells: &str| {
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(result.stdout.lines().any(|line| words(line) == cells), "{cells:?} in\n{}", result.stdout);
    };
    result.expect(0, &["sim predicts, local measures", "chart: "]);
    row("measure sim local ratio");
    row("Asked to Answered 5ms 15ms 3.00x");
    row("messages 4 5 1.25x");
    row("steps 2 2 1.00x");
    assert!(course.course.read("target/course/runs/01-counter-sim-local-5.svg").contains("15ms  (3.00x)"));
    course
        .run("run 01 --compare sim,sim")
        .expect_usage_error(&["expected two different worlds, such as sim,local; got `sim,sim`"]);
    course.run("run 01 --compare sim,moon").expect_usage_error(&["the world must be one of: sim local"]);
}

#[test]
fn experiment_file_selects_measures_and_bounds() {
    let course = Course::new();
    let experiment = |hold: &str| {
        let measure = "seed = 5\n[measure]\nruns = 3\nonly = [\"last Answered\"]\n";
        course.course.write("e.toml", &format!("{measure}[hold]\n{hold}\n"));
    };
    experiment("messages = \"..5\"\n\"last Answered\" = \"..3x\"");
    let result = course.run("run 01 --compare sim,local --experiment e.toml");
    // Seeds 5, 6 and 7 take 5, 6 and 7 ms, so the median is 6 ms.
    result.expect(
        0,
        &[
            "medians of 3 runs",
            "6ms (5ms..7ms)  18ms (15ms..21ms)  3.00x",
            "local: bound met: messages is 5, expected ..5",
            "\nbound met: last Answered is 3.00x",
        ],
    );
    assert!(!result.stdout.contains("bytes"), "{}", result.stdout);
    experiment("messages = \"..4\"");
    course
        .run("run 01 --compare sim,local --experiment e.toml")
        .expect(1, &["local: bound not met: messages is 5, expected ..4"]);
    course.run("run 01 --experiment e.toml").expect(0, &["bound met: messages is 4, expected ..4"]);
    course
        .run("run 01 --on local --experiment e.toml")
        .expect(1, &["bound not met: messages is 5, expected ..4"]);
    experiment("mesages = \"..4\"");
    course.run("run 01 --experiment e.toml").expect_usage_error(&["did you mean `messages`?"]);
    experiment("messages = 4");
    course.run("run 01 --experiment e.toml").expect_usage_error(&["e.toml", "messages = 4"]);
}

/// Returns how many times the fake binary has run, from the log that it keeps.
fn runs(course: &Course) -> usize {
    fs::read_to_string(course.course.path("runs")).unwrap_or_default().lines().count()
}

#[test]
fn sweep_writes_a_row_per_run_and_resumes_from_its_csv_file() {
    let course = Course::new();
    let sweep = "run 01 --sweep roles.acceptors=2,4 --csv out.csv --plot out.svg --runs";
    course.run(&format!("{sweep} 1")).expect(0, &["roles.acceptors", "1 of 1", "plot: out.svg"]);
    assert_eq!(runs(&course), 2);
    let result = course.run(&format!("{sweep} 3"));
    assert_eq!((result.status, runs(&course)), (3, 6), "{}", result.stderr);
    assert!(result.stderr.contains("2 of 6 runs are already in the CSV file"), "{}", result.stderr);
    let row = |words: &str| {
        let shown = result.stdout.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        assert!(shown.clone().any(|line| line == words), "{words:?} in\n{}", result.stdout);
    };
    // The seeds are 5, 6 and 7. The unfinished run counts as slower than the other two.
    row("2 3 of 3 6ms (5ms..7ms)");
    row("4 2 of 3 14ms (10ms..not reached)");
    let csv = course.course.read("out.csv");
    assert!(csv.starts_with("lab,world,roles.acceptors,seed,commit,result,"), "{csv}");
    assert!(csv.contains("Asked to Answered p99 [us]") && csv.contains("4,6,,undecided"), "{csv}");
    let plot = course.course.read("out.svg");
    for words in ["Acceptors", "Asked to Answered (ms)", "medians of 3 runs", "1 of 6 runs did not finish"] {
        assert!(plot.contains(words), "{words}");
    }
    // Plotting another measure reuses the saved runs.
    course
        .run("run 01 --sweep roles.acceptors=2 --csv out.csv --plot b.svg --measure messages")
        .expect(0, &["4"]);
    assert_eq!(runs(&course), 6);
}

#[test]
fn link_counters_are_measures_and_saved_runs_without_them_are_repeated() {
    let course = Course::new();
    let study = "run 01 --sweep roles.acceptors=2,3 --csv out.csv --experiment e.toml";
    course.course.write("e.toml", "");
    course.run(study).expect(0, &[]);
    course.course.write("counts-links", "");

    course.course.write("e.toml", "[measure]\nonly = [\"s1>s2 bytes\"]\n");
    let result = course.run(study);
    result.expect(0, &["s1>s2 bytes", "200", "300"]);
    assert_eq!((runs(&course), result.stdout.matches("warning: a remark").count()), (4, 1));
    assert!(course.course.read("out.csv").contains("s1>s2 drops"));
    course.run("run 01 --links").expect(0, &["s1>s2", "drops"]);
    assert!(!course.run("run 01 --compare sim,local").stdout.contains("s1>s2"));
}

#[test]
fn study_resumes_from_a_file_that_a_spreadsheet_or_pandas_has_saved() {
    let course = Course::new();
    let study = "run 01 --sweep topology.loss=0%,5% --csv out.csv --runs";
    course.run(&format!("{study} 1")).expect(0, &[]);
    let saved = course.course.read("out.csv");
    let with_column = |name: &str, cell: &str| -> String {
        let cells = std::iter::once(name).chain(std::iter::repeat(cell));
        saved.lines().zip(cells).map(|(line, cell)| format!("{line},{cell}\n")).collect()
    };
    let indexed: String =
        saved.lines().zip(["", "0", "1"]).map(|(line, index)| format!("{index},{line}\n")).collect();
    for text in [
        format!(
            "\u{feff}{}",
            saved.replace(',', ";").replace("5%", "5,00%").replace('\n', "\r\n") + ";;;\r\n"
        ),
        indexed.replace(",5000", ",5000.0").replace("5%", "0.05").replace(",2,", ",2.0,"),
        with_column("ratio,note", "1.250,checked").replace(",5000", ",\"5,000\""),
    ] {
        course.course.write("out.csv", &text);
        let before = runs(&course);
        course.run(&format!("{study} 2")).expect(0, &["5ms (5ms..6ms)"]);
        assert_eq!(runs(&course), before + 2, "{text}");
    }
    assert_eq!(course.course.read("out.csv").matches(",1.250,checked").count(), 2);
}

#[test]
fn rows_of_another_program_are_refused() {
    let course = Course::new();
    course.run("run 01 --runs 1 --csv out.csv").expect(0, &[]);
    let saved = course.course.read("out.csv");
    write_script(&course.course.path("program"), &format!("{PROGRAM}# edited\n"));

    let refused = course.run("run 01 --runs 2 --csv out.csv");

    refused.expect_usage_error(&["the lab's program has changed", "a new file to --csv", "--reuse-outdated"]);
    assert_eq!((runs(&course), course.course.read("out.csv")), (1, saved));

    let reused = course.run("run 01 --runs 2 --csv out.csv --reuse-outdated");
    assert!(reused.expect(0, &[]).stderr.contains("warning: the lab's program has changed"));
    assert_eq!(runs(&course), 2);
    course.run("run 01 --runs 2 --csv out.csv").expect_usage_error(&["has changed"]);
}

#[test]
fn commit_counts_only_for_rows_without_a_checksum() {
    let course = Course::new();
    let commit = course.course.commit();
    course.run("run 01 --runs 1 --csv out.csv").expect(0, &[]);
    let saved = course.course.read("out.csv");
    let resume = |text: &str| {
        course.course.write("out.csv", text);
        course.run("run 01 --runs 1 --csv out.csv")
    };

    resume(&saved.replace(&commit, "0123456789ab")).expect(0, &[]);

    let without_checksum = saved.replace("run program", "my note");
    resume(&without_checksum).expect(0, &[]);
    resume(&without_checksum.replace(&commit, "0123456789ab"))
        .expect_usage_error(&["commit 0123456789ab", &commit]);
    course.course.write("01-counter/experiments/default.toml", "seed = 5\nroles = { acceptors = 2 }");
    resume(&without_checksum.replace(&commit, &format!("{commit}-dirty")))
        .expect_usage_error(&["--reuse-outdated"]);
    assert_eq!(runs(&course), 1);
}

#[test]
fn sweep_of_an_ignored_key_is_refused() {
    let course = Course::new();
    course.course.write("e.toml", "faults = [{ fault = 'crash', node = 'a1', at = '1s' }]");
    let study = |flags: &str| course.run(&format!("run 01 --experiment e.toml {flags}"));

    for (flags, key, advice) in [
        ("--on local --sweep topology.delay=1ms,200ms", "topology.delay", "--on sim"),
        ("--sweep world=sim,local --topo single --topo linear", "topology.kind", "--on sim"),
        ("--compare sim,local --sweep sync=1ms,2ms", "sync", "--on sim"),
        ("--on local --sweep network.loss=0%,5%", "network.loss", "--transport udp"),
        ("--on local --sweep transport=udp,tcp --sweep weather.loss=0%,5%", "network.loss", "tcp transport"),
        ("--on local --sweep network={delay='1ms'},{delay='2ms'}", "network.delay", "--on sim"),
        ("--on local --sweep faults[0].disk=keep,wipe", "faults[0].disk", "--on sim"),
        ("--topo single --sweep network.delay=1ms,2ms", "network.delay", "topology.delay"),
    ] {
        study(flags).expect_usage_error(&[&format!("{key} cannot be swept"), advice]);
    }
    assert!(!course.course.path("runs").exists());

    study("--on local --sweep topology.delay=1ms --sweep faults[0].at=1s,2s").expect(0, &[]);
    study("--on local --transport udp --sweep network.loss=0%,5%").expect(0, &[]);
}

#[test]
fn bound_is_refused_if_a_fault_would_be_skipped() {
    let course = Course::new();
    let run = |keys: &str, flags: &str| {
        course.course.write("e.toml", &format!("{keys}\nhold = {{ steps = '..2' }}"));
        course.run(&format!("run 01 --experiment e.toml {flags}"))
    };

    for (keys, fault) in [
        ("faults = [{ fault = 'replay', at = '1s', messages = 1 }]", "faults[0] (`replay`)"),
        ("faults = [{ fault = 'crash', node = 'a1', at = '1s', disk = 'wipe' }]", "faults[0].disk"),
        ("network = { loss = '1%' }", "network.loss"),
        ("topology = { loss = '1%' }", "topology.loss"),
        ("topology = { cuts = [{ link = 'h1-s1', at = '1s' }] }", "topology.cuts"),
    ] {
        for flags in ["--on local", "--compare sim,local"] {
            run(keys, flags).expect_usage_error(&[&format!("would skip {fault}; next: use --on sim")]);
        }
    }
    assert!(!course.course.path("runs").exists());

    run("topology = { kind = 'linear', delay = '1ms' }", "--on local").expect(0, &["bound met"]);
    run("network = { loss = '1%' }", "--on local --transport datagram").expect(0, &["bound met"]);
}

#[test]
fn wrong_units_end_a_study_after_its_first_run() {
    let course = Course::new();
    course.course.write("e.toml", "hold = { end = '..5' }");

    let mixed =
        course.run("run 01 --runs 9 --sweep roles.acceptors=2,3 --measure end --measure steps --plot p.svg");
    mixed.expect_usage_error(&["the same unit"]);
    course.run("run 01 --runs 9 --experiment e.toml").expect_usage_error(&["must use the metric's unit"]);

    assert_eq!(runs(&course), 2);
}

#[test]
fn import_adds_no_conditions_of_the_default() {
    let course = Course::new();
    course
        .course
        .write("01-counter/experiments/default.toml", "network = { loss = '5%', duplication = '5%' }");
    course.course.write("sites.csv", "from,to,one_way_ms\na,b,40");

    course.run("topo 01 --import sites.csv --out net").expect(0, &["not halved"]);

    let experiment: toml::Table = course.course.read("net/experiment.toml").parse().unwrap();
    assert_eq!(experiment.get("network"), None);
    assert_eq!(experiment["topology"]["links"][2]["delay"].as_str(), Some("40ms"));
}

#[test]
fn plots_use_the_given_labels_and_scales_and_a_cdf_resumes() {
    let course = Course::new();
    let study = "run 01 --sweep roles.acceptors=2,8,32 --csv out.csv --warmup 1us";
    course
        .run(&format!(
            "{study} --plot a.svg --title T&1 --x-label Size --y-label Time --x-scale log --no-caption"
        ))
        .expect(0, &[]);
    let plot = course.course.read("a.svg");
    assert!(
        ["T&amp;1", "Size", "Time"].iter().all(|text| plot.contains(text)) && !plot.contains("seeds"),
        "{plot}"
    );
    // The first CDF repeats the runs, because their distributions were not saved.
    for _ in 0..2 {
        course.run(&format!("{study} --cdf b.svg")).expect(0, &["CDF: b.svg"]);
        assert_eq!((runs(&course), course.course.read("out.csv").lines().count()), (6, 4));
    }
    let cdf = course.course.read("b.svg");
    assert!(
        ["acceptors 32", "Asked to Answered (ms)", "warm-up 1us"].iter().all(|text| cdf.contains(text)),
        "{cdf}"
    );
    course
        .run(&format!("{study} --cdf b.svg --measure messages"))
        .expect_usage_error(&["--cdf needs a latency"]);
    course
        .run(&study.replace("1us", "2us"))
        .expect_usage_error(&["measure.warmup is 1us in the file, but 2us"]);
    course
        .run("run 01 --warmup 1s")
        .expect_usage_error(&["the run ended at 5ms, within the warm-up period of 1s"]);
    course
        .run("run 01 --sweep topology.loss=0%,5% --plot a.svg --x-scale log")
        .expect_usage_error(&["cannot be logarithmic"]);
}

#[test]
fn topo_imports_graphml_and_names_the_file_in_errors() {
    let course = Course::new();
    let graph = r#"<graphml><graph><node id="Rome"/><node id="Oslo"/><edge source="Rome" target="Oslo"/></graph></graphml>"#;
    course.course.write("g.graphml", graph);
    let imported = course.run("topo --import g.graphml --out net");
    assert!(imported.expect(0, &["2 hosts, 2 switches"]).stderr.contains("no delay is known for 1 link"));
    course.course.write("g.graphml", &graph[..40]);
    course.run("topo --import g.graphml --out net").expect_usage_error(&["g.graphml: "]);
}

#[test]
fn topo_imports_a_latency_matrix_with_loops() {
    let course = Course::new();
    course.course.write("m.csv", "\u{feff},us-east-1,eu,ap\r\nus-east-1,,80,150\r\neu,80,,200\r\n");
    course.run("topo 01 --import m.csv --out net").expect(0, &["3 hosts, 3 switches"]);
    let experiment = course.course.read("net/experiment.toml");
    assert!(
        ["us-east-1-s1", "100ms", "routing = \"hops\""].iter().all(|text| experiment.contains(text)),
        "{experiment}"
    );
    assert!(course.course.read("net/commands").starts_with("_h1 counter node a1"));
    assert!(course.course.read("net/network.dot").contains("\"us-east-1\" -- s1"));
    let diagram = course.course.read("net/network.svg");
    for label in [">us-east-1 <", ">eu <", ">ap <", ">40ms</text>", ">75ms</text>", ">100ms</text>"] {
        assert!(diagram.contains(label), "no {label} in {diagram}");
    }
}

#[test]
fn flags_of_an_import_spare_the_links_of_its_hosts() {
    let course = Course::new();
    course.course.write("m.csv", ",a,b\na,0,80\nb,0,0\n");

    let import = course.run("topo --import m.csv --delay 5ms --loss 1% --rate 10mbit --out net");

    for warning in ["ignoring the latency 0 of 1 pair", "--delay has no effect"] {
        assert!(import.expect(0, &[]).stderr.contains(warning), "{}", import.stderr);
    }
    let network: Value = serde_json::from_str(&course.course.read("net/network.json")).unwrap();
    let settings = |link: &Value| json!([link["delay_us"], link["loss_ppm"], link["bits_per_second"]]);
    let links: Vec<Value> = network["links"].as_array().unwrap().iter().map(settings).collect();
    assert_eq!(links, [json!([0, 0, null]), json!([0, 0, null]), json!([40_000, 10_000, 10_000_000])]);
}

#[test]
fn import_names_a_format_that_it_does_not_read() {
    let course = Course::new();
    for (file, text, error) in [
        ("Abilene.gml", "graph [\n  label \"Abilene, US\"\n]\n", "the format GML is not supported"),
        ("shadow.gml", "graph [\n  directed 0\n]\n", "next: convert it to GraphML, or list its edges"),
        (
            "zoo.gml",
            "graph [\n  Creator \"Topology Zoo Toolset\"\n]\n",
            "the .graphml file that the Topology Zoo",
        ),
        ("sndlib.xml", "<network></network>", "next: save the network as GraphML"),
        ("times.XLSX", "PK\u{3}\u{4}\0", "next: save it as CSV"),
        ("net.json", "{\"nodes\": [1, 2],\n\"links\": []}\n", "the format JSON is not supported"),
    ] {
        course.course.write(file, text);
        course.run(&format!("topo --import {file} --out net")).expect_usage_error(&[error]);
    }
}

#[test]
fn import_says_what_it_has_read() {
    let course = Course::new();
    course.course.write("m.csv", ",a,b,c\na,,,100\nb,,,120.5\n");

    let halved = course.run("topo --import m.csv --out net");
    let whole = course.run("topo --import m.csv --one-way --out net");

    let counts = "read 3 sites: 2 pairs with a value, and 1 without; the values are 100 to 120.5 ms";
    halved.expect(
        0,
        &[counts, "round-trip times, and halved", "longest round trip takes 220.5ms, between a and b"],
    );
    whole.expect(0, &[counts, "one-way delays, and not halved", "longest round trip takes 441ms"]);
    assert!(halved.stderr.contains("detour over other sites for 1 pair without a value, such as a and b"));
}

#[test]
fn chosen_sites_get_the_clients_and_the_other_nodes_in_turn() {
    let course = Course::new();
    course.course.write("m.csv", ",ams,ber,New York\nams,,4,80\nber,,,90\n");

    course
        .run("topo 01 --import m.csv --sites new-york,ber --out net")
        .expect(0, &["read 3 sites", "2 hosts"]);

    let experiment: toml::Table = course.course.read("net/experiment.toml").parse().unwrap();
    assert_eq!(
        json!(experiment["placement"]["hosts"]),
        json!({"New-York": ["a1", "l1", "c1"], "ber": ["a2"]})
    );
    assert_eq!(experiment["topology"]["links"][2]["delay"].as_str(), Some("45ms"));
}

#[test]
fn unusable_choice_of_sites_is_refused() {
    let course = Course::new();
    course.course.write("m.csv", SITES);
    course.course.write("g.graphml", "<graphml/>");

    for (flags, error) in [
        ("m.csv --sites ams,bern", "got `bern`; did you mean `ber`"),
        ("m.csv --sites ber,cai", "no latency that connects `cai`"),
        ("m.csv --sites ams,ber --random", "cannot be used with"),
        ("g.graphml --sites ams", "--sites applies only to a latency matrix or list"),
    ] {
        course.run(&format!("topo --out net --import {flags}")).expect_usage_error(&[error]);
    }
}

#[test]
fn generated_experiment_has_no_key_that_its_topology_replaces() {
    let course = Course::new();
    course
        .course
        .write("01-counter/experiments/default.toml", "[network]\ndelay = '5ms'\nfifo = true\nloss = '1%'\n");

    let network =
        || course.course.read("net/experiment.toml").parse::<toml::Table>().unwrap().remove("network");

    course.run("topo 01 -t single,2 --out net").expect(0, &[]);
    assert_eq!(network(), None);

    let named = course.run("topo 01 -t single,2 --out net --experiment 01-counter/experiments/default.toml");
    named.expect(0, &["in force in addition to the links: `network`"]);
    assert_eq!(json!(network()), json!({"fifo": true, "loss": "1%"}));
}

#[test]
fn each_measure_gets_a_column_and_a_line() {
    let course = Course::new();
    let measures = "--measure steps --measure messages --measure steps";

    let result = course.run(&format!("run 01 --sweep roles.acceptors=2,3 {measures} --plot plot.svg"));

    result.expect(0, &["steps  messages\n"]);
    let plot = course.course.read("plot.svg");
    assert!(
        ["steps", "messages", "Count"].iter().all(|label| plot.lines().any(|line| line == *label)),
        "{plot}"
    );
}

#[test]
fn figure_refuses_a_mix_of_units() {
    let course = Course::new();

    for (first, second, figure) in
        [("end", "messages", "plot"), ("bytes", "messages", "plot"), ("end", "steps", "cdf")]
    {
        let line = format!(
            "run 01 --sweep roles.acceptors=2,3 --measure {first} --measure {second} --{figure} f.svg"
        );
        let result = course.run(&line);

        assert!(
            result.expect(2, &[]).stderr.contains("needs measures with the same unit"),
            "{}",
            result.stderr
        );
    }
}

const SITES: &str = ",ams,ber,cai,del,edi,fra\nams,,4,8,12,16,20\n";

#[test]
fn imported_topology_keeps_its_nodes_at_their_sites_in_larger_and_smaller_clusters() {
    let course = Course::new();
    course.course.write("m.csv", SITES);
    course.run("topo 01 --import m.csv --out net").expect(0, &["4 nodes placed"]);
    let result = course.run("run 01 --experiment net/experiment.toml --sweep roles.acceptors=1,3");
    assert!(!result.expect(0, &[]).stdout.contains("warning"), "{}", result.stdout);

    let experiments = course.course.read("experiments");
    let pins = |line| serde_json::from_str::<Value>(line).unwrap()["placement"]["hosts"].clone();
    let pins: Vec<Value> = experiments.lines().map(pins).collect();
    assert_eq!(pins[0], json!({"ams": ["a1"], "ber": [], "cai": ["l1"], "del": ["c1"]}));
    assert_eq!(pins[1], json!({"ams": ["a1"], "ber": ["a2"], "cai": ["l1"], "del": ["c1"]}));

    let result = course.run("run 01 --experiment net/experiment.toml --sweep placement.first=ams,ber");
    result.expect_usage_error(&["placement.first has no effect", "every node is pinned"]);
}

#[test]
fn sweep_warns_if_it_moves_a_node_to_a_host_that_differs() {
    let course = Course::new();
    let sweep = "run 01 --sweep roles.acceptors=2,3 --sweep topology.delay=1ms";
    let result = course.run(&format!("{sweep} --sweep topology.kind=linear"));
    let warning = "the sweep moves c1 from h4 to h5, and 1 other node";
    assert!(result.stdout.contains(warning), "{}", result.stdout);
    assert!(!course.run(sweep).expect(0, &[]).stdout.contains("moves"));
}

#[test]
fn overloaded_host_is_reported_by_a_run_a_comparison_and_a_figure() {
    let course = Course::new();
    let warning = "warning: the host was overloaded";
    course.run("run 01 --on local --seed 6").expect(0, &[warning, "waited for a CPU 6% of the time"]);
    assert!(!course.run("run 01 --on local").expect(0, &["not overloaded"]).stdout.contains(warning));

    course.run("run 01 --compare sim,local").expect(0, &["the host was not overloaded"]);
    let compare = "run 01 --compare sim,local --runs 3";
    course.run(compare).expect(0, &["warning: world=local: the host was overloaded in 1 of 3 runs"]);
    assert!(
        course.course.read("target/course/runs/01-counter-sim-local-5.svg").contains("overloaded in 1 of 3")
    );
    let report: Value = serde_json::from_str(&course.run(&format!("{compare} --json")).stdout).unwrap();
    assert_eq!(report["overloaded"], json!([0, 1]));

    course
        .run("run 01 --on local --runs 2 --sweep roles.acceptors=2 --plot a.svg --cdf b.svg")
        .expect(0, &[]);
    for figure in ["a.svg", "b.svg"] {
        assert!(course.course.read(figure).contains("overloaded in 1 of 2"), "{figure}");
    }
    assert!(!course.run("run 01 --runs 2").expect(0, &[]).stdout.contains("host"));
}

#[test]
fn host_columns_come_last_also_when_a_file_without_them_is_resumed() {
    let course = Course::new();
    let old =
        "lab,world,roles.acceptors,seed,commit,result,end [us],note\n01-counter,local,2,5,,held,15000,mine\n";
    course.course.write("out.csv", old);
    // The second command reads what the first has written.
    for runs in [2, 3] {
        let result = course
            .run(&format!("run 01 --on local --csv out.csv --runs {runs} --measure end --reuse-outdated"));
        result.expect(0, &[&format!("overloaded in 1 of {runs} runs"), "delete the rows"]);
    }
    assert_eq!(runs(&course), 2);

    let csv = course.course.read("out.csv");
    let ends = [
        ",note,run program,host overloaded,host CPU wait [%],host wake delay [us]",
        ",mine,,,,",
        ",yes,6,80",
        ",no,7,80",
    ];
    assert_eq!(csv.lines().count(), ends.len(), "{csv}");
    for (line, end) in csv.lines().zip(ends) {
        assert!(line.ends_with(end), "{csv}");
    }
}

#[test]
fn sweep_accepts_either_name_of_the_network_table() {
    let course = Course::new();
    for table in ["network", "weather"] {
        course.course.write("e.toml", &format!("[{table}]\ndelay = \"2ms\"\nloss = \"1%\"\n"));
        for key in ["network", "weather"] {
            let csv = format!("{table}-{key}.csv");
            course
                .run(&format!("run 01 --experiment e.toml --sweep {key}.loss=5% --csv {csv}"))
                .expect(0, &[]);
            let rows = course.course.read(&csv);
            assert!(rows.starts_with("lab,world,weather.delay,weather.loss,seed,"), "{rows}");
            assert!(rows.contains("sim,2ms,5%,"), "{rows}");
        }
    }
}

#[test]
fn sweep_ignores_the_default_experiments_faults_but_keeps_those_of_a_named_file() {
    let course = Course::new();
    let file = "01-counter/experiments/default.toml";
    course.course.write(file, "[[faults]]\nat = \"1ms\"\nfault = \"crash\"\nnode = \"a3\"\n");
    for (number, (flags, keeps)) in [
        ("--sweep roles.acceptors=2,3", false),
        (&format!("--sweep roles.acceptors=3 --experiment {file}"), true),
        ("--sweep faults[0].at=2ms", true),
        ("--compare sim,local", true),
    ]
    .into_iter()
    .enumerate()
    {
        let result = course.run(&format!("run 01 {flags} --csv {number}.csv"));
        assert_eq!(result.stdout.contains("ignoring the faults"), !keeps, "{flags}: {}", result.stdout);
        assert_eq!(course.course.read(&format!("{number}.csv")).contains("faults[0].node"), keeps, "{flags}");
    }
}

#[test]
fn csv_file_with_different_parameters_is_not_overwritten() {
    let course = Course::new();
    course.run("run 01 --runs 1 --csv out.csv").expect(0, &[]);
    let before = course.course.read("out.csv");
    course.course.write("e.toml", "seed = 5\n[roles]\nacceptors = 3\n");
    course.run("run 01 --runs 1 --csv out.csv --experiment e.toml").expect_usage_error(&[
        "out.csv has runs with different parameters: roles.acceptors is 2 in the file, but 3 in this study; next: pass another file",
    ]);
    assert_eq!(course.course.read("out.csv"), before);
    course.run("run 01 --runs 1 --csv e.toml").expect_usage_error(&["e.toml was not written by"]);
}

#[test]
fn invalid_sweep_is_rejected_before_any_run() {
    let course = Course::new();
    for (flags, message) in [
        ("--sweep roles.acceptrs=2,3", "no key `roles.acceptrs`; did you mean `roles.acceptors`?"),
        ("--sweep roles.acceptors", "a sweep must be KEY=VALUE,VALUE"),
        ("--sweep seed=1,2", "`seed` cannot be swept; next: use --runs"),
        ("--sweep topology=single,linear", "next: use --topo single --topo linear"),
        ("--topo ring", "a shape must be"),
        ("--topo tree,2 --topo tree,depth=2", "are the same shape"),
        ("--topo tree,2 --sweep topology.depth=1,3", "would replace --topo tree,2"),
        ("--runs 0", "0"),
        ("--runs 2 --plot x.svg", "--plot needs a key for its x-axis"),
        ("--sweep roles.acceptors=2,3 --plot x.svg --x roles.aceptors", "did you mean `roles.acceptors`?"),
        ("--sweep roles.acceptors=2,3 --plot x.png", "ends with .svg"),
        ("--timeline x.png", "--timeline must name a file that ends with .svg"),
        ("--sweep roles.acceptors=1,2,3,4,5,6,7 --timeline x.svg", "at most 6, got 7"),
        ("--measure end", "add --runs"),
        ("--runs 2 --page", "cannot be used in a study"),
    ] {
        course.run(&format!("run 01 {flags}")).expect_usage_error(&[message]);
    }
    assert_eq!(runs(&course), 0);
}

#[test]
fn notes_of_runs_reach_the_text_the_json_and_each_caption_also_from_a_csv_file() {
    let course = Course::new();
    course.course.write("e.toml", "faults = [{ fault = 'replay', messages = 3, at = '1ms' }]\n");
    let compare = "run 01 --experiment e.toml --compare sim,local --csv out.csv";
    let line = "in 1 of 2 runs (world=local): skipping <replay>";
    let caption = "Note: in 1 of 2 runs (world=local): skipping &lt;replay&gt;.";

    course.run(&format!("{compare} --timeline t.svg --plot p.svg --cdf c.svg")).expect(0, &[line]);
    for figure in ["t.svg", "p.svg", "c.svg", "target/course/runs/01-counter-sim-local-7.svg"] {
        assert!(course.course.read(figure).contains(caption), "{figure}");
    }

    let notes =
        json!([{"text": "skipping <replay>; next: remove it", "runs": 1, "only_with": ["world=local"]}]);
    for command in [compare, &compare.replace("--compare ", "--sweep world=")] {
        let report: Value = serde_json::from_str(&course.run(&format!("{command} --json")).stdout).unwrap();
        assert_eq!(report["notes"], notes, "{command}");
    }
    assert_eq!(runs(&course), 2);
}

#[test]
fn overridden_sweep_is_refused_and_a_partly_overridden_one_warns() {
    let course = Course::new();
    let links = "[{ link = 'a-s1', delay = '1ms' }, { link = 'b-s1', delay = '1ms', loss = '1%' }]";
    course.course.write("e.toml", &format!("[topology]\nkind = 'custom'\nlinks = {links}\n"));

    let overridden = course.run("run 01 --experiment e.toml --sweep topology.delay=1ms,2ms");

    overridden.expect_usage_error(&["would measure only noise", "every link has its own delay"]);
    for (sweep, warning) in [
        ("topology.delay=2ms", "topology.delay has no effect, because every link has its own delay"),
        (
            "topology.loss=1%,2%",
            "topology.loss does not affect the links that have their own loss, such as b-s1",
        ),
        ("roles.learners=1,2", "every value of roles.learners gave exactly the same results"),
    ] {
        course.run(&format!("run 01 --experiment e.toml --sweep {sweep}")).expect(0, &[warning]);
    }
    assert!(!course.run("run 01 --sweep roles.acceptors=2,3").expect(0, &[]).stdout.contains("warning"));
}

#[test]
fn sweep_of_a_link_by_name_resumes() {
    let course = Course::new();
    let study = "run 01 --sweep topology.kind=linear --csv out.csv --sweep topology.links.s1-s2.delay=1ms";
    course.run(study).expect(0, &[]);
    course.run(&format!("{study},2ms")).expect(0, &[]);
    assert_eq!(runs(&course), 2);
    assert!(course.course.read("experiments").contains(r#"[{"link":"s1-s2","delay":"2ms"}]"#));
}

#[test]
fn decimal_measure_is_saved_bounded_and_plotted_beside_its_expected_values() {
    let course = Course::new();
    let measure = "only = ['hops']\nsweep = ['roles.acceptors=2,3']\nexpected = { 2 = '2.5', 3 = '4' }";
    course.course.write("e.toml", &format!("[measure]\n{measure}\n[hold]\nhops = '2..3.5'\n"));
    for _ in 0..2 {
        let result = course.run("run 01 --experiment e.toml --csv out.csv --plot p.svg");
        let words: Vec<&str> = result.expect(0, &["hops is 3.25"]).stdout.split_whitespace().collect();
        assert!(
            words.join(" ").contains("hops expected 2 1 of 1 2.25 2.5 3 1 of 1 3.25 4"),
            "{}",
            result.stdout
        );
    }
    assert_eq!(runs(&course), 2);
    assert!(course.course.read("out.csv").contains("hops [decimal]"));
    assert!(course.course.read("p.svg").contains("expected"));
}

#[test]
fn timeline_shows_a_single_run_or_both_worlds() {
    let course = Course::new();
    course.run("run 01 --timeline one.svg").expect(0, &["trace:", "timeline: one.svg"]);
    let one = course.course.read("one.svg");
    for text in ["sim: 1 operation completed, and 1 did not", "crash a1 for 1ms", "never completed"] {
        assert!(one.contains(text), "{text} is missing from {one}");
    }

    course.run("run 01 --compare sim,local --runs 2 --timeline both.svg").expect(0, &["timeline: both.svg"]);
    let both = course.course.read("both.svg");
    assert_eq!(
        [both.matches("sim: 1 operation").count(), both.matches("local: 1 operation").count()],
        [1, 1]
    );
}

#[test]
fn experiment_file_can_define_sweeps_and_repeated_runs() {
    let course = Course::new();
    let study = |hold: &str| {
        let measure = "[measure]\nruns = 3\nonly = [\"last Answered\"]\nsweep = [\"roles.acceptors=2,6\"]";
        course
            .course
            .write("e.toml", &format!("seed = 1\n{measure}\n[hold]\n\"last Answered\" = \"{hold}\"\n"));
        course.run("run 01 --experiment e.toml --compare sim,local --json")
    };
    let result = study("..3ms");
    assert_eq!(result.status, 1, "{}", result.stderr);
    assert!(
        result
            .stderr
            .contains("\nroles.acceptors=6 world=sim: bound not met: last Answered is 6ms, expected ..3ms"),
        "{}",
        result.stderr
    );
    let report: Value = serde_json::from_str(result.stdout.lines().last().unwrap()).unwrap();
    assert_eq!(report["points"][3]["measures"]["last Answered"]["median"], 18_000, "{report}");
    study("..9x").expect(0, &["\"held\":true"]);
    study("..8x").expect(1, &["\"held\":false"]);
}

#[test]
fn kubernetes_is_refused_before_kubectl_starts_if_the_lab_or_the_flags_do_not_fit() {
    let course = Course::new();
    course
        .run("run 01 --on kubernetes")
        .expect_usage_error(&["next: deploy it with `cargo course manifest 01"]);
    for flags in ["", " --runs 2"] {
        course.run(&format!("run 01 --image other{flags}")).expect_usage_error(&["--image applies only to"]);
    }
}

#[test]
fn manifest_gives_each_stateful_node_a_volume() {
    let course = Course::new();
    let result = course.run("manifest 01 --to compose");
    result.expect(0, &["source: a1\n", "target: /data\n", "type: volume\n"]);
    result.expect(0, &["services:\n  a1:\n", "/counter", "--roles", r#""{\"acceptors\":2}""#]);
    course.run("manifest 01 --to swarm").expect(0, &["version: \"3.8\"", "endpoint_mode: dnsrr"]);
    let result = course.run("manifest 01 --to kubernetes");
    for (kind, count) in [("Service", 1), ("StatefulSet", 2), ("Deployment", 0), ("Job", 1)] {
        assert_eq!(result.stdout.matches(&format!("\nkind: {kind}\n")).count(), count, "{}", result.stdout);
    }
    result.expect(
        0,
        &[
            "replicas: 2",
            "a1=counter-a-1.counter:5555,a2=counter-a-2.counter:5555,l1=counter-l-1.counter:5555",
        ],
    );
    result
        .expect(0, &["# It asks for 4 pods and 0.2 CPUs, and 2 volumes of 100Mi.\n", "whenDeleted: Delete"]);
    let summary = "the manifest asks for 4 pods and 0.2 CPUs, and 2 volumes of 100Mi\n";
    assert!(
        result.stderr.contains(summary) && result.stderr.ends_with("pass --resources\n"),
        "{}",
        result.stderr
    );
    let result = course.run("manifest 01 --to kubernetes --campaign 1000 --shards 111");
    assert!(
        result.stderr.contains("111 pods and 111 CPUs\nwarning: one kubelet runs at most 110"),
        "{}",
        result.stderr
    );
    course.run("manifest 01 --to kubernetes --campaign 1000 --shards 4 -o job.yaml").expect(0, &[]);
    assert!(course.course.read("job.yaml").contains("- \"$(SHARD)/4\"\n"));
    course
        .run("manifest 01 --to swarm --campaign 1000 --shards 4")
        .expect_usage_error(&["--campaign needs --to kubernetes"]);
}

#[test]
fn merge_combines_shards_and_lists_missing_ones() {
    let Course { course, .. } = &Course::new();
    let shard = |index: u64, broken: &str| {
        let line = format!(
            r#"{{"lab":"07-paxos","test":"part_x","seeds":6,"shards":["{index}/3"],"run":2,"events":10,"virtual_us":7,"situations":{{"a crash":1}},"faults":{{"drop":2}},"messages":{{"Step":{{"count":3,"bytes":4}}}},"broken":{{{broken}}},"unknown":[]}}"#
        );
        course.write(&format!("{index}.log"), &format!("2 seeds in 0.01 s\n{line}\n"));
    };
    shard(0, "");
    shard(1, "");
    shard(2, r#""agreement":[2,5]"#);
    course
        .course(&["merge", "0.log", "1.log"])
        .expect(3, &["4 of 6 seeds of 07-paxos", "missing shards: 2/3"]);
    let all = course.course(&["merge", "0.log", "1.log", "2.log"]);
    all.expect(
        1,
        &[
            "6 of 6 seeds",
            "         3  a crash",
            "violated by 2 seeds: agreement",
            "cargo course replay 07 --test part_x --seed 2",
        ],
    );
    course
        .course(&["merge", "0.log", "0.log"])
        .expect_usage_error(&["0.log: shard 0/3 was given more than once"]);
    course.course(&["merge", "program"]).expect_usage_error(&["program must end with the JSON line"]);
}

#[test]
fn tables_and_figures_count_the_operations_that_they_omit() {
    let course = Course::new();
    course.course.write("loses", "");

    let sentence = "omits 12 operations that never completed, over all runs (network.delay=1ms: 6; network.delay=2ms: 6)";
    course
        .run("run 01 --runs 2 --sweep network.delay=1ms,2ms --plot p.svg --cdf c.svg --csv r.csv")
        .expect(0, &[sentence, " network.delay  "]);
    for figure in ["p.svg", "c.svg"] {
        assert!(course.course.read(figure).contains(sentence), "{figure}");
    }
    assert!(course.course.read("r.csv").contains("weather.delay"));
    course.run("run 01").expect(0, &["never completed", "1 ok, 2 failed, 1 pending"]);
    assert_eq!(course.course.read("study"), "false\n");
}

#[test]
fn missing_successor_fails_a_bound_also_in_a_resumed_study() {
    let course = Course::new();
    course.course.write("loses", "");
    course.course.write("e.toml", "hold = { failover = '..1s', failed = '..2' }");

    for _ in 0..2 {
        course
            .run("run 01 --experiment e.toml --csv r.csv")
            .expect(1, &["not met: failover is not reached", "bound met: failed is 2"]);
    }
    assert_eq!(course.course.read("runs").lines().count(), 1);
}

#[test]
fn default_comparison_leaves_out_the_details() {
    let course = Course::new();
    course.course.write("loses", "");

    course
        .run("run 01 --compare sim,local")
        .expect(0, &["Asked to Answered p99", "pending", "… 32 more with --json"]);
    course.run("run 01 --compare sim,local --json").expect(0, &["A to B30"]);
    assert_eq!(course.course.read("study"), "true\n");
}

#[test]
fn expected_values_belong_to_one_swept_key() {
    let course = Course::new();
    let measure =
        "[measure]\nonly = ['steps']\nsweep = ['roles.acceptors=2,3']\nexpected = { 2 = '222', 3 = '333' }";
    course.course.write("e.toml", measure);

    course.run("run 01 --experiment e.toml --sweep roles.learners=3").expect(0, &["222", "333"]);
}

#[test]
fn several_shapes_are_a_sweep_of_the_topology_that_resumes() {
    let course = Course::new();
    course.course.write("e.toml", "topology = { kind = 'linear', hosts = 9, delay = '2ms' }");
    let study = "run 01 --experiment e.toml --csv r.csv --topo single --topo tree,2,4";

    course.run(study).expect(0, &["topology ", "tree,2,4"]);
    let tables = "topology={kind='single',delay='2ms'},{kind='tree',depth=2,fanout=4,delay='2ms'}";
    course.run(&format!("run 01 --experiment e.toml --csv r.csv --sweep {tables}")).expect(0, &[]);
    assert_eq!(runs(&course), 2);
    course.run(&format!("{study} --topo linear")).expect(0, &[]);
    assert_eq!(runs(&course), 3);
    let header = "lab,world,topology.kind,topology.delay,topology.depth,topology.fanout,seed,";
    assert!(course.course.read("r.csv").starts_with(header), "{}", course.course.read("r.csv"));

    course.course.write("e.toml", "topology = { delay = '3ms' }");
    course.run(study).expect_usage_error(&["topology.delay is 2ms in the file, but 3ms"]);
    course.course.write("e.toml", "topology = { queues = { h1-s1 = 5 } }");
    course.run(study).expect_usage_error(&["topology.queues"]);
}

#[test]
fn single_run_states_the_keys_that_need_a_study() {
    let course = Course::new();
    course.course.write("e.toml", "measure = { runs = 20 }\nhold = { messages = '..2x' }");

    course.run("run 01 --experiment e.toml").expect(0, &["add --runs 20", "bound not checked: the ratio"]);
    course.run("run 01 --experiment e.toml --json").expect(0, &["\"notes\":[\"ignoring measure.runs"]);
    assert_eq!(runs(&course), 2);
}

#[test]
fn oversized_inputs_are_refused_with_their_limits() {
    let course = Course::new();
    course.course.write("e.json", &format!("{{\"title\":\"{}\"}}", "x".repeat(4 << 20)));
    course.run("run 01 --experiment e.json").expect_usage_error(&["larger than the limit of 4 MiB"]);

    let manifest = course.course.read("01-counter/lab.toml").replace("points = ", "points = 400000000");
    course.course.write("01-counter/lab.toml", &manifest);
    course.run("labs").expect_usage_error(&["a lab's limit is 1000000"]);
}

#[test]
fn violation_is_stated_once_also_in_a_resumed_study() {
    let course = Course::new();
    course.course.write("breaks", "");

    for replays in [1, 0] {
        let result = course.run("run 01 --runs 3 --csv r.csv");
        result.expect(1, &["in 2 of 3 runs: an invariant was violated: agreement", "this concerns seed 6"]);
        assert_eq!(result.stderr.matches("rule broken: agreement").count(), replays, "{}", result.stderr);
    }
}

#[test]
fn study_does_not_ask_git_for_each_run() {
    let Course { course, program } = Course::new();
    let trace = course.path("git-trace");
    course.commit();

    let mut study = crate::fixture::command(course.root(), &["run", "01", "--runs", "10"]);
    crate::fixture::output_of(study.env("COURSE_PROGRAM", program).env("GIT_TRACE", &trace)).expect(0, &[]);

    let calls = course.read("git-trace").matches("git describe").count();
    assert!((1..=2).contains(&calls), "git describe has run {calls} times");
}
