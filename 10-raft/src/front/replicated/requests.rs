//! [`Requests`], which sends a program's requests through its member until they get a reply. Provided code.

use super::error::{CallError, describe_refusal};
use super::forwarding::{ClusterView, Routed};
use super::settings::member_name;
use crate::message::Status;
use crate::overload::MAX_WAIT;
use crate::{Ask, Message, Pace, Reply};
use simnet::local::gateway::Gateway;
use simnet::{NodeId, StateMachine};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

/// The longest pause between two copies of a request, in election timeouts.
const MAX_BACKOFF_TIMEOUTS: u32 = 8;
/// The first pause for a membership change, in election timeouts. A leader needs more than one to refuse an unsafe change.
const CHANGE_TIMEOUTS: u32 = 4;
/// Within this many election timeouts after the loss of a majority, no member names a leader any more.
const LEADER_LOSS_TIMEOUTS: u32 = 5;

/// The state of a member, as its handles see it.
#[derive(Clone, Debug)]
pub(super) enum Health {
    Running(ClusterView),
    Stopped,
    Failed(String),
}

/// The leader's reply to a request.
pub(super) struct Answer<S: StateMachine> {
    pub reply: Reply<S>,
    /// Whether another copy of the request may have taken effect. The reply says nothing about that copy.
    pub is_ambiguous: bool,
}

impl<S: StateMachine> Answer<S> {
    /// Converts a reply that does not report success.
    pub fn into_error(self) -> CallError {
        let reason = match self.reply {
            Reply::Refused(refusal) => describe_refusal(&refusal),
            Reply::Expired => "the cluster has discarded the call's session or its response".into(),
            other => return CallError::Unknown(format!("unexpected reply {other:?}")),
        };
        if self.is_ambiguous { CallError::Unknown(reason) } else { CallError::Refused(reason) }
    }
}

/// Where to deliver the reply to each request, by tag.
type Waiting<S> = Mutex<BTreeMap<u64, oneshot::Sender<Reply<S>>>>;

/// An entry of [`Waiting`], which is removed when this value is dropped.
struct Pending<'a, S: StateMachine> {
    tag: u64,
    reply: oneshot::Receiver<Reply<S>>,
    waiting: &'a Waiting<S>,
}

