//! Decides whether a probe runs with bash's option `pipefail`.
//!
//! In `curl … | grep -q leader`, grep exits at the first match, and curl then fails to write the rest. With `pipefail`,
//! a match would make the probe fail. Other probes, such as `curl --fail … | cat`, need that option.

/// Returns whether `script` pipes into grep, and has a reader that may close its pipe early.
pub(super) fn hides_a_match(script: &str) -> bool {
    let script = script.replace("||", ";").replace("|&", "|").replace("\\\n", " ");
    let mut has_grep = false;
    let mut closes_early = false;
    for stage in script.split('|').skip(1) {
        let command = stage.trim_start().split([';', '&', '\n']).next().unwrap_or_default();
        let mut words = command.split_whitespace().skip_while(|word| word.contains('='));
        let program = words.next().unwrap_or_default();
        if program.ends_with("grep") {
            has_grep = true;
            closes_early |= words.any(stops_at_a_match);
        }
        closes_early |= program == "head";
    }
    has_grep && closes_early
}

fn stops_at_a_match(flag: &str) -> bool {
    match flag.strip_prefix("--") {
        Some(long) => ["quiet", "silent", "max-count"].iter().any(|name| long.starts_with(name)),
        None => flag.starts_with('-') && flag.contains(['q', 'm', 'l']),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_early_match_disables_pipefail() {
        for script in
            ["a | grep -q x", "a|grep -Eq 'x|y' && b", "a |\n grep x --quiet", "a | head -1 | grep x"]
        {
            assert!(hides_a_match(script), "{script}");
        }
        for script in ["false | cat", "a | grep x", "a | head -1", "a | cat || grep -q x file"] {
            assert!(!hides_a_match(script), "{script}");
        }
    }
}
