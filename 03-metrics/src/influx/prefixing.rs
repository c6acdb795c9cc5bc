//! An HTTP proxy inside this program, for the one request of the crate `influxdb2`: the crate asks at the root of a server, whatever path its address
//! has. The proxy puts the path of the address before that of the request, as a reverse proxy before the database expects it. A shell.

use super::address::Address;
use std::io;
use std::net::Ipv4Addr;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

/// Starts a proxy before this server, and returns its address.
///
/// # Errors
/// When no port is free on the loopback.
pub async fn open(server: &Address) -> io::Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(pass_on(listener, server.clone()));
    Ok(url)
}

/// Passes on one request and its answer.
async fn pass_on(listener: TcpListener, to: Address) -> io::Result<()> {
    let mut client = BufReader::new(listener.accept().await?.0);
    let mut line = String::new();
    client.read_line(&mut line).await?;
    let mut server = TcpStream::connect((to.host.as_str(), to.port)).await?;
    server.write_all(prefixed(&line, &to.prefix).as_bytes()).await?;
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}

/// The first line of a request to a proxy, `POST http://HOST/PATH HTTP/1.1`, as one to the server itself: `POST /PREFIX/PATH HTTP/1.1`.
fn prefixed(line: &str, prefix: &str) -> String {
    let parts =
        line.split_once(" http://").and_then(|(method, rest)| Some((method, rest.split_once('/')?.1)));
    parts.map_or_else(|| line.to_string(), |(method, path)| format!("{method} {prefix}/{path}"))
}
