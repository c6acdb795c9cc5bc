//! The lower bound on the latency of one write: an fsync and two loopback round trips (client to leader, and
//! leader to follower).

use crate::members::Members;
use std::fs::File;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

/// The number of samples in each measurement.
const TIMES: u32 = 400;
/// The size of a disk block, in bytes.
const BLOCK: usize = 4_096;

/// Prints the latency of a put of `bytes` bytes on an idle cluster, and its lower bound.
pub fn report(folder: &Path, members: &Members, bytes: u32) {
    let write_us = members.load(1, TIMES, bytes).p50_us as f64;
    let sync_us = micros(sync(folder));
    let trip_us = micros(round_trip(bytes as usize));
    let limit_us = sync_us + 2.0 * trip_us;
    println!(
        "a single put takes {:.2} ms, {:.1} times its lower bound of {:.2} ms: a sync of this disk takes {:.2} ms, a round trip on the loopback {:.3} ms (medians)",
        write_us / 1000.0,
        write_us / limit_us,
        limit_us / 1000.0,
        sync_us / 1000.0,
        trip_us / 1000.0,
    );
}

fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}

/// Calls `act` [`TIMES`] times, and returns the median duration of a call.
fn typical_duration(mut act: impl FnMut(u32)) -> Duration {
    let elapsed: Vec<Duration> = (0..TIMES)
        .map(|time| {
            let started = Instant::now();
            act(time);
            started.elapsed()
        })
        .collect();
    crate::stats::median_by(elapsed, Duration::as_secs_f64)
}

/// Measures an fsync. It overwrites existing blocks, so that the file system has no metadata to write.
fn sync(folder: &Path) -> Duration {
    let file = File::create(folder.join("limit")).expect("a file");
    file.write_all_at(&vec![0; BLOCK * TIMES as usize], 0).expect("the write succeeds");
    file.sync_all().expect("the disk works");
    typical_duration(|time| {
        file.write_all_at(&[1; BLOCK], u64::from(time) * BLOCK as u64).expect("the write succeeds");
        file.sync_data().expect("the disk works");
    })
}

fn round_trip(bytes: usize) -> Duration {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("the socket is bound");
    let echo = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a client comes");
        stream.set_nodelay(true).expect("a socket");
        let mut buffer = vec![0; bytes];
        while stream.read_exact(&mut buffer).is_ok() {
            stream.write_all(&buffer).expect("the client reads");
        }
    });
    let mut stream = TcpStream::connect(address).expect("the socket is bound");
    stream.set_nodelay(true).expect("a socket");
    let mut buffer = vec![0; bytes];
    let elapsed = typical_duration(|_| {
        stream.write_all(&buffer).expect("it reads");
        stream.read_exact(&mut buffer).expect("it answers");
    });
    drop(stream);
    echo.join().expect("the echo thread does not panic");
    elapsed
}
