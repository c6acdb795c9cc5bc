//! Tests of writes against a VictoriaMetrics process, which the test starts and kills.

mod support;

use latencies::delivery::{Delivery, LIBRARY};
use latencies::losses::{Losses, losses};
use latencies::write::write;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use support::{START_NS, database, delivery, expect, recent_ns, wait_until_ready};

/// A running server, which is killed on drop.
struct Victoria(Child);

impl Victoria {
    fn start(data: &Path, port: u16) -> Self {
        let child = Command::new("victoria-metrics")
            .arg(format!("-storageDataPath={}", data.display()))
            .arg(format!("-httpListenAddr=127.0.0.1:{port}"))
            .arg("-loggerLevel=ERROR")
            .stdin(Stdio::null())
            .spawn();
        Victoria(child.unwrap_or_else(|error| {
            panic!(
                "this test needs victoria-metrics: {error}; next: run `sudo apt install victoria-metrics` or \
                 `brew install victoriametrics`"
            )
        }))
    }
}

impl Drop for Victoria {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Reserves a TCP port by binding the UDP port of the same number, which keeps other runs of this test away.
/// The system assigns no port in this range by itself, so the port stays free while the server is down.
fn reserve_port() -> UdpSocket {
    for port in 10_100..11_000 {
        if let Ok(lock) = UdpSocket::bind((Ipv4Addr::LOCALHOST, port))
            && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
        {
            return lock;
        }
    }
    panic!("127.0.0.1 has no free port from 10100 to 10999");
}

#[tokio::test]
#[ignore = "needs victoria-metrics"]
async fn practical_victoria_metrics_lacks_the_points_of_an_outage() {
    let lock = reserve_port();
    let port = lock.local_addr().expect("a bound socket").port();
    let data = tempfile::tempdir().expect("a temporary directory");
    let database = database(&format!("http://127.0.0.1:{port}"));
    let shift_ns = recent_ns() - START_NS;
    let mut run: Vec<Delivery> = (1..=200).map(delivery).collect();
    for delivery in &mut run {
        delivery.topic = "wind speed, km=h".to_string();
        delivery.sent_ns += shift_ns;
    }

    let server = Victoria::start(data.path(), port);
    wait_until_ready(&database).await;
    drop(server);
    let outcome = write(&database, &run[..50]).await;
    expect("points that are written after the server was killed count as failed", 50, outcome.failed);

    let _server = Victoria::start(data.path(), port);
    wait_until_ready(&database).await;
    let outcome = write(&database, &run[50..]).await;
    expect("the restarted server acknowledges points", (150, None), (outcome.acknowledged, outcome.error));

    let gap = 1..=50;
    let expected = Losses { stored: 150, lost: 50, duplicates: 0, gaps: vec![gap] };
    let got = losses(&database, LIBRARY, &run).await.expect("the server should export its points");
    expect("the server has exactly the acknowledged points, with their send times", expected, got);
}
