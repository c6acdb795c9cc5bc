//! Tests `run` with system files. The nodes are shell scripts, which wait for each other through files.

use crate::fixture::{CommandOutput, Fixture};
use std::collections::BTreeSet;

/// Writes the system `s.toml` and the experiment `e.toml`.
fn system(nodes: &str, experiment: &str) -> Fixture {
    let course = Fixture::new();
    course.write("s.toml", nodes);
    course.write("e.toml", &format!("limit = '2m'\n{experiment}"));
    course
}

fn run(course: &Fixture, flags: &[&str]) -> CommandOutput {
    course.course(&[&["run", "s.toml", "--experiment", "e.toml"], flags].concat())
}

fn server(name: &str, script: &str) -> String {
    format!("[[nodes]]\nname = '{name}'\nrun = '''{script}'''\n")
}

fn client(script: &str) -> String {
    server("c", script) + "client = true\n"
}

/// Returns the state of the process whose ID is in `file`, such as `T` if it is paused, or `None` if it has ended.
#[cfg(target_os = "linux")]
fn state(course: &Fixture, file: &str) -> Option<char> {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", course.read(file).trim())).ok()?;
    stat.rsplit_once(") ")?.1.chars().next().filter(|state| *state != 'Z')
}

#[test]
fn printed_times_give_exact_latencies_and_no_verdict() {
    let script = "t=$(date +%s)000000; echo @start get 1 $t; echo @ok get 1 $((t + 1500)); echo @start get 2; echo hello";
    let course = system(&client(script), "hold = { get = '1500us..1500us', failed = '1..1' }");

    let output = run(&course, &["--operations", "o.csv", "--timeline", "t.svg"]);
    output.expect(0, &["System s.toml, world local, seed 7: finished", "target/debug"]);
    assert!(!output.stdout.contains("nothing was checked"), "{}", output.stdout);
    assert!(!output.stdout.contains("held") && !output.stdout.contains("passed"), "{}", output.stdout);
    assert!(course.read("o.csv").contains(",1500,ok\n"));
    assert!(course.read("t.svg").contains("1 operation completed, and 1 did not"));
    assert_eq!(course.read("target/course/runs/s-local-7.logs/c.log"), "hello\n");
}

#[test]
fn bound_under_a_cut_needs_mininet() {
    let experiment = "faults = [{ fault = 'isolate', node = 'c', at = '0s' }]\nhold = { failed = '..0' }";
    let course = system(&client("touch started"), experiment);

    run(&course, &[]).expect_usage_error(&["would skip faults[0] (`isolate`); next: use --on mininet"]);

    assert!(!course.path("started").exists());
}

#[test]
fn unmet_bound_comes_last() {
    let script = "echo @value takeover 6; echo @value violations 0";
    let course = system(&client(script), "hold = { takeover = '..5', violations = '..0' }");

    let single = run(&course, &["--operations", "o.csv"]);
    let study = run(&course, &["--runs", "2", "--csv", "runs.csv"]);

    single.expect(1, &["seed 7: missed a bound"]);
    for output in [single, study] {
        output.expect(1, &["bound met: violations"]);
        let last_line = output.stdout.lines().last().unwrap();
        assert!(last_line.contains("bound not met: takeover is 6"), "{}", output.stdout);
    }
}

#[test]
fn run_without_a_bound_says_so() {
    let course = system(&client("echo @value answer 42"), "");

    run(&course, &[]).expect(0, &["nothing was checked"]);
}

#[test]
fn report_ends_with_the_error_of_a_failed_program() {
    let fails =
        "echo @value size 1; echo Error: no space; echo Stack backtrace:; seq -f '%4g: frame' 20; exit 1";
    let waits = server("w", "echo @start get 1; touch started; sleep 600") + "ready = 'test -e started'\n";
    let course = system(&(waits + &client(fails)), "hold = { put = '..1s' }");

    let output = run(&course, &[]);

    output.expect(3, &["\nc has failed (exit status: 1)\n"]);
    assert!(output.stdout.ends_with("ends with:\n  Error: no space\n"), "{}", output.stdout);
    assert!(!output.stdout.contains("final_wait"), "{}", output.stdout);
}

#[test]
fn bound_on_a_failover_that_never_happens_is_not_met() {
    let course = system(&client("echo @value answer 42"), "hold = { failover = '..1s' }");

    run(&course, &[]).expect(1, &["bound not met: no leader was replaced"]);
}

