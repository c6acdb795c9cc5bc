//! Enforces the layout of the framework's and the tool's sources. An import names the directory that defines its item,
//! and a directory imports only from the layers below it. Tables in the documentation define the layers.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// A path from the root of a crate, without `crate`.
type ItemPath = Vec<String>;

/// The code of each module of a crate.
struct Crate(BTreeMap<ItemPath, String>);

impl Crate {
    /// Reads the crate whose sources are in `dir`, which is relative to `simnet/`.
    fn read(dir: &str) -> Self {
        let mut modules = Crate(BTreeMap::new());
        modules.add(&Path::new(env!("CARGO_MANIFEST_DIR")).join(dir), &[]);
        modules
    }

    fn add(&mut self, dir: &Path, parent: &[String]) {
        for entry in fs::read_dir(dir).expect("the source directory should be readable") {
            let path = entry.expect("the directory entry should be readable").path();
            let stem = path.file_stem().unwrap_or_default().display().to_string();
            let mut module = parent.to_vec();
            match stem.as_str() {
                // Unit tests may refer to any layer.
                "tests" => continue,
                "lib" | "mod" => {}
                _ => module.push(stem),
            }
            if path.is_dir() {
                self.add(&path, &module);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).expect("the source file should be readable");
                self.0.insert(
                    module,
                    text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_string(),
                );
            }
        }
    }

    /// Returns each module with each path within the crate that it imports or mentions.
    fn references(&self) -> Vec<(&ItemPath, ItemPath)> {
        let mut references = Vec::new();
        for (module, code) in &self.0 {
            // Without indentation, the `use` items in functions count too. So do those in inline modules, whose `super`
            // is mistaken for the parent of the file; write `crate::` there if this test complains.
            let code = code
                .replace("    use crate::", "\nuse crate::")
                .replace("    use super::{", "\nuse super::{");
            for path in imports(&code).into_iter().chain(inline_paths(&code)) {
                let supers = path.iter().take_while(|segment| *segment == "super").count();
                if path[0] == "crate" {
                    references.push((module, path[1..].to_vec()));
                } else if supers > 0 {
                    let parent = &module[..module.len().saturating_sub(supers)];
                    references.push((module, [parent, &path[supers..]].concat()));
                }
            }
        }
        references
    }

    /// Returns whether the last module in `path` only forwards the item from somewhere other than its own private files.
    fn is_forwarded(&self, path: &[String]) -> bool {
        let length = (1..=path.len()).take_while(|length| self.0.contains_key(&path[..*length])).count();
        let (module, [item, ..]) = path.split_at(length) else { return false };
        let code = &self.0[module];
        let sources: Vec<ItemPath> =
            imports(code).into_iter().filter(|source| source.last() == Some(item)).collect();
        // With several sources, the module chooses one by a `cfg` attribute.
        let [source] = &sources[..] else { return false };

        let source = source.strip_prefix(&["self".to_string()]).unwrap_or(source);
        let is_own_file = source.len() == 2 && code.contains(&format!("\nmod {};", source[0]));
        !is_own_file || self.0.contains_key(&[module, source].concat())
    }

    /// Returns the imports between the subdirectories of `base` that go up in `layers`, which has the top layer first.
    fn upward_imports(&self, base: &[&str], layers: &[&str]) -> Vec<String> {
        assert!(layers.len() > 1, "the layer table of {base:?} should have several rows, got {layers:?}");
        let base: ItemPath = base.iter().map(ToString::to_string).collect();
        let depth = |path: &[String]| {
            let directory = path.strip_prefix(&base[..])?.first()?;
            layers.iter().position(|layer| layer == directory)
        };
        for (index, layer) in layers.iter().enumerate() {
            assert!(
                self.0.keys().any(|module| depth(module) == Some(index)),
                "the layer {layer} has no source files"
            );
        }

        let mut upward = Vec::new();
        for (module, path) in self.references() {
            if let (Some(from), Some(to)) = (depth(module), depth(&path))
                && to < from
            {
                upward.push(describe(module, &path));
            }
        }
        upward
    }

    /// Returns the modules' uses of anything in the crate other than `layers`, such as an item of the root or a glob.
    fn imports_outside(&self, layers: &[&str]) -> Vec<String> {
        let mut outside = Vec::new();
        for (module, path) in self.references() {
            // `inline_paths` cuts a path at a brace, which leaves an empty segment.
            let Some(first) = path.first() else { continue };
            if !module.is_empty() && !first.is_empty() && !layers.contains(&first.as_str()) {
                outside.push(describe(module, &path));
            }
        }
        outside
    }
}

