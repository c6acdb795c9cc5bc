//! Accepts connections from other nodes. Provided code.
//!
//! A node needs file descriptors for its log and its outgoing connections, so incoming connections are
//! limited. Only those that start with the HTTP/2 preface count toward the limit. Others are closed after a
//! timeout, or when too many are waiting.

use crate::front::grpc::CONNECTION_TIMEOUT;
use simnet::local::ShutdownOnDrop;
use simnet::local::clients::{Limits, accept};
use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{AbortHandle, JoinSet};
use tonic::transport::server::{Connected, TcpConnectInfo};

/// The first bytes of an HTTP/2 connection (RFC 9113 §3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The maximum number of connections that have not sent the preface yet. Beyond it, the oldest is closed.
const MAX_UNIDENTIFIED: usize = 32;

/// An accepted connection, which holds one permit of the connection limit.
pub(crate) struct Incoming {
    stream: TcpStream,
    _permit: OwnedSemaphorePermit,
}

/// Accepts connections, and passes on those that speak HTTP/2.
pub(crate) async fn accept_loop(listener: ShutdownOnDrop, accepted: mpsc::Sender<io::Result<Incoming>>) {
    let max_connections =
        Limits::default().connections.saturating_sub(MAX_UNIDENTIFIED).clamp(1, Semaphore::MAX_PERMITS);
    let permits = Arc::new(Semaphore::new(max_connections));
    let mut tasks = JoinSet::new();
    let mut unidentified = VecDeque::<AbortHandle>::new();
    let mut has_warned = false;
    loop {
        let (stream, address) = accept(&listener).await;

        // Discard the tasks that have finished.
        while tasks.try_join_next().is_some() {}
        unidentified.retain(|task| !task.is_finished());
        if unidentified.len() == MAX_UNIDENTIFIED
            && let Some(oldest) = unidentified.pop_front()
        {
            oldest.abort();
        }

        if permits.available_permits() == 0 && !has_warned {
            has_warned = true;
            eprintln!(
                "refused a connection from {address}: the limit of {max_connections} is reached; next: raise the limit on open files (ulimit -n)"
            );
        }
        let task = tasks.spawn(admit(stream, permits.clone(), accepted.clone()));
        unidentified.push_back(task);
    }
}

/// Passes a connection on to `accepted` if it starts with the HTTP/2 preface in time, and a permit is free. Otherwise
/// closes it.
async fn admit(stream: TcpStream, permits: Arc<Semaphore>, accepted: mpsc::Sender<io::Result<Incoming>>) {
    let is_http2 = tokio::time::timeout(CONNECTION_TIMEOUT, speaks_http2(&stream)).await;
    if !matches!(is_http2, Ok(Ok(true))) {
        return;
    }
    if let Ok(_permit) = permits.try_acquire_owned() {
        let _ = stream.set_nodelay(true);
        let _ = accepted.send(Ok(Incoming { stream, _permit })).await;
    }
}

/// Peeks at the first bytes of a connection, and returns whether they are the HTTP/2 preface.
async fn speaks_http2(stream: &TcpStream) -> io::Result<bool> {
    let mut bytes = [0; PREFACE.len()];
    loop {
        let count = stream.peek(&mut bytes).await?;
        if count == 0 || !PREFACE.starts_with(&bytes[..count]) {
            return Ok(false);
        }
        if count == PREFACE.len() {
            return Ok(true);
        }
        // `peek` returns the partial preface immediately, so sleep to avoid a busy loop.
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

impl Connected for Incoming {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.stream.connect_info()
    }
}

impl AsyncRead for Incoming {
    fn poll_read(
        mut self: Pin<&mut Self>,
        ctx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(ctx, into)
    }
}

impl AsyncWrite for Incoming {
    fn poll_write(mut self: Pin<&mut Self>, ctx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(ctx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        ctx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(ctx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, ctx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(ctx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, ctx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(ctx)
    }
}
