//! One test for each exercise, in the order of the chapters. They share a file, so that they build quickly.

#![allow(clippy::disallowed_methods, reason = "the primer teaches threads, which a protocol must not use")]

mod harness;

use flatbuffers::FlatBufferBuilder;
use harness::{run, run_paused, run_with_sockets};
use primer::albums::{playing_time, write_album};
use primer::asynchronous::{Quote, compress_all, quote, total, total_concurrently};
use primer::atomics::{Downloads, charge};
use primer::bytes::{Size, TextError, gif_header, png_size, text_of};
use primer::messages::{shout, upload};
use primer::music::{Album, AlbumArgs, Song, SongArgs};
use primer::process::{Auction, Gate, Message, OPEN_TIME, Timer};
use primer::select::{Input, first_price, next_input, next_job, price_with_progress};
use primer::shop::UnknownItem;
use primer::threads::{collect_results, measure_all, sign_in};
use simnet::rule::{expect, expect_ok, expect_that};
use simnet::solo::Sent;
use simnet::{DiskOutcome, NodeId, Solo};
use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Barrier, Mutex};
use std::thread::{self, ThreadId};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use zeromq::{PullSocket, PushSocket, Socket, SocketRecv, SocketSend, ZmqMessage};

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| text.to_string()).collect()
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn bytes_gif_header_is_little_endian() {
    run("gif_header returns", || {
        let header = gif_header(Size { width: 640, height: 480 });
        expect_that("640 and 480 fit in a u16", "Some", header.is_some(), &header);
        let header = header.unwrap();
        let (text, numbers) = header.split_at(header.len().min(6));
        expect("the header starts with GIF89a", "GIF89a", &String::from_utf8_lossy(text));
        expect("640 and 480 follow, each as a little-endian u16", &[128, 2, 224, 1][..], numbers);

        let largest = gif_header(Size { width: 65_535, height: 65_535 });
        expect("65,535 fits in a u16", Some(b"GIF89a\xFF\xFF\xFF\xFF".to_vec()), largest);
        expect(
            "a width of 65,536 does not fit in a u16",
            None,
            gif_header(Size { width: 65_536, height: 1 }),
        );
        expect(
            "a height of 65,536 does not fit in a u16",
            None,
            gif_header(Size { width: 1, height: 65_536 }),
        );
    });
}

#[test]
fn bytes_png_size_is_big_endian() {
    run("png_size returns", || {
        let file = b"\x89PNG\r\n\x1A\n\0\0\0\x0DIHDR\0\0\x02\x80\0\0\x01\xE0\x08\x02";
        let size = Some(Size { width: 640, height: 480 });
        expect("the bytes [0, 0, 2, 128] are the width, and [0, 0, 1, 224] the height", size, png_size(file));
        expect("a file of 24 bytes is long enough", size, png_size(&file[..24]));
        for length in 0..24 {
            expect(format!("a file of {length} bytes is too short"), None, png_size(&file[..length]));
        }
    });
}

#[test]
fn bytes_text_is_decoded_without_its_mark() {
    run("text_of returns", || {
        expect("a file without a mark is all text", Ok("café"), text_of("café".as_bytes()));
        expect("an empty file is empty text", Ok(""), text_of(b""));
        expect("the mark EF BB BF is not part of the text", Ok("hi"), text_of(b"\xEF\xBB\xBFhi"));
        expect("FF FE marks UTF-16", Err(TextError::Utf16), text_of(b"\xFF\xFEh\0"));
        expect("FE FF marks UTF-16", Err(TextError::Utf16), text_of(b"\xFE\xFF\0h"));
        expect("the single byte FF is invalid", Err(TextError::Invalid), text_of(b"\xFF"));
        expect("the bytes after a mark must be UTF-8", Err(TextError::Invalid), text_of(b"\xEF\xBB\xBF\xFF"));
    });
}

