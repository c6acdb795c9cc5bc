//! The explorer in a terminal. It also reads its commands from a pipe.

use super::session::{COMMANDS, Session};
use super::{labels, log_table, stale};
use anyhow::{Context, Result, ensure};
use console::Style;
use course_run::picture::{self, Size};
use course_run::show;
use serde_json::json;
use simnet::explorer::{InFlight, NodeSummary, Position};
use simnet::lab::result::terminal;
use simnet::report::{INVARIANT_VIOLATED, UNDECIDED};
use simnet::text::{self, plural, sanitize, warn};
use simnet::trace::Kind;
use simnet::trace::Trace;
use std::io::{BufRead, IsTerminal, stdin, stdout};

/// How many of the diagram's last lines are shown after each step.
const DIAGRAM_LINES: usize = 10;
/// How many events those lines are drawn from.
const DIAGRAM_EVENTS: usize = 400;
/// Introduces the state that a crashed node would recover from its disk.
const AFTER_RESTART: &str = "after a restart:";

/// Executes commands until the input ends, and returns the exit status for the final position. An invalid
/// command in a pipe is an error, because the numbers in later commands would select other choices.
pub fn run(session: &mut Session<'_>, as_json: bool) -> Result<u8> {
    let is_interactive = stdin().is_terminal();
    let print = |text: &str| show::out(if as_json { "" } else { text });
    print(&screen(session, session.deviation.as_deref())?);
    print("\nEnter the number of a choice, `run 10`, `back` or `help`.\n");
    let input = if is_interactive { Box::new(stdin().lock()) } else { text::decode(stdin())? };
    let mut lines = input.lines().zip(1..);
    loop {
        print(if is_interactive { "> " } else { "" });
        let Some((line, number)) = lines.next() else { break };
        let line = line.context("cannot read the next command")?;
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if matches!(line, "quit" | "exit" | "q") {
            break;
        }
        if !is_interactive {
            print(&format!("\n> {}\n", sanitize(line)));
        }
        match respond(session, line) {
            Ok(text) => print(&text),
            Err(error) if is_interactive => warn(format_args!("error: {error:#}")),
            Err(error) => return Err(error.context(format!("line {number} of the input"))),
        }
    }

    if as_json {
        show::out(&format!("{}\n", json_report(session)));
    }
    Ok(exit_status(session))
}

/// Describes the current position for `--json`.
fn json_report(session: &Session<'_>) -> serde_json::Value {
    let position = &session.position;
    json!({
        "steps": session.tree.path(session.current).len(),
        "virtual_us": position.now_us,
        "trace_hash": position.trace_hash,
        "violations": position.violation.as_slice(),
        "unknown": position.unknown,
        "deviation": session.deviation,
        "solved": session.is_solved(),
        "nodes": position.nodes,
        "messages": position.messages,
        "timers": position.timers,
        "partition": position.partition,
    })
}

fn exit_status(session: &Session<'_>) -> u8 {
    let is_undecided = session.deviation.is_some()
        || session.position.unknown.is_some()
        || session.is_solved() == Some(false);
    match session.position.violation {
        Some(_) => INVARIANT_VIOLATED,
        None if is_undecided => UNDECIDED,
        None => 0,
    }
}

/// Executes one command, and returns the text to print.
fn respond(session: &mut Session<'_>, line: &str) -> Result<String> {
    Ok(match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["help" | "?"] => help(),
        ["branches"] => branches(session),
        ["steps"] => session.tree.scenario(session.current),
        ["diagram"] => picture::draw(&trace(session)?, &Size::lines(0)),
        ["state"] => session.position.nodes.iter().map(whole_state).collect(),
        ["state", name] => {
            let nodes = &session.position.nodes;
            let found: String = nodes.iter().filter(|node| &*node.name == name).map(whole_state).collect();
            ensure!(
                !found.is_empty(),
                "unknown node `{name}`; expected one of: {}",
                session.origin.nodes().join(" ")
            );
            found
        }
        ["save", _] => session.execute(line)?.unwrap_or_default() + "\n",
        _ => {
            let remark = session.execute(line)?;
            screen(session, remark.as_deref())?
        }
    })
}

fn trace(session: &Session<'_>) -> Result<Trace> {
    Ok(Trace::read(session.position.trace.as_bytes())?)
}

