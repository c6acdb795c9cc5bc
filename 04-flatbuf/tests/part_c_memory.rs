//! Part C: what frames cost in memory.
//!
//! All tests that watch allocations stand here: the grader makes one program of a lab's tests, and a program has one allocator.

#![allow(
    unsafe_code,
    reason = "a global allocator has unsafe methods; this one looks at sizes, and hands on"
)]

mod golden;
mod stage;
mod stranger;

use flatbuf::gate::{GateError, LONGEST_FRAME};
use flatbuf::limits::Limits;
use flatbuf::pubsub::subscriber::{SubscribeError, Subscriber};
use flatbuf::topic::{read::read, write::Writer};
use simnet::rule::{expect, expect_that};
use stage::{BOUND, Tasks, act, play};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::AsyncWriteExt;

/// The largest allocation that anybody has asked for.
static LARGEST: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// How many allocations this thread has asked for.
    static COUNT: Cell<u64> = const { Cell::new(0) };
}

struct Watching;

// SAFETY: the system's allocator does the work.
unsafe impl GlobalAlloc for Watching {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        LARGEST.fetch_max(layout.size(), Ordering::Relaxed);
        COUNT.set(COUNT.get() + 1);
        // SAFETY: as promised to this method.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        // SAFETY: as promised to this method.
        unsafe { System.dealloc(at, layout) }
    }

    unsafe fn realloc(&self, at: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        LARGEST.fetch_max(size, Ordering::Relaxed);
        COUNT.set(COUNT.get() + 1);
        // SAFETY: as promised to this method.
        unsafe { System.realloc(at, layout, size) }
    }
}

#[global_allocator]
static WATCHING: Watching = Watching;

#[test]
fn part_c_nine_bytes_of_a_stranger_take_no_memory() {
    play(async {
        let limits = Limits::default();
        let mut tasks = Tasks::new();
        let (listener, endpoint) = stranger::listen().await;
        tasks.spawn(async move {
            let mut stream = stranger::accept(&listener).await;
            stream.write_all(&stranger::frame(golden::DATA)).await.unwrap();
            // 64 MiB, says the head, and they come.
            stream.write_all(&[2, 0, 0, 0, 0, 4, 0, 0, 0]).await.unwrap();
            for _ in 0..1024 {
                stream.write_all(&[0; 64 << 10]).await.unwrap();
            }
            stream.write_all(&stranger::frame(golden::END)).await.unwrap();
            // 2^62 bytes.
            stream.write_all(&[2, 0x40, 0, 0, 0, 0, 0, 0, 0]).await.unwrap();
            std::future::pending::<()>().await;
        });
        let connected = act(&mut tasks, Subscriber::connect(&endpoint, limits, BOUND)).await;
        let mut subscriber = connected.expect("it is there");
        let mut lengths = Vec::new();
        for _ in 0..3 {
            let message = act(&mut tasks, subscriber.recv()).await;
            lengths.push(message.map(|message| message.get(0).map_or(0, |frame| frame.len())).unwrap_or(0));
        }
        let rule = "of 64 MiB one byte more passes than is allowed, and what comes before and after is heard";
        expect(rule, vec![golden::DATA.len(), limits.longest + 1, golden::END.len()], lengths);
        let got = act(&mut tasks, subscriber.recv()).await.map(|_| "a message");
        let why = GateError::TooLong { bytes: 1 << 62, most: LONGEST_FRAME };
        let told = matches!(&got, Err(SubscribeError::SentAway(sent)) if *sent == why);
        expect_that("who announces 2^62 bytes is sent away, and the program is told", "SentAway", told, &got);
        let largest = LARGEST.load(Ordering::Relaxed);
        expect_that(
            "and no room is made for any of it",
            "no allocation of more than 16 MiB",
            largest <= 16 << 20,
            largest,
        );
    });
}

/// How many allocations this thread makes in `of`.
fn allocations(of: impl FnOnce()) -> u64 {
    let before = COUNT.with(Cell::get);
    of();
    COUNT.with(Cell::get) - before
}

#[test]
fn part_c_a_look_at_a_frame_allocates_nothing() {
    expect("this test counts", 1, allocations(|| drop(std::hint::black_box(Box::new(1)))));
    let limits = Limits::default();
    let mut sum = 0;
    let looked = allocations(|| {
        for _ in 0..1000 {
            let topic = read(golden::DATA, &limits).expect("flatc wrote it");
            sum += u64::from(topic.data().unwrap_or_default().iter().sum::<u32>());
            sum += topic.name().map_or(0, str::len) as u64;
        }
    });
    expect("the frames were really looked at", 14_000, sum);
    expect("to verify a frame and to read all of it allocates nothing", 0, looked);
}

#[test]
fn part_c_a_buffer_like_the_last_one_allocates_nothing() {
    let mut writer = Writer::default();
    let sample = golden::data();
    writer.write(&sample);
    let written = allocations(|| {
        for _ in 0..1000 {
            writer.write(&sample);
        }
    });
    expect("a builder that is kept has its memory", 0, written);
}
