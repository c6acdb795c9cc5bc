//! Upgrades, and lost, damaged and full disks.

use super::ledger::{NextCommand, NextLedger};
use super::*;
use std::fs;

#[test]
fn corrected_program_applies_every_write() {
    run(async {
        let site = Site::new(1);
        let old = site.start("m1").await;
        old.execute(Command::Deposit { cents: 101, fee: 1 }).await.unwrap();
        old.execute(Command::Double).await.unwrap_err();
        assert_error(old.stopped().await, "`apply` panicked on the command \"Double\": a planted bug");

        let next = Replicated::<NextLedger>::start(site.settings("m1")).await.unwrap();
        assert_eq!(next.execute(NextCommand::Withdraw { cents: 9, fee: 1 }).await, Ok("190".into()));
    });
}

#[test]
fn unknown_field_stops_an_older_program() {
    run(async {
        let site = Site::new(1);
        let start_next = async || Replicated::<NextLedger>::start(site.settings("m1")).await.unwrap();
        let next = start_next().await;
        next.execute(NextCommand::Withdraw { cents: 9, fee: 1 }).await.unwrap();
        next.stop().await.unwrap();

        let old = site.start("m1").await;

        assert_error(old.stopped().await, r#"{"Withdraw":{"cents":9,"fee":1}}: unknown field `fee`"#);
        assert_eq!(start_next().await.execute(NextCommand::Double).await, Ok("-20".into()));
    });
}

#[test]
fn emptied_member_gets_a_snapshot_and_restores_a_lost_majority() {
    /// Enough entries for compaction to discard the first ones.
    const DEPOSITS: i64 = 12_000;
    const TASKS: i64 = 60;
    run(async {
        let site = Site::new(3);
        let mut members = site.start_all().await;
        let mut tasks = tokio::task::JoinSet::new();
        for member in vec![members[0].clone(); TASKS as usize] {
            tasks.spawn(async move {
                for _ in 0..DEPOSITS / TASKS {
                    deposit(&member, 1).await.unwrap();
                }
            });
        }
        tasks.join_all().await;

        members[2].stop().await.unwrap();
        fs::remove_dir_all(site.settings("m3").data).unwrap();
        members[2] = site.start("m3").await;
        members[0].add_member("m3").await.unwrap();
        stop_all(&members).await;

        fs::remove_dir_all(site.settings("m1").data).unwrap();
        let mut settings = site.settings("m3");
        settings.force_new_cluster = true;
        let survivor = Handle::start(settings).await.unwrap();
        let emptied = site.start("m1").await;
        survivor.add_member("m1").await.unwrap();

        assert_eq!(deposit(&emptied, 1).await, Ok(DEPOSITS + 1));
    });
}

#[test]
fn damaged_journal_is_salvaged() {
    run(async {
        let site = Site::new(1);
        let member = site.start("m1").await;
        for note in ["first", "second", "third"] {
            member.execute(Command::Note(note.into())).await.unwrap();
        }
        member.stop().await.unwrap();
        let journal = site.settings("m1").data.join("journal");
        let mut bytes = fs::read(&journal).unwrap();
        // Version 1 of the stored format: the length, the JSON, and `is_read`.
        let entry = b"\x11{\"Note\":\"second\"}\0";
        let offset = bytes.windows(entry.len()).position(|window| window == entry).unwrap();
        bytes[offset] ^= 1;
        fs::write(journal, bytes).unwrap();

        assert_error(Handle::start(site.settings("m1")).await, "raft inspect");
        let report = site.inspect("m1", &["--salvage", "copy"]);
        let mut settings = site.settings("m1");
        settings.data.set_file_name("copy");
        settings.force_new_cluster = true;

        assert!(report.contains("`force_new_cluster`"), "{report}");
        assert_eq!(balance(&Handle::start(settings).await.unwrap()).await, Ok(1));
    });
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs a mount namespace; run: cargo test -p lab-raft --test whole full_disk -- --ignored"]
fn full_disk_refuses_every_write() {
    if !crate::full_disk::enter_mount_namespace("library::recovery::full_disk_refuses_every_write") {
        return;
    }
    run(async {
        let site = Site::new(1);
        let mut mount = std::process::Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=16m", "tmpfs"]).arg(site.directory.path());
        assert!(mount.status().unwrap().success());
        let member = site.start("m1").await;
        deposit(&member, 1).await.unwrap();

        let filler = site.directory.path().join("filler");
        fs::write(&filler, vec![1; 16 << 20]).unwrap_err();
        wait_until(async || deposit(&member, 0).await.is_err()).await;

        assert_error(deposit(&member, 1).await, "not executed: the cluster accepts only reads");
        assert_eq!(balance(&member).await, Ok(1));
        fs::remove_file(filler).unwrap();
        wait_until(async || deposit(&member, 1).await == Ok(2)).await;
    });
}
