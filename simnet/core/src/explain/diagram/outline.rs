//! A diagram as data, for graphical pictures.

use super::draw::pack;
use super::keep;
use super::label::{self, Clock, Phrase};
use super::layout::{Carries, of_arrow, speaker};
use super::story::{self, Broken, Fate, Life, Step, Story, Weight, What};
use crate::trace::Trace;

/// The content of a diagram of limited length, from top to bottom.
#[derive(Clone, Debug)]
pub struct Outline {
    /// The names of the nodes, a column each.
    pub nodes: Vec<String>,
    /// How the lifeline of each node begins.
    pub lives: Vec<Life>,
    /// The unit of the times.
    pub unit: &'static str,
    /// The steps of the run, with a gap in place of those left out.
    pub entries: Vec<Entry>,
}

/// A step of a run, or a gap.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Its time, without the unit; none for a gap.
    pub at: Option<String>,
    /// The shape to draw.
    pub shape: Shape,
    /// How the lifeline of each node goes on below.
    pub lives: Vec<Life>,
    telling: Telling,
}

/// A shape to draw. Nodes are places among [`Outline::nodes`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A message.
    Arrow {
        /// Its sender, if known.
        from: Option<usize>,
        /// Its reader, if known.
        to: Option<usize>,
        /// Its name.
        name: String,
        /// Its fate.
        fate: Fate,
        /// The entry of its send, which is a gap when that is left out.
        sent: Option<usize>,
    },
    /// Actions of nodes or faults at them, with the character that marks them on a terminal.
    Act {
        /// The nodes.
        nodes: Vec<usize>,
        /// `o` sends, `w` writes, `s` syncs, `T` timer, `●` output, `┬` starts, `✕` crashes, `║` pauses or resumes, `!` fault, `*` note.
        mark: char,
    },
    /// A change of the network.
    Band,
    /// A broken rule.
    Broken,
    /// Steps that are left out.
    Gap,
}

/// The words of an entry before their room is known.
#[derive(Clone, Debug)]
enum Telling {
    Phrases { who: String, done: Vec<(char, Phrase)> },
    Broken { title: String, broken: Broken },
}

impl Outline {
    /// The steps that a diagram of about `most` lines has.
    #[must_use]
    pub fn of(trace: &Trace, most: usize) -> Self {
        let story = story::tell(trace);
        let clock = Clock::for_run(story.steps.iter().map(|step| step.at).max().unwrap_or(0));
        let weights: Vec<Weight> = story.steps.iter().map(|step| step.what.weight()).collect();
        let kept = if weights.len() <= most { vec![true; weights.len()] } else { keep(&weights, most) };
        let first = story.first_lives();
        let mut lives = first.clone();
        let mut entries: Vec<Entry> = Vec::new();
        // For each step its entry.
        let mut places = Vec::new();
        let mut missing = 0;
        for (step, kept) in story.steps.iter().zip(kept) {
            if kept && missing > 0 {
                entries.push(gap(missing, &lives));
                missing = 0;
            }
            if let What::Act(act) = &step.what {
                act.nodes.iter().for_each(|&node| lives[node] = act.life.unwrap_or(lives[node]));
            }
            // A step that is left out belongs to the gap, which comes next.
            places.push(entries.len());
            if kept {
                entries.push(entry(&story, step, clock, &places, &lives));
            } else {
                missing += 1;
            }
        }
        if missing > 0 {
            entries.push(gap(missing, &lives));
        }
        Outline { nodes: story.cast.names, lives: first, unit: clock.unit(), entries }
    }
}

impl Entry {
    /// The words of the entry, in lines of at most `room` characters.
    #[must_use]
    pub fn words(&self, room: usize) -> Vec<String> {
        match &self.telling {
            Telling::Phrases { who, done } => {
                pack(who, done, room).into_iter().map(|(_, line)| line).collect()
            }
            Telling::Broken { title, broken } => {
                // The terminal draws a frame around them, which takes four columns more.
                let (named, facts) = broken.lines(room + 4);
                let lines = facts.iter().map(|(name, text)| {
                    label::cut(&format!("{:<named$}  {text}", label::cut(name, named)), room)
                });
                std::iter::once(label::cut(title, room)).chain(lines).collect()
            }
        }
    }
}

/// A step as an entry.
fn entry(story: &Story, step: &Step, clock: Clock, places: &[usize], lives: &[Life]) -> Entry {
    let phrase =
        |mark: char, phrase: Phrase| Telling::Phrases { who: String::new(), done: vec![(mark, phrase)] };
    let (shape, telling) = match &step.what {
        What::Arrow(arrow) => (
            Shape::Arrow {
                from: arrow.from,
                to: arrow.to,
                name: arrow.name.clone(),
                fate: arrow.fate,
                sent: arrow.sent.and_then(|step| places.get(step)).copied(),
            },
            phrase('>', of_arrow(&story.cast, arrow, Carries::Nothing, clock)),
        ),
        What::Act(act) => (
            Shape::Act { nodes: act.nodes.clone(), mark: act.done.last().map_or('*', |&(mark, _)| mark) },
            Telling::Phrases { who: speaker(&story.cast, act), done: act.done.clone() },
        ),
        What::Band(text) => (Shape::Band, phrase('═', Phrase::of(text.clone()))),
        What::Broken(broken) => {
            let title = broken.title(&story.cast);
            (Shape::Broken, Telling::Broken { title, broken: broken.clone() })
        }
    };
    Entry { at: Some(clock.bare(step.at)), shape, lives: lives.to_vec(), telling }
}

/// So many steps left out.
fn gap(missing: usize, lives: &[Life]) -> Entry {
    let words = format!("… {} left out …", label::count(missing, "step"));
    let telling = Telling::Phrases { who: String::new(), done: vec![('…', Phrase::of(words))] };
    Entry { at: None, shape: Shape::Gap, lives: lives.to_vec(), telling }
}
