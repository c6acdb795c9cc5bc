//! The client table, which detects duplicate requests so that each is executed at most once (§4).

use crate::message::{Answer, ClientId, Request};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

/// The result of looking up a request in the client table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known<S: StateMachine> {
    /// The request is newer than all known requests of its client.
    New,
    /// The request is the client's latest, and has been admitted but not executed yet.
    UnderWay,
    /// The request is the client's latest, and was executed with this result.
    Answered(Answer<S>),
    /// The client has sent a newer request, so it no longer waits for this one.
    Old,
}

/// The maximum number of clients in the table. Beyond it, the least recently served client is evicted, so a
/// delayed duplicate of its request would be executed again.
const MAX_CLIENTS: usize = 10_000;
/// The maximum total size of the cached results, which are part of every checkpoint. Beyond it, the oldest
/// results are dropped, but their request-numbers are kept.
const MAX_BYTES: usize = 64 << 20;

/// The total size of the cached results. It is derived data, so `Eq` and `Hash` ignore it.
#[derive(Clone, Copy, Debug, Default)]
struct Bytes(usize);

impl PartialEq for Bytes {
    fn eq(&self, _: &Bytes) -> bool {
        true
    }
}

impl Eq for Bytes {}

impl Hash for Bytes {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The *client-table*: the latest request of each client and, once it is executed, its result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct ClientTable<S: StateMachine> {
    /// For each client, the number and the result of its latest executed request.
    answered: BTreeMap<ClientId, (u64, Answer<S>)>,
    /// For each client, the number of its latest request that is queued or logged but not executed.
    under_way: BTreeMap<ClientId, u64>,
    /// For each client, the total count of executed requests (`requests`) when its latest one was executed.
    /// The client with the lowest count is evicted first.
    served: BTreeMap<ClientId, u64>,
    /// The total number of executed requests.
    requests: u64,
    #[serde(skip)]
    bytes: Bytes,
}

impl<S: StateMachine> ClientTable<S> {
    /// Classifies request `number` of `client`; see [`Known`] for the cases.
    ///
    /// Each client numbers its requests separately, in increasing order. A client that has restarted can have
    /// an entry in both `under_way` and `answered`, and then only the higher number is its latest. An evicted
    /// result, [`Answer::Forgotten`], counts like any other.
    pub fn look_up(&self, client: ClientId, number: u64) -> Known<S> {
        // solution: begin — Part A: look up a request in the client table
        if let Some(latest) = self.under_way.get(&client)
            && number <= *latest
        {
            return if number == *latest { Known::UnderWay } else { Known::Old };
        }
        match self.answered.get(&client) {
            Some((latest, answer)) if number == *latest => Known::Answered(answer.clone()),
            Some((latest, _)) if number < *latest => Known::Old,
            _ => Known::New,
        }
        // solution: end
    }

    /// Records that `request` has been admitted, and will be executed.
    pub fn begin(&mut self, request: &Request<S>) {
        self.under_way.insert(request.client, request.number);
    }

    /// Records that request `number` of `client` was executed with the result `answer`.
    ///
    /// The request is no longer in progress. A newer request of the same client, which a restarted client may
    /// already have sent, must remain in progress. The result replaces the client's earlier one in any case, even if
    /// the request was never recorded as in progress.
    pub fn finish(&mut self, client: ClientId, number: u64, answer: Answer<S>) {
        self.bytes.0 -= self.size_of(client);
        // solution: begin — Part A: record a result in the client table
        if self.under_way.get(&client).is_some_and(|latest| *latest <= number) {
            self.under_way.remove(&client);
        }
        self.answered.insert(client, (number, answer));
        // solution: end
        self.bytes.0 += self.size_of(client);

        self.requests += 1;
        self.served.insert(client, self.requests);
        self.limit_clients();
        self.limit_bytes();
    }

    /// Evicts the least recently served client if the table has more than [`MAX_CLIENTS`].
    fn limit_clients(&mut self) {
        if self.served.len() <= MAX_CLIENTS {
            return;
        }
        let Some((&oldest, _)) = self.served.iter().min_by_key(|(_, served)| **served) else { return };
        self.bytes.0 -= self.size_of(oldest);
        self.served.remove(&oldest);
        self.answered.remove(&oldest);
    }

    /// Returns whether a further client would evict one.
    pub(crate) fn is_full(&self) -> bool {
        self.answered.len() >= MAX_CLIENTS
    }

    /// Returns the number of the latest executed request of `client`.
    pub(crate) fn latest_executed(&self, client: ClientId) -> Option<u64> {
        self.answered.get(&client).map(|(number, _)| *number)
    }

    /// Drops the oldest results until the others fit in [`MAX_BYTES`].
    fn limit_bytes(&mut self) {
        while self.bytes.0 > MAX_BYTES
            && let Some(oldest) = self.oldest_response()
        {
            self.bytes.0 -= self.size_of(oldest);
            if let Some((_, answer)) = self.answered.get_mut(&oldest) {
                *answer = Answer::Forgotten;
            }
            self.bytes.0 += self.size_of(oldest);
        }
    }

    /// Returns the least recently served client whose result is still cached.
    fn oldest_response(&self) -> Option<ClientId> {
        let cached = self.served.iter().filter(|(client, _)| self.has_response(**client));
        let (oldest, _) = cached.min_by_key(|(_, served)| **served)?;
        Some(*oldest)
    }

    fn has_response(&self, client: ClientId) -> bool {
        matches!(self.answered.get(&client), Some((_, Answer::Response(_))))
    }

    /// Returns the serialized size of the result that is cached for `client`, or 0.
    fn size_of(&self, client: ClientId) -> usize {
        let Some((_, answer)) = self.answered.get(&client) else { return 0 };
        postcard::serialized_size(answer).expect("an answer can always be serialized")
    }

    /// Recomputes the total size of the results, which is not serialized with the table.
    pub(crate) fn weigh(&mut self) {
        self.bytes = Bytes(self.answered.keys().map(|client| self.size_of(*client)).sum());
    }

    /// Resets the record of requests in progress (`under_way`) to `tail`. When a replica enters a view, that
    /// is the unexecuted part of its log.
    pub fn restart<'a>(&mut self, tail: impl IntoIterator<Item = &'a Request<S>>) {
        self.under_way.clear();
        for request in tail {
            self.begin(request);
        }
    }
}
