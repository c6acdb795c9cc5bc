//! Lab 10's member as a design of lab 13.

use crate::common::adapter::{Adapter, Client, RETRY_TIMEOUT, Server, Summary};
use judge::{Command, Config, Digest, Store};
use raft::sessions::Serial;
use raft::{Ask, Member, Message, Pace, Reply, Timer};
use simnet::{Context, Names, NodeId, Observe};

/// A Raft member or a client.
pub type Node = Adapter<raft::Node<Store>>;

impl Server for raft::Node<Store> {
    type Client = RaftClient;

    fn create(_me: NodeId, config: &Config) -> Self {
        // The tests' logs are short, so with the default limits every message would reach the end of the
        // leader's log, and bugs such as that of Figure 8 could have no effect. With a limit of 1 byte, the
        // leader also repeats a probe without its entry. That limit prevents pipelining, which the budgets
        // require of 3 and 5 servers.
        let bytes = if config.servers.len() == 4 { 1 } else { Pace::default().bytes };
        let pace = Pace { batch: 1, bytes, keep: config.snapshot_every / 2, ..Pace::default() };
        let member =
            Member::new(raft::Config::of(config.servers.iter().copied()), config.servers.len() as u32, pace);
        Self::Member(Box::new(member))
    }

    fn summarize(&self, summary: &mut Summary) {
        let member = self.member().expect("a server is a member");
        let status = member.status();
        summary.epoch = status.term;
        summary.is_leader = member.leads();
        summary.applied = status.commit;
        let version = Digest::of(&(status.snapshot, status.last));
        if summary.version.replace(version) != Some(version) {
            let terms = self.protocol_state(&Names::from_list(&[]))["log"].take();
            let terms: Vec<u64> = serde_json::from_value(terms).expect("the log is a list of terms");
            // By the Log Matching Property, a term identifies the entry at its index.
            summary.slots = terms.iter().map(|term| (*term, Digest::of(term))).collect();
            summary.compacted = status.snapshot;
        }
    }

    fn store(&self) -> &Store {
        self.member().expect("a server is a member").service()
    }
}

/// A client that opens a session before its first command.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct RaftClient {
    servers: u32,
    target: u32,
    session: Option<u64>,
    number: u64,
    command: Option<Command>,
    was_redirected: bool,
}

impl RaftClient {
    fn send(&self, ctx: &mut Context<'_, Node>) {
        let Some(command) = self.command.clone() else { return };
        let (tag, ask) = match self.session {
            None => (0, Ask::Open),
            Some(session) => {
                (self.number, Ask::Do { serial: Serial { session, number: self.number }, command })
            }
        };
        ctx.send(NodeId(self.target), Message::Request { tag, ask });
        ctx.set_timer(Timer::Retry, RETRY_TIMEOUT);
    }
}

impl Client<raft::Node<Store>> for RaftClient {
    fn new(config: &Config) -> Self {
        RaftClient { servers: config.servers.len() as u32, ..RaftClient::default() }
    }

    fn submit(&mut self, command: Command, ctx: &mut Context<'_, Node>) {
        self.command = Some(command);
        self.number += 1;
        self.was_redirected = false;
        self.send(ctx);
    }

    fn receive(&mut self, from: NodeId, message: Message<Store>, ctx: &mut Context<'_, Node>) {
        let Message::Reply { tag, reply } = message else { return };
        if self.command.is_none() || tag != self.session.map_or(0, |_| self.number) {
            return;
        }
        match reply {
            Reply::Opened { session } => (self.session, self.target) = (Some(session), from.0),
            Reply::NotLeader { leader: Some(leader) } if !self.was_redirected => {
                self.target = leader.0;
                self.was_redirected = true;
            }
            Reply::Done(response) => {
                self.command = None;
                self.target = from.0;
                ctx.cancel_timer(Timer::Retry);
                ctx.output(response);
            }
            _ => return,
        }
        self.send(ctx);
    }

    fn retry(&mut self, ctx: &mut Context<'_, Node>) {
        self.target = ctx.random(self.servers.into()) as u32;
        self.was_redirected = false;
        self.send(ctx);
    }
}
