//! The event queue. Events are ordered by time, then by rank, then by insertion order.

use super::order::{Entry, Order};

/// A priority queue of events. The events stay in a slab, and only their small `(time, seq, slot)` keys are
/// moved.
#[derive(Clone, Debug)]
pub(crate) struct Queue<E> {
    order: Order,
    slab: Vec<Option<E>>,
    free: Vec<u32>,
    /// The next sequence number for each `Rank` (priority among events with the same time).
    ranked: [u64; 3],
    /// The next sequence number for unranked events.
    seq: u64,
}

/// The priority of an event among events with the same time. Ranked events precede unranked ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rank {
    /// A network fault begins or ends, or a node starts for the first time.
    Network,
    /// A node fault begins or ends. This follows network changes, because a restarted node sends immediately
    /// and must see the updated network.
    Node,
    /// An event that waited while its node was paused. Such a message must precede newer messages that arrive
    /// on the same link at this time.
    Waited,
}

/// The position of a queued event in the slab. It is valid until the event is popped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slot(u32);

/// The number of bits in a slot, which allows about 16 million pending events.
const SLOT_BITS: u32 = 24;

/// The first sequence number of each `Rank`. Lower numbers are popped first among events with the same time.
const FIRST_RANKED: [u64; 3] = [0, MAX_EVENTS_PER_RANK, 2 * MAX_EVENTS_PER_RANK];
/// The number of events of one rank that a run can schedule.
const MAX_EVENTS_PER_RANK: u64 = 1 << (61 - SLOT_BITS);
/// The first sequence number of unranked events.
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

    /// Schedules an unranked event at `at_us`.
    ///
    /// # Panics
    /// Panics if 2^24 events are pending, or 2^39 have been scheduled. No test needs a run of that size.
    #[inline]
    pub fn push(&mut self, at_us: u64, event: E) -> Slot {
        let slot = self.insert(at_us, self.seq, event);
        self.seq += 1;
        slot
    }

    /// Replaces the pending event in `slot`, keeping its time and order.
    #[inline]
    pub fn replace(&mut self, slot: Slot, event: E) {
        self.slab[slot.0 as usize] = Some(event);
    }

    /// Replaces the first pending event that matches with `tombstone`, and returns it. This takes linear time.
    pub fn take(&mut self, matches: impl Fn(&E) -> bool, tombstone: E) -> Option<E> {
        let event = self.slab.iter_mut().flatten().find(|event| matches(event))?;
        Some(std::mem::replace(event, tombstone))
    }

    /// Schedules an event that precedes all events at the same time with a later rank or no rank.
    ///
    /// # Panics
    /// Panics if 2^24 events are pending, or 2^37 events of this rank have been scheduled.
    pub fn push_ranked(&mut self, rank: Rank, at_us: u64, event: E) {
        let seq = self.ranked[rank as usize];
        let scheduled = seq - FIRST_RANKED[rank as usize];
        assert!(scheduled < MAX_EVENTS_PER_RANK, "too many events of one rank: {scheduled}");
        self.ranked[rank as usize] += 1;
        self.insert(at_us, seq, event);
    }

    #[inline]
    fn insert(&mut self, at_us: u64, seq: u64, event: E) -> Slot {
        let slot = self.reserve(at_us, seq);
        self.replace(slot, event);
        slot
    }

    /// Allocates a slot and queues its key.
    ///
    /// This is kept out of line so that `insert` is small enough to inline. The caller then builds its event
    /// directly in the slab, instead of on the stack from where it would have to be copied.
    #[inline(never)]
    fn reserve(&mut self, at_us: u64, seq: u64) -> Slot {
        let slot = self.free.pop().unwrap_or_else(|| self.new_slot());
        self.order.push(Entry { at_us, seq_and_slot: seq << SLOT_BITS | u64::from(slot) });
        Slot(slot)
    }

    #[cold]
    fn new_slot(&mut self) -> u32 {
        let slot = self.slab.len() as u32;
        assert!(
            slot < 1 << SLOT_BITS,
            "the event queue is full at {slot} events; next: check if each message causes several more"
        );
        assert!(self.seq < 1 << (64 - SLOT_BITS), "too many events in one run: {}", self.seq - FIRST_OTHER);
        self.slab.push(None);
        slot
    }

    /// Returns the time of the earliest event, in microseconds.
    #[inline]
    pub fn next_us(&self) -> Option<u64> {
        self.order.peek().map(|entry| entry.at_us)
    }

    #[inline]
    pub fn pop(&mut self) -> Option<(u64, E)> {
        let entry = self.order.pop()?;
        self.free.push(slot(entry) as u32);
        let event = self.slab[slot(entry)].take().expect("every queued entry has an event in the slab");
        Some((entry.at_us, event))
    }

    /// Returns the number of pending events.
    #[inline]
    pub fn len(&self) -> usize {
        self.order.len()
    }

    /// Removes the events for which `keep` returns false. The others keep their times and order.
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

    /// Returns the pending events in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = &E> {
        self.slab.iter().flatten()
    }
}
