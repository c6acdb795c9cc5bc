//! Sends the requests of `metrics serve-check`; [`super::diagnosis`] interprets the responses. Provided code.

use super::address::Target;
use super::advice;
use super::connection::Connection;
use super::diagnosis::{Finding, Observed, Ping, diagnose, http_date};
use super::request;
use crate::clock::wall;
use std::time::Duration;

/// A deliberately malformed line. A server checks the token and the bucket before it rejects the line, so
/// this probe tests both without writing anything.
const MALFORMED_LINE: &[u8] = b"metrics_check value=\n";
/// Response bodies are truncated to this many characters in findings.
const MAX_BODY_CHARS: usize = 200;

/// Checks the server's address, clock, token, bucket and line validation, without writing any points.
/// `timeout` applies to each request.
pub fn check(target: &Target, timeout: Duration) -> Vec<Finding> {
    let mut observed = Observed {
        address: target.address.to_string(),
        has_token: !target.token.is_empty(),
        bucket: target.bucket.clone(),
        // The name is only displayed, and an empty one would be confusing.
        org: if target.org.is_empty() { "(none)".to_string() } else { target.org.clone() },
        ..Observed::default()
    };

    // Use a new connection for each request, because the server may close one in between.
    let mut wants_password = false;
    let mut ask = |request: &[u8]| {
        let mut connection = Connection::new(target.address.clone());
        let answer = connection.ask(request, timeout);
        wants_password = connection.wants_password();
        answer
    };

    let before_ns = wall::now_ns();
    let ping = ask(&request::get(target, "/ping"));
    let after_ns = wall::now_ns();
    let hide = |text: String| target.token.hide_in(&text);
    observed.ping = Some(match ping {
        Ok(answer) => {
            let date_s = answer.head.date.as_deref().and_then(http_date);
            Ok(Ping { version: answer.head.version.map(hide), date_s, before_ns, after_ns })
        }
        Err(error) => Err(hide(error.to_string())),
    });

    if let Some(Ok(_)) = observed.ping {
        let answer = ask(&request::write(target, MALFORMED_LINE, false));
        observed.write = Some(match answer {
            // Redact before truncating, because a truncated token would no longer be recognized.
            Ok(answer) => {
                Ok((answer.head.status, hide(answer.body).trim().chars().take(MAX_BODY_CHARS).collect()))
            }
            Err(error) => Err(hide(error.to_string())),
        });
    }

    if wants_password && matches!(observed.write, Some(Ok((401, _)))) {
        // `diagnose` would advise creating a token, which this server does not have.
        let problem = if target.token.reveal().contains(':') { "rejects the" } else { "requires a" };
        let says = format!(
            "the server {problem} user and password (401); next: pass USER:PASSWORD as the token, in INFLUX_TOKEN or --token-file"
        );
        let mut findings = diagnose(&Observed { write: None, ..observed });
        findings.push(Finding { what: "token", wrong: true, says });
        return findings;
    }

    if let Some(Ok((404, body))) = &observed.write
        && let Some(advice) = advice::for_organization(body)
    {
        // `diagnose` would advise creating the bucket.
        let says = format!("there is no organization `{}` (404): {body}; next: {advice}", observed.org);
        let mut findings = diagnose(&Observed { write: None, ..observed });
        findings.push(Finding { what: "org", wrong: true, says });
        return findings;
    }

    if let Some(Ok((status, body))) = &observed.write
        && let Some(advice) = advice::for_address(*status, body)
    {
        // `diagnose` accepts every status from 200 to 299, and does not list the servers that work.
        let says = format!("the server answers /api/v2/write with {status}; next: {advice}");
        let mut findings = diagnose(&Observed { write: None, ..observed });
        findings.push(Finding { what: "address", wrong: true, says });
        return findings;
    }
    diagnose(&observed)
}
