//! Accepts connections, and handles the errors of `accept`. Provided code.

use super::*;

/// Accepts connections and passes each to `handle`, until the shutdown flag `house.stop` is set.
///
/// # Errors
/// Fails if the listener becomes unusable.
pub(super) fn accept_each(
    listener: &TcpListener,
    house: &House,
    mut handle: impl FnMut(TcpStream, SocketAddr),
) -> io::Result<()> {
    loop {
        match listener.accept() {
            Ok(_) if house.is_closing() => return Ok(()),
            Ok((stream, peer)) => {
                house.tell(Event::Accepted(peer));
                handle(stream, peer);
            }
            Err(error) => std::thread::sleep(not_accepted(error, house)?),
        }
    }
}

/// How long to stop accepting when file descriptors or memory run out, because an immediate retry would fail
/// too.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(10);

/// Handles an error from `accept`, and returns how long to wait before accepting again.
///
/// A network error affects only the new connection (accept(2), "Error handling"), and a shortage of file
/// descriptors or memory is temporary. Linux keeps the new connection waiting meanwhile, and macOS closes it.
/// The function fails only if the listening socket itself is unusable.
///
/// The caller does the waiting, because a single-threaded server must keep serving its clients meanwhile.
pub(super) fn not_accepted(error: io::Error, house: &House) -> io::Result<Duration> {
    use rustix::io::Errno;
    match Errno::from_io_error(&error) {
        Some(Errno::MFILE | Errno::NFILE) => {
            let next = "raise the limit (ulimit -n) or serve fewer clients";
            house.tell(Event::NotAccepted(format!("{error}; {next}")));
            Ok(ACCEPT_BACKOFF)
        }
        Some(Errno::NOBUFS | Errno::NOMEM) => {
            house.tell(Event::NotAccepted(error.to_string()));
            Ok(ACCEPT_BACKOFF)
        }
        None | Some(Errno::BADF | Errno::FAULT | Errno::INVAL | Errno::NOTSOCK) => Err(error),
        Some(_) => Ok(Duration::ZERO),
    }
}
