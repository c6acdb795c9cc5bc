//! The scenario parser.

use super::step::{Action, DISK_OUTCOMES, Verb, split_rank};
use super::{Scenario, Syncs};
use crate::node::Name;
use crate::node::random::parse_seed;
use crate::node::storage::DiskOutcome;
use crate::text::nearest::hint;
use serde_json::Value;
use std::collections::BTreeSet;

/// A syntax error in a scenario.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} of the scenario: found {read}, expected {expected}")]
pub struct ReadError {
    /// The line number, starting at 1.
    pub line: usize,
    /// A description of what the parser found.
    pub read: String,
    /// A description of what the parser expected.
    pub expected: String,
}

/// The time between steps without a `wait`, in microseconds. It is long enough to separate the steps in a
/// diagram.
pub(crate) const STEP_US: u64 = 1_000;
/// The maximum number of steps. It is far more than anyone would write, and bounds the work on untrusted
/// input.
const MAX_STEPS: usize = 100_000;

/// The keywords that can begin a line.
const KEYWORDS: [&str; 28] = [
    "version",
    "lab",
    "test",
    "campaign",
    "protocol",
    "roles",
    "goal",
    "seed",
    "nodes",
    "without",
    "skip",
    "syncs",
    "deliver",
    "repeat",
    "duplicate",
    "lose",
    "sent",
    "absent",
    "send",
    "alarm",
    "crash",
    "restart",
    "sync",
    "partition",
    "heal",
    "clock",
    "disk",
    "wait",
];
/// How many of the [`KEYWORDS`] describe the cluster. The others begin steps.
const HEADER_KEYWORDS: usize = 12;

/// The latest version of the scenario format.
pub const VERSION: u32 = 4;

/// Returns whether `line` is a step, an assertion or a `wait`, as opposed to a comment or a description of the
/// cluster.
pub fn is_step(line: &str) -> bool {
    line.split_whitespace().next().is_some_and(|word| KEYWORDS[HEADER_KEYWORDS..].contains(&word))
}

