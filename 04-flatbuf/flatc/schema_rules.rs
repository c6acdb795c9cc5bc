//! Refuses a schema that could make flatc read another file, or write code of the schema's choosing. Provided code.
//!
//! flatc copies a schema's strings into the generated code without escaping them, and that code may be unsafe. Grading
//! runs this check too, because it trusts the generated code.

/// Checks the text of a schema. The error says what to remove.
pub fn check(schema: &str) -> Result<(), String> {
    // flatc's templates have placeholders of this form, which it also expands in the comments that it copies.
    if schema.contains("{{") {
        return Err("it has `{{`; next: put a space between the braces".to_owned());
    }

    // A backslash escapes a quote in a string, and joins two lines of generated code if it ends a comment.
    if schema.contains('\\') {
        return Err("it has a backslash; next: remove it".to_owned());
    }

    let tokens = tokens(schema)?;
    for pair in tokens.windows(2) {
        match pair {
            ["include" | "native_include", path] if is_string(path) => {
                return Err(format!("it includes {path}; next: declare everything in this file"));
            }
            ["string", "="] => {
                return Err("a string field has a default; next: remove the default".to_owned());
            }
            _ => {}
        }
    }
    Ok(())
}

/// Splits a schema into words, strings and other characters. Like flatc, it skips comments and white space.
fn tokens(schema: &str) -> Result<Vec<&str>, String> {
    let mut tokens = Vec::new();
    let mut rest = schema;
    while let Some(first) = rest.chars().next() {
        let length = if rest.starts_with("//") {
            rest.find(['\n', '\r']).unwrap_or(rest.len())
        } else if let Some(comment) = rest.strip_prefix("/*") {
            comment.find("*/").map_or(rest.len(), |end| end + "/**/".len())
        } else if is_string(rest) {
            string_length(rest)?
        } else if is_in_word(first) {
            rest.find(|next| !is_in_word(next)).unwrap_or(rest.len())
        } else {
            first.len_utf8()
        };

        let (token, after) = rest.split_at(length);
        if !token.starts_with("//") && !token.starts_with("/*") && !first.is_whitespace() {
            tokens.push(token);
        }
        rest = after;
    }
    Ok(tokens)
}

/// Returns the length of the string at the start of `text`, with its quotes. Fails unless it is harmless in Rust code.
fn string_length(text: &str) -> Result<usize, String> {
    let (quote, inside) = text.split_at(1);
    let Some((contents, _)) = inside.split_once(quote) else {
        return Err(format!("a string has no closing {quote}; next: add it"));
    };
    if contents.contains('"') || contents.contains(char::is_control) {
        return Err(format!(
            "the string {contents:?} has a double quote or a control character; next: remove it"
        ));
    }
    Ok(contents.len() + 2)
}

fn is_string(token: &str) -> bool {
    token.starts_with(['"', '\''])
}

fn is_in_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}
