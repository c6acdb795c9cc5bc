//! Finds the groups in a translated Moodle worksheet.
//!
//! Before the grade, Moodle's `mod/assign/gradingtable.php` writes the profile fields, the status, three dates if anyone
//! has an extension, the group and the marker. All but the status are optional, so a column's position does not show
//! what it holds. The download does, because a group's upload is named after the group.

use super::index::Index;
use super::{Member, Roster, simplified};
use crate::teach::grade::platform::account::{Account, Platform};
use anyhow::{Result, ensure};
use std::collections::BTreeSet;

impl Roster {
    /// Takes the groups from the column that has the names of the class's uploads, if there is one. These uploads are
    /// given by their `accounts`, or else by their `names`. Fails if two columns fit, and give different groups.
    pub fn find_groups(&mut self, accounts: &[&Account], names: &BTreeSet<String>) -> Result<()> {
        let groups = self.names_of_groups(accounts, names);
        let mut columns = self.possible_group_columns.clone();
        let most = columns.iter().map(|column| self.count_listed(&groups, column)).max().unwrap_or(0);
        columns.retain(|column| most > 0 && self.count_listed(&groups, column) == most);
        let Some((column, others)) = columns.split_first() else { return Ok(()) };

        for other in others {
            ensure!(
                self.members.iter().all(|member| member.cell(column) == member.cell(other)),
                "the roster's columns `{column}` and `{other}` both have the names of the uploads; next: delete the one that does not hold the groups"
            );
        }
        for member in &mut self.members {
            member.group = member.cell(column).unwrap_or_default().to_owned();
        }
        self.index = Index::of(&self.members);
        Ok(())
    }

    /// Returns the simplified names of the uploads that may be a group's. There are none if students submit alone.
    fn names_of_groups(&self, accounts: &[&Account], names: &BTreeSet<String>) -> Vec<String> {
        let mut groups = Vec::new();
        for account in accounts.iter().filter(|account| account.platform == Platform::Moodle) {
            let name = simplified(&account.name);
            if let Some(member) = self.member(account)
                && (name == simplified(&member.account.name) || member.is_anonymous_name(&name))
            {
                return Vec::new();
            }
            groups.push(name);
        }

        // A single directory that is named after a marker must not turn the markers into groups.
        if groups.is_empty() {
            groups.extend(
                names.iter().filter(|name| self.owners(name, None).is_empty()).map(|name| simplified(name)),
            );
            if 2 * groups.len() <= names.len() {
                groups.clear();
            }
        }
        groups
    }

    /// Counts the `groups` that `column` lists.
    fn count_listed(&self, groups: &[String], column: &str) -> usize {
        let listed: BTreeSet<String> =
            self.members.iter().flat_map(|member| upload_names(member, column)).collect();
        groups.iter().filter(|group| listed.contains(*group)).count()
    }
}

/// Returns the simplified names that an upload of `member` can have, if `column` holds the groups.
fn upload_names(member: &Member, column: &str) -> Vec<String> {
    let group = simplified(member.cell(column).unwrap_or_default());
    if group.is_empty() {
        return Vec::new();
    }
    // Older versions of Moodle append the member's name.
    vec![format!("{group}{}", simplified(&member.account.name)), group]
}
