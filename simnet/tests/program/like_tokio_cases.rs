// `like_tokio.rs` includes this file twice: once with the real tokio and once with the simulated one.

use std::io::{ErrorKind, Result};
use std::path::Path;
use std::sync::Arc;
use tokio::fs;
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Duration, Instant, Sleep, Timeout, sleep, timeout};

pub async fn all(directory: &Path) -> Result<()> {
    shared_ports().await?;
    readiness().await?;
    directories(directory).await?;
    let minute = Duration::from_mins(1);
    assert!((Instant::now() - minute).elapsed() >= minute);
    tokio::spawn(sleep(Duration::MAX));
    let never: Timeout<Sleep> = timeout(Duration::from_millis(1), sleep(Duration::MAX));
    assert!(never.await.is_err());
    assert_eq!(tokio::task::block_in_place(|| 1), 1);
    shared_ports().await
}

fn kind<T>(result: Result<T>) -> Option<ErrorKind> {
    result.err().map(|error| error.kind())
}

/// Checks that all tasks are woken when 3 of them wait on the same socket.
async fn shared_ports() -> Result<()> {
    let listener = Arc::new(TcpListener::bind("127.0.0.1:0").await?);
    let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
    let mut tasks = JoinSet::new();
    for _ in 0..3 {
        let listener = listener.clone();
        let socket = socket.clone();
        tasks.spawn(async move { listener.accept().await.map(drop) });
        tasks.spawn(async move { socket.recv_from(&mut [0]).await.map(drop) });
    }
    yield_now().await;
    for _ in 0..3 {
        TcpStream::connect(listener.local_addr()?).await?;
        socket.send_to(b"x", socket.local_addr()?).await?;
    }
    tasks.join_all().await.into_iter().collect::<Result<()>>()?;
    assert_eq!(kind(socket.try_recv_from(&mut [0])), Some(ErrorKind::WouldBlock));
    Ok(())
}

/// Checks that a `try_read` in one task does not cancel the wakeup of another task that is waiting to read.
async fn readiness() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut client = TcpStream::connect(listener.local_addr()?).await?;
    let (from, to) = listener.accept().await?.0.into_split();
    // The real tokio reports an accepted stream as readable until a read has blocked.
    assert_eq!(kind(from.try_read(&mut [0])), Some(ErrorKind::WouldBlock));
    let from = Arc::new(from);
    let shared = from.clone();
    let waiting = tokio::spawn(async move { shared.readable().await });
    yield_now().await;
    assert_eq!(kind(from.try_read(&mut [0])), Some(ErrorKind::WouldBlock));
    assert!(client.ready(Interest::READABLE | Interest::WRITABLE).await?.is_writable());
    client.write_all(b"x").await?;
    waiting.await??;
    // The real tokio may have woken the task before the byte was written, because readiness can be spurious.
    from.readable().await?;
    assert_eq!(from.try_read(&mut [0; 2])?, 1);
    to.writable().await?;
    assert_eq!(to.try_write(b"y")?, 1);
    drop(to);
    assert_eq!(client.read_to_end(&mut Vec::new()).await?, 1);
    Ok(())
}

async fn directories(root: &Path) -> Result<()> {
    let at = |path: &str| root.join(path);
    assert_eq!(kind(fs::read_dir(at("new")).await), Some(ErrorKind::NotFound));
    fs::create_dir_all(at("new/logs")).await?;
    fs::File::open(at("new/logs")).await?.sync_all().await?;
    assert_eq!(kind(fs::create_dir(at("new")).await), Some(ErrorKind::AlreadyExists));
    fs::write(at("new/logs/1"), "one").await?;
    assert_eq!(fs::copy(at("new/logs/1"), at("new/copy")).await?, 3);
    assert_eq!(kind(fs::rename(at("new/copy"), at("new/logs")).await), Some(ErrorKind::IsADirectory));
    assert_eq!(kind(fs::rename(at("new/logs"), at("new/copy")).await), Some(ErrorKind::NotADirectory));
    assert_eq!(kind(fs::rename(at("new"), at("new/below")).await), Some(ErrorKind::InvalidInput));
    fs::rename(at("new"), at("data")).await?;
    let mut entries = fs::read_dir(at("data")).await?;
    let mut found = Vec::new();
    while let Some(entry) = entries.next_entry().await? {
        found.push((entry.path(), entry.file_type().await?.is_dir()));
    }
    found.sort();
    assert_eq!(found, [(at("data/copy"), false), (at("data/logs"), true)]);
    assert_eq!(kind(fs::remove_dir(at("data/logs")).await), Some(ErrorKind::DirectoryNotEmpty));
    fs::remove_file(at("data/logs/1")).await?;
    fs::remove_dir(at("data/logs")).await?;
    fs::remove_dir_all(at("data")).await?;
    assert!(fs::read_dir(root).await?.next_entry().await?.is_none());
    Ok(())
}
