//! Tests how the downloads of Classroom 50 and Gradescope are matched with a roster.

use super::*;
use crate::teach::grade::download::uploads;

/// Zips a download with a Rust file in each of `dirs`, and gives the first of them 1 point, the second 2, and so on.
/// Returns the ID and the points of each row that has a submission, after the results have been stored and read again.
fn matched(download: &str, index: (&str, &str), dirs: &[&str], roster: &str) -> Vec<String> {
    let results = Results::new();
    let out = results.folder.path();
    let (index_name, index_text) = index;
    let mut tree = tree::Tree::from([(format!("{download}/{index_name}"), index_text.to_owned().into())]);
    for dir in dirs {
        tree.insert(format!("{download}/{dir}/code/src/a.rs"), String::new().into());
    }
    let zip = out.join(format!("{download}.zip"));
    tree::write_zip(&zip, &tree).unwrap();

    for upload in uploads::all(&zip, &KnownClass::default()).unwrap().uploads {
        let position = dirs.iter().position(|dir| upload.files[0].name == *dir).unwrap();
        let score = SubmissionScore { upload_check: None, ..results.score(&upload, position as u32 + 1) };
        results::student(&results::student_dir(out, &upload.student), &results.selection, &score).unwrap();
    }
    let roster = crate::teach::grade::platform::roster::parse::roster(roster).unwrap();
    let book = Gradebook::open(out, &results.selection, &[], Some(roster), None).unwrap();

    let mut rows = Vec::new();
    for row in book.rows().into_iter().filter(|row| !row.tests.is_empty()) {
        rows.push(format!("{}: {}", row.account.map_or(row.student, |account| account.id), row.points));
    }
    rows.sort();
    rows
}

const CLONES: &str = "cs-lab-7_submissions_2026_10_30_T_14_32_05";
const NO_INDEX: (&str, &str) = ("notes.txt", "");

#[test]
fn clone_is_matched_by_the_whole_username_after_the_common_prefix() {
    let dirs = ["cs-lab-7-alee", "cs-lab-7-j-m", "cs-lab-7-other-bbo"];
    assert_eq!(matched(CLONES, NO_INDEX, &dirs, CANVAS), ["1001: 1", "1002: 2", "cs-lab-7-other-bbo: 3"]);

    let groups = "username,group\na,group-1\nb,Group 1\nc,group-2\n";
    let dirs = ["cs-lab-7-group-1", "cs-lab-7-group-2"];
    assert_eq!(matched(CLONES, NO_INDEX, &dirs, groups), ["a: 1", "b: 1", "c: 2"]);
}

#[test]
fn scores_file_connects_github_usernames_with_the_roster() {
    let scores = "username,first_name,last_name,email,section,score\n\
        Octo-Cat,Annie,Lee,alee@example.org,A,3\nOcto-Cat,Annie,Lee,alee@example.org,A,2\njm,Ben,Bo,bbo@example.org,A,\n";
    let dirs = ["cs-lab-7-octo-cat", "cs-lab-7-jm"];
    assert_eq!(matched(CLONES, ("scores.csv", scores), &dirs, CANVAS), ["1001: 1", "1003: 2"]);
}

#[test]
fn gradescope_submission_counts_for_each_of_its_submitters() {
    let metadata = r#"---
submission_11:
  :submitters:
  - :name: Annie Lee
    :sid: 0071
    :email: alee@example.org
  - :name: "J\xF6rg Müller"
    :sid:
    :email: private@example.com
  :created_at: 2026-10-30 14:32:05.000000000 Z
  :results:
    output: !binary |-
      /w==
  :history:
  - :submitters:
    - :name: Ben Bo
...
submission_12:
  :submitters:
  - :name: ../Guest
    :sid: '9'
"#;
    let index = ("submission_metadata.yml", metadata);
    let dirs = ["submission_11", "submission_12"];
    assert_eq!(matched("assignment_5_export", index, &dirs, CANVAS), ["1001: 1", "1002: 1", "9: 2"]);
    assert_eq!(matched("assignment_5_export", index, &dirs[..1], CANVAS), ["1001: 1", "1002: 1"]);
}

#[test]
fn stranger_with_the_login_of_a_student_is_not_matched_and_neither_is_the_staff() {
    let roster =
        "Name,SID,Email,Role\nAnna Lee,20261,alee@example.org,Student\nTom Ta,20262,tom@example.org,TA\n";
    let metadata = "submission_1:\n  :submitters:\n  - :name: Alan Lee\n    :email: alee@example.com\n\
        submission_2:\n  :submitters:\n  - :email: tom@example.org\n";
    let index = ("submission_metadata.yml", metadata);
    let rows = matched("assignment_5_export", index, &["submission_1", "submission_2"], roster);
    assert_eq!(rows, ["alee@example.com: 1", "tom@example.org: 2"]);
}
