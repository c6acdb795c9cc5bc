//! Tests of the gateway in virtual time. Each group is one state machine that responds at once, so the test
//! decides exactly when a group is down, full or emptied.

use raft::message::Refusal;
use raft::{Ask, Reply};
use serde_json::Value;
use shards::front::command::Command;
use shards::front::connections::Reservations;
use shards::front::gateway::Gateway;
use shards::front::identity::{Identified, Mismatch, Request};
use shards::front::node::{Message, Node, Output};
use shards::message::{Command as GroupCommand, DirectoryCommand, MoveCommand, ServiceCommand};
use shards::{GroupId, Layout};
use simnet::solo::Sent;
use simnet::{NodeId, Solo, StateMachine};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// With this layout, `g1` owns the keys `a` and `y`, and `g2` owns `b` and `x`.
const LAYOUT: Layout = Layout { shards: 4, groups: 2 };
const CLIENTS: NodeId = NodeId(1_000);
const TIMEOUT: Duration = Duration::from_secs(10);
const SECOND: Duration = Duration::from_secs(1);

struct Service {
    gateway: Solo<Node>,
    groups: BTreeMap<u32, Identified>,
    down: BTreeSet<u32>,
    /// The group whose first two members have no data, and whose third is down.
    new_group: Option<u32>,
    is_full: bool,
    /// Whether the groups execute no step of a move.
    blocks_moves: bool,
    /// Group 3 goes down just before any group executes such a command.
    loses_group_3_at: fn(&GroupCommand) -> bool,
    /// Whether moves begin as under a gateway that does not know `WithholdLastPage`.
    skips_withholding: bool,
    in_flight: VecDeque<Sent<Message>>,
    /// The unread replies of each connection, with spaces instead of line breaks.
    replies: BTreeMap<u64, Vec<String>>,
    incarnations: u64,
}

/// Starts a gateway that has the addresses of the groups 0 to 4.
fn start_gateway(seed: u64) -> (Solo<Node>, Vec<Sent<Message>>) {
    let gateway = Gateway::new(LAYOUT, (0..=4).map(GroupId).collect(), CLIENTS, TIMEOUT, seed << 32);
    Solo::start(NodeId(0), move || Node::Gateway(Box::new(gateway.clone())))
}

fn parse(command: &str) -> Command {
    Command::parse(&command.split(' ').map(Into::into).collect::<Vec<_>>())
}

impl Service {
    /// Returns a store that is ready, and in which the keys `a` and `b` have the value 1.
    fn new() -> Self {
        let (gateway, sent) = start_gateway(1);
        let mut service = Service {
            gateway,
            groups: Default::default(),
            down: Default::default(),
            new_group: None,
            is_full: false,
            blocks_moves: false,
            loses_group_3_at: |_| false,
            skips_withholding: false,
            in_flight: sent.into(),
            replies: Default::default(),
            incarnations: 1,
        };
        assert_eq!(service.call("MSET a 1 b 1"), "+OK");
        assert_eq!(service.reports(), [Output::Ready]);
        service
    }

    fn restart_gateway(&mut self) {
        self.incarnations += 1;
        let (gateway, sent) = start_gateway(self.incarnations);
        self.gateway = gateway;
        self.in_flight = sent.into();
    }

    /// Pipelines `commands`, which are separated by `; `. No group receives anything until time passes.
    fn send(&mut self, connection: u64, commands: &str) {
        for command in commands.split("; ") {
            let request = Message::Request { connection, command: parse(command), bytes: command.len() };
            self.in_flight.extend(self.gateway.receive(CLIENTS, request));
        }
    }

    fn read(&mut self, connection: u64) -> String {
        self.replies.remove(&connection).unwrap_or_default().join("; ")
    }

    /// Sends `commands`, and returns the replies that arrive within a second.
    fn call(&mut self, commands: &str) -> String {
        self.send(0, commands);
        self.run_for(SECOND);
        self.read(0)
    }

    /// Returns the outputs since the last call, except those that only ask `shards up` to start a group.
    fn reports(&mut self) -> Vec<Output> {
        self.gateway.take_outputs().into_iter().filter(|it| !matches!(it, Output::Needs(_))).collect()
    }

