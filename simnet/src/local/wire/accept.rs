//! Accepts the connections of other nodes, limits their number, and reports each refused one in a line.

use super::transport::{LONGEST_PAUSE, MOST_SPARE, Place, Stranger, WireCounts};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time;

/// Accepts connections for ever; each has a task of its own, which `attend` makes.
pub(crate) async fn serve<F>(
    listener: TcpListener,
    place: Place,
    counts: Arc<WireCounts>,
    attend: impl Fn(TcpStream, SocketAddr) -> F,
) where
    F: Future<Output = Result<(), Stranger>> + Send + 'static,
{
    let most = place.nodes as usize + MOST_SPARE;
    let room = Arc::new(Semaphore::new(most));
    let mut attended = JoinSet::new();
    loop {
        let Ok((stream, who)) = listener.accept().await else {
            // Mostly too many open files: that lasts a while, and must not spin.
            time::sleep(LONGEST_PAUSE).await;
            continue;
        };
        while attended.try_join_next().is_some() {}
        let Ok(permit) = room.clone().try_acquire_owned() else {
            counts.refuse(place.me, &who, &Stranger::TooMany(most));
            continue;
        };
        let (attention, counts) = (attend(stream, who), counts.clone());
        attended.spawn(async move {
            if let Err(why) = attention.await {
                counts.refuse(place.me, &who, &why);
            }
            drop(permit);
        });
    }
}
