//! Matches the uploads from Classroom 50 and Gradescope, which do not have the roster's IDs.

use super::{Member, Roster, simplified};
use crate::teach::grade::platform::account::{Platform, Submitter, normalized};
use std::collections::BTreeSet;

/// The length from which a student number is looked up in all columns. A shorter one could equal a grade.
const MIN_DISTINCTIVE_ID_LENGTH: usize = 4;

impl Roster {
    /// Determines the `CLASSROOM-ASSIGNMENT-` with which most of the `uploads` start, if there is such a prefix.
    ///
    /// A username may contain hyphens too, so the prefix is the one after which the most names are on the roster.
    pub fn find_common_prefix(&mut self, uploads: &BTreeSet<String>) {
        let uploads: Vec<String> = uploads.iter().map(|name| normalized(name)).collect();
        let mut prefixes = BTreeSet::new();
        for name in &uploads {
            prefixes.extend(name.match_indices('-').map(|(at, _)| &name[..=at]));
        }

        let mut most_matches = 0;
        for prefix in prefixes {
            let names: Vec<&str> = uploads.iter().filter_map(|name| name.strip_prefix(prefix)).collect();
            // A single upload such as `mary-ann` is not Ann's.
            let may_be_name = names.len() == 1 && prefix.matches('-').count() == 1;
            if may_be_name || 2 * names.len() <= uploads.len() {
                continue;
            }
            let matches =
                names.iter().filter(|name| !self.owners_by_name_or_id(name, None).is_empty()).count();
            if matches > most_matches {
                most_matches = matches;
                self.prefix = prefix.to_owned();
            }
        }
    }

    /// Returns the name of an upload without the [common prefix](Self::find_common_prefix).
    pub fn without_prefix(&self, upload: &str) -> String {
        let upload = normalized(upload);
        upload.trim_prefix(&self.prefix).to_owned()
    }

    /// Returns the student who agrees best with `submitter`, unless none agrees or several agree equally well.
    pub fn find_submitter(&self, submitter: &Submitter) -> Option<&Member> {
        let Submitter { name, id, email } = submitter;
        let login = email.split('@').next().unwrap_or_default();
        let mut positions: BTreeSet<usize> = BTreeSet::new();
        for text in [name.as_str(), id, email, login] {
            positions.extend(self.index.with_alias(&simplified(text)));
        }
        if id.len() >= MIN_DISTINCTIVE_ID_LENGTH {
            positions.extend(self.index.with_number(id));
        }

        let mut candidates = self.members_at(&Vec::from_iter(positions));
        let best = candidates.iter().map(|member| agreement(member, submitter)).max()?;
        candidates.retain(|member| agreement(member, submitter) == best);
        match candidates[..] {
            [member] if best > 0 => Some(member),
            _ => None,
        }
    }
}

/// Counts the properties that `member` and `submitter` share. A student number and a whole email address count twice.
///
/// Two people can have the same name or login, so one such property does not count if the numbers or addresses differ.
fn agreement(member: &Member, submitter: &Submitter) -> usize {
    let Submitter { name, id, email } = submitter;
    let login = email.split('@').next().unwrap_or_default();
    let is_number = id.parse::<u64>().is_ok();
    // A platform's own IDs are unrelated to student numbers.
    let is_platform_id = member.account.platform != Platform::Other && member.account.id == *id;
    let has_number =
        is_number && !is_platform_id && id.len() >= MIN_DISTINCTIVE_ID_LENGTH && member.has_cell(id);

    let mut shared = [name.as_str(), email.as_str(), login]
        .into_iter()
        .filter(|text| member.aliases.contains(&simplified(text)))
        .count();
    if has_number {
        shared += 2;
    } else if member.aliases.contains(&simplified(id)) {
        shared += 1;
    }

    let has_other_number =
        is_number && member.cell("SIS User ID").is_some_and(|cell| !cell.is_empty() && cell != id);
    let has_other_address =
        !email.is_empty() && !member.email.is_empty() && !member.email.eq_ignore_ascii_case(email);
    if shared == 1 && (has_other_number || has_other_address) { 0 } else { shared }
}
