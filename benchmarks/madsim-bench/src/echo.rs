//! The echo benchmark on madsim's TCP streams. It shares its client and server code with the other
//! simulators.

#[path = "../../async-programs/benches/speed/clock.rs"]
mod clock;
#[path = "../../async-programs/benches/speed/echo.rs"]
mod programs;

use madsim::net::{TcpListener, TcpStream};
use madsim::runtime::Runtime;
use madsim::task::spawn;
use std::cell::Cell;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

thread_local! {
    static RESPONSES: Cell<u64> = const { Cell::new(0) };
}

fn count_response() {
    RESPONSES.set(RESPONSES.get() + 1);
}

pub fn main(clients: u64, warm_up: u64, responses: u64) {
    let mut config = madsim::Config::default();
    config.net.send_latency = Duration::from_millis(1)..Duration::from_millis(10);
    config.net.packet_loss_rate = 0.0;
    let runtime = Runtime::with_seed_and_config(1, config);
    let address = |node: u32| IpAddr::V4(Ipv4Addr::from(0x0a00_0001 + node));
    runtime
        .create_node()
        .ip(address(0))
        .build()
        .spawn(async { programs::serve().await.expect("the server failed") });
    for client in 1..=clients as u32 {
        runtime.create_node().ip(address(client)).build().spawn(async {
            // Give the server time to start listening.
            madsim::time::sleep(Duration::from_millis(1)).await;
            programs::client_loop("10.0.0.1:80").await.expect("the client failed")
        });
    }
    // Advance virtual time in small steps, so that the run does not overshoot the goal by much.
    let run_for_responses = |count: u64| {
        let goal = RESPONSES.get() + count;
        runtime.block_on(async {
            while RESPONSES.get() < goal {
                madsim::time::sleep(Duration::from_millis(100)).await;
            }
        });
    };
    run_for_responses(warm_up);
    let before = RESPONSES.get();
    let start = clock::cpu_time();
    run_for_responses(responses);
    println!("delivered={} nanoseconds={}", RESPONSES.get() - before, (clock::cpu_time() - start).as_nanos());
}
