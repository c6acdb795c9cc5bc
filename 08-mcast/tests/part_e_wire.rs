//! Part E: the wire format. The golden datagrams were captured between sockets of libzmq 4.3.4.

use mcast::packet::MAX_NAK_SQNS;
use mcast::stream::MOST_DATA;
use mcast::wire::{WireError, decode, encode};
use mcast::{Data, Packet, Sqn, Tsi};
use simnet::local::mutation::Mutations;
use simnet::rule::{expect, expect_that};
use std::net::Ipv4Addr;

const GROUP: Ipv4Addr = Ipv4Addr::new(239, 192, 1, 1);
const PORT: u16 = 5555;
const TSI: Tsi = Tsi { gsi: [0xb7, 0xc6, 0xd1, 0xbc, 0x03, 0x8a], port: 0xf4b5 };
const PATH: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);

// The positions of the packets in `golden()`.
const SPM: usize = 0;
const ODATA: usize = 1;
const RDATA: usize = 2;
const NAK: usize = 3;
const NCF: usize = 4;
const NAK_WITH_LIST: usize = 5;
const SPM_WITH_FIN: usize = 6;

/// The position of the type byte in the header.
const TYPE_BYTE: usize = 4;
/// The position of the header byte that announces options.
const OPTIONS_BYTE: usize = 5;
/// The bit in that byte that means that the packet has options.
const HAS_OPTIONS: u8 = 1;
/// Options with a total length of 12 (`0004000c`). The only one has the unknown type 0x11 with the "last" bit
/// (`91`), a length of 8, no flags, and an arbitrary value (`00000063`).
const UNKNOWN_OPTION: &str = "0004000c 91080000 00000063";

fn hex(text: &str) -> Vec<u8> {
    let digits: Vec<u8> = text.bytes().filter(u8::is_ascii_hexdigit).collect();
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
    digits.chunks(2).map(byte).collect()
}

fn data(bytes: &[u8]) -> Data {
    bytes.to_vec().into()
}

/// Returns each reference packet, together with the bytes that libzmq sent for it.
///
/// The groups of digits are the two ports, the type and the options byte, the checksum, the source ID
/// (`gsi`), the payload's length, and then the fields and options of the handout's tables. The ports are the
/// source's (`f4b5`) and the group's (`15b3`, or 5555). A NAK or SPMR travels toward the source, so it has
/// them swapped.
fn golden() -> Vec<(Packet, Vec<u8>)> {
    let gsi = "b7c6d1bc038a";
    // The addresses `PATH` and `GROUP`, each after the prefix `00010000`.
    let addresses = "00010000 0a4d0001 00010000 efc00101";

    let spm =
        Packet::Spm { tsi: TSI, number: Sqn(0), trail: Sqn(0), lead: Sqn(u32::MAX), path: PATH, fin: false };
    let odata = Packet::Odata { tsi: TSI, sqn: Sqn(3), trail: Sqn(0), tsdu: data(b"\0\0\x0a\0B00 hello") };
    let rdata = Packet::Rdata { tsi: TSI, sqn: Sqn(9), trail: Sqn(0), tsdu: data(b"\0\0\x05\0E000") };
    let nak = Packet::Nak { tsi: TSI, sqns: vec![Sqn(9)], source: PATH };
    let ncf = Packet::Ncf { tsi: TSI, sqns: vec![Sqn(9)], source: PATH };
    let list = Packet::Nak { tsi: TSI, sqns: vec![Sqn(18), Sqn(19)], source: PATH };
    let ended = Tsi { gsi: [0xfc, 0x98, 0x2a, 0x93, 0x2a, 0x0c], port: 0x32c4 };
    let path = Ipv4Addr::LOCALHOST;
    let fin = Packet::Spm { tsi: ended, number: Sqn(5), trail: Sqn(0), lead: Sqn(0), path, fin: true };
    vec![
        (spm, hex(&format!("f4b515b3 0000 5e3a {gsi} 0000 00000000 00000000 ffffffff 00010000 0a4d0001"))),
        (
            odata,
            hex(&format!("f4b515b3 0400 a456 {gsi} 000d 00000003 00000000 0000 0a00 42303020 68656c6c6f")),
        ),
        (rdata, hex(&format!("f4b515b3 0500 e917 {gsi} 0008 00000009 00000000 0000 0500 45303030"))),
        (nak, hex(&format!("15b3f4b5 0800 656e {gsi} 0000 00000009 {addresses}"))),
        (ncf, hex(&format!("f4b515b3 0a00 636e {gsi} 0000 00000009 {addresses}"))),
        (
            list,
            hex(&format!("15b3f4b5 0803 e336 {gsi} 0000 00000012 {addresses} 0004000c 82080000 00000013")),
        ),
        (
            fin,
            hex(
                "32c415b3 0001 5937 fc982a932a0c 0000 00000005 00000000 00000000 00010000 7f000001 00040008 8e040000",
            ),
        ),
        (Packet::Spmr { tsi: TSI }, hex(&format!("15b3f4b5 0c00 5c89 {gsi} 0000"))),
    ]
}

