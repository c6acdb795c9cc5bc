//! Parses `config.ini`, which selects the discovery and dissemination strategies.
//!
//! ```text
//! ; A line that starts with ; or # is a comment.
//! [Discovery]
//! Strategy=Centralized
//!
//! [Dissemination]
//! Strategy=Direct
//! ```
//!
//! Each section must appear exactly once. As in Python's `configparser`, `:` may replace `=`, whitespace
//! around keys and values is ignored, and keys are case-insensitive, while section names and values are
//! case-sensitive. Unknown names are errors, so that a typo such as `Stategy=Broker` cannot go unnoticed.

use serde::{Deserialize, Serialize};
use std::fmt;

/// How samples get from publishers to subscribers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Dissemination {
    /// Each publisher sends directly to its subscribers.
    #[default]
    Direct,
    /// All samples pass through one broker.
    Broker,
}

impl fmt::Display for Dissemination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Dissemination::Direct => "Direct",
            Dissemination::Broker => "Broker",
        })
    }
}

/// The contents of `config.ini`. The only discovery strategy is `Centralized`, so it is not stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The value of `Strategy` in the `[Dissemination]` section.
    pub dissemination: Dissemination,
}

const SECTIONS: &str = "[Discovery] or [Dissemination]";

impl Config {
    /// Parses the text of a `config.ini`, in the format that the module documentation describes.
    ///
    /// # Errors
    /// Returns one line of text for the first invalid line, which the closure `wrong` can build. It starts with
    /// `line N`, where the first line is 1, and contains the following:
    ///
    /// | mistake | the message must contain |
    /// |---|---|
    /// | an unknown section, or a key before the first section | `[Discovery] or [Dissemination]` |
    /// | a repeated section or key | `once` |
    /// | a line in a section without `=` or `:` | `=` |
    /// | a key other than `Strategy` | the key, as it is written |
    /// | a discovery strategy other than `Centralized` | the value, as it is written |
    /// | an unknown dissemination strategy | `Direct or Broker` |
    pub fn read(text: &str) -> Result<Self, String> {
        let mut section: Option<&str> = None;
        let mut seen: Vec<&str> = Vec::new();
        let mut discovery = None;
        let mut dissemination = None;
        for (index, line) in text.lines().enumerate() {
            let line = line.trim();
            let wrong = |read: &str, expected: &str| -> Result<Config, String> {
                Err(format!("line {}: found `{read}`, but expected {expected}", index + 1))
            };
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            // solution: begin — Part F: parse config.ini
            if let Some(name) = line.strip_circumfix('[', ']') {
                if !["Discovery", "Dissemination"].contains(&name) {
                    return wrong(line, SECTIONS);
                }
                if seen.contains(&name) {
                    return wrong(line, "each section once");
                }
                seen.push(name);
                section = Some(name);
                continue;
            }

            let Some(section) = section else { return wrong(line, SECTIONS) };
            let Some((key, value)) = line.split_once(['=', ':']) else { return wrong(line, "KEY=VALUE") };
            let key = key.trim();
            let value = value.trim();
            if !key.eq_ignore_ascii_case("Strategy") {
                return wrong(line, "the key Strategy");
            }
            let is_repeated = if section == "Discovery" {
                if value != "Centralized" {
                    return wrong(value, "Centralized");
                }
                discovery.replace(()).is_some()
            } else {
                let strategy = match value {
                    "Direct" => Dissemination::Direct,
                    "Broker" => Dissemination::Broker,
                    _ => return wrong(value, "Direct or Broker"),
                };
                dissemination.replace(strategy).is_some()
            };
            if is_repeated {
                return wrong(line, "each key once");
            }
            // solution: end
        }
        match (discovery, dissemination) {
            (Some(()), Some(dissemination)) => Ok(Config { dissemination }),
            (None, _) => {
                Err("there is no Strategy of [Discovery]; expected Strategy=Centralized".to_string())
            }
            (_, None) => {
                Err("there is no Strategy of [Dissemination]; expected Strategy=Direct or Strategy=Broker"
                    .to_string())
            }
        }
    }
}
