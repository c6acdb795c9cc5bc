//! The slice of the workspace that some labs need: these labs, their imports, and the files at the root.

use crate::lab::{self, Folder};
use crate::teach::manifest;
use crate::teach::tree::{self, Tree};
use crate::workspace::{Workspace, files};
use anyhow::Result;

/// The files at the root that every copy has, as far as they exist.
const AT_THE_ROOT: [&str; 8] = [
    ".cargo/config.toml",
    ".gitignore",
    "Cargo.lock",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "clippy.toml",
    "rustfmt.toml",
    "rust-toolchain.toml",
];

/// The mark of those lines of cargo's settings that no copy has: a copy is built as students' code is.
const ONLY_HERE: &str = "# Only here.";

/// The files of `simnet`, of these labs and their imports, of the `tool` if wanted, and of the root, with a manifest that names no others.
pub fn read(workspace: &Workspace, labs: &[Folder], tool: bool) -> Result<Tree> {
    let mut folders = vec!["simnet".to_owned()];
    folders.extend(lab::with_imports(workspace, labs)?.into_iter().map(|folder| folder.name));
    folders.extend(tool.then(|| "course".to_owned()));
    let mut tree = Tree::new();
    for folder in &folders {
        tree.extend(tree::read_folder(&workspace.root, folder)?);
    }
    for name in AT_THE_ROOT {
        let path = workspace.root.join(name);
        if path.is_file() {
            tree.insert(name.to_owned(), tree::read_file(&path)?);
        }
    }
    let text = files::read(&workspace.root.join("Cargo.toml"))?;
    tree.insert("Cargo.toml".to_owned(), manifest::with_members(&text, &folders)?.into());
    for name in ["Cargo.toml", ".cargo/config.toml"] {
        let Ok(text) = tree::text(&tree, name) else { continue };
        let kept: String = text.split_inclusive('\n').filter(|line| !line.contains(ONLY_HERE)).collect();
        tree.insert(name.to_owned(), kept.into());
    }
    Ok(tree)
}
