//! Runs `shards up` as a child process, and talks to it in RESP. `interop/` and `benchmarks/` use
//! this module too.

use serde_json::Value;
use simnet::ChildGuard;
use simnet::test_kit::{TIMEOUT, reserve_ip, signal, wait_for, watch_log};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

pub const PORT: u16 = 6390;
/// Elections are faster than by default, so that tests wait less. Commands have as much time as a request, so
/// that none fails with `TRYAGAIN` on a busy machine.
pub const TEST_TIMEOUTS: &str = "--election 300 --heartbeat 50 --command-timeout 120";

/// A store on a loopback address of its own. Dropping it stops its processes.
pub struct Store {
    pub ip: String,
    program: PathBuf,
    directory: PathBuf,
    /// The flags of `up` and `serve`.
    pub flags: String,
    up: Option<Child>,
    restarted: BTreeMap<String, ChildGuard>,
    /// The length of the log when each node was last restarted.
    restarted_at: BTreeMap<String, usize>,
}

impl Store {
    /// Prepares a store that keeps its data and its log in `directory`.
    pub fn new(program: &Path, directory: &Path, flags: &str) -> Self {
        Store {
            ip: reserve_ip().to_string(),
            program: program.into(),
            directory: directory.into(),
            flags: flags.into(),
            up: None,
            restarted: BTreeMap::new(),
            restarted_at: BTreeMap::new(),
        }
    }

    pub fn data(&self) -> PathBuf {
        self.directory.join("data")
    }

    /// Returns the command that runs `shards` with these arguments and the store's flags.
    pub fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.args(arguments.split(' ')).args(self.flags.split_whitespace());
        command.args(["--listen", &self.ip, "--data"]).arg(self.data());
        command
    }

    /// Runs `shards up`, and waits until the store is ready.
    pub fn start(&mut self) {
        self.start_with(self.command("up"));
    }

    pub fn start_with(&mut self, up: Command) {
        File::create(self.directory.join("log")).expect("the log can be created");
        self.restarted_at.clear();
        self.up = Some(self.spawn(up));
        self.wait_for("ready; stop with Ctrl-C");
    }

    /// Runs `shards` with these arguments while the store is stopped, and checks that it exits with a usage
    /// error that contains `text`.
    #[track_caller]
    pub fn expect_failure(&mut self, arguments: &str, text: &str) {
        File::create(self.directory.join("log")).expect("the log can be created");
        self.up = Some(self.spawn(self.command(arguments)));
        self.wait_for(text);
        let status = self.up.take().and_then(|mut up| up.wait().ok()).and_then(|status| status.code());
        assert_eq!(status, Some(2), "unexpected exit status after:\n{}", self.log());
    }

    /// Starts a child that appends its standard error to the log.
    fn spawn(&self, mut command: Command) -> Child {
        let log = File::options().append(true).open(self.directory.join("log")).expect("the log exists");
        watch_log(&self.directory.join("log"));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().expect("the program starts")
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.directory.join("log")).expect("the log can be read")
    }

    /// Waits until the log contains `text`.
    pub fn wait_for(&self, text: &str) {
        self.wait_from(0, text);
    }

    /// Waits until every member of `group` takes part in it, so that it can lose any one of them. A group has
    /// a leader earlier, while a member that was slow to start may still be waiting to be readmitted.
    pub fn wait_for_members(&self, group: u32) {
        for name in (1..=3).map(|member| format!("g{group}m{member}")) {
            self.wait_from(self.restarted_at.get(&name).copied().unwrap_or(0), &format!("{name} is ready"));
        }
    }

    fn wait_from(&self, offset: usize, text: &str) {
        wait_for(&format!("the log contains `{text}`"), || self.log()[offset..].contains(text).then_some(()));
    }

    /// Kills a running node with SIGKILL.
    pub fn kill(&mut self, name: &str) {
        if let Some(mut child) = self.restarted.remove(name) {
            child.stop();
            return;
        }
        let log = self.log();
        let prefix = format!("{name} is process ");
        assert!(!log.contains(&format!("{name} exited")), "{name} is not running:\n{log}");
        let process =
            log.split_once(&prefix).and_then(|(_, rest)| rest.split(|it: char| !it.is_ascii_digit()).next());
        let process = process.and_then(|id| id.parse().ok()).expect("the log has the process id");
        assert!(signal(process, "KILL"), "cannot kill {name}");
        self.wait_for(&format!("{name} exited"));
    }

    /// Runs a node that has been killed again, with `shards serve`.
    pub fn restart(&mut self, name: &str) {
        self.restarted_at.insert(name.to_string(), self.log().len());
        let child = self.spawn(self.command(&format!("serve {name}")));
        self.restarted.insert(name.to_string(), ChildGuard::new(child));
    }

    /// Stops `shards up`, which kills its nodes with SIGKILL, and then kills the restarted nodes.
    pub fn stop(&mut self) {
        if let Some(mut up) = self.up.take() {
            signal(up.id(), "TERM");
            let _ = up.wait();
        }
        self.restarted.clear();
    }

    /// Starts an administrative command.
    pub fn begin(&self, arguments: &str) -> Child {
        let mut command = Command::new(&self.program);
        command.args(arguments.split(' ')).args(["--json", "--gateway", &format!("{}:{PORT}", self.ip)]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts")
    }

    /// Runs an administrative command, and returns the placement or the error message.
    pub fn administer(&self, arguments: &str) -> Result<Value, String> {
        result_of(self.begin(arguments))
    }

    pub fn connect(&self) -> Connection {
        let stream = TcpStream::connect((self.ip.as_str(), PORT)).expect("the gateway is listening");
        stream
            .set_nodelay(true)
            .and_then(|()| stream.set_read_timeout(Some(TIMEOUT)))
            .expect("it is a TCP socket");
        Connection(BufReader::new(stream))
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.stop();
        if std::thread::panicking() {
            eprintln!("the log:\n{}", fs::read_to_string(self.directory.join("log")).unwrap_or_default());
        }
    }
}

