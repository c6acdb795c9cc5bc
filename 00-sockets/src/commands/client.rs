//! `sockets client`: sends requests, and prints the reply and the round-trip times. Provided code.

use super::{Service, positive_duration, round_trips};
use simnet::delay::Micros;
use simnet::local::address::remote_advice;
use simnet::report::print_line;
use simnet::text::{plural, warn};
use sockets::client::{Client, ClientError};
use sockets::message::Reply;
use sockets::udp::{CountClient, CountError};
use std::net::{IpAddr, ToSocketAddrs};
use std::process::ExitCode;

const DEFAULT_TRIES: u32 = 5;

fn parse_u64(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("expected an integer from 0 to {}", u64::MAX))
}

#[derive(clap::Args)]
pub struct Arguments {
    /// The server's host name or IP address.
    ip: String,
    /// The server's port.
    port: u16,
    /// The number whose factorial to request, or the datagram size in bytes with `--service count`.
    #[arg(allow_negative_numbers = true, value_parser = parse_u64)]
    number: u64,
    /// The number of requests to send.
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    iterations: u64,
    /// The service to use.
    #[arg(long, value_enum, default_value_t = Service::Factorial)]
    service: Service,
    /// How long to wait for the connection, and for each reply.
    #[arg(long, default_value = "5s", value_parser = positive_duration)]
    timeout: Micros,
    /// UDP only: the maximum number of times to send each request. The attempts share the timeout equally.
    #[arg(long, default_value_t = DEFAULT_TRIES, value_parser = clap::value_parser!(u32).range(1..))]
    tries: u32,
}

/// Runs the client of the selected service.
pub fn ask(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let result = match arguments.service {
        Service::Factorial => factorial(arguments),
        Service::Count => count(arguments),
    };
    match result {
        Err(error) if is_unreachable(&error) => {
            anyhow::bail!("{error}{}", remote_advice(&arguments.ip, "--host"))
        }
        result => result,
    }
}

fn is_unreachable(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(ClientError::Unreachable(..)))
        || matches!(error.downcast_ref(), Some(CountError::Unreachable(..) | CountError::Silent(..)))
}

fn factorial(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    if arguments.tries != DEFAULT_TRIES {
        warn("warning: ignoring --tries, because --service factorial uses TCP, which retransmits by itself");
    }
    let mut client = Client::connect(&arguments.ip, arguments.port, arguments.timeout.into())?;
    let (reply, times) = client.ask_often(arguments.number, arguments.iterations)?;
    let (status, answer) = match reply {
        Reply::Factorial(product) => (ExitCode::SUCCESS, format!("{}! = {product}", arguments.number)),
        Reply::TooLarge(number) => {
            (ExitCode::FAILURE, format!("{number}! does not fit in 128 bits; the maximum is 34!"))
        }
        Reply::Malformed(why) => (ExitCode::FAILURE, format!("the server rejected the request: {why}")),
    };
    print_line(answer)?;
    print_line(round_trips::report(&times))?;
    // Close last, so that the reply is printed even if the server keeps the connection open.
    client.finish()?;
    Ok(status)
}

/// Replaces a name that maps to a loopback address with `localhost`. A server on all interfaces answers a datagram for
/// 127.0.1.1 from 127.0.0.1, and the client would ignore that reply.
fn udp_host(host: &str) -> &str {
    let is_name = host.parse::<IpAddr>().is_err();
    let mut addresses = (host, 0).to_socket_addrs().unwrap_or_default();
    if is_name && addresses.any(|address| address.ip().is_loopback()) { "localhost" } else { host }
}

fn count(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let per_attempt = Micros((arguments.timeout.0 / u64::from(arguments.tries)).max(1));
    let mut client =
        CountClient::new(udp_host(&arguments.ip), arguments.port, per_attempt.into(), arguments.tries)?;
    let length = usize::try_from(arguments.number).unwrap_or(usize::MAX);
    let (last, times) = client.count_often(length, arguments.iterations)?;
    if let Some(counted) = last {
        print_line(format_args!(
            "{} of {} bytes, {} retransmitted; the server has counted {} bytes in total",
            plural(arguments.iterations, "datagram"),
            counted.length,
            client.resent,
            counted.total
        ))?;
    }
    print_line(round_trips::report(&times))?;
    Ok(ExitCode::SUCCESS)
}
