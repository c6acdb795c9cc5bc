//! Tests of points and writes, against the lab's mock database.

mod support;

use influxdb2::models::WriteDataPoint;
use latencies::database::Database;
use latencies::delivery::Delivery;
use latencies::write::{MAX_BATCH, Outcome, point, write};
use std::time::Duration;
use support::scripted::{ACCEPT, ClosedPort, Received, Reply, Server, TIMEOUT};
use support::{database, delivery, expect};
use tokio::time::{Instant, timeout};

/// Returns the line that the crate writes for a delivery, or `None` if `point` rejects it.
fn line(delivery: &Delivery) -> Option<String> {
    let mut bytes = Vec::new();
    point(delivery).ok()?.write_data_point_to(&mut bytes).expect("a vector accepts all bytes");
    Some(String::from_utf8(bytes).expect("a line is UTF-8"))
}

fn deliveries(count: usize) -> Vec<Delivery> {
    (1..=count as i64).map(delivery).collect()
}

async fn write_in_time(database: &Database, deliveries: &[Delivery]) -> Outcome {
    match timeout(TIMEOUT, write(database, deliveries)).await {
        Ok(outcome) => outcome,
        Err(_) => panic!("rule broken: every request has a timeout\n  got: no outcome within {TIMEOUT:?}"),
    }
}

/// Checks that `requests` have exactly the points of `deliveries`, in order, and that there are as
/// few as possible, which `rule` requires. Returns the number of points in each request, which a solution may choose.
#[track_caller]
fn expect_batches(rule: &str, deliveries: &[Delivery], requests: &[Received]) -> Vec<usize> {
    let sizes: Vec<usize> = requests.iter().map(|request| request.body.lines().count()).collect();
    assert!(
        sizes.iter().all(|size| *size <= MAX_BATCH),
        "rule broken: a request has at most MAX_BATCH points\n  expected: at most {MAX_BATCH} points in each\n  got: requests with {sizes:?} points"
    );
    expect("each point is sent once (the number of points)", deliveries.len(), sizes.iter().sum::<usize>());
    expect(&format!("{rule} (the number of requests)"), deliveries.len().div_ceil(MAX_BATCH), sizes.len());

    let sent = requests.iter().flat_map(|request| request.body.split_inclusive('\n'));
    for (delivery, sent) in deliveries.iter().zip(sent) {
        expect("points are sent in the order of the deliveries", line(delivery).as_deref(), Some(sent));
    }
    sizes
}

/// Checks the outcome of a write in which no delivery was refused.
#[track_caller]
fn expect_failures(rule: &str, acknowledged: usize, failed: usize, got: Outcome) {
    let error = Some(got.error.clone().unwrap_or_else(|| "the reason for the failure".to_string()));
    expect(rule, Outcome { acknowledged, failed, refused: 0, error }, got);
}

#[test]
fn practical_point_has_tags_integer_fields_and_the_send_time() {
    expect(
        "a point has two tags, two integer fields and the send time",
        Some("library,publisher=pub1,topic=humidity latency_ns=84007i,seq=7i 1556813560007000000\n"),
        line(&delivery(7)).as_deref(),
    );

    let special = Delivery {
        topic: "a b,c=ü".to_string(),
        publisher: "Pub 2".to_string(),
        seq: i64::MAX,
        latency_ns: -5,
        sent_ns: 1_556_813_560_123_456_789,
    };
    expect(
        "special characters are escaped once, and each number is kept exactly",
        Some(
            "library,publisher=Pub\\ 2,topic=a\\ b\\,c\\=ü latency_ns=-5i,seq=9223372036854775807i 1556813560123456789\n",
        ),
        line(&special).as_deref(),
    );
}

#[test]
fn practical_point_rejects_tags_that_the_crate_would_corrupt() {
    for tag in ["", "C:\\", "a\\,b", "two\nlines", "end\n"] {
        let bad_topic = Delivery { topic: tag.to_string(), ..delivery(1) };
        expect(&format!("the topic {tag:?} is rejected"), None, line(&bad_topic));
        let bad_publisher = Delivery { publisher: tag.to_string(), ..delivery(1) };
        expect(&format!("the publisher {tag:?} is rejected"), None, line(&bad_publisher));
    }

    for tag in [" ", "a/b", "\"quoted\"", "süd"] {
        let valid = Delivery { topic: tag.to_string(), publisher: tag.to_string(), ..delivery(1) };
        let error = point(&valid).err().map(|error| error.to_string());
        expect(&format!("the tag value {tag:?} causes no error"), None, error);
    }
}

#[tokio::test]
async fn practical_write_sends_full_batches_in_order() {
    let server = Server::start([]);
    let mut database = database(&server.url());
    database.bucket = "other".to_string();
    let deliveries = deliveries(2 * MAX_BATCH + 1);

    let outcome = write_in_time(&database, &deliveries).await;
    let acknowledged = deliveries.len();
    expect("every point is acknowledged", Outcome { acknowledged, ..Outcome::default() }, outcome);

    let requests = server.all_requests();
    expect_batches("as few requests as possible are sent", &deliveries, &requests);
    for request in &requests {
        expect(
            "a request names the database's bucket, and nanoseconds",
            "POST /api/v2/write?bucket=other&org=course&precision=ns HTTP/1.1",
            &request.line,
        );
        expect("a request has the token", Some("Token course-token"), request.header("Authorization"));
    }

    let unsorted = [delivery(3), delivery(1), delivery(1), delivery(2)];
    write_in_time(&database, &unsorted).await;
    expect_batches("a few deliveries need only one request", &unsorted, &server.all_requests());
}

