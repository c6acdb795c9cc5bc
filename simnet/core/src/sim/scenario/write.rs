//! Formats a scenario as text that the parser can read back.

use super::read::{STEP_US, VERSION};
use super::step::{Action, Step, Verb};
use super::{Scenario, Syncs};
use std::fmt;

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_header(f)?;
        writeln!(f)?;
        self.write_steps(f)
    }
}

impl Scenario {
    /// Writes the comments, and the lines that describe the cluster.
    fn write_header(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.comments {
            writeln!(f, "# {line}")?;
        }

        writeln!(f, "version {VERSION}")?;
        let optional_lines = [
            ("lab", &self.lab),
            ("test", &self.test),
            ("campaign", &self.campaign.map(|number| number.to_string())),
            ("protocol", &self.protocol),
            ("roles", &self.roles.as_ref().map(ToString::to_string)),
            ("goal", &self.goal),
        ];
        for (word, value) in optional_lines {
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
        for (client, numbers) in &self.script.skipped {
            let numbers: Vec<String> = numbers.iter().map(u64::to_string).collect();
            writeln!(f, "skip {client} {}", numbers.join(" "))?;
        }
        if self.script.syncs == Syncs::ByHand {
            f.write_str("syncs by hand\n")?;
        }
        Ok(())
    }

    fn write_steps(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut previous_step_us = 0;
        for line in self.script.steps.chunk_by(share_a_line) {
            let first = &line[0];
            if first.at_us != previous_step_us + STEP_US {
                write_wait(f, first.at_us.saturating_sub(previous_step_us))?;
            }

            // The steps of a line differ only in their receiver, which is the second node of a message.
            let mut action = first.action.clone();
            if let Action::Message { to, .. } = &mut action {
                let receivers: Vec<&str> = line.iter().map(|step| step.action.nodes()[1].as_ref()).collect();
                *to = receivers.join(",").into();
            }
            writeln!(f, "{action}")?;
            previous_step_us = line[line.len() - 1].at_us;
        }
        if let Some(us) = self.script.last_wait_us {
            write_wait(f, us)?;
        }
        Ok(())
    }
}

fn write_wait(f: &mut fmt::Formatter<'_>, us: u64) -> fmt::Result {
    match us % 1_000 {
        0 => writeln!(f, "wait {} ms", us / 1_000),
        _ => writeln!(f, "wait {us} us"),
    }
}

/// Returns whether two consecutive steps deliver the same message from one sender, and can therefore share a
/// line.
fn share_a_line(step: &Step, next: &Step) -> bool {
    let Action::Message { verb: Verb::Deliver, from, words, .. } = &step.action else { return false };
    let Action::Message { verb: Verb::Deliver, from: next_from, words: next_words, .. } = &next.action else {
        return false;
    };
    (from, words) == (next_from, next_words) && next.at_us == step.at_us.saturating_add(STEP_US)
}