    /// Returns one field of each group's entry in the placement.
    fn placement(&mut self, field: &str) -> String {
        self.send(0, "SHARDS PLACEMENT");
        self.run_for(3 * SECOND);
        let reply = self.read(0);
        let report: Value = serde_json::from_str(reply.split_once(' ').unwrap().1).expect(&reply);
        let groups = report["groups"].as_array().unwrap().iter();
        groups.map(|group| group[field].as_str().unwrap_or("none")).collect::<Vec<_>>().join(" ")
    }

    fn run_for(&mut self, mut left: Duration) {
        loop {
            while let Some(sent) = self.in_flight.pop_front() {
                self.deliver(sent);
            }
            let next = self.gateway.timers().map(|(_, delay)| delay).min().expect("the tick is always set");
            let Some(rest) = left.checked_sub(next) else { return self.gateway.advance(left) };
            left = rest;
            self.in_flight.extend(self.gateway.fire_next_timer().expect("a timer is set").1);
        }
    }

    fn deliver(&mut self, Sent { to, message, .. }: Sent<Message>) {
        let (tag, mut request) = match message {
            Message::Raft(raft::Message::Request { tag, ask }) if self.new_group == Some(group_of(to)) => {
                return self.reply_without_data(to, tag, &ask);
            }
            Message::Raft(raft::Message::Request { tag, ask: Ask::DoAtLeastOnce(request) }) => (tag, request),
            Message::Reply { connection, reply } => {
                let text = String::from_utf8_lossy(&reply).trim_end().replace("\r\n", " ");
                return self.replies.entry(connection).or_default().push(text);
            }
            Message::Close { connection } => {
                return self.replies.entry(connection).or_default().push("closed".to_string());
            }
            message => panic!("a gateway must not send {message:?}"),
        };
        let group = group_of(to);
        if let Request::Execute(_, commands) = &mut request {
            for command in commands {
                if (self.loses_group_3_at)(command) {
                    self.down.insert(3);
                }
                if self.skips_withholding && is_withholding(command) {
                    *command = GroupCommand::Service(ServiceCommand::Noop);
                }
            }
        }
        if self.down.contains(&group) {
            return;
        }
        if let Request::Execute(_, commands) = &mut request
            && self.blocks_moves
        {
            // A storage group responds to the replacement with `WrongGroup`, so the gateway retries.
            let moves = commands.iter_mut().filter(|command| matches!(command, GroupCommand::Move(..)));
            for command in moves {
                *command = GroupCommand::Directory(DirectoryCommand::Query);
            }
        }
        let reply = match self.is_full && !request.needs_no_space() {
            true => Reply::Refused(Refusal::DiskFull([to].into())),
            false => Reply::Done(self.groups.entry(group).or_default().apply(request)),
        };
        self.in_flight.extend(self.gateway.receive(to, Message::Raft(raft::Message::Reply { tag, reply })));
    }

    /// Replies as a member of the [`Service::new_group`].
    fn reply_without_data(&mut self, member: NodeId, tag: u64, ask: &Ask<Identified>) {
        let reply = match ask {
            _ if member.0 % 3 == 2 => return,
            Ask::Status => Reply::Status(
                raft::Member::<Identified>::new(raft::Config::default(), 3, raft::Pace::default()).status(),
            ),
            _ => Reply::NotLeader { leader: None },
        };
        self.in_flight
            .extend(self.gateway.receive(member, Message::Raft(raft::Message::Reply { tag, reply })));
    }
}

/// The 3 gateways have the lowest node ids, and each group has 3 members.
fn group_of(member: NodeId) -> u32 {
    member.0 / 3 - 1
}

fn is_withholding(command: &GroupCommand) -> bool {
    matches!(command, GroupCommand::Service(ServiceCommand::WithholdLastPage(..)))
}

#[track_caller]
fn assert_starts(got: String, prefix: &str) {
    assert!(got.starts_with(prefix), "expected: {prefix}…\n     got: {got}");
}

