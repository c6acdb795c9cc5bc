//! Part C: a pipeline of a source, workers and a sink.

mod background;
mod ipc;
mod stepped_clock;

use background::{TIMEOUT, expect_success, with_timeout};
use simnet::rule::{expect, expect_that};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use stepped_clock::use_stepped_clock;
use zeromq::{PullSocket, PushSocket, Socket, SocketRecv, SocketSend, ZmqMessage};
use zmq::endpoint::{bind, connect};
use zmq::monitor::ledger::{Connection, Event};
use zmq::monitor::watch::watch;
use zmq::pipeline::barrier::Barrier;
use zmq::pipeline::batch::{Batch, Report, Step};
use zmq::pipeline::deal::{deal, loads};
use zmq::pipeline::message::Message;
use zmq::pipeline::sink::{SinkError, collect};
use zmq::pipeline::source::{SourceError, send_batch, wait_for_workers};
use zmq::pipeline::task::{Cost, SpeedUp, Task, tasks};
use zmq::pipeline::worker::{Worked, work};

/// The best speedup is the smaller of the number of workers and the total cost divided by the longest task.
#[test]
fn part_c_best_speedup_is_bounded_by_workers_and_longest_task() {
    for (total_ms, longest_ms, workers, hundredths) in [
        (5000, 100, 4, 400),
        (5000, 100, 80, 5000),
        (150, 100, 4, 150),
        (100, 100, 4, 100),
        (0, 0, 3, 300),
        (50, 0, 3, 300),
        (115, 100, 4, 115),
        (5000, 100, 1, 100),
        (500, 300, 4, 166),
        (1 << 62, 1, 4, 400),
        (u64::MAX, u32::MAX, 4, 400),
        (u64::MAX, 1, u32::MAX, 429_496_729_500),
    ] {
        let rule = format!(
            "the best speedup for {total_ms} ms of work, a longest task of {longest_ms} ms and {workers} workers"
        );
        expect(rule, SpeedUp { hundredths }, Cost { total_ms, longest_ms }.best(workers));
    }
}

/// For 200 seeds and 1 to 10 workers, the busiest worker must not have much more work than the others.
#[test]
fn part_c_task_order_balances_the_load_across_workers() {
    for seed in 0..200 {
        for workers in 1..=10 {
            let batch = tasks(seed, 100, 100);
            let cost = Cost::of(&batch);
            let dealt = deal(batch.clone(), workers);
            let ids: BTreeSet<u32> = dealt.iter().map(|task| task.id).collect();
            expect("`deal` returns as many tasks as it was given", 100, dealt.len());
            expect("`deal` returns tasks with distinct IDs", 100, ids.len());
            expect(
                "`deal` returns only tasks of the batch",
                None,
                dealt.iter().find(|task| !batch.contains(task)),
            );
            let first_round = &dealt[..workers as usize];
            let holds = first_round.iter().any(|task| task.ms == cost.longest_ms);
            expect_that(
                "the longest task is in the first round",
                "a task of the longest duration",
                holds,
                first_round,
            );
            let busiest_ms = loads(&dealt, workers).into_iter().max().unwrap_or(0);
            let got = cost.speed_up(busiest_ms * 1000);
            // Allow 6% here, which leaves the rest of the 15% tolerance for real sockets and timers.
            let holds = got.hundredths * 100 >= cost.best(workers).hundredths * 94;
            let rule = format!(
                "seed {seed}: round-robin over the returned order balances the load of {workers} workers"
            );
            expect_that(
                rule,
                &format!("a speedup of at least 94% of {}", cost.best(workers)),
                holds,
                got.to_string(),
            );
        }
    }
    let same = [3, 1, 2].map(|id| Task { id, ms: 5 }).to_vec();
    let order: Vec<u32> = deal(same, 3).iter().map(|task| task.id).collect();
    expect("tasks of equal duration are ordered by ID", vec![1, 2, 3], order);

    for count in 0..=7 {
        check_a_small_batch(count);
    }
}

