//! The HTML page of a run is self-contained, deterministic, and safe for any trace.

use serde_json::{Value, json};
use simnet::page::{Explained, render};
use simnet::trace::{Event, Header, Kind, Name, Trace, VERSION};

/// Text that breaks out of HTML, a script, JSON or the template unless it is escaped.
const HOSTILE: &str = "</script><script>alert(1)</script><!-- fill: script --><img src=x onerror=alert(1)>\u{2028}\u{202e}\"'\\\0&amp;";

fn header(nodes: &[&str]) -> Header {
    Header {
        simnet_trace: VERSION,
        lab: "00-demo".into(),
        commit: "unknown".into(),
        seed: u64::MAX,
        world: "sim".into(),
        nodes: nodes.iter().map(|&name| name.into()).collect(),
        run: "a demonstration".into(),
    }
}

fn event(at: u64, kind: Kind, node: Option<&str>) -> Event {
    Event {
        at,
        seq: 0,
        kind,
        node: node.map(Name::from),
        peer: None,
        id: None,
        name: None,
        body: None,
        why: None,
        clock: None,
        label: None,
    }
}

/// A trace with one message and a violation.
fn failure() -> Trace {
    let message = |event| Event { id: Some(0), name: Some("Ping".into()), ..event };
    let events = vec![
        Event {
            peer: Some("b".into()),
            body: Some(json!({"round": 1})),
            ..message(event(0, Kind::Send, Some("a")))
        },
        Event { peer: Some("a".into()), ..message(event(1_500, Kind::Deliver, Some("b"))) },
        Event {
            body: Some(json!({"expected": "one", "got": "two"})),
            why: Some("only one value is chosen".into()),
            ..event(1_500, Kind::Violation, Some("b"))
        },
    ];
    Trace { header: header(&["a", "b"]), events }
}

/// Parses the JSON that is embedded in the page.
fn data(page: &str) -> Value {
    let (_, after) =
        page.split_once("<script type=\"application/json\" id=\"data\">").expect("the page has data");
    let (data, _) = after.split_once("</script>").expect("the script element is closed");
    serde_json::from_str(data).expect("the data is valid JSON")
}

#[test]
fn the_same_trace_gives_the_same_page() {
    let trace = failure();
    let page = render(&Explained::of(&trace).replayed_by("cargo course replay x"));
    assert_eq!(page, render(&Explained::of(&trace.clone()).replayed_by("cargo course replay x")));
    // Writing the trace and reading it back does not change the page.
    let mut file = Vec::new();
    trace.write(&mut file).unwrap();
    let again = Trace::read(&file[..]).unwrap();
    assert_eq!(page, render(&Explained::of(&again).replayed_by("cargo course replay x")));
}

#[test]
fn the_violation_is_visible_without_javascript() {
    let trace = failure();
    let page = render(&Explained::of(&trace));
    for expected in [
        "Invariant violated",
        "<h1 id=\"rule\">only one value is chosen</h1>",
        "<dd>one</dd>",
        "<dd>two</dd>",
        "──Ping round=1──",
    ] {
        assert!(page.contains(expected), "{expected}");
    }
    let mut passing = trace;
    passing.events.pop();
    let page = render(&Explained::of(&passing));
    assert!(page.contains("No invariant was violated") && !page.contains("id=\"rule\""));
}

#[test]
fn the_page_has_no_external_resources_and_forbids_them() {
    let page = render(&Explained::of(&failure()));
    assert!(page.contains("default-src 'none'"));
    for link in ["src=\"", "@import", "url(", "<link rel=\"stylesheet\"", "import "] {
        assert!(!page.contains(link), "{link}");
    }
    // The only URL is the SVG namespace, which is never fetched.
    for (offset, _) in page.match_indices("http") {
        let rest = &page[offset..];
        assert!(
            rest.starts_with("http://www.w3.org/2000/svg") || rest.starts_with("http-equiv"),
            "{}",
            &rest[..40]
        );
    }
}