#[tokio::test]
async fn practical_write_sends_as_few_requests_as_possible() {
    let server = Server::start([]);
    let valid = deliveries(MAX_BATCH);
    let invalid = Delivery { topic: String::new(), ..delivery(1) };
    let mut mixed = valid.clone();
    mixed.insert(1, invalid.clone());
    mixed.push(invalid);

    let outcome = write_in_time(&database(&server.url()), &mixed).await;

    expect_batches("refused deliveries take no room in a batch", &valid, &server.all_requests());
    let expected = Outcome { acknowledged: MAX_BATCH, refused: 2, ..Outcome::default() };
    expect("each delivery is counted once", expected, outcome);
}

#[tokio::test]
async fn practical_write_leaves_out_refused_deliveries() {
    let server = Server::start([]);
    let database = database(&server.url());
    let invalid = Delivery { topic: String::new(), ..delivery(2) };

    let outcome = write_in_time(&database, &[delivery(1), invalid.clone(), delivery(3)]).await;
    let expected = Outcome { acknowledged: 2, refused: 1, ..Outcome::default() };
    expect("a refused delivery is counted, and the others are written", expected, outcome);
    expect_batches(
        "one request has the two valid points",
        &[delivery(1), delivery(3)],
        &server.all_requests(),
    );

    let outcome = write_in_time(&database, &[invalid]).await;
    expect("a refused delivery is counted", Outcome { refused: 1, ..Outcome::default() }, outcome);
    expect("nothing is counted without deliveries", Outcome::default(), write_in_time(&database, &[]).await);
    expect("no request is sent without points", 0, server.all_requests().len());
}

#[tokio::test]
async fn practical_write_counts_a_failed_batch_and_continues() {
    let unauthorized = Reply::Respond(401, "", r#"{"code":"unauthorized","message":"unauthorized access"}"#);
    let run = deliveries(MAX_BATCH + 3);
    for failure in [unauthorized, Reply::Respond(503, "Retry-After: 1\r\n", ""), Reply::Disconnect] {
        let server = Server::start([failure.clone(), ACCEPT]);
        let outcome = write_in_time(&database(&server.url()), &run).await;

        let rule = format!("after a failure, the next batch is sent instead of the failed one ({failure:?})");
        let sizes = expect_batches(&rule, &run, &server.all_requests());
        let rule = format!("only the points of a failed request count as failed ({failure:?})");
        expect_failures(&rule, sizes[1], sizes[0], outcome);
    }

    let port = ClosedPort::reserve();
    let outcome = write_in_time(&database(&port.url()), &deliveries(3)).await;
    expect_failures("a refused connection fails the batch", 0, 3, outcome);
}

#[tokio::test]
async fn practical_write_reports_the_last_failure() {
    let server =
        Server::start([Reply::Respond(401, "", "bad token"), ACCEPT, Reply::Respond(507, "", "disk full")]);

    let run = deliveries(2 * MAX_BATCH + 3);

    let outcome = write_in_time(&database(&server.url()), &run).await;

    let sizes = expect_batches("each batch is sent once", &run, &server.all_requests());
    let error = outcome.error.clone().unwrap_or_default();
    expect_failures("the points of all failed requests are counted", sizes[1], sizes[0] + sizes[2], outcome);
    assert!(
        error.contains("507") || error.contains("disk full"),
        "rule broken: `error` says why the last failed request failed\n  expected: its status 507, or its message \
         `disk full`\n  got: {error:?}"
    );
}

/// tokio's clock is paused, and jumps to the next timer whenever the test waits. So these timeouts take no real time.
#[tokio::test(start_paused = true)]
async fn practical_write_gives_each_request_the_whole_timeout() {
    let two_batches = deliveries(MAX_BATCH + 1);
    for seconds in [3, 700] {
        let server = Server::start([Reply::Silent, Reply::Silent]);
        let mut database = database(&server.url());
        database.timeout = Duration::from_secs(seconds);
        let start = Instant::now();

        let outcome = timeout(10 * database.timeout, write(&database, &two_batches)).await;

        let rule =
            format!("two requests without a response end after {seconds} s each (the total in seconds)");
        expect(&rule, 2 * seconds, start.elapsed().as_secs());
        let outcome = outcome.expect("the write has ended in time");
        expect_failures("each request that times out fails its batch", 0, two_batches.len(), outcome);
    }
}

#[tokio::test]
async fn practical_write_times_out_on_a_silent_server() {
    let server = Server::start([Reply::Silent]);
    let mut database = database(&server.url());
    database.timeout = Duration::from_millis(100);

    let three = deliveries(3);
    // The mock closes a silent connection after `TIMEOUT`, which must not be what ends the request.
    let Ok(outcome) = timeout(TIMEOUT / 2, write(&database, &three)).await else {
        panic!(
            "rule broken: a request ends after `database.timeout`\n  got: no outcome within {:?}",
            TIMEOUT / 2
        )
    };
    expect_failures("a request that times out fails its batch", 0, 3, outcome);
}
