//! A client's guess of which member leads a cluster (thesis §6.2). Provided code.

use simnet::NodeId;

/// Chooses the member to which a client sends its requests. Any number of requests may share one hint.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaderHint {
    members: Vec<NodeId>,
    /// The index in `members` of the presumed leader.
    target: usize,
    /// The number of redirects since the last timeout or response. It is limited, so that members that name
    /// each other as leader cannot cause a busy loop.
    redirects: usize,
}

impl LeaderHint {
    /// Creates a hint that starts with the first of `members`.
    ///
    /// # Panics
    /// Panics if `members` is empty.
    pub fn new(members: Vec<NodeId>) -> Self {
        assert!(!members.is_empty(), "a cluster has at least one member");
        LeaderHint { members, target: 0, redirects: 0 }
    }

    /// Returns the member to send the next request to.
    pub fn target(&self) -> NodeId {
        self.members[self.target]
    }

    /// Records that the current [`target`](Self::target) has answered a request as the leader.
    ///
    /// A slow reply can arrive after its request has timed out, when the target has moved on. To return to the
    /// member that has answered, treat its reply as a redirect:
    ///
    /// ```
    /// # use raft::leader_hint::LeaderHint;
    /// # use simnet::NodeId;
    /// let leader = NodeId(0);
    /// let mut hint = LeaderHint::new(vec![leader, NodeId(1), NodeId(2)]);
    /// hint.timed_out(leader);
    ///
    /// // The leader's reply arrives after all.
    /// hint.answered();
    /// hint.redirected(hint.target(), Some(leader));
    /// assert_eq!(hint.target(), leader);
    /// ```
    pub fn answered(&mut self) {
        self.redirects = 0;
    }

    /// Records that a request to `sent_to` has timed out. Moves on to the next member, unless the failure of
    /// another request has already done so.
    pub fn timed_out(&mut self, sent_to: NodeId) {
        self.redirects = 0;
        if sent_to == self.target() {
            self.target = (self.target + 1) % self.members.len();
        }
    }

    /// Records that `from` has replied [`NotLeader`](crate::Reply::NotLeader) and named `leader`. Returns
    /// whether to resend the request at once. Otherwise the request should wait for its timeout.
    pub fn redirected(&mut self, from: NodeId, leader: Option<NodeId>) -> bool {
        if from != self.target() {
            // The target has changed since this request was sent, so the new one is worth trying.
            return true;
        }
        if self.redirects >= self.members.len() {
            return false;
        }
        let Some(index) = self.members.iter().position(|member| Some(*member) == leader) else {
            return false;
        };
        self.redirects += 1;
        self.target = index;
        true
    }
}
