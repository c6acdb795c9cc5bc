//! Parses and checks the output files of a word count. Provided code.

use anyhow::{Context, Result, bail};
use simnet::text;

/// One line of the result.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Count<'a> {
    pub word: &'a str,
    pub count: u64,
}

/// Parses the lines of the job's output files, and sorts them by word.
pub fn parse(files: &[String]) -> Result<Vec<Count<'_>>> {
    let mut counts = Vec::new();
    for line in files.iter().flat_map(|file| file.lines()) {
        let malformed =
            || format!("the output line `{}` is not a word and a count", text::truncate(line, 80));
        let (word, count) = line.split_once(' ').with_context(malformed)?;
        counts.push(Count { word, count: count.parse().with_context(malformed)? });
    }
    // A stable sort merges the runs that are already sorted, which are the files.
    counts.sort();
    Ok(counts)
}

/// Checks that the sorted `counts` have each word once, and add up to the job's counter, `words`.
pub fn check(counts: &[Count<'_>], words: u64) -> Result<()> {
    if let Some([repeated, _]) = counts.array_windows().find(|[first, second]| first.word == second.word) {
        bail!(
            "the word `{}` has several counts, so nothing was saved; \
            next: check that `partition` returns the same result in every process",
            text::truncate(repeated.word, 80)
        );
    }
    let total: u64 = counts.iter().map(|line| line.count).sum();
    if total != words {
        bail!(
            "the counts add up to {total}, but the job's counter is {words}, so nothing was saved; \
            next: run `cargo course test 17`"
        );
    }
    Ok(())
}
