//! Commands that use a real server, ours or any ZooKeeper.

use crate::front::remote::Remote;
use crate::front::shell;
use crate::node::Output;
use crate::workload::Program;
use crate::zk::Script;
use clap::Args;
use simnet::local::peers::Host;
use std::io::IsTerminal;
use std::time::Duration;

/// Where the server is.
#[derive(Args, Clone, Debug)]
pub struct Server {
    /// The server's address.
    #[arg(short, long, default_value = "127.0.0.1")]
    address: String,
    /// Its port.
    #[arg(short, long, default_value_t = 2181)]
    port: u16,
    /// How long the session outlives its last sign of life, in milliseconds.
    #[arg(short, long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(100..=3_600_000))]
    timeout: u64,
}

impl Server {
    fn connect(&self, name: &str) -> anyhow::Result<Remote> {
        let place =
            Host { name: self.address.trim_matches(['[', ']']).to_string(), port: self.port }.to_string();
        let name = name.to_string();
        let tell = move |output: &Output| simnet::text::say(format!("{name}: {}", in_words(output)));
        Remote::connect(&place, Duration::from_millis(self.timeout), tell).map_err(|error| {
            anyhow::anyhow!("{error}; `coordination serve -p {}` starts a server", self.port)
        })
    }
}

fn in_words(output: &Output) -> String {
    match output {
        Output::Arrived { of } => format!("has arrived, and waits for {of}"),
        Output::Passed => "has passed the barrier".to_string(),
        Output::Left => "has left, like all others".to_string(),
        Output::Sees(what) => format!("sees {what}"),
        other => format!("{other:?}"),
    }
}

/// A prompt at a server's tree: ls, get, create, set, watch, …
#[derive(Args, Clone, Debug)]
pub struct Prompt {
    #[command(flatten)]
    server: Server,
}

impl Prompt {
    /// Reads lines and does what they say.
    ///
    /// # Errors
    /// When there is no server.
    pub fn run(&self) -> anyhow::Result<bool> {
        let mut remote = self.server.connect("shell")?;
        let prompt = if std::io::stdin().is_terminal() { "> " } else { "" };
        shell::run(&mut remote, prompt)
    }
}

/// One session with an ephemeral node and a watch, and a second one that finds it gone.
#[derive(Args, Clone, Debug)]
pub struct Session {
    #[command(flatten)]
    server: Server,
    /// The path of the node.
    #[arg(short, long, default_value = "/foo")]
    name: String,
    /// Its first data; the second are these with a 2 behind them.
    #[arg(short, long, default_value = "bar")]
    value: String,
}

impl Session {
    /// Runs the session.
    ///
    /// # Errors
    /// When there is no server, or it refuses.
    pub fn run(self) -> anyhow::Result<bool> {
        let mut remote = self.server.connect("client")?;
        crate::path::check(&self.name).map_err(|error| anyhow::anyhow!("{}: {error}", self.name))?;
        Program::Session(self.name, self.value).run("client", 0, &mut remote)?;
        Ok(true)
    }
}

/// Clients that meet at a barrier: all of them, or one of them in each terminal.
#[derive(Args, Clone, Debug)]
pub struct Barrier {
    #[command(flatten)]
    server: Server,
    /// How many must come.
    #[arg(short, long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    clients: u32,
    /// Only the client of this name; the others run elsewhere.
    #[arg(short, long)]
    name: Option<String>,
}

impl Barrier {
    /// Waits until all have come and gone.
    ///
    /// # Errors
    /// When there is no server, or it refuses.
    pub fn run(&self) -> anyhow::Result<bool> {
        let program = Program::Together(self.clients);
        let names = match &self.name {
            Some(name) => vec![name.clone()],
            None => (1..=self.clients).map(|number| format!("client{number}")).collect(),
        };
        let done: Vec<anyhow::Result<bool>> = std::thread::scope(|scope| {
            let meet = |name: String| {
                let program = &program;
                scope.spawn(move || Ok(program.run(&name, 0, &mut self.server.connect(&name)?)?))
            };
            let clients: Vec<_> = names.into_iter().map(meet).collect();
            clients.into_iter().map(|client| client.join().expect("a client does not panic")).collect()
        });
        done.into_iter().try_fold(true, |well, done| Ok(well & done?))
    }
}
