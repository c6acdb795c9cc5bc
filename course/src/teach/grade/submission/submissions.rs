//! Extracts the files that count for grading from whatever a student has uploaded.

use super::doubts::{Doubts, Review};
use super::loose_files::{Layout, Modules};
use crate::scoring::external;
use crate::teach::grade::download::design;
use crate::teach::grade::download::sources::{self, Contents, Kind, Source};
use crate::teach::grade::download::upload::Upload;
use crate::teach::grade::submission::versions::{
    Merge, Version, Versions, accepted, main_paths, module_tree, named_lab_dir, no_file_note, offer,
};
use crate::tree::Tree;
use crate::workspace::Files;
use crate::workspace::selection::Selection;
use anyhow::{Result, bail};
use course_run::lab::Lab;
use simnet::TraceHash;
use std::collections::BTreeSet;
use std::hash::Hasher;

/// The deepest nesting of a student's own modules for which files without directories are placed.
const MAX_MODULE_DEPTH: usize = 4;

/// One student's submission for one lab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submission {
    /// The student's name, which is unique in the class.
    pub name: String,
    /// The accepted files, relative to the lab's directory: student files, new files, provided files with
    /// permitted additions, and external programs if the student has selected any.
    pub files: Files,
    /// Remarks about the files that were used, were ignored or are missing.
    pub notes: Vec<String>,
    /// Why the files may not be those that the student meant to hand in.
    pub doubts: Doubts,
}

impl Submission {
    /// Returns whether the student has selected a program in another language.
    pub fn has_external_program(&self) -> bool {
        self.files.contains_key(external::COMMANDS)
    }

    /// Adds a remark for each missing file that the selected parts need, unless the submission has no files at
    /// all, or has an external program.
    pub fn note_missing_files(&mut self, selection: &Selection) {
        if self.files.is_empty() || self.has_external_program() {
            return;
        }
        for file in &selection.lab.sheet.student_files {
            if selection.needs(file) && !self.files.contains_key(file) {
                self.notes.push(missing_file_note(file));
            }
        }
    }
}

/// Returns the remark about a student file that a submission lacks. Stored results are searched for this text.
pub fn missing_file_note(file: &str) -> String {
    format!("{file} was not submitted")
}

/// Reads one student's submission for the lab of `selection`. `starter` holds the files as they were handed out.
///
/// An unreadable upload produces a doubt rather than an error, so that the rest of the class is still graded.
pub fn read(upload: &Upload, selection: &Selection, starter: &Tree) -> Submission {
    from_contents(read_contents(upload, &selection.lab, starter), upload, selection, starter)
}

/// Like [`read`], but opens no archive within an archive.
pub fn read_without_inner_archives(upload: &Upload, selection: &Selection, starter: &Tree) -> Submission {
    from_contents(sources::read(upload, &selection.lab.sheet.student_files), upload, selection, starter)
}

/// Reads everything in `upload`, including the only archive within an archive that has no file of `lab`.
fn read_contents(upload: &Upload, lab: &Lab, starter: &Tree) -> Contents {
    let mut contents = sources::read(upload, &lab.sheet.student_files);
    let layout = Layout { lab, starter, modules: Modules::default(), is_only_file: false };
    contents.open_inner_archives(|source| {
        let offer = offer(source, 0, &layout, &mut Vec::new());
        offer.versions.keys().any(|file| starter.contains_key(&lab.file(file)))
    });
    contents
}

/// Returns a hash of the code and the design documents in `upload`, or `None` if it has neither. The hash does not depend
/// on the names of the files, on how they were packed, or on the release of the course.
pub fn hash_of_contents(upload: &Upload, lab: &Lab, starter: &Tree) -> Option<String> {
    let contents = read_contents(upload, lab, starter);
    let mut texts: BTreeSet<&Vec<u8>> = contents.documents.iter().map(|document| &document.bytes).collect();
    texts.extend(contents.sources.iter().flat_map(|source| source.found.files.values()));
    if texts.is_empty() {
        return None;
    }

    let mut hash = TraceHash::default();
    for text in texts {
        hash.write_u64(text.len() as u64);
        hash.write(text);
    }
    Some(format!("{:016x}", hash.finish()))
}

/// Like [`read`], but also returns the text of the student's design document, and fails if the machine could not read
/// a file.
pub fn read_for_grading(
    upload: &Upload,
    selection: &Selection,
    starter: &Tree,
) -> Result<(Submission, Option<String>)> {
    let contents = read_contents(upload, &selection.lab, starter);
    if let Some(fault) = &contents.machine_fault {
        bail!("{fault}");
    }
    let design = design::newest_text(&contents.documents, &selection.lab);
    Ok((from_contents(contents, upload, selection, starter), design))
}

