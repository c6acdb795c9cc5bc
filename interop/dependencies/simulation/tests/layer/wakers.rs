//! The `clone` and `drop` of a waker may use the node, as those of a waker that logs the simulated time do.

use crate::{outputs, run_alone};
use cooked_waker::{IntoWaker, Wake, WakeRef};
use simnet::Trial;
use simnet::program::output;
use std::io::Result;
use std::pin::pin;
use std::task::Context;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream, UdpSocket};

/// Outputs its name whenever it is cloned, and reads the node's clock whenever it is dropped.
struct Logging(&'static str);

impl Clone for Logging {
    fn clone(&self) -> Self {
        output(self.0);
        Logging(self.0)
    }
}

impl Drop for Logging {
    fn drop(&mut self) {
        tokio::time::Instant::now();
    }
}

impl WakeRef for Logging {
    fn wake_by_ref(&self) {}
}

impl Wake for Logging {}

/// Polls `future` twice with a [`Logging`] waker, so that the second clone replaces or duplicates the first.
fn poll_twice(name: &'static str, future: impl Future) {
    let waker = Box::new(Logging(name)).into_waker();
    let mut future = pin!(future);
    for _ in 0..2 {
        assert!(future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending(), "{name}");
    }
}

async fn wait_for_everything() -> Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    poll_twice("accept", listener.accept());
    poll_twice("connect", TcpStream::connect("alone:80"));

    let mut stream = TcpStream::connect("alone:80").await?;
    poll_twice("readable", stream.readable());
    poll_twice("peek", stream.peek(&mut [0]));
    poll_twice("write", stream.write_all(&vec![0; 1 << 20]));
    poll_twice("writable", stream.writable());

    let socket = UdpSocket::bind("0.0.0.0:80").await?;
    poll_twice("recv", socket.recv(&mut [0]));
    poll_twice("sleep", tokio::time::sleep(Duration::from_secs(1)));
    poll_twice("signal", tokio::signal::ctrl_c());
    poll_twice("sync", tokio::fs::File::create("file").await?.sync_all());
    poll_twice("pause", async { while socket.send_to(&[0], "alone:9").await.is_ok() {} });
    Ok(())
}

#[test]
fn every_operation_clones_and_drops_its_waker_while_the_node_is_free() {
    let sim = run_alone(&Trial::new(1, false), wait_for_everything);
    assert_eq!(sim.violation(), None);

    let mut cloned = outputs::<&str>(&sim);
    cloned.dedup();
    assert_eq!(cloned.join(" "), "accept connect readable peek write writable recv sleep signal sync pause");
}
