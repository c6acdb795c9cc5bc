//! A TCP connection that fails once the peer's host is dead. Provided code.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use simnet::local::dead_host;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// Completes when the host is dead, and is `None` from then on.
type Death = Option<Shared<BoxFuture<'static, ()>>>;

/// A stream whose waiting reads and writes end with [`ErrorKind::TimedOut`] when [`dead_host`] completes.
pub(super) struct WatchedStream {
    stream: TcpStream,
    // Each direction has its own copy, because the two may wait in different tasks.
    for_reader: Death,
    for_writer: Death,
}

impl WatchedStream {
    pub fn new(stream: TcpStream) -> Self {
        // This fails on macOS if the peer has already reset the connection, which the first read reports.
        let _ = stream.set_nodelay(true);
        let death = Some(dead_host(&stream).boxed().shared());
        WatchedStream { stream, for_reader: death.clone(), for_writer: death }
    }
}

/// Returns `result`, unless it is pending and the host is dead.
fn unless_dead<T>(
    result: Poll<io::Result<T>>,
    death: &mut Death,
    context: &mut Context<'_>,
) -> Poll<io::Result<T>> {
    if result.is_ready() {
        return result;
    }
    if let Some(future) = death {
        std::task::ready!(future.poll_unpin(context));
        *death = None;
    }
    Poll::Ready(Err(ErrorKind::TimedOut.into()))
}

impl AsyncRead for WatchedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_read(context, buffer);
        unless_dead(result, &mut self.for_reader, context)
    }
}

impl AsyncWrite for WatchedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write(context, bytes);
        unless_dead(result, &mut self.for_writer, context)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
