//! Tests the middleware of lab 01's part F with a mix of our programs and libzmq programs as discovery
//! service, publishers, subscribers and broker.

use super::{Program, strings};
use serde_json::json;
use tempfile::TempDir;

/// Selects lab 01's program (`Ours`) or the libzmq one in `roles.py` (`Theirs`).
#[derive(Clone, Copy)]
enum Implementation {
    Ours,
    Theirs,
}
use Implementation::{Ours, Theirs};

const ALL: &str = "weather,humidity,airquality,light,pressure,temperature,sound,altitude,location";

/// A running discovery service, and the configuration that the participants share.
struct Deployment {
    dir: TempDir,
    dissemination: &'static str,
    discovery_service: Program,
    /// The discovery service's address, as `HOST:PORT`.
    at: String,
}

impl Deployment {
    /// Starts a discovery service that expects `each` publishers and `each` subscribers.
    fn new(implementation: Implementation, each: &str, dissemination: &'static str, noise: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("create a directory for config.ini");
        let config =
            format!("[Discovery]\nStrategy=Centralized\n[Dissemination]\nStrategy={dissemination}\n");
        std::fs::write(dir.path().join("config.ini"), config).expect("write config.ini");
        let command_line = format!("middleware discovery -P {each} -S {each} -p 0");
        let discovery_service = match implementation {
            Ours => Program::ours_in(dir.path(), &command_line),
            Theirs => Program::theirs(&[&["discovery", each, each, dissemination], noise].concat()),
        };
        let at = at(&discovery_service, implementation);
        Deployment { dir, dissemination, discovery_service, at }
    }

    /// Starts `zmq middleware` with the arguments `command_line`, connected to this discovery service.
    fn ours(&self, command_line: &str) -> Program {
        Program::ours_in(self.dir.path(), &format!("middleware {command_line} -d {}", self.at))
    }

    /// Starts a libzmq publisher named `theirs`.
    fn theirs_publishing(&self, topics: &str, order: &str, total: &str) -> Program {
        Program::theirs(&["publisher", &self.at, "theirs", self.dissemination, topics, order, total])
    }

    /// Sends each text to the discovery service from a libzmq REQ socket, and returns the replies.
    fn replies_to(&self, texts: &[String]) -> Vec<String> {
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        Program::theirs(&[&["ask", &format!("tcp://{}", self.at)], &texts[..]].concat()).expect_success()
    }
}

/// Parses the `HOST:PORT` on which a program listens from its next line of output.
#[track_caller]
fn at(program: &Program, implementation: Implementation) -> String {
    match implementation {
        Ours => program.words_with_prefix("127.0.0.1:").remove(0),
        Theirs => program.endpoint().replace("tcp://", ""),
    }
}

/// Asserts that one of the lines equals `expected`.
#[track_caller]
fn assert_has_line(output: &[String], expected: &str) {
    assert!(output.iter().any(|line| line == expected), "expected the line `{expected}` in {output:?}");
}

/// Sorts lines of the form `TOPIC NUMBER of PUBLISHER: VALUE` by topic and publisher. The sort is stable, so
/// each stream keeps its arrival order.
fn by_topic(mut samples: Vec<String>) -> Vec<String> {
    samples.sort_by_key(|sample| {
        let head = sample.split(": ").next().unwrap_or_default();
        let words: Vec<String> = head.split(' ').map(ToString::to_string).collect();
        (words.first().cloned(), words.last().cloned())
    });
    samples
}

/// Extracts the received samples from the output of our subscriber `name`.
fn received_by(name: &str, output: &[String]) -> Vec<String> {
    let line_prefix = format!("{name} receives ");
    let lines = output.iter().filter_map(|line| line.strip_prefix(&line_prefix));
    // Strip the latency, which follows in parentheses.
    lines.map(|line| line.rsplit_once(" (").expect("a latency").0.replacen(" from ", " of ", 1)).collect()
}

/// Extracts the published samples from the output of our publisher `name`.
fn published_by(name: &str, output: &[String]) -> Vec<String> {
    let line_prefix = format!("{name} publishes ");
    let lines = output.iter().filter_map(|line| line.strip_prefix(&line_prefix)?.split_once(": "));
    lines.map(|(sample, value)| format!("{sample} of {name}: {value}")).collect()
}

