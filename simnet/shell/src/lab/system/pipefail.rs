//! Keeps bash's option `pipefail` from failing a probe that has found its match.
//!
//! In `curl … | grep -q leader`, grep exits at the first match, and curl then fails to write the rest. The option has to
//! stay, because a probe may rely on it to see a real failure of curl.

/// The programs that may exit before the end of their input.
const READERS: [&str; 4] = ["grep", "egrep", "fgrep", "head"];
/// Runs its arguments, and then reads the rest of a piped input.
const DRAINED: &str = r#"drained() { local status=0; command "$@" || status=$?; [ ! -p /dev/stdin ] || cat >/dev/null; return $status; }; "#;

/// Returns `script`, in which each reader that would close its pipe early reads it to its end.
pub(super) fn with_drained_pipes(script: &str) -> String {
    let mut functions = DRAINED.to_string();
    for reader in READERS.into_iter().filter(|reader| closes_early(script, reader)) {
        functions.push_str(&format!(r#"{reader}() {{ drained {reader} "$@"; }}; "#));
    }
    functions + script
}

fn closes_early(script: &str, reader: &str) -> bool {
    let script = script.replace("||", ";").replace("|&", "|").replace("\\\n", " ");
    for stage in script.split('|').skip(1) {
        let command = stage.trim_start().split([';', '&', '\n']).next().unwrap_or_default();
        let mut words = command.split_whitespace().skip_while(|word| word.contains('='));
        if words.next() == Some(reader) && (reader == "head" || words.any(stops_at_a_match)) {
            return true;
        }
    }
    false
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
    fn only_an_early_exit_needs_draining() {
        for script in ["a | grep -q x", "a|grep -Eq 'x|y' && b", "a |\n grep x --quiet"] {
            assert!(closes_early(script, "grep"), "{script}");
        }
        for script in ["false | cat", "a | grep x", "a | cat || grep -q x file"] {
            assert!(!closes_early(script, "grep"), "{script}");
        }
    }
}
