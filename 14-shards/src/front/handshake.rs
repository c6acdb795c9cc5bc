//! `HELLO` and `INFO`, which Redis clients send when they connect. Provided code.

use super::ConnectionId;
use super::command::{integer, is};
use super::resp::{Protocol, Reply};
use crate::bytes::Bytes;

/// The version that the gateway reports. It is the first with RESP3, so that clients expect no later feature.
const REDIS_VERSION: &str = "6.0.0";

/// Interprets the arguments of `HELLO [version [AUTH user password] [SETNAME name]]`, and returns the protocol that
/// they ask for, if any.
pub(super) fn parse_hello(arguments: &[Bytes]) -> Result<Option<Protocol>, String> {
    let [version, options @ ..] = arguments else { return Ok(None) };
    let protocol = match integer(version) {
        Ok(2) => Protocol::Resp2,
        Ok(3) => Protocol::Resp3,
        Ok(_) => return Err("NOPROTO unsupported protocol version".to_string()),
        Err(_) => return Err("ERR Protocol version is not an integer or out of range".to_string()),
    };
    check_hello_options(options)?;
    Ok(Some(protocol))
}

/// Accepts the options that a Redis server without a password accepts. They have no effect.
fn check_hello_options(mut options: &[Bytes]) -> Result<(), String> {
    loop {
        options = match options {
            [] => return Ok(()),
            [option, user, _password, rest @ ..] if is(option, "AUTH") => {
                if user[..] != *b"default" {
                    return Err("WRONGPASS invalid username-password pair or user is disabled.".to_string());
                }
                rest
            }
            [option, name, rest @ ..] if is(option, "SETNAME") => {
                if !name.iter().all(u8::is_ascii_graphic) {
                    let error = "ERR Client names cannot contain spaces, newlines or special characters.";
                    return Err(error.to_string());
                }
                rest
            }
            [option, ..] => return Err(format!("ERR Syntax error in HELLO option '{option}'")),
        };
    }
}

/// Returns the reply to `HELLO` on a connection that now uses `protocol`.
pub(super) fn hello(connection: ConnectionId, protocol: Protocol) -> Reply {
    let version = match protocol {
        Protocol::Resp2 => 2,
        Protocol::Resp3 => 3,
    };
    Reply::Map(vec![
        ("server", Reply::bulk("redis")),
        ("version", Reply::bulk(REDIS_VERSION)),
        ("proto", Reply::Integer(version)),
        ("id", Reply::Integer(connection as i64)),
        ("mode", Reply::bulk("standalone")),
        ("role", Reply::bulk("master")),
        ("modules", Reply::Array(Some(Vec::new()))),
    ])
}

/// Returns the reply to `INFO` with these section names. No name selects all sections, and an unknown one selects none.
pub(super) fn info(names: &[Bytes]) -> Reply {
    let server = format!("redis_version:{REDIS_VERSION}\r\nredis_mode:standalone");
    let sections = [
        ("Server", server.as_str()),
        ("Persistence", "loading:0"),
        ("Replication", "role:master"),
        ("Cluster", "cluster_enabled:0"),
    ];

    let mut selected = Vec::new();
    for (title, fields) in sections {
        if names.is_empty() || names.iter().any(|name| selects(name, title)) {
            selected.push(format!("# {title}\r\n{fields}\r\n"));
        }
    }
    Reply::Text(selected.join("\r\n"))
}

/// Returns whether an argument of `INFO` selects the section with this title.
fn selects(name: &Bytes, title: &str) -> bool {
    [title, "default", "all", "everything"].iter().any(|known| is(name, known))
}
