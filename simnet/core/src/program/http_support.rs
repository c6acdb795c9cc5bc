//! The trait implementations that let hyper, tonic and axum use simulated sockets.

use super::current_node;
use super::net::TcpStream;
use http::header::{DATE, HeaderValue};
use http::{Response, Uri};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use std::future::Future;
use std::io::{Error, ErrorKind, Result};
use std::pin::Pin;
use std::task::{Context, Poll};
use tower_service::Service;

/// A connector that lets hyper and tonic clients reach simulated nodes. Use it as
/// `Client::builder(…).build(Connector)` or `endpoint.connect_with_connector(Connector)`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Connector;

impl Service<Uri> for Connector {
    type Response = TokioIo<TcpStream>;
    type Error = Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(async move {
            let Some(host) = uri.host() else {
                return Err(Error::new(ErrorKind::InvalidInput, format!("the URI {uri} has no host")));
            };
            let default_port = if uri.scheme_str() == Some("https") { 443 } else { 80 };
            let port = uri.port_u16().unwrap_or(default_port);
            TcpStream::connect((host, port)).await.map(TokioIo::new)
        })
    }
}

impl Connection for TcpStream {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// Sets a constant `Date` header on a response. Without it, hyper inserts the real time, which makes runs
/// nondeterministic. Outside the simulation, the response is returned unchanged.
///
/// Install it as a layer: `map_response(async |response| with_fixed_date(response))` in axum, or
/// `MapResponseLayer::new(with_fixed_date)` in tower.
pub fn with_fixed_date<B>(mut response: Response<B>) -> Response<B> {
    if current_node::try_with(|_| ()).is_some() {
        response.headers_mut().insert(DATE, HeaderValue::from_static("Sat, 01 Jan 2000 00:00:00 GMT"));
    }
    response
}

#[cfg(feature = "tonic")]
impl tonic::transport::server::Connected for TcpStream {
    type ConnectInfo = tonic::transport::server::TcpConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        Self::ConnectInfo { local_addr: self.local_addr().ok(), remote_addr: self.peer_addr().ok() }
    }
}

/// Lets a listener be passed to tonic's `serve_with_incoming`.
#[cfg(feature = "tonic")]
impl tonic::codegen::tokio_stream::Stream for super::net::TcpListener {
    type Item = Result<TcpStream>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_accept(context).map_ok(|(stream, _)| stream).map(Some)
    }
}

#[cfg(feature = "axum")]
impl axum::serve::Listener for super::net::TcpListener {
    type Io = TcpStream;
    type Addr = std::net::SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        super::net::TcpListener::accept(self).await.expect("a simulated `accept` never fails")
    }

    fn local_addr(&self) -> Result<Self::Addr> {
        super::net::TcpListener::local_addr(self)
    }
}
