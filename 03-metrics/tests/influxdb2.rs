//! Runs the `metrics` program against a mock that answers as InfluxDB 2.9.1 does. Ungraded; needs the feature
//! `flux`.

mod scripted;

use scripted::{ACCEPT, ClosedPort, Reply, Server};
use std::process::Command;
use tempfile::TempDir;

const NO_ORGANIZATION: &str = r#"organization name "nope" not found"#;
const EXPIRED_2_7: &str = "points beyond retention policy dropped=COUNT";
const EXPIRED_2_9: &str = "dropped COUNT points outside retention policy of duration 1h0m0s - oldest point m at \
    2019-05-02T16:12:41.098Z dropped because it violates a Retention Policy Lower Bound at 2026-12-29T23:11:02Z, \
    newest point m at 2019-05-02T16:12:41.099Z dropped because it violates a Retention Policy Lower Bound at \
    2026-12-29T23:11:02Z dropped=COUNT for database: 60eb049ea2847e8d for retention policy: autogen";

fn error(status: u16, message: &str) -> Reply {
    Reply::Respond(status, "", serde_json::json!({"message": message}).to_string().leak())
}

fn partial_write(reason: &str, count: usize) -> Reply {
    let reason = reason.replace("COUNT", &count.to_string());
    error(422, &format!("failure writing points to database: partial write: {reason}"))
}

fn csv(text: &str) -> Reply {
    Reply::Respond(200, "Content-Type: text/csv\r\n", text.replace('\n', "\r\n").leak())
}

/// A finished run of the program.
#[derive(Debug)]
struct Run {
    status: i32,
    stdout: String,
    stderr: String,
    /// The working directory.
    dir: TempDir,
}

impl Run {
    /// Runs `metrics` in a new directory, whose file `run.lp` contains `lines`.
    fn new(lines: &str, args: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        std::fs::write(dir.path().join("run.lp"), lines).expect("a file");
        let mut command = Command::new(env!("CARGO_BIN_EXE_metrics"));
        for name in ["INFLUX_HOST", "INFLUX_ORG", "INFLUX_BUCKET", "INFLUX_BUCKET_NAME", "INFLUX_TOKEN"] {
            command.env_remove(name);
        }
        let output = command.current_dir(dir.path()).args(args).output().expect("the program starts");
        Run {
            status: output.status.code().expect("an exit status"),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
            dir,
        }
    }

    /// Returns the lines of the dead-letter file, without its comments.
    fn rejected(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.dir.path().join("run.lp.rejected")).unwrap_or_default();
        text.lines().filter(|line| !line.starts_with('#')).map(String::from).collect()
    }
}

fn send(server: &Server, lines: &str, flags: &[&str]) -> Run {
    let url = server.url();
    Run::new(
        lines,
        &[&["send", "run.lp", "--url", &url, "--settle", "0s", "--precision", "ns"], flags].concat(),
    )
}

/// Reports on the field `f` of `m`, from a server that answers the Flux query with `reply`.
fn report(reply: Reply, flags: &[&str]) -> Run {
    // The report first tries VictoriaMetrics' export.
    let server = Server::start([Reply::Respond(404, "", ""), reply]);
    Run::new("", &[&["report", "--url", &server.url(), "-m", "m", "-f", "f"], flags].concat())
}

