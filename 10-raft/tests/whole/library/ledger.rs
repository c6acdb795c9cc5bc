//! Two versions of a user's state machine.

use serde::{Deserialize, Serialize};
use simnet::StateMachine;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Ledger(i64);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Command {
    Deposit {
        cents: i64,
        fee: i64,
    },
    Withdraw {
        cents: i64,
    },
    Balance,
    /// Deposits 1 cent.
    Note(String),
    /// Deposits 1 cent, and has a response of this size.
    Statement {
        bytes: usize,
    },
    /// JSON cannot tell `Some(None)` from `None`.
    Limit(Option<Option<u8>>),
    /// Panics in this version.
    Double,
}

impl StateMachine for Ledger {
    type Command = Command;
    type Response = String;

    fn apply(&mut self, command: Command) -> String {
        match command {
            Command::Deposit { cents, fee } => self.0 += cents - fee,
            Command::Withdraw { cents } => self.0 -= cents,
            Command::Balance | Command::Limit(_) => {}
            Command::Note(_) => self.0 += 1,
            Command::Statement { bytes } => {
                self.0 += 1;
                return "x".repeat(bytes);
            }
            Command::Double => panic!("a planted bug"),
        }
        self.0.to_string()
    }

    fn is_read(command: &Command) -> bool {
        *command == Command::Balance
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_string().into()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(snapshot).map(Ledger).map_err(|error| error.to_string())
    }
}

/// The next version, which reorders variants and fields, adds a field to `Withdraw`, and repairs `Double`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct NextLedger(Ledger);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum NextCommand {
    Withdraw { cents: i64, fee: i64 },
    Deposit { fee: i64, cents: i64 },
    Double,
}

impl StateMachine for NextLedger {
    type Command = NextCommand;
    type Response = String;

    fn apply(&mut self, command: NextCommand) -> String {
        self.0.apply(match command {
            NextCommand::Withdraw { cents, fee } => Command::Withdraw { cents: cents + fee },
            NextCommand::Deposit { fee, cents } => Command::Deposit { cents, fee },
            NextCommand::Double => Command::Deposit { cents: self.0.0, fee: 0 },
        })
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.snapshot()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Ledger::restore(snapshot).map(NextLedger)
    }
}
