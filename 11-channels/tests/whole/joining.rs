//! Runs `channels serve` as real processes, to test nodes that join with an unlisted address or an empty directory.

use simnet::test_kit::{Program, reserve_ports, wait_for};
use std::collections::BTreeSet;
use std::process::Command;
use tempfile::TempDir;

/// The flags of a cluster on loopback ports of its own.
struct Cluster {
    first_port: u16,
    listed: u16,
    room: u16,
    data: TempDir,
}

impl Cluster {
    fn new(listed: u16, room: u16) -> Self {
        Cluster { first_port: reserve_ports(16), listed, room, data: TempDir::new().unwrap() }
    }

    /// Returns the address of a machine. The listed node `n1` is on machine 1, and so on.
    fn address(&self, machine: u16) -> String {
        format!("127.0.0.1:{}", self.first_port + machine)
    }

    fn list(&self) -> String {
        (1..=self.listed).map(|machine| self.address(machine)).collect::<Vec<_>>().join(",")
    }

    /// Starts a listed node, and waits until it runs.
    fn start(&self, id: u16, flags: &str) -> Program {
        let mut command = serve(&format!("n{id} --nodes {} --room {} {flags}", self.list(), self.room));
        command.arg("--data").arg(self.data.path().join(id.to_string()));
        running(Program::start(&mut command))
    }

    /// Starts a joiner on `machine` that knows only the machine `contact`.
    fn join(&self, id: u16, machine: u16, contact: u16, flags: &str) -> Program {
        let addresses = format!("--listen {} --join {}", self.address(machine), self.address(contact));
        Program::start(&mut serve(&format!("n{id} {addresses} {flags}")))
    }
}

fn serve(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_channels"));
    command.arg("serve").args(arguments.split_whitespace());
    command
}

fn running(node: Program) -> Program {
    node.stderr.wait_for("is running");
    node
}

/// Sends a message on `channel`, and waits until `receiver` has it.
fn expect_delivery(sender: &mut Program, receiver: &Program, channel: &str, text: &str) {
    sender.write_line(&format!("send {channel} {text}"));
    receiver.stdout.wait_for(&format!("received {channel} {text}"));
}

/// Waits until `node` has printed all of `expected`, in any order.
fn expect_lines(node: &Program, expected: impl IntoIterator<Item = String>) {
    let mut missing: BTreeSet<String> = expected.into_iter().collect();
    while !missing.is_empty() {
        missing.remove(&node.stdout.next_line());
    }
}

/// Returns the index of the voter that is the registry's leader, once exactly one reports that.
fn leader(voters: &[Program]) -> usize {
    wait_for("the registry has a leader", || {
        let mut leaders = Vec::new();
        for (index, voter) in voters.iter().enumerate() {
            let log = voter.log();
            if log.rfind("is now the registry's leader") > log.rfind("is no longer the registry's leader") {
                leaders.push(index);
            }
        }
        if leaders.len() == 1 { leaders.pop() } else { None }
    })
}

/// Waits until a voter takes part in the registry. Only then does its copy list its own receiver on `own{id}`.
fn wait_until_admitted(voter: &mut Program, id: usize) {
    voter.write_line(&format!("send own{id} hello"));
    voter.stdout.wait_for(&format!("received own{id} hello"));
}

