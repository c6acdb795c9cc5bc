//! Matches the uploads from Classroom 50 and Gradescope, which do not have the roster's IDs.

use super::super::account::Submitter;
use super::{Member, Roster, simplified};
use std::collections::BTreeSet;

/// The length from which an ID is looked up in all columns. A shorter one could equal a grade.
const MIN_DISTINCTIVE_ID_LENGTH: usize = 4;

impl Roster {
    /// Determines the `CLASSROOM-ASSIGNMENT-` with which most of the `uploads` start, if there is such a prefix.
    ///
    /// A username may contain hyphens too, so the prefix is the one after which the most names are on the roster.
    pub fn find_common_prefix(&mut self, uploads: &BTreeSet<String>) {
        let mut prefixes = BTreeSet::new();
        for name in uploads {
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
    pub fn without_prefix<'a>(&self, upload: &'a str) -> &'a str {
        upload.strip_prefix(&self.prefix).unwrap_or(upload)
    }

    /// Returns the student who agrees best with `submitter`, unless none agrees or several agree equally well.
    pub fn find_submitter(&self, submitter: &Submitter) -> Option<&Member> {
        let best = self.members.iter().map(|member| agreement(member, submitter)).max()?;
        match self.members_where(|member| agreement(member, submitter) == best)[..] {
            [member] if best > 0 => Some(member),
            _ => None,
        }
    }
}

/// Counts the properties that `member` and `submitter` share. A whole email address counts twice, because the login in
/// it matches too.
fn agreement(member: &Member, submitter: &Submitter) -> usize {
    let Submitter { name, id, email } = submitter;
    let login = email.split('@').next().unwrap_or_default();
    let has_id = member.aliases.contains(&simplified(id))
        || (id.len() >= MIN_DISTINCTIVE_ID_LENGTH && member.has_cell(id));
    let addresses = [email, login].into_iter().filter(|text| member.aliases.contains(&simplified(text)));
    let identifiers = usize::from(has_id) + addresses.count();

    // A student of the same name who has another student number is another student.
    let have_numbers =
        id.parse::<u64>().is_ok() && member.cell("SIS User ID").is_some_and(|cell| !cell.is_empty());
    if identifiers == 0 && have_numbers {
        return 0;
    }
    identifiers + usize::from(member.aliases.contains(&simplified(name)))
}