#[test]
fn hello_switches_the_protocol_of_one_connection_between_two_replies() {
    let mut service = Service::new();
    let replies =
        service.call("GET x; HELLO 3; GET x; HELLO 4; HELLO 2 SETNAME; MGET x a; HELLO; HELLO 2; GET x");
    let starts = ["$-1", "%7 ", "_", "-NOPROTO", "-ERR Syntax", "*2 _ $1 1", "%7 ", "*14 ", "$-1"];
    assert_eq!(replies.split("; ").count(), starts.len(), "{replies}");
    for (reply, start) in replies.split("; ").zip(starts) {
        assert_starts(reply.to_string(), start);
    }

    // The protocol outlasts a block, and other connections keep theirs.
    service.call("HELLO 3; WATCH a");
    service.send(1, "SET a 2; GET x");
    service.run_for(SECOND);
    assert_eq!(service.read(1), "+OK; $-1");
    assert_eq!(service.call("MULTI; EXEC; MULTI; DISCARD; SET a 3 NX"), "+OK; _; +OK; +OK; _");
    assert_starts(
        service.call("MULTI; HELLO 2; EXEC"),
        "+OK; -ERR HELLO inside MULTI is not allowed; -EXECABORT",
    );
    assert_eq!(service.call("GET x"), "_");
}

#[test]
fn clients_can_connect_while_all_groups_are_down() {
    let mut service = Service::new();
    service.down.extend([0, 1, 2]);
    assert_eq!(service.call("INFO persistence; INFO nothing"), "$26 # Persistence loading:0; $0");
    assert_starts(service.call("HELLO 3"), "%7 ");
    assert_eq!(service.call("INFO persistence"), "=30 txt:# Persistence loading:0");
}

#[test]
fn emptied_group_is_refused_until_it_is_restored() {
    for restarts_gateway in [false, true] {
        let mut service = Service::new();
        let saved = service.groups.remove(&2).unwrap();
        if restarts_gateway {
            service.restart_gateway();
        }
        for command in ["GET b", "SET b 2", "MGET a b", "SHARDS REMOVE 2", "SHARDS ADD"] {
            assert_starts(service.call(command), "-ERR group 2 has lost its data");
        }
        assert_eq!(service.reports(), [Output::Mismatch(Mismatch::Lost(GroupId(2)))]);
        assert_eq!(service.call("INCR a"), ":2");
        assert_eq!(service.placement("role"), "directory storage lost");
        service.groups.insert(2, Identified::restore(&saved.snapshot()).unwrap());
        service.run_for(SECOND);
        assert_eq!(service.call("INCR b"), ":2");
    }
}

#[test]
fn group_that_was_added_later_is_refused_once_it_is_emptied() {
    let mut service = Service::new();
    for change in ["SHARDS ADD", "SHARDS REMOVE 1", "SHARDS REMOVE 2"] {
        assert_starts(service.call(change), "$");
    }
    service.groups.remove(&3);
    let directory = service.groups.get_mut(&0).unwrap();
    *directory = Identified::restore(&directory.snapshot()).unwrap();
    service.restart_gateway();
    assert_starts(service.call("GET a"), "-ERR group 3 has lost its data");
}

#[test]
fn emptied_directory_is_refused() {
    let mut service = Service::new();
    service.groups.remove(&0);
    for command in ["GET a", "SHARDS PLACEMENT"] {
        assert_starts(service.call(command), "-ERR group 0 has lost its data");
    }
    service.restart_gateway();
    assert_starts(service.call("GET a"), "-ERR group 1 and group 0 belong to different stores");
    assert!(!service.reports().contains(&Output::Ready));
}

#[test]
fn group_with_the_data_of_another_store_is_refused() {
    let mut service = Service::new();
    let mut other = Service::new();
    other.groups.clear();
    other.restart_gateway();
    assert_eq!(other.call("SET b 7"), "+OK");
    service.groups.insert(2, other.groups[&2].clone());
    service.groups.insert(3, other.groups[&1].clone());
    assert_starts(service.call("SHARDS ADD 3"), "-ERR group 2 has lost its data");
    assert_starts(service.call("GET b"), "-ERR group 2 has lost its data");
    let mismatches = [Mismatch::Lost(GroupId(2)), Mismatch::Foreign(GroupId(3))];
    assert_eq!(service.reports(), mismatches.map(Output::Mismatch));
}

