//! Checks the paths in `paths.toml` against the prerequisites, and that the map in `docs/labs.md` and the tables
//! in `INSTRUCTORS.md` and `docs/teaching.md` match that file.
//!
//! A course without the file passes, and so does a page without a map or tables.

use super::fix::range_of;
use super::{Linter, path_comparison};
use crate::teach::starter::prerequisites::{Edge, Graph, Relation};
use crate::workspace::paths::{CoursePath, FILE, Paths};
use crate::workspace::route::Route;
use crate::workspace::selection::Selection;
use crate::workspace::solved::Solved;
use anyhow::Result;
use course_run::lab::Lab;
use course_run::workspace::Workspace;
use std::collections::BTreeMap;
use std::ops::Range;

/// The start of the header row of a path's table. The path's name follows.
const TABLE_START: &str = "| Step of `";

/// The start of the last row of a path's table.
const TOTAL_START: &str = "| **Total** |";

/// The end of the header row of a table that also gives the arguments with which each step is graded.
const GRADING_COLUMN: &str = " Grade with `--lab` |";

/// The heading of an optional column that links to the demos of each step.
const DEMO_COLUMN: &str = " Demos |";

/// The pages that may have tables of paths.
const TABLE_PAGES: [&str; 2] = ["INSTRUCTORS.md", "docs/teaching.md"];

/// The page that has the map.
const MAP_PAGE: &str = "docs/labs.md";

/// The first line of the map.
const MAP_HEADER: &str = "Lab                         Prerequisites";

/// The column in which the map lists the prerequisites.
const MAP_COLUMN: usize = 28;

/// Checks `paths.toml`, and the pages that show it.
pub fn check(linter: &mut Linter, labs: &[Lab]) {
    if !linter.workspace.root.join(FILE).exists() {
        return;
    }
    if let Err(error) = check_file(linter, labs) {
        linter.file(FILE).report_parse_error(&format!("{error:#}"), "docs/file-formats.md, \"paths.toml\"");
    }
}

fn check_file(linter: &mut Linter, labs: &[Lab]) -> Result<()> {
    let workspace = linter.workspace;
    let paths = Paths::read(workspace)?;
    let graph = Graph::new(workspace, &paths)?;

    for path in &paths.all {
        check_demos(linter, path);
        for problem in graph.problems(workspace, path, 1, &Solved::new())? {
            let expected = "every part assigned once, after its prerequisites and before its solution, and no missing code";
            linter.file(FILE).at(
                &path.name,
                &problem,
                expected,
                "change the path's steps, stages, `solved` or `solved_parts`",
            );
        }
    }
    for page in TABLE_PAGES {
        check_tables_on(linter, page, &paths)?;
    }
    path_comparison::check(linter, &paths)?;
    check_map(linter, &graph, labs);
    Ok(())
}

fn check_demos(linter: &mut Linter, path: &CoursePath) {
    for demo in path.stages.iter().flat_map(|stage| &stage.steps).flat_map(|step| &step.demos) {
        let file = demo.page.split('#').next().unwrap_or_default();
        if !linter.workspace.root.join(file).is_file() {
            let found = format!("a demo on the page `{file}`, which does not exist");
            linter.file(FILE).at(
                &demo.page,
                &found,
                "a path from the top of the repository",
                "correct `page`",
            );
        }
    }
}

/// Checks the tables that `page` has.
fn check_tables_on(linter: &mut Linter, page: &str, paths: &Paths) -> Result<()> {
    let workspace = linter.workspace;
    let root = "../".repeat(page.matches('/').count());
    let mut page = linter.file(page);
    let text = page.text.clone();
    for (number, line) in (1..).zip(text.lines()) {
        let Some(name) = table_name(line) else { continue };

        let Ok(path) = paths.find(name) else {
            let found = format!("a table for the path `{name}`, which {FILE} does not define");
            page.at_line(number, &found, "tables for existing paths only", "remove the table");
            continue;
        };
        let mut table = table(workspace, path)?;
        if line.contains(DEMO_COLUMN) {
            table = with_column(&table, DEMO_COLUMN, &demo_links(path, &root));
        }
        if line.ends_with(GRADING_COLUMN) {
            let route = Route::new(workspace, path, path.stages.len())?;
            table = with_column(&table, GRADING_COLUMN, &grading_arguments(&route));
        }

        let range = table_range(&text, line);
        if text[range.clone()].lines().eq(table.lines()) {
            continue;
        }
        let found = format!("an outdated table for the path `{name}`");
        let expected = format!("this table, from {FILE}:\n{table}");
        // A table with other columns has text that would be lost.
        if table.lines().next() == Some(line) {
            page.correct(range, table.trim_end(), &found, &expected);
        } else {
            page.at_line(number, &found, &expected, "copy it into the page");
        }
    }
    Ok(())
}

