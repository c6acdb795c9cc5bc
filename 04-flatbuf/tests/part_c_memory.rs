//! Part C: the memory that receiving, reading and writing take.
//!
//! All tests that track allocations are in this file, because the grader links a lab's tests into one binary,
//! which can have only one global allocator.

#![allow(
    unsafe_code,
    reason = "`GlobalAlloc` is an unsafe trait; this allocator only records sizes and delegates"
)]

mod golden;
mod harness;
mod raw_peer;
mod report;

use flatbuf::gate::{GateError, LONGEST_FRAME};
use flatbuf::limits::Limits;
use flatbuf::pubsub::subscriber::{SubscribeError, Subscriber};
use flatbuf::topic::{read::read, write::Writer};
use harness::{TIMEOUT, Tasks, await_or_task_panic, run_test, timed_out, waiting};
use report::text;
use simnet::rule::{expect, expect_that};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::AsyncWriteExt;
use zeromq::ZmqMessage;

/// The size of the largest allocation on any thread, in bytes.
static LARGEST: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The number of allocations made by this thread.
    static COUNT: Cell<u64> = const { Cell::new(0) };
}

struct TrackingAllocator;

// SAFETY: every call is forwarded unchanged to the system allocator.
unsafe impl GlobalAlloc for TrackingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        LARGEST.fetch_max(layout.size(), Ordering::Relaxed);
        COUNT.set(COUNT.get() + 1);
        // SAFETY: the caller upholds the contract of `GlobalAlloc::alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        // SAFETY: the caller upholds the contract of `GlobalAlloc::dealloc`.
        unsafe { System.dealloc(at, layout) }
    }

    unsafe fn realloc(&self, at: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        LARGEST.fetch_max(size, Ordering::Relaxed);
        COUNT.set(COUNT.get() + 1);
        // SAFETY: the caller upholds the contract of `GlobalAlloc::realloc`.
        unsafe { System.realloc(at, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: TrackingAllocator = TrackingAllocator;

/// Returns the result of the subscriber's next `recv`, and fails the test if that times out.
async fn receive(
    tasks: &mut Tasks,
    subscriber: &mut Subscriber,
    awaited: &str,
) -> Result<ZmqMessage, SubscribeError> {
    let received = await_or_task_panic(tasks, waiting("the subscriber", awaited, subscriber.recv())).await;
    if let Err(SubscribeError::Silent(_)) = received {
        timed_out("the gate forwards, truncates or rejects each frame", "the subscriber", awaited);
    }
    received
}

/// A huge frame causes no large allocation, and a peer that announces 2^62 bytes is disconnected.
#[test]
fn part_c_huge_announced_frame_causes_no_large_allocation() {
    run_test(async {
        let limits = Limits::default();
        let mut tasks = Tasks::new();
        let (listener, endpoint) = raw_peer::listen().await;
        tasks.spawn(async move {
            let mut stream = raw_peer::accept(&listener).await;
            stream.write_all(&raw_peer::frame(golden::DATA)).await.unwrap();
            // A frame header that announces 64 MiB, followed by the whole body.
            stream.write_all(&[2, 0, 0, 0, 0, 4, 0, 0, 0]).await.unwrap();
            for _ in 0..1024 {
                stream.write_all(&[0; 64 << 10]).await.unwrap();
            }
            stream.write_all(&raw_peer::frame(golden::END)).await.unwrap();
            // A frame header that announces 2^62 bytes.
            stream.write_all(&[2, 0x40, 0, 0, 0, 0, 0, 0, 0]).await.unwrap();
            std::future::pending::<()>().await;
        });
        let connected =
            await_or_task_panic(&mut tasks, Subscriber::connect(&endpoint, limits, TIMEOUT)).await;
        let mut subscriber = connected.expect("the test's publisher is listening");
        let mut lengths = Vec::new();
        for number in 1..=3 {
            let message =
                receive(&mut tasks, &mut subscriber, &format!("frame {number} of 3 to pass the gate")).await;
            lengths.push(message.map(|message| message.get(0).map_or(0, |frame| frame.len())).unwrap_or(0));
        }
        let rule = "a 64 MiB frame is cut to the limit plus 1 byte, and its neighbors arrive intact (lengths of the 3 frames)";
        expect(rule, vec![golden::DATA.len(), limits.longest + 1, golden::END.len()], lengths);
        let awaited = "the gate to reject a header that announces 2^62 bytes";
        let got = receive(&mut tasks, &mut subscriber, awaited).await.map(|_| "a message");
        let why = GateError::TooLong { bytes: 1 << 62, most: LONGEST_FRAME };
        let is_reported = matches!(&got, Err(SubscribeError::SentAway(sent)) if *sent == why);
        expect_that(
            "a peer that announces 2^62 bytes is disconnected, and `recv` reports why",
            "Err(SentAway(TooLong { .. }))",
            is_reported,
            &got,
        );
        let largest = LARGEST.load(Ordering::Relaxed);
        expect_that(
            "no memory is allocated for the announced lengths",
            "no allocation of more than 16 MiB",
            largest <= 16 << 20,
            text(format!("an allocation of {largest} bytes")),
        );
    });
}

/// Returns the number of allocations that this thread makes while it runs `action`.
fn allocations(action: impl FnOnce()) -> u64 {
    let before = COUNT.with(Cell::get);
    action();
    COUNT.with(Cell::get) - before
}

/// Verifying and reading 1000 buffers allocates nothing.
#[test]
fn part_c_verifying_and_reading_a_buffer_allocates_nothing() {
    expect(
        "the test's allocator counts allocations",
        1,
        allocations(|| drop(std::hint::black_box(Box::new(1)))),
    );
    let limits = Limits::default();
    // The first read is not counted, because it may initialize state that lasts for the whole process.
    read(golden::DATA, &limits).expect("flatc's output is valid");
    let mut sum = 0;
    let count = allocations(|| {
        for _ in 0..1000 {
            let topic = read(golden::DATA, &limits).expect("flatc's output is valid");
            sum += u64::from(topic.data().unwrap_or_default().iter().sum::<u32>());
            sum += topic.name().map_or(0, str::len) as u64;
        }
    });
    expect("every element and name was read (checksum)", 14_000, sum);
    expect_that(
        "verifying and reading a buffer allocates nothing",
        "0 allocations in 1000 reads",
        count == 0,
        text(format!("{count} allocations")),
    );
}

/// After the first buffer, writing 1000 more allocates nothing.
#[test]
fn part_c_writing_allocates_nothing_after_the_first_buffer() {
    let mut writer = Writer::default();
    let sample = golden::data();
    writer.write(&sample);
    let count = allocations(|| {
        for _ in 0..1000 {
            writer.write(&sample);
        }
    });
    expect_that(
        "a reused builder allocates nothing",
        "0 allocations in 1000 writes",
        count == 0,
        text(format!("{count} allocations")),
    );
}
