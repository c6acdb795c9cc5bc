//! What a standalone server does about a full disk and about its own pauses. Provided code.
//!
//! - While the disk is full, the server rejects writes and takes no snapshot. Deleting znodes is the only way to
//!   free space without a larger disk, so this process lets deletions through, and then replaces the journal with
//!   a snapshot.
//! - After a pause of the whole process, the pings of its clients are waiting in their sockets. This process
//!   postpones the expiration of sessions, so that it reads them first.

use crate::front::session_log::{Cause, SessionSnapshot};
use crate::message::Message;
use crate::node::{Node, Output, Timer, View};
use crate::request::{Request, Zxid};
use crate::server::Server;
use crate::tree::Tree;
use simnet::{Context, NodeId, Observe, Process, StateMachine, Time};
use std::convert::identity;
use std::sync::Arc;
use std::time::Duration;

/// The minimum time between two snapshots of a server whose disk is full.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(2);

/// The process of `coordination serve`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StandaloneServer {
    node: Node,
    tick: Duration,
    is_disk_full: bool,
    /// The last transaction in the latest snapshot that was taken because the disk is full.
    snapshot_zxid: Option<Zxid>,
    next_snapshot: Time,
    /// When [`Timer::Expire`] last fired.
    last_expiration: Time,
    logs_sessions: bool,
}

impl StandaloneServer {
    pub fn new(server: Server) -> Self {
        StandaloneServer {
            tick: Duration::from_millis(server.settings().tick_ms.into()),
            node: Node::Server(Box::new(server)),
            is_disk_full: false,
            snapshot_zxid: None,
            next_snapshot: Time::ZERO,
            last_expiration: Time::ZERO,
            logs_sessions: false,
        }
    }

    /// Sets whether the server prints each change of its sessions to stderr.
    pub(super) fn logging_sessions(self, logs_sessions: bool) -> Self {
        StandaloneServer { logs_sessions, ..self }
    }

    fn tree(&self) -> &Tree {
        let Node::Server(server) = &self.node else { unreachable!("`new` takes a server") };
        server.tree()
    }

    /// Calls a handler of the server. If the event is a `cause` of changes to the sessions, it may also log them.
    fn run_and_log(
        &mut self,
        cause: Option<Cause>,
        ctx: &mut Context<'_, Self>,
        handler: impl FnOnce(&mut Node, &mut Context<'_, Node>),
    ) {
        match cause {
            Some(cause) if self.logs_sessions => {
                let before = SessionSnapshot::of(self.tree());
                self.run(ctx, handler);
                before.log_changes(&cause, self.tree());
            }
            _ => self.run(ctx, handler),
        }
    }

    /// Calls a handler of the server.
    fn run(&mut self, ctx: &mut Context<'_, Self>, handler: impl FnOnce(&mut Node, &mut Context<'_, Node>)) {
        for output in ctx.part(identity, identity, |ctx| handler(&mut self.node, ctx)) {
            ctx.output(output);
        }
    }

    /// Takes a snapshot if the tree has changed. Storage skips it if it would not fit or would not save space.
    fn shrink_journal(&mut self, ctx: &mut Context<'_, Self>) {
        let zxid = Some(self.tree().zxid());
        if zxid == self.snapshot_zxid || ctx.steady() < self.next_snapshot {
            return;
        }
        self.snapshot_zxid = zxid;
        self.next_snapshot = ctx.steady() + SNAPSHOT_INTERVAL;
        ctx.storage().checkpoint_in_background(&(), Arc::new(self.tree().snapshot()), &());
        ctx.storage().sync();
    }
}

impl Process for StandaloneServer {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.last_expiration = ctx.steady();
        self.run_and_log(Some(Cause::Recovery), ctx, Node::start);
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        match &message {
            Message::Disk { full } => self.is_disk_full = *full,
            Message::Ask { request: Request::Write(change), .. } if self.is_disk_full => {
                // The server rejects all writes while its disk is full. Deletions free space, so report the
                // disk as full only before other writes.
                let full = !change.is_deletion();
                self.run(ctx, |node, ctx| node.receive(from, Message::Disk { full }, ctx));
            }
            _ => {}
        }
        self.run_and_log(Cause::of(&message), ctx, |node, ctx| node.receive(from, message, ctx));
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Context<'_, Self>) {
        if timer == Timer::Expire {
            // This timer fires 4 times per tick while the process is running.
            let was_paused = ctx.steady() > self.last_expiration + self.tick;
            self.last_expiration = ctx.steady();
            if was_paused {
                // Handle the pings that arrived during the pause before any session expires.
                ctx.set_timer(Timer::Expire, self.tick / 2);
                return;
            }
        }
        if timer == Timer::CleanUp {
            // Storage may have skipped the latest snapshot, so take another one even if nothing has changed.
            self.snapshot_zxid = None;
        }

        let cause = if timer == Timer::Expire { Some(Cause::ExpirationCheck) } else { None };
        self.run_and_log(cause, ctx, |node, ctx| node.alarm(timer, ctx));
        if self.is_disk_full {
            self.shrink_journal(ctx);
        }
    }
}

impl Observe for StandaloneServer {
    type View = View;

    fn view(&self) -> View {
        self.node.view()
    }
}
