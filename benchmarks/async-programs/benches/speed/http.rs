//! An echo server and client that use hyper and HTTP/1.1.

use super::{TcpListener, TcpStream, count_response};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::HOST;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use std::error::Error;

pub async fn serve() -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let echo = service_fn(async |request: Request<Incoming>| {
            Ok::<_, hyper::Error>(Response::new(Full::new(request.into_body().collect().await?.to_bytes())))
        });
        // Disable the `Date` header, because the real time would make runs nondeterministic.
        let mut server = hyper::server::conn::http1::Builder::new();
        tokio::spawn(server.auto_date_header(false).serve_connection(TokioIo::new(stream), echo));
    }
}

/// Sends requests forever, one at a time, over one connection.
pub async fn client_loop(server: &str) -> Result<(), Box<dyn Error>> {
    let stream = TokioIo::new(TcpStream::connect(server).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
    tokio::spawn(connection);
    loop {
        sender.ready().await?;
        let body = Full::new(Bytes::from_static(&[7; 64]));
        let response = sender.send_request(Request::post("/echo").header(HOST, server).body(body)?).await?;
        assert_eq!(response.into_body().collect().await?.to_bytes().len(), 64);
        count_response();
    }
}
