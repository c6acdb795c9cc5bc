//! Part A: the programming model.

use mapreduce::applications::{InvertedIndex, WordCount};
use mapreduce::model::{Application, Pair, group, partition, words};
use simnet::rule::{expect, expect_that};
use std::collections::BTreeMap;

const TEXT: &str = "to be,\tor  not\nto be, Été\u{a0}to";

fn pairs<'a>(list: &[(&'a str, u64)]) -> Vec<Pair<'a>> {
    list.iter().map(|&(key, value)| Pair { key, value }).collect()
}

fn sorted<T: Ord>(mut items: Vec<T>) -> Vec<T> {
    items.sort();
    items
}

#[test]
fn part_a_white_space_separates_words() {
    let expected = vec!["to", "be,", "or", "not", "to", "be,", "Été", "to"];
    expect("white space separates words", expected, words(TEXT).collect());
    expect("a blank text has no words", 0, words(" \n").count());
}

#[test]
fn part_a_word_count_maps_and_reduces() {
    let expected = sorted(words(TEXT).map(|key| Pair { key, value: 1 }).collect());
    expect("map emits the value 1 for each word", expected, sorted(WordCount.map(7, TEXT)));
    expect("a blank split has no pairs", Vec::new(), WordCount.map(0, " \n"));

    for (values, count) in
        [(&[1][..], "1"), (&[1, 1, 1], "3"), (&[4, 1, 7], "12"), (&[5_000_000_000, 1], "5000000001")]
    {
        expect(format!("reduce adds up the values {values:?}"), count, &WordCount.reduce(values));
    }
}

#[test]
fn part_a_inverted_index_lists_each_document_once() {
    for split in [7, 5_000_000_000] {
        let mut mapped = sorted(InvertedIndex.map(split, TEXT));
        mapped.dedup();
        let expected = pairs(&[("be,", split), ("not", split), ("or", split), ("to", split), ("Été", split)]);
        expect("map emits the number of the split for each word", expected, mapped);
    }
    expect("a blank split has no pairs", Vec::new(), InvertedIndex.map(0, " \n"));

    for (values, list) in [(&[0][..], "0"), (&[3, 3], "3"), (&[10, 2, 9, 2, 10], "2,9,10")] {
        let rule = format!("reduce lists the documents {values:?} in ascending order, each once");
        expect(rule, list, &InvertedIndex.reduce(values));
    }
}

#[test]
fn part_a_partition_spreads_keys_evenly() {
    let long_prefix = "directory/".repeat(7);
    let families: [(&str, Vec<String>); 6] = [
        ("numbers", (0..6_000).map(|number| number.to_string()).collect()),
        (
            "keys with one prefix",
            (0..6_000).map(|number| format!("http://example.org/{number:04}")).collect(),
        ),
        ("keys with one long prefix", (0..6_000).map(|number| format!("{long_prefix}{number:04}")).collect()),
        ("keys with one suffix", (0..6_000).map(|number| format!("{number:04}@mail.example.org")).collect()),
        ("Greek keys", (0..6_000).map(|number| format!("λόγος{number}")).collect()),
        ("anagrams", anagrams("acegiké")),
    ];
    for reduces in [1, 2, 3, 4, 7, 10, 16] {
        for (family, keys) in &families {
            let mut sizes = vec![0; reduces];
            for key in keys {
                sizes[checked_partition(key, reduces)] += 1;
            }
            let share: usize = keys.len() / reduces;
            let is_even = sizes.iter().all(|size| share.abs_diff(*size) <= share / 4);
            let expected = format!("{share} {family} in each of {reduces} partitions, to within 25%");
            expect_that("keys are spread evenly", &expected, is_even, sizes);
        }
        checked_partition("", reduces);
    }
}

/// Returns the partition of `key`, after checking that it is in range and does not change.
fn checked_partition(key: &str, reduces: usize) -> usize {
    let first = partition(key, reduces);
    if first >= reduces {
        expect_that("a partition is below R", &format!("less than {reduces} for {key:?}"), false, first);
    }
    let copy = key.to_owned();
    expect("equal keys have the same partition", first, partition(&copy, reduces));
    first
}

/// Returns all orders of the characters of `letters`.
fn anagrams(letters: &str) -> Vec<String> {
    if letters.is_empty() {
        return vec![String::new()];
    }
    let mut all = Vec::new();
    for first in letters.chars() {
        for rest in anagrams(&letters.replace(first, "")) {
            all.push(format!("{first}{rest}"));
        }
    }
    all
}

#[test]
fn part_a_group_collects_the_values_of_each_key() {
    let input = pairs(&[("b", 3), ("a", 1), ("b", 1), ("B", 9), ("b", 3), ("a", 1)]);
    let expected = BTreeMap::from([("B", vec![9]), ("a", vec![1, 1]), ("b", vec![3, 1, 3])]);
    expect("a key's group has all of its values, in their order", expected, group(&input));
    expect("no pairs make no groups", BTreeMap::new(), group(&[]));

    // An unstable sort may keep the order of a short list, so three keys also take turns in a long one.
    const VALUES_PER_KEY: u64 = 40;
    let keys = ["c", "a", "b"];
    let values: Vec<u64> = (0..VALUES_PER_KEY).rev().collect();
    let mut long_input = Vec::new();
    for &value in &values {
        for key in keys {
            long_input.push(Pair { key, value });
        }
    }

    let expected = BTreeMap::from(keys.map(|key| (key, values.clone())));
    expect("the values of a key also keep their order in a long list", expected, group(&long_input));
}

#[test]
fn part_a_combiners_shrink_the_values_and_keep_the_result() {
    for (values, sum) in [(&[1][..], 1), (&[1, 1, 1], 3), (&[4, 1, 7], 12)] {
        expect(
            format!("word count combines {values:?} into their sum"),
            vec![sum],
            WordCount.combine(values),
        );
    }
    for (values, documents) in [(&[5][..], vec![5]), (&[5, 5, 5], vec![5]), (&[2, 0, 2, 7, 0], vec![0, 2, 7])]
    {
        let rule = format!("the index combines {values:?} into each document once");
        expect(rule, documents, sorted(InvertedIndex.combine(values)));
    }
}
