//! A practical's Cargo package, in the form of a lab.
//!
//! Grading knows a lab as a directory with a `Cargo.toml`, the student's files in `src/`, and the graded tests in
//! `tests/`. A practical's package has the same layout, one level down. So `submit` and `grade` take it as a lab whose
//! directory is, for example, `05-kademlia/libp2p`, and whose student file is `src/node.rs`.

use super::{Folder, Lab, Manifest, Practical};
use std::path::{Path, PathBuf};

impl Lab {
    /// Returns the package of the lab's practical as a lab of its own, or `None` if there is no practical. Its only part
    /// has the tests that grading runs: all but those that need other software and have no points.
    pub fn practical_package(&self) -> Option<Lab> {
        let practical = self.sheet.practical.as_ref()?;
        let directory = format!("{}/", practical.package);
        let mut part = practical.to_part();
        for file in &mut part.files {
            *file = file.trim_prefix(&directory).to_owned();
        }
        part.tests.retain(|test| test.needs.is_empty() || test.points > 0);
        for test in &mut part.tests {
            test.package = None;
        }

        // Cargo reports a manifest that is missing or invalid.
        let manifest = self.read(&format!("{directory}Cargo.toml")).unwrap_or_default();
        let manifest: toml::Table = manifest.parse().unwrap_or_default();
        let package = name_in(&manifest, "package").unwrap_or(&practical.package);
        let library = name_in(&manifest, "lib").unwrap_or(package).replace('-', "_");

        let folder = Folder {
            number: self.folder.number,
            topic: package.to_owned(),
            name: self.file(&practical.package),
            path: self.folder.path.join(&practical.package),
        };
        let sheet = Manifest {
            topic: library,
            student_files: part.files.clone(),
            parts: vec![part],
            practical: None,
            external_limit: None,
            ..self.sheet.clone()
        };
        Some(Lab { folder, sheet })
    }
}

fn name_in<'a>(manifest: &'a toml::Table, table: &str) -> Option<&'a str> {
    manifest.get(table)?.get("name")?.as_str()
}

impl Folder {
    /// Returns whether this is the directory of a [practical's package](Lab::practical_package).
    pub fn is_practical(&self) -> bool {
        self.name.contains('/')
    }

    /// Returns the directory of the lab that this practical belongs to. A lab returns its own.
    pub fn of_lab(&self) -> Folder {
        let depth = self.name.matches('/').count();
        self.path.ancestors().nth(depth).and_then(Folder::read).unwrap_or_else(|| self.clone())
    }

    /// Returns a name for generated files, such as `05-kademlia` or `05-kademlia-practical`.
    pub fn file_stem(&self) -> String {
        match self.name.split_once('/') {
            Some((lab, _)) => format!("{lab}-{}", Practical::ID),
            None => self.name.clone(),
        }
    }

    /// Returns the Cargo workspace that has this package, in the copy of the course at `root`.
    pub fn cargo_workspace(&self, root: &Path) -> PathBuf {
        if self.is_practical() { root.join(&self.name) } else { root.to_owned() }
    }
}