#[test]
fn trace_text_is_html_escaped() {
    let mut trace = failure();
    trace.header = Header {
        lab: HOSTILE.into(),
        run: HOSTILE.into(),
        commit: HOSTILE.into(),
        ..header(&[HOSTILE, "b"])
    };
    for event in &mut trace.events {
        event.node = Some(HOSTILE.into());
        event.name = Some(HOSTILE.into());
        event.why = Some(HOSTILE.into());
        event.body = Some(json!({ HOSTILE: [HOSTILE], "__proto__": { "polluted": HOSTILE } }));
    }
    let removed = [HOSTILE.to_owned()];
    let page =
        render(&Explained::of(&trace).shrunk_to(&trace, &removed).in_test(HOSTILE).replayed_by(HOSTILE));
    let plain = render(&Explained::of(&failure()));
    for tag in ["<script", "</script", "<!--", "<img", "<style", "</style", "</pre", "\0", "\u{202e}"] {
        assert_eq!(page.matches(tag).count(), plain.matches(tag).count(), "{tag}");
    }
    let data = data(&page);
    assert_eq!(data["runs"][0]["events"][0]["body"][HOSTILE][0], HOSTILE);
    assert_eq!(data["runs"][0]["nodes"][0], HOSTILE);
    assert_eq!(data["runs"][0]["removed"][0], HOSTILE);
    assert_eq!(data["replay"], HOSTILE);
}

#[test]
fn the_page_has_both_runs_and_shows_the_violation_of_the_shrunk_one() {
    let shrunk = failure();
    let mut original = failure();
    original.events.insert(0, event(0, Kind::Start, Some("a")));
    original.events[3].body = Some(json!({"expected": "one", "got": "three"}));
    let removed = ["1 start".to_owned()];
    let page = render(&Explained::of(&original).shrunk_to(&shrunk, &removed));
    assert!(page.contains("<dd>two</dd>") && !page.contains("<dd>three</dd>"));
    let data = data(&page);
    let labels: Vec<&Value> = data["runs"].as_array().unwrap().iter().map(|run| &run["label"]).collect();
    assert_eq!(labels, ["shortened", "original"]);
    assert_eq!(data["runs"][0]["removed"], json!(["1 start"]));
    assert_eq!(data["runs"][1]["broken"]["facts"], json!([["expected", "one"], ["got", "three"]]));
}

#[test]
fn integers_too_large_for_javascript_stay_exact() {
    let mut trace = failure();
    trace.events[0].id = Some(u64::MAX);
    trace.events[0].at = u64::MAX;
    trace.events[0].body = Some(json!({"hash": u64::MAX, "small": 3}));
    let data = data(&render(&Explained::of(&trace)));
    let run = &data["runs"][0];
    assert_eq!(run["seed"], "18446744073709551615");
    assert_eq!(run["events"][0]["id"], "18446744073709551615");
    assert_eq!(run["events"][0]["body"], json!({"hash": "18446744073709551615", "small": 3}));
    assert!(run["events"][0]["at"].as_u64().unwrap() < 1 << 53);
}

#[test]
fn incomplete_and_empty_traces_are_rendered() {
    let kinds = [
        Kind::Send,
        Kind::Deliver,
        Kind::Drop,
        Kind::Duplicate,
        Kind::Timer,
        Kind::Start,
        Kind::Crash,
        Kind::Restart,
        Kind::Pause,
        Kind::Resume,
        Kind::Partition,
        Kind::Heal,
        Kind::Fault,
        Kind::Write,
        Kind::Sync,
        Kind::Output,
        Kind::Note,
        Kind::State,
        Kind::Violation,
    ];
    // Add each kind of event without its optional fields, and then at a node that the header does not list.
    let mut events: Vec<Event> = kinds.iter().map(|&kind| event(0, kind, None)).collect();
    events.extend(kinds.iter().map(|&kind| Event {
        id: Some(7),
        peer: Some("".into()),
        body: Some(json!([null, {}, []])),
        clock: Some(vec![1, 2, 3]),
        ..event(9, kind, Some("unlisted"))
    }));
    let data = data(&render(&Explained::of(&Trace { header: header(&[]), events })));
    assert_eq!(data["runs"][0]["nodes"], json!(["unlisted", ""]));
    assert_eq!(data["runs"][0]["broken"]["rule"], "unnamed invariant");
    let empty = Trace { header: header(&[]), events: Vec::new() };
    assert!(render(&Explained::of(&empty)).contains("no events"));
}

#[test]
fn a_very_long_run_is_truncated_around_the_violation() {
    let mut events: Vec<Event> = (0..60_000).map(|at| event(at, Kind::Timer, Some("a"))).collect();
    events.push(event(60_000, Kind::Violation, Some("a")));
    events.extend((0..5_000).map(|at| event(60_000 + at, Kind::Timer, Some("a"))));
    let data = data(&render(&Explained::of(&Trace { header: header(&["a"]), events })));
    let run = &data["runs"][0];
    assert_eq!(run["events"].as_array().unwrap().len(), 50_000);
    assert_eq!((run["before"].as_u64(), run["after"].as_u64()), (Some(11_000), Some(4_001)));
}
