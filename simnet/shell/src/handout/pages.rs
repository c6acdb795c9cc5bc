//! The list of a handout's pages.
//!
//! **Invariant:** the README's table is the only such list. Rust code reads it with this module, and scripts with
//! `mininet/handout.py`.

use simnet_core::text::{self, TextError};
use std::path::Path;

/// One page of a handout.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Page {
    /// The path of the file, relative to the lab's directory, such as `handout/part-a.md`.
    pub name: String,
    /// The Markdown text, with `\n` as its line ending.
    pub text: String,
}

/// Reads the pages of the handout in the directory `lab`, in the order of [`page_names`].
///
/// # Errors
/// Fails if `README.md` or a page that it lists cannot be read.
pub fn read_pages(lab: impl AsRef<Path>) -> Result<Vec<Page>, TextError> {
    let lab = lab.as_ref();
    let readme = text::read(lab.join("README.md"))?;

    let mut pages = Vec::new();
    for name in page_names(&readme) {
        let text = text::read(lab.join(&name))?;
        pages.push(Page { name, text });
    }
    Ok(pages)
}

/// Returns the paths of a handout's pages in reading order, given the text of its `README.md`.
///
/// The first page is `README.md`. The others are the Markdown files that the first column of the table under
/// the heading `## Pages` links to. Without that table, the handout has one page. `APPENDIX.md` is never a
/// page, and no page is returned twice.
pub fn page_names(readme: &str) -> Vec<String> {
    let mut names = vec!["README.md".to_string()];
    let mut is_in_code = false;
    let mut is_in_section = false;
    for line in readme.lines().map(str::trim_end) {
        if line.starts_with("```") {
            is_in_code = !is_in_code;
        }
        if is_in_code {
            continue;
        }

        if line.starts_with('#') {
            is_in_section = line == "## Pages";
        } else if is_in_section
            && let Some(name) = linked_page(line)
            && name != "APPENDIX.md"
            && !names.iter().any(|listed| listed == name)
        {
            names.push(name.to_string());
        }
    }
    names
}

/// Returns the local Markdown file that the first cell of a table row links to.
fn linked_page(row: &str) -> Option<&str> {
    let cell = row.strip_prefix('|')?.split('|').next()?;
    let (_, target) = cell.split_once("](")?;
    let file = target.split([')', '#']).next()?.trim_start_matches("./");
    let is_page = file.ends_with(".md") && !file.contains(':') && !file.starts_with("../");
    is_page.then_some(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn only_the_first_column_under_the_heading_lists_pages() {
        let readme = "# Lab\n\n| [Before](before.md) |\n\n```\n## Pages\n| [Code](code.md) |\n```\n\n\
            ## Pages\n\n| page | topic |\n|---|---|\n\
            | [Part B](part-b.md) | see [this](second-column.md) |\n\
            | [Part A](./part-a.md#top) | |\n\
            | [Again](part-b.md) | |\n\
            | [Appendix](APPENDIX.md) | |\n\
            | [Paper](https://example.org/paper.md) | |\n\
            | [Another lab](../00-sockets/README.md) | |\n\
            | | [total](total.md) |\n\n\
            [Prose](prose.md)\n\n## Outcomes\n\n| [After](after.md) |\n";
        assert_eq!(page_names(readme), ["README.md", "part-b.md", "part-a.md"]);
        assert_eq!(page_names("# Lab\n\n| [A](a.md) |\n"), ["README.md"]);
    }

    #[test]
    fn a_missing_page_is_an_error_that_names_it() {
        let lab = tempfile::tempdir().unwrap();
        fs::write(lab.path().join("README.md"), "\u{feff}## Pages\r\n\r\n| [A](part-a.md) |\r\n").unwrap();
        let error = read_pages(lab.path()).unwrap_err();
        assert_eq!(error.path, lab.path().join("part-a.md"));

        fs::write(lab.path().join("part-a.md"), "# Part A\r\n").unwrap();
        assert_eq!(read_pages(lab.path()).unwrap()[1].text, "# Part A\n");
    }
}
