//! Lab 09's replica, with its log on disk, as a design of lab 13.

use crate::common::adapter::{Adapter, Client, RETRY_TIMEOUT, Server, Summary};
use judge::{Command, Config, Digest, Store};
use simnet::{Context, Names, NodeId, Observe};
use vsr::node::Sight;
use vsr::{Answer, ClientId, Configuration, Message, Operation, Replica, Request, Settings, Timer, View};

/// A replica or a client.
pub type Node = Adapter<vsr::Node<Store>>;

impl Server for vsr::Node<Store> {
    type Client = VsrClient;

    fn create(me: NodeId, config: &Config) -> Self {
        let settings =
            Settings { checkpoint: config.snapshot_every, log_on_disk: true, ..Settings::default() };
        let replica = Replica::new(me, Configuration::new(config.servers.iter().copied()), settings);
        Self::Replica(Box::new(replica))
    }

    fn summarize(&self, summary: &mut Summary) {
        let Sight::Replica { status, view, op, commit } = self.view() else {
            unreachable!("a server is a replica")
        };
        summary.epoch = view.number.into();
        summary.is_leader = status == "primary";
        summary.applied = commit;
        let version = Digest::of(&(status, view, op, commit));
        if summary.version.replace(version) != Some(version) {
            let state = self.protocol_state(&Names::from_list(&[]));
            let last_normal = state["last_normal"]["number"].as_u64().expect("a view has a number");
            let requests = state["log"].as_array().expect("the log is a list");
            summary.slots =
                requests.iter().map(|request| (last_normal, Digest::of(&request.as_str()))).collect();
            summary.compacted = op - requests.len() as u64;
        }
    }

    fn store(&self) -> &Store {
        self.replica().expect("a server is a replica").service()
    }
}

/// A client that sends a request to the primary, and its retries to all replicas.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct VsrClient {
    group: Configuration,
    view: View,
    number: u64,
    command: Option<Command>,
}

impl VsrClient {
    fn send(&self, to: &[NodeId], ctx: &mut Context<'_, Node>) {
        let Some(operation) = self.command.clone().map(Operation::Command) else { return };
        let request = Request { client: ClientId(ctx.me().0.into()), number: self.number, operation };
        ctx.broadcast(to, Message::Request { epoch: 0, request });
        ctx.set_timer(Timer::Retry, RETRY_TIMEOUT);
    }
}

impl Client<vsr::Node<Store>> for VsrClient {
    fn new(config: &Config) -> Self {
        VsrClient { group: Configuration::new(config.servers.iter().copied()), ..VsrClient::default() }
    }

    fn submit(&mut self, command: Command, ctx: &mut Context<'_, Node>) {
        self.command = Some(command);
        self.number += 1;
        self.send(&[self.group.primary(self.view)], ctx);
    }

    fn receive(&mut self, _from: NodeId, message: Message<Store>, ctx: &mut Context<'_, Node>) {
        if let Message::Reply { view, number, answer: Answer::Response(response), .. } = message
            && number == self.number
            && self.command.take().is_some()
        {
            self.view = self.view.max(view);
            ctx.cancel_timer(Timer::Retry);
            ctx.output(response);
        }
    }

    fn retry(&mut self, ctx: &mut Context<'_, Node>) {
        self.send(self.group.replicas(), ctx);
    }
}
