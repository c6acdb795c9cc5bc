//! Checks whether the software that a practical's tests need is available, and says how to install it.
//!
//! The module is named after the key `needs` in `lab.toml`, which lists that software.

use course_run::lab::{Lab, Need, Test};
use course_run::{limits, show};
use simnet::lab::result::table;
use simnet::text::{quoted, warn};
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::{self, Display, Formatter};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The time limit of a check. `docker info` does not return while the daemon hangs.
const CHECK_LIMIT: Duration = Duration::from_mins(1);

/// The start of the check of a need that is an image. Without `--check`, the same command builds that image.
const IMAGE_CHECK: [&str; 2] = ["docker/build", "--check"];

/// The number of lines that are shown of a failed build of the image.
const SHOWN_BUILD_LINES: usize = 20;

/// Runs the check of each need of `tests` once. Returns the names of those that fail.
///
/// The checks run in the root of the lab's own workspace, because a scratch copy lacks scripts such as `docker/build`.
/// A [practical's package](Lab::practical_package) is always in such a copy, so its caller must [`provide`] the needs.
pub fn unmet<'a>(lab: &Lab, tests: impl Iterator<Item = &'a Test>) -> BTreeSet<&'a String> {
    if lab.folder.is_practical() {
        return BTreeSet::new();
    }
    let root = root_of(lab);
    let mut names: BTreeSet<&String> = tests.flat_map(|test| &test.needs).collect();
    names.retain(|name| !find(lab, name).is_some_and(|need| is_met(root, need)));
    names
}

/// Checks the needs of the tests that grading runs for the practical of `lab`. If only the image is missing or outdated,
/// it is built. Fails if a need remains unmet.
pub fn provide(lab: &Lab) -> Result<(), Unmet> {
    let Some(package) = lab.practical_package() else { return Ok(()) };
    let mut names = unmet(lab, package.graded());
    if let [name] = Vec::from_iter(&names)[..]
        && let Some(need) = find(lab, name)
        && need.check.iter().take(IMAGE_CHECK.len()).eq(IMAGE_CHECK)
    {
        build_image(lab, &need.check[IMAGE_CHECK.len()..]);
        names = unmet(lab, package.graded());
    }
    if names.is_empty() {
        return Ok(());
    }

    let needs = package.graded().flat_map(|test| &test.needs);
    let advice = advice(lab, "test", needs.filter(|name| names.contains(name)));
    Err(Unmet { names: names.into_iter().cloned().collect(), advice })
}

/// The needs that keep a practical from being graded.
#[derive(Debug)]
pub struct Unmet {
    names: Vec<String>,
    /// The [`advice`] on them.
    pub advice: String,
}

impl Display for Unmet {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "the tests need {}, which this machine lacks", self.names.join(" and "))
    }
}

impl Error for Unmet {}

/// Builds the image with the programs of the labs that have these `numbers`, and prints the error if that fails.
fn build_image(lab: &Lab, numbers: &[String]) {
    let root = root_of(lab);
    warn(format_args!(
        "{:>12} the image from the code in {}, which replaces the tag `course:latest`",
        "Building",
        root.display()
    ));
    match limits::run(Command::new(IMAGE_CHECK[0]).args(numbers).current_dir(root), None) {
        Ok(done) if done.status.is_some_and(|status| status.success()) => {}
        Ok(done) => warn(show::tail(done.stderr.trim_end(), SHOWN_BUILD_LINES)),
        Err(error) => warn(format_args!("warning: cannot run {}: {error}", IMAGE_CHECK[0])),
    }
}

fn root_of(lab: &Lab) -> &Path {
    // `..` would leave the workspace if the lab's directory is a symbolic link.
    lab.folder.path.parent().expect("a lab is a directory in a workspace")
}

fn find<'a>(lab: &'a Lab, name: &str) -> Option<&'a Need> {
    lab.sheet.practical.as_ref()?.needs.get(name)
}

fn is_met(root: &Path, need: &Need) -> bool {
    let Some((program, arguments)) = need.check.split_first() else { return false };
    match limits::run(Command::new(program).args(arguments).current_dir(root), Some(CHECK_LIMIT)) {
        Ok(done) => done.status.is_some_and(|status| status.success()),
        // The program is not installed.
        Err(_) => false,
    }
}

/// Formats a paragraph for each need, with the way to meet it. `names` has the unmet needs of everything that was
/// not run, and `noun` says what that is, such as `test`.
pub fn advice<'a>(lab: &Lab, noun: &str, names: impl IntoIterator<Item = &'a String>) -> String {
    let mut text = String::new();
    for (name, tests) in show::grouped(names.into_iter().map(|name| (name, ()))) {
        let Some(need) = find(lab, name) else { continue };
        let verb = if tests.len() == 1 { "needs" } else { "need" };
        let reason = format!("not run: {} that {verb} {name}, because", show::count(tests.len(), noun));
        let words: Vec<_> = need.check.iter().map(quoted).collect();
        let check = format!("`{}` fails", words.join(" "));
        // The check stays on one line, so that it can be pasted.
        let separator = if reason.len() + check.len() < table::width() { " " } else { "\n  " };
        text.push_str(&format!("{reason}{separator}{check}\n"));
        text.push_str(&show::wrap(&need.install, 2, table::width()));
    }
    text
}

/// Returns whether `practical` has no verdict if `test` cannot run. A test without points does not matter to a practical
/// that has some, so that the maximum is the same on every machine.
pub fn is_required(practical: &Lab, test: &Test) -> bool {
    test.points > 0 || practical.points() == 0
}

/// Names each task of `practical` that only tests which have not run can check. The text is empty if there is none.
pub fn unchecked_tasks(practical: &Lab, has_run: impl Fn(&Test) -> bool) -> String {
    let mut text = String::new();
    for (task, tests) in
        show::grouped(practical.graded().filter_map(|test| Some((test.task.as_ref()?, test))))
    {
        if !tests.iter().any(|test| has_run(test)) {
            let note = format!("unchecked: \"{task}\", because none of its tests has run");
            text.push_str(&show::wrap(&note, 0, table::width()));
        }
    }
    text
}
