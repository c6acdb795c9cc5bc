//! [`Leadership`], which runs the [election recipe](lock::lead) in the background. Provided code.

use crate::error::Error;
use crate::front::remote::Remote;
use crate::front::session::Session;
use crate::recipes::lock::{self, Lock};
use crate::zk::{Step, Stop, Zk};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How often [`Leadership::changed`] checks. One long timer would not do, because timers stop while a laptop sleeps.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// How long dropping the handle waits for the server's confirmation.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a contender is out of the election. To contend again, create a new [`Leadership`] with a new [`Remote`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LeadershipError {
    /// Another client has deleted the leader's znode.
    #[error("the leader's znode was deleted")]
    Deleted,
    /// The server has expired the session.
    #[error("the contender's session has expired")]
    Expired,
    /// The contender has lost its connection, and could not reconnect.
    #[error("the server is unreachable")]
    Unreachable,
    /// The server has refused a request, for example because the root is not a valid path.
    #[error("{0}")]
    Refused(Stop),
    /// The recipe has panicked, for example at a `todo!` of Part D.
    #[error("the election recipe has panicked")]
    Panicked,
}

/// One contender of a leader election. `examples/lead.rs` is a complete program.
///
/// Dropping the handle closes its session, so that the next contender leads at once. That blocks for one round trip,
/// and for at most 1 s.
pub struct Leadership {
    session: Arc<Session>,
    outcome: Arc<Outcome>,
    /// What [`changed`](Self::changed) has last returned.
    reported_lock: Option<Lock>,
}

/// What the recipe's thread has found so far.
#[derive(Default)]
struct Outcome {
    lock: OnceLock<Lock>,
    error: OnceLock<LeadershipError>,
}

impl Leadership {
    /// Joins the election under the znode `root`, which is created if necessary. Does not wait to be elected.
    ///
    /// The election takes over the session of `remote`, so connect a second time for other requests.
    ///
    /// # Errors
    /// Fails if the operating system cannot start a thread.
    pub fn contend(mut remote: Remote, root: &str) -> io::Result<Self> {
        let outcome = Arc::new(Outcome::default());
        let handle =
            Leadership { session: remote.pin_session(), outcome: outcome.clone(), reported_lock: None };
        let root = root.to_string();
        std::thread::Builder::new().name("election".to_string()).spawn(move || {
            let result = catch_unwind(AssertUnwindSafe(|| lead_until_deleted(&mut remote, &root, &outcome)));
            let _ = outcome.error.set(match result {
                Ok(Ok(())) => LeadershipError::Deleted,
                Ok(Err(Stop::Error(Error::SessionExpired))) => LeadershipError::Expired,
                Ok(Err(Stop::Error(Error::ConnectionLoss))) => LeadershipError::Unreachable,
                Ok(Err(stop)) => LeadershipError::Refused(stop),
                Err(_) => LeadershipError::Panicked,
            });
        })?;
        Ok(handle)
    }

    /// Returns the lock if this program leads now. It never blocks, so call it before each action of a leader.
    ///
    /// Returns `None` until the program is elected. It also does so once the server has not answered for nearly a session
    /// timeout, which is before the server can expire the session and elect another contender. If the session turns out
    /// to have survived, the same lock is returned again.
    ///
    /// A program can be paused right after this call, so it must still send [`Lock::token`] with each write.
    ///
    /// # Errors
    /// Fails once this contender is out of the election, which is final.
    pub fn current(&self) -> Result<Option<Lock>, LeadershipError> {
        if let Some(error) = self.outcome.error.get() {
            return Err(*error);
        }
        if !self.session.is_certainly_alive() {
            return Ok(None);
        }
        Ok(self.outcome.lock.get().cloned())
    }

    /// Waits until [`current`](Self::current) differs from this method's previous result, and returns it. The first call
    /// therefore waits until the program is elected. This method is cancel safe, and needs a tokio runtime.
    ///
    /// # Errors
    /// Fails like [`current`](Self::current).
    pub async fn changed(&mut self) -> Result<Option<Lock>, LeadershipError> {
        loop {
            let lock = self.current()?;
            if lock != self.reported_lock {
                self.reported_lock.clone_from(&lock);
                return Ok(lock);
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

impl Drop for Leadership {
    fn drop(&mut self) {
        // The recipe's current call then fails, which ends its thread.
        self.session.close(RESIGN_TIMEOUT);
    }
}

fn lead_until_deleted(zk: &mut dyn Zk, root: &str, outcome: &Outcome) -> Step<()> {
    zk.ensure(root)?;
    let lock = lock::lead(zk, root)?;
    let lock = outcome.lock.get_or_init(|| lock);
    while zk.exists_and_watch(&lock.path)?.is_some() {
        zk.wait_for(&lock.path)?;
    }
    Ok(())
}
