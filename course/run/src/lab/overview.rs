//! The `[overview]` table of `lab.toml`, which selects the events of a run that the handout's first figure
//! shows.

use serde::Deserialize;
use std::fmt;

/// The columns and rows of `overview.svg`. The format is documented in `docs/file-formats.md`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Overview {
    /// The nodes, from left to right.
    pub(crate) columns: Vec<Column>,
    /// The events and notes, from top to bottom.
    pub(crate) rows: Vec<Row>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Column {
    /// The node's name in the run, such as `a1`.
    pub(crate) node: String,
    /// A word that is shown above the name, such as `acceptor`.
    pub(crate) role: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) enum Row {
    /// `a -> b: Name` for a delivered message, or `a -x b: Name` for a lost one.
    Message { from: String, to: String, name: String, is_lost: bool },
    /// `a crashes`.
    Crash { node: String },
    /// `a: text`, or `a b: text` for a note about several nodes.
    Note { nodes: Vec<String>, text: String },
}

impl TryFrom<String> for Row {
    type Error = String;

    fn try_from(row: String) -> Result<Self, String> {
        let (subject, text) = row.split_once(':').unwrap_or((&row, ""));
        let words: Vec<&str> = subject.split_whitespace().collect();
        let text = text.trim().to_owned();
        let has_arrow = subject.contains("->") || words.contains(&"-x");
        match words[..] {
            [from, arrow @ ("->" | "-x"), to] if from != to && !text.is_empty() => {
                Ok(Row::Message { from: from.into(), to: to.into(), name: text, is_lost: arrow == "-x" })
            }
            [node, "crashes"] if text.is_empty() => Ok(Row::Crash { node: node.into() }),
            [_, ..] if !has_arrow && !text.is_empty() => {
                Ok(Row::Note { nodes: words.into_iter().map(str::to_owned).collect(), text })
            }
            _ => Err(format!(
                "\"{row}\" is not a row; expected \"a -> b: Message\" or \"a -x b: Message\" for two different \
                 nodes, \"a crashes\" or \"a: a note\""
            )),
        }
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Row::Message { from, to, name, is_lost: false } => write!(f, "{from} -> {to}: {name}"),
            Row::Message { from, to, name, is_lost: true } => write!(f, "{from} -x {to}: {name}"),
            Row::Crash { node } => write!(f, "{node} crashes"),
            Row::Note { nodes, text } => write!(f, "{}: {text}", nodes.join(" ")),
        }
    }
}
