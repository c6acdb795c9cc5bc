//! What the students' commands print about the [Rust primer](crate::lab::primer).

use crate::lab::{Lab, Part};
use crate::testing::results::LabResults;

/// Returns the path of a chapter's page, relative to the workspace root.
pub(crate) fn page(primer: &Lab, chapter: &Part) -> String {
    primer.file(&format!("{}.md", chapter.id))
}

/// Returns the line that follows a test of `only` one chapter, or else of the whole primer.
pub(crate) fn next_step(primer: &Lab, only: Option<&Part>, results: &LabResults) -> String {
    let mut chapters =
        primer.sheet.parts.iter().filter(|chapter| only.is_none_or(|only| only.id == chapter.id));
    match chapters.find(|chapter| chapter.tests.iter().any(|test| results.is_open(test))) {
        Some(chapter) => format!(
            "next: read {}, then: cargo course watch primer --part {}\n",
            page(primer, chapter),
            chapter.id
        ),
        None => {
            let finished = only.map_or("the primer".to_owned(), Part::name);
            format!("{finished} is done; next: cargo course next\n")
        }
    }
}
