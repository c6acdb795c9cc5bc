//! Show the events of a socket.

use super::terminal::say;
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

/// The usual port.
const PORT: u16 = 5555;

/// The arguments of `zmq monitor`.
#[derive(Args)]
pub struct Arguments {
    /// The kind of socket.
    #[arg(long, value_enum, default_value_t = Kind::Rep)]
    kind: Kind,
    /// The port to listen on; with 0 the system chooses a free one.
    #[arg(long, default_value_t = PORT)]
    port: u16,
    /// The address to listen on, with port or path, instead of this machine's at --port.
    #[arg(long)]
    bind: Option<String>,
    /// Connect there instead of listening.
    #[arg(long, conflicts_with = "bind")]
    connect: Option<String>,
    /// End after so many events.
    #[arg(long)]
    events: Option<usize>,
    /// How long to wait for a connection.
    #[arg(long, default_value = "5s")]
    patience: Micros,
}

/// A kind of socket. A socket notices a loss while it receives; a PUB, which does not receive, notices it at once.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    /// Answers requests.
    Rep,
    /// Takes tasks.
    Pull,
    /// Knows its peers by name.
    Router,
    /// Receives publications; after a loss it connects again.
    Sub,
    /// Publishes.
    Pub,
}

/// Opens a socket, and shows its events. Received messages are discarded.
pub async fn monitor(arguments: &Arguments) -> Result<()> {
    match arguments.kind {
        Kind::Rep => show::<RepSocket>(throw_away, arguments).await,
        Kind::Pull => show::<PullSocket>(throw_away, arguments).await,
        Kind::Router => show::<RouterSocket>(throw_away, arguments).await,
        Kind::Sub => show::<SubSocket>(throw_away, arguments).await,
        Kind::Pub => show::<PubSocket>(async |_| pending().await, arguments).await,
    }
}

/// While this is pending, the socket notices a loss; the messages are discarded.
async fn throw_away(socket: &mut impl SocketRecv) {
    let _ = socket.recv().await;
}

async fn show<S: Socket>(receive: impl AsyncFn(&mut S), arguments: &Arguments) -> Result<()> {
    let mut socket = S::new();
    let mut events = watch(&mut socket).take(arguments.events.unwrap_or(usize::MAX));
    let at = arguments.connect.as_deref().or(arguments.bind.as_deref()).unwrap_or("127.0.0.1");
    let at = endpoint::endpoint(at, arguments.port)?;
    let inbound = if arguments.connect.is_some() {
        outbound::connect(&mut socket, &at, arguments.patience.into()).await?;
        None
    } else {
        let sent_away = Arc::new(|why| say(&format!("sent away: {why}")));
        Some(Inbound::with(&at, &mut socket, Rules { sent_away, ..Rules::default() }).await?)
    };
    let telling = async {
        while let Some((mut event, connected)) = events.next().await {
            // The socket sees the connections of its proxy. The line gives the address outside instead.
            if let Event::Listening(address)
            | Event::Accepted(_, address)
            | Event::Connected(_, address)
            | Event::Disconnected(_, address) = &mut event
            {
                *address = inbound.as_ref().map_or_else(|| at.clone(), |inbound| inbound.outside(address));
            }
            let open = if connected == 1 { "connection" } else { "connections" };
            say(&format!("{event} ({connected} {open} open)"));
        }
    };
    let receiving = async {
        loop {
            receive(&mut socket).await;
            // A socket that returns an error each time must still let other tasks run.
            yield_now().await;
        }
    };
    tokio::select! {
        () = telling => {}
        () = receiving => {}
    }
    Ok(())
}