fn paint(style: Style, text: impl std::fmt::Display) -> String {
    style.force_styling(terminal::use_color(&stdout())).apply_to(text).to_string()
}

fn heading(text: &str) -> String {
    paint(Style::new().bold(), text)
}

/// Formats the end of the diagram, the nodes' states and logs, the choices and the verdict.
fn screen(session: &Session<'_>, remark: Option<&str>) -> Result<String> {
    let mut lines = vec![String::new(), diagram_end(session)?];
    let position = &session.position;
    lines.extend(states(session));
    if let Some(table) = log_table::format(&position.nodes, terminal::width()) {
        lines.push(format!("{} ({})", heading("Logs"), table.legend));
        lines.extend(table.lines);
    }
    if !position.partition.is_empty() {
        let sides: Vec<String> = position.partition.iter().map(|side| side.join(" ")).collect();
        lines.push(format!("{} {} (`heal` ends it)", heading("Partition"), sides.join(" | ")));
    }
    if position.violation.is_none() {
        lines.extend(choices(position, &trace(session)?)?);
    }

    lines.push(String::new());
    if let Some(remark) = remark {
        lines.push(sanitize(remark).into_owned());
    }
    let step =
        format!("step {}, at {} ms", session.tree.path(session.current).len(), position.now_us / 1_000);
    lines.push(match (&position.violation, &position.unknown) {
        (Some(violation), _) => format!("{step}: {}", paint(Style::new().red(), violation)),
        (None, Some(why)) => format!("{step}: the client history could not be checked: {why}"),
        (None, None) => format!("{step}: no invariant is violated"),
    });
    match (session.is_solved(), session.origin.goal()) {
        (Some(true), Some(goal)) => {
            lines.push(paint(Style::new().green().bold(), format!("Puzzle solved: {goal}.")))
        }
        (Some(false), _) => lines.push(
            show::wrap(&format!("Puzzle: {}", session.task), 0, terminal::width()).trim_end().to_owned(),
        ),
        _ => {}
    }
    Ok(lines.join("\n") + "\n")
}

/// Draws the node names and the last lines of the diagram. The violation is left to the verdict.
fn diagram_end(session: &Session<'_>) -> Result<String> {
    let mut trace = trace(session)?;
    let first_shown = trace.events.len().saturating_sub(DIAGRAM_EVENTS);
    // Of the earlier events, the diagram needs only the nodes' statuses and the sends of later deliveries.
    for (index, event) in std::mem::take(&mut trace.events).into_iter().enumerate() {
        let is_needed = match event.kind {
            Kind::Start | Kind::Crash | Kind::Restart | Kind::Send => true,
            Kind::Violation => false,
            _ => index >= first_shown,
        };
        if is_needed {
            trace.events.push(event);
        }
    }

    let diagram = picture::draw(&trace, &Size::lines(0));
    let mut lines = diagram.lines().skip_while(|line| !line.is_empty()).skip(1);
    let header = lines.next().unwrap_or_default();
    let rows: Vec<&str> = lines.filter(|line| *line != header && !line.is_empty()).collect();
    Ok(format!("{header}\n{}\n", rows[rows.len().saturating_sub(DIAGRAM_LINES)..].join("\n")))
}

/// Lists the state of each node, without a log that the table of logs shows.
fn states(session: &Session<'_>) -> Vec<String> {
    let nodes = &session.position.nodes;
    let name_width = nodes.iter().map(|node| node.name.len()).max().unwrap_or(0);
    let mut lines = vec![heading("State (* marks a change)")];
    for (index, node) in nodes.iter().enumerate() {
        let mut fields = Vec::new();
        for field @ (name, value) in &node.fields {
            if name == "log" && node.log.is_some() {
                continue;
            }
            let text = format!("{name}={}", text::truncate(value, terminal::width() / 2));
            if session.has_changed(index, field) {
                fields.push(paint(Style::new().magenta().bold(), format!("*{text}")));
            } else {
                fields.push(text);
            }
        }

        let name = &node.name;
        if node.disk.is_some() {
            lines.push(format!("  {name:name_width$}  {}", status(node).unwrap_or_default()));
            if !fields.is_empty() {
                lines.push(format!("  {:name_width$}  {AFTER_RESTART}  {}", "", fields.join("  ")));
            }
        } else {
            fields.extend(status(node));
            lines.push(format!("  {name:name_width$}  {}", fields.join("  ")).trim_end().to_owned());
        }
    }
    lines
}

