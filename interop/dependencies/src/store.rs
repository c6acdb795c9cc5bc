//! The counter, which is kept in a file in the working directory.

use std::io::{Error, ErrorKind, Result};
use std::sync::Arc;
use tokio::fs::{self, File};
use tokio::io::AsyncWriteExt;
use tokio::sync::Mutex;

const PATH: &str = "counter";
const TEMPORARY_PATH: &str = "counter.new";

/// A shared counter whose increments survive a power failure once they have returned.
#[derive(Clone, Debug)]
pub struct Store(Arc<Mutex<u64>>);

impl Store {
    /// Reads the counter from its file. A missing file means 0.
    pub async fn open() -> Result<Self> {
        let count = match fs::read_to_string(PATH).await {
            Err(error) if error.kind() == ErrorKind::NotFound => 0,
            text => text?.parse().map_err(Error::other)?,
        };
        Ok(Store(Arc::new(Mutex::new(count))))
    }

    /// Adds 1, and returns the new count.
    pub async fn increment(&self) -> Result<u64> {
        let store = self.0.clone();
        // A separate task finishes the update even if the client disconnects and its request is cancelled.
        let update = tokio::spawn(async move {
            let mut count = store.lock().await;
            let mut file = File::create(TEMPORARY_PATH).await?;
            file.write_all((*count + 1).to_string().as_bytes()).await?;
            file.flush().await?;
            file.sync_all().await?;
            fs::rename(TEMPORARY_PATH, PATH).await?;
            File::open(".").await?.sync_all().await?;
            *count += 1;
            Ok(*count)
        });
        update.await?
    }
}