/// Deals `count` tasks of 0 or 1 ms, given in descending order of ID, to 3 workers.
fn check_a_small_batch(count: u32) {
    let batch: Vec<Task> = (0..count).rev().map(|id| Task { id, ms: id % 2 }).collect();

    let mut dealt = deal(batch.clone(), 3);

    let first_round = &dealt[..dealt.len().min(3)];
    let longest_ms = first_round.iter().map(|task| task.ms).max();
    expect(
        "the longest task is in the first round (its ms)",
        batch.iter().map(|task| task.ms).max(),
        longest_ms,
    );
    for ms in [0, 1] {
        let holds = first_round.iter().filter(|task| task.ms == ms).is_sorted_by_key(|task| task.id);
        let rule = "in the first round, tasks of equal duration are ordered by ID";
        expect_that(rule, "ascending IDs for each duration", holds, first_round);
    }
    dealt.sort_by_key(|task| std::cmp::Reverse(task.id));
    expect("`deal` returns the same tasks (sorted by descending ID here)", batch, dealt);
}

/// The pipeline's messages survive formatting and parsing.
#[test]
fn part_c_pipeline_messages_survive_formatting_and_parsing() {
    let done = Message::Done { batch: 7, id: 3, worker: "w1".to_string() };
    let begin = Message::Begin { batch: 7, tasks: 100, workers: 4, total_ms: 5000, longest_ms: 99 };
    for message in [done, begin, Message::Task { batch: 7, id: 0, ms: 1 }, Message::End { batch: u64::MAX }] {
        expect(
            "parsing a formatted message returns the same message",
            Ok(message.clone()),
            message.to_string().parse(),
        );
    }
    for wrong in ["", "task", "task 1 2", "task 1 2 3 4", "task 1 2 -3", "done 1 2 ", "stop 1", "end  1"] {
        let got = wrong.parse::<Message>();
        expect_that(format!("`{wrong}` is not a valid message"), "an error", got.is_err(), got);
    }
}

/// The barrier counts the workers that are connected at the same time, each once.
#[test]
fn part_c_barrier_does_not_count_disconnected_workers() {
    let accepted = |number| Event::Accepted(Connection(number), "there".to_string());
    let gone = |number| Event::Disconnected(Connection(number), "there".to_string());
    let mut barrier = Barrier::new(2);
    let rule = "the barrier is open exactly while at least 2 workers are connected";
    for (event, open) in [
        (Event::Listening("here".to_string()), false),
        (accepted(1), false),
        (Event::Refused("not a ZeroMQ peer".to_string()), false),
        (gone(1), false),
        (accepted(2), false),
        (accepted(2), false),
        (accepted(3), true),
        (Event::Refused("not a ZeroMQ peer".to_string()), true),
        (Event::Closed, true),
        (accepted(4), true),
        (gone(4), true),
        (gone(4), true),
        (gone(3), false),
        (Event::Connected(Connection(5), "there".to_string()), false),
        (accepted(6), true),
        (gone(2), false),
    ] {
        let state = |open| if open { "open" } else { "closed" };
        expect(format!("{rule} (after `{event}`)"), state(open), state(barrier.pass(&event)));
    }
}

fn begin(batch: u64, tasks: u32) -> Message {
    Message::Begin { batch, tasks, workers: 2, total_ms: 100, longest_ms: 20 }
}

fn done(batch: u64, id: u32, worker: &str) -> Message {
    Message::Done { batch, id, worker: worker.to_string() }
}

/// Duplicates, unknown tasks and results of other batches are ignored, and the report is correct.
#[test]
fn part_c_sink_ignores_duplicate_and_unknown_results() {
    let mut batch = Batch::default();
    for (now, message, step) in [
        (1000, begin(7, 3), Step::Begun),
        (2000, done(7, 0, "a"), Step::Result),
        (3000, done(7, 0, "b"), Step::PassedOver),
        (4000, done(7, 3, "b"), Step::PassedOver),
        (5000, done(6, 1, "b"), Step::PassedOver),
        (6000, begin(7, 1), Step::PassedOver),
        (7000, Message::End { batch: 7 }, Step::PassedOver),
        (8000, done(7, 2, "b"), Step::Result),
        (51_000, done(7, 1, "b"), Step::Complete),
        (52_000, done(7, 1, "b"), Step::PassedOver),
        (53_000, done(7, 3, "b"), Step::PassedOver),
    ] {
        let rule = format!("only the first result for each task of this batch counts (message `{message}`)");
        expect(rule, step, batch.take(&message, now));
    }
    let expected = Report {
        elapsed_us: 50_000,
        cost: Cost { total_ms: 100, longest_ms: 20 },
        speed_up: SpeedUp { hundredths: 200 },
        best: SpeedUp { hundredths: 200 },
        by_worker: BTreeMap::from([("a".to_string(), 1), ("b".to_string(), 2)]),
    };
    expect(
        "the report covers the time from the first message to the last result",
        Some(expected),
        batch.report(),
    );

    let rule = "a batch without tasks is complete as soon as it is announced";
    expect(rule, Step::Complete, Batch::default().take(&begin(7, 0), 0));
}

