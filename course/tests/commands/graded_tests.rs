//! Checks the source of the real labs' graded tests.

use std::fs;
use std::path::{Path, PathBuf};

/// A lab with a higher number is an instructor's own, and may use any assertion.
const LAST_LAB: u32 = 18;

fn entries_starting_with(directory: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(Result::unwrap);
    entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix))
        .map(|entry| entry.path())
        .collect()
}

/// `assert_eq!` calls its values `left` and `right`, so a student cannot tell which one is theirs.
#[test]
fn graded_comparisons_label_their_values() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut files = Vec::new();
    for number in 0..=LAST_LAB {
        for lab in entries_starting_with(&root, &format!("{number:02}-")) {
            files.extend(entries_starting_with(&lab.join("tests"), "part_"));
        }
    }
    files.retain(|file| file.extension().is_some_and(|extension| extension == "rs"));
    assert!(!files.is_empty(), "no graded tests in {}", root.display());

    for file in files {
        let source = fs::read_to_string(&file).unwrap();
        for bare in ["assert_eq!", "assert_ne!"] {
            assert!(
                !source.contains(bare),
                "{} uses `{bare}`; next: use `simnet::rule::expect`",
                file.display()
            );
        }
    }
}
