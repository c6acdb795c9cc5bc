//! The benchmark's service, implemented with tokio-util's `LengthDelimitedCodec`.

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::thread::JoinHandle;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio_util::codec::{Framed, LengthDelimitedCodec};

/// A server that runs in its own thread until it is dropped.
pub struct Server {
    pub address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Server {
    /// Starts the server on a free port.
    pub fn start() -> Self {
        let (endpoint_tx, endpoint_rx) = std::sync::mpsc::channel();
        let (stop, mut stopped) = oneshot::channel();
        let thread = std::thread::spawn(move || {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.block_on(async {
                let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
                endpoint_tx
                    .send(listener.local_addr().expect("the socket is bound"))
                    .expect("the caller waits for the address");
                loop {
                    tokio::select! {
                        accepted = listener.accept() => {
                            let (stream, _) = accepted.expect("a connection");
                            stream.set_nodelay(true).expect("a connection");
                            tokio::spawn(answer(stream));
                        }
                        _ = &mut stopped => return,
                    }
                }
            });
        });
        let address = endpoint_rx.recv().expect("the server reports its address");
        Server { address, stop: Some(stop), thread: Some(thread) }
    }
}

/// Serves one connection. As is usual with this codec, it flushes replies only when no request is buffered.
async fn answer(stream: tokio::net::TcpStream) {
    let mut framed = Framed::new(stream, LengthDelimitedCodec::new());
    let messages = AtomicU64::new(0);
    while let Some(Ok(message)) = framed.next().await {
        if let Some(reply) = crate::answer(&messages, &message)
            && framed.feed(Bytes::from(reply)).await.is_err()
        {
            return;
        }
        if framed.read_buffer().is_empty() && SinkExt::<Bytes>::flush(&mut framed).await.is_err() {
            return;
        }
    }
    let _ = SinkExt::<Bytes>::flush(&mut framed).await;
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some(stop) = self.stop.take() {
            let _ = stop.send(());
        }
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