#[test]
fn nothing_is_lost_while_nodes_join_and_the_leader_is_killed() {
    const JOBS: u32 = 3_000;
    let cluster = Cluster::new(4, 8);
    let mut voters: Vec<Program> =
        (1..=3).map(|id| cluster.start(id, &format!("--receive own{id}"))).collect();
    for (index, voter) in voters.iter_mut().enumerate() {
        wait_until_admitted(voter, index + 1);
    }

    // The listed node n4 sends jobs throughout, and receives them too. No voter does, because a process that is killed
    // can lose a message that it has taken and not printed yet.
    let mut listed = cluster.start(4, "--receive jobs --receive replies");
    let mut sent = BTreeSet::new();
    let mut joiners = Vec::new();
    let mut lines = Vec::new();
    for job in 1..=JOBS {
        if job == JOBS / 4 {
            let mut joiner = running(cluster.join(5, 5, 4, "--receive jobs"));
            joiner.write_line("send replies ready");
            lines.extend(joiner.stdout.read_through("delivered replies ready"));
            joiners.push(joiner);
        }
        if job == JOBS / 2 {
            let leader = leader(&voters);
            voters[leader].child.stop();
            // This joiner starts while the registry has no leader, and knows only the other joiner.
            joiners.push(running(cluster.join(6, 6, 5, "--receive jobs --receive last")));
        }

        listed.write_line(&format!("send jobs n4-{job}"));
        sent.insert(format!("jobs n4-{job}"));
        for (index, joiner) in joiners.iter_mut().enumerate() {
            let message = format!("replies n{}-{job}", index + 5);
            joiner.write_line(&format!("send {message}"));
            sent.insert(message);
        }
    }
    // This receiver can be registered only by a new leader.
    listed.write_line("send last job");
    sent.insert("last job".to_string());

    let mut missing = BTreeSet::new();
    for message in &sent {
        missing.extend([format!("received {message}"), format!("delivered {message}")]);
    }
    wait_for("every message is received, and is reported as delivered", || {
        for node in joiners.iter().chain([&listed]) {
            lines.extend(node.stdout.available());
        }
        for line in lines.drain(..) {
            assert!(!line.starts_with("unknown"), "{line}");
            missing.remove(&line);
        }
        missing.is_empty().then_some(())
    });
    println!("messages sent, received and delivered: {}", sent.len());
}

#[test]
fn broadcasts_reach_every_node_although_most_ids_are_unused() {
    let cluster = Cluster::new(1, 256);
    let mut nodes = vec![cluster.start(1, "--receive news")];
    nodes.push(running(cluster.join(100, 2, 1, "--receive news")));
    nodes.push(running(cluster.join(256, 3, 2, "--receive news")));

    // Without a larger fanout, each of these would miss each other node more often than not.
    for origin in 0..nodes.len() {
        for number in 0..5 {
            let line = format!("broadcast news {origin}-{number}");
            nodes[origin].write_line(&line);
            for node in &nodes {
                node.stdout.wait_for(&line);
            }
        }
    }
}

#[test]
fn nodes_that_restart_with_their_old_flags_learn_the_addresses_again() {
    let cluster = Cluster::new(1, 4);
    let mut listed = cluster.start(1, "");
    let mut first = running(cluster.join(2, 2, 1, "--receive first"));
    let second = running(cluster.join(3, 3, 1, "--receive second"));
    expect_delivery(&mut first, &second, "second", "1");

    listed.child.stop();
    listed = cluster.start(1, "");
    expect_delivery(&mut listed, &second, "second", "2");

    first.child.stop();
    first = running(cluster.join(2, 2, 1, "--receive first"));
    expect_delivery(&mut first, &second, "second", "3");
    expect_delivery(&mut listed, &first, "first", "4");
}

#[test]
fn id_is_refused_while_its_holder_runs_and_can_move_afterward() {
    let cluster = Cluster::new(1, 3);
    let mut listed = cluster.start(1, "");
    let mut holder = running(cluster.join(2, 2, 1, "--receive jobs"));
    let refusal = format!("n2 is held by the running node at {}", cluster.address(2));
    cluster.join(2, 3, 1, "").expect_exit_with(2, &refusal);
    holder.signal("STOP");
    cluster.join(2, 3, 1, "").expect_exit_with(2, &refusal);
    holder.signal("CONT");
    expect_delivery(&mut listed, &holder, "jobs", "1");

    // The old address now belongs to another ID, which must not get the messages for n2.
    holder.child.stop();
    let other = running(cluster.join(3, 2, 1, "--receive other"));
    listed.write_line("send jobs 2");
    expect_delivery(&mut listed, &other, "other", "3");
    let moved = running(cluster.join(2, 3, 1, "--receive jobs"));
    moved.stdout.wait_for("received jobs 2");
}

