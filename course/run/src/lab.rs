//! A lab's own description, `lab.toml`, and the folders of the labs.

use crate::workspace::{Workspace, files};
use anyhow::{Context, Result, anyhow, bail};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use simnet::{nearest, text};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use toml::{Table, Value};

/// `lab.toml`. Its schema is documented in `course/README.md`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(dead_code, reason = "only instructors' commands read some of it")]
pub struct Sheet {
    /// The rung of the ladder: 7 for the folder `07-paxos`.
    pub number: u32,
    /// The topic: `paxos` gives the package `lab-paxos`, the library and the binary `paxos`.
    pub topic: String,
    /// The title in words.
    pub title: String,
    /// The product of the lab, in one sentence.
    pub summary: String,
    /// The files that a student may change, relative to the lab's folder.
    pub student_files: Vec<String>,
    /// The worlds that the binary runs in.
    pub worlds: Vec<String>,
    /// The experiment whose run is the handout's picture, `run.svg`.
    pub picture: Option<String>,
    /// How many seconds a test may wait for a real socket or program before it fails by itself.
    #[serde(default)]
    pub longest_wait: u32,
    /// The stand-in for each later part until its turn comes, as the handout gives it to students: a task, and Rust. `class` uses it too.
    #[serde(default)]
    pub until: BTreeMap<String, String>,
    /// The parts, in the order in which they are done.
    #[serde(rename = "part")]
    pub parts: Vec<Part>,
}

/// A part of a lab: some hours of work, ended by its tests.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    /// A small letter, which the names of its tests carry.
    pub id: String,
    /// The title in words.
    pub title: String,
    /// How long it takes.
    pub hours: f64,
    /// The files that the part is written in.
    pub files: Vec<String>,
    /// Its graded tests.
    #[serde(rename = "test", default)]
    pub tests: Vec<Test>,
}

/// A graded test.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(dead_code, reason = "only instructors' commands read some of it")]
pub struct Test {
    /// The name of the test function.
    pub name: String,
    /// The file it stands in, without `tests/` and `.rs`.
    pub file: String,
    /// Its points.
    pub points: u32,
    /// The claim that a pass proves.
    pub proves: String,
    /// Its result in a fresh starter.
    pub starter: Light,
    /// The task that it is about, `Part A: answer a Prepare`: where to look when it fails. A test of the whole has none.
    #[serde(default)]
    pub task: Option<String>,
    /// An earlier part that is enough to pass it; without one, it needs its own.
    #[serde(default)]
    pub with: Option<String>,
}

/// The result of a test in a fresh starter.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum Light {
    /// It fails until its part is written.
    Red,
    /// It passes in the first minute.
    Green,
}

impl Part {
    /// The points of the part.
    pub fn points(&self) -> u32 {
        self.tests.iter().map(|test| test.points).sum()
    }

    /// `Part B`.
    pub fn name(&self) -> String {
        format!("Part {}", self.id.to_uppercase())
    }
}

/// A folder of the workspace that is named as a lab is: `07-paxos`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Folder {
    /// 7.
    pub number: u32,
    /// `paxos`.
    pub topic: String,
    /// `07-paxos`.
    pub name: String,
    /// Its path.
    pub path: PathBuf,
}

impl Folder {
    /// Reads the name of a folder; `None` when it is not a lab's.
    pub fn read(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        let (digits, topic) = name.split_once('-')?;
        let lawful = digits.len() == 2
            && digits.bytes().all(|b| b.is_ascii_digit())
            && topic.starts_with(|c: char| c.is_ascii_lowercase())
            && topic.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
        lawful.then(|| Folder {
            number: digits.parse().expect("two digits are a number"),
            topic: topic.to_owned(),
            name: name.to_owned(),
            path: path.to_owned(),
        })
    }

    /// The package, `lab-paxos`.
    pub fn package(&self) -> String {
        format!("lab-{}", self.topic)
    }
}

/// A lab: its folder and its sheet.
#[derive(Clone, Debug)]
pub struct Lab {
    /// The folder.
    pub folder: Folder,
    /// The sheet.
    pub sheet: Sheet,
}

impl Lab {
    /// The experiment file of a run: the one requested, else the lab's `experiments/default.toml`, when there is one.
    pub fn experiment(&self, asked: Option<&Path>) -> Option<PathBuf> {
        let default = self.folder.path.join("experiments/default.toml");
        asked.map(Path::to_owned).or_else(|| default.is_file().then_some(default))
    }

    /// Reads the lab of a folder.
    pub fn load(folder: Folder) -> Result<Self> {
        let path = folder.path.join("lab.toml");
        let text = text::read(&path).with_context(|| {
            format!(
                "{}/lab.toml cannot be read; expected the lab's sheet, see course/README.md, \"lab.toml\"",
                folder.name
            )
        })?;
        let sheet = parse(&text).with_context(|| format!("{}/lab.toml", folder.name))?;
        Ok(Lab { folder, sheet })
    }

