//! Runs the `redis` client, reqwest and axum from crates.io in storms. Only `Cargo.toml` redirects their tokio.

use counter::{http, resp, store::Store};
use simnet::program::{Program, Programs, must_repeat, output};
use simnet::{Campaign, Sim, Trial, this_test};
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream, UnixStream, lookup_host};
use tokio::time::sleep;

const STORM_LENGTH: Duration = Duration::from_secs(2);
const SEEDS: u64 = 100;

async fn server() -> io::Result<()> {
    let store = Store::open().await?;
    let router = http::router(store.clone());
    tokio::select! {
        result = resp::serve(TcpListener::bind("0.0.0.0:6379").await?, store) => result,
        result = axum::serve(TcpListener::bind("0.0.0.0:80").await?, router).into_future() => result,
    }
}

/// Outputs the result of each increment: the count, or `None` after an error.
async fn keep_incrementing<E>(mut increment: impl AsyncFnMut() -> Result<u64, E>) {
    loop {
        output(increment().await.ok());
        sleep(Duration::from_millis(100)).await;
    }
}

async fn redis_client() {
    let mut client = resp::Client::new("redis://server").expect("a valid URL");
    keep_incrementing(async || client.increment().await).await;
}

async fn reqwest_client() {
    let client = http::Client::new("http://server/").expect("a client");
    keep_incrementing(async || client.increment().await).await;
}

fn results(sim: &Sim<Program>) -> Vec<Option<u64>> {
    sim.outputs().iter().filter_map(|record| record.output.get()).collect()
}

/// Runs the server and 2 clients through a storm. The clients must then succeed again, and no count may be
/// returned twice.
fn storm<F: Future<Output = ()> + 'static>(client: fn() -> F, trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("server", server);
    let clients = [programs.node("c1", client), programs.node("c2", client)];
    let mut sim = programs.in_a_storm(STORM_LENGTH, trial);
    sim.run_for(STORM_LENGTH);
    programs.stop_faults(&mut sim);
    let before = sim.outputs().len();
    sim.must_reach("both clients succeed again", Duration::from_secs(30), |sim| {
        let successes = sim.outputs()[before..]
            .iter()
            .filter(|record| matches!(record.output.get(), Some(Some::<u64>(_))));
        successes.map(|record| record.node).collect::<BTreeSet<_>>().len() == clients.len()
    });
    let counts: Vec<u64> = results(&sim).into_iter().flatten().collect();
    assert_eq!(BTreeSet::from_iter(&counts).len(), counts.len(), "no count is returned twice: {counts:?}");
    sim
}

fn assert_survives_storms<F: Future<Output = ()> + 'static>(campaign: Campaign<'_>, client: fn() -> F) {
    campaign.seeds(SEEDS).firing(&["crash", "kill", "short_io"]).run(|trial| storm(client, trial));
    let has_errors = |seed| results(&storm(client, &Trial::new(seed, false))).contains(&None);
    assert!((0..SEEDS).any(has_errors), "no storm has made a request fail");
    must_repeat(10, |trial| storm(client, trial));
}

#[test]
fn the_redis_client_survives_storms_and_is_deterministic() {
    assert_survives_storms(Campaign::new(this_test!()), redis_client);
}

#[test]
fn reqwest_survives_storms_and_is_deterministic() {
    assert_survives_storms(Campaign::new(this_test!()), reqwest_client);
}

/// Runs the server and `client` for a second without faults.
fn without_faults<F: Future<Output = ()> + 'static>(
    client: impl Fn() -> F + Send + Sync + 'static,
) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("server", server);
    programs.node("client", client);
    let mut sim = Sim::new(1, programs.cluster());
    sim.run_for(Duration::from_secs(1));
    sim
}

#[test]
fn no_client_reaches_a_real_socket() {
    let real = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = real.local_addr().expect("an address");
    let path = std::env::temp_dir().join(format!("counter-simulation-{}", std::process::id()));
    let real_unix = std::os::unix::net::UnixListener::bind(&path).expect("a new path");
    let unix_path = path.clone();
    let sim = without_faults(move || {
        let path = unix_path.clone();
        async move {
            let mut redis = resp::Client::new(&format!("redis://{address}")).expect("a valid URL");
            let http = http::Client::new(&format!("http://{address}/")).expect("a client");
            output([
                redis.increment().await.is_err_and(|error| error.is_connection_refusal()),
                http.increment().await.is_err_and(|error| format!("{error:?}").contains("ConnectionRefused")),
                TcpStream::connect(address).await.is_err(),
                UnixStream::connect(path).await.is_err(),
            ]);
        }
    });
    std::fs::remove_file(path).expect("the socket's file");
    assert_eq!(sim.violation(), None);
    assert_eq!(sim.outputs()[0].output.get(), Some([true; 4]));
    real.set_nonblocking(true).and(real_unix.set_nonblocking(true)).expect("nonblocking listeners");
    assert_eq!(real.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
    assert_eq!(real_unix.accept().expect_err("no connection").kind(), ErrorKind::WouldBlock);
}

#[test]
fn reqwest_resolves_node_names_with_a_custom_resolver() {
    use reqwest::dns::{Addrs, Name, Resolve, Resolving};

    struct Nodes;

    impl Resolve for Nodes {
        fn resolve(&self, name: Name) -> Resolving {
            Box::pin(async move { Ok(Box::new(lookup_host((name.as_str().to_owned(), 0)).await?) as Addrs) })
        }
    }

    let sim = without_faults(async || {
        let client =
            reqwest::Client::builder().no_proxy().dns_resolver(Arc::new(Nodes)).build().expect("a client");
        let response = client.post("http://server/").send().await.expect("a response");
        output(response.text().await.expect("a body"));
    });
    assert_eq!(sim.violation(), None);
    assert_eq!(sim.outputs()[0].output.get(), Some("1".to_owned()));
}
