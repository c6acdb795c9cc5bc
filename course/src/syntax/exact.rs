//! Splits Rust into tokens as the compiler does, for the rules of grading, which must not overlook any code.

use super::tokens::Token;
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// Returns the words, literals, brackets and punctuation characters of a file, or `None` if it has an invalid token
/// or an unbalanced bracket. A doc comment becomes a `#[doc = "…"]` attribute.
pub fn tokens(text: &str) -> Option<Vec<Token>> {
    // The compiler skips a `#!` line, in which a comment could seem to start.
    let text = text.trim_start_matches('\u{feff}');
    if text.starts_with("#!") && !text.starts_with("#![") {
        return None;
    }

    // A submission may nest brackets deeply, so this uses a stack instead of recursion.
    let mut tokens = Vec::new();
    let mut open = vec![text.replace("\r\n", "\n").parse::<TokenStream>().ok()?.into_iter()];
    let mut closing_brackets = Vec::new();
    while let Some(innermost) = open.last_mut() {
        match innermost.next() {
            Some(TokenTree::Group(group)) => {
                let (opening, closing) = match group.delimiter() {
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::Parenthesis | Delimiter::None => ("(", ")"),
                };
                tokens.push(Token { text: opening.to_owned(), line: group.span().start().line });
                closing_brackets.push(Token { text: closing.to_owned(), line: group.span().end().line });
                open.push(group.stream().into_iter());
            }
            Some(token) => tokens.push(Token { text: token.to_string(), line: token.span().start().line }),
            None => {
                open.pop();
                tokens.extend(closing_brackets.pop());
            }
        }
    }
    Some(tokens)
}
