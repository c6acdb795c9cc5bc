//! The sending side: whoever has samples, and the readers that get them. A publisher has its own samples, a broker those of many.

use crate::contract::{Policy, Request, fits};
use crate::log::Log;
use crate::message::{Epoch, Message, Place, Wants};
use crate::node::Ctx;
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The samples and their readers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Source {
    /// By publisher.
    pub logs: BTreeMap<NodeId, Log>,
    /// What each reader wants, and until when, unless it asks again.
    readers: BTreeMap<NodeId, (Wants, Time)>,
    lease: Duration,
}

impl Wants {
    /// The contract by which this reader gets the samples of a log; `None` when it is about another topic.
    fn contract(&self, log: &Log) -> Option<Result<Request, Policy>> {
        match self {
            Wants::All => Some(Ok(log.offer.as_it_is())),
            Wants::Topic(topic, request) => {
                (*topic == log.topic).then(|| fits(&log.offer, request).map(|()| *request))
            }
        }
    }
}

impl Source {
    /// Without samples and readers. A reader that is silent for a `lease` is forgotten.
    pub fn new(lease: Duration) -> Self {
        Source { logs: BTreeMap::new(), readers: BTreeMap::new(), lease }
    }

    /// Remembers a reader.
    pub fn remember(&mut self, reader: NodeId, wants: Wants, now: Time) {
        self.readers.insert(reader, (wants, now + self.lease));
    }

    /// Gives all readers their time anew.
    pub fn resume(&mut self, now: Time) {
        self.readers.values_mut().for_each(|(_, until)| *until = now + self.lease);
    }

    /// Forgets the readers that are silent.
    pub fn forget(&mut self, now: Time) {
        self.readers.retain(|_, (_, until)| now <= *until);
    }

    /// The topics that somebody wants.
    pub fn topics(&self) -> BTreeSet<Name> {
        let wanted = self.readers.values().filter_map(|(wants, _)| match wants {
            Wants::Topic(topic, _) => Some(topic.clone()),
            Wants::All => None,
        });
        wanted.collect()
    }

    /// The readers that want a topic.
    pub fn subscribers(&self) -> impl Iterator<Item = (NodeId, Wants)> {
        self.readers
            .iter()
            .filter(|(_, (wants, _))| *wants != Wants::All)
            .map(|(node, (wants, _))| (*node, wants.clone()))
    }

    /// The backups of a leader.
    pub fn backups(&self) -> Vec<NodeId> {
        self.readers.iter().filter(|(_, (wants, _))| *wants == Wants::All).map(|(node, _)| *node).collect()
    }

    /// A reader asks for samples. Of each log whose topic it wants it gets those that it lacks, also when there are none: so it knows that the sender
    /// is there. Or it gets the policy that does not fit, which is returned, too.
    pub fn subscribe(
        &mut self,
        reader: NodeId,
        wants: Wants,
        places: &BTreeMap<NodeId, Place>,
        by: Epoch,
        ctx: &mut Ctx<'_>,
    ) -> Vec<(NodeId, Policy)> {
        let mut refused = Vec::new();
        // solution: begin — Part B: answer a reader
        for (publisher, log) in &self.logs {
            match wants.contract(log) {
                None => {}
                Some(Ok(request)) => {
                    let history = log.history(*publisher, places.get(publisher).copied(), &request);
                    ctx.send(reader, Message::History { by, history });
                }
                Some(Err(policy)) => {
                    ctx.send(reader, Message::Refused { publisher: *publisher, subscriber: reader, policy });
                    refused.push((*publisher, policy));
                }
            }
        }
        // solution: end
        self.remember(reader, wants, ctx.steady());
        refused
    }

    /// A publisher is new at this broker. The readers that fit it have asked before, when there was nothing to answer: each gets a newcomer's history now,
    /// by its own request.
    pub fn welcome(&self, publisher: NodeId, by: Epoch, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: welcome the readers of a new publisher
        let Some(log) = self.logs.get(&publisher) else { return };
        for (reader, (wants, _)) in &self.readers {
            if let Some(Ok(request)) = wants.contract(log) {
                ctx.send(*reader, Message::History { by, history: log.history(publisher, None, &request) });
            }
        }
        // solution: end
    }

    /// Keeps a new sample, and returns the message that carries it.
    pub fn keep(&mut self, publisher: NodeId, number: u64, value: u32, by: Epoch) -> Option<Message> {
        let log = self.logs.get_mut(&publisher)?;
        let sample = log.keep(number, value);
        Some(Message::Sample { by, publisher, session: log.session, topic: log.topic.clone(), sample })
    }

    /// [Keeps](Source::keep) a new sample, and sends it to all readers that want its topic and fit its offer. A reader that was refused is still among
    /// `readers`: it may fit another publisher.
    pub fn pass_on(&mut self, publisher: NodeId, number: u64, value: u32, by: Epoch, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: send a sample to its readers
        let Some(message) = self.keep(publisher, number, value, by) else { return };
        let log = &self.logs[&publisher];
        for (reader, (wants, _)) in &self.readers {
            if let Some(Ok(_)) = wants.contract(log) {
                ctx.send(*reader, message.clone());
            }
        }
        // solution: end
    }
}
