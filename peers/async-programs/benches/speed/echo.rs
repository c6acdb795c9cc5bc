//! Bytes there and back, over a stream. madsim sends nothing before a flush.

use super::{TcpListener, TcpStream, answered, spawn};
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

/// Asks a server again and again.
pub async fn ask(server: &str) -> io::Result<()> {
    let mut stream = TcpStream::connect(server).await?;
    loop {
        exchange(&mut stream).await?;
    }
}

/// Asks a server once.
pub async fn exchange(stream: &mut TcpStream) -> io::Result<()> {
    let mut bytes = [7; 64];
    stream.write_all(&bytes).await?;
    stream.flush().await?;
    stream.read_exact(&mut bytes).await?;
    answered();
    Ok(())
}
