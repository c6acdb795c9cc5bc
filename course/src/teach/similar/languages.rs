//! Splits source files of any language into tokens, without their comments, string literals and layout.

use crate::syntax::tokens::{self, Token};
use encoding_rs::UTF_8;

/// How a family of languages writes comments and strings.
struct Language {
    /// The file extensions and the names of the interpreters, separated by spaces.
    names: &'static str,
    line_comments: &'static [&'static str],
    /// The start and the end of each kind of comment or string that may span lines.
    blocks: &'static [(&'static str, &'static str)],
    /// The characters that enclose a string on one line.
    quotes: &'static str,
}

const TRIPLE_QUOTES: (&str, &str) = ("\"\"\"", "\"\"\"");

const LANGUAGES: [Language; 9] = [
    Language {
        names: "py pyw python pypy ex exs elixir",
        line_comments: &["#"],
        blocks: &[TRIPLE_QUOTES, ("'''", "'''")],
        quotes: "\"'",
    },
    Language {
        names: "c h cc cpp cxx hh hpp cs d dart go java js cjs mjs jsx ts mts tsx kt kts scala swift zig node nodejs deno bun",
        line_comments: &["//", "#!"],
        blocks: &[("/*", "*/"), TRIPLE_QUOTES, ("`", "`")],
        quotes: "\"'",
    },
    Language {
        names: "rb ruby cr pl pm perl sh bash zsh jl julia nim r",
        line_comments: &["#"],
        blocks: &[("\n=begin", "\n=end"), TRIPLE_QUOTES],
        quotes: "\"'",
    },
    Language { names: "php", line_comments: &["//", "#"], blocks: &[("/*", "*/")], quotes: "\"'" },
    Language { names: "lua luajit", line_comments: &["--", "#!"], blocks: &[("--[[", "]]")], quotes: "\"'" },
    Language {
        names: "hs runghc runhaskell",
        line_comments: &["--", "#!"],
        blocks: &[("{-", "-}")],
        quotes: "\"",
    },
    Language {
        names: "ml mli ocaml fs fsx",
        line_comments: &["//", "#!"],
        blocks: &[("(*", "*)")],
        quotes: "\"",
    },
    Language {
        names: "clj cljc cljs bb lisp scm rkt racket",
        line_comments: &[";", "#!"],
        blocks: &[("\"", "\"")],
        quotes: "",
    },
    Language { names: "erl hrl escript", line_comments: &["%", "#!"], blocks: &[], quotes: "\"" },
];

/// The rules for a language that is not listed, which cover the most common kinds of comment.
const UNKNOWN: Language = Language {
    names: "",
    line_comments: &["//", "#"],
    blocks: &[("/*", "*/"), TRIPLE_QUOTES],
    quotes: "\"'",
};

/// The extensions of documents, data and the files of package managers, which are not a student's code.
const NOT_CODE: &str = "md txt rst html pdf png jpg svg toml json jsonl yaml yml xml csv log lock mod sum";

/// The words that are compared literally in languages other than Rust. Any other word counts as an identifier.
const KEYWORDS: &str = "and async await break case catch class continue def defer do elif else elsif except \
    finally for func function if import in lambda new not or raise range return struct switch throw try unless \
    while with yield";

/// The letters that may precede the opening quote of a string, as in Python's `f"…"`.
const STRING_PREFIXES: &str = "bfruBFRU";

/// A token in the two forms in which it is compared.
#[derive(Clone, Debug)]
pub struct Word {
    pub token: Token,
    /// The token's text, except that all identifiers have the same shape, and so do all numbers.
    pub shape: String,
}

/// Returns whether the file at `path` may be a program, judging by its name.
pub fn may_be_code(path: &str) -> bool {
    !is_listed(NOT_CODE, &extension(path)) && !path.split('/').any(|part| part == "vendor")
}

/// Decodes a source file. Returns `None` for a binary file, such as an executable.
pub fn decode(bytes: &[u8]) -> Option<String> {
    // Invalid bytes are replaced, because one of them must not hide a file from the comparison.
    let (text, encoding, _) = UTF_8.decode(bytes);
    if encoding == UTF_8 && bytes.contains(&0) { None } else { Some(text.into_owned()) }
}

/// Returns the words of the file at `path`, without the punctuation that formatters add and remove.
pub fn words(path: &str, text: &str) -> Vec<Word> {
    let is_rust = extension(path) == "rs";
    let tokens = if is_rust { tokens::read(text) } else { language(path, text).tokens(text) };
    let mut words = Vec::new();
    for token in tokens {
        let shape = match token.text.as_str() {
            "," | ";" | "\\" => continue,
            _ if is_rust => token.shape(),
            keyword if is_listed(KEYWORDS, keyword) => keyword,
            name if name.starts_with(|first: char| first.is_alphabetic() || first == '_') => "n",
            _ => token.shape(),
        };
        words.push(Word { shape: shape.to_owned(), token });
    }
    words
}

fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

fn extension(path: &str) -> String {
    std::path::Path::new(path).extension().unwrap_or_default().to_string_lossy().to_lowercase()
}