/// Any peer can announce any number, which must cause neither a large allocation nor a panic.
#[test]
fn part_c_huge_announced_batch_causes_no_allocation_or_panic() {
    let mut batch = Batch::default();
    let rule = "a task count or ID above the limit is ignored";
    expect(rule, Step::PassedOver, batch.take(&begin(1, u32::MAX), 0));
    expect(rule, Step::PassedOver, batch.take(&done(1, u32::MAX, "x"), 0));
    let costly = Message::Begin { batch: 1, tasks: 1, workers: u32::MAX, total_ms: u64::MAX, longest_ms: 1 };
    expect("a batch with the maximum cost is accepted", Step::Begun, batch.take(&costly, 0));
    expect("the only result completes the batch", Step::Complete, batch.take(&done(1, 0, "x"), 1));
    let report = batch.report();
    let holds = report.as_ref().is_some_and(|report| report.cost.total_ms == u64::MAX);
    expect_that("a batch with the maximum cost is reported without overflow", "a report", holds, &report);

    let mut batch = Batch::default();
    let rule = "before `begin`, any result is accepted, and the batch is not complete";
    expect(rule, Step::Result, batch.take(&done(1, 9, "x"), 0));
    let rule = "an early result is dropped if its ID turns out to be too high";
    expect(rule, Step::Begun, batch.take(&begin(1, 1), 0));
    expect(rule, Step::Complete, batch.take(&done(1, 0, "x"), 0));
}

/// A result that overtakes `begin` counts, and starts the clock.
///
/// The source and the workers use different connections, so their messages can arrive in any order.
#[test]
fn part_c_sink_counts_a_result_that_arrives_before_begin() {
    let mut batch = Batch::default();
    for (now, message, step) in [
        (1000, done(7, 1, "a"), Step::Result),
        (2000, done(7, 0, "a"), Step::Result),
        (2500, done(7, 1, "b"), Step::PassedOver),
        (3000, begin(7, 2), Step::Complete),
    ] {
        let got = batch.take(&message, now);
        let rule =
            "a result that overtakes `begin` counts once, but the batch is not complete before `begin`";
        expect(format!("{rule} (message `{message}`)"), step, got);
    }
    let elapsed = batch.report().map(|report| report.elapsed_us);
    expect("the elapsed time (µs) runs from the first message to the last result", Some(1000), elapsed);
    let mut batch = Batch::default();
    batch.take(&done(7, 0, "a"), 0);
    expect("a batch is not complete before `begin` has arrived", None, batch.report());
}

/// The bound sockets of a source and a sink, with their endpoints.
struct Ends {
    to_workers: PushSocket,
    to_sink: PushSocket,
    results: PullSocket,
    at: (String, String),
}

async fn ends(tasks: &str, results: &str) -> Ends {
    let mut to_workers = PushSocket::new();
    let mut to_sink = PushSocket::new();
    let mut sink = PullSocket::new();
    let at = (
        bind(&mut to_workers, tasks).await.expect("a free address"),
        bind(&mut sink, results).await.expect("a free address"),
    );
    connect(&mut to_sink, &at.1, TIMEOUT).await.expect("a sink");
    Ends { to_workers, to_sink, results: sink, at }
}

async fn worker(at: &(String, String)) -> (PullSocket, PushSocket) {
    let mut tasks = PullSocket::new();
    let mut results = PushSocket::new();
    connect(&mut results, &at.1, TIMEOUT).await.expect("a sink");
    connect(&mut tasks, &at.0, TIMEOUT).await.expect("a source");
    (tasks, results)
}

