//! What the practical's tests share.

#![allow(dead_code, reason = "each test file uses a different subset")]

#[path = "../../../tests/scripted/mod.rs"]
pub mod scripted;

use anyhow::{Result, ensure};
use latencies::database::{Database, Product};
use latencies::delivery::Delivery;
use std::fmt::Debug;
use std::time::{Duration, Instant, SystemTime};

/// How long a test waits for a real database.
const SERVER_TIMEOUT: Duration = Duration::from_secs(120);

/// A time in 2019, which is a multiple of 10 s.
pub const START_NS: i64 = 1_556_813_560_000_000_000;

/// Returns a client with the organization, bucket and token of `compose.yaml`.
pub fn database(url: &str) -> Database {
    let mut database = Database::new(url, "course", "metrics", "course-token").expect("a valid address");
    database.timeout = scripted::TIMEOUT;
    database
}

/// Returns a valid delivery, which was sent `seq` milliseconds after [`START_NS`].
pub fn delivery(seq: i64) -> Delivery {
    Delivery {
        topic: "humidity".to_string(),
        publisher: "pub1".to_string(),
        seq,
        latency_ns: 84_000 + seq,
        sent_ns: START_NS + seq * 1_000_000,
    }
}

/// Returns a recent time that is a multiple of 10 s. A real database may discard old points.
pub fn recent_ns() -> i64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("the clock is after 1970");
    (now.as_secs() / 10 * 10 - 600) as i64 * 1_000_000_000
}

/// Fails the test, and names the rule, unless the two values are equal.
#[track_caller]
pub fn expect<T: Debug + PartialEq>(rule: &str, expected: T, got: T) {
    assert!(expected == got, "rule broken: {rule}\n  expected: {expected:?}\n  got: {got:?}");
}

/// Waits until a database that is starting accepts writes.
pub async fn wait_until_ready(database: &Database) {
    let deadline = Instant::now() + SERVER_TIMEOUT;
    while let Err(error) = check_ready(database).await {
        assert!(Instant::now() < deadline, "the database did not start within {SERVER_TIMEOUT:?}: {error:#}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn check_ready(database: &Database) -> Result<()> {
    // A starting InfluxDB can answer `/health` while it still refuses writes.
    if database.product().await? == Product::InfluxDb {
        ensure!(database.client.ready().await?, "`/ready` reports that InfluxDB is still starting");
    }
    Ok(())
}
