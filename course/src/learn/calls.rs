//! Estimates which tasks a test calls, by following the names of functions through the source text.

use crate::lab::{Lab, Test};
use crate::learn::tasks::Task;
use crate::syntax::{functions, tokens};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Returns those of `tasks` that `test` calls, directly or through helpers and other tasks. The nearest come first.
///
/// Many functions share a name such as `new`, so only the files of tasks count whose module the test's file names.
pub fn tasks_of<'a>(lab: &Lab, test: &Test, tasks: &'a [Task]) -> Vec<&'a Task> {
    let Some(test_source) = lab.read(&lab.file_of(test).replacen(&lab.file(""), "", 1)) else {
        return Vec::new();
    };
    let words: BTreeSet<String> = tokens::read(&test_source).into_iter().map(|token| token.text).collect();
    let candidates: Vec<&Task> = tasks.iter().filter(|task| words.contains(module_of(&task.file))).collect();

    let files: BTreeSet<&str> = candidates.iter().map(|task| &*task.file).collect();
    let mut sources: Vec<String> = files.into_iter().filter_map(|file| lab.read(file)).collect();
    sources.push(test_source);

    let mut called = Vec::new();
    for name in reachable(&sources, &test.name) {
        called.extend(candidates.iter().filter(|task| task.function == name));
    }
    called
}

/// Returns the name of the module in `file`: `publisher` for `src/weather/publisher.rs`, and `chord` for
/// `src/chord/mod.rs`.
pub fn module_of(file: &str) -> &str {
    let path = Path::new(file.trim_end_matches("/mod.rs"));
    path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default()
}

/// Returns `start` and the names of the functions in `sources` that it leads to, in breadth-first order.
fn reachable(sources: &[String], start: &str) -> Vec<String> {
    let mut callees: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for source in sources {
        let tokens = tokens::read(source);
        for function in functions::all(source) {
            let names = callees.entry(function.name).or_default();
            for pair in tokens.windows(2) {
                if pair[1].text == "(" && (function.opens..=function.ends).contains(&pair[0].line) {
                    names.push(pair[0].text.clone());
                }
            }
        }
    }

    let mut found = vec![start.to_owned()];
    let mut visited = 0;
    while let Some(caller) = found.get(visited) {
        for name in callees.get(caller).into_iter().flatten() {
            if callees.contains_key(name) && !found.contains(name) {
                found.push(name.clone());
            }
        }
        visited += 1;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_followed_through_helpers_and_files() {
        let test = "fn part_a() {\n    start();\n    average(1);\n}\nfn start() {\n    publish()\n}\nfn other() {\n    unused()\n}";
        let tasks = "fn publish() {\n    self.hear()\n}\nfn hear() {}\nfn average() {}\nfn unused() {}";
        let found = reachable(&[test.to_owned(), tasks.to_owned()], "part_a");
        assert_eq!(found, ["part_a", "start", "average", "publish", "hear"]);
    }
}
