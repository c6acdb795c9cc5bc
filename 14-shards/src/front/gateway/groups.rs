//! Sends batches to the groups, and handles their replies. Provided code.

use super::Gateway;
use crate::client::RequestId;
use crate::front::admin::NUMBERING;
use crate::front::dispatch::Dispatcher;
use crate::front::identity::{Answer, Identified, Next, Request};
use crate::front::node::{Ctx, Message, Output};
use crate::message::{Command, Response, ShardCommand};
use crate::placement::GroupId;
use raft::{Ask, Reply};
use simnet::{NodeId, Time};
use std::collections::BTreeSet;

/// The tag of a `Register` or `Status` request. No batch has it, so the links ignore a redirection of that request.
const UNBATCHED_TAG: u64 = 0;

impl Gateway {
    /// Sends the batches and probes that are due, and returns the time of the links' next timeout.
    pub(super) fn flush_links(&mut self, now: Time, ctx: &mut Ctx<'_>) -> Option<Time> {
        self.dispatcher.links.flush(now, |member, message| {
            if let raft::Message::Request { tag, ask: Ask::DoAtLeastOnce(commands) } = message {
                let request = self.identities.wrap(NUMBERING.group(member), commands);
                send_request(member, tag, request, ctx);
            }
        })
    }

    /// Probes the groups with a mismatch. No command reaches them, so only a probe can show that one has been restored.
    pub(super) fn probe_mismatched_groups(&mut self, now: Time) {
        for group in self.identities.mismatches.keys() {
            self.dispatcher.links.find_leader(*group, now);
        }
    }

    /// Handles a reply from the member `from`.
    pub(super) fn on_reply(&mut self, from: NodeId, tag: u64, reply: Reply<Identified>, ctx: &mut Ctx<'_>) {
        self.watch_first_start(from, &reply, ctx);

        // The links do not handle identities, so convert the reply to that of a plain batch.
        let reply = match reply {
            Reply::Done(answer) => match self.on_answer(NUMBERING.group(from), answer, ctx) {
                Some(responses) => Reply::Done(responses),
                None => return,
            },
            Reply::NotLeader { leader } => Reply::NotLeader { leader },
            Reply::Refused(refusal) => Reply::Refused(refusal),
            _ => return,
        };

        let delivery = self.dispatcher.links.receive(from, raft::Message::Reply { tag, reply }, ctx.steady());
        for (id, response) in delivery.responses {
            self.dispatcher.on_response(id, response, &mut self.client);
        }
        for (id, command) in delivery.refused {
            self.on_refusal(id, command, &delivery.full_members, ctx.steady());
        }
    }

    /// Finds out whether the group of the member `from` has ever started, unless that is known.
    fn watch_first_start(&mut self, from: NodeId, reply: &Reply<Identified>, ctx: &mut Ctx<'_>) {
        let first_starts = &mut self.dispatcher.first_starts;
        let group = NUMBERING.group(from);
        match reply {
            _ if first_starts.has_started(group) => {}
            Reply::Status(status) => first_starts.record_status(from, status),
            Reply::NotLeader { leader: None } => {
                ctx.send(
                    from,
                    Message::Raft(raft::Message::Request { tag: UNBATCHED_TAG, ask: Ask::Status }),
                );
            }
            _ => first_starts.record_leader(group),
        }
    }

    /// Returns the responses to a batch that `group` has executed. Any other answer is about an identity, and is
    /// handled here.
    fn on_answer(&mut self, group: GroupId, answer: Answer, ctx: &mut Ctx<'_>) -> Option<Vec<Response>> {
        match self.identities.receive(group, answer) {
            Next::Deliver(responses) => return Some(responses),
            Next::Register(request) => {
                let leader = self.dispatcher.links.presumed_leader(GroupId::DIRECTORY);
                send_request(leader, UNBATCHED_TAG, request, ctx);
            }
            Next::Resend(group) => self.dispatcher.links.resend(group),
            Next::Report(mismatch) => {
                ctx.output(Output::Mismatch(mismatch));
                self.fail_for_mismatches();
            }
            Next::Nothing => {}
        }
        None
    }

    /// Handles a command that a group has refused because the disks of `members` are full.
    fn on_refusal(&mut self, id: RequestId, command: Command, members: &BTreeSet<NodeId>, now: Time) {
        if let Command::Shard(_, ShardCommand::Prewrite { primary, .. }) = &command {
            self.fail_for_lack_of_space(primary, members);
            return;
        }
        let Dispatcher { links, moves, .. } = &mut self.dispatcher;
        if let Some(response) = moves.on_refusal(id, command, members, links, now) {
            self.client.on_response(id, response);
        }
    }
}

fn send_request(member: NodeId, tag: u64, request: Request, ctx: &mut Ctx<'_>) {
    ctx.send(member, Message::Raft(raft::Message::Request { tag, ask: Ask::DoAtLeastOnce(request) }));
}
