//! Chooses the steps of a failing run that an excerpt has room for.
//!
//! The last steps get a third of the rows. The others compete by their **topics**: their kind, and the words that they
//! share with the violation. A rare word weighs more than a common one, and a topic loses weight each time it is shown.

use super::timeline::{Roster, Step, StepKind, Timeline};
use std::collections::{BTreeMap, BTreeSet};

/// The weight of a word of the violation that occurs in only one step.
const WORD_WEIGHT: usize = 1_200;
/// The weight of a kind of step, such as the messages with one name.
const KIND_WEIGHT: usize = 300;
/// The weight of crashes, of restarts and of notes.
const NOTABLE_KIND_WEIGHT: usize = 1_500;

/// Returns for each step whether to show it, so that the `heights` of those steps add up to at most `max_rows`.
pub(super) fn select(timeline: &Timeline, heights: &[usize], violation: &str, max_rows: usize) -> Vec<bool> {
    if heights.iter().sum::<usize>() <= max_rows {
        return vec![true; heights.len()];
    }
    let summaries: Vec<Summary> =
        timeline.steps.iter().map(|step| Summary::of(step, &timeline.roster)).collect();
    let mut topics = Topics::new(&summaries, violation);

    // A stalled run repeats itself, so only the last of equal steps is a candidate.
    let last_indices: BTreeMap<&str, usize> =
        summaries.iter().map(|summary| &*summary.text).zip(0..).collect();
    let mut candidates: BTreeSet<usize> = last_indices.into_values().collect();

    let mut kept = vec![false; heights.len()];
    let mut rows = 0;
    loop {
        candidates.retain(|step| !kept[*step] && rows + heights[*step] <= max_rows);
        let best = if rows * 3 < max_rows {
            candidates.last()
        } else {
            candidates.iter().max_by_key(|step| topics.weight_of(**step) / (1 + heights[**step]))
        };
        let Some(&step) = best else { break };
        kept[step] = true;
        rows += heights[step];
        topics.count_as_shown(step);
    }

    // Repeated steps get the rows that remain.
    for (is_kept, height) in kept.iter_mut().zip(heights).rev() {
        if !*is_kept && rows + height <= max_rows {
            *is_kept = true;
            rows += height;
        }
    }
    kept
}

/// What a step is about.
struct Summary {
    kind: String,
    is_notable: bool,
    text: String,
}

impl Summary {
    fn of(step: &Step, roster: &Roster) -> Self {
        match &step.kind {
            StepKind::Arrow(arrow) => {
                let link = format!("{} {}", roster.name(arrow.from), roster.name(arrow.to));
                let outcome = arrow.outcome_text();
                let text = format!("{link} {} {outcome} {} {}", arrow.name, arrow.body, arrow.effects);
                Summary { kind: arrow.name.clone(), is_notable: false, text }
            }
            StepKind::Action(action) => {
                let marker = action.phrases[0].0;
                let phrases: Vec<String> =
                    action.phrases.iter().map(|(_, phrase)| phrase.fit(usize::MAX)).collect();
                let text = format!("{} {}", roster.name(action.nodes.first().copied()), phrases.join(" "));
                Summary { kind: marker.to_string(), is_notable: matches!(marker, '✕' | '┬' | '*'), text }
            }
            StepKind::Band(text) => Summary { kind: String::new(), is_notable: false, text: text.clone() },
            StepKind::Violation(_) => unreachable!("an excerpt ends before the first violation"),
        }
    }
}

/// The topics of all steps, and their current weights.
struct Topics<'a> {
    of_step: Vec<Vec<&'a str>>,
    weights: BTreeMap<&'a str, usize>,
}

impl<'a> Topics<'a> {
    fn new(summaries: &'a [Summary], violation: &'a str) -> Self {
        let named = words(violation);
        let mut of_step: Vec<Vec<&str>> = Vec::new();
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for summary in summaries {
            let shared: Vec<&str> = words(&summary.text).intersection(&named).copied().collect();
            for word in &shared {
                *counts.entry(word).or_default() += 1;
            }
            of_step.push(shared);
        }

        let mut weights: BTreeMap<&str, usize> =
            counts.into_iter().map(|(word, count)| (word, WORD_WEIGHT / count.isqrt())).collect();
        for (summary, topics) in summaries.iter().zip(&mut of_step) {
            let weight = if summary.is_notable { NOTABLE_KIND_WEIGHT } else { KIND_WEIGHT };
            weights.entry(&summary.kind).or_insert(weight);
            topics.push(&summary.kind);
        }
        Topics { of_step, weights }
    }

    fn weight_of(&self, step: usize) -> usize {
        self.of_step[step].iter().map(|topic| self.weights[topic]).sum()
    }

    fn count_as_shown(&mut self, step: usize) {
        for topic in &self.of_step[step] {
            self.weights.entry(topic).and_modify(|weight| *weight = *weight * 2 / 3);
        }
    }
}

/// Returns the names and values in `text`. A ballot such as `1.0` is one word.
fn words(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && c != '.' && c != '_');
    words.map(|word| word.trim_matches('.')).filter(|word| !word.is_empty()).collect()
}
