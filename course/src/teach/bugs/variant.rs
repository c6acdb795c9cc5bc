//! Parses correct variants: patches that give the reference solution another valid design, which the graded
//! tests must accept. Each is a file `variants/<name>.patch`.

use crate::teach::bugs::patch::{self, Header};
use crate::teach::starter::regions::SyntaxError;
use crate::workspace::Files;
use anyhow::Result;
use course_run::lab::Lab;
use course_run::workspace::Workspace;
use std::path::{Path, PathBuf};

/// The directory in a lab that holds its variants.
pub const DIR: &str = "variants";

/// A correct solution that differs from the reference solution.
pub struct Variant {
    /// The identifier, such as `A1`. No other variant or wrong solution of the lab has it.
    pub id: String,
    /// A one-line summary of the design.
    pub title: String,
    /// The files that the diff changes, relative to the workspace.
    pub files: Vec<String>,
    /// The path of the patch file.
    pub path: PathBuf,
}

impl Variant {
    /// Parses the patch at `path`.
    pub fn parse(text: &str, path: &Path) -> Result<Self, SyntaxError> {
        let header = Header::parse(text, &["Variant", "Title", "Right"])?;
        let id = header.required("Variant")?;
        let title = header.required("Title")?;
        header.required("Right")?;
        Ok(Variant { id, title, files: patch::changed_files(text), path: path.to_owned() })
    }

    /// Returns whether the patch changes the practical of `lab`, whose tests must then accept it.
    pub fn is_in_practical(&self, lab: &Lab) -> bool {
        patch::is_in_practical(&self.files, lab)
    }

    /// Returns the files of the reference `solution` of `lab` as the variant has them, with the files that it adds.
    pub fn applied_to(&self, mut solution: Files, lab: &Lab, workspace: &Workspace) -> Result<Files> {
        let patched = patch::patched(&self.path, &self.files, &workspace.root)?;
        for path in &self.files {
            let Some(file) = path.strip_prefix(&lab.file("")) else { continue };
            match patched.get(path.as_str()) {
                Some(text) => solution.insert(file.to_owned(), text.clone().into_bytes()),
                None => solution.remove(file),
            };
        }
        Ok(solution)
    }
}

/// Parses all variants of a lab, and sorts them by identifier.
pub fn all(lab: &Path) -> Result<Vec<Variant>> {
    let mut variants = patch::read_all(&lab.join(DIR), Variant::parse)?;
    variants.sort_by_key(|variant| patch::natural_order(&variant.id));
    Ok(variants)
}
