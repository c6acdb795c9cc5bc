//! Tests `cargo course explore --page` on real labs.

use super::browser::Browser;
use super::count;
use simnet::test_kit::{Program, cargo_build};
use std::process::Command;

/// Starts the explorer with `arguments`, and opens its page.
fn open(arguments: &[&str]) -> (Program, Browser) {
    let mut tool = Command::new(cargo_build(&["-p", "course"]));
    let explorer = Program::start(tool.args(["explore", "--page"]).args(arguments));
    let line = explorer.stdout.next_line();
    let browser = Browser::start();
    browser.load(line.split(' ').nth(1).expect("the explorer prints its address"));
    browser.wait("document.documentElement.dataset.ready === 'true'");
    (explorer, browser)
}

fn click(browser: &Browser, selector: &str) {
    browser.click(selector);
    browser.wait("!document.documentElement.dataset.busy");
}

fn execute(browser: &Browser, command: &str) {
    browser.script(&format!("document.getElementById('command-line').value = {command:?};"));
    click(browser, "#command-line + button");
}

fn text(browser: &Browser, selector: &str) -> String {
    browser.text(&format!("document.querySelector({selector:?}).textContent"))
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn explorer_takes_clicked_steps_highlights_changes_and_branches() {
    let (_explorer, browser) = open(&["10"]);
    assert_eq!(count(&browser, ".pending.mark-timer"), 4, "3 election timers and the client's timer");
    click(&browser, ".pending[data-choice='1'] .number");
    assert!(text(&browser, "#where").contains("step 1"));
    execute(&browser, "back");
    click(&browser, "[data-node='m1'] [data-command^='early']");
    assert_eq!(text(&browser, "[data-node='m1'] .changed"), "rolepre-candidate");
    assert_eq!(count(&browser, "#branches circle"), 3);

    click(&browser, "[data-node='m2'] [data-command^='duplicate']");
    assert!(text(&browser, "[data-node='m2'] li").contains("2 × from m1 PreVote"));
    click(&browser, "[data-node='m2'] [data-command^='drop']");
    assert!(text(&browser, "[data-node='m2'] li").starts_with("from m1 PreVote"));
    click(&browser, "[data-command='crash m2']");
    assert_eq!(count(&browser, ".node.down"), 1);
    click(&browser, "[data-command='restart m2']");
    click(&browser, "#branches [data-position='1']");
    assert!(text(&browser, "#where").contains("step 1"));
    execute(&browser, "deliver m1->m2 Nothing");
    assert!(text(&browser, "#remark").contains("no matching message"));

    execute(&browser, "run 24");
    assert!(text(&browser, "#nodes").contains("roleleader"));
    for scheme in ["light", "dark"] {
        browser.set_color_scheme(scheme);
        browser.screenshot(&format!("explorer-{scheme}"));
    }
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn explorer_reports_a_solved_puzzle_and_a_violation() {
    let (_explorer, browser) = open(&["07", "--puzzle", "chosen-twice"]);
    assert!(text(&browser, "#task").starts_with("Get a majority"));
    let solution = include_str!("../../../07-paxos/bugs/puzzles/chosen-twice.txt");
    for step in solution.lines().filter(|line| !line.starts_with('#')) {
        execute(&browser, step);
    }
    assert_eq!(text(&browser, ".tag"), "Puzzle solved");

    // An acceptor that loses its disk no longer keeps its promise.
    execute(&browser, "crash a2 wiping the disk");
    execute(&browser, "restart a2");
    assert_eq!(text(&browser, ".tag"), "Invariant violated");
    assert_eq!((count(&browser, ".pending"), count(&browser, "#branches .violates")), (0, 1));
    browser.screenshot("explorer-violation");
    click(&browser, "[data-command='back']");
    assert_eq!(text(&browser, ".tag"), "Puzzle solved");
    browser.assert_no_errors();
}

/// Returns the table of logs as one line per server. A committed entry is in brackets.
fn logs(browser: &Browser) -> Vec<String> {
    let rows = browser.value(
        "[...document.querySelectorAll('#logs tbody tr')].map((row) => [...row.children]
            .map((cell) => cell.matches('.committed') ? `[${cell.textContent}]` : cell.textContent).join(' ').trim())",
    );
    serde_json::from_value(rows).expect("the rows are strings")
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn explorer_shows_the_logs_of_figure_8_and_accepts_its_sequence() {
    let (_explorer, browser) = open(&["10", "--puzzle", "figure-8"]);
    let solution = include_str!("../../../10-raft/bugs/puzzles/figure-8.txt");
    let mut tables = Vec::new();
    for stage in solution.split("\n\n") {
        assert_eq!(text(&browser, ".tag"), "No invariant is violated");
        for step in stage.lines().filter(|line| !line.starts_with('#')) {
            execute(&browser, step);
        }
        tables.push(logs(&browser));
    }
    assert_eq!(text(&browser, ".tag"), "Puzzle solved");

    let [_, a, b, c, d] = &tables[..] else { panic!("expected the start and four stages: {tables:?}") };
    assert_eq!(a[..3], ["m1 leader, term 2 1 2", "m2 follower, term 2 [1] 2", "m3 follower, term 2 1"]);
    assert_eq!([&b[0], &b[4]], ["m1 down, term 2 1 2", "m5 leader, term 3 1 3"]);
    let on_majority = [
        "m1 leader, term 4 1 2 4",
        "m2 follower, term 4 [1] 2",
        "m3 follower, term 4 1 2",
        "m4 follower, term 4 1",
        "m5 down, term 3 1 3",
    ];
    assert_eq!(c[..], on_majority);
    let overwritten = [
        "m1 down, term 4 1 2 4",
        "m2 follower, term 5 [1] 3",
        "m3 follower, term 5 1 3",
        "m4 follower, term 5 1 3",
        "m5 leader, term 5 1 3 5",
    ];
    assert_eq!(d[..], overwritten);
    assert!(text(&browser, "[data-node='m1'] .disk-contents").contains("vote (term=4 for=m1)"));
    browser.screenshot("explorer-figure-8");
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn explorer_partitions_heals_and_drops_stale_messages() {
    let (_explorer, browser) = open(&["09"]);
    click(&browser, "#network summary");
    click(&browser, "#network [value='r3']");
    click(&browser, "#partition");
    assert_eq!(text(&browser, "#sides"), "Partitioned: r3  |  r1 r2 c1 c2");
    execute(&browser, "run 8");
    let rows = logs(&browser);
    assert!(rows[0].starts_with("r1 primary, view 0.0 [c1.1]"), "{rows:?}");
    assert_eq!(rows[2], "r3 backup, view 0.0");

    click(&browser, "[data-command='heal']");
    assert_eq!(count(&browser, "#sides"), 0);
    click(&browser, "[data-command='drop all']");
    execute(&browser, "alarm r1 Heartbeat");
    let in_flight = count(&browser, "[data-command^='duplicate']");
    let to_r3 = count(&browser, "[data-node='r3'] [data-command^='duplicate']");
    assert!(to_r3 > 0 && in_flight > to_r3, "the primary should send to both backups");
    click(&browser, "[data-command='crash r3']");
    assert_eq!(count(&browser, ".stale"), to_r3);
    browser.screenshot("explorer-vsr");
    click(&browser, "[data-command='drop stale']");
    assert_eq!(count(&browser, "[data-command^='duplicate']"), in_flight - to_r3);
    browser.assert_no_errors();
}

#[test]
#[ignore = "needs chromium and chromedriver; run: cargo test -p peers --test page -- --include-ignored"]
fn explorer_shows_the_slots_of_a_design_with_their_epochs() {
    let (_explorer, browser) = open(&["13"]);
    execute(&browser, "run 60");
    click(&browser, "[data-command='crash s2']");
    // The reference design stores what it has accepted, but not what is decided.
    let rows = logs(&browser);
    assert!(rows[0].starts_with("s1 leader, epoch 101 [#2309] [#1896]"), "{rows:?}");
    assert!(rows[1].starts_with("s2 down, epoch 101 #2309@101 #1896@101"), "{rows:?}");
    browser.screenshot("explorer-multipaxos");
    browser.assert_no_errors();
}