    /// The package, `lab-paxos`.
    pub fn package(&self) -> String {
        self.folder.package()
    }

    /// How commands name it: `07`.
    pub fn short(&self) -> String {
        format!("{:02}", self.folder.number)
    }

    /// The head of its pages: `Lab 07: Single-decree Paxos`.
    pub fn title(&self) -> String {
        format!("Lab {}: {}", self.short(), self.sheet.title)
    }

    /// The path of one of its files from the workspace's root: `07-paxos/src/acceptor.rs`.
    pub fn file(&self, file: &str) -> String {
        format!("{}/{file}", self.folder.name)
    }

    /// The same for the file of a test.
    pub fn file_of(&self, test: &Test) -> String {
        self.file(&format!("tests/{}.rs", test.file))
    }

    /// The same for the files that a student may change.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub fn student_paths(&self) -> impl Iterator<Item = String> {
        self.sheet.student_files.iter().map(|file| self.file(file))
    }

    /// The text of one of its files, when it can be read.
    pub fn read(&self, file: &str) -> Option<String> {
        fs::read_to_string(self.folder.path.join(file)).ok()
    }

    /// All graded tests, in order.
    pub fn graded(&self) -> impl Iterator<Item = &Test> {
        self.sheet.parts.iter().flat_map(|part| &part.tests)
    }

    /// All graded tests with their parts, in order.
    pub fn tests(&self) -> impl Iterator<Item = (&Part, &Test)> {
        self.sheet.parts.iter().flat_map(|part| part.tests.iter().map(move |test| (part, test)))
    }

    /// The files of its graded tests, without `tests/` and `.rs`.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub fn test_files(&self) -> BTreeSet<&str> {
        self.graded().map(|test| test.file.as_str()).collect()
    }

    /// The graded test of this name, or an error that names the nearest.
    pub fn test(&self, name: &str) -> Result<&Test> {
        let known = || self.graded().map(|test| test.name.as_str());
        self.graded().find(|test| test.name == name).ok_or_else(|| {
            anyhow!(
                "read the test `{name}`, expected one of lab {}{}\n{}",
                self.short(),
                nearest::hint(name, known()),
                known().map(|name| format!("  {name}")).collect::<Vec<_>>().join("\n")
            )
        })
    }

    /// The part of this letter, or an error that lists the parts.
    pub fn part(&self, id: &str) -> Result<&Part> {
        self.sheet.parts.iter().find(|part| part.id.eq_ignore_ascii_case(id)).ok_or_else(|| {
            anyhow!(
                "read --part {id}, expected one of: {}",
                self.sheet.parts.iter().map(|part| part.id.as_str()).collect::<Vec<_>>().join(", ")
            )
        })
    }

    /// How long the whole lab takes.
    pub fn hours(&self) -> f64 {
        self.sheet.parts.iter().map(|part| part.hours).sum()
    }

    /// The points of the whole lab.
    pub fn points(&self) -> u32 {
        self.sheet.parts.iter().map(Part::points).sum()
    }
}

/// Reads the text of a `lab.toml` or a `hints.toml`.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T> {
    // The message of the toml crate shows the line, the text found and the expected form.
    toml::from_str(text).map_err(|error| {
        anyhow!("{}\nnext: correct it (the schema stands in course/README.md)", error.to_string().trim_end())
    })
}

/// The folders of the workspace that are named as labs are, in the order of the ladder.
pub fn folders(workspace: &Workspace) -> Result<Vec<Folder>> {
    let entries = fs::read_dir(&workspace.root)
        .and_then(Iterator::collect::<Result<Vec<_>, _>>)
        .with_context(|| format!("{} cannot be read", workspace.root.display()))?;
    let paths = entries.iter().map(|entry| entry.path()).filter(|path| path.is_dir());
    let mut found: Vec<Folder> = paths.filter_map(|path| Folder::read(&path)).collect();
    found.sort();
    Ok(found)
}

/// Every lab of the workspace that has a sheet, in the order of the ladder.
pub fn all(workspace: &Workspace) -> Result<Vec<Lab>> {
    folders(workspace)?
        .into_iter()
        .filter(|folder| folder.path.join("lab.toml").exists())
        .map(Lab::load)
        .collect()
}

/// Finds the folder by any of its names: `7`, `07`, `07-paxos`, `07-paxos/`, `paxos` or `lab-paxos`.
pub fn find_folder(workspace: &Workspace, read: &str) -> Result<Folder> {
    let folders = folders(workspace)?;
    let wanted = read.trim_end_matches('/').trim_start_matches("./").to_lowercase();
    let topic = wanted.strip_prefix("lab-").unwrap_or(&wanted);
    let number = wanted.parse::<u32>().ok();
    let fits = |folder: &Folder| {
        folder.name == wanted || folder.topic == topic || number.is_some_and(|number| number == folder.number)
    };
    if let Some(folder) = folders.iter().find(|folder| fits(folder)) {
        return Ok(folder.clone());
    }
    if folders.is_empty() {
        bail!("read the lab `{read}`, but {} has no labs (folders like 07-paxos)", workspace.root.display());
    }
    let names = folders.iter().flat_map(|folder| [folder.topic.as_str(), folder.name.as_str()]);
    bail!(
        "read the lab `{read}`, expected one of: {}{}\nnext: cargo course labs",
        folders.iter().map(|folder| folder.name.as_str()).collect::<Vec<_>>().join(", "),
        nearest::hint(&wanted, names)
    )
}

