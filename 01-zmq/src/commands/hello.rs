//! Request and reply: `server`, `client`.

use super::terminal::{LINGER, say};
use anyhow::{Result, anyhow};
use clap::Subcommand;
use simnet::delay::Micros;
use simnet::report::wall_clock;
use zeromq::{RepSocket, ReqSocket, Socket};
use zmq::endpoint::endpoint;
use zmq::hello::client::ask;
use zmq::hello::server::{Event, serve};
use zmq::relay::{Inbound, outbound};

/// The usual port.
const PORT: u16 = 5555;

/// The programs of `zmq hello`.
#[derive(Subcommand)]
pub enum Role {
    /// Answer `World` to each `Hello`.
    Server {
        /// The port; with 0 the system chooses a free one, and the first line says which.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// The address to listen on, with port or path, instead of this machine's at --port.
        #[arg(long)]
        bind: Option<String>,
        /// How long each request takes.
        #[arg(long, default_value = "0us")]
        service_time: Micros,
    },
    /// Say `Hello`, and wait for `World`.
    Client {
        /// The server: a host, tcp://HOST:PORT or ipc://PATH.
        #[arg(default_value = "127.0.0.1")]
        ip: String,
        /// The server's port, where only a host is given.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// How often to ask.
        #[arg(long, default_value_t = 10)]
        requests: u32,
        /// How long to wait for a connection, and for a reply.
        #[arg(long, default_value = "5s")]
        patience: Micros,
    },
}

/// Serves, or asks.
pub async fn hello(role: Role) -> Result<()> {
    match role {
        Role::Server { port, bind, service_time } => {
            let at = endpoint(bind.as_deref().unwrap_or("127.0.0.1"), port)?;
            let mut socket = RepSocket::new();
            let inbound = Inbound::open(&at, &mut socket).await?;
            say(&format!("listening on {} (REP)", inbound.address));
            let told = |event| match event {
                Event::Answered(reply) => say(&format!("answered: {reply}")),
                Event::Gone(why) => say(&format!("could not answer: {why}")),
                Event::Malformed(why) => say(&format!("passed over what is no request: {why}")),
            };
            match serve(&mut socket, service_time.into(), told).await {}
        }
        Role::Client { ip, port, requests, patience } => {
            let mut socket = ReqSocket::new();
            let outbound = outbound::connect(&mut socket, &endpoint(&ip, port)?, patience.into()).await?;
            let begun = wall_clock();
            for number in 1..=requests {
                let asked = ask(&mut socket, patience.into()).await;
                asked.map_err(|error| anyhow!("request {number} of {requests}: {error}"))?;
                say(&format!("request {number}: World"));
            }
            let micros = wall_clock().saturating_sub(begun).as_micros();
            // Without a request, our side of the handshake may still be on its way.
            drop(socket);
            outbound.finish(LINGER).await?;
            say(&format!("{requests} replies in {}.{:03} ms", micros / 1000, micros % 1000));
            Ok(())
        }
    }
}
