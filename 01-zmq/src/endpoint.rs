//! Endpoints (`tcp://HOST:PORT` and `ipc://PATH`): parsing, binding and connecting, with actionable errors.
//! Provided code.

use futures_util::future::BoxFuture;
use simnet::local::address::{listen_ip, remote_advice};
use simnet::text::warn;
use std::error::Error;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{self, sleep};
use zeromq::{Endpoint, Host, Socket, ZmqError};

/// The pause before retrying after a peer disconnected during the handshake.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Returns the suggestion to print after a failed bind.
fn advice(endpoint: &str, error: &io::Error) -> &'static str {
    match error.kind() {
        _ if endpoint.starts_with("ipc:") => "does the directory exist, and is the path free?",
        io::ErrorKind::AddrInUse => "the port may be another user's",
        io::ErrorKind::PermissionDenied => "ports below 1024 need root; use a higher port",
        io::ErrorKind::Unsupported => "use 127.0.0.1 for loopback, or * for all interfaces",
        _ => "does the address belong to this machine?",
    }
}

/// Returns the form to use in place of the invalid address `text`.
fn expected_form(text: &str) -> &'static str {
    match text.strip_prefix("ipc://") {
        Some(path) if path.starts_with('@') => {
            "a file's path, such as ipc:///tmp/hello, because abstract sockets are not supported"
        }
        Some(path) if path.starts_with('*') => {
            "a file's path, such as ipc:///tmp/hello, because ipc has no wildcard here"
        }
        None if text.contains(';') => "tcp://HOST:PORT, because a source address before `;` is not supported",
        _ => "HOST:PORT, tcp://HOST:PORT or ipc://PATH, such as tcp://127.0.0.1:5555",
    }
}

/// Why a socket could not be bound or connected.
#[derive(Debug, Error)]
pub enum EndpointError {
    /// The text is not a valid endpoint.
    #[error("invalid address `{0}`: expected {form}", form = expected_form(.0))]
    Malformed(String),
    /// Binding failed, for example because another program listens on the endpoint.
    #[error("could not listen on {0}: {1}; {advice}", advice = advice(.0, .1))]
    Busy(String, io::Error),
    /// Connecting failed in a way that a retry cannot fix, for example because the host name does not
    /// resolve.
    #[error("could not connect to {0}: {1}; is the host name or path correct?")]
    NoWay(String, io::Error),
    /// No peer completed the handshake within the timeout.
    #[error(
        "no response from {0} within {1:?}; is the other program running, and at this address?{advice}",
        advice = remote_advice(.0, "--host, --bind or similar flag")
    )]
    Unreachable(String, Duration),
    /// The peer does not speak ZMTP, or has an incompatible socket type.
    #[error("the peer at {0} is not a compatible ZeroMQ socket: {1}")]
    Stranger(String, String),
}

impl EndpointError {
    /// Converts this error for a command. If a port is taken, the message names the `flag` that changes it.
    #[doc(hidden)]
    pub fn with_port_flag(self, flag: &str) -> anyhow::Error {
        match &self {
            Self::Busy(endpoint, error)
                if endpoint.starts_with("tcp:") && error.kind() == io::ErrorKind::AddrInUse =>
            {
                anyhow::anyhow!("{self}; next: choose another port with {flag}")
            }
            _ => self.into(),
        }
    }
}

/// Like [`endpoint`], for a command's address and its `--port`. Warns if the address overrides a port that the user chose.
#[doc(hidden)]
pub fn from_flags(address: &str, port: u16, default_port: u16) -> Result<String, EndpointError> {
    let whole = endpoint(address, port)?;
    if port != default_port && !is_bare_host(address) {
        warn(format_args!("warning: ignoring --port, because {address} is a complete address"));
    }
    Ok(whole)
}

/// Returns the flag that sets the port of a command whose `address_flag` has the value `address`.
#[doc(hidden)]
pub fn port_flag<'a>(address: &str, address_flag: &'a str) -> &'a str {
    if is_bare_host(address) { "--port" } else { address_flag }
}

/// Returns whether the default port affects `address`.
fn is_bare_host(address: &str) -> bool {
    with_scheme_and_port(address, Some(0)) != with_scheme_and_port(address, None)
}

