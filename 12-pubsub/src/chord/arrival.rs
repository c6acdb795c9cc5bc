//! Creating the ring, and joining it.
//!
//! A ring that starts with one or two nodes can split as it grows, so it starts with all of its initial
//! members (`founders`) at once. The first of them to receive a reply from all the others announces the ring.
//! A restarted node has lost its state, so it joins like a new node, even if it was an initial member.

use super::message::{Contact, Message, Output, Timer};
use super::node::{Ctx, Node, Why};
use super::search::Goal;
use simnet::NodeId;
use std::time::Duration;

impl Node {
    /// Asks every initial member whether the ring exists, and sets the timer for the next attempt.
    pub(super) fn look_around(&mut self, ctx: &mut Ctx<'_>) {
        self.ready.clear();
        for founder in self.founders.clone() {
            if founder.node != self.me.node {
                self.ask(founder, Why::Arrival, ctx);
            }
        }
        ctx.set_timer(Timer::Arrive, self.settings.period);
        self.begin_if_all_ready(ctx);
    }

    /// Records that the initial member `founder` is running and has not joined a ring either.
    pub(super) fn is_ready(&mut self, founder: Contact, ctx: &mut Ctx<'_>) {
        // Replace the entry of an earlier incarnation.
        self.ready.retain(|other| other.node != founder.node);
        self.ready.insert(founder);
        self.begin_if_all_ready(ctx);
    }

    /// Creates the ring if this node is an initial member, has not joined yet, and has all other initial
    /// members in `ready`. It then sends them [`Message::Begin`] and [enters the ring](Node::begin) itself.
    ///
    /// The message lists `ready` and `me`, because these contacts carry the current incarnations, which
    /// `founders` lacks. A node that is not an initial member never creates a ring.
    fn begin_if_all_ready(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: wait for all initial members
        let is_founder = self.founders.iter().any(|founder| founder.node == self.me.node);
        if !self.is_member && is_founder && self.ready.len() + 1 == self.founders.len() {
            let founders: Vec<Contact> = self.ready.iter().copied().chain([self.me]).collect();
            let nodes: Vec<NodeId> = founders.iter().map(|founder| founder.node).collect();
            ctx.broadcast(&nodes, Message::Begin(founders.clone()));
            self.begin(founders, ctx);
        }
        // solution: end
    }

    /// Handles [`Message::Begin`]. `ring` lists all initial members, in any order.
    ///
    /// The node before this one in identifier order becomes its predecessor, the next L nodes become its
    /// successor list, and it [enters](Node::enter) the ring. In a small ring, the list ends with this node
    /// itself.
    ///
    /// The message may arrive late or more than once, so a member ignores it. So does a node whose current
    /// incarnation is not in `ring`.
    pub(super) fn begin(&mut self, mut ring: Vec<Contact>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: begin the ring
        ring.sort();
        let Some(index) = ring.iter().position(|founder| *founder == self.me) else { return };
        if self.is_member {
            return;
        }

        // After the rotation, the list starts with this node's successor and ends with this node.
        ring.rotate_left(index + 1);
        self.predecessor = ring.iter().rev().nth(1).copied();
        ring.truncate(self.settings.successors);
        self.successors = ring;
        self.enter(ctx);
        // solution: end
    }

    /// Records that the ring exists and contains `member`, and schedules the join.
    pub(super) fn found_ring(&mut self, member: Contact, ctx: &mut Ctx<'_>) {
        if !self.is_member && self.found.is_none() {
            self.found = Some(member);
            // Wait briefly before joining, because the ring may have just been created, and the
            // `Message::Begin` that makes this node a member may still be in flight.
            ctx.set_timer(Timer::Arrive, self.settings.patience);
        }
    }

    /// Starts a join if a member is known, and otherwise asks the initial members again.
    pub(super) fn arrive(&mut self, ctx: &mut Ctx<'_>) {
        let Some(member) = self.found.take() else {
            self.look_around(ctx);
            return;
        };
        ctx.set_timer(Timer::Arrive, self.settings.period);
        self.search(Goal::Join(member), ctx);
    }

    /// Completes a join. The lookup of this node's ID has ended at `before`, whose list is `successors`.
    ///
    /// The list may still name an earlier incarnation of this node, which must not become a successor. If
    /// another successor remains and this node is not a member yet, it [sets its pointers](Node::take_place)
    /// and [enters](Node::enter) the ring. Otherwise nothing changes.
    pub(super) fn arrived(&mut self, before: Contact, mut successors: Vec<Contact>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: complete a join
        successors.retain(|successor| successor.node != self.me.node);
        if !self.is_member && !successors.is_empty() {
            self.take_place(before, &successors);
            self.enter(ctx);
        }
        // solution: end
    }

    /// Marks this node as a member, and starts its periodic maintenance.
    pub(super) fn enter(&mut self, ctx: &mut Ctx<'_>) {
        self.is_member = true;
        ctx.cancel_timer(Timer::Arrive);
        ctx.output(Output::Joined);
        // Add jitter, so that the nodes do not all stabilize at the same time.
        let first = ctx.random_duration(Duration::ZERO..self.settings.period);
        ctx.set_timer(Timer::Period, first);
    }
}
