//! Tests of the gates of a cluster, which exchange their envelopes directly.

use super::*;
use tempfile::TempDir;

/// Starts member `me` of `count` on `directory`, which holds a log. `life` is its start time.
fn start(me: u32, count: u32, directory: &TempDir, life: u64) -> io::Result<Gate> {
    let names: Vec<Name> = (1..=count).map(|number| format!("m{number}").into()).collect();
    let mut gate = Gate::new(Some(Membership::of_role("test", NodeId(me), &names)), NodeId(me), &names);
    let mut contents = Contents::default();
    contents.apply(Write::Append { entry: vec![1] });
    gate.open(directory.path(), None, &contents)?;
    gate.start(life, || Ok(None)).map_err(io::Error::other)?;
    Ok(gate)
}

/// Delivers envelopes between `gates` until there are none left.
fn exchange(gates: &mut [Gate]) -> io::Result<()> {
    while let Some((to, envelope)) = gates.iter_mut().find_map(Gate::next_outgoing) {
        if let Some(gate) = gates.iter_mut().find(|gate| gate.me == to) {
            gate.receive(envelope, 0)?;
        }
    }
    Ok(())
}

/// Starts the first `running` members of a cluster of 3, and lets them meet.
fn cluster(running: u32) -> (Vec<Gate>, [TempDir; 3]) {
    let directories = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let mut gates: Vec<Gate> =
        (0..running).map(|me| start(me, 3, &directories[me as usize], 1).unwrap()).collect();
    exchange(&mut gates).unwrap();
    (gates, directories)
}

/// Makes `gates` save what they have learned.
fn close(gates: &mut [Gate]) {
    for gate in gates {
        gate.close();
    }
}

/// Returns a protocol message of m3's incarnation `life`.
fn message_of_m3(life: u64, number: u64) -> Envelope {
    Envelope { from: NodeId(2), id: life * IDS_PER_MICROSECOND + number, clock: vec![0; 3], message: vec![7] }
}

#[test]
fn no_message_is_admitted_before_an_announcement() {
    for running in 1..=3 {
        let (mut gates, _directories) = cluster(running);

        gates[0].receive(message_of_m3(5_000, 0), 0).unwrap();

        assert_eq!(gates[0].next_admitted(), None, "{running} members have met");
    }
}

#[test]
fn announcement_without_a_readable_postscript_vouches_for_nothing() {
    let (mut gates, directories) = cluster(3);
    let (_, mut announcement) = start(2, 3, &directories[2], 5_000).unwrap().next_outgoing().unwrap();
    announcement.message.pop();

    gates[0].receive(announcement, 0).unwrap();
    gates[0].receive(message_of_m3(5_000, 0), 0).unwrap();

    assert_eq!(gates[0].next_admitted(), None);
}

#[test]
fn first_message_of_a_member_without_a_directory_needs_no_round_trip() {
    let (mut gates, _directories) = cluster(3);
    let mut in_memory = start_empty_m3(&gates, None, 5_000);

    in_memory.send(NodeId(0), message_of_m3(5_000, 0));
    while let Some((_, envelope)) = in_memory.next_outgoing() {
        gates[0].receive(envelope, 0).unwrap();
    }

    assert_eq!(gates[0].next_admitted(), Some(message_of_m3(5_000, 0)));
}

#[test]
fn message_is_held_until_a_lost_announcement_has_been_repeated() {
    let (mut gates, directories) = cluster(3);
    gates[2] = start(2, 3, &directories[2], 5_000).unwrap();
    gates[2].outgoing.clear();
    gates[0].receive(message_of_m3(5_000, 0), 0).unwrap();
    assert_eq!(gates[0].next_admitted(), None);
    exchange(&mut gates).unwrap();
    assert_eq!(gates[0].next_admitted(), Some(message_of_m3(5_000, 0)));
}

#[test]
fn sender_vouches_for_more_ids_before_they_run_out() {
    let (mut gates, _directories) = cluster(3);
    let late = message_of_m3(1, 10 * VOUCHED_IDS);
    gates[2].send(NodeId(0), late.clone());
    while let Some((_, envelope)) = gates[2].next_outgoing() {
        gates[0].receive(envelope, 0).unwrap();
    }
    assert_eq!(gates[0].next_admitted(), Some(late));
}

#[test]
fn member_on_the_directory_of_another_cluster_is_refused_and_stops() {
    let ((mut gates, _directories), (_, foreign)) = (cluster(3), cluster(3));
    gates[2] = start(2, 3, &foreign[2], 5_000).unwrap();
    gates[0].receive(message_of_m3(5_000, 0), 0).unwrap();
    let error = exchange(&mut gates).unwrap_err().to_string();
    assert!(error.contains("belongs to a different cluster than m1 and m2"), "{error}");
    gates[0].receive(message_of_m3(5_000, 1), 0).unwrap();
    assert_eq!(gates[0].next_admitted(), None);
}

