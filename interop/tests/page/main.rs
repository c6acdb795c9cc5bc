//! Tests of a run's HTML page in a real browser: its content, and its response to clicks and keys.
//!
//! Set `PAGE_SCREENSHOTS=DIRECTORY` to save screenshots.

#![cfg(target_os = "linux")]

mod browser;
mod explorer;
mod runs;

use browser::{Browser, key};
use serde_json::{Value, json};
use simnet::page::{Explained, write};
use simnet::trace::Trace;
use std::path::PathBuf;

const REPLAY: &str = "cargo course replay 07 --test part_c_agrees --seed 3";

/// Writes the page to a temporary directory, and returns its path.
fn page(name: &str, run: &Explained<'_>) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("pages").join(format!("{name}.html"));
    write(run, &path).expect("the page can be written");
    path
}

/// Starts a browser on the page of `trace`, and asserts that the page loaded no other resource.
fn browser_showing(name: &str, trace: &Trace) -> Browser {
    let browser = Browser::start();
    open(&browser, name, &Explained::of(trace).in_test("part_c_agrees").replayed_by(REPLAY));
    browser
}

fn open(browser: &Browser, name: &str, run: &Explained<'_>) {
    let path = page(name, run);
    browser.requests();
    browser.open(&path);
    assert_eq!(browser.requests(), [format!("file://{}", path.display())], "the page is one file");
}

/// Returns the description of the selected event that the page announces to screen readers.
fn announcement(browser: &Browser) -> String {
    browser.text("document.getElementById('announcement').textContent")
}

/// Returns the index of the selected event in its run.
fn selected(browser: &Browser) -> u64 {
    let hash = browser.text("location.hash");
    hash.rsplit('-')
        .next()
        .and_then(|index| index.parse().ok())
        .unwrap_or_else(|| panic!("the URL fragment {hash} has no event index"))
}

/// Gives the diagram the focus, without which letters are not shortcuts.
fn focus_diagram(browser: &Browser) {
    browser.script("document.getElementById('scroller').focus()");
}

fn count(browser: &Browser, selector: &str) -> u64 {
    browser.value(&format!("document.querySelectorAll({selector:?}).length")).as_u64().expect("a number")
}