fn from_contents(contents: Contents, upload: &Upload, selection: &Selection, starter: &Tree) -> Submission {
    let lab = &selection.lab;
    let sources = &contents.sources;
    let mut uploaded = contents.other_files;
    for source in sources {
        match source.kind {
            Kind::SingleFiles => uploaded.extend(source.found.files.keys().cloned()),
            Kind::Archive | Kind::Directory => uploaded.push(source.name.clone()),
        }
    }

    let mut details = Vec::new();
    let layout = layout(sources, lab, starter);
    let merge = Merge::of(sources, &layout, &mut details);
    let files = accepted(&merge.chosen, lab, starter, &mut details);
    let modules = module_tree(&files, lab, starter);
    let review =
        Review { selection, layout: &layout, sources, merge: &merge, accepted: &files, modules: &modules };
    let mut doubts = review.doubts();

    let mut notes = contents.errors;
    if files.is_empty() {
        notes.append(&mut details);
        notes.push(no_file_note(lab));
        if !uploaded.is_empty() {
            let ignored = format!("ignored: {}", uploaded.join(", "));
            doubts.reasons.push(ignored.clone());
            notes.push(ignored);
        }
    } else {
        let mut used = merge.chosen;
        used.retain(|file, _| {
            files.contains_key(file) && (modules.compiled.contains(file) || external::contains(lab, file))
        });
        let origins: BTreeSet<&str> = used.values().map(|version| origin(version, sources)).collect();
        notes.extend(used_files_note(&origins, uploaded, merge.has_older_attempt));
        notes.append(&mut details);
        notes.extend(matched_by_name_note(&used, lab));
    }
    Submission { name: upload.student.clone(), files, notes, doubts }
}

/// Returns the name of the archive, directory or single file that contained `version`.
fn origin<'a>(version: &'a Version, sources: &'a [Source]) -> &'a str {
    let source = &sources[version.source];
    if source.kind == Kind::SingleFiles { &version.path } else { &source.name }
}

/// Returns the layout of a submission, with the modules that the files chosen from its `sources` declare.
fn layout<'a>(sources: &[Source], lab: &'a Lab, starter: &'a Tree) -> Layout<'a> {
    let paths = sources.iter().flat_map(|source| source.found.files.keys());
    let is_only_file = paths.filter(|path| path.ends_with(".rs")).count() == 1;
    let mut layout = Layout { lab, starter, modules: Modules::default(), is_only_file };

    // The place of a module depends on that of its parent, so each round can add one level.
    for _ in 0..MAX_MODULE_DEPTH {
        let mut modules = Modules::default();
        for (file, version) in Merge::of(sources, &layout, &mut Vec::new()).chosen {
            modules.add_declared(&file, &version.bytes);
        }
        if modules == layout.modules {
            break;
        }
        layout.modules = modules;
    }
    layout
}

/// Returns a remark that names the uploads that were used and those that were not, unless there was only one.
fn used_files_note(
    used: &BTreeSet<&str>,
    mut uploaded: Vec<String>,
    has_older_attempt: bool,
) -> Option<String> {
    if uploaded.len() < 2 {
        return None;
    }
    for name in used {
        // Two uploads may have the same name, so remove only one of them.
        if let Some(index) = uploaded.iter().position(|other| other == name) {
            uploaded.remove(index);
        }
    }
    let verb = if has_older_attempt && used.len() == 1 { "graded the newest upload," } else { "used" };
    let ignored =
        if uploaded.is_empty() { String::new() } else { format!("; ignored: {}", uploaded.join(", ")) };
    Some(format!("{verb} {}{ignored}", used.iter().copied().collect::<Vec<_>>().join(", ")))
}

/// Returns a remark about the student files that were submitted without their directories, if there are any.
fn matched_by_name_note(chosen: &Versions, lab: &Lab) -> Option<String> {
    let mut matched = Vec::new();
    for file in &lab.sheet.student_files {
        if let Some(version) = chosen.get(file)
            && version.is_loose
        {
            matched.push((file, &version.path));
        }
    }

    match matched.as_slice() {
        [] => None,
        [(file, path)] => Some(format!("{path} was submitted without its directory and was used as {file}")),
        several => Some(format!(
            "{} files were submitted without their directories and were matched by name",
            several.len()
        )),
    }
}

