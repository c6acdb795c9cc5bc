//! An echo server and client that exchange 64 bytes over TCP. They flush explicitly, because madsim sends
//! nothing until a flush.

use super::{TcpListener, TcpStream, count_response, spawn};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub async fn serve() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        spawn(async move {
            let mut bytes = [0; 64];
            while stream.read_exact(&mut bytes).await.is_ok() {
                stream.write_all(&bytes).await?;
                stream.flush().await?;
            }
            io::Result::Ok(())
        });
    }
}

/// Sends requests forever, one at a time, over one connection.
pub async fn client_loop(server: &str) -> io::Result<()> {
    let mut stream = TcpStream::connect(server).await?;
    loop {
        exchange(&mut stream).await?;
    }
}

/// Sends one request and waits for the response.
pub async fn exchange(stream: &mut TcpStream) -> io::Result<()> {
    let mut bytes = [7; 64];
    stream.write_all(&bytes).await?;
    stream.flush().await?;
    stream.read_exact(&mut bytes).await?;
    count_response();
    Ok(())
}