/// Returns the datagram with a valid checksum.
fn sealed(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes[6..8].fill(0);
    let words =
        bytes.chunks(2).map(|word| u64::from(word[0]) << 8 | u64::from(word.get(1).copied().unwrap_or(0)));
    let checksum = (65_535 - words.sum::<u64>() % 65_535) as u16;
    bytes[6..8].copy_from_slice(&checksum.to_be_bytes());
    bytes
}

/// Returns packets that the captures lack, with their bytes according to the handout. The sequence numbers in
/// a packet all differ, and payloads have their smallest and largest sizes.
fn constructed() -> Vec<(Packet, Vec<u8>)> {
    let tsi = TSI;
    let number = Sqn(0x0102_0304);
    let trail = Sqn(0xffff_fffe);
    let sqn = Sqn(0x0a0b_0c0d);
    let mut cases = Vec::new();
    // `header` is the ports, the type and the options byte. `rest` begins with the payload's length.
    let mut add = |packet: Packet, header: &str, rest: &str| {
        cases.push((packet, sealed(hex(&format!("{header} 0000 b7c6d1bc038a {rest}")))));
    };

    // An SPM has no payload (`0000`). Its fields are `number`, `trail`, the lead `sqn`, and the address
    // `PATH`.
    let fields = "0000 01020304 fffffffe 0a0b0c0d 00010000 0a4d0001";
    add(Packet::Spm { tsi, number, trail, lead: sqn, path: PATH, fin: false }, "f4b515b3 0000", fields);
    // With `fin`, the options byte is `01`, and 8 bytes of options follow.
    let fin = Packet::Spm { tsi, number, trail, lead: sqn, path: PATH, fin: true };
    add(fin, "f4b515b3 0001", &format!("{fields} 00040008 8e040000"));

    // A payload is `length` copies of `byte`: empty, of odd length, all zeros, and as long as possible.
    for (byte, length) in [(0xab_u8, 0), (0xab, 1), (0x00, 2), (0xab, MOST_DATA)] {
        let tsdu = data(&vec![byte; length]);
        let rest = format!("{length:04x} 0a0b0c0d fffffffe {}", format!("{byte:02x}").repeat(length));
        add(Packet::Odata { tsi, sqn, trail, tsdu: tsdu.clone() }, "f4b515b3 0400", &rest);
        add(Packet::Rdata { tsi, sqn, trail, tsdu }, "f4b515b3 0500", &rest);
    }

    // `0803` is a NAK and `0a03` an NCF, each with a list. The first number precedes the two addresses. The
    // options have 20 bytes (`00040014`), of which the list with the other three numbers has 16 (`82100000`).
    let sqns = vec![trail, Sqn(0), Sqn(7), sqn];
    let rest =
        "0000 fffffffe 00010000 0a4d0001 00010000 efc00101 00040014 82100000 00000000 00000007 0a0b0c0d";
    add(Packet::Nak { tsi, sqns: sqns.clone(), source: PATH }, "15b3f4b5 0803", rest);
    add(Packet::Ncf { tsi, sqns, source: PATH }, "f4b515b3 0a03", rest);
    cases
}

/// Returns the ODATA and RDATA packets of [`constructed`], each with an unknown option before its payload.
fn data_with_options() -> Vec<(Packet, Vec<u8>)> {
    // The fixed fields of ODATA and RDATA end at this byte.
    const FIELDS_END: usize = 24;
    let mut cases = Vec::new();
    for (packet, mut bytes) in constructed() {
        if matches!(packet, Packet::Odata { .. } | Packet::Rdata { .. }) {
            bytes[OPTIONS_BYTE] |= HAS_OPTIONS;
            bytes.splice(FIELDS_END..FIELDS_END, hex(UNKNOWN_OPTION));
            cases.push((packet, sealed(bytes)));
        }
    }
    cases
}

/// Each kind of packet is encoded, and compared with a captured datagram or with one built from the handout.
#[test]
fn part_e_packets_have_the_bytes_of_libzmq() {
    for (packet, bytes) in golden() {
        expect(
            format!("{packet:?} is encoded as libzmq encodes it"),
            Some(&bytes[..]),
            encode(&packet, GROUP, PORT).as_deref(),
        );
    }

    for (packet, bytes) in constructed() {
        let rule = format!("{packet:?} is encoded in the format of the handout");
        expect(rule, Some(bytes), encode(&packet, GROUP, PORT));
    }

    // The group's address is the last field of a NAK without a list.
    let group = Ipv4Addr::new(239, 9, 8, 7);
    let nak = Packet::Nak { tsi: TSI, sqns: vec![Sqn(0)], source: PATH };
    let bytes = encode(&nak, group, PORT).expect("it is a packet");
    expect("a NAK ends with the address of the given group", Some(&group.octets()), bytes.last_chunk::<4>());
}

