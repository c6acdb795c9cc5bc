//! Arrival: how the ring begins, and how a node finds it.
//!
//! A ring of one or two nodes may fall apart as it grows, so it begins with all its founders at once. The first founder that has heard from all others
//! tells them to begin. A node that starts again has forgotten the ring. It joins as a newcomer, also when it was a founder.

use super::message::{Contact, Message, Output, Timer};
use super::node::{Ctx, Node, Why};
use super::search::Goal;
use simnet::NodeId;
use std::time::Duration;

impl Node {
    /// Asks the founders for the ring.
    pub(super) fn look_around(&mut self, ctx: &mut Ctx<'_>) {
        self.ready.clear();
        let me = self.me;
        for founder in self.founders.clone().into_iter().filter(|founder| founder.node != me.node) {
            self.ask(founder, Why::Arrival, ctx);
        }
        ctx.set_timer(Timer::Arrive, self.settings.period);
        self.begin_if_all_are_there(ctx);
    }

    /// A founder is there, and not in the ring either.
    pub(super) fn is_ready(&mut self, founder: Contact, ctx: &mut Ctx<'_>) {
        // Only its present life counts.
        self.ready.retain(|other| other.node != founder.node);
        self.ready.insert(founder);
        self.begin_if_all_are_there(ctx);
    }

    /// A founder that is no member yet, and has all other founders in `ready`, sends them [`Message::Begin`] and [begins](Node::begin) itself. The message
    /// lists `ready` and `me`: these contacts have the present lives, which those in `founders` lack. A node that is no founder never begins a ring.
    fn begin_if_all_are_there(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: wait for all founders
        let is_founder = self.founders.iter().any(|founder| founder.node == self.me.node);
        if !self.is_member && is_founder && self.ready.len() + 1 == self.founders.len() {
            let founders: Vec<Contact> = self.ready.iter().copied().chain([self.me]).collect();
            let nodes: Vec<NodeId> = founders.iter().map(|founder| founder.node).collect();
            ctx.broadcast(&nodes, Message::Begin(founders.clone()));
            self.begin(founders, ctx);
        }
        // solution: end
    }

    /// All founders are there: `ring` has them, in any order. This node takes the one before it as its predecessor and the next L as its successors, and
    /// [enters](Node::enter). In a small ring its list ends with the node itself.
    ///
    /// Several founders may send this, and late: a member ignores it. So does a founder that has started again, and is not in `ring` with its present life.
    pub(super) fn begin(&mut self, mut ring: Vec<Contact>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: begin the ring
        ring.sort();
        let Some(place) = ring.iter().position(|founder| *founder == self.me) else { return };
        if self.is_member {
            return;
        }
        ring.rotate_left(place + 1);
        self.predecessor = ring.iter().rev().nth(1).copied();
        ring.truncate(self.settings.successors);
        self.successors = ring;
        self.enter(ctx);
        // solution: end
    }

    /// A founder is in the ring.
    pub(super) fn found_ring(&mut self, member: Contact, ctx: &mut Ctx<'_>) {
        if !self.is_member && self.found.is_none() {
            self.found = Some(member);
            // Perhaps the ring has begun just now, and this founder is about to hear so.
            ctx.set_timer(Timer::Arrive, self.settings.patience);
        }
    }

    /// Joins the ring, if it was found, or looks for it again.
    pub(super) fn arrive(&mut self, ctx: &mut Ctx<'_>) {
        let Some(member) = self.found.take() else { return self.look_around(ctx) };
        ctx.set_timer(Timer::Arrive, self.settings.period);
        self.search(Goal::Join(member), ctx);
    }

    /// The search for the node's own place has ended at the node `before` it, which has these successors. The others may not have noticed yet that this node
    /// has started again, so no life of it counts among them. If a successor is left and the node is no member yet, it [takes its place](Node::take_place)
    /// and [enters](Node::enter).
    pub(super) fn arrived(&mut self, before: Contact, mut successors: Vec<Contact>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: join without your earlier life
        successors.retain(|successor| successor.node != self.me.node);
        if !self.is_member && !successors.is_empty() {
            self.take_place(before, &successors);
            self.enter(ctx);
        }
        // solution: end
    }

    /// The node is in the ring.
    pub(super) fn enter(&mut self, ctx: &mut Ctx<'_>) {
        self.is_member = true;
        ctx.cancel_timer(Timer::Arrive);
        ctx.output(Output::Joined);
        // Not all nodes at the same time.
        let first = ctx.random_duration(Duration::ZERO..self.settings.period);
        ctx.set_timer(Timer::Period, first);
    }
}
