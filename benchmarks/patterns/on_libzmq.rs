//! The benchmark's tasks, implemented with libzmq.

use crate::{BURST, IN_FLIGHT, Task, median_us, rate};
use libzmq::{Context, DEALER, PUB, PULL, PUSH, REP, REQ, ROUTER, SUB, Socket, SocketType};
use std::sync::mpsc::sync_channel;
use std::thread;
use std::time::{Duration, Instant};

/// The send and receive timeout of every socket.
const TIMEOUT: Duration = Duration::from_secs(20);

fn socket(context: &Context, kind: SocketType) -> Socket {
    let socket = context.socket(kind).expect("a socket");
    socket.set_rcvtimeo(TIMEOUT.as_millis() as i32).expect("an option");
    socket.set_sndtimeo(TIMEOUT.as_millis() as i32).expect("an option");
    socket.set_sndhwm(0).expect("an option");
    socket.set_rcvhwm(0).expect("an option");
    socket
}

/// Returns a bound socket and one that is connected to it. Each has its own context, as two programs would.
fn pair(listening: SocketType, connecting: SocketType) -> (Socket, Socket) {
    let one = socket(&Context::new(), listening);
    one.bind("tcp://127.0.0.1:*").expect("a free port");
    let endpoint = one.get_last_endpoint().expect("the socket is bound").expect("the text is UTF-8");
    let other = socket(&Context::new(), connecting);
    other.connect(&endpoint).expect("an endpoint");
    (one, other)
}

/// Runs a task. Returns microseconds for round trips, and otherwise thousands of messages or samples per
/// second.
pub fn measure(task: Task) -> f64 {
    match task {
        Task::RoundTrips(trips) => round_trips(trips),
        Task::InFlight(requests) => in_flight(requests),
        Task::Push { messages, bytes, batch } => push(messages, bytes, batch),
        Task::Publish { messages, bytes } => publish(messages, bytes),
    }
}

fn round_trips(trips: usize) -> f64 {
    let (rep, req) = pair(REP, REQ);
    let serving = thread::spawn(move || {
        for _ in 0..trips {
            let request = rep.recv_bytes(0).expect("a request");
            rep.send(request, 0).expect("the send succeeds");
        }
    });
    let mut times = Vec::with_capacity(trips);
    for _ in 0..trips {
        let started = Instant::now();
        req.send(&[0; 8][..], 0).expect("the send succeeds");
        req.recv_bytes(0).expect("a reply");
        times.push(started.elapsed());
    }
    serving.join().expect("the server does not panic");
    median_us(times)
}

fn in_flight(requests: usize) -> f64 {
    let (router, dealer) = pair(ROUTER, DEALER);
    let serving = thread::spawn(move || {
        for _ in 0..requests {
            let frames = router.recv_multipart(0).expect("a request");
            router.send_multipart(frames, 0).expect("the send succeeds");
        }
    });
    let started = Instant::now();
    let mut sent = 0;
    for received in 0..requests {
        while sent < requests && sent - received < IN_FLIGHT {
            dealer.send(&[0; 8][..], 0).expect("the send succeeds");
            sent += 1;
        }
        dealer.recv_bytes(0).expect("a reply");
    }
    let elapsed = started.elapsed();
    serving.join().expect("the server does not panic");
    rate(requests, elapsed)
}

fn push(messages: usize, bytes: usize, batch: usize) -> f64 {
    let (pull, push) = pair(PULL, PUSH);
    let pulling = thread::spawn(move || {
        for _ in 0..messages {
            assert_eq!(pull.recv_bytes(0).expect("a message").len(), bytes * batch);
        }
    });
    let samples = vec![0; bytes * batch];
    let started = Instant::now();
    for _ in 0..messages {
        push.send(&samples[..], 0).expect("the send succeeds");
    }
    pulling.join().expect("the receiver does not panic");
    rate(messages * batch, started.elapsed())
}

fn publish(messages: usize, bytes: usize) -> f64 {
    let publisher = socket(&Context::new(), PUB);
    publisher.bind("tcp://127.0.0.1:*").expect("a free port");
    let endpoint = publisher.get_last_endpoint().expect("the socket is bound").expect("the text is UTF-8");
    let (ack_tx, ack_rx) = sync_channel(messages);
    let listening = thread::spawn(move || {
        let sub = socket(&Context::new(), SUB);
        sub.connect(&endpoint).expect("an endpoint");
        sub.set_subscribe(b"").expect("an option");
        // Wait for a 1-byte probe, which shows that the subscription has reached the publisher.
        while sub.recv_bytes(0).expect("a probe").len() != 1 {}
        ack_tx.send(()).expect("the publisher waits");
        let mut count = 0;
        while count < messages {
            if sub.recv_bytes(0).expect("a publication").len() == bytes {
                count += 1;
                if count % BURST == 0 || count == messages {
                    ack_tx.send(()).expect("the publisher waits");
                }
            }
        }
    });
    while ack_rx.try_recv().is_err() {
        publisher.send(&[0][..], 0).expect("a PUB send succeeds");
        thread::sleep(Duration::from_millis(1));
    }
    let sample = vec![0; bytes];
    let started = Instant::now();
    for number in 1..=messages {
        publisher.send(&sample[..], 0).expect("a PUB send succeeds");
        if number % BURST == 0 || number == messages {
            ack_rx.recv_timeout(TIMEOUT).expect("the subscriber acknowledges the burst");
        }
    }
    let elapsed = started.elapsed();
    listening.join().expect("the subscriber does not panic");
    rate(messages, elapsed)
}