/// Returns the labs for which `upload` contains the lab's directory with a student file.
pub fn labs_in<'a>(upload: &Upload, labs: &'a [Lab]) -> Vec<&'a Lab> {
    let mut contents = sources::read(upload, &[]);
    contents.open_inner_archives(|source| {
        let mut parts = source.found.files.keys().flat_map(|path| path.split('/'));
        parts.any(|part| labs.iter().any(|lab| lab.folder.name == part))
    });
    let files = || contents.sources.iter().flat_map(|source| source.found.files.keys());
    let is_in_upload = |lab: &&Lab| {
        let mut main_paths = main_paths(lab);
        main_paths.retain(|file| !lab.is_in_practical(file));
        files().any(|file| named_lab_dir(file, lab, &main_paths).is_some())
    };
    labs.iter().filter(is_in_upload).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::teach::grade::download::identify::KnownClass;
    use crate::teach::grade::download::{archive, uploads};
    use crate::teach::grade::submission::edition::OtherEdition::{Newer, Older};
    use crate::tree;
    use course_run::lab::{FIRST_EDITION, Folder};
    use course_run::workspace::files;
    use std::num::NonZeroU32;
    use std::path::Path;

    const MOODLE: &str = "Ada_11_assignsubmission_file/";

    const PROVIDED: &str = "one\ntwo\nthree";

    /// Reads the only student's submission for a lab with the student files `a.rs` and `b.rs`, which the starter
    /// has as `todo`, a `lib.rs` that declares them, and the provided files `a/given.rs` and `provided/b.rs`, with the
    /// text [`PROVIDED`].
    /// Each upload is a path, and its text or, for a `.zip`, its entries as `path=text path=text`.
    fn submission(prefix: &str, uploaded: &[(&str, &str)]) -> Submission {
        submission_in(write_uploads(prefix, uploaded).path())
    }

    /// Returns a directory with the uploads of a [`submission`].
    fn write_uploads(prefix: &str, uploaded: &[(&str, &str)]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in uploaded {
            let path = folder.path().join(format!("{prefix}{name}"));
            files::write(&path, text).unwrap();
            if name.ends_with(".zip") && text.contains('=') {
                let entries = text.split(' ').filter_map(|entry| entry.split_once('='));
                tree::write_zip(
                    &path,
                    &entries.map(|(path, text)| (path.to_owned(), text.to_owned().into())).collect(),
                )
                .unwrap();
            }
        }
        folder
    }

    /// Like [`submission`], for the uploads in `folder`.
    fn submission_in(folder: &Path) -> Submission {
        submission_for_edition(folder, FIRST_EDITION)
    }

    /// Like [`submission_in`], for this `edition` of the lab.
    fn submission_for_edition(folder: &Path, edition: NonZeroU32) -> Submission {
        let sheet = "number = 1\ntopic = \"x\"\ntitle = \"\"\nsummary = \"\"\nstudent_files = [\"src/a.rs\", \"src/b.rs\"]\nworlds = []\nexternal_limit = 9\n[[part]]\nid = \"a\"\ntitle = \"\"\nhours = 1\nfiles = [\"src/a.rs\", \"src/b.rs\"]\n";
        let lab = Lab {
            folder: Folder::read(Path::new("01-x")).unwrap(),
            sheet: course_run::lab::parse(&format!("edition = {edition}\n{sheet}")).unwrap(),
        };
        let mut starter: Tree = lab.student_paths().map(|path| (path, "todo".to_owned().into())).collect();
        for file in ["src/a/given.rs", "src/provided/b.rs"] {
            starter.insert(lab.file(file), PROVIDED.to_owned().into());
        }
        starter.insert(lab.file("src/lib.rs"), "mod\ta;\nmod\tb;\n".to_owned().into());
        starter.insert(lab.file(external::COMMANDS), "# none".to_owned().into());
        starter.insert("course/src/lib.rs".to_owned(), String::new().into());
        let download = uploads::all(folder, &KnownClass::default()).unwrap();
        let [upload] = &download.uploads[..] else { panic!("expected 1 student: {:?}", download.uploads) };
        read(upload, &Selection::whole(lab), &starter)
    }

    /// Returns the accepted files of a [`submission`] in the form of an archive's entries, and the first note.
    fn submit(prefix: &str, uploaded: &[(&str, &str)]) -> (String, String) {
        let Submission { files, notes, .. } = submission(prefix, uploaded);
        let entries: Vec<String> =
            files.iter().map(|(file, bytes)| format!("{file}={}", String::from_utf8_lossy(bytes))).collect();
        (entries.join(" "), notes.first().cloned().unwrap_or_default())
    }

    #[track_caller]
    fn expect(prefix: &str, uploaded: &[(&str, &str)], files: &str, note: &str) {
        assert_eq!(submit(prefix, uploaded), (files.to_owned(), note.to_owned()));
    }

    #[test]
    fn external_programs_count_only_if_they_are_selected() {
        let program = "external/a.py=1 external/commands.toml=a";
        expect("ada/", &[("code.zip", &format!("{program} external/__pycache__/a.pyc=1"))], program, "");
        let with_tests = format!("{program} external/tests/b.py=1");
        expect("ada/", &[("code.zip", &with_tests)], &with_tests, "");
        expect("ada/", &[("01-x/external/a.py", "1"), ("01-x/external/commands.toml", "a")], program, "");
        expect(
            "ada/",
            &[("code.zip", "src/a.rs=1 src/b.rs=1 external/a.py=1 external/commands.toml=#a")],
            "src/a.rs=1 src/b.rs=1",
            "external/a.py was ignored, because external/commands.toml selects no program",
        );
    }

    #[test]
    fn submodules_that_were_handed_out_solved_count() {
        let own = "01-x/src/a.rs=2 01-x/src/a/part.rs=1 01-x/src/removed.rs=1";
        let given = ".given/01-x/src/a.rs=1 .given/01-x/src/a/part.rs=1 .given/01-x/src/removed.rs=1";
        expect("ada/", &[("code.zip", &format!("{own} {given}"))], "src/a.rs=2 src/a/part.rs=1", "");
    }

    #[test]
    fn own_module_in_given_counts_or_raises_a_doubt() {
        let lib = "mod\ta;\nmod\tb;\nmod mine;\n";
        let mut uploaded = vec![
            ("01-x/src/a.rs", "1"),
            ("01-x/src/lib.rs", lib),
            ("01-x/src/mine.rs", "2"),
            (".given/01-x/src/lib.rs", lib),
            (".given/01-x/src/mine.rs", "2"),
        ];
        let without_checksums = submission("ada/", &uploaded);
        uploaded.push((".given/.checksums", "version 1\n00000001 01-x/src/lib.rs\n"));
        let with_checksums = submission("ada/", &uploaded);

        assert_eq!(without_checksums.doubts.reasons.len(), 2, "{:?}", without_checksums.doubts);
        assert_eq!(Vec::from_iter(with_checksums.files.keys()), ["src/a.rs", "src/lib.rs", "src/mine.rs"]);
        assert_eq!(with_checksums.doubts.reasons, [""; 0]);
    }

    #[test]
    fn provided_submodule_of_a_student_file_cannot_be_replaced() {
        let (files, note) = submit("ada/", &[("code.zip", "src/a.rs=1 src/a/given.rs=1")]);
        assert_eq!(files, "src/a.rs=1");
        assert!(note.starts_with("src/a/given.rs is provided code"), "{note}");
    }

    #[test]
    fn rewritten_file_is_the_student_file_and_not_the_provided_one_of_that_name() {
        let note = "b.rs was submitted without its directory and was used as src/b.rs";
        // A third of the provided file's lines are not enough to be mistaken for it.
        expect("ada/", &[("b.rs", "one")], "src/b.rs=one", note);
    }

    #[test]
    fn provided_file_does_not_displace_the_student_file_of_that_name() {
        let provided = "one\ntwo\nchanged";
        for uploaded in [
            [("5_code.zip", "src/b.rs=1"), ("6_b.rs", provided)],
            [("5_b.rs", "1"), ("6_b-1.rs", provided)],
            [("5_code.zip", "b.rs=1 provided/b.rs=2"), ("6_report.pdf", "")],
        ] {
            let (files, _) = submit("ada_1001_", &uploaded);
            assert!(files.starts_with("src/b.rs=1"), "{uploaded:?}: {files}");
        }
    }

    #[test]
    fn single_files_are_placed_where_the_student_declares_them() {
        let uploaded = [
            ("a.rs", "mod part; // mod spare;"),
            ("part.rs", "mod inner;"),
            ("inner.rs", "1"),
            ("spare.rs", "2"),
        ];
        assert_eq!(
            submit("ada/", &uploaded).0,
            "src/a.rs=mod part; // mod spare; src/a/part.rs=mod inner; src/a/part/inner.rs=1 src/spare.rs=2"
        );
    }

    #[test]
    fn corrected_submodule_replaces_the_one_in_an_archive() {
        for code in ["src/a.rs=mod\tpart; src/a/part.rs=1", "a.rs=mod\tpart; a/part.rs=1"] {
            let uploaded = [("code.zip", code), ("part.rs", "2")];
            expect("ada/", &uploaded, "src/a.rs=mod\tpart; src/a/part.rs=2", "used code.zip, part.rs");
        }
    }

    #[test]
    fn module_with_a_path_attribute_is_placed_in_src() {
        let text = "#[path = \"part.rs\"] pub mod part;";
        assert_eq!(
            submit("ada/", &[("a.rs", text), ("part.rs", "1")]).0,
            format!("src/a.rs={text} src/part.rs=1")
        );
    }

    #[test]
    fn modules_of_an_older_attempt_do_not_count() {
        let uploaded = [
            ("5_code.zip", "a.rs=mod\tpart; part.rs=1"),
            ("6_code-1.zip", "a.rs=2 b.rs=mod\tpart; part.rs=2"),
        ];
        assert_eq!(submit("ada_1001_", &uploaded).0, "src/a.rs=2 src/b.rs=mod\tpart; src/b/part.rs=2");
    }

    #[test]
    fn declared_module_cannot_replace_provided_code() {
        for parent in ["src/own/...rs", "src/..rs"] {
            let code = format!("src/a.rs=1 {parent}=mod\tlib;");
            let (files, _) = submit("ada/", &[("code.zip", &code), ("lib.rs", "2")]);
            assert_eq!(files, "src/a.rs=1");
        }
    }

    #[test]
    fn directories_tell_modules_of_one_name_apart() {
        let code = "a.rs=mod\tpart; a/part.rs=1 b.rs=mod\tpart;mod\tlog; b/log/mod.rs=2 b/part.rs=3";
        assert_eq!(
            submit("ada/", &[("code.zip", code)]).0,
            "src/a.rs=mod\tpart; src/a/part.rs=1 src/b.rs=mod\tpart;mod\tlog; src/b/log/mod.rs=2 src/b/part.rs=3"
        );
    }

    #[test]
    fn file_that_fits_several_modules_gets_a_remark() {
        let code = "a.rs=mod\tpart; b.rs=mod\tpart; part.rs=1";
        let note = "part.rs could be any of src/a/part.rs, src/b/part.rs; next: ask the student to submit the directories too";
        expect("ada/", &[("code.zip", code)], "src/a.rs=mod\tpart; src/b.rs=mod\tpart;", note);
    }

    #[test]
    fn a_single_file_is_laid_over_the_archive_in_every_layout() {
        let code = "01-x/src/a.rs=1 01-x/src/b.rs=1 01-x/src/own.rs=1";
        let files = "src/a.rs=1 src/b.rs=2 src/own.rs=1";
        let note = "used b.rs, code.zip; ignored: report.pdf";
        for prefix in [MOODLE, "Ada_11_assignsubmission_file_", "ada/"] {
            expect(prefix, &[("b.rs", "2"), ("code.zip", code), ("report.pdf", "")], files, note);
        }
        expect("ada_1001_", &[("5_b.rs", "2"), ("6_code.zip", code), ("7_report.pdf", "")], files, note);
    }

    #[test]
    fn an_unrelated_or_damaged_archive_does_not_hide_the_code() {
        let code = ("5_code.zip", "src/a.rs=1 src/b.rs=1");
        let files = "src/a.rs=1 src/b.rs=1";
        expect(
            "ada_1001_",
            &[code, ("6_report.zip", "plot.rs=9")],
            files,
            "used code.zip; ignored: report.zip",
        );
        let (accepted, note) = submit("ada_1001_", &[code, ("6_report.zip", "damaged")]);
        assert!(
            accepted == files && note.starts_with("cannot read report.zip: not a valid zip"),
            "{accepted}; {note}"
        );
    }

    #[test]
    fn a_newer_archive_replaces_an_older_one_unless_that_has_more_work() {
        let old = ("9_code.zip", "src/a.rs=1 src/b.rs=1 src/old.rs=1");
        let note = "graded the newest upload, code-1.zip; ignored: code.zip";
        expect(
            "ada_1001_",
            &[old, ("10_code-1.zip", "src/a.rs=2 src/b.rs=2")],
            "src/a.rs=2 src/b.rs=2",
            note,
        );
        for new in ["src/a.rs=2", "src/a.rs=2 src/b.rs=todo"] {
            expect(
                "ada_1001_",
                &[old, ("10_code-1.zip", new)],
                "src/a.rs=2 src/b.rs=1 src/old.rs=1",
                "used code-1.zip, code.zip",
            );
        }
    }

    #[test]
    fn a_source_directory_takes_precedence_over_backups_inside_it() {
        let uploaded = [
            ("src/a.rs", "2"),
            ("src/b.rs", "2"),
            ("a.rs", "1"),
            ("old.zip", "src/a.rs=0"),
            ("Cargo.toml", ""),
        ];
        expect(
            "ada/",
            &uploaded,
            "src/a.rs=2 src/b.rs=2",
            "graded the newest upload, ada; ignored: a.rs, old.zip",
        );
    }

    #[test]
    fn a_module_counts_under_either_of_its_paths() {
        for code in [
            "src/a/mod.rs=1 src/b.rs=1",
            "01-x/src/a.rs=todo 01-x/src/a/mod.rs=1 01-x/src/b/mod.rs=1",
            "01-x/src/a.rs=1 01-x/src/a/mod.rs=todo 01-x/src/b.rs=1",
        ] {
            expect("ada/", &[("code.zip", code)], "src/a.rs=1 src/b.rs=1", "");
        }
        let uploaded = [("code.zip", "src/a.rs=mod\tpart; src/a/part/mod.rs=1"), ("part.rs", "2")];
        expect("ada/", &uploaded, "src/a.rs=mod\tpart; src/a/part.rs=2", "used code.zip, part.rs");
    }

    #[test]
    fn a_file_that_is_not_compiled_is_not_reported_as_used() {
        let uploaded = [("5_code.zip", "src/a.rs=1 src/b.rs=1"), ("6_a (1)-1.rs", "2")];
        assert_eq!(submit("ada_1001_", &uploaded).1, "used code.zip; ignored: a (1)-1.rs");
    }

    const CODE: (&str, &str) =
        ("5_code.zip", "01-x/src/a.rs=mod\tpart; 01-x/src/a/part.rs=1 01-x/src/b.rs=1");

    #[test]
    fn an_upload_is_doubtful_if_other_code_may_have_been_meant() {
        for (uploaded, reason) in [
            (&[("5_report.pdf", "")][..], "no file of 01-x"),
            (&[CODE, ("6_code.zip", "damaged")], "cannot read code.zip"),
            (&[CODE, ("6_code.tar-1.gz", "")], "is a .gz archive"),
            (&[("5_code.rar", ""), ("6_a.rs", "2")], "is a .rar archive"),
            (&[CODE, ("6_final.zip", "code.zip=1")], "cannot read final.zip/code.zip"),
            (&[("5_final.zip", "code.zip=1 a.rs=2")], "an archive in an archive"),
            (&[("5_code.zip", "src/a.rs=1 src/b.rs.txt=2")], "src/b.rs.txt in code.zip"),
            (&[("5_code.zip", "src/a.rs=1 src/b.RS=2")], "src/b.RS in code.zip"),
            (
                &[("4_old.zip", "external/a.py=1 external/commands.toml=a"), CODE],
                "selects an external program",
            ),
            (&[CODE, ("6_final.zip", "/home/01-x/src/a.rs=2")], "points outside"),
            (&[CODE, ("6_b (1)-1.rs", "2")], "b (1)-1.rs is not compiled, because no module"),
            (&[("5_code.zip", "src/a.rs=1 src/B.rs=1")], "src/B.rs is not compiled, because no module"),
            (&[CODE, ("6_mine.txt", "# none\na = 1")], "mine.txt is not compiled, but may be"),
            (&[("5_a.rs", "1"), ("6_b.rs", "one\ntwo\nmine")], "version of src/b.rs"),
            (&[CODE, ("6_code-1.zip", "part.rs=2")], "version of src/a/part.rs"),
            (&[("5_code.zip", "new/01-x/src/a.rs=2 old/01-x/src/a.rs=1")], "old/01-x/src/a.rs in code.zip"),
            (&[("5_code.zip", "01-x/src/a.rs=1 01-x-final/src/a.rs=2")], "version of src/a.rs"),
            (&[("5_code.zip", "01-x/src/a.rs=todo a.rs=2")], "version of src/a.rs"),
            (&[("5_code.zip", "new/a.rs=2 old/a.rs=1")], "version of src/a.rs"),
            (&[("5_code.zip", "src/a.rs=1 src/a/mod.rs=2")], "version of src/a.rs"),
            (&[("5_code.zip", "a.rs=mod\tpart; b.rs=mod\tpart; part.rs=1")], "part.rs in code.zip"),
        ] {
            let doubts = submission("ada_1001_", uploaded).doubts.reasons;
            assert!(doubts.iter().any(|doubt| doubt.contains(reason)), "{uploaded:?}: {doubts:?}");
        }
    }

    #[test]
    fn only_an_unused_file_in_the_graded_directory_is_a_stray() {
        let with = |more: &str| format!("{} {more}", CODE.1);
        let many: String = (0..30).map(|number| format!("01-x/src/scratch{number}.rs=1 ")).collect();
        let too_large = format!("01-x/src/output.txt={}", "x".repeat(2 << 20));
        for more in ["01-x/src/scratch.rs=2", "01-x/src/b.rs.txt=2", "01-x/old/b.rs=2", &many, &too_large] {
            let doubts = submission("ada_1001_", &[("5_code.zip", &with(more))]).doubts;
            assert!(doubts.are_lifted_by_full_score, "{doubts:?}");
        }

        let stray = with("01-x/src/scratch.rs=2");
        for uploaded in [
            &[("5_code.zip", &*with("old/01-x/src/b.rs=2"))][..],
            &[("5_code.zip", &with("01-x/old/src/b.rs=2"))],
            &[("5_code.zip", &with("b.rs=2"))],
            &[("5_code.zip", &with(&format!("{many} zz/01-x/src/b.rs=2")))],
            &[("5_code.zip", "src/a.rs=1 src/b.rs=1 old/src/b.rs=2")],
            &[("5_code.zip", &stray), ("6_code.zip", "damaged")],
            &[CODE, ("6_b (1)-1.rs", "2")],
            &[CODE, ("6_code-1.zip", &format!("01-x/src/a.rs=2 01-x/src/b.rs={}", "x".repeat(2 << 20)))],
        ] {
            let doubts = submission("ada_1001_", uploaded).doubts;
            assert!(!doubts.reasons.is_empty() && !doubts.are_lifted_by_full_score, "{doubts:?}");
        }
    }

    #[test]
    fn a_file_has_the_edition_of_the_nearest_manifest() {
        let second = NonZeroU32::new(2).unwrap();
        let archive = ("code.zip", "01-x/src/a.rs=1 01-x/src/b.rs=1 01-x/lab.toml=edition=2");
        let code = ("01-x/src/a.rs", "1");
        let manifest = ("01-x/lab.toml", "edition = 2");
        for (uploaded, expected) in [
            (&[archive][..], None),
            (&[code, manifest], None),
            (&[("src/a.rs", "1"), ("lab.toml", "edition = 2")], None),
            (&[("a.rs", "1"), ("lab.toml", "edition = 2")], None),
            (&[code, ("01-x/lab.toml", "edition = 2\nunknown_key = true")], None),
            (&[code, ("01-x/lab.toml", "edition = 3")], Some(Newer)),
            (&[code], Some(Older)),
            (&[code, ("01-x/lab.toml", "number = 1")], Some(Older)),
            (&[code, ("01-x/lab.toml", "<<<<<<< HEAD")], Some(Older)),
            (&[code, ("01-x/lab.toml", "edition = \"two\"")], Some(Older)),
            (&[code, ("02-y/lab.toml", "edition = 2")], Some(Older)),
            (&[code, manifest, ("01-x/src/a.rs.new", "todo")], Some(Older)),
            (&[archive, ("b.rs", "2")], Some(Older)),
        ] {
            let doubts = submission_for_edition(write_uploads("ada/", uploaded).path(), second).doubts;

            assert_eq!(doubts.edition, expected, "{uploaded:?}: {doubts:?}");
            assert_eq!(doubts.are_lifted_by_full_score, expected.is_some(), "{uploaded:?}: {doubts:?}");
        }
    }

    fn files_of(entries: &[(&str, &[u8])]) -> Tree {
        let file = |bytes: &[u8]| tree::File { bytes: bytes.to_vec(), executable: false };
        entries.iter().map(|(path, bytes)| ((*path).to_owned(), file(bytes))).collect()
    }

    /// Reads a submission that consists of one archive with this name and contents.
    fn submission_of_archive(name: &str, bytes: Vec<u8>) -> Submission {
        let folder = tempfile::tempdir().unwrap();
        files::write(&folder.path().join(format!("ada_1001_5_{name}")), bytes).unwrap();
        submission_in(folder.path())
    }

    #[test]
    fn the_only_inner_archive_is_read_if_the_outer_one_has_no_file_of_the_lab() {
        let code = files_of(&[("01-x/src/a.rs", b"1"), ("01-x/src/b.rs", b"2")]);
        let zip = tree::zipped(&code).unwrap();
        let tar = archive::tar_gz(&code).unwrap();

        for inner in [("hw/01-x.zip", &zip[..]), ("01-x.tar.gz", &tar)] {
            let outer =
                files_of(&[inner, ("report.pdf", b""), ("__MACOSX/._01-x.zip", b""), ("plot.rs", b"9")]);
            for (name, bytes) in [("all.zip", tree::zipped(&outer)), ("all.tgz", archive::tar_gz(&outer))] {
                let read = submission_of_archive(name, bytes.unwrap());
                assert_eq!((read.files.len(), read.doubts), (2, Doubts::default()), "{name}");
                assert!(read.notes.contains(&format!("read the inner archive {name}/{}", inner.0)));
            }
        }

        let second_level = tree::zipped(&files_of(&[("01-x.zip", &zip)])).unwrap();
        for outer in [
            &[("old.zip", &zip[..]), ("new.zip", &zip)][..],
            &[("old.zip", &zip), ("new.rar", b"")],
            &[("01-x.zip", &zip), ("01-x/src/a.rs", b"todo")],
            &[("middle.zip", &second_level)],
        ] {
            let read = submission_of_archive("all.zip", tree::zipped(&files_of(outer)).unwrap());
            assert!(!read.files.contains_key("src/b.rs"));
            assert!(read.doubts.reasons[0].contains("an archive in an archive"), "{:?}", read.doubts);
        }
    }

    #[test]
    fn a_subdirectory_that_may_be_a_backup_is_doubtful() {
        let doubts = submission("ada/", &[("a.rs", "2"), ("old/a.rs", "1")]).doubts.reasons;
        assert!(doubts.iter().any(|doubt| doubt.contains("version of src/a.rs")), "{doubts:?}");
    }

    #[test]
    fn a_file_in_an_encoding_that_rustc_rejects_is_doubtful() {
        let folder = tempfile::tempdir().unwrap();
        files::write(&folder.path().join("ada/src/a.rs"), b"// caf\xe9").unwrap();
        assert_eq!(
            submission_in(folder.path()).doubts.reasons,
            ["src/a.rs cannot be read, because it is not UTF-8"]
        );
    }

    #[test]
    fn archives_of_the_same_age_are_ordered_only_by_their_numbers() {
        let folder = tempfile::tempdir().unwrap();
        let is_ordered = |names: [&str; 2], seconds: [u64; 2]| {
            let dir = folder.path().join(format!("{names:?}{seconds:?}"));
            files::create_dir(&dir).unwrap();
            for (name, seconds) in names.into_iter().zip(seconds) {
                let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
                std::fs::File::create(dir.join(name)).unwrap().set_modified(time).unwrap();
            }
            let files = vec![crate::teach::grade::download::upload::UploadedFile {
                path: dir,
                name: "ada".to_owned(),
                attempt: 0,
            }];
            let sources =
                sources::read(&Upload { student: String::new(), account: None, files }, &[]).sources;
            sources[0].is_known_to_precede(&sources[1])
        };
        assert!(is_ordered(["draft.zip", "final.zip"], [10, 20]));
        assert!(is_ordered(["code.zip", "code (1).zip"], [10, 10]));
        assert!(is_ordered(["code.zip", "code-1.zip"], [10, 10]));
        assert!(!is_ordered(["draft.zip", "final.zip"], [10, 11]));
        assert!(!is_ordered(["draft (1).zip", "final.zip"], [10, 20]));
    }

    #[test]
    fn a_resubmission_a_workspace_little_work_or_a_remark_is_not_doubtful() {
        let workspace = "w/01-x/src/a.rs=1 w/01-x/src/._a.rs=0 w/01-x/src/b.rs=todo w/01-x.zip=0 w/02-y/src/a.rs=2 \
            w/.given/01-x/src/a.rs=todo w/.replaced/1/01-x/src/a.rs=3 w/course/src/a.rs=4 w/copy/01-x/src/a.rs=1";
        for uploaded in [
            &[CODE, ("6_code-1.zip", "src/a.rs=2 src/b.rs=2")][..],
            &[("4_code.zip", "damaged"), ("3_code.rar", ""), CODE],
            &[CODE, ("6_a.rs", "without the module")],
            &[CODE, ("6_b.rs", "2"), ("7_b-1.rs", "3")],
            &[CODE, ("6_report.zip", "plot.rs=9"), ("7_notes.txt", "late")],
            &[("5_code.zip", workspace)],
            &[("5_code.zip", "01-x/src/a.rs=todo mine/01-x/src/a.rs=1")],
            &[("5_code.zip", "src/a.rs=todo")],
            &[("5_code.zip", "src/a.rs=1 src/b.rs=1 src/notes.txt=late external/commands.toml=#a")],
            &[("5_code.zip", "src/a.rs=1 src/provided/b.rs=changed src/bin/tool.rs=1")],
            &[("5_code.zip", "src/a.rs=1 src/lib.rs=mod\ta;\nmod\tb;\n#[cfg(test)]mod\tmine; src/mine.rs=1")],
        ] {
            assert_eq!(submission("ada_1001_", uploaded).doubts.reasons, [""; 0], "{uploaded:?}");
        }
    }

    #[test]
    fn an_upload_without_code_is_explained() {
        for (file, note) in
            [("ada_1001_text.html", "only text typed"), ("ada_1001_5_a.pdf", "no file of 01-x")]
        {
            let (files, first) = submit("", &[(file, "")]);
            assert!(files.is_empty() && first.contains(note), "{file}: {first}");
        }
    }
}
