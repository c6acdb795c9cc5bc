//! The central directory: one server stores all records and runs the lease service, which elects the leading
//! broker of each group. Provided code. You write the lease service, [`Referee`].
//!
//! Every node has a [`Central`]. On the server it stores the records, and elsewhere it is a client. A crash
//! of the server loses the records until their nodes renew them. The epochs are in stable storage, because an
//! epoch must never be granted twice.

use super::{Answer, Ask, Record};
use crate::referee::Referee;
use serde::{Deserialize, Serialize};
use simnet::trace::Name;
use simnet::{Context, NodeId, Process, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The messages between a node and the server.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Stores or renews this record.
    Put(Record),
    /// Requests the records of this topic.
    Find(Name),
    /// Requests or renews a leadership lease.
    Lead {
        /// The group that the sender wants to lead.
        group: u32,
        /// The epoch in which the sender believes it already leads.
        holding: Option<u64>,
    },
    /// The server's reply to any of the requests.
    Answer(Answer),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Put(_) => "Put",
            Message::Find(_) => "Find",
            Message::Lead { .. } => "Lead",
            Message::Answer(Answer::Stored(_)) => "Stored",
            Message::Answer(Answer::Found(..)) => "Found",
            Message::Answer(Answer::Led { .. }) => "Led",
        }
    }
}

/// The central directory sets no timers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {}

/// The stable storage key under which the server saves the latest leadership epoch of each broker group.
pub(crate) const EPOCHS: &str = "epochs";

/// The central directory's component on one node: the server or a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Central {
    server: NodeId,
    /// The records by topic and node, each with its expiry time.
    records: BTreeMap<(Name, NodeId), (Record, Time)>,
    referee: Referee,
}

impl Central {
    /// Creates the component for a cluster whose directory runs on `server`. Leadership leases last for
    /// `election`.
    pub fn new(server: NodeId, election: Duration) -> Self {
        Central { server, records: BTreeMap::new(), referee: Referee::new(election) }
    }

    /// Sends a request to the server.
    pub fn ask(&mut self, ask: Ask, ctx: &mut Context<'_, Self>) {
        let message = match ask {
            Ask::Put(record) => Message::Put(record),
            Ask::Find(topic) => Message::Find(topic),
            Ask::Lead { group, holding } => Message::Lead { group, holding },
        };
        ctx.send(self.server, message);
    }

    /// Stores or renews `record`, unless its node has already stored one of a later session.
    fn put(&mut self, record: Record, now: Time) -> Answer {
        let topic = record.topic.clone();
        let until = now + Duration::from_millis(record.lease_ms.into());
        let (known, known_until) =
            self.records.entry((topic.clone(), record.node)).or_insert_with(|| (record.clone(), until));
        if record.session >= known.session {
            *known = record;
            *known_until = until;
        }
        Answer::Stored(topic)
    }

    /// Removes all expired records, and returns the remaining ones of `topic`.
    fn find(&mut self, topic: Name, now: Time) -> Answer {
        self.records.retain(|_, (_, until)| now < *until);
        let of_topic = self.records.values().filter(|(record, _)| record.topic == topic);
        let records = of_topic.map(|(record, _)| record.clone()).collect();
        Answer::Found(topic, records)
    }
}

impl Process for Central {
    type Message = Message;
    type Timer = Timer;
    type Output = Answer;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        if ctx.me() == self.server {
            let reigns = ctx.storage().read(EPOCHS).unwrap_or_default();
            self.referee.start(reigns, ctx.steady());
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        let now = ctx.steady();
        let answer = match message {
            Message::Answer(answer) => {
                ctx.output(answer);
                return;
            }
            Message::Put(record) => self.put(record, now),
            Message::Find(topic) => self.find(topic, now),
            Message::Lead { group, holding } => {
                let before = self.referee.reigns();
                let answer = self.referee.ask(group, from, holding, now);
                let after = self.referee.reigns();
                if after != before {
                    // The reply is held back until this write is durable.
                    ctx.storage().write(EPOCHS, &after);
                    ctx.storage().sync();
                }
                answer
            }
        };
        ctx.send(from, Message::Answer(answer));
    }

    fn alarm(&mut self, timer: Timer, _: &mut Context<'_, Self>) {
        match timer {}
    }
}
