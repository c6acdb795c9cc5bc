//! The node that a program runs on. While one of its tasks runs, the thread has the node, and the program's sockets, files and timers find it here.

use super::address::Hosts;
use super::disk::{Change, Disk};
use super::output::Output;
use super::packet::Packet;
use super::stack::Stack;
use super::time::Sleeps;
use crate::node::NodeId;
use crate::random::Random;
use std::cell::RefCell;
use std::sync::Arc;

/// An effect of a program on its node. The world gets those of one event in their order.
#[derive(Debug)]
pub(super) enum Act {
    Send(NodeId, Packet),
    Output(Output),
    Write(Change),
    Sync(u64),
}

/// All that a life of a program has of its node.
#[derive(Debug)]
pub(super) struct Here {
    /// Microseconds, by a clock that never jumps.
    pub now: u64,
    pub stack: Stack,
    pub sleeps: Sleeps,
    pub disk: Disk,
    pub random: Random,
    pub hosts: Arc<Hosts>,
    pub acts: Vec<Act>,
    /// The program's main function has returned.
    pub has_ended: bool,
    /// Its remaining tasks are being dropped.
    pub is_closing: bool,
    /// How many calls it has begun.
    pub calls: u64,
    /// How often in this event a socket has returned at once, without a byte.
    pub fruitless: u32,
}

impl Here {
    /// Adds an act. What was written to sockets before it leaves before it.
    pub fn act(&mut self, act: Act) {
        if self.is_closing {
            return;
        }
        self.stack.send(self.now);
        self.acts.extend(self.stack.out.drain(..).map(|(to, packet)| Act::Send(to, packet)));
        self.acts.push(act);
    }
}

thread_local! {
    static HERE: RefCell<Option<Box<Here>>> = const { RefCell::new(None) };
}

/// Gives the thread a node.
pub(super) fn enter(here: Box<Here>) {
    HERE.set(Some(here));
}

/// Takes the node from the thread.
pub(super) fn leave() -> Box<Here> {
    HERE.take().expect("the thread has the node that it was given")
}

/// Uses the node of the running program, if there is one.
pub(super) fn try_with<T>(using: impl FnOnce(&mut Here) -> T) -> Option<T> {
    HERE.with_borrow_mut(|here| here.as_deref_mut().map(using))
}

/// Uses the node of the running program.
///
/// # Panics
/// When none runs.
#[track_caller]
pub(super) fn with<T>(using: impl FnOnce(&mut Here) -> T) -> T {
    try_with(using).expect(
        "sockets, files and timers of `simnet::tokio` belong to a simulated program: start it by `simnet::program::Programs`, or give tests on real sockets `tokio` itself (`simnet::program`, \"Beside other tests\")",
    )
}

/// Counts a socket's result without a byte. Time stands still while a task runs, so a loop around such results would hang the test.
///
/// # Panics
/// When one event has too many of them.
pub(super) fn fruitless(result: &str) {
    const MOST: u32 = 100_000;
    let count = with(|here| {
        here.fruitless += 1;
        here.fruitless
    });
    assert!(
        count < MOST,
        "a task never spins: a socket has returned {result} {MOST} times at one moment; leave the loop, or wait in it"
    );
}
