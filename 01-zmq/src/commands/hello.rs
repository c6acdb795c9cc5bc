//! `zmq hello`: a request-reply server and client. Provided code.

use super::options::Bind;
use super::terminal::{LINGER, print_line};
use anyhow::{Result, anyhow};
use clap::Subcommand;
use simnet::delay::Micros;
use simnet::report::wall_clock;
use zeromq::{RepSocket, ReqSocket, Socket};
use zmq::endpoint;
use zmq::hello::client::ask;
use zmq::hello::server::{Event, serve};
use zmq::relay::{Rules, outbound};

/// The default port.
const PORT: u16 = 5555;

/// The programs of `zmq hello`.
#[derive(Subcommand)]
pub enum Role {
    /// Reply `World` to each `Hello`.
    Server {
        /// The port to listen on; 0 picks a free port and prints it.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// The host or endpoint to listen on [default: 127.0.0.1].
        #[arg(long)]
        bind: Option<String>,
        /// The processing time of each request.
        #[arg(long, default_value = "0us")]
        service_time: Micros,
    },
    /// Send `Hello` and wait for `World`.
    Client {
        /// The server: a host, tcp://HOST:PORT or ipc://PATH.
        #[arg(default_value = "127.0.0.1")]
        ip: String,
        /// The server's port, if only a host is given.
        #[arg(long, default_value_t = PORT)]
        port: u16,
        /// The number of requests to send.
        #[arg(long, default_value_t = 10)]
        requests: u32,
        /// The timeout for connecting and for each reply.
        #[arg(long, default_value = "5s")]
        timeout: Micros,
    },
}

/// Runs the server or the client.
pub async fn hello(role: Role) -> Result<()> {
    match role {
        Role::Server { port, bind, service_time } => {
            let bind = Bind::new(bind.as_deref(), port, PORT)?;
            let mut socket = RepSocket::new();
            let inbound = bind.open(&mut socket, Rules::default()).await?;
            print_line(&format!("listening on {} (REP)", inbound.address));
            let observe = |event| match event {
                Event::Answered(reply) => print_line(&format!("answered: {reply}")),
                Event::Gone(why) => print_line(&format!("could not answer: {why}")),
                Event::Malformed(why) => print_line(&format!("ignored a malformed request: {why}")),
            };
            match serve(&mut socket, service_time.into(), observe).await {}
        }
        Role::Client { ip, port, requests, timeout } => {
            let mut socket = ReqSocket::new();
            let at = endpoint::from_flags(&ip, port, PORT)?;
            let outbound = outbound::connect(&mut socket, &at, timeout.into()).await?;
            let begun = wall_clock();
            for number in 1..=requests {
                let asked = ask(&mut socket, timeout.into()).await;
                asked.map_err(|error| anyhow!("request {number} of {requests}: {error}"))?;
                print_line(&format!("request {number}: World"));
            }
            let micros = wall_clock().saturating_sub(begun).as_micros();
            // The socket sends through a relay. If no request was sent, that relay may still hold
            // our half of the ZMTP handshake, so flush it before exiting.
            drop(socket);
            outbound.finish(LINGER).await?;
            print_line(&format!("{requests} replies in {}.{:03} ms", micros / 1000, micros % 1000));
            Ok(())
        }
    }
}
