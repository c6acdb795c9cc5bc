//! Detects a group whose members have all lost their data, or have the data of another store. Provided code.
//!
//! To Raft, such a group looks like a healthy one, and an emptied group would serve empty shards. So every
//! group gets a random **identity** when a gateway first contacts it, and the directory registers the first
//! identity of each group for good. A gateway sends commands only together with the registered identity, and
//! a group executes them only if that is its own. An identity also names the directory that it was created
//! for, which reveals an emptied directory.

use super::handover::Withheld;
use crate::message::{Command, Response};
use crate::placement::GroupId;
use crate::replicated::batch::{Batched, apply_batch, stores_values};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;

/// The version of a snapshot's format. It follows the fields of version 1, whose snapshots end there.
const SNAPSHOT_VERSION: u8 = 2;

/// The identity of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Identity {
    token: u64,
    /// The token of the store's directory.
    store: u64,
}

/// What a gateway asks of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Request {
    /// Gives the group this identity unless it has one, and returns the one that it then has.
    Identify(Identity),
    /// Makes the directory register the identity of a group, unless it has registered another one or the
    /// identity belongs to another store.
    Register { directory: Identity, group: GroupId, identity: Identity },
    /// Executes a batch, if the group has this identity.
    Execute(Identity, Vec<Command>),
}

impl Request {
    /// Returns whether a group accepts the request even while its disks are full.
    pub fn needs_no_space(&self) -> bool {
        match self {
            Request::Identify(_) | Request::Register { .. } => true,
            Request::Execute(_, commands) => !commands.iter().any(stores_values),
        }
    }
}

/// A group's response to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    Identity(Identity),
    /// The identity that is registered for a group, if there is one.
    Registered(GroupId, Option<Identity>),
    Executed(Vec<Response>),
    /// The request had no effect, because the group does not have the identity that the gateway expects.
    WrongIdentity,
}

/// The state machine that the members of the service replicate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Identified {
    identity: Option<Identity>,
    /// The identities of the other groups. Only the directory has any.
    registered: BTreeMap<GroupId, Identity>,
    machine: Batched,
    withheld: Withheld,
}

impl StateMachine for Identified {
    type Command = Request;
    type Response = Answer;

    fn apply(&mut self, request: Request) -> Answer {
        match request {
            Request::Identify(proposal) => Answer::Identity(*self.identity.get_or_insert(proposal)),
            Request::Register { directory, group, identity } if self.identity == Some(directory) => {
                if identity.store == directory.store {
                    self.registered.entry(group).or_insert(identity);
                }
                Answer::Registered(group, self.registered.get(&group).copied())
            }
            Request::Execute(expected, commands) if self.identity == Some(expected) => {
                Answer::Executed(apply_batch(commands, |command| {
                    self.withheld.apply(command, &mut self.machine.0)
                }))
            }
            _ => Answer::WrongIdentity,
        }
    }

    fn is_read(request: &Request) -> bool {
        matches!(request, Request::Execute(_, commands) if Batched::is_read(commands))
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(&(
            self.identity,
            &self.registered,
            &self.machine.0,
            SNAPSHOT_VERSION,
            &self.withheld,
        ))
        .expect("postcard can encode every field of a machine")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        let ((identity, registered, machine), rest) =
            simnet::encoding::take_from_bytes(snapshot).map_err(invalid_snapshot)?;
        let withheld = match rest {
            [] => Withheld::default(),
            [SNAPSHOT_VERSION, rest @ ..] => simnet::encoding::from_bytes(rest).map_err(invalid_snapshot)?,
            [version, ..] => {
                return Err(format!(
                    "the snapshot has format version {version}, but this program reads up to {SNAPSHOT_VERSION}; next: upgrade this member"
                ));
            }
        };
        Ok(Identified { identity, registered, machine: Batched(machine), withheld })
    }
}

fn invalid_snapshot(error: simnet::encoding::Error) -> String {
    format!("invalid snapshot of a group: {error}")
}

