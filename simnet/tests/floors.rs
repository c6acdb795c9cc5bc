//! The floors of the sources: a folder imports only from those below it, in the order of the table in the docs of `src/lib.rs`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The rows of the table of folders in a file's docs, from the top floor down.
fn floors(docs: &str) -> Vec<&str> {
    let rows = docs.lines().filter_map(|line| line.strip_prefix("//! | `"));
    rows.filter_map(|row| row.split_once("/` |")).map(|(folder, _)| folder).collect()
}

/// The module that each name is re-exported from: `hub` from `network`, `Delay` from `delay`.
fn origins(code: &str) -> BTreeMap<&str, &str> {
    let mut origins = BTreeMap::new();
    for (module, names) in code.split(';').filter_map(|item| item.split_once("use ")?.1.split_once("::")) {
        let names = names.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        origins.extend(names.filter(|name| !name.is_empty() && *name != module).map(|name| (name, module)));
    }
    origins
}

/// A file without comments and tests, which may use everything.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).expect("a source file");
    let code = text.split("#[cfg(test)]\nmod").next().unwrap_or_default();
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a folder of the sources") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// The imports of a folder in `of` from a higher one, where the paths of all begin with `root`. Its file `top` re-exports names, and `floors` lists its folders.
fn upward_imports(of: &str, top: &str, floors: &[&str], root: &str) -> Vec<String> {
    let of = Path::new(env!("CARGO_MANIFEST_DIR")).join(of);
    let reexports = code(&of.join(top));
    let origins = origins(&reexports);
    assert!(floors.len() > 1, "the table lists {floors:?}");
    let height = |name: &str| floors.iter().rev().position(|floor| *floor == name);
    let mut upward = Vec::new();
    for floor in floors {
        let mut files = Vec::new();
        sources(&of.join(floor), &mut files);
        assert!(!files.is_empty(), "{floor} has no file");
        for file in files {
            for line in code(&file).lines() {
                for path in line.split(root).skip(1) {
                    let end = path.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
                    let mut name = &path[..end.unwrap_or(path.len())];
                    while height(name).is_none()
                        && let Some(origin) = origins.get(name)
                    {
                        name = origin;
                    }
                    if height(name) > height(floor) {
                        upward.push(format!("{}: {}", file.display(), line.trim()));
                    }
                }
            }
        }
    }
    upward
}

#[test]
fn a_folder_imports_only_from_those_below_it() {
    let local = floors(include_str!("../shell/src/local/mod.rs"));
    let mut upward = upward_imports("shell/src/local", "mod.rs", &local, "crate::local::");
    // Cargo keeps the core from importing the shell.
    for of in ["core/src/", "shell/src/"] {
        let all = floors(include_str!("../src/lib.rs"));
        let own: Vec<&str> = all.iter().filter_map(|folder| folder.strip_prefix(of)).collect();
        upward.extend(upward_imports(of, "lib.rs", &own, "crate::"));
    }
    assert!(upward.is_empty(), "imports of a higher folder:\n{}", upward.join("\n"));
}
