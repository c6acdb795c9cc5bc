//! The command language of `raft shell`: parses lines into requests, and formats replies. It does no I/O.
//! Provided code.

use crate::message::{Ask, Change, Reply};
use crate::store::{Command, Expected, Lease, MAX_LIST_BYTES, Op, Response, Store};
use simnet::NodeId;

/// The help text of the shell.
pub const HELP: &str = "\
key                     read a key; write .key if the key is also a command name
!key value              write a key
&10s key value          write a key, and lock out other writers for that long (ms, s or m)
cas key old new         write a key if its value is old; '' as old means that the key is absent
del key                 delete a key
+table [from [end]]     list a range of a table, excluding end; -table lists it in reverse
^prefix [table]         list the keys with this prefix
ls                      list the keys of the current table; also ,,
show [table]            list keys with their values
@table key value        write a key in another table
,table key              read a key in another table
use table               switch to another table
tables                  list the tables
newtable table          create a table
rmtable table           delete a table and its contents
mv old new              rename a table
members                 show the status of each member
learn m4                add a node as a learner
promote m4              make a learner a voter
remove m1               remove a member
remove m1 --force       remove it even if no responsive majority remains; also for promote
lead m2                 transfer leadership to a member
help, quit
Put a value with spaces in quotes: 'two words' or \"two words\".";

/// The number of keys that a list asks for. A list is either complete, or refused because of its size.
const ALL_KEYS: u32 = u32::MAX;

/// A parsed line of input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// A blank line, or a comment that starts with `#`.
    Empty,
    /// A command for the store.
    Store {
        /// The command to send.
        command: Command,
        /// Whether to print the keys without their values.
        keys_only: bool,
    },
    /// A membership change or a leadership transfer.
    Ask(Ask<Store>),
    /// Show the status of each member.
    Members,
    /// Switch to this table.
    Use(String),
    /// Show the help text.
    Help,
    /// Exit the shell.
    Quit,
}

/// Parses a line. `table` is the current table, and `holder` is the name under which leases are taken.
///
/// # Errors
/// Returns a message that describes the syntax error and the correct form.
pub fn parse(line: &str, table: &str, holder: &str) -> Result<Line, String> {
    let words = split(line)?;
    let Some(first) = words.first() else { return Ok(Line::Empty) };
    let rest: Vec<&str> = words[1..].iter().map(String::as_str).collect();
    // Short commands start with a symbol, such as the `!` of `!key`.
    let first_char_bytes = first.chars().next().map_or(0, char::len_utf8);
    let (sign, name) = first.split_at(first_char_bytes);
    let syntax_error = |form: &str| {
        Err(format!("cannot parse `{}`; next: write {form}, or use `help` to list all commands", line.trim()))
    };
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
        ("cas", _) => return syntax_error("cas KEY OLD NEW"),
        ("mv", _) => return syntax_error("mv OLD NEW"),
        ("use" | "newtable" | "rmtable", _) => return syntax_error("one table name after the command"),
        ("del", _) => return syntax_error("del KEY"),
        ("learn" | "promote" | "remove" | "lead", _) => {
            return syntax_error("one member name after the command, such as m4");
        }
        (word, rest) => match (sign, rest) {
            (".", []) if !name.is_empty() => on(table, get(name)),
            ("!", [value]) if !name.is_empty() => on(table, put(name, value, None)),
            ("!", _) => return syntax_error("!KEY VALUE, with the value in quotes if it has spaces"),
            ("&", [key, value]) => {
                let lease = Lease { holder: holder.to_string(), lasts_ms: parse_lease_ms(name)? };
                on(table, put(key, value, Some(lease)))
            }
            ("&", _) => return syntax_error("&TIME KEY VALUE, such as &10s lock mine"),
            ("@", [key, value]) if !name.is_empty() => on(name, put(key, value, None)),
            ("@", _) => return syntax_error("@TABLE KEY VALUE"),
            (",", [key]) if !name.is_empty() => on(name, get(key)),
            (",", _) => return syntax_error(",TABLE KEY"),
            ("+" | "-", []) if !name.is_empty() => on(name, range("", "", sign == "-")),
            ("+" | "-", [from]) if !name.is_empty() => on(name, range(from, "", sign == "-")),
            ("+" | "-", [from, to]) if !name.is_empty() => on(name, range(from, to, sign == "-")),
            ("+" | "-", _) => return syntax_error("+TABLE [FROM [END]]"),
            ("^", []) => on(table, Op::Prefix { prefix: name.to_string(), most: ALL_KEYS }),
            ("^", [table]) => on(table, Op::Prefix { prefix: name.to_string(), most: ALL_KEYS }),
            ("^", _) => return syntax_error("^PREFIX [TABLE]"),
            (_, []) => on(table, get(word)),
            _ => return syntax_error("KEY to read, or !KEY VALUE to write"),
        },
    })
}

