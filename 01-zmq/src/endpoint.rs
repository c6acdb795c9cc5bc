//! The addresses of sockets, `tcp://HOST:PORT` and `ipc://PATH`: reading them, binding and connecting, with errors that say what to do.

use futures_util::future::BoxFuture;
use std::error::Error;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{sleep, timeout};
use zeromq::{Endpoint, Socket, ZmqError};

/// The pause before the next try, after a connection that broke off.
const PAUSE: Duration = Duration::from_millis(50);
/// Advice for an address that cannot be used.
fn advice(endpoint: &str, error: &io::Error) -> &'static str {
    match error.kind() {
        _ if endpoint.starts_with("ipc:") => "is the folder there, and no other program at this path?",
        io::ErrorKind::AddrInUse => "is another program there? --port 0 takes a free port",
        io::ErrorKind::PermissionDenied => "ports below 1024 are not for everybody; take a higher one",
        _ => "is it an address of this machine?",
    }
}

/// Why two sockets cannot connect.
#[derive(Debug, Error)]
pub enum EndpointError {
    /// The text is no address.
    #[error(
        "read the address `{0}`, expected HOST:PORT, tcp://HOST:PORT or ipc://PATH, such as tcp://127.0.0.1:5555"
    )]
    Malformed(String),
    /// Another program listens there, or the system forbids it.
    #[error("could not listen on {0}: {1}; {advice}", advice = advice(.0, .1))]
    Busy(String, io::Error),
    /// The system cannot even try: the name has no address, for example.
    #[error("could not connect to {0}: {1}; is the name or the path right?")]
    NoWay(String, io::Error),
    /// No program answers there.
    #[error("nobody answers at {0} within {1:?}; is the other program running, and at this address?")]
    Unreachable(String, Duration),
    /// A program answers, but does not speak the expected protocol.
    #[error("what answers at {0} is not the socket that was expected: {1}")]
    Stranger(String, String),
}

/// Reads an address: an endpoint as it is, else `HOST:PORT`, or a host reached over TCP at the usual `port`, if there is one. ZeroMQ's wildcards are
/// allowed, too: the host `*` is every address of this machine, the port `*` any free one.
///
/// # Errors
/// When the text is none of these.
pub fn endpoint(text: &str, port: impl Into<Option<u16>>) -> Result<String, EndpointError> {
    let malformed = || EndpointError::Malformed(text.to_string());
    let whole = match (text.matches(':').count(), port.into()) {
        _ if text.contains("://") => text.to_string(),
        (1, _) => format!("tcp://{text}"),
        (0, Some(port)) => format!("tcp://{text}:{port}"),
        // An IPv6 address has colons of its own.
        (_, Some(port)) if !text.starts_with('[') => format!("tcp://[{text}]:{port}"),
        (2.., _) => format!("tcp://{text}"),
        (0, None) => return Err(malformed()),
    };
    let whole = match whole.strip_prefix("tcp://").and_then(|place| place.rsplit_once(':')) {
        Some((host, port)) => {
            let (host, port) =
                (if host == "*" { "0.0.0.0" } else { host }, if port == "*" { "0" } else { port });
            format!("tcp://{host}:{port}")
        }
        None => whole,
    };
    match whole.parse() {
        Ok(Endpoint::Tcp(..)) => Ok(whole),
        // The crate does not know the wildcard that libzmq has for `ipc`.
        Ok(Endpoint::Ipc(_)) if whole != "ipc://*" => Ok(whole),
        _ => Err(malformed()),
    }
}

/// Binds `socket`, and returns its address: with port 0 the system chooses. It has no inbound proxy: a socket that untrusted peers can reach needs that
/// [proxy](crate::relay::Inbound).
///
/// # Errors
/// When the text is no address, another program listens there, or the system refuses.
pub async fn bind(socket: &mut impl Socket, text: &str) -> Result<String, EndpointError> {
    let endpoint = endpoint(text, None)?;
    let bound = match endpoint.strip_prefix("ipc://") {
        Some(path) => match listen_ipc(Path::new(path)) {
            Ok(listener) => socket.bind_listener(listener).await,
            Err(error) => Err(ZmqError::Network(error)),
        },
        None => socket.bind(&endpoint).await,
    };
    match bound {
        Ok(bound) => Ok(bound.to_string()),
        Err(ZmqError::Network(error)) => Err(EndpointError::Busy(endpoint, error)),
        Err(error) => Err(EndpointError::Busy(endpoint, io::Error::other(error))),
    }
}

