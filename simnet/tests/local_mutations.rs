//! Fuzzes the network and disk decoders: none may panic, or allocate memory based on an untrusted length
//! field.
//!
//! Each decoder gets 10,000 inputs from fixed seeds. `.ci/deep bad-input` sets `SIMNET_MUTATIONS` to try more.
#![cfg(feature = "local")]

use simnet::NodeId;
use simnet::local::frame::{self, Decoder, Envelope, Frame, MAX_BODY};
use simnet::local::journal::{self, Tag};
use simnet::local::mutation::Mutations;
use simnet::local::packet::{self, Fragment, Route, Segment};
use simnet::local::reliable::{Link, Settings};
use simnet::local::zmtp::{Gate, handshake};
use simnet::random::{Chance, Purpose, Random, RandomSource};
use simnet::storage::Write;

const DEFAULT_INPUTS: u64 = 10_000;
/// The number of random segments after which their sender appears to have restarted.
const INPUTS_PER_RESTART: u64 = DEFAULT_INPUTS / 20;

/// Returns the peak resident memory of this process, in KiB.
#[cfg(target_os = "linux")]
fn peak_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

/// All decoders run in one test, because memory is measured for the whole process.
#[test]
fn no_input_makes_a_decoder_panic_or_take_memory_without_bound() {
    std::thread::scope(|scope| {
        for decoders in [frames, packets, journals, links, zmtp_streams] {
            scope.spawn(decoders);
        }
    });
    #[cfg(target_os = "linux")]
    assert!(peak_kib() < 64 << 10, "held {} KiB", peak_kib());
}

fn frames() {
    let envelope =
        |size| Frame::Letter(Envelope { from: NodeId(1), id: 9, clock: vec![7; 8], message: vec![3; size] });
    let good = [envelope(20).encode(), envelope(3_000).encode(), envelope(0).encode()].concat();
    let mut mutations = Mutations::new(11);
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        let mut decoder = Decoder::default();
        for part in mutations.mutate(&good).chunks(1_500) {
            decoder.push(part);
            while let Ok(Some(frame)) = decoder.next() {
                assert!(frame.encode().len() <= MAX_BODY);
            }
        }
    }
    // Give each mutated body a valid checksum, so that it reaches the body decoder.
    let body = envelope(20).encode()[frame::HEAD..].to_vec();
    let mut decoded = 0_u64;
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        decoded += u64::from(Frame::decode(&frame::seal(mutations.mutate(&body))).is_ok());
    }
    assert!(decoded > DEFAULT_INPUTS / 20, "{decoded}");
}

fn packets() {
    let route = Route { run: 1, from: NodeId(0), to: NodeId(1) };
    let fragment = Some(Fragment { seq: 3, more: true, bytes: vec![5; 300] });
    let segment = Segment { life: 1, to_life: 1, ack: 2, sack: 3, asks: false, fragment };
    let good = segment.encode(route);
    let mut mutations = Mutations::new(12);
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        if let Ok(read) = Segment::decode(mutations.mutate(&good)) {
            assert_eq!(read, (route, segment.clone()));
        }
    }
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        let mut sealed = mutations.mutate(&good).to_vec();
        packet::seal(&mut sealed);
        if let Ok((route, segment)) = Segment::decode(&sealed) {
            assert_eq!(Segment::decode(&segment.encode(route)), Ok((route, segment)));
        }
    }
}

fn journals() {
    let mut good = journal::head(1, 0);
    for number in 0..20_u8 {
        let writes = [Write::Record { name: "n".into(), value: vec![number; number.into()] }];
        good.extend(journal::entry(1, good.len(), Tag::Writes, &writes));
        good.extend(journal::entry(1, good.len(), Tag::Synced, &[]));
    }
    let all = journal::recover(&good).unwrap().writes;
    let mut mutations = Mutations::new(13);
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        if let Ok(found) = journal::recover(mutations.mutate(&good)) {
            assert!(all.starts_with(&found.writes));
        }
    }
    let body = postcard_of_one_write();
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        let mut bytes = journal::head(1, 0);
        let offset = bytes.len();
        bytes.extend(journal::seal(1, offset, Tag::Writes, mutations.mutate(&body)));
        if let Ok(found) = journal::recover(&bytes) {
            assert_eq!(found.length + found.torn, bytes.len());
        }
    }
}

/// The body of an entry with one write.
fn postcard_of_one_write() -> Vec<u8> {
    let write = Write::Record { name: "promised".into(), value: vec![1, 2, 3] };
    journal::entry(0, 0, Tag::Writes, &[write])[9..].to_vec()
}

/// Feeds a link well-formed segments with random fields. The link must stay within its bounds and keep
/// running.
fn links() {
    let mut random = Random::new(14, Purpose::Network);
    let settings = Settings { most_waiting: 100, longest_message: 5_000, ..Settings::default() };
    let mut link = Link::new(5, settings);
    let mut now_us = 0;
    for round in 0..Mutations::new(0).bounded(DEFAULT_INPUTS) {
        let life = 1 + round / INPUTS_PER_RESTART;
        let since_restart = round % INPUTS_PER_RESTART;
        let near = |random: &mut Random, value: u64| {
            if random.happens(Chance::percent(80)) { value + random.below(70) } else { random.bits() }
        };
        let fragment = random.happens(Chance::percent(70)).then(|| Fragment {
            seq: near(&mut random, since_restart / 2) as u32,
            more: random.happens(Chance::percent(50)),
            bytes: vec![1; random.below(1_200) as usize],
        });
        let segment = Segment {
            life: if random.happens(Chance::percent(90)) { life } else { 1 },
            to_life: *random.pick(&[5, 5, 5, 5, 0, 4, 6]),
            ack: near(&mut random, since_restart / 3) as u32,
            sack: random.bits(),
            asks: random.happens(Chance::percent(10)),
            fragment,
        };
        let _ = link.send(vec![2; random.below(4_000) as usize]);
        link.receive(segment, now_us);
        while link.take().is_some() {}
        for _ in 0..3 {
            link.poll(now_us);
        }
        now_us += random.below(2_000);
    }
}

/// Feeds mutated ZeroMQ traffic to a `Gate` (the filter in front of a ROUTER socket), whose output may exceed
/// its input only by the peer identity that it inserts.
fn zmtp_streams() {
    let mut good = handshake("DEALER");
    good.extend(b"\x00\x03ask\x02\0\0\0\0\0\0\x01\x00");
    good.extend([7; 256]);
    let mut mutations = Mutations::new(15);
    for _ in 0..mutations.bounded(DEFAULT_INPUTS) {
        let input = mutations.mutate(&good);
        let mut gate = Gate::new(b"1");
        let mut passed = 0;
        for part in input.chunks(90) {
            let Ok(out) = gate.pass(part) else { break };
            passed += out.len();
        }
        assert!(passed <= input.len() + 128);
    }
}
