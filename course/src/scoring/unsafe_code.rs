//! Rejects a student's unsafe code in a lab whose compiler settings allow it, because its generated code is unsafe.

use crate::syntax::exact;
use crate::workspace::given;
use anyhow::Result;
use course_run::lab::Lab;
use course_run::workspace::{Workspace, files};
use std::path::Path;

/// The words that start unsafe code. `global_asm!` needs no `unsafe` keyword.
const UNSAFE_WORDS: [&str; 2] = ["unsafe", "global_asm"];

/// Returns the 1-based line of the first of the [`UNSAFE_WORDS`]. Comments, strings and longer names do not count, unless the
/// file cannot be split into tokens.
pub fn first_line(text: &str) -> Option<usize> {
    let first_mention =
        text.lines().position(|line| UNSAFE_WORDS.iter().any(|word| line.contains(word)))? + 1;
    let Some(tokens) = exact::tokens(text) else { return Some(first_mention) };
    tokens
        .iter()
        .find(|token| UNSAFE_WORDS.contains(&token.text.trim_start_matches("r#")))
        .map(|token| token.line)
}

/// Returns the `file:line` of the first unsafe code in a student's workspace that the compiler would accept.
pub fn find(workspace: &Workspace, lab: &Lab) -> Option<String> {
    // The primer is not graded.
    if lab.is_primer() {
        return None;
    }
    // Cargo reports an invalid manifest, and the compiler reports a file with invalid tokens.
    if is_forbidden(workspace, lab).ok()? {
        return None;
    }
    for (file, text) in given::own_sources(workspace, lab) {
        if let Some(line) = first_line(&text)
            && exact::tokens(&text).is_some()
            && !lab.is_in_practical(&file)
        {
            return Some(format!("{}:{line}", lab.file(&file)));
        }
    }
    None
}

/// Returns whether the lints in the lab's manifest forbid unsafe code.
pub fn is_forbidden(workspace: &Workspace, lab: &Lab) -> Result<bool> {
    let lab = read_manifest(&lab.folder.path)?;
    let root = read_manifest(&workspace.root)?;
    Ok(unsafe_code_level(&lab, &root) == Some("forbid"))
}

fn read_manifest(dir: &Path) -> Result<toml::Value> {
    let text = files::read(&dir.join("Cargo.toml"))?;
    Ok(toml::Value::Table(text.parse()?))
}

/// Returns the level of the lint `unsafe_code` in the manifest `lab`, which may inherit it from `root`.
fn unsafe_code_level<'a>(lab: &'a toml::Value, root: &'a toml::Value) -> Option<&'a str> {
    let mut lints = lab.get("lints")?;
    if lints.get("workspace").is_some() {
        lints = root.get("workspace")?.get("lints")?;
    }
    lints.get("rust")?.get("unsafe_code")?.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_keyword_counts() {
        let safe = "/// Not unsafe.\nfn is_unsafe() { f(\"unsafe\") } // unsafe\n";
        assert_eq!(first_line(safe), None);
        assert_eq!(first_line(&format!("{safe}pub/**/unsafe fn g() {{}}")), Some(3));
        assert_eq!(first_line("#[allow(unsafe_code)]\nmod a { std::arch::r#global_asm!(\"\"); }"), Some(2));
        assert_eq!(first_line("#!x /*\nunsafe fn g() {} // */"), Some(2));
    }
}