/// Connects `socket`. The crate tries again while no peer answers; here that ends after `patience`. A peer that hangs up during the handshake may be
/// a program that is ending or starting, so that is tried again, too. It has no outbound proxy: a connection to an untrusted peer needs
/// [one](crate::relay::outbound).
///
/// # Errors
/// When the text is no address, no peer answers, or the peer is not one that a socket of this kind talks to.
pub async fn connect(socket: &mut impl Socket, text: &str, patience: Duration) -> Result<(), EndpointError> {
    keep_trying(socket, &endpoint(text, None)?, patience, |socket, peer| socket.connect(peer)).await
}

/// Makes attempts to connect `socket` with `peer` as long as another one is worthwhile, and `patience` lasts.
///
/// # Errors
/// As [`connect`].
pub(crate) async fn keep_trying<S, T>(
    socket: &mut S,
    peer: &str,
    patience: Duration,
    attempt: impl for<'a> Fn(&'a mut S, &'a str) -> BoxFuture<'a, Result<T, ZmqError>>,
) -> Result<T, EndpointError> {
    let stranger = |error: ZmqError| EndpointError::Stranger(peer.to_string(), error.to_string());
    // The error for the case that the time runs out.
    let mut so_far = EndpointError::Unreachable(peer.to_string(), patience);
    let trying = async {
        loop {
            match attempt(socket, peer).await {
                // The crate gives up after 30 s; here the caller's patience decides.
                Err(ZmqError::ConnectTimeout(_)) => continue,
                Err(error) if is_broken_off(&error) => so_far = stranger(error),
                Err(ZmqError::Network(error)) => return Err(EndpointError::NoWay(peer.to_string(), error)),
                last => return last.map_err(stranger),
            }
            sleep(PAUSE).await;
        }
    };
    timeout(patience, trying).await.unwrap_or(Err(so_far))
}

/// Whether a connection ended before both sides had shaken hands.
fn is_broken_off(error: &ZmqError) -> bool {
    match error {
        // The crate's errors for an end before the greeting, and before READY.
        ZmqError::Other("Failed Greeting exchange" | "No reply from server") => true,
        ZmqError::Codec(error) => error.source().is_some_and(|source| source.is::<io::Error>()),
        _ => false,
    }
}