/// Normalizes an address to a full endpoint.
///
/// Accepts an endpoint, `HOST:PORT`, or a bare host if a default `port` is given. ZeroMQ's wildcards are
/// supported: the host `*` means every address of this machine, and the port `*` means any free port.
///
/// # Errors
/// Fails if the text has none of these forms, or has one that only libzmq supports: `ipc://*`, the abstract socket
/// `ipc://@NAME`, or a source address as in `tcp://SOURCE;HOST:PORT`.
pub fn endpoint(text: &str, port: impl Into<Option<u16>>) -> Result<String, EndpointError> {
    let malformed = || EndpointError::Malformed(text.to_string());
    let whole = with_scheme_and_port(text, port.into()).ok_or_else(malformed)?;
    let whole = replace_wildcards(whole);
    match whole.parse() {
        // `zeromq` would take libzmq's special forms for the name of a host or a file.
        Ok(Endpoint::Tcp(..)) if !whole.contains(';') => Ok(whole),
        Ok(Endpoint::Ipc(_)) if !whole.starts_with("ipc://*") && !whole.starts_with("ipc://@") => Ok(whole),
        _ => Err(malformed()),
    }
}

/// Adds `tcp://` and the default port to an address that lacks them. Returns `None` for a bare host name
/// without a default port.
fn with_scheme_and_port(text: &str, default_port: Option<u16>) -> Option<String> {
    if text.contains("://") {
        return Some(text.to_string());
    }
    let colons = text.matches(':').count();
    match (colons, default_port) {
        (0, None) => None,
        (0, Some(port)) => Some(format!("tcp://{text}:{port}")),
        // More than one colon means an IPv6 address, which needs brackets.
        (2.., Some(port)) if !text.starts_with('[') => Some(format!("tcp://[{text}]:{port}")),
        _ => Some(format!("tcp://{text}")),
    }
}

/// Replaces the host `*` of a TCP endpoint with `0.0.0.0`, and the port `*` with 0.
fn replace_wildcards(endpoint: String) -> String {
    let Some(address) = endpoint.strip_prefix("tcp://") else { return endpoint };
    let Some((host, port)) = address.rsplit_once(':') else { return endpoint };
    let host = if host == "*" { "0.0.0.0" } else { host };
    let port = if port == "*" { "0" } else { port };
    format!("tcp://{host}:{port}")
}