/// The reference datagrams are decoded, first unchanged, and then with an unknown option or an unknown type.
#[test]
fn part_e_datagrams_of_libzmq_are_read() {
    for (packet, bytes) in golden() {
        expect(format!("libzmq's datagram {bytes:02x?} is decoded"), Ok(packet), decode(&bytes, PORT));
    }
    for (packet, bytes) in constructed() {
        expect("a datagram in the format of the handout is decoded", Ok(packet), decode(&bytes, PORT));
    }

    // Insert an option of the unknown type 0x11 into each kind of packet except SPMR, alone, or before or
    // after a known option. Each case names the golden datagram, the bytes that its options occupy, and the
    // new options. Options start after the fixed fields: at byte 24 in ODATA and RDATA, and at byte 36 in the
    // others.
    for (index, old, options) in [
        (SPM, 36..36, UNKNOWN_OPTION),
        (ODATA, 24..24, UNKNOWN_OPTION),
        (RDATA, 24..24, UNKNOWN_OPTION),
        (NAK, 36..36, UNKNOWN_OPTION),
        (NCF, 36..36, UNKNOWN_OPTION),
        // The unknown option follows the list (`02`) or the `fin` (`0e`), which loses its "last" bit.
        (NAK_WITH_LIST, 36..48, "00040014 02080000 00000013 91080000 00000063"),
        (SPM_WITH_FIN, 36..44, "00040010 0e040000 91080000 00000063"),
        // The unknown option (`11`) precedes the list (`82`) or the `fin` (`8e`).
        (NAK_WITH_LIST, 36..48, "00040014 11080000 00000063 82080000 00000013"),
        (SPM_WITH_FIN, 36..44, "00040010 11080000 00000063 8e040000"),
    ] {
        let (packet, mut bytes) = golden().swap_remove(index);
        bytes[OPTIONS_BYTE] |= HAS_OPTIONS;
        bytes.splice(old, hex(options));

        expect("unknown options are skipped", Ok(packet), decode(&sealed(bytes), PORT));
    }

    // Options may precede a payload of any size, even an empty one.
    for (packet, bytes) in data_with_options() {
        expect("options are skipped whatever the payload's size", Ok(packet), decode(&bytes, PORT));
    }

    // These types are not in the handout's table, but each is next to one that is.
    for kind in [0x07, 0x09, 0x0d] {
        let (_, mut bytes) = golden().swap_remove(SPM);
        bytes[TYPE_BYTE] = kind;
        expect("an unknown type is rejected", Err(WireError::Type(kind)), decode(&sealed(bytes), PORT));
    }
}

/// A NAK with the most sequence numbers that it can hold, 63, is encoded and decoded again.
#[test]
fn part_e_longest_nak_list_survives_encoding_and_decoding() {
    // The numbers wrap around after the tenth.
    let sqns = (0..MAX_NAK_SQNS as u32).map(|number| Sqn(u32::MAX - 9).plus(number)).collect();
    let nak = Packet::Nak { tsi: TSI, sqns, source: PATH };

    let bytes = encode(&nak, GROUP, PORT).expect("it is a packet");

    // The size consists of the header (16), the first number and two addresses (20), the options' total
    // length (4), the list's own header (4), and the other 62 numbers.
    expect(
        "a NAK with 63 sequence numbers lists 62 of them in one option (its size in bytes)",
        16 + 20 + 4 + 4 + 4 * 62,
        bytes.len(),
    );
    expect("a NAK with the longest list survives a round trip", Ok(nak), decode(&bytes, PORT));

    // An NCF has the shortest possible list. The handout gives the options byte of a list as `03`.
    let ncf = Packet::Ncf { tsi: TSI, sqns: vec![Sqn(1), Sqn(2)], source: PATH };
    let encoded = encode(&ncf, GROUP, PORT).expect("it is a packet");
    expect("byte 5 announces the list of an NCF as it does that of a NAK", 3, encoded[5]);
    expect("an NCF with a list survives a round trip", Ok(ncf), decode(&encoded, PORT));

    // Two lists together have more sequence numbers than one option can hold.
    // Bytes 36 to 39 give the options' total length. Raise it from 256 to 264 (`0108`), and insert a list of
    // 8 bytes (`02080000`) with a 64th number.
    let mut bytes = bytes;
    bytes.splice(36..40, hex("00040108 02080000 00000063"));
    if let Ok(Packet::Nak { sqns, .. }) = decode(&sealed(bytes), PORT) {
        let rule = "every decoded packet can be encoded again";
        expect_that(rule, "an error, or at most 63 sequence numbers", sqns.len() <= MAX_NAK_SQNS, sqns.len());
    }
}

