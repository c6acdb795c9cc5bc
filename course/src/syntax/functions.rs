//! Locates the functions in a Rust file. It works on tokens, so the file does not need to compile.

use super::tokens;

/// The location of a function that has a body. Lines are 1-based.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Function {
    /// The identifier after `fn`, without the enclosing type or module.
    pub name: String,
    /// The line of the `fn` keyword.
    pub begins: usize,
    /// The line of the body's opening brace.
    pub opens: usize,
    /// The line of the body's closing brace.
    pub ends: usize,
}

/// A function whose closing brace has not been reached yet. The fields are those of [`Function`].
struct OpenFunction<'a> {
    name: &'a str,
    begins: usize,
    opens: usize,
}

/// Returns all functions, each nested function before the one that contains it. Stops at the first unmatched
/// closing brace.
pub fn all(text: &str) -> Vec<Function> {
    let tokens = tokens::read(text);
    let mut found = Vec::new();
    // One entry per open brace, which is `None` unless the brace starts a function body.
    let mut open: Vec<Option<OpenFunction>> = Vec::new();
    let mut pending_signature = None;
    // A `;` ends a declaration without a body, except inside brackets, as in `fn a(b: [u8; 4]) {`.
    let mut brackets = 0_usize;
    let mut signature_brackets = 0;
    for (index, token) in tokens.iter().enumerate() {
        match token.text.as_str() {
            "(" | "[" => brackets += 1,
            ")" | "]" => brackets = brackets.saturating_sub(1),
            ";" if brackets == 0 => pending_signature = None,
            "fn" => {
                // Without a name, this is a pointer type such as `fn(u8)`, which may be part of a signature.
                if let Some(name) = tokens.get(index + 1)
                    && is_identifier(&name.text)
                {
                    pending_signature = Some((name.text.as_str(), token.line));
                    signature_brackets = brackets;
                }
            }
            // A brace among the parameters belongs to a pattern, as in `fn a(Point { x, y }: Point) {`.
            "{" if brackets > signature_brackets => open.push(None),
            "{" => match pending_signature.take() {
                Some((name, begins)) => open.push(Some(OpenFunction { name, begins, opens: token.line })),
                None => open.push(None),
            },
            "}" => {
                let Some(closed) = open.pop() else { return found };
                if let Some(OpenFunction { name, begins, opens }) = closed {
                    found.push(Function { name: name.to_owned(), begins, opens, ends: token.line });
                }
            }
            _ => {}
        }
    }
    found
}

fn is_identifier(token: &str) -> bool {
    token.starts_with(|first: char| first.is_alphabetic() || first == '_')
}

/// Returns the source of a function, dedented and without comments, which could give away an exam answer.
pub fn code(text: &str, function: &Function) -> String {
    let code = super::without_comments(text);
    let pairs =
        text.lines().zip(code.lines()).skip(function.begins - 1).take(function.ends + 1 - function.begins);
    let mut lines = Vec::new();
    for (original, code) in pairs {
        let is_only_comment = code.trim().is_empty() && !original.trim().is_empty();
        if !is_only_comment {
            lines.push(code);
        }
    }
    let indent = lines.first().map_or(0, |line| line.len() - line.trim_start().len());
    lines.iter().map(|line| format!("{}\n", line.get(indent..).unwrap_or_default().trim_end())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listing_has_the_body_after_a_pattern_and_no_trailing_comment() {
        let text = "fn a(Point { x }: Point) {\n    return; // Too late.\n}\n";
        assert_eq!(code(text, &all(text)[0]), "fn a(Point { x }: Point) {\n    return;\n}\n");
    }

    #[test]
    fn function_pointer_does_not_hide_the_function_that_takes_or_returns_it() {
        let text = "struct S { f: fn() }\nfn a(f: fn(u8) -> u8) {}\nfn b() -> fn() { || {} }\n";
        let names: Vec<String> = all(text).into_iter().map(|function| function.name).collect();
        assert_eq!(names, ["a", "b"]);
    }

    #[test]
    fn nested_functions_are_listed_first() {
        let text = "impl A {\n    /// Adds.\n    fn add(\n        &self,\n    ) -> u8 {\n        // Here.\n        fn one() -> u8 { 1 }\n        one()\n    }\n}\n";
        let all = all(text);
        let spans: Vec<_> = all
            .iter()
            .map(|function| (&*function.name, function.begins, function.opens, function.ends))
            .collect();
        assert_eq!(spans, [("one", 7, 7, 7), ("add", 3, 5, 9)]);
        assert_eq!(
            code(text, &all[1]),
            "fn add(\n    &self,\n) -> u8 {\n    fn one() -> u8 { 1 }\n    one()\n}\n"
        );
    }
}
