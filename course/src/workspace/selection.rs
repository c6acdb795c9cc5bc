//! Parses `LAB[:PARTS]`, the syntax with which commands select consecutive parts of a lab.
//!
//! `07` selects the whole lab, `07:c` its parts up to C, and `07:d-e` its parts D to E. `07:practical` selects
//! its practical, which no other selection includes.

use anyhow::{Context, Result, ensure};
use course_run::lab::{self, Lab, Part, Practical};
use course_run::workspace::Workspace;
use std::collections::BTreeSet;

/// Consecutive parts of one lab.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The lab without the other parts, so that its tests and points are those of the selected parts.
    pub lab: Lab,
    /// Whether the lab's first part is selected.
    pub has_first: bool,
    /// Whether the lab's last part is selected.
    pub has_last: bool,
    /// The student files of the parts before the selected ones.
    earlier_files: Vec<String>,
}

/// Returns the IDs of the parts of `lab` that any of `texts` selects. It loads no other lab, because that is slow.
pub fn parts_in<'a>(
    workspace: &Workspace,
    lab: &Lab,
    texts: impl Iterator<Item = &'a String>,
) -> Result<BTreeSet<String>> {
    let whole = Lab::load(lab.folder.clone())?;
    let mut ids = BTreeSet::new();
    for text in texts {
        if lab::find_folder(workspace, Selection::lab_name(text))?.name == lab.folder.name {
            let selection = Selection::within(whole.clone(), text)?;
            ids.extend(selection.lab.sheet.parts.into_iter().map(|part| part.id));
        }
    }
    Ok(ids)
}

impl Selection {
    /// Parses `LAB[:PARTS]`. The lab may have any name that [`lab::find`] accepts.
    pub fn parse(workspace: &Workspace, text: &str) -> Result<Self> {
        let selection = Self::parse_with_practical(workspace, text)?;
        ensure!(
            !selection.is_practical(),
            "`{text}` cannot be selected here, because this command does not take a practical; next: to run its tests, use `{}`",
            selection.test_command()
        );
        Ok(selection)
    }

    /// Like [`parse`](Self::parse), but also accepts `LAB:practical`.
    pub fn parse_with_practical(workspace: &Workspace, text: &str) -> Result<Self> {
        Self::within(lab::find(workspace, Self::lab_name(text))?, text)
    }

    /// Like [`parse`](Self::parse), but also accepts a practical with points. [`Selection::lab`] is then the
    /// [practical's package](Lab::practical_package).
    pub fn parse_for_grading(workspace: &Workspace, text: &str) -> Result<Self> {
        let selection = Self::parse_with_practical(workspace, text)?;
        let Some(package) = selection.practical_package() else { return Ok(selection) };
        ensure!(
            selection.can_be_submitted(),
            "`{text}` cannot be graded, because its tests have no points in lab.toml; next: to run them, use `{}`",
            selection.test_command()
        );
        Ok(Selection { lab: package, ..selection })
    }

    /// Returns the package of the selected practical, or `None` if parts are selected.
    pub fn practical_package(&self) -> Option<Lab> {
        if self.is_practical() { self.lab.practical_package() } else { None }
    }

    /// Returns the lab or the practical's package, whichever has the selected tests.
    pub fn package(&self) -> Lab {
        self.practical_package().unwrap_or_else(|| self.lab.clone())
    }

    /// Returns whether `submit` and `grade` take the selection, which they do unless it is a practical without points.
    pub fn can_be_submitted(&self) -> bool {
        !self.is_practical() || self.lab.points() > 0
    }

    /// Returns the command line that scores the selection with a plain `cargo test`.
    pub fn pipe(&self) -> String {
        let tests = match self.practical_package() {
            Some(package) => format!("--manifest-path {} -- --include-ignored", package.file("Cargo.toml")),
            None => format!("-p {} --test 'part_*'", self.lab.package()),
        };
        format!("cargo test --no-fail-fast {tests} | cargo course score {}", self.argument())
    }

    /// Returns the `cargo course test` command that runs the selected tests.
    pub fn test_command(&self) -> String {
        let part = if self.is_practical() { format!(" --part {}", Practical::ID) } else { String::new() };
        format!("cargo course test {}{part}", self.lab.short())
    }

    /// Returns the `LAB` of `LAB[:PARTS]`.
    fn lab_name(text: &str) -> &str {
        text.split_once(':').map_or(text, |(lab, _)| lab)
    }

    /// Like [`parse_with_practical`](Self::parse_with_practical), given the whole `lab` that `text` names.
    fn within(lab: Lab, text: &str) -> Result<Self> {
        match text.split_once(':') {
            Some((_, id)) if id.eq_ignore_ascii_case(Practical::ID) => Self::practical(&lab),
            Some((_, parts)) => Self::parts(lab, parts),
            None => Ok(Self::whole(lab)),
        }
    }

    /// Selects all parts of `lab`.
    pub fn whole(lab: Lab) -> Self {
        Selection { lab, has_first: true, has_last: true, earlier_files: Vec::new() }
    }

    /// Selects the practical of `lab`. Fails if it has none.
    pub fn practical(lab: &Lab) -> Result<Self> {
        let lab = lab.only_practical().with_context(|| format!("{} has no practical", lab.folder.name))?;
        Ok(Selection { lab, has_first: false, has_last: false, earlier_files: Vec::new() })
    }

    /// Returns whether the lab's practical is selected. No other part is then.
    pub fn is_practical(&self) -> bool {
        self.lab.sheet.parts.iter().any(Part::is_practical)
    }