#[test]
fn part_e_packets_for_other_ports_are_refused() {
    for (_, bytes) in golden() {
        expect("a packet for another port is rejected", Err(WireError::Port(PORT)), decode(&bytes, PORT + 1));
    }
}

#[test]
fn part_e_checksum_detects_every_flipped_bit() {
    for (packet, bytes) in golden() {
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let got = decode(&damaged, PORT);
            expect_that(
                format!("a flip of bit {bit} in {packet:?} is detected"),
                "an error",
                got.is_err(),
                got,
            );
        }
    }
}

/// Long packets are encoded, and for some of them, adding the carries back into the checksum carries again.
#[test]
fn part_e_checksum_handles_repeated_carries() {
    // The payload's 700 words add up to about 700 × 0x7777, which is 326 × 65,536, so there are about 326
    // carries. Adding them back carries again if the low 16 bits of the sum are among their 326 highest
    // values. The first word moves those bits through their whole range, so steps of 64 reach that case about
    // 5 times.
    let mut bytes = vec![0x77; 1_400];
    for first in (0..=u16::MAX).step_by(64) {
        bytes[..2].copy_from_slice(&first.to_be_bytes());
        let packet = Packet::Odata { tsi: TSI, sqn: Sqn(3), trail: Sqn(0), tsdu: data(&bytes) };
        let datagram = encode(&packet, GROUP, PORT).expect("it is a packet");

        let words = datagram.chunks(2).map(|word| u64::from(word[0]) << 8 | u64::from(word[1]));
        // With a correct checksum, the datagram's 16-bit words add up to 0 in one's complement arithmetic,
        // which is addition modulo 65,535.
        expect(
            format!(
                "the checksum makes a datagram's words add up to 0 modulo 65,535 (the payload begins with {first:#06x})"
            ),
            0,
            words.sum::<u64>() % 65_535,
        );
    }
}

/// A datagram is rejected if it is longer than its header's payload length says, or if it is truncated.
#[test]
fn part_e_packet_with_the_wrong_length_is_rejected() {
    for (packet, mut bytes) in golden().into_iter().chain(constructed()) {
        if matches!(packet, Packet::Odata { .. } | Packet::Rdata { .. }) {
            // Appending a zero byte does not change the checksum, so only the length field can reveal it.
            bytes.push(0);
            let got = decode(&bytes, PORT);
            expect_that(
                format!("an extra byte after {packet:?} is rejected"),
                "WireError::Length",
                matches!(got, Err(WireError::Length(_))),
                got,
            );
        }
    }

    // The payload's length also counts when options precede it.
    for (packet, mut bytes) in data_with_options() {
        bytes.push(0);
        let got = decode(&bytes, PORT);
        let rule = format!("an extra byte after {packet:?} with options is rejected");
        expect_that(rule, "WireError::Length", matches!(got, Err(WireError::Length(_))), got);
    }

    // Cut each datagram at every byte after its 16-byte header, which the provided code checks. `sealed`
    // corrects the checksum, so that only the length is wrong.
    for (packet, bytes) in golden() {
        for length in 16..bytes.len() {
            let got = decode(&sealed(bytes[..length].to_vec()), PORT);
            let rule = format!("{packet:?} is rejected if it is truncated to {length} bytes");
            expect_that(rule, "WireError::Length", matches!(got, Err(WireError::Length(_))), got);
        }
    }
}

/// Randomly damaged copies of the captured datagrams may be decoded or rejected, but must never cause a
/// panic.
#[test]
fn part_e_decoder_never_panics_on_corrupted_datagrams() {
    let seed = 8;
    let mut mutations = Mutations::new(seed);
    let golden = golden();
    let mut read = 0;
    let mut refused = 0;

    // `bounded` returns 100,000, unless the environment variable `SIMNET_MUTATIONS` gives another count.
    for round in 0..mutations.bounded(100_000) as usize {
        let mut damaged = mutations.mutate(&golden[round % golden.len()].1).to_vec();
        // Clear the checksum, so that corrupted packets without a payload reach the parser.
        // It is in bytes 6 and 7. The value 0 means "no checksum", which `decode` allows except in ODATA and
        // RDATA.
        for byte in damaged.iter_mut().skip(6).take(2) {
            *byte = 0;
        }
        match decode(&damaged, PORT) {
            // Encoding a decoded packet must not panic either.
            Ok(packet) => read += usize::from(encode(&packet, GROUP, PORT).is_some()),
            Err(_) => refused += 1,
        }
    }

    // Both outcomes must be common, so that a decoder that rejects everything does not pass.
    assert!(
        read > 1_000 && refused > 1_000,
        "expected over 1,000 of each outcome; {read} datagrams were decoded and {refused} rejected"
    );
}
