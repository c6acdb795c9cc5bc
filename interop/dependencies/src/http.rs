//! An axum service for the counter, and a client that uses reqwest.

use crate::store::Store;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use std::error::Error;
use std::time::Duration;

/// Returns a service that increments the counter for each `POST /`, and responds with the new count.
pub fn router(store: Store) -> Router {
    let increment = async |State(store): State<Store>| {
        store.increment().await.map(|count| count.to_string()).or(Err(StatusCode::INTERNAL_SERVER_ERROR))
    };
    Router::new().route("/", post(increment)).with_state(store)
}

/// A client with a connection pool.
#[derive(Debug)]
pub struct Client {
    url: String,
    client: reqwest::Client,
}

impl Client {
    /// Creates a client that connects directly to `url`, and gives up on a request after 1 second.
    pub fn new(url: &str) -> reqwest::Result<Self> {
        let client = reqwest::Client::builder().no_proxy().timeout(Duration::from_secs(1)).build()?;
        Ok(Client { url: url.to_owned(), client })
    }

    /// Increments the counter, and returns the new count. After an error, it may or may not have been incremented.
    pub async fn increment(&self) -> Result<u64, Box<dyn Error>> {
        Ok(self.client.post(&self.url).send().await?.error_for_status()?.text().await?.parse()?)
    }
}
