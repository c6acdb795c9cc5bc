//! Colors the comments, strings, numbers and keywords of source code.
//!
//! Every starter compiles this tool, so the book uses a small lexer instead of a highlighting library.

use pulldown_cmark::{CodeBlockKind, Event, Tag, TagEnd};
use simnet::page::escape_html;

/// The lexical rules of a language.
struct Syntax {
    /// The text that starts a comment, which ends with its line.
    comment: &'static str,
    /// The opening and closing delimiters of strings. The first pair that matches is used.
    strings: &'static [(&'static str, &'static str)],
    /// The keywords, separated by spaces.
    keywords: &'static str,
    /// Whether numbers and capitalized words are colored.
    has_literals: bool,
}

const RUST: Syntax = Syntax {
    comment: "//",
    strings: &[("r#\"", "\"#"), ("\"", "\""), ("'\"", "'"), ("'\\", "'")],
    keywords: "as async await break const continue crate dyn else enum false fn for if impl in let loop match mod \
               move mut pub ref return self static struct super trait true type unsafe use where while",
    has_literals: true,
};
const PYTHON: Syntax = Syntax {
    comment: "#",
    strings: &[("\"\"\"", "\"\"\""), ("\"", "\""), ("'", "'")],
    keywords: "and as assert async await break class continue def elif else except finally for from if import in \
               is lambda not or pass raise return try while with yield",
    has_literals: true,
};
/// TOML and JSON.
const DATA: Syntax = Syntax {
    comment: "#",
    strings: &[("\"\"\"", "\"\"\""), ("'''", "'''"), ("\"", "\"")],
    keywords: "true false null",
    has_literals: true,
};
const SHELL: Syntax = Syntax { comment: "#", strings: &[("\"", "\"")], keywords: "", has_literals: false };

/// The prompt of Mininet's command line.
const MININET_PROMPT: &str = "mininet> ";

/// Replaces the text of each fenced code block with colored HTML.
pub fn code_blocks(events: &mut [Event<'_>]) {
    let mut language = None;
    for event in events {
        match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) => {
                language = info.split([',', ' ']).next().map(str::to_owned);
            }
            Event::End(TagEnd::CodeBlock) => language = None,
            Event::Text(code) => {
                if let Some(language) = &language {
                    *event = Event::InlineHtml(html(language, code).into());
                }
            }
            _ => {}
        }
    }
}

/// Returns `code` as HTML. `language` is the tag of a code block or the extension of a file. Code in an unknown
/// language is only escaped.
pub fn html(language: &str, code: &str) -> String {
    match language {
        "rust" | "rs" => RUST.html(code),
        "python" | "py" => PYTHON.html(code),
        "toml" | "json" => DATA.html(code),
        "" | "sh" | "bash" | "text" if code.lines().any(|line| prompt_of(line).is_some()) => session(code),
        // In the handouts, a block without a tag holds commands.
        "" | "sh" | "bash" => SHELL.html(code),
        "console" | "mininet" => session(code),
        _ => escape_html(code),
    }
}

/// Renders a terminal session. The commands are in `<b>` elements, which are all that `blocks.js` copies.
fn session(code: &str) -> String {
    let mut html = String::new();
    let mut continues_command = false;
    for line in code.split_inclusive('\n') {
        let command = if continues_command {
            line
        } else if let Some(prompt) = prompt_of(line) {
            html.push_str(&span("comment", prompt));
            &line[prompt.len()..]
        } else {
            html.push_str(&escape_html(line));
            continue;
        };
        html.push_str(&format!("<b>{}</b>", SHELL.html(command)));
        continues_command = command.ends_with("\\\n");
    }
    html
}

/// Returns the prompt with which `line` starts: `$ `, that of a named terminal such as `server$ `, or Mininet's.
fn prompt_of(line: &str) -> Option<&str> {
    if line.starts_with(MININET_PROMPT) {
        return Some(MININET_PROMPT);
    }
    let after_name = line.trim_start_matches(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit());
    let command = after_name.strip_prefix("$ ")?;
    line.strip_suffix(command)
}