/// Waits until the selected row is completely inside the viewport.
fn wait_until_selection_is_visible(browser: &Browser) {
    browser.wait(
        "(() => { const line = document.querySelector('.line.selected').getBoundingClientRect();
           const box = document.getElementById('scroller').getBoundingClientRect();
           const heads = document.getElementById('heads').getBoundingClientRect();
           return line.height > 2 && line.top >= heads.bottom - 1 && line.bottom <= box.bottom + 1; })()",
    );
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_first_screen_shows_the_violation_and_the_diagram() {
    let browser = Browser::start();
    for (name, trace) in [
        ("forgetful-acceptor", runs::forgetful_acceptor()),
        ("hasty-learner", runs::learner_without_quorum()),
        ("lonely-proposer", runs::proposer_without_quorum()),
    ] {
        let violation = trace
            .events
            .iter()
            .find(|event| event.why.is_some() && event.kind == simnet::trace::Kind::Violation);
        let rule = violation.and_then(|event| event.why.clone()).expect("the run has a violation");
        for (width, height) in [(1400, 900), (1280, 720)] {
            browser.resize(width, height);
            open(&browser, name, &Explained::of(&trace).replayed_by(REPLAY));
            assert_eq!(browser.text("document.getElementById('rule').textContent"), rule);
            // The invariant has the largest font, and both it and the violation's row are in the viewport.
            let largest = "Math.max(...[...document.querySelectorAll('body *')].map((one) => parseFloat(getComputedStyle(one).fontSize)))";
            assert_eq!(
                browser.value("parseFloat(getComputedStyle(document.getElementById('rule')).fontSize)"),
                browser.value(largest)
            );
            wait_until_selection_is_visible(&browser);
            let inside = "['rule', 'canvas', 'event-title'].every((id) => document.getElementById(id).getBoundingClientRect().top < innerHeight - 40)";
            assert_eq!(browser.value(inside), true);
            assert_eq!(count(&browser, ".line.broken.selected"), 1);
            assert!(count(&browser, ".arrow .tip") > 5, "arrows are drawn");
            assert!(count(&browser, ".fact-got dd") == 1 && count(&browser, ".fact-expected dd") == 1);
            assert_eq!(browser.text("document.getElementById('command').textContent"), REPLAY);
            // Nothing is wider than the window.
            assert_eq!(
                browser.value("document.documentElement.scrollWidth <= document.documentElement.clientWidth"),
                true
            );
            browser.screenshot(&format!("first-{name}-{width}"));
        }
        browser.assert_no_errors();
    }
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn keys_move_the_selection() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("keys", &trace);
    let walked: Vec<u64> = (0..trace.events.len() as u64)
        .filter(|&index| trace.events[index as usize].kind != simnet::trace::Kind::State)
        .collect();
    browser.press(&[key::HOME]);
    assert_eq!(selected(&browser), walked[0]);
    // Step forward through all events, then backward.
    for index in &walked[1..] {
        browser.press(&[key::RIGHT]);
        assert_eq!(selected(&browser), *index);
    }
    wait_until_selection_is_visible(&browser);
    browser.press(&[key::RIGHT]);
    assert_eq!(selected(&browser), *walked.last().unwrap(), "the selection stops at the last event");
    browser.press(&[key::LEFT, key::LEFT]);
    assert_eq!(selected(&browser), walked[walked.len() - 3]);
    browser.press(&[key::END]);
    assert_eq!(selected(&browser), *walked.last().unwrap());

    // The up and down keys stay on the same node.
    let index = trace.events.iter().rposition(|event| event.kind == simnet::trace::Kind::Deliver).unwrap();
    browser.script(&format!("location.hash = '#original-{index}'"));
    browser.press(&["v"]);
    assert!(announcement(&browser).contains("VIOLATION"), "{}", announcement(&browser));
    browser.press(&[key::UP]);
    let node = trace.events[selected(&browser) as usize].node.clone();
    for _ in 0..4 {
        let before = selected(&browser);
        browser.press(&[key::UP]);
        assert!(selected(&browser) < before);
        assert_eq!(trace.events[selected(&browser) as usize].node, node);
    }
    let above = selected(&browser);
    browser.press(&[key::DOWN, key::UP]);
    assert_eq!(selected(&browser), above);

    // `m` jumps from a delivery to its send, and back.
    browser.press(&[key::HOME]);
    while trace.events[selected(&browser) as usize].kind != simnet::trace::Kind::Deliver {
        browser.press(&[key::RIGHT]);
    }
    let delivery = selected(&browser);
    browser.press(&["m"]);
    let send = &trace.events[selected(&browser) as usize];
    assert_eq!((send.kind, send.id), (simnet::trace::Kind::Send, trace.events[delivery as usize].id));
    browser.screenshot("stepping");
    browser.press(&["m"]);
    assert_eq!(selected(&browser), delivery);

    // `c` dims the events that are not in the causal past of the selection.
    browser.press(&["v", "c"]);
    assert!(count(&browser, ".arrow.dim, .mark.dim") > 0);
    assert_eq!(count(&browser, ".line.selected.dim"), 0);
    browser.screenshot("causes");
    browser.press(&["c"]);
    assert_eq!(count(&browser, ".arrow.dim, .mark.dim"), 0);

    // `?` opens the help dialog, which lists the keys and disables them while it is open.
    browser.press(&["?"]);
    assert_eq!(browser.value("document.getElementById('help').open"), true);
    assert!(count(&browser, "#keys kbd") > 20);
    browser.screenshot("help");
    let before = selected(&browser);
    browser.press(&[key::LEFT]);
    assert_eq!(selected(&browser), before);
    browser.press(&[key::ESCAPE]);
    assert_eq!(browser.value("document.getElementById('help').open"), false);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn clicks_select_events() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("clicks", &trace);
    // Click an arrow at a point where no other element covers it.
    let point = browser.script(
        "for (const arrow of document.querySelectorAll('.arrow.delivered')) {
           const hit = arrow.querySelector('.hit'), length = hit.getTotalLength(), to = hit.getScreenCTM();
           for (const part of [0.3, 0.5, 0.7]) {
             const at = hit.getPointAtLength(length * part).matrixTransform(to);
             if (document.elementFromPoint(at.x, at.y)?.closest('.arrow') === arrow) return [Math.round(at.x), Math.round(at.y), Number(arrow.dataset.event)];
           }
         }",
    );
    browser.click_at(point[0].as_i64().expect("an arrow can be hit"), point[1].as_i64().unwrap());
    assert_eq!(Some(selected(&browser)), point[2].as_u64());
    assert_eq!(count(&browser, ".arrow.on"), 1, "the arrow of the selected delivery is highlighted");
    let delivery = &trace.events[selected(&browser) as usize];
    let title = browser.text("document.getElementById('event-title').textContent");
    assert!(
        title.contains(&**delivery.node.as_ref().unwrap())
            && title.contains(&**delivery.name.as_ref().unwrap()),
        "{title}"
    );
    // The side panel shows the message's body and when it was sent.
    let body =
        trace.events.iter().find(|event| event.id == delivery.id).and_then(|send| send.body.clone()).unwrap();
    let shown_body: Value =
        serde_json::from_str(&browser.text("document.querySelector('#message-part .body').textContent"))
            .unwrap();
    assert_eq!(shown_body, body);
    assert!(browser.text("document.querySelector('#message-part .path').textContent").contains("sent "));
    // Click the link to the send, another event of the same step, and the navigation buttons.
    browser.click("#message-part .path button:not(:disabled)");
    assert_eq!(trace.events[selected(&browser) as usize].kind, simnet::trace::Kind::Send);
    let here = selected(&browser);
    browser.click("#step-part button:not(:disabled)");
    assert_ne!(selected(&browser), here);
    browser.click("#other-end");
    browser.click("#to-violation");
    assert!(announcement(&browser).contains("VIOLATION"));
    let end = selected(&browser);
    browser.click("#back");
    assert!(selected(&browser) < end);
    browser.click("#on");
    assert_eq!(selected(&browser), end);
    // Click the left edge of an event's row, outside its description text.
    let line = browser.script(
        "const line = [...document.querySelectorAll('.line')].at(-3), box = line.getBoundingClientRect();
         return [Math.round(box.left + 8), Math.round(box.top + box.height / 2), line.id];",
    );
    browser.click_at(line[0].as_i64().unwrap(), line[1].as_i64().unwrap());
    assert_eq!(browser.value("document.querySelector('.line.selected').id"), line[2]);
    // Reloading the page restores the selection.
    let here = selected(&browser);
    let address = browser.text("location.href");
    browser.load(&address);
    browser.wait("document.documentElement.dataset.ready === 'true'");
    assert_eq!(selected(&browser), here);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_side_panel_highlights_state_changes() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("states", &trace);
    // For each event that changes a state, the panel shows the old and the new state.
    let mut known: std::collections::BTreeMap<String, Value> = Default::default();
    let mut checked = 0;
    for (index, event) in trace.events.iter().enumerate() {
        if event.kind != simnet::trace::Kind::State {
            continue;
        }
        let node = event.node.as_ref().unwrap().to_string();
        let before = known.insert(node.clone(), event.body.clone().unwrap());
        let Some(before) = before else { continue };
        if trace.events[index - 1].kind == simnet::trace::Kind::Restart {
            continue;
        }
        browser.script(&format!(
            "location.hash = '#original-{}'; dispatchEvent(new HashChangeEvent('hashchange'))",
            index - 1
        ));
        browser.frames(1);
        assert_eq!(selected(&browser), index as u64 - 1);
        let differs = format!("document.querySelector('tbody.differs[data-node=\"{node}\"]')");
        assert_eq!(
            browser.value("document.querySelectorAll('tbody.differs').length"),
            1,
            "exactly one node changes"
        );
        let marked =
            browser.value(&format!("[...{differs}.querySelectorAll('ins')].length")).as_u64().unwrap();
        assert!(marked > 0, "from {before} to {:?}", event.body);
        let same = browser.value(&format!(
            "[...{differs}.querySelectorAll('tr:not(.changed) ins, tr:not(.changed) del')].length"
        ));
        assert_eq!(same, 0, "unchanged fields are not highlighted");
        checked += 1;
    }
    assert!(checked > 5, "only {checked} state changes were checked");
    assert_eq!(count(&browser, ".states tbody"), trace.header.nodes.len() as u64, "every node has its row");
    // For a violation, the panel shows the step that caused it.
    browser.press(&["v"]);
    assert!(
        browser.text("document.querySelector('.states thead').textContent").contains("the violating step")
    );
    // After a crash, the node is shown as down. After a restart, its state before the crash is shown.
    let crash = trace.events.iter().position(|event| event.kind == simnet::trace::Kind::Crash).unwrap();
    browser.script(&format!("location.hash = '#original-{crash}'"));
    browser.frames(2);
    assert!(browser.text("document.querySelector('tbody.differs').textContent").ends_with("down"));
    let restart = trace.events.iter().position(|event| event.kind == simnet::trace::Kind::Restart).unwrap();
    browser.script(&format!("location.hash = '#original-{restart}'"));
    browser.frames(2);
    assert!(
        browser
            .text("document.querySelector('tbody.differs').textContent")
            .contains("down; state before the crash:")
    );
    browser.screenshot("restart");
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn search_finds_labels_and_the_fields_that_they_omit() {
    let mut recorded = &include_bytes!("../../../06-coordination/handout/run.jsonl")[..];
    let trace = simnet::trace::Trace::read(&mut recorded).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("run.html");
    simnet::page::write(&simnet::page::Explained::of(&trace), &path).unwrap();
    let browser = Browser::start();
    browser.open(&path);

    for query in ["kind:deliver name:create \"bar\"", "kind:deliver name:create with_stat"] {
        browser.search(query);

        let counter = browser.text("document.getElementById('matches').textContent");
        assert_eq!(counter.rsplit(' ').next(), Some("1"), "{query}");
    }
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn search_finds_events_and_filters_hide_them() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("search", &trace);
    let named =
        |name: &str| trace.events.iter().filter(|event| event.name.as_deref() == Some(name)).count() as u64;
    let matches = |browser: &Browser| browser.text("document.getElementById('matches').textContent");

    // Search by name, and move between the matches with `n` and `N`.
    browser.search("name:request");
    let found = named("Request");
    assert!(found > 1, "the run has requests");
    assert!(matches(&browser).ends_with(&format!("{found}")), "{} of {found}", matches(&browser));
    assert!(count(&browser, ".line.dim") > 0);
    browser.press(&[key::ENTER]);
    let first = selected(&browser);
    assert_eq!(trace.events[first as usize].name.as_deref(), Some("Request"));
    browser.screenshot("search");
    browser.press(&[key::ESCAPE, "n"]);
    let second = selected(&browser);
    assert!(second != first && trace.events[second as usize].name.as_deref() == Some("Request"));
    browser.press(&["N"]);
    assert_eq!(selected(&browser), first);

    // All terms must match, and a leading minus negates a term.
    browser.search("node:p1 kind:deliver -name:promise");
    let expected = trace.events.iter().filter(|event| {
        event.kind == simnet::trace::Kind::Deliver
            && [&event.node, &event.peer].iter().any(|name| name.as_deref() == Some("p1"))
            && event.name.as_deref() != Some("Promise")
    });
    let counter = matches(&browser);
    assert_eq!(counter.rsplit(' ').next(), Some(expected.count().to_string().as_str()));
    // Searching for a state field finds the step that produced it.
    browser.search("phase=accepting");
    assert_ne!(matches(&browser), "none");
    browser.search("no such thing");
    assert_eq!(matches(&browser), "none");

    // With the `#only` checkbox checked, all rows except the search matches and the violation are hidden.
    browser.search("name:request");
    browser.click("#only");
    assert_eq!(browser.value("[...document.querySelectorAll('.line:not(.broken) .description')].every((text) => text.textContent.includes('Request'))"), true);
    assert_eq!(count(&browser, ".line.broken"), 1);
    browser.search("no such thing");
    assert_eq!(count(&browser, ".line"), 1, "only the violation remains");
    browser.click("#only");
    browser.search("");

    // Hiding a node removes its column and its rows.
    let all = count(&browser, ".head");
    browser.click("#filter summary");
    browser.click("#filter-nodes input[value=p2]");
    assert_eq!(count(&browser, ".head"), all - 1);
    assert_eq!(
        browser.value(
            "[...document.querySelectorAll('.line .description b')].some((node) => node.textContent === 'p2')"
        ),
        false
    );
    // Hide events by kind and by name.
    browser.click("#filter-kinds input[value=deliver]");
    assert_eq!(count(&browser, "#canvas .mark-deliver"), 0);
    browser.click("#filter-names input[value=Prepare]");
    assert_eq!(browser.value("[...document.querySelectorAll('.label, .description .name')].some((name) => name.textContent.startsWith('Prepare'))"), false);
    browser.screenshot("filter");
    assert_eq!(browser.text("document.getElementById('hidden-count').textContent"), " (3 hidden)");
    browser.click("#filter-all");
    assert_eq!(count(&browser, ".head"), all);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_shrunk_run_is_shown_first_and_can_be_switched_to_the_original() {
    let original = runs::forgetful_acceptor();
    let shrunk = runs::restricted_to(&original, &["p1", "p2", "a1", "c1"]);
    let removed = ["1 fault: partition {a3 c2} | {p1 c1}".to_owned(), "4 nodes: a2 a3 l1 c2".to_owned()];
    let browser = Browser::start();
    open(&browser, "shortened", &Explained::of(&original).shrunk_to(&shrunk, &removed).replayed_by(REPLAY));
    let pressed =
        |id: &str| browser.text(&format!("document.getElementById('{id}').getAttribute('aria-pressed')"));
    assert_eq!((pressed("run-shortened").as_str(), pressed("run-original").as_str()), ("true", "false"));
    let events = browser.text("document.querySelector('.where').textContent.split(' of ')[1]");
    let label = browser.text("document.getElementById('run-shortened').textContent");
    assert_eq!(label, format!("Shrunk ({events})"));
    browser.screenshot("shortened");
    assert_eq!(count(&browser, ".head"), 4, "a node without events has no column");
    browser.click("#removed summary");
    assert_eq!(
        browser.value("[...document.querySelectorAll('#removed-list li')].map((line) => line.textContent)"),
        json!(removed)
    );
    assert_eq!(browser.text("location.hash"), format!("#shortened-{}", shrunk.events.len() - 1));
    browser.press(&[key::ESCAPE]);
    browser.click("#run-original");
    assert_eq!(pressed("run-original"), "true");
    assert!(browser.text("location.hash").starts_with("#original-"));
    wait_until_selection_is_visible(&browser);
    assert_eq!(browser.value("document.getElementById('removed').hidden"), true);
    focus_diagram(&browser);
    browser.press(&["o"]);
    assert_eq!(pressed("run-shortened"), "true");
    browser.assert_no_errors();
    // If there is no shrunk run, the buttons that switch between the original and the shrunk run are hidden.
    open(&browser, "one-run", &Explained::of(&original));
    assert_eq!(browser.value("document.getElementById('runs').hidden"), true);
    assert_eq!(browser.value("document.getElementById('replay').hidden"), true);
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_time_scale_and_the_zoom_can_be_changed() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("scale", &trace);
    let tops = |browser: &Browser| -> Vec<i64> {
        let tops = browser.value("[...document.querySelectorAll('.line')].map((line) => Math.round(line.getBoundingClientRect().top))");
        tops.as_array().unwrap().iter().map(|top| top.as_i64().unwrap()).collect()
    };
    let compact = tops(&browser);
    assert!(compact.array_windows().all(|[first, second]| second - first >= 20), "rows do not overlap");
    let whole =
        "[...document.querySelectorAll('.description')].every((text) => text.title === text.textContent)";
    assert_eq!(browser.value(whole), true, "each description has its full text as a tooltip");
    let overlaps = "(() => { const labels = [...document.querySelectorAll('.label')].map((label) => [label.textContent, label.getBoundingClientRect()]);
           const meet = (one, other) => one.left < other.right - 1 && other.left < one.right - 1 && one.top < other.bottom - 2 && other.top < one.bottom - 2;
           return labels.flatMap(([text, one], at) => labels.slice(0, at).filter(([, other]) => meet(one, other)).map(([other]) => `${text} on ${other}`)); })()";
    assert_eq!(browser.value(overlaps), json!([]));
    browser.press(&["t"]);
    assert_eq!(browser.value(overlaps), json!([]));
    assert!(count(&browser, ".label") > 0, "there are labels");
    assert_eq!(browser.text("document.getElementById('scale-true').getAttribute('aria-pressed')"), "true");
    wait_until_selection_is_visible(&browser);
    // The distance between rows is proportional to time.
    let same = browser.value(
        "(() => { const lines = [...document.querySelectorAll('.line')].filter((line) => line.querySelector('.time'));
           const at = lines.map((line) => [parseFloat(line.querySelector('.time').textContent), parseFloat(line.style.top) + parseFloat(line.style.height) / 2]);
           const [t0, y0] = at[0], [t1, y1] = at.at(-1);
           return at.every(([t, y]) => Math.abs((y - y0) / (y1 - y0) - (t - t0) / (t1 - t0)) < 0.01); })()",
    );
    assert_eq!(same, true);
    browser.screenshot("true-time");
    browser.click("#scale-compact");
    assert_eq!(tops(&browser), compact);
    let height =
        |browser: &Browser| browser.value("document.getElementById('canvas').offsetHeight").as_u64().unwrap();
    let normal = height(&browser);
    focus_diagram(&browser);
    browser.press(&["+"]);
    assert!(height(&browser) > normal);
    browser.press(&["0"]);
    assert_eq!(height(&browser), normal);
    browser.click("#smaller");
    assert!(height(&browser) < normal);
    browser.click("#fit");
    assert_eq!(browser.value("document.getElementById('scroller').scrollHeight <= document.getElementById('scroller').clientHeight + 2"), true);
    browser.screenshot("fit");
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_exported_log_has_the_shiviz_format() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("shiviz", &trace);
    browser.click("#export summary");
    browser.click("#shiviz-save");
    let log = browser.downloaded();
    browser.script("Object.defineProperty(navigator, 'clipboard', { value: { writeText: async (text) => { window.__copied = text; } } })");
    browser.click("#shiviz-copy");
    assert_eq!(browser.text("window.__copied"), log);
    // Each event is two lines that match `(?<event>.*)\n(?<host>\S*) (?<clock>{.*})`, and each host numbers
    // its own events from 1.
    let lines: Vec<&str> = log.lines().collect();
    assert!(lines.len() > 100 && lines.len().is_multiple_of(2));
    let mut counted: std::collections::BTreeMap<&str, u64> = Default::default();
    for pair in lines.chunks(2) {
        assert!(!pair[0].is_empty());
        let (host, clock) = pair[1].split_once(' ').expect("a host and a clock");
        let clock: std::collections::BTreeMap<String, u64> =
            serde_json::from_str(clock).expect("a clock is JSON");
        let own = counted.entry(host).or_default();
        *own += 1;
        assert_eq!(clock.get(host), Some(&*own), "{pair:?}");
        assert!(clock.values().all(|&ticks| ticks > 0));
    }
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn both_themes_have_enough_contrast() {
    let trace = runs::forgetful_acceptor();
    let browser = Browser::start();
    // Lists the text elements whose contrast ratio is below the WCAG minimum of 4.5.
    let contrast = "
        const number = (colour) => { const c = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
          c.fillStyle = colour; c.fillRect(0, 0, 1, 1); return [...c.getImageData(0, 0, 1, 1).data]; };
        const light = ([r, g, b]) => { const f = (v) => { v /= 255; return v <= .03928 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4; }; return .2126 * f(r) + .7152 * f(g) + .0722 * f(b); };
        const ground = (one) => { for (; one; one = one.parentElement) { const c = number(getComputedStyle(one).backgroundColor); if (c[3] === 255) return c; } return number(getComputedStyle(document.documentElement).backgroundColor); };
        const bad = [];
        for (const selector of ['#rule', '.tag', '.fact dt', '.fact dd', '#what', '#command', '.head', '.time', '.description', '.description .name', '.is-bad', '.is-fault', '.states del', '.states ins', '.states .field', '.states tbody.same td', '#event-title', '.where', '#tools button:not(:disabled)', '#tools summary', 'summary', '.label']) {
          for (const one of document.querySelectorAll(selector)) {
            const style = getComputedStyle(one), ink = one.namespaceURI.endsWith('svg') ? style.fill : style.color;
            const [a, b] = [light(number(ink)), light(one.namespaceURI.endsWith('svg') ? number(getComputedStyle(document.documentElement).backgroundColor) : ground(one))];
            const ratio = (Math.max(a, b) + .05) / (Math.min(a, b) + .05);
            if (ratio < 4.5) bad.push(`${selector} ${one.textContent.slice(0, 20)} ${ratio.toFixed(2)}`);
          }
        }
        return [...new Set(bad)];";
    let background = "getComputedStyle(document.documentElement).backgroundColor";
    let mut backgrounds = Vec::new();
    for scheme in ["light", "dark"] {
        browser.set_color_scheme(scheme);
        open(&browser, "schemes", &Explained::of(&trace).in_test("part_c_agrees").replayed_by(REPLAY));
        assert_eq!(browser.text("document.documentElement.dataset.theme"), scheme);
        assert_eq!(browser.script(contrast), json!([]), "in {scheme}");
        backgrounds.push(browser.text(background));
        browser.screenshot(&format!("scheme-{scheme}"));
    }
    assert_ne!(backgrounds[0], backgrounds[1]);
    // The button and the `d` key toggle the theme, and the choice survives a reload.
    browser.click("#theme");
    assert_eq!(browser.text(background), backgrounds[0]);
    focus_diagram(&browser);
    browser.press(&["d"]);
    assert_eq!(browser.text(background), backgrounds[1]);
    browser.press(&["d"]);
    let address = browser.text("location.href");
    browser.load(&address);
    browser.wait("document.documentElement.dataset.ready === 'true'");
    assert_eq!(browser.text(background), backgrounds[0]);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn navigation_stays_fast_with_ten_thousand_events() {
    let trace = runs::ten_thousand();
    let browser = browser_showing("ten-thousand", &trace);
    let loaded = browser.value("performance.getEntriesByType('navigation')[0].domComplete").as_f64().unwrap();
    // The times depend on the machine, so they are only printed. The limits are on elements and frames.
    assert!(count(&browser, "*") < 9_000, "{} elements", count(&browser, "*"));
    browser.screenshot("ten-thousand");
    // Count the frames until a key press takes effect, at 3 positions in the run.
    let script = "const [key, done] = arguments, before = location.hash, begun = performance.now(); let frames = 0;
        const look = () => { frames++; if (location.hash !== before) done([frames, performance.now() - begun]); else if (frames > 200) done([frames, 0]); else requestAnimationFrame(look); };
        requestAnimationFrame(look);
        document.activeElement.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true }));";
    let mut slowest = 0.0_f64;
    for index in [100, trace.events.len() / 2, trace.events.len() - 400] {
        browser.script(&format!("location.hash = '#original-{index}'"));
        browser.frames(2);
        for key in ["ArrowRight", "ArrowRight", "ArrowLeft", "ArrowDown", "ArrowUp", "PageDown", "PageUp"] {
            let took = browser.async_script(script, json!([key]));
            assert!(took[0].as_u64().unwrap() <= 3, "{key} took {took} frames, ms");
            slowest = slowest.max(took[1].as_f64().unwrap());
        }
        wait_until_selection_is_visible(&browser);
    }
    println!(
        "10,000 events: loaded in {loaded:.0} ms, the slowest key took {slowest:.0} ms, {} elements",
        count(&browser, "*")
    );
    // Simulate a key that is held down for 40 frames, and measure the frame times.
    let key_held = "const [done] = arguments; const frames = []; let last = performance.now(), left = 40, busy = 0;
        const next = () => { const now = performance.now(); frames.push(now - last); last = now;
          document.activeElement.dispatchEvent(new KeyboardEvent('keydown', { key: 'ArrowRight', bubbles: true, cancelable: true }));
          busy += performance.now() - now;
          if (left-- > 0) requestAnimationFrame(next); else done([...frames.sort((a, b) => a - b), busy / frames.length]); };
        requestAnimationFrame(next);";
    browser.script("location.hash = '#original-5000'");
    browser.frames(2);
    let before = count(&browser, "*");
    let frames = browser.async_script(key_held, json!([]));
    let took = |index: usize| frames[index].as_f64().expect("milliseconds");
    println!(
        "a held key: a frame takes {:.1} ms (median), {:.1} ms (longest), of which the page's scripts take {:.1} ms",
        took(20),
        took(40),
        took(41)
    );
    assert_ne!(browser.text("location.hash"), "#original-5000", "the held key should move the selection");
    let after = count(&browser, "*");
    assert!(after < 2 * before, "a held key should not accumulate elements, but {before} became {after}");
    // Rows are drawn at any scroll position.
    for part in [0.2, 0.5, 0.9] {
        browser.script(&format!(
            "const one = document.getElementById('scroller'); one.scrollTop = one.scrollHeight * {part}"
        ));
        browser.wait(
            "(() => { const box = document.getElementById('scroller').getBoundingClientRect();
               return document.elementsFromPoint(box.left + 300, box.top + box.height / 2).some((one) => one.classList.contains('line')); })()",
        );
    }
    browser.click("#fit");
    browser.screenshot("ten-thousand-fit");
    browser.search("name:prepare kind:drop");
    browser.press(&[key::ENTER]);
    wait_until_selection_is_visible(&browser);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn a_run_without_a_violation_has_a_page() {
    let trace = runs::no_violation();
    let browser = browser_showing("held", &trace);
    assert_eq!(browser.text("document.querySelector('.tag').textContent"), "No invariant was violated");
    assert_eq!(browser.value("document.getElementById('to-violation').hidden"), true);
    assert_eq!(selected(&browser), 0);
    browser.press(&["v", key::RIGHT, key::DOWN]);
    browser.screenshot("held");
    browser.press(&[key::END]);
    wait_until_selection_is_visible(&browser);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn hostile_and_inconsistent_traces_cause_no_errors() {
    const HOSTILE: &str = "</script><img src=x onerror=alert(1)><b>\u{2028}\u{202e}'\"&lt;";
    let mut trace = runs::forgetful_acceptor();
    for event in &mut trace.events {
        event.name = event.name.as_ref().map(|_| HOSTILE.into());
        event.why = Some(HOSTILE.into());
        event.body =
            Some(json!({ HOSTILE: { "__proto__": HOSTILE, "constructor": [HOSTILE] }, "toString": 1 }));
        event.node =
            event.node.as_ref().map(|node| if &**node == "a1" { HOSTILE.into() } else { node.clone() });
    }
    let removed = [HOSTILE.to_owned()];
    let browser = Browser::start();
    let run = Explained::of(&trace).shrunk_to(&trace, &removed).in_test(HOSTILE).replayed_by(HOSTILE);
    open(&browser, "hostile", &run);
    assert_eq!(count(&browser, "img, b b"), 0);
    for keys in [[key::HOME, "m", "c", "t", "o"], ["?", key::ESCAPE, key::RIGHT, key::DOWN, key::END]] {
        browser.press(&keys);
    }
    browser.search("onerror");
    browser.screenshot("hostile");
    browser.assert_no_errors();

    // Add each kind of event without its optional fields, and with inconsistent ones.
    let kinds = [
        "send",
        "deliver",
        "drop",
        "duplicate",
        "timer",
        "start",
        "crash",
        "restart",
        "pause",
        "resume",
        "partition",
        "heal",
        "fault",
        "write",
        "sync",
        "output",
        "note",
        "state",
        "violation",
    ];
    let header = r#"{"simnet_trace":1,"lab":"","commit":"","seed":18446744073709551615,"world":"","nodes":["a","a"],"run":""}"#;
    let mut lines = vec![header.to_owned()];
    for (index, kind) in kinds.iter().enumerate() {
        lines.push(json!({ "at": 0, "seq": index, "kind": kind }).to_string());
        lines.push(json!({ "at": u64::MAX, "seq": index, "kind": kind, "node": "x", "peer": "y", "id": 9, "body": [[[1, null]]], "clock": [] }).to_string());
        lines.push(json!({ "at": 5, "seq": index, "kind": kind, "node": "a", "peer": "a", "id": u64::MAX - 1, "name": "", "body": null, "why": "" }).to_string());
    }
    let odd = Trace::read(lines.join("\n").as_bytes()).expect("the trace is valid");
    open(&browser, "odd", &Explained::of(&odd));
    for _ in 0..3 {
        browser.press(&[key::HOME]);
        let steps: Vec<&str> = std::iter::repeat_n(key::RIGHT, kinds.len() * 3).collect();
        browser.press(&steps);
        browser.press(&["t", "c", key::UP, "m", "+"]);
    }
    browser.screenshot("odd");
    browser.assert_no_errors();
    let empty = Trace::read(header.as_bytes()).expect("the trace is valid");
    open(&browser, "empty", &Explained::of(&empty));
    browser.press(&[key::RIGHT, key::END, "n", "m", "v", "t", "c", "+"]);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_page_works_without_a_mouse_in_small_windows_and_without_javascript() {
    let trace = runs::forgetful_acceptor();
    let browser = browser_showing("reach", &trace);
    // The diagram has the focus, and exposes the selection to screen readers.
    assert_eq!(browser.text("document.activeElement.id"), "scroller");
    let active = browser.text("document.activeElement.getAttribute('aria-activedescendant')");
    assert_eq!(
        browser.text(&format!("document.getElementById('{active}').getAttribute('aria-selected')")),
        "true"
    );
    assert_eq!(browser.text("document.getElementById('announcement').getAttribute('aria-live')"), "polite");
    // Every control has an accessible name.
    let nameless = "[...document.querySelectorAll('button, input, summary, [role=listbox], aside, nav')].filter((one) =>
        !(one.getAttribute('aria-label') || one.textContent.trim() || one.closest('label')?.textContent.trim())).map((one) => one.outerHTML)";
    assert_eq!(browser.value(nameless), json!([]));
    // Every control can be reached with Tab.
    let reached = browser.script(
        "const all = [...document.querySelectorAll('a[href], button, input, summary, [tabindex]')].filter((one) => one.checkVisibility() && !one.disabled);
         return all.every((one) => one.tabIndex >= 0);",
    );
    assert_eq!(reached, true);
    // A small window needs no horizontal scrolling.
    browser.resize(420, 800);
    browser.wait("document.documentElement.scrollWidth <= document.documentElement.clientWidth");
    browser.screenshot("small");
    // Without JavaScript, the page shows the violation and the text diagram.
    browser.devtools("Emulation.setScriptExecutionDisabled", json!({ "value": true }));
    browser.load(&format!("file://{}", page("reach", &Explained::of(&trace)).display()));
    browser.screenshot_now("without-scripts");
    let source = browser.source();
    assert!(source.contains("<details id=\"text-diagram\" open"), "the text diagram is expanded");
    assert!(
        source.contains("<h1 id=\"rule\">(4)") && source.contains("VIOLATION"),
        "the page has the violation and the text diagram"
    );
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn the_page_can_be_printed() {
    let short = runs::forgetful_acceptor();
    let long = runs::ten_thousand();
    let browser = Browser::start();
    for (name, trace) in [("paper", &short), ("paper-long", &long)] {
        open(&browser, name, &Explained::of(trace).replayed_by(REPLAY));
        browser.script(
            "addEventListener('beforeprint', () => {
               window.__sheets = [document.querySelectorAll('#sheets .sheet').length, document.querySelectorAll('#sheets .line').length,
                 document.querySelectorAll('#sheets .line.broken').length]; })",
        );
        let printed = browser
            .devtools("Page.printToPDF", json!({ "printBackground": true, "preferCSSPageSize": true }));
        browser.save_artifact(&format!("{name}.pdf"), printed["data"].as_str().expect("a PDF"));
        let sheets: Vec<u64> =
            browser.value("window.__sheets").as_array().unwrap().iter().filter_map(Value::as_u64).collect();
        let lines = browser
            .value("Number(document.querySelector('.line').getAttribute('aria-setsize'))")
            .as_u64()
            .unwrap();
        // A short run is printed completely, and of a long one the 300 rows up to the violation. A printed
        // page has 42 rows.
        assert_eq!(sheets[1], lines.min(300));
        assert_eq!((sheets[0], sheets[2]), (sheets[1].div_ceil(42), 1));
        assert_eq!(count(&browser, "#sheets *"), 0, "the sheets are removed after printing");
    }
    browser.assert_no_errors();
}
