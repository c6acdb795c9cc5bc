//! Tests `run` with system files. The nodes are shell scripts, which wait for each other through files.

use crate::fixture::{CommandOutput, Fixture};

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
    output.expect(0, &["System s.toml, world local, seed 7: finished", "nothing was checked"]);
    assert!(!output.stdout.contains("held") && !output.stdout.contains("passed"), "{}", output.stdout);
    assert!(course.read("o.csv").contains(",1500,ok\n"));
    assert!(course.read("t.svg").contains("1 operation completed, and 1 did not"));
    assert_eq!(course.read("target/course/runs/s-local-7.logs/c.log"), "hello\n");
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

    let script = "sleep 600 & echo $! >child; echo $PPID >wrapper
        cut -d ' ' -f 4 /proc/$PPID/stat >driver; cut -d ' ' -f 4 /proc/$(cat driver)/stat >tool; touch up; wait";
    for victim in ["tool", "driver", "wrapper"] {
        let experiment = "faults = [{ fault = 'pause', node = 's', at = '0s' }]";
        let course = system(&(server("s", script) + "ready = 'test -e up'"), experiment);
        let tool = Program::start(&mut crate::fixture::command(
            course.root(),
            &["run", "s.toml", "--experiment", "e.toml"],
        ));
        tool.stderr.wait_for("paused s");
        wait_for("the pause of the program's child", || {
            state(&course, "child").filter(|state| *state == 'T')
        });

        assert!(signal(course.read(victim).trim().parse().unwrap(), "KILL"));
        for process in ["child", "wrapper", "driver"] {
            wait_for(&format!("the end of the {process} after that of the {victim}"), || {
                state(&course, process).is_none().then_some(())
            });
        }
    }
}
