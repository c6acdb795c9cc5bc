//! The behavior of simulated TCP streams and UDP sockets.

use super::{echo, exchange, ms, s, sim, timed_values, values};
use rustix::io::Errno;
use simnet::fault::{Fault, Plan};
use simnet::program::{Programs, output};
use simnet::{Chance, DiskOutcome, swarm::NetworkConditions, tokio};
use std::io::{self, ErrorKind};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{Instant, sleep};

#[test]
fn a_mebibyte_arrives_intact_despite_loss_duplication_and_reordering() {
    let mut programs = Programs::new();
    programs.node("server", echo);
    programs.node("client", || async {
        let bytes: Vec<u8> = (0..1_u32 << 18).flat_map(u32::to_le_bytes).collect();
        let (mut from, mut to) = TcpStream::connect("server:7").await?.into_split();
        let sent = bytes.clone();
        tokio::spawn(async move { to.write_all(&sent).await });
        let mut received = vec![0; bytes.len()];
        from.read_exact(&mut received).await?;
        output(received == bytes);
        io::Result::Ok(())
    });
    let loss = Chance::percent(5);
    let duplication = Chance::percent(5);
    let conditions = NetworkConditions { loss, duplication, ..NetworkConditions::default() };
    for seed in 0..10 {
        let mut sim = simnet::Sim::new(seed, programs.cluster()).with_hub(conditions.hub());
        let done = sim.run_until(s(600), |sim| !sim.outputs().is_empty());
        assert!(done, "{}", sim.stall_report());
        assert_eq!(values::<bool>(&sim), [true]);
        assert!(sim.tally().dropped > 50, "{} packets were lost", sim.tally().dropped);
    }
}

#[test]
fn a_slow_reader_applies_backpressure() {
    let mut programs = Programs::new();
    programs.node("reader", || async {
        let (mut stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
        sleep(s(10)).await;
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).await?;
        output(format!("read {}", bytes.len()));
        io::Result::Ok(())
    });
    programs.node("writer", || async {
        let mut stream = TcpStream::connect("reader:80").await?;
        for _ in 0..1_000 {
            stream.write_all(&[1; 1_000]).await?;
            output(());
        }
        io::Result::Ok(())
    });
    let mut sim = sim(&programs);
    sim.run_for(s(9));
    // The writer blocks as soon as the send and receive buffers, 64 KiB each, are full.
    assert_eq!(values::<()>(&sim).len(), 2 * 65_536 / 1_000);
    sim.run_for(s(60));
    assert_eq!(values::<String>(&sim), ["read 1000000"]);
}

#[test]
fn a_half_closed_stream_still_receives_the_response() {
    let mut programs = Programs::new();
    programs.node("server", || async {
        let (mut stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
        let mut question = String::new();
        stream.read_to_string(&mut question).await?;
        sleep(s(1)).await;
        stream.write_all(question.to_uppercase().as_bytes()).await
    });
    programs.node("client", || async {
        let mut stream = TcpStream::connect("server:80").await?;
        stream.write_all(b"hello, server").await?;
        stream.shutdown().await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        output(answer);
        io::Result::Ok(())
    });
    let mut sim = sim(&programs);
    sim.run_for(s(5));
    assert_eq!(values::<String>(&sim), ["HELLO, SERVER"]);
    assert_eq!(sim.tally().by_name().get("Rst"), None);
}

/// Formats an error's kind, so that a program can report it as an output.
fn kind(error: io::Error) -> String {
    format!("{:?}", error.kind())
}

/// Returns the kind of error that a client gets when `server` handles its connection, under the faults in
/// `plan`.
fn client_error<F: Future<Output = io::Result<()>> + 'static>(
    server: impl Fn(TcpStream) -> F + Copy + Send + Sync + 'static,
    plan: &Plan,
) -> String {
    let mut programs = Programs::new();
    programs.node("server", move || async move {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        loop {
            server(listener.accept().await?.0).await?;
        }
        #[expect(unreachable_code, reason = "it fixes the block's error type")]
        io::Result::Ok(())
    });
    programs.node("client", || async {
        let mut stream = TcpStream::connect("server:80").await?;
        stream.write_all(b"one").await?;
        sleep(s(5)).await;
        let result = async {
            stream.write_all(b"two").await?;
            stream.read_u8().await
        };
        output(kind(result.await.expect_err("the server never responds")));
        io::Result::Ok(())
    });
    let mut sim = sim(&programs).with_plan(plan);
    sim.run_for(s(10));
    values(&sim).remove(0)
}

#[test]
fn a_stream_dropped_with_unread_bytes_resets_its_peer() {
    let drops_stream = |stream: TcpStream| async move {
        sleep(s(1)).await;
        drop(stream);
        Ok(())
    };
    assert_eq!(client_error(drops_stream, &Plan::new()), "ConnectionReset");
}