/// Returns the position in `text` of the table that starts with its line `header`, up to the end of the row of the total.
fn table_range(text: &str, header: &str) -> Range<usize> {
    let mut range = range_of(text, header);
    for row in text[range.start..].lines().take_while(|line| line.starts_with('|')) {
        range.end = range_of(text, row).end;
        if row.starts_with(TOTAL_START) {
            break;
        }
    }
    range
}

/// Returns the name of the path whose table starts with `line`, if there is one.
fn table_name(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix(TABLE_START)?.split_once('`')?;
    Some(name)
}

/// Formats a path as a Markdown table.
fn table(workspace: &Workspace, path: &CoursePath) -> Result<String> {
    let route = Route::new(workspace, path, path.stages.len())?;
    let mut table = format!("{TABLE_START}{}` | Lab | Topic | Hours |\n|---|---|---|---|\n", path.name);
    let mut number = 0;
    for (stage_number, stage) in (1..).zip(&path.stages) {
        let label =
            if path.stages.len() > 1 { format!("**Stage {stage_number}**") } else { "–".to_owned() };
        if !stage.solved.is_empty() {
            let solved = labels(workspace, &stage.solved)?;
            table.push_str(&format!("| {label} | {solved} | *handed out solved* | |\n"));
        } else if path.stages.len() > 1 {
            table.push_str(&format!("| {label} | | | |\n"));
        }

        if !stage.solved_parts.is_empty() {
            let parts = labels(workspace, &stage.solved_parts)?;
            table.push_str(&format!("| – | {parts} | *later parts, handed out solved* | |\n"));
        }

        for step in &stage.steps {
            number += 1;
            let assignments = route.assignments.iter().filter(|assignment| assignment.step == number);
            let hours: f64 = assignments.map(|assignment| assignment.lab().hours()).sum();
            let hours = super::lab_table::format_hours(hours);
            table.push_str(&format!(
                "| {number} | {} | {} | {hours} |\n",
                labels(workspace, &step.parts)?,
                step.topic
            ));
        }
    }
    let hours: f64 = route.assignments.iter().map(|assignment| assignment.lab().hours()).sum();
    table.push_str(&format!("{TOTAL_START} | | **{}** |\n", super::lab_table::format_hours(hours)));
    Ok(table)
}

/// The items in a column's cells, by the number of the step.
type Cells = BTreeMap<usize, Vec<String>>;

/// Returns the links to the demos of `path`, for a page from which `root` leads to the top of the repository.
fn demo_links(path: &CoursePath, root: &str) -> Cells {
    let mut cells = Cells::new();
    for (number, step) in (1..).zip(path.stages.iter().flat_map(|stage| &stage.steps)) {
        for demo in &step.demos {
            cells.entry(number).or_default().push(format!("[{}]({root}{})", demo.title, demo.page));
        }
    }
    cells
}

fn grading_arguments(route: &Route) -> Cells {
    let mut cells = Cells::new();
    for assignment in &route.assignments {
        cells.entry(assignment.step).or_default().push(format!("`{}`", assignment.selection.argument()));
    }
    cells
}

/// Appends a column to a path's `table`.
fn with_column(table: &str, heading: &str, cells: &Cells) -> String {
    let mut extended = String::new();
    for (index, row) in table.lines().enumerate() {
        let items = cells.iter().find(|(step, _)| row.starts_with(&format!("| {step} |")));
        let cell = match (index, items) {
            (0, _) => heading.to_owned(),
            (1, _) => "---|".to_owned(),
            (_, Some((_, items))) => format!(" {} |", items.join(", ")),
            (_, None) => " |".to_owned(),
        };
        extended.push_str(&format!("{row}{cell}\n"));
    }
    extended
}