#[test]
fn threads_run_at_the_same_time() {
    /// Returns only once three threads have called it.
    fn length(text: &str) -> usize {
        static ALL_STARTED: Barrier = Barrier::new(3);
        ALL_STARTED.wait();
        text.len()
    }

    run("all threads are started before the first one is joined", || {
        let lengths = measure_all(strings(&["three", "a", "to"]), length);
        expect("the results are in the order of the texts", vec![5, 1, 2], lengths);
    });
}

#[test]
fn threads_share_a_list() {
    run("sign_in returns while another thread holds the lock, and its threads then finish", || {
        let guests = Arc::new(Mutex::new(strings(&["Ada"])));
        let guard = guests.lock().unwrap();
        let handles = sign_in(strings(&["Barbara", "Leslie"]), Arc::clone(&guests));
        drop(guard);

        expect("there is one handle for each name", 2, handles.len());
        for handle in handles {
            handle.join().expect("the thread should not panic");
        }
        let mut names = guests.lock().unwrap().clone();
        names.sort();
        expect("each name is added to the shared list", strings(&["Ada", "Barbara", "Leslie"]), names);
    });
}

#[test]
fn threads_send_results_on_a_channel() {
    /// Returns only once five threads have called it.
    fn square(number: u64) -> u64 {
        static ALL_STARTED: Barrier = Barrier::new(5);
        ALL_STARTED.wait();
        number * number
    }

    run("each number gets a thread, and receiving ends after the last result", || {
        let mut squares = collect_results(vec![1, 2, 3, 4, 5], square);
        squares.sort();
        expect("every result is returned", vec![1, 4, 9, 16, 25], squares);
    });
}

#[test]
fn atomics_lose_no_update() {
    run("record returns", || {
        let downloads = Downloads::default();
        let counters = || {
            let Downloads { files, empty_files, total_bytes, largest_bytes } = &downloads;
            [files, empty_files, total_bytes, largest_bytes].map(|counter| counter.load(Ordering::Relaxed))
        };
        for bytes in [7, 0, 2] {
            downloads.record(bytes);
        }
        let rule = "files of 7, 0 and 2 bytes give these files, empty_files, total_bytes and largest_bytes";
        expect(rule, [3, 1, 9, 7], counters());

        thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for index in 0..100_000 {
                        downloads.record(index % 2);
                    }
                });
            }
        });
        expect("no update is lost when 4 threads record files", [400_003, 200_001, 200_009, 7], counters());
    });
}

#[test]
fn atomics_retry_after_a_concurrent_change() {
    run("the loop ends once the swap succeeds or the fee is too large", || {
        let balance = AtomicU64::new(100);
        expect("a fee of 30 leaves 70 of 100", Some(70), charge(&balance, |_| 30));
        expect("the new balance is stored", 70, balance.load(Ordering::Relaxed));
        expect("a fee of 71 cannot be paid from 70", None, charge(&balance, |_| 71));
        expect("a fee that is too large changes nothing", 70, balance.load(Ordering::Relaxed));
        expect("a fee of 70 can be paid from 70", Some(0), charge(&balance, |_| 70));

        // The first call of the closure acts as another thread, between the load and the swap.
        let balance = AtomicU64::new(100);
        let deposit = Cell::new(100);
        let charged = charge(&balance, |old| {
            balance.fetch_add(deposit.take(), Ordering::Relaxed);
            old / 10
        });
        let rule = "if the balance changes from 100 to 200 during the call, a fee of 10% leaves 180";
        expect(rule, Some(180), charged);
        expect("the new balance is stored", 180, balance.load(Ordering::Relaxed));
    });
}

#[test]
fn async_prices_are_added_up() {
    run_paused("total returns after the last lookup", async {
        expect("tea, cake and tea cost 3 + 5 + 3", Ok(11), total(&["tea", "cake", "tea"]).await);
        expect("no items cost 0", Ok(0), total(&[]).await);

        let start = Instant::now();
        expect("an unknown item is an error", Err(UnknownItem), total(&["soup", "cake"]).await);
        expect("no lookup follows the first error", ms(50), start.elapsed());
    });
}

