//! Wakers and outputs that own parts of a program. Their destructors may use sockets and timers, so the simulator
//! must not drop them while it has borrowed the node or locked a socket.

use super::{echo, ms, s, sim, values};
use simnet::program::{ProgramFault, Programs, output};
use simnet::{DiskOutcome, tokio};
use std::io::Result;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{Instant, sleep};

/// Owns a value, and reads the node's clock when it is dropped, which panics if the node is not available.
#[derive(Debug)]
struct Owner<T> {
    _value: T,
    drops: Arc<AtomicU32>,
}

impl<T> Drop for Owner<T> {
    fn drop(&mut self) {
        Instant::now();
        self.drops.fetch_add(1, Relaxed);
    }
}

#[expect(clippy::manual_noop_waker, reason = "unlike `Waker::noop`, this waker owns a value")]
impl<T> Wake for Owner<T> {
    fn wake(self: Arc<Self>) {}
}

impl<T> serde::Serialize for Owner<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        serializer.serialize_unit()
    }
}

/// Polls `future` once, with a waker that owns `value`.
fn poll_owning(value: impl Send + Sync + 'static, drops: &Arc<AtomicU32>, future: impl Future) {
    let waker = Waker::from(Arc::new(Owner { _value: value, drops: drops.clone() }));
    assert!(pin!(future).poll(&mut Context::from_waker(&waker)).is_pending());
}

/// Registers a waker with each kind of socket, a timer and a signal. Each waker owns what it waits for.
async fn register_cycles(drops: &Arc<AtomicU32>) -> Result<()> {
    let stream = Arc::new(TcpStream::connect("echo:7").await?);
    poll_owning(stream.clone(), drops, stream.readable());
    let listener = Arc::new(TcpListener::bind("0.0.0.0:80").await?);
    poll_owning(listener.clone(), drops, listener.accept());
    let socket = Arc::new(UdpSocket::bind("0.0.0.0:80").await?);
    poll_owning(socket.clone(), drops, socket.readable());
    let timer = Box::leak(Box::new(sleep(s(60))));
    poll_owning(stream.clone(), drops, timer);
    poll_owning(stream, drops, tokio::signal::ctrl_c());
    Ok(())
}

#[test]
fn wakers_that_own_their_sockets_are_dropped_however_the_program_ends() {
    for crash in [None, Some(DiskOutcome::Keep), Some(DiskOutcome::LoseUnsynced)] {
        let drops = Arc::new(AtomicU32::new(0));
        let counted = drops.clone();
        let mut programs = Programs::new().with_faults([ProgramFault::Kill]);
        programs.node("echo", echo);
        let node = programs.node("node", move || {
            let drops = counted.clone();
            async move {
                register_cycles(&drops).await?;
                sleep(s(2)).await;
                Result::Ok(())
            }
        });
        let mut sim = sim(&programs);
        sim.run_for(s(1));
        assert_eq!(drops.load(Relaxed), 0);
        if let Some(disk) = crash {
            sim.crash(node, disk);
        }
        sim.run_for(s(5));
        assert_eq!(sim.violation(), None, "{crash:?}");
        assert_eq!(drops.load(Relaxed), 5, "{crash:?}");
    }
}

/// Runs `main` with a counter of dropped [`Owner`]s, and returns that count from just before the program ends.
fn drops_during<F>(main: impl Fn(Arc<AtomicU32>) -> F + Copy + Send + Sync + 'static) -> Vec<u32>
where
    F: Future<Output = Result<()>> + 'static,
{
    let mut programs = Programs::new();
    programs.node("echo", echo);
    programs.node("node", move || async move {
        let drops = Arc::new(AtomicU32::new(0));
        main(drops.clone()).await?;
        output(drops.load(Relaxed));
        Result::Ok(())
    });
    let mut sim = sim(&programs);
    sim.run_for(s(5));
    values(&sim)
}

#[test]
fn closing_a_socket_drops_its_wakers() {
    let drops = drops_during(async |drops| {
        poll_owning((), &drops, TcpStream::connect("echo:7").await?.readable());
        poll_owning((), &drops, TcpListener::bind("0.0.0.0:80").await?.accept());
        poll_owning((), &drops, UdpSocket::bind("0.0.0.0:80").await?.readable());
        Ok(())
    });
    assert_eq!(drops, [3]);
}

#[test]
fn a_timer_or_a_sync_drops_the_waker_that_it_replaces() {
    let drops = drops_during(async |drops| {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        let mut timer = sleep(ms(10));
        poll_owning(TcpStream::connect("node:80").await?, &drops, Pin::new(&mut timer));
        timer.await;
        assert_eq!(listener.accept().await?.0.read(&mut [0]).await?, 0);

        let file = tokio::fs::File::create("file").await?;
        let mut sync = pin!(file.sync_all());
        poll_owning((), &drops, sync.as_mut());
        sync.await
    });
    assert_eq!(drops, [2]);
}

#[cfg(unix)]
#[test]
fn waking_may_drop_the_unix_socket_that_became_ready() {
    use tokio::net::{UnixDatagram, UnixListener, UnixStream};
    let drops = drops_during(async |drops| {
        for closes in [false, true] {
            let (writer, reader) = UnixStream::pair()?;
            let reader = Arc::new(reader);
            poll_owning(reader.clone(), &drops, reader.readable());
            drop(reader);
            if !closes {
                writer.try_write(b"x")?;
            }
        }

        let (sender, receiver) = UnixDatagram::pair()?;
        let receiver = Arc::new(receiver);
        poll_owning(receiver.clone(), &drops, receiver.readable());
        drop(receiver);
        sender.send(b"x").await?;

        let listener = Arc::new(UnixListener::bind("socket")?);
        poll_owning(listener.clone(), &drops, listener.accept());
        drop(listener);
        UnixStream::connect("socket").await.map(drop)
    });
    assert_eq!(drops, [4]);
}

#[test]
fn an_output_that_is_discarded_may_own_a_socket() {
    struct ReportsWhenDropped(Option<Owner<TcpListener>>);
    impl Drop for ReportsWhenDropped {
        fn drop(&mut self) {
            output(self.0.take());
        }
    }
    let drops = drops_during(async |drops| {
        let reports =
            ReportsWhenDropped(Some(Owner { _value: TcpListener::bind("0.0.0.0:80").await?, drops }));
        tokio::spawn(async move {
            let _reports = reports;
            std::future::pending::<()>().await;
        });
        Ok(())
    });
    assert_eq!(drops, [0]);
}

#[test]
fn a_waker_that_panics_is_a_violation_except_during_a_crash() {
    struct Fragile;
    impl Drop for Fragile {
        fn drop(&mut self) {
            panic!("a waker is never dropped: it was");
        }
    }
    for crash in [None, Some(DiskOutcome::Keep), Some(DiskOutcome::LoseUnsynced)] {
        let mut programs = Programs::new().with_faults([ProgramFault::Kill]);
        let node = programs.node("node", async || {
            poll_owning(Fragile, &Arc::default(), Box::leak(Box::new(sleep(s(2)))));
            std::future::pending::<()>().await;
        });
        let mut sim = sim(&programs);
        sim.run_for(s(1));
        if let Some(disk) = crash {
            sim.crash(node, disk);
        }
        sim.run_for(s(5));
        let rule = sim.violation().map(|violation| violation.rule.as_str());
        assert_eq!(rule, crash.is_none().then_some("a waker is never dropped"));
    }
}