/// Writes out a list of selections, as in `02 (Part C), 06`.
fn labels(workspace: &Workspace, selections: &[String]) -> Result<String> {
    let mut labels = Vec::new();
    for selection in selections {
        labels.push(Selection::parse_with_practical(workspace, selection)?.label());
    }
    Ok(labels.join(", "))
}

fn check_map(linter: &mut Linter, graph: &Graph, labs: &[Lab]) {
    let mut map = Map { graph, labs, lines: Vec::new() };
    map.add_labs_below(None, "");
    if map.lines.len() < labs.len() {
        let found = "labs that are prerequisites of each other";
        linter.file(FILE).at("[prerequisites]", found, "prerequisites without a cycle", "remove one of them");
        return;
    }

    let mut page = linter.file(MAP_PAGE);
    let Some(start) = page.text.find(MAP_HEADER) else { return };
    let drawing = format!("{MAP_HEADER}\n{}\n", map.lines.join("\n"));
    let found = "an outdated map of the labs";
    let expected = format!("this map, from {FILE}:\n{drawing}");
    match page.text[start..].split_once("```") {
        Some((stated, _)) if stated.lines().eq(drawing.lines()) => {}
        Some((stated, _)) if page.text[..start].matches("```").count() % 2 == 1 => {
            let range = start..start + stated.len();
            page.correct(range, &drawing, found, &expected);
        }
        _ => {
            let line = page.line(|line| line == MAP_HEADER);
            page.at_line(line, found, &expected, "copy it into a code block");
        }
    }
}

/// A drawing of the labs as a tree, in which each lab is below its strictest prerequisite.
struct Map<'a> {
    graph: &'a Graph,
    labs: &'a [Lab],
    /// One line for each lab that has been drawn.
    lines: Vec<String>,
}

impl Map<'_> {
    /// Draws the subtrees below the lab with the number `parent`, or all trees if that is `None`.
    fn add_labs_below(&mut self, parent: Option<u32>, indent: &str) {
        let children: Vec<&Lab> = self.labs.iter().filter(|lab| self.parent(lab) == parent).collect();
        for (index, lab) in children.iter().enumerate() {
            let (branch, continuation) = match parent {
                None => ("", ""),
                Some(_) if index + 1 == children.len() => ("└─ ", "   "),
                Some(_) => ("├─ ", "│  "),
            };
            let name = format!("{indent}{branch}{}", lab.folder.name);
            let line = format!("{name:<MAP_COLUMN$}{}", self.describe_prerequisites(lab));
            self.lines.push(line.trim_end().to_owned());
            self.add_labs_below(Some(lab.folder.number), &format!("{indent}{continuation}"));
        }
    }

    /// Returns the edges from `lab` to its prerequisites in other labs, the strictest first.
    fn prerequisites(&self, lab: &Lab) -> Vec<&Edge> {
        let mut edges = Vec::new();
        for edge in &self.graph.edges {
            let leaves_lab = edge.parts.lab.folder == lab.folder && edge.other.lab.folder != lab.folder;
            if leaves_lab && edge.relation != Relation::RevealedBy {
                edges.push(edge);
            }
        }
        edges.sort_by_key(|edge| edge.relation);
        edges
    }

    fn parent(&self, lab: &Lab) -> Option<u32> {
        self.prerequisites(lab).first().map(|edge| edge.other.lab.folder.number)
    }

    /// Lists the prerequisites of `lab`, as in `assumes 01 (Part A); programs use 06`.
    fn describe_prerequisites(&self, lab: &Lab) -> String {
        let edges = self.prerequisites(lab);
        let mut phrases = Vec::new();
        for (relation, verb) in [
            (Relation::Knowledge, "assumes"),
            (Relation::Code, "some tests need"),
            (Relation::Recommended, "easier after"),
            (Relation::Programs, "programs use"),
        ] {
            let related = edges.iter().filter(|edge| edge.relation == relation);
            let mut others: Vec<String> = related.map(|edge| edge.other.label()).collect();
            others.sort();
            others.dedup();
            if !others.is_empty() {
                phrases.push(format!("{verb} {}", others.join(", ")));
            }
        }
        phrases.join("; ")
    }
}