#[test]
fn joiner_stops_if_its_id_was_taken_while_no_node_knew_it() {
    let cluster = Cluster::new(1, 2);
    let mut listed = cluster.start(1, "");
    let mut old = running(cluster.join(2, 2, 1, ""));
    old.signal("STOP");
    listed.child.stop();
    listed = cluster.start(1, "");
    let new = running(cluster.join(2, 3, 1, "--receive jobs"));

    old.signal("CONT");
    old.expect_exit_with(2, &format!("n2 is held by the running node at {}", cluster.address(3)));
    expect_delivery(&mut listed, &new, "jobs", "1");
}

#[test]
fn invalid_flags_and_lines_are_refused_with_the_reason() {
    let cluster = Cluster::new(2, 4);
    let mut listed = cluster.start(1, "--receive jobs");
    let list = cluster.list();
    let contact = cluster.address(1);
    let own = cluster.address(3);
    for (arguments, reason) in [
        (format!("n2 --join {contact} --listen {own}"), "one of the spare IDs n3 to n4"),
        (format!("n5 --join {contact} --listen {own}"), "one of the spare IDs n3 to n4"),
        (format!("n3 --join {contact} --listen {}", cluster.address(2)), "is the address of n2"),
        (format!("n3 --join {contact} --listen 0.0.0.0:0"), "an address that the other nodes can reach"),
        (format!("n3 --join {} --listen {own}", cluster.address(4)), "next: start the node at that address"),
        (format!("n3 --nodes {list} --room 4"), "n3 is a spare ID"),
        (format!("n2 --nodes {list} --room 1"), "--room must be between"),
        (format!("n2 --nodes spare,{own}"), "entries at the end"),
    ] {
        Program::start(&mut serve(&arguments)).expect_exit_with(2, reason);
    }

    let _second = cluster.start(2, "");
    listed.write_line("jobs 1");
    listed.stderr.wait_for("skipped line 1: expected `send CHANNEL TEXT`");
    listed.write_line("send jobs two words");
    expect_lines(&listed, ["received", "delivered"].map(|event| format!("{event} jobs two words")));

    let full = Cluster::new(1, 1);
    let _only = full.start(1, "");
    let remedy = "no spare IDs; next: stop all nodes, and start the listed ones with a larger --room";
    full.join(2, 2, 1, "").expect_exit_with(2, remedy);
}

#[test]
fn refusal_names_a_free_id_or_says_that_the_room_is_full() {
    let cluster = Cluster::new(1, 3);
    let _listed = cluster.start(1, "");
    let _second = running(cluster.join(2, 2, 1, ""));
    cluster.join(2, 4, 1, "").expect_exit_with(2, "next: use the free ID n3");

    let mut third = running(cluster.join(3, 3, 1, ""));
    cluster.join(2, 4, 1, "").expect_exit_with(2, "all spare IDs are in use");
    cluster.join(4, 4, 1, "").expect_exit_with(2, "a larger --room");

    third.child.stop();
    cluster.join(2, 4, 1, "").expect_exit_with(2, "next: use the free ID n3");
}

