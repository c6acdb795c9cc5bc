//! The tasks that wait for one event of a socket. Several may share a socket, as in an `Arc<UdpSocket>`.

use std::task::{Poll, Waker};

#[derive(Debug, Default)]
pub(super) struct Waiters(Vec<Waker>);

impl Waiters {
    /// Lets a task wait.
    pub fn add<T>(&mut self, waker: &Waker) -> Poll<T> {
        if !self.0.iter().any(|known| known.will_wake(waker)) {
            self.0.push(waker.clone());
        }
        Poll::Pending
    }

    /// Moves all tasks to those that run next.
    pub fn wake(&mut self, woken: &mut Vec<Waker>) {
        woken.append(&mut self.0);
    }

    pub fn any(&self) -> bool {
        !self.0.is_empty()
    }
}
