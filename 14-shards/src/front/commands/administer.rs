//! `shards placement`, `add-group` and `remove-group`, which send a `SHARDS` command to a gateway. Provided code.

use super::cluster::DEFAULT_PORT;
use crate::front::admin::Report;
use anyhow::{Context, bail};
use simnet::lab::{block_on, duration_flag};
use simnet::local::address::remote_advice;
use simnet::local::peers::Host;
use std::io::Write;
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::TcpStream;

/// More than the size of any report.
const MAX_REPLY_BYTES: u64 = 1 << 20;
const UNFINISHED: &str = "a change that has begun continues; next: check `shards placement`";

/// The flags of the administrative commands.
#[derive(clap::Args, Clone, Debug)]
pub struct Target {
    /// The address at which a gateway serves Redis clients
    #[arg(long, value_name = "HOST:PORT", default_value_t = Host { name: "127.0.0.1".into(), port: DEFAULT_PORT })]
    gateway: Host,
    /// How long to wait for the result, in seconds or with a unit
    #[arg(long, value_name = "SECONDS", default_value = "600s", value_parser = duration_flag::positive_seconds(u32::MAX.into()))]
    timeout: Duration,
    /// Print the placement as JSON
    #[arg(long)]
    json: bool,
}

/// The flags of `remove-group`.
#[derive(clap::Args, Clone, Debug)]
pub struct Removal {
    /// Remove a group whose members are lost for good. This is refused if it could lose data
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: Target,
}

impl Removal {
    pub(super) fn run(self, group: u32) -> anyhow::Result<()> {
        let option = if self.force { " FORCE" } else { "" };
        self.target.run(&format!("REMOVE {group}{option}"))
    }
}

impl Target {
    /// Sends `SHARDS` with these arguments, and prints the resulting placement.
    pub(super) fn run(self, arguments: &str) -> anyhow::Result<()> {
        let request = format!("SHARDS {arguments}\r\n");
        let json = block_on(async {
            match tokio::time::timeout(self.timeout, self.send(&request)).await {
                Ok(reply) => reply,
                Err(_) => bail!("no result after {:?}; {UNFINISHED}", self.timeout),
            }
        })?;

        let report: Report = serde_json::from_str(&json).context("the gateway's reply is not a placement")?;
        let text = match report.changed {
            _ if self.json => json,
            None => report.to_string(),
            Some(group) if arguments.starts_with("ADD") => {
                format!("group {} has its shards\n{report}", group.0)
            }
            Some(group) => {
                format!("group {} has no shards left, and its members may stop\n{report}", group.0)
            }
        };
        // Ignore errors, because the reader of a pipe may have exited.
        let _ = writeln!(std::io::stdout(), "{text}");
        Ok(())
    }

    /// Sends a request, and returns the reply, which is a bulk string of one line.
    async fn send(&self, request: &str) -> anyhow::Result<String> {
        let gateway = &self.gateway;
        let mut stream = match TcpStream::connect((gateway.name.as_str(), gateway.port)).await {
            Ok(stream) => stream,
            Err(error) => {
                let advice = remote_advice(gateway, "--listen");
                bail!("cannot connect to {gateway}: {error}; next: run `shards up`, or set --gateway{advice}")
            }
        };
        stream.write_all(request.as_bytes()).await?;

        let mut lines = BufReader::new(stream.take(MAX_REPLY_BYTES)).lines();
        let header = next_line(&mut lines, gateway).await?;
        if let Some(error) = header.strip_prefix('-') {
            bail!("{}", error.trim_start_matches("ERR "));
        }
        next_line(&mut lines, gateway).await
    }
}

/// Reads one line of a reply from `gateway`.
async fn next_line(lines: &mut Lines<impl AsyncBufRead + Unpin>, gateway: &Host) -> anyhow::Result<String> {
    match lines.next_line().await {
        Ok(Some(line)) => Ok(line),
        Ok(None) | Err(_) => bail!("{gateway} closed the connection; {UNFINISHED}"),
    }
}