/// Runs a batch with `workers` in-process workers. Returns the report and each worker's share.
async fn run(at: (&str, &str), workers: u32, batch: Vec<Task>) -> (Report, Vec<Worked>) {
    let mut to_workers = PushSocket::new();
    let mut to_sink = PushSocket::new();
    let mut sink = PullSocket::new();
    let mut events = watch(&mut to_workers);
    let at = (
        bind(&mut to_workers, at.0).await.expect("a free address"),
        bind(&mut sink, at.1).await.expect("a free address"),
    );
    connect(&mut to_sink, &at.1, TIMEOUT).await.expect("a sink");
    let mut working = Vec::new();
    for number in 0..workers {
        let (mut tasks, mut results) = worker(&at).await;
        working.push(tokio::spawn(async move {
            let name = format!("w{number}");
            let on_ignored = |why| panic!("a worker should receive only tasks: {why}");
            let worked = work(&mut tasks, &mut results, &name, on_ignored).await.expect("a sink");
            // Return the socket, so that it stays open until the sink has all results.
            (worked, results)
        }));
    }
    let rule = "the barrier opens when enough workers connect";
    let awaited = format!("its barrier to count {workers} connected workers");
    expect_success(rule, "the source", &awaited, wait_for_workers(&mut events, workers as usize, TIMEOUT))
        .await;
    let sending = send_batch(&mut to_workers, &mut to_sink, 7, batch, workers);
    expect_success("the source sends its batch", "the test", "`send_batch` to return", sending).await;
    let on_ignored = |why| panic!("the sink should receive only messages of the batch: {why}");
    let rule = "the sink receives `begin` and a result for every task";
    let awaited = "the source's `begin` and the workers' results to complete its batch";
    let report =
        expect_success(rule, "the sink", awaited, collect(&mut sink, TIMEOUT, |_| (), on_ignored)).await;
    let mut worked = Vec::new();
    for working in working {
        let rule = "each worker receives an `end` message";
        let (by_one, _results) =
            expect_success(rule, "a worker", "the source's `end` message", working).await;
        worked.push(by_one);
    }
    (report, worked)
}

/// The speedup of 4 workers over TCP, and of 8 over Unix sockets, is within 15% of the best possible.
#[tokio::test]
async fn part_c_speedup_is_near_the_best_over_tcp_and_ipc() {
    use_stepped_clock();
    let dir = ipc::directory();
    let path = |name: &str| format!("ipc://{}", dir.path().join(name).display());
    let up = path("tasks");
    let down = path("results");
    for (at, workers) in [(("tcp://127.0.0.1:0", "tcp://127.0.0.1:0"), 4), ((&*up, &*down), 8)] {
        let batch = tasks(7, 100, 100);
        let expected = loads(&deal(batch.clone(), workers), workers);
        let (report, worked) = run(at, workers, batch).await;
        let best = report.best;
        let rule = format!("with {workers} workers, the speedup is within 15% of the best possible");
        let expected_text = format!("at least 85% of {best}");
        expect_that(rule, &expected_text, report.speed_up.is_near(best), &report);
        let mut loads: Vec<u64> = worked.iter().map(|by_one| by_one.ms).collect();
        let mut expected = expected;
        loads.sort_unstable();
        expected.sort_unstable();
        expect("tasks are sent in the order of `deal` (values are ms of work per worker)", expected, loads);
        let results: u32 = report.by_worker.values().sum();
        expect("the report counts every result", 100, results);
        expect("the report lists every worker", workers as usize, report.by_worker.len());
    }
}

/// With one long task among short ones, more workers cannot shorten the batch.
#[tokio::test]
async fn part_c_speedup_is_limited_by_the_longest_task() {
    use_stepped_clock();
    let batch: Vec<Task> = (0..9).map(|id| Task { id, ms: if id == 4 { 300 } else { 10 } }).collect();
    let at = "tcp://127.0.0.1:0";
    let (report, _) = run((at, at), 4, batch).await;
    let best = report.best;
    expect("the longest task limits the speedup", SpeedUp { hundredths: 126 }, report.best);
    let rule = "the longest task starts first, so that the batch takes no longer than it does";
    let expected = format!("at least 85% of {best}");
    expect_that(rule, &expected, report.speed_up.is_near(best), report);
    check_that_the_sink_gets_begin_first().await;
    for count in [0, 2, 5] {
        check_the_messages_of_a_batch(tasks(7, count, 100)).await;
    }
}

