//! A bank on three processes. Any of them takes deposits, and any one may be killed. It needs Parts A to D.
//!
//! Run each command in its own terminal:
//!
//! ```text
//! cargo run -p lab-raft --example bank -- m1 bank-data
//! cargo run -p lab-raft --example bank -- m2 bank-data
//! cargo run -p lab-raft --example bank -- m3 bank-data
//! ```
//!
//! Then type `deposit ann 100`, `balance ann` or `leader` into any of them. A third argument replaces [`MEMBERS`].

use anyhow::{Result, bail};
use raft::{Replicated, Settings};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;
use std::path::Path;

/// The balance of each account, in cents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Bank(BTreeMap<String, u64>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Command {
    Deposit { account: String, cents: u64 },
    Balance { account: String },
}

impl StateMachine for Bank {
    type Command = Command;
    /// The account's balance, or the reason why the bank rejects the command. A panic would stop the cluster.
    type Response = Result<u64, String>;

    fn apply(&mut self, command: Command) -> Self::Response {
        match command {
            Command::Deposit { account, cents } => {
                let balance = self.0.entry(account).or_default();
                *balance = balance.checked_add(cents).ok_or("the balance would overflow")?;
                Ok(*balance)
            }
            Command::Balance { account } => Ok(self.0.get(&account).copied().unwrap_or(0)),
        }
    }

    fn is_read(command: &Command) -> bool {
        matches!(command, Command::Balance { .. })
    }

    fn snapshot(&self) -> Vec<u8> {
        serde_json::to_vec(&self.0).expect("JSON can encode a map whose keys are strings")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(snapshot).map(Bank).map_err(|error| error.to_string())
    }
}

const MEMBERS: &str = "m1=127.0.0.1:7401,m2=127.0.0.1:7402,m3=127.0.0.1:7403";

/// Executes one line of input, and returns the line to print.
async fn respond(bank: &Replicated<Bank>, line: &str) -> Result<String> {
    let command = match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["deposit", account, cents] => Command::Deposit { account: account.into(), cents: cents.parse()? },
        ["balance", account] => Command::Balance { account: account.into() },
        ["leader"] => return Ok(bank.leader().unwrap_or("none".into())),
        _ => bail!("expected `deposit ACCOUNT CENTS`, `balance ACCOUNT` or `leader`"),
    };
    match bank.execute(command).await? {
        Ok(balance) => Ok(format!("balance {balance}")),
        Err(reason) => Ok(format!("rejected: {reason}")),
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (name, directory, members) = match &arguments[..] {
        [name, directory] => (name, directory, MEMBERS),
        [name, directory, members] => (name, directory, members.as_str()),
        _ => bail!("usage: bank m1|m2|m3 DIRECTORY [MEMBERS]"),
    };
    let settings = Settings::new("bank", name, members, Path::new(directory).join(name));
    let bank = Replicated::<Bank>::start(settings).await?;
    eprintln!("{name} is running; try `deposit ann 100`");

    // Reading blocks only the main thread, and the member runs on the runtime's other threads.
    for line in std::io::stdin().lines() {
        println!("{}", respond(&bank, &line?).await.unwrap_or_else(|error| format!("error: {error}")));
    }
    // The others may need this member for their majority.
    bank.stopped().await
}