    fn parts(mut lab: Lab, parts: &str) -> Result<Self> {
        let name = &lab.folder.name;
        let ids = lab.sheet.parts.iter().map(|part| &*part.id).collect::<Vec<_>>();
        let index = |id: &str| {
            ids.iter().position(|known| known.eq_ignore_ascii_case(id)).with_context(|| {
                format!(
                    "{name} has no part `{id}`; expected one of {}, or a range such as `a-b`",
                    ids.join(", ")
                )
            })
        };
        // Handouts write ranges with an en dash.
        let (first, last) = match parts.split_once(['-', '–']) {
            Some((first, last)) => (index(first)?, index(last)?),
            None => (0, index(parts)?),
        };
        ensure!(
            first <= last,
            "the range `{parts}` is empty; next: write {name}:{}-{}",
            ids[last],
            ids[first]
        );
        let has_last = last + 1 == ids.len();
        let earlier_files = lab.sheet.parts[..first].iter().flat_map(|part| part.files.clone()).collect();
        lab.sheet.parts = lab.sheet.parts.drain(first..=last).collect();
        Ok(Selection { lab, has_first: first == 0, has_last, earlier_files })
    }

    /// Returns the letters of the first and the last selected part, or `None` for the whole lab.
    fn range(&self) -> Option<(&str, &str)> {
        if self.has_first && self.has_last {
            return None;
        }
        let parts = &self.lab.sheet.parts;
        Some((&parts.first()?.id, &parts.last()?.id))
    }

    /// Returns whether the part with this letter is selected.
    pub fn contains(&self, part: &str) -> bool {
        self.range().is_none() || self.lab.part(part).is_ok()
    }

    /// Returns whether the tests may need this student file, because it belongs to a selected or an earlier part.
    pub fn needs(&self, file: &str) -> bool {
        let selected = self.lab.sheet.parts.iter().flat_map(|part| &part.files);
        selected.chain(&self.earlier_files).any(|needed| needed == file)
    }

    /// Returns the command-line form, such as `07` or `07:a-c`.
    pub fn argument(&self) -> String {
        let lab = self.lab.short();
        match self.range() {
            Some((Practical::ID, _)) => format!("{lab}:{}", Practical::ID),
            Some((first, last)) => format!("{lab}:{first}-{last}"),
            None => lab,
        }
    }

    /// Returns the form for lists and tables, such as `07`, `00 (Part D)` or `07 (Parts A to C)`.
    pub fn label(&self) -> String {
        let lab = self.lab.short();
        match self.range() {
            None => lab,
            Some((Practical::ID, _)) => format!("{lab} ({})", Practical::ID),
            Some((first, last)) if first == last => format!("{lab} (Part {})", first.to_uppercase()),
            Some((first, last)) => {
                let word = if self.lab.sheet.parts.len() == 2 { "and" } else { "to" };
                format!("{lab} (Parts {} {word} {})", first.to_uppercase(), last.to_uppercase())
            }
        }
    }

    /// Returns a name for generated files, such as `07-paxos` or `07-paxos-a-c`.
    pub fn file_stem(&self) -> String {
        let lab = &self.lab.folder.name;
        match self.range() {
            Some((first, last)) => format!("{lab}-{first}-{last}"),
            None => lab.clone(),
        }
    }

    /// Returns a heading, such as `Lab 07: Single-decree Paxos, Parts A-C`.
    pub fn title(&self) -> String {
        let lab = self.lab.title();
        match self.range() {
            None => lab,
            Some((Practical::ID, _)) => format!("{lab}, {}", Practical::NAME),
            Some((first, last)) if first == last => format!("{lab}, Part {}", first.to_uppercase()),
            Some((first, last)) => format!("{lab}, Parts {}-{}", first.to_uppercase(), last.to_uppercase()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(parts: &str) -> Result<Selection> {
        let mut sheet =
            "number = 7\ntopic = \"x\"\ntitle = \"X\"\nsummary = \"\"\nstudent_files = []\nworlds = []\n"
                .to_owned();
        sheet.extend(
            ["a", "b", "c"].map(|id| {
                format!("[[part]]\nid = \"{id}\"\ntitle = \"\"\nhours = 1\nfiles = [\"{id}.rs\"]\n")
            }),
        );
        let folder = lab::Folder::read(std::path::Path::new("07-x")).unwrap();
        Selection::parts(Lab { folder, sheet: lab::parse(&sheet).unwrap() }, parts)
    }

    #[test]
    fn a_single_letter_selects_all_parts_up_to_it() {
        for (parts, argument) in
            [("b", "07:a-b"), ("B–C", "07:b-c"), ("b-b", "07:b-b"), ("c", "07"), ("a-c", "07")]
        {
            assert_eq!(select(parts).unwrap().argument(), argument, "{parts}");
        }
        assert_eq!(select("b-b").unwrap().title(), "Lab 07: X, Part B");
    }

    #[test]
    fn label_writes_the_parts_out() {
        for (parts, label) in [("b-b", "07 (Part B)"), ("b", "07 (Parts A and B)"), ("c", "07")] {
            assert_eq!(select(parts).unwrap().label(), label);
        }
    }

    #[test]
    fn files_of_earlier_parts_are_needed_but_not_those_of_later_parts() {
        let selection = select("b-b").unwrap();
        assert_eq!(["a.rs", "b.rs", "c.rs"].map(|file| selection.needs(file)), [true, true, false]);
    }

    #[test]
    fn unknown_parts_and_reversed_ranges_are_rejected() {
        for (parts, message) in [("a-d", "no part `d`"), ("", "no part ``"), ("c-a", "write 07-x:a-c")] {
            let error = select(parts).unwrap_err().to_string();
            assert!(error.contains(message), "{parts}: {error}");
        }
    }
}
