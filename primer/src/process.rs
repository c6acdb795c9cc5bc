//! The exercises of `process.md`.

use serde::{Deserialize, Serialize};
use simnet::{Context, NodeId, Process};
use std::time::Duration;

/// The messages of this chapter.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A bidder offers this amount.
    Bid(u32),
    /// The receiver's bid is now the highest.
    Leading,
    /// Another bid is the highest, with this amount.
    Outbid(u32),
    /// A visitor wants to pass the gate.
    Enter,
    /// The visitor may pass, and is the visitor with this number.
    Welcome(u64),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Bid(_) => "Bid",
            Message::Leading => "Leading",
            Message::Outbid(_) => "Outbid",
            Message::Enter => "Enter",
            Message::Welcome(_) => "Welcome",
        }
    }
}

/// A process that accepts ever higher bids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Auction {
    /// The highest bid so far, or 0 if there is none.
    highest: u32,
    /// The node that made the highest bid.
    leader: Option<NodeId>,
}

impl Auction {
    /// Handles a bid. If `amount` is not above the highest bid, the bidder gets `Outbid` with the highest bid.
    /// Otherwise the bidder becomes the leader and gets `Leading`, and the previous leader, if there is one,
    /// gets `Outbid` with the new amount. The leader never bids against itself.
    fn on_bid(&mut self, bidder: NodeId, amount: u32, ctx: &mut Context<'_, Self>) {
        // solution: begin — Chapter process: answer a bid
        if amount <= self.highest {
            ctx.send(bidder, Message::Outbid(self.highest));
            return;
        }
        if let Some(previous) = self.leader {
            ctx.send(previous, Message::Outbid(amount));
        }
        self.highest = amount;
        self.leader = Some(bidder);
        ctx.send(bidder, Message::Leading);
        // solution: end
    }
}

impl Process for Auction {
    type Message = Message;
    type Timer = ();
    type Output = ();

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        if let Message::Bid(amount) = message {
            self.on_bid(from, amount, ctx);
        }
    }
}

/// How long the gate stays open after the last visitor.
pub const OPEN_TIME: Duration = Duration::from_secs(5);

/// The timers of the gate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Closes the gate.
    Close,
}

/// A process that numbers its visitors, and never gives out a number twice, even after a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Gate {
    /// The number of visitors so far. It is stored in the record `"visitors"`.
    visitors: u64,
    /// Whether visitors can pass.
    pub is_open: bool,
}

impl Gate {
    /// Counts a visitor, makes the new count durable, and only then sends it to the visitor in a `Welcome`. Also
    /// opens the gate, and sets [`Timer::Close`] to fire after [`OPEN_TIME`].
    fn on_enter(&mut self, visitor: NodeId, ctx: &mut Context<'_, Self>) {
        // solution: begin — Chapter process: use storage and a timer
        self.visitors += 1;
        ctx.storage().write("visitors", &self.visitors);
        ctx.storage().sync();
        ctx.send(visitor, Message::Welcome(self.visitors));
        self.is_open = true;
        ctx.set_timer(Timer::Close, OPEN_TIME);
        // solution: end
    }
}

impl Process for Gate {
    type Message = Message;
    type Timer = Timer;
    type Output = ();

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.visitors = ctx.storage().read("visitors").unwrap_or(0);
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        if message == Message::Enter {
            self.on_enter(from, ctx);
        }
    }

    fn alarm(&mut self, timer: Timer, _ctx: &mut Context<'_, Self>) {
        match timer {
            Timer::Close => self.is_open = false,
        }
    }
}