#[test]
fn file_of_another_workspace_gets_a_warning() {
    let student = system(&client("echo @value answer 42"), "");

    let output = Fixture::new().course(&["run", student.path("s.toml").to_str().unwrap()]);

    output.expect(0, &["warning: the system file lies in the workspace"]);
}

#[test]
fn swept_values_reach_a_program_as_data() {
    let nodes = client(r#"echo "$word" >>words; echo @start get 1; echo @ok get 1"#);
    let course = system(&format!("roles = {{ word = 'a', size = 1 }}\n{nodes}"), "");

    let flags =
        ["--sweep", "roles.word=7,$(touch executed)", "--csv", "r.csv", "--plot", "p.svg", "--cdf", "c.svg"];
    run(&course, &flags).expect(0, &["1 of 1"]);
    assert_eq!(course.read("words"), "7\n$(touch executed)\n");
    assert!(!course.path("executed").exists());
    assert_eq!(course.read("r.csv").matches(",finished,").count(), 2);

    run(&course, &["--sweep", "roles.size=x"]).expect_usage_error(&["roles.size must be an integer"]);
    run(&course, &["--sweep", "roles.BASH_ENV=x"]).expect_usage_error(&["no key `roles.BASH_ENV`"]);
    course.write("e.toml", &nodes);
    run(&course, &[]).expect_usage_error(&["unknown field `nodes`"]);
}

#[test]
fn failures_name_the_node_and_show_its_output() {
    let waiting = server("s", "echo last words; touch up; sleep 600");
    let never_ready =
        "ready = 'until test -e up; do sleep 0.01; done; echo refused >&2; false'\nready_within = '1ms'";
    for (nodes, status, message) in [
        (client("echo last words; no-such-program"), 2, "c has a command that is missing"),
        (server("s", "echo last words >&2"), 2, "s exited before the end of the run"),
        (server("s", "echo last words; sleep 600 &"), 2, "s has a `run` that ends in `&`"),
        (client("echo last words; sleep 600 &"), 0, "c has a `run` that ends in `&`"),
        (client("echo last words; echo @value x nan; echo @value x 1ms"), 0, "2 like `@value x nan`"),
        (waiting + never_ready, 2, "s was not ready within 1ms"),
        (client("echo last words; exit 4"), 3, "c has failed (exit status: 4)"),
        (client("echo @start get 1; echo last words @ok get 1"), 0, "c exited with pending requests"),
        (client("echo last words"), 0, "c reported no operation"),
        (client("echo last words; echo @start get 1; echo @okay get 1"), 0, "1 like `@okay get 1`"),
    ] {
        let output = run(&system(&nodes, ""), &[]);
        if status == 2 {
            output.expect_usage_error(&[message, "last words"]);
        } else {
            output.expect(status, &[message, "last words"]);
        }
    }
}

#[test]
fn invalid_systems_are_refused_before_anything_runs() {
    let valid = client("touch ran");
    for (nodes, experiment, message) in [
        ("limit = '1s'".to_owned(), "", "is not a system file"),
        (valid.replace("[[nodes]]", "[nodes]"), "", "in double brackets"),
        (valid.replace("[[nodes]]", "[nodes]").repeat(2), "", "in double brackets"),
        (valid.repeat(2), "", "two entries have the name `c`"),
        (format!("{valid}count = 'many'"), "", "not in [roles]"),
        (format!("{valid}count = 1_000_000_000"), "", "at most 250 nodes"),
        (format!("roles = {{ PATH = '.' }}\n{valid}"), "", "lowercase letter"),
        (
            valid.clone(),
            "faults = [{ fault = 'crash', node = 'leader', at = '1s' }]",
            "needs a probe `leader`",
        ),
    ] {
        let course = system(&nodes, experiment);
        run(&course, &[]).expect_usage_error(&[message]);
        assert!(!course.path("ran").exists());
    }
    run(&system(&valid, ""), &["--on", "sim"]).expect_usage_error(&["only in the worlds local and mininet"]);
}

#[test]
fn crashed_leader_keeps_its_lines_its_port_and_its_data() {
    // m2 leads until it restarts, and m1 from then on. The client waits for the second probe of the new leader.
    let script = r#"echo $PORT >>"$DATA/ports"; seq -f '@start get %g' 5000
        if [ $(wc -l <"$DATA/ports") = 2 ]; then cp "$DATA/ports" ports; fi; touch $NODE; sleep 600"#;
    let probes = "count = 2\nready = 'test -e $NODE'\n\
        leader = 'if [ -e ports ]; then [ $INDEX = 1 ] && echo >>probes; else [ $INDEX = 2 ]; fi'\n";
    let waits = client("until [ -e probes ] && [ $(wc -l <probes) -ge 2 ]; do sleep 0.01; done");
    let experiment = "faults = [{ fault = 'crash', node = 'leader', at = '1ms', duration = '10ms' }]\n\
        hold = { failed = '5000..5000', pending = '10000..10000', failover = '1us..' }";
    let course = system(&(server("m", script) + probes + &waits), experiment);

    run(&course, &["--timeline", "t.svg"]).expect(0, &["bound met: failover"]);
    let ports = course.read("ports");
    assert_eq!(ports.lines().next(), ports.lines().last());
    assert!(course.read("t.svg").contains("crash m2 for") && course.read("t.svg").contains("m1 leads"));
}

/// Returns the cells of the column `name` in the study `r.csv`.
fn column(course: &Fixture, name: &str) -> Vec<String> {
    let mut reader = csv::Reader::from_path(course.path("r.csv")).unwrap();
    let index = reader.headers().unwrap().iter().position(|heading| heading == name).unwrap();
    reader.records().map(|record| record.unwrap()[index].to_owned()).collect()
}

#[test]
fn repeated_values_give_their_median() {
    let nodes = client(
        "for n in 9 1 2.5; do echo @value size_ms $INDEX$n; echo @value offset $((${n%.*} - 5)); done",
    ) + "count = 2";
    let course = system(&nodes, "hold = { size_ms = '19..19', 'size_ms of c2' = '22.5..22.5' }");

    let output = run(&course, &[]);
    output.expect(
        0,
        &["bound met: size_ms is 19,", "bound met: size_ms of c2 is 22.5,", "ignoring the value `offset`"],
    );
    assert!(!output.stdout.contains("no operation"), "{}", output.stdout);
}

#[test]
fn missing_value_is_not_zero() {
    let nodes = client("if [ $n$SEED = 17 ]; then echo @value lost 4; fi");
    let course = system(&format!("roles = {{ n = 0 }}\n{nodes}"), "hold = { lost = '..5' }");
    let flags = ["--sweep", "roles.n=0,1", "--runs", "2", "--csv", "r.csv", "--plot", "p.svg"];

    // The second study reads its rows from the file.
    for _ in 0..2 {
        let expected = ["n=0: bound not met", "n=1: bound met: lost is 4", "3 of 4 runs: no node reported"];
        run(&course, &flags).expect(1, &expected);
        assert_eq!(column(&course, "lost [decimal]"), ["", "4", "", ""]);
        assert!(course.read("p.svg").contains("Lost"));
    }
    run(&course, &[]).expect(2, &[]);
}

#[test]
fn unfit_value_leaves_its_combination_without_a_median() {
    let nodes = client("echo @value x 2; if [ $SEED = 8 ]; then echo @value x $odd; fi; echo @value x 2");
    let course = system(&format!("roles = {{ odd = '-1' }}\n{nodes}"), "hold = { x = '0..' }");
    let flags = ["--sweep", "roles.odd=3,-1,1e13,nan", "--runs", "2", "--csv", "r.csv", "--plot", "p.svg"];

    // The second study reads its rows from the file.
    for _ in 0..2 {
        let output = run(&course, &flags);
        output.expect(1, &["odd=3: bound met: x is 2", "in 3 of 8 runs: ignoring the value `x`"]);
        assert_eq!(output.stdout.matches("bound not met: x is undefined").count(), 3, "{}", output.stdout);
        assert_eq!(column(&course, "x [decimal]"), ["2", "2", "2", "2", "2", "", "", ""]);
    }

    run(&course, &["--seed", "8"]).expect(1, &["bound not met"]);
    assert_eq!(
        course.read("target/course/runs/s-local-8.logs/c.log"),
        "@value x 2\n@value x -1\n@value x 2\n"
    );
}

#[test]
fn only_coarse_rounding_gets_a_note() {
    let course = system(&client("echo @value a 0.0016; echo @value b 0.002; echo @value c 0.1234"), "");

    let output = run(&course, &[]);
    output.expect(0, &["changes the value `a` by more than 1%", "smaller unit"]);
    assert_eq!(output.stdout.matches("rounding").count(), 1, "{}", output.stdout);
}

#[test]
fn each_problem_is_stated_once() {
    let script = r#"echo @value x 1; echo "$SEED // $SEED"; if [ $INDEX != $((SEED % 3)) ]; then seq -f "@oops$SEED %g" $SEED; fi"#;
    let course = system(&(client(script) + "count = 3"), "sync = '1ms'");

    for (flags, nodes) in
        [(&[][..], "this concerns c2, c3"), (&["--runs", "3", "--csv", "r.csv"], "warning: c1 or c2 printed")]
    {
        let output = run(&course, flags);
        output.expect(0, &[nodes]);
        let printed = output.stdout + &output.stderr;
        assert_eq!(
            ["malformed", "ignoring sync"].map(|text| printed.matches(text).count()),
            [1, 1],
            "{printed}"
        );
        assert!(!printed.contains("in 1 of 3 runs:"), "{printed}");
    }
}

#[test]
fn each_kind_has_its_own_outages() {
    // A read takes 1 ms, every 10 ms. Only the last write succeeds.
    let script =
        "t=$(date +%s)000000; sleep 1; t=$((t + 1000000)); for n in 0 1 2 3; do at=$((t + n * 10000))
        echo @start read $n $at; echo @ok read $n $((at + 1000)); $writes || continue
        echo @start write $n $at; echo @$([ $n = 3 ] && echo ok || echo fail) write $n $((at + 500)); done";
    let experiment =
        "hold = { silence = '1ms..1ms', 'read silence' = '1ms..1ms', 'read gap' = '10ms..10ms' }";
    let course = system(&format!("roles = {{ writes = true }}\n{}", client(script)), experiment);

    run(&course, &["--timeline", "t.svg"]).expect(0, &["write silence", "write gap", "30.5ms"]);
    assert!(["read", "write"].iter().all(|kind| course.read("t.svg").lines().any(|line| line == *kind)));

    run(&course, &["--sweep", "roles.writes=true,false", "--csv", "r.csv"]).expect(0, &[]);
    assert_eq!(column(&course, "write silence [us]"), ["30500", ""]);
}

#[test]
fn final_wait_decides_about_a_slow_job() {
    let workers = server(
        "w",
        "until [ -e sent ]; do sleep 0.01; done; echo @ok job $INDEX; touch $NODE
        sleep $seconds; [ $INDEX = 2 ] || echo @ok job 0; sleep 600",
    ) + "count = 2\n";
    let publisher =
        client("seq -f '@publish job %g' 0 2; touch sent; until [ -e w1 -a -e w2 ]; do sleep 0.01; done");
    let fault = "faults = [{ fault = 'pause', node = 'w1', at = '0s', duration = '1ms' }]";
    for (wait, seconds, experiment, pending, failed) in
        [("2s", 600, "", 1, 0), ("2s", 600, fault, 0, 1), ("1m", 3, "", 0, 0)]
    {
        let course = system(
            &format!("final_wait = '{wait}'\nroles = {{ seconds = {seconds} }}\n{workers}{publisher}"),
            &format!(
                "{experiment}\nhold = {{ pending = '{pending}..{pending}', failed = '{failed}..{failed}' }}"
            ),
        );

        let output = run(&course, &[]);
        output.expect(0, &[]);
        assert_eq!(output.stdout.contains("set `final_wait`"), pending + failed > 0, "{}", output.stdout);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn faults_hit_descendants_in_other_groups() {
    use simnet::test_kit::wait_for;

    // `set -m` gives the worker a group of its own. With `setsid`, the node's first process leaves the group too.
    let worker = "set -m; sleep 600 & echo $! >$NODE; set +m; sleep 600";
    for script in [worker.to_owned(), format!("exec setsid bash -c '{worker}' ")] {
        let servers = server("s", &script) + "count = 4\nready = 'test -s $NODE'\n";
        let checks = client(
            "is() { grep -qs \") $1 \" /proc/$(cat $2)/stat; }
            until is T s1 && ! is '[RSDT]' s2 && is S s3 && is S s4; do sleep 0.01; done",
        );
        let experiment = "faults = [{ fault = 'pause', node = 's3', at = '0s', duration = '1ms' },
            { fault = 'crash', node = 's2', at = '0s' }, { fault = 'pause', node = 's1', at = '5ms' }]";
        let course = system(&(servers + &checks), experiment);

        let output = run(&course, &[]);
        assert!(!output.expect(0, &[]).stdout.contains("process group"), "{}", output.stdout);
        for node in ["s1", "s3", "s4"] {
            wait_for("the end of a worker", || state(&course, node).is_none().then_some(()));
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn daemon_gets_one_note() {
    let daemon = "(setsid sh -c 'echo $$ >daemon; exec sleep 120' &); touch up; sleep 600";
    let nodes = server("s", daemon) + "ready = 'test -e up -a -s daemon'\n" + &client("true");
    let course = system(&nodes, "faults = [{ fault = 'crash', node = 's', at = '0s' }]");

    let output = run(&course, &[]);
    assert!(simnet::test_kit::signal(course.read("daemon").trim().parse().unwrap(), "KILL"));
    let printed = output.stdout + &output.stderr;
    assert_eq!(printed.matches("run no daemon").count(), 1, "{printed}");
}

#[test]
fn servers_exit_in_order_but_a_crash_kills() {
    // The outer shell exits at once, and the inner one has no output open.
    let script = r#"bash -c 'trap "sleep 0.3; echo $NODE | tee -a order >\"$NODE_OUT/last\"; exit" TERM
        touch $NODE; while :; do sleep 0.05; done' >/dev/null 2>&1; true"#;
    let stubborn = "trap 'echo @value total 3' TERM; touch $NODE; while :; do sleep 0.05 || true; done";
    let nodes = [("a", script), ("b", script), ("crashed", script), ("d", stubborn)]
        .map(|(name, script)| server(name, script) + "ready = 'test -e $NODE'\n");
    let experiment = "hold = { total = '3..3' }\n\
        faults = [{ fault = 'crash', node = 'crashed', at = '0s' }, { fault = 'pause', node = 'a', at = '0s' }]";
    let course = system(&(nodes.concat() + &client("true")), experiment);

    run(&course, &[]).expect(0, &["d was killed 5s after SIGTERM"]);
    assert_eq!(course.read("order"), "b\na\n");
    assert_eq!(course.read("target/course/runs/s-local-7.logs/a/last"), "a\n");
}

#[test]
fn early_exit_of_a_server_keeps_the_results() {
    let exits = server("s", "until [ -e asked ]; do sleep 0.01; done; exit 9");
    let asks = client("t=$(date +%s)000000; echo @start get 1 $t; echo @ok get 1 $t; touch asked; sleep 600");
    for flags in [["--operations", "o.csv"], ["--runs", "2"]] {
        let course = system(&format!("{exits}{asks}"), "hold = { failover = '..1s' }");

        let output = run(&course, &[&flags[..], &["--points", "p.lp", "--timeline", "t.svg"]].concat());
        output.expect(2, &[]);
        assert!(output.stderr.contains("error: s exited before the end"), "{}", output.stderr);
        assert_eq!(course.read("p.lp").matches("outcome=ok").count(), 1);
        assert!(course.read("t.svg").contains("1 operation completed"));

        course.write("s.toml", &server("s", "exit 9"));
        run(&course, &["--points", "p.lp"]).expect(2, &[]);
        assert_eq!(course.read("p.lp"), "");
    }
}

#[test]
fn resumed_study_keeps_the_files_and_points_of_each_row() {
    let course = system(&format!("roles = {{ n = 0 }}\n{}", client("bash outer.sh")), "");
    course.write("outer.sh", "(cd lib && bash inner.sh); echo $n | tee -a all >\"$NODE_OUT/n\"");
    course.write("lib/inner.sh", "t=$(date +%s)000000; echo @start get 1 $t; echo @start get 2 $t");
    let study = |sweep: &str, more: &[&str]| {
        let output = run(&course, &[&["--sweep", sweep, "--csv", "r.csv"], more].concat());
        output.expect(0, &[]);
        output.stderr
    };

    study("roles.n=5", &[]);
    assert!(study("roles.n=5,10", &["--points", "p.lp"]).contains("repeating 1 of the saved runs"));
    study("roles.n=10", &["--points", "p.lp", "--timeline", "t.svg"]);
    assert!(!study("roles.n=1,5,10", &["--points", "p.lp"]).contains("has changed"));

    assert_eq!(course.read("all"), "5\n5\n10\n10\n1\n");
    let points = course.read("p.lp");
    let times: BTreeSet<_> = points.lines().map(|line| line.rsplit(' ').next()).collect();
    assert_eq!((points.lines().count(), times.len()), (6, 6));
    for (row, n) in column(&course, "roles.n").iter().enumerate() {
        assert_eq!(course.read(&format!("{}/c/n", column(&course, "run directory")[row])).trim(), n);
        assert_eq!(
            points.matches(&format!("roles.n={n},run={},", column(&course, "run tag")[row])).count(),
            2
        );
    }

    study("roles.n=1", &["--points", "p.lp", "--sweep", "limit=2m"]);
    assert_eq!(course.read("p.lp").matches(",limit=2m,").count(), 6);

    course.write("lib/inner.sh", "echo @start put 1");
    for _ in 0..2 {
        run(&course, &["--sweep", "roles.n=1,2", "--csv", "r.csv"])
            .expect_usage_error(&["lib/inner.sh has changed"]);
        assert!(study("roles.n=1,2", &["--reuse-outdated"]).contains("warning: lib/inner.sh has changed"));
    }
}

#[test]
fn run_with_a_fault_prints_its_outage_without_the_final_wait() {
    // The second message is lost. Its publisher exits at once, and the run lasts 2 s more. The subscription has
    // a timestamp in µs, because the tool may read its line after those of the publisher.
    let receiver = server(
        "s",
        "echo @subscribe m $(date +%s)000000; touch up; until [ -e sent ]; do sleep 0.01; done; echo @ok m 1; sleep 600",
    );
    let publisher = client("echo @publish m 1; echo @publish m 2; touch sent");
    let experiment = "faults = [{ fault = 'crash', node = 'idle', at = '0s' }]";
    let course = || {
        system(
            &format!("{}{receiver}ready = 'test -e up'\n{publisher}", server("idle", "sleep 600")),
            experiment,
        )
    };

    run(&course(), &[]).expect(0, &[" silence ", " gap ", "1 ok, 0 failed, 1 pending"]);
    let report: serde_json::Value = serde_json::from_str(&run(&course(), &["--json"]).stdout).unwrap();
    let number = |path| report.pointer(path).unwrap().as_u64().unwrap();
    for measure in ["/times/throughput/period_us", "/times/silences_us/0/1"] {
        assert!(number(measure) + 1_000_000 <= number("/virtual_us"), "{report}");
    }
}

#[test]
fn probe_may_close_its_pipe_early() {
    for (probe, status) in [
        ("(seq 1000000 || exit 23) | grep -q 1 && true", 0),
        ("seq 1000000 | sed 1q", 0),
        ("seq 10 | grep -q x", 2),
        ("(echo unhealthy; exit 1) | grep -q healthy", 2),
        ("false | cat; echo x | grep -q x", 2),
        ("false | cat", 2),
    ] {
        let probed = format!("{}ready = '{probe}'\nready_within = '1ms'\n", server("s", "sleep 600"));
        run(&system(&(probed + &client("true")), ""), &[]).expect(status, &[]);
    }
}

#[test]
fn flood_of_output_loses_no_line_and_fills_no_disk() {
    let script = r#"head -c 5000000 /dev/zero; echo; seq 50000 | awk '{ print "@start get " $1; print "@ok get " $1 }'"#;
    let course = system(&client(script), "");

    run(&course, &["--operations", "o.csv"]).expect(0, &[]);
    assert_eq!(course.read("o.csv").matches(",ok\n").count(), 50_000);
    let logs = std::fs::read_dir(course.path("target/course/runs/s-local-7.logs")).unwrap();
    assert!(logs.map(|log| log.unwrap().metadata().unwrap().len()).sum::<u64>() < 2_200_000);
}

#[test]
#[cfg(target_os = "linux")]
fn paused_group_ends_when_any_process_of_the_tool_is_killed() {
    use simnet::test_kit::{Program, signal, wait_for};

    let script = "sleep 600 & echo $! >child; setsid sleep 600 & echo $! >worker; echo $PPID >wrapper
        cut -d ' ' -f 4 /proc/$PPID/stat >driver; cut -d ' ' -f 4 /proc/$(cat driver)/stat >tool; touch up; wait";
    for victim in ["tool", "driver", "wrapper"] {
        let experiment = "faults = [{ fault = 'pause', node = 's', at = '0s' }]";
        let course = system(&(server("s", script) + "ready = 'test -e up'"), experiment);
        let tool = Program::start(&mut crate::fixture::command(
            course.root(),
            &["run", "s.toml", "--experiment", "e.toml"],
        ));
        tool.stderr.wait_for("paused s");
        for process in ["child", "worker"] {
            wait_for("the pause of the program's children", || {
                state(&course, process).filter(|state| *state == 'T')
            });
        }

        assert!(signal(course.read(victim).trim().parse().unwrap(), "KILL"));
        for process in ["child", "worker", "wrapper", "driver"] {
            wait_for(&format!("the end of the {process} after that of the {victim}"), || {
                state(&course, process).is_none().then_some(())
            });
        }
    }
}

#[test]
fn aborted_study_prints_the_notes_of_its_earlier_runs() {
    let nodes =
        server("s", "[ $SEED = 7 ]; sleep 600") + &client("[ $SEED = 7 ] || sleep 600; echo @value x -1");
    let course = system(&nodes, "");

    let output = run(&course, &["--runs", "2"]);

    assert!(output.stderr.contains("has no median"), "{}", output.stderr);
}

#[test]
fn bound_of_zero_covers_every_run_and_node_also_in_a_resumed_study() {
    let nodes = client("if [ $SEED$INDEX = 82 ]; then echo @value lost 40; else echo @value lost 0; fi");
    let course = system(&(nodes + "count = 3"), "hold = { lost = '..0' }");

    for _ in 0..2 {
        run(&course, &["--runs", "3", "--csv", "r.csv"]).expect(
            1,
            &["bound not met: lost of c2 is 40, expected ..0 in every run; outside in 1 of 3 runs"],
        );
    }
}

#[test]
fn bound_of_zero_covers_every_line_also_in_a_resumed_study() {
    let script =
        "echo @value lost 0; echo @value lost 0; if [ $SEED = 8 ]; then echo @value lost $INDEX.5; fi";
    for (count, worst) in [(1, "lost is 1.5"), (2, "lost of c2 is 2.5")] {
        let course = system(&format!("{}count = {count}", client(script)), "hold = { lost = '..0' }");

        run(&course, &["--seed", "7"]).expect(0, &["bound met: lost is 0"]);
        run(&course, &["--seed", "8"]).expect(1, &[&format!("bound not met: {worst},")]);
        for _ in 0..2 {
            let line = format!("bound not met: {worst}, expected ..0 in every run; outside in 1 of 2 runs");
            run(&course, &["--runs", "2", "--csv", "r.csv"]).expect(1, &[&line]);
            assert_eq!(column(&course, "lost [decimal]"), ["0", "0"]);
        }
    }
}

#[test]
fn text_in_csv_files_is_no_formula_and_keeps_its_value() {
    let nodes = client("echo >>started; echo @start =get 1; echo @ok =get 1");
    let course = system(&format!("roles = {{ word = 'a' }}\n{nodes}"), "");

    for _ in 0..2 {
        run(&course, &["--sweep", "roles.word==x,'@y,-1.5", "--csv", "r.csv", "--points", "p.lp"])
            .expect(0, &[]);
    }
    assert_eq!(course.read("started").lines().count(), 3);
    assert_eq!(column(&course, "roles.word"), ["'=x", "''@y", "-1.5"]);
    assert_eq!(column(&course, "'=get omitted"), ["0"; 3]);
    assert_eq!(course.read("p.lp").matches(",kind=\\=get,").count(), 3);

    run(&course, &["--operations", "o.csv"]).expect(0, &[]);
    assert!(course.read("o.csv").contains("\n'=get,c,"), "{}", course.read("o.csv"));
}

#[test]
fn fault_on_a_node_that_is_down_has_a_note() {
    let faults = "faults = [{ fault = 'crash', node = 's', at = '1ms' }, { fault = 'pause', node = 's', at = '2ms' }, \
        { fault = 'crash', node = 's', at = '3ms' }]";
    let course = system(&(server("s", "sleep 600") + &client("echo @value x 1")), faults);

    run(&course, &[]).expect(0, &["faults[1] (`pause`) had no effect", "faults[2] (`crash`) had no effect"]);
}
