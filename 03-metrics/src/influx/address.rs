//! The address of a database server, and the bucket and credentials to use there. Provided code.

use super::token::Token;
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// An error from parsing an [`Address`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AddressError {
    /// The text is not a URL of the supported form.
    #[error("invalid address `{0}`: expected http://HOST:PORT, such as http://127.0.0.1:8086")]
    Malformed(String),
    /// Encrypted connections are not supported.
    #[error(
        "unsupported address `{0}`: TLS is not supported; next: use http://, through a local TLS proxy if necessary"
    )]
    Tls(String),
    /// The URL contains credentials, which would end up in logs.
    #[error(
        "the address must not contain a user or password; next: pass the token, or USER:PASSWORD, with --token-file or INFLUX_TOKEN"
    )]
    Secret,
}

/// A server URL of the form `http://HOST[:PORT][/PATH]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// The host name or IP address, without the brackets of an IPv6 address.
    pub host: String,
    /// The port; 80 if the address has none.
    pub port: u16,
    /// The prefix of every request's path: empty, or `/something`.
    pub prefix: String,
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let malformed = || AddressError::Malformed(text.escape_debug().to_string());
        if text.contains('@') {
            return Err(AddressError::Secret);
        }
        if text.starts_with("https://") {
            return Err(AddressError::Tls(text.to_string()));
        }

        let rest = text.strip_prefix("http://").ok_or_else(malformed)?;
        if rest.bytes().any(|byte| !(0x21..0x7f).contains(&byte) || byte == b'?' || byte == b'#') {
            return Err(malformed());
        }

        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = split_authority(authority).ok_or_else(malformed)?;
        let port: u16 = port.parse().map_err(|_| malformed())?;
        if port == 0 || host.is_empty() || host.contains(['[', ']']) {
            return Err(malformed());
        }
        Ok(Address { host: host.to_string(), port, prefix: path.trim_end_matches('/').to_string() })
    }
}

/// Splits `HOST:PORT` or `[IPV6]:PORT` into the host and the port, which defaults to 80. Returns `None` if
/// the closing bracket is followed by a character other than a colon.
fn split_authority(authority: &str) -> Option<(&str, &str)> {
    if let Some(bracketed) = authority.strip_prefix('[')
        && let Some((host, rest)) = bracketed.split_once(']')
    {
        let port = if rest.is_empty() { "80" } else { rest.strip_prefix(':')? };
        return Some((host, port));
    }
    Some(authority.split_once(':').unwrap_or((authority, "80")))
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http://{}{}", self.authority(), self.prefix)
    }
}

impl Address {
    /// Returns `HOST:PORT`, as used in the `Host` header.
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

/// Everything that is needed to write to, or query, one bucket of a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The server's URL.
    pub address: Address,
    /// The organization that owns the bucket. It is empty for servers without organizations.
    pub org: String,
    /// The bucket, which is InfluxDB 2's name for a database.
    pub bucket: String,
    /// The API token. It is empty for servers without authentication.
    pub token: Token,
}
