//! Part A: marshaling, framing, and short reads and writes.
//!
//! Checks that start with "naive code:" demonstrate a mistake in `src/naive.rs`. They do not run your code.

use proptest::prelude::*;
use simnet::rule::{expect, expect_ok, expect_that};
use sockets::frame::{self, Decoder, TooLong};
use sockets::message::{Reply, Request, answer, factorial};
use sockets::naive;
use sockets::stream::{StreamError, read_frame, read_full, write_full};
use std::io::{self, ErrorKind, Read, Write};

const FACTORIAL_13: u64 = 6_227_020_800;
const FACTORIAL_20: u128 = 2_432_902_008_176_640_000;

/// Counts the calls of a test's stream, so that a loop that never ends fails the test.
#[derive(Default)]
struct CallLimit {
    calls: usize,
}

impl CallLimit {
    fn count(&mut self) {
        self.calls += 1;
        let rule = "a loop over `read` or `write` ends when it is done, at EOF, or at an error";
        expect_that(rule, "fewer than 1000 calls for at most 100 bytes", self.calls < 1000, self.calls);
    }
}

/// A stream that transfers at most `max_chunk` bytes per call.
struct Trickle {
    bytes: Vec<u8>,
    max_chunk: usize,
    limit: CallLimit,
}

impl Trickle {
    fn of(bytes: &[u8], max_chunk: usize) -> Self {
        Trickle { bytes: bytes.to_vec(), max_chunk, limit: CallLimit::default() }
    }
}

impl Read for Trickle {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.limit.count();
        let count = buffer.len().min(self.max_chunk).min(self.bytes.len());
        buffer[..count].copy_from_slice(&self.bytes[..count]);
        self.bytes.drain(..count);
        Ok(count)
    }
}

impl Write for Trickle {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.limit.count();
        let count = bytes.len().min(self.max_chunk);
        self.bytes.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A stream on which every other call fails with `Interrupted`, and the rest transfer one byte.
struct Interrupting {
    stream: Trickle,
    interrupted: bool,
}

impl Interrupting {
    fn of(bytes: &[u8]) -> Self {
        Interrupting { stream: Trickle::of(bytes, 1), interrupted: false }
    }

    fn interrupt(&mut self) -> io::Result<()> {
        self.interrupted = !self.interrupted;
        if self.interrupted { Err(ErrorKind::Interrupted.into()) } else { Ok(()) }
    }
}

impl Read for Interrupting {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.interrupt()?;
        self.stream.read(buffer)
    }
}

impl Write for Interrupting {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.interrupt()?;
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A stream that returns the bytes `before_error`, and on which all further reads and all writes fail.
#[derive(Default)]
struct Broken {
    before_error: &'static [u8],
    limit: CallLimit,
}

impl Broken {
    fn after(before_error: &'static [u8]) -> Self {
        Broken { before_error, limit: CallLimit::default() }
    }
}

impl Read for Broken {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.limit.count();
        if self.before_error.is_empty() {
            return Err(ErrorKind::ConnectionReset.into());
        }
        self.before_error.read(buffer)
    }
}

