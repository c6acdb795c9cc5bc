//! The ring: how a node keeps its neighbours, while others come and go.
//!
//! This is the protocol of Pamela Zave, *Reasoning about Identifier Spaces: How to Make Chord Correct* (2017). That of the first paper (2001) can lose
//! nodes, and fall apart into two rings. Zave's keeps one ring as long as each node has a live successor in its list.
//!
//! Once a period a node stabilizes:
//!
//! 1. It asks its first successor for its neighbours, and copies its list.
//! 2. If a newcomer stands between the two, it asks that one, and copies its list instead.
//! 3. It notifies its first successor, which may have another predecessor until then.
//!
//! `Node::ask` asks a node for its neighbours, and needs the purpose: so the world knows which of the functions below gets the answer.

use super::message::{Contact, Message};
use super::node::{Ctx, Node, Why};

impl Node {
    /// The first successor.
    pub fn successor(&self) -> Contact {
        self.successors.first().copied().unwrap_or(self.me)
    }

    /// Makes `first` the first successor. Its own successors, `then`, follow it in the list, which has L entries at most. In a small ring this node itself is
    /// among them: there the list ends, since everything after it would stand there twice.
    pub(super) fn follow(&mut self, first: Contact, then: &[Contact]) {
        // solution: begin — Part A: make a list of successors
        self.successors = vec![first];
        for next in then.iter().take(self.settings.successors - 1) {
            if self.successors.contains(&self.me) {
                break;
            }
            self.successors.push(*next);
        }
        // solution: end
    }

    /// The node joins between `before` and the first of `successors`, the list of `before`.
    pub(super) fn take_place(&mut self, before: Contact, successors: &[Contact]) {
        // solution: begin — Part A: take your place
        self.predecessor = Some(before);
        // One successor is not enough: it may crash before this node has asked it for others.
        self.follow(successors[0], &successors[1..]);
        // solution: end
    }

    /// Once a period: asks the first successor for its neighbours, for the purpose [`Why::Successor`].
    pub(super) fn stabilize(&mut self, ctx: &mut Ctx<'_>) {
        self.ask(self.successor(), Why::Successor, ctx);
    }

    /// The first successor has answered: `predecessor` and `successors` are its neighbours. It may have a newcomer as its predecessor, which stands
    /// nearer to this node. But that one may be dead by now: this node asks it for its neighbours, for the purpose [`Why::Nearer`].
    pub(super) fn successor_answered(
        &mut self,
        successor: Contact,
        predecessor: Option<Contact>,
        successors: &[Contact],
        ctx: &mut Ctx<'_>,
    ) {
        // solution: begin — Part A: follow your successor
        self.follow(successor, successors);
        match predecessor {
            Some(newcomer) if newcomer.id.is_between(self.me.id, successor.id) => {
                self.ask(newcomer, Why::Nearer, ctx);
            }
            _ => self.notify(ctx),
        }
        // solution: end
    }

    /// The first successor is dead. The next one takes its place, and is asked now.
    pub(super) fn successor_is_dead(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: drop a dead successor
        if !self.successors.is_empty() {
            self.successors.remove(0);
        }
        self.stabilize(ctx);
        // solution: end
    }

    /// A newcomer between this node and its first successor has answered: it lives, and has these successors. If it does not answer, nothing changes but
    /// that the first successor is notified.
    pub(super) fn nearer_answered(&mut self, newcomer: Contact, successors: &[Contact], ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: follow a newcomer
        self.follow(newcomer, successors);
        self.notify(ctx);
        // solution: end
    }

    /// Tells the first successor that this node stands before it.
    pub(super) fn notify(&mut self, ctx: &mut Ctx<'_>) {
        ctx.send(self.successor().node, Message::Notify { me: self.me });
    }

    /// Another node has this one as its first successor: `before` may be the new predecessor. A node farther away than the present one is so only if that
    /// one is dead: this node asks it, for the purpose [`Why::Predecessor`] with `before` in it.
    pub(super) fn notified(&mut self, before: Contact, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: judge a new predecessor
        match self.predecessor {
            Some(present) if present == before => {}
            Some(present) if !before.id.is_between(present.id, self.me.id) => {
                self.ask(present, Why::Predecessor(before), ctx);
            }
            _ => self.predecessor = Some(before),
        }
        // solution: end
    }

    /// The predecessor is dead, and `instead` stands before this node.
    pub(super) fn predecessor_is_dead(&mut self, instead: Contact) {
        // solution: begin — Part A: replace a dead predecessor
        self.predecessor = Some(instead);
        // solution: end
    }
}
