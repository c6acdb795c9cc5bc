//! The language of `raft shell`: a line becomes a request, and its answer becomes text. Pure.

use crate::message::{Ask, Change, Reply};
use crate::store::{Command, Expected, LONGEST_LIST, Lease, Op, Response, Store};
use simnet::NodeId;

/// The help text of the shell.
pub const HELP: &str = "\
key                     read a key; .key where the key is also a command
!key value              write it
&10s key value          write it, and let nobody else write it for so long (ms, s or m)
cas key old new         write it if its value is old; '' is: if it is not there
del key                 remove it
+table [from [end]]     the keys of a table, from one to before another; -table: the last first
^prefix [table]         the keys that begin so
ls                      the keys of this table; also ,,
show [table]            the keys with their values
@table key value        write a key of another table
,table key              read one
use table               go to another table
tables                  list them
newtable table          add one
rmtable table           remove one with all that it has
mv old new              rename one
members                 who is a member, and how each is
learn m4                let a node get the log
promote m4              give it a vote
remove m1               take it out
remove m1 --force       the same, even if the members that answer have no majority then; also promote
lead m2                 let this member lead
help, quit
A value with spaces stands in quotes: 'two words' or \"two words\".";

/// The most keys in a list.
const MOST: u32 = 1_000;

/// The request of a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// Nothing: the line is empty, or a remark after `#`.
    Empty,
    /// A command for the store. `keys_only` says that values are not shown.
    Store {
        /// The command.
        command: Command,
        /// Whether only keys are wanted.
        keys_only: bool,
    },
    /// A change of members or leader.
    Ask(Ask<Store>),
    /// Show the status of each member.
    Members,
    /// Go to this table.
    Use(String),
    /// Show the help text.
    Help,
    /// End.
    Quit,
}

/// Reads a line, typed where `table` is in use, by `holder` of leases.
///
/// # Errors
/// Says what is wrong with it, and how it is written.
pub fn parse(line: &str, table: &str, holder: &str) -> Result<Line, String> {
    let words = split(line)?;
    let Some(first) = words.first() else { return Ok(Line::Empty) };
    let rest: Vec<&str> = words[1..].iter().map(String::as_str).collect();
    let command = |table: &str, op| Command { table: table.to_string(), at_ms: 0, op };
    let on = |table: &str, op| Line::Store { command: command(table, op), keys_only: false };
    let get = |key: &str| Op::Get { key: key.to_string() };
    let put =
        |key: &str, value: &str, lease| Op::Put { key: key.to_string(), value: value.to_string(), lease };
    let range = |from: &str, to: &str, descending| Op::Range {
        from: from.to_string(),
        to: to.to_string(),
        descending,
        most: MOST,
    };
    // The short commands begin with a sign, such as the `!` of `!key`.
    let (sign, name) = first.split_at(first.chars().next().map_or(0, char::len_utf8));
    let wrong = |form: &str| Err(format!("`{}` is written {form}; `help` shows all", line.trim()));
    Ok(match (first.as_str(), rest.as_slice()) {
        ("help" | "?", []) => Line::Help,
        ("quit" | "exit", []) => Line::Quit,
        ("members" | "status", []) => Line::Members,
        ("tables", []) => on(table, Op::Tables),
        ("ls" | ",,", []) => Line::Store { command: command(table, range("", "", false)), keys_only: true },
        ("show", []) => on(table, range("", "", false)),
        ("show", [table]) => on(table, range("", "", false)),
        ("use", [table]) => Line::Use((*table).to_string()),
        ("newtable", [table]) => on(table, Op::MakeTable),
        ("rmtable", [table]) => on(table, Op::RemoveTable),
        ("mv", [old, new]) => on(old, Op::RenameTable { to: (*new).to_string() }),
        ("del", [key]) => on(table, Op::Delete { key: (*key).to_string(), holder: Some(holder.to_string()) }),
        ("cas", [key, old, new]) => {
            let expected =
                if old.is_empty() { Expected::Absent } else { Expected::Value((*old).to_string()) };
            on(table, Op::Cas { key: (*key).to_string(), expected, value: (*new).to_string(), lease: None })
        }
        ("learn", [node]) => Line::Ask(Ask::Change(Change::Learn(member(node)?))),
        ("promote", [node]) => Line::Ask(Ask::Change(Change::Promote(member(node)?))),
        ("remove", [node]) => Line::Ask(Ask::Change(Change::Remove(member(node)?))),
        ("lead", [node]) => Line::Ask(Ask::Transfer(member(node)?)),
        ("promote", [node, "--force"]) => Line::Ask(Ask::ForceChange(Change::Promote(member(node)?))),
        ("remove", [node, "--force"]) => Line::Ask(Ask::ForceChange(Change::Remove(member(node)?))),
        ("cas", _) => return wrong("cas KEY OLD NEW"),
        ("mv", _) => return wrong("mv OLD NEW"),
        ("use" | "newtable" | "rmtable", _) => return wrong("with one table after it"),
        ("del", _) => return wrong("del KEY"),
        ("learn" | "promote" | "remove" | "lead", _) => return wrong("with one member after it, such as m4"),
        (word, rest) => match (sign, rest) {
            (".", []) if !name.is_empty() => on(table, get(name)),
            ("!", [value]) if !name.is_empty() => on(table, put(name, value, None)),
            ("!", _) => return wrong("!KEY VALUE; a value with spaces stands in quotes"),
            ("&", [key, value]) => {
                let lease = Lease { holder: holder.to_string(), lasts_ms: length_ms(name)? };
                on(table, put(key, value, Some(lease)))
            }
            ("&", _) => return wrong("&TIME KEY VALUE, such as &10s lock mine"),
            ("@", [key, value]) if !name.is_empty() => on(name, put(key, value, None)),
            ("@", _) => return wrong("@TABLE KEY VALUE"),
            (",", [key]) if !name.is_empty() => on(name, get(key)),
            (",", _) => return wrong(",TABLE KEY"),
            ("+" | "-", []) if !name.is_empty() => on(name, range("", "", sign == "-")),
            ("+" | "-", [from]) if !name.is_empty() => on(name, range(from, "", sign == "-")),
            ("+" | "-", [from, to]) if !name.is_empty() => on(name, range(from, to, sign == "-")),
            ("+" | "-", _) => return wrong("+TABLE [FROM [END]]"),
            ("^", []) => on(table, Op::Prefix { prefix: name.to_string(), most: MOST }),
            ("^", [table]) => on(table, Op::Prefix { prefix: name.to_string(), most: MOST }),
            ("^", _) => return wrong("^PREFIX [TABLE]"),
            (_, []) => on(table, get(word)),
            _ => return wrong("KEY to read it, and !KEY VALUE to write it"),
        },
    })
}