/// Binds `socket`, and returns the actual endpoint (port 0 is replaced by the port that was picked).
///
/// The socket is exposed directly. If untrusted peers can reach it, use an [inbound
/// relay](crate::relay::Inbound) instead. That also protects a REP or a DEALER, whose `recv` fails forever
/// once a peer has disconnected in the middle of a frame.
///
/// # Errors
/// Fails if the address is invalid or in use, or if the operating system rejects it.
pub async fn bind(socket: &mut impl Socket, text: &str) -> Result<String, EndpointError> {
    let endpoint = endpoint(text, None)?;
    // The crate would resolve an interface's name, such as `lo`, as a host name.
    if let Ok(Endpoint::Tcp(Host::Domain(name), _)) = endpoint.parse() {
        listen_ip(&name).map_err(|error| EndpointError::Busy(endpoint.clone(), error))?;
    }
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

/// Connects `socket`, retrying until `timeout` expires. A disconnection during the handshake is retried too,
/// because the peer may be restarting.
///
/// The socket is exposed directly. If the peer is untrusted, use an [outbound relay](crate::relay::outbound)
/// instead.
///
/// Give each connection a new identity, which is the default. If a client reconnects at once with the same one, a `zeromq`
/// REP can take the end of the old connection for that of the new one, and then loses its replies.
///
/// # Errors
/// Fails if the address is invalid, no peer responds in time, or the peer is incompatible with this socket
/// type.
pub async fn connect(socket: &mut impl Socket, text: &str, timeout: Duration) -> Result<(), EndpointError> {
    retry_connect(socket, &endpoint(text, None)?, timeout, |socket, peer| socket.connect(peer)).await
}

/// Calls `attempt` until it succeeds, fails permanently, or `timeout` expires.
///
/// # Errors
/// Fails if `attempt` returns an error that a retry cannot fix, or has not succeeded within `timeout`.
pub(crate) async fn retry_connect<S, T>(
    socket: &mut S,
    peer: &str,
    timeout: Duration,
    attempt: impl for<'a> Fn(&'a mut S, &'a str) -> BoxFuture<'a, Result<T, ZmqError>>,
) -> Result<T, EndpointError> {
    let incompatible = |error: ZmqError| EndpointError::Stranger(peer.to_string(), error.to_string());
    // The error to return if the timeout expires.
    let mut last_error = EndpointError::Unreachable(peer.to_string(), timeout);
    let trying = async {
        loop {
            match attempt(socket, peer).await {
                // `zeromq` gives up after 30 s, but only the caller's timeout should count.
                Err(ZmqError::ConnectTimeout(_)) => continue,
                Err(error) if is_handshake_interrupted(&error) => last_error = incompatible(error),
                Err(ZmqError::Network(error)) if is_unreachable_for_now(&error) => {}
                Err(ZmqError::Network(error)) => return Err(EndpointError::NoWay(peer.to_string(), error)),
                Err(error) => return Err(incompatible(error)),
                Ok(connected) => return Ok(connected),
            }
            sleep(RETRY_DELAY).await;
        }
    };
    time::timeout(timeout, trying).await.unwrap_or(Err(last_error))
}

/// Returns whether an attempt to connect has failed because the peer is not running, or because the network is cut.
pub(crate) fn is_unreachable_for_now(error: &io::Error) -> bool {
    match error.kind() {
        io::ErrorKind::ConnectionRefused
        | io::ErrorKind::HostUnreachable
        | io::ErrorKind::NetworkUnreachable
        | io::ErrorKind::NetworkDown
        | io::ErrorKind::TimedOut => true,
        // Linux reports a blackhole route, with which the Docker world cuts a link, as `EINVAL`.
        io::ErrorKind::InvalidInput => error.raw_os_error().is_some(),
        _ => false,
    }
}

/// Returns whether the error means that the connection closed during the handshake.
fn is_handshake_interrupted(error: &ZmqError) -> bool {
    match error {
        // `zeromq` returns these errors if the peer closes before its ZMTP greeting or its READY command.
        ZmqError::Other("Failed Greeting exchange" | "No reply from server") => true,
        ZmqError::Codec(error) => error.source().is_some_and(|source| source.is::<io::Error>()),
        _ => false,
    }
}

/// Listens on a Unix socket. If a killed program has left a stale socket file at `path`, it is replaced.
///
/// # Errors
/// Fails if another program listens there, or if the operating system rejects the path.
pub fn listen_ipc(path: &Path) -> io::Result<UnixListener> {
    match UnixListener::bind(path) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            // A refused connection shows that no program listens there.
            let is_stale =
                UnixStream::connect(path).is_err_and(|why| why.kind() == io::ErrorKind::ConnectionRefused);
            if !is_stale {
                return Err(error);
            }
            // A regular file also refuses connections, and must not be deleted.
            if !path.symlink_metadata()?.file_type().is_socket() {
                return Err(io::Error::new(error.kind(), "the path exists and is not a socket"));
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
    use std::assert_matches;
    use std::io::{Read, Write};
    use zeromq::{PullSocket, PushSocket};

    #[test]
    fn addresses_are_normalized_to_endpoints() {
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
        assert!(endpoint("nonsense", None).is_err(), "a bare host needs a default port");
        for wrong in ["", "udp://host:1", "tcp://host", "tcp://host:70000", "inproc://name"] {
            let error = endpoint(wrong, 5555).unwrap_err().to_string();
            assert!(error.starts_with(&format!("invalid address `{wrong}`: expected ")), "{error}");
        }
    }

    #[test]
    fn forms_that_only_libzmq_has_are_refused() {
        for (text, advice) in [
            ("ipc://@name", "ipc:///tmp/hello, because abstract sockets"),
            ("ipc://*", "ipc:///tmp/hello, because ipc has no wildcard"),
            ("ipc://*name", "ipc:///tmp/hello, because ipc has no wildcard"),
            ("tcp://lo:0;localhost:5555", "tcp://HOST:PORT, because a source address"),
            ("127.0.0.1:0;127.0.0.1:5555", "tcp://HOST:PORT, because a source address"),
        ] {
            let error = endpoint(text, 5555).unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
        for file in ["ipc://./@name", "ipc:///tmp/a;b*"] {
            assert_eq!(endpoint(file, None).unwrap(), file);
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn interface_name_is_not_taken_for_a_host_name() {
        let direct = bind(&mut PullSocket::new(), "tcp://lo:0").await.unwrap_err();
        let relayed = crate::relay::wire::Listener::open("tcp://lo:0").await.unwrap_err();

        for error in [direct.to_string(), relayed.to_string()] {
            assert!(error.contains("network interface") && error.contains("127.0.0.1"), "{error}");
        }
    }

    #[tokio::test]
    async fn stale_socket_file_is_replaced_but_a_live_one_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        drop(UnixListener::bind(&path).unwrap());
        let at = format!("ipc://{}", path.display());
        let mut first = PullSocket::new();
        assert_eq!(bind(&mut first, &at).await.unwrap(), at);
        let error = bind(&mut PullSocket::new(), &at).await.unwrap_err();
        assert!(error.to_string().ends_with("is the path free?"), "{error}");
    }

    #[tokio::test]
    async fn bind_does_not_delete_a_regular_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("thesis.txt");
        std::fs::write(&path, "a thesis").unwrap();
        let at = format!("ipc://{}", path.display());
        let error = bind(&mut PullSocket::new(), &at).await.unwrap_err();
        assert!(error.to_string().contains("is not a socket"), "{error}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "a thesis");
    }

    #[tokio::test]
    async fn unresolvable_host_name_is_reported() {
        let error = connect(&mut PushSocket::new(), "no..name:1", Duration::from_secs(20)).await.unwrap_err();
        assert!(error.to_string().starts_with("could not connect to tcp://no..name:1: "), "{error}");
    }

    /// The socket's own connect timeout (5 ms here, 30 s by default) is shorter than the caller's.
    #[tokio::test]
    async fn connect_retries_for_the_whole_timeout() {
        let mut options = zeromq::SocketOptions::default();
        options.connect_timeout(Duration::from_millis(5));
        let timeout = Duration::from_millis(100);
        // Reserve a port without listening on it.
        let taken = tokio::net::TcpSocket::new_v4().unwrap();
        taken.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let unused = taken.local_addr().unwrap().to_string();
        let begun = tokio::time::Instant::now();
        let error = connect(&mut PushSocket::with_options(options), &unused, timeout).await.unwrap_err();
        assert_matches!(error, EndpointError::Unreachable(..), "{error}");
        assert!(begun.elapsed() >= timeout, "it gave up after {:?}", begun.elapsed());
    }

    #[tokio::test]
    async fn bind_and_connect_errors_name_their_cause() {
        let mut first = PullSocket::new();
        let at = bind(&mut first, "tcp://127.0.0.1:0").await.unwrap();
        let error = bind(&mut PullSocket::new(), &at).await.unwrap_err();
        assert!(error.to_string().starts_with(&format!("could not listen on {at}: ")), "{error}");
        assert!(error.to_string().ends_with("may be another user's"), "{error}");
        let error = bind(&mut PullSocket::new(), "tcp://192.0.2.1:0").await.unwrap_err();
        assert!(error.to_string().ends_with("does the address belong to this machine?"), "{error}");
        first.close().await;
        let error = connect(&mut PushSocket::new(), &at, Duration::from_millis(20)).await.unwrap_err();
        assert_matches!(error, EndpointError::Unreachable(..), "{error}");
    }

    /// Accepts a connection, reads `read` bytes, sends `reply`, and disconnects.
    fn interrupt_handshake(listener: &UnixListener, read: usize, reply: &[u8]) {
        let (mut peer, _) = listener.accept().unwrap();
        peer.read_exact(&mut vec![0; read]).unwrap();
        peer.write_all(reply).unwrap();
    }

    #[tokio::test]
    async fn connect_retries_after_an_interrupted_handshake() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        let listener = UnixListener::bind(&path).unwrap();
        let at = format!("ipc://{}", path.display());
        let greeting = simnet::local::zmtp::handshake("PULL")[..64].to_vec();
        let restarted = tokio::task::spawn_blocking(move || {
            interrupt_handshake(&listener, 0, b"");
            interrupt_handshake(&listener, 64, b"");
            interrupt_handshake(&listener, 64, &greeting);
            interrupt_handshake(&listener, 0, &greeting);
            listener
        });
        let serving = async {
            let mut pull = PullSocket::new();
            pull.bind_listener(restarted.await.unwrap()).await.unwrap();
            pull
        };
        let mut push = PushSocket::new();
        let (connected, _pull) = tokio::join!(connect(&mut push, &at, Duration::from_secs(20)), serving);
        connected.unwrap();
    }

    #[tokio::test]
    async fn incompatible_socket_type_is_reported() {
        let mut first = PullSocket::new();
        let at = bind(&mut first, "tcp://127.0.0.1:0").await.unwrap();
        let error = connect(&mut PullSocket::new(), &at, Duration::from_secs(5)).await.unwrap_err();
        assert_matches!(error, EndpointError::Stranger(..), "{error}");
    }
}
