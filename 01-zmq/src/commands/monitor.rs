//! `zmq monitor`: prints the connection events of a socket. Provided code.

use super::options::{DEFAULT_TIMEOUT, warn_unused};
use super::terminal::{print_line, suggest};
use anyhow::Result;
use clap::{Args, ValueEnum};
use futures_util::StreamExt;
use simnet::delay::Micros;
use std::future::pending;
use std::sync::Arc;
use tokio::task::yield_now;
use zeromq::{PubSocket, PullSocket, RepSocket, RouterSocket, Socket, SocketRecv, SubSocket};
use zmq::endpoint;
use zmq::monitor::ledger::Event;
use zmq::monitor::watch::watch;
use zmq::relay::{Inbound, Rules, outbound};

/// The default port.
const PORT: u16 = 5555;

/// The arguments of `zmq monitor`.
#[derive(Args)]
pub struct Arguments {
    /// The socket type.
    #[arg(long, value_enum, default_value_t = Kind::Rep)]
    kind: Kind,
    /// The port to listen on; 0 picks a free port and prints it.
    #[arg(long, default_value_t = PORT)]
    port: u16,
    /// The host or endpoint to listen on [default: 127.0.0.1].
    #[arg(long)]
    bind: Option<String>,
    /// Connect to this endpoint instead of listening.
    #[arg(long)]
    connect: Option<String>,
    /// Exit after this many events.
    #[arg(long)]
    events: Option<usize>,
    /// The timeout for connecting.
    #[arg(long, default_value_t = DEFAULT_TIMEOUT)]
    timeout: Micros,
}

/// A socket type. Sockets notice a disconnection only while they receive, except for PUB, which notices it
/// immediately.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    /// Receives requests.
    Rep,
    /// Receives tasks.
    Pull,
    /// Addresses its peers by identity.
    Router,
    /// Receives publications, and reconnects automatically.
    Sub,
    /// Sends publications.
    Pub,
}

/// Opens a socket and prints its events. Received messages are discarded.
pub async fn monitor(arguments: &Arguments) -> Result<()> {
    match arguments.kind {
        Kind::Rep => show::<RepSocket>(discard, arguments).await,
        Kind::Pull => show::<PullSocket>(discard, arguments).await,
        Kind::Router => show::<RouterSocket>(discard, arguments).await,
        Kind::Sub => show::<SubSocket>(discard, arguments).await,
        Kind::Pub => show::<PubSocket>(async |_| pending().await, arguments).await,
    }
}

/// Receives and discards one message. The socket notices disconnections only while this is pending.
async fn discard(socket: &mut impl SocketRecv) {
    let _ = socket.recv().await;
}

/// Opens a socket of type `S`, and prints its events. Meanwhile, it calls `receive` in a loop, so that the
/// socket notices disconnections.
async fn show<S: Socket>(receive: impl AsyncFn(&mut S), arguments: &Arguments) -> Result<()> {
    let mut socket = S::new();
    let mut events = watch(&mut socket).take(arguments.events.unwrap_or(usize::MAX));
    let address = arguments.connect.as_deref().or(arguments.bind.as_deref()).unwrap_or("127.0.0.1");
    let at = endpoint::from_flags(address, arguments.port, PORT)?;
    let inbound = if arguments.connect.is_some() {
        warn_unused(&[("--bind", arguments.bind.is_some())], "--connect connects instead of listening");
        outbound::connect(&mut socket, &at, arguments.timeout.into()).await?;
        None
    } else {
        warn_unused(&[("--timeout", arguments.timeout != DEFAULT_TIMEOUT)], "there is no --connect");
        let sent_away = Arc::new(|why| print_line(&format!("disconnected a peer: {why}")));
        let opened = Inbound::with(&at, &mut socket, Rules { sent_away, ..Rules::default() }).await;
        Some(opened.map_err(|error| error.with_port_flag(endpoint::port_flag(address, "--bind")))?)
    };

    if inbound.is_some() && matches!(arguments.kind, Kind::Rep) {
        suggest("to see events, connect to this socket, as `zmq hello client --requests 0` does");
    }

    let printing = async {
        while let Some((mut event, connected)) = events.next().await {
            // The socket sits behind a relay and reports only loopback addresses, so translate
            // them to the external ones.
            if let Event::Listening(address)
            | Event::Accepted(_, address)
            | Event::Connected(_, address)
            | Event::Disconnected(_, address) = &mut event
            {
                *address = match &inbound {
                    Some(inbound) => inbound.outside(address),
                    None => at.clone(),
                };
            }
            let noun = if connected == 1 { "connection" } else { "connections" };
            print_line(&format!("{event} ({connected} {noun} open)"));
        }
    };
    let receiving = async {
        loop {
            receive(&mut socket).await;
            // Yield, so that a socket that keeps returning errors does not starve the other tasks.
            yield_now().await;
        }
    };
    tokio::select! {
        () = printing => {}
        () = receiving => {}
    }
    Ok(())
}
