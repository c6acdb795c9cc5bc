//! Part A: serial number arithmetic, and the transmit window.

use mcast::transmit_window::TransmitWindow;
use mcast::{Data, Sqn};
use simnet::rule::expect;

fn data(text: &str) -> Data {
    text.as_bytes().to_vec().into()
}

#[test]
fn part_a_empty_window_has_leading_edge_before_trailing_edge() {
    let window = TransmitWindow::new(Sqn(0), 3);
    expect(
        "an empty window ends just before it begins (trail, lead)",
        (Sqn(0), Sqn(u32::MAX)),
        (window.trail(), window.lead()),
    );
}

#[test]
fn part_a_sequence_numbers_wrap_around_to_zero() {
    expect("0 follows u32::MAX", Sqn(0), Sqn(u32::MAX).plus(1));
    expect("0 is 1 ahead of u32::MAX", 1, Sqn(0).ahead_of(Sqn(u32::MAX)));
    expect("u32::MAX is 1 behind 0", -1, Sqn(u32::MAX).ahead_of(Sqn(0)));
}

#[test]
fn part_a_sequence_distance_is_correct_up_to_half_the_range() {
    for first in [0, 1, 1 << 31, u32::MAX - 5, u32::MAX] {
        for ahead in [0, 1, 1_000, (1 << 31) - 1] {
            expect(
                format!("{first} + {ahead} is {ahead} ahead of {first}"),
                ahead as i32,
                Sqn(first).plus(ahead).ahead_of(Sqn(first)),
            );
            expect(
                format!("{first} is {ahead} behind {first} + {ahead}"),
                -(ahead as i32),
                Sqn(first).ahead_of(Sqn(first).plus(ahead)),
            );
        }
    }
}

/// Four packets enter a window of 3, so the first one is evicted.
#[test]
fn part_a_full_window_evicts_its_oldest_packet() {
    // The sequence numbers wrap around between the second and the third packet.
    let mut window = TransmitWindow::new(Sqn(u32::MAX - 1), 3);

    let sqns: Vec<Sqn> = ["a", "b", "c", "d"].into_iter().map(|text| window.push(data(text))).collect();

    expect(
        "push returns consecutive sequence numbers",
        &[Sqn(u32::MAX - 1), Sqn(u32::MAX), Sqn(0), Sqn(1)][..],
        &sqns,
    );
    expect("the trailing edge advances when a packet is evicted", Sqn(u32::MAX), window.trail());
    expect("the leading edge is the newest packet", Sqn(1), window.lead());
    let kept: Vec<Option<&Data>> = sqns.iter().map(|sqn| window.get(*sqn)).collect();
    let b = data("b");
    let c = data("c");
    let d = data("d");
    expect(
        "a window of 3 keeps the last 3 of the packets a, b, c, d",
        vec![None, Some(&b), Some(&c), Some(&d)],
        kept,
    );

    // Repeat that with more packets, for the smallest possible window and two larger ones.
    for size in [1, 2, 5] {
        check_against_a_list(size);
    }
}

/// Checks after each push that a window of `size` packets holds the end of the list of all packets so far.
fn check_against_a_list(size: usize) {
    // The sequence numbers wrap around after the fourth packet.
    let first = Sqn(u32::MAX - 3);
    // Some payloads are empty and some repeat, because the window must store those like any other.
    let payloads = ["", "a", "a", "b", "", "", "c", "d", "e", "e", "f", ""].map(data);
    let mut window = TransmitWindow::new(first, size);

    for (newest, payload) in payloads.iter().enumerate() {
        let sqn = window.push(payload.clone());

        let details = format!("a window of {size}, after the payloads {:?}", &payloads[..=newest]);
        let oldest = (newest + 1).saturating_sub(size);
        expect(format!("every packet gets the next number ({details})"), first.plus(newest as u32), sqn);
        expect(
            format!("the trailing edge is the oldest packet ({details})"),
            first.plus(oldest as u32),
            window.trail(),
        );
        for (index, payload) in payloads.iter().enumerate() {
            let sqn = first.plus(index as u32);
            let expected = if (oldest..=newest).contains(&index) { Some(payload) } else { None };
            let rule = format!("`get({sqn})` finds a packet exactly if it is in the window ({details})");
            expect(rule, expected, window.get(sqn));
        }
    }
}

/// `get` is called with numbers outside the window, first while it is empty and then while it holds packet 7.
#[test]
fn part_a_window_returns_no_packet_outside_its_edges() {
    let mut window = TransmitWindow::new(Sqn(7), 3);
    for sqn in [window.lead(), window.trail()] {
        expect(format!("an empty window has no packet {sqn}"), None, window.get(sqn));
    }

    window.push(data("a"));

    // Try both neighbors of 7, the number that is half the circle away from it, and the largest number.
    for sqn in [6, 8, 7 + (1 << 31), u32::MAX] {
        expect(format!("a window that holds only packet 7 has no packet {sqn}"), None, window.get(Sqn(sqn)));
    }
}
