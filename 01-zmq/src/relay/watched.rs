//! A TCP connection that fails once the peer's host is dead. Provided code.

use super::dead_hosts;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use simnet::local::{dead_host, is_experiment_node};
use std::future::pending;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;

/// Completes when the host is dead, and is `None` from then on.
type Death = Option<Shared<BoxFuture<'static, ()>>>;

/// A stream whose waiting reads and writes end with [`ErrorKind::TimedOut`] when [`dead_host`] completes.
pub(super) struct WatchedStream {
    stream: TcpStream,
    host: Option<IpAddr>,
    opened_at: Instant,
    // Each direction has its own copy, because the two may wait in different tasks.
    for_reader: Death,
    for_writer: Death,
}

impl WatchedStream {
    pub fn new(stream: TcpStream) -> Self {
        // This fails on macOS if the peer has already reset the connection, which the first read reports.
        let _ = stream.set_nodelay(true);
        // An experiment's partition may last for any time, and must lose no message.
        let death = if is_experiment_node() { pending().boxed() } else { dead_host(&stream).boxed() };
        let death = Some(death.shared());
        let host = stream.peer_addr().ok().map(|peer| peer.ip().to_canonical());
        WatchedStream {
            stream,
            host,
            opened_at: Instant::now(),
            for_reader: death.clone(),
            for_writer: death,
        }
    }

    /// Reports the host if `error` means that it has stopped answering, and returns the error.
    fn report_if_dead(&self, error: io::Error) -> io::Error {
        // When keepalive ends a connection, the kernel returns the last routing error, if there was one.
        let is_dead = matches!(
            error.kind(),
            ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable
        );
        if is_dead && let Some(host) = self.host {
            dead_hosts::report(host, self.opened_at);
        }
        error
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
        unless_dead(result, &mut self.for_reader, context).map_err(|error| self.report_if_dead(error))
    }
}

impl AsyncWrite for WatchedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write(context, bytes);
        unless_dead(result, &mut self.for_writer, context).map_err(|error| self.report_if_dead(error))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
