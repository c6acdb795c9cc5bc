//! Accepts and reads the connections of other nodes, limits their number, and reports each refused one in a line.

use super::frame::{Frame, Letter};
use super::framing::Framing;
use super::queue::Sender;
use super::tcp::BATCH;
use super::transport::{LONGEST_PAUSE, MOST_SPARE, PATIENCE, Place, Stranger, WireCounts};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time;

/// Accepts connections for ever; each has a task of its own, which puts its letters into `arrived`.
pub(super) async fn serve(
    listener: TcpListener,
    framing: Framing,
    place: Place,
    arrived: Sender<Letter>,
    counts: Arc<WireCounts>,
) {
    let most = place.nodes as usize + MOST_SPARE;
    let mut attended = JoinSet::new();
    loop {
        let Ok((stream, who)) = listener.accept().await else {
            // Mostly too many open files: that lasts a while, and must not spin.
            time::sleep(LONGEST_PAUSE).await;
            continue;
        };
        while attended.try_join_next().is_some() {}
        if attended.len() >= most {
            counts.refuse(place.me, &who, &Stranger::TooMany(most));
            continue;
        }
        let (arrived, counts) = (arrived.clone(), counts.clone());
        attended.spawn(async move {
            if let Err(why) = read(stream, framing, place, &arrived, &counts).await {
                counts.refuse(place.me, &who, &why);
            }
        });
    }
}

/// Reads one connection to its end. A peer that dies is no error: its connection just ends.
async fn read(
    mut stream: TcpStream,
    framing: Framing,
    place: Place,
    arrived: &Sender<Letter>,
    counts: &WireCounts,
) -> Result<(), Stranger> {
    let (greeting, mut frames) = framing.accept();
    // A peer that has gone already may have left letters.
    let _ = stream.write_all(&greeting).await;
    let (mut buffer, mut peer) = (vec![0; BATCH], None);
    loop {
        let reads = stream.read(&mut buffer);
        let read = match peer {
            Some(_) => reads.await,
            None => time::timeout(PATIENCE, reads).await.map_err(|_| Stranger::Silent(PATIENCE))?,
        };
        let Some(read) = read.ok().filter(|read| *read > 0) else { return Ok(()) };
        counts.received(read);
        let mut bytes = &buffer[..read];
        while let Some(frame) = frames.read(&mut bytes)? {
            match (peer, frame) {
                (None, Frame::Hello(hello)) => peer = Some(place.admit(&hello)?),
                (None, Frame::Letter(_)) => return Err(Stranger::Unknown),
                (Some(from), frame) => {
                    if !arrived.send(place.letter(from, frame)?).await {
                        return Ok(());
                    }
                }
            }
        }
    }
}
