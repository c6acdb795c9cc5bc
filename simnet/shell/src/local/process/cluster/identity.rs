//! How members agree on a cluster identity without running consensus. This module does no I/O.
//!
//! Each data directory starts with a random **token** for its member, and members copy each other's tokens
//! when they meet. An identity is **established** once it has tokens for a majority of the voters. Any two
//! majorities overlap, so two established identities of one cluster share a token, and those of different
//! clusters share none.
//!
//! A member without a log has no data that could be foreign. It is always admitted, and replaces its tokens
//! with those of a member that has a log. It finally keeps those of the member that sends its first entry.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The identity of a cluster, as far as one member knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    /// The token of each member, by name.
    pub tokens: BTreeMap<String, u64>,
    /// The voters when the identity was created: the initial members, or the current ones for a directory
    /// that is older than its identity.
    pub voters: Vec<String>,
    /// Whether the directory already had a log when it got its first token.
    pub is_migrated: bool,
    /// Whether the cluster was split off from another one by force.
    pub is_forced: bool,
}

impl Identity {
    /// Returns whether there are tokens for a majority of the voters.
    pub fn is_established(&self) -> bool {
        self.voters.iter().filter(|name| self.tokens.contains_key(*name)).count() > self.voters.len() / 2
    }

    /// Returns whether `member` must prove that it belongs to the cluster. That is so once it and all voters
    /// have a token, which shows that they have been upgraded.
    pub fn requires_proof_from(&self, member: &str) -> bool {
        let has_token = |name: &str| self.tokens.contains_key(name);
        has_token(member) && self.is_established() && self.voters.iter().all(|name| has_token(name))
    }
}

/// What a member tells the others about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claim {
    pub program: String,
    pub member: String,
    pub initial_members: Vec<String>,
    pub identity: Identity,
    /// Whether the member has stored a log entry or a checkpoint.
    pub has_log: bool,
}

impl Claim {
    /// Returns why this member and `other` must not exchange messages, or `None` if they may. Both members
    /// reach the same verdict.
    pub fn conflict(&self, other: &Claim) -> Option<String> {
        let initial = &self.initial_members;
        if other.program != self.program {
            return Some(format!("it runs `{}`, not `{}`", other.program, self.program));
        }
        if other.initial_members != *initial {
            let theirs = other.initial_members.join(" ");
            let ours = initial.join(" ");
            return Some(format!("its initial members are {theirs}, not {ours}"));
        }
        let ours = &self.identity;
        let theirs = &other.identity;
        let shares_a_token = ours.tokens.iter().any(|(name, token)| theirs.tokens.get(name) == Some(token));
        // After the upgrade is complete, a directory from before the upgrade may come from any cluster.
        let is_too_late = |late: &Claim, cluster: &Identity| {
            late.identity.is_migrated && cluster.requires_proof_from(&late.member)
        };
        let must_share_a_token = ours.is_established() && theirs.is_established()
            || is_too_late(self, theirs)
            || is_too_late(other, ours);
        if self.has_log && other.has_log && !shares_a_token && must_share_a_token {
            return Some("its data directory belongs to a different cluster".to_string());
        }
        None
    }

    /// Replaces the tokens of this member, which has no log yet, with those of `source`, which sent its first
    /// entry. Does nothing unless `source` has a log and an established identity.
    pub fn join(&mut self, source: &Claim) {
        if source.has_established_log() {
            self.identity.tokens.retain(|name, _| *name == self.member);
            self.learn_from(source);
        }
    }

    /// Returns whether the member has both a log and an established identity.
    fn has_established_log(&self) -> bool {
        self.has_log && self.identity.is_established()
    }