#[test]
fn async_tasks_wait_at_the_same_time() {
    run_paused("total_concurrently returns after the slowest lookup", async {
        let start = Instant::now();
        let sum = total_concurrently(strings(&["tea", "cake", "tea"])).await;
        expect("tea, cake and tea cost 3 + 5 + 3", Ok(11), sum);
        expect("concurrent lookups take as long as the slowest one", ms(250), start.elapsed());

        let sum = total_concurrently(strings(&["tea", "soup"])).await;
        expect("an unknown item is an error", Err(UnknownItem), sum);
    });
}

#[test]
fn async_timeout_differs_from_an_error() {
    run_paused("quote returns within its limit", async {
        expect("tea takes 100 ms, so 200 ms are enough", Quote::Price(3), quote("tea", ms(200)).await);
        expect(
            "an error that arrives in time is not a timeout",
            Quote::Unknown,
            quote("soup", ms(200)).await,
        );

        let start = Instant::now();
        expect("cake takes 250 ms, so 200 ms are too few", Quote::TimedOut, quote("cake", ms(200)).await);
        expect("quote stops waiting at the limit", ms(200), start.elapsed());
    });
}

#[test]
fn async_blocking_work_leaves_the_runtime_free() {
    static CALLERS: Mutex<Vec<ThreadId>> = Mutex::new(Vec::new());

    fn remove_repeats(mut file: Vec<u8>) -> Vec<u8> {
        CALLERS.lock().unwrap().push(thread::current().id());
        file.dedup();
        file
    }

    run_paused("compress_all returns after the last file", async {
        let files = compress_all(vec![vec![1, 1, 2], vec![3, 3]], remove_repeats).await;
        expect("the results are in the order of the files", vec![vec![1, 2], vec![3]], files);

        let is_on_runtime = CALLERS.lock().unwrap().contains(&thread::current().id());
        let caller = if is_on_runtime { "the thread that runs all tasks" } else { "another thread" };
        expect("a function that blocks is called on a thread of its own", "another thread", caller);
    });
}

#[test]
fn select_takes_input_from_either_channel() {
    run_paused("next_input returns as soon as either channel has a value, or both are closed", async {
        let (keyboard, mut keys) = mpsc::channel(1);
        let (mouse, mut scrolls) = mpsc::channel(1);
        mouse.send(3).await.unwrap();
        expect("a scroll is returned", Some(Input::Scroll(3)), next_input(&mut keys, &mut scrolls).await);
        keyboard.send('a').await.unwrap();
        expect("a key is returned", Some(Input::Key('a')), next_input(&mut keys, &mut scrolls).await);

        drop(keyboard);
        tokio::spawn(async move {
            sleep(ms(100)).await;
            mouse.send(-1).await.unwrap();
        });
        let input = next_input(&mut keys, &mut scrolls).await;
        expect("with `keys` closed, a later scroll is still returned", Some(Input::Scroll(-1)), input);
        expect(
            "with both channels closed, there is no input",
            None,
            next_input(&mut keys, &mut scrolls).await,
        );
    });
}

#[test]
fn select_prefers_urgent_jobs() {
    run_paused("next_job returns as soon as it may take a job, or no such job can come", async {
        let (send_urgent, mut urgent) = mpsc::channel(1);
        let (send_routine, mut routine) = mpsc::channel(1);
        send_routine.send(2).await.unwrap();
        // A random choice would pass one round in two.
        for _ in 0..64 {
            send_urgent.send(1).await.unwrap();
            let job = next_job(&mut urgent, &mut routine, false).await;
            expect("the urgent job 1 is always taken before the routine job 2", Some(1), job);
        }

        let waited = timeout(ms(100), next_job(&mut urgent, &mut routine, true)).await;
        expect_that("while busy, a routine job is not taken", "still waiting", waited.is_err(), waited);
        send_urgent.send(3).await.unwrap();
        expect(
            "while busy, an urgent job is taken",
            Some(3),
            next_job(&mut urgent, &mut routine, true).await,
        );

        drop(send_urgent);
        let job = next_job(&mut urgent, &mut routine, true).await;
        expect("while busy and with `urgent` closed, there is no job", None, job);
        drop(send_routine);
        expect(
            "the routine job stayed in its channel",
            Some(2),
            next_job(&mut urgent, &mut routine, false).await,
        );
        expect(
            "with both channels closed, there is no job",
            None,
            next_job(&mut urgent, &mut routine, false).await,
        );
    });
}