#[test]
fn empty_member_joins_the_cluster_that_sends_its_first_entry() {
    let ((mut own, _directories), (mut foreign, _foreign_directories)) = (cluster(3), cluster(3));
    let directory = tempfile::tempdir().unwrap();
    let mut empty = Gate::new(own[1].membership.clone(), NodeId(1), &own[1].names);
    empty.open(directory.path(), None, &Contents::default()).unwrap();
    empty.start(5_000, || Ok(None)).unwrap();
    // The foreign m1 announces after m3, which then sends the first entry.
    for peer in [&mut own[2], &mut foreign[0]] {
        peer.announce(empty.me, false);
        empty.receive(peer.next_outgoing().unwrap().1, 0).unwrap();
    }
    empty.receive(message_of_m3(1, 0), 0).unwrap();
    empty.receive(Envelope { from: NodeId(0), ..message_of_m3(1, 0) }, 0).unwrap();
    let first = empty.next_admitted().unwrap();
    empty.join_sender_of(&first);
    let refused = [0, 2].map(|node| empty.peers[&NodeId(node)].is_refused);
    assert_eq!(refused, [true, false], "whether m1 and m3 are refused");
    assert_eq!(empty.next_admitted(), None);
    let stored = Record::read(directory.path()).unwrap().unwrap();
    assert_eq!(stored.identity.tokens, own[2].claim.identity.tokens);
}

#[test]
fn members_without_a_directory_do_not_keep_a_foreign_member_running() {
    let names: Vec<Name> = (1..=5).map(|number| format!("m{number}").into()).collect();
    let start_five = |directories: [&TempDir; 3]| {
        let mut contents = Contents::default();
        contents.apply(Write::Append { entry: vec![1] });
        let start = |me: u32| {
            let membership = Membership::new("test", (0..5).map(NodeId)).with_initial_members(3);
            let mut gate = Gate::new(Some(membership), NodeId(me), &names);
            if let Some(directory) = directories.get(me as usize) {
                gate.open(directory.path(), None, &contents).unwrap();
            }
            gate.start(1, || Ok(None)).unwrap();
            gate
        };
        exchange(&mut [0, 1, 2, 3, 4].map(start))
    };
    let [own, foreign] = [(); 2].map(|()| [(); 3].map(|()| tempfile::tempdir().unwrap()));
    start_five(own.each_ref()).unwrap();
    start_five(foreign.each_ref()).unwrap();
    let error = start_five([&own[0], &own[1], &foreign[2]]).unwrap_err().to_string();
    assert!(error.contains("belongs to a different cluster than m1 and m2"), "{error}");
}

#[test]
fn migrated_directory_keeps_its_flags_once_another_member_has_confirmed_them() {
    let directory = tempfile::tempdir().unwrap();
    start(0, 5, &directory, 1).unwrap();
    let mut gates =
        [start(0, 3, &directory, 2).unwrap(), start(1, 3, &tempfile::tempdir().unwrap(), 1).unwrap()];
    exchange(&mut gates).unwrap();
    let error = start(0, 5, &directory, 3).unwrap_err().to_string();
    assert!(
        error.contains("initial members are m1 m2 m3, but the flags make them m1 m2 m3 m4 m5"),
        "{error}"
    );
}

/// Copies the files of `directory`, as an operator does for a backup.
fn back_up(directory: &TempDir) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    for entry in std::fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
    }
    copy
}

/// Returns a cluster that has seen m3 restart after a backup, and that backup.
fn cluster_with_backup_of_m3() -> (Vec<Gate>, [TempDir; 3], TempDir) {
    let (mut gates, directories) = cluster(3);
    let backup = back_up(&directories[2]);
    gates[2] = start(2, 3, &directories[2], 5_000).unwrap();
    exchange(&mut gates).unwrap();
    (gates, directories, backup)
}

/// Starts m3 without a log, on `directory` or in memory.
fn start_empty_m3(cluster: &[Gate], directory: Option<&TempDir>, life: u64) -> Gate {
    let mut gate = Gate::new(cluster[2].membership.clone(), NodeId(2), &cluster[2].names);
    if let Some(directory) = directory {
        gate.open(directory.path(), None, &Contents::default()).unwrap();
    }
    gate.start(life, || Ok(None)).unwrap();
    gate
}

fn assert_is_stale(result: io::Result<()>) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains("is an old copy, because m1 has seen a later start"), "{error}");
}