/// Waits for an administrative command, and returns the placement or the error message.
pub fn result_of(command: Child) -> Result<Value, String> {
    let output = command.wait_with_output().expect("the output can be read");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(serde_json::from_slice(&output.stdout).expect("the output is JSON"))
}

/// A connection to the gateway.
pub struct Connection(BufReader<TcpStream>);

impl Connection {
    pub fn write(&mut self, bytes: &[u8]) {
        self.0.get_mut().write_all(bytes).expect("the gateway reads its requests");
    }

    /// Pipelines `commands`, which are separated by `; `, and returns their replies in the same form.
    pub fn call(&mut self, commands: &str) -> String {
        let mut bytes = Vec::new();
        for command in commands.split("; ") {
            bytes.extend(format!("*{}\r\n", command.split(' ').count()).bytes());
            for word in command.split(' ') {
                bytes.extend(format!("${}\r\n{word}\r\n", word.len()).bytes());
            }
        }
        self.write(&bytes);
        commands.split("; ").map(|_| self.read()).collect::<Vec<_>>().join("; ")
    }

    /// Reads a reply, and returns it as `+OK`, `-ERR …`, `:1`, `text`, `nil`, `[a b]` or `closed`.
    pub fn read(&mut self) -> String {
        let mut line = String::new();
        self.0.read_line(&mut line).expect("the gateway replies");
        let Some((kind, rest)) = line.trim_end().split_at_checked(1) else { return "closed".to_string() };
        match (kind, rest.parse::<usize>()) {
            ("*", Ok(count)) => {
                format!("[{}]", (0..count).map(|_| self.read()).collect::<Vec<_>>().join(" "))
            }
            ("$", Ok(length)) => {
                let mut bytes = vec![0; length + 2];
                self.0.read_exact(&mut bytes).expect("the bulk string is complete");
                String::from_utf8_lossy(&bytes[..length]).into_owned()
            }
            ("*" | "$", Err(_)) => "nil".to_string(),
            _ => line.trim_end().to_string(),
        }
    }
}