#[test]
fn select_keeps_the_lookup_across_iterations() {
    run_paused("a lookup of 250 ms finishes although a dot is due every 60 ms", async {
        let start = Instant::now();
        let mut progress = String::new();
        expect("cake costs 5", Ok(5), price_with_progress("cake", ms(60), &mut progress).await);
        expect("there are dots at 60, 120, 180 and 240 ms", "....", &progress);
        expect("the price is returned as soon as it arrives", ms(250), start.elapsed());

        let result = price_with_progress("soup", ms(60), &mut progress).await;
        expect("an unknown item is an error", Err(UnknownItem), result);
    });
}

#[test]
fn select_returns_the_first_of_many() {
    run_paused("first_price returns after the first price or the last error", async {
        let start = Instant::now();
        let amount = first_price(&["cake", "soup", "tea"]).await;
        expect("of cake, soup and tea, the first price to arrive is that of tea", Some(3), amount);
        expect("all lookups start together, so tea arrives after 100 ms", ms(100), start.elapsed());

        expect("if all lookups fail, there is no price", None, first_price(&["soup", "rice"]).await);
        expect("without items, there is no price", None, first_price(&[]).await);
    });
}

fn frames(message: &ZmqMessage) -> Vec<String> {
    message.iter().map(|frame| frame.escape_ascii().to_string()).collect()
}

#[test]
fn zeromq_message_keeps_its_frames_apart() {
    run("upload returns", || {
        let message = upload("a.txt", &[b"one", b"", b"two"]);
        expect(
            "the name and each chunk are one frame each",
            strings(&["a.txt", "one", "", "two"]),
            frames(&message),
        );
        expect(
            "without chunks, the name is the only frame",
            strings(&["b.txt"]),
            frames(&upload("b.txt", &[])),
        );
    });
}

async fn connected_pair() -> (PushSocket, PullSocket) {
    let mut pull = PullSocket::new();
    let endpoint = pull.bind("tcp://127.0.0.1:0").await.expect("a loopback port should be free");
    let mut push = PushSocket::new();
    push.connect(&endpoint.to_string()).await.expect("the PULL socket should accept the connection");
    (push, pull)
}

#[test]
fn zeromq_messages_are_received_and_sent() {
    run_with_sockets("shout sends one message for each of `count` messages, and then returns", async {
        let (mut source, mut input) = connected_pair().await;
        let (mut output, mut sink) = connected_pair().await;
        let mut two_frames = ZmqMessage::from("two");
        two_frames.push_back("ignored".into());
        source.send(ZmqMessage::from("one")).await.unwrap();
        source.send(two_frames).await.unwrap();

        expect_ok("shout succeeds if its sockets do", "Ok", shout(&mut input, &mut output, 2).await);

        // This message shows where those of `shout` end, so that a missing one is reported at once.
        output.send(ZmqMessage::from("no further message")).await.unwrap();
        for expected in ["ONE", "TWO", "no further message"] {
            let message = sink.recv().await.unwrap();
            expect("each first frame is sent in upper case", strings(&[expected]), frames(&message));
        }
    });
}

/// Returns an album of songs without titles. With `None`, the field `songs` is absent.
fn album_of(lengths: Option<&[u32]>) -> Vec<u8> {
    let mut builder = FlatBufferBuilder::new();
    let mut songs = None;
    if let Some(lengths) = lengths {
        let mut offsets = Vec::new();
        for &seconds in lengths {
            offsets.push(Song::create(&mut builder, &SongArgs { title: None, seconds }));
        }
        songs = Some(builder.create_vector(&offsets));
    }
    let album = Album::create(&mut builder, &AlbumArgs { year: 1969, songs });
    builder.finish(album, None);
    builder.finished_data().to_vec()
}