/// The words of a line. Quotes keep spaces in a word, and make an empty one; a backslash keeps the letter after it.
fn split(line: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', _) => {
                let next = letters.next().ok_or("the line ends after a backslash: write two for one")?;
                word.get_or_insert_default().push(next);
            }
            (letter, Some(end)) if letter == end => quote = None,
            (letter, Some(_)) => word.get_or_insert_default().push(letter),
            ('\'' | '"', None) => {
                word.get_or_insert_default();
                quote = Some(letter);
            }
            ('#', None) if word.is_none() => break,
            (letter, None) if letter.is_whitespace() => words.extend(word.take()),
            (letter, None) => word.get_or_insert_default().push(letter),
        }
    }
    match quote {
        Some(quote) => Err(format!("the quote {quote} is not closed")),
        None => {
            words.extend(word);
            Ok(words)
        }
    }
}

/// `10s` in milliseconds. A lease lasts at most 15 minutes, so that a crashed holder does not block a key for long.
fn length_ms(text: &str) -> Result<u64, String> {
    let wrong = || format!("a lease must last 1ms–15m, such as 500ms, 10s or 2m, got `{text}`");
    let digits = text.trim_end_matches(|letter: char| !letter.is_ascii_digit());
    let unit = match &text[digits.len()..] {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        _ => return Err(wrong()),
    };
    let length = digits.parse::<u64>().ok().and_then(|number| number.checked_mul(unit));
    length.filter(|length| (1..=900_000).contains(length)).ok_or_else(wrong)
}

/// `m4` as a node.
fn member(name: &str) -> Result<NodeId, String> {
    let number = name.strip_prefix('m').and_then(|number| number.parse::<u32>().ok());
    let number = number.filter(|number| *number > 0);
    number.map(|number| NodeId(number - 1)).ok_or_else(|| format!("a member must be m1, m2, …, got `{name}`"))
}

/// The text for a response; as an error if the command has not succeeded.
pub fn show(response: &Response, keys_only: bool) -> Result<String, String> {
    match response {
        Response::Item(Some(item)) => Ok(item.value.clone()),
        Response::Item(None) => Err("(no such key)".to_string()),
        Response::Written { token: 0, .. } | Response::Done => Ok("ok".to_string()),
        Response::Written { token, .. } => Ok(format!("ok, fencing token {token}")),
        Response::Differs(Some(item)) => Err(format!("not written: the value is {}", item.value)),
        Response::Differs(None) => Err("not written: there is no such key".to_string()),
        Response::Leased { holder, for_ms } => {
            Err(format!("not written: {holder} has leased the key for {for_ms} ms more"))
        }
        Response::Items(items) => {
            let line = |(key, value): &(String, String)| {
                if keys_only { key.clone() } else { format!("{key} = {value}") }
            };
            Ok(items.iter().map(line).collect::<Vec<_>>().join("\n"))
        }
        Response::Tables(names) => Ok(names.join("\n")),
        Response::NoTable => Err("there is no such table: newtable adds it".to_string()),
        Response::TableStays => {
            Err("not done: there is such a table already, or it is the first one, which stays".to_string())
        }
        Response::TooLong => {
            Err(format!("the list has more than {LONGEST_LIST} bytes: ask for a part of it, +TABLE FROM END"))
        }
    }
}

/// The text for the answer to a change; as an error if the change was not made.
pub fn show_change(reply: &Reply<Store>) -> Result<String, String> {
    match reply {
        Reply::Changed => Ok("ok".to_string()),
        Reply::Refused(refusal) => Err(format!("not done: {refusal}")),
        other => Err(format!("unexpected answer: {other:?}")),
    }
}
