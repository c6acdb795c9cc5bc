//! Tests of single rules, and of what the [model](super::model) does not reach.

use super::super::history::{History, KEPT_STARTS, Seen};
use super::super::version_1::{HistoryV1, SeenV1};
use super::*;

/// Starts a member that has a log on a copy of `starts`.
fn start(starts: &Starts, token: u64) -> Witness {
    Witness::start(starts.clone(), true, token)
}

/// Starts a member on the empty directory `directory`, and lets it write.
fn start_empty(directory: u64) -> Witness {
    let mut witness = Witness::start(Starts::new(directory, false), false, directory);
    witness.begin_log();
    witness
}

/// Writes to the log, and saves the next count.
fn write(witness: &mut Witness) {
    witness.log_has_grown();
    witness.begin_save(witness.save_due_us().unwrap());
    witness.finish_save();
}

/// Lets `peer` judge the directory of `member`. Returns `None` if `member` then finds its own directory old.
fn meet(member: &mut Witness, peer: &mut Witness) -> Option<Verdict> {
    member.receive("peer", peer.postscript_for("member"))?;
    Some(peer.receive("member", member.postscript_for("peer")).unwrap().verdict)
}

/// Returns what a program of version 1 would announce instead of `postscript`.
fn in_version_1(postscript: &Postscript) -> Postscript {
    let version_1: (HistoryV1, bool, SeenV1) = postcard::from_bytes(&postscript.encode()).unwrap();
    Postscript::decode(&postcard::to_vec(&version_1).unwrap()).unwrap()
}

fn announced_count(witness: &Witness) -> u64 {
    witness.postscript_for("peer").history.count()
}

#[test]
fn count_rises_at_once_and_then_once_after_the_last_write() {
    let mut member = start_empty(1);
    assert_eq!(member.save_due_us(), None);

    write(&mut member);
    member.log_has_grown();
    member.log_has_grown();
    assert_eq!(member.save_due_us(), Some(SAVE_INTERVAL_US));
    member.begin_save(SAVE_INTERVAL_US);
    member.finish_save();

    assert_eq!(announced_count(&member), 2);
    assert_eq!(member.save_due_us(), None);
}

#[test]
fn count_is_announced_only_once_it_is_synced() {
    let mut member = start_empty(1);
    member.log_has_grown();

    member.begin_save(0);
    assert_eq!(announced_count(&member), 0);
    member.fail_save(0);
    assert_eq!(announced_count(&member), 0);
    assert_eq!(member.save_due_us(), Some(SAVE_INTERVAL_US));
    member.begin_save(SAVE_INTERVAL_US);
    member.finish_save();

    assert_eq!(announced_count(&member), 1);
}

#[test]
fn copy_is_refused_until_it_has_been_started_more_often_than_a_history_holds() {
    let mut member = start_empty(1);
    let mut peer = start_empty(2);
    let mut copy = member.starts().clone();
    for _ in 0..10 * KEPT_STARTS {
        write(&mut member);
    }
    meet(&mut member, &mut peer);

    for token in 1..KEPT_STARTS as u64 {
        let mut restored = start(&copy, 100 + token);
        copy = restored.starts().clone();

        assert_eq!(meet(&mut restored, &mut peer), None, "start {token} of the copy");
    }
}

#[test]
fn backup_is_refused_after_all_disks_have_been_replaced() {
    let mut member = start_empty(1);
    let mut peer = start_empty(2);
    meet(&mut member, &mut peer);
    let backup = member.starts().clone();

    let mut member = start_empty(3);
    meet(&mut member, &mut peer);
    let mut peer = start_empty(4);
    meet(&mut member, &mut peer);

    assert_eq!(meet(&mut start(&backup, 5), &mut peer), None);
}

#[test]
fn directories_that_cannot_be_ordered_are_both_admitted() {
    let mut peer = start_empty(1);
    let directories = [start_empty(2), start_empty(3)].map(|member| member.starts().clone());

    for directory in &directories {
        assert_eq!(meet(&mut start(directory, 4), &mut peer), Some(Verdict::Current));
    }
    for directory in &directories {
        let mut restarted = start(start(directory, 4).starts(), 5);
        assert_eq!(meet(&mut restarted, &mut peer), Some(Verdict::Current));
    }
}