#[test]
fn unreachable_node_is_reported_once_for_each_outage() {
    let cluster = Cluster::new(2, 2);
    let first = cluster.start(1, "");
    let second = format!("n2 at {}", cluster.address(2));
    first.stderr.wait_for(&format!("cannot reach {second}: Connection refused"));

    let mut started = cluster.start(2, "");
    first.stderr.wait_for(&format!("{second} is reachable again"));
    assert_eq!(first.log().matches("cannot reach").count(), 1, "{}", first.log());

    started.child.stop();
    first.stderr.wait_for(&format!("cannot reach {second}"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs network namespaces; `.ci/deep system-faults` runs it"]
fn joiner_is_refused_if_the_cluster_cannot_reach_it() {
    // The contact and the joiners are on two machines, which share only the network 10.9.0.0/24.
    let script = r#"
        set -e
        mount -t tmpfs none /run
        ip netns add other
        ip link add left type veth peer name right netns other
        ip address add 10.9.0.1/24 dev left
        ip -n other address add 10.9.0.2/24 dev right
        for link in lo left; do ip link set $link up; done
        for link in lo right; do ip -n other link set $link up; done
        "$0" serve n1 --nodes 10.9.0.1:7301 --room 4 --receive jobs &
        "$0" serve n1 --nodes 127.0.0.1:7303 2>/dev/null &
        while read -r address; do
            echo send jobs hello | ip netns exec other "$0" serve n2 --join 10.9.0.1:7301 --listen "$address" ||
                echo "refused with $?" >&2
        done
    "#;
    let mut command = simnet::test_kit::unshare();
    command.args(["--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", script]);
    let mut machines = running(Program::start(command.arg(env!("CARGO_BIN_EXE_channels"))));

    // On the contact's machine, the first port is closed, and the second one belongs to another cluster.
    for address in ["127.0.0.1:7302", "127.0.0.1:7303"] {
        machines.write_line(address);
        machines.stderr.wait_for(&format!("the node at 10.9.0.1:7301 cannot reach this node at {address}"));
        machines.stderr.wait_for("refused with 2");
    }
    machines.write_line("10.9.0.2:7302");
    machines.stdout.wait_for("received jobs hello");
}

/// Two voters lose their directories. As long as the third has its own, they wait for a leader that cannot be elected.
#[test]
fn lost_registry_is_replaced_once_all_directories_are_empty() {
    let cluster = Cluster::new(3, 3);
    let start = |id: u16| cluster.start(id, &format!("--receive own{id}"));
    let wipe = |id: u16| std::fs::remove_dir_all(cluster.data.path().join(id.to_string())).unwrap();
    let mut voters = [1, 2, 3].map(start);
    for (index, voter) in voters.iter_mut().enumerate() {
        wait_until_admitted(voter, index + 1);
    }
    drop(voters);
    wipe(2);
    wipe(3);
    let voters = [1, 2, 3].map(start);
    for voter in &voters[1..] {
        wait_for("the voter waits for a leader", || voter.log().contains("will not vote").then_some(()));
    }

    drop(voters);
    for id in [1, 2, 3] {
        wipe(id);
    }
    let [mut sender, receiver, _third] = [1, 2, 3].map(start);

    expect_delivery(&mut sender, &receiver, "own2", "again");
}

/// Only `n1` and `n2` have the receiver of `jobs` in their directories, and both are gone at the end.
#[test]
fn voter_that_restarts_without_its_directory_gets_the_registry_again() {
    let cluster = Cluster::new(4, 4);
    let start = |id: u16| cluster.start(id, &format!("--receive own{id}"));
    let mut voters = [1, 2, 3].map(start);
    for (index, voter) in voters.iter_mut().enumerate() {
        wait_until_admitted(voter, index + 1);
    }
    let [mut first, mut second, mut third] = voters;
    third.child.stop();
    let receiver = cluster.start(4, "--receive jobs");
    expect_delivery(&mut first, &receiver, "jobs", "before");

    first.child.stop();
    std::fs::remove_dir_all(cluster.data.path().join("1")).unwrap();
    let mut third = start(3);
    let flags = format!("n1 --nodes {} --room {} --receive again", cluster.list(), cluster.room);
    let first = running(Program::start(&mut serve(&flags)));
    wait_for("the voter is readmitted", || first.log().contains("was readmitted").then_some(()));
    second.child.stop();

    expect_delivery(&mut third, &first, "again", "after");
    expect_delivery(&mut third, &receiver, "jobs", "after");
}
