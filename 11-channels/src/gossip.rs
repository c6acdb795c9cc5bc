//! Broadcast by gossip (Demers et al., *Epidemic Algorithms for Replicated Database Maintenance*, 1987).
//!
//! In each round, every node that has a recent broadcast announces its id to a few random peers. Only peers
//! that lack the broadcast request its contents, so the contents reach each node about once.

use crate::body::Body;
use crate::message::{Event, Id, Message};
use crate::peer::{Ctx, Peer, Timer};
use simnet::NodeId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The maximum encoded size of a broadcast's id.
const ID_BYTES: usize = 25;
/// The estimated memory per stored broadcast in bytes, apart from its contents.
pub(crate) const OVERHEAD: usize = 100;
/// The maximum number of broadcasts from one origin that are remembered beyond a gap. A node that has missed a
/// broadcast, for example because it started later, would otherwise remember all later ones.
const MAX_BEYOND_GAP: usize = 65_536;

/// A broadcast that this node is still spreading.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Rumor {
    channel: String,
    body: Body,
    /// How many more gossip rounds the broadcast is kept for. This includes the current round, in which it
    /// has already been announced.
    rounds: u32,
}

/// The numbers of the broadcasts received from one incarnation of one node: all that are below `all_below`,
/// and those in `above`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Seen {
    all_below: u64,
    above: BTreeSet<u64>,
}

/// A node's gossip state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Gossip {
    /// How many broadcasts this node has originated.
    originated: u64,
    /// The broadcasts received so far, by origin and incarnation.
    heard: BTreeMap<(NodeId, u64), Seen>,
    rumors: BTreeMap<Id, Rumor>,
    /// The ids and sizes of the broadcasts that this node is spreading, oldest first.
    order: VecDeque<(Id, usize)>,
    /// The total size of the rumors in `order`.
    bytes: usize,
    /// Broadcasts from the local application that cannot start yet, because their ids need this node's
    /// incarnation number.
    waiting: VecDeque<(String, Body)>,
}

impl Gossip {
    fn knows(&self, id: Id) -> bool {
        let Some(heard) = self.heard.get(&(id.node, id.life)) else { return false };
        id.number < heard.all_below || heard.above.contains(&id.number)
    }

    /// Moves the watermark of `id`'s origin past the oldest gap, if too many broadcasts have arrived beyond it.
    fn limit_gaps(&mut self, id: Id) {
        let Some(heard) = self.heard.get_mut(&(id.node, id.life)) else { return };
        if heard.above.len() > MAX_BEYOND_GAP
            && let Some(oldest) = heard.above.pop_first()
        {
            heard.all_below = oldest + 1;
        }
    }

    /// Records that the broadcast `id` has been received, and returns whether it is new.
    ///
    /// Each incarnation numbers its broadcasts from 0, and they can arrive in any order. Afterward,
    /// [`knows`](Self::knows) is true for `id`, and unchanged for every other id. To bound memory, `above`
    /// must hold only numbers that follow a gap.
    fn learn(&mut self, id: Id) -> bool {
        // solution: begin — Part C: deduplicate broadcasts
        if self.knows(id) {
            return false;
        }
        let heard = self.heard.entry((id.node, id.life)).or_default();
        heard.above.insert(id.number);
        while heard.above.remove(&heard.all_below) {
            heard.all_below += 1;
        }
        true
        // solution: end
    }
}

/// Returns how many times a node announces each broadcast in a cluster of this size: 3 × ⌈log₂ nodes⌉, and at
/// least 3.
pub fn rounds(nodes: u32) -> u32 {
    let log2_rounded_up = (nodes.max(2) - 1).ilog2() + 1;
    3 * log2_rounded_up
}

impl Peer {
    /// Handles the user's request to broadcast a message.
    pub(crate) fn broadcast(&mut self, channel: String, body: Body, ctx: &mut Ctx<'_>) {
        self.gossip.waiting.push_back((channel, body));
        self.begin_gossip(ctx);
    }

    /// Starts the waiting broadcasts, if this node has its incarnation number.
    pub(crate) fn begin_gossip(&mut self, ctx: &mut Ctx<'_>) {
        let Some(life) = self.life else { return };
        while let Some((channel, body)) = self.gossip.waiting.pop_front() {
            let id = Id { node: ctx.me(), life, number: self.gossip.originated };
            self.gossip.originated += 1;
            self.rumor(id, channel, body, ctx);
        }
    }