impl<S: StateMachine> Drop for Pending<'_, S> {
    fn drop(&mut self) {
        lock(self.waiting).remove(&self.tag);
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A program's connection to its own member.
pub(super) struct Requests<S: StateMachine> {
    pub me: NodeId,
    pub pace: Pace,
    pub health: watch::Receiver<Health>,
    pub to_member: mpsc::Sender<Routed<S>>,
    waiting: Arc<Waiting<S>>,
    next_tag: AtomicU64,
}

impl<S: StateMachine<Response: Send>> Requests<S> {
    /// Returns the program's end and the member's end. `program` is the node that stands for the program.
    pub fn open(
        me: NodeId,
        program: NodeId,
        pace: Pace,
        health: watch::Receiver<Health>,
    ) -> (Self, Gateway<Routed<S>>) {
        let waiting = Arc::<Waiting<S>>::default();
        let callers = waiting.clone();
        let (gateway, to_member) = Gateway::new(program, move |routed: Routed<S>| {
            // After `NotLeader`, the request waits until the member reports the next leader.
            if let Message::Reply { tag, reply } = routed.message
                && !matches!(reply, Reply::NotLeader { .. })
                && let Some(caller) = lock(&callers).remove(&tag)
            {
                let _ = caller.send(reply);
            }
        });
        // The first tag is random, so that a reply from before a restart matches no request.
        let next_tag = AtomicU64::new(simnet::lab::fresh_seed());
        (Requests { me, pace, health, to_member, waiting, next_tag }, gateway)
    }

    /// Returns how long a call waits behind others, or for a member other than the leader.
    pub fn max_wait(&self) -> Duration {
        MAX_WAIT.max(LEADER_LOSS_TIMEOUTS * self.pace.election)
    }

    /// Returns the member's view, or the reason why it accepts no new calls.
    pub fn view(&self) -> Result<ClusterView, CallError> {
        let view = self.view_even_if_excluded()?;
        if view.is_excluded {
            return Err(CallError::Refused(format!(
                "{} is not in the cluster's configuration; next: call `add_member` on a member that is",
                member_name(self.me)
            )));
        }
        Ok(view)
    }

    /// Like [`view`](Self::view), for a request in flight. That continues while an excluded member knows a leader, because
    /// it may be the member's own removal.
    fn view_for_resend(&self) -> Result<ClusterView, CallError> {
        let view = self.view_even_if_excluded()?;
        if view.leader.is_some() { Ok(view) } else { self.view() }
    }

    fn view_even_if_excluded(&self) -> Result<ClusterView, CallError> {
        let is_runtime_gone = self.health.has_changed().is_err();
        match &*self.health.borrow() {
            Health::Running(view) if !is_runtime_gone => Ok(*view),
            Health::Failed(reason) => Err(CallError::Stopped(reason.clone())),
            _ => Err(CallError::Stopped(format!("{} was stopped", member_name(self.me)))),
        }
    }

    /// Waits until the term or the leader differs from that of `old`, or the member stops.
    ///
    /// The member's exclusion counts only if there is no leader, because a leader still replies to its requests.
    pub async fn leader_changed(&self, old: ClusterView) {
        let mut health = self.health.clone();
        let changed = health.wait_for(|health| match health {
            Health::Running(new) if old.leader.is_none() => *new != old,
            Health::Running(new) => new.term != old.term || new.leader != old.leader,
            Health::Stopped | Health::Failed(_) => true,
        });
        let _ = changed.await;
    }

    /// Sends `ask` to each leader until one replies. Once `is_cancelled` is true, it only waits for the copy in flight.
    pub async fn ask_leader(
        &self,
        ask: Ask<S>,
        is_cancelled: impl Fn() -> bool,
    ) -> Result<Answer<S>, CallError> {
        let has_effect = matches!(ask, Ask::Do { .. } | Ask::Change(_));
        let mut pending = self.register();
        let mut copies = 0_u64;
        let first_pause = match ask {
            Ask::Change(_) => CHANGE_TIMEOUTS * self.pace.election,
            _ => self.pace.election,
        };
        let mut pause = first_pause;
        while !is_cancelled() {
            let view = if copies == 0 { self.view() } else { self.view_for_resend() };
            let view = match view {
                Ok(view) => view,
                Err(error) if has_effect && copies > 0 => return Err(error.into_unknown()),
                Err(error) => return Err(error),
            };
            if let Some(leader) = view.leader {
                self.send(leader, pending.tag, ask.clone()).await;
                copies += 1;
            }

            let can_be_lost = view.leader != Some(self.me);
            tokio::select! {
                biased;
                Ok(reply) = &mut pending.reply => return Ok(Answer { reply, is_ambiguous: has_effect && copies > 1 }),
                () = self.leader_changed(view) => pause = first_pause,
                () = sleep(pause), if can_be_lost => pause = (2 * pause).min(MAX_BACKOFF_TIMEOUTS * self.pace.election),
            }
        }
        Err(CallError::Unknown("the call was cancelled".into()))
    }

    /// Returns the status of `member`, or `None` if it does not reply within [`max_wait`](Self::max_wait).
    pub async fn status_of(&self, member: NodeId) -> Result<Option<Status>, CallError> {
        let mut pending = self.register();
        let started = Instant::now();
        while started.elapsed() < self.max_wait() {
            self.view()?;
            self.send(member, pending.tag, Ask::Status).await;
            match timeout(self.pace.election, &mut pending.reply).await {
                Ok(Ok(Reply::Status(status))) => return Ok(Some(status)),
                Ok(_) => break,
                Err(_elapsed) => {}
            }
        }
        Ok(None)
    }

    fn register(&self) -> Pending<'_, S> {
        let tag = self.next_tag.fetch_add(1, Ordering::Relaxed);
        let (sender, reply) = oneshot::channel();
        lock(&self.waiting).insert(tag, sender);
        Pending { tag, reply, waiting: &self.waiting }
    }

    async fn send(&self, to: NodeId, tag: u64, ask: Ask<S>) {
        let routed = Routed { forward_to: Some(to), message: Message::Request { tag, ask } };
        // If the member has stopped, `health` gets the reason.
        let _ = self.to_member.send(routed).await;
    }
}

#[cfg(test)]
mod tests;