#[test]
fn outage_of_a_group_affects_only_its_keys_and_ends_within_2_seconds() {
    let mut service = Service::new();
    service.down.insert(1);
    service.send(1, "INCR a");
    service.send(2, "SHARDS REMOVE 2");
    assert_eq!(service.call("INCR b"), ":2");
    service.run_for(TIMEOUT);
    assert_starts(service.read(1), "-TRYAGAIN the command had no effect");
    assert_starts(service.read(2), "-ERR nothing was changed, because group 1 has had no leader for 10 s");
    assert!(service.placement("leader").contains(" none g2m"));
    service.run_for(600 * SECOND);
    service.send(1, "INCR a");
    service.run_for(TIMEOUT / 2);
    service.down.clear();
    service.run_for(2 * SECOND);
    assert_eq!(service.read(1), ":2");
}

#[test]
fn gateway_names_the_member_that_a_new_group_waits_for() {
    const G2M3: NodeId = NodeId(11);
    let mut service = Service::new();
    service.new_group = Some(2);
    service.restart_gateway();

    service.run_for(3 * TIMEOUT);
    service.send(0, "SHARDS PLACEMENT");
    service.run_for(3 * SECOND);

    assert_eq!(service.reports(), [Output::AwaitsMember(G2M3)]);
    let report = service.read(0);
    assert!(report.contains("group 2 waits for its first start, because g2m3 has not replied"), "{report}");
}

#[test]
fn new_gateway_reports_the_group_that_it_waits_for() {
    for group in [0, 2] {
        let mut service = Service::new();
        service.down.insert(group);
        service.restart_gateway();
        service.run_for(3 * TIMEOUT);
        assert_eq!(service.reports(), [Output::NoLeader(GroupId(group))]);
        service.down.clear();
        service.run_for(2 * SECOND);
        assert_eq!(service.reports(), [Output::Ready]);
    }
}

#[test]
fn exec_returns_null_after_its_watch_has_timed_out() {
    let mut service = Service::new();
    service.down.insert(0);
    service.send(0, "WATCH a");
    service.run_for(TIMEOUT + SECOND);
    assert_starts(service.read(0), "-TRYAGAIN");
    service.down.clear();
    let block = "WATCH b; MULTI; INCR a; EXEC";
    assert_eq!(service.call(block), "+OK; +OK; +QUEUED; *-1");
    assert_eq!(service.call(block), "+OK; +OK; +QUEUED; *1 :2");
}

#[test]
fn full_disks_fail_only_the_commands_that_store_values() {
    let mut service = Service::new();
    service.is_full = true;
    let codes = |replies: String| {
        let replies = replies.replace("; next:", ", next:");
        replies.split("; ").map(|reply| reply.split(' ').next().unwrap()).collect::<Vec<_>>().join(" ")
    };
    // The first command runs alone, and the others would share a transaction.
    assert_eq!(codes(service.call("GET b; SET a 2; GET a; DEL a; INCR b")), "$1 -OOM $1 :1 -OOM");
    // The same holds for the commands of different connections that wait for one key.
    let commands = ["SET b 2", "SET b 3", "DEL b", "SET b 4"];
    for (connection, command) in (1..).zip(commands) {
        service.send(connection, command);
    }
    service.run_for(SECOND);
    assert_eq!(
        [1, 2, 3, 4].map(|connection| codes(service.read(connection))),
        ["-OOM", "-OOM", ":1", "-OOM"]
    );
}