/// Runs two publishers and two subscribers, one of each from each implementation. Both subscribers must
/// receive every sample unchanged and in order.
fn assert_all_samples_arrive(discovery: Implementation, broker: Option<Implementation>) {
    let dissemination = if broker.is_some() { "Broker" } else { "Direct" };
    let deployment = Deployment::new(discovery, "2", dissemination, &[]);
    let our_subscriber = deployment.ours("subscriber -n sub -T 9 -l debug");
    let order: Vec<String> = (0..30).map(|number| number.to_string()).collect();
    let their_publisher = deployment.theirs_publishing("weather,sound", &order.join(","), "30");
    let our_publisher = deployment.ours("publisher -n ours -p 0 -T 4 -f 200 -i 25 -l debug");
    let broker_program = broker.map(|implementation| match implementation {
        Ours => deployment.ours("broker -p 0"),
        Theirs => Program::theirs(&["broker", &deployment.at, "broker"]),
    });
    let their_subscriber = Program::theirs(&["subscriber", &deployment.at, "listens", dissemination, ALL]);

    let mut endpoints = [at(&our_publisher, Ours), at(&their_publisher, Theirs)];
    if let (Some(program), Some(implementation)) = (&broker_program, broker) {
        let broker_at = at(program, implementation);
        endpoints = [broker_at.clone(), broker_at];
    }
    let mut found = their_subscriber.expect_success();
    let by_theirs = found.split_off(2);
    found.sort();
    assert_eq!(found, [format!("ours at {}", endpoints[0]), format!("theirs at {}", endpoints[1])]);

    let our_output = our_publisher.expect_success();
    let mut published = published_by("ours", &our_output);
    assert_eq!(published.len(), 4 * 25, "{our_output:?}");
    published.extend(their_publisher.expect_success());
    let published = by_topic(published);
    assert_eq!(by_topic(by_theirs), published);
    let output = our_subscriber.expect_success();
    assert_eq!(by_topic(received_by("sub", &output)), published);
    assert_has_line(&output, "sub received 160 samples and missed 0");
    if let Some(broker) = broker_program {
        broker.expect_success();
    }

    let output = deployment.discovery_service.expect_success();
    let topics = our_output
        .iter()
        .find_map(|line| line.strip_prefix("ours publishes "))
        .expect("the publisher prints its topics");
    match discovery {
        Ours => assert_has_line(&output, "all participants are done"),
        Theirs => assert_has_line(&output, &format!("publisher ours: {topics}")),
    }
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn all_samples_arrive_with_direct_dissemination() {
    assert_all_samples_arrive(Ours, None);
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn all_samples_arrive_through_either_broker() {
    assert_all_samples_arrive(Ours, Some(Ours));
    assert_all_samples_arrive(Ours, Some(Theirs));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn all_samples_arrive_with_a_libzmq_discovery_service() {
    assert_all_samples_arrive(Theirs, None);
    assert_all_samples_arrive(Theirs, Some(Ours));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn malformed_and_stale_discovery_replies_are_ignored() {
    let deployment = Deployment::new(Theirs, "1", "Direct", &["noise"]);
    let publisher = deployment.ours("publisher -n ours -p 0 -T 2 -f 1000 -i 10");
    let subscriber = deployment.ours("subscriber -n sub -T 9");
    let output = subscriber.expect_success();
    assert_has_line(&output, "sub received 20 samples and missed 0");
    publisher.expect_success();
    deployment.discovery_service.expect_success();
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn subscriber_deduplicates_reorders_and_counts_gaps() {
    let deployment = Deployment::new(Ours, "1", "Direct", &[]);
    let subscriber = deployment.ours("subscriber -n sub -T 9 -l debug");
    let publisher = deployment.theirs_publishing("sound", "0,2,1,1,4,0", "6");
    let output = subscriber.expect_success();
    let samples = [0, 1, 2, 4].map(|number| format!("sound {number} of theirs: sound no. {number}"));
    assert_eq!(received_by("sub", &output), samples);
    assert_has_line(&output, "sub received 4 samples and missed 2");
    publisher.expect_success();
    deployment.discovery_service.expect_success();
}

/// Encodes a request to the discovery service as JSON.
fn request(number: u32, request: &serde_json::Value) -> String {
    json!({ "number": number, "request": request }).to_string()
}

/// Encodes the registration of a publisher of the topic `weather`.
fn registration(name: &str, port: u16, dissemination: &str) -> String {
    let endpoint = json!({ "address": "127.0.0.1", "port": port });
    let registrant = json!({
        "role": "publisher", "name": name, "endpoint": endpoint, "topics": ["weather"],
        "dissemination": dissemination, "session": port,
    });
    request(1, &json!({ "register": registrant }))
}

fn refused(number: u32, why: &str) -> String {
    format!(r#"{{"number":{number},"response":{{"refused":"{why}"}}}}"#)
}

const REGISTERED: &str = r#"{"number":1,"response":"registered"}"#;

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn discovery_explains_refusals_and_frees_a_slot_on_disconnect() {
    let deployment = Deployment::new(Ours, "1", "Direct", &[]);
    let output = deployment.replies_to(&[
        "nonsense".to_string(),
        request(7, &json!("is_ready")),
        registration("a", 7, "Broker"),
    ]);
    let read = "received `nonsense`, but expected a request: ";
    assert!(output[0].starts_with(refused(0, read).trim_end_matches("\"}}")), "{output:?}");
    let unknown = refused(7, "unknown participant: register before sending other requests");
    let other =
        refused(1, "the discovery's config.ini says Direct, but a's says Broker; use the same strategy");
    assert_eq!(output[1..], [unknown, other]);

    // This client waits for a third reply that never comes, so it stays connected.
    let tcp = format!("tcp://{}", deployment.at);
    let first = registration("first", 7, "Direct");
    let holder = Program::theirs(&["send_all", &tcp, "3", &first, &first]);
    holder.expect_line(REGISTERED);
    holder.expect_line(REGISTERED);
    let output = deployment.replies_to(&[
        registration("first", 8, "Direct"),
        registration("second", 7, "Direct"),
        registration("second", 8, "Direct"),
    ]);
    let name = "the name first is taken by a publisher: choose another with -n";
    let endpoint = "127.0.0.1:7 is already the endpoint of first: choose another with -a and -p";
    let full =
        "1 of 1 publishers have registered, so second cannot join; restart the discovery service for more";
    assert_eq!(output, [name, endpoint, full].map(|why| refused(1, why)));
    let (output, status) = deployment.ours("publisher -n first -p 0").rest_and_status();
    assert_eq!(status, Some(2));
    assert_has_line(&output, &format!("error: the discovery service refused: {name}"));

    drop(holder);
    deployment.discovery_service.expect_line_after("", "first disconnected");
    assert_eq!(deployment.replies_to(&[registration("second", 8, "Direct")]), strings(&[REGISTERED]));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn our_programs_fail_when_a_libzmq_participant_is_killed() {
    let deployment = Deployment::new(Ours, "1", "Direct", &[]);
    let subscriber = deployment.ours("subscriber -n sub -T 9 -l debug");
    let publisher = deployment.theirs_publishing("sound", "0,1", "none");
    let received = || subscriber.next().expect("the subscriber receives two samples");
    while !received().starts_with("sub receives sound 1 from theirs: sound no. 1 (") {}
    drop(publisher);
    let why = "theirs has gone before all were done";
    // The samples may arrive before the discovery service acknowledges the subscriptions, in which case a
    // state change is printed first.
    let (output, status) = subscriber.rest_and_status();
    assert_eq!(status, Some(2), "{output:?}");
    assert_has_line(&output, &format!("error: the discovery service refused: {why}"));
    let (output, status) = deployment.discovery_service.rest_and_status();
    assert_eq!(status, Some(2), "{output:?}");
    assert_has_line(&output, "theirs disconnected");
    assert_has_line(&output, &format!("error: {why}"));
}

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test zmq_programs -- --include-ignored"]
fn libzmq_participant_is_notified_when_ours_is_killed() {
    let deployment = Deployment::new(Ours, "1", "Direct", &[]);
    // This XPUB socket never confirms a subscription with a welcome message, so our subscriber keeps waiting
    // in its SUBSCRIBE state.
    let silent = Program::theirs(&["idle", "XPUB", "tcp://127.0.0.1:*"]);
    let port = at(&silent, Theirs).replace("127.0.0.1:", "").parse().expect("a port");
    let waits = [
        registration("theirs", port, "Direct"),
        request(2, &json!("is_ready")),
        request(3, &json!("lookup_all")),
    ];
    let [register, is_ready, lookup] = &waits;
    let theirs =
        Program::theirs(&["send_all", &format!("tcp://{}", deployment.at), "3", register, is_ready, lookup]);
    theirs.expect_line(REGISTERED);
    // The discovery service answers request 3 (`lookup_all`) first, which shows that request 2 (`is_ready`)
    // has arrived and is still pending.
    theirs.expect_line(&format!(
        r#"{{"number":3,"response":{{"found":[{{"publisher":"theirs","endpoint":{{"address":"127.0.0.1","port":{port}}},"topics":["weather"]}}]}}}}"#
    ));
    let ours = deployment.ours("subscriber -n ours -T 9");
    ours.expect_line_after("ours ", "ours SUBSCRIBE");
    drop(ours);
    let why = "ours has gone before all were done";
    assert_eq!(theirs.expect_success(), [refused(2, why)]);
    let (output, status) = deployment.discovery_service.rest_and_status();
    assert_eq!(status, Some(2), "{output:?}");
    assert_has_line(&output, "ours disconnected");
    assert_has_line(&output, &format!("error: {why}"));
}
