//! [`Settings`], and their validation. Provided code.

use crate::Pace;
use crate::front::timeouts::Timeouts;
use anyhow::{anyhow, bail, ensure};
use simnet::NodeId;
use simnet::local::peers::PeerList;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// The range of `raft serve --election`.
pub(super) const ELECTION_TIMEOUTS: RangeInclusive<Duration> =
    Duration::from_millis(10)..=Duration::from_mins(10);
const HEARTBEATS_PER_TIMEOUT: u64 = 10;

/// How to start a member of [`Replicated`](crate::Replicated). Call [`Settings::new`], and then assign other fields.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The name of the service, such as `bank`. A member refuses the directories and the members of other services.
    pub service: String,
    /// This member's name in `members`.
    pub name: String,
    /// All members, including future ones, as `m1=HOST:PORT,m2=HOST:PORT,…`. The names must be `m1`, `m2`, and so on.
    pub members: String,
    /// This member's own directory, which is created if necessary.
    pub data: PathBuf,
    /// How many members, from `m1` on, form the initial cluster. The default is all. It must never change, so
    /// set it to its original value on all members, old and new, when you extend `members`.
    ///
    /// If it is 1, remove `m1` once the cluster has grown. On an empty directory, `m1` would otherwise start a second
    /// cluster whenever the others are unreachable.
    pub initial_members: Option<u32>,
    /// The minimum election timeout, from 10 ms to 600 s. The default is 1 s. Give all members the same one.
    ///
    /// All calls in flight, up to 64 per member, must together take less than this in `apply`, and so must one `snapshot`.
    /// For example, 3 members with 64 callers each and an `apply` of 20 ms need more than 3 × 64 × 20 ms = 3.84 s. A member
    /// warns once such work, or the replay of its log after a restart, takes half of the timeout.
    pub election_timeout: Duration,
    /// Makes this member the only voter, after the permanent loss of a majority. Writes that it lacks are lost, so choose
    /// it with `raft inspect`. This takes effect once, and again only after a start without it.
    pub force_new_cluster: bool,
}

impl Settings {
    /// Returns the default settings for the member `name` of `service`.
    pub fn new(service: &str, name: &str, members: &str, data: impl Into<PathBuf>) -> Self {
        Settings {
            service: service.into(),
            name: name.into(),
            members: members.into(),
            data: data.into(),
            initial_members: None,
            election_timeout: Duration::from_secs(1),
            force_new_cluster: false,
        }
    }

    /// Checks the member list, and returns its length.
    pub(super) fn count_members(&self) -> anyhow::Result<u32> {
        let list: PeerList =
            self.members.parse().map_err(|error| anyhow!("`members` is invalid: {error}"))?;
        let count = list.names().count() as u32;
        let mut hosts = Vec::new();
        for name in (0..count).map(NodeId).map(member_name) {
            let Some(host) = list.host(&name) else {
                bail!("`members` lacks `{name}`: the members must be named m1–m{count}");
            };
            ensure!(
                !hosts.contains(&host),
                "`members` has {host} twice; next: give each member its own port"
            );
            hosts.push(host);
        }
        Ok(count)
    }

    pub(super) fn pace(&self) -> anyhow::Result<Pace> {
        let timeout = self.election_timeout;
        ensure!(
            ELECTION_TIMEOUTS.contains(&timeout),
            "`election_timeout` must be in {ELECTION_TIMEOUTS:?}, got {timeout:?}"
        );
        let election = timeout.as_millis() as u64;
        Timeouts { election, heartbeat: election / HEARTBEATS_PER_TIMEOUT }.pace()
    }
}

pub(super) fn member_name(node: NodeId) -> String {
    format!("m{}", node.0 + 1)
}

/// Looks up `name` in a list of `count` members.
pub(super) fn find_member(name: &str, count: u32) -> Result<NodeId, String> {
    let node = (0..count).map(NodeId).find(|node| member_name(*node) == name);
    node.ok_or_else(|| format!("`name` must be in `members` (m1–m{count}), got `{name}`"))
}