    /// Handles the contents of a broadcast. A new one is delivered to the user, and announced to other nodes.
    pub(crate) fn rumor(&mut self, id: Id, channel: String, body: Body, ctx: &mut Ctx<'_>) {
        let is_new = self.gossip.learn(id);
        if !is_new {
            return;
        }
        self.gossip.limit_gaps(id);
        self.tell(Event::Broadcast { id, channel: channel.clone(), body: body.clone() });

        if self.gossip.rumors.is_empty() {
            ctx.set_timer(Timer::Gossip, self.pace.round);
        }
        let rounds = rounds(self.nodes);
        let bytes = body.bytes().len() + OVERHEAD;
        self.gossip.rumors.insert(id, Rumor { channel, body, rounds });
        self.gossip.order.push_back((id, bytes));
        self.gossip.bytes += bytes;

        self.forget_rumors();
        self.spread(&[id], ctx);
    }

    /// Discards the stored broadcasts that have no gossip rounds left, and then the oldest ones while the
    /// byte limit is exceeded. The user gets an [`Event::Told`] for each of its own that is discarded.
    pub(crate) fn forget_rumors(&mut self) {
        while let Some((id, bytes)) = self.gossip.order.front().copied() {
            let fits = self.gossip.bytes <= self.pace.buffer || self.gossip.order.len() == 1;
            if fits && self.gossip.rumors.contains_key(&id) {
                return;
            }
            self.gossip.rumors.remove(&id);
            self.gossip.order.pop_front();
            self.gossip.bytes -= bytes;
            if id.node == self.me && Some(id.life) == self.life {
                self.tell(Event::Told);
            }
        }
    }

    /// Handles the gossip timer by running the next round.
    ///
    /// Each rumor uses up one of its `rounds`, and is removed from `rumors` if none remain. The ids of the
    /// remaining rumors are announced with one call to [`spread`](Self::spread), and [`Timer::Gossip`] is set
    /// to `pace.round`. If no rumor remains, nothing is sent and no timer is set.
    ///
    /// A rumor is first announced when it arrives, so it is announced exactly [`rounds`] times in total.
    pub(crate) fn gossip_is_due(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: run a round of gossip
        self.gossip.rumors.retain(|_, rumor| {
            rumor.rounds -= 1;
            rumor.rounds > 0
        });
        if !self.gossip.rumors.is_empty() {
            let ids: Vec<Id> = self.gossip.rumors.keys().copied().collect();
            self.spread(&ids, ctx);
            ctx.set_timer(Timer::Gossip, self.pace.round);
        }
        // solution: end
    }

    /// Announces `ids` to `pace.fanout` other nodes, chosen uniformly at random.
    fn spread(&self, ids: &[Id], ctx: &mut Ctx<'_>) {
        let mut others: Vec<NodeId> = (0..self.nodes).map(NodeId).filter(|node| *node != ctx.me()).collect();
        for _ in 0..self.pace.fanout.min(others.len() as u32) {
            let index = ctx.random(others.len() as u64) as usize;
            let other = others.swap_remove(index);
            for ids in ids.chunks(self.pace.most(ID_BYTES)) {
                ctx.send(other, Message::Heard(ids.to_vec()));
            }
        }
    }

    /// Handles a peer's announcement of the broadcast `ids` that it has, by requesting those that this node
    /// lacks.
    pub(crate) fn heard_of(&mut self, from: NodeId, ids: Vec<Id>, ctx: &mut Ctx<'_>) {
        let new: Vec<Id> = ids.into_iter().filter(|id| !self.gossip.knows(*id)).collect();
        if !new.is_empty() {
            ctx.send(from, Message::Want(new));
        }
    }

    /// Sends the requested broadcasts that this node still has.
    pub(crate) fn wanted(&mut self, from: NodeId, ids: Vec<Id>, ctx: &mut Ctx<'_>) {
        for id in ids {
            if let Some(Rumor { channel, body, .. }) = self.gossip.rumors.get(&id) {
                ctx.send(from, Message::Rumor { id, channel: channel.clone(), body: body.clone() });
            }
        }
    }
}