/// Describes a node that cannot handle an event at the moment, or that waits for a sync.
fn status(node: &NodeSummary) -> Option<String> {
    if node.is_syncing {
        return Some(format!("(syncing; `sync {}` completes it)", node.name));
    }
    if node.is_up {
        return None;
    }

    let mut status =
        if node.can_restart { paint(Style::new().red(), "down") } else { "not running".to_owned() };
    if let Some(disk) = &node.disk {
        status += &format!("; disk: {}", sanitize(disk));
    }
    Some(status)
}

/// Lists the messages in flight and the timers, numbered as [`Session::execute`] expects.
fn choices(position: &Position, trace: &Trace) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    let stale_copies = stale::copies(position)?;
    if stale_copies.iter().any(|copies| *copies > 0) {
        lines.push(format!("{} (`drop stale` drops the stale ones)", heading("In flight")));
    } else if !position.messages.is_empty() {
        lines.push(heading("In flight"));
    }
    let texts = labels::of_messages(position, trace);
    for (index, message) in position.messages.iter().enumerate() {
        lines.push(choice(index + 1, &describe_message(message, &texts[index], stale_copies[index])));
    }

    if !position.timers.is_empty() {
        lines.push(heading("Timers"));
    }
    for (number, timer) in (position.messages.len() + 1..).zip(&position.timers) {
        let due = if timer.wait_ms == 0 { "now".to_owned() } else { format!("in {} ms", timer.wait_ms) };
        lines.push(choice(number, &format!("{} {}, due {due}", timer.node, timer.name)));
    }
    Ok(lines)
}

fn choice(number: usize, description: &str) -> String {
    text::truncate(&format!("{number:>4}  {}", sanitize(description)), terminal::width())
}

fn describe_message(message: &InFlight, label: &str, stale_copies: usize) -> String {
    let mut text = format!("{}→{}", message.from, message.to);
    if message.ids.len() > 1 {
        text += &format!(" ({} copies)", message.ids.len());
    }
    if !message.is_deliverable {
        text += " (stale: receiver is down)";
    } else if stale_copies == message.ids.len() {
        text += " (stale)";
    } else if stale_copies > 0 {
        text += &format!(" ({stale_copies} stale)");
    }
    format!("{text} {label}")
}

fn whole_state(node: &NodeSummary) -> String {
    let mut lines: Vec<String> = status(node).into_iter().collect();
    if !node.is_up && !node.fields.is_empty() {
        lines.push(AFTER_RESTART.to_owned());
    }
    for (name, value) in &node.fields {
        lines.push(format!("{name}: {value}"));
    }
    if let Some(what) = &node.waits_for {
        lines.push(format!("waits for {}", sanitize(what)));
    }

    let mut text = format!("{}\n", node.name);
    for line in lines {
        text += &format!("  {line}\n");
    }
    text
}

/// Lists each branch with the position at its end, and the step at which it leaves the current path.
fn branches(session: &Session<'_>) -> String {
    let tree = &session.tree;
    let current = session.tree.path(session.current);
    let describe = |leaf: usize| {
        let path = tree.path(leaf);
        let shared = path.iter().zip(&current).take_while(|(one, other)| one == other).count();
        let relation = match path.get(shared) {
            None => "you are here".to_owned(),
            Some(first) => {
                format!("step {} is `{}`", shared + 1, tree.nodes[*first].step.replace('\n', "; "))
            }
        };
        let verdict =
            if path.iter().any(|index| tree.nodes[*index].violates) { ", violates an invariant" } else { "" };
        let line = format!("  goto {leaf:<4} {}{verdict}: {relation}", plural(path.len(), "step"));
        text::truncate(&line, terminal::width()) + "\n"
    };
    tree.leaves().into_iter().map(describe).collect()
}

fn help() -> String {
    let line = |(name, arguments, what)| format!("  {:<21}{what}\n", format!("{name} {arguments}"));
    COMMANDS.map(line).concat()
        + "Any line of a scenario works too, such as `deliver p1->a1 Prepare` or `crash a1 after 2 effects`.\n"
}