#[test]
fn a_restarted_server_resets_old_streams() {
    let waits = |mut stream: TcpStream| async move { stream.read_to_end(&mut Vec::new()).await.map(drop) };
    let crash = Fault::Crash { node: "server".into(), disk: DiskOutcome::Keep };
    assert_eq!(client_error(waits, &Plan::new().during(s(1), s(1), crash)), "ConnectionReset");
}

#[test]
fn connect_errors_distinguish_closed_ports_and_down_or_unknown_hosts() {
    let mut programs = Programs::new();
    let idle = || std::future::pending::<()>();
    programs.node("idle", idle);
    programs.node("down", idle);
    programs.node("client", || async {
        for host in ["idle:80", "down:80", "unknown:80", "10.0.0.9:80"] {
            let begun = Instant::now();
            let error = TcpStream::connect(host).await.expect_err("connecting should fail");
            output((kind(error), begun.elapsed().as_secs()));
        }
    });
    let crash = Fault::Crash { node: "down".into(), disk: DiskOutcome::Keep };
    let mut sim = sim(&programs).with_plan(&Plan::new().at(ms(0), crash));
    sim.run_for(s(200));
    let expected = [
        ("ConnectionRefused".to_owned(), 0),
        ("TimedOut".to_owned(), 127),
        ("NotFound".to_owned(), 0),
        ("HostUnreachable".to_owned(), 0),
    ];
    assert_eq!(values::<(String, u64)>(&sim), expected);
}

#[test]
fn a_loopback_port_is_unreachable_from_other_nodes() {
    let mut programs = Programs::new();
    programs.node("server", || async {
        let listener = TcpListener::bind("127.0.0.1:80").await?;
        assert_eq!(
            TcpListener::bind("0.0.0.0:80").await.expect_err("the port is in use").kind(),
            ErrorKind::AddrInUse
        );
        tokio::spawn(async { TcpStream::connect("localhost:80").await.map(|_| output("from here")) });
        listener.accept().await?;
        listener.accept().await.map(drop)
    });
    programs.node("client", || async {
        sleep(s(1)).await;
        output(kind(TcpStream::connect("server:80").await.expect_err("the port is loopback-only")));
    });
    let mut sim = sim(&programs);
    sim.run_for(s(2));
    assert_eq!(values::<&str>(&sim), ["from here"]);
    assert_eq!(values::<String>(&sim), ["ConnectionRefused"]);
}

#[test]
fn partitions_and_pauses_only_delay_a_stream() {
    for fault in [Fault::Isolate { node: "server".into() }, Fault::Pause { node: "server".into() }] {
        let mut programs = Programs::new();
        programs.node("server", echo);
        programs.node("client", || async {
            let mut stream = TcpStream::connect("server:7").await?;
            for number in 0..20 {
                assert_eq!(exchange(&mut stream, number).await?, number);
                output(number);
                sleep(ms(100)).await;
            }
            io::Result::Ok(())
        });
        let mut sim = sim(&programs).with_plan(&Plan::new().during(s(1), s(100), fault));
        sim.run_for(s(300));
        assert_eq!(values::<u64>(&sim), (0..20).collect::<Vec<_>>());
        let longest =
            timed_values::<u64>(&sim).array_windows().map(|[first, second]| second.1 - first.1).max();
        assert!(longest > Some(s(99)), "{longest:?}");
        sim.every_fault_must_have_fired();
        assert_eq!(sim.violation(), None);
    }
}

#[test]
fn datagrams_preserve_message_boundaries_and_senders() {
    let mut programs = Programs::new();
    programs.node("server", || async {
        let socket = UdpSocket::bind("0.0.0.0:53").await?;
        let mut bytes = [0; 10];
        loop {
            let (length, from) = socket.recv_from(&mut bytes).await?;
            socket.send_to(&bytes[..length], from).await?;
        }
        #[expect(unreachable_code, reason = "it fixes the block's error type")]
        io::Result::Ok(())
    });
    programs.node("client", || async {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        socket.connect("server:53").await?;
        for question in ["short", "much longer than ten"] {
            socket.send(question.as_bytes()).await?;
            let mut answer = [0; 100];
            let length = socket.recv(&mut answer).await?;
            output(String::from_utf8_lossy(&answer[..length]).into_owned());
        }
        assert_eq!(
            socket.send(&[0; 65_508]).await.expect_err("too long").raw_os_error(),
            Some(Errno::MSGSIZE.raw_os_error())
        );
        io::Result::Ok(())
    });
    let mut sim = sim(&programs);
    sim.run_for(s(1));
    assert_eq!(values::<String>(&sim), ["short", "much longe"]);
}
