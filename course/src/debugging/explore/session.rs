//! The explorer's commands, which the terminal and the page share.

use super::stale;
use super::subject::Subject;
use super::tree::Tree;
use anyhow::{Context, Result, anyhow, bail, ensure};
use course_run::lab::Lab;
use course_run::workspace::{Workspace, files};
use simnet::explorer::{Advance, InFlight, PendingTimer, Position, Request, Response};
use simnet::text::{self, plural};
use simnet::{Scenario, nearest, scenario};

/// The maximum number of steps that one `run` or `flush` takes.
const MAX_STEPS: usize = 2_000;

/// The commands, with their arguments and descriptions.
pub const COMMANDS: [(&str, &str, &str); 22] = [
    ("deliver", "N…", "deliver these messages, or fire these timers; the numbers alone do the same"),
    ("drop", "N…", "drop these messages (also: lose)"),
    ("drop", "stale", "drop the messages that are marked as stale"),
    ("drop", "all", "drop all messages in flight"),
    ("duplicate", "N…", "put a second copy of these messages in flight"),
    ("early", "N", "fire a timer now, without advancing the clock to its due time"),
    ("crash", "NODE", "crash a node, which loses its unsynced writes"),
    ("restart", "NODE", "restart a node"),
    ("partition", "NODE…", "cut these nodes off from the others until `heal`; `|` separates sides"),
    ("heal", "", "end the partition"),
    ("run", "[COUNT] [NODE…]", "take steps without faults, optionally among only these nodes"),
    ("flush", "[NODE…]", "deliver messages until none is left, optionally among only these nodes"),
    ("wait", "50 ms", "advance the clock"),
    ("back", "[COUNT]", "undo steps; a different step then starts a new branch"),
    ("forward", "[COUNT]", "redo steps"),
    ("branches", "", "list the branches"),
    ("goto", "POSITION", "go to the end of a branch, or to any other position"),
    ("state", "[NODE]", "show the whole state of a node, or of all nodes"),
    ("diagram", "", "show the whole space-time diagram"),
    ("steps", "", "show the steps so far, as a scenario"),
    ("save", "NAME", "save the steps as a scenario that the lab's tests replay"),
    ("quit", "", "leave the explorer"),
];

