//! Part A: ids and the XOR metric.

mod network;

use kademlia::Id;
use kademlia::id::Distance;
use network::{expect_labeled, id, random_contacts};
use simnet::rule::expect_that;

/// Computes the distances between ids that differ in their first bytes, in their last byte, or anywhere.
#[test]
fn part_a_distance_is_the_big_endian_xor_of_two_ids() {
    // Each case has the first bytes of two ids, and the upper 128 bits of their distance. The shifts move the
    // XOR of those bytes to the top of the `u128`.
    let cases = [
        (&[0b0000_0101][..], &[0b0000_0110][..], 0b0000_0011u128 << (128 - 8)),
        (&[0, 1], &[1, 0], 0x0101 << (128 - 16)),
    ];
    for (one, other, upper) in cases {
        let distance = id(one).distance(id(other));
        expect_labeled(
            "the distance between two ids is their XOR",
            &format!("distance({:.4}…, {:.4}…)", id(one), id(other)),
            format!("{upper:032x}{:08x}", 0),
            hex(distance),
        );
    }

    // These two ids differ only in the last of their 20 bytes.
    let mut last = Id::default();
    last.0[19] = 9;
    let distance = last.distance(Id::default());
    let label = "distance(00…09, 00…00)";
    let got = format!("{label} = {}", hex(distance));
    let is_nonzero = distance != Distance(0, 0);
    expect_that(
        "the distance includes the last byte",
        "a distance above 0",
        is_nonzero,
        format_args!("{got}"),
    );
    let rule = "the distance between two ids is their XOR, as a big-endian integer";
    expect_labeled(rule, label, format!("{:040x}", 9), hex(distance));

    // Ids are big-endian, so 0x0100… is farther from 0 than 0x00ff….
    let near = id(&[0x00, 0xff]);
    let far = id(&[0x01, 0x00]);
    let near = near.distance(Id::default());
    let far = far.distance(Id::default());
    expect_that(
        "distances compare as big-endian integers",
        "distance(00ff…, 0) < distance(0100…, 0)",
        near < far,
        format_args!("distance(00ff…, 0) = {}, distance(0100…, 0) = {}", hex(near), hex(far)),
    );

    // Pseudorandom ids are compared with an XOR that is computed byte by byte.
    for pair in random_contacts(20).windows(2) {
        let one = pair[0].id;
        let other = pair[1].id;
        let xor = Id(std::array::from_fn(|byte| one.0[byte] ^ other.0[byte]));
        let label = format!("distance({one}, {other})");
        expect_labeled(
            "the distance is the XOR of all 160 bits",
            &label,
            xor.to_string(),
            hex(one.distance(other)),
        );
    }
}

#[test]
fn part_a_distance_is_a_metric() {
    let ids: Vec<Id> = random_contacts(60).iter().map(|contact| contact.id).collect();
    let zero = ids[0].distance(ids[0]);
    for &one in &ids {
        expect_labeled("every id has the same distance to itself", "distance(x, x)", zero, one.distance(one));
        for &other in &ids {
            let forward = one.distance(other);
            let backward = other.distance(one);
            expect_labeled("distance(x, y) equals distance(y, x)", "distance(y, x)", forward, backward);
            let count = ids.iter().filter(|third| one.distance(**third) == forward).count();
            expect_labeled("exactly one id lies at each distance", "ids at this distance", 1, count);
        }
    }
}

/// Counts the leading bits that two ids have in common, for every position of their first difference.
#[test]
fn part_a_shared_bits_is_the_common_prefix_length() {
    let mut last = Id::default();
    last.0[19] = 1;

    // The common prefix with the id 0 consists of the leading zeros of the other id.
    let cases = [
        (id(&[0b1000_0000]), 0),
        (id(&[0b0100_0000]), 1),
        (id(&[0b0000_0001]), 7),
        (id(&[0, 0b1000_0000]), 8),
        (id(&[0, 0b0010_1111]), 8 + 2),
        (last, 159),
        (Id::default(), 160),
    ];
    for (other, shared) in cases {
        expect_labeled(
            "shared_bits is the length of the common prefix",
            &format!("shared_bits(0, {other})"),
            shared,
            Id::default().shared_bits(other),
        );
    }

    // `other` first differs from `me` in `bit`. Its last bit (159) always differs too, so that an answer that
    // is based on the last difference is wrong.
    let me = Id::of("me");
    for bit in 0..160 {
        let mut other = me;
        other.0[19] ^= u8::from(bit < 159);
        other.0[bit / 8] ^= 0x80 >> (bit % 8);

        let label = format!("shared_bits({me}, {other})");
        expect_labeled("the first differing bit ends the common prefix", &label, bit, me.shared_bits(other));
    }
}

#[test]
fn part_a_random_ids_stay_within_the_range_of_their_bucket() {
    let me = Id::of("me");
    for shared in 0..160 {
        for random in random_contacts(20).iter().map(|contact| contact.id) {
            let id = me.sharing(shared, random);
            let rule = "the id is in the range of the requested bucket";
            expect_labeled(rule, "common prefix length", shared, me.shared_bits(id));
            let rest: Vec<usize> = (shared + 1..160).filter(|bit| differs(id, random, *bit)).collect();
            let rule = format!("all bits after bit {shared} are taken from `random`");
            expect_labeled(rule, "bits that differ from `random`", Vec::<usize>::new(), rest);
        }
    }
}

/// Formats a distance as 40 hexadecimal digits.
fn hex(distance: Distance) -> String {
    let Distance(upper, lower) = distance;
    format!("{upper:032x}{lower:08x}")
}

/// Returns whether two ids differ in this bit, counted from the most significant.
fn differs(one: Id, other: Id, bit: usize) -> bool {
    (one.0[bit / 8] ^ other.0[bit / 8]) & (0x80 >> (bit % 8)) != 0
}
