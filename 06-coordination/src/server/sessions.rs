//! Opens, resumes and closes sessions. Provided code.

use super::*;

impl Server {
    /// Handles a handshake, which opens a new session or resumes an existing one.
    pub(super) fn open(
        &mut self,
        link: Link,
        address: Option<String>,
        handshake: &Handshake,
        ctx: &mut Ctx<'_>,
    ) {
        if self.clients.contains_key(&link) {
            return; // The network duplicated the handshake.
        }

        let tick = self.settings.tick_ms;
        let timeout_ms = u32::try_from(handshake.timeout_ms).unwrap_or(0).clamp(2 * tick, 20 * tick);
        let session = if handshake.session == 0 {
            let password = self.next_password();
            let applied = self.transact(0, [].into(), Change::OpenSession { timeout_ms, password }, ctx);
            applied.zxid
        } else {
            if let Err(why) = self.check_resume(handshake, ctx) {
                // The client takes `Opened` with `granted: None` to mean that its session has expired, and
                // opens a new one.
                let connection = link.connection;
                ctx.send(link.node, Message::Refused { connection, why });
                ctx.send(link.node, Message::Opened { connection, granted: None });
                ctx.send(link.node, Message::Close { connection });
                return;
            }
            handshake.session
        };
        let Some(password) = self.tree.sessions().get(&session).map(|session| session.password) else {
            return;
        };

        // A session has at most one connection, so close the previous one.
        self.disconnect(session, ctx);
        self.tracked_sessions.insert(session, TrackedSession { timeout_ms, expires_ms: 0, link: Some(link) });
        self.touch(session, ctx);

        let identities: Arc<[Identity]> = match address {
            Some(address) => Arc::new([Identity::new("ip", address)]),
            None => Arc::new([]),
        };
        self.clients.insert(link, Client { session, identities, received: 0, sent: 0 });
        let granted = Some(Granted { session, password, timeout_ms });
        ctx.send(link.node, Message::Opened { connection: link.connection, granted });
    }

    /// Checks whether the client may resume its session, and otherwise returns the reason. If the client has
    /// seen a later zxid than this server has, the session is closed, because its reads would go back in
    /// time.
    fn check_resume(&mut self, handshake: &Handshake, ctx: &mut Ctx<'_>) -> Result<(), String> {
        let id = handshake.session;
        let seen = handshake.seen;
        let last = self.tree.zxid();
        let Some(session) = self.tree.sessions().get(&id) else {
            return Err(format!(
                "its session 0x{id:x} has expired, or was lost with the data of an earlier server; it may open a new one"
            ));
        };
        if session.password != *handshake.password {
            // The owner keeps its connection. Session ids are zxids, so a client of an earlier server, whose
            // data was lost, can hold the id of another client's session.
            return Err(format!("it does not know the password of session 0x{id:x}"));
        }
        if seen > last {
            self.close_session(id, ctx);
            return Err(format!(
                "it has seen transaction 0x{seen:x}, and the last one here is 0x{last:x}: this server has older data. \
                 Its session has ended; it may open a new one"
            ));
        }
        Ok(())
    }

    /// Derives the password of the next session. Without the secret, it cannot be computed from the session
    /// id.
    fn next_password(&self) -> [u8; 16] {
        let next = self.tree.zxid() + 1;
        let digest = Sha1::digest([self.settings.secret.to_be_bytes(), next.to_be_bytes()].concat());
        std::array::from_fn(|byte| digest[byte])
    }

    /// Restarts a session's timeout, because a message has arrived from its client.
    pub(super) fn touch(&mut self, session: SessionId, ctx: &mut Ctx<'_>) {
        if let Some(tracked) = self.tracked_sessions.get_mut(&session) {
            tracked.expires_ms = now_ms(ctx) + u64::from(tracked.timeout_ms);
        }
    }

    /// Closes a session in one transaction, and then closes its connection.
    pub(super) fn close_session(&mut self, session: SessionId, ctx: &mut Ctx<'_>) {
        self.transact(session, [].into(), Change::CloseSession, ctx);
        self.disconnect(session, ctx);
        self.tracked_sessions.remove(&session);
    }

    /// Closes the connection of a session, if it has one.
    fn disconnect(&mut self, session: SessionId, ctx: &mut Ctx<'_>) {
        if let Some(tracked) = self.tracked_sessions.get(&session)
            && let Some(link) = tracked.link
        {
            self.close(link, ctx);
        }
    }

    pub(super) fn expiration_interval(&self) -> Duration {
        Duration::from_millis(u64::from(self.settings.tick_ms / 4).max(1))
    }
}
