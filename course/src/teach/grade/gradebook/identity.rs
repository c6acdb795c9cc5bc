//! Decides whether two uploads or results are those of the same student or group.

use crate::teach::grade::platform::account::{self, Account, StudentKey, normalized};
use crate::teach::grade::platform::roster::Roster;

/// Whose an upload or a result is.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The normalized name of the directory in `students/`.
    pub name: String,
    key: StudentKey,
    /// The positions on the roster of the students who get the score.
    pub owners: Vec<usize>,
}

impl Identity {
    /// Identifies the upload that has the name `student` and this `account`.
    pub fn new(student: &str, account: Option<&Account>, roster: Option<&Roster>) -> Self {
        let owners = roster.map(|roster| roster.owners(student, account)).unwrap_or_default();
        Identity {
            name: normalized(student),
            key: account::key(student, account),
            owners: owners.iter().map(|member| member.position).collect(),
        }
    }

    /// Whether both are the same student or group. The roster decides where it has both, because Canvas gives a
    /// group's upload the ID of whichever member has submitted it.
    pub fn is_same(&self, other: &Identity) -> bool {
        if self.name == other.name {
            return true;
        }
        if self.owners.is_empty() || other.owners.is_empty() {
            return self.key == other.key;
        }
        self.owners == other.owners && !self.is_namesake_of(other)
    }

    /// Whether some student gets the scores of both.
    pub fn overlaps(&self, other: &Identity) -> bool {
        let shares_owner = self.owners.iter().any(|owner| other.owners.contains(owner));
        self.is_same(other) || (shares_owner && !self.is_namesake_of(other))
    }

    /// Whether each student who gets this score also gets that of one of the `others`.
    pub fn is_covered_by(&self, others: &[&Identity]) -> bool {
        let has_other =
            |owner: &usize| others.iter().any(|other| other.owners.contains(owner) && self.overlaps(other));
        others.iter().any(|other| self.is_same(other))
            || (!self.owners.is_empty() && self.owners.iter().all(has_other))
    }

    /// Whether a platform knows as two students those for whom an instructor's list has one entry.
    fn is_namesake_of(&self, other: &Identity) -> bool {
        let (platform, id) = &self.key;
        let (other_platform, other_id) = &other.key;
        let are_students = self.owners.len() == 1 && other.owners.len() == 1;
        are_students && platform.is_some() && platform == other_platform && id != other_id
    }
}