#[test]
fn restored_backup_is_refused_and_stops() {
    let (mut gates, _directories, backup) = cluster_with_backup_of_m3();

    gates[2] = start(2, 3, &backup, 10_000).unwrap();
    gates[0].receive(message_of_m3(10_000, 0), 0).unwrap();

    assert_is_stale(exchange(&mut gates));
    gates[0].receive(message_of_m3(10_000, 1), 0).unwrap();
    assert_eq!(gates[0].next_admitted(), None);
}

#[test]
fn stale_directory_stays_refused_without_its_witnesses() {
    let (mut gates, _directories, backup) = cluster_with_backup_of_m3();
    gates[2] = start(2, 3, &backup, 10_000).unwrap();
    assert_is_stale(exchange(&mut gates));

    assert_is_stale(start(2, 3, &backup, 15_000).map(drop));
}

#[test]
fn witness_remembers_a_start_after_its_own_restart() {
    let (mut gates, directories, backup) = cluster_with_backup_of_m3();
    close(&mut gates);

    let mut gates = [start(0, 3, &directories[0], 10_000).unwrap(), start(2, 3, &backup, 10_000).unwrap()];

    assert_is_stale(exchange(&mut gates));
}

#[test]
fn member_that_has_restarted_alone_is_admitted() {
    for restarts in [1, 63, 64, 65] {
        let (mut gates, directories) = cluster(3);
        for _ in 0..restarts {
            gates[2] = start(2, 3, &directories[2], 5_000).unwrap();
        }

        exchange(&mut gates).unwrap();
        gates[0].receive(message_of_m3(5_000, 0), 0).unwrap();

        assert_eq!(gates[0].next_admitted(), Some(message_of_m3(5_000, 0)), "after {restarts} restarts");
    }
}

#[test]
fn backup_of_the_whole_stopped_cluster_is_admitted() {
    let (mut gates, directories) = cluster(3);
    close(&mut gates);
    let backups = directories.each_ref().map(back_up);
    let restart = |directories: &[TempDir; 3], life| {
        exchange(&mut [0, 1, 2].map(|me| start(me, 3, &directories[me as usize], life).unwrap()))
    };
    restart(&directories, 5_000).unwrap();

    restart(&backups, 10_000).unwrap();
}

#[test]
fn directory_is_stale_once_its_member_has_written_a_log_elsewhere() {
    let replacement = tempfile::tempdir().unwrap();
    for elsewhere in [Some(&replacement), None] {
        let (mut gates, directories) = cluster(3);
        gates[2] = start_empty_m3(&gates, elsewhere, 5_000);
        gates[0].receive(message_of_m3(5_000, 0), 0).unwrap();
        exchange(&mut gates).unwrap();
        gates[2].observe(&[Write::Append { entry: vec![1] }]);
        exchange(&mut gates).unwrap();

        gates[2] = start(2, 3, &directories[2], 10_000).unwrap();

        assert_is_stale(exchange(&mut gates));
    }
}

#[test]
fn mistaken_start_without_a_log_leaves_the_real_directory_valid() {
    let (mut gates, directories) = cluster(3);
    let mistake = tempfile::tempdir().unwrap();
    gates[2] = start_empty_m3(&gates, Some(&mistake), 5_000);
    exchange(&mut gates).unwrap();

    gates[2] = start(2, 3, &directories[2], 10_000).unwrap();

    exchange(&mut gates).unwrap();
}

#[test]
fn backup_is_admitted_only_if_all_members_have_forgotten_their_starts() {
    let (mut gates, directories, backup) = cluster_with_backup_of_m3();
    close(&mut gates);
    let forget = |directory: &TempDir| std::fs::remove_file(directory.path().join("starts.json")).unwrap();
    forget(&backup);
    gates[2] = start(2, 3, &backup, 10_000).unwrap();
    assert_is_stale(exchange(&mut gates));

    let restored = [&directories[0], &directories[1], &backup];
    for directory in restored {
        forget(directory);
    }

    exchange(&mut [0, 1, 2].map(|me| start(me, 3, restored[me as usize], 15_000).unwrap())).unwrap();
}

#[test]
fn unassigned_ids_do_not_keep_a_foreign_member_running() {
    let names: Vec<Name> = (1..=8).map(|number| format!("m{number}").into()).collect();
    let start_three = |directories: [&TempDir; 3]| {
        let mut contents = Contents::default();
        contents.apply(Write::Append { entry: vec![1] });
        exchange(&mut [0, 1, 2].map(|me| {
            let membership = Membership::new("test", (0..8).map(NodeId)).with_initial_members(3);
            let mut gate = Gate::new(Some(membership.with_unassigned_ids(5)), NodeId(me), &names);
            gate.open(directories[me as usize].path(), None, &contents).unwrap();
            gate.start(1, || Ok(None)).unwrap();
            gate
        }))
    };
    let [own, foreign] = [(); 2].map(|()| [(); 3].map(|()| tempfile::tempdir().unwrap()));
    start_three(own.each_ref()).unwrap();
    start_three(foreign.each_ref()).unwrap();

    let error = start_three([&own[0], &own[1], &foreign[2]]).unwrap_err().to_string();

    assert!(error.contains("belongs to a different cluster than m1 and m2"), "{error}");
}

