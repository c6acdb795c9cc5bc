//! Runs the applications of Part A, whose values are numbers, as [`Functions`]. Provided code.

use super::{Functions, Input, KeyValue};
use crate::applications::InvertedIndex;
use crate::model::{self, Application};

/// Maps `text` as the document with the number `document`, and combines the values of each key.
pub(crate) fn map_and_combine(application: &dyn Application, document: usize, text: &str) -> Vec<KeyValue> {
    let pairs = application.map(document as u64, text);
    let mut combined = Vec::new();
    for (key, values) in model::group(&pairs) {
        for value in application.combine(&values) {
            combined.push(KeyValue { key: key.to_owned(), value: value.to_string() });
        }
    }
    combined
}

/// Reduces values that [`map_and_combine`] has returned.
pub(crate) fn reduce_numbers(application: &dyn Application, values: &[&str]) -> String {
    let numbers: Vec<u64> = values.iter().map(|value| value.parse().expect("a value is a number")).collect();
    application.reduce(&numbers)
}

/// An application for which each file is one document.
pub(crate) struct Adapter<A>(pub A);

impl<A: Application + Send + Sync + 'static> Functions for Adapter<A> {
    fn map(&self, input: &Input<'_>) -> Vec<KeyValue> {
        map_and_combine(&self.0, input.file_number, input.text)
    }

    fn reduce(&self, _key: &str, values: &[&str]) -> String {
        reduce_numbers(&self.0, values)
    }
}

/// The inverted index, with the names of the files instead of their numbers.
pub(crate) struct FileIndex {
    pub files: Vec<String>,
}

impl Functions for FileIndex {
    fn map(&self, input: &Input<'_>) -> Vec<KeyValue> {
        Adapter(InvertedIndex).map(input)
    }

    fn reduce(&self, key: &str, values: &[&str]) -> String {
        let documents = Adapter(InvertedIndex).reduce(key, values);
        let mut names = Vec::new();
        for document in documents.split(',') {
            let Some(name) = document.parse().ok().and_then(|number: usize| self.files.get(number)) else {
                panic!("`InvertedIndex::reduce` must list the numbers of documents, got `{documents}`");
            };
            names.push(name.as_str());
        }
        names.join(",")
    }
}
