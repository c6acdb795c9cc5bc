//! The `influxdb2` crate's client, with a bucket and a timeout. Provided code.

use anyhow::{Context, Result, anyhow, bail, ensure};
use influxdb2::api::query::FluxRecord;
use influxdb2::models::Query;
use influxdb2::{Client, ClientBuilder};
use reqwest::Url;
use std::time::Duration;
use tokio::time::timeout;

/// A bucket of a database.
pub struct Database {
    /// The crate's client, which has the address, the organization and the token.
    pub client: Client,
    /// The bucket to write to and query.
    pub bucket: String,
    /// The longest time to wait for one request. `client` does not know it, and would wait forever.
    pub timeout: Duration,
    /// A client for the requests that the crate does not offer.
    http: reqwest::Client,
}

/// The kind of server. Both accept writes, but only InfluxDB runs Flux.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// InfluxDB 2.
    InfluxDb,
    /// VictoriaMetrics.
    VictoriaMetrics,
}

impl Database {
    /// Creates a client with a timeout of 10 s. It connects at its first request.
    ///
    /// # Errors
    /// Fails unless `url` has the form `http://HOST:PORT`. The crate panics on a malformed address, and ignores
    /// a path. Also fails if the bucket's name is empty, or would need escapes in Flux.
    pub fn new(url: &str, org: &str, bucket: &str, token: &str) -> Result<Self> {
        let is_valid = Url::parse(url).is_ok_and(|url| {
            url.scheme() == "http"
                && url.path() == "/"
                && url.username().is_empty()
                && url.password().is_none()
        });
        ensure!(is_valid, "the address must have the form http://HOST:PORT, without a user or a path");
        ensure!(
            !bucket.is_empty() && !bucket.contains(['"', '\\', '$']),
            "invalid bucket `{bucket}`: the name must not be empty, or contain a quote, a backslash or `$`"
        );

        // Ignore proxy settings in the environment, as the lab's pipeline does.
        let http = reqwest::Client::builder().no_proxy().build()?;
        let client =
            ClientBuilder::with_builder(reqwest::Client::builder().no_proxy(), url, org, token).build()?;
        Ok(Database { client, bucket: bucket.to_string(), timeout: Duration::from_secs(10), http })
    }

    /// Returns the first stage of a Flux query, such as `from(bucket: "metrics")`.
    pub fn flux_source(&self) -> String {
        format!("from(bucket: \"{}\")", self.bucket)
    }

    /// Runs a Flux query, and returns the rows of all its tables.
    ///
    /// # Errors
    /// Fails if the server reports an error, sends an invalid response, or does not respond in time. An error from
    /// the server is followed by advice, or by the query.
    pub async fn query(&self, flux: String) -> Result<Vec<FluxRecord>> {
        let client = self.client.clone();
        let time_limit = self.timeout;
        let query = Query::new(flux.clone());
        // The crate panics on an empty number and on a truncated response. A task turns a panic into an error.
        let task = tokio::spawn(async move { timeout(time_limit, client.query_raw(Some(query))).await });
        match task.await {
            Ok(Ok(Ok(records))) => Ok(records),
            Ok(Ok(Err(error))) => bail!("the query failed: {error}{}", explain(&error.to_string(), &flux)),
            Ok(Err(_)) => bail!("the query got no response within {time_limit:?}"),
            Err(_) => {
                bail!("the crate could not parse the response, which is truncated or has an empty number")
            }
        }
    }

    /// Asks the server which product it is.
    ///
    /// # Errors
    /// Fails if the server is not running, or is neither product.
    pub async fn product(&self) -> Result<Product> {
        let health = self.get("/health", &[]).await?;
        if health.trim() == "OK" {
            Ok(Product::VictoriaMetrics)
        } else if health.contains("influxdb") {
            Ok(Product::InfluxDb)
        } else {
            bail!("{} is neither InfluxDB 2 nor VictoriaMetrics; next: check --url", self.client.base)
        }
    }

    /// Returns the body of the response to a GET request without a token.
    pub(crate) async fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Result<String> {
        let url = self.client.base.join(path)?;
        let request = self.http.get(url.clone()).query(parameters).timeout(self.timeout);
        let response = request.send().await.map_err(|error| {
            anyhow!(
                "no response from {url}: {}; next: check that the database is running, or wait a few seconds if it is still starting",
                error.without_url()
            )
        })?;
        ensure!(response.status().is_success(), "{url} responded with {}", response.status());
        response.text().await.with_context(|| format!("could not read the response from {url}"))
    }
}

/// Returns what to print after the `error` of the query `flux`: advice if the configuration is wrong, and otherwise
/// the query.
fn explain(error: &str, flux: &str) -> String {
    if error.contains("organization name ") {
        "; next: set --org or INFLUX_ORG to an organization that exists".to_string()
    } else if error.contains("could not find bucket") {
        // InfluxDB hides a bucket from a token that may not read it.
        "; next: check the bucket's name; if the bucket exists, the token may not read it".to_string()
    } else {
        format!("\n{}", listing(flux))
    }
}

/// Returns the query with line numbers, because a Flux error has a position such as `@6:18`: line 6, column 18.
fn listing(flux: &str) -> String {
    let mut text = "the query was:".to_string();
    for (index, line) in flux.lines().enumerate() {
        text.push_str(&format!("\n{:>3} | {line}", index + 1));
    }
    text
}