/// Identifies a file's language by its extension, or else by the interpreter in its `#!` line.
fn language(path: &str, text: &str) -> &'static Language {
    let extension = extension(path);
    let shebang = text.lines().next().and_then(|line| line.strip_prefix("#!")).unwrap_or_default();
    let interpreters = shebang.split_whitespace().map(|word| {
        let program = word.rsplit('/').next().unwrap_or(word);
        program.trim_end_matches(|last: char| last.is_ascii_digit() || last == '.')
    });
    let mut names = [extension.as_str()].into_iter().chain(interpreters);
    names
        .find_map(|name| LANGUAGES.iter().find(|language| is_listed(language.names, name)))
        .unwrap_or(&UNKNOWN)
}

impl Language {
    fn tokens(&self, text: &str) -> Vec<Token> {
        // The added line lets a block that must start a line also start the file.
        let text = format!("\n{text}");
        let mut tokens = Vec::new();
        let mut line = 0;
        let mut rest = text.as_str();
        while let Some(first) = rest.chars().next() {
            let ignored = self.comment_or_string(rest);
            let length = ignored.unwrap_or_else(|| word_length(rest).max(first.len_utf8()));
            let (piece, after) = rest.split_at(length);
            let is_string_prefix = piece.len() <= 2
                && piece.chars().all(|letter| STRING_PREFIXES.contains(letter))
                && after.starts_with(|quote| self.quotes.contains(quote));
            if ignored.is_none() && !first.is_whitespace() && !is_string_prefix {
                tokens.push(Token { text: piece.to_owned(), line });
            }
            line += piece.matches('\n').count();
            rest = after;
        }
        tokens
    }

    /// If `text` starts with a comment or a string, returns its length in bytes.
    fn comment_or_string(&self, text: &str) -> Option<usize> {
        for (start, end) in self.blocks {
            if let Some(inside) = text.strip_prefix(start) {
                let is_string = start == end;
                let length = if is_string { find_unescaped(inside, end) } else { inside.find(end) };
                // A block that is never closed extends to the end of the file.
                let Some(length) = length else { return Some(text.len()) };
                return Some(start.len() + length + end.len());
            }
        }
        if self.line_comments.iter().any(|start| text.starts_with(start)) {
            return Some(text.find('\n').unwrap_or(text.len()));
        }
        // A quote without a partner on its line, as in a regular expression, is an ordinary token.
        let inside = text.strip_prefix(|quote| self.quotes.contains(quote))?;
        let length = find_unescaped(inside, &text[..1])?;
        if inside[..length].contains('\n') { None } else { Some(length + 2) }
    }
}

fn word_length(text: &str) -> usize {
    text.find(|character: char| !character.is_alphanumeric() && character != '_').unwrap_or(text.len())
}

/// Returns the position of the first `end` in `text` that no backslash escapes.
fn find_unescaped(text: &str, end: &str) -> Option<usize> {
    let mut characters = text.char_indices();
    while let Some((position, character)) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if text[position..].starts_with(end) {
            return Some(position);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shapes(path: &str, text: &str) -> String {
        words(path, text).into_iter().map(|word| word.shape).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn comments_strings_and_names_are_ignored_in_each_language() {
        for (path, text) in [
            ("a.py", "'''It's\n\"a\" node.'''\nif type: # it's late\r\n  match(f'#\\'', \\\n 1,)"),
            ("node", "#!/usr/bin/env python3.12\nif a: b(r\"/*\", 1)"),
            ("a.rb", "=begin\nit's\n=end\nif a: b('x', 1) # y"),
            ("a.js", "#!/usr/bin/node\n/* it's\n */ if a: b(`x\n//`, 'y', 1); // z"),
            ("A.JAVA", "if a: b(\"\"\"\nx\"\"\", '\"', 1);"),
            ("a.lua", "--[[ x\ny ]] if a: b(1) -- z"),
            ("a.hs", "{- x -} if a: b(1) -- z"),
            ("a.clj", "if a: b(\"x\ny\" 1) ; z"),
            ("a.unknown", "if a: b(1) # x\n// y"),
            ("a.rs", "if a: b(r#\"x\"#, 1,); /* y */"),
        ] {
            assert_eq!(shapes(path, text), "if n : n ( 0 )", "{path}");
        }
    }

    #[test]
    fn operators_that_start_comments_elsewhere_are_code() {
        assert_eq!(shapes("a.py", "a // b"), "n / / n");
        assert_eq!(shapes("a.js", "this.#a--\n/'/.test(b)\nc('d')"), "n . # n - - / ' / . n ( n ) n ( )");
    }

    #[test]
    fn words_keep_their_lines() {
        let lines: Vec<usize> = words("a.py", "a\n'''\n'''\nb").iter().map(|word| word.token.line).collect();
        assert_eq!(lines, [1, 4]);
    }

    #[test]
    fn text_is_decoded_as_editors_save_it() {
        for bytes in [&b"\xef\xbb\xbfab"[..], b"\xff\xfea\0b\0", b"\xfe\xff\0a\0b"] {
            assert_eq!(decode(bytes).as_deref(), Some("ab"));
        }
        assert_eq!(decode(b"\x7fELF\0"), None);
    }
}
