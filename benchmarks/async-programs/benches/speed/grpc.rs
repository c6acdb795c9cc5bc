//! An echo server and client that use tonic and gRPC.

use super::{TcpListener, TcpStream, count_response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use std::convert::Infallible;
use std::error::Error;
use std::future::ready;
use std::io;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body as HttpBody, BoxFuture, Service, StdError, http};
use tonic::server::NamedService;
use tonic::transport::Endpoint;
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Payload {
    #[prost(bytes = "vec", tag = "1")]
    bytes: Vec<u8>,
}

/// A handwritten equivalent of the code generated for `service Echo { rpc Say(Payload) returns (Payload); }`.
#[derive(Clone)]
pub struct Echo;

impl NamedService for Echo {
    const NAME: &'static str = "Echo";
}

impl<B> Service<http::Request<B>> for Echo
where
    B: HttpBody + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        Box::pin(async move {
            match request.uri().path() {
                "/Echo/Say" => Ok(tonic::server::Grpc::new(ProstCodec::default()).unary(Echo, request).await),
                _ => Ok(Status::unimplemented("the only method is Say").into_http()),
            }
        })
    }
}

impl tonic::server::UnaryService<Payload> for Echo {
    type Response = Payload;
    type Future = std::future::Ready<Result<Response<Payload>, Status>>;

    fn call(&mut self, request: Request<Payload>) -> Self::Future {
        ready(Ok(Response::new(request.into_inner())))
    }
}

pub async fn serve() -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let mut server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        let served = TowerToHyperService::new(Echo);
        tokio::spawn(server.auto_date_header(false).serve_connection(TokioIo::new(stream), served));
    }
}

/// Connects tonic's client to the given address, using the `TcpStream` of the simulator under test.
#[derive(Clone)]
struct Connector(String);

impl Service<http::Uri> for Connector {
    type Response = TokioIo<TcpStream>;
    type Error = io::Error;
    type Future = BoxFuture<Self::Response, io::Error>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: http::Uri) -> Self::Future {
        let server = self.0.clone();
        Box::pin(async move { TcpStream::connect(server).await.map(TokioIo::new) })
    }
}

/// Sends requests forever, one at a time, over one connection.
pub async fn client_loop(server: &str) -> Result<(), Box<dyn Error>> {
    let endpoint = Endpoint::from_shared(format!("http://{server}"))?;
    let mut client =
        tonic::client::Grpc::new(endpoint.connect_with_connector(Connector(server.to_owned())).await?);
    loop {
        client.ready().await?;
        let path = PathAndQuery::from_static("/Echo/Say");
        let codec = ProstCodec::<Payload, Payload>::default();
        let response = client.unary(Request::new(Payload { bytes: vec![7; 64] }), path, codec).await?;
        assert_eq!(response.into_inner().bytes.len(), 64);
        count_response();
    }
}