fn command(table: &str, op: Op) -> Command {
    Command { table: table.to_string(), at_ms: 0, op }
}

/// Returns the line that performs `op` on `table`.
fn on(table: &str, op: Op) -> Line {
    Line::Store { command: command(table, op), keys_only: false }
}

fn get(key: &str) -> Op {
    Op::Get { key: key.to_string() }
}

fn put(key: &str, value: &str, lease: Option<Lease>) -> Op {
    Op::Put { key: key.to_string(), value: value.to_string(), lease }
}

fn range(from: &str, to: &str, descending: bool) -> Op {
    Op::Range { from: from.to_string(), to: to.to_string(), descending, most: ALL_KEYS }
}

/// Splits a line into words. Quotes allow spaces and empty words, and a backslash escapes the next character.
fn split(line: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut chars = line.chars();
    while let Some(ch) = chars.next() {
        match (ch, quote) {
            ('\\', _) => {
                let next = chars
                    .next()
                    .ok_or("the line ends with a backslash; write two for a literal backslash")?;
                word.get_or_insert_default().push(next);
            }
            (ch, Some(end)) if ch == end => quote = None,
            (ch, Some(_)) => word.get_or_insert_default().push(ch),
            ('\'' | '"', None) => {
                // A quote begins a word, even if that word stays empty.
                word.get_or_insert_default();
                quote = Some(ch);
            }
            ('#', None) if word.is_none() => break,
            (ch, None) if ch.is_whitespace() => {
                if let Some(word) = word.take() {
                    words.push(word);
                }
            }
            (ch, None) => word.get_or_insert_default().push(ch),
        }
    }

    if let Some(quote) = quote {
        return Err(format!("the quote {quote} is not closed"));
    }
    if let Some(word) = word {
        words.push(word);
    }
    Ok(words)
}

/// Parses a lease duration such as `10s` into milliseconds. The limit is 15 minutes, so that a crashed holder
/// does not block a key for long.
fn parse_lease_ms(text: &str) -> Result<u64, String> {
    let syntax_error = || format!("a lease must last 1ms–15m, such as 500ms, 10s or 2m, got `{text}`");
    let digits = text.trim_end_matches(|ch: char| !ch.is_ascii_digit());
    let unit = match &text[digits.len()..] {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        _ => return Err(syntax_error()),
    };
    let number: u64 = digits.parse().map_err(|_| syntax_error())?;
    match number.checked_mul(unit) {
        Some(lease_ms @ 1..=900_000) => Ok(lease_ms),
        _ => Err(syntax_error()),
    }
}

/// Parses a member's name, such as `m4`.
fn member(name: &str) -> Result<NodeId, String> {
    if let Some(digits) = name.strip_prefix('m')
        && let Ok(number) = digits.parse::<u32>()
        && number > 0
    {
        return Ok(NodeId(number - 1));
    }
    Err(format!("a member must be m1, m2, …, got `{name}`"))
}

/// Formats a response for the user. The text is returned as `Err` if the command did not succeed.
pub fn show(response: &Response, keys_only: bool) -> Result<String, String> {
    match response {
        Response::Item(Some(item)) => Ok(item.value.clone()),
        Response::Item(None) => Err("(no such key)".to_string()),
        Response::Written { token: 0, .. } | Response::Done => Ok("ok".to_string()),
        Response::Written { token, .. } => Ok(format!("ok, fencing token {token}")),
        Response::Differs(Some(item)) => Err(format!("not written: the value is {}", item.value)),
        Response::Differs(None) => Err("not written: there is no such key".to_string()),
        Response::Leased { holder, for_ms } => {
            Err(format!("not written: {holder} holds a lease on the key for another {for_ms} ms"))
        }
        Response::Items(items) if keys_only => {
            let keys: Vec<&str> = items.iter().map(|(key, _)| key.as_str()).collect();
            Ok(keys.join("\n"))
        }
        Response::Items(items) => {
            let lines: Vec<String> = items.iter().map(|(key, value)| format!("{key} = {value}")).collect();
            Ok(lines.join("\n"))
        }
        Response::Tables(names) => Ok(names.join("\n")),
        Response::NoTable => Err("there is no such table; next: create it with newtable".to_string()),
        Response::TableStays => {
            Err("not done: the table already exists, or it is `main`, which cannot be removed or renamed"
                .to_string())
        }
        Response::TooLong => Err(format!(
            "the list exceeds {MAX_LIST_BYTES} bytes; next: list it in parts, with +TABLE FROM END or ^PREFIX"
        )),
    }
}

/// Formats the reply to a membership change or transfer. The text is returned as `Err` if the change was not
/// made.
pub fn show_change(reply: &Reply<Store>) -> Result<String, String> {
    match reply {
        Reply::Changed => Ok("ok".to_string()),
        Reply::Refused(refusal) => Err(format!("not done: {refusal}")),
        other => Err(format!("unexpected reply: {other:?}")),
    }
}
