//! Show the events of a socket.

use super::terminal::say;
use anyhow::Result;
use clap::{Args, ValueEnum};
use futures_util::{Stream, StreamExt};
use simnet::delay::Micros;
use simnet::lab::block_on;
use std::future::pending;
use std::process::ExitCode;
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
pub fn monitor(arguments: &Arguments) -> Result<ExitCode> {
    match arguments.kind {
        Kind::Rep => block_on(show::<RepSocket>(throw_away, arguments)),
        Kind::Pull => block_on(show::<PullSocket>(throw_away, arguments)),
        Kind::Router => block_on(show::<RouterSocket>(throw_away, arguments)),
        Kind::Sub => block_on(show::<SubSocket>(throw_away, arguments)),
        Kind::Pub => block_on(show::<PubSocket>(async |_| pending().await, arguments)),
    }
}

/// While this is pending, the socket notices a loss; the messages are discarded.
async fn throw_away(socket: &mut impl SocketRecv) {
    let _ = socket.recv().await;
}

async fn show<S: Socket>(receive: impl AsyncFn(&mut S), arguments: &Arguments) -> Result<ExitCode> {
    let mut socket = S::new();
    let mut events = watch(&mut socket);
    let outside = match &arguments.connect {
        Some(at) => {
            let at = endpoint::endpoint(at, arguments.port)?;
            outbound::connect(&mut socket, &at, arguments.patience.into()).await?;
            Outside::Peer(at)
        }
        None => {
            let at = arguments.bind.as_deref().unwrap_or("127.0.0.1");
            let at = endpoint::endpoint(at, arguments.port)?;
            let sent_away = Arc::new(|why| say(&format!("sent away: {why}")));
            Outside::Inbound(Inbound::with(&at, &mut socket, Rules { sent_away, ..Rules::default() }).await?)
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
        () = tell(&mut events, &outside, arguments.events.unwrap_or(usize::MAX)) => {}
        () = receiving => {}
    }
    Ok(ExitCode::SUCCESS)
}

/// The socket sees the connections of its proxy. This gives the peers' addresses instead.
enum Outside {
    /// The socket listens behind this inbound proxy.
    Inbound(Inbound),
    /// The socket's outbound proxy leads to this peer.
    Peer(String),
}

impl Outside {
    /// The outside address for the socket's address `inside`.
    fn name(&self, inside: &str) -> String {
        match self {
            Outside::Inbound(inbound) => inbound.outside(inside),
            Outside::Peer(peer) => peer.clone(),
        }
    }

    fn sees(&self, event: Event) -> Event {
        match event {
            Event::Listening(at) => Event::Listening(self.name(&at)),
            Event::Accepted(connection, from) => Event::Accepted(connection, self.name(&from)),
            Event::Connected(connection, to) => Event::Connected(connection, self.name(&to)),
            Event::Disconnected(connection, from) => Event::Disconnected(connection, self.name(&from)),
            event => event,
        }
    }
}

async fn tell(events: &mut (impl Stream<Item = (Event, usize)> + Unpin), outside: &Outside, most: usize) {
    let mut told = 0;
    while told < most {
        let Some((event, connected)) = events.next().await else { return };
        let event = outside.sees(event);
        let open = if connected == 1 { "connection" } else { "connections" };
        say(&format!("{event} ({connected} {open} open)"));
        told += 1;
    }
}