/// Listens on a path. A program that was killed leaves its path behind: if no program answers there, this one takes it over.
///
/// # Errors
/// When another program answers there, or the system refuses.
pub fn listen_ipc(path: &Path) -> io::Result<UnixListener> {
    match UnixListener::bind(path) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            match UnixStream::connect(path) {
                Err(refused) if refused.kind() == io::ErrorKind::ConnectionRefused => {}
                _ => return Err(error),
            }
            // A file that is no socket refuses a connection too, and must not be deleted.
            if !path.symlink_metadata()?.file_type().is_socket() {
                return Err(io::Error::new(error.kind(), "there is a file that is no socket"));
            }
            std::fs::remove_file(path)?;
            UnixListener::bind(path)
        }
        bound => bound,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use zeromq::{PullSocket, PushSocket};

    #[test]
    fn a_host_is_an_endpoint_at_the_usual_port() {
        let read = |text| endpoint(text, 5555).ok();
        assert_eq!(read("10.0.0.1").as_deref(), Some("tcp://10.0.0.1:5555"));
        assert_eq!(read("10.0.0.1:80").as_deref(), Some("tcp://10.0.0.1:80"));
        assert_eq!(read("::1").as_deref(), Some("tcp://[::1]:5555"));
        assert_eq!(read("tcp://host:1").as_deref(), Some("tcp://host:1"));
        assert_eq!(read("ipc:///tmp/x").as_deref(), Some("ipc:///tmp/x"));
        assert_eq!(endpoint("[::1]:80", None).unwrap(), "tcp://[::1]:80");
        for everywhere in ["*", "*:5555", "tcp://*:5555"] {
            assert_eq!(read(everywhere).as_deref(), Some("tcp://0.0.0.0:5555"));
        }
        assert_eq!(read("tcp://127.0.0.1:*").as_deref(), Some("tcp://127.0.0.1:0"));
        assert!(endpoint("nonsense", None).is_err(), "there is no usual port");
        for wrong in ["", "udp://host:1", "tcp://host", "tcp://host:70000", "ipc://*"] {
            let error = endpoint(wrong, 5555).unwrap_err().to_string();
            assert!(error.starts_with(&format!("read the address `{wrong}`, expected ")), "{error}");
        }
    }

    #[tokio::test]
    async fn a_path_that_a_dead_program_left_is_taken_over_and_one_in_use_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        drop(UnixListener::bind(&path).unwrap());
        let at = format!("ipc://{}", path.display());
        let mut first = PullSocket::new();
        assert_eq!(bind(&mut first, &at).await.unwrap(), at);
        let error = bind(&mut PullSocket::new(), &at).await.unwrap_err();
        assert!(error.to_string().ends_with("no other program at this path?"), "{error}");
    }

    #[tokio::test]
    async fn a_file_that_is_no_socket_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("thesis.txt");
        std::fs::write(&path, "a thesis").unwrap();
        let at = format!("ipc://{}", path.display());
        let error = bind(&mut PullSocket::new(), &at).await.unwrap_err();
        assert!(error.to_string().contains("there is a file that is no socket"), "{error}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "a thesis");
    }

    #[tokio::test]
    async fn a_name_without_an_address_is_said_to_be_none() {
        let error = connect(&mut PushSocket::new(), "no..name:1", Duration::from_secs(20)).await.unwrap_err();
        assert!(error.to_string().starts_with("could not connect to tcp://no..name:1: "), "{error}");
    }

    /// The crate's own limit is shorter than the patience, as its 30 s are shorter than a minute.
    #[tokio::test]
    async fn patience_is_as_long_as_it_says() {
        let mut options = zeromq::SocketOptions::default();
        options.connect_timeout(Duration::from_millis(5));
        let patience = Duration::from_millis(100);
        // A port that is taken, but without a listener.
        let taken = tokio::net::TcpSocket::new_v4().unwrap();
        taken.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let nobody = taken.local_addr().unwrap().to_string();
        let begun = tokio::time::Instant::now();
        let error = connect(&mut PushSocket::with_options(options), &nobody, patience).await.unwrap_err();
        assert!(matches!(error, EndpointError::Unreachable(..)), "{error}");
        assert!(begun.elapsed() >= patience, "it gave up after {:?}", begun.elapsed());
    }

    #[tokio::test]
    async fn a_busy_port_and_an_address_where_nobody_answers_are_named() {
        let mut first = PullSocket::new();
        let at = bind(&mut first, "tcp://127.0.0.1:0").await.unwrap();
        let error = bind(&mut PullSocket::new(), &at).await.unwrap_err();
        assert!(error.to_string().starts_with(&format!("could not listen on {at}: ")), "{error}");
        assert!(error.to_string().ends_with("--port 0 takes a free port"), "{error}");
        let error = bind(&mut PullSocket::new(), "tcp://192.0.2.1:0").await.unwrap_err();
        assert!(error.to_string().ends_with("is it an address of this machine?"), "{error}");
        first.close().await;
        let error = connect(&mut PushSocket::new(), &at, Duration::from_millis(20)).await.unwrap_err();
        assert!(matches!(error, EndpointError::Unreachable(..)), "{error}");
    }

    /// Reads so many bytes, sends these, and hangs up.
    fn break_off(listener: &UnixListener, read: usize, said: &[u8]) {
        let (mut peer, _) = listener.accept().unwrap();
        peer.read_exact(&mut vec![0; read]).unwrap();
        peer.write_all(said).unwrap();
    }

    #[tokio::test]
    async fn who_is_hung_up_on_within_the_handshake_tries_again() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let listener = UnixListener::bind(&path).unwrap();
        let at = format!("ipc://{}", path.display());
        let greeting = simnet::local::zmtp::handshake("PULL")[..64].to_vec();
        let begins_anew = tokio::task::spawn_blocking(move || {
            break_off(&listener, 0, b"");
            break_off(&listener, 64, b"");
            break_off(&listener, 64, &greeting);
            break_off(&listener, 0, &greeting);
            listener
        });
        let serving = async {
            let mut pull = PullSocket::new();
            pull.bind_listener(begins_anew.await.unwrap()).await.unwrap();
            pull
        };
        let mut push = PushSocket::new();
        let (connected, _pull) = tokio::join!(connect(&mut push, &at, Duration::from_secs(20)), serving);
        connected.unwrap();
    }

    #[tokio::test]
    async fn a_socket_of_the_wrong_kind_is_a_stranger() {
        let mut first = PullSocket::new();
        let at = bind(&mut first, "tcp://127.0.0.1:0").await.unwrap();
        let error = connect(&mut PullSocket::new(), &at, Duration::from_secs(5)).await.unwrap_err();
        assert!(matches!(error, EndpointError::Stranger(..)), "{error}");
    }
}