fn span(class: &str, text: &str) -> String {
    format!("<span class=\"{class}\">{}</span>", escape_html(text))
}

impl Syntax {
    fn html(&self, code: &str) -> String {
        let mut html = String::new();
        let mut rest = code;
        let mut follows_space = true;
        while !rest.is_empty() {
            let (class, length) = self.token(rest, follows_space);
            let (token, after) = rest.split_at(length);
            match class {
                Some(class) => html.push_str(&span(class, token)),
                None => html.push_str(&escape_html(token)),
            }
            follows_space = token.ends_with(char::is_whitespace);
            rest = after;
        }
        html
    }

    /// Returns the CSS class and the length of the token at the start of `code`, which is not empty.
    fn token(&self, code: &str, follows_space: bool) -> (Option<&'static str>, usize) {
        if follows_space && code.starts_with(self.comment) {
            return (Some("comment"), code.find('\n').unwrap_or(code.len()));
        }
        if let Some(length) = self.string_length(code) {
            return (Some("string"), length);
        }

        let word_length = code.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(code.len());
        if word_length == 0 {
            return (None, code.chars().next().map_or(0, char::len_utf8));
        }
        (self.word_class(&code[..word_length]), word_length)
    }

    fn word_class(&self, word: &str) -> Option<&'static str> {
        if self.keywords.split(' ').any(|keyword| keyword == word) {
            Some("keyword")
        } else if self.has_literals && word.starts_with(|c: char| c.is_ascii_digit()) {
            Some("number")
        } else if self.has_literals && word.starts_with(char::is_uppercase) {
            Some("type")
        } else {
            None
        }
    }

    /// Returns the length of the string at the start of `code`, if one starts there and is closed.
    fn string_length(&self, code: &str) -> Option<usize> {
        let (open, close) = self.strings.iter().find(|(open, _)| code.starts_with(open))?;
        let mut is_escaped = open.ends_with('\\');
        for (offset, character) in code.char_indices().skip(open.len()) {
            if !is_escaped && code[offset..].starts_with(close) {
                return Some(offset + close.len());
            }
            is_escaped = !is_escaped && character == '\\';
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the highlighted code, with each span written as `{class:text}`.
    fn marked(language: &str, code: &str) -> String {
        let html = html(language, code);
        html.replace("<span class=\"", "{")
            .replace("\">", ":")
            .replace("</span>", "}")
            .replace("&quot;", "\"")
    }

    #[test]
    fn comments_and_strings_hide_each_other() {
        assert_eq!(
            marked("rust", "let é = Some(\"a \\\" // b\"); // \"if\" 1\n2"),
            "{keyword:let} é = {type:Some}({string:\"a \\\" // b\"}); {comment:// \"if\" 1}\n{number:2}"
        );
        assert_eq!(marked("toml", "a1 = \"#\" # b"), "a1 = {string:\"#\"} {comment:# b}");
        assert_eq!(marked("sh", "open a#b \"unclosed"), "open a#b \"unclosed");
    }

    #[test]
    fn a_quote_in_a_character_literal_starts_no_string() {
        assert!(marked("rust", "['\"', '\\''] if \"").contains("] {keyword:if} \""));
    }

    #[test]
    fn a_command_may_have_a_named_prompt_and_several_lines() {
        for language in ["", "text", "console"] {
            assert_eq!(
                marked(language, "c1$ a \\\n  b\nit costs 5$ each\n"),
                "{comment:c1$ }<b>a \\\n</b><b>  b\n</b>it costs 5$ each\n"
            );
        }
    }

    #[test]
    fn only_the_commands_of_a_session_are_highlighted() {
        assert_eq!(marked("console", "$ ls\n# <a>\n"), "{comment:$ }<b>ls\n</b># &lt;a&gt;\n");
    }
}
