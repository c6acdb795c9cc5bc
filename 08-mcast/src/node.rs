//! A member of the multicast group, which is either a source or a receiver. Provided code.

use crate::packet::{Data, Packet, Tsi};
use crate::receive_window::ReceiveWindow;
use crate::receiver::Receiver;
use crate::serial::Sqn;
use crate::source::Source;
use crate::stream::Parts;
use serde::{Deserialize, Serialize};
use serde_json::json;
use simnet::{Context, Names, NodeId, Observe, Process};
use std::time::Duration;

/// The context through which a node reads the clock, sets timers and sends packets.
pub type Ctx<'a> = Context<'a, Node>;

/// How much of a receiver's state the page of a run shows.
const MAX_SHOWN_SOURCES: usize = 8;
const MAX_SHOWN_GAPS: usize = 16;
/// The number of packets at the start of a window among which it looks for gaps.
const MAX_SEARCHED_PACKETS: u32 = 1_024;

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Source: it is time to publish the next message of the workload.
    Work,
    /// Source: the token bucket has enough tokens for the next packet.
    Rate,
    /// Source: it is time to send the next heartbeat, a source path message (SPM).
    Heartbeat,
    /// Receiver: a missing packet's timeout has expired, so the receiver must request it, back off again, or
    /// give up on it.
    Repair,
    /// Receiver: this source has not sent a source path message (SPM) yet, so request one.
    SpmIsDue(Tsi),
    /// Receiver: this source has sent no source path message (SPM) for so long that its session expires.
    Expiry(Tsi),
}

/// The outputs of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// Source: a data packet has been sent for the first time.
    Published {
        /// The packet's sequence number.
        sqn: Sqn,
        /// The number of messages that begin in the packet.
        messages: u32,
    },
    /// Receiver: a new source has been discovered.
    Joined {
        /// The source's session.
        tsi: Tsi,
        /// The first packet that the receiver will deliver.
        next: Sqn,
    },
    /// Receiver: a complete message is delivered to the application.
    Delivered {
        /// The session that sent the message.
        tsi: Tsi,
        /// The message, as a list of parts.
        message: Parts,
    },
    /// Receiver: packets are unrecoverable, so their messages will not be delivered.
    Lost {
        /// The session that sent the packets.
        tsi: Tsi,
        /// The number of consecutive packets that were lost.
        packets: u32,
    },
    /// Receiver: the source has finished or expired, and nothing more will be delivered from it.
    Ended {
        /// The session that has ended.
        tsi: Tsi,
    },
}

/// The workload of a simulated source: a series of numbered messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Work {
    /// The first part of each message: the source's name.
    pub topic: String,
    /// The number of messages to publish.
    pub messages: u32,
    /// The size of the second part, in bytes. It grows if the message's number does not fit.
    pub length: usize,
    /// The delay before the first message, during which receivers can discover the source.
    pub begins: Duration,
    /// The interval between two messages.
    pub every: Duration,
}

impl Work {
    /// Returns message `number`, counted from 0. Its parts are the topic, and the number padded with dots.
    pub fn message(&self, number: u32) -> Parts {
        let mut text = number.to_string().into_bytes();
        text.resize(self.length.max(text.len()), b'.');
        vec![self.topic.clone().into_bytes().into(), text.into()]
    }

    /// Returns the number of a message that [`Work::message`] created, or `None` for any other message.
    pub fn number(message: &[Data]) -> Option<u32> {
        let [_, text] = message else { return None };
        let text = std::str::from_utf8(&text.0).ok()?;
        let (digits, padding) = text.split_once('.').unwrap_or((text, ""));
        // The padding can be long, and one comparison is much faster than a loop over its characters.
        if padding != ".".repeat(padding.len()) {
            return None;
        }
        digits.parse().ok()
    }
}

/// The process that runs on a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// A node that multicasts to the group.
    Source {
        /// The protocol state.
        source: Box<Source>,
        /// The workload: the numbered messages that the source publishes, one each time `Timer::Work` fires.
        work: Work,
        /// How many messages of `work` the source has published so far.
        sent: u32,
    },
    /// A node that receives the group's packets.
    Receiver(Receiver),
}

impl Process for Node {
    type Message = Packet;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        if let Node::Source { source, work, .. } = self {
            source.start(ctx);
            if work.messages > 0 {
                ctx.set_timer(Timer::Work, work.begins);
            }
        }
    }

    fn receive(&mut self, from: NodeId, packet: Packet, ctx: &mut Ctx<'_>) {
        match self {
            Node::Source { source, .. } => source.packet(&packet, ctx),
            Node::Receiver(receiver) => receiver.packet(from, packet, ctx),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (self, timer) {
            (Node::Source { source, work, sent }, Timer::Work) => {
                source.publish(&[work.message(*sent)], ctx);
                *sent += 1;
                if *sent < work.messages {
                    ctx.set_timer(Timer::Work, work.every);
                }
            }
            (Node::Source { source, .. }, Timer::Rate) => source.transmit(ctx),
            (Node::Source { source, .. }, Timer::Heartbeat) => source.beat(ctx),
            (Node::Receiver(receiver), Timer::Repair) => receiver.ask(ctx),
            (Node::Receiver(receiver), Timer::SpmIsDue(tsi)) => receiver.spm_is_due(tsi, ctx),
            (Node::Receiver(receiver), Timer::Expiry(tsi)) => receiver.expire(tsi, ctx),
            (_, timer) => unreachable!("the timer {timer:?} belongs to the other role"),
        }
    }

    fn output_label(output: &Self::Output, names: &Names) -> Option<String> {
        crate::labels::output(output, names)
    }
}

/// The part of a node's state that traces and diagrams show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// The state of a source.
    Source {
        /// How many messages of its workload it has published.
        sent: u32,
    },
    /// The state of a receiver.
    Receiver {
        /// For each source, the next packet to deliver.
        next: Vec<Sqn>,
    },
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Source { sent, .. } => View::Source { sent: *sent },
            Node::Receiver(receiver) => View::Receiver {
                next: receiver.sessions().values().map(|session| session.window.next()).collect(),
            },
        }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        match self {
            Node::Source { work, sent, .. } if *sent < work.messages => {
                Some(format!("the timer that publishes message {} of {}", sent + 1, work.messages))
            }
            Node::Source { .. } => None,
            Node::Receiver(receiver) => {
                let (tsi, session) =
                    receiver.sessions().iter().find(|(_, session)| !session.window.is_complete())?;
                Some(format!(
                    "packet {} of source {tsi}, to be repaired or reported as lost",
                    session.window.next()
                ))
            }
        }
    }

    fn recorded_state(&self) -> serde_json::Value {
        let mut state = json!(self.view());
        if let Node::Receiver(receiver) = self {
            let windows = receiver.sessions().values().map(|session| &session.window);
            state["gaps"] = windows.take(MAX_SHOWN_SOURCES).map(gaps).collect();
        }
        state
    }
}

/// Lists the packets that are known to exist and are still missing, as in `3,4,7`. `…` stands for the rest of the window.
fn gaps(window: &ReceiveWindow) -> String {
    if window.is_complete() {
        return "none".to_owned();
    }

    let mut missing = Vec::new();
    for offset in 0.. {
        let sqn = window.next().plus(offset);
        if window.is_behind(sqn) {
            break;
        }
        if missing.len() == MAX_SHOWN_GAPS || offset == MAX_SEARCHED_PACKETS {
            missing.push("…".to_owned());
            break;
        }
        if window.lacks(sqn) {
            missing.push(sqn.to_string());
        }
    }
    missing.join(",")
}
