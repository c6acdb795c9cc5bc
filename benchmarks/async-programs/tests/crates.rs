//! Checks that hyper, tonic and tokio-util run unmodified on simulated sockets. simnet's `store` example
//! covers axum.

#[path = "../benches/speed/grpc.rs"]
mod grpc;
#[path = "../benches/speed/http.rs"]
mod http;

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use http_body_util::Empty;
use hyper::Request;
use hyper_util::rt::TokioExecutor;
use simnet::program::{Connector, Ends, Program, Programs, output, with_fixed_date};
use simnet::swarm::NetworkConditions;
use simnet::tokio::net::{TcpListener, TcpStream};
use simnet::{Chance, Sim, Trial, determinism};
use std::time::Duration;
use tokio_util::codec::{Framed, LengthDelimitedCodec};

fn count_response() {
    output(());
}

/// Asserts that the client gets 20 responses over a network that loses and duplicates packets, and that each
/// run is deterministic.
fn assert_responses<S, C>(
    serve: impl Fn() -> S + Copy + Send + Sync + 'static,
    client_loop: impl Fn() -> C + Copy + Send + Sync + 'static,
) where
    S: Future<Output: Ends> + 'static,
    C: Future<Output: Ends> + 'static,
{
    let loss = Chance::percent(5);
    let duplication = Chance::percent(5);
    let conditions = NetworkConditions { loss, duplication, ..NetworkConditions::default() };
    for seed in 0..10 {
        let run = || -> Sim<Program> {
            let mut programs = Programs::new();
            programs.node("server", serve);
            programs.node("client", client_loop);
            let mut sim = Trial::new(seed, true).sim(programs.cluster()).with_hub(conditions.hub());
            sim.must_reach("the client receives 20 responses", Duration::from_mins(1), |sim| {
                sim.outputs().len() >= 20
            });
            sim
        };
        assert_eq!(run().violation(), None);
        determinism::check("programs", run).unwrap_or_else(|difference| panic!("seed {seed}: {difference}"));
    }
}

#[test]
fn hyper_works_over_a_lossy_network() {
    assert_responses(http::serve, || http::client_loop("server:80"));
}

#[test]
fn tonic_works_over_a_lossy_network() {
    assert_responses(grpc::serve, || grpc::client_loop("server:80"));
}

/// Sends 20 frames of increasing length, and checks that the server echoes each one.
async fn frames() -> std::io::Result<()> {
    let mut stream = Framed::new(TcpStream::connect("server:80").await?, LengthDelimitedCodec::new());
    for length in 0..20 {
        let frame = Bytes::from(vec![length; 1_000 * usize::from(length)]);
        stream.send(frame.clone()).await?;
        assert_eq!(stream.next().await.transpose()?, Some(frame.into()));
        count_response();
    }
    Ok(())
}

#[test]
fn tokio_util_frames_arrive_intact() {
    let serve = || async {
        let (stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
        let mut stream = Framed::new(stream, LengthDelimitedCodec::new());
        while let Some(frame) = stream.next().await {
            stream.send(frame?.freeze()).await?;
        }
        std::io::Result::Ok(())
    };
    assert_responses(serve, frames);
}

/// Covers tonic's built-in server and hyper's pooled client, which need simnet's `Connector` and the
/// connection traits of its streams.
#[test]
fn tonic_server_and_pooled_hyper_client_use_simulated_sockets() {
    let serve = || async {
        let listener = TcpListener::bind("0.0.0.0:80").await.expect("a port");
        let dates = tower::util::MapResponseLayer::new(with_fixed_date::<tonic::body::Body>);
        tonic::transport::Server::builder()
            .layer(dates)
            .add_service(grpc::Echo)
            .serve_with_incoming(listener)
            .await
    };
    let client_loop = || async {
        let client = hyper_util::client::legacy::Client::builder(TokioExecutor::new())
            .http2_only(true)
            .build(Connector);
        for _ in 0..20 {
            let request =
                Request::post("http://server/Echo/Nothing").body(Empty::<Bytes>::new()).expect("a request");
            let response = client.request(request).await.expect("a response");
            // gRPC status 12 is UNIMPLEMENTED: the service has no such method.
            assert_eq!(response.headers()["grpc-status"], "12");
            count_response();
        }
    };
    assert_responses(serve, client_loop);
}
