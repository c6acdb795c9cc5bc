//! Keeps a replica that has missed an update from undoing it over UDP. Provided code.
//!
//! The wire format has no TTL, so the last STORE wins, however old its value is. Before a node republishes a value, it
//! therefore **polls** the receivers: it asks each for its own value. The value that most of them have counts as the
//! current one, because an update goes to all replicas, and few of them miss it.

use crate::contact::Contact;
use crate::id::Id;
use crate::message::{Message, Timer};
use crate::node::Ctx;
use crate::peer::{Peer, Why};
use crate::value::Value;
use crate::values::Kept;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// In a tie, a node gives up its value once less than the refresh interval divided by this remains of the TTL.
const LAST_POLL_DIVISOR: u32 = 6;

/// The questions that replace the STORE requests of one search.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Poll {
    pub key: Id,
    /// This node's value when the search began.
    value: Value,
    /// The number of questions that have neither an answer nor a timeout yet.
    pub pending: usize,
    /// The nodes that have answered.
    respondents: Vec<Contact>,
    /// How many of them have each value.
    holders: BTreeMap<Value, usize>,
}

impl Peer {
    /// Handles [`Timer::Replicate`]. [`Peer::request`] turns the search's STORE requests over UDP into a poll.
    pub(crate) fn replicate_after_poll(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        let previous_search = self.begun;
        self.replicate(key, ctx);
        if self.gateway.is_none() || self.begun == previous_search {
            return;
        }
        let Some(Kept { value, .. }) = self.values.get(key, ctx.now()).cloned() else { return };

        // A search that has found no other node has ended without a poll.
        self.polls.retain(|number, _| self.searches.contains_key(number));
        let poll = Poll { key, value, pending: 0, respondents: Vec::new(), holders: BTreeMap::new() };
        self.polls.insert(self.begun, poll);
    }

    /// Handles the `answer` of `respondent` to the poll of search `number`.
    pub(crate) fn poll_answered(
        &mut self,
        number: u32,
        respondent: Contact,
        answer: Message,
        ctx: &mut Ctx<'_>,
    ) {
        let Some(poll) = self.polls.get_mut(&number) else { return };
        match answer {
            Message::Found { value, .. } => *poll.holders.entry(value).or_default() += 1,
            Message::Nodes { .. } => {}
            // A reply of the wrong type counts as a failure.
            _ => return self.poll_timed_out(number, ctx),
        }
        poll.respondents.push(respondent);
        self.finish_question(number, ctx);
    }

    /// Handles the timeout of a question. That node gets no STORE, because it may have a newer value.
    pub(crate) fn poll_timed_out(&mut self, number: u32, ctx: &mut Ctx<'_>) {
        self.took(number, false, ctx);
        self.finish_question(number, ctx);
    }

    /// Counts a finished question. After the last one, sends or omits the STORE requests of search `number`.
    fn finish_question(&mut self, number: u32, ctx: &mut Ctx<'_>) {
        let Some(poll) = self.polls.get_mut(&number) else { return };
        poll.pending -= 1;
        if poll.pending > 0 {
            return;
        }

        let Some(Poll { key, value, respondents, holders, .. }) = self.polls.remove(&number) else { return };
        let republished = match self.values.get(key, ctx.now()).cloned() {
            Some(own) if own.value == value => self.compare_with_holders(key, own, holders, ctx),
            // An update has arrived during the search, so the answers may be outdated.
            _ => None,
        };
        let me = self.id;
        for contact in respondents {
            match &republished {
                Some(kept) => {
                    let lives = kept.expires - ctx.now();
                    let store = |rpc| Message::Store { rpc, me, key, value: kept.value.clone(), lives };
                    self.request(Some(contact.id), contact.address, Why::Store(number), store, ctx);
                }
                None => self.took(number, false, ctx),
            }
        }
    }

    /// Returns this node's `own` value if more nodes have it than any other. If more have another, adopts that.
    ///
    /// In a tie, no node republishes, so the value that was stored first also expires first. A node polls once more
    /// shortly before its value expires, and adopts the other one if the tie has lasted.
    fn compare_with_holders(
        &mut self,
        key: Id,
        own: Kept,
        mut holders: BTreeMap<Value, usize>,
        ctx: &mut Ctx<'_>,
    ) -> Option<Kept> {
        let own_count = 1 + holders.remove(&own.value).unwrap_or(0);
        let Some((rival, rival_count)) = holders.into_iter().max_by_key(|(_, count)| *count) else {
            return Some(own);
        };

        let refresh = self.settings.refresh;
        let until_last_poll = (own.expires - ctx.now()).saturating_sub(refresh / LAST_POLL_DIVISOR);
        match own_count.cmp(&rival_count) {
            Ordering::Greater => return Some(own),
            Ordering::Equal if !until_last_poll.is_zero() => {
                ctx.set_timer(Timer::Replicate(key), until_last_poll.min(refresh));
            }
            Ordering::Equal | Ordering::Less => self.keep(key, rival, self.settings.lifetime, ctx),
        }
        None
    }
}