#[test]
fn concurrent_additions_do_not_choose_the_same_group() {
    let mut service = Service::new();
    service.send(1, "SHARDS ADD");
    assert_starts(service.call("SHARDS ADD"), "-ERR another group is being added");
    assert!(service.read(1).contains(r#""changed":3"#));
    assert!(service.call("SHARDS ADD").contains(r#""changed":4"#));
    assert_starts(service.call("SHARDS ADD"), "-ERR the gateway's --nodes list lacks group 5");
}

#[test]
fn addition_skips_a_group_that_was_emptied_after_a_failed_addition() {
    let mut service = Service::new();
    service.down.insert(1);
    service.send(1, "SHARDS ADD");
    service.run_for(TIMEOUT + SECOND);
    assert_starts(service.read(1), "-ERR nothing was changed");
    service.down.clear();
    service.groups.remove(&3);
    service.run_for(2 * SECOND);
    let reply = service.call("SHARDS ADD");
    assert!(reply.contains(r#""changed":4"#), "{reply}");
}

#[test]
fn addition_fails_if_the_group_is_removed_before_it_has_its_shards() {
    let mut service = Service::new();
    service.blocks_moves = true;
    assert_eq!(service.call("SHARDS ADD 3"), "");
    service.send(1, "SHARDS REMOVE 3");
    service.run_for(SECOND);
    service.blocks_moves = false;
    service.run_for(TIMEOUT);
    assert_eq!(service.read(0), "-ERR group 3 was added, but another command has removed it");
    assert!(service.read(1).contains(r#""changed":3"#));
}

#[test]
fn stuck_change_is_answered_once_a_request_has_waited_behind_it() {
    let mut service = Service::new();
    service.blocks_moves = true;
    service.send(0, "SHARDS ADD; PING");
    service.run_for(58 * SECOND);
    assert_eq!(service.call("PING"), "");
    service.run_for(2 * SECOND);

    let replies = service.read(0);
    assert!(replies.starts_with("-UNKNOWN the change may still finish"), "{replies}");
    // The first `PING` has timed out, but the second one has not.
    assert_eq!(replies.matches("; -TRYAGAIN").count(), 1, "{replies}");
    assert!(replies.ends_with("; +PONG"), "{replies}");
}

#[test]
fn exec_reserves_memory_for_its_queued_commands_and_for_what_they_read() {
    let mut reservations = Reservations::default();
    let mut reserve_kib = |command: &str, kib: usize| reservations.reserve(&parse(command), kib << 10) >> 10;
    let block = [("WATCH w", 1), ("MULTI", 0), ("SET a 1", 500), ("DEL b c", 0), ("INCR d", 0)];
    assert_eq!(block.map(|(command, kib)| reserve_kib(command, kib)), [128; 5]);
    assert_eq!(reserve_kib("EXEC", 0), 501 + 3 * 512);
    assert_eq!([reserve_kib("MULTI", 0), reserve_kib("EXEC", 0)], [128, 128]);
}

#[test]
fn writes_that_cannot_share_a_transaction_reserve_more_so_that_fewer_wait() {
    let requests = [("SET a 1", 100), ("SET a 1", 20_000), ("MSET a 1 b 1", 100)];
    let reserved = requests.map(|(command, bytes)| Reservations::default().reserve(&parse(command), bytes));
    assert_eq!(reserved, [128 << 10, 512 << 10, 512 << 10]);
}

/// Adds group 3, which is lost at a step of its first move. Then all other nodes restart.
fn lose_new_group(service: &mut Service, step: fn(&GroupCommand) -> bool) {
    service.loses_group_3_at = step;
    assert_eq!(service.call("SHARDS ADD 3"), "");
    for group in service.groups.values_mut() {
        *group = Identified::restore(&group.snapshot()).unwrap();
    }
    service.restart_gateway();
}

#[test]
fn group_that_is_lost_before_the_last_page_is_removed_by_force() {
    let steps: [fn(&GroupCommand) -> bool; 3] = [
        |command| matches!(command, GroupCommand::Service(ServiceCommand::CheckSpace)),
        is_withholding,
        |command| matches!(command, GroupCommand::Move(_, _, MoveCommand::Fetch { .. })),
    ];
    for step in steps {
        let mut service = Service::new();
        lose_new_group(&mut service, step);
        service.send(0, "SHARDS REMOVE 3");
        service.run_for(TIMEOUT + SECOND);
        let refusal = service.read(0);
        assert!(refusal.ends_with("run `shards remove-group 3 --force`"), "{refusal}");

        assert_starts(service.call("SHARDS REMOVE 3 FORCE"), "$");
        assert_eq!(service.call("INCR a; INCR b; INCR x; INCR y"), ":2; :2; :1; :1");
        service.run_for(TIMEOUT);
        assert!(service.call("SHARDS ADD").contains(r#""changed":4"#));
    }
}

#[test]
fn forced_removal_names_the_shards_that_it_could_lose() {
    const MOVING: &str = "-ERR removing group 3 by force could lose data, because it may already have accepted writes to the moving shard 3;";
    let steps: [fn(&GroupCommand) -> bool; 2] =
        [|command| matches!(command, GroupCommand::Move(_, _, MoveCommand::Install(_))), is_withholding];
    for (step, skips_withholding) in steps.into_iter().zip([false, true]) {
        let mut service = Service { skips_withholding, ..Service::new() };
        lose_new_group(&mut service, step);
        // The new gateway tries to withhold the last page, but too late.
        service.skips_withholding = false;
        service.run_for(SECOND);
        assert_starts(service.call("SHARDS REMOVE 3 FORCE"), MOVING);
        assert_eq!(service.placement("role"), "directory storage storage storage");
    }

    let mut service = Service::new();
    let refusal = "-ERR removing group 2 by force could lose data, because it owns shards 1, 3;";
    assert_starts(service.call("SHARDS REMOVE 2 FORCE"), refusal);
    assert_starts(service.call("SHARDS REMOVE 0 FORCE"), "-ERR group 0 is not a member");
    assert_starts(service.call("SHARDS REMOVE 99 FORCE"), "-ERR ");
}

#[test]
fn last_member_that_is_lost_without_shards_can_be_replaced() {
    let mut service = Service::new();
    service.is_full = true;
    for change in ["SHARDS ADD 3", "SHARDS REMOVE 1", "SHARDS REMOVE 2"] {
        service.send(1, change);
        service.run_for(TIMEOUT);
    }
    service.down.insert(3);
    service.is_full = false;
    assert_starts(service.call("SHARDS REMOVE 3 FORCE"), "-ERR group 3 is the last group");
    service.send(2, "SHARDS ADD 4");
    service.run_for(SECOND);
    assert_starts(service.call("SHARDS REMOVE 3 FORCE"), "$");
    service.run_for(2 * TIMEOUT);
    assert!(service.read(2).contains(r#""changed":4"#));
    assert_eq!(service.call("INCR a"), ":2");
}

#[test]
fn snapshot_of_version_1_is_restored_and_a_future_one_is_refused() {
    let group = &Service::new().groups[&1];
    let snapshot = group.snapshot();
    // Version 2 appends its number and the withheld pages, of which there are none.
    let old = snapshot.strip_suffix(&[2, 0]).unwrap();
    assert_eq!(Identified::restore(old).as_ref(), Ok(group));
    assert_starts(
        Identified::restore(&[old, &[3]].concat()).unwrap_err(),
        "the snapshot has format version 3",
    );
}

#[test]
fn large_writes_that_wait_for_one_group_do_not_block_those_of_another() {
    let mut service = Service::new();
    let value = "v".repeat(100_000);
    service.down.insert(2);
    service.send(1, &format!("MSET a {value} b {value}"));
    service.send(2, &format!("SET y {value}"));
    service.run_for(SECOND);
    assert_eq!([service.read(1), service.read(2)], ["", "+OK"]);
}

#[test]
fn large_write_to_a_frozen_shard_delays_the_rest_of_its_group_only_briefly() {
    for keys in [["b", "x"], ["x", "b"]] {
        let mut service = Service::new();
        lose_new_group(&mut service, is_withholding);
        service.run_for(SECOND);
        for (connection, key) in (1..).zip(keys) {
            service.send(connection, &format!("SET {key} {}", "v".repeat(100_000)));
        }
        service.run_for(3 * SECOND);
        assert_eq!(service.read(1) + &service.read(2), "+OK");
    }
}

#[test]
fn pipeline_continues_after_a_write_that_was_shed() {
    let value = "v".repeat(100_000);
    // The first connection's write is admitted and times out. That of the second one is not admitted.
    for connection in [1, 2] {
        let mut service = Service::new();
        service.down.insert(2);
        service.send(1, &format!("SET b {value}"));
        service.send(2, &format!("SET x {value}"));
        service.run_for(SECOND);
        service.send(connection, "INCR a");
        service.run_for(TIMEOUT);
        // The client has sent this write too, but the gateway had not read it yet.
        service.send(connection, "INCR a");
        service.run_for(SECOND);

        let replies = service.read(connection);
        assert!(replies.starts_with("-TRYAGAIN") && replies.ends_with("; :2; :3"), "{replies}");
    }
}