/// Sends a batch for 3 workers. A single PULL replaces all of them, so that the test sees every message in order.
async fn check_the_messages_of_a_batch(batch: Vec<Task>) {
    const NUMBER: u64 = 42;
    const WORKERS: u32 = 3;
    let Ends { mut to_workers, mut to_sink, mut results, at } =
        ends("tcp://127.0.0.1:0", "tcp://127.0.0.1:0").await;
    let mut events = watch(&mut to_workers);
    let mut pull = PullSocket::new();
    connect(&mut pull, &at.0, TIMEOUT).await.unwrap();
    wait_until_accepted(&mut events, 1).await;

    let rule = format!(
        "the workers get each of {} tasks in the order of `deal`, and then one `end` each",
        batch.len()
    );
    let sending = send_batch(&mut to_workers, &mut to_sink, NUMBER, batch.clone(), WORKERS);
    expect_success(&rule, "the test", "`send_batch` to return", sending).await;
    to_workers.send(ZmqMessage::from("nothing more")).await.unwrap();
    to_sink.send(ZmqMessage::from("nothing more")).await.unwrap();

    let mut expected = Vec::new();
    for Task { id, ms } in deal(batch.clone(), WORKERS) {
        expected.push(Message::Task { batch: NUMBER, id, ms }.to_string());
    }
    for _ in 0..WORKERS {
        expected.push(Message::End { batch: NUMBER }.to_string());
    }
    expected.push("nothing more".to_string());
    for text in expected {
        let got = expect_success(&rule, "the test's worker", "the source's next message", pull.recv()).await;
        expect(&rule, text, String::try_from(got).unwrap());
    }

    let rule = "the sink gets `begin` for every batch, even an empty one";
    let Cost { total_ms, longest_ms } = Cost::of(&batch);
    let begin =
        Message::Begin { batch: NUMBER, tasks: batch.len() as u32, workers: WORKERS, total_ms, longest_ms };
    let got = expect_success(rule, "the test's sink", "the source's `begin`", results.recv()).await;
    expect(rule, begin.to_string(), String::try_from(got).unwrap());

    let rule = "`send_batch` fails if it cannot send to the sink";
    let mut to_no_sink = PushSocket::new();
    let sending = send_batch(&mut to_workers, &mut to_no_sink, NUMBER, batch, WORKERS);
    let sent = with_timeout(rule, "the test", "`send_batch` to return", sending).await;
    expect_that(rule, "an error", sent.is_err(), sent);
}

/// No worker is connected, so sending the first task fails. The sink must already have its `begin`.
async fn check_that_the_sink_gets_begin_first() {
    let Ends { mut to_workers, mut to_sink, mut results, .. } =
        ends("tcp://127.0.0.1:0", "tcp://127.0.0.1:0").await;
    let batch = vec![Task { id: 0, ms: 10 }, Task { id: 1, ms: 30 }];
    let rule = "`send_batch` fails if a socket fails to send";
    let sending = send_batch(&mut to_workers, &mut to_sink, 7, batch, 3);
    let sent = with_timeout(rule, "the test", "`send_batch` to return", sending).await;
    expect_that(rule, "an error", sent.is_err(), sent);

    let rule = "the sink gets `begin`, with the batch's size and cost, before any task is sent";
    let got = expect_success(rule, "the test's sink", "the source's `begin`", results.recv()).await;
    let begin = Message::Begin { batch: 7, tasks: 2, workers: 3, total_ms: 40, longest_ms: 30 };
    expect(rule, begin.to_string(), String::try_from(got).unwrap());
}

