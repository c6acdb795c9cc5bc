//! Compares how many messages per second simnet, turmoil and madsim deliver on the same workload.
//!
//! - `cargo bench -p peers --bench simulation`: the table
//! - `cargo bench -p peers --bench simulation -- --check`: also fail if a claimed ratio does not hold
//! - `cargo bench -p peers --bench simulation -- --test`: a smoke test with one small round
//!
//! What makes the comparison fair:
//! - **The same workload.** All three compile `workload.rs`. A node forwards every 24-byte message that it
//!   receives, so the number in flight is constant. turmoil and simnet assert that no message was lost.
//! - **The same count.** A message counts when its receiver gets it. Each simulator is timed over the same
//!   number of messages. Setup and an equally long warm-up are not timed.
//! - **The same range of delays**, 1 to 10 ms. They are uniform in simnet and madsim. turmoil uses whole
//!   milliseconds and favors short delays (see `on_turmoil.rs`).
//! - **Interleaved rounds.** Each round runs every workload on every simulator, so a busy machine slows all
//!   of them. The result is the median of the per-round ratios.
//! - **The same compiler and optimization level**, one thread each, and fixed seeds.
//!
//! Each simulator is used idiomatically. simnet's and madsim's messages are typed values, and turmoil's are
//! bytes. Only simnet computes a trace hash. A node is a state machine in simnet and an async task in the
//! others, so the ratios mostly show the cost of simulating ordinary async code.

#![allow(clippy::float_arithmetic, reason = "rates and ratios are only printed")]
#![allow(clippy::disallowed_types, reason = "a benchmark reads the real clock")]
#![allow(clippy::disallowed_methods, reason = "the benchmark waits for a child process")]

mod on_madsim;
mod on_simnet;
mod on_turmoil;
mod report;
#[path = "../stats.rs"]
mod stats;
mod workload;

use on_madsim::Madsim;
use report::Rates;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const ROUNDS: usize = 11;
/// No round starts after this time, which bounds the benchmark's duration on a slow machine.
const TIME_LIMIT: Duration = Duration::from_secs(140);

const WARM_UP: Duration = Duration::from_millis(200);
/// The warm-up checks the clock after each batch of this many messages.
const WARM_UP_MESSAGES: u64 = 1_000;

/// The manifest of the madsim side of the benchmark.
const MADSIM_BENCH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../benchmarks/madsim-bench/Cargo.toml");

/// The parameters of a gossip workload (see `workload.rs`).
pub struct Workload {
    name: &'static str,
    nodes: u32,
    in_flight: u64,
    /// The minimum duration of the untimed warm-up, in which caches, branch predictors and clock rates
    /// settle.
    warm_up: Duration,
    /// How many deliveries are timed.
    messages: u64,
    /// The speedup that the benchmark checks, if any: simnet's throughput divided by that of the faster of
    /// turmoil and madsim.
    claimed: Option<f64>,
}

const WORKLOADS: [Workload; 3] = [
    Workload {
        name: "ping-pong",
        nodes: 2,
        in_flight: 1,
        warm_up: WARM_UP,
        messages: 300_000,
        claimed: None,
    },
    Workload {
        name: "gossip",
        nodes: 5,
        in_flight: 20,
        warm_up: WARM_UP,
        messages: 1_000_000,
        claimed: Some(10.0),
    },
    Workload {
        name: "gossip",
        nodes: 5,
        in_flight: 1_000,
        warm_up: WARM_UP,
        messages: 2_000_000,
        claimed: Some(5.0),
    },
];

impl Workload {
    /// Returns the workload as arguments for `madsim-bench`.
    fn numbers(&self) -> [String; 5] {
        let warm_up_ms = self.warm_up.as_millis() as u64;
        [u64::from(self.nodes), self.in_flight, warm_up_ms, WARM_UP_MESSAGES, self.messages]
            .map(|number| number.to_string())
    }

    /// Calls `deliver` with batches of messages until the warm-up time has passed.
    fn warm_up(&self, mut deliver: impl FnMut(u64)) {
        let start = Instant::now();
        loop {
            deliver(WARM_UP_MESSAGES);
            if start.elapsed() >= self.warm_up {
                return;
            }
        }
    }
}

/// The result of the timed part of a run.
pub struct Measured {
    delivered: u64,
    elapsed: Duration,
}

impl Measured {
    fn per_second(&self) -> f64 {
        self.delivered as f64 * 1e9 / self.elapsed.as_nanos() as f64
    }
}

#[derive(Default)]
struct Options {
    test: bool,
    check: bool,
}

impl Options {
    fn parse(arguments: &[String]) -> Result<Self, String> {
        let mut options = Options::default();
        // Only `cargo bench` passes `--bench`. `cargo test` passes flags for the standard harness, which are
        // ignored.
        let benchmarks = arguments.iter().any(|argument| argument == "--bench");
        for argument in arguments {
            match argument.as_str() {
                "--bench" => {}
                "--test" => options.test = true,
                "--check" => options.check = true,
                other if benchmarks => {
                    return Err(format!("unknown flag {other}; expected --check or --test"));
                }
                _ => {}
            }
        }
        options.test |= !benchmarks;
        if options.test && options.check {
            return Err("--check needs a full measurement, so it cannot be combined with --test".to_owned());
        }
        Ok(options)
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let options = match Options::parse(&arguments) {
        Ok(options) => options,
        Err(why) => {
            eprintln!("{why}");
            return ExitCode::from(2);
        }
    };
    let (workloads, rounds) = if options.test {
        (WORKLOADS.map(|work| Workload { warm_up: Duration::ZERO, messages: 1_000, ..work }), 1)
    } else {
        (WORKLOADS, ROUNDS)
    };
    let mut madsim = Madsim::build();
    let results = measure(&workloads, rounds, &mut madsim);
    if options.test {
        println!("{}", report::smoke_test_summary(&results, &madsim));
        return ExitCode::SUCCESS;
    }
    print!("{}", report::table(&workloads, &results, &madsim));
    let holds = report::claims_hold(&workloads, &results);
    if options.check && !holds { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Runs up to `rounds` rounds within the time limit. If madsim fails, the remaining rounds omit it.
fn measure(workloads: &[Workload; 3], rounds: usize, madsim: &mut Result<Madsim, String>) -> [Rates; 3] {
    let begin = Instant::now();
    let mut results: [Rates; 3] = Default::default();
    for round in 1..=rounds {
        if begin.elapsed() > TIME_LIMIT {
            break;
        }
        eprintln!("round {round} of {rounds}");
        for (work, rates) in workloads.iter().zip(&mut results) {
            rates.simnet.push(on_simnet::run(work).per_second());
            rates.turmoil.push(on_turmoil::run(work).per_second());
            if let Ok(built) = madsim {
                match built.run(&work.numbers()) {
                    Ok(measured) => rates.madsim.push(measured.per_second()),
                    Err(why) => *madsim = Err(why),
                }
            }
        }
    }
    results
}
