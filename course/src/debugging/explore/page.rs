//! The explorer in a browser: a run's page, with the possible steps and the tree of branches added.

use super::http::{Request, Server};
use super::session::Session;
use super::{labels, stale};
use anyhow::{Context, Result};
use course_run::show;
use serde_json::json;
use simnet::page::{self, Explained};
use simnet::trace::Trace;
use std::sync::{Mutex, PoisonError};

const STYLE: &str = include_str!("page/explorer.css");
/// The scripts in dependency order. They share a module with the scripts of a run's page.
const SCRIPT: &str = concat!(
    include_str!("page/steps.js"),
    include_str!("page/nodes.js"),
    include_str!("page/logs.js"),
    include_str!("page/network.js"),
    include_str!("page/branches.js"),
    include_str!("page/main.js"),
);

/// Serves the page until the process is interrupted.
pub fn serve(session: Session<'_>) -> Result<u8> {
    let server = Server::bind()?;
    let mut trace = Trace::read(session.position.trace.as_bytes())?;
    // The script requests the current run as soon as it starts.
    trace.events.clear();
    let html = page::render_served(&Explained::of(&trace), STYLE, SCRIPT);
    show::out(&format!("Open {} in a browser. Press Ctrl-C to stop.\n", server.url()));
    let session = Mutex::new(session);
    let error = server.run(&|request| match request {
        Request::Page => ("text/html", html.clone()),
        Request::Command(line) => {
            let mut session = session.lock().unwrap_or_else(PoisonError::into_inner);
            let result = if line.is_empty() { Ok(session.deviation.clone()) } else { session.execute(&line) };
            let response = result.and_then(|remark| view(&session, remark));
            (
                "application/json",
                response.unwrap_or_else(|error| json!({ "error": format!("{error:#}") }).to_string()),
            )
        }
    });
    Err(error).context("cannot accept a connection")
}

/// Returns everything that the page shows, as JSON.
fn view(session: &Session<'_>, remark: Option<String>) -> Result<String> {
    let position = &session.position;
    let mut changed: Vec<Vec<bool>> = Vec::new();
    let mut changed_entries = Vec::new();
    for (index, node) in position.nodes.iter().enumerate() {
        changed.push(node.fields.iter().map(|field| session.has_changed(index, field)).collect());
        changed_entries.push(session.changed_entries(index));
    }

    let trace = Trace::read(position.trace.as_bytes())?;
    let state = json!({
        "title": session.lab.title(), "remark": remark,
        "task": session.task, "goal": session.origin.goal(), "solved": session.is_solved(),
        "violation": position.violation, "unknown": position.unknown, "now": position.now_us,
        "nodes": position.nodes, "changed": changed, "changed_entries": changed_entries,
        "messages": position.messages, "labels": labels::of_messages(position, &trace),
        "stale": stale::copies(position)?,
        "timers": position.timers, "partition": position.partition,
        "tree": session.tree.nodes, "current": session.current,
    });
    Ok(format!("{{\"state\":{state},\"data\":{}}}", page::run_json(&Explained::of(&trace))))
}
