//! What all connections of a server share, and the events that it reports. Provided code.

use super::*;

/// The limits that a server enforces on each connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The maximum payload of a frame, in bytes. The default is 1024.
    pub longest_frame: usize,
    /// The idle timeout: a connection is closed if no bytes can be read or written for this long. The default
    /// is 30 seconds, and [`serve`] limits it to 24 days.
    pub patience: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Settings { longest_frame: 1024, patience: Duration::from_secs(30) }
    }
}

/// How a connection ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The client closed its side between two frames, which is the normal end.
    Done,
    /// The client sent a frame that is too long, and was sent this error message.
    Refused(String),
    /// The idle timeout expired.
    Silent,
    /// The connection failed, or the stream ended inside a frame. The string describes the error.
    Gone(String),
}

impl Ending {
    /// Determines how a connection ended from the result of serving it with blocking I/O.
    pub fn of(result: &Result<(), StreamError>) -> Self {
        use io::ErrorKind::{TimedOut, WouldBlock};
        match result {
            Ok(()) => Ending::Done,
            Err(StreamError::TooLong(why)) => Ending::Refused(why.to_string()),
            // A timeout on a blocking socket is reported as `WouldBlock` on Unix, and as `TimedOut` on
            // Windows.
            Err(StreamError::Io(error)) if matches!(error.kind(), TimedOut | WouldBlock) => Ending::Silent,
            Err(error) => Ending::Gone(error.to_string()),
        }
    }
}

impl std::fmt::Display for Ending {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Ending::Done => f.write_str("done"),
            Ending::Refused(why) => write!(f, "rejected: {why}"),
            Ending::Silent => f.write_str("closed after the idle timeout"),
            Ending::Gone(why) => write!(f, "disconnected: {why}"),
        }
    }
}

/// An event that a server reports to its [`Observer`]. The address is the client's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A connection was accepted.
    Accepted(SocketAddr),
    /// A request was answered.
    Answered(SocketAddr),
    /// A connection ended.
    Closed(SocketAddr, Ending),
    /// Accepting a connection failed with this temporary error. The server keeps running.
    NotAccepted(String),
}

/// A callback that receives a server's events. The binary logs them, and the tests check them.
pub type Observer = Arc<dyn Fn(Event) + Send + Sync>;

/// Maps a request's payload to the reply's payload, or to `None` if the request needs no reply.
pub type Service = Arc<dyn Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync>;

/// The server's context: the settings and callbacks that all connections share. It is cheap to clone.
#[derive(Clone)]
pub struct House {
    /// The maximum frame size and the idle timeout.
    pub settings: Settings,
    /// The application logic, which computes the replies.
    pub service: Service,
    /// The callback for events.
    pub observer: Observer,
    /// The shutdown flag. The server checks it whenever it accepts a connection.
    pub stop: Arc<AtomicBool>,
}

impl House {
    /// Creates the shared state of a server that computes factorials and reports its events to `observer`.
    pub fn new(settings: Settings, observer: Observer) -> Self {
        let service = Arc::new(|request: &[u8]| Some(message::answer(request)));
        House { settings, service, observer, stop: Arc::default() }
    }

    /// Returns the reply to a request's payload as a complete frame, including the header. The result is
    /// empty if the request needs no reply.
    pub fn answer(&self, request: &[u8]) -> Vec<u8> {
        let mut answer = Vec::new();
        if let Some(reply) = (self.service)(request) {
            frame::encode(&reply, &mut answer);
        }
        answer
    }

    /// Reports `event` to the observer.
    pub fn tell(&self, event: Event) {
        (self.observer)(event);
    }

    /// Returns whether the shutdown flag is set.
    pub fn is_closing(&self) -> bool {
        self.stop.load(Ordering::SeqCst)
    }
}
