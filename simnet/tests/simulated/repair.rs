//! Tests the storage features for replicated logs: a node can start without a corrupted log entry, and some
//! of its messages can skip waiting for a sync.

use serde::{Deserialize, Serialize};
use simnet::hub::Reorder;
use simnet::{Cluster, Context, Delay, DiskOutcome, Message, NodeId, Process, Sim};
use std::collections::BTreeSet;
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Msg {
    /// Asks the receiver to append and sync these numbers, and then to send both replies below.
    Keep(Vec<u64>),
    /// The reply that waits for the sync.
    Kept,
    /// The reply that does not wait for the sync.
    Read,
}

impl Message for Msg {
    fn name(&self) -> &'static str {
        match self {
            Msg::Keep(_) => "Keep",
            Msg::Kept => "Kept",
            Msg::Read => "Read",
        }
    }

    fn waits_for_sync(&self) -> bool {
        *self != Msg::Read
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Replica;

impl Process for Replica {
    type Message = Msg;
    type Timer = ();
    /// On start, the log entries before and after the corrupted one. On a reply, the name of the message.
    type Output = (Vec<u64>, Option<Vec<u64>>, String);

    const REPAIRS_LOG: bool = true;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        let before = ctx.storage().log();
        let after = ctx.storage().log_after_damage();
        ctx.output((before, after, String::new()));
    }

    fn receive(&mut self, from: NodeId, message: Msg, ctx: &mut Context<'_, Self>) {
        if let Msg::Keep(numbers) = message {
            for number in numbers.iter() {
                ctx.storage().append(number);
            }
            ctx.storage().sync();
            ctx.send(from, Msg::Kept);
            return ctx.send(from, Msg::Read);
        }
        ctx.output((vec![], None, message.name().to_string()));
    }
}

fn two_replicas(seed: u64) -> (Sim<Replica>, [NodeId; 2]) {
    let mut cluster = Cluster::new();
    let nodes = ["a", "b"].map(|name| cluster.node(name, Replica::default));
    (Sim::new(seed, &cluster).with_hub(Reorder::new(Delay::fixed(Duration::from_millis(1)))), nodes)
}

#[test]
fn message_that_opts_out_is_sent_before_the_sync_completes() {
    let (sim, [a, b]) = two_replicas(1);
    let mut sim = sim.with_sync_delay(Delay::fixed(Duration::from_millis(10)));
    sim.inject(b, a, Msg::Keep(vec![1]));
    sim.run_for(Duration::from_millis(50));
    let replies = sim.outputs().iter().filter(|timed| timed.node == b && !timed.output.2.is_empty());
    let replies: Vec<_> = replies.map(|timed| (timed.at.as_micros(), timed.output.2.as_str())).collect();
    assert_eq!(replies, [(2_000, "Read"), (12_000, "Kept")]);
}

#[test]
fn log_repairing_node_starts_without_the_corrupted_entry() {
    let mut missing = BTreeSet::new();
    for seed in 0..50 {
        let (mut sim, [a, b]) = two_replicas(seed);
        sim.inject(b, a, Msg::Keep(vec![1, 2, 3, 4]));
        sim.run_for(Duration::from_millis(10));
        sim.crash(a, DiskOutcome::FlipBit);
        assert!(sim.restart(a), "the node should start despite the corruption");
        sim.run_for(Duration::from_millis(1));
        let (before, after, _) =
            &sim.outputs().last().expect("the node should emit an output on start").output;
        let after = after.as_ref().expect("the corruption should be detected");
        let left: BTreeSet<u64> = before.iter().chain(after).copied().collect();
        assert_eq!((left.len(), after.last()), (3, Some(&4)), "{before:?} {after:?}");
        missing.extend((1..=4).filter(|number| !left.contains(number)));
    }
    assert_eq!(
        missing,
        BTreeSet::from([1, 2, 3]),
        "any entry but the last can be corrupted; losing the last would look like it was never written"
    );
}

#[test]
fn log_repairing_node_rejects_a_missing_truncated_or_swapped_journal() {
    for outcome in [DiskOutcome::Missing, DiskOutcome::Shortened, DiskOutcome::Exchanged] {
        let (mut sim, [a, b]) = two_replicas(1);
        sim.inject(b, a, Msg::Keep(vec![1, 2, 3, 4]));
        sim.run_for(Duration::from_millis(10));
        sim.crash(a, outcome);
        assert!(!sim.restart(a), "{outcome}");
    }
}

#[cfg(feature = "local")]
mod on_files {
    use simnet::local::journal;
    use simnet::local::medium::{Medium, Memory};
    use simnet::local::storage::{FileStorage, StorageError};
    use simnet::storage::{Contents, Write};
    use std::assert_matches;

    fn append(entry: u8) -> Write {
        Write::Append { entry: vec![entry] }
    }

    fn vote(round: u8) -> Write {
        Write::Record { name: "vote".into(), value: vec![round] }
    }

    /// Returns a journal with `syncs` commits, each of which appends an entry and updates the vote record.
    fn written(syncs: u8) -> Vec<u8> {
        let (mut storage, _) = FileStorage::open(Memory::default()).unwrap();
        for round in 0..syncs {
            storage.commit(vec![append(round), vote(round)]).unwrap();
        }
        storage.medium().clone().read().unwrap().unwrap()
    }

    #[test]
    fn any_flipped_bit_is_repaired_or_refused() {
        let good = written(10);
        let whole = FileStorage::open(Memory::holding(Some(good.clone()))).unwrap().1.contents;
        let mut repaired = 0;
        let mut refused = Vec::new();
        for offset in 0..good.len() {
            let mut bytes = good.clone();
            bytes[offset] ^= 1;
            let Ok((mut storage, opened)) = FileStorage::open_around_damage(Memory::holding(Some(bytes)))
            else {
                refused.push(offset);
                continue;
            };
            if storage.damage().is_none() {
                // The bit was in the final entry, which only marks the journal as synced, so no data is
                // affected.
                assert_eq!(opened.contents, whole);
                continue;
            }
            repaired += 1;
            let newest = opened.contents.as_writes().next();
            assert_eq!(newest, Some(vote(9)), "the latest vote must survive damage to any entry");
            // A damaged journal rejects appends until a checkpoint replaces it.
            let error = storage.commit(vec![append(99)]).unwrap_err();
            assert_matches!(error, StorageError::Damaged { .. }, "{error}");
            storage.commit(vec![Write::Checkpoint { state: b"repaired".to_vec() }]).unwrap();
            storage.commit(vec![append(100)]).unwrap();
            let bytes = storage.medium().clone().read().unwrap();
            let (_, opened) = FileStorage::open(Memory::holding(bytes)).unwrap();
            let mut expected = Contents::default();
            for write in [vote(9), Write::Checkpoint { state: b"repaired".to_vec() }, append(100)] {
                expected.apply(write);
            }
            assert_eq!(opened.contents, expected);
        }
        // Damage is unrepairable only in the file header or in the last data entry, because no later write
        // reveals what that entry held.
        let last = written(9).len();
        let mark = good.len() - 9;
        assert_eq!(refused, (0..journal::HEAD).chain(last..mark).collect::<Vec<_>>());
        assert_eq!(repaired, last - journal::HEAD);
    }
}
