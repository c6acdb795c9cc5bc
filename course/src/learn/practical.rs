//! What `labs`, `next`, `watch` and `test` print about a lab's [practical](course_run::lab::Practical).

use crate::pages::section::Section;
use crate::scoring::needs;
use crate::scoring::results::LabResults;
use crate::workspace::route::Route;
use course_run::lab::{Lab, Part, Practical};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;

/// Formats the table of the practicals of `labs`, except those that `route` leaves out. It is empty if none remains.
pub fn table(workspace: &Workspace, route: Option<&Route>, labs: &[Lab]) -> String {
    let mut practicals: Vec<Lab> = labs.iter().filter_map(Lab::only_practical).collect();
    if let Some(route) = route {
        practicals.retain(|lab| !route.leaves_out(lab, &lab.sheet.parts[0]));
    }
    if practicals.is_empty() {
        return String::new();
    }

    let mut table = table::with_header(&["practical", "title", ">hours", ">points", "done"]);
    for lab in &practicals {
        table.add_row([
            format!("{}:{}", lab.short(), Practical::ID),
            lab.sheet.parts[0].title.clone(),
            lab.hours().to_string(),
            lab.points().to_string(),
            status(lab, &LabResults::read(workspace, lab).unwrap_or_default()),
        ]);
    }
    format!("\n{}", table::text(&table))
}

/// Describes how much of the practical is done, as in `12 of 20 points; 1 test not run`.
pub fn status(lab: &Lab, results: &LabResults) -> String {
    let Some(practical) = &lab.sheet.practical else { return String::new() };
    let part = practical.to_part();
    let tests = &part.tests;
    let passed = tests.iter().filter(|test| results.has_passed(test)).count();
    let not_run = tests.iter().filter(|test| !results.unmet_needs(test).is_empty()).count();
    let done = if part.points() > 0 {
        let earned: u32 = tests.iter().filter(|test| results.has_passed(test)).map(|test| test.points).sum();
        format!("{earned} of {}", show::count(part.points() as usize, "point"))
    } else {
        format!("{passed} of {}", show::count(tests.len(), "test"))
    };
    match (passed, not_run) {
        (0, 0) => "not started".to_owned(),
        _ if passed == tests.len() => "all".to_owned(),
        _ if not_run == tests.len() => "not run".to_owned(),
        (_, 0) => done,
        _ if part.points() > 0 => format!("{done}; {} not run", show::count(not_run, "test")),
        _ => format!("{done}; {not_run} not run"),
    }
}

/// Says how to meet the needs that kept tests from running last time. The text is empty if there are none.
pub fn unmet_needs(lab: &Lab, results: &LabResults) -> String {
    let lab = lab.with_practical();
    let advice = needs::advice(&lab, "test", lab.graded().flat_map(|test| results.unmet_needs(test)));
    if advice.is_empty() {
        return advice;
    }
    format!("{advice}  Then: cargo course test {} --part {}\n", lab.short(), Practical::ID)
}

/// Returns the lines that lead to the practical, if it is all that remains of `lab`.
pub fn next_step(workspace: &Workspace, lab: &Lab, results: &LabResults) -> Option<String> {
    let part = results.open_practical(workspace, lab)?;
    let page = page_of(lab, &part);
    Some(format!(
        "next: the practical ({}), which is an assignment of its own\n  read \"{}\" in {page}, then: cargo course watch {} --part {}\n",
        part.title,
        Practical::NAME,
        lab.short(),
        part.id
    ))
}

/// Describes `practical`, all of whose open tests have unmet needs.
pub fn waiting_note(lab: &Lab, practical: &Part) -> String {
    format!(
        "The practical is not done, because some of its tests could not run.\nread: {}\n",
        page_of(lab, practical)
    )
}

fn page_of(lab: &Lab, practical: &Part) -> String {
    match Section::of(lab, practical) {
        Some(section) => section.file,
        None => lab.file("README.md"),
    }
}
