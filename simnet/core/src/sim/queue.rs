//! The events to come, earliest first; those of one moment by their rank, and then in the order in which they were planned.

use super::order::{Entry, Order};

/// The order of `(time, seq, slot)` over a slab of events: only the entries of the order move, never the events.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    order: Order,
    slab: Vec<Option<E>>,
    free: Vec<u32>,
    /// The place in the order of planning of the next event with a rank.
    ranked: [u64; 3],
    /// That of the next other event.
    seq: u64,
}

/// The rank of an event that goes before all unranked ones of its moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rank {
    /// Changes of the network.
    Network,
    /// Changes of nodes. A node that restarts sends at once, into the network as it is after all its changes of that moment.
    Node,
    /// Events that waited for a paused node: on their link they were sent before any message that arrives at this moment.
    Waited,
}

/// Where a planned event lies until it happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slot(u32);

/// Bits of the slot: 16 million events may be pending.
const SLOT_BITS: u32 = 24;

/// The first place of each rank, and of unranked events: so many of each may be planned in one run.
const FIRST_RANKED: [u64; 3] = [0, 1 << (61 - SLOT_BITS), 2 << (61 - SLOT_BITS)];
const FIRST_OTHER: u64 = 1 << (63 - SLOT_BITS);

fn slot(entry: Entry) -> usize {
    (entry.seq_and_slot & ((1 << SLOT_BITS) - 1)) as usize
}

impl<E> Queue<E> {
    pub fn new() -> Self {
        Queue {
            order: Order::new(),
            slab: Vec::new(),
            free: Vec::new(),
            ranked: FIRST_RANKED,
            seq: FIRST_OTHER,
        }
    }

    /// Plans an event.
    ///
    /// # Panics
    /// When 2^24 events are pending, or 2^39 have been planned: no test needs a run of that size.
    #[inline]
    pub fn push(&mut self, at_us: u64, event: E) -> Slot {
        let slot = self.insert(at_us, self.seq, event);
        self.seq += 1;
        slot
    }

    /// Puts another event in the place of one to come.
    #[inline]
    pub fn replace(&mut self, slot: Slot, event: E) {
        self.slab[slot.0 as usize] = Some(event);
    }

    /// Plans an event that comes before all of its moment that have a higher rank or none.
    ///
    /// # Panics
    /// When 2^24 events are pending, or 2^37 of this rank have been planned.
    pub fn push_ranked(&mut self, rank: Rank, at_us: u64, event: E) {
        let seq = &mut self.ranked[rank as usize];
        let planned = *seq - FIRST_RANKED[rank as usize];
        assert!(planned < FIRST_RANKED[1], "the run has planned {planned} events of one rank");
        *seq += 1;
        let seq = *seq - 1;
        self.insert(at_us, seq, event);
    }

    #[inline]
    fn insert(&mut self, at_us: u64, seq: u64, event: E) -> Slot {
        let slot = match self.free.pop() {
            Some(slot) => {
                self.slab[slot as usize] = Some(event);
                slot
            }
            None => self.new_slot(event),
        };
        self.order.push(Entry { at_us, seq_and_slot: seq << SLOT_BITS | u64::from(slot) });
        Slot(slot)
    }

    #[cold]
    fn new_slot(&mut self, event: E) -> u32 {
        let slot = self.slab.len() as u32;
        assert!(slot < 1 << SLOT_BITS, "{slot} events are pending: a message storm, or a run far too large");
        assert!(self.seq < 1 << (64 - SLOT_BITS), "the run has planned {} events", self.seq - FIRST_OTHER);
        self.slab.push(Some(event));
        slot
    }

    /// When the next event is.
    #[inline]
    pub fn next_us(&self) -> Option<u64> {
        self.order.peek().map(|entry| entry.at_us)
    }

    #[inline]
    pub fn pop(&mut self) -> Option<(u64, E)> {
        let entry = self.order.pop()?;
        self.free.push(slot(entry) as u32);
        let event = self.slab[slot(entry)].take().expect("a slot in the order holds an event");
        Some((entry.at_us, event))
    }

    /// How many events are to come.
    #[inline]
    pub fn len(&self) -> usize {
        self.order.len()
    }

    /// Removes the events that `keep` rejects. The others keep their times and their order.
    pub fn retain(&mut self, keep: impl Fn(&E) -> bool) {
        let Queue { order, slab, free, .. } = self;
        order.retain(&mut |entry| {
            let slot = slot(*entry);
            let kept = slab[slot].as_ref().is_some_and(&keep);
            if !kept {
                slab[slot] = None;
                free.push(slot as u32);
            }
            kept
        });
    }

    /// The events to come, in no order.
    pub fn iter(&self) -> impl Iterator<Item = &E> {
        self.slab.iter().flatten()
    }
}
