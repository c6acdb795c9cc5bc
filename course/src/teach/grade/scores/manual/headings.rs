//! Recognizes the headings under which a number probably does not mean "add these points".

use anyhow::{Result, bail};

/// The words that mark a number in a heading as a maximum, as in `Design out of 20`.
const MAXIMUM_WORDS: [&str; 9] = ["out", "of", "max", "maximum", "p", "pt", "pts", "points", "marks"];

/// The beginnings of the words that name a penalty.
const PENALTY_STEMS: [&str; 6] = ["penal", "deduct", "subtracted", "lateness", "minus", "malus"];

/// Fails if `heading` states a maximum in another form than `NAME/MAX`. A number as in `Question 2` is not a maximum.
pub fn ensure_no_informal_maximum(heading: &str) -> Result<()> {
    let Some(last_digit) = heading.rfind(|c: char| c.is_ascii_digit()) else { return Ok(()) };
    let (through_number, after) = heading.split_at(last_digit + 1);
    let before = through_number.trim_end_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | ','));
    let number = through_number[before.len()..].trim_start_matches(['.', ',']);

    let (name, label) = match before.rsplit_once(['(', '[', '{', ':']) {
        Some((name, label)) => (name, Some(label)),
        None => (before, None),
    };
    let is_set_off = label.is_some_and(|label| words(label).iter().all(|word| is_maximum_word(word)));
    let follows_limit =
        words(before).last().is_some_and(|word| ["of", "max", "maximum"].contains(&word.as_str()));
    let has_unit = after.contains('%') || words(after).first().is_some_and(|word| is_maximum_word(word));
    let is_part_of_word = before.ends_with(char::is_alphabetic);
    if !(is_set_off || follows_limit || (has_unit && !is_part_of_word)) {
        return Ok(());
    }

    let name: Vec<&str> = name.split_whitespace().filter(|word| !is_maximum_word(word)).collect();
    let name = if name.is_empty() { "design".to_owned() } else { name.join(" ") };
    if is_penalty(&name) {
        bail!(
            "the column `{heading}` seems to state a maximum or a rate, which a penalty does not have; next: name it `{name}`, and fill it with negative points"
        );
    }
    bail!(
        "the column `{heading}` seems to state a maximum, but would count as a bonus; next: name it `{name}/{number}` to raise the maximum by {number}, or `{name}` for a bonus"
    )
}

/// Fails if `headings` are those of `grades.csv`, whose column `points` holds the points of the tests.
pub fn ensure_not_from_grades(headings: &[String]) -> Result<()> {
    if !headings.iter().any(|heading| heading.eq_ignore_ascii_case("points")) {
        return Ok(());
    }
    let has_identity_columns =
        ["student", "remark", "id", "name"].iter().all(|name| headings.iter().any(|heading| heading == name));
    for heading in headings {
        let name = heading.to_lowercase();
        let is_part = name.strip_prefix("part_").is_some_and(|letter| letter.len() == 1);
        let is_copied_remark = has_identity_columns && name == "remark";
        if is_part
            || is_copied_remark
            || ["lab", "max", "manual", "total", "total_max"].contains(&name.as_str())
        {
            bail!(
                "the columns `points` and `{heading}` come from grades.csv, so the tests would count twice; next: keep only `student` and your own columns, with names such as `design/20`, `late` and `bonus`"
            );
        }
    }
    Ok(())
}

/// Whether the column with this name holds a penalty, which must not be positive.
pub fn is_penalty(name: &str) -> bool {
    let words = words(name);
    let has_stem = words.iter().any(|word| PENALTY_STEMS.iter().any(|stem| word.starts_with(stem)));
    let is_loss =
        ["points off", "points lost", "lost points", "marks off", "marks lost"].contains(&&*words.join(" "));
    has_stem || is_loss || words.iter().any(|word| word == "late")
}

fn is_maximum_word(word: &str) -> bool {
    MAXIMUM_WORDS.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// Returns the lowercase words of `text`, without digits and punctuation.
fn words(text: &str) -> Vec<String> {
    text.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}
