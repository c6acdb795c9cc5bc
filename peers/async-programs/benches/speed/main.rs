//! How many requests a second async programs answer on simnet, turmoil and madsim.
//!
//! ```text
//! cargo bench -p async-programs                 the table
//! cargo bench -p async-programs -- --check      fails when simnet is not as much faster as is claimed, or madsim is not measured
//! cargo bench -p async-programs -- --test       one tiny round: does it work?
//! ```
//!
//! The programs are the same text on all: `echo.rs`, `http.rs` and `grpc.rs`, compiled with the sockets of each simulator. Messages take 1 to 10 ms,
//! nothing is lost. A request counts when its answer has been read. Time is the processor time of the simulator's thread. Rounds interleave, and
//! ratios are taken within a round, so that a busy machine matters little.

#![allow(clippy::float_arithmetic, reason = "speeds and ratios are printed, nothing depends on them")]
#![allow(clippy::disallowed_types, reason = "a benchmark reads the real clock")]
#![allow(clippy::disallowed_methods, reason = "it waits for another process")]
#![allow(clippy::duplicate_mod, reason = "each simulator compiles the same programs with its own sockets")]

mod clock;
#[path = "../../../benches/simulation/on_madsim.rs"]
mod on_madsim;
mod on_simnet;
mod on_turmoil;
mod table;

use on_madsim::Madsim;
use std::cell::Cell;
use std::process::ExitCode;
use std::time::Duration;

const ROUNDS: usize = 5;
/// madsim's half.
const MADSIM_BENCH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../madsim-bench/Cargo.toml");

thread_local! {
    static ANSWERS: Cell<u64> = const { Cell::new(0) };
}

/// An answer has been read.
fn answered() {
    ANSWERS.set(ANSWERS.get() + 1);
}

/// How many answers were read so far.
fn answers() -> u64 {
    ANSWERS.get()
}

/// The protocol that the programs speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// 64 bytes there and back.
    Echo,
    /// The same by hyper.
    Http,
    /// The same by tonic.
    Grpc,
    /// Each node asks its neighbour ten times a second.
    Neighbours,
}

/// Clients that ask, and how many answers are timed.
#[derive(Clone, Copy, Debug)]
pub struct Work {
    name: &'static str,
    protocol: Protocol,
    clients: usize,
    warm_up: u64,
    answers: u64,
    /// How many times as many answers a second as turmoil simnet is claimed to have.
    claimed: f64,
}

const WORK: [Work; 5] = [
    Work {
        name: "echo, 1 client",
        protocol: Protocol::Echo,
        clients: 1,
        warm_up: 2_000,
        answers: 50_000,
        claimed: 6.0,
    },
    Work {
        name: "echo, 20 clients",
        protocol: Protocol::Echo,
        clients: 20,
        warm_up: 2_000,
        answers: 50_000,
        claimed: 6.0,
    },
    Work {
        name: "hyper, HTTP/1.1",
        protocol: Protocol::Http,
        clients: 1,
        warm_up: 2_000,
        answers: 30_000,
        claimed: 2.5,
    },
    Work {
        name: "tonic, unary",
        protocol: Protocol::Grpc,
        clients: 1,
        warm_up: 1_000,
        answers: 10_000,
        claimed: 1.4,
    },
    Work {
        name: "100 nodes",
        protocol: Protocol::Neighbours,
        clients: 100,
        warm_up: 100,
        answers: 1_000,
        claimed: 100.0,
    },
];

/// One timed stretch of a run.
pub struct Measured {
    delivered: u64,
    took: Duration,
}

impl Measured {
    fn per_second(&self) -> f64 {
        self.delivered as f64 * 1e9 / self.took.as_nanos() as f64
    }
}

/// Answers a second, a round after the other.
#[derive(Default)]
pub struct Rates {
    simnet: Vec<f64>,
    turmoil: Vec<f64>,
    madsim: Vec<f64>,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let (is_test, checks) = match &arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => (false, false),
        ["--test"] => (true, false),
        ["--check"] => (false, true),
        other => {
            eprintln!("got {}; expected --check, --test or nothing", other.join(" "));
            return ExitCode::from(2);
        }
    };
    let mut madsim = Madsim::build();
    let mut results: [Rates; WORK.len()] = Default::default();
    for round in 1..=if is_test { 1 } else { ROUNDS } {
        eprintln!("round {round}");
        for (work, rates) in WORK.iter().zip(&mut results) {
            let work = if is_test { Work { warm_up: 10, answers: 100, ..*work } } else { *work };
            rates.simnet.push(on_simnet::run(&work).per_second());
            rates.turmoil.push(on_turmoil::run(&work).per_second());
            if let (Protocol::Echo, Ok(built)) = (work.protocol, &madsim) {
                let work = [work.clients as u64, work.warm_up, work.answers].map(|number| number.to_string());
                match built.run(&work) {
                    Ok(measured) => rates.madsim.push(measured.per_second()),
                    Err(why) => madsim = Err(why),
                }
            }
        }
    }
    if let Err(why) = &madsim {
        println!("madsim is not measured: {why}");
    }
    if is_test {
        println!("all programs were answered");
        return ExitCode::SUCCESS;
    }
    let holds = table::print(&WORK, &results);
    if checks && !(holds && madsim.is_ok()) { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}
