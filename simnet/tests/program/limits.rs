//! What a simulated program may not do, and how it is told; and how many there may be.

use super::{echo, exchange, ms, s, sim, values};
use simnet::program::{Programs, output, real};
use simnet::{Violation, tokio};
use std::io;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

/// The rule that a program breaks.
fn broken<F: Future<Output = ()> + Send + 'static>(
    program: impl Fn() -> F + Copy + Send + Sync + 'static,
) -> Violation {
    let mut programs = Programs::new();
    programs.node("server", move || async move {
        // In a task, where tokio would keep the panic to itself.
        tokio::spawn(program());
        std::future::pending::<()>().await;
    });
    let mut sim = sim(&programs);
    sim.run_for(s(1));
    sim.violation().expect("a broken rule").clone()
}

#[test]
fn a_panic_in_a_task_breaks_a_rule_with_its_text_and_place() {
    let Violation { rule, got, .. } =
        broken(|| async { panic!("the queue is never empty: it has {} entries", 0) });
    assert_eq!(rule, "the queue is never empty");
    assert!(
        got.starts_with(
            "the queue is never empty: it has 0 entries, on server (simnet/tests/program/limits.rs:"
        ),
        "{got}"
    );
}

#[test]
fn an_error_of_a_main_function_breaks_a_rule() {
    let mut programs = Programs::new();
    programs.node("server", || async { Err::<(), _>(io::Error::other("no space")) });
    let mut sim = sim(&programs);
    sim.run_for(s(1));
    let Violation { rule, got, .. } = sim.violation().expect("a broken rule");
    assert_eq!(rule, "a program ends without an error");
    assert!(got.contains("no space"), "{got}");
}

#[test]
fn threads_timers_and_sockets_of_tokio_itself_are_refused_by_name() {
    for (violation, rule, way_out) in [
        (
            broken(|| async { _ = real::task::spawn_blocking(|| ()).await }),
            "a simulated program has one thread",
            "`simnet::tokio` has all of these",
        ),
        (
            broken(|| async { real::time::sleep(ms(1)).await }),
            "a simulated program waits by its node's clock",
            "`Programs::with_foreign_timers`",
        ),
        (
            broken(|| async { _ = real::net::UdpSocket::bind("127.0.0.1:0").await }),
            "a simulated program has simulated sockets",
            "`simnet::tokio::net`",
        ),
    ] {
        assert_eq!(violation.rule, rule);
        assert!(violation.got.contains(way_out), "{violation}");
    }
}

#[test]
fn blocking_work_runs_as_a_task() {
    let mut programs = Programs::new();
    programs
        .node("server", || async { output(tokio::task::spawn_blocking(|| 6 * 7).await.expect("it ends")) });
    let mut sim = sim(&programs);
    sim.run_for(ms(1));
    assert_eq!(values::<i32>(&sim), [42]);
}

#[test]
fn when_its_main_function_returns_a_program_is_over() {
    let mut programs = Programs::new();
    programs.node("server", echo);
    programs.node("client", || async {
        let mut stream = TcpStream::connect("server:7").await.expect("a connection");
        exchange(&mut stream, 1).await.expect("an answer");
        tokio::spawn(async move {
            sleep(ms(100)).await;
            output("a task outlives its program");
            drop(stream);
        });
    });
    let mut sim = sim(&programs);
    sim.run_for(s(1));
    assert_eq!(values::<&str>(&sim), [""; 0]);
    // The system has closed the connection, and the server closes it too.
    assert_eq!(sim.tally().by_name()["Fin"].count, 2);
}

#[test]
fn a_thousand_programs_talk_to_their_neighbours() {
    let mut programs = Programs::new();
    for node in 0..1_000 {
        programs.node(format!("n{node}"), move || async move {
            tokio::spawn(echo());
            sleep(ms(10)).await;
            let mut stream =
                TcpStream::connect(format!("n{}:7", (node + 1) % 1_000)).await.expect("a connection");
            for number in 0..20 {
                exchange(&mut stream, number).await.expect("an answer");
                sleep(ms(100)).await;
            }
            output(());
            std::future::pending::<()>().await;
        });
    }
    let mut sim = sim(&programs);
    sim.run_for(s(10));
    assert_eq!(values::<()>(&sim).len(), 1_000);
    // A request, its answer, and an acknowledgement, as the next request comes late; and a few packets for the connection.
    assert!(sim.tally().messages().count <= 1_000 * (3 * 20 + 4), "{}", sim.tally().messages().count);
}

#[test]
#[should_panic(expected = "all calls must have the history's types")]
fn a_history_of_other_types_is_no_empty_one() {
    let mut programs = Programs::new();
    programs.node("client", || async { simnet::program::call(1_u64, async { Ok::<u64, ()>(2) }).await });
    let mut sim = sim(&programs);
    sim.run_for(ms(1));
    assert_eq!(simnet::program::history::<u64, u64>(&sim).len(), 1);
    simnet::program::history::<i32, i32>(&sim);
}

#[test]
fn overlapping_calls_of_one_node_keep_their_answers() {
    use simnet::linearizability::{Register, RegisterOp, RegisterRet, check};
    for (read, is_right) in [(1_u64, true), (2, false)] {
        let mut programs = Programs::new();
        programs.node("client", move || async move {
            let call = |op: RegisterOp<u64>, takes, ret| {
                simnet::program::call(op, async move {
                    sleep(takes).await;
                    Ok::<_, ()>(ret)
                })
            };
            tokio::try_join!(
                call(RegisterOp::Write(1), ms(1), RegisterRet::Written),
                call(RegisterOp::Read, ms(2), RegisterRet::Value(read))
            )
        });
        let mut sim = sim(&programs);
        sim.run_for(s(1));
        let verdict = check(&Register::new(0_u64), &simnet::program::history(&sim), 1_000);
        sim.conclude(verdict.judge("the register is linearizable", "one order"));
        assert_eq!(sim.violation().is_none(), is_right, "{:?}", sim.violation());
    }
}

#[test]
fn a_loop_that_ignores_the_end_of_a_stream_breaks_a_rule() {
    let violation = broken(|| async {
        let listener = TcpListener::bind("127.0.0.1:80").await.expect("a port");
        drop(TcpStream::connect("127.0.0.1:80").await);
        let (mut stream, _) = listener.accept().await.expect("a connection");
        while stream.read(&mut [0]).await.is_ok() {}
    });
    assert_eq!(violation.rule, "a task never spins");
}
