//! Adds the course's new settings to a student's own, where a merge of lines would report a conflict.
//!
//! If both have set the same key, the student's value stays.

use crate::tree::File;
use serde_json::{Map, Value};
use toml_edit::{DocumentMut, Item, TableLike};

/// The settings of VS Code, which may have comments.
const EDITOR_SETTINGS: &str = ".vscode/settings.json";

/// The file that lists what ripgrep and the editors that use it do not search.
pub const SEARCH_IGNORE_FILE: &str = ".ignore";

/// Returns the student's `own` file with the settings that are in `new`, but not in the handed-out `base`. Returns
/// `None` unless `path` holds an editor's settings.
pub fn merge_editor_file(path: &str, base: Option<&File>, own: &File, new: &File) -> Option<File> {
    let base = base.and_then(File::text).unwrap_or_default();
    match path {
        EDITOR_SETTINGS => with_new_keys(base, own.text()?, new.text()?).map(File::from),
        SEARCH_IGNORE_FILE => Some(with_new_lines(base, own.text()?, new.text()?).into()),
        _ => None,
    }
}

fn with_new_lines(base: &str, own: &str, new: &str) -> String {
    let mut text = String::new();
    for line in new.lines() {
        if !base.lines().chain(own.lines()).any(|known| known == line) {
            text.push_str(&format!("{line}\n"));
        }
    }
    // A later pattern overrides an earlier one.
    text + own
}

fn with_new_keys(base: &str, own: &str, new: &str) -> Option<String> {
    let mut entries = Vec::new();
    for (key, value) in serde_json::from_str::<Map<String, Value>>(new).ok()? {
        let key = Value::from(key).to_string();
        if !base.contains(&key) && !own.contains(&key) {
            entries.push(format!("\n  {key}: {value}"));
        }
    }

    let body = skip_comments(own.trim_start_matches('\u{feff}'))?.strip_prefix('{')?;
    let opening = own.strip_suffix(body)?;
    let separator = if entries.is_empty() || skip_comments(body)?.starts_with('}') { "" } else { "," };
    Some(format!("{opening}{}{separator}{body}", entries.join(",")))
}

/// Skips the whitespace and the comments at the start of `text`. Returns `None` if a comment does not end.
fn skip_comments(mut text: &str) -> Option<&str> {
    loop {
        text = text.trim_start();
        let end = match text.get(..2) {
            Some("//") => "\n",
            Some("/*") => "*/",
            _ => return Some(text),
        };
        (_, text) = text[2..].split_once(end)?;
    }
}

/// Returns `manifest` with the keys that the course has added to the packages' profiles between `base` and `new`.
/// Returns `None` if one of them has no such profiles.
pub fn with_new_profile_keys(manifest: &File, base: &File, new: &File) -> Option<File> {
    let mut manifest: DocumentMut = manifest.text()?.parse().ok()?;
    let mut base: DocumentMut = base.text()?.parse().ok()?;
    let mut new: DocumentMut = new.text()?.parse().ok()?;
    let base_profiles = package_profiles(&mut base)?;
    let new_profiles = package_profiles(&mut new)?;

    for (package, profile) in package_profiles(&mut manifest)?.iter_mut() {
        let Some(base_profile) = base_profiles.get(&package) else { continue };
        let Some(new_profile) = new_profiles.get(&package).and_then(Item::as_table_like) else { continue };
        let profile = profile.as_table_like_mut()?;
        for (key, value) in new_profile.iter() {
            if base_profile.get(key).is_none() && !profile.contains_key(key) {
                profile.insert(key, value.clone());
                profile.fmt();
            }
        }
    }
    Some(manifest.to_string().into())
}

fn package_profiles(manifest: &mut DocumentMut) -> Option<&mut dyn TableLike> {
    manifest.get_mut("profile")?.get_mut("dev")?.get_mut("package")?.as_table_like_mut()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_join_any_layout() {
        let base = r#"{"deleted": 1}"#;
        let new = r#"{"deleted": 1, "added": 2}"#;

        for (own, expected) in [
            ("{}", "{\n  \"added\": 2}"),
            ("{\"added\": 3}", "{\"added\": 3}"),
            ("// {\n/* { */ {\"mine\": 4,}", "// {\n/* { */ {\n  \"added\": 2,\"mine\": 4,}"),
        ] {
            assert_eq!(with_new_keys(base, own, new).as_deref(), Some(expected));
        }
        assert_eq!(with_new_keys(base, "/* {", new), None);
    }
}
