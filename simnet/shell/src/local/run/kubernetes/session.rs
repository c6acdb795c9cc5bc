//! The driver's connection to the [agent](super::agent) of one pod.

use super::agent::{Request, Status};
use super::kubectl::{Kubectl, command_error};
use crate::local::process::node::unix_us;
use crate::local::run::external;
use simnet_core::report::wall_clock;
use simnet_core::trace::line;
use std::io::{self, BufRead, BufReader, Error, Read, Write};
use std::process::{Child, Command};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// How long to wait for an agent's first reply, which also waits for the connection.
const CONNECT_TIMEOUT: Duration = Duration::from_mins(1);
/// An agent that takes longer for a later reply counts as lost.
const REPLY_TIMEOUT: Duration = Duration::from_secs(20);
/// The number of round trips with which a clock is estimated.
const CLOCK_SAMPLES: usize = 8;

/// A running `kubectl attach`. Dropping it ends the agent.
pub(super) struct Session {
    child: Child,
    replies: Receiver<Status>,
    /// When the reply to the last request is overdue, or `None` if it has arrived.
    deadline: Option<Duration>,
    has_replied: bool,
    /// Whether the agent has stopped replying, or the connection to it has broken.
    is_lost: bool,
}

/// How a pod's clock relates to this machine's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClockEstimate {
    /// By how much the pod's clock is ahead.
    pub offset_us: i64,
    /// The most by which `offset_us` can be wrong.
    pub error_us: u64,
}

impl ClockEstimate {
    /// Applies Cristian's algorithm to one round trip, during which the pod's clock showed `remote_us`.
    fn of(sent_us: u64, remote_us: u64, received_us: u64) -> Self {
        let error_us = received_us.abs_diff(sent_us).div_ceil(2);
        let offset_us = remote_us.cast_signed() - sent_us.midpoint(received_us).cast_signed();
        if offset_us.unsigned_abs() <= error_us {
            // The round trip shows no difference, and NTP is usually more precise than this estimate.
            return ClockEstimate { offset_us: 0, error_us: error_us + offset_us.unsigned_abs() };
        }
        ClockEstimate { offset_us, error_us }
    }
}

impl Session {
    /// Starts `attach`, and requests the agent's status without waiting for it.
    pub fn open(mut attach: Command) -> io::Result<Self> {
        external::detach(&mut attach);
        let mut child = attach.spawn()?;
        let stdout = BufReader::new(child.stdout.take().expect("it is piped"));
        let (sender, replies) = mpsc::channel();
        let mut session = Session { child, replies, deadline: None, has_replied: false, is_lost: false };

        thread::Builder::new().spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                if let Ok(status) = serde_json::from_str(&line) {
                    let _ = sender.send(status);
                }
            }
        })?;
        session.send(Request::Status, CONNECT_TIMEOUT);
        Ok(session)
    }

    /// Waits for the reply to the request that [`Session::open`] has sent.
    pub fn first_status(&mut self, kubectl: &Kubectl) -> io::Result<Status> {
        self.receive(kubectl)
    }

    /// Returns the most precise estimate of several round trips.
    pub fn estimate_clock(&mut self, kubectl: &Kubectl) -> io::Result<ClockEstimate> {
        let mut estimates = Vec::new();
        for _ in 0..CLOCK_SAMPLES {
            let sent_us = unix_us();
            self.send(Request::Status, REPLY_TIMEOUT);
            let remote_us = self.receive(kubectl)?.unix_us;
            estimates.push(ClockEstimate::of(sent_us, remote_us, unix_us()));
        }
        Ok(estimates.into_iter().min_by_key(|estimate| estimate.error_us).expect("there are several"))
    }

    /// Kills the pod's node, and returns once it is dead.
    pub fn kill_node(&mut self, kubectl: &Kubectl) -> io::Result<()> {
        if self.deadline.is_some() {
            self.receive(kubectl)?;
        }
        self.send(Request::Kill, REPLY_TIMEOUT);
        self.receive(kubectl).map(drop)
    }

    /// Fails if the last request has had no reply in time, and otherwise keeps one request pending. It does not wait.
    pub fn check(&mut self) -> io::Result<()> {
        self.poll(Duration::ZERO)?;
        if self.deadline.is_none() {
            self.send(Request::Status, REPLY_TIMEOUT);
        }
        Ok(())
    }

    /// Returns whether the agent is lost, or has owed a reply for so long that it probably is.
    pub fn is_silent(&mut self) -> bool {
        let is_slow = |deadline| wall_clock() + REPLY_TIMEOUT / 2 > deadline;
        let is_open = self.poll(Duration::ZERO).is_ok();
        self.is_lost || (is_open && self.deadline.is_some_and(is_slow))
    }

    fn send(&mut self, request: Request, timeout: Duration) {
        self.deadline = Some(wall_clock() + timeout);
        let stdin = self.child.stdin.as_mut().expect("it is piped");
        // If `kubectl` has exited, `receive` reports why.
        let _ = stdin.write_all(line(&request).as_bytes());
    }

    /// Waits for a reply, unless `kubectl` is interrupted first.
    fn receive(&mut self, kubectl: &Kubectl) -> io::Result<Status> {
        loop {
            match self.poll(external::CANCEL_CHECK_INTERVAL)? {
                Some(status) => return Ok(status),
                None => kubectl.check_interrupted()?,
            }
        }
    }

    /// Returns the reply to the last request, if it arrives within `wait`.
    fn poll(&mut self, wait: Duration) -> io::Result<Option<Status>> {
        match self.replies.recv_timeout(wait) {
            Ok(status) => {
                self.deadline = None;
                self.has_replied = true;
                Ok(Some(status))
            }
            Err(RecvTimeoutError::Timeout)
                if self.deadline.is_some_and(|deadline| wall_clock() > deadline) =>
            {
                self.is_lost = true;
                Err(Error::other("a pod has stopped replying"))
            }
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => {
                let mut stderr = String::new();
                self.child.stderr.as_mut().expect("it is piped").read_to_string(&mut stderr)?;
                // A session that never began may have been refused, unless the API server could not dial the machine.
                self.is_lost |= self.has_replied || stderr.contains("dial");
                Err(command_error(&stderr))
            }
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_corrected_only_if_it_is_certainly_wrong() {
        assert_eq!(ClockEstimate::of(1_000, 6_100, 1_200), ClockEstimate { offset_us: 5_000, error_us: 100 });
        assert_eq!(ClockEstimate::of(1_000, 900, 1_200), ClockEstimate { offset_us: -200, error_us: 100 });
        assert_eq!(ClockEstimate::of(1_000, 1_170, 1_200), ClockEstimate { offset_us: 0, error_us: 170 });
    }
}
