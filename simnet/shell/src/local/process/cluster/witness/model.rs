//! Seeded runs of three members without processes or files, in which any step can follow any other.
//!
//! The model knows which writes each directory has, and which of them each member has been told about. It checks that:
//!
//! 1. no **healthy** directory is refused, which is the one with which its member has last taken part;
//! 2. a directory is refused by every member that has been told of a write that it lacks, or of its replacement.

use super::*;
use simnet_core::random::{Purpose, Random, RandomSource};
use std::collections::{BTreeMap, BTreeSet};

const MEMBERS: usize = 3;
const SEEDS: u64 = 300;
/// A run is too short for a member to start more often than a history can hold.
const STEPS: usize = 600;

/// What a member has been told about the directories of another one, which are identified by their tokens.
#[derive(Clone, Debug, Default)]
struct Evidence {
    writes: BTreeMap<u64, BTreeSet<u64>>,
    replaced: BTreeSet<u64>,
}

impl Evidence {
    fn shows_old(&self, disk: &Disk) -> bool {
        let lacks_write = self.writes.get(&disk.token).is_some_and(|writes| !writes.is_subset(&disk.log));
        lacks_write || self.replaced.contains(&disk.token)
    }
}

/// What the model expects a version of `starts.json` to stand for.
#[derive(Clone, Debug, Default)]
struct Facts {
    start_tokens: BTreeSet<u64>,
    /// The writes after which the count has risen.
    counted_writes: BTreeSet<u64>,
    replaces: BTreeSet<u64>,
    evidence: [Evidence; MEMBERS],
}

/// A data directory, a copy of one, or the memory of a member without one.
#[derive(Clone, Debug)]
struct Disk {
    token: u64,
    log: BTreeSet<u64>,
    starts: Starts,
    facts: Facts,
}

/// A save that has begun.
struct Save {
    starts: Starts,
    facts: Facts,
    /// Whether the new file has replaced the old one. Its sync can still fail.
    is_renamed: bool,
}

/// One start of a member.
struct Run {
    token: u64,
    disk: usize,
    witness: Witness,
    facts: Facts,
    /// The counted writes of the last save that has been synced.
    synced_writes: BTreeSet<u64>,
    began_empty: bool,
    has_written: bool,
    save: Option<Save>,
}

#[derive(Default)]
struct Member {
    /// Every directory that the member has had, and all copies.
    disks: Vec<Disk>,
    /// There is none after the member has taken part with an old copy or in memory, until it gets an empty directory.
    healthy: Option<usize>,
    /// The empty directory that becomes the healthy one with its first write.
    replacement: Option<usize>,
    restores: usize,
    run: Option<Run>,
}

impl Member {
    fn is_healthy(&self, disk: usize) -> bool {
        self.healthy == Some(disk) || self.replacement == Some(disk)
    }
}

/// An announcement on its way.
struct Flight {
    from: usize,
    to: usize,
    postscript: Postscript,
    run_token: u64,
    disk: usize,
    restores: usize,
    /// The sender's facts, with only the counted writes that are synced.
    facts: Facts,
}

/// How often the runs have reached each coverage goal.
#[derive(Debug, Default)]
struct Coverage {
    copies_refused: usize,
    replaced_directories_refused: usize,
    old_directories_stopped: usize,
    healthy_after_restore: usize,
    earlier_starts: usize,
    failed_saves: usize,
    kills_amid_saves: usize,
}

struct Model<'a> {
    seed: u64,
    random: Random,
    now_us: u64,
    last_token: u64,
    members: [Member; MEMBERS],
    flights: Vec<Flight>,
    coverage: &'a mut Coverage,
}

