//! `cargo course progress`, and how far a student has come in a lab and in all of them.

use crate::lab::{self, Lab};
use crate::standing::{self, Standing};
use crate::workspace::Workspace;
use crate::{show, table};
use anyhow::Result;

/// The command line of `progress`.
#[derive(clap::Args)]
pub struct Args {}

/// How many letters the bar of a lab has.
const BAR: u32 = 20;

/// Prints each lab with its bar and its parts.
pub fn run(_args: &Args, workspace: &Workspace) -> Result<u8> {
    let labs = lab::all(workspace)?;
    let line = |name: &str, reached, all, rest: &str| {
        format!("{name:<16} {} {reached:>4}/{all:<4} {rest}\n", bar(reached, all))
    };
    let (mut page, mut reached) = (String::new(), 0);
    for lab in &labs {
        let standing = Standing::read(workspace, lab).unwrap_or_default();
        page.push_str(&line(&lab.folder.name, standing.points(lab), lab.points(), &parts(lab, &standing)));
        reached += standing.points(lab);
    }
    let all = labs.iter().map(Lab::points).sum();
    page.push_str(&line("all", reached, all, "letters: parts, with their green tests"));
    page.push_str(&next(workspace, &labs));
    show::out(&page);
    Ok(0)
}

/// The next lab and part, as a line of its own; nothing when there are no labs.
pub fn next(workspace: &Workspace, labs: &[Lab]) -> String {
    let Some(lab) = standing::under_way(workspace, labs) else { return String::new() };
    match Standing::read(workspace, lab).as_ref().and_then(|standing| standing.next_part(lab)) {
        Some(part) => format!(
            "\nnext: go on with lab {}, {} ({}): cargo course next {0}\n",
            lab.short(),
            part.name(),
            part.title
        ),
        None => {
            format!("\nnext: read {}/README.md, then: cargo course test {}\n", lab.folder.name, lab.short())
        }
    }
}

/// A lab's parts in one line, with the tests that have passed: `A 10/10  B 3/12  C 0/9`.
pub fn parts(lab: &Lab, standing: &Standing) -> String {
    let part = |part: &lab::Part| {
        let green = part.tests.iter().filter(|test| standing.has_passed(test)).count();
        format!("{} {green}/{}", part.id.to_uppercase(), part.tests.len())
    };
    lab.sheet.parts.iter().map(part).collect::<Vec<_>>().join("  ")
}

/// The head of a screen: the lab, its points as a bar, its parts.
pub fn head(lab: &Lab, standing: &Standing) -> String {
    let (reached, all) = (standing.points(lab), lab.points());
    let points = show::count(all as usize, "point");
    format!("{}\n{} {reached}/{points}   {}\n", lab.title(), bar(reached, all), parts(lab, standing))
}

/// A bar that is full only when all points are reached, and empty only when none are.
fn bar(reached: u32, all: u32) -> String {
    let full = match reached {
        0 => 0,
        _ if reached >= all => BAR,
        _ => (reached * BAR / all).clamp(1, BAR - 1),
    };
    format!("[{}{}]", "#".repeat(full as usize), ".".repeat((BAR - full) as usize))
}

/// The labs that are done, that are begun, and how many are left, a line for each of these that there is.
pub fn all_labs(workspace: &Workspace) -> Result<String> {
    let (mut done, mut begun, mut rest) = (Vec::new(), Vec::new(), 0);
    for lab in lab::all(workspace)? {
        let points = Standing::read(workspace, &lab).map_or(0, |standing| standing.points(&lab));
        match points {
            _ if points == lab.points() => done.push(format!("lab {}", lab.short())),
            0 => rest += 1,
            _ => begun.push(format!("lab {}, {points} of {} points", lab.short(), lab.points())),
        }
    }
    let left = if rest == 0 { String::new() } else { show::count(rest, "lab") };
    let lines = [("done", done.join(", ")), ("begun", begun.join("; ")), ("to come", left)];
    let lines = lines.iter().filter(|(_, labs)| !labs.is_empty());
    Ok(lines.map(|(what, labs)| show::wrap(&format!("{what}: {labs}"), 0, table::width())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_full_only_at_the_end() {
        assert_eq!(bar(0, 107), format!("[{}]", ".".repeat(20)));
        assert_eq!(bar(1, 107).matches('#').count(), 1);
        assert_eq!(bar(106, 107).matches('#').count(), 19);
        assert_eq!(bar(107, 107).matches('#').count(), 20);
        assert_eq!(bar(0, 0).matches('#').count(), 0);
    }
}
