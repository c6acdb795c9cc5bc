//! Sanitizes, abbreviates and wraps the labels of a chart.

/// The maximum width of a label, in columns. A wide character takes 2 columns.
const MAX_LABEL_WIDTH: usize = 24;

/// Replaces the characters that XML forbids, even when escaped, with U+FFFD.
pub(crate) fn xml_safe(text: &str) -> String {
    let is_forbidden =
        |character: char| character.is_control() || matches!(character, '\u{fffe}' | '\u{ffff}');
    text.chars().map(|character| if is_forbidden(character) { '\u{fffd}' } else { character }).collect()
}

/// Returns `name` as a label of at most 24 columns, replacing its middle with `…` if it is wider.
pub fn abbreviate(name: &str) -> String {
    let name = xml_safe(name);
    let characters: Vec<char> = name.chars().collect();
    if width(&name) <= MAX_LABEL_WIDTH {
        return name;
    }
    let half = (MAX_LABEL_WIDTH - 1) / 2;
    let fits = |characters: &mut dyn Iterator<Item = &char>| {
        let ends = characters.scan(0, |sum, character| {
            *sum += char_width(*character);
            Some(*sum)
        });
        ends.take_while(|end| *end <= half).count()
    };
    let front = fits(&mut characters.iter());
    let back = fits(&mut characters.iter().rev());
    let part = |characters: &[char]| characters.iter().collect::<String>();
    format!("{}…{}", part(&characters[..front]), part(&characters[characters.len() - back..]))
}

/// Estimates the width of a character in columns: 2 for East Asian characters and emoji, and 1 otherwise.
fn char_width(character: char) -> usize {
    if character < '\u{1100}' || character == '…' { 1 } else { 2 }
}

/// Estimates the width of `text` in columns.
pub(crate) fn width(text: &str) -> usize {
    text.chars().map(char_width).sum()
}

/// Breaks `text` into lines of at most `columns` columns, at spaces where possible.
pub(crate) fn wrap(text: &str, columns: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for character in xml_safe(text).chars() {
        line.push(character);
        if width(&line) > columns {
            let end = line.rfind(' ').unwrap_or(line.len() - character.len_utf8());
            let rest = line.split_off(end);
            lines.push(line);
            line = rest.trim_start().to_owned();
        }
    }
    if !line.is_empty() {
        lines.push(line);
    }
    lines
}