#[test]
fn standalone_directory_joins_a_cluster_only_if_the_lab_had_such_replicas() {
    let names: Vec<Name> = (1..=3).map(|number| format!("m{number}").into()).collect();
    let mut contents = Contents::default();
    contents.apply(Write::Append { entry: vec![1] });
    let directory = tempfile::tempdir().unwrap();
    start(0, 1, &directory, 1).unwrap();

    for accepts_standalone_directory in [false, true] {
        let membership =
            Membership { accepts_standalone_directory, ..Membership::of_role("test", NodeId(0), &names) };

        let opened = Gate::new(Some(membership), NodeId(0), &names).open(directory.path(), None, &contents);

        assert_eq!(opened.is_ok(), accepts_standalone_directory, "{opened:?}");
    }
}

/// Lets the process of `gate` write to its log, and runs the gate's save to its end.
fn write_and_save(gate: &mut Gate) {
    gate.observe(&[Write::Append { entry: vec![1] }]);
    gate.synced();
    let first_us = gate.wakes_at_us().expect("a save should be due");
    gate.wake(first_us);
    gate.close();
}

#[test]
fn copy_of_a_running_member_is_refused_once_its_log_has_grown() {
    let (mut gates, directories) = cluster(3);
    let backup = back_up(&directories[2]);
    write_and_save(&mut gates[2]);
    exchange(&mut gates).unwrap();

    gates[2] = start(2, 3, &backup, 5_000).unwrap();

    assert_is_stale(exchange(&mut gates));
}

#[test]
fn member_that_cannot_save_its_count_announces_nothing_and_is_admitted_later() {
    let (mut gates, directories) = cluster(3);
    let obstacle = directories[2].path().join("starts.json.next");
    std::fs::create_dir(&obstacle).unwrap();

    write_and_save(&mut gates[2]);

    assert_eq!(gates[2].next_outgoing(), None);
    std::fs::remove_dir(obstacle).unwrap();
    gates[2] = start(2, 3, &directories[2], 5_000).unwrap();
    exchange(&mut gates).unwrap();
}

#[test]
fn backup_that_is_restored_before_the_member_stops_keeps_its_history() {
    let (mut gates, directories) = cluster(3);
    let backup = back_up(&directories[2]);
    gates[2] = start(2, 3, &directories[2], 5_000).unwrap();
    exchange(&mut gates).unwrap();

    std::fs::copy(backup.path().join("starts.json"), directories[2].path().join("starts.json")).unwrap();
    write_and_save(&mut gates[2]);

    gates[2] = start(2, 3, &directories[2], 10_000).unwrap();
    assert_is_stale(exchange(&mut gates));
}

#[test]
fn member_that_is_no_replica_needs_no_announcement() {
    let (gates, directories) = cluster(1);
    let membership = gates[0].membership.clone().map(|all| all.with_replicas(|node| node != NodeId(2)));
    let mut gate = Gate::new(membership, NodeId(0), &gates[0].names);
    gate.open(directories[0].path(), None, &Contents::default()).unwrap();

    gate.receive(message_of_m3(5_000, 0), 0).unwrap();

    assert_eq!(gate.next_admitted(), Some(message_of_m3(5_000, 0)));
}

#[test]
fn contradicted_directory_starts_only_as_a_forced_cluster() {
    let (mut gates, directories) = cluster(3);
    let directory = directories[0].path();
    let panic = std::panic::catch_unwind(|| contradiction::stop_contradicted("the logs differ")).unwrap_err();
    let mut gate = gates.remove(0);
    let stopped = gate.fail(simnet_core::panics::violation("m1", &*panic).into()).to_string();
    assert!(stopped.contains("is contradicted, because the logs differ. It may"), "{stopped}");

    std::fs::remove_file(directory.join("starts.json")).unwrap();
    assert_eq!(start(0, 3, &directories[0], 5_000).unwrap_err().to_string(), stopped);

    let membership = gate.membership.clone().map(|membership| membership.with_new_identity_if(|_| true));
    let mut forced = Gate::new(membership, gate.me, &gate.names);
    let mut contents = Contents::default();
    contents.apply(Write::Append { entry: vec![1] });
    forced.open(directory, None, &contents).unwrap();
    forced.start(5_000, || Ok(None)).unwrap();
    drop(forced);
    start(0, 3, &directories[0], 10_000).unwrap();
}
