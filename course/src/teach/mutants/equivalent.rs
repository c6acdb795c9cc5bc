//! Reads `bugs/equivalent.toml`, which lists the mutants that no test can or should catch, with reasons.

use anyhow::{Context, Result, ensure};
use course_run::lab::{self, Lab};
use serde::Deserialize;
use simnet::text;
use std::collections::BTreeMap;

/// The path of the file, relative to the lab's directory.
pub const FILE: &str = "bugs/equivalent.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Contents {
    #[serde(default)]
    equivalent: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    reason: String,
    mutants: Vec<String>,
}

/// Returns the reason for each listed mutant, by name. A lab without the file has none.
pub fn read(lab: &Lab) -> Result<BTreeMap<String, String>> {
    let path = lab.folder.path.join(FILE);
    if !path.exists() {
        return Ok(BTreeMap::new());
    }
    let text = text::read(&path).with_context(|| format!("cannot read {}", lab.file(FILE)))?;
    parse(&text).with_context(|| lab.file(FILE))
}

fn parse(text: &str) -> Result<BTreeMap<String, String>> {
    let mut reasons = BTreeMap::new();
    for Group { reason, mutants } in lab::parse::<Contents>(text)?.equivalent {
        for name in mutants {
            ensure!(!reason.trim().is_empty(), "the reason for \"{name}\" is empty");
            ensure!(reasons.insert(name.clone(), reason.clone()).is_none(), "\"{name}\" is listed twice");
        }
    }
    Ok(reasons)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_mutant_needs_exactly_one_reason() {
        let group = "[[equivalent]]\nreason = \"why\"\nmutants = [\"a\", \"b\"]\n";
        assert_eq!(parse(group).unwrap()["b"], "why");
        assert_eq!(parse(&group.repeat(2)).unwrap_err().to_string(), "\"a\" is listed twice");
        assert_eq!(
            parse(&group.replace("why", " ")).unwrap_err().to_string(),
            "the reason for \"a\" is empty"
        );
    }
}