impl Write for Broken {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        self.limit.count();
        Err(ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A stream that transfers `bytes_before_error` zeros, fails once with `error`, and then continues. A caller that
/// retries or ignores the error therefore succeeds.
struct FailsOnce {
    bytes_before_error: usize,
    error: Option<ErrorKind>,
}

impl FailsOnce {
    fn after(bytes_before_error: usize, error: ErrorKind) -> Self {
        FailsOnce { bytes_before_error, error: Some(error) }
    }

    fn transfer(&mut self, requested: usize) -> io::Result<usize> {
        if self.bytes_before_error > 0 {
            let count = requested.min(self.bytes_before_error);
            self.bytes_before_error -= count;
            return Ok(count);
        }
        match self.error.take() {
            Some(kind) => Err(kind.into()),
            None => Ok(requested),
        }
    }
}

impl Read for FailsOnce {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.transfer(buffer.len())?;
        buffer[..count].fill(0);
        Ok(count)
    }
}

impl Write for FailsOnce {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.transfer(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

const EMPTY: &str = "no unconsumed bytes";
const PENDING: &str = "unconsumed bytes";

/// Describes `Decoder::is_between_frames` for failure messages.
fn decoder_state(decoder: &Decoder) -> &'static str {
    if decoder.is_between_frames() { EMPTY } else { PENDING }
}

fn framed(payloads: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for payload in payloads {
        // Each frame gets a new buffer, so that an `encode` which clears its buffer fails only its own test.
        let mut frame = Vec::new();
        frame::encode(payload, &mut frame);
        bytes.extend(frame);
    }
    bytes
}

/// A 64-bit result survives marshaling, whereas htonl corrupts 13!.
///
/// `htonl` converts 32 bits, so a C program that passes 64-bit results through it corrupts 13!.
#[test]
fn part_a_reply_carries_a_64_bit_result() {
    let through_htonl = u64::from(u32::from_be_bytes(naive::marshal_by_htonl(FACTORIAL_13)));
    expect("naive code: htonl drops the upper half of 13!", 1_932_053_504, through_htonl);

    let reply = Reply::Factorial(FACTORIAL_13.into());
    let arrived = Reply::from_bytes(&reply.to_bytes());
    expect("13! survives marshaling and unmarshaling", Ok(reply), arrived);
}

/// Numbers use network byte order, regardless of the machine's own.
///
/// A number sent in native byte order is misread by a machine with the opposite order.
#[test]
fn part_a_marshaling_uses_network_byte_order() {
    let foreign = naive::marshal_as_in_memory(5).into_iter().rev().collect::<Vec<_>>();
    let read = u64::from_ne_bytes(foreign.try_into().unwrap());
    expect("naive code: the opposite byte order turns 5 into 5 · 2⁵⁶", 5 << 56, read);

    let rule = "numbers are big-endian on the wire, regardless of the machine's byte order";
    expect(rule, vec![0, 0, 0, 0, 0, 0, 0, 5], Request { number: 5 }.to_bytes());
    expect(rule, Ok(Request { number: 5 }), Request::from_bytes(&[0, 0, 0, 0, 0, 0, 0, 5]));
    expect(rule, vec![1, 0, 0, 0, 0, 0, 0, 1, 2], Reply::TooLarge(0x0102).to_bytes());
    let mut reply = vec![0; 17];
    reply[15..].copy_from_slice(&[3, 0xE8]);
    expect(rule, reply, Reply::Factorial(1000).to_bytes());
    let text = Reply::Malformed("no".into()).to_bytes();
    expect("an error message is encoded as UTF-8 after the kind byte", vec![2, b'n', b'o'], text);
    let text = Reply::Malformed(String::new()).to_bytes();
    expect("an empty error message is encoded as the kind byte alone", vec![2], text);
}

/// Factorials up to 34! are exact, and overflow is reported instead of wrapping.
#[test]
fn part_a_factorial_is_exact_or_reports_overflow() {
    expect("naive code: 20! fits in 64 bits", 2_432_902_008_176_640_000, naive::factorial(20));
    expect("naive code: 21! overflows 64 bits", 14_197_454_024_290_336_768, naive::factorial(21));

    let rule = "factorial returns the exact result, or None if it overflows 128 bits";
    expect(rule, Some(1), factorial(0));
    expect(rule, Some(FACTORIAL_20), factorial(20));
    expect(rule, Some(51_090_942_171_709_440_000), factorial(21));
    expect(rule, Some(295_232_799_039_604_140_847_618_609_643_520_000_000), factorial(34));
    let mut product = 1;
    for number in 1..=34 {
        product *= u128::from(number);
        expect(format!("{rule} ({number}!)"), Some(product), factorial(number));
    }
    for number in 35..=200 {
        expect(format!("{rule} ({number}!)"), None, factorial(number));
    }
    expect("factorial(u64::MAX) promptly returns None", None, factorial(u64::MAX));
    // A cast to a narrower type would turn each of these numbers into 5.
    for number in [(1 << 8) + 5, (1 << 16) + 5, (1 << 32) + 5] {
        expect(format!("{rule} ({number}!)"), None, factorial(number));
    }
    expect(rule, Reply::TooLarge(35).to_bytes(), answer(&35_u64.to_be_bytes()));
}

/// A payload with a wrong length, an unknown kind or invalid UTF-8 is rejected with a descriptive error.
#[test]
fn part_a_malformed_payload_is_rejected_with_a_reason() {
    let rule = "an invalid payload is an error that states what was read and what was expected";
    for length in [0, 1, 4, 7, 9, 12, 16] {
        let result = Request::from_bytes(&vec![0; length]);
        let holds = result
            .as_ref()
            .is_err_and(|why| why.read.contains(&length.to_string()) && why.expected.contains('8'));
        expect_that(rule, &format!("an error with {length} in `read`, and 8 in `expected`"), holds, result);
    }
    let wrong_lengths: [&[u8]; 9] =
        [&[], &[0], &[0; 9], &[0; 16], &[0; 18], &[1], &[1; 8], &[1; 10], &[1; 17]];
    let invalid_texts: [&[u8]; 2] = [&[2, 0xFF], &[2, b'a', 0xC3]];
    let unknown_kinds: [&[u8]; 3] = [&[3], &[3; 9], &[3; 17]];
    for reply in wrong_lengths.into_iter().chain(invalid_texts).chain(unknown_kinds) {
        let result = Reply::from_bytes(reply);
        let holds = result
            .as_ref()
            .is_err_and(|why| why.read.starts_with('a') && why.expected.starts_with("00 and 16 bytes"));
        expect_that(
            format!("{rule} (payload {reply:?})"),
            "NoMessage { read: \"a …\", expected: \"00 and 16 bytes, …\" }",
            holds,
            result,
        );
    }
    let refused = Reply::from_bytes(&answer(&[1, 2, 3]));
    let holds = matches!(&refused, Ok(Reply::Malformed(why)) if why.contains('3'));
    expect_that("a malformed request is answered", "Malformed, with the length 3", holds, refused);

    for (payload, description) in [(&[0x10_u8][..], "a reply of kind 10"), (&[0x09, 0], "a reply of kind 09")]
    {
        let unknown = Reply::from_bytes(payload).map_err(|why| why.read);
        let holds = unknown.as_ref().is_err_and(|read| read.contains(description));
        let rule = format!("an unknown kind is shown as two hexadecimal digits (payload {payload:?})");
        expect_that(rule, description, holds, unknown);
    }
}

/// The buffer is filled despite short reads.
///
/// A `read` may return fewer bytes than were requested.
#[test]
fn part_a_read_full_continues_after_short_reads() {
    let number = 5_u64.to_be_bytes();
    let short = naive::read_once(&mut Trickle::of(&number, 3), 8).unwrap().len();
    expect("naive code: a single read returns 3 of 8 bytes", 3, short);

    let rule = "read_full keeps reading after a short read";
    for max_chunk in 1..=8 {
        let mut buffer = [9; 8];
        let got = read_full(&mut Trickle::of(&number, max_chunk), &mut buffer).map_err(|error| error.kind());
        let rule = format!("{rule} (bytes per read: {max_chunk})");
        expect(format!("{rule}, and returns the number of bytes read"), Ok(8), got);
        expect(format!("{rule}, and stores the bytes in order"), number, buffer);
    }
    let got = read_full(&mut Trickle::of(&number[..5], 2), &mut [9; 8]).map_err(|error| error.kind());
    expect("read_full stops at EOF, and returns the number of bytes read", Ok(5), got);
    let got = read_full(&mut Trickle::of(&[], 2), &mut [9; 8]).map_err(|error| error.kind());
    expect("read_full returns 0 if the stream has already ended", Ok(0), got);
}

/// All bytes are written despite short writes, and a write of 0 bytes is an error.
///
/// A `write` may accept fewer bytes than it was given.
#[test]
fn part_a_writing_continues_after_short_writes() {
    let bytes: Vec<u8> = (0..100).collect();
    let taken = naive::write_once(&mut Trickle::of(&[], 7), &bytes).unwrap();
    expect("naive code: a single write accepts 7 of 100 bytes", 7, taken);

    let rule = "write_full keeps writing after a short write";
    for max_chunk in [1, 7, 99, 100, 1000] {
        let mut stream = Trickle::of(&[], max_chunk);
        let written = write_full(&mut stream, &bytes).map_err(|error| error.kind());
        let rule = format!("{rule} (bytes per write: {max_chunk})");
        expect(format!("{rule}, and succeeds"), Ok(()), written);
        expect(format!("{rule}, until the stream has every byte"), &bytes, &stream.bytes);
    }
    let refused = write_full(&mut Trickle::of(&[], 0), &bytes).map_err(|error| error.kind());
    expect("write_full fails if a write accepts 0 bytes", Err(ErrorKind::WriteZero), refused);
    let mut half = [0_u8; 50];
    let refused = write_full(&mut &mut half[..], &bytes).map_err(|error| error.kind());
    expect(
        "write_full fails if the stream is full after 50 of 100 bytes",
        Err(ErrorKind::WriteZero),
        refused,
    );
    let written = write_full(&mut Trickle::of(&[], 7), &[]).map_err(|error| error.kind());
    expect("write_full succeeds if there is nothing to write", Ok(()), written);
}

/// A read or write that a signal interrupts (EINTR) is retried.
///
/// A signal can end a blocked call with `EINTR` before it has transferred any bytes.
#[test]
fn part_a_interrupted_read_or_write_is_retried() {
    let mistake = "naive code: an interrupted call is treated as a failure";
    let read = naive::read_once(&mut Interrupting::of(b"abc"), 3).map_err(|error| error.kind());
    expect(mistake, Err(ErrorKind::Interrupted), read);
    let written = naive::write_once(&mut Interrupting::of(&[]), b"abc").map_err(|error| error.kind());
    expect(mistake, Err(ErrorKind::Interrupted), written);

    let mut buffer = [0; 3];
    let got = read_full(&mut Interrupting::of(b"abc"), &mut buffer).map_err(|error| error.kind());
    expect("read_full retries an interrupted read, and returns the number of bytes read", Ok(3), got);
    expect("read_full retries an interrupted read, and stores every byte", *b"abc", buffer);
    let mut out = Interrupting::of(&[]);
    let written = write_full(&mut out, b"abc").map_err(|error| error.kind());
    expect("write_full retries an interrupted write, and succeeds", Ok(()), written);
    expect(
        "write_full retries an interrupted write, and writes every byte",
        b"abc".to_vec(),
        out.stream.bytes,
    );
}

/// Only `Interrupted` is retried.
#[test]
fn part_a_io_errors_other_than_eintr_are_returned() {
    let rule = "errors other than Interrupted are returned to the caller";
    let read = read_full(&mut Broken::default(), &mut [0; 4]).map_err(|error| error.kind());
    expect(rule, Err(ErrorKind::ConnectionReset), read);
    let written = write_full(&mut Broken::default(), &[0; 4]).map_err(|error| error.kind());
    expect(rule, Err(ErrorKind::BrokenPipe), written);

    let read = read_full(&mut Broken::after(b"ab"), &mut [0; 4]).map_err(|error| error.kind());
    expect(
        "an error is returned even if some bytes were read before it",
        Err(ErrorKind::ConnectionReset),
        read,
    );
    let read = read_full(&mut Broken::after(b"abcd"), &mut [0; 4]).map_err(|error| error.kind());
    expect("read_full does not read again once the buffer is full", Ok(4), read);
    let read = read_full(&mut Broken::default(), &mut []).map_err(|error| error.kind());
    expect("read_full does not read into an empty buffer, which is already full", Ok(0), read);

    // An expired socket timeout is `WouldBlock` or `TimedOut`, so a loop that retries these waits forever.
    for kind in
        [ErrorKind::WouldBlock, ErrorKind::TimedOut, ErrorKind::ConnectionReset, ErrorKind::BrokenPipe]
    {
        for transferred in [0, 2] {
            let read = read_full(&mut FailsOnce::after(transferred, kind), &mut [0; 4]);
            let rule_for_reads = format!("{rule} (read_full, after {transferred} of 4 bytes)");
            expect(rule_for_reads, Err(kind), read.map_err(|error| error.kind()));

            let written = write_full(&mut FailsOnce::after(transferred, kind), &[0; 4]);
            let rule_for_writes = format!("{rule} (write_full, after {transferred} of 4 bytes)");
            expect(rule_for_writes, Err(kind), written.map_err(|error| error.kind()));
        }
    }
}

/// Three frames in one read are decoded as three messages.
///
/// A single `read` may return several messages.
#[test]
fn part_a_several_frames_in_one_read_are_decoded_separately() {
    let bytes = framed(&[b"one", b"", b"three"]);
    let together = naive::read_once(&mut &bytes[..], 1024).unwrap().len();
    expect("naive code: a single read returns three messages as one", bytes.len(), together);

    let rule = "next_frame returns frames that arrived together one at a time";
    let mut decoder = Decoder::new(16);
    decoder.push(&bytes);
    expect("the decoder holds frames that were pushed but not returned", PENDING, decoder_state(&decoder));
    for payload in [&b"one"[..], b"", b"three"] {
        expect(rule, Ok(Some(payload.to_vec())), decoder.next_frame());
    }
    expect(rule, Ok(None), decoder.next_frame());
    expect("the decoder is empty once every frame has been returned", EMPTY, decoder_state(&decoder));

    let mut stream = &bytes[..];
    for payload in [&b"one"[..], b""] {
        let read = read_frame(&mut stream, 16).map_err(|error| error.to_string());
        expect("read_frame reads one frame, and no byte of the next", Ok(Some(payload.to_vec())), read);
    }

    check_that_both_readers_return(&[]);
    // This length needs three bytes of the header.
    check_that_both_readers_return(&vec![7; 70_000]);
}

/// The stream holds one frame, and nothing after it.
fn check_that_both_readers_return(payload: &[u8]) {
    let bytes = framed(&[payload]);
    let limit = 100_000;
    let mut decoder = Decoder::new(limit);
    decoder.push(&bytes);

    let decoded = decoder.next_frame().map(|frame| frame.as_ref().map(Vec::len));
    let read = read_frame(&mut &bytes[..], limit).map_err(|error| error.to_string());

    let rule = "returns the last frame of a stream, whatever its length (payload lengths are shown)";
    expect(format!("next_frame {rule}"), Ok(Some(payload.len())), decoded);
    expect(
        format!("read_frame {rule}"),
        Ok(Some(payload.len())),
        read.map(|frame| frame.as_ref().map(Vec::len)),
    );
}

/// A frame is a 4-byte big-endian length followed by the payload.
#[test]
fn part_a_frame_is_a_length_prefix_and_a_payload() {
    let rule = "a frame is the payload's length as a big-endian u32, followed by the payload";
    expect(rule, vec![0, 0, 0, 3, b'a', b'b', b'c'], framed(&[b"abc"]));
    expect(rule, vec![0, 0, 1, 44, 7], framed(&[&[7; 300]])[..5].to_vec());
    expect(rule, vec![0, 1, 2, 3, 7], framed(&[&vec![7; 0x01_0203]])[..5].to_vec());
    expect("an empty payload has a header too", vec![0, 0, 0, 0], framed(&[b""]));
    let mut out = vec![9];
    frame::encode(&[7], &mut out);
    expect("`encode` keeps the bytes that `out` already holds", vec![9, 0, 0, 0, 1, 7], out);

    expect(rule, Ok(0x0102_0304), frame::announced([1, 2, 3, 4], usize::MAX));
    expect("a length of 0 is allowed", Ok(0), frame::announced([0; 4], 300));
    expect("a length equal to the limit is allowed", Ok(300), frame::announced([0, 0, 1, 44], 300));
    let refused = frame::announced([0, 0, 1, 45], 300);
    expect("a length above the limit is rejected", Err(TooLong { announced: 301, limit: 300 }), refused);

    let rule = "a limit of 0 allows only an empty payload";
    expect(rule, Ok(0), frame::announced([0; 4], 0));
    expect(rule, Err(TooLong { announced: 1, limit: 0 }), frame::announced([0, 0, 0, 1], 0));
}

/// A header that announces 4 GiB is rejected before any allocation.
///
/// A 4-byte header can announce 4 GiB, which a trusting receiver would try to allocate.
#[test]
fn part_a_oversized_frame_is_rejected_before_allocation() {
    let hostile = [0xFF; 4];
    expect("naive code: a 4-byte header causes a 4 GiB allocation", 4_294_967_295, naive::room_for(hostile));

    let rule = "a length above the limit is rejected before memory is allocated";
    let refused = TooLong { announced: 4_294_967_295, limit: 1024 };
    let mut decoder = Decoder::new(1024);
    decoder.push(&hostile);
    expect(rule, Err(refused), decoder.next_frame());
    let read = read_frame(&mut Trickle::of(&hostile, 4), 1024);
    let holds = matches!(&read, Err(StreamError::TooLong(why)) if *why == refused);
    expect_that(rule, &format!("{refused:?}"), holds, read);
    let text = refused.to_string();
    let holds = text.contains("4294967295 bytes") && text.contains("1024");
    expect_that("the error states the length and the limit", "4294967295 bytes … 1024", holds, text);

    let rule = "the limit applies to the payload without its header, and a payload at the limit is valid";
    let at_limit = [0, 0, 0, 3, b'a', b'b', b'c'];
    let mut decoder = Decoder::new(3);
    decoder.push(&at_limit);
    expect(rule, Ok(Some(b"abc".to_vec())), decoder.next_frame());
    let read = read_frame(&mut &at_limit[..], 3).map_err(|error| error.to_string());
    expect(rule, Ok(Some(b"abc".to_vec())), read);

    let rule = "a header that is one byte above the given limit is rejected, also after a valid frame";
    let above_limit = [0, 0, 0, 4];
    let refused = TooLong { announced: 4, limit: 3 };
    decoder.push(&above_limit);
    expect(rule, Err(refused), decoder.next_frame());
    let read = read_frame(&mut &above_limit[..], 3);
    let holds = matches!(&read, Err(StreamError::TooLong(why)) if *why == refused);
    expect_that(rule, &format!("{refused:?}"), holds, read);

    check_that_zero_is_a_limit();
}

/// An empty frame and a frame of one byte arrive at a receiver whose limit is 0.
fn check_that_zero_is_a_limit() {
    let rule = "a limit of 0 allows only an empty payload";
    let bytes = framed(&[b"", b"a"]);
    let refused = TooLong { announced: 1, limit: 0 };

    let mut decoder = Decoder::new(0);
    decoder.push(&bytes);
    expect(rule, Ok(Some(vec![])), decoder.next_frame());
    expect(rule, Err(refused), decoder.next_frame());

    let mut stream = &bytes[..];
    expect(rule, Ok(Some(vec![])), read_frame(&mut stream, 0).map_err(|error| error.to_string()));
    let read = read_frame(&mut stream, 0);
    let holds = matches!(&read, Err(StreamError::TooLong(why)) if *why == refused);
    expect_that(rule, &format!("{refused:?}"), holds, read);
}

/// EOF is valid between frames. Inside a frame, it is an error that states how many bytes arrived.
#[test]
fn part_a_eof_inside_a_frame_is_an_error() {
    let bytes = framed(&[b"abc"]);
    let read = read_frame(&mut Trickle::of(&[], 2), 16).map_err(|error| error.to_string());
    expect("read_frame returns None at EOF between frames", Ok(None), read);
    for cut in 1..bytes.len() {
        let mut stream = Trickle::of(&bytes[..cut], 2);
        let whole = if cut < 4 { 4 } else { bytes.len() };
        let read = read_frame(&mut stream, 16);
        let holds =
            matches!(read, Err(StreamError::CutOff { got, expected }) if (got, expected) == (cut, whole));
        let rule = "EOF inside a frame is CutOff, with byte counts that include the header";
        expect_that(rule, &format!("CutOff {{ got: {cut}, expected: {whole} }}"), holds, read);
        let mut decoder = Decoder::new(16);
        decoder.push(&bytes[..cut]);
        expect("next_frame returns None for an incomplete frame", Ok(None), decoder.next_frame());
        expect("next_frame does not consume an incomplete frame", PENDING, decoder_state(&decoder));
    }
    check_that_only_eof_cuts_a_frame_off();
}

/// Neither a short read, an interruption nor an error is the end of the stream.
fn check_that_only_eof_cuts_a_frame_off() {
    const FRAME: &[u8] = &[0, 0, 0, 3, b'a', b'b', b'c'];

    let read = read_frame(&mut Interrupting::of(FRAME), 16).map_err(|error| error.to_string());
    expect("read_frame continues after short and interrupted reads", Ok(Some(b"abc".to_vec())), read);

    for cut in 0..FRAME.len() {
        let read = read_frame(&mut Broken::after(&FRAME[..cut]), 16);
        let holds =
            matches!(&read, Err(StreamError::Io(error)) if error.kind() == ErrorKind::ConnectionReset);
        let rule =
            format!("read_frame returns the error of a read that fails (after {cut} bytes of a frame)");
        expect_that(rule, "Err(Io(ConnectionReset))", holds, read);
    }
}

/// Generates texts that are often empty, long, or surrounded by characters that are easily dropped.
fn any_text() -> impl Strategy<Value = String> {
    let edge_cases = vec![String::new(), " a\n".to_string(), "\0a\0".to_string(), "é".repeat(600)];
    prop_oneof![proptest::sample::select(edge_cases), any::<String>()]
}

proptest! {
    /// Decoding gives the same frames wherever the stream is split.
    #[test]
    fn part_a_frames_decode_wherever_the_stream_is_split(
        payloads in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..40), 0..12),
        cuts in proptest::collection::vec(1_usize..30, 1..40),
    ) {
        let parts: Vec<&[u8]> = payloads.iter().map(Vec::as_slice).collect();
        let bytes = framed(&parts);
        let mut decoder = Decoder::new(40);
        let mut decoded = Vec::new();
        let mut rest = &bytes[..];
        let mut cuts = cuts.into_iter().cycle();
        let rule = "decoding gives the same payloads wherever the stream is split";
        while !rest.is_empty() {
            let (now, later) = rest.split_at(cuts.next().unwrap().min(rest.len()));
            decoder.push(now);
            // Bound the loop, so that a decoder that never returns `None` cannot exhaust memory.
            while decoded.len() <= payloads.len()
                && let Some(payload) = expect_ok(rule, "no error", decoder.next_frame())
            {
                decoded.push(payload);
            }
            rest = later;
        }
        expect(rule, payloads, decoded);
        expect("the decoder is empty once every frame has been returned", EMPTY, decoder_state(&decoder));
    }

    /// Every message survives a round trip, and arbitrary bytes never cause a panic.
    #[test]
    fn part_a_random_messages_survive_a_marshaling_round_trip(
        number in prop_oneof![Just(0_u64), Just(u64::MAX), any::<u64>()],
        product in prop_oneof![Just(0_u128), Just(u128::MAX), any::<u128>()],
        text in any_text(),
        noise in any::<Vec<u8>>(),
    ) {
        let rule = "unmarshaling a marshaled message returns the same message";
        expect(rule, Ok(Request { number }), Request::from_bytes(&Request { number }.to_bytes()));
        for reply in [Reply::Factorial(product), Reply::TooLarge(number), Reply::Malformed(text)] {
            let arrived = Reply::from_bytes(&reply.to_bytes());
            expect(rule, Ok(reply), arrived);
        }
        // Random bytes rarely start with a valid kind, so each kind is also put in front of them.
        for kind in [&[][..], &[0], &[1], &[2]] {
            let bytes = [kind, &noise].concat();
            if let Ok(reply) = Reply::from_bytes(&bytes) {
                expect("bytes that decode as a reply are that reply's encoding", bytes, reply.to_bytes());
            }
        }
    }
}
