//! Turns changes into transactions, and notifies their watchers. Provided code.

use super::*;

/// The ACLs of the znodes that a transaction may delete, by path. A `multi` can delete several znodes at one path.
type DeletedAcls = BTreeMap<String, Vec<Vec<Acl>>>;

impl Server {
    /// Commits a change, and notifies the watchers. Messages sent after the commit are held back until the
    /// log has been synced.
    pub(super) fn transact(
        &mut self,
        session: SessionId,
        identities: Arc<[Identity]>,
        change: Change,
        ctx: &mut Ctx<'_>,
    ) -> Applied {
        let deleted_acls = self.acls_of_deleted(session, &identities, &change);
        let transaction = Transaction { time_ms: now_ms(ctx), session, identities, change };
        let applied = self.commit(transaction, ctx);
        for event in &applied.events {
            for (link, event) in self.watches.fire(event) {
                if self.may_notify(link, &event, &deleted_acls) {
                    self.notify(link, event, ctx);
                }
            }
        }
        applied
    }

    /// Collects the ACLs of the znodes that `change` may delete, including those that it creates itself.
    /// After the deletion, these ACLs decide which watchers may be notified.
    fn acls_of_deleted(&self, session: SessionId, identities: &[Identity], change: &Change) -> DeletedAcls {
        let mut acls = DeletedAcls::new();
        match change {
            Change::One(Operation::Delete { path, .. }) => self.add_current_acl(path, &mut acls),
            Change::One(_) | Change::OpenSession { .. } => {}
            Change::Multi(operations) => {
                for operation in operations {
                    if let Operation::Delete { path, .. } = operation {
                        self.add_current_acl(path, &mut acls);
                    } else if let Operation::Create { path, acl, .. } = operation
                        && let Ok(acl) = acl::resolve(acl.clone(), identities)
                    {
                        acls.entry(path.clone()).or_default().push(acl);
                    }
                }
            }
            Change::CloseSession => {
                for path in self.ephemerals(session) {
                    self.add_current_acl(path, &mut acls);
                }
            }
        }
        acls
    }

    fn add_current_acl(&self, path: &str, acls: &mut DeletedAcls) {
        if let Some(node) = self.tree.nodes().get(path) {
            acls.entry(path.to_string()).or_default().push(node.acl());
        }
    }

    /// Returns the paths of the ephemeral znodes that `session` owns.
    pub(super) fn ephemerals(&self, session: SessionId) -> impl Iterator<Item = &str> {
        let session = self.tree.sessions().get(&session);
        session.into_iter().flat_map(|session| &session.ephemerals).map(String::as_str)
    }

    /// Returns whether a client may receive `event`, which requires permission to read the znode. For a
    /// deleted znode, the ACL comes from `deleted_acls`. If one transaction deleted several znodes at the
    /// same path, the client must be allowed to read all of them.
    fn may_notify(&self, link: Link, event: &Event, deleted_acls: &DeletedAcls) -> bool {
        let Some(client) = self.clients.get(&link) else { return false };
        if event.became != EventType::Deleted
            && let Some(node) = self.tree.nodes().get(&event.path)
        {
            return node.permits(acl::READ, &client.identities);
        }
        let Some(acls) = deleted_acls.get(&event.path) else { return false };
        acls.iter().all(|acl| acl::permits(acl, acl::READ, &client.identities))
    }

    /// Deletes empty container znodes and expired TTL znodes. A timer calls this every 30 ticks
    /// (`settings.tick_ms`).
    pub fn clean_up(&mut self, ctx: &mut Ctx<'_>) {
        for path in self.tree.overdue(now_ms(ctx), self.started) {
            let delete = Operation::Delete { path, version: -1 };
            self.transact(0, [].into(), Change::One(delete), ctx);
        }
        ctx.set_timer(Timer::CleanUp, self.clean_up_interval());
    }

    pub(super) fn clean_up_interval(&self) -> Duration {
        Duration::from_millis(u64::from(self.settings.tick_ms) * 30)
    }
}