fn describe(module: &[String], path: &[String]) -> String {
    format!("{} imports crate::{}", module.join("/"), path.join("::"))
}

/// Returns the paths of a file's top-level `use` items, with their braces expanded.
fn imports(code: &str) -> Vec<ItemPath> {
    let mut paths = Vec::new();
    for keyword in ["\nuse ", "\npub use ", "\npub(crate) use ", "\npub(super) use "] {
        for (tree, _) in code.split(keyword).skip(1).filter_map(|rest| rest.split_once(';')) {
            let mut prefixes = vec![String::new()];
            for piece in tree.split_inclusive(['{', ',', '}']) {
                let name = piece.trim_end_matches(['{', ',', '}']).trim();
                if piece.ends_with('{') {
                    prefixes.push(name.to_string());
                } else if !name.is_empty() {
                    paths.push(segments((prefixes.concat() + name).trim_end_matches("::self")));
                }
                if piece.ends_with('}') {
                    prefixes.pop();
                }
            }
        }
    }
    paths
}

/// Returns the paths that start with `crate::` or `super::`, outside comments, strings and top-level `use` items.
fn inline_paths(code: &str) -> Vec<ItemPath> {
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//") && !line.starts_with("use "));
    let pieces = lines.flat_map(|line| line.split('"').step_by(2));
    let words = pieces.flat_map(|piece| piece.split(|c: char| !c.is_alphanumeric() && !"_:$".contains(c)));
    words.filter(|word| word.starts_with("crate::") || word.starts_with("super::")).map(segments).collect()
}

fn segments(path: &str) -> ItemPath {
    path.split("::").map(String::from).collect()
}

/// Extracts the directories under `prefix` from the layer table in a file's documentation, top layer first.
fn layers<'a>(docs: &'a str, prefix: &str) -> Vec<&'a str> {
    let rows = docs.lines().filter_map(|line| line.strip_prefix("//! | `")?.strip_prefix(prefix));
    rows.filter_map(|row| row.split_once("/` |")).map(|(dir, _)| dir).collect()
}

/// Returns the text of `ARCHITECTURE.md` under the heading for the directory `dir`.
fn architecture_of(dir: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../ARCHITECTURE.md");
    let page = fs::read_to_string(path).expect("ARCHITECTURE.md should be readable");
    let section = page.split("\n### ").find(|section| section.starts_with(&format!("`{dir}`")));
    section.unwrap_or_else(|| panic!("ARCHITECTURE.md should have a section on {dir}")).to_string()
}

/// Extracts the modules from the table of the tool's layers in `section`, top layer first.
fn tool_layers(section: &str) -> Vec<&str> {
    let table = section.lines().skip_while(|line| !line.starts_with("| Layer |"));
    let rows = table.take_while(|line| line.starts_with('|'));
    rows.filter_map(|row| row.strip_prefix("| `")?.split(['/', '.']).next()).collect()
}

