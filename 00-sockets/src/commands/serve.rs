//! `sockets serve`: runs a server until the process is killed. Provided code.

use super::{Service, positive_duration};
use anyhow::{Context, anyhow};
use simnet::delay::Micros;
use simnet::local::address::{listen_ip, port_advice};
use simnet::report::print_line;
use simnet::text::warn;
use sockets::serve::{Event, House, Model, Settings, listen};
use std::fmt;
use std::io::{self, ErrorKind, IsTerminal};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::process::ExitCode;
use std::sync::Arc;

const DEFAULT_BACKLOG: i32 = 128;
const DEFAULT_TIMEOUT: Micros = Micros(30_000_000);

#[derive(clap::Args)]
pub struct Arguments {
    /// TCP only: the concurrency model (iterative, threads, poll or async). Default: threads.
    #[arg(long)]
    model: Option<Model>,
    /// The service to provide.
    #[arg(long, value_enum, default_value_t = Service::Factorial)]
    service: Service,
    /// The address to listen on. A host name other than localhost means all interfaces.
    #[arg(long, default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST), value_parser = listen_ip)]
    host: IpAddr,
    /// The port to listen on. With 0, the OS picks a free port, which the first line of output shows.
    #[arg(long, default_value_t = 0)]
    port: u16,
    /// TCP only: the maximum number of connections waiting to be accepted.
    #[arg(long, default_value_t = DEFAULT_BACKLOG, value_parser = clap::value_parser!(i32).range(1..))]
    backlog: i32,
    /// TCP only: how long a connection may be idle before the server closes it.
    #[arg(long, default_value_t = DEFAULT_TIMEOUT, value_parser = positive_duration)]
    timeout: Micros,
}

/// Runs the server of the selected service.
pub fn serve(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let address = SocketAddr::new(arguments.host, arguments.port);
    match arguments.service {
        Service::Factorial => factorial(arguments, arguments.model.unwrap_or(Model::Threads), address),
        Service::Count => {
            warn_of_tcp_flags(arguments);
            count(address)
        }
    }
}

fn warn_of_tcp_flags(arguments: &Arguments) {
    for (flag, is_given) in [
        ("--model", arguments.model.is_some()),
        ("--backlog", arguments.backlog != DEFAULT_BACKLOG),
        ("--timeout", arguments.timeout != DEFAULT_TIMEOUT),
    ] {
        if is_given {
            warn(format_args!(
                "warning: ignoring {flag}, because --service count uses UDP, which has no connections"
            ));
        }
    }
}

fn factorial(arguments: &Arguments, model: Model, address: SocketAddr) -> anyhow::Result<ExitCode> {
    let listener = listen(address, arguments.backlog).map_err(|error| listen_error(address, error))?;
    print_line(format_args!("listening on {} (tcp, {model})", listener.local_addr()?))?;
    suggest_client(listener.local_addr()?, "13 1000");
    let settings = Settings { patience: arguments.timeout.into(), ..Settings::default() };
    let observer = Arc::new(|event: Event| match event {
        Event::Accepted(peer) => log(format_args!("{peer} connected")),
        Event::Answered(_) => {}
        Event::Closed(peer, ending) => log(format_args!("{peer} {ending}")),
        Event::NotAccepted(why) => log(format_args!("could not accept a connection: {why}")),
    });
    sockets::serve::serve(model, listener, &House::new(settings, observer)).context("the server failed")?;
    Ok(ExitCode::SUCCESS)
}

/// Shows a person at a terminal how to reach the server at `address` from this machine.
fn suggest_client(address: SocketAddr, request: &str) {
    if io::stderr().is_terminal() {
        let host =
            if address.ip().is_unspecified() { "localhost".to_string() } else { address.ip().to_string() };
        warn(format_args!("in another terminal, run: sockets client {host} {} {request}", address.port()));
    }
}

fn count(address: SocketAddr) -> anyhow::Result<ExitCode> {
    let socket = UdpSocket::bind(address).map_err(|error| listen_error(address, error))?;
    print_line(format_args!("listening on {} (udp)", socket.local_addr()?))?;
    suggest_client(socket.local_addr()?, "100 10 --service count");
    let observer = |peer, counted: Result<sockets::datagram::Counted, _>| match counted {
        Ok(counted) => log(format_args!("{peer} {} bytes, {} in total", counted.length, counted.total)),
        Err(why) => log(format_args!("{peer} ignored: {why}")),
    };
    sockets::udp::serve(&socket, observer, || false).context("the server failed")?;
    Ok(ExitCode::SUCCESS)
}

/// Logs an event. Write errors are ignored, because a full disk or a closed pipe must not stop the server.
fn log(event: fmt::Arguments<'_>) {
    let _ = print_line(event);
}

/// Adds the address and a suggested fix to an error from binding or listening.
fn listen_error(address: SocketAddr, error: io::Error) -> anyhow::Error {
    let advice = match error.kind() {
        ErrorKind::AddrNotAvailable => " (--host must be an address of this machine)".to_string(),
        _ => port_advice(&error, "--port (0 picks a free one)"),
    };
    anyhow!("could not listen on {address}: {error}{advice}")
}