impl Model<'_> {
    fn below(&mut self, bound: usize) -> usize {
        self.random.below(bound as u64) as usize
    }

    fn new_token(&mut self) -> u64 {
        self.last_token += 1;
        self.last_token
    }

    fn step(&mut self) {
        let member = self.below(MEMBERS);
        let is_running = self.members[member].run.is_some();
        // The width of a range is the step's chance in 20.
        match (is_running, self.below(20)) {
            (_, 0) => self.copy(member),
            (_, 1..=6) => self.deliver(),
            (false, 7..=14) => self.start_healthy(member),
            (false, 15..=17) => self.restore(member),
            (false, 18) => self.start_empty(member),
            (false, _) => self.start_in_memory(member),
            (true, 7..=10) => self.announce(member),
            (true, 11..=13) => self.write(member),
            (true, 14..=18) => self.advance_save(member),
            (true, _) => self.kill(member),
        }
    }

    /// Copies the directory that the member uses, or would use.
    fn copy(&mut self, member: usize) {
        let member = &mut self.members[member];
        let Some(disk) = member.run.as_ref().map(|run| run.disk).or(member.healthy) else { return };
        member.disks.push(member.disks[disk].clone());
    }

    fn start_healthy(&mut self, member: usize) {
        match self.members[member].healthy {
            Some(disk) => self.start(member, disk),
            None => self.start_empty(member),
        }
    }

    fn start_empty(&mut self, member: usize) {
        let token = self.new_token();
        let disk = self.add_empty_disk(member, token, Starts::new(token, false));
        self.members[member].replacement = Some(disk);
        self.start(member, disk);
    }

    fn start_in_memory(&mut self, member: usize) {
        let disk = self.add_empty_disk(member, MEMORY, Starts::default());
        self.start(member, disk);
    }

    fn add_empty_disk(&mut self, member: usize, token: u64, starts: Starts) -> usize {
        let disks = &mut self.members[member].disks;
        disks.push(Disk { token, log: BTreeSet::new(), starts, facts: Facts::default() });
        disks.len() - 1
    }

    /// Starts the member on a copy of any directory that it has had.
    fn restore(&mut self, index: usize) {
        let member = &mut self.members[index];
        if member.disks.is_empty() {
            return;
        }
        let copy = self.random.pick(&member.disks).clone();
        if copy.token == MEMORY {
            return;
        }

        // A copy that has all of the healthy directory's history cannot be told from that directory, and succeeds it.
        let disk = member.disks.len();
        if let Some(healthy) = member.healthy.map(|healthy| &member.disks[healthy])
            && healthy.facts.start_tokens.is_subset(&copy.facts.start_tokens)
            && healthy.facts.counted_writes.is_subset(&copy.facts.counted_writes)
        {
            member.healthy = if healthy.log == copy.log { Some(disk) } else { None };
        }
        member.disks.push(copy);
        member.restores += 1;
        self.start(index, disk);
    }

    fn start(&mut self, member: usize, index: usize) {
        let token = self.new_token();
        let disk = &mut self.members[member].disks[index];
        if disk.starts.stale_for.is_some() {
            return;
        }

        let began_empty = disk.log.is_empty();
        let mut witness = Witness::default();
        if disk.token != MEMORY {
            witness = Witness::start(disk.starts.clone(), !began_empty, token);
            disk.starts = witness.starts().clone();
            disk.facts.start_tokens.insert(token);
        }
        let facts = disk.facts.clone();
        let synced_writes = facts.counted_writes.clone();
        let run = Run {
            token,
            disk: index,
            witness,
            facts,
            synced_writes,
            began_empty,
            has_written: false,
            save: None,
        };
        self.members[member].run = Some(run);
    }

    fn kill(&mut self, member: usize) {
        let member = &mut self.members[member];
        member.replacement = None;
        if member.run.take().is_some_and(|run| run.save.is_some()) {
            self.coverage.kills_amid_saves += 1;
        }
    }

    /// Appends to the log. Any other directory than the healthy one rarely gets that far.
    fn write(&mut self, member: usize) {
        let write = self.new_token();
        let is_unlucky = self.below(8) == 0;
        let member = &mut self.members[member];
        let disk = member.run.as_ref().unwrap().disk;
        if member.is_healthy(disk) {
            member.healthy = Some(disk);
        } else if is_unlucky {
            member.healthy = None;
        } else {
            return;
        }

        let run = member.run.as_mut().unwrap();
        run.witness.begin_log();
        member.disks[disk].log.insert(write);
        run.witness.log_has_grown();
        run.has_written = true;
    }

    /// Takes the next step of a save: it begins, replaces the file, and is synced. It can fail before either.
    fn advance_save(&mut self, member: usize) {
        let fails = self.below(8) == 0;
        let Member { disks, run: Some(run), .. } = &mut self.members[member] else { return };
        let disk = &mut disks[run.disk];
        match run.save.take() {
            None if disk.token == MEMORY || run.witness.save_due_us().is_none() => {}
            None => {
                self.now_us += SAVE_INTERVAL_US;
                if run.has_written {
                    run.facts.counted_writes = disk.log.clone();
                }
                let starts = run.witness.begin_save(self.now_us);
                run.save = Some(Save { starts, facts: run.facts.clone(), is_renamed: false });
            }
            Some(_) if fails => {
                run.witness.fail_save(self.now_us);
                self.coverage.failed_saves += 1;
            }
            Some(save) if save.is_renamed => {
                run.witness.finish_save();
                run.synced_writes = save.facts.counted_writes;
            }
            Some(save) => {
                disk.starts = save.starts.clone();
                disk.facts = save.facts.clone();
                run.save = Some(Save { is_renamed: true, ..save });
            }
        }
    }

    fn announce(&mut self, from: usize) {
        let to = (from + 1 + self.below(MEMBERS - 1)) % MEMBERS;
        let Member { run: Some(run), restores, .. } = &self.members[from] else { return };
        let bytes = run.witness.postscript_for(&to.to_string()).encode();
        self.flights.push(Flight {
            from,
            to,
            postscript: Postscript::decode(&bytes).unwrap(),
            run_token: run.token,
            disk: run.disk,
            restores: *restores,
            facts: Facts { counted_writes: run.synced_writes.clone(), ..run.facts.clone() },
        });
    }

    /// Delivers the latest announcement or any other, unless its receiver is down.
    fn deliver(&mut self) {
        let Some(latest) = self.flights.len().checked_sub(1) else { return };
        let index = if self.below(2) == 0 { latest } else { self.below(latest + 1) };
        if self.members[self.flights[index].to].run.is_none() {
            return;
        }

        let flight = self.flights.remove(index);
        if let Some(verdict) = self.check_receiver(&flight) {
            self.check_sender(&flight, verdict);
            self.add_evidence(&flight, verdict);
        }
    }

    /// Lets the receiver judge its own directory, and returns its verdict on the sender's unless it stops.
    fn check_receiver(&mut self, flight: &Flight) -> Option<Verdict> {
        let member = &mut self.members[flight.to];
        let run = member.run.as_mut().unwrap();
        let disk = run.disk;
        let received = run.witness.receive(&flight.from.to_string(), flight.postscript.clone());
        if let Some(received) = received {
            let is_old = flight.facts.evidence[flight.to].shows_old(&member.disks[disk]);
            assert!(!is_old, "seed {}: member {} keeps running on an old directory", self.seed, flight.to);
            return Some(received.verdict);
        }

        member.disks[disk].starts = run.witness.starts().clone();
        assert!(
            !member.is_healthy(disk),
            "seed {}: member {} condemns its healthy directory",
            self.seed,
            flight.to
        );
        self.coverage.old_directories_stopped += 1;
        self.kill(flight.to);
        None
    }

    fn check_sender(&mut self, flight: &Flight, verdict: Verdict) {
        let sender = &self.members[flight.from];
        if sender.is_healthy(flight.disk) && flight.restores == sender.restores {
            assert_ne!(verdict, Verdict::OldCopy, "seed {}: member {} is healthy", self.seed, flight.from);
            self.coverage.earlier_starts += usize::from(verdict == Verdict::EarlierStart);
        }

        // The messages of an earlier start cannot cause harm, because the protocols tolerate delays.
        if sender.run.as_ref().is_none_or(|run| run.token != flight.run_token) {
            return;
        }
        let disk = &sender.disks[flight.disk];
        let evidence = &self.members[flight.to].run.as_ref().unwrap().facts.evidence[flight.from];
        if sender.is_healthy(flight.disk) {
            assert_eq!(verdict, Verdict::Current, "seed {}: member {} is healthy", self.seed, flight.from);
            self.coverage.healthy_after_restore += usize::from(sender.restores > 0);
        } else if evidence.replaced.contains(&disk.token) {
            assert_ne!(verdict, Verdict::Current, "seed {}: member {} is replaced", self.seed, flight.from);
            self.coverage.replaced_directories_refused += 1;
        } else if evidence.shows_old(disk) {
            assert_ne!(verdict, Verdict::Current, "seed {}: member {} lacks a write", self.seed, flight.from);
            self.coverage.copies_refused += 1;
        }
    }

    /// Adds what the receiver has been told to its facts.
    fn add_evidence(&mut self, flight: &Flight, verdict: Verdict) {
        let sender_token = self.members[flight.from].disks[flight.disk].token;
        let Member { disks, run: Some(run), .. } = &mut self.members[flight.to] else { return };
        let own_token = disks[run.disk].token;

        let about_receiver = &flight.facts.evidence[flight.to];
        run.facts.replaces.extend(&about_receiver.replaced);
        if run.began_empty {
            run.facts.replaces.extend(about_receiver.writes.keys().filter(|token| **token != own_token));
        }

        if own_token != MEMORY && verdict == Verdict::Current && flight.postscript.has_log {
            let evidence = &mut run.facts.evidence[flight.from];
            evidence.replaced.extend(&flight.facts.replaces);
            if sender_token != MEMORY {
                evidence.writes.entry(sender_token).or_default().extend(&flight.facts.counted_writes);
            }
        }
    }
}

#[test]
fn only_old_directories_are_refused_and_evidence_is_never_ignored() {
    let mut coverage = Coverage::default();

    for seed in 0..SEEDS {
        let mut model = Model {
            seed,
            random: Random::new(seed, Purpose::Node(0)),
            now_us: 0,
            last_token: MEMORY,
            members: Default::default(),
            flights: Vec::new(),
            coverage: &mut coverage,
        };
        for _ in 0..STEPS {
            model.step();
        }
    }

    let counts = [
        coverage.copies_refused,
        coverage.replaced_directories_refused,
        coverage.old_directories_stopped,
        coverage.healthy_after_restore,
        coverage.earlier_starts,
        coverage.failed_saves,
        coverage.kills_amid_saves,
    ];
    assert!(counts.iter().all(|count| *count >= 20), "the seeds rarely reach a coverage goal: {coverage:?}");
}