    /// Copies tokens from `other`, which has no conflict with this member. If `other` has a log, its voters and
    /// its `is_forced` flag may be copied too.
    pub fn learn_from(&mut self, other: &Claim) {
        for (name, token) in &other.identity.tokens {
            // A member without a log is reliable only about its own token. A member with a log never replaces
            // a token, and adds only reliable ones.
            let is_reliable = other.has_log || *name == other.member;
            if !self.has_log && is_reliable {
                self.identity.tokens.insert(name.clone(), *token);
            } else if !self.has_log || is_reliable {
                self.identity.tokens.entry(name.clone()).or_insert(*token);
            }
        }

        if other.has_established_log() && !self.has_established_log() {
            self.identity.voters.clone_from(&other.identity.voters);
        }
        if !self.has_log && other.has_log {
            self.identity.is_forced = other.identity.is_forced;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns member `number` of 3, with only its own `token`.
    fn member(number: u32, token: u64) -> Claim {
        let member = format!("m{number}");
        let initial_members = ["m1", "m2", "m3"].map(String::from).to_vec();
        let tokens = [(member.clone(), token)].into();
        let voters = initial_members.clone();
        let identity = Identity { tokens, voters, ..Identity::default() };
        Claim { program: "test".to_string(), member, initial_members, identity, has_log: false }
    }

    /// Returns a member whose log is older than its token.
    fn migrated(number: u32, token: u64) -> Claim {
        let mut claim = Claim { has_log: true, ..member(number, token) };
        claim.identity.is_migrated = true;
        claim
    }

    /// Lets two members exchange their claims, and returns whether they admit each other.
    fn meet(one: &mut Claim, other: &mut Claim) -> bool {
        assert_eq!(one.conflict(other).is_none(), other.conflict(one).is_none(), "{one:?} {other:?}");
        let before = one.clone();
        let is_admitted = one.conflict(other).is_none();
        if is_admitted {
            one.learn_from(other);
            other.learn_from(&before);
        }
        is_admitted
    }

    /// Returns a cluster in which m2 has met m1 and m3, and all have a log.
    fn cluster(first_token: u64) -> [Claim; 3] {
        let [mut m1, mut m2, mut m3] =
            [1, 2, 3].map(|number| member(number, first_token + u64::from(number)));
        assert!(meet(&mut m1, &mut m2) && meet(&mut m2, &mut m3));
        [m1, m2, m3].map(|claim| Claim { has_log: true, ..claim })
    }

    #[test]
    fn members_of_one_cluster_are_admitted_and_those_of_an_identical_one_are_not() {
        let ([mut m1, _, mut m3], [_, _, mut foreign]) = (cluster(0), cluster(10));
        assert!(!meet(&mut m1, &mut foreign));
        assert!(meet(&mut m1, &mut m3));
    }

    #[test]
    fn emptied_majority_adopts_the_identity_of_the_member_with_a_log() {
        let [mut m1, ..] = cluster(0);
        let mut m2 = member(2, 22);
        let mut m3 = member(3, 33);
        assert!(meet(&mut m2, &mut m3) && meet(&mut m1, &mut m2) && meet(&mut m1, &mut m3));
        m2.has_log = true;
        m3.has_log = true;
        assert!(meet(&mut m2, &mut m3) && meet(&mut m1, &mut m2) && meet(&mut m1, &mut m3));
    }

    #[test]
    fn directory_without_an_identity_is_admitted_only_until_the_upgrade_is_complete() {
        let [mut m1, mut m2, mut m3] = [1, 2, 3].map(|number| migrated(number, number.into()));
        assert!(meet(&mut m1, &mut m2) && meet(&mut m1, &mut m3));
        assert!(!meet(&mut m1, &mut migrated(3, 33)));
        assert!(meet(&mut m1, &mut migrated(4, 44)), "m4 joined later, and is upgraded last");
    }

    #[test]
    fn cluster_whose_initial_members_are_gone_is_protected_after_its_upgrade() {
        let cluster = |first_token: u64| {
            let [mut m4, mut m5] = [4, 5].map(|number| migrated(number, first_token + u64::from(number)));
            m4.identity.voters = vec!["m4".to_string(), "m5".to_string()];
            m5.identity.voters.clone_from(&m4.identity.voters);
            assert!(meet(&mut m4, &mut m5));
            [m4, m5]
        };
        let ([mut m4, _], [_, mut foreign]) = (cluster(0), cluster(10));
        assert!(!meet(&mut m4, &mut foreign) && !meet(&mut m4, &mut migrated(5, 55)));
    }

    #[test]
    fn members_with_different_flags_are_refused_even_without_data() {
        let mut fewer = member(2, 2);
        fewer.initial_members.pop();
        assert!(!meet(&mut member(1, 1), &mut fewer));
        assert!(!meet(&mut member(1, 1), &mut Claim { program: "other".to_string(), ..member(2, 2) }));
    }
}
