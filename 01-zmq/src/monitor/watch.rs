//! The stream of a socket's translated events. Provided code.

use super::ledger::{Event, Ledger};
use futures_util::{Stream, StreamExt, stream};
use zeromq::Socket;

/// Returns the future events of `socket`, each with the number of connections that are open after it.
///
/// Call this before `bind` or `connect` to see their events. A socket has only one monitor, so a second call
/// ends the first stream.
pub fn watch<S: Socket>(socket: &mut S) -> impl Stream<Item = (Event, usize)> + Unpin + use<S> {
    let mut ledger = Ledger::default();
    let events = socket.monitor().flat_map(move |event| {
        let events = ledger.record(event);
        let connected = ledger.connected();
        stream::iter(events.into_iter().map(move |event| (event, connected)))
    });
    Box::pin(events)
}
