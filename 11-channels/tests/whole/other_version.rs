//! Nodes of different protocol versions encode messages differently, so they must refuse each other.

use channels::{Channels, Options};
use tokio::net::TcpListener;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::service::Routes;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Channel, Server};
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

/// The gRPC service of version 1.
const OLD_SERVICE: &str = "channels.Channels";
const SERVICE: &str = "channels.v2.Channels";

/// Calls a method with an empty message, which is valid for every method.
async fn call(address: &str, service: &str, method: &str) -> Result<(), Status> {
    let connection = Channel::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    let path: PathAndQuery = format!("/{service}/{method}").parse().unwrap();

    let mut grpc = tonic::client::Grpc::new(connection);
    grpc.ready().await.unwrap();
    grpc.unary(Request::new(()), path, ProstCodec::<(), ()>::default()).await?;
    Ok(())
}

#[tokio::test]
async fn node_refuses_every_call_of_version_1() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [listener.local_addr().unwrap().to_string()];
    let _node = Channels::listen(listener, 0, &addresses, Options::default()).unwrap();

    call(&addresses[0], SERVICE, "Bring").await.expect("the node accepts a call of its own version");
    for method in ["Bring", "Fetch", "Nodes", "CallBack"] {
        let refusal = call(&addresses[0], OLD_SERVICE, method).await.expect_err(method);
        assert_eq!(refusal.code(), Code::Unimplemented, "{method}: {refusal}");
    }
}

#[tokio::test]
async fn node_of_another_version_is_reported() {
    // Like a node of version 1, this server lacks the present service.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = Server::builder().add_routes(Routes::default());
    tokio::spawn(server.serve_with_incoming(TcpIncoming::from(listener)));

    let error = Channels::nodes_of(&address).await.unwrap_err();

    assert!(error.to_string().contains("runs another release"), "{error}");
}
