//! Writes the archives with which Canvas and Moodle return all reports in one upload.
//!
//! ```text
//! canvas-reports.zip   leeanna_1001_50001_report.zip
//! moodle-reports.zip   Anna Lee_2002_assignsubmission_file_/report.html
//! ```
//!
//! The names follow `app/models/abstract_assignment.rb` in Canvas, and `mod/assign/feedback/file/importziplib.php` in
//! Moodle.

use super::page;
use crate::teach::grade::download::archive;
use crate::teach::grade::platform::account::{Account, Attachment, Platform};
use crate::teach::grade::scores::score::SubmissionScore;
use crate::tree::{self, File, Tree};
use crate::workspace::selection::Selection;
use anyhow::Result;
use course_run::show;
use course_run::workspace::files;
use std::path::Path;

/// The name of a report within a folder or an archive.
const PAGE: &str = "report.html";

/// The first line of a report that Canvas names like a file of another type, such as `log.rs`.
const RENAME_HINT: &str =
    "<!-- This is your report. To read it, rename this file to report.html, and open it in a browser. -->\n";

/// A platform's upload of feedback.
struct Target {
    platform: Platform,
    /// The archive's name in the results.
    file: &'static str,
    /// Where an instructor uploads it.
    place: &'static str,
}

const TARGETS: [Target; 2] = [
    Target {
        platform: Platform::Canvas,
        file: "canvas-reports.zip",
        place: "Canvas's \"Re-Upload Submissions\"",
    },
    Target {
        platform: Platform::Moodle,
        file: "moodle-reports.zip",
        place: "Moodle's \"Upload multiple feedback files in a zip\"",
    },
];

/// Removes the archives from the results `out`.
pub fn remove(out: &Path) -> Result<()> {
    for target in TARGETS {
        super::remove(&out.join(target.file))?;
    }
    Ok(())
}

/// Writes an archive to `out` for each platform that has any of the `reports`. Returns the lines that tell the
/// instructor what to do with them.
pub fn write(out: &Path, selection: &Selection, reports: &[Report]) -> Result<String> {
    let mut advice = String::new();
    for Target { platform, file, place } in TARGETS {
        let mut entries = Tree::new();
        let mut shows_secret_seeds = false;
        for Report { account, attachment, score } in reports {
            if account.platform != platform {
                continue;
            }
            let page = page::text(selection, score);
            let (name, contents) = match attachment {
                Some(attachment) => canvas_entry(account, attachment, page)?,
                None => (moodle_name(account), File::from(page)),
            };
            entries.insert(name, contents);
            shows_secret_seeds |= score.first_seed.is_some();
        }
        if entries.is_empty() {
            continue;
        }

        let path = out.join(file);
        files::write(&path, tree::zipped(&entries)?)?;
        let count = show::count(entries.len(), "report");
        advice.push_str(&format!("reports: {} has {count} for {place}\n", path.display()));
        if shows_secret_seeds {
            advice.push_str(
                "  The reports show the secret seeds, so upload it only after the last deadline, including extensions.\n",
            );
        }
    }
    Ok(advice)
}

/// Returns the name and the contents of a report for Canvas.
///
/// Canvas offers the file to the student under the name of `attachment`. If that is an archive, the report must
/// therefore be one too, or the student could not open it.
fn canvas_entry(account: &Account, attachment: &Attachment, page: String) -> Result<(String, File)> {
    let stem = format!("{}_{}_report", canvas_student(account), attachment.id);
    if !archive::is_archive(&attachment.name) {
        return Ok((format!("{stem}.html"), File::from(format!("{RENAME_HINT}{page}"))));
    }

    let contents = Tree::from([(PAGE.to_owned(), File::from(page))]);
    let (extension, bytes) = if archive::is_zip(&attachment.name) {
        ("zip", tree::zipped(&contents)?)
    } else {
        ("tar.gz", archive::tar_gz(&contents)?)
    };
    Ok((format!("{stem}.{extension}"), File { bytes, executable: false }))
}

/// Returns the fields of a file name that identify the student to Canvas.
fn canvas_student(account: &Account) -> String {
    if account.id.starts_with("anon_") {
        return account.id.clone();
    }
    // Canvas would take a number in the name for the ID, and the name `anon` for anonymous grading.
    let name: String = account.name.chars().filter(|character| character.is_alphabetic()).collect();
    match name.as_str() {
        "" | "anon" => format!("student_{}", account.id),
        _ => format!("{name}_{}", account.id),
    }
}

/// Returns the path of a report for Moodle.
fn moodle_name(account: &Account) -> String {
    // Moodle expects the ID after the first underscore. Versions before 4.1 also need the folder's last underscore.
    let name = account.name.replace(['_', '/', '\\'], " ");
    format!("{name}_{}_assignsubmission_file_/{PAGE}", account.id)
}

/// The report on one upload.
pub struct Report {
    /// The student or group, as the platform's download names them.
    pub account: Account,
    /// The file to which Canvas attaches the report. It is `None` in Moodle.
    pub attachment: Option<Attachment>,
    /// What the report shows.
    pub score: SubmissionScore,
}
