//! "Did you mean …?" suggestions for misspelled names.

/// Returns the name in `known` that is closest to `name`, if it is close enough to be a likely typo.
///
/// The Levenshtein distance may be at most 1/3 of the length of `name`, rounded up. Ties go to the first
/// name.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let allowed = name.chars().count().div_ceil(3);
    let (distance, candidate) = known
        .into_iter()
        .map(|candidate| (strsim::levenshtein(name, candidate), candidate))
        .min_by_key(|(distance, _)| *distance)?;
    if distance <= allowed { Some(candidate) } else { None }
}

/// Returns ``"; did you mean `x`?"`` to append to an error message, or an empty string if no name is close.
pub fn hint<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    nearest(name, known).map(|candidate| format!("; did you mean `{candidate}`?")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_is_matched_to_the_closest_name() {
        assert_eq!(nearest("paxso", ["paxos", "raft"]), Some("paxos"));
        assert_eq!(nearest("part_a_promise", ["part_a_promises", "part_b_x"]), Some("part_a_promises"));
    }

    #[test]
    fn an_unrelated_word_has_no_suggestion() {
        assert_eq!(nearest("kademlia", ["paxos", "raft"]), None);
    }
}