#[test]
fn line_with_a_changed_name_is_not_sent() {
    for (series_and_fields, name) in [
        (r"m,path=\\\server\share f=1", r"the tag value `\\server\share`"),
        (r"m,path=a\\\,b f=1", r"the tag value `a\,b`"),
        (r"m,path=C:\\temp f=1", r"the tag value `C:\temp`"),
        (r"m,a\\\=b=c f=1", r"the tag key `a\=b`"),
        (r"m\=a f=1", r"the measurement `m\=a`"),
        (r"disk,path=C:\\,host=a free=12i", r"the tag value `C:\`"),
        (r#"m f\"a=1"#, r#"the field key `f\"a`"#),
    ] {
        let server = Server::start([]);

        let run = send(&server, &format!("m f=1 1\n{series_and_fields} 2\nm f=3 3\n"), &[]);

        assert!(run.status == 1 && run.stdout.contains(name), "{name}: {run:?}");
        assert_eq!(run.rejected(), [format!("{series_and_fields} 2")]);
        assert_eq!([server.next_request().body, server.next_request().body], ["m f=1 1\n", "m f=3 3\n"]);
    }
}

#[test]
fn unchanged_names_are_sent() {
    let lines = concat!(r#"disk,list=a\,b\=c,path=C:\temp,quote=a\"b text="\\ \"" 1"#, "\n");
    let server = Server::start([]);
    let run = send(&server, lines, &[]);
    assert_eq!(run.status, 0, "{run:?}");
    assert_eq!(server.next_request().body, lines);
}

#[test]
fn line_inside_a_string_is_no_point() {
    for (text, skipped) in [
        ("log text=\"first\ndisk used=7\nlast\" 2\n", 3),
        ("log n=1,text=\"a \\\" b\r\ndisk used=7\r\n\",other=\"\ndisk used=8\n\" 2\n", 5),
        ("log text=\"ends with a backslash\\\ndisk used=7\n\"\n", 3),
    ] {
        let server = Server::start([]);

        let run = send(&server, &format!("m f=1 1\n{text}m f=3 3\n"), &[]);

        assert!(run.status == 1 && run.stdout.contains(&format!(", {skipped} skipped")), "{run:?}");
        assert_eq!(server.next_request().body, "m f=1 1\nm f=3 3\n", "{text}");
    }
}

#[test]
fn quotation_mark_outside_a_value_begins_no_string() {
    let lines = "m,size=\"5 f\\=\"=1 1\nm f=\"\\\\\" 2\nm f=3 3\n";
    let server = Server::start([]);

    let run = send(&server, &format!("# m f=\"\n{lines}"), &[]);

    assert_eq!(run.status, 0, "{run:?}");
    assert_eq!(server.next_request().body, lines);
}

#[test]
fn report_counts_no_line_inside_a_string() {
    let lines = "m f=1 1\nlog text=\"never ends\nm f=100 2\nm f=100 3";

    let run = Run::new(lines, &["report", "run.lp", "-m", "m", "-f", "f", "--precision", "ns", "--json"]);

    assert!(run.stdout.contains(r#""count":1,"#), "{run:?}");
    assert!(run.stderr.contains("skipped 3 malformed lines"), "{run:?}");
}

#[test]
fn line_that_only_the_server_rejects_is_dead_lettered() {
    let line = "disk,time=a free=12i 1";
    let why = format!(r#"unable to parse '{line}': cannot use reserved tag key "time""#);
    let server = Server::start(vec![error(400, &why); 2]);

    let run = send(&server, &format!("{line}\ndisk free=1i 2\n"), &[]);

    assert!(run.stdout.starts_with("1 of 2 lines sent, 1 rejected"), "{run:?}");
    assert_eq!(run.rejected(), [line]);
}

#[test]
fn expired_points_take_no_requests_of_their_own_under_either_wording() {
    for wording in [EXPIRED_2_7, EXPIRED_2_9] {
        let server = Server::start([partial_write(wording, 2)]);
        let run = send(&server, "m f=1i 1\nm f=1i 900\nm f=1i 2\n", &[]);
        assert!(run.stdout.starts_with("1 of 3 lines sent, 2 rejected"), "{run:?}");
        assert_eq!(run.rejected(), ["m f=1i 1", "m f=1i 2"]);
        assert_eq!(server.all_requests().len(), 1);
    }
}

#[test]
fn type_conflict_does_not_hide_an_expired_point() {
    let conflict = partial_write("field type conflict: input field \"f\" is type float dropped=COUNT", 1);
    let server = Server::start([conflict.clone(), partial_write(EXPIRED_2_9, 1), conflict.clone(), conflict]);
    let run = send(&server, "m f=1i 1\nm f=1.5 900\nm f=1i 901\n", &[]);
    assert!(run.stdout.starts_with("1 of 3 lines sent, 2 rejected"), "{run:?}");
    assert_eq!(run.rejected(), ["m f=1i 1", "m f=1.5 900"]);
}

#[test]
fn points_outside_a_write_window_are_not_taken_for_expired() {
    let reason =
        "dropped 1 points outside retention policy of duration 1h0m0s and 1 points outside write window";
    assert_eq!(metrics::influx::verdict::too_old(400, reason), None);
}

#[test]
fn report_from_the_database_equals_that_from_the_file() {
    let lines = "m,_zone=a\\,b,result=ok,table=t1 f=1i 1556813561000000001\n\
                 m,_zone=a\\,b,result=ok,table=t1 f=3i 1556813562000000000\n\
                 m,_zone=c,result=failed,table=t2 f=5i 1556813563000000000\n\
                 m f=7i 1556813564000000000\n";
    let tables = "\
#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,long,string,string,string,string,string
#group,false,false,true,true,false,false,true,true,true,true,true
#default,_result,,,,,,,,,,
,result,table,_start,_stop,_time,_value,_field,_measurement,_zone,result,table
,,0,RANGE,2019-05-02T16:12:41.000000001Z,1,f,m,\"a,b\",ok,t1
,,0,RANGE,2019-05-02T16:12:42Z,3,f,m,\"a,b\",ok,t1
,,1,RANGE,2019-05-02T16:12:43Z,5,f,m,c,failed,t2

#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,long,string,string
#group,false,false,true,true,false,false,true,true
#default,_result,,,,,,,
,result,table,_start,_stop,_time,_value,_field,_measurement
,,2,RANGE,2019-05-02T16:12:44Z,7,f,m

"
    .replace("RANGE", "1970-01-01T00:00:00Z,2262-04-11T23:47:16.854775806Z");

    for flags in [
        ["--json", "--by", "result,table,_zone"],
        ["--json", "--where", "result=ok"],
        ["--json", "--where", "table="],
    ] {
        let file = Run::new(lines, &[&["report", "run.lp", "-m", "m", "-f", "f"][..], &flags].concat());
        let database = report(csv(&tables), &flags);
        assert_eq!((database.status, &database.stdout, &database.stderr), (0, &file.stdout, &file.stderr));
    }
}

#[test]
fn query_leaves_out_the_conditions_that_flux_would_misread() {
    let server = Server::start([Reply::Respond(404, "", ""), csv("\n")]);
    let conditions = ["--where", "result=ok", "--where", "zone=", "--where", "topic=a"];
    Run::new("", &[&["report", "--url", &server.url(), "-m", "m", "-f", "f"][..], &conditions].concat());
    let query = &server.all_requests()[1].body;
    assert!(query.contains("topic") && !query.contains("result") && !query.contains("zone"), "{query}");
}

#[test]
fn report_says_why_a_reserved_tag_cannot_be_used() {
    for (flags, why) in [
        (["--by", "_start"], "`_start`, because Flux has a column"),
        (["--where", "time=a"], "`time`, because it rejects every point"),
    ] {
        let run = report(csv("\n"), &flags);
        assert!(run.status == 2 && run.stderr.contains(why), "{run:?}");
    }
}

#[test]
fn report_explains_an_empty_result() {
    for (flags, advice) in [
        (["--by", "topic"], "check --measurement and --field"),
        (["--where", "topic=a"], "no point of `m` has topic=a"),
        (["--from", "5"], "between --from and --until"),
    ] {
        let run = report(csv("\n"), &flags);
        assert!(run.status == 2 && run.stderr.contains(advice), "{run:?}");
    }
}

#[test]
fn report_never_uses_a_partial_result() {
    let start = "#datatype,string,long,dateTime:RFC3339,long,string,string\n\
                 ,result,table,_time,_value,_field,_measurement\n,,0,2019-05-02T16:12:41Z,1,f,m\n";
    let cut =
        format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n{start}\r\n", start.len());
    for (reply, why) in [
        (
            csv(&format!("{start}\n#datatype,string,string\n,error,reference\n,out of memory,\n")),
            "out of memory",
        ),
        (csv(&format!("{start},,0,2019\n")), "a row has 4 cells"),
        (csv("<html>\n"), "not annotated CSV"),
        (Reply::Raw(cut.leak().as_bytes()), "body"),
    ] {
        let run = report(reply, &[]);
        assert!(run.status == 2 && run.stderr.contains(why), "{run:?}");
    }
}

#[test]
fn failed_query_leads_to_its_cause() {
    let hidden_bucket = r#"failed to initialize execute state: could not find bucket "metrics""#;
    let flux_error = "error @6:18-6:19: expected float but found int (argument q)";
    for (reply, advice) in [
        (error(404, hidden_bucket), "the token may not read it"),
        (error(404, NO_ORGANIZATION), "next: set --org"),
        (Reply::Respond(404, "", "not found"), "InfluxDB 3 has none"),
        (Reply::Respond(403, "", "Flux query service disabled."), "next: set `flux-enabled = true`"),
        (error(403, "insufficient permissions"), "next: the token may not read"),
        (error(400, flux_error), "\nfrom(bucket: \"metrics\")\n  |> range("),
    ] {
        let run = report(reply, &[]);
        assert!(run.status == 2 && run.stderr.contains(advice), "{run:?}");
        assert!(!run.stderr.contains("serve-check"), "{run:?}");
    }
}

#[test]
fn wrong_organization_is_not_reported_as_a_missing_bucket() {
    let server = Server::start([ACCEPT, error(404, NO_ORGANIZATION), error(404, NO_ORGANIZATION)]);
    let run = Run::new("", &["serve-check", "--url", &server.url(), "--org", "nope"]);
    assert!(run.stdout.contains("org      WRONG  there is no organization `nope`"), "{run:?}");
    assert!(run.status == 1 && !run.stdout.contains("bucket"), "{run:?}");

    let run = send(&server, "m f=1 1\n", &["--org", "nope"]);
    assert!(run.stdout.contains("1 left") && run.stdout.contains("next: set --org"), "{run:?}");
}

#[test]
fn check_suggests_waiting_for_a_database_that_is_starting() {
    // The port is closed at first, or Docker accepts connections and closes them.
    let closed_port = ClosedPort::reserve();
    let docker = Server::start([Reply::Disconnect]);
    for url in [closed_port.url(), docker.url()] {
        let run = Run::new("", &["serve-check", "--url", &url]);
        assert!(run.status == 1 && run.stdout.contains("still starting"), "{run:?}");
    }
}
