//! The command `vsr`: the contract that all labs keep, and a store that outlives its servers.

use simnet::lab::conformance;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use vsr::setup::Roles;

#[test]
fn program_keeps_the_contract_of_all_labs() {
    conformance::check::<Roles>("09-vsr", env!("CARGO_BIN_EXE_vsr"), env!("CARGO_TARGET_TMPDIR"));
}

/// Some servers on an address of loopback that is this test's own, with their folders.
struct Servers {
    members: String,
    folder: PathBuf,
    running: Vec<Option<Child>>,
    founders: usize,
}

impl Servers {
    /// So many servers, the first of which are the group at the beginning.
    fn new(name: &str, count: u16, founders: usize) -> Self {
        let id = std::process::id();
        let host = if cfg!(target_os = "linux") {
            format!("127.79.{}.{}", id >> 8 & 0xFF, 1 + id % 250)
        } else {
            "127.0.0.1".to_string()
        };
        let first = 7000 + 10 * founders as u16;
        let members: Vec<String> = (first..first + count).map(|port| format!("{host}:{port}")).collect();
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).expect("cargo made the folder above");
        Servers { members: members.join(","), folder, running: (0..count).map(|_| None).collect(), founders }
    }

    /// Takes other ports than another test of as many founders.
    fn move_ports(&mut self, by: u16) {
        let moved = self.members.split(',').map(|member| {
            let (host, port) = member.rsplit_once(':').expect("it has a port");
            format!("{host}:{}", port.parse::<u16>().expect("a port") + by)
        });
        self.members = moved.collect::<Vec<_>>().join(",");
    }

    fn command(&self, command: &str) -> Command {
        let mut vsr = Command::new(env!("CARGO_BIN_EXE_vsr"));
        vsr.args([command, "-members", &self.members]).current_dir(&self.folder);
        vsr
    }

    fn start(&mut self, server: usize) {
        let mut command = self.command("server");
        let founders = self.founders.to_string();
        command
            .args(["-id", &server.to_string(), "-founders", &founders])
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        self.running[server] = Some(command.spawn().expect("it starts"));
    }

    /// Ends a server as `kill -9` does.
    fn kill(&mut self, server: usize) {
        if let Some(mut child) = self.running[server].take() {
            child.kill().expect("it runs");
            child.wait().expect("it is a child");
        }
    }

    /// What a client is told for these lines.
    fn ask(&self, lines: &str) -> String {
        let mut command = self.command("client");
        command.args(["--timeout", "100"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut client = command.spawn().expect("it starts");
        client.stdin.take().expect("it is piped").write_all(lines.as_bytes()).expect("it reads");
        let output = client.wait_with_output().expect("it is a child");
        assert_eq!(output.status.code(), Some(0), "every line has an answer: {output:?}");
        String::from_utf8(output.stdout).expect("it writes text")
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        (0..self.running.len()).for_each(|server| self.kill(server));
    }
}

#[test]
fn store_outlives_each_of_its_servers_and_all_of_them() {
    let mut servers = Servers::new("servers", 3, 3);
    (0..3).for_each(|server| servers.start(server));
    assert_eq!(
        servers.ask("GET abc\nSET abc 123\nGET abc\nPUT abc\n"),
        "{\"result\": \"\"}\n{\"result\": \"123\"}\n{\"result\": \"123\"}\n\
         {\"error\": \"a line must be GET KEY, SET KEY VALUE or GROUP SERVERS, got `PUT abc`\"}\n"
    );
    // One of them is the primary.
    for server in 0..3 {
        servers.kill(server);
        let said = servers.ask(&format!("GET abc\nSET k{server} {server}\n"));
        assert_eq!(said, format!("{{\"result\": \"123\"}}\n{{\"result\": \"{server}\"}}\n"));
        servers.start(server);
    }
    (0..3).for_each(|server| servers.kill(server));
    (0..3).for_each(|server| servers.start(server));
    assert_eq!(
        servers.ask("GET abc\nGET k0\nGET k1\nGET k2\n"),
        "{\"result\": \"123\"}\n{\"result\": \"0\"}\n{\"result\": \"1\"}\n{\"result\": \"2\"}\n"
    );
}

#[test]
fn group_is_changed_until_none_of_its_first_servers_is_left() {
    let mut servers = Servers::new("groups", 4, 2);
    (0..4).for_each(|server| servers.start(server));
    assert_eq!(
        servers.ask("SET abc 123\nGROUP 4\nGROUP 1,2,3\nGET abc\n"),
        "{\"result\": \"123\"}\n\
         {\"error\": \"GROUP must name servers by their --id, 0–3, such as GROUP 0,1,2; got `4`\"}\n\
         {\"result\": \"epoch 1\"}\n{\"result\": \"123\"}\n"
    );
    servers.kill(0);
    assert_eq!(servers.ask("GROUP 2 3\nSET abc 456\n"), "{\"result\": \"epoch 2\"}\n{\"result\": \"456\"}\n");
    servers.kill(1);
    assert_eq!(servers.ask("GET abc\n"), "{\"result\": \"456\"}\n");
}

#[test]
fn what_cannot_go_on_is_refused_with_its_reason() {
    let mut servers = Servers::new("refused", 3, 3);
    servers.move_ports(60);
    (0..3).for_each(|server| servers.start(server));
    let said = servers.ask(&format!("SET a 1\nSET a {}\n", "x".repeat(1 << 20)));
    assert!(said.contains("a request must have fewer than 1048576 bytes"), "{said}");
    servers.kill(1);
    let said = servers.ask("GROUP 0,1\nGET a\nGROUP 0,2\n");
    assert!(said.contains("there is no answer from 1 (") && said.contains("GROUP 0,1 --force"), "{said}");
    assert!(said.ends_with("{\"result\": \"1\"}\n{\"result\": \"epoch 1\"}\n"), "{said}");
}

#[test]
fn wrong_flags_are_refused_with_what_is_allowed() {
    let cases: [(&[&str], &str); 4] = [
        (&["server", "-members", "a:1,b:2,c:3", "-id", "3"], "--id must be 0–2, got 3"),
        (&["server", "-members", "a:60000", "-id", "0"], "must be 1–55535"),
        (&["server", "-members", "a", "-id", "0"], "an address must be HOST:PORT"),
        (&["client"], "--members"),
    ];
    for (arguments, says) in cases {
        let output = Command::new(env!("CARGO_BIN_EXE_vsr")).args(arguments).output().expect("it starts");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains(says), "{arguments:?}: {said}");
    }
}
