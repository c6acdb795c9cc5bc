//! The lines of `coordination serve --debug`. They come from comparing the tree's sessions before and after an event,
//! so they show what your server has really done. Provided code.

use crate::message::Message;
use crate::request::{Change, Request, SessionId};
use crate::tree::Tree;
use simnet::text::{plural, warn};
use std::collections::BTreeMap;

/// An event that can change the sessions.
pub(super) enum Cause {
    Recovery,
    /// `session` is the one that the client wants to resume, or 0.
    Handshake {
        client: String,
        session: SessionId,
        password: Vec<u8>,
    },
    CloseRequest,
    ExpirationCheck,
}

impl Cause {
    pub fn of(message: &Message) -> Option<Self> {
        match message {
            Message::Open { address, handshake, .. } => Some(Cause::Handshake {
                client: address.clone().unwrap_or_default(),
                session: handshake.session,
                password: handshake.password.clone(),
            }),
            Message::Ask { request: Request::Write(Change::CloseSession), .. } => Some(Cause::CloseRequest),
            _ => None,
        }
    }
}

/// The sessions before an event.
pub(super) struct SessionSnapshot {
    ephemeral_counts: BTreeMap<SessionId, usize>,
}

impl SessionSnapshot {
    pub fn of(tree: &Tree) -> Self {
        let counts = tree.sessions().iter().map(|(id, session)| (*id, session.ephemerals.len()));
        SessionSnapshot { ephemeral_counts: counts.collect() }
    }

    /// Prints to stderr how `cause` has changed the sessions, which are now those of `tree`.
    pub fn log_changes(&self, cause: &Cause, tree: &Tree) {
        for (id, count) in &self.ephemeral_counts {
            if !tree.sessions().contains_key(id) {
                let ending = if matches!(cause, Cause::ExpirationCheck) { "expired" } else { "closed" };
                warn(format_args!("session 0x{id:x} {ending}; it had {}", plural(*count, "ephemeral znode")));
            }
        }

        for (id, open) in tree.sessions() {
            let timeout_ms = open.timeout_ms;
            match cause {
                Cause::Recovery => {
                    warn(format_args!("session 0x{id:x} recovered, with a timeout of {timeout_ms} ms"))
                }
                Cause::Handshake { client, .. } if !self.ephemeral_counts.contains_key(id) => {
                    warn(format_args!(
                        "session 0x{id:x} opened by {client}, with a timeout of {timeout_ms} ms"
                    ));
                }
                Cause::Handshake { client, session, password }
                    if session == id && *password == open.password =>
                {
                    warn(format_args!("session 0x{id:x} resumed by {client}"));
                }
                _ => {}
            }
        }
    }
}
