//! Chooses the steps of a failing run that an excerpt has room for.
//!
//! The last steps get a quarter of the rows. The others compete by their **topics**: their kind, the values that they share
//! with the violation, and the fields that they share with steps that are shown. A rare topic weighs more than a common
//! one, and a topic loses weight each time it is shown.

use super::timeline::{MessageOutcome, Roster, Step, StepKind, Timeline};
use std::collections::{BTreeMap, BTreeSet};

/// The weight of a value of the violation that occurs in only one step.
const VALUE_WEIGHT: usize = 1_200;
/// The weight of a field, such as `ballot=1.0`, once a step with that field is shown.
const FIELD_WEIGHT: usize = 400;
/// The weight of a kind of step, such as the messages with one name.
const KIND_WEIGHT: usize = 300;
/// The weight of crashes, and of changes to the network.
const FAULT_WEIGHT: usize = 900;
/// The weight of notes, which the user has added in order to see them.
const NOTE_WEIGHT: usize = 4_000;
/// The weight of a minor step is divided by this.
const MINOR_DIVISOR: usize = 4;

/// Returns for each step whether to show it, so that the `heights` of those steps add up to at most `max_rows`.
pub(super) fn select(timeline: &Timeline, heights: &[usize], violation: &str, max_rows: usize) -> Vec<bool> {
    if heights.iter().sum::<usize>() <= max_rows {
        return vec![true; heights.len()];
    }
    let summaries: Vec<Summary> =
        timeline.steps.iter().map(|step| Summary::of(step, &timeline.roster)).collect();
    let mut topics = Topics::new(&summaries, violation);

    // A stalled run repeats itself, so only the last two of equal steps are candidates. Two still show a duplicate.
    let mut occurrences: BTreeMap<&str, usize> = BTreeMap::new();
    let mut candidates: BTreeSet<usize> = BTreeSet::new();
    for (step, summary) in summaries.iter().enumerate().rev() {
        let count = occurrences.entry(summary.text.as_str()).or_default();
        *count += 1;
        if *count <= 2 {
            candidates.insert(step);
        }
    }

    let mut kept = vec![false; heights.len()];
    let mut rows = 0;
    loop {
        candidates.retain(|step| !kept[*step] && rows + heights[*step] <= max_rows);
        let best = if rows * 4 < max_rows {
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
    kind_weight: usize,
    /// Whether the step is a duplication, a send or a part of a node's start. Later deliveries show most of these.
    is_minor: bool,
    text: String,
}

impl Summary {
    fn of(step: &Step, roster: &Roster) -> Self {
        match &step.kind {
            StepKind::Arrow(arrow) => {
                let link = format!("{} {}", roster.name(arrow.from), roster.name(arrow.to));
                let outcome = arrow.outcome_text();
                let text = format!("{link} {} {outcome} {} {}", arrow.name, arrow.body, arrow.effects);
                let is_minor = arrow.outcome == MessageOutcome::Copied;
                Summary { kind: arrow.name.clone(), kind_weight: KIND_WEIGHT, is_minor, text }
            }
            StepKind::Action(action) => {
                let marker = action.phrases[0].0;
                let phrases: Vec<String> =
                    action.phrases.iter().map(|(_, phrase)| phrase.fit(usize::MAX)).collect();
                let text = format!("{} {}", roster.name(action.nodes.first().copied()), phrases.join(" "));
                let kind_weight = match marker {
                    '*' => NOTE_WEIGHT,
                    '✕' => FAULT_WEIGHT,
                    _ => KIND_WEIGHT,
                };
                Summary {
                    kind: format!("[{marker}]"),
                    kind_weight,
                    is_minor: step.at == 0 || marker == 'o',
                    text,
                }
            }
            StepKind::Band(text) => Summary {
                kind: String::new(),
                kind_weight: FAULT_WEIGHT,
                is_minor: false,
                text: text.clone(),
            },
            StepKind::Violation(_) => unreachable!("an excerpt ends before the first violation"),
        }
    }
}

/// The topics of all steps.
struct Topics<'a> {
    summaries: &'a [Summary],
    /// The indices of each step's topics in `all`.
    of_step: Vec<Vec<usize>>,
    all: Vec<Topic>,
}

struct Topic {
    weight: usize,
    /// A field counts only after a step with it has been shown.
    is_active: bool,
    /// The number of steps that have this value or field. It is 0 for a kind, whose weight does not depend on that.
    steps: usize,
}

impl<'a> Topics<'a> {
    fn new(summaries: &'a [Summary], violation: &str) -> Self {
        let named: BTreeSet<&str> = words(violation).map(value_of).collect();
        let mut all: Vec<Topic> = Vec::new();
        let mut indices: BTreeMap<&str, usize> = BTreeMap::new();
        let mut of_step = Vec::new();
        for summary in summaries {
            let mut weights = BTreeMap::from([(summary.kind.as_str(), summary.kind_weight)]);
            for word in words(&summary.text) {
                if named.contains(value_of(word)) {
                    weights.insert(value_of(word), VALUE_WEIGHT);
                }
                if word.contains('=') {
                    weights.insert(word, FIELD_WEIGHT);
                }
            }

            let mut topics = Vec::new();
            for (name, weight) in weights {
                let index = *indices.entry(name).or_insert(all.len());
                if index == all.len() {
                    all.push(Topic { weight, is_active: !name.contains('='), steps: 0 });
                }
                all[index].steps += usize::from(name != summary.kind);
                topics.push(index);
            }
            of_step.push(topics);
        }

        for topic in &mut all {
            topic.weight /= topic.steps.max(1).isqrt();
        }
        Topics { summaries, of_step, all }
    }

    fn weight_of(&self, step: usize) -> usize {
        let topics = self.of_step[step].iter().map(|index| &self.all[*index]);
        let weight: usize = topics.filter(|topic| topic.is_active).map(|topic| topic.weight).sum();
        if self.summaries[step].is_minor { weight / MINOR_DIVISOR } else { weight }
    }

    fn count_as_shown(&mut self, step: usize) {
        for index in &self.of_step[step] {
            let topic = &mut self.all[*index];
            topic.weight = topic.weight * 3 / 4;
            topic.is_active = true;
        }
    }
}

/// Iterates over the names, values and fields in `text`. A field such as `ballot=1.0` is one word.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !matches!(c, '.' | '_' | '='));
    words.map(|word| word.trim_matches('.')).filter(|word| !value_of(word).is_empty())
}

/// Returns the value of a field, or any other word unchanged.
fn value_of(word: &str) -> &str {
    word.rsplit('=').next().unwrap_or(word)
}
