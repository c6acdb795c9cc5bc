//! Starts a TCP server with a service of your own, and sends it one framed request. It needs Parts A to C.
//!
//! ```console
//! $ cargo run -p lab-sockets --example framed -- hello
//! the reply is HELLO
//! ```

use anyhow::{Context, Result};
use sockets::deadline::Until;
use sockets::serve::{House, Model, Running, Settings};
use sockets::stream::{read_frame, write_frame};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

/// Without a limit, a header of 4 bytes could make this program allocate 4 GiB.
const MAX_REPLY_BYTES: usize = 1 << 20;

fn main() -> Result<()> {
    let text = std::env::args().nth(1).context("usage: framed TEXT")?;

    // The server does the framing, so a service only maps one payload to another. Port 0 picks a free port.
    let mut context = House::new(Settings::default(), Arc::new(|_event| {}));
    context.service = Arc::new(|request| Some(request.to_ascii_uppercase()));
    let server = Running::on(TcpListener::bind("127.0.0.1:0")?, Model::Threads, context)?;

    // One deadline covers the request and its reply, so that a silent server cannot block the client forever.
    let connection = TcpStream::connect(server.address)?;
    let mut stream = Until::new(&connection, Duration::from_secs(10));
    write_frame(&mut stream, text.as_bytes())?;
    let reply = read_frame(&mut stream, MAX_REPLY_BYTES)?.context("the server closed the connection")?;
    println!("the reply is {}", String::from_utf8_lossy(&reply));
    Ok(())
}