/// Finds the lab by any of its names.
pub fn find(workspace: &Workspace, read: &str) -> Result<Lab> {
    Lab::load(find_folder(workspace, read)?)
}

/// The requested labs and those they import, in the order of the ladder.
pub fn with_imports(workspace: &Workspace, asked: &[Folder]) -> Result<Vec<Folder>> {
    let folders = folders(workspace)?;
    let mut wanted: BTreeSet<Folder> = BTreeSet::new();
    let mut open: Vec<Folder> = asked.to_vec();
    while let Some(folder) = open.pop() {
        if !wanted.insert(folder.clone()) {
            continue;
        }
        let text = files::read(&folder.path.join("Cargo.toml"))?;
        let manifest =
            text.parse().with_context(|| format!("{}/Cargo.toml is not valid TOML", folder.name))?;
        let asked_for = dependencies(&manifest);
        open.extend(folders.iter().filter(|other| asked_for.contains(&other.package())).cloned());
    }
    Ok(wanted.into_iter().collect())
}

/// The dependencies of a manifest, of every kind and for every platform.
pub fn dependencies(manifest: &Table) -> BTreeSet<String> {
    let platforms = manifest.get("target").and_then(Value::as_table).into_iter().flat_map(Table::values);
    let tables = platforms.filter_map(Value::as_table).chain([manifest]);
    let kinds = tables.flat_map(|table| {
        ["dependencies", "dev-dependencies", "build-dependencies"].map(|kind| table.get(kind))
    });
    let all = kinds.flatten().filter_map(Value::as_table).flatten();
    all.map(|(key, value)| value.get("package").and_then(Value::as_str).unwrap_or(key).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHEET: &str = r#"
number = 7
topic = "paxos"
title = "Single-decree Paxos"
summary = "One value is chosen."
student_files = ["src/acceptor.rs"]
worlds = ["sim"]

[[part]]
id = "a"
title = "The acceptor"
hours = 2
files = ["src/acceptor.rs"]

[[part.test]]
name = "part_a_promises"
file = "part_a_acceptor"
points = 2
proves = "An acceptor promises."
starter = "red"

[[part.test]]
name = "part_a_starts"
file = "part_a_acceptor"
points = 1
proves = "It starts."
starter = "green"
"#;

    #[test]
    fn a_sheet_is_read() {
        let sheet = parse::<Sheet>(SHEET).unwrap();
        assert_eq!(sheet.parts[0].points(), 3);
        assert_eq!(sheet.parts[0].tests[1].starter, Light::Green);
    }

    #[test]
    fn an_unknown_key_is_named_with_its_line() {
        let error = parse::<Sheet>(&SHEET.replace("points = 1", "pionts = 1")).unwrap_err().to_string();
        assert!(error.contains("unknown field `pionts`"), "{error}");
        assert!(error.contains("line 25"), "{error}");
        assert!(error.contains("`points`"), "{error}");
    }

    #[test]
    fn a_missing_key_and_a_wrong_light_are_named() {
        let error = parse::<Sheet>(&SHEET.replace("title = \"The acceptor\"\n", "")).unwrap_err().to_string();
        assert!(error.contains("missing field `title`"), "{error}");
        let error = parse::<Sheet>(&SHEET.replace("\"green\"", "\"amber\"")).unwrap_err().to_string();
        assert!(error.contains("unknown variant `amber`, expected `red` or `green`"), "{error}");
    }

    #[test]
    fn a_labs_folder_is_two_digits_and_a_topic() {
        assert_eq!(
            Folder::read(Path::new("/x/07-paxos")).map(|f| (f.number, f.topic)),
            Some((7, "paxos".into()))
        );
        for name in ["course", "7-paxos", "07-", "07_paxos", "07-Paxos", "0a-paxos", "+7-paxos"] {
            assert_eq!(Folder::read(Path::new(name)), None, "{name}");
        }
    }

    #[test]
    fn dependencies_of_all_kinds_by_the_packages_names() {
        let manifest = toml::from_str(
            "[dependencies]\na = \"1\"\nb.workspace = true\n[dev-dependencies]\nc = { package = \"d\", path = \"d\" }\n\
             [target.'cfg(unix)'.dependencies]\ne = \"1\"\n",
        )
        .unwrap();
        assert_eq!(dependencies(&manifest).into_iter().collect::<Vec<_>>(), ["a", "b", "d", "e"]);
    }
}