/// The source times out with one of two workers, and starts with both.
#[tokio::test]
async fn part_c_source_waits_for_all_workers_before_sending_tasks() {
    let mut to_workers = PushSocket::new();
    let mut events = watch(&mut to_workers);
    let at = bind(&mut to_workers, "tcp://127.0.0.1:0").await.unwrap();
    let mut first = PullSocket::new();
    connect(&mut first, &at, TIMEOUT).await.unwrap();
    let awaited = "`wait_for_workers` to return an error after its timeout of 50ms";
    let waiting = wait_for_workers(&mut events, 2, Duration::from_millis(50));
    let waited = with_timeout("every wait has a timeout", "the test", awaited, waiting).await;
    let holds = matches!(waited, Err(SourceError::TooFew(0 | 1, 2, _)));
    expect_that("the source times out if too few workers connect", "TooFew(1, 2, 50ms)", holds, waited);
    let mut events = watch(&mut to_workers);
    let mut others = [PullSocket::new(), PullSocket::new()];
    for other in &mut others {
        connect(other, &at, TIMEOUT).await.unwrap();
    }
    let rule = "the barrier opens when enough workers connect";
    let awaited = "its barrier to count 2 connected workers";
    expect_success(rule, "the source", awaited, wait_for_workers(&mut events, 2, TIMEOUT)).await;
}

/// The sink times out, and reports whether nothing arrived or which results are missing.
///
/// The sink receives nothing at first, and then too few results and a malformed one.
#[tokio::test]
async fn part_c_sink_times_out_and_reports_the_missing_results() {
    use_stepped_clock();
    let Ends { mut to_sink, mut results, at, .. } = ends("tcp://127.0.0.1:0", "tcp://127.0.0.1:0").await;
    let timeout = Duration::from_millis(50);
    let got = collect(&mut results, timeout, |_| (), |_| ()).await;
    let holds = matches!(got, Err(SinkError::Nothing(_)));
    expect_that("the sink times out if nothing arrives", "Nothing", holds, got);
    let mut worker = PushSocket::new();
    connect(&mut worker, &at.1, TIMEOUT).await.unwrap();
    to_sink.send(ZmqMessage::from(begin(7, 4).to_string())).await.unwrap();
    for text in ["done 7 1 a", "done 7 one a", "done 7 3 a"] {
        worker.send(ZmqMessage::from(text)).await.unwrap();
    }
    let mut on_ignored = Vec::new();
    let got = collect(&mut results, Duration::from_millis(500), |_| (), |why| on_ignored.push(why)).await;
    let holds = matches!(&got, Err(SinkError::Missing { done: 2, missing, .. }) if missing == "0 2");
    expect_that(
        "the sink lists the missing tasks",
        "Missing, with 2 results done and the tasks 0 and 2 missing",
        holds,
        got,
    );
    expect_that(
        "a malformed result is reported and ignored",
        "one ignored message",
        on_ignored.len() == 1,
        on_ignored,
    );
}

/// Shows how `zeromq` behaves: a PUSH sends round-robin in connection order, regardless of the messages'
/// content.
#[tokio::test]
async fn part_c_push_socket_sends_strictly_round_robin() {
    let Ends { mut to_workers, at, .. } = ends("tcp://127.0.0.1:0", "tcp://127.0.0.1:0").await;
    let mut events = watch(&mut to_workers);
    let mut pulls = Vec::new();
    for number in 1..=3 {
        let mut pull = PullSocket::new();
        connect(&mut pull, &at.0, TIMEOUT).await.unwrap();
        wait_until_accepted(&mut events, number).await;
        pulls.push(pull);
    }
    for number in 0..9 {
        to_workers.send(ZmqMessage::from(number.to_string())).await.unwrap();
    }
    for (index, pull) in pulls.iter_mut().enumerate() {
        for round in 0..3 {
            let rule = "a PUSH sends round-robin in connection order";
            let got = expect_success(rule, "a PULL", "its next message from the PUSH", pull.recv()).await;
            let expected = (round * 3 + index).to_string();
            expect(rule, expected, String::try_from(got).unwrap());
        }
    }
}

async fn wait_until_accepted(
    events: &mut (impl futures_util::Stream<Item = (Event, usize)> + Unpin),
    connected: usize,
) {
    use futures_util::StreamExt;
    let waiting = async { while events.next().await.expect("a monitor").1 < connected {} };
    let awaited = format!("the monitor to count connection {connected}");
    with_timeout("the monitor reports every connection event", "the test", &awaited, waiting).await;
}
