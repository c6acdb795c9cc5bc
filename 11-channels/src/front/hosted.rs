//! The process that runs inside an application: a [`Node`] whose cluster can grow. Provided code.

use crate::front::addresses::AddressBook;
use crate::message::{Event, Message};
use crate::node::Node;
use crate::peer::{Ctx, Timer};
use crate::user::Output;
use raft::node::Notice;
use simnet::{Context, NodeId, Process};
use std::convert::identity;
use std::hash::{Hash, Hasher};
use tokio::sync::watch;

/// A node, together with the state that it shares with its transport and its application.
#[derive(Clone)]
pub(crate) struct Hosted {
    pub(crate) node: Node,
    pub(crate) book: AddressBook,
    /// The fanout that the application has chosen.
    pub(crate) fanout: u32,
    /// Whether the node is the registry's leader.
    pub(crate) leads: watch::Sender<bool>,
}

impl Hosted {
    /// Runs one of the node's handlers.
    fn run(&mut self, ctx: &mut Context<'_, Self>, handler: impl FnOnce(&mut Node, &mut Ctx<'_>)) {
        self.node.set_fanout(self.scaled_fanout());
        let awaited_before = self.node.peer().member().awaited_node();
        // Only a simulated application has outputs.
        ctx.part(identity, identity, |part| handler(&mut self.node, part));

        let awaited = self.node.peer().member().awaited_node();
        if let Some(node) = awaited
            && awaited != awaited_before
        {
            let notice = Notice::AwaitsReply(node).describe(|node| format!("n{}", node.0 + 1));
            let program = NodeId(self.book.list.len() as u32);
            ctx.send(program, Message::Event(Event::Notice(notice)));
        }

        let leads = self.node.peer().member().leads();
        if leads != *self.leads.borrow() {
            self.leads.send_replace(leads);
        }
    }

    /// Returns how many IDs gossip must choose, so that unused ones do not lower a node's chance to be chosen.
    ///
    /// Gossip chooses among all other IDs. If 6 of 20 have a node, then choosing 10 of the 20 gives each node the same
    /// chance as choosing 3 of the 6. The transport drops the messages for the unused IDs.
    fn scaled_fanout(&self) -> u32 {
        if !self.book.has_spares() {
            return self.fanout;
        }
        let other_ids = self.book.list.len() as u32 - 1;
        let other_nodes = self.book.known() - 1;
        if other_nodes == 0 {
            return 0;
        }
        (self.fanout.min(other_nodes) * other_ids).div_ceil(other_nodes)
    }
}

impl Process for Hosted {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    const REPAIRS_LOG: bool = Node::REPAIRS_LOG;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.run(ctx, |node, part| node.start(part));
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        self.run(ctx, |node, part| node.receive(from, message, part));
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Context<'_, Self>) {
        self.run(ctx, |node, part| node.alarm(timer, part));
    }
}

// `Process` requires these traits for model checking, which never runs this type.
impl PartialEq for Hosted {
    fn eq(&self, other: &Self) -> bool {
        self.node == other.node
    }
}

impl Eq for Hosted {}

impl Hash for Hosted {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.node.hash(state);
    }
}
