//! Runs the same socket programs on the real tokio over loopback and in the simulation, and compares every
//! result. The programs send only to sockets that they have created themselves.

use rustix::io::Errno;
use simnet::program::{Programs, output};
use simnet::random::{Purpose, Random, RandomSource};
use std::fmt::Debug;
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

/// The results that a program has observed, each after the text of its operation.
type Log = Vec<String>;
type Case = fn() -> Pin<Box<dyn Future<Output = io::Result<Log>>>>;

/// The number of random sequences of each kind, and the number of operations in each.
const SEQUENCES: u64 = 300;
const OPERATIONS: usize = 30;
/// How many programs run at once on the real tokio. The limit keeps them below 1,024 descriptors.
const BATCH: usize = 30;

/// Polls `operation` once, and describes its result. An error is reduced to its code, or else its kind.
async fn describe<T: Debug>(operation: impl Future<Output = io::Result<T>>) -> String {
    let mut operation = pin!(operation);
    let polled = std::future::poll_fn(|context| Poll::Ready(operation.as_mut().poll(context))).await;
    format!("{:?}", polled.map_err(|error| code(&error)))
}

/// Returns the kind and the number of an error. The number is omitted for the errors of a wrong address, for which
/// the simulation has an explanation instead.
fn code(error: &io::Error) -> (ErrorKind, Option<i32>) {
    use ErrorKind::{AddrNotAvailable, InvalidInput, NetworkUnreachable, WouldBlock};
    match error.kind() {
        _ if Errno::from_io_error(error) == Some(Errno::AFNOSUPPORT) => (InvalidInput, None),
        kind @ (InvalidInput | AddrNotAvailable | NetworkUnreachable | WouldBlock) => (kind, None),
        kind => (kind, error.raw_os_error()),
    }
}

/// Logs the result of each operation, or `Pending` if it would wait. Packets are delivered between operations.
macro_rules! see {
    ($log:ident: $($operation:expr;)+) => {$(
        settle().await;
        let result = describe(async { $operation }).await;
        $log.push(format!("{} => {result}", stringify!($operation)));
    )+};
}

/// Lists the hand-written cases with their names.
macro_rules! cases {
    ($($name:ident),* $(,)?) => { &[$((stringify!($name), || Box::pin($name()))),*] };
}

mod real {
    include!("net_cases.rs");
    include!("net_random.rs");
}

mod simulated {
    use simnet::tokio;
    include!("net_cases.rs");
    include!("net_random.rs");
}

fn simulate<F: Future<Output = io::Result<Log>> + 'static>(
    name: &str,
    program: impl Fn() -> F + Copy + Send + Sync + 'static,
) -> Log {
    let mut programs = Programs::new();
    programs.node("host", move || async move { program().await.map(output) });
    let mut sim = crate::sim(&programs);
    sim.run_for(Duration::from_mins(1));
    assert_eq!(sim.violation(), None, "in {name}");
    crate::values(&sim).pop().unwrap_or_else(|| panic!("{name} does not finish: {}", sim.stall_report()))
}

/// Runs each program on the real tokio, and asserts that it logs the same as it has in the simulation.
fn compare<F: Future<Output = io::Result<Log>> + 'static>(programs: impl Iterator<Item = (String, Log, F)>) {
    let _exclusive = crate::lock_real_sockets();
    let runtime = tokio::runtime::LocalRuntime::new().expect("a runtime");
    let mut programs = programs.peekable();
    let mut differences = Vec::new();
    let mut results = 0;
    while programs.peek().is_some() {
        let spawn = |(name, simulated, real)| (name, simulated, runtime.spawn_local(real));
        for (name, simulated, real) in programs.by_ref().take(BATCH).map(spawn).collect::<Vec<_>>() {
            let real = runtime.block_on(async { tokio::time::timeout(Duration::from_mins(1), real).await });
            let real = real.expect("the program finishes").expect("the program does not panic");
            let real = real.unwrap_or_else(|error| panic!("{name} fails on the real tokio: {error}"));
            results += real.iter().filter(|line| line.contains(" => ")).count();
            if let Some(index) =
                (0..real.len().max(simulated.len())).find(|i| real.get(*i) != simulated.get(*i))
            {
                let before = real[..index].join("\n  ");
                let real = real.get(index);
                let simulated = simulated.get(index);
                differences
                    .push(format!("{name}:\n  {before}\n  real:      {real:?}\n  simulated: {simulated:?}"));
            }
        }
    }
    differences.sort_by_key(String::len);
    let shortest = differences[..differences.len().min(8)].join("\n\n");
    assert!(differences.is_empty(), "{} programs differ. The shortest:\n\n{shortest}", differences.len());
    println!("{results} results are equal");
}

fn compare_cases(real: &[(&str, Case)], simulated: &[(&str, Case)]) {
    let pairs = real.iter().zip(simulated);
    compare(
        pairs.map(|((name, real), (_, simulated))| (name.to_string(), simulate(name, *simulated), real())),
    );
}

macro_rules! compare_sequences {
    ($program:ident) => {
        compare((0..SEQUENCES).map(|seed| {
            let name = format!("seed {seed}");
            let simulated = simulate(&name, move || simulated::$program(seed));
            (name, simulated, real::$program(seed))
        }))
    };
}

#[test]
fn handwritten_socket_cases_match_linux() {
    compare_cases(real::CASES, simulated::CASES);
}

#[test]
#[ignore = "needs the IPv6 address ::1; run: cargo test -p simnet --all-features --test program ipv6_cases -- --ignored"]
fn handwritten_ipv6_cases_match_linux() {
    // Without this check, a missing address would be reported as a difference from Linux.
    std::net::TcpListener::bind("[::1]:0").expect("this test needs the IPv6 address ::1");
    compare_cases(real::IPV6_CASES, simulated::IPV6_CASES);
}

#[test]
fn random_tcp_sequences_match_linux() {
    compare_sequences!(random_tcp);
}

#[test]
fn random_udp_sequences_match_linux() {
    compare_sequences!(random_udp);
}

#[test]
fn random_unix_sequences_match_linux() {
    compare_sequences!(random_unix);
}
