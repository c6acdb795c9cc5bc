//! Writes a scenario as text.

use super::read::STEP_US;
use super::step::{Act, Step, Verb};
use super::{Scenario, Syncs};
use std::fmt;

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.remarks {
            writeln!(f, "# {line}")?;
        }
        for (word, value) in [("lab", &self.lab), ("test", &self.test)] {
            if let Some(value) = value {
                writeln!(f, "{word} {value}")?;
            }
        }
        writeln!(f, "seed {}\nnodes {}", self.seed, self.nodes.join(" "))?;
        if !self.script.without.is_empty() {
            let without = self.nodes.iter().filter(|name| self.script.without.contains(*name));
            let without: Vec<&str> = without.map(|name| &**name).collect();
            writeln!(f, "without {}", without.join(" "))?;
        }
        if self.script.syncs == Syncs::ByHand {
            f.write_str("syncs by hand\n")?;
        }
        f.write_str("\n")?;
        let mut before_us = 0;
        for line in self.script.steps.chunk_by(share_a_line) {
            let first = &line[0];
            if first.at_us != before_us + STEP_US {
                let us = first.at_us.saturating_sub(before_us);
                match us % 1_000 {
                    0 => writeln!(f, "wait {} ms", us / 1_000)?,
                    _ => writeln!(f, "wait {us} us")?,
                }
            }
            let mut act = first.act.clone();
            if let Act::Message { to, .. } = &mut act {
                *to = line.iter().map(|step| &**step.act.nodes()[1]).collect::<Vec<_>>().join(",").into();
            }
            writeln!(f, "{act}")?;
            before_us = line[line.len() - 1].at_us;
        }
        Ok(())
    }
}

/// Whether two steps go on one line: one message to several readers, one after the other.
fn share_a_line(step: &Step, next: &Step) -> bool {
    let Act::Message { verb: Verb::Deliver, from, words, .. } = &step.act else { return false };
    let Act::Message { verb: Verb::Deliver, from: other, words: said, .. } = &next.act else { return false };
    (from, words) == (other, said) && next.at_us == step.at_us.saturating_add(STEP_US)
}