fn are_numbers(words: &[&str]) -> bool {
    words.iter().all(|word| word.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Parses the arguments of a command that takes one number, which defaults to 1.
fn parse_count(arguments: &[&str]) -> Result<usize> {
    match arguments {
        [] => Ok(1),
        [count] => count.parse().map_err(|_| anyhow!("expected a number, got `{count}`")),
        _ => bail!("expected one number, got `{}`", arguments.join(" ")),
    }
}

/// A possible next step. Choices are numbered from 1, messages first.
enum Choice<'a> {
    Message(&'a InFlight),
    Timer(&'a PendingTimer),
}

/// The state of the explorer.
pub struct Session<'a> {
    workspace: &'a Workspace,
    /// The lab that is being explored.
    pub lab: Lab,
    subject: Subject,
    /// The scenario that the session started from.
    pub origin: Scenario,
    /// The last position of that scenario.
    origin_end: usize,
    /// The puzzle's task, or an empty string.
    pub task: String,
    /// The steps that the user has tried.
    pub tree: Tree,
    /// The index of the current position in the tree.
    pub current: usize,
    /// The current position.
    pub position: Position,
    /// The position before the last command, for highlighting changes.
    previous: Position,
    /// Why the scenario that the session started from was not replayed to its end.
    pub deviation: Option<String>,
}

impl<'a> Session<'a> {
    /// Replays `origin`, whose source is `text`, as far as it applies.
    pub fn open(
        workspace: &'a Workspace,
        lab: Lab,
        subject: Subject,
        text: &str,
        origin: Scenario,
    ) -> Result<Self> {
        let comments = text.lines().map_while(|line| line.strip_prefix('#')).map(str::trim);
        let task =
            if origin.goal().is_some() { comments.collect::<Vec<_>>().join(" ") } else { String::new() };
        let tree = Tree::of(text);
        let origin_end = tree.nodes.len() - 1;
        let mut session = Session {
            workspace,
            lab,
            subject,
            origin,
            origin_end,
            task,
            tree,
            current: 0,
            position: Position::default(),
            previous: Position::default(),
            deviation: None,
        };
        session.deviation = match session.go_to(origin_end) {
            Ok(deviation) => deviation,
            // The steps remain in the tree, so that `forward` can find the one that hangs or aborts.
            Err(error) if origin_end > 0 => {
                session.go_to(0)?;
                Some(format!("{error:#}"))
            }
            Err(error) => return Err(error),
        };
        session.previous = session.position.clone();
        Ok(session)
    }

    /// Executes a command that changes the position or saves it, and returns a remark for the user.
    pub fn execute(&mut self, line: &str) -> Result<Option<String>> {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            [] => bail!("expected a command"),
            _ if are_numbers(&words) => self.choose("deliver", &words),
            [
                verb @ ("deliver" | "fire" | "drop" | "lose" | "duplicate" | "dup" | "early"),
                ref numbers @ ..,
            ] if are_numbers(numbers) => self.choose(verb, numbers),
            ["run", steps, ref among @ ..] if are_numbers(&[steps]) => {
                self.advance(parse_count(&[steps])?, among, true)
            }
            ["run", ref among @ ..] => self.advance(1, among, true),
            ["flush", ref among @ ..] => self.advance(MAX_STEPS, among, false),
            ["back", ref arguments @ ..] => self.back(arguments),
            ["forward", ref arguments @ ..] => self.forward(arguments),
            ["goto", target] => {
                let target = parse_count(&[target])?;
                let last = self.tree.nodes.len() - 1;
                ensure!(target <= last, "the position must be 0 to {last}, got {target}");
                self.go_to(target)
            }
            ["save", name] => self.save(name).map(Some),
            ["drop" | "lose", "stale"] => self.drop_stale(),
            ["drop" | "lose", "all"] => self.drop_all(),
            ["drop", ref rest @ ..] => self.take(&[format!("lose {}", rest.join(" "))]),
            _ if scenario::is_step(line) => self.take(&[words.join(" ")]),
            [word, ..] => match COMMANDS.iter().find(|(name, ..)| *name == word) {
                Some((name, arguments, _)) => bail!("expected `{}`", format!("{name} {arguments}").trim()),
                None => bail!(
                    "unknown command `{word}`{}; next: help",
                    nearest::hint(word, COMMANDS.map(|(name, ..)| name))
                ),
            },
        }
    }

    /// Undoes the number of steps in `arguments`, or all steps if there are fewer.
    fn back(&mut self, arguments: &[&str]) -> Result<Option<String>> {
        let path = self.tree.path(self.current);
        ensure!(!path.is_empty(), "this is the start of the run");
        let remaining = path.len().saturating_sub(parse_count(arguments)?);
        self.go_to(path[..remaining].last().copied().unwrap_or(0))
    }

    /// Redoes the number of steps in `arguments`, or all steps of the branch if there are fewer.
    fn forward(&mut self, arguments: &[&str]) -> Result<Option<String>> {
        ensure!(self.position.violation.is_none(), "the run has ended with a violation; next: back");
        let mut target = self.current;
        for _ in 0..parse_count(arguments)? {
            let Some(next) = self.tree.nodes[target].next else { break };
            target = next;
        }
        ensure!(target != self.current, "there is no step to redo");
        self.go_to(target)
    }

    /// Returns whether a field of the node at `index` has changed in the last command.
    pub fn has_changed(&self, index: usize, field: &(String, String)) -> bool {
        self.previous.nodes.get(index).is_some_and(|node| !node.fields.contains(field))
    }

    /// Returns the indices of the log entries of the node at `index` that the last command has added or replaced.
    pub fn changed_entries(&self, index: usize) -> Vec<u64> {
        let Some(log) = &self.position.nodes[index].log else { return Vec::new() };
        let Some(before) = &self.previous.nodes[index].log else { return Vec::new() };
        let mut changed = Vec::new();
        for entry in log.compacted + 1..=log.last_index() {
            if log.cell(entry).map(|cell| &cell.label) != before.cell(entry).map(|cell| &cell.label) {
                changed.push(entry);
            }
        }
        changed
    }

    /// Returns whether the goal has been reached without a violation, or `None` if this is not a puzzle.
    pub fn is_solved(&self) -> Option<bool> {
        let goal = self.origin.goal()?;
        Some(self.position.violation.is_none() && self.position.reached.iter().any(|reached| reached == goal))
    }

    fn choice(&self, number: &str) -> Result<Choice<'_>> {
        let Position { messages, timers, .. } = &self.position;
        let mut choices = messages.iter().map(Choice::Message).chain(timers.iter().map(Choice::Timer));
        let choice = number.parse::<usize>().ok().and_then(|number| choices.nth(number.checked_sub(1)?));
        choice.with_context(|| match messages.len() + timers.len() {
            0 => "no message is in flight, and no timer is set".to_owned(),
            last => format!("the choice must be 1 to {last}, got {number}"),
        })
    }

    /// Applies `verb` to the numbered choices of the current position.
    fn choose(&mut self, verb: &str, numbers: &[&str]) -> Result<Option<String>> {
        ensure!(!numbers.is_empty(), "expected the number of a choice, as in `{verb} 1`");
        let step = |number: &&str| match (self.choice(number)?, verb) {
            (Choice::Message(message), "deliver") => Ok(message.step("deliver")),
            (Choice::Message(message), "drop" | "lose") => Ok(message.step("lose")),
            (Choice::Message(message), "duplicate" | "dup") => Ok(message.step("duplicate")),
            (Choice::Message(_), _) => bail!("`{verb}` needs a timer, but {number} is a message"),
            (Choice::Timer(timer), "early") => Ok(timer.early_step()),
            // The time to wait is known only for the current position.
            (Choice::Timer(_), "deliver" | "fire") if numbers.len() > 1 => {
                bail!("{number} is a timer; fire timers one at a time")
            }
            (Choice::Timer(timer), "deliver" | "fire") => Ok(timer.step()),
            (Choice::Timer(_), _) => bail!("`{verb}` needs a message, but {number} is a timer"),
        };
        self.take(&numbers.iter().map(step).collect::<Result<Vec<_>>>()?)
    }

    fn drop_stale(&mut self) -> Result<Option<String>> {
        let copies = stale::copies(&self.position)?;
        self.drop_copies(&copies)
    }

    fn drop_all(&mut self) -> Result<Option<String>> {
        let copies: Vec<usize> = self.position.messages.iter().map(|message| message.ids.len()).collect();
        self.drop_copies(&copies)
    }

    /// Drops the given number of copies of each message in flight. This is a single step, which one `back` undoes.
    fn drop_copies(&mut self, copies: &[usize]) -> Result<Option<String>> {
        let mut lines = Vec::new();
        for (message, count) in self.position.messages.iter().zip(copies) {
            lines.extend(std::iter::repeat_n(message.step("lose"), *count));
        }
        if !lines.is_empty() {
            self.take(&[lines.join("\n")])?;
        }
        Ok(Some(format!("dropped {}", plural(lines.len(), "message"))))
    }

    /// Takes `steps`, which are in scenario syntax, or none of them if one is impossible.
    fn take(&mut self, steps: &[String]) -> Result<Option<String>> {
        let text = format!("{}{}\n", self.tree.scenario(self.current), steps.join("\n"));
        Scenario::read(&text)
            .map_err(|error| anyhow!("found {}, expected {}", error.read, error.expected))?;
        let position = self.extend(text, Advance::default())?;
        self.append(steps, position)
    }

    fn advance(&mut self, steps: usize, among: &[&str], timers: bool) -> Result<Option<String>> {
        ensure!(
            (1..=MAX_STEPS).contains(&steps),
            "the number of steps must be 1 to {MAX_STEPS}, got {steps}"
        );
        let names: Vec<&str> = self.origin.nodes().iter().map(|name| &**name).collect();
        if let Some(unknown) = among.iter().find(|name| !names.contains(name)) {
            bail!("unknown node `{unknown}`; expected one of: {}", names.join(" "));
        }
        let advance = Advance { steps, among: among.iter().map(|&name| name.into()).collect(), timers };
        let position = self.extend(self.tree.scenario(self.current), advance)?;
        let steps = position.appended.clone();
        let before = self.tree.path(self.current).len();
        self.append(&steps, position)?;
        Ok(Some(format!("took {}", plural(self.tree.path(self.current).len() - before, "step"))))
    }

    /// Returns the position at the end of a scenario that continues the current one.
    fn extend(&self, scenario: String, advance: Advance) -> Result<Position> {
        ensure!(self.position.violation.is_none(), "the run has ended with a violation; next: back");
        let response = self.subject.ask(&Request { scenario, advance, with_assertions: false })?;
        response.map_err(|deviation| anyhow!("cannot `{}`: {}", deviation.step, deviation.why))
    }

    /// Adds `steps` to the tree, and moves to `position`, which is at their end.
    fn append(&mut self, steps: &[String], position: Position) -> Result<Option<String>> {
        let mut end = self.current;
        for step in steps {
            end = self.tree.add(end, step);
        }
        self.arrive(end, position)?;
        Ok(None)
    }

    fn replay(&self, end: usize, with_assertions: bool) -> Result<Response> {
        self.subject.ask(&Request {
            scenario: self.tree.scenario(end),
            advance: Advance::default(),
            with_assertions,
        })
    }

    /// Moves to `target`, or as close to it as the steps apply. In that case, returns the reason.
    fn go_to(&mut self, target: usize) -> Result<Option<String>> {
        let with_assertions = target == self.origin_end && self.origin.test().is_some();
        match self.replay(target, with_assertions)? {
            Ok(position) => {
                self.arrive(target, position)?;
                Ok(None)
            }
            Err(deviation) => {
                let Some(failed) = self.tree.at_line(target, deviation.line) else { bail!("{deviation}") };
                self.go_to(self.tree.nodes[failed].parent)?;
                let number = self.tree.path(failed).len();
                let count = self.tree.path(target).len();
                Ok(Some(format!(
                    "step {number} of {count} no longer applies: `{}`: {}",
                    deviation.step, deviation.why
                )))
            }
        }
    }

    /// Moves to `end`, whose position is `position`, or to the first step before it that violates an invariant.
    fn arrive(&mut self, mut end: usize, mut position: Position) -> Result<()> {
        if position.violation.is_some() {
            // The client history is checked only at the end of a replay, so search for the shortest violating path.
            let path = self.tree.path(end);
            let mut low = match path.iter().position(|index| *index == self.current) {
                Some(current) if self.position.violation.is_none() => current + 1,
                _ => 0,
            };
            let mut high = path.len().saturating_sub(1);
            while low < high {
                let middle = (low + high) / 2;
                match self.replay(path[middle], false)? {
                    Ok(earlier) if earlier.violation.is_some() => {
                        high = middle;
                        end = path[middle];
                        position = earlier;
                    }
                    _ => low = middle + 1,
                }
            }
            self.tree.nodes[end].violates = true;
        }
        for index in self.tree.path(end) {
            let parent = self.tree.nodes[index].parent;
            self.tree.nodes[parent].next = Some(index);
        }
        self.current = end;
        self.deviation = None;
        self.previous = std::mem::replace(&mut self.position, position);
        Ok(())
    }

    fn save(&self, name: &str) -> Result<String> {
        let name = name.trim_suffix(".txt");
        let is_valid = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-');
        ensure!(is_valid, "the name may contain only letters, digits, `_` and `-`, got `{name}`");
        let path = self.lab.folder.path.join(format!("tests/scenarios/{name}.txt"));
        let shown = self.workspace.shown(&path);
        let lab_line = if self.origin.lab().is_none() {
            format!("lab {}\n", self.lab.folder.name)
        } else {
            String::new()
        };
        let task = if self.task.is_empty() { String::new() } else { format!("# {}\n", self.task) };
        let scenario = task + &lab_line + &self.tree.scenario(self.current);
        ensure!(
            !path.exists() || text::read(&path).is_ok_and(|saved| saved == scenario),
            "{shown} exists; next: choose another name, or delete the file"
        );
        files::write(&path, scenario)?;
        let test = match self.origin.test() {
            Some(graded) if self.lab.test(graded).is_ok() => graded.to_owned(),
            Some(ungraded) => format!("--lib --test '*' {ungraded}"),
            None => "--test scenarios".to_owned(),
        };
        Ok(format!("saved {shown}; `cargo test -p {} {test}` replays it", self.lab.package()))
    }
}
