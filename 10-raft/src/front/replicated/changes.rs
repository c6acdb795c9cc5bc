//! Adding and removing members. Provided code.

use super::error::CallError;
use super::requests::Requests;
use super::settings::member_name;
use crate::message::{Change, Refusal};
use crate::{Ask, Reply};
use simnet::{NodeId, StateMachine};
use tokio::time::{Instant, sleep};

/// How many times [`Requests::max_wait`] a learner has for catching up: 1 minute by default.
const CATCH_UP_WAITS: u32 = 12;

impl<S: StateMachine<Response: Send>> Requests<S> {
    /// Adds `member` as a learner, and promotes it once it has caught up (thesis §4.2.1).
    pub async fn add_member(&self, member: NodeId) -> Result<(), CallError> {
        // Ask the member first, so that an absent one does not remain as a learner.
        self.commit_index_of(member).await?;
        self.change(Change::Learn(member)).await?;

        let promoted = async {
            self.await_catch_up(member).await?;
            self.change(Change::Promote(member)).await
        };
        promoted.await.map_err(CallError::into_unknown)
    }

    /// Commits `change`, and repeats it for a while if the leader is not ready for it.
    pub async fn change(&self, change: Change) -> Result<(), CallError> {
        let mut is_ambiguous = false;
        let mut first_refusal = None;
        let error = loop {
            let answer = match self.ask_leader(Ask::Change(change), || false).await {
                Ok(answer) => answer,
                Err(error) => break error,
            };
            is_ambiguous |= answer.is_ambiguous;
            match answer.reply {
                Reply::Changed => return Ok(()),
                Reply::Refused(Refusal::UnderWay | Refusal::TooEarly | Refusal::Behind) => {}
                _ => break answer.into_error(),
            }
            if first_refusal.get_or_insert_with(Instant::now).elapsed() > self.max_wait() {
                break answer.into_error();
            }
            sleep(self.pace.heartbeat).await;
        };
        Err(if is_ambiguous { error.into_unknown() } else { error })
    }

    /// Waits until `learner` has applied what is committed now. That includes its own addition, so it then accepts calls.
    async fn await_catch_up(&self, learner: NodeId) -> Result<(), CallError> {
        let answer = self.ask_leader(Ask::Status, || false).await?;
        let Reply::Status(leader) = answer.reply else { return Err(answer.into_error()) };

        let limit = CATCH_UP_WAITS * self.max_wait();
        let started = Instant::now();
        while self.commit_index_of(learner).await? < leader.commit {
            if started.elapsed() > limit {
                return Err(CallError::Unknown(format!(
                    "{} has not caught up within {limit:?}, and remains a learner; next: call `add_member` again, or `remove_member`",
                    member_name(learner)
                )));
            }
            sleep(self.pace.heartbeat).await;
        }
        Ok(())
    }

    async fn commit_index_of(&self, member: NodeId) -> Result<u64, CallError> {
        match self.status_of(member).await? {
            Some(status) => Ok(status.commit),
            None => Err(CallError::Refused(format!(
                "no reply from {} within {:?}; next: start it with the same `service`, `members` and `initial_members`, and call `add_member` again",
                member_name(member),
                self.max_wait()
            ))),
        }
    }
}
