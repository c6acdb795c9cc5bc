//! The model that a test of Part C compares your lookup with.
//!
//! **This file gives away the solution of `src/lookup.rs`.** You do not need to read it, because a failure prints the
//! call, the model's state and the expected result.

use super::describe_candidates;
use super::network::node_of;
use kademlia::Contact;
use kademlia::lookup::{Candidate, Standing};
use simnet::NodeId;
use std::collections::BTreeMap;

/// A model of a lookup. The node at address n is at distance n from the target, so node 0 has the target's id.
pub struct Model {
    pub k: usize,
    pub alpha: usize,
    pub candidates: BTreeMap<NodeId, Candidate>,
    pub without_progress: usize,
}

impl Model {
    pub fn add(&mut self, contacts: &[Contact], hop: u8) {
        for &contact in contacts {
            let candidate = Candidate { contact, standing: Standing::Unasked, hop };
            self.candidates.entry(node_of(contact)).or_insert(candidate);
        }
    }

    pub fn set(&mut self, contact: Contact, standing: Standing) {
        self.candidates.get_mut(&node_of(contact)).expect("the contact is a candidate").standing = standing;
    }

    /// Returns the candidates that are in one of the states `standings`, closest first.
    pub fn in_states(&self, standings: &[Standing]) -> Vec<Candidate> {
        self.candidates
            .values()
            .filter(|candidate| standings.contains(&candidate.standing))
            .cloned()
            .collect()
    }

    /// Returns those of the k closest candidates that have not failed whose reply is still missing.
    pub fn awaited(&self) -> Vec<Candidate> {
        let mut awaited =
            self.in_states(&[Standing::Unasked, Standing::Asked, Standing::Slow, Standing::Answered]);
        awaited.truncate(self.k);
        awaited.retain(|candidate| candidate.standing != Standing::Answered);
        awaited
    }

    pub fn query(&mut self) -> Vec<Contact> {
        let limit = if self.without_progress >= self.alpha { self.k } else { self.alpha };
        let mut queried = Vec::new();
        for Candidate { contact, standing, .. } in self.awaited() {
            if standing == Standing::Unasked && self.in_states(&[Standing::Asked]).len() < limit {
                self.set(contact, Standing::Asked);
                queried.push(contact);
            }
        }
        queried
    }

    pub fn reply(&mut self, sender: &Candidate, found: &[Contact]) {
        let is_progress = found.iter().any(|new| self.candidates.keys().all(|old| node_of(*new) < *old));
        self.without_progress = if is_progress { 0 } else { self.without_progress + 1 };
        self.set(sender.contact, Standing::Answered);
        self.add(found, sender.hop + 1);
    }

    pub fn describe(&self) -> String {
        let Model { k, alpha, without_progress, .. } = self;
        let candidates = describe_candidates(self.candidates.values());
        format!("k = {k}, alpha = {alpha}, {without_progress} replies without progress, {candidates}")
    }
}