pub(super) fn read(text: &str) -> Result<Scenario, ReadError> {
    let mut parser = Parser::default();
    for (index, line) in text.lines().enumerate() {
        parser.line = index + 1;
        let line = without_comment(line).trim();
        if !line.is_empty() && !line.starts_with('#') {
            let (word, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
            parser.read(word, rest.trim())?;
        }
    }
    parser.line += 1;
    if parser.scenario.nodes.is_empty() {
        return Err(parser.error("the end of the file", "a line like `nodes p1 a1 a2` before the first step"));
    }
    Ok(parser.scenario)
}

fn without_comment(line: &str) -> &str {
    // The JSON of `roles` may contain any text, so that line has no comment.
    if line.trim_start().starts_with("roles ") {
        return line;
    }
    match line.split_once("# ") {
        Some((before, _comment)) => before,
        None => line,
    }
}

/// The text after the keyword of a step about messages, such as `p1→a1,a2 Prepare`.
struct MessageLine {
    senders: Vec<Name>,
    receivers: Vec<Name>,
    /// The message pattern, or the JSON of a `send` step.
    words: String,
}

#[derive(Default)]
struct Parser {
    line: usize,
    scenario: Scenario,
}

impl Parser {
    fn error(&self, read: impl Into<String>, expected: impl Into<String>) -> ReadError {
        ReadError { line: self.line, read: read.into(), expected: expected.into() }
    }

    fn read(&mut self, word: &str, rest: &str) -> Result<(), ReadError> {
        match word {
            "lab" => self.scenario.lab = Some(self.single_word(word, rest)?),
            "test" => self.scenario.test = Some(self.single_word(word, rest)?),
            "version" if rest.parse().is_ok_and(|version| (1..=VERSION).contains(&version)) => {}
            "version" => return Err(self.error(format!("`version {rest}`"), format!("1 to {VERSION}"))),
            "protocol" => self.scenario.protocol = Some(self.single_word(word, rest)?),
            "goal" if rest.is_empty() => return Err(self.error("`goal`", "a coverage goal after `goal`")),
            "goal" => self.scenario.goal = Some(rest.to_owned()),
            "campaign" => {
                let Ok(number) = rest.parse() else {
                    return Err(self.error(format!("`campaign {rest}`"), "a number after `campaign`"));
                };
                self.scenario.campaign = Some(number);
            }
            "roles" => {
                let roles = serde_json::from_str(rest).map_err(|error| {
                    self.error(format!("invalid JSON ({error})"), "an object after `roles`")
                })?;
                self.scenario.roles = Some(Value::Object(roles));
            }
            "seed" => {
                self.scenario.seed = parse_seed(rest).map_err(|_| {
                    self.error(format!("the seed `{rest}`"), "a 64-bit number, in decimal or as 0x…")
                })?;
            }
            "nodes" => self.nodes(rest)?,
            "without" => {
                let without = self.node_list(rest)?;
                self.scenario.script.without.extend(without);
            }
            "syncs" if rest == "by hand" => self.scenario.script.syncs = Syncs::ByHand,
            "syncs" => return Err(self.error(format!("`syncs {rest}`"), "`syncs by hand`")),
            "skip" => self.skip(rest)?,
            "clock" => self.clock(rest)?,
            "disk" => self.disk(rest)?,
            "wait" => self.wait(rest)?,
            "send" => {
                let MessageLine { senders, receivers, words: json } = self.message_line(word, rest)?;
                let [to] = &receivers[..] else {
                    let read = format!("{} receivers", receivers.len());
                    return Err(self.error(read, "exactly one receiver for `send`"));
                };
                self.push(Action::Send { from: senders[0].clone(), to: to.clone(), json });
            }
            "alarm" => {
                let (node, timer) = self.node(rest)?;
                if timer.is_empty() {
                    let expected = "a timer after the node, as in `alarm p1 Resend`";
                    return Err(self.error(format!("`alarm {rest}`"), expected));
                }
                self.push(Action::Alarm { node, timer });
            }
            "crash" => self.crash(rest)?,
            "partition" => self.partition(rest)?,
            "heal" if rest.is_empty() => self.push(Action::Heal),
            "heal" => return Err(self.error(format!("`{rest}` after `heal`"), "the end of the line")),
            "restart" | "sync" => {
                let (node, more) = self.node(rest)?;
                if !more.is_empty() {
                    return Err(self.error(format!("`{more}` after {node}"), "the end of the line"));
                }
                self.push(if word == "sync" { Action::Sync { node } } else { Action::Restart { node } });
            }
            _ => self.message(word, rest)?,
        }
        if self.scenario.script.steps.len() > MAX_STEPS {
            return Err(self.error("too many steps", format!("at most {MAX_STEPS}")));
        }
        Ok(())
    }

    fn push(&mut self, action: Action) {
        self.scenario.script.push(action, self.line);
    }

    fn single_word(&self, word: &str, rest: &str) -> Result<String, ReadError> {
        if rest.is_empty() || rest.contains(char::is_whitespace) {
            return Err(self.error(format!("`{word} {rest}`"), format!("one word after `{word}`")));
        }
        Ok(rest.to_owned())
    }

    fn nodes(&mut self, rest: &str) -> Result<(), ReadError> {
        let names: Vec<Name> = names(rest).map(Name::from).collect();
        let mut seen = BTreeSet::new();
        for name in &names {
            if !seen.insert(name) {
                return Err(self.error(format!("the node `{name}` twice"), "each node once"));
            }
        }
        if names.is_empty() || !self.scenario.nodes.is_empty() {
            return Err(self.error(format!("`nodes {rest}`"), "one line with the names of all nodes"));
        }
        self.scenario.nodes = names;
        Ok(())
    }

    fn known_node(&self, name: &str) -> Result<Name, ReadError> {
        let nodes = &self.scenario.nodes;
        if let Some(node) = nodes.iter().find(|node| node.as_ref() == name) {
            return Ok(node.clone());
        }
        if nodes.is_empty() {
            return Err(self.error(format!("the node `{name}`"), "a line `nodes …` before it"));
        }
        let hint = hint(name, nodes.iter().map(|node| &**node));
        Err(self.error(format!("the node `{name}`"), format!("one of {}{hint}", nodes.join(" "))))
    }

    fn node_list(&self, text: &str) -> Result<Vec<Name>, ReadError> {
        names(text).map(|name| self.known_node(name)).collect()
    }

    /// Parses a node name, and returns it with the remaining text.
    fn node(&self, text: &str) -> Result<(Name, String), ReadError> {
        let (name, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        Ok((self.known_node(name)?, rest.trim().to_owned()))
    }

    fn message_line(&self, word: &str, rest: &str) -> Result<MessageLine, ReadError> {
        let fail = |expected: &str| Err(self.error(format!("`{word} {rest}`"), expected));
        let Some((from, after_arrow)) = rest.split_once('→').or_else(|| rest.split_once("->")) else {
            return fail(&format!("a link, as in `{word} p1→a1 …` or `{word} p1->a1 …`"));
        };

        let (to, message) = split_receivers(after_arrow.trim_start());
        let senders = self.node_list(from)?;
        let receivers = self.node_list(to)?;
        if senders.is_empty() || receivers.is_empty() {
            return fail("a node on each side of the arrow");
        }

        let words = message.split_whitespace().collect::<Vec<_>>().join(" ");
        if words.is_empty() {
            return fail("a message name after the link, followed by enough fields to identify the message");
        }
        Ok(MessageLine { senders, receivers, words })
    }

    fn message(&mut self, word: &str, rest: &str) -> Result<(), ReadError> {
        let Some((_, verb)) = Verb::ALL.iter().find(|(known, _)| *known == word) else {
            let hint = hint(word, KEYWORDS);
            return Err(self.error(format!("`{word}`"), format!("one of {}{hint}", KEYWORDS.join(", "))));
        };
        let line = self.message_line(word, rest)?;
        if line.words.starts_with('@') && split_rank(&line.words).0.is_none() {
            return Err(
                self.error(format!("`{}`", line.words), "a positive number and a message, as in `@1 Ack`")
            );
        }
        for from in &line.senders {
            for to in &line.receivers {
                let words = line.words.clone();
                self.push(Action::Message { verb: *verb, from: from.clone(), to: to.clone(), words });
            }
        }
        Ok(())
    }

    /// Parses the text after `crash`, such as `a1 after 2 effects keeping all writes`.
    fn crash(&mut self, rest: &str) -> Result<(), ReadError> {
        let (node, details) = self.node(rest)?;
        let (after, outcome) = self.effects_before_crash(&details)?;

        let disk = match DISK_OUTCOMES.iter().find(|(words, _)| *words == outcome) {
            Some((_, disk)) => *disk,
            None if outcome.is_empty() => DiskOutcome::LoseUnsynced,
            None => {
                let outcomes = DISK_OUTCOMES.map(|(words, _)| words);
                let hint = hint(outcome, outcomes);
                return Err(
                    self.error(format!("`{outcome}`"), format!("one of: {}{hint}", outcomes.join(", ")))
                );
            }
        };
        self.push(Action::Crash { node, after, disk });
        Ok(())
    }

    /// Parses an optional prefix such as `after 2 effects`, and returns its number with the remaining text.
    fn effects_before_crash<'t>(&self, text: &'t str) -> Result<(Option<u32>, &'t str), ReadError> {
        let Some(clause) = text.strip_prefix("after ") else { return Ok((None, text)) };
        let (count, after_count) = clause.split_once(' ').unwrap_or((clause, ""));
        let after_unit = after_count.strip_prefix("effects").or_else(|| after_count.strip_prefix("effect"));
        match (count.parse::<u32>(), after_unit) {
            (Ok(count), Some(rest)) => Ok((Some(count), rest.trim())),
            _ => Err(self.error(format!("`{text}`"), "a number of effects, as in `after 2 effects`")),
        }
    }

    /// Parses sides such as `a1 a2 | a3`.
    fn partition(&mut self, rest: &str) -> Result<(), ReadError> {
        let mut sides = Vec::new();
        let mut listed = BTreeSet::new();
        for text in rest.split('|') {
            let side = self.node_list(text)?;
            if side.is_empty() {
                let expected = "the nodes of each side, as in `partition a1 a2` or `partition a1 a2 | a3`";
                return Err(self.error("a side without nodes", expected));
            }
            for node in &side {
                if !listed.insert(node.clone()) {
                    return Err(self.error(format!("the node `{node}` twice"), "each node on one side"));
                }
            }
            sides.push(side);
        }

        if sides.len() == 1 && listed.len() == self.scenario.nodes.len() {
            return Err(self.error("all nodes on one side", "at least two sides"));
        }
        self.push(Action::Partition { sides });
        Ok(())
    }

    fn skip(&mut self, rest: &str) -> Result<(), ReadError> {
        let (client, numbers) = self.node(rest)?;
        match names(&numbers).map(str::parse).collect::<Result<Vec<u64>, _>>() {
            Ok(numbers) if !numbers.is_empty() => {
                self.scenario.script.skipped.entry(client).or_default().extend(numbers);
                Ok(())
            }
            _ => Err(self.error(format!("`skip {rest}`"), "the numbers of operations, as in `skip c1 1 3`")),
        }
    }

    fn clock(&mut self, rest: &str) -> Result<(), ReadError> {
        let (node, skew) = self.node(rest)?;
        if let [ahead, "us", drift, "ppm"] = skew.split_whitespace().collect::<Vec<_>>()[..]
            && let (Ok(ahead_us), Ok(drift_ppm)) = (ahead.parse(), drift.parse())
        {
            self.push(Action::Clock { node, ahead_us, drift_ppm });
            return Ok(());
        }
        Err(self.error(format!("`clock {rest}`"), "an offset and a drift, as in `clock a1 -500 us 0 ppm`"))
    }

    fn disk(&mut self, rest: &str) -> Result<(), ReadError> {
        let (node, state) = self.node(rest)?;
        if state != "full" && state != "free" {
            return Err(self.error(format!("`disk {rest}`"), "`full` or `free` after the node"));
        }
        self.push(Action::Disk { node, is_full: state == "full" });
        Ok(())
    }

    fn wait(&mut self, rest: &str) -> Result<(), ReadError> {
        let us = duration_us(rest).ok_or_else(|| {
            self.error(format!("`wait {rest}`"), "a duration in whole us, ms or s, as in `wait 30 ms`")
        })?;
        self.scenario.script.wait(us);
        Ok(())
    }
}

/// Splits `text` after its list of receivers, which ends at the first space that does not follow a comma.
fn split_receivers(text: &str) -> (&str, &str) {
    for (offset, _) in text.match_indices(char::is_whitespace) {
        let (receivers, rest) = text.split_at(offset);
        if !receivers.trim_end().ends_with(',') {
            return (receivers, rest);
        }
    }
    (text, "")
}

/// Parses a duration such as `30 ms` or `30ms` into microseconds.
fn duration_us(text: &str) -> Option<u64> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let number: u64 = text[..digits].parse().ok()?;
    let unit = match text[digits..].trim() {
        "us" => 1,
        "ms" => 1_000,
        "s" => 1_000_000,
        _ => return None,
    };
    number.checked_mul(unit)
}

/// Splits a list of names at commas and whitespace.
fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c == ',' || c.is_whitespace()).filter(|name| !name.is_empty())
}