#[test]
fn layers_import_only_from_lower_layers() {
    let mut upward = Vec::new();
    // Cargo already prevents the core crate from importing the shell crate.
    for dir in ["core/src/", "shell/src/"] {
        upward.extend(Crate::read(dir).upward_imports(&[], &layers(include_str!("../src/lib.rs"), dir)));
    }
    for (dir, base) in [("shell/src", "local"), ("shell/src", "lab"), ("../course/src", "teach::grade")] {
        let sources = Crate::read(dir);
        let layers = layers(&sources.0[&segments(base)], "");
        upward.extend(sources.upward_imports(&Vec::from_iter(base.split("::")), &layers));
    }
    assert!(upward.is_empty(), "imports from a higher layer:\n{}", upward.join("\n"));
}

/// `teach` is the top layer, so this also checks that only `lib.rs` names it.
#[test]
fn tool_imports_only_from_lower_layers() {
    let sources = Crate::read("../course/src");
    let section = architecture_of("course/");
    let layers = tool_layers(&section);

    assert_eq!(layers.first(), Some(&"teach"), "a starter has no `teach`, so it must be the top layer");
    for module in sources.0.keys().filter_map(|path| path.first()) {
        let is_listed = module == "main" || layers.contains(&module.as_str());
        assert!(is_listed, "the table of the tool's layers in ARCHITECTURE.md lacks `{module}`");
    }
    let upward = sources.upward_imports(&[], &layers);
    assert!(upward.is_empty(), "imports from a higher layer:\n{}", upward.join("\n"));
    // `lib.rs` is above all layers, and has the functions of `teach`.
    let outside = sources.imports_outside(&layers);
    assert!(
        outside.is_empty(),
        "imports of an item of lib.rs, a glob or a renamed layer:\n{}",
        outside.join("\n")
    );
}

#[test]
fn imports_name_the_directory_of_their_item() {
    let mut forwarded = Vec::new();
    for dir in ["core/src", "shell/src", "simtest/src", "chart/src", "../course/src", "../course/run/src"] {
        let sources = Crate::read(dir);
        for (module, path) in sources.references() {
            if sources.is_forwarded(&path) {
                forwarded.push(format!("{dir}/{}", describe(module, &path)));
            }
        }
    }
    assert!(forwarded.is_empty(), "imports through a re-export:\n{}", forwarded.join("\n"));
}

#[test]
fn both_checks_find_planted_mistakes() {
    let high = "\nmod own;\npub use own::Own;\npub use crate::low::Low;\nuse other::{lab::{self, Lab}};";
    let modules = [("high", high), ("high::own", ""), ("low", "\nuse super::high::{Own, Low};")];
    let sources = Crate(modules.map(|(path, code)| (segments(path), code.to_string())).into());

    let paths = ["high::Own", "high::Low", "high::lab::Lab", "high::own::Own"];
    assert_eq!(paths.map(|path| sources.is_forwarded(&segments(path))), [false, true, true, false]);
    assert_eq!(sources.upward_imports(&[], &["high", "low"]).len(), 2);
}

#[test]
fn upward_imports_are_found_in_functions_too() {
    let forms = [
        "\nuse crate::{high::Item, low};",
        "\nfn f() {\n    use crate::{high, low};\n}",
        "\nfn f() {\n    println!(\"{}\", crate::high::item());\n}",
        "\nfn f() {\n    use super::{high, low};\n}",
        "\nfn f() {\n    super::high::item();\n}",
    ];
    for code in forms {
        let modules = [("high", ""), ("low", code)];
        let sources = Crate(modules.map(|(path, code)| (segments(path), code.to_string())).into());

        assert_eq!(sources.upward_imports(&[], &["high", "low"]).len(), 1, "{code}");
    }
}

#[test]
fn imports_through_the_root_are_found() {
    for code in ["\nuse crate::CONSTANT;", "\nuse super::*;", "\nuse crate::high as other;"] {
        let modules = [("high", ""), ("low", code)];
        let sources = Crate(modules.map(|(path, code)| (segments(path), code.to_string())).into());

        assert_eq!(sources.imports_outside(&["high", "low"]).len(), 1, "{code}");
    }
}
