//! An in-process HTTP proxy that adds a path prefix to one request. Provided code.
//!
//! The `influxdb2` crate ignores the path in a server's URL, but a reverse proxy in front of the database may
//! need it.

use super::address::Address;
use std::io;
use std::net::Ipv4Addr;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

/// Starts a proxy for `server` on a free loopback port, and returns the proxy's URL.
///
/// # Errors
/// Fails if no port can be bound.
pub async fn open(server: &Address) -> io::Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(forward(listener, server.clone()));
    Ok(url)
}

/// Forwards one connection, rewriting its first request line.
async fn forward(listener: TcpListener, to: Address) -> io::Result<()> {
    let mut client = BufReader::new(listener.accept().await?.0);
    let mut line = String::new();
    client.read_line(&mut line).await?;
    let mut server = TcpStream::connect((to.host.as_str(), to.port)).await?;
    server.write_all(prefixed(&line, &to.prefix).as_bytes()).await?;
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}

/// Rewrites the request line `POST http://HOST/PATH HTTP/1.1` to `POST /PREFIX/PATH HTTP/1.1`.
fn prefixed(line: &str, prefix: &str) -> String {
    if let Some((method, url)) = line.split_once(" http://")
        && let Some((_host, path)) = url.split_once('/')
    {
        return format!("{method} {prefix}/{path}");
    }
    line.to_string()
}