#[test]
fn flatbuffers_table_is_read() {
    run("playing_time returns", || {
        expect("songs of 200 and 100 seconds last 300", Ok(300), playing_time(&album_of(Some(&[200, 100]))));
        expect("an album without the field `songs` lasts 0 seconds", Ok(0), playing_time(&album_of(None)));
        expect("the sum may exceed a u32", Ok(1 << 32), playing_time(&album_of(Some(&[u32::MAX, 1]))));
        let result = playing_time(b"not an album");
        expect_that("invalid bytes are an error", "Err", result.is_err(), result);
    });
}

#[test]
fn flatbuffers_table_is_built() {
    run("write_album returns", || {
        let bytes = write_album(1969, &["Something", "Because"], 180);
        let album = expect_ok("the buffer's root is a valid Album", "Ok", flatbuffers::root::<Album>(&bytes));
        expect("the album has the given year", 1969, album.year());

        let songs = album.songs().unwrap_or_default();
        let titles: Vec<_> = songs.iter().map(|song| song.title()).collect();
        expect(
            "there is one song for each title, in order",
            vec![Some("Something"), Some("Because")],
            titles,
        );
        let lengths: Vec<_> = songs.iter().map(|song| song.seconds()).collect();
        expect("every song has the given length", vec![180, 180], lengths);
    });
}

const ALICE: NodeId = NodeId(1);
const BOB: NodeId = NodeId(2);

/// Returns each message with its receiver, sorted by receiver.
fn addressed(mut sent: Vec<Sent<Message>>) -> Vec<(NodeId, Message)> {
    sent.sort_by_key(|sent| sent.to);
    sent.into_iter().map(|sent| (sent.to, sent.message)).collect()
}

#[test]
fn process_answers_bids() {
    run("on_bid returns", || {
        let (mut auction, _) = Solo::start(NodeId(0), Auction::default);
        let mut bid = |bidder, amount| addressed(auction.receive(bidder, Message::Bid(amount)));

        expect("node 1 bids 10 first, and leads", vec![(ALICE, Message::Leading)], bid(ALICE, 10));
        expect("node 2 bids 7, which is below 10", vec![(BOB, Message::Outbid(10))], bid(BOB, 7));
        expect("node 2 bids 10, which is not above 10", vec![(BOB, Message::Outbid(10))], bid(BOB, 10));
        let both = vec![(ALICE, Message::Outbid(12)), (BOB, Message::Leading)];
        expect("node 2 bids 12, so it leads and node 1 is outbid", both, bid(BOB, 12));
        let both = vec![(ALICE, Message::Leading), (BOB, Message::Outbid(15))];
        expect("node 1 bids 15, so it leads and node 2 is outbid", both, bid(ALICE, 15));
    });
}

#[test]
fn process_survives_a_crash() {
    run("on_enter returns", || {
        let (mut gate, _) = Solo::start(NodeId(0), Gate::default);
        let sent = gate.receive(ALICE, Message::Enter);
        expect(
            "the first visitor gets number 1",
            vec![(ALICE, Message::Welcome(1))],
            addressed(sent.clone()),
        );
        expect_that("the count is synced before Welcome is sent", "durable: true", sent[0].durable, &sent[0]);
        expect("a visitor opens the gate", true, gate.process().is_open);
        expect(
            "Close is set to fire after OPEN_TIME",
            vec![(&Timer::Close, OPEN_TIME)],
            gate.timers().collect(),
        );

        gate.crash_and_restart(DiskOutcome::LoseUnsynced);
        let sent = addressed(gate.receive(BOB, Message::Enter));
        expect(
            "after a crash, the count continues from the record \"visitors\"",
            vec![(BOB, Message::Welcome(2))],
            sent,
        );
    });
}