#[test]
fn start_of_a_copy_does_not_condemn_the_original() {
    let mut member = start_empty(1);
    let mut peer = start_empty(2);
    let copy = member.starts().clone();
    write(&mut member);

    assert_eq!(
        meet(&mut start(&copy, 3), &mut peer),
        Some(Verdict::Current),
        "the peer has missed the write"
    );

    assert_eq!(meet(&mut start(member.starts(), 4), &mut peer), Some(Verdict::Current));
}

#[test]
fn salvaged_directory_is_refused() {
    let mut peer = start_empty(1);
    meet(&mut start_empty(2), &mut peer);

    assert_eq!(meet(&mut start(&Starts::new(3, true), 4), &mut peer), None);
}

#[test]
fn salvaged_directory_is_refused_although_a_new_member_accepts_it() {
    let mut peer = start_empty(1);
    meet(&mut start_empty(2), &mut peer);
    let mut salvaged = start(&Starts::new(3, true), 4);

    peer.receive("member", salvaged.postscript_for("peer"));
    salvaged.receive("spare", start_empty(5).postscript_for("member"));

    assert_eq!(meet(&mut salvaged, &mut peer), None);
}

#[test]
fn backup_does_not_condemn_members_whose_histories_were_all_deleted() {
    let mut backup = start_empty(1);
    meet(&mut start_empty(2), &mut backup);
    let mut member = start(&Starts::new(3, true), 4);
    meet(&mut member, &mut start(&Starts::new(5, true), 6));

    let mut restarted = start(member.starts(), 7);

    assert_eq!(meet(&mut restarted, &mut start(backup.starts(), 8)), Some(Verdict::Current));
}

#[test]
fn disk_that_was_replaced_under_version_1_is_refused() {
    let mut peer = start_empty(1);
    let mut member = start_empty(2);
    meet(&mut member, &mut peer);

    peer.receive("member", in_version_1(&start_empty(3).postscript_for("peer")));

    assert_eq!(meet(&mut start(member.starts(), 4), &mut peer), None);
}

#[test]
fn members_of_both_versions_check_each_other() {
    let mut member = start_empty(1);
    let mut peer = start_empty(2);
    let backup = member.starts().clone();
    write(&mut member);
    let mut member = start(member.starts(), 3);
    meet(&mut member, &mut peer);

    let postscript = in_version_1(&peer.postscript_for("member"));

    assert!(member.receive("peer", postscript.clone()).is_some());
    assert!(start(&backup, 4).receive("peer", postscript).is_none());
}

#[test]
fn file_of_version_1_keeps_its_evidence() {
    let directory = tempfile::tempdir().unwrap();
    let version_1 = r#"{"version":1,"own":{"directory":7,"is_migrated":false,"tokens":{"1":11,"2":12}},
        "seen":{"m2":[{"directory":8,"number":3,"token":23},{"directory":9,"number":2,"token":32}]},"stale_for":null}"#;
    std::fs::write(directory.path().join("starts.json"), version_1).unwrap();

    Starts::read(directory.path()).unwrap().unwrap().write(directory.path()).unwrap();
    let starts = Starts::read(directory.path()).unwrap().unwrap();

    let history = |directory, tokens: &[u64]| {
        let mut history = History { directory, ..History::default() };
        for token in tokens {
            history.add_start(*token);
        }
        history
    };
    let seen: &Seen = &starts.seen["m2"];
    assert_eq!((starts.own.directory, starts.own.last_number()), (7, 2));
    assert!(seen.shows_old(&history(8, &[21, 22, 23, 24])), "the replaced directory");
    assert!(seen.shows_old(&history(9, &[31, 40, 41])), "a copy from before the second start");
    assert!(!seen.shows_old(&history(9, &[31, 32, 33])), "the latest directory");
}
