//! Drives the `SHARDS` commands, including the one with which a new gateway waits for the leaders. Provided code.

use super::{ConnectionId, Gateway};
use crate::client::TaskId;
use crate::front::admin::{AdminTask, Report};
use crate::front::command::Admin;
use crate::front::node::{Ctx, Output};
use crate::front::resp::Reply;
use crate::message::Response;
use crate::placement::GroupId;
use std::collections::BTreeSet;

/// The connection number of the `SHARDS PLACEMENT` command with which a new gateway looks for the leaders.
const STARTUP: ConnectionId = ConnectionId::MAX;

impl Gateway {
    pub(super) fn begin_admin(&mut self, id: ConnectionId, admin: Admin, ctx: &mut Ctx<'_>) {
        // Two concurrent `SHARDS ADD` commands would otherwise choose the same number.
        if admin == Admin::Add(None) && self.admins.values().any(AdminTask::is_adding) {
            let error = "ERR another group is being added; next: wait for it, or give the new group's number";
            self.reply(id, &Reply::Error(error.to_string()), ctx);
            return;
        }
        self.admins.insert(id, AdminTask::new(admin, ctx.steady(), self.timeout));
    }

    /// Looks for the leaders of all groups. The gateway is ready once it has found them.
    pub(super) fn search_for_leaders(&mut self, ctx: &mut Ctx<'_>) {
        self.begin_admin(STARTUP, Admin::Placement, ctx);
    }

    /// Stores the directory's response for the command that has sent the request `task`.
    pub(super) fn on_admin_response(&mut self, task: TaskId, response: Response) {
        if let Some(admin) = self.admins.values_mut().find(|admin| admin.request_in_flight() == Some(task)) {
            admin.on_response(response);
        }
    }

    pub(super) fn poll_admins(&mut self, ctx: &mut Ctx<'_>) {
        let connections: Vec<ConnectionId> = self.admins.keys().copied().collect();
        for id in connections {
            self.poll_admin(id, ctx);
        }
    }

    /// Lets the command of a connection make progress, and ends it if it is complete or has failed.
    fn poll_admin(&mut self, id: ConnectionId, ctx: &mut Ctx<'_>) {
        let Some(admin) = self.admins.get_mut(&id) else { return };
        let needed_before = admin.needed.clone();
        let mismatches = &self.identities.mismatches;
        let progress =
            admin.poll(&mut self.client, &mut self.dispatcher, &self.listed, mismatches, ctx.steady());
        for group in admin.needed.difference(&needed_before) {
            ctx.output(Output::Needs(*group));
        }

        let result = match progress {
            Ok(None) => return,
            Ok(Some(report)) => Ok(report),
            Err(error) => Err(error),
        };
        let needed = std::mem::take(&mut admin.needed);
        self.end_admin(id);
        if id != STARTUP {
            self.reply(id, &admin_reply(result), ctx);
        } else if result.is_ok() {
            self.end_search_for_leaders(needed, ctx);
        } else {
            // `SHARDS PLACEMENT` fails only because of the directory.
            self.end_search_for_leaders(BTreeSet::from([GroupId::DIRECTORY]), ctx);
        }
    }

    /// Reports that the gateway is ready, or searches again if the leaders of some groups are `missing`.
    fn end_search_for_leaders(&mut self, missing: BTreeSet<GroupId>, ctx: &mut Ctx<'_>) {
        if missing.is_empty() {
            ctx.output(Output::Ready);
            return;
        }

        if let Some(deadline) = self.startup_deadline
            && ctx.steady() >= deadline
        {
            self.startup_deadline = None;
            for group in missing {
                // A mismatch has been reported already.
                if self.identities.mismatches.contains_key(&group) {
                    continue;
                }
                match self.dispatcher.first_starts.awaited_member(group) {
                    Some(member) => ctx.output(Output::AwaitsMember(member)),
                    None => ctx.output(Output::NoLeader(group)),
                }
            }
        }
        self.search_for_leaders(ctx);
    }

    /// Ends the command of a connection, if it has one, and wakes the connection.
    pub(super) fn end_admin(&mut self, id: ConnectionId) {
        if let Some(admin) = self.admins.remove(&id)
            && let Some(task) = admin.request_in_flight()
        {
            self.client.abandon(task);
        }
        self.woken.push_back(id);
    }
}

fn admin_reply(result: Result<Report, String>) -> Reply {
    match result {
        Ok(report) => {
            let json = serde_json::to_vec(&report).expect("a report is serializable");
            Reply::Bulk(Some(json.into()))
        }
        Err(error) => Reply::Error(format!("ERR {error}")),
    }
}
