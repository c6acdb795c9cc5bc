//! Stubs out a function that does not compile, so that the rest of its file can still earn points.

use crate::syntax::functions;

/// The body that replaces the original one.
pub const STUB_BODY: &str = "todo!(\"this function does not compile\")";

/// Replaces the body of the innermost function that contains `line`, and returns the new text and the
/// function's name.
///
/// Returns `None` if no function contains the line, or if the function is already a stub. Line numbers are
/// preserved.
pub fn without_function(text: &str, line: usize) -> Option<(String, String)> {
    let function =
        functions::all(text).into_iter().find(|function| (function.opens..=function.ends).contains(&line))?;
    Some((without_body(text, function.opens, function.ends)?, function.name))
}

/// Replaces the text between the braces on the lines `first` and `last` with [`STUB_BODY`].
fn without_body(text: &str, first: usize, last: usize) -> Option<String> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let opening = lines.get(first - 1)?.clone();
    let closing = lines.get(last - 1)?.clone();
    if opening.contains(STUB_BODY) {
        return None;
    }
    let begin = if first == last { opening.find('{')? } else { opening.rfind('{')? };
    let end = if first == last { closing.rfind('}')? } else { closing.find('}')? };
    lines[first - 1..last].fill(String::new());
    lines[first - 1].push_str(&format!("{} {STUB_BODY} ", &opening[..=begin]));
    lines[last - 1].push_str(&closing[end..]);
    Some(lines.join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "impl A {\n    fn one(&self) -> u8 {\n        if x {\n            \"}\"\n        }\n    }\n\n    fn two() { 2 }\n}\n";

    #[test]
    fn body_is_replaced_and_line_numbers_are_preserved() {
        let (text, name) = without_function(FILE, 4).unwrap();
        assert_eq!(name, "one");
        assert_eq!(text.lines().count(), FILE.lines().count());
        assert!(
            text.starts_with(&format!("impl A {{\n    fn one(&self) -> u8 {{ {STUB_BODY} \n\n\n\n}}\n")),
            "{text}"
        );
        assert!(text.ends_with("    fn two() { 2 }\n}\n"), "{text}");
        assert_eq!(without_function(&text, 4), None, "the function is already a stub");
        let (text, name) = without_function(FILE, 8).unwrap();
        assert_eq!(
            (name.as_str(), text.lines().nth(7)),
            ("two", Some(&*format!("    fn two() {{ {STUB_BODY} }}")))
        );
    }

    #[test]
    fn error_outside_a_function_cannot_be_stubbed_out() {
        assert_eq!(without_function(FILE, 1), None);
        assert_eq!(without_function("fn a( {{\n", 1), None);
        assert_eq!(without_function("}\n", 1), None);
        let declared = "trait A {\n    fn one(&self);\n}\nimpl B {\n    x\n}\n";
        assert_eq!(without_function(declared, 5), None, "a declaration has no body to replace");
        assert!(without_function("fn a(b: [u8; 4]) -> [u8; 2] {\n    x\n}\n", 2).is_some());
    }
}
