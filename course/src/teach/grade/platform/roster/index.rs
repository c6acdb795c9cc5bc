//! Finds students on a roster without visiting all of them, because that is done several times for each student.

use super::{Member, simplified};
use std::collections::BTreeMap;

/// The positions of the members of a roster by their properties. Each list is ascending.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Index {
    by_id: Positions,
    by_alias: Positions,
    /// The keys are simplified.
    by_group: Positions,
    /// The keys are the cells that hold a number.
    by_number: Positions,
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Positions(BTreeMap<String, Vec<usize>>);

impl Positions {
    fn add(&mut self, key: &str, position: usize) {
        let positions = self.0.entry(key.to_owned()).or_default();
        if positions.last() != Some(&position) {
            positions.push(position);
        }
    }

    fn get(&self, key: &str) -> &[usize] {
        self.0.get(key).map(Vec::as_slice).unwrap_or_default()
    }
}

impl Index {
    pub fn of(members: &[Member]) -> Self {
        let mut index = Index::default();
        for (position, member) in members.iter().enumerate() {
            index.by_id.add(&member.account.id, position);
            for alias in &member.aliases {
                index.by_alias.add(alias, position);
            }
            // The table shows a student without an upload under this name.
            index.by_alias.add(&simplified(&member.account.label()), position);
            if !member.group.is_empty() {
                index.by_group.add(&simplified(&member.group), position);
            }
            for cell in member.cells.values().filter(|cell| cell.parse::<u64>().is_ok()) {
                index.by_number.add(cell, position);
            }
        }
        index
    }

    pub fn with_id(&self, id: &str) -> &[usize] {
        self.by_id.get(id)
    }

    pub fn with_alias(&self, alias: &str) -> &[usize] {
        self.by_alias.get(alias)
    }

    /// Returns the members whose row has `number` in any column.
    pub fn with_number(&self, number: &str) -> &[usize] {
        self.by_number.get(number)
    }

    /// Returns the members of the group with the simplified `name`.
    pub fn in_group(&self, name: &str) -> &[usize] {
        if name.is_empty() { &[] } else { self.by_group.get(name) }
    }

    pub fn has_groups(&self) -> bool {
        !self.by_group.0.is_empty()
    }
}
