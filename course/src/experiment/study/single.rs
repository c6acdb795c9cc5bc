//! A single run, with the outputs that it shares with a study: `--points` and `--timeline`.

use super::log_files::LogFiles;
use super::timeline;
use anyhow::Result;
use course_run::run::{self, Request};
use course_run::sweep::TOPOLOGY;

/// Performs a single run, and returns its exit status.
pub fn run(request: &Request) -> Result<u8> {
    let Request { args, subject, workspace, .. } = request;
    if let Some(path) = &args.study.timeline {
        timeline::check(path, 1)?;
    }
    let mut points = LogFiles::of_single_run(args)?;
    let log = points.as_ref().map(|points| points.log.clone()).or(args.operations.clone());

    let status = run::once(request, log.as_deref(), |outcome| {
        if let (Some(points), Some(path)) = (&mut points, &args.points) {
            let shape =
                Vec::from_iter(args.topo.iter().map(|shape| (TOPOLOGY.to_owned(), shape.to_string())));
            let run = points.add(subject.name(), outcome, &shape)?;
            args.print(&format!("points: {}, with the tag run={run}\n", workspace.shown(path)));
        }
        if let Some(path) = &args.study.timeline {
            let named = timeline::Named { values: String::new(), outcome: outcome.clone() };
            timeline::plot(request, &[named], timeline::caption(outcome), path)?;
        }
        Ok(())
    })?;
    // A run without a report has no points, and those of an earlier run must not pass for them.
    if let Some(points) = &mut points {
        points.remove_others()?;
    }
    Ok(status)
}
