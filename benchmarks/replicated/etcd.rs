//! A load generator that sends puts and transfers to etcd over gRPC.
//!
//! The messages have only those fields of their namesakes in `etcdserverpb` that the benchmark uses.

use crate::BYTES;
use crate::load::Measurement;
use crate::sharded::{Operation, accounts, put_key};
use std::time::{Duration, Instant};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    value: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RangeRequest {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    range_end: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    kvs: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct KeyValue {
    #[prost(int64, tag = "3")]
    mod_revision: i64,
    #[prost(string, tag = "5")]
    value: String,
}

/// A test for equality, which is the default of the field `result`.
#[derive(Clone, PartialEq, prost::Message)]
struct Compare {
    #[prost(int32, tag = "2")]
    target: i32,
    #[prost(string, tag = "3")]
    key: String,
    #[prost(int64, optional, tag = "6")]
    mod_revision: Option<i64>,
}

/// The `target` that compares the revision of a key's last change.
const TARGET_MOD: i32 = 2;

#[derive(Clone, PartialEq, prost::Message)]
struct RequestOp {
    #[prost(message, optional, tag = "1")]
    range: Option<RangeRequest>,
    #[prost(message, optional, tag = "2")]
    put: Option<PutRequest>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ResponseOp {
    #[prost(message, optional, tag = "1")]
    range: Option<RangeResponse>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TxnRequest {
    #[prost(message, repeated, tag = "1")]
    compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TxnResponse {
    #[prost(bool, tag = "2")]
    succeeded: bool,
    #[prost(message, repeated, tag = "3")]
    responses: Vec<ResponseOp>,
}

/// Runs `clients` closed-loop clients, each with its own connection. Each puts `writes` values.
pub fn load(ports: &[u16], clients: u16, writes: u32) -> Measurement {
    measure(ports, Operation::Put, clients.into(), move |number| number < writes.into())
}

/// Like [`load`], but each client repeats `operation` for `time`.
pub fn run(ports: &[u16], operation: Operation, clients: u64, time: Duration) -> Measurement {
    let started = Instant::now();
    measure(ports, operation, clients, move |_| started.elapsed() < time)
}

fn measure(
    ports: &[u16],
    operation: Operation,
    clients: u64,
    continues: impl Fn(u64) -> bool + Copy + Send + Sync + 'static,
) -> Measurement {
    let client = async move |port: u16, client: u64| {
        let mut grpc = connect(port).await;
        let mut latencies = Vec::new();
        let mut number = 0;
        while continues(number) {
            let sent = Instant::now();
            match operation {
                Operation::Put => {
                    let put = PutRequest { key: put_key(client, number), value: "v".repeat(BYTES as usize) };
                    call::<_, ()>(&mut grpc, "/etcdserverpb.KV/Put", put).await;
                }
                Operation::Transfer => while !try_transfer(&mut grpc, accounts(client, number)).await {},
            }
            latencies.push(sent.elapsed().as_micros() as u32);
            number += 1;
        }
        latencies
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let started = Instant::now();
        let start = |(number, port): (u64, &u16)| {
            let port = *port;
            tokio::spawn(async move { client(port, number).await })
        };
        let mut latencies = Vec::new();
        for client in Vec::from_iter((0..clients).zip(ports.iter().cycle()).map(start)) {
            latencies.extend(client.await.expect("a client does not panic"));
        }
        let measurement = Measurement::of(latencies, started.elapsed());
        let range = RangeRequest { key: "account/".to_string(), range_end: "account0".to_string() };
        let all: RangeResponse = call(&mut connect(ports[0]).await, "/etcdserverpb.KV/Range", range).await;
        assert_eq!(all.kvs.iter().map(balance).sum::<i64>(), 0, "the total has changed");
        measurement
    })
}

async fn connect(port: u16) -> Grpc<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://127.0.0.1:{port}")).expect("an address");
    Grpc::new(
        endpoint.tcp_nodelay(true).timeout(Duration::from_secs(30)).connect().await.expect("etcd listens"),
    )
}

async fn call<Q, R>(grpc: &mut Grpc<Channel>, path: &'static str, request: Q) -> R
where
    Q: prost::Message + 'static,
    R: prost::Message + Default + 'static,
{
    grpc.ready().await.expect("etcd is there");
    let response =
        grpc.unary(tonic::Request::new(request), PathAndQuery::from_static(path), ProstCodec::default());
    response.await.expect("etcd responds").into_inner()
}

fn balance(account: &KeyValue) -> i64 {
    if account.value.is_empty() { 0 } else { account.value.parse().expect("a balance is a number") }
}

/// Attempts a transfer, and returns whether it has committed.
async fn try_transfer(grpc: &mut Grpc<Channel>, keys: [String; 2]) -> bool {
    const TXN: &str = "/etcdserverpb.KV/Txn";
    let get = |key| RequestOp { range: Some(RangeRequest { key, range_end: String::new() }), put: None };
    let read = TxnRequest { compare: Vec::new(), success: keys.clone().map(get).into() };
    let read: TxnResponse = call(grpc, TXN, read).await;
    assert_eq!(read.responses.len(), 2, "etcd has read both accounts");
    let mut write = TxnRequest::default();
    for ((key, response), amount) in keys.into_iter().zip(read.responses).zip([-1, 1]) {
        let old = response.range.and_then(|mut range| range.kvs.pop()).unwrap_or_default();
        write.compare.push(Compare {
            target: TARGET_MOD,
            key: key.clone(),
            mod_revision: Some(old.mod_revision),
        });
        let put = PutRequest { key, value: (balance(&old) + amount).to_string() };
        write.success.push(RequestOp { range: None, put: Some(put) });
    }
    call::<_, TxnResponse>(grpc, TXN, write).await.succeeded
}
