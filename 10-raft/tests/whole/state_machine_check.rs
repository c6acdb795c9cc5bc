//! Tests of [`check_state_machine`], with one command for each mistake.

#![allow(clippy::disallowed_types, reason = "the planted mistakes are nondeterministic")]

use raft::check_state_machine;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};
use std::time::UNIX_EPOCH;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Bank {
    accounts: BTreeMap<char, u64>,
    #[serde(skip)]
    audits: u64,
    transfers: BTreeMap<(char, char), u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Command {
    Set(char, u64),
    StoresMilliseconds,
    ReturnsSeconds,
    UsesHashOrder,
    ReadThatWrites,
    ChangesOmittedField,
    AddsTupleKey,
    HasSkippedField {
        #[serde(skip)]
        cents: u64,
    },
    ReturnsTooMuch,
    Panics,
}

impl simnet::StateMachine for Bank {
    type Command = Command;
    type Response = String;

    fn apply(&mut self, command: Command) -> String {
        let now = UNIX_EPOCH.elapsed().unwrap();
        match command {
            Command::Set(account, cents) => _ = self.accounts.insert(account, cents),
            Command::StoresMilliseconds => _ = self.accounts.insert('t', now.as_millis() as u64),
            Command::ReturnsSeconds => return now.as_secs().to_string(),
            Command::UsesHashOrder => return ('a'..='z').collect::<HashSet<_>>().iter().collect(),
            Command::ReadThatWrites => self.accounts.clear(),
            Command::ChangesOmittedField => self.audits += 1,
            Command::AddsTupleKey => _ = self.transfers.insert(('a', 'b'), 1),
            Command::HasSkippedField { cents } => return cents.to_string(),
            Command::ReturnsTooMuch => return "x".repeat(2 << 20),
            Command::Panics => panic!("a planted bug"),
        }
        String::new()
    }

    fn is_read(command: &Command) -> bool {
        *command == Command::ReadThatWrites
    }

    fn snapshot(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap()
    }

    /// Loses the empty accounts.
    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        let mut bank: Bank = serde_json::from_slice(snapshot).map_err(|error| error.to_string())?;
        bank.accounts.retain(|_, cents| *cents > 0);
        Ok(bank)
    }
}

#[test]
fn correct_commands_pass() {
    check_state_machine::<Bank>([Command::Set('a', 1), Command::Set('b', 2)]);
}

#[test]
fn each_mistake_is_named_with_its_command() {
    for (command, problem) in [
        (Command::StoresMilliseconds, "two copies differ in their state"),
        (Command::ReturnsSeconds, "two copies differ in their response"),
        (Command::UsesHashOrder, "two copies differ in their response"),
        (Command::ReadThatWrites, "`is_read` is true"),
        (Command::ChangesOmittedField, "`snapshot` or `restore` loses"),
        (Command::Set('a', 0), "`snapshot` or `restore` loses"),
        (Command::AddsTupleKey, "`snapshot` panicked"),
        (Command::HasSkippedField { cents: 1 }, "the command is encoded as"),
        (Command::ReturnsTooMuch, "the response has"),
        (Command::Panics, "`apply` panicked: a planted bug"),
    ] {
        let expected = format!("command 2, {command:?}: {problem}");
        let commands = [Command::Set('a', 1), command, Command::Set('b', 2)];

        let panic = std::panic::catch_unwind(|| check_state_machine::<Bank>(commands)).expect_err(&expected);

        let message = panic.downcast::<String>().unwrap();
        assert!(message.starts_with(&expected), "expected `{expected}`, got: {message}");
    }
}