/// Why a gateway cannot use a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Mismatch {
    /// The group does not have its registered identity.
    Lost(GroupId),
    /// The group is not registered, and its identity was created for another directory.
    Foreign(GroupId),
}

impl std::fmt::Display for Mismatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match *self {
            Mismatch::Lost(GroupId(group)) => write!(
                f,
                "group {group} has lost its data, because the data directories of g{group}m1, g{group}m2 and g{group}m3 were emptied or replaced; next: restart these members on their original directories"
            ),
            Mismatch::Foreign(GroupId(group)) => write!(
                f,
                "group {group} and group 0 belong to different stores, because the data directories of g0m1 to g0m3 were emptied, or those of either group were replaced; next: restore the original directories, and restart the members and gateways"
            ),
        }
    }
}

/// What a gateway must do after an [`Answer`].
pub(super) enum Next {
    /// Deliver the responses to the batch.
    Deliver(Vec<Response>),
    /// Send this request to the directory. If it is lost, the group's batch times out and causes another one.
    Register(Request),
    /// Send this group's batch again, because its identity is now known.
    Resend(GroupId),
    /// Report a mismatch that has just been found.
    Report(Mismatch),
    Nothing,
}

/// What a gateway knows about the identities of the groups.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Identities {
    /// The directory's identity, and those that it has registered.
    known: BTreeMap<GroupId, Identity>,
    /// The groups whose latest answer showed a mismatch.
    pub mismatches: BTreeMap<GroupId, Mismatch>,
    last_token: u64,
}

impl Identities {
    /// `seed` must be random, because the proposed tokens count up from it.
    pub fn new(seed: u64) -> Self {
        Identities { known: BTreeMap::new(), mismatches: BTreeMap::new(), last_token: seed }
    }

    /// Returns the request that sends a batch to `group`, or that asks for its identity if that is not known
    /// yet. The directory's identity must be known before any other group is contacted. That holds because a
    /// gateway learns of the other groups from the directory's placement.
    pub fn wrap(&mut self, group: GroupId, commands: Vec<Command>) -> Request {
        if let Some(identity) = self.known.get(&group) {
            return Request::Execute(*identity, commands);
        }
        self.last_token = self.last_token.wrapping_add(1);
        let store = match self.known.get(&GroupId::DIRECTORY) {
            Some(directory) => directory.store,
            // This request is for the directory, whose token also identifies the store.
            None => self.last_token,
        };
        Request::Identify(Identity { token: self.last_token, store })
    }

    /// Handles an answer from `group`.
    pub fn receive(&mut self, group: GroupId, answer: Answer) -> Next {
        match answer {
            Answer::Executed(responses) => {
                self.mismatches.remove(&group);
                Next::Deliver(responses)
            }
            Answer::WrongIdentity => self.record_mismatch(group, Mismatch::Lost(group)),
            Answer::Registered(group, None) => self.record_mismatch(group, Mismatch::Foreign(group)),
            Answer::Registered(group, Some(identity)) => self.learn(group, identity),
            Answer::Identity(identity) if group == GroupId::DIRECTORY => self.learn(group, identity),
            Answer::Identity(identity) => match self.known.get(&GroupId::DIRECTORY) {
                Some(&directory) => Next::Register(Request::Register { directory, group, identity }),
                None => Next::Nothing,
            },
        }
    }

    fn record_mismatch(&mut self, group: GroupId, mismatch: Mismatch) -> Next {
        let is_new = self.mismatches.insert(group, mismatch).is_none();
        if is_new { Next::Report(mismatch) } else { Next::Nothing }
    }

    fn learn(&mut self, group: GroupId, identity: Identity) -> Next {
        // Each probe can cause an answer, and the batch must be sent only once.
        if self.known.contains_key(&group) {
            return Next::Nothing;
        }
        self.known.insert(group, identity);
        Next::Resend(group)
    }
}
