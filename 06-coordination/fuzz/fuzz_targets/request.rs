//! Decodes arbitrary frame bodies, and checks that every valid request and handshake round-trips.
#![no_main]

use coordination::front::wire::{read_handshake, read_request, write_handshake, write_request};
use coordination::request::{Change, Operation, Request};

/// The size of a frame's length prefix, in bytes.
const PREFIX_BYTES: usize = 4;

/// Clears `with_stat` in the operations of a multi, because the decoder reads `create2` there as `create`.
fn clear_stats_in_multi(request: &mut Request) {
    let Request::Write(Change::Multi(operations)) = request else { return };
    for operation in operations {
        if let Operation::Create { with_stat, .. } = operation {
            *with_stat = false;
        }
    }
}

libfuzzer_sys::fuzz_target!(|body: &[u8]| {
    if let Ok((handshake, _)) = read_handshake(body) {
        let mut frame = Vec::new();
        write_handshake(&handshake, &mut frame);
        assert_eq!(read_handshake(&frame[PREFIX_BYTES..]), Ok((handshake, true)));
    }
    let Ok((xid, mut request)) = read_request(body) else { return };
    if let Request::Refused(_) = request {
        return;
    }
    clear_stats_in_multi(&mut request);
    let mut frame = Vec::new();
    write_request(xid, &request, &mut frame);
    let (same, again) = read_request(&frame[PREFIX_BYTES..]).expect("an encoded request has an xid");
    // Some requests have two opcodes, so compare the encodings rather than the original bytes.
    let mut rewritten = Vec::new();
    write_request(same, &again, &mut rewritten);
    assert_eq!(frame, rewritten, "{request:?} became {again:?}");
});
